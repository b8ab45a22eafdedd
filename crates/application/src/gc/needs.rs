//! Finds the Secrets that data needs: those of the same component or Helm release in the same cluster, and those
//! that are linked with it.

use std::collections::{HashMap, HashSet};

use compact_str::CompactString;
use keeper::ObjectKey;
use keeper::internal::prune::{Rules, has_claims};
use keeper::internal::removal::links::{Volume, claims_in_use, mounted, used_secrets};
use keeper::internal::removal::{Cause, Content, Contents, Role, contains};
use object::Value;
use runtime::internal::Semantics;

use super::garbage::{Found, Item};
use super::links;
use crate::api::metadata::Object;
use crate::api::names;
use crate::tracker::{Entry, ResourceKey};

/// The prefix of the names of Helm's revisions.
const REVISION: &str = "sh.helm.release.v1.";

/// The data and Secrets that the root tracker retains, and the units that the remaining versions still have.
#[derive(Default)]
pub(super) struct Remainder {
    with_claims: HashSet<String>,
    with_secrets: HashSet<String>,
    deployed: HashSet<String>,
    /// The objects of those versions.
    pub versioned: HashSet<ResourceKey>,
    /// The claims and StatefulSets, each with its units if only the root tracker has it.
    volumes: HashMap<ResourceKey, Option<Vec<String>>>,
    /// The Secrets that a remaining workload with claims uses.
    in_use: HashSet<ResourceKey>,
    /// Those workloads.
    consumers: HashSet<ResourceKey>,
    /// The claims that a remaining workload mounts.
    mounted: HashSet<ResourceKey>,
    /// The units that still deploy data.
    with_deployed_data: HashSet<String>,
    /// The Secrets without their manifests, each with its units.
    pub secrets: Vec<(Entry, Vec<String>)>,
}

impl Remainder {
    /// Notes an object that stays in a tracker.
    pub fn add(&mut self, entry: &Entry, is_in_root: bool, rules: &Rules) {
        let key = entry.identity.object();
        let object = entry.raw.as_ref().unwrap_or(&Value::Null);
        let units = || units(entry, &entry.component, object);
        match is_in_root {
            true if Content::of(rules, &key, object).needs_secrets(&key) => self.with_claims.extend(units()),
            true if role(entry) == Role::Secret => self.with_secrets.extend(units()),
            true => {}
            false => self.deployed.extend(units()),
        }
        self.versioned.extend((!is_in_root).then(|| entry.key()));
        let may_have_data = Content::of(rules, &key, object).needs_secrets(&key) || Volume::of(&key, object).is_some();
        if rules.is_strict() && !is_in_root && may_have_data {
            self.with_deployed_data.extend(units());
        }
        if rules.reads_neighbours() && !is_in_root && (has_claims(&key, object) || mounted(object).next().is_some()) {
            self.consumers.insert(entry.key());
            let secret = |name: &str| ResourceKey {
                cluster: entry.cluster.clone(),
                object: ObjectKey { group: "".into(), kind: "Secret".into(), name: name.into(), ..key.clone() },
            };
            self.in_use.extend(used_secrets(object).into_iter().map(secret));
        }
        let claims = claims_in_use(object).filter(|_| rules.reads_neighbours());
        self.mounted.extend(claims.map(|claim| links::key_of(&claim, entry)));
        if role(entry) == Role::Secret {
            let identity =
                Entry { cluster: entry.cluster.clone(), identity: entry.identity.clone(), ..Entry::default() };
            self.secrets.push((identity, units()));
        } else if is_volume(entry) || entry.identity.kind.kind == "StatefulSet" {
            let retained = self.volumes.entry(entry.key()).or_insert_with(|| Some(units()));
            retained.take_if(|_| !is_in_root);
        }
    }

    /// Returns whether the recorded manifest of a workload shows which Secrets its claims need. In a preview, the live object
    /// does not have that manifest yet.
    pub fn describes(&self, workload: &ResourceKey) -> bool {
        self.consumers.contains(workload)
    }

    /// Returns whether a remaining workload mounts an item, or a claim that is deleted with it.
    fn uses_data_of(&self, item: &Item) -> bool {
        let key = item.entry.key();
        let is_inside =
            |claim: &ResourceKey| claim.cluster == key.cluster && contains(&key.object, item.object(), &claim.object);
        self.mounted.contains(&key) || item.is_data() && self.mounted.iter().any(is_inside)
    }

    /// Returns whether a claim or a StatefulSet stays in a tracker.
    pub fn lists(&self, key: &ResourceKey) -> bool {
        self.volumes.contains_key(key)
    }

