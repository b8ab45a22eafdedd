# shellcheck shell=bash
# What the tests with real nodes share. Sourcing it runs the script again beside $GUESTS new machines.

guest=$(dirname "$(realpath "${BASH_SOURCE[0]}")")/guest
if [ -z "${GUEST_PIDS:-}" ]; then
    STANCHION=$(realpath "${STANCHION:-$("${guest%/*}/../install/stanchion")}")
    # shellcheck source=../../scripts/lib/cache.sh
    source "${guest%/*}/../../scripts/lib/cache.sh"
    export STANCHION KUBECTL=kubectl PATH=$STANCHION_DEV_CACHE/tools/test/bin:$PATH
    exec "$guest" run bash "$0" "$@"
fi
# shellcheck source=../lib.sh
source "${guest%/*}/../lib.sh"
export KUBECONFIG=$work/data/admin.kubeconfig

# eventually COMMAND...: repeats a command until it succeeds. An emulated machine on a busy host can be very slow.
eventually() {
    local end=$((SECONDS + 600))
    until "$@" >"$work/attempt" 2>&1 || [ $SECONDS -ge $end ]; do sleep 1; done
    cat "$work/attempt"
    [ $SECONDS -lt $end ]
}

# step NAME COMMAND...: a test that the later ones depend on. If it fails, the script ends with the state of the cluster.
step() {
    local before=$failed number
    works "$@"
    echo "# after $SECONDS s"
    [ "$failed" != "$before" ] || return 0
    k get nodes,pods,events -A | tail -n 60 || true
    tail -n 20 "$work/server.err"
    for number in $(seq "${GUESTS:-1}"); do
        # A frozen machine does not respond.
        timeout 60 "$guest" sh "$number" 'journalctl -u containerd -n 30; journalctl -u kubelet -n 30; tail -n 20 /var/log/containers/*' || true
    done
    exit 1
}

# start_control_plane [FLAG...]
start_control_plane() {
    "$STANCHION" server --workloads real --listen 10.99.0.1:6443 --data-dir "$work/data" "$@" >/dev/null 2>>"$work/server.err" &
    server=$!
    eventually k get serviceaccount default
}

has_field() { [ "$(field "$1" "$2")" = "$3" ]; }
pod_subnet() { field "node/guest-$1" .spec.podCIDR | grep /; }

# join_node NUMBER: joins a machine, and connects its Pods with a bridge and a route, which needs no image.
join_node() {
    local command subnet
    command=$("$STANCHION" node join-command) && "$guest" sh "$1" "$command" && subnet=$(eventually pod_subnet "$1") || return
    configure_network "$1" "$subnet" && eventually has_field "node/guest-$1" .spec.taints ''
}

# configure_network NUMBER SUBNET
configure_network() {
    ip route add "$2" via "10.99.0.1$1"
    "$guest" feed "$1" 'cat >/etc/cni/net.d/10-pods.conflist' <<JSON
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "bridge", "isDefaultGateway": true, "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "$2"}},
  {"type": "portmap", "capabilities": {"portMappings": true}}]}
JSON
}

# start_proxy NUMBER: runs kube-proxy with its default role, and outside a Pod, which saves importing an image.
start_proxy() {
    k config view --raw -o json | jq '.users[0].user.as = "system:kube-proxy"' |
        "$guest" feed "$1" 'cat >/root/proxy.conf && systemd-run -p Restart=always kube-proxy --kubeconfig /root/proxy.conf'
}

# deploy_web REPLICAS: creates a Deployment and a Service that respond with "hello".
deploy_web() {
    k create deployment web --replicas "$1" --image test.invalid/busybox:1 -- \
        sh -c 'trap exit TERM; echo hello >/tmp/index.html; httpd -h /tmp; echo listening; sleep 9999 & wait' &&
        k expose deployment web --port 80 && eventually has_field deployment/web .status.readyReplicas "$1"
}

# fetch_service NAME: requests a Service's cluster IP from a Pod.
fetch_service() { k exec deployment/web -- timeout 20 wget -qO- "$(field "service/$1" .spec.clusterIP)"; }
