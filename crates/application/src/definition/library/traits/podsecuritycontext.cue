"podsecuritycontext": {
	type:        "trait"
	description: "Sets the security context of the pods"
	attributes: {
		podDisruptive: true
		appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"]
	}
}

template: {
	#Profile: {type: "Localhost" | "RuntimeDefault" | "Unconfined", localhostProfile?: string}
	parameter: {
		// +usage=Reject containers that run as root
		runAsNonRoot: *true | bool
		runAsUser?:   int
		runAsGroup?:  int
		// +usage=Group that owns the pod's volumes
		fsGroup?:         int
		appArmorProfile?: #Profile
		seccompProfile?:  #Profile
	}

	patch: spec: template: spec: securityContext: {
		for name in ["runAsNonRoot", "runAsUser", "runAsGroup", "fsGroup", "appArmorProfile", "seccompProfile"]
		if parameter[name] != _|_ {(name): parameter[name]}
	}
}
