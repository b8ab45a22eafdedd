//! Relates Secrets to the data and the workloads that leave an Application, in the same cluster.
//!
//! The relation is stored on each Secret that stays, so that a later prune still knows it.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use client::Patch;
use client::resources::SECRETS;
use keeper::internal::prune::is_parent;
use keeper::internal::removal::links::{self, NEEDED_BY, Volume, Volumes};
use keeper::internal::removal::{Cause, Consumed, Role, Standing, Verdict};
use keeper::{Identity, Kind, ObjectKey};
use object::{Value, map};
use runtime::internal::Semantics;

use super::garbage::{Found, Garbage, Item};
use super::needs::Remainder;
use crate::api::metadata::Object;
use crate::api::spec;
use crate::dispatch::Error;
use crate::dispatch::write::{Writer, patching};
use crate::tracker::{Entry, ResourceKey};

/// A Secret that outlives a sweep, and the volumes that it has to name before they or their workloads leave.
pub(super) struct Link {
    pub secret: Entry,
    pub volumes: Volumes,
    /// The positions of the items that supply the volumes.
    pub sources: Vec<usize>,
}

/// An item that is a volume, creates some, or mounts some.
struct Source<'a> {
    position: usize,
    item: &'a Item,
    volumes: Volumes,
}

impl Source<'_> {
    /// Returns whether the item uses a Secret, or shares one of its `units`. One of an unknown unit may share any.
    fn concerns(&self, secret: &Entry, units: &[String]) -> bool {
        let own = &self.item.part.units;
        is_near(&self.item.entry, secret)
            && (own.is_empty() || own.iter().any(|unit| units.contains(unit)) || uses(self.item, secret))
    }
}

/// Adds each Secret to the units of the workloads that use it, and of the volumes that it is linked with. Its volumes that are
/// neither garbage nor deployed become its `outside_volumes`.
pub(super) fn join(items: &mut [Item], remainder: &Remainder, semantics: Semantics) {
    let (sources, mut joined) = (sources(items, remainder, semantics), Vec::new());
    let by_key: HashMap<ResourceKey, &Item> = leaving(items).map(|(_, item)| (item.entry.key(), item)).collect();
    let workloads = Vec::from_iter(items.iter().filter(|item| !links::used_secrets(item.object()).is_empty()));
    for (position, secret) in items.iter().enumerate().filter(|(_, item)| item.part.role == Role::Secret) {
        let users = workloads.iter().filter(|item| uses(item, &secret.entry));
        let mut units = Vec::from_iter(users.flat_map(|item| item.part.units.iter().cloned()));
        let mut volumes = links::recorded(secret.object());
        for source in sources.iter().filter(|source| source.concerns(&secret.entry, &secret.part.units)) {
            volumes.extend(source.volumes.iter().cloned());
        }
        volumes.retain(|volume| {
            let key = key_of(volume, &secret.entry);
            units.extend(by_key.get(&key).into_iter().flat_map(|item| item.part.units.iter().cloned()));
            // A tracker can still list a volume that an earlier sweep has orphaned.
            let has_left = |item: &&Item| matches!(item.found, Found::Gone);
            by_key.get(&key).is_none_or(has_left) && !remainder.deploys(&key)
        });
        joined.push((position, units, volumes));
    }
    for (position, units, volumes) in joined {
        if let Some(secret) = items.get_mut(position) {
            secret.part.units.extend(units);
            secret.outside_volumes = volumes;
        }
    }
}

/// Finds out whether any claim of a Secret's `outside_volumes` remains.
pub(super) async fn look_outside(writer: Writer<'_>, secret: &mut Item) {
    let (entry, volumes) = (&secret.entry, secret.outside_volumes.clone());
    let read = async {
        let client = writer.fleet.client_as(&entry.cluster, None).map_err(Error::Cluster)?;
        let remaining = links::remaining(&client, &entry.identity.namespace, volumes).await;
        remaining.map_err(|error| Error::request(&entry.identity, error))
    };
    match read.await {
        Ok(remaining) => secret.part.is_beside_data |= !remaining.is_empty(),
        Err(error) => secret.found = Found::failed(writer, &entry.cluster, error.into()),
    }
}

