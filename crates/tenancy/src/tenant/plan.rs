//! Plans the changes that a Tenant needs, without sending a request.

use super::keys::Keys;
use super::owners::Access;
use super::rule_status::{self, Publication};
use super::{bindings, metadata};
use crate::api::labels::{self, FINALIZER};
use crate::api::metadata::{Field, Metadata};
use crate::api::rule::{NAMESPACE, Rendered, managed};
use crate::api::tenant::{Items, Tenant};
use crate::api::{GLOBAL_QUOTAS, RULE_STATUSES, TENANTS};
use crate::generated::Generated;
use crate::index::{TENANT_LABEL, is_owned_by, is_terminating};
use crate::quota;
use crate::shared::rules;
use client::Resource;
use client::resources::{LIMIT_RANGES, RESOURCE_QUOTAS, ROLE_BINDINGS};
use object::{Value, map};
use runtime::internal::Semantics;
use runtime::status::{is_observed, is_ready};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

const NETWORK_POLICIES: Resource = Resource::known("networking.k8s.io", "v1", "networkpolicies", "NetworkPolicy", true);

/// The kinds that Tenants generate.
pub struct Kinds {
    pub bindings: Generated,
    pub limit_ranges: Generated,
    pub network_policies: Generated,
    pub resource_quotas: Generated,
    pub global_quotas: Generated,
    pub rule_statuses: Generated,
}

impl Kinds {
    pub fn new(open: impl Fn(&Resource, &'static str) -> Generated) -> Self {
        Kinds {
            bindings: open(&ROLE_BINDINGS, labels::ROLE_BINDING),
            limit_ranges: open(&LIMIT_RANGES, labels::LIMIT_RANGE),
            network_policies: open(&NETWORK_POLICIES, labels::NETWORK_POLICY),
            resource_quotas: open(&RESOURCE_QUOTAS, labels::RESOURCE_QUOTA),
            global_quotas: open(&GLOBAL_QUOTAS, labels::RULE_QUOTA),
            rule_statuses: open(&RULE_STATUSES, labels::RULE_STATUS),
        }
    }

    pub fn all(&self) -> [&Generated; 6] {
        let Kinds { bindings, limit_ranges, network_policies, resource_quotas, global_quotas, rule_statuses } = self;
        [bindings, limit_ranges, network_policies, resource_quotas, global_quotas, rule_statuses]
    }
}

/// The cached state of a Tenant's surroundings.
pub struct Observed<'a> {
    pub kinds: &'a Kinds,
    pub namespaces: Vec<Arc<Value>>,
    pub access: Access,
    pub semantics: Semantics,
    /// The desired ResourceQuotas, each with its share of the tenant's budget.
    pub resource_quotas: Vec<Value>,
}

/// The writes for a Tenant, apart from its status.
#[derive(Default)]
pub struct Plan<'a> {
    pub steps: Vec<Step<'a>>,
    /// For each active namespace, the metadata to record, or why the Tenant cannot be applied to it.
    pub declared: BTreeMap<String, Result<Metadata, String>>,
}

