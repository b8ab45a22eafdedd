//! The built-in admission plugins, under upstream's names and in upstream's order. This module looks up the objects
//! that they need. The rules without I/O are in [`kinds::admission`].

mod certificates;
mod classes;
mod configuration;
mod event_rate;
mod image_pulls;
mod limits;
mod node_selector;
mod pod_security;
mod pods;
mod provision;
mod quota;
mod resize;
mod restrictions;
mod runtime_class;
mod service_account;
mod storage;
mod tolerations;
mod topology;

pub use configuration::{Configuration, ConfigurationError, decode_kind};
pub(crate) use quota::Charge;
pub use restrictions::DenyAll;
pub(crate) use topology::copy_labels as copy_topology_labels;

use super::Context;
use super::Phase::{self, Mutate, Validate};
use crate::api::response::{Failure, Outcome};
use crate::auth::UserInfo;
use crate::registry::catalogue::Resource;
use crate::registry::{self, Stored};
use jiff::Timestamp;
use object::{Status, Value};
use store::{ListOptions, Page, Range, ReadError};

/// A built-in plugin that can be switched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Plugin {
    CertificateApproval,
    CertificateSigning,
    CertificateSubjectRestriction,
    DefaultIngressClass,
    DefaultStorageClass,
    DefaultTolerationSeconds,
    LimitRanger,
    MutatingAdmissionPolicy,
    MutatingAdmissionWebhook,
    NodeRestriction,
    OwnerReferencesPermissionEnforcement,
    PersistentVolumeClaimResize,
    PodSecurity,
    Priority,
    ResourceQuota,
    RuntimeClass,
    ServiceAccount,
    StorageObjectInUseProtection,
    TaintNodesByCondition,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionWebhook,
    NamespaceLifecycle,
    AlwaysAdmit,
    AlwaysDeny,
    AlwaysPullImages,
    DenyServiceExternalIPs,
    EventRateLimit,
    ExtendedResourceToleration,
    LimitPodHardAntiAffinityTopology,
    NamespaceAutoProvision,
    NamespaceExists,
    PodNodeSelector,
    PodTolerationRestriction,
}

/// All of them, with upstream's names.
const PLUGINS: [(Plugin, &str); 33] = [
    (Plugin::CertificateApproval, "CertificateApproval"),
    (Plugin::CertificateSigning, "CertificateSigning"),
    (Plugin::CertificateSubjectRestriction, "CertificateSubjectRestriction"),
    (Plugin::DefaultIngressClass, "DefaultIngressClass"),
    (Plugin::DefaultStorageClass, "DefaultStorageClass"),
    (Plugin::DefaultTolerationSeconds, "DefaultTolerationSeconds"),
    (Plugin::LimitRanger, "LimitRanger"),
    (Plugin::MutatingAdmissionPolicy, "MutatingAdmissionPolicy"),
    (Plugin::MutatingAdmissionWebhook, "MutatingAdmissionWebhook"),
    (Plugin::NodeRestriction, "NodeRestriction"),
    (Plugin::OwnerReferencesPermissionEnforcement, "OwnerReferencesPermissionEnforcement"),
    (Plugin::PersistentVolumeClaimResize, "PersistentVolumeClaimResize"),
    (Plugin::PodSecurity, "PodSecurity"),
    (Plugin::Priority, "Priority"),
    (Plugin::ResourceQuota, "ResourceQuota"),
    (Plugin::RuntimeClass, "RuntimeClass"),
    (Plugin::ServiceAccount, "ServiceAccount"),
    (Plugin::StorageObjectInUseProtection, "StorageObjectInUseProtection"),
    (Plugin::TaintNodesByCondition, "TaintNodesByCondition"),
    (Plugin::ValidatingAdmissionPolicy, "ValidatingAdmissionPolicy"),
    (Plugin::ValidatingAdmissionWebhook, "ValidatingAdmissionWebhook"),
    (Plugin::NamespaceLifecycle, "NamespaceLifecycle"),
    (Plugin::AlwaysAdmit, "AlwaysAdmit"),
    (Plugin::AlwaysDeny, "AlwaysDeny"),
    (Plugin::AlwaysPullImages, "AlwaysPullImages"),
    (Plugin::DenyServiceExternalIPs, "DenyServiceExternalIPs"),
    (Plugin::EventRateLimit, "EventRateLimit"),
    (Plugin::ExtendedResourceToleration, "ExtendedResourceToleration"),
    (Plugin::LimitPodHardAntiAffinityTopology, "LimitPodHardAntiAffinityTopology"),
    (Plugin::NamespaceAutoProvision, "NamespaceAutoProvision"),
    (Plugin::NamespaceExists, "NamespaceExists"),
    (Plugin::PodNodeSelector, "PodNodeSelector"),
    (Plugin::PodTolerationRestriction, "PodTolerationRestriction"),
];

