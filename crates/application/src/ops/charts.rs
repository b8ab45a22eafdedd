//! The parts of a forecast that concern Helm releases and the claims of StatefulSets.

use client::{Client, WriteParams};
use keeper::internal::prune::{Guard, has_claims};
use keeper::internal::removal::scaling::ordinals;
use keeper::{Identity, Kind};
use object::{Value, json};

use super::change::{Action, Change, Effect};
use super::clusters::{Clusters, in_time};
use super::forecast::Forecast;
use crate::api::names;
use crate::api::spec::list;
use crate::dispatch::located;
use crate::gc::garbage::Garbage;
use crate::helm::{Charts, Previewer, ValuesMask};
use crate::merge::{normalize, three_way};
use crate::multicluster::Fleet;
use crate::policy::Policies;
use crate::tracker::{Entry, Trackers};
use crate::version::publish_version;

/// The most replicas whose claims are named for one StatefulSet.
const MAX_REPLICAS: usize = 1000;

/// Returns whether Helm writes an object.
pub(super) fn is_written_by_helm(entry: &Entry) -> bool {
    entry.raw.as_ref().is_some_and(|raw| raw.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER))
}

/// Returns whether an object is the ConfigMap that an orphaned Application has left with its release, and is adopted with it.
pub(super) fn is_orphaned_summary(live: &Value) -> bool {
    let release = live.str_at(&["data", "releaseName"]);
    three_way::owner_of(live).is_none()
        && live.annotation("helm.oam.dev/chart").is_some()
        && release.is_some_and(|release| live.name().strip_suffix("-helm-release") == Some(release))
}

/// Returns the releases that the manager would upgrade without a new version, because their values have changed.
pub(super) async fn with_changed_values(
    client: &Client,
    application: &Value,
    trackers: &Trackers,
    files: &[Value],
) -> Vec<String> {
    let is_pinned = !publish_version(application).is_empty() || crate::version::rollback_target(application).is_some();
    match trackers.current.as_ref().filter(|_| !is_pinned) {
        Some(current) => Previewer::with_changed_values(files, client, current, application.namespace()).await,
        None => Vec::new(),
    }
}

/// Returns what Helm would change. Like Helm, it compares the new manifest with the `recorded` one if there is one.
pub(super) fn change(entry: &Entry, charts: &Charts, recorded: Option<&Value>, live: Option<Value>) -> Option<Change> {
    // The label has the position in the chart, which changes for all later objects when one is added.
    let unnumbered = |mut manifest: Value| {
        manifest.remove_at(&["metadata", "labels", names::TRAIT_RESOURCE]);
        manifest
    };
    let wanted = unnumbered(normalize::manifest(entry.raw.clone()?));
    let (before, after) = match (live, recorded) {
        (None, _) => return Change::new(entry, Action::Create, None, Some(wanted)),
        (Some(_), Some(recorded)) => (unnumbered(recorded.clone()), wanted),
        (Some(live), None) => match three_way::merge(&as_applied(&live, charts.replaced(entry)), &wanted) {
            Ok(merged) => (unnumbered(normalize::stored(live)), unnumbered(normalize::stored(merged.object))),
            Err(why) => return Some(Change::unknown(entry, why.to_string().into())),
        },
    };
    Change::new(entry, Action::Update, Some(before), Some(after))
}

/// Returns a live object as if a manifest had been applied last, so that a merge removes the fields that only it has.
fn as_applied(live: &Value, manifest: Option<&Value>) -> Value {
    let Some(manifest) = manifest else { return live.clone() };
    let mut live = normalize::manifest(live.clone());
    live.set_at(&["metadata", "annotations", names::LAST_APPLIED], json::to_string(manifest).into());
    live
}

/// Returns a warning if a server-side dry run shows that Helm would change an immutable field. Other errors may be due to
/// the differences between this merge and Helm's.
pub(super) async fn rejection(fleet: &Fleet, entry: &Entry, live: Option<&Value>) -> Option<String> {
    let merged = three_way::merge(live?, &normalize::manifest(entry.raw.clone()?)).ok()?.object;
    let cluster = fleet.site(&entry.cluster).ok()?.cluster;
    let params = WriteParams { field_manager: names::MANAGER.into(), dry_run: true, ..WriteParams::default() };
    let error = in_time(async { Ok(cluster.replace(&entry.identity, &merged, &params).await) }).await.ok()?.err()?;
    let message = error.to_string();
    let is_immutable =
        ["immutable", "Forbidden: ", "cannot change", "may not change"].iter().any(|it| message.contains(*it));
    (error.is_invalid() && is_immutable)
        .then(|| format!("Helm would fail to update {}, unless a hook deletes it first: {message}", located(entry)))
}

