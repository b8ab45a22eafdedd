#!/usr/bin/env bash
# conformance.sh DIRECTORY [GINKGO_FLAG...]: runs the conformance specs of Kubernetes on two nodes.
# DIRECTORY has the programs ginkgo and e2e.test, and *.tar archives with the images of the suite, kube-proxy and CoreDNS.
# Emulated kubelets can miss their heartbeats for minutes.
export GUESTS=2 GUEST_MEMORY=6144 STANCHION_NODE_MONITOR_GRACE_PERIOD=30m
[ -x "${1:-}/e2e.test" ] || { echo "usage: $0 DIRECTORY [GINKGO_FLAG...]" >&2 && exit 2; }
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"
suite=$(realpath "$1")

# prepare_node NUMBER: imports the images, and makes Pods cheaper. Each new process and context switch is costly in QEMU.
prepare_node() {
    local archive
    "$guest" sh "$1" 'set -e
        sed -i -e "s|options.SystemdCgroup.*|options.BinaryName = \"/usr/bin/crun\"|" \
            -e "s|test.invalid/pause:1|registry.k8s.io/pause:3.10|" /etc/containerd/config.toml
        systemctl set-environment GOGC=500
        systemctl restart containerd
        mount -t debugfs debug /sys/kernel/debug && cd /sys/kernel/debug/sched
        echo none >preempt && echo NO_WAKEUP_PREEMPTION >features && echo 20000000 >min_granularity_ns && echo 60000000 >latency_ns
        echo never >/sys/kernel/mm/transparent_hugepage/enabled' || return
    for archive in "$suite"/*.tar; do "$guest" feed "$1" 'ctr -n k8s.io images import -' <"$archive" || return; done
}

# The specs of the garbage collector create Pods in proportion to maxPods.
configure_kubelets() {
    k get configmap kubelet-config -n kube-system -o json |
        jq '.data.kubelet |= sub("cgroupDriver: systemd"; "cgroupDriver: cgroupfs\nmaxPods: 40")' | k replace -f -
}

step "start the server" start_control_plane --manager --semantics 0.5 --add-ons kube-proxy,coredns
step "configure the kubelets" eventually configure_kubelets
for number in 1 2; do
    step "prepare guest-$number" prepare_node $number
    step "join it" join_node $number
    step "route to its Pods" "$guest" sh $((3 - number)) "ip route add $(pod_subnet $number) via 10.99.0.1$number"
done
"$suite/ginkgo" --procs 6 --timeout 6h --label-filter Conformance --fail-on-empty "${@:2}" "$suite/e2e.test" -- \
    --kubeconfig "$KUBECONFIG" --provider skeleton --disable-log-dump
