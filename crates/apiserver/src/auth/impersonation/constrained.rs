//! Constrained impersonation: one permission names the identity, and another the allowed actions.

use super::{GROUP, Impersonated, USER, account, allow, become_user, requested_identities, text};
use crate::api::response::Outcome;
use crate::auth::UserInfo;
use crate::auth::authorize::{Attributes, Authorizer, Decision};
use crate::auth::request::forbidden;
use http::HeaderMap;
use object::{Status, go, names};
use std::collections::BTreeMap;

const NODE_NAME: &str = "authentication.kubernetes.io/node-name";
/// From this many groups or extra values on, a permission for all of them is tried first.
const MANY: usize = 4;

/// A kind of identity, which has its own verbs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The Node on which the Pod of the sender runs.
    AssociatedNode,
    ArbitraryNode,
    ServiceAccount,
    /// Any other user, with groups, a UID and extras.
    UserInfo,
}

impl Mode {
    /// Returns the verb that permits an identity of this kind.
    pub fn verb(self) -> String {
        format!("impersonate:{}", self.name())
    }

    fn name(self) -> &'static str {
        match self {
            Mode::AssociatedNode => "associated-node",
            Mode::ArbitraryNode => "arbitrary-node",
            Mode::ServiceAccount => "serviceaccount",
            Mode::UserInfo => "user-info",
        }
    }

    /// Returns the modes that can permit a user, in the order in which they are tried.
    fn candidates(sender: &UserInfo, user: &str, has_only_name: bool) -> &'static [Mode] {
        let runs_on = |node: &str| {
            account(&sender.name).is_some() && sender.extra.get(NODE_NAME).is_some_and(|names| *names == [node])
        };
        match (node(user), account(user)) {
            (None, None) => &[Mode::UserInfo],
            _ if !has_only_name => &[],
            (Some(node), _) if runs_on(node) => &[Mode::AssociatedNode, Mode::ArbitraryNode],
            (Some(_), _) => &[Mode::ArbitraryNode],
            (None, Some(_)) => &[Mode::ServiceAccount],
        }
    }
}

/// Returns the user that the headers name, and the mode that permits it. The mode is `None` if the sender has the
/// unconstrained `impersonate` permission instead. `request` describes the request of the sender.
pub(crate) async fn user(
    authorizer: &dyn Authorizer,
    request: Attributes<'_>,
    headers: &HeaderMap,
) -> Outcome<(UserInfo, Option<Mode>)> {
    let identities = requested_identities(headers);
    let name = headers.get(USER).and_then(text).unwrap_or_default();
    if name.is_empty() {
        return Err(without_user(&identities).into());
    }
    let (mut first_denial, mut permitted) = (None, None);
    for mode in Mode::candidates(request.user, &name, identities.len() == 1) {
        match Check::new(authorizer, *mode, request.user).permit(request, &name, &identities).await {
            Ok(()) => permitted = Some(*mode),
            Err(denial) => first_denial = first_denial.or(Some(denial)),
        }
        if permitted.is_some() {
            break;
        }
    }
    if permitted.is_none() {
        for identity in &identities {
            allow(authorizer, request.user, identity).await.map_err(|denial| first_denial.take().unwrap_or(denial))?;
        }
    }
    let mut user = become_user(identities, headers.contains_key(GROUP));
    if matches!(permitted, Some(Mode::AssociatedNode | Mode::ArbitraryNode)) {
        user.groups.insert(0, "system:nodes".to_owned());
    }
    Ok((user, permitted))
}

/// Returns the Node's name in a node's user name.
fn node(user: &str) -> Option<&str> {
    user.strip_prefix("system:node:").filter(|name| names::dns1123_subdomain(name).is_empty())
}

fn of_kind<'i>(identities: &'i [Impersonated], kind: &str) -> Vec<&'i Impersonated> {
    identities.iter().filter(|identity| identity.kind == kind).collect()
}

/// Returns upstream's 400 status, which prints the headers as a Go value.
fn without_user(identities: &[Impersonated]) -> Status {
    let quoted = |kind: &str| Vec::from_iter(of_kind(identities, kind).iter().map(|found| go::quote(&found.name)));
    let enclosed =
        |items: Vec<String>| if items.is_empty() { "(nil)".to_owned() } else { format!("{{{}}}", items.join(", ")) };
    let mut extras: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for extra in of_kind(identities, "UserExtra") {
        extras.entry(&extra.key).or_default().push(go::quote(&extra.name));
    }
    let extras = extras.into_iter().map(|(key, values)| format!("{}:[]string{}", go::quote(key), enclosed(values)));
    Status::bad_request(format!(
        "requested &user.DefaultInfo{{Name:\"\", UID:{}, Groups:[]string{}, Extra:map[string][]string{}}} without impersonating a user name",
        quoted("UID").pop().unwrap_or_else(|| go::quote("")),
        enclosed(quoted("Group")),
        enclosed(extras.collect()),
    ))
}

