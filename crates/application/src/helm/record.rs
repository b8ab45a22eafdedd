//! The Secrets in which Helm stores the revisions of a release.

use std::io::{Read, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::{Map, Value, json, map};

use super::archive::Chart;
use super::error::Result;
use super::tracked::Target;
use super::{input, is_parsable, sha256, short_digest};
use crate::api::names;
use crate::api::secret::secret_data;
use crate::api::spec::{list, text};

const PREFIX: &str = "sh.helm.release.v1.";
/// The description of a revision that Helm has left pending.
pub(super) const INTERRUPTED: &str = "Interrupted";
/// The largest revision after decompression, in bytes.
const MAX_UNPACKED: u64 = 32 << 20;

/// Annotation with which Helm marks the objects of a release.
pub(super) const RELEASE_NAME: &str = "meta.helm.sh/release-name";
pub(super) const RELEASE_NAMESPACE: &str = "meta.helm.sh/release-namespace";

/// One revision of a release.
#[derive(Clone, Debug)]
pub(super) struct Record {
    pub secret: Value,
    content: Value,
}

/// Returns the release and the revision that the name of a Secret stands for.
pub(super) fn parse_name(secret: &str) -> Option<(&str, u64)> {
    let (release, revision) = secret.strip_prefix(PREFIX)?.rsplit_once(".v")?;
    Some((release, revision.parse().ok()?))
}

/// Returns the name of the Secret with a revision.
pub(super) fn secret_name(release: &str, revision: u64) -> String {
    format!("{PREFIX}{release}.v{revision}")
}

impl Record {
    /// Decodes a Secret. Returns `None` if it is corrupt.
    pub fn read(secret: Value) -> Option<Self> {
        let mut bytes = STANDARD.decode(secret_data(&secret, "release")?).ok()?;
        if bytes.starts_with(&[0x1f, 0x8b]) {
            let packed = std::mem::take(&mut bytes);
            flate2::read::GzDecoder::new(packed.as_slice()).take(MAX_UNPACKED).read_to_end(&mut bytes).ok()?;
        }
        let content = is_parsable(&bytes).then(|| json::parse(&bytes).ok())??;
        content.str_at(&["info", "status"]).is_some().then_some(Record { secret, content })
    }

    /// Returns a revision that Helm has only rendered.
    pub fn unstored(target: &Target, content: Value) -> Self {
        let metadata = map! { "name" => secret_name(&target.name, 0), "namespace" => target.namespace.as_str() };
        Record {
            secret: map! { "metadata" => metadata, "type" => "helm.sh/release.v1", "data" => Map::new() }.into(),
            content,
        }
    }

    pub fn status(&self) -> &str {
        self.content.str_at(&["info", "status"]).unwrap_or_default()
    }

    pub fn number(&self) -> u64 {
        parse_name(self.secret.name()).map_or(0, |(_, revision)| revision)
    }

    /// Returns whether the chart may read a Secret with `lookup`. Values and files can hold templates too, and Helm does not
    /// store the templates of subcharts.
    pub fn may_look_up_secrets(&self) -> bool {
        let files = ["templates", "files"].into_iter().flat_map(|part| list(&self.content, &["chart", part]));
        let files = files.filter_map(|file| STANDARD.decode(file.str_at(&["data"])?).ok());
        let values = [self.content.get("config"), self.content.at(&["chart", "values"])];
        let mut sources = files.chain(values.into_iter().flatten().map(json::to_vec));
        !list(&self.content, &["chart", "metadata", "dependencies"]).is_empty()
            || sources.any(|source| String::from_utf8_lossy(&source).contains("lookup"))
    }

    /// Returns a field of the chart's `Chart.yaml`.
    pub fn chart(&self, key: &str) -> &str {
        self.content.str_at(&["chart", "metadata", key]).unwrap_or_default()
    }

    /// Returns the labels by which Helm finds the revision, as its content requires them.
    pub fn labels(&self) -> Map {
        let name = parse_name(self.secret.name()).map_or("", |(release, _)| release);
        map! { "owner" => "helm", "name" => name, "status" => self.status(), "version" => self.number().to_string() }
    }

    pub fn has_labels(&self) -> bool {
        self.labels().iter().all(|(key, value)| self.secret.label(key) == value.as_str())
    }

    /// Returns a digest of the manifest, hooks, chart and values. A rollback to the revision has the same one.
    pub fn fingerprint(&self) -> String {
        let values = self.content.get("config").and_then(Value::as_object).cloned().unwrap_or_default();
        let (name, version, values) = (self.chart("name"), self.chart("version"), json::to_string(&values.into()));
        short_digest(&format!("{} {name} {version} {values}", self.digest()))
    }

    pub fn description(&self) -> &str {
        self.content.str_at(&["info", "description"]).unwrap_or_default()
    }

    pub fn notes(&self) -> &str {
        self.content.str_at(&["info", "notes"]).unwrap_or_default()
    }

    /// Returns whether an operation has begun and not ended.
    pub fn is_pending(&self) -> bool {
        self.status().starts_with("pending-") || self.status() == "uninstalling"
    }

    /// Returns the hooks, each with its `kind`, `name`, `events` and `last_run`.
    pub fn hooks(&self) -> &[Value] {
        list(&self.content, &["hooks"])
    }

    /// Returns the objects of the hooks for an installation or an upgrade. Helm reports those that are invalid.
    pub fn hook_objects(&self) -> Vec<Value> {
        let deploys =
            |event: &Value| event.as_str().is_some_and(|it| it.ends_with("-install") || it.ends_with("-upgrade"));
        let parse = |hook: &Value| {
            let manifest = Some(text(hook, "manifest")).filter(|it| is_parsable(it.as_bytes()))?;
            let mut object = object::yaml::parse(manifest.as_bytes()).ok().filter(|it| it.metadata().is_some())?;
            if object.namespace().is_empty() {
                object.metadata_mut().insert("namespace", self.secret.namespace());
            }
            Some(object)
        };
        self.hooks().iter().filter(|hook| list(hook, &["events"]).iter().any(deploys)).filter_map(parse).collect()
    }

    /// Returns a digest of what Helm executes from the revision. It omits only the fields that Helm changes later or
    /// merely displays, because Go would also read a key that differs in case from a known one.
    pub fn digest(&self) -> String {
        let without = |value: &Value, omitted: &[&str]| {
            let mut fields = value.as_object().cloned().unwrap_or_default();
            fields.retain(|key, _| !omitted.contains(&key));
            fields
        };
        let hook = |hook| Value::from(without(hook, &["last_run", "delete_policies", "output_log_policies"]));
        let mut hooks: Vec<Value> = self.hooks().iter().map(hook).collect();
        hooks.sort_by_cached_key(json::to_string);
        let mut executed = without(&self.content, &["info", "chart", "config", "version", "labels", "apply_method"]);
        if !hooks.is_empty() {
            executed.insert("hooks", hooks);
        }
        format!("{:.32}", sha256(&json::to_vec(&executed.into())))
    }

    /// Returns whether the revision was rendered from a chart and values. Helm stores neither a digest nor subcharts.
    pub fn is_rendered_from(&self, chart: &Chart, values: &Value) -> bool {
        let template = |it: &Value| (text(it, "name"), sha256(&STANDARD.decode(text(it, "data")).unwrap_or_default()));
        (self.chart("name"), self.chart("version")) == (&chart.name, &chart.version)
            && chart.templates == list(&self.content, &["chart", "templates"]).iter().map(template).collect()
            && self.has_values(values)
    }

    /// Returns the values that Helm received for the revision.
    pub fn values(&self) -> Value {
        self.content.get("config").cloned().unwrap_or_default()
    }

    /// Returns whether these are the values that Helm received for the revision.
    pub fn has_values(&self, values: &Value) -> bool {
        let none = Value::from(Map::new());
        input::is_same(values, self.content.get("config").filter(|config| !config.is_null()).unwrap_or(&none))
    }

    /// Returns the Secret with the status `failed`, after which Helm accepts another operation.
    pub fn interrupted(mut self) -> std::io::Result<Value> {
        self.content.set_at(&["info", "status"], "failed".into());
        self.content.set_at(&["info", "description"], INTERRUPTED.into());
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
        encoder.write_all(&json::to_vec(&self.content))?;
        self.secret.set_at(&["data", "release"], STANDARD.encode(STANDARD.encode(encoder.finish()?)).into());
        self.secret.set_at(&["metadata", "labels", "status"], "failed".into());
        Ok(self.secret)
    }

    /// Returns the objects of the release, with the metadata that Helm adds when it applies them.
    pub fn objects(&self) -> Result<Vec<Value>> {
        let manifest = self.content.str_at(&["manifest"]).unwrap_or_default();
        if !is_parsable(manifest.as_bytes()) {
            return Err("the manifest of the release is too large".into());
        }
        let documents = runtime::runner::compute(|| object::yaml::parse_all(manifest.as_bytes()));
        let documents = documents.map_err(|error| format!("the manifest of the release is invalid: {error}"))?;
        let mut objects = Vec::new();
        for (document, _) in documents {
            let is_list = text(&document, "kind").ends_with("List") && document.get("items").is_some();
            objects.extend(if is_list { list(&document, &["items"]).to_vec() } else { vec![document] });
        }
        objects.retain(|object| object.get("kind").is_some());
        let (release, namespace) = (text(&self.content, "name"), self.secret.namespace());
        for object in &mut objects {
            // Templates often leave a key without a value. In a patch, it would delete what the server or a controller has set.
            object.remove_nulls();
            // Generated CRDs often have an empty status, which would differ from the live one forever.
            if text(object, "kind") == "CustomResourceDefinition" {
                object.remove_at(&["status"]);
            }
            if object.namespace().is_empty() {
                object.set_at(&["metadata", "namespace"], namespace.into());
            }
            // This label would send the object to another cluster than the one that Helm wrote it to.
            object.remove_at(&["metadata", "labels", names::CLUSTER]);
            object.set_at(&["metadata", "labels", "app.kubernetes.io/managed-by"], "Helm".into());
            let annotations = object.object_entry("metadata").object_entry("annotations");
            annotations.insert(RELEASE_NAME, release.as_str());
            annotations.insert(RELEASE_NAMESPACE, namespace);
            annotations.insert(names::PRODUCER, names::HELM_PRODUCER);
        }
        Ok(objects)
    }

    /// Returns the manifest from which the Secret itself is healed.
    pub fn manifest(&self) -> Value {
        let secret = &self.secret;
        let metadata = map! {
            "name" => secret.name(),
            "namespace" => secret.namespace(),
            "labels" => self.labels(),
            "annotations" => map! { names::PRODUCER => names::HELM_PRODUCER },
        };
        let (kind, data) = (secret.get("type").cloned(), secret.get("data").cloned());
        map! { "apiVersion" => "v1", "kind" => "Secret", "metadata" => metadata, "type" => kind, "data" => data }.into()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::helm::yaml;

    pub fn record(content: &str) -> Record {
        let mut secret = yaml("metadata: {name: sh.helm.release.v1.web.v1, namespace: team}");
        secret.set_at(&["data", "release"], STANDARD.encode(STANDARD.encode(json::to_vec(&yaml(content)))).into());
        Record::read(secret).unwrap()
    }

    #[test]
    fn a_chart_that_may_look_up_secrets_is_recognized() {
        let template = |source: &str| format!("chart: {{templates: [{{data: '{}'}}]}}", STANDARD.encode(source));
        for (content, expected) in [
            (template("{{ lookup `v1` .Values.kind `a` `b` }}"), true),
            ("chart: {values: {text: '{{ lookup `v1` `Secret` `a` `b` }}'}}".to_owned(), true),
            ("config: {text: '{{ lookup `v1` `Secret` `a` `b` }}'}".to_owned(), true),
            ("chart: {metadata: {dependencies: [{name: common}]}}".to_owned(), true),
            (template("kind: Secret"), false),
        ] {
            let record = record(&format!("{{info: {{status: deployed}}, {content}}}"));
            assert_eq!(record.may_look_up_secrets(), expected, "{content}");
        }
    }

    #[test]
    fn a_name_has_the_release_and_the_revision() {
        assert_eq!(parse_name("sh.helm.release.v1.a.v2.v10"), Some(("a.v2", 10)));
        assert_eq!(parse_name("sh.helm.release.v1.a.vx"), None);
    }

    #[test]
    fn an_interrupted_revision_keeps_its_content() {
        let secret = record("{info: {status: pending-upgrade, notes: hello}}").interrupted().unwrap();
        assert_eq!(secret.label("status"), Some("failed"));
        let record = Record::read(secret).unwrap();
        assert_eq!((record.status(), record.notes()), ("failed", "hello"));
        assert!(Record::read(yaml("data: {release: Y29ycnVwdGVk}")).is_none());
    }

    #[test]
    fn only_the_hooks_of_a_deployment_have_objects() {
        let hook = |event| format!("{{events: [{event}], manifest: 'metadata: {{name: {event}}}'}}");
        let hooks = ["pre-upgrade", "test", "pre-delete"].map(hook).join(", ");
        let objects = record(&format!("{{name: web, info: {{status: deployed}}, hooks: [{hooks}]}}")).hook_objects();
        assert_eq!(objects, [yaml("metadata: {name: pre-upgrade, namespace: team}")]);
    }

    #[test]
    fn objects_keep_empty_maps_and_their_own_namespace() {
        let manifest = r"---\n# empty\n---\nkind: List\nitems:\n- {kind: Pod, metadata: {name: a, labels: null}, spec: {emptyDir: {}, args: null}}\n---\n{kind: Role, metadata: {name: b, namespace: other}}";
        let objects = record(&format!("{{name: web, info: {{status: deployed}}, manifest: \"{manifest}\"}}")).objects();
        let objects = objects.unwrap();
        assert_eq!(objects.iter().map(Value::namespace).collect::<Vec<_>>(), ["team", "other"]);
        assert_eq!(objects[0].get("spec"), Some(&yaml("emptyDir: {}")));
        assert_eq!(objects[1].annotation(RELEASE_NAME), Some("web"));
    }
}
