import "vela/config"

"list-config": {
	type:        "workflow-step"
	description: "Lists the configs of a template and returns them as output.configs"
}

template: {
	parameter: {
		// +usage=Name of the config template
		template: string
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
	}

	output: config.#ListConfig & {$params: parameter}
}
