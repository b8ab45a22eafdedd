import (
	"encoding/base64"
	"encoding/json"
	"vela/builtin"
	"vela/email"
	"vela/http"
	"vela/kube"
)

"notification": {
	type:        "workflow-step"
	description: "Sends a message by email or to Slack, DingTalk or Lark"
}

template: {
	#Source: close({value: string}) | close({secretRef: {name: string, key: string}})
	parameter: {
		// +usage=DingTalk webhook and message
		dingding?: {url: #Source, message: {msgtype: *"text" | string, ...}}
		// +usage=Lark webhook and message
		lark?: {url: #Source, message: {msg_type: string, content: string}}
		// +usage=Slack webhook and message
		slack?: {url: #Source, message: {text: string, ...}}
		// +usage=SMTP account, recipients and HTML message
		email?: {
			from: {address: string, alias: *"" | string, host: string, port: *587 | int, password: #Source}
			to: [...string]
			content: {subject: string, body: string}
		}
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

	_chats: [for name in ["dingding", "lark", "slack"] if parameter[name] != _|_ {name}]

	// All Secrets are read first, so that waiting for one repeats no message.
	sources: {
		urls: {for name in _chats {(name): #Resolve & {source: parameter[name].url}}}
		if parameter.email != _|_ {password: #Resolve & {source: parameter.email.from.password}}
	}
	chats: [for name in _chats {
		post: http.#HTTPPost & {$params: {url: sources.urls[name].text, request: body: json.Marshal(parameter[name].message)}}
		warnings: [if post.$returns.statusCode >= 400 {
			builtin.#Message & {$params: message: "\(name) responded with status \(post.$returns.statusCode)"}
		}]
	}]
	mails: [if parameter.email != _|_ {
		send: email.#SendEmail & {
			$params: {to: parameter.email.to, content: parameter.email.content, from: password: sources.password.text}
			$params: from: {for key in ["address", "alias", "host", "port"] {(key): parameter.email.from[key]}}
		}
	}]
}
