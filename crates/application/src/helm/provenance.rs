//! Which revisions of a release the Application itself has written.
//!
//! A release Secret holds manifests and hooks that Helm executes, and members can write the Secrets in their namespaces.
//! So the tracker records a digest of each revision, and only those revisions get more than the tenant's permissions.

use object::Value;

use super::error::Result;
use super::inventory::Inventory;
use super::record::Record;
use super::tracked::Target;
use super::values::{Loaded, Source};
use crate::api::spec::list;
use crate::dispatch::Dispatcher;
use crate::dispatch::record::Slot;
use crate::tracker::{Tracker, Trackers};

/// Annotation of a tracker: for each release, the digests of its trusted revisions, oldest first, as JSON.
const REVISIONS: &str = "tracker.stanchion.dev/helm-revisions";
/// Annotation of a tracker: for each release, the optional sources of values in tenants that have existed, as JSON.
const OPTIONAL_SOURCES: &str = "tracker.stanchion.dev/helm-optional-sources";
/// The number of digests that are retained for a release.
const MOST: usize = 64;

/// The revisions that an operation may execute.
pub(super) enum Trusted {
    /// Members cannot write them, or the Application has only their permissions anyway.
    All,
    /// Those with these digests.
    Only(Vec<String>),
}

impl Trusted {
    pub fn includes(&self, record: &Record) -> bool {
        match self {
            Trusted::All => true,
            Trusted::Only(digests) => digests.contains(&record.digest()),
        }
    }
}

impl Inventory<'_, '_, '_> {
    pub async fn trusted(&self) -> Result<Trusted> {
        if self.writer.is_confined() || !self.writer.fleet.guards(&self.target.namespace).await? {
            return Ok(Trusted::All);
        }
        let trackers = &self.dispatcher.lock().await.trackers;
        Ok(Trusted::Only(recorded(trackers, &self.target).unwrap_or_else(|| dispatched(trackers, &self.target))))
    }

    /// Carries the digests over to the current tracker, and adds that of a revision which Helm has just rendered.
    pub async fn record_provenance(&self, rendered: Option<&Record>) -> Result<()> {
        if !self.writer.fleet.guards(&self.target.namespace).await? {
            return Ok(());
        }
        let mut digests = match self.trusted().await? {
            Trusted::Only(digests) => digests.into_iter().chain(rendered.map(Record::digest)).collect(),
            // Even an empty list shows that what a confined Application has dispatched is not to be trusted later.
            Trusted::All => recorded(&self.dispatcher.lock().await.trackers, &self.target).unwrap_or_default(),
        };
        deduplicate(&mut digests);
        let change = |tracker: &mut Tracker| store(tracker, REVISIONS, &self.target, digests.into());
        Ok(self.dispatcher.lock().await.update(Slot::Current, change).await?)
    }
}

/// Records which optional sources in tenants exist, and fails if one has disappeared. A member may have deleted it to
/// restore the defaults of the chart.
pub(super) async fn track_optional_sources(
    dispatcher: &mut Dispatcher<'_>,
    target: &Target,
    sources: &[Source],
    loaded: &Loaded,
) -> Result<()> {
    let writer = dispatcher.writer;
    let known = optional_sources(&dispatcher.trackers, target);
    let (mut names, mut missing) = (Vec::new(), None);
    for source in sources.iter().filter(|source| source.is_optional) {
        let name = source_key(source);
        let is_missing = !loaded.has(source) && !writer.is_confined() && list(&known, &[]).contains(&name);
        if (is_missing || loaded.has(source)) && writer.fleet.guards(&source.namespace).await? {
            names.push(name);
            missing = missing.or(is_missing.then_some(source));
        }
    }
    if !names.is_empty() || !known.is_null() {
        dispatcher.update(Slot::Current, |tracker| store(tracker, OPTIONAL_SOURCES, target, names.into())).await?;
    }
    let Some(source @ Source { namespace, name, key, .. }) = missing else { return Ok(()) };
    Err(format!(
        "failed to load values: key {key} of {} {namespace}/{name} has been removed, possibly by a member; restore it, even empty, or remove it from valuesFrom",
        source.kind()
    )
    .into())
}