impl Plugin {
    /// Upstream's name.
    pub fn name(self) -> &'static str {
        PLUGINS.iter().find(|(plugin, _)| *plugin == self).map_or("", |(_, name)| name)
    }
}

/// The plugins that act only behind a feature gate. They are on by default, and have no [`Plugin`] because that enum
/// cannot grow. Their bits follow those of the others, and are set if they are disabled.
const GATED: [&str; 2] = [ATTEST, TOPOLOGY_LABELS];
const ATTEST: &str = "ClusterTrustBundleAttest";
const TOPOLOGY_LABELS: &str = "PodTopologyLabels";

fn gated_bit(name: &str) -> Option<u64> {
    GATED.iter().position(|known| *known == name).map(|index| 1 << (PLUGINS.len() + index))
}

/// The plugins that are off by default, and have no [`Plugin`] either. Their bits come last, and are set if they are enabled.
const OPTIONAL: [&str; 2] = [DECLARED_FEATURES, RESIZE];
const DECLARED_FEATURES: &str = "NodeDeclaredFeatureValidator";
const RESIZE: &str = "PodResizeValidator";

fn optional_bit(name: &str) -> Option<u64> {
    OPTIONAL.iter().position(|known| *known == name).map(|index| 1 << (PLUGINS.len() + GATED.len() + index))
}

/// Upstream plugins that are disabled by default and not implemented.
const ABSENT: [&str; 2] = ["ImagePolicyWebhook", "SecurityContextDeny"];

/// Which plugins are on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plugins(u64);

impl Default for Plugins {
    /// Those that are on by default in 1.33.
    fn default() -> Self {
        let off = [
            Plugin::NodeRestriction,
            Plugin::OwnerReferencesPermissionEnforcement,
            Plugin::AlwaysAdmit,
            Plugin::AlwaysDeny,
            Plugin::AlwaysPullImages,
            Plugin::DenyServiceExternalIPs,
            Plugin::EventRateLimit,
            Plugin::ExtendedResourceToleration,
            Plugin::LimitPodHardAntiAffinityTopology,
            Plugin::NamespaceAutoProvision,
            Plugin::NamespaceExists,
            Plugin::PodNodeSelector,
            Plugin::PodTolerationRestriction,
        ];
        off.into_iter().fold(Plugins((1 << PLUGINS.len()) - 1), |plugins, plugin| plugins.switched(plugin, false))
    }
}

impl Plugins {
    /// Returns the default plugins with `enabled` and without `disabled`. The error names an unknown or unsupported
    /// plugin.
    pub fn new(enabled: &[String], disabled: &[String]) -> Result<Self, String> {
        let mut plugins = Self::default();
        for (names, on) in [(enabled, true), (disabled, false)] {
            for name in names {
                match PLUGINS.iter().find(|(_, known)| known == name) {
                    Some((plugin, _)) => plugins = plugins.switched(*plugin, on),
                    None if let Some(bit) = gated_bit(name) => {
                        plugins.0 = if on { plugins.0 & !bit } else { plugins.0 | bit }
                    }
                    None if let Some(bit) = optional_bit(name) => {
                        plugins.0 = if on { plugins.0 | bit } else { plugins.0 & !bit }
                    }
                    None if ABSENT.contains(&name.as_str()) && !on => {}
                    None => return Err(format!("admission plugin {name:?} is unknown or not supported")),
                }
            }
        }
        Ok(plugins)
    }

    /// Returns the names of the enabled plugins.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        PLUGINS.into_iter().filter(move |(plugin, _)| self.has(*plugin)).map(|(_, name)| name)
    }

    /// With one plugin on or off.
    pub fn switched(self, plugin: Plugin, on: bool) -> Self {
        let bit = 1 << plugin as u32;
        Plugins(if on { self.0 | bit } else { self.0 & !bit })
    }

    /// Returns whether one of the [`GATED`] plugins is enabled.
    fn has_gated(self, name: &str) -> bool {
        gated_bit(name).is_some_and(|bit| self.0 & bit == 0)
    }

    /// Returns whether one of the [`OPTIONAL`] plugins is enabled.
    fn has_optional(self, name: &str) -> bool {
        optional_bit(name).is_some_and(|bit| self.0 & bit != 0)
    }

    /// Whether a plugin is on.
    pub fn has(self, plugin: Plugin) -> bool {
        self.0 & (1 << plugin as u32) != 0
    }
}

