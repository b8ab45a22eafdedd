//! The groups and versions of this server and of extension API servers, in order of priority.

use crate::registry::catalogue::{Catalogue, Version, version_order};
use crate::rest::apiservice::Backend;
use crate::rest::priorities;
use kinds::read::Read;
use std::cmp::Reverse;
use std::sync::Arc;

/// A group as discovery lists it.
pub(super) struct Listed<'a> {
    pub name: &'a str,
    /// The preferred version comes first.
    pub versions: Vec<Source<'a>>,
}

/// Where a version is served.
pub(super) enum Source<'a> {
    Local(&'a Version),
    Remote(&'a Backend),
}

impl Source<'_> {
    pub fn name(&self) -> &str {
        match self {
            Source::Local(version) => &version.name,
            Source::Remote(backend) => &backend.version,
        }
    }

    fn priorities(&self, group: &str) -> (i64, i64) {
        match self {
            Source::Local(version) => priorities(group, &version.name),
            Source::Remote(backend) => (backend.spec.int("groupPriorityMinimum"), backend.spec.int("versionPriority")),
        }
    }
}

/// Returns all groups except the core group.
pub(super) fn groups<'a>(catalogue: &'a Catalogue, backends: &'a [Arc<Backend>]) -> Vec<Listed<'a>> {
    let mut groups: Vec<Listed<'a>> = crate::endpoints::discovery::in_order(catalogue)
        .map(|group| Listed { name: &group.name, versions: group.versions.iter().map(Source::Local).collect() })
        .collect();
    for backend in backends {
        let name = backend.group.as_str();
        let existing = groups.iter().position(|group| group.name == name);
        let mut versions = existing.map(|index| groups.remove(index).versions).unwrap_or_default();
        versions.retain(|version| version.name() != backend.version);
        versions.push(Source::Remote(backend));
        versions.sort_by_key(|version| (Reverse(version.priorities(name).1), version_order(version.name())));
        let group = Listed { name, versions };
        let position = groups.iter().position(|other| rank(other) > rank(&group));
        groups.insert(position.unwrap_or(groups.len()), group);
    }
    groups
}

fn rank<'a>(group: &Listed<'a>) -> (Reverse<Option<i64>>, &'a str) {
    (Reverse(group.versions.iter().map(|version| version.priorities(group.name).0).max()), group.name)
}