/// Returns the list of a release's optional sources that the newest tracker has recorded, or null.
fn optional_sources(trackers: &Trackers, target: &Target) -> Value {
    let lists = trackers.iter().filter_map(|tracker| {
        Some((tracker.position(), tracker.json_annotation(OPTIONAL_SOURCES)?.get(&target.key())?.clone()))
    });
    lists.max_by_key(|(position, _)| *position).map(|(_, known)| known).unwrap_or_default()
}

fn source_key(source: &Source) -> Value {
    format!("{}/{}/{}/{}", source.kind(), source.namespace, source.name, source.key).into()
}

/// Sets a release's entry in an annotation. Returns whether it changed.
fn store(tracker: &mut Tracker, annotation: &str, target: &Target, entry: Value) -> bool {
    let mut all = tracker.json_annotation(annotation).unwrap_or_default();
    all.set_at(&[&target.key()], entry);
    tracker.set_json_annotation(annotation, &all)
}

/// Returns the digests that the trackers have for a release, if any of them has a list.
fn recorded(trackers: &Trackers, target: &Target) -> Option<Vec<String>> {
    let mut trackers: Vec<&Tracker> = trackers.iter().collect();
    trackers.sort_by_key(|tracker| tracker.position());
    let lists = trackers.iter().filter_map(|tracker| tracker.json_annotation(REVISIONS)?.get(&target.key()).cloned());
    let lists: Vec<Value> = lists.collect();
    let digests = lists.iter().flat_map(|all| list(all, &[])).filter_map(Value::as_str);
    (!lists.is_empty()).then(|| digests.map(str::to_owned).collect())
}

/// Returns the digests of the release Secrets that were dispatched before digests were recorded.
fn dispatched(trackers: &Trackers, target: &Target) -> Vec<String> {
    let entries = trackers.iter().flat_map(|tracker| &tracker.entries);
    let secrets = entries.filter(|entry| entry.cluster == target.cluster && target.is_record(&entry.identity));
    secrets.filter_map(|entry| Record::read(entry.raw.clone()?)).map(|record| record.digest()).collect()
}

/// Retains the last occurrence of each of the newest digests.
fn deduplicate(digests: &mut Vec<String>) {
    let mut seen = std::collections::HashSet::new();
    digests.reverse();
    digests.retain(|digest| seen.insert(digest.clone()));
    digests.truncate(MOST);
    digests.reverse();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::record::tests::record;

    #[test]
    fn the_stored_optional_sources_are_recognized() {
        let stored = crate::helm::yaml(include_str!("fixtures/annotations.yaml"));
        let trackers = Trackers { current: Tracker::read(stored.get("version").unwrap()).ok(), ..Trackers::default() };
        let [namespace, name, key] = ["team", "values", "values.yaml"].map(str::to_owned);
        let source = Source { is_secret: false, namespace, name, key, is_optional: true };
        let target = Target { namespace: "team".into(), name: "web".into(), ..Target::default() };
        assert_eq!(list(&optional_sources(&trackers, &target), &[]), [source_key(&source)]);
    }

    #[test]
    fn a_digest_covers_what_helm_executes() {
        let stored = "4a24de93858b436cbaaf50919a1ee48b";
        let original = "manifest: m, hooks: [{manifest: h, events: [pre-delete]}]";
        let digest = |rest: &str| record(&format!("{{name: web, info: {{status: deployed}}, {rest}}}")).digest();
        assert_eq!(digest(original), stored, "stored trackers would no longer match");
        for (rest, is_same) in [
            ("version: 2, manifest: m, hooks: [{manifest: h, events: [pre-delete], last_run: {phase: Failed}}]", true),
            ("manifest: other, hooks: [{manifest: h, events: [pre-delete]}]", false),
            ("manifest: m, hooks: [{manifest: other, events: [pre-delete]}]", false),
            ("manifest: m, hooks: [{manifest: h, events: [post-delete]}]", false),
            // Go matches the keys of JSON without regard to case.
            ("manifest: m, hooks: [{manifest: h, events: [pre-delete]}], hookS: [{manifest: other}]", false),
        ] {
            assert_eq!(
                Trusted::Only(vec![stored.to_owned()])
                    .includes(&record(&format!("{{name: web, info: {{status: failed}}, {rest}}}"))),
                is_same,
                "{rest}"
            );
        }
    }
}
