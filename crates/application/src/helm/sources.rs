//! Finds the `valuesFrom` sources of all Applications in a cluster.

use std::collections::HashMap;

use client::resources::{CONFIG_MAPS, SECRETS};
use client::{Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::for_each_served;

use super::tracked::RELEASES;
use super::values::Source;
use crate::api::confinement::is_confined;
use crate::api::kinds::{APPLICATIONS, TRACKERS};
use crate::api::spec::list;
use crate::api::view::SpecView;
use crate::merge::three_way::owner_of;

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
