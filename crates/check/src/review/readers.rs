//! Finds the changed files that an unknown part may read without naming them.
//!
//! The build of a file proves nothing about its other readers, which can use other values or patches.

use super::edits::Edits;
use super::fate::Successors;
use super::inert::Proofs;
use super::uncompared::{Reason, Uncompared, affecting, is_among, is_documentation};
use super::{Review, overridden, values};
use crate::finding::{Finding, Severity};
use crate::input::files;
use crate::inventory::{Entry, FileState, Scope, Site, Snapshot, Tool};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

const ESCAPES: &str = "it links out of the repository, so Argo CD fails to build every Application unless reposerver.allow.oob.symlinks is set";

/// The site of a file whose deployer is not known at all.
static NO_SITE: LazyLock<Site> = LazyLock::new(|| Site::of_root("."));

/// A deployer or a controller with an unknown part.
struct Reader<'a> {
    name: String,
    site: &'a Site,
    /// An edit of these files is reported for the reader itself.
    inputs: &'a BTreeSet<PathBuf>,
    scope: Scope,
    may_delete: bool,
    /// Whether it has objects that were not built at all.
    is_incomplete: bool,
}

/// Returns the changed files whose effects are unknown.
pub(super) fn find<'a>(review: &Review<'a>, successors: &Successors<'a>, edits: &Edits<'a>) -> Vec<Uncompared<'a>> {
    let Some(snapshots) = edits.snapshots else { return Vec::new() };
    let unknown = unknown_readers(review, successors);
    let proofs = LazyCell::new(|| Proofs::new(review, successors, snapshots));
    // A proof is about data. It does not validate the objects that another tool makes from a file.
    let accepts_proofs =
        !review.settings.require_coverage || unknown.iter().all(|reader| reader.scope != Scope::Everything);
    let mut found = Vec::new();
    for (path, states) in &edits.files {
        let Some(state) = states.last() else { continue };
        if let Some((subject, old)) = subject_of(review, path, states).zip(review.old.entries.first()) {
            found.push(about_file(state, review.pairing.site(old.deployer), affecting(subject, true)));
        }
        if snapshots.map(|snapshot| snapshot.get(*path).is_some_and(|it| it.escapes && it.digest.is_some()))
            == [false, true]
        {
            found.extend(
                rejecting_site(review).map(|site| about_file(state, site, (Severity::Warning, ESCAPES.to_owned()))),
            );
        }
        let (named_by, others): (Vec<_>, Vec<_>) = unknown.iter().partition(|reader| is_among(reader.inputs, path));
        if named_by.iter().any(|reader| reader.may_delete) {
            continue;
        }
        if let Some(subject) = unseen_effect(review, snapshots, path, states) {
            found.push(about_file(state, &NO_SITE, affecting(subject, true)));
            continue;
        }
        if is_documentation(path) {
            continue;
        }
        let is_named = !named_by.is_empty();
        let is_read = states.iter().any(|state| state.is_read);
        // A link can lead to a directory.
        let is_manifest = is_read || states.iter().any(|state| state.is_link) || files::may_be_manifest(path);
        let risk = |reader: &&Reader| (reader.scope.covers(is_manifest), reader.may_delete);
        let readers = others.into_iter().filter(|reader| reader.is_incomplete || reader.scope.covers(is_manifest));
        let Some(reader @ Reader { name, site, .. }) = readers.rev().max_by_key(risk) else { continue };
        let (severity, reason) = match risk(&reader) {
            (true, _) if is_read && accepts_proofs && proofs.is_inert(path) => continue,
            (true, true) => (Severity::Warning, format!("{name} may read it, and delete objects that may hold data")),
            (true, false) if !is_named => (Severity::Note, format!("{name} may read it")),
            _ if is_read || is_named => continue,
            _ if state.is_checked || is_manifest => (Severity::Note, format!("some objects of {name} are unknown")),
            _ => continue,
        };
        let known = match is_read || is_named {
            true => "the known builds of this file are compared",
            false => "no deployed build reads this file",
        };
        found.push(about_file(state, site, (severity, format!("{known}, but {reason}"))));
    }
    found
}

