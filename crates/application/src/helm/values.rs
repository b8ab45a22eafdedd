//! Reads the `valuesFrom` sources of a release and merges values.

use client::resources::{CONFIG_MAPS, SECRETS};
use client::{Client, Resource};
use object::{Map, Value};
use runtime::internal::Semantics;

use super::error::Result;
use crate::api::confinement::UNCONFINE;
use crate::api::metadata::Object;
use crate::api::secret::secret_data;
pub(super) use crate::api::values::Source;
use crate::dispatch::write::Writer;

/// The values of some sources.
pub(super) struct Loaded {
    pub merged: Value,
    /// The sources that exist, each with the object as it was read.
    objects: Vec<(Source, Value)>,
}

impl Loaded {
    /// Returns the digest by which a tracker records the values.
    pub fn digest(&self) -> String {
        super::sha256(&object::json::to_vec(&self.merged))
    }

    /// Returns whether a source exists.
    pub fn has(&self, source: &Source) -> bool {
        self.objects.iter().any(|(known, _)| known == source)
    }

    /// Checks that no member's values would get more than a tenant's permissions, and confines the Application otherwise.
    /// An Application outside all tenants cannot be confined, and only fails.
    pub async fn require_trust(&self, writer: Writer<'_>) -> Result<()> {
        for (source, object) in self.objects.iter().filter(|_| !writer.is_confined()) {
            if writer.fleet.is_trusted(&source.resource(), object, &source.key).await? {
                continue;
            }
            let Source { namespace, name, key, .. } = source;
            let reason = format!("a member may have written key {key} of {} {namespace}/{name}", source.kind());
            if writer.fleet.guards(writer.home()).await? {
                writer.fleet.confine(writer.owner, "", &reason).await?;
                return Err(format!("the Application is confined, because {reason}").into());
            }
            let remedy = match writer.fleet.limits().semantics >= Semantics::V0_5 {
                true => format!("move the values to namespace {}, or the Application into the tenant", writer.home()),
                false => format!(
                    "after a review, set its annotation {UNCONFINE} to its resourceVersion and restart the workflow"
                ),
            };
            return Err(format!("failed to load values: {reason}; {remedy}").into());
        }
        Ok(())
    }
}

/// Returns the merged values of sources, which must be in the namespace of the Application or of the release.
pub(super) async fn load(client: &Client, sources: &[Source], application: &str, release: &str) -> Result<Loaded> {
    load_among(&[], Some(client), sources, [application, release]).await
}

/// Like [`load`], where `files` take precedence over the objects in the cluster, if there is one.
pub(super) async fn load_among(
    files: &[Value],
    client: Option<&Client>,
    sources: &[Source],
    [application, release]: [&str; 2],
) -> Result<Loaded> {
    let (mut merged, mut objects) = (Value::from(Map::new()), Vec::new());
    for source in sources {
        let Source { namespace, name, .. } = source;
        let failed = |reason| format!("failed to load values from {} {name:?}: {reason}", source.kind());
        if namespace != application && namespace != release {
            return Err(failed(format!(
                "cross-namespace valuesFrom sources are not permitted: it is in namespace {namespace:?}, the Application in {application:?} and the release in {release:?}"
            ))
            .into());
        }
        let object = match (among(files, source.kind(), namespace, name), client) {
            (None, Some(client)) => client.api(&source.resource()).find(namespace, name).await?,
            (file, _) => file.cloned(),
        };
        merge(&mut merged, source.values(object.as_ref()).map_err(failed)?.into());
        objects.extend(object.filter(|it| it.at(&["data", &source.key]).is_some()).map(|it| (source.clone(), it)));
    }
    Ok(Loaded { merged, objects })
}

/// Returns the object of a kind and name.
pub(super) fn among<'a>(files: &'a [Value], kind: &str, namespace: &str, name: &str) -> Option<&'a Value> {
    files.iter().find(|it| (it.kind(), it.namespace(), it.name()) == (kind, namespace, name))
}

/// Merges maps recursively. Any other value replaces the earlier one; so does null, which unsets a default of the chart.
pub(super) fn merge(base: &mut Value, overlay: Value) {
    match (base, overlay) {
        (Value::Object(base), Value::Object(mut overlay)) => {
            for (key, value) in overlay.iter_mut() {
                merge(base.get_or_insert(key, Value::default), std::mem::take(value));
            }
        }
        (base, overlay) => *base = overlay,
    }
}

impl Source {
    pub fn resource(&self) -> Resource {
        if self.is_secret { SECRETS } else { CONFIG_MAPS }
    }

    /// Returns the values of the key in an object.
    pub fn values(&self, object: Option<&Value>) -> Result<Map, String> {
        let key = self.key.as_str();
        let missing = |reason: String| if self.is_optional { Ok(Map::new()) } else { Err(reason) };
        let Some(object) = object else { return missing(format!("not found in namespace {:?}", self.namespace)) };
        if object.at(&["binaryData", key]).is_some() {
            return Err(format!("key {key:?} is in binaryData, but must be in data"));
        }
        let text = if self.is_secret { secret_data(object, key) } else { object.str_at(&["data", key]).map(Vec::from) };
        let Some(text) = text else { return missing(format!("key {key:?} not found")) };
        match object::yaml::parse(&text) {
            Ok(Value::Object(values)) => Ok(values),
            Ok(Value::Null) => Ok(Map::new()),
            Ok(_) => Err(format!("key {key:?}: invalid YAML: values must be a map")),
            // The parser's message may quote the Secret.
            Err(_) if self.is_secret => Err(format!("key {key:?}: invalid YAML")),
            Err(error) => Err(format!("key {key:?}: invalid YAML: {error}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    #[test]
    fn maps_merge_and_everything_else_is_replaced() {
        let mut values = yaml("{a: {x: 1, z: 2}, list: [1, 2], gone: {b: 1}}");
        merge(&mut values, yaml("{a: {z: 3}, list: [3], gone: null, new: {c: 1}}"));
        assert_eq!(values, yaml("{a: {x: 1, z: 3}, list: [3], gone: null, new: {c: 1}}"));
    }

    #[test]
    fn optional_excuses_absence_but_not_invalid_content() {
        let source =
            Source { is_secret: false, namespace: "a".into(), name: "b".into(), key: "v".into(), is_optional: true };
        assert_eq!(source.values(None), Ok(Map::new()));
        assert_eq!(source.values(Some(&yaml("data: {other: x}"))), Ok(Map::new()));
        assert_eq!(source.values(Some(&yaml("data: {v: ''}"))), Ok(Map::new()));
        for object in ["data: {v: 'a: [1'}", "data: {v: '- 1'}", "binaryData: {v: YQ==}"] {
            assert!(source.values(Some(&yaml(object))).is_err(), "{object}");
        }
        assert!(Source { is_optional: false, ..source }.values(None).is_err());
    }
}
