//! Finds the objects that a deployer refuses to take over.

use super::Review;
use super::fate::Successors;
use crate::finding::Severity;
use crate::input::is_crd;
use crate::inventory::{Entry, Tool};
use crate::repository::fields::is_true;

/// Reports an object that exists but does not belong to its deployer, if that does not adopt such objects. `copies` are
/// the positions of the object's current entries.
pub(super) fn conflict<'a>(
    review: &Review<'a>,
    successors: &Successors<'a>,
    before: Option<&Entry<'a>>,
    after: &Entry<'a>,
    copies: &[usize],
) -> Option<(Severity, String)> {
    let deployer = after.deployer;
    // The previous version, unless the object comes from another deployer.
    let own = before.filter(|before| before.deployer.name == deployer.name);
    let is_reinstalled = own.is_some_and(|before| before.deployer.is_uninstalled_by(deployer));
    let action = if successors.has_predecessor(deployer) && !is_reinstalled { "upgrade" } else { "install" };
    let setting_of = |entry: &Entry| match entry.deployer.tool {
        _ if entry.manifest.is_chart_crd
            || entry.manifest.is_untracked
            || entry.deployer.runs_as_hook(&entry.manifest.value) =>
        {
            None
        }
        // Argo CD does not mark a CRD with its Application.
        Tool::Argo if entry.deployer.has_sync_option("FailOnSharedResource=true") && !is_crd(&entry.manifest.value) => {
            Some("FailOnSharedResource")
        }
        // Flux turns off Helm's check by default.
        Tool::Helm if is_true(&entry.deployer.object, &["spec", action, "disableTakeOwnership"]) => {
            Some("disableTakeOwnership")
        }
        Tool::User if entry.is_applied_by_helm() => Some("Helm's check of ownership"),
        _ => None,
    };
    let setting = setting_of(after)?;
    // The name of a root's release is unknown, and so are its flags. A conflict is therefore never proven.
    if deployer.tool == Tool::User || deployer.tool == Tool::Helm && own.is_some() {
        // A file to compare Helm's output with does not show who has applied it.
        let before = before.filter(|before| after.helm_output().is_none() || before.helm_output().is_some())?;
        let is_conflict = after.is_in_manifest() && before.remains(is_reinstalled) && !deployer.has_in_release(before);
        let message =
            format!("it exists but does not belong to the release, which does not adopt it because of {setting}");
        return is_conflict.then_some((Severity::Warning, message));
    }
    let is_rival = |other: &Entry| {
        other.deployer.name != deployer.name
            && (deployer.tool == Tool::Helm || other.deployer.tool == Tool::Argo)
            && !other.deployer.ignores(&other.manifest.value)
            && !other.manifest.is_untracked
            && !deployer.has_in_release(other)
    };
    let mut copies = copies.iter().map(|position| (review.previous(*position), &review.new.entries[*position]));
    if let Some(owner) = before.filter(|before| before.deployer.name != deployer.name) {
        let retained = copies
            .map(|(_, copy)| copy)
            .find(|copy| super::key(copy.deployer) == review.key_of_previous(owner.deployer));
        // Otherwise its owner may delete it first.
        let severity =
            if retained.is_some() && owner.deployer.doubt.is_none() { Severity::Error } else { Severity::Warning };
        let message = format!(
            "it belongs to {}, and {} does not adopt it because of {setting}",
            owner.deployer.name, deployer.name
        );
        return is_rival(retained.unwrap_or(owner)).then_some((severity, message));
    }
    // Unlike Helm, Argo CD checks all of its objects in each sync.
    let had_setting = before.and_then(setting_of).is_some();
    let (_, rival) = copies.find(|(previous, copy)| {
        is_rival(copy) && !(had_setting && previous.is_some_and(|old| old.deployer.name == copy.deployer.name))
    })?;
    let message = format!("{} fails because of {setting} once {} has applied it", deployer.name, rival.deployer.name);
    Some((Severity::Warning, message))
}
