#!/usr/bin/env bash
# --add-ons without a node: the Applications through restarts with other flags. guide.sh runs their containers.
# shellcheck source=../lib.sh
source "$(dirname "$0")/../lib.sh"

export KUBECONFIG=$work/data/admin.kubeconfig
real=(--workloads real --kube-scheduler none --kube-controller-manager none --listen 127.0.0.1:0)
attempt() { timeout 120 "$STANCHION" server --in-memory "${real[@]}" "$@"; }
is_logged() { soon grep -E -- "$1" "$work/server.err" || ! cat "$work/server.err"; }
system() { k -n kube-system "$@"; }
has_text() { system get "$1" -o json | grep -F -- "$2"; }
is_gone() { [[ $(system get "$1" 2>&1) = *NotFound* ]]; }
are_deployed() { [ "$(system get applications -o 'jsonpath={.items[?(@.status.workflow.status=="succeeded")].metadata.name}')" = "$1" ]; }

# restart HOST [FLAG...]
restart() {
    [ -z "${server:-}" ] || { kill "$server" && wait "$server"; }
    "$STANCHION" server --data-dir "$work/data" "${real[@]}" --manager --external-hostname "$1:6443" "${@:2}" &>"$work/server.err" &
    server=$!
    soon has_text configmap/kubeadm-config "$1"
}

refused "add-ons need the manager" 'requires --workloads real and --manager' attempt --add-ons all
refused "an unknown name" 'unknown add-on "-flanel"' attempt --manager --add-ons all,-flanel
refused "a contradiction" 'both installed and removed' attempt --manager --add-ons flannel,-flannel
refused "a network without subnets" 'flannel: it needs' attempt --manager --add-ons flannel --controllers '*,-node-ipam-controller'
refused "a loopback address" 'kube-proxy: nodes cannot reach' attempt --manager --add-ons all

restart first.invalid --add-ons all
works "all are deployed" soon are_deployed 'coredns flannel kube-network-policies kube-proxy local-path metrics-server'
works "DNS has the address that the kubelets use" has_text configmap/kubelet-config "- $(system get service kube-dns -o 'jsonpath={.spec.clusterIP}')"
works "kube-proxy has the server's address" has_text daemonset/kube-proxy '"first.invalid"'
works "flannel has the Pod range" has_text daemonset/flannel 10.244.0.0/16
works "local volumes are the default" soon has_text storageclass/local-path 'is-default-class": "true"'
k label storageclass local-path app.oam.dev/component- >/dev/null
works "an edit of the class is reverted" soon has_text storageclass/local-path '"app.oam.dev/component": "local-path"'
system delete configmap coredns >/dev/null
works "a deleted object returns" soon system get configmap coredns
system patch application coredns --type json \
    -p '[{"op": "add", "path": "/spec/components/0/properties/objects/3/data/custom", "value": "edited"}]' >/dev/null
system label application local-path stanchion.dev/add-on- >/dev/null

restart '[fd00::1]' --add-ons kube-proxy,coredns,-metrics-server,-local-path --semantics 0.5
works "an add-on follows the flags" soon has_text daemonset/kube-proxy '"fd00::1"'
works "an edited one is reported" is_logged 'coredns is not updated'
works "it keeps the edit" soon has_text configmap/coredns '"edited"'
works "an add-on is removed on request" soon is_gone apiservice/v1beta1.metrics.k8s.io
works "an Application without the label is not" is_logged 'leaves the Application kube-system/local-path'
works "the others stay" soon are_deployed 'coredns flannel kube-network-policies kube-proxy local-path'
works "they are unchanged" has_text daemonset/flannel '"first.invalid"'

system label application local-path stanchion.dev/add-on=true >/dev/null
system patch application local-path --type json \
    -p '[{"op": "add", "path": "/spec/components/0/properties/objects/5/reclaimPolicy", "value": "Retain"}]' >/dev/null
works "an immutable field of the class can be edited" soon has_text storageclass/local-path '"reclaimPolicy": "Retain"'
restart third.invalid --add-ons -local-path
works "an edited add-on can be removed" soon is_gone application/local-path
k create -f - >/dev/null <<<'{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "example.com/disk",
    "metadata": {"name": "disk", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
system create serviceaccount metrics-server >/dev/null

restart fourth.invalid --add-ons all
works "it returns, and respects another default class" soon has_text storageclass/local-path 'is-default-class": "false"'
works "an existing object is reported" is_logged 'failed to update the add-on metrics-server.*ServiceAccount'
system delete serviceaccount metrics-server >/dev/null
works "the add-on is installed once that is gone" soon system get deployment metrics-server

kill "$server" && wait "$server"
refused "another Pod range" 'no longer contains 10.244.0.0/16' \
    timeout 120 "$STANCHION" server --data-dir "$work/data" "${real[@]}" --manager --add-ons all --cluster-cidr 10.9.0.0/16
