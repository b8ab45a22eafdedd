//! The revisions of an Application, and the records of its rollouts and rollbacks.

use object::{Value, map};

use super::seen::Seen;
use crate::api::hold::Hold;
use crate::api::metadata::Object;
pub(super) use crate::api::names::ROLLBACKS;
use crate::api::revision::Revision;
pub(crate) use crate::api::rollbacks::Record;
use crate::api::suggestion::did_you_mean;
use crate::api::view::{SpecView, StatusView};
use crate::api::{names, rollouts, status};
use crate::version::{has_spec_of, publish_version};

/// Returns the name of the revision that the status of an Application reports.
pub(super) fn current(application: &Value) -> &str {
    StatusView::of(application).revision
}

/// Returns the revision that holds what an Application declares, if the manager has created one.
///
/// This can be ahead of [`current`], because the manager writes the status after it has deployed a version.
pub(super) fn declared<'a>(application: &Value, revisions: &'a [Revision]) -> Option<&'a Revision> {
    if let Some(hold) = Hold::of(application) {
        return revisions.iter().find(|revision| revision.name == hold.revision);
    }
    let version = publish_version(application);
    // An edit of a Policy or Workflow that the manager has rejected leaves the spec as it was.
    let reported = StatusView::of(application);
    let is_rejected = reported.is_in(status::AppPhase::Rendering) && status::failure(application).is_some();
    let holds = |it: &&Revision| {
        it.publish_version == version && (!version.is_empty() || has_spec_of(application, it) && !is_rejected)
    };
    // Several revisions have the same spec if definitions, Policies or the Workflow have changed.
    let is_running = !reported.run.is_finished;
    revisions.iter().filter(holds).max_by_key(|it| {
        let (is_pinned, is_reported) =
            (application.annotation(names::ROLLBACK_TO) == Some(&it.name), it.name == reported.revision);
        (is_pinned, is_reported && is_running, it.completed_at(), is_reported)
    })
}

/// Returns the name of the revision that a rollback leaves.
pub(super) fn latest<'a>(application: &'a Value, revisions: &'a [Revision]) -> &'a str {
    declared(application, revisions).map_or(current(application), |revision| &revision.name)
}

/// Finds a revision by its name, its publish version or its number, in that order.
pub(super) fn find<'a>(application: &Value, revisions: &'a [Revision], wanted: &str) -> Result<&'a Revision, String> {
    let number = wanted.strip_prefix('v').unwrap_or(wanted).parse().ok();
    let named = revisions.iter().find(|it| it.name == wanted);
    let published = || revisions.iter().rev().find(|it| !wanted.is_empty() && it.publish_version == wanted);
    named.or_else(published).or_else(|| revisions.iter().find(|it| Some(it.number) == number)).ok_or_else(|| {
        let known: Vec<&str> = revisions.iter().map(|revision| revision.name.as_str()).collect();
        let versions = revisions.iter().map(|revision| revision.publish_version.as_str());
        // Another number is no misspelling.
        let stem = |name: &str| name.trim_end_matches(|c: char| c.is_ascii_digit()).to_owned();
        let candidates = known.iter().copied().chain(versions).filter(|name| stem(name) != stem(wanted));
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        format!(
            "application {:?} has no revision or publish version {wanted:?}; its revisions are {known}{}",
            application.name(),
            did_you_mean(wanted, candidates)
        )
    })
}

/// Returns the history as a result. `revisions` are ordered oldest first.
pub(super) fn describe(application: &Value, revisions: &[Revision]) -> Value {
    let row = |revision: &Revision| {
        let components = SpecView::of(revision.application()).components.iter();
        let components = components.map(|it| map! { "name" => it.name, "type" => it.kind });
        let is_current = revision.name == current(application);
        // A revision records its workflow only at the end.
        let run = if is_current { application } else { &revision.object };
        map! {
            "name" => revision.name.as_str(),
            "number" => revision.number,
            "publishVersion" => revision.publish_version.as_str(),
            "hash" => revision.hash.as_str(),
            "created" => revision.object.creation_timestamp(),
            "completed" => revision.completed_at().map(|time| format!("{time:.0}")).unwrap_or_default(),
            "succeeded" => revision.succeeded,
            "workflow" => StatusView::of(run).run.phase_name,
            "current" => is_current,
            "components" => components.collect::<Vec<_>>(),
            "error" => Revision::decode(revision.object.clone()).err().map(|it| it.to_string()).unwrap_or_default(),
        }
    };
    map! {
        "seen" => Seen::describe(application),
        "current" => current(application),
        "revisions" => revisions.iter().rev().map(row).collect::<Vec<_>>(),
        "rollouts" => describe_rollouts(revisions),
        "rollbacks" => Record::all(application).iter().map(Record::to_value).collect::<Vec<_>>(),
    }
    .into()
}

