//! Traces a field of a built or rendered object to the line that set it.
//!
//! kustomize and Helm report only the file that an object comes from, so the line is inferred by comparing values.

use super::place::{Fragment, Place, Source};
use super::type_of;
use object::Value;
use std::sync::Arc;

/// How an object was produced.
#[derive(Clone, Debug)]
pub(crate) enum Origin {
    /// It is written in a file.
    File,
    /// kustomize built it from `base`, which is null if a generator made it.
    Kustomize { base: Value, layers: Arc<Layers> },
    /// Helm rendered it. Its place is the template.
    Helm { layers: Arc<Layers> },
    /// Helm rendered it from a remote chart. Its place is the declaration of the release.
    Packed { layers: Arc<Layers> },
}

/// The inputs of one build that can override a base or a template, highest precedence first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Layers {
    /// Identifies the build in messages, if the file alone does not.
    pub label: Option<String>,
    pub patches: Vec<Patch>,
    /// Kustomizations or values files.
    pub settings: Vec<Fragment>,
    /// If a release has values that are unknown: the number of settings that those cannot override.
    pub known: Option<usize>,
}

/// A strategic merge patch, or a list of JSON patch operations.
#[derive(Clone, Debug)]
pub(crate) struct Patch {
    pub content: Fragment,
    /// The selector; null if the patch names its own object.
    pub target: Value,
}

impl Origin {
    pub fn label(&self) -> Option<&str> {
        match self {
            Origin::File => None,
            Origin::Kustomize { layers, .. } | Origin::Helm { layers } | Origin::Packed { layers } => {
                layers.label.as_deref()
            }
        }
    }

    /// Returns whether an unknown Helm value can reach the field at `path`. It cannot if the template reads no value, or
    /// if a value of higher precedence has set the field.
    pub fn may_lack_value(&self, object: &Value, place: &Place, path: &[String]) -> bool {
        let (layers, template) = match self {
            // The template of a packed dependency is not available.
            Origin::Helm { layers } => (layers, Some(&**place.source()).filter(|it| !it.name.ends_with("Chart.yaml"))),
            Origin::Packed { layers } => (layers, None),
            Origin::File | Origin::Kustomize { .. } => return false,
        };
        let Some(known) = layers.known else { return false };
        let reads_values = |template: &Source| {
            [".Values", "include ", "template ", "tpl "].iter().any(|it| template.text.contains(it))
        };
        // A template turns an absent value into an empty string or a zero, which other settings can equal by chance.
        let value =
            follow(object, path).filter(|value| scalar_text(value).is_some_and(|text| !["", "0"].contains(&&*text)));
        template.is_none_or(reads_values)
            && value.and_then(|it| in_values(&layers.settings[..known], template, path, it)).is_none()
    }

    /// Returns the file and line of the field at `path`. `place` is that of the base or the template.
    pub fn trace<'a>(&'a self, object: &Value, place: &'a Place, path: &[String]) -> (&'a Source, usize) {
        let existing = (0..=path.len()).rev().find_map(|n| Some((&path[..n], follow(object, &path[..n])?)));
        let (existing, value) = existing.unwrap_or((&[], object));
        let (place, path) = match self {
            Origin::File => (place, path.to_vec()),
            Origin::Kustomize { base, layers } => {
                let field = Field { object, path: existing, value };
                field.in_layers(base, layers).unwrap_or_else(|| (place, field.translate(base).0))
            }
            Origin::Packed { layers } => {
                in_values(&layers.settings, None, existing, value).unwrap_or((place, Vec::new()))
            }
            Origin::Helm { layers } => match in_values(&layers.settings, Some(place.source()), existing, value) {
                Some(found) => found,
                None => return (place.source(), in_template(place, type_of(object).2, path)),
            },
        };
        (place.source(), place.line(&path))
    }
}

/// A field of a built object.
struct Field<'a> {
    object: &'a Value,
    path: &'a [String],
    value: &'a Value,
}

