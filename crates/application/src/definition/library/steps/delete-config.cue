import "vela/config"

"delete-config": {
	type:        "workflow-step"
	description: "Deletes a config"
}

template: {
	parameter: {
		// +usage=Name of the config
		name: string
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
	}

	output: config.#DeleteConfig & {$params: parameter}
}
