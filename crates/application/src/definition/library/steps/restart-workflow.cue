import "vela/builtin"

"restart-workflow": {
	type:        "workflow-step"
	description: "Schedules the next run of the workflow"
}

template: {
	parameter: {
		// +usage=Run once at this time (RFC 3339)
		at?: string
		// +usage=Run again after this duration, such as 30m or 2d
		after?: string
		// +usage=Run repeatedly at this interval
		every?: string
	}

	schedule: builtin.#Restart & {$params: parameter}
}
