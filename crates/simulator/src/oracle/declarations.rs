//! The objects that the specs of Applications, replications and permits declare, as the manual describes them.
//!
//! This model covers the forms that the generator writes: literal manifests, generators whose text is JSON, selectors
//! with `matchLabels`, the values of the model's chart, and the definition of [`marks::SUFFIX`].

use crate::id::{
    CLAIM, CRD, CUSTOM_GROUP, HOOK, Id, PAUSE, PUBLISH_VERSION, RESOURCE_POLICY, ROLLBACKS, TENANT, WAITING,
    annotation, condition, is_terminating, items, label, marks, text, uid,
};
use crate::state::State;
use serde_json::{Value, json};
use std::rc::Rc;

/// The kinds whose changes can change the declarations, apart from the Secrets of clusters.
pub const INPUT_KINDS: [&str; 10] = [
    "Application",
    "Policy",
    "ComponentDefinition",
    "TenantResource",
    "GlobalTenantResource",
    "ResourcePermit",
    "ResourcePermitTemplate",
    "GlobalResourcePermitTemplate",
    "Tenant",
    "Namespace",
];

/// One object that one parent declares.
#[derive(Clone)]
pub struct Declaration {
    pub id: Id,
    pub cluster: Cluster,
    /// The tenant for which a replication renders the object, or else an empty string.
    pub tenant: String,
    pub item: Rc<Item>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cluster {
    Local,
    Member,
}

/// A manifest in the spec of a parent.
#[derive(Clone)]
pub struct Item {
    pub parent: Id,
    pub parent_uid: String,
    pub policy: Policy,
    /// Whether the parent has deployed its publish version already, so that an edit has no effect.
    pub is_pinned: bool,
    /// Whether the manifest has [`marks::FORBIDDEN`].
    is_forbidden: bool,
    /// The component, if its definition or its chart decides whether it has this claim.
    pub defined_by: Option<String>,
    /// The JSON pointers and values of the fields by which a user recognizes the version.
    pub content: Vec<(String, Value)>,
}

#[derive(Clone, Copy, Default)]
pub struct Policy {
    /// `deletion: Orphan`, a `garbage-collect` rule, or the `resource-policy` of a chart.
    pub keeps: bool,
    /// `creation: Merge`.
    pub adopts: bool,
    pub protects: bool,
    pub condition: Condition,
    /// Whether the scope of a replication lets the manifest name its namespace.
    pub names_namespace: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Condition {
    #[default]
    None,
    /// `object == null`.
    Once,
    Other,
}

/// Returns the declarations of all parents that are not being deleted.
pub fn declarations(state: &State) -> Vec<Declaration> {
    let living = |kind| state.of_kind(kind).filter(|(_, parent)| !is_terminating(parent));
    let mut found = Vec::new();
    for (id, parent) in living("GlobalTenantResource").chain(living("TenantResource")) {
        replication(state, id, parent, &mut found);
    }
    for (id, parent) in living("Application") {
        application(state, id, parent, &mut found);
    }
    for (id, parent) in living("ResourcePermit") {
        permit(state, id, parent, &mut found);
    }
    found.retain(|declaration| !declaration.item.is_forbidden);
    found
}

/// Returns whether the status of a parent claims that its present spec is in effect.
pub fn is_ready(state: &State, id: &Id) -> bool {
    let Some(parent) = state.living(id) else { return false };
    let status = &parent["status"];
    let is_current = status["observedGeneration"] == parent["metadata"]["generation"];
    let has_condition = condition(parent, "Ready") == "True";
    match id.kind.as_str() {
        "Application" if is_paused(parent) => false,
        "Application" => is_current && status["status"] == "running" && condition(parent, "EditPinned") != "True",
        "ResourcePermit" => has_condition && status["phase"] == "Active",
        _ => is_current && has_condition && parent["spec"]["cordoned"] != true,
    }
}

pub fn is_paused(application: &Value) -> bool {
    label(application, PAUSE) == "true"
}

/// Returns whether the Pods of a workload never start.
pub fn never_starts(workload: &Value) -> bool {
    !annotation(&workload["spec"]["template"], WAITING).is_empty()
}

/// Returns whether a replication has an object in a block with the policy `Orphan`, even if it no longer selects its namespace.
pub fn orphans(replication: &Value, id: &Id) -> bool {
    let blocks = items(replication, "/spec/resources").iter().filter(|block| block_policy(block).keeps);
    blocks.flat_map(|block| items(block, "/rawItems")).map(Id::of).any(|it| it.kind == id.kind && it.name == id.name)
}

/// Returns whether an Application has the Helm release of an item. It then adopts the object, even without declaring it.
pub fn has_release(application: &Value, item: &Item) -> bool {
    let mut releases = items(application, "/spec/components").iter().filter(|it| it["type"] == "helmchart");
    releases.any(|release| release["name"].as_str() == item.defined_by.as_deref())
}

/// One rendering of a block: its tenant and its namespace, either of which can be empty.
type Turn<'a> = (&'a str, &'a str);

fn replication(state: &State, id: &Id, parent: &Value, found: &mut Vec<Declaration>) {
    let spec = &parent["spec"];
    let tenants = state.of_kind("Tenant").filter(|(_, tenant)| !is_terminating(tenant));
    let tenants = tenants.filter(|(name, tenant)| match id.namespace.as_str() {
        "" => selects(&spec["tenantSelector"], tenant),
        home => state.tenant_of(home) == name.name,
    });
    let tenants: Vec<&str> = tenants.map(|(name, _)| name.name.as_str()).collect();
    let namespaces = state.of_kind("Namespace").filter(|(_, namespace)| tenants.contains(&label(namespace, TENANT)));
    let namespaces: Vec<_> = namespaces.filter(|(_, namespace)| !is_terminating(namespace)).collect();
    let names_namespace = matches!(text(spec, "/scope"), "None" | "Tenant");
    for block in items(spec, "/resources") {
        let turns: Vec<Turn> = match text(spec, "/scope") {
            "None" => vec![("", "")],
            "Tenant" => tenants.iter().map(|tenant| (*tenant, "")).collect(),
            _ => {
                let selected = namespaces.iter().filter(|(_, it)| selects(&block["namespaceSelector"], it));
                selected.map(|(name, namespace)| (label(namespace, TENANT), name.name.as_str())).collect()
            }
        };
        let templates = items(block, "/generators").iter().map(|generator| text(generator, "/template"));
        let generated: Vec<Value> = templates.filter_map(|template| serde_json::from_str(template).ok()).collect();
        for manifest in items(block, "/rawItems").iter().chain(&generated) {
            let item = item(id, parent, manifest, Policy { names_namespace, ..block_policy(block) }, None);
            let written = Id::of(manifest);
            for (tenant, namespace) in &turns {
                let id = rendered(&written, (tenant, namespace));
                let owner = if namespace.is_empty() { state.tenant_of(id.place()) } else { tenant };
                if owner == *tenant || owner.is_empty() || tenant.is_empty() {
                    let tenant = (*tenant).to_owned();
                    found.push(Declaration { id, cluster: Cluster::Local, tenant, item: item.clone() });
                }
            }
        }
    }
}

fn rendered(written: &Id, (tenant, namespace): Turn) -> Id {
    let substitute = |text: &str| {
        if !text.contains('{') {
            return text.to_owned();
        }
        text.replace("{{tenant.name}}", tenant).replace("{{namespace}}", namespace)
    };
    let namespace = if namespace.is_empty() { substitute(&written.namespace) } else { namespace.to_owned() };
    Id { kind: written.kind.clone(), namespace, name: substitute(&written.name) }
}

fn block_policy(block: &Value) -> Policy {
    let policy = &block["policy"];
    Policy {
        keeps: policy["deletion"] == "Orphan",
        adopts: policy["creation"] == "Merge",
        protects: policy["protect"] != false,
        condition: match text(policy, "/condition") {
            "" => Condition::None,
            "object == null" => Condition::Once,
            _ => Condition::Other,
        },
        ..Policy::default()
    }
}

fn permit(state: &State, id: &Id, parent: &Value, found: &mut Vec<Declaration>) {
    let kind = text(parent, "/spec/template/kind");
    let name = text(parent, "/spec/template/name");
    let is_global = kind.starts_with("Global");
    let template = state.get(&if is_global { Id::new(kind, name) } else { id.sibling(kind, name) });
    let has_ended = matches!(text(parent, "/status/phase"), "Expired" | "Denied" | "Failed");
    let Some(template) = template.filter(|_| !has_ended) else { return };
    for block in items(template, "/spec/resources") {
        for manifest in items(block, "/targets") {
            let item = item(id, parent, manifest, block_policy(block), None);
            found.push(Declaration { id: placed(id, manifest), cluster: Cluster::Local, tenant: String::new(), item });
        }
    }
}

fn application(state: &State, id: &Id, parent: &Value, found: &mut Vec<Declaration>) {
    let clusters = clusters(state, parent);
    let home = Id { namespace: target_namespace(state, id, parent).to_owned(), ..id.clone() };
    let rules = policies(parent, "garbage-collect").flat_map(|properties| items(properties, "/rules"));
    let keeping = rules.filter(|rule| rule["strategy"] == "never" || rule["propagation"] == "orphan");
    let kept: Vec<&Value> = keeping.flat_map(|rule| items(rule, "/selector/componentNames")).collect();
    for component in items(parent, "/spec/components") {
        let name = text(component, "/name");
        let policy = Policy { keeps: kept.contains(&&component["name"]), ..Policy::default() };
        let definition = state.get(&id.sibling("ComponentDefinition", text(component, "/type")));
        let defined = definition.map(|definition| {
            json!({"kind": CLAIM, "metadata": {"name": format!("{name}-{}", annotation(definition, marks::SUFFIX))}})
        });
        let of_chart =
            items(component, "/properties/values/objects").iter().filter(|it| annotation(it, HOOK).is_empty());
        for manifest in items(component, "/properties/objects").iter().chain(&defined).chain(of_chart) {
            let policy = Policy { keeps: policy.keeps || annotation(manifest, RESOURCE_POLICY) == "keep", ..policy };
            let is_defined = component["type"] != "k8s-objects" && manifest["kind"] == CLAIM;
            let item = item(id, parent, manifest, policy, is_defined.then(|| name.to_owned()));
            for &cluster in &clusters {
                found.push(Declaration {
                    id: placed(&home, manifest),
                    cluster,
                    tenant: String::new(),
                    item: item.clone(),
                });
            }
        }
    }
}

/// Returns the namespace that a topology or a Policy of the first workflow step names, or else that of the Application.
fn target_namespace<'a>(state: &'a State, id: &'a Id, application: &'a Value) -> &'a str {
    let policy = state.get(&id.sibling("Policy", text(application, "/spec/workflow/steps/0/properties/policies/0")));
    let mut topologies = policy.map(|it| &it["properties"]).into_iter().chain(policies(application, "topology"));
    topologies.find_map(|topology| topology["namespace"].as_str()).unwrap_or(&id.namespace)
}

