//! Records trust in the writes of administrators and controllers in a namespace that is or was a tenant's.

use super::rejection::Rejection;
use super::{Context, confinement, is};
use crate::shared::Shared;
use crate::trust::content::{ALL_KEYS, Content, UNTRUSTED_KEYS, contents, holds_values, is_revision};
use crate::trust::record::{self, Basis, Entry};
use client::{Error, Resource};
use jiff::{SignedDuration, Timestamp};
use kinds::read::Read;
use object::{Map, Value};
use runtime::admission::{Request, wait_until};
use runtime::internal::confinement::{Author, UNCONFINE, is_confined};
use runtime::status::generation;
use std::collections::BTreeSet;
use std::time::Duration;

/// The most entries that a record retains for versions other than the stored and the new one.
const MOST_PENDING: usize = 64;
/// The longest list of keys in an annotation, in bytes. A longer one is replaced by [`ALL_KEYS`].
const LONGEST_MARK: usize = 4096;
/// The age up to which an entry is not renewed. Several webhooks report the same write.
const FRESH: SignedDuration = SignedDuration::from_secs(60);
/// How long [`await_record`] watches the cache before each live read. The sum is below the timeout of a webhook.
const PATIENCE: [Duration; 3] = [Duration::from_millis(200), Duration::from_millis(1800), Duration::from_secs(6)];

/// A write, as far as trust depends on it.
struct Write<'a> {
    /// The parts of the stored object.
    old: Vec<Content>,
    new: Vec<Content>,
    author: Author,
    user: &'a str,
    /// Whether an administrator confirms the stored version.
    is_review: bool,
    /// Whether the stored version is about to be trusted by the upgrade.
    awaits_upgrade: bool,
    now: Timestamp,
}

/// Returns the kind, the API group of its family and the description of a write, unless it cannot change a record.
fn describe<'a>(
    shared: &Shared,
    request: &Request<'a>,
    object: &Value,
    context: &Context<'_>,
) -> Option<(Resource, &'static str, Write<'a>)> {
    let trust = &shared.trust;
    let kind = trust.kind(|resource| is(request, resource));
    let (resource, group) = kind.filter(|_| request.subresource.is_empty() && !context.dry_run)?;
    if !trust.is_guarded(request.namespace) || is_revision(&resource) && holds_confined(object) {
        return None;
    }
    let (mut new, cached) = (contents(&resource, object), trust.cached_entries(object));
    let mut old = request.old.map(|old| contents(&resource, old)).unwrap_or_default();
    if new.iter().all(|content| old.contains(content) && record::find(&cached, content).is_some()) {
        return None;
    }
    let author = match confinement::author(shared, request) {
        Author::Controller if holds_values(&resource) && is_derived(object) => Author::Member,
        author => author,
    };
    if author == Author::Controller && holds_values(&resource) {
        new.retain(|content| !content.is_marked(object) || old.contains(content));
        // The manager replaces a value with its parent's, and never edits it.
        if shared.is_controller(request.user) {
            let was_copy = |content: &Content| request.old.is_some_and(|old| content.is_marked(old));
            old.retain(|it| {
                let stays = new.contains(it) && (it.is_marked(object) || !was_copy(it));
                stays || record::find(&cached, it).is_some()
            });
        }
    }
    // A backup brings a member's values back through an administrator.
    if request.old.is_none() && holds_values(&resource) {
        new.retain(|content| !content.is_marked(object));
    }
    let is_review = author == Author::Administrator && is_review(&resource, request.old, object);
    let was_confined = !holds_values(&resource) && request.old.is_some_and(is_confined);
    if author == Author::Member && cached.is_empty() || was_confined && !is_review {
        return None;
    }
    let write = Write { old, new, author, user: request.user, is_review, awaits_upgrade: false, now: shared.now() };
    Some((resource, group, write))
}

/// Lists the keys of values that a member writes in an annotation, and removes that when an administrator reviews the object.
/// Returns whether the object changed.
pub(super) fn mark_values(shared: &Shared, request: &Request<'_>, object: &mut Value) -> bool {
    let kind = shared.trust.kind(|resource| holds_values(resource) && is(request, resource));
    let Some((resource, _)) =
        kind.filter(|_| request.subresource.is_empty() && shared.trust.is_guarded(request.namespace))
    else {
        return false;
    };
    let old = request.old.unwrap_or(&Value::Null);
    let marked = |object: &'_ Value| {
        Vec::from_iter(object.annotation(UNTRUSTED_KEYS).into_iter().flat_map(|it| it.split(',')).map(str::to_owned))
    };
    let has_changed = |key: &String| match key.as_str() {
        ALL_KEYS => old.get("data") != object.get("data"),
        key => old.at(&["data", key]) != object.at(&["data", key]),
    };
    let present = BTreeSet::from_iter(contents(&resource, object).into_iter().map(|content| content.key));
    let mut keys = BTreeSet::from_iter(present.iter().filter(|key| has_changed(key)).cloned());
    if keys.is_empty() && old.annotation(UNTRUSTED_KEYS).is_none() {
        return false;
    }
    match confinement::author(shared, request) {
        Author::Member | Author::Anyone => {
            keys.extend(marked(old).into_iter().filter(|key| key == ALL_KEYS || present.contains(key)))
        }
        Author::Administrator if is_review(&resource, request.old, object) => keys.clear(),
        Author::Administrator | Author::Controller => return false,
    }
    let (before, path) = (marked(object), ["metadata", "annotations", UNTRUSTED_KEYS]);
    match Vec::from_iter(keys).join(",") {
        list if list.is_empty() => _ = object.remove_at(&path),
        list if list.len() > LONGEST_MARK => object.set_at(&path, ALL_KEYS.into()),
        list => object.set_at(&path, list.into()),
    }
    before != marked(object)
}

