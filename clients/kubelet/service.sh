#!/usr/bin/env bash
# service.sh ARCHIVE: runs the systemd unit of a release archive through a join, a backup, restores and a rotation of the keys.
# One machine is both the server and the node. The commands come from the manual.
[ -f "${1:-}" ] || { echo "usage: $0 stanchion-VERSION-linux-amd64.tar.gz" >&2 && exit 2; }
# Only the archive's binary runs, so lib.sh must not build one.
export STANCHION=/bin/false
# shellcheck source=lib.sh
source "$(dirname "$0")/lib.sh"

docs=$here/../../docs
state=/var/lib/stanchion
address=10.99.0.11:6443
mkdir "$work/data"

on_guest() { timeout 900 "$guest" sh 1 "set -e; cd /root; $1"; }
save_journal() { on_guest 'journalctl -u stanchion -o cat' >"$work/server.err"; }
with_journal() { "$@" || { save_journal && false; }; }
# stage NAME COMMAND...: a step that shows the unit's journal if it fails.
stage() { step "$1" with_journal "${@:2}"; }

# run_line PAGE TEXT: runs the page's first console command that starts with a text, on the unit's data directory.
run_line() {
    local line
    line=$(grep -m 1 -F "\$ $2" "$docs/$1.md" | sed "s|^. ||; s| data\b| $state|") && on_guest "$line"
}

# run_block PAGE TEXT: runs the page's shell block that contains a text.
run_block() {
    local script
    script=$(awk -v RS='```' -v text="$2" 'sub(/^sh\n/, "") && index($0, text)' "$docs/$1.md" | grep .) && on_guest "$script"
}

# Adds the parts of Debian that the minimal disk lacks. BusyBox's sh changes its user ID, which the unit forbids.
complete_system() {
    "$guest" feed 1 'cat >/bin/dash' </bin/dash &&
        on_guest 'chmod 755 /bin/dash; ln -sf dash /bin/sh; mkdir -p -m 1777 /var/tmp'
}

install_archive() {
    local program
    gzip -dc "$1" | "$guest" feed 1 'tar -C /usr/local --strip-components=1 -xf -' || return
    for program in kube-scheduler kube-controller-manager; do
        "$guest" feed 1 "cd /usr/local/bin && cat >$program && chmod 755 $program" <"$(command -v "$program")" || return
    done
    # Heartbeats can be very late on a busy host.
    "$guest" feed 1 'mkdir -p /etc/stanchion && cat >/etc/stanchion/server.yaml' <<YAML
workloads: real
listen: $address
node-monitor-grace-period: 30m
YAML
}

is_serving() { curl -fsSk -m 60 "https://$address/readyz" && on_guest "cat $state/admin.kubeconfig" >"$KUBECONFIG"; }
restart_unit() { on_guest 'systemctl restart stanchion' && eventually is_serving; }

join_self() {
    local command subnet
    command=$(on_guest "KUBECONFIG=$state/admin.kubeconfig stanchion node join-command") && on_guest "$command" || return
    subnet=$(eventually pod_subnet 1) && configure_network 1 "$subnet" && eventually has_field node/guest-1 .spec.taints ''
}

start_pod() { k run "$1" --image test.invalid/busybox:1 -- sleep 99999 && eventually has_field "pod/$1" .status.phase Running; }
# Prints the first Pod's UID and restart count, and the start time of its process, which an outdated status cannot fake.
pod_identity() { field pod/first '.metadata.uid} {.status.containerStatuses[0].restartCount' && k exec first -- cut -d ' ' -f 1,22 /proc/1/stat; }
pod_file() { k exec first -- cat "/var/run/secrets/kubernetes.io/serviceaccount/$1"; }
renewal() { k get lease guest-1 -n kube-node-lease -o 'jsonpath={.spec.renewTime}'; }
is_renewed() { local time && time=$(renewal) && [ "$time" != "$1" ]; }
is_node_ready() { eventually is_renewed "$(renewal)" && eventually has_field node/guest-1 '.status.conditions[?(@.type=="Ready")].status' True; }

# request CA [FLAG...]: makes a request that needs credentials, and trusts only the file CA.
request() { curl -fsS -m 60 --cacert "$work/$1" "${@:2}" "https://$address/api"; }
request_as_pod() { pod_file ca.crt >"$work/pod-ca.crt" && request pod-ca.crt --oauth2-bearer "$(pod_file token)"; }
save_ca() { on_guest "cat $state/pki/ca.crt" >"$work/$1"; }
pod_trusts() { pod_file ca.crt | cmp - "$work/$1"; }
# The header of a token names its key.
has_new_token() { local token && token=$(pod_file token) && [ "${token%%.*}" != "${old_token%%.*}" ]; }
node_certificate() { on_guest 'cat /var/lib/kubelet/pki/kubelet-client-current.pem'; }
is_node_signed_by() { node_certificate | openssl verify -CAfile "$work/$1"; }
distribute_ca() { on_guest "cp $state/pki/ca.crt /etc/kubernetes/pki/ca.crt" && run_block cluster-keys certificate-authority; }