/// The permission checks of one mode.
struct Check<'a> {
    authorizer: &'a dyn Authorizer,
    mode: Mode,
    verb: String,
    sender: UserInfo,
}

impl<'a> Check<'a> {
    fn new(authorizer: &'a dyn Authorizer, mode: Mode, sender: &UserInfo) -> Self {
        let mut sender = sender.clone();
        if mode == Mode::AssociatedNode {
            // The decision must hold for every Node, so the authorizer sees only the keys of the sender's extras.
            let keys = std::mem::take(&mut sender.extra).into_keys().collect();
            sender.extra.insert("authentication.kubernetes.io/associated-node-keys".to_owned(), keys);
        }
        Check { authorizer, mode, verb: mode.verb(), sender }
    }

    async fn permit(&self, request: Attributes<'_>, user: &str, identities: &[Impersonated]) -> Outcome<()> {
        let action = format!("impersonate-on:{}:{}", self.mode.name(), request.verb);
        self.authorize(Attributes { user: &self.sender, verb: &action, ..request }).await?;
        let identity = match self.mode {
            Mode::AssociatedNode => self.identity("nodes", "*"),
            Mode::ArbitraryNode => self.identity("nodes", node(user).unwrap_or_default()),
            Mode::ServiceAccount => {
                let (namespace, name) = account(user).unwrap_or_default();
                Attributes { namespace, ..self.identity("serviceaccounts", name) }
            }
            Mode::UserInfo => self.identity("users", user),
        };
        self.authorize(identity).await?;
        for uid in of_kind(identities, "UID") {
            self.authorize(self.identity("uids", &uid.name)).await?;
        }
        self.permit_groups(&of_kind(identities, "Group")).await?;
        self.permit_extras(&of_kind(identities, "UserExtra")).await
    }

    async fn permit_groups(&self, groups: &[&Impersonated]) -> Outcome<()> {
        for (name, shown) in [("", "empty string"), ("system:masters", "system:masters")] {
            if groups.iter().any(|group| group.name == name) {
                let why = format!("impersonating the {shown} group is not allowed");
                return Err(forbidden(&self.identity("groups", name), &why).into());
            }
        }
        self.permit_each(groups, self.identity("groups", "*")).await
    }

    async fn permit_extras(&self, extras: &[&Impersonated]) -> Outcome<()> {
        if let Some(why) = extras.iter().find_map(|extra| invalid_extra(&extra.key, &extra.name)) {
            return Err(forbidden(&self.identity("userextras", ""), &why).into());
        }
        self.permit_each(extras, Attributes { subresource: "*", ..self.identity("userextras", "*") }).await
    }

    async fn permit_each(&self, identities: &[&Impersonated], wildcard: Attributes<'_>) -> Outcome<()> {
        if identities.len() >= MANY && self.authorize(wildcard).await.is_ok() {
            return Ok(());
        }
        for identity in identities {
            self.authorize(Attributes { subresource: &identity.key, name: &identity.name, ..wildcard }).await?;
        }
        Ok(())
    }

    fn identity<'s>(&'s self, resource: &'s str, name: &'s str) -> Attributes<'s> {
        Attributes {
            user: &self.sender,
            verb: &self.verb,
            group: "authentication.k8s.io",
            version: "v1",
            resource,
            subresource: "",
            name,
            namespace: "",
            path: "",
        }
    }

    async fn authorize(&self, attributes: Attributes<'_>) -> Outcome<()> {
        match self.authorizer.authorize(attributes).await {
            Decision::Allow(_) => Ok(()),
            Decision::Deny(reason) => Err(forbidden(&attributes, &reason).into()),
        }
    }
}

/// Returns why no constrained permission can cover an extra.
fn invalid_extra(key: &str, value: &str) -> Option<String> {
    let is_path = |path: &str| {
        !path.is_empty()
            && path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&byte))
    };
    let is_prefixed =
        key.split_once('/').is_some_and(|(domain, path)| names::dns1123_subdomain(domain).is_empty() && is_path(path));
    if key.is_empty() {
        Some("impersonating the empty string key in extra is not allowed".to_owned())
    } else if !is_prefixed {
        Some(format!(
            "impersonating an invalid key in extra is not allowed: extra.key: Invalid value: {}: must be a domain-prefixed path (such as \"acme.io/foo\")",
            go::quote(key)
        ))
    } else if key != key.to_lowercase() {
        Some(format!("impersonating a non-lowercase key in extra is not allowed: {}", go::quote(key)))
    } else {
        value.is_empty().then(|| "impersonating the empty string value in extra is not allowed".to_owned())
    }
}