/// Records the object of a write that admission has otherwise accepted.
pub(super) async fn record(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let Some((resource, group, mut write)) = describe(shared, request, object, context) else { return Ok(()) };
    let trust = &shared.trust;
    let stored = async {
        trust.join(request.namespace).await?;
        write.awaits_upgrade = !write.old.is_empty() && !trust.is_upgraded(group).await?;
        let distrusted = parking_lot::Mutex::new(None);
        let change = |before: &[Entry]| {
            let after = write.apply(before);
            // Few ConfigMaps and Secrets are used as values, so only a key that was trusted is worth a warning.
            let matters = |content: &Content| match holds_values(&resource) {
                true => !write.old.contains(content) && before.iter().any(|entry| entry.content.key == content.key),
                false => write.author == Author::Administrator,
            };
            *distrusted.lock() = write.new.iter().find(|it| record::find(&after, it).is_none() && matters(it)).cloned();
            after
        };
        trust.update(&resource, object, &change).await?;
        Ok::<_, Error>(distrusted.into_inner())
    };
    let warning = match stored.await {
        Ok(None) => return Ok(()),
        Ok(Some(Content { key, .. })) if holds_values(&resource) => format!(
            "key {key} is not trusted, because a member has changed it: an Application that reads Helm values from it is confined, unless an administrator restores it, recreates the {}, or sets the annotation {UNCONFINE} to its resourceVersion",
            resource.kind
        ),
        Ok(Some(_)) => format!(
            "no administrator is known to have written the previous version of this {}, so it is not trusted; after a review, set the annotation {UNCONFINE} to its generation",
            resource.kind
        ),
        // The upgrade records the object once the manager has the CRD and permissions for it.
        Err(error) if error.is_unserved() || error.is_forbidden() => format!("failed to record trust: {error}"),
        Err(error) => return Err(Rejection::Unavailable(format!("failed to record trust: {error}"))),
    };
    context.warnings.push(warning);
    Ok(())
}

/// Holds a write until the webhook with the secret path, which the API server calls at the same time, has recorded it.
///
/// That webhook fails open. If its replica died, an administrator's write would succeed and then be confined. This writes
/// nothing, so a forged request gains nothing.
pub(super) async fn await_record(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    context: &Context<'_>,
) -> Result<(), Rejection> {
    let write = describe(shared, request, object, context);
    let Some((_, group, write)) = write.filter(|(.., write)| write.author != Author::Member) else { return Ok(()) };
    let trust = &shared.trust;
    let is_recorded = async {
        for patience in PATIENCE {
            let cached = wait_until(|| write.is_covered(&trust.cached_entries(object)));
            if tokio::time::timeout(patience, cached).await == Ok(true)
                || !trust.is_upgraded(group).await?
                || !write.extends(&trust.entries(object).await?)
            {
                return Ok(true);
            }
        }
        Ok::<_, Error>(false)
    };
    match is_recorded.await {
        Ok(true) => Ok(()),
        Ok(false) => Err(Rejection::Unavailable("failed to record trust in time; try again".into())),
        // The other webhook warns about this.
        Err(error) if error.is_unserved() || error.is_forbidden() => Ok(()),
        Err(error) => Err(Rejection::Unavailable(format!("failed to record trust: {error}"))),
    }
}

