//! Workloads and PodGroups, which describe Pods that are scheduled together.
//!
//! Each Kubernetes version has its own alpha version of them. The rules are those of the validation tags in
//! `k8s.io/api/scheduling`.

use crate::check::{self, Errors};
use crate::conditions;
use crate::prerelease::{first_defined, in_version, set_version};
use crate::read::{Read, default_to, list_mut, object_mut};
use crate::resource::{Conversion, Resource, Strategy, Subresource, Version};
use object::field::{FieldError, Path};
use object::{Map, Value, map, names};
use std::collections::HashSet;

const GROUP: &str = "scheduling.k8s.io";
/// The preferred version is first.
const VERSIONS: [&str; 4] = ["v1beta1", "v1alpha3", "v1alpha2", "v1alpha1"];
const MAX_GROUPS: usize = 8;
const HIGHEST_PRIORITY: i64 = 1_000_000_000;

const WORKLOADS: Resource = Resource {
    strategy: Strategy {
        unconditional_update: false,
        validate: validate_workload,
        validate_update: |new, old| [validate_workload(new), immutable_spec(new, old)].concat(),
        ..Strategy::PLAIN
    },
    ..Resource::new(GROUP, "Workload", "workloads", &[Version::stored("v1beta1", "")])
};

const POD_GROUPS: Resource = Resource {
    subresources: &[Subresource::status("PodGroup")],
    strategy: Strategy {
        unconditional_update: false,
        validate: validate_pod_group,
        validate_update: |new, old| [validate_pod_group(new), immutable_spec(new, old)].concat(),
        validate_status: |new, _| {
            let mut out = Errors::new();
            conditions::validate(
                new.sub("status").list("conditions"),
                &Path::ROOT.child("status.conditions"),
                &mut out,
            );
            out
        },
        ..Strategy::WITH_STATUS
    },
    ..Resource::new(GROUP, "PodGroup", "podgroups", &[Version::stored("v1beta1", "")])
};

/// Returns both resources in the versions that the selected Kubernetes version has.
pub(crate) fn prerelease() -> Vec<Resource> {
    let Some(stored) = first_defined(GROUP, WORKLOADS.kind, &VERSIONS) else { return Vec::new() };
    // Only these two versions exist at the same time, and they have the same fields.
    let conversion = Conversion {
        to_stored: |object| set_version(object, GROUP, "v1beta1"),
        from_stored: |object| set_version(object, GROUP, "v1alpha3"),
    };
    let both = |version| {
        let groups = in_version(POD_GROUPS, (version, stored), default_pod_group, conversion);
        groups.into_iter().chain(in_version(WORKLOADS, (version, stored), |_| {}, conversion))
    };
    VERSIONS.into_iter().flat_map(both).collect()
}

/// Returns whether the selected Kubernetes version has the beta API, whose rules its alpha version shares.
fn is_beta() -> bool {
    first_defined(GROUP, WORKLOADS.kind, &["v1beta1"]).is_some()
}

fn default_pod_group(object: &mut Value) {
    if let Some(spec) = object_mut(object, &["spec"]).filter(|_| is_beta()) {
        default_to(spec, "disruptionMode", map! { "single" => Map::new() });
    }
}

/// Validates the reference from a Pod to its group.
pub(crate) fn validate_membership(spec: &Value, path: &Path<'_>, out: &mut Errors) {
    if spec.has("workloadRef") {
        let (reference, path) = (spec.sub("workloadRef"), path.child("workloadRef"));
        check::required_name(names::dns1123_subdomain, reference, "name", &path, out);
        check::required_name(names::dns1123_label, reference, "podGroup", &path, out);
        optional_name(names::dns1123_label, reference, "podGroupReplicaKey", &path, out);
    }
    if spec.has("schedulingGroup") {
        let (reference, path) = (spec.sub("schedulingGroup"), path.child("schedulingGroup"));
        check::required_name(names::dns1123_subdomain, reference, "podGroupName", &path, out);
    }
}