impl Field<'_> {
    /// Returns the patch or the setting that the field comes from, unless it comes from `base`.
    fn in_layers<'l>(&self, base: &Value, layers: &'l Layers) -> Option<(&'l Place, Vec<String>)> {
        let in_base = self.translate(base).1;
        let is_unchanged = in_base.is_some_and(|written| written == self.value);
        if self.path.is_empty() || is_unchanged {
            return None;
        }
        let patches = layers.patches.iter().filter(|patch| patch.may_select(self.object, base));
        let mut patched =
            patches.filter_map(|patch| Some((&patch.content.place, self.in_patch(&patch.content.value)?)));
        patched.next().or_else(|| {
            let is_explained = in_base.is_some_and(|written| accounts_for(written, self.value));
            let mut settings = layers.settings.iter().filter(|_| !is_explained);
            settings.find_map(|settings| Some((&settings.place, self.in_kustomization(&settings.value)?)))
        })
    }

    fn in_patch(&self, patch: &Value) -> Option<Vec<String>> {
        let Some(operations) = patch.as_array() else {
            let (path, written) = self.translate(patch);
            return written.is_some_and(|written| accounts_for(written, self.value)).then_some(path);
        };
        operations.iter().enumerate().rev().find_map(|(index, operation)| {
            let pointer = operation.str_at(&["path"])?.split('/').skip(1);
            let pointer: Vec<_> = pointer.map(|step| step.replace("~1", "/").replace("~0", "~")).collect();
            if !pointer.iter().zip(self.path).all(|(written, step)| written == step || written == "-") {
                return None;
            }
            // An operation below the field changed it too.
            let Some(rest) = self.path.get(pointer.len()..) else { return Some(vec![index.to_string()]) };
            let written = follow(operation.get("value")?, rest)?;
            accounts_for(written, self.value).then(|| [&[index.to_string(), "value".to_owned()], rest].concat())
        })
    }

    /// Finds the value among the fields that a kustomization sets directly, such as `replicas` and `namespace`.
    fn in_kustomization(&self, kustomization: &Value) -> Option<Vec<String>> {
        let has = |key: &str| self.path.iter().any(|step| step.to_lowercase().ends_with(key));
        let sections: &[&str] = match self.path {
            _ if has("replicas") => &["replicas"],
            _ if has("namespace") => &["namespace", "targetNamespace"],
            _ if has("labels") || has("selector") => &["labels", "commonLabels"],
            _ if has("annotations") => &["commonAnnotations"],
            [metadata, name] if metadata == "metadata" && name == "name" => &["namePrefix", "nameSuffix"],
            _ => &[],
        };
        let is_source = |_: &str, written: &Value| match (written, self.value) {
            (Value::String(affix), Value::String(text)) => text.starts_with(&**affix) || text.ends_with(&**affix),
            (_, Value::Object(entries)) => entries.values().any(|value| value == written),
            _ => written == self.value,
        };
        let search =
            |key: &&str| Some([vec![(*key).to_owned()], find(kustomization.get(key)?, "", &is_source)?].concat());
        sections.iter().find_map(search)
    }

    /// Returns the longest part of the path that `other` has, and its value if that is the whole path. Merging
    /// reorders lists, so items are matched by their merge key.
    fn translate<'o>(&self, mut other: &'o Value) -> (Vec<String>, Option<&'o Value>) {
        let (mut own, mut path) = (self.object, Vec::new());
        for step in self.path {
            let Some(child) = step_into(own, step) else { return (path, None) };
            let step = other.as_array().map_or(Some(step.clone()), |items| matching_item(items, child, step));
            let Some((next, step)) = step.and_then(|step| Some((step_into(other, &step)?, step))) else {
                return (path, None);
            };
            path.push(step);
            (own, other) = (child, next);
        }
        (path, Some(other))
    }
}

fn matching_item(items: &[Value], item: &Value, index: &str) -> Option<String> {
    let Some(key) = ["mountPath", "containerPort", "port", "name"].into_iter().find(|key| item.get(key).is_some())
    else {
        return Some(index.to_owned());
    };
    let is_same = |other: &Value| other.get(key).zip(item.get(key)).is_some_and(|(a, b)| accounts_for(a, b));
    let same_index = index.parse().ok().filter(|&index: &usize| items.get(index).is_some_and(is_same));
    same_index.or_else(|| items.iter().position(is_same)).map(|index| index.to_string())
}

