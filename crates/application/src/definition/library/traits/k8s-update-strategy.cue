"k8s-update-strategy": {
	type:        "trait"
	description: "Sets the update strategy of a Deployment, StatefulSet or DaemonSet"
	attributes: appliesToWorkloads: ["deployments.apps", "statefulsets.apps", "daemonsets.apps"]
}

template: {
	parameter: {
		// +usage=Kind of the workload
		targetKind:       *"Deployment" | "StatefulSet" | "DaemonSet"
		targetAPIVersion: *"apps/v1" | string
		strategy: {
			type: *"RollingUpdate" | "Recreate" | "OnDelete"
			// +usage=Settings of a rolling update; a StatefulSet uses only partition
			rollingStrategy: {
				maxSurge:       *"25%" | string | int
				maxUnavailable: *"25%" | string | int
				partition:      *0 | int
			}
		}
	}

	_kind: {
		Deployment: {field: "strategy", ignored: "OnDelete", settings: ["maxSurge", "maxUnavailable"]}
		DaemonSet: {field: "updateStrategy", ignored: "Recreate", settings: ["maxSurge", "maxUnavailable"]}
		StatefulSet: {field: "updateStrategy", ignored: "Recreate", settings: ["partition"]}
	}[parameter.targetKind]

	if parameter.strategy.type != _kind.ignored {
		patch: spec: {
			// +patchStrategy=retainKeys
			(_kind.field): {
				type: parameter.strategy.type
				if type == "RollingUpdate" for name in _kind.settings {
					rollingUpdate: (name): parameter.strategy.rollingStrategy[name]
				}
			}
		}
	}
}
