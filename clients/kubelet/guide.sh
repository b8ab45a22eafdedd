#!/usr/bin/env bash
# guide.sh ARCHIVE...: runs the commands of docs/real-nodes.md. The archives have the images of kube-proxy and CoreDNS, under
# the names that `kubeadm config images list --kubernetes-version 1.33.0` prints.
[ $# != 0 ] || { echo "usage: $0 ARCHIVE..." >&2 && exit 2; }
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"

# block TEXT: prints the guide's shell block that contains a text.
block() { awk -v RS='```' -v text="$1" 'sub(/^sh\n/, "") && index($0, text) { print; found = 1 } END { exit !found }' "$here/../../docs/real-nodes.md"; }
on_server() { local script && script=$(block "$1") && bash -ec "$script"; }
on_node() { local script && script=$(block "$1") && "$guest" sh 1 "set -e; $script"; }

for archive in "$@"; do "$guest" feed 1 'ctr -n k8s.io images import -' <"$archive"; done
"$guest" sh 1 'ctr -n k8s.io images tag test.invalid/busybox:1 docker.io/library/busybox:1'
cd "$work" || exit
ln -s "$STANCHION" stanchion
PATH=$work:$PATH

bash -c "exec $(block 'stanchion server')" >/dev/null 2>server.err &
server=$!
step "start the server" eventually k get serviceaccount default
step "install the add-ons" on_server 'phase addon'
step "join a node" "$guest" sh 1 "$(on_server join-command)"
says "list the subnets" 10.244.0.0/24 on_server podCIDR
step "configure the bridge" on_node conflist
step "add the route" on_server 'ip route'
says "a Pod resolves and reaches a Service" hello on_server 'create deployment'
step "drain the node" k drain guest-1 --ignore-daemonsets
step "reset it" "$guest" sh 1 'kubeadm reset --force'
step "delete it" k delete node guest-1
sed 's/^/# /' server.err