pub enum Step<'a> {
    /// Labels the Tenant with its name.
    Label,
    SetFinalizer(bool),
    Configure(Box<Configuration>),
    Write(&'a Generated, Value),
    /// Writes a RoleBinding.
    Grant(Value),
    Prune(&'a Generated, Arc<Value>),
    /// Hands over the record of a namespace that has left the tenant, and deletes its RuleStatus.
    Release(String, Applied),
    /// Deletes the namespaces that the Tenant owns, hands over the records of the others, and removes the finalizer.
    Finalize(BTreeMap<String, Applied>),
}

/// The writes for the metadata and the rules of one namespace.
pub struct Configuration {
    pub namespace: Arc<Value>,
    pub patch: Option<Value>,
    pub publication: Option<Publication>,
    /// The patch that leaves only the lasting keys in the annotation, once the Tenant's status has the others.
    pub settlement: Option<Value>,
}

/// A Tenant's record of a namespace.
#[derive(Default)]
pub struct Applied {
    /// The UID of the namespace, if the status has it.
    pub uid: Option<String>,
    /// The keys to withdraw when the Tenant loses the namespace.
    pub keys: Keys,
    pub rule_status: Option<Arc<Value>>,
}

pub fn plan<'a>(tenant: &Tenant, observed: &Observed<'a>) -> Plan<'a> {
    let (kinds, namespaces) = (observed.kinds, &observed.namespaces);
    let mut plan = Plan::default();
    let needs_finalizer = !namespaces.is_empty() || tenant.spec.rules.iter().any(|rule| !rule.quota.is_empty());
    let bindings = namespaces.iter().flat_map(|it| bindings::desired(&kinds.bindings, tenant, it, &observed.access));
    let bindings: Vec<Value> = bindings.collect();
    let terminating: HashSet<&str> = namespaces.iter().filter(|it| is_terminating(it)).map(|it| it.name()).collect();
    let is_writable = |object: &&Value| !terminating.contains(object.namespace());
    if !tenant.is_deleted() {
        plan.steps.extend((tenant.object.label(labels::NAME) != Some(tenant.name())).then_some(Step::Label));
        plan.steps.extend((needs_finalizer && !tenant.has_finalizer(FINALIZER)).then_some(Step::SetFinalizer(true)));
        for namespace in namespaces.iter().filter(|it| !is_terminating(it)) {
            let declared = configure(tenant, &kinds.rule_statuses, namespace, observed.semantics).map(
                |(declared, configuration)| {
                    plan.steps.extend(configuration.map(Step::Configure));
                    declared
                },
            );
            plan.declared.insert(namespace.name().to_owned(), declared);
        }
        // Limits come first, so that owners never have access to a namespace without them.
        for (kind, desired) in [
            (&kinds.limit_ranges, &items(tenant, &kinds.limit_ranges, &tenant.spec.limit_ranges, namespaces)),
            (
                &kinds.network_policies,
                &items(tenant, &kinds.network_policies, &tenant.spec.network_policies, namespaces),
            ),
            (&kinds.global_quotas, &rule_quotas(tenant, &kinds.global_quotas)),
            (&kinds.resource_quotas, &observed.resource_quotas),
        ] {
            let outdated = desired.iter().filter(is_writable).filter(|it| !kind.is_current(it));
            plan.steps.extend(outdated.map(|it| Step::Write(kind, it.clone())));
            plan.steps.extend(kind.surplus(tenant.name(), desired).into_iter().map(|it| Step::Prune(kind, it)));
        }
        let outdated = bindings.iter().filter(is_writable).filter(|it| !kinds.bindings.is_current(it));
        plan.steps.extend(outdated.cloned().map(Step::Grant));
    }
    let revoked = kinds.bindings.surplus(tenant.name(), &bindings);
    plan.steps.extend(revoked.into_iter().map(|it| Step::Prune(&kinds.bindings, it)));
    let members: HashSet<&str> = namespaces.iter().map(|it| it.name()).collect();
    let (kept, left): (BTreeMap<_, _>, BTreeMap<_, _>) =
        records(tenant, &kinds.rule_statuses).into_iter().partition(|(name, _)| members.contains(name.as_str()));
    plan.steps.extend(left.into_iter().map(|(name, applied)| Step::Release(name, applied)));
    if tenant.is_deleted() {
        // After `--cascade=orphan`, the garbage collector does not remove these from a namespace that has left.
        for kind in [&kinds.limit_ranges, &kinds.network_policies, &kinds.resource_quotas] {
            let stray = kind.surplus(tenant.name(), &[]).into_iter().filter(|it| !members.contains(it.namespace()));
            plan.steps.extend(stray.map(|it| Step::Prune(kind, it)));
        }
        plan.steps.extend((!tenant.is_orphaning()).then_some(Step::Finalize(kept)));
    } else if !needs_finalizer && tenant.has_finalizer(FINALIZER) {
        plan.steps.push(Step::SetFinalizer(false));
    }
    plan
}

