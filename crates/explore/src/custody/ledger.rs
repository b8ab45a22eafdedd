//! Records who has had which data, and decides at the end of each period what is lost.

use super::containers::UNMOUNTED;
use super::holdings::{self, Asset, Holder, Holdings, Place, Stored};
use super::values::{Catalog, Origin};
use super::{Intent, Loss, Period};
use crate::differences::may_concern;
use crate::state::{Checkpoint, DataFields, Id, Object, Version, is_within};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The number of the commits and checkpoints so far.
type Moment = usize;

pub(super) struct Ledger<'a> {
    catalog: Catalog<'a>,
    /// The objects that exist, and are not being deleted.
    objects: BTreeMap<&'a Id, Stored<'a>>,
    /// The first version of each data-bearing object, by its UID.
    creations: BTreeMap<&'a str, Creation<'a>>,
    /// The assets that the user has removed.
    released: BTreeSet<Asset<'a>>,
    tenures: BTreeMap<(Holder<'a>, Asset<'a>), Tenure<'a>>,
    now: Moment,
    /// The state at the end of the previous period.
    previous: Option<&'a Checkpoint>,
}

struct Creation<'a> {
    object: &'a Object,
    moment: Moment,
    is_by_user: bool,
}

/// The time for which a holder has had an asset.
struct Tenure<'a> {
    place: Place<'a>,
    first: Moment,
    last: Moment,
    /// The last checkpoint at which it had the asset, or else `first`. Whatever it got later may have replaced it.
    confirmed: Moment,
}

impl<'a> Ledger<'a> {
    /// Prepares to follow some periods.
    pub fn new(periods: &[Period<'a>], fields: &DataFields<'_>) -> Ledger<'a> {
        let mut catalog = Catalog::default();
        let mut latest = BTreeMap::<&str, &Object>::new();
        for period in periods {
            for object in period.end.versions.iter().map(|version| &version.object).chain(&period.end.objects) {
                let previous = latest.insert(&object.uid, object);
                if period.is_by_user(object) {
                    catalog.add_provided(object, previous);
                }
                catalog.add_generated(object, fields);
            }
        }
        let (objects, creations, released, tenures) = Default::default();
        Ledger { catalog, objects, creations, released, tenures, now: 0, previous: None }
    }

    /// Takes the next period, and returns its losses.
    pub fn follow(&mut self, period: &Period<'a>) -> BTreeSet<Loss> {
        let start = self.now;
        let mut has_new_workload = false;
        for Version { object, exists } in period.end.versions.iter().filter(|_| period.intent != Intent::Setup) {
            has_new_workload |= object.id.is_workload() && *exists && !self.objects.contains_key(&object.id);
            self.commit(object, *exists, period.is_by_user(object));
            let mut holdings = holdings::of(&self.objects);
            // Within a step, the operator may still replace whatever no container has had. A new one may read any Secret.
            let used = holdings.keys().filter(|(holder, _)| matches!(holder, Holder::Container(..)));
            let used = BTreeSet::from_iter(used.map(|(_, asset)| *asset));
            holdings.retain(|(_, asset), place| {
                let is_readable = has_new_workload && place.object.id.builtin_kind() == "Secret";
                used.contains(asset) || is_readable || self.is_provided(*asset)
            });
            self.record(&holdings);
        }
        self.objects.clear();
        for object in &period.end.objects {
            self.commit(object, true, period.intent == Intent::Setup);
        }
        let holdings = holdings::of(&self.objects);
        self.record(&holdings);
        let losses = self.settle(period, start, &holdings);
        self.previous = Some(period.end);
        losses
    }

    fn commit(&mut self, object: &'a Object, exists: bool, is_by_user: bool) {
        let new = (exists && !object.is_terminating()).then(|| Stored::new(object, &mut self.catalog));
        if is_by_user {
            let is_namespace = new.is_none() && object.id.builtin_kind() == "Namespace";
            let is_replaced = |id: &Id| *id == object.id || (is_namespace && id.namespace == object.id.name);
            let replaced = self.objects.values().filter(|old| is_replaced(&old.object.id));
            self.released.extend(replaced.flat_map(|old| &old.assets).map(|(asset, _)| *asset));
            for (asset, _) in new.iter().flat_map(|new| &new.assets) {
                self.released.remove(asset);
            }
        }
        if object.has_content() {
            self.creations.entry(&object.uid).or_insert(Creation { object, moment: self.now + 1, is_by_user });
        }
        self.objects.remove(&object.id);
        self.objects.extend(new.map(|new| (&object.id, new)));
    }

