//! Finds the charts that read the cluster with Helm's `lookup` or `.Capabilities`, which `helm template` cannot do, and
//! simulates `lookup` for the objects of their own release.

use super::actions::{calls, replace_calls};
use super::capabilities;
use super::contents::{File, is_template};
use crate::input::{Manifest, is_namespaced, type_of};
use crate::repository::fields::{add_metadata, entries, given, text};
use base64::prelude::{BASE64_STANDARD, Engine};
use object::{Map, Value, json, map};
use std::collections::BTreeSet;

/// The named template that takes the place of `lookup`.
const HELPER: &str = "stanchion.lookup";
/// The functions that can generate a password or a key, besides those whose names start with `rand`.
const RANDOM: [&str; 4] = ["genPrivateKey", "now", "shuffle", "uuidv4"];

/// The parts of the cluster that the templates of a chart and of its dependencies read.
#[derive(Default)]
pub(super) struct Reads {
    pub calls_lookup: bool,
    pub reads_version: bool,
    /// Whether they call a function whose result differs in each rendering.
    pub is_random: bool,
    /// The custom APIs whose presence they may test.
    pub apis: BTreeSet<String>,
}

impl Reads {
    /// `values` are the texts of the values files, in which `tpl` can find further templates.
    pub fn of<'a>(templates: &[(String, String)], values: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut reads = Reads::default();
        templates.iter().for_each(|(_, text)| reads.add_template(text));
        for text in values.map(String::from_utf8_lossy) {
            let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
            reads.add_calls(&Vec::from_iter(lines).join("\n"));
        }
        reads
    }

    fn add_calls(&mut self, text: &str) {
        self.calls_lookup |= calls(text, |function| function == "lookup");
        self.is_random |= calls(text, |function| function.starts_with("rand") || RANDOM.contains(&function));
    }

    fn add_template(&mut self, text: &str) {
        self.add_calls(text);
        self.reads_version |= text.contains("KubeVersion");
        // The name can reach the test through a variable or a helper.
        if text.to_ascii_lowercase().contains("apiversions") {
            self.apis.extend(text.split(['"', '`']).filter(|it| capabilities::is_custom_entry(it)).map(str::to_owned));
        }
    }
}

/// The objects that a simulated `lookup` returns, among those that a release has installed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Answers {
    /// Its Secrets and ConfigMaps. A request for anything else fails the rendering, because only the cluster has that object,
    /// or the fields that controllers add to it.
    Exact,
    /// All of them, and nothing else exists. This shows only which objects a chart omits once it finds them.
    Guessed,
}

/// Makes `lookup` return the objects that a release has installed.
pub(super) fn simulate(
    files: &mut Vec<File>,
    installed: &[Manifest],
    answers: Answers,
    release: &str,
    default_namespace: &str,
) {
    let mut responses = Map::new();
    for object in installed.iter().map(|manifest| &manifest.value) {
        let is_exact = matches!(type_of(object), ("", "v1", "ConfigMap" | "Secret"));
        if !is_exact && answers == Answers::Exact || object.annotation("helm.sh/hook").is_some() {
            continue;
        }
        let namespace = given(object, &["metadata", "namespace"]).unwrap_or(default_namespace);
        let owner =
            map! { "meta.helm.sh/release-name" => release, "meta.helm.sh/release-namespace" => default_namespace };
        let marks = map! { "annotations" => owner, "labels" => map! { "app.kubernetes.io/managed-by" => "Helm" } };
        let mut live = stored(object);
        add_metadata(Some(&marks.into()), &mut live);
        // A chart passes no namespace for a cluster-scoped object.
        let namespace = if is_namespaced(object) == Some(false) { "" } else { namespace };
        let [version, kind] = ["apiVersion", "kind"].map(|key| text(object, &[key]));
        responses.insert(format!("{version}/{kind}/{namespace}/{}", object.name()), json::to_string(&live));
    }
    for (_, content) in files.iter_mut().filter(|(name, _)| is_template(name)) {
        let Ok(text) = str::from_utf8(content) else { continue };
        *content =
            replace_calls(text, "lookup", |arguments| format!("include `{HELPER}` (list {arguments}) | fromJson"))
                .into();
    }
    let responses = BASE64_STANDARD.encode(json::to_vec(&responses.into()));
    let absence = if answers == Answers::Exact { "required `the object is unknown`" } else { "default `{}`" };
    let body = format!("get (b64dec `{responses}` | fromJson) (join `/` .) | {absence}");
    let helper = format!("{{{{ define `{HELPER}` }}}}{{{{ {body} }}}}{{{{ end }}}}");
    files.push(("templates/_stanchion.tpl".to_owned(), helper.into()));
}

/// Returns an object with its `stringData` in `data`, as the server stores a Secret.
pub(super) fn stored(object: &Value) -> Value {
    let mut stored = object.clone();
    for (key, value) in entries(object, &["stringData"]) {
        let text = value.as_str().map_or_else(|| json::to_string(value), str::to_owned);
        stored.set_at(&["data", key], BASE64_STANDARD.encode(text).into());
    }
    stored.remove_at(&["stringData"]);
    stored
}
