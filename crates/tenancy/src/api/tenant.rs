//! Tenants and TenantOwners.

use super::configuration::DELETER;
use super::matching::{Allowed, Denied, Selector};
use super::metadata::{Field, Metadata};
use super::rule::{GroupVersionKind, Rule};
use super::subject::{RbacSubject, Subject};
use kinds::read::Read;
use object::{Map, Value};
use runtime::internal::typed::{self, Invalid, Raw};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A parsed Tenant.
#[derive(Default)]
pub struct Tenant {
    pub object: Arc<Value>,
    pub spec: Spec,
    pub status: Status,
}

/// The error for a Tenant or a configuration that its type does not describe, which a foreign CRD may allow.
#[derive(Clone, Debug, thiserror::Error)]
#[error("failed to parse {kind} {name}: {source}")]
pub struct Unparsable {
    kind: String,
    name: String,
    source: Invalid,
}

impl From<Unparsable> for String {
    fn from(error: Unparsable) -> Self {
        error.to_string()
    }
}

/// Parses the `spec` of an object.
pub fn read_spec<'a, T: Deserialize<'a> + Default>(object: &'a Value) -> Result<T, Unparsable> {
    #[derive(Deserialize)]
    struct Object<T> {
        spec: Option<T>,
    }
    let parsed = typed::read::<Object<T>>(object).map(|object| object.spec.unwrap_or_default());
    parsed.map_err(|source| Unparsable { kind: object.text("kind").to_owned(), name: object.name().to_owned(), source })
}

impl Tenant {
    /// Parses a Tenant. A status that cannot be parsed counts as empty, so that the controller replaces it.
    pub fn read(object: Arc<Value>) -> Result<Self, Unparsable> {
        Ok(Tenant { spec: read_spec(&object)?, status: Status::of(&object), object })
    }

    pub fn name(&self) -> &str {
        self.object.name()
    }

    pub fn uid(&self) -> &str {
        self.object.meta_str("uid")
    }

    pub fn is_deleted(&self) -> bool {
        runtime::status::is_deleted(&self.object)
    }

    /// Returns whether the garbage collector is removing the owner references for `--cascade=orphan`.
    pub fn is_orphaning(&self) -> bool {
        self.is_deleted() && self.has_finalizer("orphan")
    }

    pub fn has_finalizer(&self, name: &str) -> bool {
        self.object.meta_list("finalizers").contains(&name)
    }

    /// Returns `preventDeletion`. A Tenant that cannot be parsed stays deletable.
    pub fn prevents_deletion(object: &Value) -> bool {
        object.sub("spec").flag("preventDeletion")
    }

    /// Returns the parts of a rule that are templates.
    pub fn rule_template(&self, index: usize) -> Value {
        let rule = self.object.sub("spec").list("rules").get(index).unwrap_or(&Value::Null);
        ["audience", "enforce"]
            .into_iter()
            .filter_map(|key| Some((key, rule.get(key)?.clone())))
            .collect::<Map>()
            .into()
    }

