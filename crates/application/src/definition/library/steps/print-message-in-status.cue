import "vela/builtin"

"print-message-in-status": {
	type:        "workflow-step"
	description: "Shows a message in the step's status"
}

template: {
	parameter: {
		// +usage=Text to show
		message: string
	}

	show: builtin.#Message & {$params: message: parameter.message}
}