    /// Returns whether a volume is still in use. The root tracker also retains those of removed components.
    pub fn deploys(&self, key: &ResourceKey) -> bool {
        let is_deployed = |units: &Vec<String>| units.iter().any(|unit| self.deployed.contains(unit));
        self.versioned.contains(key) || self.volumes.get(key).and_then(Option::as_ref).is_some_and(is_deployed)
    }
}

/// Determines the component of each item and its relation to the others, once their live states are known.
pub(super) fn relate(items: &mut [Item], remainder: &Remainder, semantics: Semantics) {
    // The earlier revisions of a release are recorded without a component, and their labels may name a former one.
    let named = items.iter().filter(|item| !item.entry.component.is_empty());
    let components: HashMap<String, CompactString> =
        named.filter_map(|item| Some((release(&item.entry, item.object())?, item.entry.component.clone()))).collect();
    for item in items.iter_mut() {
        let of_release = release(&item.entry, item.object()).and_then(|release| components.get(&release));
        let label = item.object().label(names::COMPONENT);
        let own = Some(item.entry.component.as_str()).filter(|name| !name.is_empty());
        let component =
            CompactString::from(own.or(of_release.map(CompactString::as_str)).or(label).unwrap_or_default());
        let units = units(&item.entry, &component, item.object());
        (item.part.units, item.part.role, item.component) = (units, role(&item.entry), component);
        if remainder.uses_data_of(item) {
            item.facts.contents = Contents::Staying;
        }
    }
    links::join(items, remainder, semantics);
    let sources = || items.iter().filter(|item| leaves_data(item));
    let left = sources().flat_map(|item| &item.part.units);
    let left: HashSet<String> = left.chain(remainder.with_claims.difference(&remainder.deployed)).cloned().collect();
    // A recorded deletion names no component, and an object that is gone has no labels.
    let place = |item: &Item| (item.entry.cluster.clone(), item.entry.identity.namespace.clone());
    let places: HashSet<_> = sources().filter(|item| item.part.units.is_empty()).map(place).collect();
    let secrets = items.iter().filter(|item| item.part.role == Role::Secret).flat_map(|item| &item.part.units);
    let with_secrets: HashSet<String> = secrets.chain(&remainder.with_secrets).cloned().collect();
    for item in items.iter_mut().filter(|item| item.part.role != Role::Other) {
        item.part.has_secret =
            item.part.role == Role::Secret || item.part.units.iter().any(|unit| with_secrets.contains(unit));
        let is_in_use = remainder.in_use.contains(&item.entry.key());
        item.part.is_beside_deployed_data = item.part.role == Role::Secret
            && item.part.units.iter().any(|unit| remainder.with_deployed_data.contains(unit));
        item.part.is_beside_data |=
            is_in_use || item.part.units.iter().any(|unit| left.contains(unit)) || places.contains(&place(item));
    }
    postpone(items);
}

/// Returns whether data may remain after an item has left the inventory. Helm deletes a dropped StatefulSet before garbage
/// collection sees it, and its manifest is then unknown.
fn leaves_data(item: &Item) -> bool {
    let (key, object) = (item.entry.identity.object(), item.object());
    match item.found {
        Found::Gone if matches!(item.cause, Cause::Held(_)) => false,
        Found::Gone if object.spec().is_none() => key.kind == "StatefulSet",
        Found::Gone => has_claims(&key, object),
        _ if item.facts.content.needs_secrets(&key) => item.is_protected() || item.facts.contents != Contents::Nothing,
        _ => has_claims(&key, object),
    }
}

/// Delays the removal of the Secrets and StatefulSets in a cluster while an object there belongs to an unknown component,
/// because it could not be read.
fn postpone(items: &mut [Item]) {
    let pruned = items.iter().filter(|item| item.cause != Cause::Requested && item.part.units.is_empty());
    let unknown = pruned.filter_map(|item| match &item.found {
        Found::Failed(why) | Found::Unreachable(why) => Some((item.entry.cluster.clone(), why.clone())),
        Found::Present(_) | Found::Gone => None,
    });
    let unknown: HashMap<CompactString, String> = unknown.collect();
    for item in
        items.iter_mut().filter(|item| matches!(item.found, Found::Present(_)) && item.cause == Cause::Unexplained)
    {
        let is_related = item.part.role != Role::Other || has_claims(&item.entry.identity.object(), item.object());
        if let Some(why) = unknown.get(&item.entry.cluster).filter(|_| is_related) {
            item.found = Found::Failed(why.clone());
        }
    }
}

fn units(entry: &Entry, component: &str, object: &Value) -> Vec<String> {
    let component = (!component.is_empty()).then(|| format!("{} component {component}", entry.cluster));
    component.into_iter().chain(release(entry, object)).collect()
}

