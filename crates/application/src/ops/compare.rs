//! Comparing two revisions, as specs and as rendered objects.

use std::collections::{BTreeMap, BTreeSet};

use client::Client;
use object::{Value, map};

use super::change::{Action, Change, line_diff};
use super::clusters::{Placements, entry_of};
use super::mask::SecretValues;
use crate::api::error::Error;
use crate::api::revision::Revision;
use crate::definition::catalog::Catalogue;
use crate::tracker::{Entry, ResourceKey};
use crate::version::Version;
use crate::version::preview::AnyCluster;

/// The objects of a revision that are known without running its workflow.
#[derive(Default)]
pub(super) struct Rendered {
    pub entries: BTreeMap<ResourceKey, Entry>,
    /// A sentence for each part that is left out.
    pub omissions: Vec<String>,
}

impl Rendered {
    /// Renders a decoded revision with the definitions that it recorded.
    pub async fn of(client: &Client, revision: &Revision, directory: &Placements<'_>) -> Result<Self, Error> {
        let version = version_of(revision).await?;
        let preview = version.preview(&version.context(&revision.name), directory)?;
        let mut entries = BTreeMap::new();
        for object in &preview.objects {
            entries.extend(entry_of(client, object).await.map(|entry| (entry.key(), entry)));
        }
        Ok(Rendered { entries, omissions: preview.omissions.into_iter().map(|it| it.message).collect() })
    }

    fn manifest(&self, key: &ResourceKey) -> Option<Value> {
        self.entries.get(key)?.raw.clone()
    }
}

/// Returns the differences between two decoded revisions.
pub(super) async fn revisions(client: &Client, from: &Revision, to: &Revision, directory: &Placements<'_>) -> Value {
    let (mut sides, mut warnings) = (Vec::new(), Vec::new());
    for revision in [from, to] {
        match Rendered::of(client, revision, directory).await {
            Ok(rendered) => {
                warnings.extend(rendered.omissions.iter().map(|it| format!("not compared in {}: {it}", revision.name)));
                sides.push(rendered);
            }
            Err(why) => warnings.push(format!("objects are not compared: failed to render {}: {why}", revision.name)),
        }
    }
    warnings.extend(directory.warning());
    let spec = specs(from.spec(), to.spec(), &[from, to], &sides).await;
    let (changes, unchanged) = match sides.as_slice() {
        [before, after] => objects(before, after),
        _ => (Vec::new(), 0),
    };
    map! {
        "from" => from.name.as_str(),
        "to" => to.name.as_str(),
        "spec" => spec,
        "objects" => changes.iter().map(Change::to_value).collect::<Vec<_>>(),
        "unchanged" => super::count(unchanged),
        "warnings" => warnings,
    }
    .into()
}

/// Returns the line diff of two specs. Properties are masked if they feed a Secret in one of the `revisions`.
pub(super) async fn specs(
    mut before: Value,
    mut after: Value,
    revisions: &[&Revision],
    rendered: &[Rendered],
) -> Value {
    let (mut declared, mut resolved) = (Vec::new(), Vec::new());
    for revision in revisions {
        let Ok(mut version) = version_of(revision).await else { continue };
        declared.extend(without_overrides(&mut version, &revision.name));
        // This spec includes the Policy objects that the revision refers to.
        resolved.extend(version.application.remove_at(&["spec"]));
    }
    let manifests = rendered.iter().flat_map(|it| it.entries.values()).filter_map(|entry| entry.raw.as_ref());
    let mut secrets = SecretValues::of(manifests.chain(&declared));
    resolved.iter().chain([&before, &after]).for_each(|spec| secrets.trace(spec));
    secrets.mask_pair(&mut before, &mut after);
    line_diff(Some(&before), Some(&after))
}

/// Returns the version of a decoded revision, with the definitions that it recorded.
async fn version_of(revision: &Revision) -> Result<Version, Error> {
    let catalogue = Catalogue::offline(&[]);
    let mut version =
        Version::resolve(&catalogue, revision.application(), Some(revision)).await.map_err(|it| it.why)?;
    version.load_definitions(&catalogue, false).await?;
    Ok(version)
}

/// Renders each component as it is declared, even if no step deploys it. One that needs an override is left out.
fn without_overrides(version: &mut Version, revision: &str) -> Vec<Value> {
    let (context, mut objects) = (version.context(revision), Vec::new());
    for component in &version.components {
        let alone = map! { "name" => component.name.as_str(), "type" => component.kind.as_str() };
        let application = map! { "spec" => map! { "components" => vec![alone] } };
        version.plan = crate::workflow::plan(&application.into(), None).unwrap_or_default();
        objects.extend(version.preview(&context, &AnyCluster).unwrap_or_default().objects);
    }
    objects
}

/// Returns the objects that differ, and the number of the others.
fn objects(before: &Rendered, after: &Rendered) -> (Vec<Change>, usize) {
    let keys: BTreeSet<&ResourceKey> = before.entries.keys().chain(after.entries.keys()).collect();
    let change = |key: &&ResourceKey| {
        let (entry, action) = match (before.entries.get(*key), after.entries.get(*key)) {
            (Some(_), Some(entry)) => (entry, Action::Update),
            (None, Some(entry)) => (entry, Action::Create),
            (entry, None) => (entry?, Action::Delete),
        };
        Change::new(entry, action, before.manifest(key), after.manifest(key))
    };
    let changes: Vec<Change> = keys.iter().filter_map(change).collect();
    let unchanged = keys.len() - changes.len();
    (changes, unchanged)
}