restore() { on_guest 'systemctl stop stanchion; rm -rf store-before-restore' && run_line runbook 'mv data/store' && run_line runbook 'stanchion store restore'; }
identity_code() { save_journal && grep -m 1 -oP -- '--accept-identity-change=\K\w+' "$work/server.err"; }

# check_workload WHEN
check_workload() {
    stage "$1, the node reports that it is ready" is_node_ready
    prints "$1, the Pod has not restarted" "$identity" eventually pod_identity
    works "$1, the Pod's token and CA work" request_as_pod
}

# check_old_keys WHEN
check_old_keys() {
    refused "$1, the old token is rejected" 'error: 401' request new-ca.crt --oauth2-bearer "$old_token"
    refused "$1, the node's old certificate is rejected" 'alert unknown ca|error: 401' request new-ca.crt --cert "$work/old-node.pem"
    refused "$1, the old CA does not verify the server" 'certificate problem' request old-ca.crt
}

stage "the machine is prepared" complete_system
stage "the archive is installed" install_archive "$1"
stage "the unit is enabled" run_block operations 'systemctl enable'
stage "the server becomes ready" eventually is_serving
stage "its own machine joins" join_self
stage "a Pod runs" start_pod first
identity=$(pod_identity)
old_token=$(pod_file token)
node_certificate >"$work/old-node.pem"
save_ca old-ca.crt
works "the unit reloads" on_guest 'systemctl reload stanchion'

k create configmap saved --from-literal text=hello >/dev/null
stage "the running server is backed up" run_line runbook 'stanchion store backup'
says "the backup is intact" 'ok: [0-9]+ objects' run_line runbook 'stanchion store verify backup'
k delete configmap saved >/dev/null
k create configmap unsaved >/dev/null
stage "root restores the backup" restore
stage "the unit starts on the restored store" restart_unit
prints "a deleted object is back" hello field configmap/saved .data.text
refused "a later object is gone" NotFound k get configmap unsaved
check_workload "after the restore"

stage "the data directory is lost, as on a new machine" on_guest "systemctl stop stanchion; rm -r $state /var/lib/private/stanchion"
stage "root restores the objects and the keys" run_line runbook 'stanchion store restore'
stage "the unit starts on root's directory" restart_unit
prints "the data is back" hello field configmap/saved .data.text
check_workload "after the loss"

stage "rotate prepare" run_line cluster-keys 'stanchion pki rotate prepare'
stage "the unit restarts with both CAs" restart_unit
save_ca bundle.crt
sed '1,/END CERTIFICATE/d' "$work/bundle.crt" >"$work/new-ca.crt"
stage "the node gets the bundle" distribute_ca
stage "the Pod gets the bundle" eventually pod_trusts bundle.crt

stage "rotate switch" run_line cluster-keys 'stanchion pki rotate switch'
stage "the unit restarts with the new keys" restart_unit
works "the old token still works" request new-ca.crt --oauth2-bearer "$old_token"
works "the node's old certificate still works" request new-ca.crt --cert "$work/old-node.pem"
check_workload "after the switch"
stage "the kubelet requests a certificate" run_block cluster-keys bootstrap-kubelet.conf
stage "the new CA signs it" eventually is_node_signed_by new-ca.crt
stage "the Pod gets a token from the new key" eventually has_new_token

stage "rotate finish" run_line cluster-keys 'stanchion pki rotate finish'
stage "the unit restarts without the old keys" restart_unit
stage "the node gets the new CA alone" distribute_ca
stage "the Pod gets the new CA alone" eventually pod_trusts new-ca.crt
check_workload "after the rotation"
check_old_keys "after the rotation"
save_journal
prints "neither the server nor a supervised program has failed" '' awk '/Failed with result|ended with|command failed/' "$work/server.err"

stage "root restores the backup from before the rotation" restore
refused "the start fails" 'stanchion.service failed' on_guest 'systemctl start stanchion'
stage "the server demands a confirmation" eventually identity_code
on_guest "echo 'accept-identity-change: \"$(identity_code)\"' >>/etc/stanchion/server.yaml"
# The failed starts may have reached systemd's limit.
on_guest 'systemctl reset-failed stanchion'
stage "the unit starts with the code" restart_unit
stage "the new CA is published again" eventually has_field configmap/kube-root-ca.crt '.data.ca\.crt' "$(cat "$work/new-ca.crt")"
stage "the Pod still has it" eventually pod_trusts new-ca.crt
check_workload "with the old backup"
check_old_keys "with the old backup"
stage "a new Pod is scheduled and runs" start_pod second
save_journal
sed -n 's/^{/# {/p' "$work/server.err"