/// Returns the site of an Application, unless the repository allows Argo CD to follow links out of it.
fn rejecting_site<'a>(review: &Review<'a>) -> Option<&'a Site> {
    let mut texts = review.files.values().filter_map(|state| state.text.as_ref());
    let application = review.new.deployers.iter().find(|it| it.tool == Tool::Argo && !it.is_unused());
    application.filter(|_| !texts.any(|text| text.contains("allow.oob.symlinks"))).map(|it| &it.site)
}

/// Describes how the edit of a file can reach a deployer of which the repository has no trace.
fn unseen_effect(
    review: &Review,
    snapshots: [&Snapshot; 2],
    path: &Path,
    states: &[&FileState],
) -> Option<&'static str> {
    match states.iter().any(|state| state.is_read) {
        true if values::has_unrendered_data(review, snapshots[0], path) => {
            Some("data that no known release renders; a release that is not in the repository may have it")
        }
        true => overridden::hides_edit(review, snapshots, path)
            .then_some("data in a way that every known build overrides; something else may apply this directory"),
        false => (states.iter().all(|state| state.is_checked) && values::may_lose_data(snapshots, path))
            .then_some("a file that no build reads, but that looks like the values of a Helm release"),
    }
}

/// Returns the deployers and the controllers of both revisions that have an unknown part.
fn unknown_readers<'a>(review: &Review<'a>, successors: &Successors<'a>) -> Vec<Reader<'a>> {
    let current = review.new.deployers.iter().map(|deployer| (&**deployer, &deployer.site));
    let previous = review.old.deployers.iter().map(|deployer| (&**deployer, review.pairing.site(deployer)));
    let deployers = current.chain(previous).filter(|(it, _)| !it.opaque.is_empty() && !it.is_unused());
    let deployers = deployers.map(|(deployer, site)| Reader {
        name: deployer.name.clone(),
        site,
        inputs: &deployer.inputs,
        scope: deployer.scope,
        // The objects that were not built can be deployers that prune.
        may_delete: successors.may_delete(&deployer.name) || deployer.is_incomplete(),
        is_incomplete: deployer.opaque.iter().any(|kind| !kind.follows_rendering()),
    });
    let current = review.new.entries.iter().map(|entry| (entry, &entry.deployer.site));
    let previous = review.old.entries.iter().map(|entry| (entry, review.pairing.site(entry.deployer)));
    let controllers = current.chain(previous).filter_map(|(Entry { manifest, deployer, .. }, site)| {
        // Something outside the repository may apply a leftover.
        let scope = manifest.scope.filter(|scope| *scope != Scope::Inputs || !deployer.is_unused())?;
        let name = manifest.qualified_name();
        Some(Reader { name, site, inputs: &manifest.inputs, scope, may_delete: true, is_incomplete: true })
    });
    deployers.chain(controllers).collect()
}

/// Describes the unknown thing that a file configures, if there is one.
fn subject_of(review: &Review, path: &Path, states: &[&FileState]) -> Option<&'static str> {
    let current = review.files.get(path).map_or(&[][..], |file| &file.deployers);
    let is_redeclared = states.iter().flat_map(|state| &state.deployers).any(|deployer| !current.contains(deployer));
    // The deployer of a root and the publisher of an artifact are unknown, and both can obey these rules.
    match files::name(path) {
        ".sourceignore" => Some("the files of each source that has it"),
        _ if is_redeclared => Some("a deployer in an excluded file"),
        _ => None,
    }
}

fn about_file<'a>(FileState { name, .. }: &FileState, site: &'a Site, (severity, reason): Reason) -> Uncompared<'a> {
    Uncompared {
        name: name.trim_start_matches("./").to_owned(),
        site,
        finding: Finding::in_file(severity, name, 0, reason),
    }
}
