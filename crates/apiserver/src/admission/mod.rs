//! Admission control: the built-in plugins, policies and webhooks that may change or reject an authorized write.

pub(crate) mod authorizer;
pub(crate) mod cel;
mod context;
mod latest;
mod loopback;
pub mod webhooks;

pub(crate) mod matching;
mod nodes;
pub(crate) mod owners;
pub mod plugins;
pub mod policies;
mod rounds;

// These released paths lie inside this module, but their items take a `Server`. Only the server layer may use them.
pub use crate::released::admission::{Admission, AdmitAll, Chain};

pub use crate::api::metrics::Phase;
pub use cel::WrittenExpressions;
pub(crate) use context::{Admit, Context, Dispatcher};
pub(crate) use loopback::{Loopback, Pipeline};
pub use nodes::NodeRestriction;
pub use owners::OwnerReferences;
pub use rounds::Rounds;

use crate::api::response::{Failure, Outcome};
use crate::auth::UserInfo;
use crate::registry;
use crate::registry::catalogue::Resource;
use jiff::Timestamp;
use object::internal::version::Behavior;
use object::{Status, Value};
use plugins::{Plugin, Plugins};
use std::future::Future;
use std::pin::Pin;

/// The attributes of a write, as admission sees them.
#[derive(Clone, Copy, Debug)]
pub struct Attributes<'a> {
    /// `CREATE`, `UPDATE` or `DELETE`.
    pub operation: &'static str,
    /// The resource.
    pub resource: &'a Resource,
    /// The subresource; often empty.
    pub subresource: &'a str,
    /// The namespace. Empty for a cluster-scoped resource.
    pub namespace: &'a str,
    /// The object's name; empty until one is generated.
    pub name: &'a str,
    /// The user.
    pub user: &'a UserInfo,
    /// Whether the request is a dry run.
    pub dry_run: bool,
    /// The current object. `None` for a create.
    pub old: Option<&'a Value>,
    /// The options of the request, for example a `CreateOptions`.
    pub options: &'a Value,
    /// The time.
    pub now: Timestamp,
}

/// A future of an admission step.
pub type Step<'a, T> = Pin<Box<dyn Future<Output = Result<T, Failure>> + Send + 'a>>;

/// Returns the 403 status of a rejected request.
pub(crate) fn forbidden(attributes: Attributes<'_>, object: Option<&Value>, why: &str) -> Status {
    let own = |object: &Value| match object.name() {
        "" => Some(object.meta_str("generateName").to_owned()).filter(|prefix| !prefix.is_empty()),
        name => Some(name.to_owned()),
    };
    let name = match attributes.name {
        "" => object.and_then(own).unwrap_or_else(|| "Unknown".to_owned()),
        name => name.to_owned(),
    };
    Status::forbidden(attributes.resource.qualified(), &name, why)
}

/// Rejects a new object in a namespace that is missing or terminating.
pub(crate) async fn check_namespace(
    context: &Context,
    resource: &Resource,
    namespace: &str,
    name: &str,
) -> Outcome<()> {
    // Access reviews are allowed in any namespace.
    if !resource.namespaced || resource.group == "authorization.k8s.io" {
        return Ok(());
    }
    let plugins = context.plugins;
    let Some(entry) = context.registry.get_cached(&format!("{NAMESPACES}{namespace}")).await? else {
        let is_required = requires_namespace(plugins) && !plugins.has(Plugin::NamespaceAutoProvision);
        return if is_required { Err(namespace_not_found(namespace)) } else { Ok(()) };
    };
    if !plugins.has(Plugin::NamespaceLifecycle) {
        return Ok(());
    }
    let stored = registry::stored(&entry)?;
    let meta = stored.metadata_of(&["deletionTimestamp"]);
    if meta.get("deletionTimestamp").is_none_or(Value::is_null) {
        return Ok(());
    }
    let why = format!("unable to create new content in namespace {namespace} because it is being terminated");
    let cause = format!("namespace {namespace} is being terminated");
    let status = Status::forbidden(resource.qualified(), name, &why);
    Err(status.with_cause("NamespaceTerminating", "metadata.namespace", cause).into())
}

/// Rejects an update in a missing namespace. Objects outlive a namespace that was finalized by force.
pub(crate) async fn check_presence(context: &Context, resource: &Resource, namespace: &str) -> Outcome<()> {
    let is_required = match Behavior::UpdatesWithoutNamespace.is_active() {
        true => context.plugins.has(Plugin::NamespaceExists),
        false => requires_namespace(context.plugins),
    };
    if !resource.namespaced || !is_required {
        return Ok(());
    }
    let key = format!("{NAMESPACES}{namespace}");
    if context.registry.get_cached(&key).await?.is_none() {
        return Err(namespace_not_found(namespace));
    }
    Ok(())
}

/// Returns whether a resource is one of the reviews that clients need for access, which are never stored.
fn is_review(resource: &Resource) -> bool {
    matches!(
        (resource.group.as_str(), resource.plural.as_str()),
        ("authentication.k8s.io", "selfsubjectreviews" | "tokenreviews")
            | (
                "authorization.k8s.io",
                "localsubjectaccessreviews"
                    | "selfsubjectaccessreviews"
                    | "selfsubjectrulesreviews"
                    | "subjectaccessreviews"
            )
    )
}

fn requires_namespace(plugins: Plugins) -> bool {
    plugins.has(Plugin::NamespaceLifecycle) || plugins.has(Plugin::NamespaceExists)
}

fn namespace_not_found(name: &str) -> Failure {
    Status::not_found(object::status::Qualified { group: "", name: "namespaces" }, name).into()
}

/// The key prefix of Namespaces.
pub(crate) const NAMESPACES: &str = "/registry/namespaces/";
/// The key prefixes of policies, their bindings and webhook configurations.
pub(crate) const CONFIGURATION: [&str; 6] = [
    "/registry/mutatingadmissionpolicies/",
    "/registry/mutatingadmissionpolicybindings/",
    "/registry/mutatingwebhookconfigurations/",
    "/registry/validatingadmissionpolicies/",
    "/registry/validatingadmissionpolicybindings/",
    "/registry/validatingwebhookconfigurations/",
];

impl<'a> Attributes<'a> {
    /// With the name of the object.
    pub(crate) fn with_name(mut self, name: &'a str) -> Self {
        self.name = name;
        self
    }

    /// With the object as it is.
    pub(crate) fn with_old(mut self, old: &'a Value) -> Self {
        self.old = Some(old);
        self
    }
}
