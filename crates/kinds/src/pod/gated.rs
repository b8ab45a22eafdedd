//! Validation of Pod fields and values that depend on a feature gate.

use super::containers::all_containers;
use crate::check::{self, Errors};
use crate::gates::Gate;
use crate::gostruct;
use crate::read::Read;
use object::field::{FieldError, Path};
use object::{Value, names};
use std::collections::{BTreeSet, HashSet};

type Restriction = fn(&Value, &Path<'_>, &mut Errors);

/// The restriction that each gate lifts.
const RESTRICTIONS: [(Gate, Restriction); 4] = [
    (Gate::PodLifecycleSleepActionAllowZero, positive_sleep),
    (Gate::RelaxedDNSSearchValidation, strict_searches),
    (Gate::RelaxedEnvironmentVariableValidation, strict_variables),
    (Gate::SELinuxMount, recursive_relabeling),
];

/// Rejects values that need a disabled gate. A spec that already has such values stays updatable.
pub(crate) fn restricted_values(spec: &Value, old: &Value, path: &Path<'_>, out: &mut Errors) {
    for (_, restriction) in RESTRICTIONS.iter().filter(|(gate, _)| !gate.is_enabled()) {
        let mut existing = Errors::new();
        restriction(old, path, &mut existing);
        if existing.is_empty() {
            restriction(spec, path, out);
        }
    }
}

fn positive_sleep(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    for (list, i, container) in all_containers(spec) {
        for hook in ["postStart", "preStop"] {
            if container.sub("lifecycle").sub(hook).sub("sleep").opt_int("seconds") == Some(0) {
                let why = format!(
                    "must be greater than 0 and less than terminationGracePeriodSeconds ({}). Enable \
                     AllowPodLifecycleSleepActionZeroValue feature gate for zero sleep.",
                    spec.int("terminationGracePeriodSeconds")
                );
                out.push(FieldError::invalid(&path.child(&format!("{list}[{i}].lifecycle.{hook}.sleep")), 0, why));
            }
        }
    }
}

fn strict_searches(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    for (i, search) in spec.sub("dnsConfig").strings("searches").into_iter().enumerate() {
        let search = search.strip_suffix('.').unwrap_or(search);
        check::name(names::dns1123_subdomain, search, &path.child("dnsConfig.searches").index(i), out);
    }
}

fn strict_variables(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    for (list, i, container) in all_containers(spec) {
        for (field, key) in [("env", "name"), ("envFrom", "prefix")] {
            for (j, entry) in container.list(field).iter().enumerate() {
                let at = format!("{list}[{i}].{field}[{j}].{key}");
                check::name(strict_variable_name, entry.text(key), &path.child(&at), out);
            }
        }
    }
}

fn strict_variable_name(name: &str) -> Vec<String> {
    let mut out = Vec::new();
    let allowed = |b: u8| b.is_ascii_alphanumeric() || b"-._".contains(&b);
    if name.starts_with(|c: char| c.is_ascii_digit()) || !name.bytes().all(allowed) {
        let text = "a valid environment variable name must consist of alphabetic characters, digits, '_', '-', or \
                    '.', and must not start with a digit";
        let examples = ["my.env-name", "MY_ENV.NAME", "MyEnvName1"];
        out.push(names::pattern_text(text, "[-._a-zA-Z][-._a-zA-Z0-9]*", &examples));
    }
    out.extend(check::directory_prefix(name));
    out
}

fn recursive_relabeling(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    let context = spec.sub("securityContext");
    if context.text("seLinuxChangePolicy") == "MountOption" {
        check::one_of(context, "seLinuxChangePolicy", &["Recursive"], &path.child("securityContext"), out);
    }
}

/// Validates `resourceClaims` and the containers' references to them.
pub(super) fn resource_claims(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    const SOURCES: [&str; 2] = ["resourceClaimName", "resourceClaimTemplateName"];
    let (list, mut declared) = (path.child("resourceClaims"), BTreeSet::new());
    for (i, claim) in spec.list("resourceClaims").iter().enumerate() {
        let (at, name) = (list.index(i), claim.text("name"));
        if name.is_empty() || declared.insert(name) {
            check::required_name(names::dns1123_label, claim, "name", &at, out);
        } else {
            out.push(FieldError::duplicate(&at.child("name"), name));
        }
        let why = match SOURCES.map(|key| claim.has(key)) {
            [true, true] => Some("at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"),
            [false, false] => Some("must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"),
            _ => None,
        };
        out.extend(why.map(|why| FieldError::invalid(&at, gostruct::dump("core.v1.PodResourceClaim", claim), why)));
        for key in SOURCES.into_iter().filter(|key| claim.has(key)) {
            check::name(names::dns1123_subdomain, claim.text(key), &at.child(key), out);
        }
    }
    for (list, i, container) in all_containers(spec) {
        let claims = container.sub("resources").list("claims");
        claim_references(claims, &declared, &path.child(list).index(i).child("resources.claims"), out);
    }
}

fn claim_references(claims: &[Value], declared: &BTreeSet<&str>, path: &Path<'_>, out: &mut Errors) {
    /// Bounds the size of an error that lists the declared claims.
    const LISTED: usize = 32;
    let (mut requests, mut used) = (HashSet::new(), HashSet::new());
    for (i, claim) in claims.iter().enumerate() {
        let (at, name, request) = (path.index(i), claim.text("name"), claim.text("request"));
        if name.is_empty() {
            out.push(FieldError::required(&at, ""));
            continue;
        }
        // A reference without a request uses the whole claim, so it overlaps with any other reference to it.
        if !used.insert(name) && (request.is_empty() || requests.contains(&(name, ""))) {
            out.push(FieldError::duplicate(&at, name));
        } else if !requests.insert((name, request)) {
            out.push(FieldError::duplicate(&at, format!("{name}/{request}").as_str()));
        } else if !request.is_empty() {
            check::name(names::dns1123_label, request, &at.child("request"), out);
        }
        if !declared.contains(name) {
            let names: Vec<&str> = declared.iter().copied().take(LISTED).filter(|name| name.len() < 64).collect();
            let known = if names.is_empty() { " which is empty".to_owned() } else { format!(": {}", names.join(", ")) };
            let detail = format!("must be one of the names in pod.spec.resourceClaims{known}");
            out.push(FieldError { detail, ..FieldError::not_found(&at, name) });
        }
    }
}

/// Validates `status.resourceClaimStatuses` of a Pod.
pub(crate) fn claim_statuses(pod: &Value, out: &mut Errors) {
    let declared: HashSet<&str> = pod.sub("spec").list("resourceClaims").iter().map(|c| c.text("name")).collect();
    let (list, mut seen) = (Path::ROOT.child("status.resourceClaimStatuses"), HashSet::new());
    for (i, status) in pod.sub("status").list("resourceClaimStatuses").iter().enumerate() {
        let (item, name) = (list.index(i), status.text("name"));
        let at = item.child("name");
        if !declared.contains(name) {
            out.push(FieldError::invalid(&at, name, "must match the name of an entry in `spec.resourceClaims`"));
        }
        if !seen.insert(name) {
            out.push(FieldError::duplicate(&at, name));
        }
        if status.has("resourceClaimName") {
            check::name(names::dns1123_subdomain, status.text("resourceClaimName"), &at, out);
        }
    }
}

/// Validates how a projected volume selects its ClusterTrustBundles.
pub(super) fn trust_bundle(source: &Value, path: &Path<'_>, out: &mut Errors) {
    match (source.sub("name").as_str(), source.sub("signerName").as_str()) {
        (Some(_), Some(_)) => {
            let shown = gostruct::dump("core.v1.ClusterTrustBundleProjection", source);
            out.push(FieldError::invalid(path, shown, "only one of name and signerName may be used"));
        }
        (Some(name), None) => {
            let at = path.child("name");
            if name.is_empty() {
                out.push(FieldError::required(&at, "must be a valid object name"));
            }
            for why in names::dns1123_subdomain(name.rsplit(':').next().unwrap_or(name)) {
                out.push(FieldError::invalid(&at, name, format!("not a valid clustertrustbundlename: {why}")));
            }
            if source.has("labelSelector") {
                let shown = gostruct::label_selector(source.sub("labelSelector"));
                let why = "labelSelector must be unset if name is specified";
                out.push(FieldError::invalid(&path.child("labelSelector"), shown, why));
            }
        }
        (None, Some(signer)) => {
            if signer.is_empty() {
                out.push(FieldError::required(&path.child("signerName"), "must be a valid signer name"));
            }
            crate::groups::certificates::signer_name(signer, &path.child("signerName"), out);
            check::label_selector(source.sub("labelSelector"), &path.child("labelSelector"), out);
        }
        (None, None) => out.push(FieldError::required(path, "either name or signerName must be specified")),
    }
}
