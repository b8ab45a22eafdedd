//! ClusterTrustBundles and PodCertificateRequests. The server validates the X.509 content of both.

use super::certificates::signer_name;
use crate::check::{self, Errors};
use crate::prerelease::{first_defined, in_version, set_version};
use crate::read::{Read, default_to, object_mut};
use crate::resource::{
    Column, Conversion, Generation, MetadataChecks, Resource, SelectableField, Strategy, Subresource, Version,
};
use crate::{conditions, gostruct, table};
use object::field::{FieldError, Path};
use object::{Map, Value, names};
use std::ops::RangeInclusive;

const GROUP: &str = "certificates.k8s.io";
const DAY: i64 = 24 * 3600;
const SIGNER_NAME: SelectableField =
    SelectableField { name: "spec.signerName", value: |object| object.sub("spec").text("signerName").to_owned() };
/// The conditions that end a request.
const OUTCOMES: [&str; 3] = ["Issued", "Denied", "Failed"];

pub(crate) const CLUSTER_TRUST_BUNDLES: Resource = Resource {
    namespaced: false,
    columns: &[Column::NAME, Column::new("SignerName", "string")],
    cells: |object, _| {
        let signer = object.sub("spec").text("signerName");
        vec![object.name().into(), if signer.is_empty() { "<none>" } else { signer }.into()]
    },
    selectable: &[SIGNER_NAME],
    strategy: Strategy {
        // The rule for the name depends on the signer.
        name: |_| Vec::new(),
        metadata: MetadataChecks::REPEATED,
        unconditional_update: false,
        validate: validate_bundle,
        validate_update: |new, old| {
            let mut out = validate_bundle(new);
            check::immutable(new.sub("spec"), old.sub("spec"), "signerName", &Path::ROOT.child("spec"), &mut out);
            out
        },
        ..Strategy::PLAIN
    },
    ..Resource::new(
        GROUP,
        "ClusterTrustBundle",
        "clustertrustbundles",
        &[Version::stored("v1", "io.k8s.api.certificates.v1.ClusterTrustBundle")],
    )
};

pub(crate) const POD_CERTIFICATE_REQUESTS: Resource = Resource {
    subresources: &[Subresource::status("PodCertificateRequest")],
    columns: &[
        Column::NAME,
        Column::new("PodName", "string"),
        Column::new("ServiceAccountName", "string"),
        Column::new("NodeName", "string"),
        Column::new("SignerName", "string"),
        Column::new("State", "string"),
        Column::wide("UnverifiedUserAnnotations", "string"),
    ],
    cells: |object, _| {
        let spec = object.sub("spec");
        let texts = ["podName", "serviceAccountName", "nodeName", "signerName"].map(|key| spec.text(key));
        let annotations = table::labels(spec.members("unverifiedUserAnnotations"));
        let last = [outcome(object).unwrap_or("Pending"), &annotations];
        [object.name()].into_iter().chain(texts).chain(last).map(Value::from).collect()
    },
    selectable: &[
        SIGNER_NAME,
        SelectableField { name: "spec.podName", value: |object| object.sub("spec").text("podName").to_owned() },
        SelectableField { name: "spec.nodeName", value: |object| object.sub("spec").text("nodeName").to_owned() },
    ],
    strategy: Strategy {
        generation: Generation::None,
        unconditional_update: false,
        reset_status: &[&["spec"], &["metadata"]],
        validate: validate_request,
        validate_update: |new, old| {
            let shown = || gostruct::dump("certificates.v1.PodCertificateRequestSpec", new.sub("spec"));
            let error = || FieldError::invalid(&Path::ROOT.child("spec"), shown(), check::IMMUTABLE);
            (new.sub("spec") != old.sub("spec")).then(error).into_iter().collect()
        },
        validate_status,
        ..Strategy::WITH_STATUS
    },
    ..Resource::new(
        GROUP,
        "PodCertificateRequest",
        "podcertificaterequests",
        &[Version::stored("v1", "io.k8s.api.certificates.v1.PodCertificateRequest").with_default(|object| {
            object_mut(object, &["spec"]).into_iter().for_each(|spec| default_to(spec, "maxExpirationSeconds", DAY));
        })],
    )
};

/// Returns the beta version of ClusterTrustBundles, which has the fields of the stable one.
pub(crate) fn prerelease() -> Vec<Resource> {
    let stored = first_defined(GROUP, CLUSTER_TRUST_BUNDLES.kind, &["v1"]).unwrap_or("v1beta1");
    let conversion = Conversion {
        to_stored: |object| set_version(object, GROUP, "v1"),
        from_stored: |object| set_version(object, GROUP, "v1beta1"),
    };
    Vec::from_iter(in_version(CLUSTER_TRUST_BUNDLES, ("v1beta1", stored), |_| {}, conversion))
}

