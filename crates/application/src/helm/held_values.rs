//! The values that the spec of an Application selected when a hold began. Changing them ends the hold.

use client::Client;
use object::Value;

use super::error::Error;
use super::short_digest;
use super::sources::declared_sources;
use super::tracked::Release;
use crate::api::hold::Hold;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec::text;
use crate::api::values::{ReleaseValues, Report, Source};
use crate::dispatch::lineage::descends_from;
use crate::dispatch::record::Slot;
use crate::dispatch::{self, Dispatcher};
use crate::merge::three_way::owner_of;
use crate::tracker::{Tracker, Trackers};

/// Annotation of the root tracker: a [`Report`] on each source at the beginning of a hold, with the digest of that `hold`.
const HELD_VALUES: &str = "tracker.stanchion.dev/helm-held-values";

/// Records the values at the beginning of a hold, and later returns a source that has changed since. Without a hold, the record
/// is removed. A source that is missing or invalid has not changed, nor has one that the Application writes itself.
pub(crate) async fn track_held_values(
    dispatcher: &mut Dispatcher<'_>,
    application: &Value,
    hold: Option<&Hold>,
) -> Result<Option<String>, dispatch::Error> {
    if hold.is_some() {
        super::inventory::open_root(&mut dispatcher.trackers);
    }
    let Some(root) = dispatcher.trackers.root.as_ref() else { return Ok(None) };
    let stored = root.json_annotation(HELD_VALUES);
    let Some(hold) = hold else {
        if stored.is_some() {
            let remove = |root: &mut Tracker| root.metadata.remove_at(&["annotations", HELD_VALUES]).is_some();
            dispatcher.update(Slot::Root, remove).await?;
        }
        return Ok(None);
    };
    let id = short_digest(&hold.to_annotation(application, &[]));
    let is_recorded = stored.is_some_and(|stored| text(&stored, "hold") == id);
    let mut releases = match is_recorded {
        true => ReleaseValues::held(&dispatcher.trackers),
        false => selected_sources(application, hold, &dispatcher.trackers),
    };
    if releases.is_empty() {
        return Ok(None);
    }
    let hub = dispatcher.writer.fleet.client_as("", dispatcher.writer.actor)?;
    let known = releases.clone();
    for release in &mut releases {
        let writer = dispatcher.writer.owner;
        match observe(release, is_recorded, [&hub, dispatcher.client], writer, application.namespace()).await {
            Ok(true) => return Ok(Some(release.describe())),
            // An outage must delay neither a rollback nor healing. The next reconciliation reads the sources again.
            Err(Error::Cluster(_)) => return Ok(None),
            Ok(false) | Err(_) => {}
        }
    }
    if !is_recorded || releases != known {
        let mut record = Report { releases, ..Report::default() }.to_value();
        record.set_at(&["hold"], id.into());
        dispatcher.update(Slot::Root, |root| root.set_json_annotation(HELD_VALUES, &record)).await?;
    }
    Ok(None)
}

/// Notes the present values of a source. Returns whether they differ from recorded ones because of a write that is not the
/// Application's own.
async fn observe(
    release: &mut ReleaseValues,
    is_recorded: bool,
    [hub, manager]: [&Client; 2],
    owner: &str,
    namespace: &str,
) -> Result<bool, Error> {
    let Some(source) = release.sources.first() else { return Ok(false) };
    // The values and their writer must come from the same read, because the rollback may prune the source.
    let Some(mut object) = hub.api(&source.resource()).find(&source.namespace, &source.name).await? else {
        return Ok(false);
    };
    object.set_at(&["kind"], source.kind().into());
    let digest = release.load(hub, std::slice::from_ref(&object), namespace).await?;
    if is_recorded && digest != release.observed && !is_written_by(manager, owner, object, &source.key).await? {
        return Ok(true);
    }
    release.observed = digest;
    Ok(false)
}

/// Returns whether a key of a source is written by the Application `owner`, or on its behalf.
async fn is_written_by(client: &Client, owner: &str, object: Value, key: &str) -> Result<bool, client::Error> {
    // A workflow step can patch an object without owning it.
    let field = format!("f:{key}");
    let is_patch = |entry: &Value| {
        entry.str_at(&["manager"]) == Some(names::MANAGER) && entry.at(&["fieldsV1", "f:data", &field]).is_some()
    };
    if owner_of(&object).is_none() && object.managed_fields().iter().any(is_patch) {
        return Ok(true);
    }
    descends_from(client, owner, object).await
}

/// Returns each source of the version that a hold replaces. Its steps have recorded those that policies or definitions select,
/// and the spec names those of releases that it has not reached. An earlier hold may have outlasted its tracker.
fn selected_sources(application: &Value, hold: &Hold, trackers: &Trackers) -> Vec<ReleaseValues> {
    let replaced = trackers.iter().filter(|tracker| tracker.label(names::APP_REVISION) == hold.declared);
    let recorded = replaced.flat_map(Release::all).map(|release| (release.sources, release.target.namespace));
    let earlier = ReleaseValues::held(trackers).into_iter().map(|release| (release.sources, release.namespace));
    let declared = declared_sources(application).into_iter().map(|(source, namespace)| (vec![source], namespace));
    let mut all = Vec::new();
    for (sources, namespace) in recorded.chain(earlier).chain(declared) {
        for source in sources {
            let sources = vec![Source { is_optional: false, ..source }];
            let release = ReleaseValues { namespace: namespace.clone(), sources, ..ReleaseValues::default() };
            if !all.contains(&release) {
                all.push(release);
            }
        }
    }
    all
}

impl ReleaseValues {
    /// Returns the sources whose change ends the hold.
    pub fn held(trackers: &Trackers) -> Vec<Self> {
        let stored = trackers.root.as_ref().and_then(|root| root.json_annotation(HELD_VALUES));
        Report::read(&stored.unwrap_or_default()).releases
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    #[test]
    fn a_hold_follows_the_sources_of_an_earlier_hold_and_of_the_spec() {
        let stored = r#"{"releases":[{"namespace":"team","valuesFrom":[{"kind":"Secret","namespace":"team","name":"a",
            "key":"v","optional":false}],"observed":"01","deployed":""}],"acknowledged":"","hold":"0f3a"}"#;
        let mut root = Tracker::default();
        root.metadata.set_at(&["annotations", HELD_VALUES], stored.into());
        let trackers = Trackers { root: Some(root), ..Trackers::default() };
        assert_eq!(ReleaseValues::held(&trackers)[0].observed, "01");
        let sources = "[{kind: Secret, name: a, key: v}, {kind: ConfigMap, name: b}]";
        let spec = format!("{{components: [{{properties: {{valuesFrom: {sources}}}}}]}}");
        let application = yaml(&format!("{{metadata: {{namespace: team}}, spec: {spec}}}"));
        let hold = Hold { revision: "app-v1".into(), is_automatic: true, declared: "app-v2".into() };
        let selected =
            Vec::from_iter(selected_sources(&application, &hold, &trackers).iter().map(ReleaseValues::describe));
        assert_eq!(selected, ["Secret team/a", "ConfigMap team/b"]);
    }
}
