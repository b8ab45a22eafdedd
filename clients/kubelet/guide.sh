#!/usr/bin/env bash
# guide.sh ARCHIVE...: runs the commands of docs/real-nodes.md on two nodes, and uses each add-on.
# The archives have the images that crates/stanchion/src/server/real/add_ons names, other than busybox.
# Emulated kubelets can miss their heartbeats for minutes.
export GUESTS=2 STANCHION_NODE_MONITOR_GRACE_PERIOD=30m
[ $# != 0 ] || { echo "usage: $0 ARCHIVE..." >&2 && exit 2; }
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"

# block TEXT: prints the guide's shell block that contains a text.
block() { awk -v RS='```' -v text="$1" 'sub(/^sh\n/, "") && index($0, text) { print; found = 1 } END { exit !found }' "$here/../../docs/real-nodes.md"; }
on_server() { local script && script=$(block "$1") && bash -ec "$script"; }

# start_pod NAME NODE [VOLUME_SOURCE]: starts a Pod that adds its name to a file in a volume, and serves that file.
start_pod() {
    k apply -f - <<YAML && eventually has_field "pod/$1" .status.phase Running
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {app: $1}}
spec:
  nodeSelector: {kubernetes.io/hostname: $2}
  terminationGracePeriodSeconds: 1
  securityContext: {runAsUser: 1000}
  volumes: [{name: data, ${3:-"emptyDir: {}"}}]
  containers:
  - {name: main, image: "busybox:1", command: [sh, -c, "echo $1 >>/data/index.html && httpd -f -p 8080 -h /data"], volumeMounts: [{name: data, mountPath: /data}]}
YAML
}
# fetch FROM TO: prints the response of one Pod to another, or "blocked".
fetch() { k exec "$1" -- sh -c "timeout 20 wget -qO- $(field "pod/$2" .status.podIP):8080 || echo blocked" | xargs; }
responds() { [ "$(fetch "$1" "$2")" = "$3" ]; }
is_cleaned_up() { local names && names=$(k get pv,pods -n kube-system -o name) && [[ $names != *pvc-* ]]; }
are_healthy() { [ "$(stanchion app list -n kube-system --summary | grep -cw healthy)" = 6 ]; }

for number in 1 2; do
    for archive in "$@"; do "$guest" feed $number 'ctr -n k8s.io images import -' <"$archive"; done
    "$guest" sh $number 'ctr -n k8s.io images tag test.invalid/busybox:1 docker.io/library/busybox:1 && mkdir -p /opt/cni && ln -s /usr/lib/cni /opt/cni/bin'
done
cd "$work" || exit
ln -s "$STANCHION" stanchion
PATH=$work:$PATH

bash -c "exec $(block 'stanchion server')" >/dev/null 2>server.err &
server=$!
step "start the server" eventually k get serviceaccount default
k create configmap coredns-custom -n kube-system --from-literal $'corp.server=corp.invalid:53 {\n}'
for number in 1 2; do step "join guest-$number" "$guest" sh $number "$(on_server join-command)"; done
step "the add-ons become healthy" eventually are_healthy
says "a Pod resolves and reaches a Service" hello on_server 'create deployment'
says "CoreDNS loads an additional zone" 'corp.invalid.:53' k logs deployment/coredns -n kube-system
says "metrics need no route to the Pods" 'guest-2 +[0-9]+m' eventually k top node guest-2

k apply -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}'
step "a claim gets a volume" start_pod first guest-1 'persistentVolumeClaim: {claimName: data}'
step "a Pod starts on the other node" start_pod client guest-2
step "it reaches the first" eventually responds client first first
k delete pod first
step "another Pod mounts the claim" start_pod second guest-1 'persistentVolumeClaim: {claimName: data}'
step "the data is still there" eventually responds client second 'first second'
step "add the route" on_server 'ip route'
says "the server reaches a Pod" second k get --raw /api/v1/namespaces/default/pods/second:8080/proxy/

k apply -f - <<<'{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "friends"},
    "spec": {"podSelector": {"matchLabels": {"app": "second"}}, "ingress": [{"from": [{"podSelector": {"matchLabels": {"role": "friend"}}}]}]}}'
step "a NetworkPolicy blocks other Pods" eventually responds client second blocked
k label pod client role=friend
step "it admits those that it selects" eventually responds client second 'first second'

k delete pod/second pod/client pvc/data
step "the volume is deleted with its claim" eventually is_cleaned_up
step "so is its directory" "$guest" sh 1 'rmdir /var/lib/local-path'
step "drain the node" k drain guest-1 --ignore-daemonsets --delete-emptydir-data
step "reset it" "$guest" sh 1 'kubeadm reset --force'
step "delete it" k delete node guest-1
sed 's/^/# /' server.err
