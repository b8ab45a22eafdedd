#!/usr/bin/env bash
# clients/planted/planted.sh kopf|queue: `trace report` is silent on a correct operator, and names the cause of 13 planted bugs.
source "$(dirname "$0")/../lib.sh"
venv=$(cached_venv kopf "$clients/kopf/requirements.txt")

echo operator,operator,1 >"$work/tokens"
start_server --trace "$work/trace" --token-auth-file "$work/tokens" --workloads simulated --simulated-kubelet strict --simulated-pod-start 50ms
k create -f "$here/setup.yaml" >/dev/null
k config view --raw -o json | jq '.users[0].user = {token: "operator"}' >"$work/operator.kubeconfig"
KUBECONFIG=$work/operator.kubeconfig PYTHONPATH=$clients/.. "$venv/bin/python" -B -m "clients.planted.with_$1" >"$work/operator.log" 2>&1 &

# create BUG [RESOURCES]: creates a Site in the namespace BUG, and lets the operator write the resources there.
create() {
    k create -n "$1" --validate=false -f - >/dev/null <<YAML
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: $1}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: operator}
  rules: [{apiGroups: ["*"], resources: [${2:-deployments, sites/status}], verbs: ["*"]}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: operator}
  roleRef: {kind: Role, name: operator}
  subjects: [{kind: User, name: operator}]
- {apiVersion: example.com/v1, kind: Site, metadata: {name: blog}, spec: {image: "web:1"}}
YAML
}
deployed() { k wait -n "$1" site/blog --for "jsonpath={.status.image}=$2" --timeout 120s >/dev/null; }
edit() { k patch -n "$1" site/blog --type merge -p '{"spec": {"image": "web:2"}}' >/dev/null; }
upgrade() { deployed "$1" web:1 && edit "$1"; }
delete() { deployed "$1" web:1 && k delete -n "$1" site/blog --wait=false >/dev/null; }

# reports PATTERN...: one paragraph of the report matches all patterns.
reports() {
    local pattern paragraphs
    "$STANCHION" trace report "$work/trace" >"$work/report" || [ $? = 1 ] || return
    paragraphs=$(awk -v RS= '{ gsub(/\n/, " "); print }' "$work/report")
    for pattern; do paragraphs=$(grep -E -- "$pattern" <<<"$paragraphs") || { sleep 0.3 && return 1; }; done
}
expect() { if soon reports "${@:2}"; then ok "$1"; else not_ok "$1" "$work/report"; fi; }
explains() { expect "$1" "object: [^ ]*/$1/" "$2"; }

create correct
upgrade correct
deployed correct web:2
k delete -n correct site/blog --timeout 120s >/dev/null
expect "a correct operator" ': 0 findings$'

# This comes first, because the retries of the other bugs would slow it to the pace of a timer. The edit ends it.
create hot-loop
explains hot-loop 'update-loop: .*status.checked'
edit hot-loop

create forgotten-finalizer
delete forgotten-finalizer
# The test polls, and so the trace shows that time passes.
polled() { k get -n forgotten-finalizer site/blog >/dev/null && reports pending-finalizer; }
soon polled
explains forgotten-finalizer 'pending-finalizer: example.com/cleanup, added by .*user operator'
create failing-cleanup
delete failing-cleanup
explains failing-cleanup 'pending-finalizer: example.com/cleanup.*404: secrets "blog-tls" not found'
create finalizer-in-status
delete finalizer-in-status
explains finalizer-in-status 'ignored-change: metadata.finalizers.*Write the main resource'
create no-create sites/status
explains no-create 'failed-request: create deployments.apps.*403: .*cannot create'
create invalid-label
explains invalid-label 'failed-request: create deployments.apps.*422: .*Invalid value: "web:1"'
create changed-selector
upgrade changed-selector
explains changed-selector 'failed-request: patch deployments.apps.*422: .*spec.selector.*immutable'
create missing-secret
explains missing-secret 'waiting-pod: CreateContainerConfigError.*owner: deployments.*secret "db" not found'
create misspelt-status
explains misspelt-status 'pruned-field: status.deployedImage'
create status-in-main
explains status-in-main 'ignored-change: status.image.*Write the status subresource'
create repeated-create
upgrade repeated-create
explains repeated-create '^repeated-create:|409: .*already exists'
create stale-version
upgrade stale-version
explains stale-version '^repeated-conflict:|409: .*has been modified'
create no-status deployments
explains no-status 'failed-request: patch sites.example.com/status.*403: .*cannot patch'
