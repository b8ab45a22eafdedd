import (
	"encoding/base64"
	"encoding/json"
	"vela/builtin"
	"vela/http"
	"vela/kube"
)

"webhook": {
	type:        "workflow-step"
	description: "Sends a POST request with JSON data or the Application"
}

template: {
	#Source: close({value: string}) | close({secretRef: {name: string, key: string}})
	parameter: {
		// +usage=The URL, or the Secret that holds it
		url: #Source
		// +usage=Request body; by default the Application
		data?: {...}
	}

	// Yields the text of a #Source.
	#Resolve: {
		source: _
		text:   string
		if source.value != _|_ {text: source.value}
		if source.secretRef != _|_ {
			read: kube.#Read & {
				$params: value: {apiVersion: "v1", kind: "Secret", metadata: {name: source.secretRef.name, namespace: context.namespace}}
			}
			found: builtin.#ConditionalWait & {$params: {continue: read.$returns.err == _|_, message: read.$returns.err}}
			text: "\(base64.Decode(null, read.$returns.value.data[source.secretRef.key]))"
		}
	}
	address: #Resolve & {source: parameter.url}
	own: [if parameter.data == _|_ {
		kube.#Read & {
			$params: value: {apiVersion: "core.oam.dev/v1beta1", kind: "Application", metadata: {name: context.name, namespace: context.namespace}}
		}
	}]
	failures: [for read in own if read.$returns.err != _|_ {builtin.#Fail & {$params: message: read.$returns.err}}]
	_body: [for read in own {read.$returns.value}, if parameter.data != _|_ {parameter.data}][0]
	webhook: req: http.#HTTPPost & {$params: {url: address.text, request: body: json.Marshal(_body)}}
	_status: webhook.req.$returns.statusCode
	warnings: [if _status >= 400 {builtin.#Message & {$params: message: "the webhook responded with status \(_status)"}}]
}