    fn record(&mut self, holdings: &Holdings<'a>) {
        self.now += 1;
        let now = self.now;
        for (key, &place) in holdings {
            let tenure = self.tenures.entry(*key).or_insert(Tenure { place, first: now, last: now, confirmed: now });
            tenure.place = place;
            tenure.last = now;
        }
    }

    /// Decides each tenure that has ended by the end of a period, which began after `start`.
    fn settle(&mut self, period: &Period<'a>, start: Moment, holdings: &Holdings<'a>) -> BTreeSet<Loss> {
        let mut losses = BTreeSet::new();
        let mut lost = BTreeSet::new();
        let mut closed = Vec::new();
        for (&key @ (holder, asset), tenure) in self.tenures.iter().filter(|(key, _)| !holdings.contains_key(key)) {
            let is_wide = matches!(holder, Holder::Cluster | Holder::Pods);
            // After the deletion of a resource, new data belongs to another one, unless it comes to the same holder.
            let is_given_up = is_wide && period.intent == Intent::Deletion;
            // An operator may issue its own certificate in the place of a provided one.
            let is_reissued = period.intent == Intent::Start && tenure.place.object.exact.is_for_tls(tenure.place.path);
            let is_data = self.is_data(asset) && !is_reissued;
            let successor = self.successor(key, tenure, period, holdings).filter(|_| !is_given_up);
            let is_required = is_wide && self.is_required(key, tenure, period, start);
            if is_data && (successor.is_some() || is_required) {
                // The holders of one asset are in order, and each of its objects is named only once.
                if lost.insert((asset, &tenure.place.object.uid)) {
                    losses.insert(self.describe(asset, tenure.place, successor));
                }
                closed.push(key);
            } else if !is_data || is_given_up || !self.may_be_needed(asset, tenure) {
                closed.push(key);
            }
        }
        self.tenures.retain(|key, _| !closed.contains(key));
        for tenure in self.tenures.values_mut().filter(|tenure| tenure.last == self.now) {
            tenure.confirmed = self.now;
        }
        losses
    }

    fn is_data(&self, asset: Asset<'a>) -> bool {
        match asset {
            Asset::Value(index) => self.catalog.get(index).origin != Origin::Unknown && !self.released.contains(&asset),
            Asset::Content { uid, .. } => !self.released.contains(&Asset::Content { uid, directory: "" }),
        }
    }

    fn is_provided(&self, asset: Asset<'a>) -> bool {
        match asset {
            Asset::Value(index) => self.catalog.get(index).origin == Origin::User,
            Asset::Content { uid, .. } => self.creations.get(uid).is_some_and(|creation| creation.is_by_user),
        }
    }

    /// Returns whether an asset has to stay even if nothing takes its place.
    fn is_required(
        &self,
        key: (Holder<'a>, Asset<'a>),
        tenure: &Tenure<'a>,
        period: &Period<'a>,
        start: Moment,
    ) -> bool {
        match key {
            (Holder::Cluster, asset) if self.is_provided(asset) => true,
            (_, Asset::Value(index)) if self.catalog.get(index).is_record => false,
            _ if tenure.confirmed != start => false,
            (Holder::Cluster, Asset::Content { .. }) if period.intent == Intent::Pause => true,
            (Holder::Cluster, Asset::Content { .. }) if self.is_of_bystander(&tenure.place.object.id, period) => true,
            _ => matches!(period.intent, Intent::Start | Intent::Addition),
        }
    }

    /// Returns whether an object belongs to a custom resource, but to none that the user has written in a period.
    fn is_of_bystander(&self, object: &Id, period: &Period<'a>) -> bool {
        let versions = period.end.versions.iter().map(|version| &version.object);
        let written = Vec::from_iter(versions.filter(|it| period.is_by_user(it)).map(|it| &it.id));
        // A deleted Namespace or CRD takes the resources with it.
        let has_only_resources = !written.is_empty() && written.iter().all(|id| id.builtin_kind().is_empty());
        let Some(state) = self.previous.filter(|_| has_only_resources) else { return false };
        // An earlier deletion may have waited for this step.
        let terminating = state.objects.iter().filter(|it| it.is_terminating()).map(|it| &it.id);
        !written.into_iter().chain(terminating).any(|id| may_concern(state, object, id))
    }

