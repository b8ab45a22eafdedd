import (
	"vela/builtin"
	"vela/kube"
)

"apply-deployment": {
	type:        "workflow-step"
	description: "Applies a Deployment named after the step and waits until it is ready"
}

template: {
	parameter: {
		// +usage=Container image
		image: string
		// +usage=Container command
		cmd?: [...string]
		replicas: *1 | int
		cluster:  *"" | string
	}

	_labels: "workflow.oam.dev/step-name": context.name + "-" + context.stepName
	_container: {name: context.stepName, image: parameter.image, if parameter.cmd != _|_ {command: parameter.cmd}}
	_deployment: {
		apiVersion: "apps/v1"
		kind:       "Deployment"
		metadata: {name: context.stepName, namespace: context.namespace}
		spec: {replicas: parameter.replicas, selector: matchLabels: _labels}
		spec: template: {metadata: labels: _labels, spec: containers: [_container]}
	}
	output: kube.#Apply & {$params: {cluster: parameter.cluster, value: _deployment}}
	_ready: *output.$returns.value.status.readyReplicas | 0
	wait: builtin.#ConditionalWait & {$params: {continue: _ready == parameter.replicas, message: "Ready:\(_ready)/\(parameter.replicas)"}}
}
