//! The served resources: built-in kinds and those of CustomResourceDefinitions.
//!
//! A [`Catalogue`] is immutable. The registry replaces it when a CRD changes, and a request keeps the one that it
//! started with.

pub use crate::registry::definition::Definition;

use super::discovery_cache::Pages;
use super::strategy::Strategy;
use crate::api::api_version;
use crate::api::metrics::ResourceLabels;
use crate::api::request::RequestInfo;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// All that is served at one moment.
#[derive(Clone, Debug, Default)]
pub struct Catalogue {
    generation: u64,
    groups: BTreeMap<Arc<str>, Arc<Group>>,
    pages: Pages,
}

/// A group.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// The name; empty for the core group.
    pub name: String,
    /// Whether the group comes from CRDs.
    pub custom: bool,
    /// The versions; the preferred one first.
    pub versions: Vec<Version>,
}

/// A version of a group.
#[derive(Clone, Debug, Default)]
pub struct Version {
    /// The name.
    pub name: String,
    /// The resources, in discovery order.
    pub resources: Vec<Arc<Resource>>,
    /// The places of the resources in the order of their plurals.
    by_plural: Vec<u32>,
}

/// A resource in one version.
pub struct Resource {
    /// A unique number. The resources of a changed CRD get new ones.
    pub serial: u64,
    /// The group; empty for the core group.
    pub group: String,
    /// The version.
    pub version: String,
    /// The name in paths.
    pub plural: String,
    /// The singular name.
    pub singular: String,
    /// The kind of its objects.
    pub kind: String,
    /// The kind of its lists; empty for resources that are not listed.
    pub list_kind: String,
    /// Whether its objects live in namespaces.
    pub namespaced: bool,
    /// Short names for the command line.
    pub short_names: Vec<String>,
    /// Categories for the command line.
    pub categories: Vec<String>,
    /// The supported verbs, in discovery order.
    pub verbs: &'static [&'static str],
    /// The subresources, in discovery order.
    pub subresources: Vec<Subresource>,
    /// The deprecation warning for this version, or an empty string.
    pub deprecation: String,
    /// Where and in which version objects are stored.
    pub storage: Arc<Storage>,
    /// The rules of the kind.
    pub strategy: Arc<dyn Strategy>,
    /// The CRD. `None` for a built-in kind.
    pub definition: Option<Arc<Definition>>,
}

/// The storage location and version of a resource.
#[derive(Debug)]
pub struct Storage {
    /// The key prefix, such as `/registry/GROUP/PLURAL/`.
    pub prefix: String,
    /// The version that is written.
    pub version: String,
    /// Its group, which for events is not the resource's.
    pub group: String,
}

/// A subresource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subresource {
    /// The name, for example `status`.
    pub name: String,
    /// The group of the request and response bodies.
    pub group: String,
    /// Its version.
    pub version: String,
    /// The kind of the request and response bodies.
    pub kind: String,
    /// The supported verbs.
    pub verbs: &'static [&'static str],
}

impl fmt::Debug for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Resource({}/{} {})", self.group, self.version, self.plural)
    }
}

impl Resource {
    /// `GROUP/VERSION`, or the version alone in the core group.
    pub fn api_version(&self) -> String {
        api_version(&self.group, &self.version)
    }

    /// The resource for messages.
    pub fn qualified(&self) -> object::status::Qualified<'_> {
        object::status::Qualified { group: &self.group, name: &self.plural }
    }

    /// The kind for messages.
    pub fn qualified_kind(&self) -> object::status::Qualified<'_> {
        object::status::Qualified { group: &self.storage.group, name: &self.kind }
    }

    /// Returns whether the resource comes from a CRD.
    pub fn is_custom(&self) -> bool {
        self.definition.is_some()
    }

    /// Returns the resource's label values for metrics.
    pub(crate) fn labels(&self) -> ResourceLabels<'_> {
        ResourceLabels { group: &self.group, version: &self.version, plural: &self.plural, kind: &self.kind }
    }

    /// The subresource of a name.
    pub fn subresource(&self, name: &str) -> Option<&Subresource> {
        self.subresources.iter().find(|s| s.name == name)
    }
}

impl Version {
    /// A version with these resources.
    pub fn new(name: impl Into<String>, resources: Vec<Arc<Resource>>) -> Self {
        let plural = |place: &u32| resources.get(*place as usize).map(|r| &*r.plural);
        let mut by_plural: Vec<u32> = (0..).take(resources.len()).collect();
        by_plural.sort_by(|a, b| plural(a).cmp(&plural(b)));
        Version { name: name.into(), resources, by_plural }
    }

