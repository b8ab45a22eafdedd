import "vela/config"

"create-config": {
	type:        "workflow-step"
	description: "Creates or updates a config, which is stored in a Secret"
}

template: {
	parameter: {
		// +usage=Name of the config
		name: string
		// +usage=Content of the config
		config: {...}
		// +usage=Config template, as NAME or NAMESPACE/NAME
		template?: string
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
	}

	output: config.#CreateConfig & {$params: parameter}
}
