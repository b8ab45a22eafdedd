import "vela/multicluster"

deploy2env: {
	type:        "workflow-step"
	description: "Deploys to an environment of an env-binding policy (deprecated; use deploy)"
}

template: {
	parameter: {
		// +usage=Name of the environment
		env: string
		// +usage=Name of the policy; by default the first env-binding policy
		policy: *"" | string
	}

	deploy: multicluster.#ApplyEnvBindApp & {$params: parameter}
}
