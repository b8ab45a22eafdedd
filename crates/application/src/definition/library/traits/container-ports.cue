"container-ports": {
	type:        "trait"
	description: "Adds container ports and binds them to ports of the node"
	attributes: {
		podDisruptive: true
		appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"]
	}
}

template: {
	#Container: {
		// +usage=Container to change; by default the one named after the component
		containerName: *"" | string
		// +usage=Ports to add or change, identified by number and protocol
		ports: [...{
			containerPort: int
			protocol:      *"TCP" | "UDP" | "SCTP"
			hostPort?:     int
			hostIP?:       string
		}]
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
		let old = {
			if _existing[target.name].ports != _|_ for port in _existing[target.name].ports {
				"\(port.containerPort)/\(*port.protocol | "TCP")": port
			}
		}
		let new = {for port in target.given.ports {"\(port.containerPort)/\(port.protocol)": port}}

		// +patchStrategy=replace
		ports: [
			for id, port in old {
				for key, value in port if new[id][key] == _|_ {(key): value}
				if new[id] != _|_ for key, value in new[id] {(key): value}
			},
			for id, port in new if old[id] == _|_ {port},
		]
	}]
}
