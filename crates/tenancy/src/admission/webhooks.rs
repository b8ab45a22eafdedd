//! The webhooks that send writes to [`Admission`](super::Admission).
//!
//! Writes that concern a tenant or a protected object fail closed. Other writes fail open, so that the rest of the
//! cluster works while no manager runs.

use super::autoscaling::AUTOSCALER_USERS;
use super::components::not_cluster;
use super::protection::{MARKER, PROTECTED_BY};
use super::specs::TRUSTED_STATUSES;
use crate::api::GROUP;
use crate::api::labels::{CONTROLLER, CORDONED, FORMER_TENANT, MANAGED_BY, ROLE_BINDING};
use crate::api::subject::RBAC;
use crate::index::TENANT_LABEL;
use crate::tenant::provisioner::PROBE;
use crate::tenant::roles::MARKER_PERMISSION;
use crate::trust::content::holds_values;
use client::Resource;
use keeper::internal::restore::RESTORE_NAME;
use kinds::read::list_mut;
use object::go::quote;
use object::{Value, map};
use runtime::admission::{condition, not_the_manager, rule, webhook};
use runtime::internal::Semantics;
use runtime::internal::confinement::CONFINED;
use std::collections::BTreeSet;

const WRITES: &[&str] = &["CREATE", "UPDATE"];
const ALL: &[&str] = &["CREATE", "UPDATE", "DELETE"];
/// Whether a deletion has `--cascade=orphan`, or its older form.
const ASKS_TO_ORPHAN: &str = "request.options != null && (has(request.options.orphanDependents) \
    || has(request.options.propagationPolicy) && request.options.propagationPolicy == 'Orphan')";
const NAMESPACE_RESOURCES: [&str; 3] = ["namespaces", "namespaces/status", "namespaces/finalize"];
const SUPERUSER: &str = "'system:masters' in request.userInfo.groups";
const NOT_EPHEMERAL: &str = "!(request.resource.resource == 'events' && request.resource.group in ['', 'events.k8s.io']) \
    && request.resource.group != 'authorization.k8s.io'";
/// Selects the replications that may not have applied an `Orphan` policy, which includes those with a paged inventory. Other
/// deletions work while no manager runs.
const HAS_UNAPPLIED_ORPHANS: &str = "(!oldObject.?spec.?pruningOnDelete.orValue(true) \
    || oldObject.?spec.?resources.orValue([]).exists(block, block.?policy.?deletion.orValue('') == 'Orphan')) \
    && (oldObject.?status.?observedGeneration.orValue(0) != oldObject.metadata.generation \
    || !oldObject.?status.?conditions.orValue([]).exists(it, it.type == 'Ready' && it.status == 'True') \
    || oldObject.?status.?size.orValue(0) > size(oldObject.?status.?processedItems.orValue([])) \
    || oldObject.?status.?processedItems.orValue([]).exists(item, !item.?status.?lastApply.hasValue()))";

/// Returns the mutating webhooks of a manager that authenticates as `user`.
pub fn mutating(user: &str) -> Vec<Value> {
    let namespaces = |name| Hook::new(name, "", &["namespaces"], WRITES).for_users(user);
    let is_controllers_pod = format!(
        "request.operation == 'CREATE' && request.resource.group == '' && request.resource.resource == 'pods' && !({})",
        not_cluster()
    );
    let hooks = [
        Hook::new("defaults", GROUP, &["tenantresources", "globaltenantresources", "tenants"], WRITES).unless_cluster(),
        Hook::new("permits", GROUP, &["resourcepermits", "resourcepermits/status"], WRITES).with(not_the_manager(user)),
        Hook::new("pools", GROUP, &["resourcepools", "resourcepoolclaims"], WRITES).unless_cluster(),
        // A move is recorded in its Tenant.
        namespaces("namespaces").for_tenant_users_or(&in_a_tenant()).set("sideEffects", "NoneOnDryRun".into()),
        tenant_objects("metadata", &["*"], user).when("not-a-controllers-pod", format!("!({is_controllers_pod})")),
        // Each of these calls occupies a worker that all namespaces share, and the controller retries. This webhook is the
        // first that they reach, so a manager that hangs delays the Pods outside tenants only briefly.
        Hook::new("controller-pods", "", &["pods"], &["CREATE"])
            .in_namespaces(TENANT_LABEL)
            .when("by-the-cluster", format!("!({})", not_cluster()))
            .set("timeoutSeconds", 1_i64.into()),
        namespaces("other-namespaces").when("outside-tenants", outside_tenants()).fail_open(),
        Hook::new("restored-bindings", RBAC, &["rolebindings"], WRITES)
            .for_users(user)
            .when("may-be-saved", [TENANT_LABEL, FORMER_TENANT, RESTORE_NAME].map(has_label).join(" || "))
            .set("namespaceSelector", selector(TENANT_LABEL, "DoesNotExist"))
            .fail_open(),
    ];
    hooks.map(|hook| hook.0).into()
}