    /// The resource of a plural.
    pub fn resource(&self, plural: &str) -> Option<&Arc<Resource>> {
        let resource = |place: &u32| self.resources.get(*place as usize);
        let found = self.by_plural.binary_search_by(|place| resource(place).map(|r| &*r.plural).cmp(&Some(plural)));
        found.ok().and_then(|i| self.by_plural.get(i)).and_then(resource)
    }
}

impl Group {
    /// The version of a name.
    pub fn version(&self, name: &str) -> Option<&Version> {
        self.versions.iter().find(|v| v.name == name)
    }
}

impl Catalogue {
    /// A catalogue of these groups.
    pub fn new(groups: impl IntoIterator<Item = Group>) -> Self {
        let groups = groups.into_iter().map(|g| (Arc::from(&*g.name), Arc::new(g))).collect();
        Catalogue { groups, ..Catalogue::default() }
    }

    /// A number that grows with each change.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns the cached discovery documents of this catalogue.
    pub(crate) fn pages(&self) -> &Pages {
        &self.pages
    }

    /// The groups in order of their names.
    pub fn groups(&self) -> impl Iterator<Item = &Arc<Group>> {
        self.groups.values()
    }

    /// The group of a name.
    pub fn group(&self, name: &str) -> Option<&Arc<Group>> {
        self.groups.get(name)
    }

    /// The resource at `/apis/GROUP/VERSION/PLURAL`.
    pub fn resource(&self, group: &str, version: &str, plural: &str) -> Option<&Arc<Resource>> {
        self.groups.get(group)?.version(version)?.resource(plural)
    }

    /// Returns whether the resource and the subresource of a request are served.
    pub(crate) fn serves(&self, info: &RequestInfo) -> bool {
        let resource = self.resource(&info.group, &info.version, &info.resource);
        resource.is_some_and(|r| info.subresource.is_empty() || r.subresource(&info.subresource).is_some())
    }

    /// All resources in all versions.
    pub fn resources(&self) -> impl Iterator<Item = &Arc<Resource>> {
        self.groups.values().flat_map(|g| &g.versions).flat_map(|v| &v.resources)
    }

    /// The resource of a kind.
    pub fn kind(&self, group: &str, version: &str, kind: &str) -> Option<&Arc<Resource>> {
        self.groups.get(group)?.version(version)?.resources.iter().find(|r| r.kind == kind)
    }

    /// Returns a copy with `group` replaced, or removed if it has no versions.
    pub fn with_group(&self, group: Group) -> Self {
        let mut groups = self.groups.clone();
        if group.versions.is_empty() {
            groups.remove(&*group.name);
        } else {
            groups.insert(Arc::from(&*group.name), Arc::new(group));
        }
        Catalogue { generation: self.generation + 1, groups, pages: Pages::default() }
    }
}

/// Returns a sort key in the order that clients prefer: `v2`, `v1`, `v1beta1`, `v1alpha1`, then all others by name.
pub fn version_order(version: &str) -> impl Ord + use<> {
    let stable = parse_version(version);
    match stable {
        Some((major, stage, minor)) => (0u8, std::cmp::Reverse((stage, major, minor)), String::new()),
        None => (1, std::cmp::Reverse((0, 0, 0)), version.to_owned()),
    }
}

/// The major number, the stage (2 stable, 1 beta, 0 alpha) and the number within the stage.
fn parse_version(version: &str) -> Option<(u64, u8, u64)> {
    let rest = version.strip_prefix('v')?;
    let end = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
    let (major, stage) = rest.split_at(end);
    if major.is_empty() || major.starts_with('0') {
        return None;
    }
    let major = major.parse().ok()?;
    if stage.is_empty() {
        return Some((major, 2, 0));
    }
    let (kind, number) = match stage.strip_prefix("beta") {
        Some(number) => (1, number),
        None => (0, stage.strip_prefix("alpha")?),
    };
    if number.starts_with('0') {
        return None;
    }
    Some((major, kind, number.parse().ok()?))
}

/// Returns a new value for [`Resource::serial`].
pub(crate) fn serial() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_in_order_of_their_stability() {
        let mut versions =
            vec!["foo10", "v1", "v10", "v3beta1", "v11alpha2", "foo1", "v2", "v12alpha1", "v10beta3", "v11beta2"];
        versions.sort_by_key(|v| version_order(v));
        assert_eq!(
            versions,
            ["v10", "v2", "v1", "v11beta2", "v10beta3", "v3beta1", "v12alpha1", "v11alpha2", "foo1", "foo10"]
        );
    }
}