fn validate_bundle(bundle: &Value) -> Errors {
    let mut out = Errors::new();
    let (name, signer) = (bundle.name(), bundle.sub("spec").text("signerName"));
    let prefix = format!("{}:", signer.replace('/', ":"));
    let complaints = match name.strip_prefix(&prefix) {
        _ if signer.is_empty() && name.contains(':') => {
            vec!["ClusterTrustBundle without signer name must not have \":\" in its name".to_owned()]
        }
        _ if signer.is_empty() => names::dns1123_subdomain(name),
        Some(rest) => names::dns1123_subdomain(rest),
        None => vec![format!("ClusterTrustBundle for signerName {signer} must be named with prefix {prefix}")],
    };
    out.extend(complaints.into_iter().map(|why| FieldError::invalid(&Path::ROOT.child("metadata.name"), name, why)));
    if !signer.is_empty() {
        signer_name(signer, &Path::ROOT.child("spec.signerName"), &mut out);
    }
    out
}

/// Returns the lifetimes in seconds that a Pod may request from a signer.
pub(crate) fn lifetimes(signer: &str) -> RangeInclusive<i64> {
    let domain = signer.split('/').next().unwrap_or_default();
    3600..=if domain == "kubernetes.io" || domain.ends_with(".kubernetes.io") { DAY } else { 91 * DAY }
}

/// Validates the annotations that a Pod passes to a signer.
pub(crate) fn user_annotations(annotations: &Map, path: &Path<'_>, out: &mut Errors) {
    const MAX_BYTES: usize = 256 << 10;
    for key in annotations.keys().map(str::to_lowercase) {
        if key.contains('/') || !names::qualified_name(&key).is_empty() {
            check::label_name(&key, path, out);
        } else {
            out.push(FieldError::invalid(path, &key, "must be a domain-prefixed key (such as \"acme.io/foo\")"));
        }
    }
    if annotations.iter().map(|(k, v)| k.len() + v.as_str().map_or(0, str::len)).sum::<usize>() > MAX_BYTES {
        out.push(FieldError::too_long(path, MAX_BYTES as i64));
    }
}

fn validate_request(request: &Value) -> Errors {
    let mut out = Errors::new();
    let (spec, path) = (request.sub("spec"), Path::ROOT.child("spec"));
    signer_name(spec.text("signerName"), &path.child("signerName"), &mut out);
    user_annotations(spec.members("unverifiedUserAnnotations"), &path.child("unverifiedUserAnnotations"), &mut out);
    for (name, uid) in [("podName", "podUID"), ("serviceAccountName", "serviceAccountUID"), ("nodeName", "nodeUID")] {
        check::name(names::dns1123_subdomain, spec.text(name), &path.child(name), &mut out);
        if spec.text(uid).is_empty() {
            out.push(FieldError::invalid(&path.child(uid), "", "must not be empty"));
        }
        check::max_bytes(spec.text(uid), 128, &path.child(uid), &mut out);
    }
    let (seconds, allowed) = (spec.int("maxExpirationSeconds"), lifetimes(spec.text("signerName")));
    if !allowed.contains(&seconds) {
        let why = format!("must be in the range [{}, {}]", allowed.start(), allowed.end());
        out.push(FieldError::invalid(&path.child("maxExpirationSeconds"), seconds, why));
    }
    out
}

fn outcome(request: &Value) -> Option<&str> {
    request.sub("status").list("conditions").iter().map(|c| c.text("type")).find(|kind| OUTCOMES.contains(kind))
}

fn validate_status(new: &Value, old: &Value) -> Errors {
    let mut out = Errors::new();
    let (status, path) = (new.sub("status"), Path::ROOT.child("status"));
    let mut outcomes = 0;
    for (i, condition) in status.list("conditions").iter().enumerate() {
        let (kind, at) = (condition.text("type"), format!("conditions.[{i}]"));
        let at = path.child(&at);
        check::one_of(condition, "type", &OUTCOMES, &at, &mut out);
        if OUTCOMES.contains(&kind) {
            outcomes += 1;
            let why = r#"There may be at most one condition with type "Issued", "Denied", or "Failed""#;
            out.extend((outcomes > 1).then(|| FieldError::invalid(&at.child("type"), kind, why)));
            check::one_of(condition, "status", &["True"], &at, &mut out);
        }
    }
    conditions::validate(status.list("conditions"), &path.child("conditions"), &mut out);
    if !out.is_empty() || status == old.sub("status") {
        return out;
    }
    let has_certificate = new.members("status").iter().any(|(key, value)| key != "conditions" && !value.is_null());
    let why = match outcome(new) {
        _ if outcome(old).is_some() => "immutable after PodCertificateRequest is issued, denied, or failed",
        None => r#"status is immutable unless transitioning to "Issued", "Denied", or "Failed""#,
        Some("Denied" | "Failed") if has_certificate => {
            "non-condition status fields must be empty when denying or failing the PodCertificateRequest"
        }
        Some(_) => return out,
    };
    vec![check::without_value(&path, why)]
}