/// The attributes of a write, as the built-in plugins see them. Objects are in the working form.
#[derive(Clone, Copy)]
pub(crate) struct RequestAttributes<'a> {
    /// The state of admission.
    pub context: &'a Context,
    /// The resource.
    pub resource: &'a Resource,
    /// The subresource; often empty.
    pub subresource: &'a str,
    /// The namespace. Empty for a cluster-scoped resource.
    pub namespace: &'a str,
    /// The user.
    pub user: &'a UserInfo,
    /// Whether the request is a dry run.
    pub dry_run: bool,
    /// The current object. `None` for a create.
    pub old: Option<&'a Value>,
    /// The time.
    pub now: Timestamp,
}

impl RequestAttributes<'_> {
    fn has(&self, plugin: Plugin) -> bool {
        self.context.plugins.has(plugin)
    }

    fn configuration(&self) -> &Configuration {
        &self.context.configuration
    }

    /// Returns the request's Namespace, or 404.
    async fn namespace_object(&self) -> Outcome<Value> {
        let namespace = self.get(&format!("{}{}", crate::admission::NAMESPACES, self.namespace)).await?;
        namespace.ok_or_else(|| crate::admission::namespace_not_found(self.namespace))
    }

    /// Runs a plugin and records its duration.
    async fn during<T>(&self, plugin: Plugin, phase: Phase, doing: impl Future<Output = Outcome<T>>) -> Outcome<T> {
        let operation = if self.old.is_none() { "CREATE" } else { "UPDATE" };
        self.context.registry.metrics.admission.during(plugin.name(), operation, phase, doing).await
    }

    fn creates(&self) -> bool {
        self.old.is_none() && self.subresource.is_empty()
    }

    fn updates(&self) -> bool {
        self.old.is_some() && self.subresource.is_empty()
    }

    /// 403 for an object. One whose name is still to be generated is called by how that begins.
    fn forbid(&self, object: &Value, why: &str) -> Failure {
        let name = match (object.name(), object.meta_str("generateName")) {
            ("", "") => "Unknown",
            ("", prefix) => prefix,
            (name, _) => name,
        };
        Status::forbidden(self.resource.qualified(), name, why).into()
    }

    /// An object of a built-in kind by its key.
    async fn get(&self, key: &str) -> Outcome<Option<Value>> {
        let entry = self.context.registry.get_cached(key).await?;
        Ok(entry.and_then(|e| Stored::read(e.value)).map(|s| s.value(0)))
    }

    /// Lists the built-in objects under a key prefix from the local replica, with their resource versions.
    fn list(&self, prefix: &str) -> Outcome<Vec<Value>> {
        objects(self.context.registry.store.replica().list(&Range::prefix(prefix), &ListOptions::default()))
    }

    /// Like [`RequestAttributes::list`], but includes the latest writes of other servers.
    async fn newest(&self, prefix: &str) -> Outcome<Vec<Value>> {
        objects(self.context.registry.store.list(&Range::prefix(prefix), ListOptions::default()).await)
    }
}

fn objects(page: Result<Page, ReadError>) -> Outcome<Vec<Value>> {
    let entries = page.map_err(registry::read_failure)?.entries;
    entries.iter().map(|entry| Ok(registry::stored(entry)?.value(entry.mod_revision))).collect()
}