impl Garbage {
    /// Notes the Secrets that the workloads of others need for their claims.
    pub(super) async fn look_for_consumers(&mut self, writer: Writer<'_>) {
        let leaving: HashSet<ResourceKey> = self.items.iter().map(|item| item.entry.key()).collect();
        let is_open = |item: &&mut Item| {
            item.part.role == Role::Secret
                && !item.part.is_beside_data
                && !matches!(item.cause, Cause::Held(_))
                && matches!(item.found, Found::Present(_))
                && item.is_candidate()
        };
        let mut places = BTreeMap::<_, Vec<&mut Item>>::new();
        for secret in self.items.iter_mut().filter(is_open) {
            places
                .entry((secret.entry.cluster.clone(), secret.entry.identity.namespace.clone()))
                .or_default()
                .push(secret);
        }
        for ((cluster, namespace), secrets) in places {
            let is_own = |object: &ObjectKey| {
                let key = ResourceKey { cluster: cluster.clone(), object: object.clone() };
                leaving.contains(&key) || self.remainder.describes(&key)
            };
            let read = async {
                let client = writer.fleet.client_as(&cluster, None).map_err(Error::Cluster)?;
                Ok::<_, Error>(Consumed::read(&client, &namespace, &is_own, writer.fleet.is_preview()).await?)
            };
            let consumed = read.await;
            for secret in secrets {
                match &consumed {
                    Ok(consumed) => secret.part.is_beside_data = consumed.includes(&secret.entry.identity.name),
                    Err(error) => {
                        let why = format!("failed to read the workloads in namespace {namespace}: {error}");
                        secret.found = Found::failed(writer, &cluster, why);
                    }
                }
            }
        }
    }

    /// Returns the links to store before the `verdicts` are executed.
    pub(super) fn links(&self, verdicts: &[Verdict]) -> Vec<Link> {
        let mut sources = sources(&self.items, &self.remainder, self.semantics);
        sources.retain(|source| match (verdicts.get(source.position), &source.item.found) {
            (_, Found::Failed(_) | Found::Unreachable(_)) | (None | Some(Verdict::Hold(_) | Verdict::Wait(_)), _) => {
                false
            }
            (Some(Verdict::Delete(_)), _) => !source.item.is_data(),
            (Some(_), Found::Gone) => !source.item.is_data(),
            (Some(_), Found::Present(_)) => true,
        });
        let outlives = |(item, verdict): &(&Item, &Verdict)| match verdict {
            _ if item.part.role != Role::Secret => false,
            Verdict::Hold(_) | Verdict::Wait(_) | Verdict::HandOver => true,
            // A later installation must know that the password is still needed.
            Verdict::Orphan => self.reads_neighbours && item.facts.standing == Standing::Own,
            Verdict::Delete(_) | Verdict::Leave | Verdict::Withdraw => false,
        };
        let undeleted =
            self.items.iter().zip(verdicts).filter(outlives).map(|(item, _)| (&item.entry, &item.part.units));
        let wanted = self.remainder.secrets.iter().map(|(entry, units)| (entry, units));
        let foreign = self.foreign_secrets(&sources);
        let mut all = Vec::new();
        let no_units = Vec::new();
        for (secret, units) in wanted.chain(undeleted).chain(foreign.iter().map(|entry| (entry, &no_units))) {
            let related = Vec::from_iter(sources.iter().filter(|source| source.concerns(secret, units)));
            if !related.is_empty() {
                let volumes = related.iter().flat_map(|source| source.volumes.iter().cloned()).collect();
                let sources = related.iter().map(|source| source.position).collect();
                all.push(Link { secret: secret.clone(), volumes, sources });
            }
        }
        all
    }