/// Returns the rollouts of all revisions, newest first.
fn describe_rollouts(revisions: &[Revision]) -> Vec<Value> {
    let mut all = Vec::new();
    for revision in revisions {
        all.extend(rollouts::Record::of(&revision.object).0.into_iter().map(|entry| (entry, &revision.name)));
    }
    all.sort_by_key(|(entry, _)| entry.started);
    let describe = |(entry, revision): &(rollouts::Entry, &String)| {
        let mut row = entry.to_value();
        for internal in ["revisionUID", "definitions", "completedJobs"] {
            row.remove_at(&[internal]);
        }
        row.set_at(&["revision"], revision.as_str().into());
        row.set_at(&["started"], format!("{:.0}", entry.started).into());
        row.set_at(&["ended"], entry.end.map(|(_, time)| format!("{time:.0}")).unwrap_or_default().into());
        row
    };
    all.iter().rev().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn a_restored_revision_remembers_its_success() {
        let revision = Revision::read(json::parse(include_bytes!("succeeded.fixture.json")).unwrap()).unwrap();
        assert_eq!((revision.succeeded, revision.completed_at()), (true, "2026-12-30T06:30:00.5Z".parse().ok()));
    }

    #[test]
    fn stored_rollbacks_are_read_and_limited() {
        let mut application = json::parse(include_bytes!("rollbacks.fixture.json")).unwrap();
        let [time, user, reason, from, to] =
            ["2026-12-26T06:30:00Z", "alice", "checkout fails", "shop-v2", "shop-v1"].map(str::to_owned);
        let stored = Record { time, user, reason, from, to };
        assert_eq!(Record::all(&application), std::slice::from_ref(&stored));
        (0..12).for_each(|index| Record { reason: index.to_string(), ..stored.clone() }.add_to(&mut application));
        let reasons: Vec<String> = Record::all(&application).into_iter().map(|it| it.reason).collect();
        assert_eq!(reasons.join(" "), "11 10 9 8 7 6 5 4 3 2");
    }

    #[test]
    fn the_declared_revision_does_not_depend_on_a_late_status() {
        let spec = |image: &str| map! { "components" => vec![map! { "name" => "web", "type" => image }] };
        // The definitions changed between the last two revisions.
        let revisions = [(1, "old"), (2, "new"), (3, "new")].map(|(number, image)| {
            let context = map! { names::COMPLETED_AT => format!("2026-12-26T06:30:0{number}Z") };
            let object = map! {
                "metadata" => map! { "name" => format!("shop-v{number}") },
                "spec" => map! { "application" => map! { "spec" => spec(image) } },
                "status" => map! { "succeeded" => true, "workflowContext" => context },
            };
            Revision::read(object.into()).unwrap()
        });
        for (image, reported, finished, pinned, expected) in [
            ("old", 1, true, "", Some(1)),
            ("old", 3, true, "", Some(1)),
            ("new", 1, true, "", Some(3)),
            ("new", 2, true, "", Some(3)),
            ("new", 2, false, "", Some(2)),
            ("new", 3, true, "shop-v2", Some(2)),
            ("next", 3, true, "", None),
        ] {
            let status = map! {
                "latestRevision" => map! { "name" => format!("shop-v{reported}") },
                "workflow" => map! { "finished" => finished },
            };
            let metadata = map! { "annotations" => map! { names::ROLLBACK_TO => pinned } };
            let application = map! { "metadata" => metadata, "spec" => spec(image), "status" => status }.into();
            let found = declared(&application, &revisions).map(|revision| revision.number);
            assert_eq!(found, expected, "{image} {reported} {finished} {pinned}");
        }
    }

    #[test]
    fn a_revision_is_found_by_name_version_or_number() {
        let revisions = [(1, "stable"), (2, "v1"), (3, "")].map(|(number, version)| {
            let annotations = map! { names::PUBLISH_VERSION => version };
            let metadata = map! { "name" => format!("shop-v{number}"), "annotations" => annotations };
            Revision::read(map! { "metadata" => metadata }.into()).unwrap()
        });
        let found = |wanted| find(&Value::Null, &revisions, wanted).map(|it| it.number);
        assert_eq!(["shop-v3", "stable", "v1", "1", "v3"].map(found), [3, 1, 2, 1, 3].map(Ok));
        for (wanted, end) in [("stabel", "\"stable\"?"), ("shpo-v2", "\"shop-v2\"?"), ("shop-v4", "v3"), ("", "v3")] {
            assert!(found(wanted).is_err_and(|error| error.ends_with(end)), "{wanted}: {:?}", found(wanted));
        }
    }
}
