//! The authorizer interface and its basic implementations.

pub(super) mod webhook;

pub use webhook::{ReviewClient, WebhookAuthorizer, WebhookOptions};

use super::rbac::{Granted, Rule};
use super::{MASTERS, UserInfo};
use object::go;
use object::selector::FieldTerm;
use std::borrow::Cow;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

/// The attributes of a request, as an authorizer sees them.
#[derive(Clone, Copy, Debug)]
pub struct Attributes<'a> {
    /// The user.
    pub user: &'a UserInfo,
    /// The verb, such as `get`, or the lower-case HTTP method of a non-resource request.
    pub verb: &'a str,
    /// The resource's group.
    pub group: &'a str,
    /// The resource's version.
    pub version: &'a str,
    /// The plural name of the resource. Empty for a non-resource request.
    pub resource: &'a str,
    /// The subresource.
    pub subresource: &'a str,
    /// The object's name.
    pub name: &'a str,
    /// The namespace.
    pub namespace: &'a str,
    /// The path of a non-resource request.
    pub path: &'a str,
}

impl Attributes<'_> {
    /// Returns whether this is a non-resource request.
    pub fn is_page(&self) -> bool {
        self.resource.is_empty() && self.version.is_empty()
    }
}

/// Returns upstream's message for a denied request. `reason` is the authorizer's, and may be empty.
pub fn denial(attributes: &Attributes<'_>, reason: &str) -> String {
    let user = go::quote(&attributes.user.name);
    let verb = attributes.verb;
    let mut why = if attributes.is_page() {
        format!("User {user} cannot {verb} path {}", go::quote(attributes.path))
    } else {
        let mut resource = attributes.resource.to_owned();
        if !attributes.subresource.is_empty() {
            resource = format!("{resource}/{}", attributes.subresource);
        }
        let place = match attributes.namespace {
            "" => "at the cluster scope".to_owned(),
            namespace => format!("in the namespace {}", go::quote(namespace)),
        };
        let (resource, group) = (go::quote(&resource), go::quote(attributes.group));
        format!("User {user} cannot {verb} resource {resource} in API group {group} {place}")
    };
    if !reason.is_empty() {
        why = format!("{why}: {reason}");
    }
    why
}

/// The reason for allowing a request. It is formatted only on demand.
#[derive(Clone, Debug)]
pub enum Reason {
    /// A text, which may be empty.
    Text(Cow<'static, str>),
    /// A role grants the permission.
    Granted(Granted),
}

impl Reason {
    /// No reason.
    pub const NONE: Reason = Reason::Text(Cow::Borrowed(""));
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Text(text) => f.write_str(text),
            Reason::Granted(granted) => granted.fmt(f),
        }
    }
}

/// The decision of an authorizer.
#[derive(Clone, Debug)]
pub enum Decision {
    /// Yes, and why.
    Allow(Reason),
    /// The request is not allowed. The reason may be empty.
    Deny(String),
}

/// A decision with the details that a chain of authorizers needs.
#[derive(Clone, Debug)]
pub struct Evaluation {
    /// The decision.
    pub decision: Decision,
    /// Whether the request is explicitly denied, so that later authorizers are not consulted.
    pub denied: bool,
    /// Why an authorizer failed to decide.
    pub error: Option<String>,
}

impl From<Decision> for Evaluation {
    fn from(decision: Decision) -> Self {
        Evaluation { decision, denied: false, error: None }
    }
}

/// The rules of a user, as far as an authorizer can list them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resolved {
    /// The rules.
    pub rules: Vec<Rule>,
    /// Resolution errors, such as a binding to a missing role.
    pub errors: Vec<String>,
    /// Whether the user may have permissions beyond these rules.
    pub incomplete: bool,
}

/// The future that an authorizer returns.
pub type Answer<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Decides whether a user may make a request.
pub trait Authorizer: Send + Sync + 'static {
    /// Whether the request is allowed.
    fn authorize<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Decision>;

    /// Like [`Authorizer::authorize`], but distinguishes an explicit denial and a failure from having no opinion.
    fn evaluate<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Evaluation> {
        Box::pin(async move { self.authorize(attributes).await.into() })
    }

    /// Like [`Authorizer::evaluate`], for a request whose field selector has the terms `fields`.
    #[doc(hidden)]
    fn evaluate_selection<'a>(&'a self, attributes: Attributes<'a>, fields: &'a [FieldTerm]) -> Answer<'a, Evaluation> {
        let _ = fields;
        self.evaluate(attributes)
    }

    /// The rules of a user in a namespace, and in the cluster.
    fn rules<'a>(&'a self, user: &'a UserInfo, namespace: &'a str) -> Answer<'a, Resolved> {
        let _ = (user, namespace);
        Box::pin(std::future::ready(Resolved { incomplete: true, ..Resolved::default() }))
    }

    /// The rules of a role that a binding in a namespace (empty for a binding of the cluster) would refer to.
    fn role<'a>(&'a self, namespace: &'a str, cluster_role: bool, name: &'a str) -> Answer<'a, Option<Vec<Rule>>> {
        let _ = (namespace, cluster_role, name);
        Box::pin(std::future::ready(None))
    }
}

