// The parameters of the types that the controller implements itself, for `stanchion def list` and `show`.

#Selector: {
	componentNames?: [...string]
	componentTypes?: [...string]
	oamTypes?: [...string]
	resourceNames?: [...string]
	resourceTypes?: [...string]
	traitTypes?: [...string]
}

parameter: ComponentDefinition: {
	// A list of Kubernetes objects
	"k8s-objects": {objects: [...{...}]}
	// Copies of objects that exist in a cluster
	"ref-objects": {
		objects?: [...{resource?: string, group?: string, name?: string, namespace?: string, cluster?: string, labelSelector?: {[string]: string}}]
	}
}

parameter: PolicyDefinition: {
	// Disables drift correction for resources or fields
	"apply-once": {
		enable: *false | bool
		rules?: [...{selector?: #Selector, strategy: {path: [...string], affect?: "onUpdate" | "onStateKeep" | "always"}}]
	}
	// Controls when resources are deleted
	"garbage-collect": {
		applicationRevisionLimit?: int
		continueOnFailure:         *false | bool
		keepLegacyResource:        *false | bool
		order?:                    "dependency"
		rules?: [...{selector: #Selector, strategy: *"onAppUpdate" | "onAppDelete" | "never", propagation?: "orphan" | "cascading"}]
	}
	// Changes or selects components in a deploy step
	override: {
		components?: [...{name?: string, type?: string, properties?: {...}, traits?: [...{type: string, properties?: {...}, disable?: bool}]}]
		selector?: [...string]
	}
	// Uses existing resources without changing them
	"read-only": {rules?: [...{selector: #Selector}]}
	// Deploys components once for each key
	replication: {keys: [...string], selector?: [...string]}
	// Selects whether resources are patched, replaced or recreated
	"resource-update": {
		rules?: [...{selector: #Selector, strategy: {op: *"patch" | "replace", recreateFields?: [...string]}}]
	}
	// Shares resources between Applications
	"shared-resource": {rules?: [...{selector: #Selector}]}
	// Adopts resources that no Application owns
	"take-over": {rules?: [...{selector: #Selector}]}
	// Selects the clusters and the namespace of a deploy step
	topology: {clusters?: [...string], clusterLabelSelector?: {[string]: string}, namespace?: string, allowEmpty?: bool}
}

parameter: WorkflowStepDefinition: {
	// Applies one component and waits until it is healthy
	"apply-component": {component: string, cluster?: string, namespace?: string}
	// Applies one object
	"apply-object": {value: {...}, cluster?: string}
	// Waits until another Application is running
	"depends-on-app": {name: string, namespace?: string}
	// Applies the components according to policies
	deploy: {policies?: [...string], auto: *true | bool, parallelism: *5 | int, inlinePolicies?: [...{...}], ignoreTerraformComponent: *true | bool}
	// Writes data to a ConfigMap
	export2config: {configName: string, data: {...}, namespace?: string, cluster?: string}
	// Writes data to a Secret
	export2secret: {
		secretName: string
		data: {...}
		namespace?: string
		cluster?:   string
		type?:      string
		kind:       *"generic" | "docker-registry"
		dockerRegistry?: {username: string, password: string, server: *"https://index.docker.io/v1/" | string}
	}
	// Reads one object and returns it as output.value
	"read-object": {
		name:       string
		apiVersion: *"core.oam.dev/v1beta1" | string
		kind:       *"Application" | string
		namespace?: string
		cluster?:   string
	}
	// Runs its subSteps
	"step-group": {}
	// Suspends the workflow until it is resumed or a duration has passed
	suspend: {duration?: string, message?: string}
}