impl Write<'_> {
    /// Returns whether there is an entry for each part that the write changes or confirms.
    fn is_covered(&self, entries: &[Entry]) -> bool {
        self.new.iter().all(|it| record::find(entries, it).is_some() || !self.is_review && self.old.contains(it))
    }

    /// Returns whether the write makes a part trusted that has no entry yet.
    fn extends(&self, entries: &[Entry]) -> bool {
        self.apply(entries).iter().any(|entry| record::find(entries, &entry.content).is_none())
    }

    /// Returns the entries that a record must have before the write is stored.
    fn apply(&self, entries: &[Entry]) -> Vec<Entry> {
        let mut result = entries.to_vec();
        if self.author == Author::Member {
            // A member must not return to values that an administrator has replaced.
            result.retain(|entry| self.old.contains(&entry.content) || !self.new.contains(&entry.content));
            return result;
        }
        for content in &self.new {
            let known = record::find(entries, content);
            if known.is_some_and(|it| self.old.contains(content) || self.now.duration_since(it.time) < FRESH) {
                continue;
            }
            if let Some((basis, user)) = self.basis(content, entries) {
                result.retain(|entry| entry.content != *content);
                result.push(Entry { content: content.clone(), basis, user, time: self.now });
            }
        }
        let is_needed = |entry: &Entry| self.old.contains(&entry.content) || self.new.contains(&entry.content);
        let needed: Vec<Content> = self.old.iter().chain(&self.new).cloned().collect();
        result = record::without_outdated(&result, &needed, self.now);
        let mut surplus = result.iter().filter(|entry| !is_needed(entry)).count().saturating_sub(MOST_PENDING);
        result.retain(|entry| {
            let is_dropped = surplus > 0 && !is_needed(entry);
            surplus -= usize::from(is_dropped);
            !is_dropped
        });
        result
    }

    /// Returns why a part of the new version is trusted, and on whose authority. An edit may retain a member's content,
    /// so it is trusted only if the previous version was.
    fn basis(&self, content: &Content, entries: &[Entry]) -> Option<(Basis, String)> {
        let own = |basis| Some((basis, self.user.to_owned()));
        let previous = self.old.iter().find(|old| old.key == content.key);
        match previous.map(|previous| record::find(entries, previous)) {
            _ if self.is_review => own(Basis::Reviewed),
            // An object of unknown authorship stays listed as such until it is reviewed.
            Some(Some(entry))
                if self.author == Author::Controller || matches!(entry.basis, Basis::Upgrade | Basis::Joined) =>
            {
                Some((entry.basis, entry.user.clone()))
            }
            None | Some(Some(_)) => own(Basis::Written),
            Some(None) if self.awaits_upgrade => Some((Basis::Upgrade, String::new())),
            Some(None) => None,
        }
    }
}

/// Returns whether a write sets the annotation that confirms the stored version.
fn is_review(resource: &Resource, old: Option<&Value>, object: &Value) -> bool {
    old.zip(object.annotation(UNCONFINE)).is_some_and(|(old, reviewed)| {
        let version = match holds_values(resource) {
            true => old.meta_str("resourceVersion").to_owned(),
            false => generation(old).to_string(),
        };
        reviewed == version && old.annotation(UNCONFINE) != Some(reviewed)
    })
}

/// Returns whether a revision is the snapshot of a confined object.
fn holds_confined(revision: &Value) -> bool {
    revision.sub("spec").as_object().into_iter().flat_map(Map::values).any(is_confined)
}

/// Returns whether the manager may have derived a ConfigMap or Secret from a member's input: for a permit, a definition or
/// a workflow.
fn is_derived(object: &Value) -> bool {
    let mut owners = object.sub("metadata").list("ownerReferences").iter();
    object.label(keeper::tracking::MANAGED_BY) == Some(keeper::Family::ResourcePermit.label())
        || owners.any(|owner| owner.text("apiVersion").starts_with("core.oam.dev/"))
}

#[cfg(test)]
mod tests {
    use super::Author::{Administrator, Controller, Member};
    use super::*;

    fn content(digest: &str) -> Content {
        Content { key: String::new(), digest: digest.to_owned(), generation: 0 }
    }

    #[test]
    fn trust_passes_only_from_a_trusted_version_to_the_next() {
        let now = Timestamp::from_second(1000).unwrap();
        // The recorded versions are old, and stem from the upgrade.
        for (author, recorded, old, flag, expected) in [
            (Administrator, "", "", "", "new:Written"),
            (Controller, "", "", "", "new:Written"),
            (Member, "", "", "", ""),
            (Administrator, "older old", "old", "", "old:Upgrade new:Upgrade"),
            (Controller, "old", "old", "", "old:Upgrade new:Upgrade"),
            (Member, "old", "old", "", "old:Upgrade"),
            (Member, "new old", "old", "", "old:Upgrade"),
            (Administrator, "older", "old", "", ""),
            (Controller, "", "old", "", ""),
            (Administrator, "", "old", "review", "new:Reviewed"),
            (Administrator, "", "old", "upgrade", "new:Upgrade"),
            (Member, "", "old", "upgrade", ""),
        ] {
            let write = Write {
                old: old.split_whitespace().map(content).collect(),
                new: vec![content("new")],
                author,
                user: "u",
                is_review: flag == "review",
                awaits_upgrade: flag == "upgrade",
                now,
            };
            let entry = |it| Entry {
                content: content(it),
                basis: Basis::Upgrade,
                user: String::new(),
                time: Timestamp::UNIX_EPOCH,
            };
            let entries = write.apply(&recorded.split_whitespace().map(entry).collect::<Vec<_>>());
            assert_eq!(write.apply(&entries), entries);
            let entries: Vec<_> =
                entries.iter().map(|it| format!("{}:{}", it.content.digest, it.basis.name())).collect();
            assert_eq!(entries.join(" "), expected, "{author:?} {recorded:?} {old:?} {flag}");
        }
    }
}