fn validate_workload(workload: &Value) -> Errors {
    let mut out = Errors::new();
    let (spec, path) = (workload.sub("spec"), Path::ROOT.child("spec"));
    if spec.has("controllerRef") {
        let (reference, path) = (spec.sub("controllerRef"), path.child("controllerRef"));
        optional_name(names::dns1123_subdomain, reference, "apiGroup", &path, &mut out);
        check::required_name(names::path_segment, reference, "kind", &path, &mut out);
        check::required_name(names::path_segment, reference, "name", &path, &mut out);
    }
    let is_first_alpha = first_defined(GROUP, WORKLOADS.kind, &["v1alpha1"]).is_some();
    let (key, policy) =
        if is_first_alpha { ("podGroups", "policy") } else { ("podGroupTemplates", "schedulingPolicy") };
    let (groups, path) = (spec.list(key), path.child(key));
    if groups.is_empty() {
        out.push(FieldError::required(&path, ""));
    }
    check::at_most(groups.len(), MAX_GROUPS, &path, &mut out);
    let mut seen = HashSet::new();
    for (index, group) in groups.iter().enumerate().take(MAX_GROUPS) {
        let path = path.index(index);
        check::required_name(names::dns1123_label, group, "name", &path, &mut out);
        if !seen.insert(group.text("name")) {
            out.push(FieldError::duplicate(&path.child("name"), group.text("name")));
        }
        validate_scheduling(group, policy, &path, &mut out);
    }
    out
}

fn validate_pod_group(group: &Value) -> Errors {
    let mut out = Errors::new();
    let (spec, path) = (group.sub("spec"), Path::ROOT.child("spec"));
    let mut template = |reference: &Value, field: &str, name: &str| {
        let path = path.child(field);
        check::required_name(names::dns1123_subdomain, reference, "workloadName", &path, &mut out);
        check::required_name(names::dns1123_label, reference, name, &path, &mut out);
    };
    if spec.has("podGroupTemplateRef") {
        template(
            spec.sub("podGroupTemplateRef").sub("workload"),
            "podGroupTemplateRef.workload",
            "podGroupTemplateName",
        );
    }
    if spec.has("workloadRef") {
        template(spec.sub("workloadRef"), "workloadRef", "templateName");
    }
    validate_scheduling(spec, "schedulingPolicy", &path, &mut out);
    out
}

/// Validates the fields that a PodGroup shares with its template. `policy` is the name of the policy's field.
fn validate_scheduling(group: &Value, policy: &str, path: &Path<'_>, out: &mut Errors) {
    let (policy, policy_path) = (group.sub(policy), path.child(policy));
    exactly_one(policy, ["basic", "gang"], &policy_path, out);
    let count = policy.sub("gang").int("minCount");
    if policy.has("gang") && count < 1 {
        let path = policy_path.child("gang.minCount");
        out.push(match count {
            0 => FieldError::required(&path, ""),
            _ => FieldError::invalid(&path, count, "must be greater than or equal to 1"),
        });
    }
    if group.sub("disruptionMode").as_object().is_some() {
        exactly_one(group.sub("disruptionMode"), ["single", "all"], &path.child("disruptionMode"), out);
    }
    optional_name(names::dns1123_subdomain, group, "priorityClassName", path, out);
    if group.int("priority") > HIGHEST_PRIORITY {
        let why = format!("must be less than or equal to {HIGHEST_PRIORITY}");
        out.push(FieldError::invalid(&path.child("priority"), group.int("priority"), why));
    }
}

fn exactly_one(union: &Value, [first, second]: [&str; 2], path: &Path<'_>, out: &mut Errors) {
    let why = match (union.has(first), union.has(second)) {
        (false, false) => format!("must specify one of: `{first}`, `{second}`"),
        (true, true) => format!("must specify exactly one of: `{first}`, `{second}`"),
        _ => return,
    };
    out.push(FieldError::invalid(path, "", why));
}

fn optional_name(rule: names::NameCheck, object: &Value, key: &str, path: &Path<'_>, out: &mut Errors) {
    if !object.text(key).is_empty() {
        check::name(rule, object.text(key), &path.child(key), out);
    }
}

/// Rejects a change of any field of the spec. From the beta version on, the size of a gang can change.
fn immutable_spec(new: &Value, old: &Value) -> Errors {
    let [new, old] = [new, old].map(|object| {
        let mut spec = object.sub("spec").clone();
        if is_beta() {
            let size = ["schedulingPolicy", "gang", "minCount"];
            spec.remove_at(&size);
            list_mut(&mut spec, "podGroupTemplates").iter_mut().for_each(|group| _ = group.remove_at(&size));
        }
        spec
    });
    let keys = [&new, &old].into_iter().filter_map(Value::as_object).flat_map(Map::keys);
    let mut out = Errors::new();
    for key in keys.collect::<std::collections::BTreeSet<_>>() {
        check::immutable(&new, &old, key, &Path::ROOT.child("spec"), &mut out);
    }
    out
}
