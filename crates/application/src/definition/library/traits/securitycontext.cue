"securitycontext": {
	type:        "trait"
	description: "Sets the security context of containers"
	attributes: {
		podDisruptive: true
		appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"]
	}
}

template: {
	#Container: {
		// +usage=Container to change; by default the one named after the component
		containerName: *"" | string
		// +usage=Linux capabilities to add
		addCapabilities?: [...string]
		// +usage=Linux capabilities to drop
		dropCapabilities?: [...string]
		allowPrivilegeEscalation: *false | bool
		privileged:               *false | bool
		readOnlyRootFilesystem:   *false | bool
		runAsNonRoot:             *true | bool
		runAsUser?:               int
		runAsGroup?:              int
	}
	parameter: *#Container | close({
		// +usage=Settings for several containers
		containers: [...#Container]
	})

	_existing: {for container in context.output.spec.template.spec.containers {(container.name): container}}
	_targets: [for item in [if parameter.containers != _|_ {parameter.containers}, [parameter]][0] {
		name: [if item.containerName != "" {item.containerName}, context.name][0]
		given: item
	}]
	errs: [for target in _targets if _existing[target.name] == _|_ {"container \(target.name) not found"}]

	// +patchKey=name
	patch: spec: template: spec: containers: [for target in _targets if _existing[target.name] != _|_ {
		name: target.name
		securityContext: {
			capabilities: {}
			for key, value in target.given {
				if key == "addCapabilities" {capabilities: add: value}
				if key == "dropCapabilities" {capabilities: drop: value}
				if key !~ "Capabilities$|^containerName$" {(key): value}
			}
		}
	}]
}