impl Patch {
    /// Returns false if the patch is clearly meant for another object.
    pub fn may_select(&self, object: &Value, base: &Value) -> bool {
        let (kind, name) = match &self.target {
            Value::Null => (type_of(&self.content.value).2, self.content.value.name()),
            target => (target.str_at(&["kind"]).unwrap_or_default(), target.str_at(&["name"]).unwrap_or_default()),
        };
        let is_open = |selector: &str| selector.is_empty() || selector.contains(['*', '|', '(', '[', '+']);
        (is_open(kind) || kind == type_of(object).2) && (is_open(name) || may_be_named(name, object, base))
    }
}

/// Returns whether an object has a name at some step of its build. Prefixes and suffixes extend the name of its `base`.
pub(crate) fn may_be_named(name: &str, object: &Value, base: &Value) -> bool {
    name == base.name() || name == object.name() || object.name().contains(name) && name.contains(base.name())
}

/// Returns whether a written value can have become the final one. Collections are merged, and variables replaced.
fn accounts_for(written: &Value, value: &Value) -> bool {
    match (written, value) {
        (Value::Object(_), Value::Object(_)) | (Value::Array(_), Value::Array(_)) => true,
        (Value::String(text), _) if text.contains("${") => true,
        _ => written == value,
    }
}

/// Finds the Helm value that a template inserted: an equal scalar whose key the field or the template names.
fn in_values<'a>(
    files: &'a [Fragment],
    template: Option<&Source>,
    path: &[String],
    value: &Value,
) -> Option<(&'a Place, Vec<String>)> {
    let text = scalar_text(value)?;
    let is_equal = |written: &Value| scalar_text(written).is_some_and(|written| written == text);
    let has_same_key = |key: &str, written: &Value| path.last().is_some_and(|last| last == key) && is_equal(written);
    let is_used = |key: &str, written: &Value| {
        is_equal(written) && template.is_none_or(|it| it.text.contains(&format!(".{key}")))
    };
    let search = |is_source: &dyn Fn(&str, &Value) -> bool| {
        files.iter().find_map(|file| Some((&file.place, find(&file.value, "", is_source)?)))
    };
    search(&has_same_key).or_else(|| search(&is_used))
}

/// A template is not YAML, so this looks for lines with the keys of `path`, in order, after the object's kind.
fn in_template(template: &Place, kind: &str, path: &[String]) -> usize {
    let lines: Vec<&str> = template.source().text.lines().map(|line| line.trim_start_matches([' ', '-'])).collect();
    let mut at = lines.iter().position(|line| line.strip_prefix("kind:").is_some_and(|rest| rest.trim() == kind));
    for key in path {
        let has_key = |line: &str| line.strip_prefix(key.as_str()).is_some_and(|rest| rest.starts_with(':'));
        at = (at.unwrap_or(0)..lines.len()).find(|&index| has_key(lines[index])).or(at);
    }
    at.map_or(1, |index| index + 1)
}

pub(crate) fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.to_string()),
        Value::Bool(_) | Value::Int(_) | Value::Float(_) => Some(object::json::to_string(value)),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Returns the path of the first scalar that `is_wanted` accepts, given its closest key.
fn find(value: &Value, key: &str, is_wanted: &dyn Fn(&str, &Value) -> bool) -> Option<Vec<String>> {
    let below = |step: String, key: &str, child: &Value| Some([vec![step], find(child, key, is_wanted)?].concat());
    match value {
        Value::Object(fields) => fields.iter().find_map(|(key, child)| below(key.to_owned(), key, child)),
        Value::Array(items) => items.iter().enumerate().find_map(|(index, item)| below(index.to_string(), key, item)),
        scalar => is_wanted(key, scalar).then(Vec::new),
    }
}

pub(crate) fn follow<'v>(value: &'v Value, path: &[String]) -> Option<&'v Value> {
    path.iter().try_fold(value, |value, step| step_into(value, step))
}

fn step_into<'v>(value: &'v Value, step: &str) -> Option<&'v Value> {
    match value {
        Value::Array(items) => items.get(step.parse::<usize>().ok()?),
        other => other.get(step),
    }
}
