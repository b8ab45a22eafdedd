//! Observations that the concurrent reads and writes of one reconciliation pass to each other.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use compact_str::CompactString;
use confidential::Redactor;
use keeper::Identity;
use keeper::internal::moves::{self, SavedTenants};
use keeper::internal::restore::Arrival;
use object::Value;
use parking_lot::Mutex;

use crate::api::revision::Restored;
use crate::tracker::{Entry, ResourceKey};

/// Observations by Application (`NAMESPACE/NAME`). They last for one reconciliation.
#[derive(Default)]
pub(crate) struct Journal(Mutex<HashMap<String, Observations>>);

#[derive(Default)]
struct Observations {
    /// The outcomes of finished workloads, by object and ApplicationRevision.
    outcomes: HashMap<(ResourceKey, String), Value>,
    /// The workloads whose absence is no sign of success.
    due: Vec<ResourceKey>,
    drift: Vec<String>,
    replaced_data: Vec<String>,
    /// The objects that were orphaned because they are in another tenant.
    foreign: Vec<String>,
    kept_data: BTreeMap<ResourceKey, String>,
    warnings: Vec<String>,
    copies: Copies,
    is_first_deployment: bool,
    /// The ApplicationRevision that runs again after a restore from a backup.
    restored: Option<(String, Restored)>,
    saved_tenants: Option<Arc<SavedTenants>>,
    arrival: Arrival,
    /// The other namespaces of the Application that it has seen in a tenant.
    tenant_namespaces: Vec<String>,
    /// The declared objects that exist with someone else's data.
    taken: Vec<Identity>,
    /// The objects for which no tracker proves that the tenant may delete them.
    unproven: HashSet<ResourceKey>,
    redactor: Arc<Mutex<Redactor>>,
    disclosures: usize,
}

/// Live objects by cluster and identity.
pub(crate) type Copies = HashMap<(CompactString, Identity), LiveCopy>;

/// A live object as a response or a list had it.
#[derive(Clone)]
pub(crate) struct LiveCopy {
    pub object: Arc<Value>,
    /// Whether it was listed with the manager's permissions instead of the Application's.
    pub is_listed: bool,
}

impl Journal {
    /// Begins a reconciliation with the objects that were listed for it.
    pub fn open(&self, owner: &str, application: &Value, copies: Copies) {
        let (saved_tenants, arrival) = (SavedTenants::of(application).map(Arc::new), Arrival::of(application));
        let tenant_namespaces = moves::recorded(application).map(|(name, _)| name.to_owned()).collect();
        let observations =
            Observations { copies, saved_tenants, arrival, tenant_namespaces, ..Observations::default() };
        self.0.lock().insert(owner.to_owned(), observations);
    }

    /// Returns whether an Application has seen a namespace in a tenant.
    pub fn had_tenant(&self, owner: &str, namespace: &str) -> bool {
        self.0.lock().get(owner).is_some_and(|it| it.tenant_namespaces.iter().any(|name| name == namespace))
    }

    /// Returns when and how an Application was created.
    pub fn arrival(&self, owner: &str) -> Arrival {
        self.0.lock().get(owner).map(|observations| observations.arrival.clone()).unwrap_or_default()
    }

    /// Returns the tenants for which a restored Application had written.
    pub fn saved_tenants(&self, owner: &str) -> Option<Arc<SavedTenants>> {
        self.0.lock().get(owner)?.saved_tenants.clone()
    }

    /// Notes a declared object that exists with someone else's data.
    pub fn note_taken(&self, owner: &str, id: Identity) {
        if let Some(observations) = self.0.lock().get_mut(owner) {
            observations.taken.push(id);
        }
    }

    /// Returns the objects that [`Journal::note_taken`] has noted.
    pub fn taken(&self, owner: &str) -> Vec<Identity> {
        self.0.lock().get(owner).map(|observations| observations.taken.clone()).unwrap_or_default()
    }

