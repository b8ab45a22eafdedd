//! Finds the `valuesFrom` sources of Applications, and records which of their values each version has deployed.

use std::collections::HashMap;

use client::resources::{CONFIG_MAPS, SECRETS};
use client::{Client, Error, ListParams, Resource};
use object::{Map, Value};
use runtime::internal::for_each_served;

use super::tracked::{RELEASES, Release};
use super::values::{self, Source};
use super::versions::{Deployed, Proven};
use crate::api::confinement::is_confined;
use crate::api::kinds::{APPLICATIONS, TRACKERS};
use crate::api::names;
use crate::api::spec::{list, text};
use crate::api::values::ReleaseValues;
use crate::api::view::SpecView;
use crate::dispatch::record::Slot;
use crate::dispatch::{self, Dispatcher};
use crate::merge::three_way::owner_of;
use crate::tracker::Tracker;

/// Annotation of the root tracker: for each [`Deployed`] release with sources, the digest of their values, as JSON. Its own digest
/// includes the inline values, which only its step knows.
const DEPLOYED_SOURCES: &str = "tracker.stanchion.dev/helm-deployed-sources";

/// A key of a ConfigMap or Secret that an Application reads Helm values from.
pub struct ValuesReference {
    /// The kind of the object.
    pub resource: Resource,
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// The key.
    pub key: String,
    /// Whether the Application is confined.
    pub is_confined: bool,
}

/// Returns the sources that components name, and those that trackers have recorded, which a definition may have computed.
///
/// # Errors
///
/// A list request fails.
pub async fn values_references(client: Client) -> Result<Vec<ValuesReference>, Error> {
    let (mut all, mut confined) = (Vec::new(), HashMap::new());
    let params = |metadata_only| ListParams { limit: 200, metadata_only, ..ListParams::default() };
    for_each_served(&client.api(&APPLICATIONS), "", params(false), |application| {
        confined.insert(client::cache::key(&application), is_confined(&application));
        all.extend(declared_values(&application));
    })
    .await?;
    for_each_served(&client.api(&TRACKERS), "", params(true), |tracker| {
        let Some(&is_confined) = owner_of(&tracker).and_then(|owner| confined.get(&owner)) else { return };
        let releases = object::json::parse(tracker.annotation(RELEASES).unwrap_or_default().as_bytes());
        all.extend(list(&releases.unwrap_or_default(), &[]).iter().flat_map(|it| references(it, "", is_confined)));
    })
    .await?;
    Ok(all)
}

/// Returns the sources that the components of an Application name.
pub fn declared_values(application: &Value) -> Vec<ValuesReference> {
    releases(application)
        .flat_map(|(properties, namespace)| references(properties, namespace, is_confined(application)))
        .collect()
}

/// Returns the sources that the components of an Application name, each with the namespace of its release.
pub(super) fn declared_sources(application: &Value) -> Vec<(Source, String)> {
    let mut all = Vec::new();
    for (properties, release_namespace) in releases(application) {
        for ValuesReference { resource, namespace, name, key, .. } in references(properties, release_namespace, false) {
            let source = Source { is_secret: resource.kind == SECRETS.kind, namespace, name, key, is_optional: false };
            all.push((source, release_namespace.to_owned()));
        }
    }
    all
}

/// Returns the properties of each component, and the namespace that its release would have.
fn releases(application: &Value) -> impl Iterator<Item = (&Value, &str)> {
    let all = SpecView::of(application).components.iter().map(|component| component.properties);
    all.map(|properties| (properties, properties.str_at(&["release", "namespace"]).unwrap_or(application.namespace())))
}

fn references(holder: &Value, namespace: &str, is_confined: bool) -> Vec<ValuesReference> {
    let reference = |source: &Value| {
        let field = |key| source.str_at(&[key]).filter(|text| !text.is_empty());
        Some(ValuesReference {
            resource: [CONFIG_MAPS, SECRETS].into_iter().find(|it| Some(&*it.kind) == field("kind"))?,
            namespace: field("namespace").unwrap_or(namespace).to_owned(),
            name: field("name").filter(|name| object::names::dns1123_subdomain(name).is_empty())?.to_owned(),
            key: field("key").unwrap_or("values.yaml").to_owned(),
            is_confined,
        })
    };
    list(holder, &["valuesFrom"]).iter().filter_map(reference).collect()
}

impl ReleaseValues {
    /// Returns the values of the releases that have sources in the tracker of a version.
    pub fn all(tracker: &Tracker, root: Option<&Tracker>) -> Vec<Self> {
        let releases = with_sources(tracker);
        let root = root.filter(|_| !releases.is_empty());
        let records = root.map(Deployed::all).unwrap_or_default();
        let digests = root.and_then(|root| root.json_annotation(DEPLOYED_SOURCES)).unwrap_or_default();
        let mut all = Vec::new();
        for release in releases {
            let observed = shortened(&release.values_digest);
            let record = records.iter().find(|record| is_record_of(record, tracker, &release));
            // Earlier releases have recorded only the observed values.
            let deployed = record.map(|record| text(&digests, &record_key(record))).filter(|it| !it.is_empty());
            let deployed = deployed.unwrap_or_else(|| observed.clone());
            let values =
                ReleaseValues { namespace: release.target.namespace, sources: release.sources, observed, deployed };
            if !all.contains(&values) {
                all.push(values);
            }
        }
        all
    }

