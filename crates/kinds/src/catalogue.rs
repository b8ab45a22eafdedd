//! Finds the resources and kinds of the selected Kubernetes version.

use crate::groups::{ADDED, GROUPS, admissionregistration, authentication};
use crate::resource::{Resource, Version};
use std::borrow::Cow;
use std::sync::LazyLock;

/// The kind of `serviceaccounts/token`, which is no resource of its own.
pub static TOKEN_REQUEST: Resource = authentication::TOKEN_REQUEST;

/// A group that some versions lack, and the one that follows it in discovery, which sorts by priority and then by name.
const DEVICES: &str = "resource.k8s.io";
const AFTER_DEVICES: &str = "flowcontrol.apiserver.k8s.io";

/// The resources of each group. A version serves an added resource if the table of types has its definition.
static SERVED: LazyLock<Vec<Cow<'static, [Resource]>>> = LazyLock::new(|| {
    let mut groups: Vec<Cow<[Resource]>> = GROUPS.into_iter().map(Cow::Borrowed).collect();
    for added in ADDED.iter().filter(|added| added.stored_definition().is_some()) {
        let position = |name| groups.iter().position(|group| group.first().is_some_and(|first| first.group == name));
        if let Some(index) = position(added.group) {
            let group = groups[index].to_mut();
            group.insert(group.partition_point(|resource| resource.plural < added.plural), *added);
        } else {
            let next = (added.group == DEVICES).then(|| position(AFTER_DEVICES)).flatten();
            groups.insert(next.unwrap_or(groups.len()), Cow::Owned(vec![*added]));
        }
    }
    groups
});

/// Returns every built-in resource that the selected version serves by default. Groups are in the order of discovery,
/// the core group first, and the resources of a group are sorted by name.
pub fn resources() -> impl Iterator<Item = &'static Resource> {
    SERVED.iter().flat_map(|group| group.iter())
}

/// Returns the alpha and beta resources that a server of the selected version can enable. Each has one version, so a
/// plural can occur twice. Only [`find`] and [`find_kind`] include them.
pub fn optional() -> &'static [Resource] {
    static OPTIONAL: LazyLock<Vec<Resource>> = LazyLock::new(admissionregistration::optional);
    &OPTIONAL
}

/// Returns the groups in the order of discovery, the core group (`""`) first.
pub fn groups() -> impl Iterator<Item = &'static str> {
    SERVED.iter().filter_map(|group| Some(group.first()?.group))
}

/// Like [`groups`], but includes a group that has only alpha and beta resources.
pub fn all_groups() -> impl Iterator<Item = &'static str> {
    groups().filter(|group| *group != DEVICES).flat_map(|group| {
        let before = (group == AFTER_DEVICES).then_some(DEVICES);
        before.into_iter().chain([group])
    })
}

/// Returns the served versions of a group, the preferred one first. An unknown group has none.
pub fn group_versions(group: &str) -> Vec<&'static str> {
    let mut versions: Vec<&'static str> = Vec::new();
    for version in in_group(group).iter().flat_map(|r| r.versions) {
        if !versions.contains(&version.name) {
            versions.push(version.name);
        }
    }
    versions
}

/// Returns the resources of a group.
pub fn in_group(group: &str) -> &'static [Resource] {
    SERVED.iter().find(|g| g.first().is_some_and(|r| r.group == group)).map_or(&[], |g| &**g)
}

/// Returns the resources of a group, followed by its alpha and beta ones.
fn known(group: &str) -> impl Iterator<Item = &'static Resource> {
    let others = optional().iter().chain(crate::prerelease::resources());
    in_group(group).iter().chain(others.filter(move |r| r.group == group))
}

/// Returns the resource with this group and plural, and the requested version of it.
pub fn find(group: &str, version: &str, plural: &str) -> Option<(&'static Resource, &'static Version)> {
    known(group).filter(|r| r.plural == plural).find_map(|r| Some((r, r.version(version)?)))
}

/// Returns the resource of a kind, and the requested version of it.
pub fn find_kind(group: &str, version: &str, kind: &str) -> Option<(&'static Resource, &'static Version)> {
    known(group).filter(|r| r.kind == kind).find_map(|r| Some((r, r.version(version)?)))
}
