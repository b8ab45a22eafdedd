//! A node may request certificates only for itself and its Pods.

use super::{NodeRequest, runs_on};
use crate::api::response::Outcome;
use crate::auth::node::references::MIRROR;
use crate::auth::requested_subject;
use kinds::read::Read;
use object::internal::version::gate_enabled;
use object::{Value, go};

const KUBELET_SIGNERS: [&str; 2] = ["kubernetes.io/kubelet-serving", "kubernetes.io/kube-apiserver-client-kubelet"];

impl NodeRequest<'_> {
    pub(super) fn check_signing_request(&self, spec: &Value) -> Outcome<()> {
        if !KUBELET_SIGNERS.contains(&spec.text("signerName"))
            || gate_enabled("AllowInsecureKubeletCertificateSigningRequests")
        {
            return Ok(());
        }
        let user = &self.attributes.user.name;
        match requested_subject(spec.text("request")) {
            Some(subject) if subject.common_name == *user => Ok(()),
            Some(_) => self.forbid(&format!("can only create a node CSR with CN={user}")),
            None => self.forbid("unable to parse csr: PEM block type must be CERTIFICATE REQUEST"),
        }
    }

    /// Checks the identities that a signer copies from a PodCertificateRequest into the certificate.
    pub(super) async fn check_pod_certificate_request(&self, spec: &Value) -> Outcome<()> {
        let (namespace, signer) = (self.attributes.namespace, spec.text("signerName"));
        let pod = self.get("pods", namespace, spec.text("podName")).await?;
        if !runs_on(&pod, self.node) || pod.annotation(MIRROR).is_some() {
            return self.deny("can only request certificates for its own pods, and not for mirror pods");
        }
        let node = self.get("nodes", "", self.node).await?;
        let account = self.get("serviceaccounts", namespace, pod.sub("spec").text("serviceAccountName")).await?;
        let actual = [
            ("nodeName", self.node),
            ("nodeUID", node.meta_str("uid")),
            ("podUID", pod.meta_str("uid")),
            ("serviceAccountName", account.name()),
            ("serviceAccountUID", account.meta_str("uid")),
        ];
        if let Some((field, value)) = actual.into_iter().find(|(field, value)| spec.text(field) != *value) {
            return self.forbid(&format!("spec.{field} must be {}, as for the running pod", go::quote(value)));
        }
        let verb = "request-serviceaccounts-podcertificate-signer";
        if mounts_certificate(&pod, signer) || self.is_allowed(verb, &signer.replace('/', ":"), account.name()).await {
            return Ok(());
        }
        let (pod, signer) = (go::quote(&format!("{namespace}/{}", pod.name())), go::quote(signer));
        self.forbid(&format!("pod {pod} does not mount a podCertificate projected volume for signer {signer}"))
    }
}

fn mounts_certificate(pod: &Value, signer: &str) -> bool {
    let mut sources = pod.sub("spec").list("volumes").iter().flat_map(|volume| volume.sub("projected").list("sources"));
    sources.any(|source| source.str_at(&["podCertificate", "signerName"]) == Some(signer))
}
