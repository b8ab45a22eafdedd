import (
	"vela/builtin"
	"vela/metrics"
)

"check-metrics": {
	type:        "workflow-step"
	description: "Waits until the result of a Prometheus query has met a condition for some time"
}

template: {
	parameter: {
		// +usage=PromQL query that returns one number
		query: string
		// +usage=Comparison such as ">=0.95"
		condition: string
		// +usage=URL of Prometheus
		metricEndpoint: *"http://prometheus-server.o11y-system.svc:9090" | string
		// +usage=The step succeeds when the condition has been met for this long
		duration: *"5m" | string
		// +usage=The step fails when the condition has not been met for this long
		failDuration: *"2m" | string
	}

	check: metrics.#PromCheck & {$params: parameter}
	verdict: {
		let result = check.$returns
		if result.failed {fail: builtin.#Fail & {$params: message: result.message}}
		if !result.failed {wait: builtin.#ConditionalWait & {$params: {continue: result.result, message: result.message}}}
	}
}
