//! Lists the volumes that have a record.

use super::record::{ORIGINAL_POLICY, Policy};
use super::secrets;
use super::volume::{Binding, ClaimRef, Volume};
use client::resources::{NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES};
use client::{Client, Error, ListParams, Resource};
use jiff::Timestamp;
use object::Value;
use runtime::internal::for_each_listed;
use std::collections::{BTreeMap, BTreeSet};

const PAGE_SIZE: u32 = 500;

/// A volume that is protected or retained.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The name of the PersistentVolume.
    pub volume: String,
    /// The tenant to which it can return.
    pub tenant: Option<String>,
    /// The namespace of its last claim.
    pub namespace: String,
    /// The name of its last claim.
    pub claim: String,
    /// Its size.
    pub capacity: String,
    /// Whether it is in use.
    pub state: State,
    /// The reclaim policy that applies after the retention, unless the record is invalid.
    pub original_policy: Option<&'static str>,
    /// When the retention ends, if that is known.
    pub expires: Option<Timestamp>,
    /// The names of the Secrets of which it has a copy.
    pub secrets: BTreeSet<String>,
}

/// The state of an [`Entry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The volume has a claim.
    Bound,
    /// Its claim is gone.
    Released,
    /// It waits for a claim of the recorded name.
    Reserved,
    /// An administrator has offered it to any claim.
    Available,
    /// Its record cannot be parsed.
    Invalid,
}

impl State {
    /// Returns the name of the state in output.
    pub fn name(self) -> &'static str {
        match self {
            State::Bound => "Bound",
            State::Released => "Released",
            State::Reserved => "Reserved",
            State::Available => "Available",
            State::Invalid => "Invalid",
        }
    }
}

/// Returns the volumes that are protected or retained, ordered by their claims.
///
/// # Errors
///
/// The user may not list volumes, claims and namespaces, or a request fails.
pub async fn list(client: &Client) -> Result<Vec<Entry>, Error> {
    let volumes = read_all(client, &PERSISTENT_VOLUMES).await?;
    let claims = read_all(client, &PERSISTENT_VOLUME_CLAIMS).await?;
    let namespaces = read_all(client, &NAMESPACES).await?;
    let mut entries = Vec::new();
    for volume in volumes.values().filter(|volume| volume.annotation(ORIGINAL_POLICY).is_some()) {
        let reference = ClaimRef::of(volume);
        let claim = reference.and_then(|claim| claims.get(&claim.key()));
        let namespace = reference.and_then(|claim| namespaces.get(claim.namespace));
        entries.extend(entry(volume, claim, namespace));
    }
    entries.sort_by_cached_key(|entry| (entry.namespace.clone(), entry.claim.clone(), entry.expires));
    Ok(entries)
}

fn entry(object: &Value, claim: Option<&Value>, namespace: Option<&Value>) -> Option<Entry> {
    let reference = ClaimRef::of(object);
    let invalid = Entry {
        volume: object.name().to_owned(),
        tenant: None,
        namespace: reference.map_or("", |claim| claim.namespace).to_owned(),
        claim: reference.map_or("", |claim| claim.name).to_owned(),
        capacity: object.str_at(&["spec", "capacity", "storage"]).unwrap_or_default().to_owned(),
        state: State::Invalid,
        original_policy: None,
        expires: None,
        secrets: BTreeSet::new(),
    };
    let Ok(volume) = Volume::read(object, claim, namespace) else { return Some(invalid) };
    let Ok(copies) = secrets::read(object) else { return Some(invalid) };
    let record = volume.record.as_ref().filter(|_| volume.policy == Policy::Retain)?;
    let state = match volume.binding() {
        Binding::Bound(_) | Binding::Incomplete => State::Bound,
        Binding::Released | Binding::Locked => State::Released,
        Binding::Reserved => State::Reserved,
        Binding::Unclaimed => State::Available,
    };
    let original_policy = volume.original_policy(record);
    let deadline = record.deadline.as_ref().filter(|_| state != State::Bound && original_policy != Policy::Retain);
    Some(Entry {
        tenant: record.tenant.clone(),
        namespace: record.claim.namespace().to_owned(),
        claim: record.claim.name().to_owned(),
        state,
        original_policy: Some(original_policy.name()),
        expires: deadline.map(|deadline| deadline.expires),
        secrets: copies.into_iter().filter(|copy| copy.sealed.is_some()).map(|copy| copy.name).collect(),
        ..invalid
    })
}

async fn read_all(client: &Client, resource: &Resource) -> Result<BTreeMap<String, Value>, Error> {
    let mut objects = BTreeMap::new();
    let params = ListParams { limit: PAGE_SIZE, ..ListParams::default() };
    for_each_listed(&client.api(resource), "", params, |object| {
        objects.insert(client::cache::key(&object), object);
    })
    .await?;
    Ok(objects)
}
