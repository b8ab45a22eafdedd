"service-binding": {
	type:        "trait"
	description: "Sets environment variables from Secrets"
	attributes: {
		podDisruptive: true
		appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"]
	}
}

template: {
	parameter: {
		// +usage=Source of each variable; the key defaults to the variable's name
		envMappings: {[string]: close({secret: string, key?: string})}
	}

	_variables: [for variable, source in parameter.envMappings {
		name: variable
		valueFrom: secretKeyRef: {name: source.secret, key: [if source.key != _|_ {source.key}, variable][0]}
	}]

	// +patchKey=name
	patch: spec: template: spec: containers: [{name: context.name, env: _variables}]
}