    /// Retains a response, or discards the copy of an object whose state is unknown.
    pub fn note_copy(&self, owner: &str, entry: &Entry, object: Option<Value>) {
        let mut all = self.0.lock();
        let Some(Observations { copies, .. }) = all.get_mut(owner) else { return };
        let key = (entry.cluster.clone(), entry.identity.clone());
        match object {
            Some(object) => copies.insert(key, LiveCopy { object: Arc::new(object), is_listed: false }),
            None => copies.remove(&key),
        };
    }

    /// Returns the retained copy of an object. It may be outdated.
    pub fn copy(&self, owner: &str, entry: &Entry) -> Option<LiveCopy> {
        self.0.lock().get(owner)?.copies.get(&(entry.cluster.clone(), entry.identity.clone())).cloned()
    }

    /// Discards all copies of an Application's objects.
    pub fn forget_copies(&self, owner: &str) {
        if let Some(observations) = self.0.lock().get_mut(owner) {
            observations.copies.clear();
        }
    }

    /// Notes whether this is the first attempt to deploy an Application, so that its objects are unlikely to exist.
    pub fn set_first_deployment(&self, owner: &str, is_first: bool) {
        if let Some(observations) = self.0.lock().get_mut(owner) {
            observations.is_first_deployment = is_first;
        }
    }

    /// Returns what [`Journal::set_first_deployment`] noted.
    pub fn is_first_deployment(&self, owner: &str) -> bool {
        self.0.lock().get(owner).is_some_and(|observations| observations.is_first_deployment)
    }

    /// Notes whether a revision runs again after a restore.
    pub fn note_restored(&self, owner: &str, revision: &str, state: Option<Restored>) {
        self.0.lock().entry(owner.to_owned()).or_default().restored = state.map(|state| (revision.to_owned(), state));
    }

    /// Returns the state that [`Journal::note_restored`] has noted for a revision.
    pub fn restored(&self, owner: &str, revision: &str) -> Option<Restored> {
        self.0.lock().get(owner)?.restored.clone().filter(|(name, _)| name == revision).map(|(_, state)| state)
    }

    /// Returns that state for the current revision, whichever that is.
    pub fn restored_version(&self, owner: &str) -> Option<Restored> {
        self.0.lock().get(owner)?.restored.clone().map(|(_, state)| state)
    }

    /// Notes the objects for which no tracker proves that the tenant may delete them.
    pub fn note_unproven(&self, owner: &str, keys: HashSet<ResourceKey>) {
        self.0.lock().entry(owner.to_owned()).or_default().unproven = keys;
    }

    /// Returns whether [`Journal::note_unproven`] has noted an object.
    pub fn is_unproven(&self, owner: &str, entry: &Entry) -> bool {
        self.0.lock().get(owner).is_some_and(|it| it.unproven.contains(&entry.key()))
    }

    /// Notes that a run-to-completion workload has finished for a revision.
    pub fn note_outcome(&self, owner: &str, key: ResourceKey, revision: &str, outcome: Value) {
        self.0.lock().entry(owner.to_owned()).or_default().outcomes.insert((key, revision.to_owned()), outcome);
    }

    /// Forgets the outcome of a workload that runs again.
    pub fn forget_outcome(&self, owner: &str, key: ResourceKey, revision: &str) {
        self.0.lock().entry(owner.to_owned()).or_default().outcomes.remove(&(key, revision.to_owned()));
    }

    /// Notes that a workload has to run, unless it has an outcome.
    pub fn note_due(&self, owner: &str, key: ResourceKey) {
        self.0.lock().entry(owner.to_owned()).or_default().due.push(key);
    }

    /// Returns whether a workload has to run, unless it has an outcome.
    pub fn is_due(&self, owner: &str, key: &ResourceKey) -> bool {
        self.0.lock().get(owner).is_some_and(|observed| observed.due.contains(key))
    }

    /// Returns the outcome of a workload, if it has finished for a revision.
    pub fn outcome(&self, owner: &str, key: ResourceKey, revision: &str) -> Option<Value> {
        self.0.lock().get(owner)?.outcomes.get(&(key, revision.to_owned())).cloned()
    }

