import (
	"encoding/json"
	"vela/builtin"
	"vela/http"
)

"request": {
	type:        "workflow-step"
	description: "Sends an HTTP request and returns the response body as response"
}

template: {
	parameter: {
		url:    string
		method: *"GET" | "POST" | "PUT" | "PATCH" | "DELETE"
		// +usage=Sent as JSON
		body?: {...}
		// +usage=Request headers
		header: {[string]: string}
		// +usage=Headers whose values are in Secrets
		headersFromSecret: [...{header: string, secret: string, key: string}]
		// +usage=At most 60s
		timeout: *"3s" | string
	}

	req: http.#HTTPDo & {
		$params: {method: parameter.method, url: parameter.url}
		$params: request: {header: parameter.header, headersFromSecret: parameter.headersFromSecret, timeout: parameter.timeout}
		if parameter.body != _|_ {$params: request: body: json.Marshal(parameter.body)}
	}
	failures: [if req.$returns.statusCode >= 400 {builtin.#Fail & {$params: message: "the request failed with status \(req.$returns.statusCode)"}}]
	response: [if json.Valid(req.$returns.body) {json.Unmarshal(req.$returns.body)}, req.$returns.body][0]
}
