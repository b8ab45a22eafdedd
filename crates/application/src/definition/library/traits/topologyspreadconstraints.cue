"topologyspreadconstraints": {
	type:        "trait"
	description: "Spreads the pods across topology domains"
	attributes: {
		podDisruptive: true
		appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"]
	}
}

template: {
	#Requirement: {key: string, operator: *"In" | "NotIn" | "Exists" | "DoesNotExist", values?: [...string]}
	parameter: constraints: [...{
		// +usage=Node label whose values are the domains
		topologyKey: string
		// +usage=Largest allowed difference in the number of pods between domains
		maxSkew: int
		// +usage=Pods to count
		labelSelector: close({matchLabels?: {[string]: string}, matchExpressions?: [...#Requirement]})
		whenUnsatisfiable: *"DoNotSchedule" | "ScheduleAnyway"
		matchLabelKeys?: [...string]
		minDomains?:         int
		nodeAffinityPolicy?: "Honor" | "Ignore"
		nodeTaintsPolicy?:   "Honor" | "Ignore"
	}]

	patch: spec: template: spec: topologySpreadConstraints: parameter.constraints
}
