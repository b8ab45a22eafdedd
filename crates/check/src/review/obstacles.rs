//! The reasons why a deployer fails after a change, although the server accepts each of its objects.

use super::fate::Successors;
use super::project::Projects;
use super::{Review, edits, is_accepted};
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::type_of;
use crate::inventory::{Entry, Site, Tool, Update};
use crate::proof::Judgement;
use crate::references;
use crate::repository::fields::{given, is_true, list, text};
use object::Value;
use std::collections::HashSet;

/// Returns the obstacles that the change introduces. `deleted` are the objects that it deletes for good.
pub(super) fn find<'a>(review: &Review<'a>, successors: &Successors<'a>, deleted: &[(&Site, Entry)]) -> Vec<Finding> {
    let [old_projects, projects] = [review.old, review.new].map(|revision| Projects::new(revision.entries));
    let provided = review.new.entries.iter().map(|entry| (&entry.deployer.site, references::name(entry.manifest)));
    let provided: HashSet<_> = provided.collect();
    let gone = Vec::from_iter(
        deleted.iter().filter(|(site, old)| !provided.contains(&(*site, references::name(old.manifest)))),
    );
    let mut findings = Vec::new();
    for (position, entry) in review.new.entries.iter().enumerate() {
        let Entry { manifest, deployer, .. } = *entry;
        if deployer.is_unused() || deployer.request(manifest).update == Update::Skip {
            continue;
        }
        let before = review.previous(position);
        let denial = projects.deny_object(entry);
        let mut warnings =
            Vec::from_iter(denial.filter(|_| before.and_then(|old| old_projects.deny_object(old)).is_none()));
        warnings.extend(before.and_then(|before| remaining_hook(review, before, entry)));
        let needed = gone.iter().filter(|(site, old)| **site == deployer.site && needs(&manifest.value, old));
        warnings.extend(
            needed.map(|(_, old)| format!("it needs {}, which this change removes", old.manifest.qualified_name())),
        );
        let conflict = before.and_then(|before| ownership_conflict(review, successors, before, entry));
        for (severity, message) in warnings.into_iter().map(|message| (Severity::Warning, message)).chain(conflict) {
            let severity =
                if is_accepted(review.settings, manifest, &deployer.site) { Severity::Note } else { severity };
            let judgement = Judgement::of(severity, deployer.doubt);
            findings.push(manifest.finding(Diagnostic::new(judgement.severity, "", judgement.explain(&message))));
        }
    }
    let known = review
        .old
        .deployers
        .iter()
        .filter_map(|old| Some((review.key_of_previous(old), old_projects.deny_application(old)?)));
    let known: HashSet<_> = known.collect();
    for new in review.new.deployers {
        if let Some((denial, place)) = projects.deny_application(new).zip(new.place.as_ref())
            && !known.contains(&(super::key(new), denial.clone()))
        {
            findings.push(place.finding(Severity::Warning, format!("{}: {denial}", new.name)));
        }
    }
    findings.dedup();
    findings
}

/// Returns whether an object of Flux or Argo CD needs another: as an input, as its project, or for its permissions.
fn needs(user: &Value, other: &Entry) -> bool {
    let group = type_of(user).0;
    let Some(spec) = user.get("spec").filter(|_| group.ends_with(".toolkit.fluxcd.io") || group == "argoproj.io")
    else {
        return false;
    };
    let name = references::name(other.manifest);
    let account = ["ServiceAccount", user.namespace(), text(spec, &["serviceAccountName"])];
    let is_account = |subject: &Value| {
        [text(subject, &["kind"]), given(subject, &["namespace"]).unwrap_or(name[1]), text(subject, &["name"])]
            == account
    };
    let project = given(spec, &["project"]).or(given(spec, &["template", "spec", "project"]));
    let sections = [spec].into_iter().chain(spec.get("decryption"));
    let mut inputs = sections.flat_map(|fields| edits::references_in(fields, user.namespace()));
    name == account
        || list(&other.manifest.value, &["subjects"]).iter().any(is_account)
        || name[0] == "AppProject" && project == Some(name[2])
        || inputs.any(|(target, reference)| target == name && !is_true(reference, &["optional"]))
}

/// Reports a hook that Helm creates while the object of its last run exists.
fn remaining_hook(review: &Review, before: &Entry, after: &Entry) -> Option<String> {
    let remains = after.deployer.is_release()
        && review.pairing.is_synced(after.deployer)
        && after.deployer.reuses_hook(&before.manifest.value, &after.manifest.value);
    remains.then(|| "the upgrade fails if this hook exists; its deletion policy lacks before-hook-creation".to_owned())
}

/// Reports an object that exists for another deployer, if the current one does not adopt such objects.
fn ownership_conflict<'a>(
    review: &Review<'a>,
    successors: &Successors<'a>,
    before: &Entry<'a>,
    after: &Entry<'a>,
) -> Option<(Severity, String)> {
    let owner = before.deployer;
    if owner.name == after.deployer.name
        || after.manifest.is_chart_crd
        || after.deployer.runs_as_hook(&after.manifest.value)
    {
        return None;
    }
    let action = if successors.has_predecessor(after.deployer) { "upgrade" } else { "install" };
    let setting = match after.deployer.tool {
        Tool::Argo if owner.tool == Tool::Argo && after.deployer.has_sync_option("FailOnSharedResource=true") => {
            "FailOnSharedResource"
        }
        // Flux turns off Helm's check by default.
        Tool::Helm if is_true(&after.deployer.object, &["spec", action, "disableTakeOwnership"]) => {
            "disableTakeOwnership"
        }
        _ => return None,
    };
    let is_of_owner = |entry: &&Entry<'a>| {
        super::key(entry.deployer) == review.key_of_previous(owner) && review.identity(entry) == review.identity(before)
    };
    let retained = review.new.entries.iter().find(is_of_owner);
    if after.deployer.has_in_release(retained.unwrap_or(before)) {
        return None;
    }
    // Otherwise its owner may delete it first.
    let severity = if retained.is_some() && owner.doubt.is_none() { Severity::Error } else { Severity::Warning };
    Some((
        severity,
        format!("it belongs to {}, and {} does not adopt it because of {setting}", owner.name, after.deployer.name),
    ))
}
