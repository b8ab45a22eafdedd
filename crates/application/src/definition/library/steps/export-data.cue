import (
	"vela/kube"
	"vela/multicluster"
)

"export-data": {
	type:        "workflow-step"
	description: "Writes a ConfigMap or a Secret to the clusters of a topology"
}

template: {
	parameter: {
		// +usage=Defaults to the Application's name
		name: *context.name | string
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
		kind:      *"ConfigMap" | "Secret"
		// +usage=Keys and values to write
		data: {...}
		// +usage=Topology policy that selects the clusters; by default the local cluster
		topology?: string
	}

	_metadata: {name: parameter.name, namespace: parameter.namespace}
	_field: {ConfigMap: "data", Secret: "stringData"}[parameter.kind]
	_objects: [{apiVersion: "v1", kind: parameter.kind, metadata: _metadata, (_field): parameter.data}]
	targets: multicluster.#GetPlacementsFromTopologyPolicies & {$params: policies: [if parameter.topology != _|_ {parameter.topology}]}
	apply: [for target in targets.$returns.placements {kube.#ApplyInParallel & {$params: {cluster: target.cluster, value: _objects}}}]
}
