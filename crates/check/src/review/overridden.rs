//! Finds the edits of data that no build shows, because an overlay overrides them.
//!
//! Something outside the repository can apply the edited directory without that overlay.

use super::inert::{documents, is_built_from, is_object};
use super::loss::is_at_stake;
use super::{Review, diff, harmless};
use crate::input::files::{self, KUSTOMIZATIONS};
use crate::input::origin::Origin;
use crate::input::type_of;
use crate::inventory::pairing::Revision;
use crate::inventory::{Entry, Snapshot};
use crate::repository::fields::{given, list};
use object::Value;
use std::path::Path;

/// Returns whether the builds that have read an edited file leave out a part of its edit that can affect data.
pub(super) fn hides_edit(review: &Review, snapshots: [&Snapshot; 2], path: &Path) -> bool {
    let [before, after] = [review.old, review.new].map(|revision| built_with(revision, path));
    let [Some(old), Some(new)] = snapshots.map(|snapshot| documents(snapshot, path)) else { return false };
    if before.is_empty() || after.is_empty() || old.is_empty() || new.is_empty() {
        return false;
    }
    let has_effect = after.iter().any(|entry| review.pairing.is_synced(entry.deployer));
    if KUSTOMIZATIONS.contains(&files::name(path)) {
        let is_top = |entry: &&Entry| {
            entry.deployer.root_file.as_deref() == Some(path)
                || entry.deployer.paths.iter().any(|applied| Some(&**applied) == path.parent())
        };
        return !before.iter().chain(&after).any(is_top)
            && before.iter().any(|entry| is_at_stake(&entry.manifest.value))
            && (hides_namespace(&old[0], &new[0], &before) || !has_effect && edits_patch(&old[0], &new[0]));
    }
    old.iter().filter(|written| is_object(written) && is_at_stake(written) && !new.contains(written)).any(|written| {
        let [previous, current] = [&before, &after].map(|entries| {
            Vec::from_iter(entries.iter().filter(|entry| is_built_from(entry, written)).map(|it| &it.manifest.value))
        });
        let edited = new.iter().find(|it| (type_of(it).2, it.name()) == (type_of(written).2, written.name()));
        match edited {
            // A patch deletes it, or it is a patch with a target of its own.
            _ if previous.is_empty() => !has_effect,
            Some(edited) if !current.is_empty() => hides_field([written, edited], [&previous, &current]),
            _ => false,
        }
    })
}

/// Returns the entries of the deployed kustomizations that have read a file.
fn built_with<'a>(revision: Revision<'a>, path: &Path) -> Vec<&'a Entry<'a>> {
    let has_read = |entry: &&Entry| {
        matches!(entry.manifest.origin, Origin::Kustomize { .. })
            && !entry.deployer.is_unused()
            && entry.deployer.files.contains(path)
    };
    revision.entries.iter().filter(has_read).collect()
}

/// Returns whether a kustomization leaves a namespace that none of the `built` objects had.
fn hides_namespace(old: &Value, new: &Value, built: &[&Entry]) -> bool {
    let left = given(old, &["namespace"]).filter(|namespace| given(new, &["namespace"]) != Some(namespace));
    left.is_some_and(|namespace| built.iter().all(|entry| entry.manifest.value.namespace() != namespace))
}

/// Returns whether the text of an inline patch changes. Adding, removing or moving one is often a mere refactoring.
fn edits_patch(old: &Value, new: &Value) -> bool {
    let [old, new] = [old, new].map(|kustomization| list(kustomization, &["patches"]));
    let mut texts = old.iter().zip(new).filter_map(|(old, new)| given(old, &["patch"]).zip(given(new, &["patch"])));
    old.len() == new.len() && texts.any(|(old, new)| !old.split_whitespace().eq(new.split_whitespace()))
}

/// Returns whether a field of a written object gets a value that no build has, and stays the same in every build.
fn hides_field([old, new]: [&Value; 2], built: [&[&Value]; 2]) -> bool {
    // A patch can add items to a list.
    let unnumbered = |field: &str| field.replace(|c: char| c.is_ascii_digit(), "");
    let values = |objects: &[&Value], field: &str| {
        let fields = objects.iter().flat_map(|object| diff::differences("", &Value::Null, object));
        Vec::from_iter(fields.filter(|it| unnumbered(&it.field) == unnumbered(field)).flat_map(|it| it.new.cloned()))
    };
    diff::differences("", old, new).into_iter().any(|diff::Difference { field, new, .. }| {
        // A build has a placeholder for a variable or an encrypted value.
        let is_literal = |value: &&Value| !value.as_str().is_some_and(|it| it.contains("${") || it.starts_with("ENC["));
        let [previous, current] = built.map(|objects| values(objects, &field));
        !harmless::allows_any_value(&field)
            && !field.starts_with("sops.")
            && previous == current
            && new.filter(is_literal).is_some_and(|value| !current.contains(value))
    })
}