/// Returns the validating webhooks of a manager that authenticates as `user`.
pub fn validating(user: &str) -> Vec<Value> {
    let kinds = [
        "tenantresources",
        "globaltenantresources",
        "resourcepermittemplates",
        "globalresourcepermittemplates",
        "tenants",
        "tenantowners",
        "capsuleconfigurations",
        "globalresourcequotas",
        "customquotas",
        "globalcustomquotas",
        "resourcepools",
    ];
    let statuses = TRUSTED_STATUSES.map(|resource| format!("{resource}/status"));
    let namespaces = |name| Hook::new(name, "", &NAMESPACE_RESOURCES, ALL);
    let is_probe = format!("object != null && object.metadata.name == {}", quote(PROBE));
    let is_checked = format!("request.userInfo.username != {} && {} && !({SUPERUSER})", quote(user), not_cluster());
    let by_autoscaler = format!("request.userInfo.username in [{}]", AUTOSCALER_USERS.map(quote).join(", "));
    let user_or_autoscaler = format!("{} || request.subResource == 'scale' && {by_autoscaler}", not_cluster());
    // The bodies of these subresources do not carry the labels of their object.
    let unlabelled = |name| {
        Hook::new(name, "*", &["*/scale", "pods/eviction", "pods/binding"], WRITES)
            .with(not_the_manager(user))
            .when("by-a-user-or-autoscaler", user_or_autoscaler.clone())
    };
    let accounts = |name| Hook::new(name, "", &["serviceaccounts"], &["DELETE"]).for_users(user);
    let hooks = [
        Hook::new("kinds", GROUP, &kinds, WRITES).unless_cluster(),
        Hook::new("permits", GROUP, &["resourcepermits"], ALL).for_users(user),
        Hook::new("pool-claims", GROUP, &["resourcepoolclaims"], ALL).unless_cluster(),
        Hook::new("statuses", GROUP, &statuses.each_ref().map(String::as_str), &["UPDATE"])
            .for_users(user)
            .when("not-a-superuser", format!("!({SUPERUSER})")),
        namespaces("namespaces")
            .when("is-checked", format!("{is_probe} || {is_checked}"))
            .for_tenant_users_or(&format!("{is_probe} || {}", in_a_tenant())),
        accounts("accounts").in_namespaces(TENANT_LABEL),
        Hook::new("protection", "*", &["*/*"], ALL)
            .for_users(user)
            .when("is-marked", format!("{} || {}", is_marked(), super::permit_records::is_concerned())),
        unlabelled("subresources").in_namespaces(TENANT_LABEL),
        Hook::new("tenant-deletion", GROUP, &["tenants"], &["DELETE"]).when(
            "is-protected",
            "has(oldObject.spec) && has(oldObject.spec.preventDeletion) && oldObject.spec.preventDeletion".to_owned(),
        ),
        tenant_objects("rules", &["*", "pods/ephemeralcontainers", "pods/resize"], user),
        Hook::new("cordoning", "*", &["*"], &["DELETE"]).for_users(user).in_namespaces(CORDONED),
        Hook::new("nodes", "", &["nodes", "nodes/status"], &["UPDATE"]).for_users(user).fail_open(),
        Hook::new("termination", RBAC, &["rolebindings"], &["DELETE"])
            .with(not_the_manager(user))
            .when("is-generated", has_label(ROLE_BINDING))
            .fail_open(),
        namespaces("other-namespaces").for_users(user).when("outside-tenants", outside_tenants()).fail_open(),
        Hook::new("hostnames", "networking.k8s.io", &["ingresses"], &["DELETE"])
            .in_namespaces(TENANT_LABEL)
            .fail_open(),
        accounts("other-accounts").fail_open(),
        unlabelled("other-subresources").fail_open(),
        Hook::new("replication-deletion", GROUP, &["tenantresources", "globaltenantresources"], &["DELETE"])
            .when("may-delete-intended-orphans", format!("({HAS_UNAPPLIED_ORPHANS}) || {ASKS_TO_ORPHAN}")),
        Hook::new("tenant-orphaning", GROUP, &["tenants"], &["DELETE"])
            .when("orphans", ASKS_TO_ORPHAN.to_owned())
            .fail_open(),
    ];
    // Validation reserves quota and records events.
    hooks.map(|hook| hook.set("sideEffects", "NoneOnDryRun".into()).0).into()
}

