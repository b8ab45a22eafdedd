//! Decides whether an object that cannot be created may be a patch of one that the cluster has.

use super::Facts;
use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::origin::follow;
use crate::input::{Manifest, is_crd, path};
use crate::inventory::{Entry, Method, Tool};
use crate::references;
use crate::repository::fields::entries;
use std::collections::HashSet;

/// A part that an object lacks, and that an error is about.
struct Omission<'a> {
    error: &'a Diagnostic,
    /// The path of the outermost field that is absent.
    part: Vec<String>,
}

impl Facts<'_> {
    /// Returns whether the server would merge the object with a live one that has what an error is about. The first
    /// rule that applies decides.
    pub(super) fn may_be_patch(&self, error: &Diagnostic) -> bool {
        let Entry { manifest, deployer, .. } = self.entry;
        if !self.may_be_completed(error) {
            return false;
        }
        if deployer.may_patch(&manifest.value) {
            return true;
        }
        let omissions = Vec::from_iter(self.diagnostics.iter().filter_map(|error| Omission::of(error, manifest)));
        if !(self.may_refute() || self.was_incomplete()) || !omissions.iter().any(|it| is_required(it.error)) {
            return false;
        }
        // Only server-side apply retains the fields of another field manager.
        let is_shared = deployer.request(manifest).method == Method::ServerSide;
        if is_shared && self.is_completed_by_other(&omissions) {
            return true;
        }
        // An object that lacks only a field of a list item or an entry of a map is meant to be whole.
        if omissions.iter().all(|omission| omission.error.field.contains('[')) {
            return false;
        }
        deployer.merges(manifest) && self.is_fragment(&omissions)
    }

    /// Returns how to declare that the object is a patch, if that would excuse an error and a whole part is absent.
    pub(super) fn patch_remedy(&self, error: &Diagnostic) -> Option<&'static str> {
        let lacks_part = is_required(error) && !error.field.contains('[');
        (self.entry.deployer.tool == Tool::Flux && lacks_part && self.may_be_completed(error)).then_some(
            "if it patches an object that the cluster has, annotate it with `kustomize.toolkit.fluxcd.io/ssa: merge`",
        )
    }

    /// Returns whether an error is about an absent part that a live object would retain.
    fn may_be_completed(&self, error: &Diagnostic) -> bool {
        let manifest = self.entry.manifest;
        let Some(Omission { part, .. }) = Omission::of(error, manifest) else { return false };
        // The deployer removes what it has applied before.
        let was_applied = self.previous.is_some_and(|old| follow(&old.manifest.value, &part).is_some());
        !was_applied && !manifest.value.name().is_empty()
    }

    /// Returns whether a cluster already gets a version that lacks a required field, and that can only be a patch too.
    fn was_incomplete(&self) -> bool {
        self.entry.deployer.site.is_cluster
            && self.diagnostics.iter().any(|other| other.cause == Cause::UncheckedUpdate && is_required(other))
    }

    /// Returns whether another field manager applies the same object with an omitted field. All deployers of one tool
    /// are the same manager under server-side apply.
    fn is_completed_by_other(&self, omissions: &[Omission]) -> bool {
        let name = references::name(self.entry.manifest);
        let in_cluster =
            self.revision.entries.iter().filter(|it| it.deployer.site.may_overlap(&self.entry.deployer.site));
        let is_other_manager = |other: &Entry| {
            other.deployer.tool != self.entry.deployer.tool
                || other.deployer.request(other.manifest).method != Method::ServerSide
        };
        let mut copies = in_cluster.filter(|other| references::name(other.manifest) == name && is_other_manager(other));
        copies.any(|copy| omissions.iter().any(|omission| copy.manifest.field(&omission.error.field).is_some()))
    }

    /// Returns whether the object has no content, or lacks too much of one that the cluster's installer or an unknown
    /// release may have created. A slip drops one part, or turns it into an unknown field.
    fn is_fragment(&self, omissions: &[Omission]) -> bool {
        let parts: HashSet<&[String]> = omissions.iter().map(|omission| omission.part.as_slice()).collect();
        let mut keys = entries(&self.entry.manifest.value, &[]).map(|(key, _)| key);
        let has_only_metadata = keys.all(|key| ["apiVersion", "kind", "metadata"].contains(&key));
        let may_exist = self.entry.manifest.value.namespace() == "kube-system"
            || references::may_be_rendered_by_other(&self.entry, self.revision);
        (has_only_metadata || parts.len() > 1 && may_exist)
            && !self.diagnostics.iter().any(|it| it.cause.is_unknown_field())
    }
}

impl<'a> Omission<'a> {
    fn of(error: &'a Diagnostic, manifest: &Manifest) -> Option<Self> {
        if error.severity != Severity::Error || error.cause == Cause::RejectedUpdate {
            return None;
        }
        let source = other_side(error).filter(|other| manifest.field(other).is_none());
        let field = source.as_deref().filter(|_| manifest.field(&error.field).is_some()).unwrap_or(&error.field);
        let mut part = path::parse(field, is_crd(&manifest.value));
        let length = (1..=part.len()).find(|length| follow(&manifest.value, &part[..*length]).is_none())?;
        part.truncate(length);
        Some(Omission { error, part })
    }
}

fn is_required(error: &Diagnostic) -> bool {
    error.message.contains(": Required value")
}

/// Returns the field with which the server has compared the one that an error blames.
fn other_side(error: &Diagnostic) -> Option<String> {
    if error.field == "spec.template.metadata.labels" {
        return Some("spec.selector".to_owned());
    }
    let (container, _) = error.field.split_once("].volumeMounts[").filter(|_| error.message.contains(": Not found"))?;
    Some(format!("{}.volumes", container.rsplit_once('.')?.0))
}