/// Returns the unit of the Helm release that an object belongs to.
fn release(entry: &Entry, object: &Value) -> Option<String> {
    let id = &entry.identity;
    let revision = id.name.strip_prefix(REVISION).filter(|_| role(entry) == Role::Revision);
    let of_revision = revision.and_then(|name| Some((id.namespace.as_str(), name.rsplit_once(".v")?.0)));
    let of_marker = || entry.from_trait.strip_prefix("helm/")?.split_once('/');
    let of_member =
        || object.annotation("meta.helm.sh/release-namespace").zip(object.annotation("meta.helm.sh/release-name"));
    // Other objects can inherit these annotations from an Application that a chart installed.
    let is_member = object.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER);
    let (namespace, name) = of_revision.or_else(of_marker).or_else(|| of_member().filter(|_| is_member))?;
    Some(format!("{} release {namespace}/{name}", entry.cluster))
}

fn role(entry: &Entry) -> Role {
    match core_kind(entry) {
        Some("Secret") if entry.identity.name.starts_with(REVISION) => Role::Revision,
        Some("Secret") => Role::Secret,
        _ => Role::Other,
    }
}

fn is_volume(entry: &Entry) -> bool {
    matches!(core_kind(entry), Some("PersistentVolumeClaim" | "PersistentVolume"))
}

fn core_kind(entry: &Entry) -> Option<&str> {
    entry.identity.kind.group.is_empty().then_some(entry.identity.kind.kind.as_str())
}

#[cfg(test)]
mod tests {
    use keeper::internal::prune::Guard;
    use keeper::internal::removal::Verdict;

    use super::*;
    use crate::gc::garbage::Garbage;

    const CLAIM: &str = "v1 PersistentVolumeClaim data";
    const PASSWORD: &str = "v1 Secret password";
    const RECORD: &str = "v1 Secret sh.helm.release.v1.shop.v1";
    const DATABASE: &str = "apps/v1 StatefulSet db";

