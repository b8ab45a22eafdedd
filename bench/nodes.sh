#!/usr/bin/env bash
# Measures the start time and resident memory of a cluster with one emulated node, under each control plane. Needs root.
#
# Usage: STANCHION=BINARY bench/nodes.sh
set -euo pipefail
if [ $# = 0 ]; then
    # shellcheck source=../scripts/lib/cache.sh
    source "${0%/*}/../scripts/lib/cache.sh"
    export PATH=$PATH:$STANCHION_DEV_CACHE/tools/debian/bin
    echo '| Control plane | First Pod scheduled | CPU time until then | Pod ready on the node | Control plane | Node | Whole cluster |'
    echo '|---|---|---|---|---|---|---|'
    for variant in upstream stanchion stanchion-without-controller-manager; do "$0" $variant | sed '/^# /d'; done
    exit
fi
# shellcheck source=../clients/kubelet/lib.sh
source "$(dirname "$0")/../clients/kubelet/lib.sh"
pki=$work/data/pki

start_upstream() {
    local client=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
    etcd --data-dir "$work/etcd" &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 10.99.0.1 --advertise-address 10.99.0.1 \
        --tls-cert-file "$pki/server.crt" --tls-private-key-file "$pki/server.key" --client-ca-file "$pki/ca.crt" \
        --authorization-mode Node,RBAC --enable-admission-plugins NodeRestriction --service-cluster-ip-range 10.0.0.0/24 \
        --service-account-issuer https://kubernetes.default.svc --service-account-key-file "$pki/sa.pub" \
        --service-account-signing-key-file "$pki/sa.key" &
    # Started earlier, these two would lose time in their backoff.
    soon request /readyz
    kube-controller-manager "${client[@]}" --use-service-account-credentials --root-ca-file "$pki/ca.crt" &
    kube-scheduler "${client[@]}" &
}

start_stanchion() { "$STANCHION" server --workloads real --listen 10.99.0.1:6443 --data-dir "$work/data" "$@" & }

# Polling with kubectl would take CPU time from the programs that are measured.
request() { curl -sf --cacert "$pki/ca.crt" --cert "$pki/admin.crt" --key "$pki/admin.key" "https://10.99.0.1:6443$1" "${@:2}"; }
is_scheduled() { request /api/v1/namespaces/default/pods/first | grep nodeName; }
elapsed() { awk "BEGIN { printf \"%.1f\", $EPOCHREALTIME - $started }"; }
mebibytes() { awk '/^VmRSS/ { sum += $2 } END { printf "%d", sum / 1024 }'; }
# process_files NAME: prints a file in /proc for each process of the control plane.
process_files() { for pid in $(ps -o pid= -p "$roots" --ppid "$roots"); do cat "/proc/$pid/$1"; done; }

# Every variant starts with existing certificates and without data.
start_server --tls-san 10.99.0.1
kill "$server" && wait "$server"
k config set-cluster stanchion --server https://10.99.0.1:6443 >/dev/null
openssl pkey -in "$pki/sa.key" -pubout -out "$pki/sa.pub"
configure_network 1 10.244.0.0/24

started=$EPOCHREALTIME
case $1 in
upstream) start_upstream ;;
stanchion) start_stanchion ;;
*) start_stanchion --kube-controller-manager none ;;
esac &>"$work/log"
roots=$(jobs -p | paste -sd,)
soon request /api/v1/nodes --json '{"metadata": {"name": "guest-1"},
    "status": {"capacity": {"pods": "1"}, "conditions": [{"type": "Ready", "status": "True"}]}}'
soon request /api/v1/namespaces/default/pods --json '{"metadata": {"name": "first"},
    "spec": {"containers": [{"name": "main", "image": "test.invalid/pause:1"}]}}'
soon is_scheduled
scheduled=$(elapsed)
cpu=$(process_files stat | awk '{ sum += $14 + $15 + $16 + $17 } END { printf "%.1f", sum / 100 }')
"$guest" feed 1 'cat >/root/admin.conf && systemd-run kubelet --kubeconfig /root/admin.conf --cgroup-driver systemd' <"$KUBECONFIG" >/dev/null
start_proxy 1 >/dev/null
k wait pod/first --for condition=Ready --timeout 10m >/dev/null
ready=$(elapsed)

sleep 30
plane=$(process_files status | mebibytes)
# shellcheck disable=SC2016 # The guest expands it.
node=$("$guest" sh 1 'for pid in $(pidof kubelet kube-proxy containerd); do cat /proc/$pid/status; done' | mebibytes)
echo "| $1 | $scheduled s | $cpu s | $ready s | $plane MiB | $node MiB | $((plane + node)) MiB |"
# kube-apiserver would wait a minute for its watches.
jobs -p | xargs kill -9
wait 2>/dev/null
