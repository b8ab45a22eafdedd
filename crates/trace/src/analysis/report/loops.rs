//! Update loops: a client whose write triggers its own next write.

use super::Update;
use super::activity::{Activity, Class};
use super::bursts::Bursts;
use super::finding::{Kind, Symptom};
use super::series::{DOUBTFUL, INDISTINGUISHABLE, MAX_INTERVAL, REST, Series, find_or_push};
use crate::analysis::call::{hash, is_workload};
use crate::analysis::client::ClientId;
use crate::record::{Change, Effect};

/// The number of writes that an object needs to settle after an edit. They count as progress.
const SETTLING_WRITES: u32 = 3;
const MAX_FIELDS: usize = 5;
/// The number of recent writes in which a set of fields counts as recurring.
const RECENT_WRITES: usize = 4;
/// A single burst is no evidence, however low the threshold.
const MIN_BURSTS: u64 = 2;

/// The update loops on one object.
#[derive(Default)]
pub(super) struct Loops {
    writes_since_edit: u32,
    /// Whether the last writer had read the object, so that the next write may be a controller's response to a test.
    follows_read: bool,
    /// The hashes of the fields that the last writes changed, latest first.
    recent_fields: [u64; RECENT_WRITES],
    candidates: Vec<Candidate>,
}

struct Candidate {
    client: ClientId,
    class: Class,
    series: Series,
    /// The writes that change the same fields again without a read. Steps towards a goal change different fields.
    rewrites: Series,
    bursts: Bursts,
    last_write: i64,
    /// The fields that changed when the series reached its peak.
    fields: Vec<String>,
}

impl Loops {
    /// Counts an update, and returns its class as a cause of other writes. A heartbeat has none.
    pub fn observe(&mut self, update: &Update<'_>, activity: &Activity) -> Option<Class> {
        let fields = update.effect.changes.iter().fold(0, |fields, change| hash(&(fields, &change.path)));
        let class = classify(update, fields == self.recent_fields[0])?;
        let is_rewrite = self.recent_fields.contains(&fields) && !update.has_read;
        self.recent_fields.rotate_right(1);
        self.recent_fields[0] = fields;
        if class == Class::Progress {
            self.writes_since_edit = 0;
            self.candidates.iter_mut().for_each(|candidate| candidate.bursts.restart());
            return Some(class);
        }
        self.writes_since_edit = self.writes_since_edit.saturating_add(1);
        let follows_read = std::mem::replace(&mut self.follows_read, update.has_read);
        if class != Class::Managed || !(update.has_read || follows_read) {
            self.repeat(update, class, is_rewrite, activity);
        }
        let is_settling = class != Class::StatusTimestamps && self.writes_since_edit <= SETTLING_WRITES;
        Some(if is_settling { Class::Progress } else { class })
    }

    fn repeat(&mut self, update: &Update<'_>, class: Class, is_rewrite: bool, activity: &Activity) {
        let (client, time) = (update.call.client, update.call.request.time);
        let candidate = find_or_push(
            &mut self.candidates,
            |candidate| candidate.client == client && candidate.class == class,
            || Candidate {
                client,
                class,
                series: Series::default(),
                rewrites: Series::default(),
                bursts: Bursts::default(),
                last_write: time,
                fields: vec![],
            },
        );
        if time.saturating_sub(candidate.last_write) > MAX_INTERVAL {
            candidate.series.interrupt();
            candidate.rewrites.interrupt();
            candidate.bursts.interrupt();
        }
        candidate.last_write = time;
        // The timestamps of conditions make recurring phases look new.
        let changes =
            update.effect.changes.iter().filter(|change| class == Class::StatusTimestamps || !changes_time(change));
        candidate.bursts.observe(changes, activity.causes_of(class));
        if is_rewrite {
            candidate.rewrites.repeat(activity.causes_of(class));
        }
        let peak = candidate.series.peak;
        candidate.series.repeat(activity.causes_of(class));
        let paths = update.effect.changes.iter().take(MAX_FIELDS).map(|change| &change.path);
        if candidate.series.peak > peak && !paths.clone().eq(&candidate.fields) {
            candidate.fields = paths.cloned().collect();
        }
    }