    /// Returns the values of Secrets that the templates and steps of an Application have received.
    pub fn redactor(&self, owner: &str) -> Arc<Mutex<Redactor>> {
        self.0.lock().get(owner).map(|observations| observations.redactor.clone()).unwrap_or_default()
    }

    /// Notes the Secrets in a value that a template or a step receives.
    pub fn note_secrets(&self, owner: &str, value: &Value) {
        self.redactor(owner).lock().note_secrets(value);
    }

    /// Notes that a template or a chart has received confidential data, which any part of its result can derive from.
    /// `values` are removed from messages.
    pub fn note_disclosure(&self, owner: &str, values: &Value) {
        self.redactor(owner).lock().note_values(values);
        if let Some(observations) = self.0.lock().get_mut(owner) {
            observations.disclosures += 1;
        }
    }

    /// Returns how often [`Journal::note_disclosure`] was called in this reconciliation.
    pub fn disclosures(&self, owner: &str) -> usize {
        self.0.lock().get(owner).map_or(0, |observations| observations.disclosures)
    }

    /// Returns a message without the values of the noted Secrets.
    pub fn redact(&self, owner: &str, message: &str) -> String {
        self.redactor(owner).lock().redact(message)
    }

    /// Notes a correction of drift.
    pub fn note_drift(&self, owner: &str, description: String) {
        self.0.lock().entry(owner.to_owned()).or_default().drift.push(description);
    }

    /// Returns whether drift has been corrected.
    pub fn has_drift(&self, owner: &str) -> bool {
        self.0.lock().get(owner).is_some_and(|observations| !observations.drift.is_empty())
    }

    /// Notes the description of an object that healing has recreated without its data.
    pub fn note_replaced_data(&self, owner: &str, object: String) {
        self.0.lock().entry(owner.to_owned()).or_default().replaced_data.push(object);
    }

    /// Removes and returns what [`Journal::note_replaced_data`] has noted.
    pub fn take_replaced_data(&self, owner: &str) -> Vec<String> {
        let mut all = self.0.lock();
        all.get_mut(owner).map(|observations| std::mem::take(&mut observations.replaced_data)).unwrap_or_default()
    }

    /// Notes the message about a change that was not applied, because it would destroy data.
    pub fn note_kept_data(&self, owner: &str, entry: &Entry, message: String) {
        self.0.lock().entry(owner.to_owned()).or_default().kept_data.insert(entry.key(), message);
    }

    /// Returns whether [`Journal::note_kept_data`] has noted an object.
    pub fn keeps_data(&self, owner: &str, entry: &Entry) -> bool {
        self.0.lock().get(owner).is_some_and(|it| !it.kept_data.is_empty() && it.kept_data.contains_key(&entry.key()))
    }

    /// Returns the messages that [`Journal::note_kept_data`] has noted.
    pub fn kept_data(&self, owner: &str) -> Vec<String> {
        self.0.lock().get(owner).map(|it| it.kept_data.values().cloned().collect()).unwrap_or_default()
    }

    /// Notes an object that was orphaned because it is in another tenant.
    pub fn note_foreign(&self, owner: &str, object: String) {
        if let Some(observations) = self.0.lock().get_mut(owner) {
            observations.foreign.push(object);
        }
    }

    /// Removes and returns the objects that [`Journal::note_foreign`] has noted.
    pub fn take_foreign(&self, owner: &str) -> Vec<String> {
        self.0.lock().get_mut(owner).map(|observations| std::mem::take(&mut observations.foreign)).unwrap_or_default()
    }

    /// Notes a warning about a Helm release.
    pub fn note_warning(&self, owner: &str, message: String) {
        self.0.lock().entry(owner.to_owned()).or_default().warnings.push(message);
    }

    /// Removes and returns the warnings of an Application.
    pub fn take_warnings(&self, owner: &str) -> Vec<String> {
        self.0.lock().get_mut(owner).map(|observations| std::mem::take(&mut observations.warnings)).unwrap_or_default()
    }

    /// Discards the observations of an Application and returns its drift corrections.
    pub fn close(&self, owner: &str) -> Vec<String> {
        self.0.lock().remove(owner).map(|observations| observations.drift).unwrap_or_default()
    }
}