    /// Returns the rules that select a namespace. An invalid selector selects none.
    pub fn rules_for<'a>(&'a self, namespace: &Value) -> impl Iterator<Item = &'a Rule> {
        self.spec.rules.iter().filter(move |rule| rule.namespace_selector.matches(namespace) == Ok(true))
    }

    /// Returns the additional RoleBindings of a namespace.
    pub fn bindings_in<'a>(&'a self, namespace: &Value) -> impl Iterator<Item = &'a Binding> {
        self.spec
            .additional_role_bindings
            .iter()
            .chain(self.rules_for(namespace).flat_map(|it| &it.permissions.bindings))
    }

    /// Returns the metadata that `podOptions` or `serviceOptions` add to a kind.
    pub fn added_metadata(&self, (group, _, kind): GroupVersionKind<'_>) -> Option<&Metadata> {
        match (group, kind) {
            ("", "Pod") => self.spec.pod_options.additional_metadata.as_ref(),
            ("", "Service") | ("discovery.k8s.io", "EndpointSlice") => {
                self.spec.service_options.additional_metadata.as_ref()
            }
            _ => None,
        }
    }

    /// Returns whether the controller has applied this generation to a namespace, and recorded that.
    pub fn has_configured(&self, namespace: &Value) -> bool {
        let conditions = self.space(namespace).and_then(|space| space.conditions.as_array()).unwrap_or_default();
        runtime::status::is_observed(&self.object)
            && conditions
                .iter()
                .any(|condition| (condition.text("type"), condition.text("status")) == ("Ready", "True"))
    }

    /// Returns the entry of a namespace in `status.spaces`.
    pub fn space(&self, namespace: &Value) -> Option<&Space> {
        let uid = namespace.meta_str("uid");
        self.status.spaces.iter().find(|space| space.uid == uid)
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Spec {
    pub owners: Vec<Owner>,
    pub permissions: Permissions,
    pub additional_role_bindings: Vec<Binding>,
    pub cordoned: bool,
    pub force_tenant_prefix: Option<bool>,
    pub node_selector: BTreeMap<String, String>,
    pub rules: Vec<Rule>,
    pub namespace_options: NamespaceOptions,
    pub storage_classes: Option<Allowed>,
    pub priority_classes: Option<Allowed>,
    pub runtime_classes: Option<Allowed>,
    pub device_classes: Option<Allowed>,
    pub gateway_options: GatewayOptions,
    pub ingress_options: IngressOptions,
    pub container_registries: Option<Allowed>,
    pub image_pull_policies: Vec<String>,
    pub pod_options: PodOptions,
    pub service_options: ServiceOptions,
    pub resource_quotas: Items,
    pub limit_ranges: Items,
    pub network_policies: Items,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Owner {
    pub kind: String,
    pub name: String,
    #[serde(default = "owner_roles")]
    pub cluster_roles: Vec<String>,
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    #[serde(default)]
    pub annotations: BTreeMap<String, String>,
    #[serde(default)]
    pub proxy_settings: Vec<Raw>,
}

impl Owner {
    pub fn subject(&self) -> Subject {
        Subject::new(&self.kind, &self.name)
    }
}

/// The `spec` of a TenantOwner.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TenantOwner {
    kind: String,
    name: String,
    #[serde(default = "owner_roles")]
    pub cluster_roles: Vec<String>,
    aggregate: Option<bool>,
}

impl TenantOwner {
    /// Parses a TenantOwner. One that cannot be parsed owns nothing.
    pub fn read(object: &Value) -> Option<Self> {
        read_spec::<Option<Self>>(object).ok()?
    }

    pub fn subject(&self) -> Subject {
        Subject::new(&self.kind, &self.name)
    }

    /// Returns whether the subject is a tenant user.
    pub fn is_aggregated(&self) -> bool {
        self.aggregate != Some(false)
    }
}

/// Returns the merge patch that removes everything by which a Tenant grants access. Its limits stay, and it is no longer temporary.
pub(crate) fn revoking_patch(tenant: &Value) -> Value {
    let mut rules = tenant.at(&["spec", "rules"]).cloned().unwrap_or_default();
    for rule in rules.as_array_mut().into_iter().flatten() {
        rule.remove_at(&["permissions"]);
    }
    let spec = object::map! {
        "owners" => Vec::<Value>::new(),
        "permissions" => Value::Null,
        "additionalRoleBindings" => Value::Null,
        "rules" => rules,
    };
    let metadata = object::map! { "labels" => object::map! { super::labels::ENDS_WITH_PERMIT => Value::Null } };
    object::map! { "metadata" => metadata, "spec" => spec }.into()
}

fn owner_roles() -> Vec<String> {
    vec!["admin".to_owned(), DELETER.to_owned()]
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Permissions {
    pub match_owners: Vec<Selector>,
    pub allow_owner_promotion: bool,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Binding {
    pub cluster_role_name: String,
    pub subjects: Vec<RbacSubject>,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NamespaceOptions {
    pub forbidden_labels: Denied,
    pub forbidden_annotations: Denied,
    pub managed_metadata_only: bool,
    pub additional_metadata: Metadata,
    pub additional_metadata_list: Vec<SelectedMetadata>,
    /// A regular expression for each key.
    pub required_metadata: Metadata,
}

impl NamespaceOptions {
    pub fn forbidden(&self) -> [(Field, &Denied); 2] {
        [(Field::Labels, &self.forbidden_labels), (Field::Annotations, &self.forbidden_annotations)]
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SelectedMetadata {
    pub namespace_selector: Selector,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GatewayOptions {
    pub allowed_classes: Option<Allowed>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct IngressOptions {
    pub allowed_classes: Option<Allowed>,
    pub allowed_hostnames: Option<Allowed>,
    pub allow_wildcard_hostnames: bool,
    pub hostname_collision_scope: CollisionScope,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub enum CollisionScope {
    Cluster,
    Tenant,
    Namespace,
    #[default]
    Disabled,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodOptions {
    pub additional_metadata: Option<Metadata>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceOptions {
    pub forbidden_labels: Denied,
    pub forbidden_annotations: Denied,
    pub additional_metadata: Option<Metadata>,
    pub allowed_services: AllowedServices,
    #[serde(rename = "externalIPs")]
    pub external_ips: Option<ExternalIps>,
}

impl ServiceOptions {
    pub fn forbidden(&self) -> [(Field, &Denied); 2] {
        [(Field::Labels, &self.forbidden_labels), (Field::Annotations, &self.forbidden_annotations)]
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AllowedServices {
    pub node_port: Option<bool>,
    pub external_name: Option<bool>,
    pub load_balancer: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ExternalIps {
    pub allowed: Vec<String>,
}

/// The specs of objects that are generated in each namespace.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Items {
    pub items: Vec<Raw>,
}

/// A Tenant's `status`, apart from `observedGeneration` and `conditions`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    pub state: String,
    pub size: i64,
    pub namespaces: Vec<String>,
    pub owners: Vec<Grant>,
    pub promotions: Vec<Grant>,
    pub classes: BTreeMap<String, Vec<String>>,
    pub spaces: Vec<Space>,
}

impl Status {
    pub fn of(tenant: &Value) -> Self {
        typed::read(tenant.sub("status")).unwrap_or_default()
    }
}

/// An owner, or a promoted ServiceAccount with the namespaces in which it has its roles.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Grant {
    pub kind: String,
    pub name: String,
    pub cluster_roles: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<String>,
}

impl Grant {
    pub fn new<'a>(subject: &Subject, roles: impl IntoIterator<Item = &'a String>, targets: &[String]) -> Self {
        let (Subject { kind, name }, cluster_roles) = (subject.clone(), roles.into_iter().cloned().collect());
        Grant { kind, name, cluster_roles, targets: targets.to_vec() }
    }
}

/// The state of one namespace.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Space {
    pub name: String,
    pub uid: String,
    /// The metadata that the fields other than `rules` have set on the namespace.
    pub metadata: Metadata,
    pub conditions: Raw,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::configuration::Configuration;
    use crate::api::{CONFIGURATIONS, TENANT_OWNERS, TENANTS, definitions};
    use serde::de::DeserializeOwned;

    fn differences<T: DeserializeOwned>(resource: &client::Resource, part: &str) -> Vec<String> {
        let all = definitions().unwrap();
        let crd = all.iter().find(|crd| crd.sub("spec").sub("names").text("kind") == resource.kind).unwrap();
        typed::compare::<T>(
            crd.sub("spec").list("versions")[0].at(&["schema", "openAPIV3Schema", "properties", part]).unwrap(),
        )
    }

    #[test]
    fn the_spec_of_a_tenant_matches_its_crd() {
        // These structs serve several fields, some of which have only a part of them.
        let names = ["containerRegistries", "ingressOptions.allowedHostnames"];
        let parts = names
            .iter()
            .flat_map(|list| ["default", "matchExpressions", "matchLabels"].map(|it| format!("{list}.{it}")));
        let matchers = [
            "ingress.hostnames[]",
            "metadata[].annotations.*.values[]",
            "metadata[].labels.*.values[]",
            "services.externalNames.hostnames[]",
            "workloads.schedulers[]",
        ];
        let parts = parts.chain(matchers.map(|it| format!("rules[].enforce.{it}.policy")));
        let absent = parts.chain(["deviceClasses.default".to_owned()]).map(|it| format!("{it} is not in the schema"));
        // Templates, quotas and `Tenant::prevents_deletion` read these.
        let unread = ["data", "namespaceOptions.quota", "preventDeletion", "resourceQuotas.scope"];
        let mut expected: Vec<String> = absent.chain(unread.map(|it| format!("{it} is not read"))).collect();
        expected.sort();
        assert_eq!(differences::<Spec>(&TENANTS, "spec"), expected);
    }

    #[test]
    fn the_other_structs_match_their_crds() {
        let status =
            ["conditions is not read", "observedGeneration is not read", "owners[].targets is not in the schema"];
        assert_eq!(differences::<Status>(&TENANTS, "status"), status);
        assert_eq!(differences::<TenantOwner>(&TENANT_OWNERS, "spec"), [""; 0]);
        let mut configuration = differences::<Configuration>(&CONFIGURATIONS, "spec");
        // `unenforced` reports the fields without effect, and replications read their default ServiceAccounts.
        configuration.retain(|it| !(it.starts_with("impersonation.") && it.ends_with("is not read")));
        let unread = ["admission", "cacheInvalidation", "enableTLSReconciler", "overrides"];
        assert_eq!(configuration, unread.map(|it| format!("{it} is not read")));
    }

    #[test]
    fn an_unknown_value_is_an_error_that_names_its_field() {
        let tenant = "{kind: Tenant, metadata: {name: a}, spec: {rules: [{enforce: {action: warn}}]}}";
        let error = Tenant::read(Arc::new(object::yaml::parse(tenant.as_bytes()).unwrap())).err().unwrap().to_string();
        assert!(
            error.starts_with("failed to parse Tenant a: spec.rules[0].enforce.action: unknown variant"),
            "{error}"
        );
    }
}
