#!/usr/bin/env bash
# --workloads real without a node: its flags, the supervised programs and the objects for kubeadm.
# shellcheck source=../lib.sh
source "$(dirname "$0")/../lib.sh"

real=(--workloads real --kube-controller-manager none)
attempt() { timeout 120 "$STANCHION" server --in-memory --listen 127.0.0.1:0 "$@"; }
is_logged() { soon grep -E -- "$1" "$work/server.err" || ! cat "$work/server.err"; }
has_ended() { ! ps -o stat= -p "$1" | grep -v Z; }
stop_server() { kill "$@" "$server" && { wait "$server" 2>/dev/null || true; }; }
document() { k get configmap -n "$1" "$2" -o 'jsonpath={.data.*}'; }

# start_durable HOST: starts a server that keeps its data.
start_durable() {
    export KUBECONFIG=$work/durable/admin.kubeconfig
    "$STANCHION" server --data-dir "$work/durable" --listen 127.0.0.1:0 "${real[@]}" --kube-scheduler none \
        --external-hostname "$1:6443" &>"$work/server.err" &
    server=$!
    soon is_published "$1"
}
is_published() { document kube-system kubeadm-config | grep -F "$1"; }

refused "a missing scheduler" 'failed to find the executable kube-scheduler: install' \
    env PATH="$work" "$STANCHION" server --in-memory --listen 127.0.0.1:0 --workloads real
refused "a scheduler in another mode" 'only with --workloads real' attempt --kube-scheduler sh
refused "overlapping ranges" 'overlaps --service-cluster-ip-range' attempt "${real[@]}" --kube-scheduler none --cluster-cidr 10.0.0.0/16
refused "a range below one subnet" 'cannot be divided into /24' attempt "${real[@]}" --kube-scheduler none --cluster-cidr 10.9.0.0/25
refused "a URL as the host name" 'is not HOST' attempt "${real[@]}" --kube-scheduler none --external-hostname https://first.invalid

cat >"$work/scheduler" <<SH
#!/bin/sh
[ "\$1" != --version ] || exec echo Kubernetes v1.99.0
[ -e "$work/repaired" ] || { echo 'Error: broken' >&2; echo usage; exit 3; }
echo \$\$ >"$work/pid"
exec sleep 600
SH
chmod +x "$work/scheduler"
start_server "${real[@]}" --kube-scheduler "$work/scheduler"
works "a dying program is reported with its message" is_logged 'kube-scheduler ended with exit status: 3: Error: broken; restarting'
says "it is counted" 'stanchion_program_restarts_total.program="kube-scheduler". [1-9]' k get --raw /metrics
works "a wrong version is reported" is_logged 'is Kubernetes v1.99.0'
touch "$work/repaired"
works "the program is restarted" soon test -s "$work/pid"
says "it has its own identity" system:kube-scheduler k --kubeconfig "$data/pki/kube-scheduler.kubeconfig" auth whoami
soon is_published 127.0.0.1
refused "no join command names a loopback address" 'restart it with --listen' "$STANCHION" node join-command
stop_server -9
works "the program ends with a killed server" soon has_ended "$(cat "$work/pid")"

start_durable first.invalid
says "the join command" '^kubeadm join first.invalid:6443 --token [a-z0-9]{6}\.[a-z0-9]{16} .* sha256:[0-9a-f]{64}' "$STANCHION" node join-command
k delete clusterrolebinding kubeadm:node-autoapprove-bootstrap >/dev/null
k patch configmap -n kube-system kubelet-config -p '{"data": {"kubelet": "maxPods: 7"}}' >/dev/null
k create configmap -n kube-system kube-proxy --from-literal 'kubeconfig.conf=server: https://first.invalid:6443' >/dev/null
stop_server
refused "a changed Service range" 'was created with 10.0.0.0/24' timeout 120 "$STANCHION" server --data-dir "$work/durable" \
    --listen 127.0.0.1:0 "${real[@]}" --kube-scheduler none --service-cluster-ip-range 10.96.0.0/16
start_durable second.invalid
works "kube-proxy's old address is reported" is_logged 'kube-proxy connects to another address'
says "the join command follows the server's address" 'join second.invalid:6443' "$STANCHION" node join-command
prints "an edit survives a restart" 'maxPods: 7' document kube-system kubelet-config
refused "so does a revoked permission" NotFound k get clusterrolebinding kubeadm:node-autoapprove-bootstrap
says "a working join command has no warning" 'sha256:[0-9a-f]{64}.$' "$STANCHION" node join-command
k delete rolebinding -n kube-public kubeadm:bootstrap-signer-clusterinfo >/dev/null
says "blocked discovery is reported" 'fails unless anonymous users' "$STANCHION" node join-command
stop_server

"$STANCHION" server --data-dir "$work/durable" --listen 127.0.0.1:0 &>"$work/server.err" &
server=$!
soon is_published second.invalid
works "a forgotten mode is reported" is_logged 'need --workloads real'
refused "it has no join command" 'does not accept bootstrap tokens' "$STANCHION" node join-command