    /// Records the sources of the values that steps have just deployed. With `is_current`, every release is known to have the
    /// observed values, even if inline values hide their change.
    pub async fn record(dispatcher: &mut Dispatcher<'_>, is_current: bool) -> Result<(), dispatch::Error> {
        let (Some(root), Some(current)) = (&dispatcher.trackers.root, &dispatcher.trackers.current) else {
            return Ok(());
        };
        let stored = root.json_annotation(DEPLOYED_SOURCES).unwrap_or_else(|| Map::new().into());
        let mut digests = deployed_sources(&stored, &Deployed::all(root), current, is_current);
        // These records may return.
        for key in Proven::of(root).records.iter().map(record_key) {
            if let Some(digest) = stored.get(&key).filter(|_| digests.get(&key).is_none()) {
                digests.set_at(&[&key], digest.clone());
            }
        }
        if digests == stored {
            return Ok(());
        }
        dispatcher.update(Slot::Root, |root| root.set_json_annotation(DEPLOYED_SOURCES, &digests)).await
    }

    /// Returns the digest of the values that the sources have now. The `files` take precedence over the objects in the cluster.
    pub async fn load(&self, client: &Client, files: &[Value], app_namespace: &str) -> Result<String, super::Error> {
        let loaded = values::load_among(files, Some(client), &self.sources, [app_namespace, &self.namespace]).await?;
        Ok(shortened(&loaded.digest()))
    }
}

/// Returns the sources of a tracker's release that no longer provide its values, because one is missing or cannot be read. An
/// optional source counts only if the values differ without it.
pub(crate) async fn missing_sources(client: &Client, tracker: &Tracker, app_namespace: &str) -> Option<String> {
    for Release { target, mut sources, values_digest, .. } in with_sources(tracker) {
        // The values were not valid when the tracker was written either.
        if values_digest.is_empty() {
            continue;
        }
        let optional = Vec::from_iter(sources.iter().map(|source| Source { is_optional: true, ..source.clone() }));
        if let Ok(loaded) = values::load(client, &optional, app_namespace, &target.namespace).await {
            let differs = loaded.digest() != values_digest;
            sources.retain(|source| {
                (differs || !source.is_optional) && !loaded.has(&Source { is_optional: true, ..source.clone() })
            });
        }
        if !sources.is_empty() {
            return Some(ReleaseValues { sources, ..ReleaseValues::default() }.describe());
        }
    }
    None
}

/// Returns the next value of [`DEPLOYED_SOURCES`]. A record that is new was deployed from the values that its step has observed.
fn deployed_sources(stored: &Value, records: &[Deployed], current: &Tracker, is_current: bool) -> Value {
    let releases = with_sources(current);
    let mut digests = Map::new();
    for record in records {
        let key = record_key(record);
        let digest = match (releases.iter().find(|release| is_record_of(record, current, release)), text(stored, &key))
        {
            (Some(release), known) if is_current || known.is_empty() => shortened(&release.values_digest),
            (_, known) => known,
        };
        if !digest.is_empty() {
            digests.insert(&key, digest);
        }
    }
    digests.into()
}

fn with_sources(tracker: &Tracker) -> Vec<Release> {
    Release::all(tracker).into_iter().filter(|release| !release.sources.is_empty()).collect()
}

fn is_record_of(record: &Deployed, tracker: &Tracker, release: &Release) -> bool {
    record.version == tracker.label(names::APP_REVISION) && record.target == release.target
}

fn record_key(record: &Deployed) -> String {
    super::short_digest(&format!("{} {} {}", record.version, record.target.key(), record.values_digest))
}

fn shortened(digest: &str) -> String {
    format!("{digest:.16}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    #[test]
    fn a_restored_release_retains_the_digest_of_its_sources() {
        let mut current = Tracker::read(&yaml(include_str!("fixtures/tracker.yaml"))).unwrap();
        current.metadata.set_at(&["labels", names::APP_REVISION], "app-v1".into());
        let target = Release::all(&current).remove(0).target;
        let restored = Deployed { version: "app-v1".into(), target, values_digest: "aa".into(), ..Deployed::default() };
        let upgraded = Deployed { values_digest: "bb".into(), ..restored.clone() };
        let stored = yaml(r#"{"b6aba7e8784597c6":"01"}"#);
        for (record, is_current, expected) in
            [(&restored, false, "01"), (&restored, true, "0123"), (&upgraded, false, "0123")]
        {
            let digests = deployed_sources(&stored, std::slice::from_ref(record), &current, is_current);
            assert_eq!(digests, yaml(&format!("'{}': '{expected}'", record_key(record))));
        }
    }
}