/// Allows everything.
#[derive(Clone, Copy, Debug, Default)]
pub struct AlwaysAllow;

impl Authorizer for AlwaysAllow {
    fn authorize<'a>(&'a self, _: Attributes<'a>) -> Answer<'a, Decision> {
        Box::pin(std::future::ready(Decision::Allow(Reason::NONE)))
    }

    fn rules<'a>(&'a self, _: &'a UserInfo, _: &'a str) -> Answer<'a, Resolved> {
        Box::pin(std::future::ready(Resolved { rules: Rule::all(), ..Resolved::default() }))
    }
}

/// Allows nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct AlwaysDeny;

impl Authorizer for AlwaysDeny {
    fn authorize<'a>(&'a self, _: Attributes<'a>) -> Answer<'a, Decision> {
        Box::pin(std::future::ready(Decision::Deny("Everything is forbidden.".to_owned())))
    }

    fn rules<'a>(&'a self, _: &'a UserInfo, _: &'a str) -> Answer<'a, Resolved> {
        Box::pin(std::future::ready(Resolved::default()))
    }
}

/// Authorizers that are consulted in order until one allows or explicitly denies. `system:masters` is always allowed.
pub struct Union(Vec<Arc<dyn Authorizer>>);

impl Union {
    /// Consults the authorizers in this order.
    pub fn new(authorizers: Vec<Arc<dyn Authorizer>>) -> Self {
        Union(authorizers)
    }
}

impl fmt::Debug for Union {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Union({})", self.0.len())
    }
}

impl Authorizer for Union {
    fn authorize<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Decision> {
        Box::pin(async move { self.evaluate(attributes).await.decision })
    }

    fn evaluate<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Evaluation> {
        self.evaluate_selection(attributes, &[])
    }

    fn evaluate_selection<'a>(&'a self, attributes: Attributes<'a>, fields: &'a [FieldTerm]) -> Answer<'a, Evaluation> {
        Box::pin(async move {
            if attributes.user.in_group(MASTERS) {
                return Decision::Allow(Reason::NONE).into();
            }
            let (mut reasons, mut error) = (Vec::new(), None);
            for authorizer in &self.0 {
                match authorizer.evaluate_selection(attributes, fields).await {
                    Evaluation { decision: Decision::Deny(reason), denied: false, error: failure } => {
                        reasons.extend(Some(reason).filter(|reason| !reason.is_empty()));
                        error = error.or(failure);
                    }
                    decided => return decided,
                }
            }
            Evaluation { decision: Decision::Deny(reasons.join("\n")), denied: false, error }
        })
    }

    fn rules<'a>(&'a self, user: &'a UserInfo, namespace: &'a str) -> Answer<'a, Resolved> {
        Box::pin(async move {
            let mut all = Resolved::default();
            for authorizer in &self.0 {
                let found = authorizer.rules(user, namespace).await;
                all.rules.extend(found.rules);
                all.errors.extend(found.errors);
                all.incomplete |= found.incomplete;
            }
            all
        })
    }

    fn role<'a>(&'a self, namespace: &'a str, cluster_role: bool, name: &'a str) -> Answer<'a, Option<Vec<Rule>>> {
        Box::pin(async move {
            for authorizer in &self.0 {
                if let Some(rules) = authorizer.role(namespace, cluster_role, name).await {
                    return Some(rules);
                }
            }
            None
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a request is allowed; why not otherwise.
    fn ask(authorizer: &dyn Authorizer, user: &UserInfo) -> Result<(), String> {
        let attributes = Attributes {
            user,
            verb: "get",
            group: "",
            version: "v1",
            resource: "pods",
            subresource: "",
            name: "p",
            namespace: "a",
            path: "",
        };
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        match runtime.block_on(authorizer.authorize(attributes)) {
            Decision::Allow(_) => Ok(()),
            Decision::Deny(why) => Err(why),
        }
    }

    #[test]
    fn masters_are_allowed_in_every_mode() {
        let deny = Union::new(vec![Arc::new(AlwaysDeny)]);
        let master = UserInfo { groups: vec![MASTERS.to_owned()], ..UserInfo::default() };
        assert_eq!(ask(&deny, &master), Ok(()));
        assert_eq!(ask(&deny, &UserInfo::default()), Err("Everything is forbidden.".to_owned()));
    }

    #[test]
    fn the_first_that_allows_decides() {
        let both = Union::new(vec![Arc::new(AlwaysDeny), Arc::new(AlwaysAllow)]);
        assert_eq!(ask(&both, &UserInfo::default()), Ok(()));
    }
}
