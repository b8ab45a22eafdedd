#!/usr/bin/env bash
# Two nodes: one freezes and its Pods move, and a kubelet renews its certificate. The server verifies the kubelets' certificates.
export GUESTS=2
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"

read -r _ second <<<"$GUEST_PIDS"
ready_nodes() { k get endpointslices -o json | jq -r '[.items[].endpoints[]? | select(.conditions.ready) | .nodeName // empty] | sort | join(" ")'; }
serves_from() { [ "$(ready_nodes)" = "$1" ]; }
current=/var/lib/kubelet/pki/kubelet-client-current.pem
is_renewed() { "$guest" sh 1 "cat $current" | openssl x509 -checkend 86400; }

# Gives the first kubelet a certificate that expires in four minutes. It is due for renewal after 70 to 90% of that time.
shorten_certificate() (
    cd "$work" && touch index && printf '[a]\ndatabase=index\nserial=serial\npolicy=p\n[p]\nO=supplied\nCN=supplied\n[e]\nextendedKeyUsage=clientAuth\n' >ca.cnf &&
        openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /O=system:nodes/CN=system:node:guest-1 -keyout node.key -out node.csr &&
        openssl ca -batch -notext -config ca.cnf -name a -extensions e -md sha256 -rand_serial -outdir . -in node.csr -out node.crt \
            -cert data/pki/ca.crt -keyfile data/pki/ca.key -enddate "$(date -u -d '4 minutes' +%y%m%d%H%M%SZ)" &&
        cat node.crt node.key | "$guest" feed 1 "cat >$current && systemctl restart kubelet"
)
has_expired() { ! openssl x509 -in "$work/node.crt" -checkend 0; }

step "the server starts" start_control_plane --default-unreachable-toleration-seconds 10 \
    --kubelet-certificate-authority "$work/data/pki/ca.crt"
k get configmap kubelet-config -n kube-system -o json | jq '.data.kubelet += "serverTLSBootstrap: true\n"' | k replace -f - >/dev/null
step "the first machine joins" join_node 1
step "it gets a short-lived certificate" shorten_certificate
step "the second machine joins" join_node 2
step "a Deployment becomes ready" deploy_web 2
step "each node serves it" eventually serves_from 'guest-1 guest-2'
k get csr --field-selector spec.signerName=kubernetes.io/kubelet-serving -o name | xargs "$KUBECTL" certificate approve >/dev/null
"$guest" sh 1 "ip route add $(pod_subnet 2) via 10.99.0.12"
"$guest" sh 2 "ip route add $(pod_subnet 1) via 10.99.0.11"
prints "a Pod reaches one on the other node" hello eventually k exec "$(field pods '.items[0].metadata.name')" -- \
    wget -qO- "$(field pods '.items[1].status.podIP')"

kill -STOP "$second"
step "a frozen node becomes unreachable" eventually has_field node/guest-2 '.status.conditions[?(@.type=="Ready")].status' Unknown
step "its Pod moves" eventually serves_from 'guest-1 guest-1'
kill -CONT "$second"
step "the thawed node loses its taints" eventually has_field node/guest-2 .spec.taints ''
step "it removes its evicted Pod" eventually has_field pods '.items[*].spec.nodeName' 'guest-1 guest-1'

step "the kubelet renews its certificate" eventually is_renewed
says "it made the request as the node" system:node:guest-1 field csr \
    '.items[?(@.spec.signerName=="kubernetes.io/kube-apiserver-client-kubelet")].spec.username'
step "the old certificate expires" eventually has_expired
k cordon guest-2 >/dev/null
k scale deployment web --replicas 3 >/dev/null
step "the node still starts Pods" eventually serves_from 'guest-1 guest-1 guest-1'
