#!/usr/bin/env bash
# An unmodified kubelet joins the server, runs containers, and survives a restart of the server.
# No container is stopped here: containerd 1.6 can hang if that takes ten seconds. chart.sh and failover.sh stop some.
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"

has_log() { k logs deployment/web | grep -x listening; }
containers() { "$guest" sh 1 'ctr -n k8s.io tasks list | sort'; }
renewal() { k get lease guest-1 -n kube-node-lease -o 'jsonpath={.spec.renewTime}'; }
is_renewed() { local time && time=$(renewal) && [ "$time" != "$1" ]; }
has_failed() { ! wait "$1"; }
# Heartbeats can be very late on a busy host; failover.sh tests what happens without them.
flags=(--node-monitor-grace-period 30m)

step "the server starts" start_control_plane "${flags[@]}"
step "a machine joins with the printed command, and loses its taints" join_node 1
step "kube-proxy starts" start_proxy 1
step "a Deployment becomes ready" deploy_web 1
step "logs" eventually has_log
prints "exec passes standard input" HELLO k exec -i deployment/web -- tr '[:lower:]' '[:upper:]' <<<hello
refused "exec reports the exit code" 'exit code 7' k exec deployment/web -- sh -c 'exit 7'
prints "a Pod reaches the Service" hello eventually fetch_service web
"$KUBECTL" port-forward service/web 8080:80 >"$work/forward" 2>&1 &
step "port-forward listens" eventually grep Forwarding "$work/forward"
prints "port-forward reaches the container" hello curl -sS 127.0.0.1:8080
k create secret generic unused >/dev/null
refused "the node cannot read a Secret that no Pod uses" Forbidden k get secret unused --as system:node:guest-1 --as-group system:nodes

before=$(containers)
"$KUBECTL" exec deployment/web -- sh -c 'echo began; sleep 9999' >"$work/interrupted" 2>&1 &
interrupted=$!
step "a long command begins" eventually grep -x began "$work/interrupted"
kill -9 "$server"
wait "$server" 2>/dev/null || true
works "it fails when the server is killed" has_failed "$interrupted"
step "the server starts again after a kill" start_control_plane "${flags[@]}"
step "the kubelet reconnects" eventually is_renewed "$(renewal)"
k autoscale deployment web --min 2 --max 2 >/dev/null
step "the autoscaler and the scheduler add a Pod" eventually has_field deployment/web .status.readyReplicas 2
prints "the earlier containers have the same processes" '' comm -23 <(tr -s ' ' <<<"$before" | sort) <(containers | tr -s ' ' | sort)
prints "no container has restarted" '0 0' field pods '.items[*].status.containerStatuses[*].restartCount'
