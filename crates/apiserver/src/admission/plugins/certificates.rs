//! The CertificateApproval, CertificateSigning and CertificateSubjectRestriction plugins.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use crate::auth::authorize::{Attributes, Decision};
use crate::auth::{MASTERS, requested_subject};
use object::Status;
use object::field::{FieldError, Path};
use object::status::Qualified;
use object::{Value, go};

/// The signer whose certificates are users of this server.
const CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client";

/// Validates a write of a CertificateSigningRequest.
pub(super) async fn check(attributes: RequestAttributes<'_>, request: &Value) -> Outcome<()> {
    let Some(old) = attributes.old else { return check_subject(attributes, request) };
    let (verb, plugin) = match attributes.subresource {
        "approval" => ("approve", Plugin::CertificateApproval),
        "status" => ("sign", Plugin::CertificateSigning),
        _ => return Ok(()),
    };
    let same = |key: &str| request.at(&["status", key]) == old.at(&["status", key]);
    if verb == "sign" && same("certificate") && same("conditions") || !attributes.has(plugin) {
        return Ok(());
    }
    let signer = old.str_at(&["spec", "signerName"]).unwrap_or_default();
    if is_allowed(attributes, verb, signer).await {
        return Ok(());
    }
    let why = format!("user not permitted to {verb} requests with signerName {}", go::quote(signer));
    Err(attributes.forbid(request, &why))
}

/// Checks that the user may attest for the signer of a ClusterTrustBundle. The garbage collector's updates are exempt.
pub(super) async fn check_bundle(attributes: RequestAttributes<'_>, bundle: &Value) -> Outcome<()> {
    let signer = bundle.str_at(&["spec", "signerName"]).unwrap_or_default();
    let parts: [&[&str]; 3] = [&["spec"], &["metadata", "labels"], &["metadata", "annotations"]];
    let is_unchanged = attributes.old.is_some_and(|old| parts.iter().all(|part| old.at(part) == bundle.at(part)));
    let is_exempt = signer.is_empty() || is_unchanged || !attributes.context.plugins.has_gated(super::ATTEST);
    if is_exempt || is_allowed(attributes, "attest", signer).await {
        return Ok(());
    }
    Err(attributes.forbid(bundle, &format!("user not permitted to attest for signerName {}", go::quote(signer))))
}

/// Checks that a user who changes the status of a PodCertificateRequest may sign for its signer.
pub(super) async fn check_pod_request(attributes: RequestAttributes<'_>, request: &Value) -> Outcome<()> {
    let Some(old) = attributes.old.filter(|old| old.get("status") != request.get("status")) else { return Ok(()) };
    let signer = old.str_at(&["spec", "signerName"]).unwrap_or_default();
    if is_allowed(attributes, "sign", signer).await {
        return Ok(());
    }
    let why = format!(
        "User {} is not permitted to \"sign\" for signer {}",
        go::quote(&attributes.user.name),
        go::quote(signer)
    );
    let error = FieldError::forbidden(&Path::ROOT.child("spec.signerName"), why);
    let kind = Qualified { group: "certificates.k8s.io", name: "PodCertificateRequest" };
    Err(Status::invalid(kind, old.name(), &[error]).into())
}

/// Whether the user may do that for a signer, or for all of its domain.
async fn is_allowed(attributes: RequestAttributes<'_>, verb: &str, signer: &str) -> bool {
    let domain = signer.split('/').next().unwrap_or_default();
    for name in [signer, &format!("{domain}/*")] {
        let permission = Attributes {
            user: attributes.user,
            verb,
            group: "certificates.k8s.io",
            version: "*",
            resource: "signers",
            subresource: "",
            name,
            namespace: "",
            path: "",
        };
        if matches!(attributes.context.authorizer.authorize(permission).await, Decision::Allow(_)) {
            return true;
        }
    }
    false
}

/// Rejects a request for a client certificate in `system:masters`.
fn check_subject(attributes: RequestAttributes<'_>, request: &Value) -> Outcome<()> {
    let signer = request.str_at(&["spec", "signerName"]).unwrap_or_default();
    if signer != CLIENT_SIGNER || !attributes.creates() || !attributes.has(Plugin::CertificateSubjectRestriction) {
        return Ok(());
    }
    match requested_subject(request.str_at(&["spec", "request"]).unwrap_or_default()) {
        None => Err(attributes.forbid(request, "failed to parse CSR: malformed certificate request")),
        Some(subject) if subject.organizations.iter().any(|o| o == MASTERS) => {
            let why = format!("use of {signer} signer with {MASTERS} group is not allowed");
            Err(attributes.forbid(request, &why))
        }
        Some(_) => Ok(()),
    }
}