    /// Returns a live object of the release `shop` whose entry, like a recorded deletion, names no component.
    fn item(text: &str, component: &str) -> Item {
        let [version, kind, name] = <[&str; 3]>::try_from(text.split(' ').collect::<Vec<_>>()).unwrap();
        let text = format!(
            "{{apiVersion: {version}, kind: {kind}, spec: {{volumeClaimTemplates: [{{}}]}},
              metadata: {{name: {name}, namespace: team, uid: {name}, labels: {{app.oam.dev/component: {component}}}}}}}"
        );
        let live = object::yaml::parse(text.as_bytes()).unwrap();
        let entry = Entry { identity: Entry::of(&live).unwrap().identity, ..Entry::default() };
        let mut item = Item::new(&entry, None, Cause::Unexplained);
        item.found = Found::Present(live);
        item
    }

    fn verdicts(mut items: Vec<Item>, remainder: &Remainder) -> String {
        relate(&mut items, remainder, Semantics::V0_4);
        let garbage = Garbage { items, ..Garbage::default() };
        let name = |(item, verdict): (&Item, Verdict)| match (verdict, &item.found) {
            (Verdict::Hold(reason), _) => reason.name().to_owned(),
            (_, Found::Failed(_)) => "Postponed".to_owned(),
            (Verdict::Delete(_), _) => "Delete".to_owned(),
            (other, _) => format!("{other:?}"),
        };
        garbage.items.iter().zip(garbage.decide(&Guard::default())).map(name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_the_secrets_of_the_same_component_and_cluster_stay() {
        let mut elsewhere = item(PASSWORD, "db");
        elsewhere.entry.cluster = "eu".into();
        let items = vec![item(CLAIM, "db"), item(PASSWORD, "db"), item(PASSWORD, "web"), elsewhere];
        assert_eq!(verdicts(items, &Remainder::default()), "NotRemovedByEdit NeededByData Delete Delete");
    }

    #[test]
    fn a_revision_with_the_label_of_a_former_component_stays_with_its_release() {
        let mut claim = item(CLAIM, "db");
        claim.entry.from_trait = "helm/team/shop".into();
        assert_eq!(verdicts(vec![claim, item(RECORD, "old")], &Remainder::default()), "NotRemovedByEdit NeededByData");
    }

    #[test]
    fn data_that_outlives_its_component_retains_the_secrets() {
        let none = Remainder::default();
        assert_eq!(verdicts(vec![item(DATABASE, "db"), item(PASSWORD, "db")], &none), "Delete NotRemovedByEdit");
        let mut dropped = item(DATABASE, "db");
        dropped.found = Found::Gone;
        assert_eq!(verdicts(vec![dropped, item(PASSWORD, "db")], &none), "Leave NotRemovedByEdit");
        let mut kept = item(CLAIM, "db");
        kept.facts.is_kept = true;
        assert_eq!(verdicts(vec![kept, item(PASSWORD, "db")], &none), "Orphan NotRemovedByEdit");

        let (mut remainder, mut hook) = (Remainder::default(), item(CLAIM, "db").entry);
        hook.from_trait = "helm/team/shop".into();
        remainder.add(&hook, true, &Rules::default());
        assert_eq!(verdicts(vec![item(RECORD, "db")], &remainder), "NotRemovedByEdit");
        remainder.add(&item("v1 Secret sh.helm.release.v1.shop.v2", "db").entry, false, &Rules::default());
        assert_eq!(verdicts(vec![item(RECORD, "db")], &remainder), "Delete");
    }

    #[test]
    fn kept_data_of_a_listed_kind_retains_the_secrets_but_a_namespace_does_not() {
        let rules = Rules { data_kinds: vec!["Cluster".to_owned()], ..Rules::default() };
        for (text, expected) in [("db.io/v1 Cluster main", "NotRemovedByEdit"), ("v1 Namespace team", "Delete")] {
            let mut kept = item(text, "db");
            kept.facts.content = Content::of(&rules, &kept.entry.identity.object(), kept.object());
            kept.facts.is_kept = true;
            let mut remainder = Remainder::default();
            remainder.add(&Entry { component: "db".into(), ..kept.entry.clone() }, true, &rules);
            assert_eq!(verdicts(vec![item(PASSWORD, "db")], &remainder), expected, "{text}");
            let found = verdicts(vec![kept, item(PASSWORD, "db")], &Remainder::default());
            assert_eq!(found, format!("Orphan {expected}"), "{text}");
        }
    }

    #[test]
    fn a_secret_of_another_component_stays_with_the_claims_of_a_workload_that_uses_it() {
        for (pod, expected) in [
            ("volumes: [{secret: {secretName: password}}]", "NotRemovedByEdit"),
            ("volumes: [{secret: {secretName: other}}], imagePullSecrets: [{name: password}]", "Delete"),
        ] {
            let mut database = item(DATABASE, "db");
            let mut live = database.object().clone();
            live.set_at(&["spec", "template", "spec"], object::yaml::parse(format!("{{{pod}}}").as_bytes()).unwrap());
            database.found = Found::Present(live);
            let found = verdicts(vec![database, item(PASSWORD, "secrets")], &Remainder::default());
            assert_eq!(found, format!("Delete {expected}"), "{pod}");
        }
    }

    #[test]
    fn a_secret_stays_while_a_deployed_workload_with_claims_uses_it() {
        for (used, semantics, is_needed) in [
            ("password", Semantics::V0_5, true),
            ("other", Semantics::V0_5, false),
            ("password", Semantics::V0_4, false),
        ] {
            let database = item(DATABASE, "db");
            let mut manifest = database.object().clone();
            let pod = format!("containers: [{{envFrom: [{{secretRef: {{name: {used}}}}}]}}]");
            manifest.set_at(&["spec", "template", "spec"], object::yaml::parse(pod.as_bytes()).unwrap());
            let mut remainder = Remainder::default();
            let rules = Rules { semantics, ..Rules::default() };
            remainder.add(&Entry { raw: Some(manifest), ..database.entry }, false, &rules);
            let mut items = vec![item(PASSWORD, "db")];
            relate(&mut items, &remainder, semantics);
            let verdicts = Garbage { items, ..Garbage::default() }.decide(&Guard::default());
            assert_eq!(matches!(verdicts[0], Verdict::Hold(_)), is_needed, "{used}");
        }
    }

    #[test]
    fn a_workload_ties_its_secret_to_the_claim_that_it_mounts() {
        let (mut claim, mut web) = (item(CLAIM, "storage"), item("apps/v1 Deployment web", "web"));
        claim.facts.is_kept = true;
        let pod = b"volumes: [{secret: {secretName: password}}, {persistentVolumeClaim: {claimName: data}}]";
        let mut live = web.object().clone();
        live.set_at(&["spec", "template", "spec"], object::yaml::parse(pod).unwrap());
        web.found = Found::Present(live);
        let items = vec![claim, web, item(PASSWORD, "secrets")];
        assert_eq!(verdicts(items, &Remainder::default()), "Orphan Delete NotRemovedByEdit");
    }

    #[test]
    fn secrets_wait_for_an_object_that_cannot_be_read() {
        let mut claim = item(CLAIM, "db");
        claim.found = Found::Failed("timeout".to_owned());
        assert_eq!(verdicts(vec![claim, item(PASSWORD, "db")], &Remainder::default()), "NotRemovedByEdit Postponed");
    }
}
