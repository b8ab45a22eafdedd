apiVersion: v2
name: stanchion-manager
description: Controllers for Capsule tenants and permits and for KubeVela Applications
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.30.0-0"
