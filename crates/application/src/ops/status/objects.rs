//! The live state of each object of an Application.

use std::collections::BTreeMap;

use futures_util::FutureExt;
use object::{Value, map};
use runtime::status::is_deleted;

use super::drift;
use super::pods::{self, Pods};
use crate::api::metadata::Object;
use crate::api::names;
use crate::dispatch::{located, run_once, side_by_side};
use crate::health::diagnosis::{Diagnosis, State, TERMINATING, diagnose};
use crate::ops::change::{Action, Change, Effect};
use crate::ops::clusters::{Clusters, Unreadable, key};
use crate::ops::{count, diff};
use crate::render::AUXILIARY;
use crate::tracker::{Entry, ResourceKey, Tracker, Trackers};

/// The reason of an object that runs once and no longer exists.
const FINISHED: &str = "Deleted";

/// An object with what was read about it.
pub(super) struct Inspected<'a> {
    pub entry: &'a Entry,
    /// The component, which only the live object names if the entry was inferred without a manifest.
    pub component: String,
    /// The UID, or an empty string if the object was not read.
    pub uid: String,
    pub diagnosis: Diagnosis,
    /// Whether only an earlier version has it.
    pub is_outdated: bool,
    /// The drifted fields, as they appear in the result.
    pub drift: Vec<Value>,
    /// The reason why its drift is unknown.
    pub warning: Option<String>,
    pods: Pods,
}

/// Reads all objects concurrently. Held objects are included only while the Application is being deleted.
pub(super) async fn inspect<'a>(
    clusters: Clusters<'_>,
    application: &Value,
    trackers: &'a Trackers,
) -> Vec<Inspected<'a>> {
    let is_deleting = is_deleted(application);
    let (entries, healed) = match is_deleting {
        true => (remaining(trackers), BTreeMap::new()),
        false => (trackers.kept(false), diff::healed(application, trackers)),
    };
    let mut reads = Vec::new();
    for (key, (tracker, entry)) in entries.into_iter().filter(|(_, (_, entry))| is_deleting || !entry.deleted) {
        let is_outdated = !is_deleting && trackers.history.iter().any(|earlier| std::ptr::eq(earlier, tracker));
        let healing = healed.contains_key(&key).then_some(application);
        reads.push((entry.cluster.clone(), read(clusters, tracker, entry, healing, is_outdated).boxed()));
    }
    let mut all = side_by_side(reads).await;
    all.retain(|object| !object.is_outdated || object.diagnosis.state != State::Missing || !object.drift.is_empty());
    if is_deleting {
        all.retain(|object| object.diagnosis.state != State::Missing && !object.has_finished());
        all.iter_mut().filter(|object| !object.uid.is_empty()).for_each(Inspected::expect_deletion);
    }
    // The workload of a component has no trait, so it comes first.
    all.sort_by_key(|object| (object.entry.from_trait.clone(), object.entry.key()));
    all
}

/// Returns the entries that the deletion of an Application may have to wait for. Their trackers are terminating.
fn remaining(trackers: &Trackers) -> BTreeMap<ResourceKey, (&Tracker, &Entry)> {
    let trackers = trackers.iter().filter(|tracker| !tracker.is_archived());
    trackers.flat_map(|tracker| tracker.entries.iter().map(move |entry| (entry.key(), (tracker, entry)))).collect()
}

/// Reads one object. Its drift is compared if `healing` is the Application that heals it.
async fn read<'a>(
    clusters: Clusters<'_>,
    tracker: &Tracker,
    entry: &'a Entry,
    healing: Option<&Value>,
    is_outdated: bool,
) -> Inspected<'a> {
    let unread = |diagnosis| Inspected {
        entry,
        component: entry.component.to_string(),
        uid: String::new(),
        diagnosis,
        is_outdated,
        drift: Vec::new(),
        warning: None,
        pods: Pods::default(),
    };
    let live = match clusters.read(entry).await {
        Ok(live) => live,
        Err(Unreadable::NotVisible(why)) => return unread(Diagnosis::new(State::NotVisible, "Forbidden", why)),
        Err(Unreadable::Failed(why)) => return unread(Diagnosis::new(State::Unknown, "", why)),
    };
    // An inferred entry has no manifest for a Job that may have finished.
    let has_finished = tracker.has_finished(entry) || entry.raw.is_none() && entry.identity.kind.kind == "Job";
    let is_replaced = |live| entry.raw.as_ref().is_some_and(|raw| run_once::is_of_other_version(live, raw));
    let mut object = match &live {
        Some(live) if has_finished && is_replaced(live) => {
            unread(Diagnosis::new(State::Unknown, FINISHED, "it runs once, and another version has replaced it"))
        }
        None if has_finished => unread(Diagnosis::new(State::Unknown, FINISHED, "it runs once and no longer exists")),
        None => unread(Diagnosis::new(State::Missing, "NotFound", "")),
        Some(live) => {
            let pods = pods::of(clusters, entry, live).await;
            let mut object =
                unread(diagnose(live, entry.raw.as_ref(), pods.as_ref().and_then(|pods| pods.worst.as_ref())));
            if object.component.is_empty() {
                object.component = live.label(names::COMPONENT).unwrap_or_default().to_owned();
            }
            Inspected { uid: live.uid().to_owned(), pods: pods.unwrap_or_default(), ..object }
        }
    };
    let Some(application) = healing else { return object };
    match diff::healing(clusters.fleet, application, tracker, entry, live.clone())
        .await
        .map_err(|error| error.to_string())
    {
        Err(why) | Ok(Some(Change { effect: Effect::Action(Action::Error(why)), .. })) => {
            object.warning = Some(format!("failed to compare {} with its manifest: {why}", located(entry)));
        }
        Ok(change) => object.drift = change.map(|change| drift::fields(&change, live.as_ref())).unwrap_or_default(),
    }
    object
}

impl Inspected<'_> {
    /// Returns whether it ran once and no longer exists, which is not a problem.
    pub fn has_finished(&self) -> bool {
        self.diagnosis.state == State::Unknown && self.diagnosis.reason == FINISHED
    }

    /// Returns the name of the object with the cause of its health.
    pub fn cause(&self) -> String {
        self.diagnosis.cause(self.entry)
    }

    /// Marks an existing object of an Application that is being deleted.
    fn expect_deletion(&mut self) {
        self.diagnosis.state = State::Progressing;
        if self.diagnosis.reason != TERMINATING {
            self.diagnosis = Diagnosis::new(State::Progressing, "", "its Application is being deleted");
        }
    }

    /// Returns the object as it appears in the result.
    pub fn to_value(&self) -> Value {
        map! {
            "key" => key(self.entry),
            "uid" => self.uid.as_str(),
            "health" => self.diagnosis.state,
            "reason" => self.diagnosis.reason.as_str(),
            "message" => self.diagnosis.message.as_str(),
            "trait" => if self.entry.from_trait == AUXILIARY { "" } else { self.entry.from_trait.as_str() },
            "outdated" => self.is_outdated,
            "drifted" => !self.drift.is_empty(),
            "pods" => self.pods.shown.clone(),
            "podsOmitted" => count(self.pods.omitted),
            "podsMessage" => self.pods.message.as_str(),
        }
        .into()
    }
}