    /// Returns the place of an asset that a holder has got instead of another, unless the user has chosen that.
    fn successor(
        &self,
        (holder, old): (Holder<'a>, Asset<'a>),
        tenure: &Tenure<'a>,
        period: &Period<'a>,
        holdings: &Holdings<'a>,
    ) -> Option<Place<'a>> {
        let is_replacement = |new: Asset<'a>, place: Place<'a>| {
            let is_chosen = |words: &[&str], old: &str, new: &str| {
                let current = &period.end.objects;
                old != new
                    && (is_named(new, words, current)
                        || (self.previous.is_some_and(|it| is_named(old, words, &it.objects))
                            && !is_named(old, words, current)))
            };
            let (old_object, new_object) = (&tenure.place.object.id, &place.object.id);
            match (old, new) {
                (Asset::Content { uid, directory }, Asset::Content { uid: new_uid, directory: new_directory })
                    if uid == new_uid =>
                {
                    ![directory, new_directory].contains(&UNMOUNTED)
                        && !is_chosen(&["path", "dir"], directory, new_directory)
                }
                _ if self.is_provided(new) => false,
                (Asset::Content { .. }, Asset::Content { uid, .. }) => {
                    let Some(claim) = self.creations.get(uid).map(|creation| creation.object) else { return false };
                    [old_object, new_object].iter().all(|id| id.builtin_kind() == "PersistentVolumeClaim")
                        && !claim.may_inherit(tenure.place.object)
                        && !is_chosen(&["volume"], tenure.place.object.volume(), claim.volume())
                        && !is_chosen(&["claim", "pvc", "name"], &old_object.name, &new_object.name)
                }
                (Asset::Value(_), Asset::Value(_)) => {
                    !(self.is_provided(old) && is_chosen(&["secret", "name"], &old_object.name, &new_object.name))
                }
                _ => false,
            }
        };
        let is_later = |key| self.tenures.get(key).is_some_and(|new| new.first > tenure.confirmed);
        let mut later = holdings.iter().filter(|(key, _)| key.0 == holder && is_later(*key));
        later.find(|((_, new), place)| is_replacement(*new, **place)).map(|(_, place)| *place)
    }

    /// Returns whether an asset that is no longer in use still matters: its claim remains, or a claim that may need it.
    fn may_be_needed(&self, asset: Asset<'a>, tenure: &Tenure<'a>) -> bool {
        let objects = self.objects.values().map(|stored| stored.object);
        let mut claims = objects.filter(|object| object.id.builtin_kind() == "PersistentVolumeClaim");
        claims.any(|claim| match asset {
            Asset::Content { uid, .. } => claim.uid == uid,
            Asset::Value(_) => self.creations.get(claim.uid.as_str()).is_some_and(|it| it.moment <= tenure.last),
        })
    }

    fn describe(&self, asset: Asset<'a>, place: Place<'a>, successor: Option<Place<'a>>) -> Loss {
        let object = place.object.stable_id();
        let field = place.path.trim_start_matches('.').to_owned();
        let current = self.objects.get(&place.object.id);
        let remains = current.is_some_and(|stored| stored.object.uid == place.object.uid);
        match (asset, successor) {
            (Asset::Content { uid, .. }, Some(new)) if new.object.uid == uid => Loss::Shifted(object),
            (Asset::Content { .. }, Some(new)) if new.object.id != place.object.id => {
                Loss::Replaced { claim: object, by: new.object.stable_id() }
            }
            (Asset::Content { .. }, _) if remains => Loss::Unmounted(object),
            (Asset::Value(index), _) if current.is_some_and(|stored| stored.quotes(index)) => {
                Loss::Withheld { object, field }
            }
            (Asset::Value(_), _) if current.is_some() => Loss::Overwritten { object, field },
            _ => Loss::Deleted(object),
        }
    }
}

impl Period<'_> {
    fn is_by_user(&self, version: &Object) -> bool {
        self.intent == Intent::Setup || self.user_commits.contains(&version.revision)
    }
}

/// Returns whether the spec of a custom resource has a name, in a field whose key contains one of some words.
fn is_named(name: &str, words: &[&str], objects: &[Arc<Object>]) -> bool {
    let resources = objects.iter().filter(|object| object.id.builtin_kind().is_empty());
    let mut fields =
        resources.flat_map(|it| &it.fields).filter(|(path, value)| is_within(path, ".spec") && *value == name);
    !name.is_empty() && fields.any(|(path, _)| words.iter().any(|word| path.to_lowercase().contains(word)))
}
