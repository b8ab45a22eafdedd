import (
	"regexp"
	"vela/helm"
)

"helmchart": {
	type:        "component"
	description: "Installs a Helm chart as a release"
	attributes: {
		workload: type: "autodetects.core.oam.dev"
		status: {
			healthPolicy: #"""
				_checks: [if parameter.healthStatus != _|_ for check in parameter.healthStatus {
					_wanted: [if check.condition.status != _|_ {check.condition.status}, "True"][0]
					_objects: [for object in context.outputs if object.kind == check.resource.kind
						if [if check.resource.name != _|_ {check.resource.name == object.metadata.name}, true][0] {object}]
					_met: [for object in _objects if object.status.conditions != _|_ for condition in object.status.conditions
						if condition.type == check.condition.type && condition.status == _wanted {true}]
					isMet: len(_objects) > 0 && len(_met) >= len(_objects)
				}]
				isHealth: len([for check in _checks if !check.isMet {true}]) == 0
				"""#
			customStatus: #"""
				message: [if context.status.healthy {"Deployed"}, "Deploying"][0]
				"""#
		}
	}
}

template: {
	parameter: {
		chart: {
			// +usage=Name of a chart in repoURL, URL of an archive, or oci:// reference
			source: string
			// +usage=URL of the chart repository
			repoURL?: string
			// +usage=Version or range of versions; by default the newest stable one
			version?: string
			// +usage=Secret with the credentials, in the namespace of the release or the Application
			auth?: secretRef?: {name: string, namespace?: string}
		}
		release?: {
			// +usage=Defaults to the component's name
			name?: string
			// +usage=Defaults to the component's namespace
			namespace?: string
		}
		// +usage=Values that override those of valuesFrom
		values?: {...}
		// +usage=Sources of values; a later one overrides an earlier one
		valuesFrom?: [...{
			kind: "ConfigMap" | "Secret"
			name: string
			// +usage=Namespace of the release (the default) or of the Application
			namespace?: string
			// +usage=Defaults to values.yaml
			key?: string
			// +usage=Whether the object or its key may be missing
			optional?: bool
		}]
		// +usage=Conditions that objects of the release must report; without any, the component is healthy
		healthStatus?: [...{
			resource: {kind: string, name?: string}
			condition: {type: string, status?: "True" | "False"}
		}]
		options?: {
			// +usage=Create the release's namespace if it is missing; true by default
			createNamespace?: bool
			// +usage=Install the chart's crds directory; true by default
			includeCRDs?: bool
			// +usage=Run no hooks
			skipHooks?: bool
			// +usage=Wait until the objects are ready
			wait?: bool
			// +usage=Wait, and undo a failed installation or upgrade
			atomic?: bool
			// +usage=Replace objects instead of patching them
			force?: bool
			// +usage=Delete the objects that a failed upgrade has created
			cleanupOnFail?: bool
			// +usage=Time to wait for a hook or for readiness; 5m by default
			timeout?: string
			// +usage=Number of revisions to keep, or 0 for all; 10 by default
			maxHistory?: int
			// +usage=Tests never run; false causes a warning
			skipTests?: bool
			// +usage=Not supported; true is rejected
			recreatePods?: bool
			// +usage=Has no effect
			cache?: {...}
		}
	}

	_name: [if parameter.release.name != _|_ {parameter.release.name}, context.name][0]
	_namespace: [if parameter.release.namespace != _|_ {parameter.release.namespace}, context.namespace][0]
	// A URL may contain a password.
	_source: regexp.ReplaceAll("://[^/]*@", parameter.chart.source, "://")
	_installed: helm.#Render & {$params: {for key, value in parameter if key != "healthStatus" {(key): value}}}

	output: {
		apiVersion: "v1"
		kind:       "ConfigMap"
		metadata: {
			name:      "\(_name)-helm-release"
			namespace: _namespace
			annotations: "helm.oam.dev/chart": _source
			if parameter.chart.source =~ "^[[:alnum:]]([-._[:alnum:]]{0,61}[[:alnum:]])?$" {
				labels: "helm.oam.dev/chart": parameter.chart.source
			}
		}
		data: {
			releaseName:      _name
			releaseNamespace: _namespace
			resourceCount:    "\(len(_installed.$returns.resources))"
			chartSource:      _source
			if parameter.chart.version != _|_ {chartVersion: parameter.chart.version}
			if parameter.chart.repoURL != _|_ {repoURL: regexp.ReplaceAll("://[^/]*@", parameter.chart.repoURL, "://")}
		}
	}
	outputs: {for index, object in _installed.$returns.resources {"helm-resource-\(index)": object}}
}