    /// Returns the Secrets that the `sources` use and the Application does not have. Their parents cannot see the workloads
    /// once these are deleted.
    fn foreign_secrets(&self, sources: &[Source<'_>]) -> Vec<Entry> {
        let own =
            self.items.iter().map(|item| &item.entry).chain(self.remainder.secrets.iter().map(|(entry, _)| entry));
        let mut known: BTreeSet<ResourceKey> = own.map(Entry::key).collect();
        let mut foreign = Vec::new();
        let is_in_reach =
            |item: &&Item| matches!(item.found, Found::Present(_)) && item.facts.standing == Standing::Own;
        for workload in
            sources.iter().map(|source| source.item).filter(|item| self.reads_neighbours && is_in_reach(item))
        {
            for name in links::used_secrets(workload.object()) {
                let Entry { cluster, identity, .. } = &workload.entry;
                let identity = Identity { kind: Kind::new("v1", "Secret"), name: name.into(), ..identity.clone() };
                let entry = Entry { cluster: cluster.clone(), identity, ..Entry::default() };
                foreign.extend(known.insert(entry.key()).then_some(entry));
            }
        }
        foreign
    }
}

impl Link {
    /// Stores the link, if the Secret exists and has a parent that would respect it. Returns the Secret before and after a write.
    pub async fn store(&self, writer: Writer<'_>) -> Result<Option<[Value; 2]>, Error> {
        let Entry { cluster, identity, .. } = &self.secret;
        let failed = |error| Error::request(identity, error);
        let client = writer.fleet.client_as(cluster, None).map_err(Error::Cluster)?;
        let live = client.api(&SECRETS).find(&identity.namespace, &identity.name).await.map_err(failed)?;
        let Some(live) = live.filter(links::is_linkable) else { return Ok(None) };
        let Some(annotation) = links::extended(&client, &live, &self.volumes).await.map_err(failed)? else {
            return Ok(None);
        };
        let metadata =
            map! { "resourceVersion" => live.resource_version(), "annotations" => map! { NEEDED_BY => annotation } };
        let patch = Patch::Merge(map! { "metadata" => metadata }.into());
        let cluster = writer.finalizer_cluster(cluster).map_err(Error::Cluster)?;
        let written = cluster.patch(identity, &patch, &patching(false)).await.map_err(failed)?;
        Ok(Some([live, written]))
    }
}

/// Returns the items with their positions, except the held ones that are gone or are rendered again.
fn leaving(items: &[Item]) -> impl Iterator<Item = (usize, &Item)> {
    items.iter().enumerate().filter(|(_, item)| !matches!((&item.found, item.cause), (Found::Gone, Cause::Held(_))))
}

/// Returns the items that have volumes. Before 0.5, a mounted claim counts only if it is the Application's.
fn sources<'a>(items: &'a [Item], remainder: &Remainder, semantics: Semantics) -> Vec<Source<'a>> {
    let is_listed = |key: ResourceKey| remainder.lists(&key) || items.iter().any(|item| item.entry.key() == key);
    let source = |(position, item): (usize, &'a Item)| {
        let counts = |volume: &Volume| semantics >= Semantics::V0_5 || is_listed(key_of(volume, &item.entry));
        let key = item.entry.identity.object();
        let own = links::provided(&key, item.object()).into_iter().chain(Volume::of_content(item.facts.content, &key));
        let volumes: Volumes = own.chain(links::mounted(item.object()).filter(counts)).collect();
        (!volumes.is_empty()).then_some(Source { position, item, volumes })
    };
    leaving(items).filter_map(source).collect()
}

fn uses(workload: &Item, secret: &Entry) -> bool {
    let (name, object) = (secret.identity.name.as_str(), workload.object());
    let is_used = match is_parent(&workload.entry.identity.object()) {
        true => spec::mentions(object, name),
        false => links::used_secrets(object).contains(&name),
    };
    is_near(&workload.entry, secret) && is_used
}

/// Returns whether a Secret can name an object, because that is in its namespace or in none.
fn is_near(object: &Entry, secret: &Entry) -> bool {
    object.cluster == secret.cluster && ["", &secret.identity.namespace].contains(&object.identity.namespace.as_str())
}

pub(super) fn key_of(volume: &Volume, neighbour: &Entry) -> ResourceKey {
    ResourceKey { cluster: neighbour.cluster.clone(), object: volume.key(&neighbour.identity.namespace) }
}
