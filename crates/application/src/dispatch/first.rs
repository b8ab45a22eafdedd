//! The first deployment of an Application, which needs fewer requests than an update.
//!
//! Its objects are unlikely to exist, so they are not read first. Objects that have no effect by themselves also skip the
//! dry run: they are created before the rest of their batch, so a rejection still keeps any workload from starting. After
//! the first failure, every object takes the ordinary path.

use std::collections::HashSet;

use futures_util::FutureExt;
use object::Value;

use super::record::Slot;
use super::write::{Attempt, Writer};
use super::{Dispatcher, Error, side_by_side};
use crate::merge::normalize::is_core;
use crate::merge::three_way::Rights;
use crate::policy::Stage;
use crate::tracker::{Entry, ResourceKey};

/// A batch of at most this many objects is cheap enough to get a complete dry run.
pub(super) const SMALL_BATCH: usize = 4;

impl Writer<'_> {
    /// Returns whether an object is created without checking first that it is absent.
    pub(super) fn assumes_absent(&self, desired: &Value) -> bool {
        self.fleet.journal.is_first_deployment(self.owner) && self.policies.rights(desired) == Rights::default()
    }

    /// Returns whether an object is created without a dry run. For a confined Application, the dry run is the proof of
    /// its permission.
    pub(super) fn skips_dry_run(&self, entry: &Entry) -> bool {
        entry.raw.as_ref().is_some_and(|raw| {
            let is_inert = ["ConfigMap", "Secret", "ServiceAccount"].iter().any(|kind| is_core(raw, kind));
            is_inert && self.assumes_absent(raw) && !self.is_confined()
        })
    }
}

impl Dispatcher<'_> {
    /// Records `entries`, and creates those of them that are `untried`.
    ///
    /// # Errors
    ///
    /// If one is not created. The new entries whose objects are known not to have been written are then removed again.
    pub(super) async fn record_and_create(
        &mut self,
        entries: &[Entry],
        untried: &HashSet<ResourceKey>,
    ) -> Result<(), Error> {
        let mut unwritten = HashSet::new();
        if !untried.is_empty() {
            let recorded = self.recorded();
            unwritten.extend(entries.iter().map(Entry::key).filter(|key| !recorded.contains_key(key)));
        }
        self.record(entries).await?;
        self.claim();
        let writer = self.writer;
        let work = entries.iter().filter(|entry| untried.contains(&entry.key())).filter_map(|entry| {
            let (desired, attempt) = (entry.raw.as_ref()?, Attempt::Real { is_new: true });
            let work = async move { (entry.key(), writer.converge(entry, desired, Stage::Update, attempt).await) };
            Some((entry.cluster.clone(), work.boxed()))
        });
        let mut errors = Vec::new();
        for (key, outcome) in side_by_side(work.collect()).await {
            if !outcome.as_ref().is_err_and(is_rejection) {
                unwritten.remove(&key);
            }
            errors.extend(outcome.err());
        }
        if !errors.is_empty() {
            self.forget(Slot::Current, &unwritten).await?;
            self.forget(Slot::Root, &unwritten).await?;
            self.claim();
        }
        Error::check(errors)
    }
}

/// Returns whether an error proves that nothing was written.
fn is_rejection(error: &Error) -> bool {
    match error {
        Error::Request { source, .. } => matches!(source.code(), 400 | 403 | 404 | 413 | 422),
        error => matches!(error, Error::Denied(_) | Error::Terminating(_)),
    }
}