/// Returns an object for each item and each namespace.
pub fn items(tenant: &Tenant, kind: &Generated, specs: &Items, namespaces: &[Arc<Value>]) -> Vec<Value> {
    let mut desired = Vec::new();
    for (i, spec) in specs.items.iter().enumerate() {
        let name = format!("capsule-{}-{i}", tenant.name());
        for namespace in namespaces {
            let mut object = kind.object((&TENANTS, &*tenant.object), namespace.name(), &name, &i.to_string());
            object.set_at(&["spec"], spec.0.clone());
            desired.push(object);
        }
    }
    desired
}

fn rule_quotas(tenant: &Tenant, kind: &Generated) -> Vec<Value> {
    let generate = |rule: quota::RuleQuota<'_>| {
        let mut object = kind.object((&TENANTS, &*tenant.object), "", &rule.object_name, rule.name);
        object.set_at(&["spec"], rule.spec);
        object
    };
    quota::of_rules(&tenant.object).into_iter().map(generate).collect()
}

/// Returns the records of a Tenant by the name of their namespace.
fn records(tenant: &Tenant, rule_statuses: &Generated) -> BTreeMap<String, Applied> {
    let mut records: BTreeMap<String, Applied> = BTreeMap::new();
    for space in &tenant.status.spaces {
        let keys = Keys::of(&space.metadata, &[]).after_departure();
        let applied = Applied { uid: Some(space.uid.clone()), keys, rule_status: None };
        records.insert(space.name.clone(), applied);
    }
    for rule_status in rule_statuses.surplus(tenant.name(), &[]) {
        let applied = records.entry(rule_status.namespace().to_owned()).or_default();
        applied.keys = applied.keys.union(&Keys::published(&rule_status).after_departure());
        applied.rule_status = Some(rule_status);
    }
    records
}

