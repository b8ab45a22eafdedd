"lifecycle": {
	type:        "trait"
	description: "Adds lifecycle hooks to every container"
	attributes: {
		podDisruptive: true
		appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"]
	}
}

template: {
	#Address: {host?: string, port: int & >0 & <65536}
	#Hook: {
		exec?: command: [...string]
		httpGet?: {#Address, path?: string, scheme: *"HTTP" | "HTTPS", httpHeaders?: [...{name: string, value: string}]}
		tcpSocket?: #Address
	}
	parameter: {
		// +usage=Runs after a container has been created
		postStart?: #Hook
		// +usage=Runs before a container is terminated
		preStop?: #Hook
	}

	_hooks: {for name, hook in parameter if name == "postStart" || name == "preStop" {(name): hook}}
	patch: spec: template: spec: containers: [...{lifecycle: _hooks}]
}
