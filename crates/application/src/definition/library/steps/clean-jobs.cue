import (
	"vela/builtin"
	"vela/kube"
)

"clean-jobs": {
	type:        "workflow-step"
	description: "Deletes the Jobs and Pods that match a label selector"
}

template: {
	parameter: {
		// +usage=Defaults to the label workflow.oam.dev/name with the Application's name
		labelselector?: {[string]: string}
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
	}

	_labels: [if parameter.labelselector != _|_ {parameter.labelselector}, {"workflow.oam.dev/name": context.name}][0]
	deletions: [for type in [{apiVersion: "batch/v1", kind: "Job"}, {apiVersion: "v1", kind: "Pod"}] {
		kube.#Delete & {$params: {value: type, filter: {namespace: parameter.namespace, matchingLabels: _labels}}}
	}]
	failures: [for deletion in deletions if deletion.$returns.err != _|_ {builtin.#Fail & {$params: message: deletion.$returns.err}}]
}