/// Returns the mutating and the validating webhooks for namespaces that have left their tenant. They confine members' writes,
/// and protect the label if the namespace decides.
#[doc(hidden)]
pub fn in_former_tenants(admission: &super::Admission, user: &str) -> (Vec<Value>, Vec<Value>) {
    let kinds = executed_kinds(admission);
    let hook = |name, suffix| Hook::of_kinds(name, &kinds, suffix).for_users(user).in_namespaces(FORMER_TENANT);
    // An object stays confined after its namespace has lost the label, until an administrator lifts that.
    let confined = Hook::of_kinds("confined", &kinds, "")
        .for_users(user)
        .set("objectSelector", selector(CONFINED, "Exists"))
        .set("namespaceSelector", selector(TENANT_LABEL, "DoesNotExist"))
        .fail_open();
    if admission.semantics() >= Semantics::V0_5 {
        // The controllers confine whatever this misses.
        let mutating = vec![hook("former-tenants", "").fail_open().0, confined.0];
        let has_label = |object| format!("({object}.metadata.?labels[?{}].orValue('') != '')", quote(FORMER_TENANT));
        let hook = Hook::new("former-namespaces", "", &NAMESPACE_RESOURCES, &["UPDATE"]).for_users(user);
        let is_released = format!("{} && !{} && !({SUPERUSER})", has_label("oldObject"), has_label("object"));
        return (mutating, vec![hook.when("is-released", is_released).set("sideEffects", "NoneOnDryRun".into()).0]);
    }
    let validating = [hook("former-tenants", ""), hook("former-statuses", "/status")];
    (
        vec![hook("former-tenants", "").0, confined.0],
        validating.map(|hook| hook.set("sideEffects", "NoneOnDryRun".into()).0).into(),
    )
}

/// Returns the validating webhooks that rely on the sender. Their path must be a secret, so that members cannot forge a review.
///
/// They fail open, because the API server would otherwise show that path to the client when a call fails. A write that
/// they miss is not trusted, so the webhooks that fail closed wait for its record.
#[doc(hidden)]
pub fn for_trust(admission: &super::Admission, user: &str) -> Vec<Value> {
    let inquiry = Hook::new("inquiry", "", &["namespaces"], &["CREATE"]).when(
        "is-an-inquiry",
        format!("has(object.metadata.name) && object.metadata.name == {}", quote(super::inquiry::NAME)),
    );
    let inquiry = inquiry.set("failurePolicy", "Ignore".into()).0;
    if admission.semantics() >= Semantics::V0_5 {
        return vec![inquiry];
    }
    let can_hold_values = "has(object.data) && !(has(object.type) && object.type.matches('^(kubernetes.io|helm.sh)/'))";
    let [current, former] = [("trust", TENANT_LABEL), ("former-trust", FORMER_TENANT)].map(|(name, label)| {
        let hook = Hook::of_kinds(name, &recorded_kinds(admission), "").in_namespaces(label);
        let hook = hook.when("is-an-input", format!("request.resource.group != '' || {can_hold_values}"));
        hook.set("failurePolicy", "Ignore".into()).set("sideEffects", "NoneOnDryRun".into()).0
    });
    // The API server may not have seen yet that a namespace has joined a tenant. It reads the labels again for each webhook, so
    // selectors that complement each other could all miss a namespace that is changing.
    let other = Hook::of_kinds("other-trust", &executed_kinds(admission), "").for_users(user);
    let other = other.namespaced().fail_open();
    let other = other.set("sideEffects", "NoneOnDryRun".into()).0;
    // Most ConfigMaps and Secrets are written by operators, whose values are not trusted anyway.
    let values = Hook::new("other-values", "", &["configmaps", "secrets"], WRITES).for_users(user);
    let values = values.when("is-an-input", can_hold_values.to_owned());
    let values = values.when("by-an-administrator", format!("{SUPERUSER} || {}", is_allowed("*", "*", "*")));
    let values = values.namespaced().fail_open().set("sideEffects", "NoneOnDryRun".into()).0;
    vec![current, former, other, values, inquiry]
}

/// Returns the recorded kinds other than ConfigMaps and Secrets.
fn executed_kinds(admission: &super::Admission) -> Vec<Resource> {
    recorded_kinds(admission).into_iter().filter(|resource| !holds_values(resource)).collect()
}

fn recorded_kinds(admission: &super::Admission) -> Vec<Resource> {
    admission.families().iter().flat_map(|family| family.recorded()).collect()
}

