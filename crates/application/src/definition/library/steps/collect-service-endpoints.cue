import (
	"vela/builtin"
	"vela/query"
)

"collect-service-endpoints": {
	type:        "workflow-step"
	description: "Waits for an endpoint of an Application and returns it as value.endpoint and value.url"
}

template: {
	parameter: {
		// +usage=Defaults to the Application's name
		name: *context.name | string
		// +usage=Defaults to the Application's namespace
		namespace: *context.namespace | string
		// +usage=Only endpoints of these components
		components: [...string]
		// +usage=Only endpoints with this port
		port?: int
		// +usage=Only endpoints with this port name
		portName?: string
		// +usage=Only endpoints that can be reached from outside the cluster
		outer: *false | bool
		// +usage=Scheme of the URL (KubeVela's spelling)
		protocal: *"http" | "https"
	}

	collect: query.#CollectServiceEndpoints & {
		$params: app: {name: parameter.name, namespace: parameter.namespace, filter: components: parameter.components}
	}
	outputs: endpoints: [
		for item in collect.$returns.list
		if !(parameter.outer && item.endpoint.inner)
		if len([for key in ["port", "portName"] if parameter[key] != _|_ if parameter[key] != item.endpoint[key] {key}]) == 0 {item},
	]
	wait: builtin.#ConditionalWait & {$params: {continue: len(outputs.endpoints) != 0, message: "waiting for a matching endpoint"}}
	value: {
		for index, item in outputs.endpoints if index == 0 {
			endpoint: item.endpoint
			url:      "\(parameter.protocal)://\(item.endpoint.host):\(item.endpoint.port)"
		}
	}
}
