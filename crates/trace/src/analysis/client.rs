//! The identity of a request's client, and the selection of clients.

use super::{Error, Pattern};
use crate::record::Request;
use serde::Serialize;
use std::collections::{BTreeSet, HashMap};
use std::fmt;

/// The author of requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Client {
    /// The user agent, up to the first slash.
    pub agent: String,
    /// The user.
    pub user: String,
    /// The field manager, if it is relevant and differs from the agent.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub field_manager: String,
}

impl Client {
    /// Returns the client of a request, with its field manager.
    pub(super) fn of(request: &Request) -> Client {
        let agent = product(&request.agent);
        let field_manager = if request.manager == agent { "" } else { &request.manager };
        Client { agent: agent.to_owned(), user: request.user.clone(), field_manager: field_manager.to_owned() }
    }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let agent = if self.agent.is_empty() { "<no agent>" } else { &self.agent };
        write!(f, "{agent} (user {}", if self.user.is_empty() { "<none>" } else { &self.user })?;
        if !self.field_manager.is_empty() {
            write!(f, ", field manager {}", self.field_manager)?;
        }
        f.write_str(")")
    }
}

pub(super) fn list(clients: &[Client]) -> String {
    match clients {
        [] => "no clients other than the server's own".to_owned(),
        _ => clients.iter().map(Client::to_string).collect::<Vec<_>>().join(", "),
    }
}

fn product(agent: &str) -> &str {
    agent.split_once('/').map_or(agent, |(product, _)| product)
}

/// A selection of clients. A pattern matches a user, a whole user agent, or a user agent up to its first slash.
#[derive(Clone, Debug, Default)]
pub struct ClientFilter {
    /// The clients to select; all if empty.
    pub include: Vec<Pattern>,
    /// The clients to leave out.
    pub exclude: Vec<Pattern>,
}

/// An index into [`Clients`]: a user, a user agent and a field manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct ClientId(usize);

/// A user and a program, regardless of the field manager. A test and its controller often share one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Identity(usize);

struct Known {
    client: Client,
    identity: Identity,
    is_builtin: bool,
    is_included: bool,
    is_excluded: bool,
}

/// The clients of a trace, so that other state can refer to them by number.
pub(super) struct Clients<'a> {
    filter: &'a ClientFilter,
    unmatched: Vec<&'a Pattern>,
    known: Vec<Known>,
    ids: HashMap<String, ClientId>,
    identities: HashMap<(String, String), Identity>,
    key: String,
}

impl<'a> Clients<'a> {
    pub fn new(filter: &'a ClientFilter) -> Self {
        let unmatched = filter.include.iter().collect();
        Clients {
            filter,
            unmatched,
            known: vec![],
            ids: HashMap::new(),
            identities: HashMap::new(),
            key: String::new(),
        }
    }

    /// Returns the client of a request.
    pub fn intern(&mut self, request: &Request) -> ClientId {
        self.key.clear();
        self.key.extend([request.user.as_str(), "\n", &request.agent, "\n", &request.manager]);
        if let Some(id) = self.ids.get(&self.key) {
            return *id;
        }
        let (id, client) = (ClientId(self.known.len()), Client::of(request));
        let identity = *self.identities.entry((client.user.clone(), client.agent.clone())).or_insert(Identity(id.0));
        let matches =
            |pattern: &Pattern| [&client.user, &client.agent, &request.agent].iter().any(|s| pattern.matches(s));
        self.unmatched.retain(|pattern| !matches(pattern));
        let is_included = self.filter.include.is_empty() || self.filter.include.iter().any(matches);
        let is_excluded = self.filter.exclude.iter().any(matches);
        self.known.push(Known { client, identity, is_builtin: request.builtin, is_included, is_excluded });
        self.ids.insert(self.key.clone(), id);
        id
    }

    pub fn get(&self, id: ClientId) -> &Client {
        &self.known[id.0].client
    }

    pub fn identity(&self, id: ClientId) -> Identity {
        self.known[id.0].identity
    }

    /// Returns the user and the agent of an identity.
    pub fn describe(&self, identity: Identity) -> Client {
        Client { field_manager: String::new(), ..self.known[identity.0].client.clone() }
    }

    /// Returns whether the filter includes one of the clients and excludes none.
    pub fn selects(&self, ids: &[ClientId]) -> bool {
        let known = || ids.iter().map(|id| &self.known[id.0]);
        known().any(|client| client.is_included) && !known().any(|client| client.is_excluded)
    }

    /// Returns whether the filter leaves out a client explicitly.
    pub fn excludes(&self, id: ClientId) -> bool {
        self.known[id.0].is_excluded
    }

    /// Returns the clients that are not part of the server.
    pub fn external(&self) -> Vec<Client> {
        let external = self.known.iter().filter(|known| !known.is_builtin);
        external.map(|known| self.describe(known.identity)).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Fails if a pattern that includes clients has matched none.
    pub fn check_filter(&self) -> Result<(), Error> {
        match self.unmatched.first() {
            Some(pattern) => Err(Error::UnknownClient { pattern: pattern.to_string(), clients: self.external() }),
            None => Ok(()),
        }
    }
}