/// Returns a webhook for users' writes to some resources in tenant namespaces.
#[doc(hidden)]
pub fn in_tenants(name: &str, group: &str, resources: &[&str], user: &str) -> Value {
    Hook::new(name, group, resources, WRITES).for_users(user).in_namespaces(TENANT_LABEL).0
}

/// Returns a webhook for the resources that custom quotas limit, in the namespaces that meet all requirements of `scope`.
pub(super) fn custom_quotas(
    name: &str,
    scope: Vec<Value>,
    resources: &BTreeSet<Resource>,
    user: &str,
    fails_open: bool,
) -> Value {
    let rules = resources.iter().map(|Resource { group, version, plural, .. }| {
        let is_pod = group.is_empty() && plural == "pods";
        let suffixes: &[&str] = if is_pod { &["", "/ephemeralcontainers", "/resize"] } else { &["", "/scale"] };
        let mut rule = rule(group, suffixes.iter().map(|suffix| format!("{plural}{suffix}")).collect(), WRITES);
        // The API server converts an object of another version.
        rule.set_at(&["apiVersions"], vec![&**version].into());
        rule.set_at(&["scope"], "Namespaced".into());
        rule
    });
    let hook = Hook::new(&format!("custom-quotas-{name}"), "", &[], WRITES)
        .set("rules", rules.collect::<Vec<_>>().into())
        .set("namespaceSelector", map! { "matchExpressions" => scope }.into())
        .set("sideEffects", "NoneOnDryRun".into())
        .for_workloads(user);
    if fails_open { hook.fail_open().0 } else { hook.0 }
}

/// Returns a webhook for the objects that tenant rules apply to.
fn tenant_objects(name: &str, resources: &[&str], user: &str) -> Hook {
    let hook = Hook::new(name, "*", resources, WRITES).in_namespaces(TENANT_LABEL);
    hook.when("not-ephemeral", NOT_EPHEMERAL.to_owned()).for_workloads(user)
}

struct Hook(Value);

impl Hook {
    fn new(name: &str, group: &str, resources: &[&str], operations: &[&str]) -> Self {
        Hook(webhook(
            name,
            rule(group, resources.iter().map(|&resource| resource.to_owned()).collect(), operations),
            Vec::new(),
        ))
    }

    /// Selects the writes to some kinds, or with a `suffix` to their subresource.
    fn of_kinds(name: &str, kinds: &[Resource], suffix: &str) -> Self {
        let rules = kinds.iter().map(|kind| rule(&kind.group, vec![format!("{}{suffix}", kind.plural)], WRITES));
        Hook::new(name, "", &[], WRITES).set("rules", rules.collect::<Vec<_>>().into())
    }

    fn set(mut self, field: &str, value: Value) -> Self {
        self.0.set_at(&[field], value);
        self
    }

    fn with(self, condition: Value) -> Self {
        let conditions =
            [self.0.get("matchConditions").and_then(Value::as_array).unwrap_or_default(), &[condition]].concat();
        self.set("matchConditions", conditions.into())
    }

    fn when(self, name: &str, expression: String) -> Self {
        self.with(condition(name, expression))
    }

    fn unless_cluster(self) -> Self {
        self.when("not-the-cluster", not_cluster())
    }

    /// Exempts the manager and the components of the cluster.
    fn for_users(self, manager: &str) -> Self {
        self.with(not_the_manager(manager)).unless_cluster()
    }

    /// Exempts the objects that the manager generates, and updates by the components of the cluster.
    fn for_workloads(self, manager: &str) -> Self {
        let is_generated = format!("object.?metadata.?labels[?{}].orValue('') == '{CONTROLLER}'", quote(MANAGED_BY));
        self.when("not-an-update-by-the-cluster", format!("request.operation == 'CREATE' || {}", not_cluster()))
            .when("not-generated", format!("request.userInfo.username != {} || !({is_generated})", quote(manager)))
    }

    /// Limits the webhook to requests that match `always`, and to users other than cluster administrators who hold the
    /// provisioner role. In case the role was overwritten and lacks its marker, `patch` without `update` also identifies it.
    ///
    /// This takes three conditions because the cost limit of an expression allows two authorization checks.
    fn for_tenant_users_or(self, always: &str) -> Self {
        let [group, resource, verb] = MARKER_PERMISSION;
        let (marker, everything) = (is_allowed(group, resource, verb), is_allowed("*", "*", "*"));
        let [patch, update] = ["patch", "update"].map(|verb| is_allowed("", "namespaces", verb));
        self.when("not-a-cluster-admin", format!("{always} || !({SUPERUSER} || {everything})"))
            .when("provisioner-or-can-patch", format!("{always} || {marker} || {patch}"))
            .when("provisioner-or-cannot-update", format!("{always} || {marker} || !{update}"))
    }

