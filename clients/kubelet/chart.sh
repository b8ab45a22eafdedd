#!/usr/bin/env bash
# The manager's chart as real Pods: installation, a rolling restart and removal. Use an optimized binary.
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"

namespace=stanchion-system

# Imports the binary and its libraries, as packaging/Containerfile arranges them.
import_image() {
    mkdir "$work/image" && strip -o "$work/image/stanchion" "$STANCHION" &&
        ldd "$STANCHION" | grep -o '/[^ ]*' | xargs cp --parents -t "$work/image" &&
        "$here/image.py" test.invalid/stanchion:1 "$work/image" '{"Entrypoint": ["/stanchion"]}' |
        "$guest" feed 1 'ctr -n k8s.io images import -'
}

as_user() { k --as "$1" --as-group projectcapsule.dev "${@:2}"; }
restarts() { k get pods -n $namespace -o json | jq '[.items[].status.containerStatuses[].restartCount] | add'; }
is_absent() { local found && found=$(k get "$@" --ignore-not-found -o name) && [ -z "$found" ]; }

# Sends writes through the webhooks until every Pod has been replaced. None may fail.
restart_under_load() {
    local old end=$((SECONDS + 900))
    mapfile -t old < <(k get pods -n $namespace -o name)
    k rollout restart deployment -n $namespace || return
    until is_absent -n $namespace "${old[@]}"; do
        as_user alice create namespace solar-b --dry-run=server >/dev/null && [ $SECONDS -lt $end ] || return
        sleep 2
    done
    k rollout status deployment -n $namespace --timeout 10m
}

step "the server starts" start_control_plane --node-monitor-grace-period 30m
step "the image is imported" import_image
step "a machine joins" join_node 1
step "kube-proxy starts" start_proxy 1
step "the chart becomes ready with its default values" helm install stanchion "$here/../../packaging/helm/stanchion-manager" \
    -n $namespace --create-namespace --set image.repository=test.invalid/stanchion --set-string image.tag=1 --wait --timeout 15m
step "a Tenant is admitted" k create -f - <<YAML
apiVersion: capsule.clastix.io/v1beta2
kind: Tenant
metadata: {name: solar}
spec: {owners: [{kind: User, name: alice}]}
YAML
step "its owner creates a namespace" eventually as_user alice create namespace solar-a
refused "another user does not" 'denied the request' as_user bob create namespace lunar
prints "no probe has restarted a container" 0 restarts
step "a rolling restart fails no write" restart_under_load
prints "no probe has restarted a new container" 0 restarts
step "the owner creates another namespace" as_user alice create namespace solar-b
step "the new leader counts both namespaces" eventually has_field tenant/solar .status.size 2
step "the chart is uninstalled" helm uninstall stanchion -n $namespace --wait
step "its Pods and webhooks are gone" eventually is_absent pods,validatingwebhookconfigurations,mutatingwebhookconfigurations -A
works "the tenant's namespace remains writable" k create configmap after -n solar-a
