//! The permissions that a client's requests needed.

use crate::analysis::client::Clients;
use crate::analysis::{Client, ClientFilter, Coverage, Entries, Error, Visitor, visit};
use crate::record::{Permission, Request};
use crate::remarks::Remarks;
use std::collections::{BTreeMap, BTreeSet};

/// The attributes of a request that RBAC evaluates.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Access {
    /// The API group.
    pub group: String,
    /// The plural name of the resource; empty for a non-resource request.
    pub resource: String,
    /// The subresource.
    pub subresource: String,
    /// The path of a non-resource request.
    pub path: String,
    /// The verb.
    pub verb: String,
    /// The namespace; empty at the cluster scope.
    pub namespace: String,
    /// The object's name.
    pub name: String,
}

impl Access {
    fn of_request(request: &Request) -> Access {
        Access {
            group: request.group.clone(),
            resource: request.resource.clone(),
            subresource: request.subresource.clone(),
            path: request.path.clone(),
            verb: request.verb.clone(),
            namespace: request.namespace.clone(),
            name: request.name.clone(),
        }
    }

    fn of_permission(permission: &Permission) -> Access {
        let Permission { verb, group, resource, subresource, namespace, name, .. } = permission.clone();
        Access { group, resource, subresource, path: String::new(), verb, namespace, name }
    }

    /// Returns the resource as a rule specifies it: `RESOURCE[/SUBRESOURCE]`.
    pub(super) fn rule_resource(&self) -> String {
        if self.subresource.is_empty() {
            self.resource.clone()
        } else {
            format!("{}/{}", self.resource, self.subresource)
        }
    }
}

/// The permissions that the selected clients used.
#[derive(Debug, Default)]
pub struct Usage {
    /// The extent of the trace.
    pub coverage: Coverage,
    /// The selected clients.
    pub clients: BTreeSet<Client>,
    /// The permissions that the requests needed, with the number of requests.
    pub(super) required: BTreeMap<Access, u64>,
    /// The permissions that only some clusters require for the same requests.
    pub(super) optional: BTreeSet<Access>,
    /// The outside clients that the filter neither includes nor excludes.
    unselected: BTreeMap<Client, LeftOut>,
}

/// The requests of a client that was not selected.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct LeftOut {
    /// The number of requests.
    pub requests: u64,
    /// The number of those that failed with 403.
    pub forbidden: u64,
}

impl Usage {
    /// Returns the other user agents of the selected users. Roles apply to a user, regardless of its agent.
    #[doc(hidden)]
    pub fn left_out(&self) -> impl Iterator<Item = (&Client, &LeftOut)> {
        self.unselected.iter().filter(|(other, _)| self.clients.iter().any(|client| client.user == other.user))
    }

    /// Returns whether the clients wrote roles or bindings, which also requires the permissions that those grant.
    pub fn grants_permissions(&self) -> bool {
        let is_write = |access: &Access| matches!(access.verb.as_str(), "create" | "update" | "patch");
        self.required.keys().any(|access| access.group == "rbac.authorization.k8s.io" && is_write(access))
    }
}

/// Collects the permissions that the selected clients used. Without a selection, the trace must have one client.
///
/// With `owner_references`, the permissions of the OwnerReferencesPermissionEnforcement plugin are required.
pub fn usage(entries: impl Entries, filter: &ClientFilter, owner_references: bool) -> Result<Usage, Error> {
    let is_explicit = !filter.include.is_empty();
    let mut collector =
        Collector { clients: Clients::new(filter), is_explicit, owner_references, usage: Usage::default() };
    collector.usage.coverage = visit(entries, &mut collector)?;
    collector.clients.check_filter()?;
    match collector.usage.clients.len() {
        1 => Ok(collector.usage),
        2.. if is_explicit => Ok(collector.usage),
        _ => Err(Error::AmbiguousClient(collector.clients.external())),
    }
}

struct Collector<'a> {
    clients: Clients<'a>,
    is_explicit: bool,
    owner_references: bool,
    usage: Usage,
}

impl Visitor for Collector<'_> {
    fn request(&mut self, request: &Request, _: &Remarks) {
        let client = self.clients.intern(request);
        // envtest polls the health endpoints without credentials.
        let is_incidental = request.builtin || matches!(request.user.as_str(), "" | "system:anonymous");
        if !self.clients.selects(&[client]) || is_incidental && !self.is_explicit {
            if !is_incidental && !self.clients.excludes(client) {
                let other = self.clients.describe(self.clients.identity(client));
                let left_out = self.usage.unselected.entry(other).or_default();
                left_out.requests += 1;
                left_out.forbidden += u64::from(request.code == 403);
            }
            return;
        }
        let usage = &mut self.usage;
        usage.clients.insert(self.clients.describe(self.clients.identity(client)));
        let access = Access::of_request(request);
        if access.verb == "watch" {
            // An informer lists first, unless the server can stream the list.
            usage.optional.insert(Access { verb: "list".to_owned(), ..access.clone() });
        }
        *usage.required.entry(access).or_default() += 1;
        for permission in &request.also_needs {
            if permission.owner_references && !self.owner_references {
                usage.optional.insert(Access::of_permission(permission));
            } else {
                *usage.required.entry(Access::of_permission(permission)).or_default() += 1;
            }
        }
    }
}
