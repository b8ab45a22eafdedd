//! Resolves the resource names that users type.

use super::Failure;
use client::Client;
use object::Value;

/// A client with its default namespace.
pub struct Cluster {
    pub(super) client: Client,
    pub(super) namespace: String,
}

/// A resource from discovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The group; empty for the core group.
    pub group: String,
    /// The version.
    pub version: String,
    /// The plural.
    pub plural: String,
    /// The kind.
    pub kind: String,
    /// Whether objects live in namespaces.
    pub namespaced: bool,
}

impl Found {
    /// Returns `VERSION` or `GROUP/VERSION`.
    pub fn api_version(&self) -> String {
        if self.group.is_empty() { self.version.clone() } else { format!("{}/{}", self.group, self.version) }
    }

    /// `/api/v1` or `/apis/GROUP/VERSION`.
    pub fn root(&self) -> String {
        match self.group.as_str() {
            "" => format!("/api/{}", self.version),
            group => format!("/apis/{group}/{}", self.version),
        }
    }
}

impl Cluster {
    /// Returns the client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns the default namespace.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the JSON document at a path.
    pub async fn get(&self, path: &str) -> Result<Value, Failure> {
        Ok(self.client.get_path(path).await?)
    }

    /// Finds a resource by plural, singular, short name or kind, with or without `.GROUP` after it.
    pub async fn find(&self, name: &str) -> Result<Found, Failure> {
        let (name, wanted) = name.split_once('.').map_or((name, None), |(n, g)| (n, Some(g)));
        let lower = name.to_lowercase();
        let mut roots = vec![("".to_owned(), "v1".to_owned())];
        let groups = self.get("/apis").await?;
        for group in groups.get("groups").and_then(Value::as_array).unwrap_or_default() {
            let name = group.str_at(&["name"]).unwrap_or_default();
            let version = group.str_at(&["preferredVersion", "version"]).unwrap_or_default();
            roots.push((name.to_owned(), version.to_owned()));
        }
        let mut unavailable = String::new();
        for (group, version) in roots.into_iter().filter(|(g, _)| wanted.is_none_or(|w| w == g)) {
            let mut found = Found { group, version, plural: String::new(), kind: String::new(), namespaced: false };
            let list = self.get(&found.root()).await.unwrap_or_else(|error| {
                unavailable += &format!("; discovery of {} failed: {error}", found.root());
                Value::Null
            });
            for resource in list.get("resources").and_then(Value::as_array).unwrap_or_default() {
                let text = |key: &str| resource.str_at(&[key]).unwrap_or_default();
                let shorts = resource.get("shortNames").and_then(Value::as_array).unwrap_or_default();
                let named = text("name") == lower
                    || text("singularName") == lower && !lower.is_empty()
                    || text("kind").to_lowercase() == lower
                    || shorts.iter().any(|s| s.as_str() == Some(&lower));
                if named && !text("name").contains('/') {
                    found.plural = text("name").to_owned();
                    found.kind = text("kind").to_owned();
                    found.namespaced = resource.get("namespaced").and_then(Value::as_bool).unwrap_or(false);
                    return Ok(found);
                }
            }
        }
        Err(format!("the server doesn't have a resource type {}{unavailable}", object::go::quote(name)).into())
    }
}