/// Returns the metadata to record for a namespace, and the writes that it needs.
fn configure(
    tenant: &Tenant,
    rule_statuses: &Generated,
    namespace: &Arc<Value>,
    semantics: Semantics,
) -> Result<(Metadata, Option<Box<Configuration>>), String> {
    let (declared, rules) = (metadata::of_namespace(tenant, namespace)?, rules::render(tenant, namespace)?);
    let published = rule_statuses.cache.get(namespace.name(), rule_status::NAME).unwrap_or_default();
    let recorded = tenant.space(namespace).map(|space| Keys::of(&space.metadata, &[])).unwrap_or_default();
    let ruled = Keys::published(&published);
    // A Tenant that takes over a RuleStatus replaces the status of its predecessor only in a second write.
    let is_own = is_owned_by(&published, &tenant.object) && is_observed(&published);
    let recorded = recorded.union(&if is_own { ruled.clone() } else { ruled.after_departure() });
    let (unrecorded, wanted) = (Keys::unrecorded(namespace), Keys::of(&declared, &rules));
    let applied = recorded.union(&unrecorded);

    let mut desired = Value::clone(namespace);
    applied.on(NAMESPACE).remove_from(&mut desired);
    let all = declared.clone().with(managed(&rules, NAMESPACE));
    metadata::apply_to_namespace(tenant, &rules.iter().collect::<Vec<_>>(), &all, &mut desired);
    Field::Labels.set(&mut desired, TENANT_LABEL, tenant.name());
    if !recorded.contains(&wanted) {
        wanted.annotate(&mut desired);
    }
    // A withdrawn key is forgotten after this, so its absence from the cached namespace must not be due to a lag.
    let confirmation = || (!wanted.contains(&applied.on(NAMESPACE))).then(|| Value::from(map! {}));
    let patch = metadata::patch(namespace, &desired).or_else(confirmation);

    let mut object =
        rule_statuses.object((&TENANTS, &*tenant.object), namespace.name(), rule_status::NAME, rule_status::NAME);
    if !rules.is_empty() {
        object.set_at(&["spec"], rules.iter().map(|rule| rule.source.clone()).collect::<Vec<_>>().into());
    }
    let reported = Rendered::published(&published).unwrap_or_default();
    let is_published = rule_statuses.is_current(&object)
        && is_observed(&published)
        && is_ready(&published)
        && reported.into_iter().map(|rule| rule.source).eq(rules.iter().map(Rendered::to_status));
    let has_objects =
        !applied.union(&wanted).on_objects().is_empty() || !rule_status::resources_with_options(tenant).is_empty();
    let is_complete = is_published && tenant.has_configured(namespace) && unrecorded.on_objects().is_empty();
    let updates_objects = has_objects && !is_complete;
    let applied = applied.union(&ruled);
    let publication =
        (updates_objects || !is_published).then_some(Publication { object, rules, applied, updates_objects });

    let mut settled = desired.clone();
    wanted.lasting(&desired, semantics).replace_annotation(&mut settled);
    let settlement = metadata::patch(&desired, &settled);
    let has_work = patch.is_some() || publication.is_some() || settlement.is_some();
    let configuration = Configuration { namespace: namespace.clone(), patch, publication, settlement };
    Ok((declared, has_work.then(|| Box::new(configuration))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::labels::UNRECORDED;

    const SPEC: &str = "{cordoned: true, owners: [{kind: User, name: alice}],
        limitRanges: {items: [{limits: [{type: Pod, max: {cpu: '1'}}]}]},
        rules: [{enforce: {metadata: [{kinds: [ConfigMap, Namespace], labels: {backup: {managed: 'off'}}}]}}]}";

    fn merge(namespace: &mut Value, patch: &Value) {
        for (field, (key, value)) in Field::ALL.iter().flat_map(|f| f.of(patch).iter().map(move |it| (f, it))) {
            match value.as_str() {
                Some(value) => field.set(namespace, key, value),
                None => field.remove(namespace, key),
            }
        }
    }

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    /// A Tenant with one namespace, and the objects that it has generated.
    struct World {
        tenant: Value,
        namespace: Value,
        generated: BTreeMap<(String, String), Value>,
    }

    impl World {
        fn new() -> Self {
            World {
                tenant: parse(&format!("{{metadata: {{name: solar, uid: t, generation: 0}}, spec: {SPEC}}}")),
                namespace: parse(
                    "metadata: {name: web, uid: web-1, labels: {capsule.clastix.io/tenant: solar, own: x}}",
                ),
                generated: BTreeMap::new(),
            }
        }

        /// Executes a plan, and returns the number of its steps. A crash ends it after the patch of the namespace.
        fn reconcile(&mut self, crashes: bool) -> usize {
            let kinds = Kinds::new(|resource, marker| {
                let objects = self.generated.iter().filter(|((kind, _), _)| *kind == resource.kind);
                Generated::of(resource, marker, objects.map(|(_, object)| object.clone()).collect())
            });
            let tenant = Tenant::read(Arc::new(self.tenant.clone())).unwrap();
            let owners = tenant.spec.owners.iter().map(|it| (it.subject(), it.cluster_roles.clone())).collect();
            let namespaces = self.namespace.label(TENANT_LABEL).map(|_| Arc::new(self.namespace.clone()));
            let access = Access { owners, ..Access::default() };
            let observed = Observed {
                kinds: &kinds,
                namespaces: Vec::from_iter(namespaces),
                access,
                semantics: Semantics::V0_4,
                resource_quotas: Vec::new(),
            };
            let Plan { steps, declared } = plan(&tenant, &observed);
            let id = |object: &Value| (object.str_at(&["kind"]).unwrap().to_owned(), object.name().to_owned());
            let ready = "conditions: [{type: Ready, status: 'True'}]";
            for step in &steps {
                match step {
                    Step::Label => Field::Labels.set(&mut self.tenant, labels::NAME, "solar"),
                    Step::SetFinalizer(is_set) => {
                        self.tenant
                            .set_at(&["metadata", "finalizers"], Vec::from_iter(is_set.then_some(FINALIZER)).into());
                    }
                    Step::Configure(configuration) => {
                        merge(&mut self.namespace, &configuration.patch.clone().unwrap_or_default());
                        if crashes {
                            return steps.len();
                        }
                        if let Some(Publication { object, rules, .. }) = &configuration.publication {
                            let mut object = object.clone();
                            object.set_at(&["status"], parse(&format!("{{observedGeneration: 0, {ready}}}")));
                            object.set_at(
                                &["status", "rules"],
                                rules.iter().map(Rendered::to_status).collect::<Vec<_>>().into(),
                            );
                            self.generated.insert(id(&object), object);
                        }
                        merge(&mut self.namespace, &configuration.settlement.clone().unwrap_or_default());
                    }
                    Step::Write(_, object) | Step::Grant(object) => {
                        _ = self.generated.insert(id(object), object.clone())
                    }
                    Step::Prune(_, object) => _ = self.generated.remove(&id(object)),
                    Step::Release(_, applied) => {
                        applied.keys.annotate(&mut self.namespace);
                        self.generated.remove(&id(applied.rule_status.as_ref().unwrap()));
                    }
                    Step::Finalize(_) => panic!("the Tenant is not deleted"),
                }
            }
            let spaces = declared.values().map(|declared| {
                let mut space = parse(&format!("{{name: web, uid: web-1, {ready}}}"));
                space.set_at(&["metadata"], runtime::internal::typed::write(declared.as_ref().unwrap()));
                space
            });
            self.tenant
                .set_at(&["status"], map! { "observedGeneration" => 0, "spaces" => spaces.collect::<Vec<_>>() }.into());
            steps.len()
        }

        fn labels(&self) -> Vec<&str> {
            Field::Labels.of(&self.namespace).keys().collect()
        }
    }

    #[test]
    fn a_second_plan_is_empty() {
        let mut world = World::new();
        for spec in [SPEC, "{owners: [{kind: Group, name: ops}]}", SPEC] {
            world.tenant.set_at(&["spec"], parse(spec));
            assert_eq!((world.reconcile(false) > 0, world.reconcile(false)), (true, 0), "{spec}");
        }
        Field::Labels.remove(&mut world.namespace, TENANT_LABEL);
        assert_eq!((world.reconcile(false) > 0, world.reconcile(false), world.generated.len()), (true, 0, 0));
        assert_eq!(Keys::unrecorded(&world.namespace).kinds().len(), 2);
    }

    /// Without a crash only the statuses record the keys, as they do in earlier releases.
    #[test]
    fn applied_labels_are_withdrawn_with_or_without_a_crash() {
        for crashes in [false, true] {
            let mut world = World::new();
            world.reconcile(crashes);
            assert_eq!(world.labels(), ["backup", TENANT_LABEL, "own", labels::CORDONED]);
            assert_eq!(world.namespace.annotation(UNRECORDED).unwrap().contains("backup"), crashes);
            world.tenant.set_at(&["spec"], parse("{}"));
            world.reconcile(false);
            assert_eq!(world.labels(), [TENANT_LABEL, "own"]);
        }
    }

    #[test]
    fn only_the_tenant_that_applied_a_pod_security_label_withdraws_it() {
        const ENFORCE: &str = "pod-security.kubernetes.io/enforce";
        let added = "namespaceOptions: {additionalMetadata: {labels: {KEY: restricted, tier: gold}}}";
        let ruled = "rules: [{enforce: {metadata: [
            {kinds: [Namespace], labels: {KEY: {managed: restricted}, tier: {managed: gold}}}]}}]";
        // The successor with the same name follows an orphaning deletion. Each Tenant specifies no labels.
        let successors =
            [("solar", "t", None), ("wind", "other", Some("restricted")), ("solar", "other", Some("restricted"))];
        for spec in [added, ruled] {
            for (name, uid, expected) in successors {
                // After a crash, only the annotation lists the keys, and it identifies a Tenant by its name.
                for crashes in [false, (name, uid) != ("solar", "other")] {
                    let mut world = World::new();
                    world.tenant.set_at(&["spec"], parse(&spec.replace("KEY", ENFORCE)));
                    world.reconcile(crashes);
                    assert_eq!(world.namespace.label(ENFORCE), Some("restricted"));
                    if uid == "other" {
                        world.tenant = parse(&format!("metadata: {{name: {name}, uid: {uid}, generation: 0}}"));
                        Field::Labels.set(&mut world.namespace, TENANT_LABEL, name);
                    }
                    world.tenant.set_at(&["spec"], parse("{}"));
                    world.reconcile(false);
                    world.reconcile(false);
                    assert_eq!(world.namespace.label(ENFORCE), expected, "{spec} {name} {uid} {crashes}");
                }
            }
        }
    }
}