    /// Returns the loops on an object whose history ended at the time `end`.
    pub fn symptoms(&self, threshold: u64, end: i64) -> Vec<Symptom> {
        let symptom = |candidate: &Candidate| {
            let count = candidate.loop_length(threshold, end)?;
            Some(Symptom {
                fields: candidate.fields.clone(),
                ..Symptom::new(Kind::UpdateLoop, candidate.client, count)
            })
        };
        self.candidates.iter().filter_map(symptom).collect()
    }
}

impl Candidate {
    /// Returns the number of writes in the loop, if there is one.
    fn loop_length(&self, threshold: u64, end: i64) -> Option<u64> {
        let factor = match self.class {
            Class::StatusTimestamps => 1,
            Class::Controller if self.rewrites.peak >= threshold => 1,
            Class::Controller => DOUBTFUL,
            _ if end.saturating_sub(self.last_write) < REST => DOUBTFUL,
            _ => INDISTINGUISHABLE,
        };
        let is_loop =
            self.series.peak >= threshold * factor || self.bursts.peak.bursts >= MIN_BURSTS.max(threshold.div_ceil(2));
        is_loop.then_some(self.series.peak.max(self.bursts.peak.writes))
    }
}

/// Returns whether an update changes the Pod template of a workload, or only stamps it with the time. The progress of
/// a rollout does not justify either, as it does the next step of `replicas` or of a partition.
pub(super) fn is_rollout(effect: &Effect) -> bool {
    let changes_template = effect.changes.iter().any(|change| change.path.starts_with("spec.template."));
    is_workload(effect) && (changes_template || effect.changes.iter().all(changes_time))
}

/// Returns the class of an update. `is_repeated` means that the previous update changed the same fields.
fn classify(update: &Update<'_>, is_repeated: bool) -> Option<Class> {
    let effect = update.effect;
    let all = |is_match: fn(&Change) -> bool| effect.omitted == 0 && effect.changes.iter().all(is_match);
    let only_timestamps = all(changes_time);
    let only_status = all(|change| change.path.starts_with("status."));
    if all(|change| changes_time(change) || is_heartbeat(change)) && effect.changes.iter().any(is_heartbeat) {
        return None;
    }
    if only_timestamps && only_status {
        return Some(Class::StatusTimestamps);
    }
    // Tests write the status of built-in kinds, in place of the kubelet and the workload controllers.
    let is_managed = if only_status { kinds::in_group(&effect.group).is_empty() } else { !effect.owner.is_empty() };
    if update.is_separate && (is_managed || !update.has_read) {
        return Some(Class::Controller);
    }
    let is_stamp = only_timestamps
        || is_repeated && !update.has_read && all(|change| change.path.starts_with("metadata.annotations"));
    Some(if update.is_watching && (is_managed || is_stamp) { Class::Managed } else { Class::Progress })
}

fn changes_time(change: &Change) -> bool {
    [&change.old, &change.new].iter().all(|value| value.as_deref().is_some_and(is_timestamp))
}

/// Returns whether a JSON value starts like a time in the format of RFC 3339, or of Go's `Time.String`.
fn is_timestamp(value: &str) -> bool {
    const SHAPE: &[u8] = b"\"0000-00-00T00:00";
    let fits = |(expected, byte): (&u8, u8)| match expected {
        b'0' => byte.is_ascii_digit(),
        b'T' => matches!(byte, b'T' | b' '),
        _ => byte == *expected,
    };
    value.len() > SHAPE.len() && SHAPE.iter().zip(value.bytes()).all(fits)
}

fn is_heartbeat(change: &Change) -> bool {
    let path = change.path.to_ascii_lowercase();
    path.contains("heartbeat") || path.contains("renewtime")
}
