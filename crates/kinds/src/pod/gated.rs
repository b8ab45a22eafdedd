//! Validation of Pod fields and values that depend on a feature gate.

use super::containers::all_containers;
use crate::check::{self, Errors};
use crate::gates::Gate;
use crate::gostruct;
use crate::read::Read;
use object::field::{FieldError, Path};
use object::internal::version::Behavior;
use object::{Value, names};
use std::collections::{BTreeSet, HashMap, HashSet};

type Restriction = fn(&Value, &Path<'_>, &mut Errors);

/// Each restriction, with the condition under which it applies.
const RESTRICTIONS: [(fn() -> bool, Restriction); 6] = [
    (|| !Gate::PodLifecycleSleepActionAllowZero.is_enabled(), positive_sleep),
    (|| !Gate::RelaxedDNSSearchValidation.is_enabled(), strict_searches),
    (|| !Gate::RelaxedEnvironmentVariableValidation.is_enabled(), strict_variables),
    (|| !Gate::SELinuxMount.is_enabled(), recursive_relabeling),
    (|| Behavior::UserNamespacesWithoutDevices.is_active(), no_devices_in_user_namespace),
    (|| Behavior::InitContainerResizePolicies.is_active(), no_restart_of_init_containers),
];

/// Rejects values that need a disabled gate or an earlier version. A spec that already has them stays updatable.
pub(crate) fn restricted_values(spec: &Value, old: &Value, path: &Path<'_>, out: &mut Errors) {
    for (_, restriction) in RESTRICTIONS.iter().filter(|(applies, _)| applies()) {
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

fn no_devices_in_user_namespace(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    if spec.sub("hostUsers").as_bool() == Some(false) {
        for (list, i, _) in all_containers(spec).filter(|(_, _, c)| !c.list("volumeDevices").is_empty()) {
            out.push(FieldError::forbidden(
                &path.child(list).index(i).child("volumeDevices"),
                "when `hostUsers` is false",
            ));
        }
    }
}

fn no_restart_of_init_containers(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    for (i, container) in spec.list("initContainers").iter().enumerate() {
        for (j, policy) in container.list("resizePolicy").iter().enumerate() {
            if policy.text("restartPolicy") == "RestartContainer" && container.text("restartPolicy") != "Always" {
                let at = format!("initContainers[{i}].resizePolicy[{j}].restartPolicy");
                let why = "must not be set to 'RestartContainer' for non-sidecar initContainers";
                out.push(FieldError::invalid(&path.child(&at), "RestartContainer", why));
            }
        }
    }
}

pub(super) fn hostname_override(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    let Some(name) = spec.sub("hostnameOverride").as_str() else { return };
    let path = path.child("hostnameOverride");
    for key in ["setHostnameAsFQDN", "hostNetwork"].into_iter().filter(|key| spec.flag(key)) {
        out.push(FieldError::forbidden(&path, format!("may not be specified when {key} is true")));
    }
    check::max_bytes(name, 64, &path, out);
    check::name(names::dns1123_subdomain, name, &path, out);
}

/// Validates that variables are read from files in `emptyDir` volumes only.
pub(super) fn file_key_volumes(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    let mut volumes: Option<HashMap<&str, &Value>> = None;
    for (list, i, container) in all_containers(spec) {
        for (j, variable) in container.list("env").iter().enumerate() {
            let Some(selector) = variable.at(&["valueFrom", "fileKeyRef"]).filter(|s| !s.is_null()) else { continue };
            let volumes =
                volumes.get_or_insert_with(|| spec.list("volumes").iter().map(|v| (v.text("name"), v)).collect());
            let (name, at) =
                (selector.text("volumeName"), format!("{list}[{i}].env[{j}].valueFrom.fileKeyRef.volumeName"));
            match volumes.get(name) {
                None => out.push(FieldError::not_found(&path.child(&at), name)),
                Some(volume) if !volume.has("emptyDir") => {
                    out.push(FieldError::invalid(&path.child(&at), name, "referenced volume must be of type emptyDir"));
                }
                Some(_) => {}
            }
        }
    }
}

/// Validates the reference to the group that a Pod is scheduled with.
pub(super) fn pod_group(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    let (workload, at) = (spec.sub("workloadRef"), path.child("workloadRef"));
    if !workload.is_null() {
        check::name(names::dns1123_subdomain, workload.text("name"), &at.child("name"), out);
        for key in ["podGroup", "podGroupReplicaKey"].into_iter().filter(|key| *key == "podGroup" || workload.has(key))
        {
            check::name(names::dns1123_label, workload.text(key), &at.child(key), out);
        }
    }
    let (group, at) = (spec.sub("schedulingGroup"), path.child("schedulingGroup.podGroupName"));
    if let Some(name) = group.sub("podGroupName").as_str() {
        check::name(names::dns1123_subdomain, name, &at, out);
    } else if !group.is_null() {
        out.push(FieldError::invalid(&at, &Value::Null, "must specify one of: `podGroupName`"));
    }
}

/// Validates a projected Pod certificate, and returns its files by the fields that name them.
pub(super) fn pod_certificate<'v>(
    source: &'v Value,
    path: &Path<'_>,
    out: &mut Errors,
) -> Vec<(&'static str, &'v str)> {
    use crate::groups::{certificates, certificates_bundles};
    let signer = source.text("signerName");
    certificates::signer_name(signer, &path.child("signerName"), out);
    certificates_bundles::user_annotations(source.members("userAnnotations"), &path.child("userAnnotations"), out);
    check::one_of(
        source,
        "keyType",
        &["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"],
        path,
        out,
    );
    let allowed = certificates_bundles::lifetimes(signer);
    if let Some(seconds) = source.opt_int("maxExpirationSeconds").filter(|seconds| !allowed.contains(seconds)) {
        let bound = if seconds < *allowed.start() {
            format!(">= {}", allowed.start())
        } else {
            format!("<= {}", allowed.end())
        };
        let why = format!("if provided, maxExpirationSeconds must be {bound}");
        out.push(FieldError::invalid(&path.child("maxExpirationSeconds"), seconds, why));
    }
    let files = ["credentialBundlePath", "keyPath", "certificateChainPath"].map(|key| (key, source.text(key)));
    let files: Vec<_> = files.into_iter().filter(|(_, file)| !file.is_empty()).collect();
    if files.is_empty() {
        let why = "specify at least one of credentialBundlePath, keyPath, and certificateChainPath";
        out.push(FieldError::required(path, why));
    }
    files
}

/// Validates `resourceClaims` and the references to them.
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
    claim_references(spec.sub("resources").list("claims"), &declared, &path.child("resources.claims"), out);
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
            check::name(
                names::dns1123_subdomain,
                status.text("resourceClaimName"),
                &if check::is_revised() { item.child("resourceClaimName") } else { at },
                out,
            );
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