fn clusters(state: &State, application: &Value) -> Vec<Cluster> {
    let topologies: Vec<&Value> = policies(application, "topology").collect();
    let names = |cluster: &str| topologies.iter().any(|it| items(it, "/clusters").iter().any(|name| name == cluster));
    let mut selectors = topologies.iter().filter_map(|topology| topology["clusterLabelSelector"].as_object());
    let is_selected = state
        .living(&Id::new("Secret", "vela-system/member"))
        .is_some_and(|member| selectors.any(|labels| labels.iter().all(|(key, value)| value == label(member, key))));
    let local = (topologies.is_empty() || names("local")).then_some(Cluster::Local);
    local.into_iter().chain((is_selected || names("member")).then_some(Cluster::Member)).collect()
}

/// Returns the properties of an Application's policies of one type.
fn policies<'a>(application: &'a Value, kind: &'a str) -> impl Iterator<Item = &'a Value> {
    let all = items(application, "/spec/policies").iter();
    all.filter(move |policy| policy["type"] == kind).map(|policy| &policy["properties"])
}

/// Returns the ID of a manifest, whose namespace defaults to that of its parent.
fn placed(parent: &Id, manifest: &Value) -> Id {
    let id = Id::of(manifest);
    let is_placed = !id.namespace.is_empty() || ["Namespace", CRD].contains(&id.kind.as_str());
    if is_placed { id } else { parent.sibling(&id.kind, &id.name) }
}