/// Runs the mutating plugins.
pub(crate) async fn mutate(attributes: RequestAttributes<'_>, object: &mut Value) -> Outcome<()> {
    if attributes.has(Plugin::NamespaceAutoProvision) && attributes.creates() && attributes.resource.namespaced {
        Box::pin(provision::ensure_namespace(attributes, object)).await?;
    }
    match (attributes.resource.group.as_str(), attributes.resource.plural.as_str()) {
        ("", "pods") => {
            topology::copy_labels(attributes, object).await?;
            attributes.during(Plugin::LimitRanger, Mutate, limits::set_defaults(attributes, object)).await?;
            attributes.during(Plugin::ServiceAccount, Mutate, service_account::complete(attributes, object)).await?;
            image_pulls::force(attributes, object);
            node_selector::merge(attributes, object).await?;
            attributes.during(Plugin::Priority, Mutate, pods::prioritise(attributes, object)).await?;
            pods::tolerate(attributes, object);
            tolerations::merge(attributes, object).await?;
            attributes.during(Plugin::RuntimeClass, Mutate, runtime_class::complete(attributes, object)).await
        }
        ("", "nodes") => {
            pods::taint(attributes, object);
            Ok(())
        }
        ("", "persistentvolumes") => {
            storage::protect(attributes, object, "kubernetes.io/pv-protection");
            Ok(())
        }
        ("", "persistentvolumeclaims") => {
            attributes
                .during(Plugin::DefaultStorageClass, Mutate, classes::default_storage(attributes, object))
                .await?;
            storage::protect(attributes, object, "kubernetes.io/pvc-protection");
            Ok(())
        }
        ("storage.k8s.io", "volumeattributesclasses") => {
            storage::protect(attributes, object, "kubernetes.io/vac-protection");
            Ok(())
        }
        ("networking.k8s.io", "ingresses") => {
            attributes.during(Plugin::DefaultIngressClass, Mutate, classes::default_ingress(attributes, object)).await
        }
        _ => Ok(()),
    }
}

/// Runs the validating plugins.
pub(crate) async fn validate(
    attributes: RequestAttributes<'_>,
    object: &Value,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    match (attributes.resource.group.as_str(), attributes.resource.plural.as_str()) {
        ("", "pods") => {
            restrictions::check_anti_affinity(attributes, object)?;
            attributes.during(Plugin::LimitRanger, Validate, limits::check(attributes, object)).await?;
            attributes.during(Plugin::ServiceAccount, Validate, service_account::check(attributes, object)).await?;
            image_pulls::check(attributes, object)?;
            attributes
                .during(Plugin::PodSecurity, Validate, pod_security::check_pod(attributes, object, warnings))
                .await?;
            node_selector::check(attributes, object).await?;
            runtime_class::check(attributes, object)?;
            resize::check(attributes, object).await?;
            tolerations::check(attributes, object).await
        }
        ("", "services") => restrictions::check_external_ips(attributes, object),
        ("", "events") => event_rate::check(attributes, object),
        ("", "persistentvolumeclaims") => {
            attributes.during(Plugin::LimitRanger, Validate, limits::check(attributes, object)).await?;
            attributes
                .during(Plugin::PersistentVolumeClaimResize, Validate, storage::check_resize(attributes, object))
                .await
        }
        ("", "namespaces") => {
            attributes
                .during(Plugin::PodSecurity, Validate, pod_security::check_namespace(attributes, object, warnings))
                .await
        }
        ("scheduling.k8s.io", "priorityclasses") => {
            attributes.during(Plugin::Priority, Validate, pods::check_class(attributes, object)).await
        }
        ("certificates.k8s.io", "certificatesigningrequests") => certificates::check(attributes, object).await,
        ("certificates.k8s.io", "clustertrustbundles") => certificates::check_bundle(attributes, object).await,
        ("certificates.k8s.io", "podcertificaterequests") => certificates::check_pod_request(attributes, object).await,
        ("" | "apps" | "batch", _) => pod_security::check_template(attributes, object, warnings).await,
        _ => Ok(()),
    }
}

/// Charges the ResourceQuotas for a write. This is the last admission check.
pub(crate) async fn charge(attributes: RequestAttributes<'_>, object: &Value) -> Outcome<Charge> {
    attributes.during(Plugin::ResourceQuota, Validate, quota::charge(attributes, object)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plugins_are_switched_by_name() {
        let names = |names: &[&str]| names.iter().map(|n| (*n).to_owned()).collect::<Vec<_>>();
        assert!(Plugins::default().has(Plugin::ServiceAccount));
        assert!(!Plugins::default().has(Plugin::NodeRestriction));
        let plugins = Plugins::new(&names(&["NodeRestriction"]), &names(&["ServiceAccount", "LimitRanger"])).unwrap();
        assert!(plugins.has(Plugin::NodeRestriction));
        assert!(!plugins.has(Plugin::ServiceAccount) && !plugins.has(Plugin::LimitRanger));
        assert!(plugins.has(Plugin::ResourceQuota) && plugins.has(Plugin::TaintNodesByCondition));
        assert!(Plugins::new(&[], &names(&["NamespaceLifecycle", "AlwaysPullImages"])).is_ok());
        assert!(Plugins::new(&names(&["ImagePolicyWebhook"]), &[]).is_err());
        assert!(Plugins::new(&names(&["Nonsense"]), &[]).unwrap_err().contains("\"Nonsense\""));
    }
}