impl Change {
    /// Masks the values that charts got from Secrets.
    pub(super) async fn mask_values(&mut self, mask: &mut ValuesMask, fleet: &Fleet) {
        mask.apply(fleet, &self.entry.cluster, &mut self.before, &mut self.after).await;
        if let Effect::Action(Action::Error(why)) = &mut self.effect {
            *why = mask.redact(why);
        }
    }
}

impl Forecast {
    /// Adds Helm's operations, and the objects that an adoption would drop.
    pub(super) async fn add_releases(
        &mut self,
        charts: &Charts,
        clusters: Clusters<'_>,
        guard: &Guard,
        policies: &Policies,
    ) {
        for rendered in charts.rendered() {
            self.outlook.extend(rendered.operation.clone());
            self.warnings.extend(rendered.doubts.iter().cloned());
            self.is_uncertain |= !rendered.doubts.is_empty();
            self.add_dropped(&rendered.dropped, clusters, guard, policies).await;
        }
    }

    /// Adds the guard's verdicts about the objects that an adoption would drop from one release.
    async fn add_dropped(&mut self, dropped: &[Entry], clusters: Clusters<'_>, guard: &Guard, policies: &Policies) {
        let mut garbage = Garbage::default();
        for entry in dropped {
            match clusters.read(entry).await {
                Ok(live) => live.into_iter().for_each(|live| garbage.add(entry, live, policies, &guard.rules)),
                Err(why) => self.changes.push(Change::unknown(entry, why)),
            }
        }
        for (item, verdict) in garbage.items.iter().zip(garbage.decide(guard)) {
            self.changes.extend(Change::of_verdict(&item.entry, item.object(), verdict));
        }
    }

    /// Adds the claims that Kubernetes would delete because of the changes of StatefulSets.
    pub(super) fn add_claims(&mut self) {
        let claims = self.changes.iter().flat_map(|change| {
            let after = change.after.as_ref().filter(|_| change.effect == Effect::Action(Action::Update));
            change.before.iter().flat_map(move |before| lost_claims(&change.entry, before, after))
        });
        let claims: Vec<Change> = claims.map(|claim| Change::bare(&claim, Effect::Action(Action::Delete))).collect();
        self.losses.extend(claims.iter().map(|claim| format!("{} is deleted with its data", located(&claim.entry))));
        self.changes.extend(claims);
    }
}

/// Returns the claims that go when a StatefulSet changes to the state `after`, or without one is deleted.
pub(super) fn lost_claims(entry: &Entry, before: &Value, after: Option<&Value>) -> Vec<Entry> {
    let event = if after.is_some() { "whenScaled" } else { "whenDeleted" };
    let policy = after.unwrap_or(before).str_at(&["spec", "persistentVolumeClaimRetentionPolicy", event]);
    if policy != Some("Delete") || !has_claims(&entry.identity.object(), before) {
        return Vec::new();
    }
    let remaining = after.map_or(0..0, ordinals);
    let lost = ordinals(before).take(MAX_REPLICAS).filter(|ordinal| !remaining.contains(ordinal));
    let claim = |template: &Value, ordinal: i64| {
        let name = format!("{}-{}-{ordinal}", template.name(), entry.identity.name).into();
        let identity = Identity { kind: Kind::new("v1", "PersistentVolumeClaim"), name, ..entry.identity.clone() };
        Entry { identity, cluster: entry.cluster.clone(), component: entry.component.clone(), ..Entry::default() }
    };
    let (templates, claim) = (list(before, &["spec", "volumeClaimTemplates"]), &claim);
    lost.flat_map(|ordinal| templates.iter().map(move |template| claim(template, ordinal))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statefulset_loses_claims_as_its_policy_specifies() {
        let set = |policy: &str, replicas: i64| {
            let text = format!(
                "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, spec: {{replicas: {replicas},
                  volumeClaimTemplates: [{{metadata: {{name: data}}}}], persistentVolumeClaimRetentionPolicy: {{{policy}: Delete}}}}}}"
            );
            object::yaml::parse(text.as_bytes()).unwrap()
        };
        for (policy, replicas, expected) in [
            ("whenDeleted", None, &["data-db-0", "data-db-1"][..]),
            ("whenDeleted", Some(1), &[]),
            ("whenScaled", None, &[]),
            ("whenScaled", Some(1), &["data-db-1"]),
            ("whenScaled", Some(3), &[]),
        ] {
            let (before, after) = (set(policy, 2), replicas.map(|replicas| set(policy, replicas)));
            let lost = lost_claims(&Entry::of(&before).unwrap(), &before, after.as_ref());
            assert_eq!(lost.iter().map(|it| it.identity.name.as_str()).collect::<Vec<_>>(), expected, "{policy}");
        }
    }
}
