import (
	"vela/kube"
	"vela/multicluster"
)

"export-service": {
	type:        "workflow-step"
	description: "Creates a Service for an IP address in the clusters of a topology"
}

template: {
	parameter: {
		// +usage=Defaults to the Application's name
		name: *context.name | string
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
		// +usage=Address that receives the traffic
		ip: string
		// +usage=Port of the Service
		port: int
		// +usage=Port at the address; by default the same as port
		targetPort: *port | int
		// +usage=Topology policy that selects the clusters; by default the local cluster
		topology?: string
	}

	_metadata: {name: parameter.name, namespace: parameter.namespace}
	_objects: [...{apiVersion: "v1", metadata: _metadata}] & [
		{kind: "Service", spec: {type: "ClusterIP", ports: [{port: parameter.port, targetPort: parameter.targetPort, protocol: "TCP"}]}},
		{kind: "Endpoints", subsets: [{ports: [{port: parameter.targetPort}], addresses: [{ip: parameter.ip}]}]},
	]
	targets: multicluster.#GetPlacementsFromTopologyPolicies & {$params: policies: [if parameter.topology != _|_ {parameter.topology}]}
	apply: [for target in targets.$returns.placements {kube.#ApplyInParallel & {$params: {cluster: target.cluster, value: _objects}}}]
}
