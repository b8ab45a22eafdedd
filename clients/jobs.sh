# shellcheck shell=bash
# The jobs that test the binary in $STANCHION with real clients, for scripts/lib/jobs.sh. Each starts its own server.

# What clients/install needs to provide kubectl and Helm.
client_needs="linux-x86_64 npm python3 jq"
control_plane_needs="etcd kube-apiserver kube-controller-manager"

# The longest jobs start first.
client_jobs() {
    local page script minor major programs
    job tenancy/webhooks "$client_needs $control_plane_needs" clients/tenancy/run webhooks
    job tenancy/embedded "$client_needs" clients/tenancy/run
    job tenancy/inherited "$client_needs" clients/tenancy/run inherited
    job chart "$client_needs $control_plane_needs helm curl openssl" packaging/helm/test
    job console "$client_needs node chromium helm" clients/console/run
    job helm-releases/embedded-4 "$client_needs docker-registry" clients/install/with helm 4 clients/helmchart/suite.py embedded
    job helm-releases/embedded-3 "$client_needs" clients/install/with helm 3 clients/helmchart/suite.py embedded releases. operations. previews_name provenance.
    job helm-releases/webhooks "$client_needs $control_plane_needs openssl" clients/install/with helm 4 clients/helmchart/suite.py webhooks provenance. \
        installed healing hooks_run guard permissions hanging
    job helm-releases/crashes "$client_needs openssl" clients/install/with helm 4 clients/helmchart/suite.py crashes
    job helm-releases/downloads "$client_needs openssl" clients/install/with helm 4 clients/helmchart/downloads.py
    job helm-releases/comparison "$client_needs" clients/install/with helm 4 clients/helmchart/compare.py 1
    job confidentiality "$client_needs" clients/install/with helm 4 clients/helmchart/suite.py confidentiality
    job go/client go clients/go/run
    job kube-rs "" clients/kube-rs/run
    for page in README.md docs/*.md; do
        grep -qE '^(\$|<!-- run:) ' "$page" || continue
        programs=$(sed -nE 's/^(\$|>|<!-- run:) //p' "$page" | grep -owE 'curl|etcd|helm|node|openssl|venv' | sort -u) || true
        job "docs/${page#docs/}" "$client_needs ${programs/venv/python3-venv}" docs/run "${page#docs/}"
    done
    job limits "linux-x86_64 python3" clients/limits/maximal.py --bytes 150000 --sample 10
    job kubevela/recorded python3 compat/kubevela replay
    job node-authorizer python3 compat/node-authorizer replay
    job docs/index "$client_needs" docs/run --index
    job real-nodes/programs "$client_needs ps" clients/kubelet/programs.sh
    job explore python3 clients/explore/suite.py
    job kopf "$client_needs python3-venv" clients/kopf/kopf.sh
    job planted/kopf "$client_needs python3-venv" clients/planted/planted.sh kopf
    job planted/queue "$client_needs python3-venv" clients/planted/planted.sh queue
    job node/client "node npm" clients/node/run
    job python/client "$client_needs python3-venv" clients/python/run
    for minor in 1.33 1.32 1.31 1.30; do
        for script in clients/kubectl/*.sh; do
            job "kubectl-$minor/$(basename "$script" .sh)" "$client_needs curl openssl" clients/install/with kubectl "$minor" "$script"
        done
    done
    for major in 3 4; do
        job "helm-$major" "$client_needs" clients/install/with helm "$major" clients/helm/helm.sh
    done
}

# An emulated machine needs a core to itself.
guest_jobs() {
    exclusive_job real-nodes/node "${guest_needs:?} jq curl" clients/kubelet/node.sh
}