    fn fail_open(self) -> Self {
        self.set("failurePolicy", "Ignore".into()).set("timeoutSeconds", 3_i64.into())
    }

    /// Limits the webhook to objects in namespaces that have a label.
    fn in_namespaces(self, label: &str) -> Self {
        self.namespaced().set("namespaceSelector", selector(label, "Exists"))
    }

    /// Limits the webhook to objects in any namespace.
    fn namespaced(mut self) -> Self {
        list_mut(&mut self.0, "rules").iter_mut().for_each(|rule| rule.set_at(&["scope"], "Namespaced".into()));
        self
    }
}

fn selector(label: &str, operator: &str) -> Value {
    map! { "matchExpressions" => vec![map! { "key" => label, "operator" => operator }] }.into()
}

fn is_allowed(group: &str, resource: &str, verb: &str) -> String {
    format!("authorizer.group('{group}').resource('{resource}').check('{verb}').allowed()")
}

/// Matches a Namespace that has or is given a tenant's label or owner reference.
fn in_a_tenant() -> String {
    let is_owned =
        format!("o.metadata.ownerReferences.exists(r, r.kind == 'Tenant' && r.apiVersion.startsWith('{GROUP}/'))");
    let label = has_label(TENANT_LABEL);
    format!("{label} || [object, oldObject].exists(o, o != null && has(o.metadata.ownerReferences) && {is_owned})")
}

fn outside_tenants() -> String {
    format!("!({SUPERUSER} || {})", in_a_tenant())
}

/// Matches if the new or the old object has labels, and passes a `test`. A server-side apply leaves `null` in the place of a
/// custom resource's empty map, and an error in a condition would reject the write.
fn any_object(test: &str) -> String {
    format!("[object, oldObject].exists(o, o != null && o.?metadata.?labels.orValue(null) != null && {test})")
}

fn has_label(label: &str) -> String {
    any_object(&format!("{} in o.metadata.labels", quote(label)))
}

/// Matches objects that have or are given a protection label, or that are generated.
fn is_marked() -> String {
    let [protected, marker, managed] = [PROTECTED_BY, MARKER, MANAGED_BY].map(quote);
    any_object(&format!(
        "o.metadata.labels.exists(k, k == {protected} || k.startsWith({marker}) || k == {managed} && o.metadata.labels[k] == '{CONTROLLER}')"
    ))
}

#[cfg(test)]
mod tests {
    use super::HAS_UNAPPLIED_ORPHANS;
    use crate::resources::condition::{ApplyCondition, Mode};

    #[test]
    fn the_conditions_on_metadata_accept_null_for_an_empty_map() {
        let conditions = [super::has_label("a"), super::is_marked(), super::super::permit_records::is_concerned()];
        for metadata in ["{labels: null}", "{labels: {projectcapsule.dev/managed-by: other}, annotations: null}"] {
            let object = object::yaml::parse(format!("metadata: {metadata}").as_bytes()).unwrap();
            for expression in &conditions {
                let condition = ApplyCondition::new(&expression.replace("oldObject", "object"), Mode::New).unwrap();
                assert!(!condition.evaluate(Some(&object), jiff::Timestamp::UNIX_EPOCH).unwrap(), "{metadata}");
            }
        }
    }

    #[test]
    fn the_deletion_of_a_replication_is_reviewed_unless_its_orphan_policy_is_applied() {
        let condition = ApplyCondition::new(&HAS_UNAPPLIED_ORPHANS.replace("oldObject", "object"), Mode::New).unwrap();
        let applied = "metadata: {generation: 2}
spec: {resources: [{policy: {deletion: Orphan}}]}
status: {observedGeneration: 2, conditions: [{type: Ready, status: 'True'}], size: 1, processedItems: [{status: {lastApply: x}}]}";
        let is_reviewed = |text: &str| {
            let object = object::yaml::parse(text.as_bytes()).unwrap();
            condition.evaluate(Some(&object), jiff::Timestamp::UNIX_EPOCH).unwrap()
        };
        assert!(!is_reviewed(applied));
        for (old, new) in [
            ("observedGeneration: 2", "observedGeneration: 1"),
            ("'True'", "'False'"),
            ("size: 1", "size: 2"),
            ("lastApply: x", ""),
            ("status: {observedGeneration", "other: {observedGeneration"),
        ] {
            let unapplied = applied.replace(old, new);
            assert!(is_reviewed(&unapplied), "{unapplied}");
            assert!(!is_reviewed(&unapplied.replace("Orphan", "Remove")), "{unapplied}");
        }
    }
}
