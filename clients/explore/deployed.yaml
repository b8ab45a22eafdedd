# The output of a kubebuilder project's kustomization for settings.py, without the CRD.
{apiVersion: v1, kind: Namespace, metadata: {name: system}}
---
{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: serving, namespace: system}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: manager}
rules:
- {apiGroups: [example.com], resources: [databases], verbs: [list]}
- {apiGroups: [example.org], resources: [backups], verbs: [create]}
- {apiGroups: [""], resources: [configmaps], verbs: [get, create, update]}
- {apiGroups: [admissionregistration.k8s.io], resources: [mutatingwebhookconfigurations], verbs: [get, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: manager}
subjects: [{kind: ServiceAccount, namespace: system, name: manager}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller-manager, namespace: system}
spec:
  template:
    spec:
      serviceAccountName: manager
      containers:
      - name: manager
        env: [{name: LABEL_FILE, value: /etc/manager/label}]
        volumeMounts: [{name: settings, mountPath: /etc/manager}]
      volumes: [{name: settings, configMap: {name: settings}}]
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: system}, data: {label: webhook}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: manager}
webhooks:
- name: databases.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {namespace: system, name: webhook, path: /mutate}}
  rules: [{apiGroups: [example.com], apiVersions: [v1], resources: [databases], operations: [CREATE]}]