pub fn selects(selector: &Value, object: &Value) -> bool {
    selector["matchLabels"].as_object().into_iter().flatten().all(|(key, value)| value == label(object, key))
}

fn item(id: &Id, parent: &Value, manifest: &Value, policy: Policy, defined_by: Option<String>) -> Rc<Item> {
    let parent_uid = uid(parent).to_owned();
    let is_pinned = parent["status"]["workflow"]["appRevision"] == annotation(parent, PUBLISH_VERSION)
        && annotation(parent, ROLLBACKS).is_empty();
    let is_forbidden = !annotation(manifest, marks::FORBIDDEN).is_empty();
    let content = content(manifest);
    Rc::new(Item { parent: id.clone(), parent_uid, policy, is_pinned, is_forbidden, defined_by, content })
}

fn content(manifest: &Value) -> Vec<(String, Value)> {
    let section = match manifest["kind"].as_str() {
        Some("ConfigMap") => "/data",
        Some("Deployment") => "/spec/template/spec/containers/0",
        _ if text(manifest, "/apiVersion").starts_with(CUSTOM_GROUP) => "/spec",
        _ => return Vec::new(),
    };
    let fields = manifest.pointer(section).and_then(Value::as_object).into_iter().flatten();
    let literal = fields.filter(|(_, value)| value.as_str().is_some_and(|text| !text.contains("{{")));
    literal.map(|(key, value)| (format!("{section}/{key}"), value.clone())).collect()
}
