"startup-probe": {
	type:        "trait"
	description: "Adds a startup probe to containers"
	attributes: {
		podDisruptive: true
		appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"]
	}
}

template: {
	#Container: {
		// +usage=Container to change; by default the one named after the component
		containerName: *"" | string
		exec?: command: [...string]
		grpc?: {port: int, service?: string}
		httpGet?: {port: int, host?: string, path?: string, scheme?: "HTTP" | "HTTPS", httpHeaders?: [...{name: string, value: string}]}
		tcpSocket?: {port: int, host?: string}
		failureThreshold:               *3 | int
		initialDelaySeconds:            *0 | int
		periodSeconds:                  *10 | int
		successThreshold:               *1 | int
		terminationGracePeriodSeconds?: int
		timeoutSeconds:                 *1 | int
	}
	parameter: *#Container | close({
		// +usage=Settings for several containers
		probes: [...#Container]
	})

	_existing: {for container in context.output.spec.template.spec.containers {(container.name): container}}
	_targets: [for item in [if parameter.probes != _|_ {parameter.probes}, [parameter]][0] {
		name: [if item.containerName != "" {item.containerName}, context.name][0]
		given: item
	}]
	errs: [for target in _targets if _existing[target.name] == _|_ {"container \(target.name) not found"}]

	// +patchKey=name
	patch: spec: template: spec: containers: [for target in _targets if _existing[target.name] != _|_ {
		name: target.name
		startupProbe: {for key, value in target.given if key != "containerName" {(key): value}}
	}]
}
