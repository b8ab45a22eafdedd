import "vela/config"

"read-config": {
	type:        "workflow-step"
	description: "Reads a config and returns it as output.config"
}

template: {
	parameter: {
		// +usage=Name of the config
		name: string
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
	}

	output: config.#ReadConfig & {$params: parameter}
}
