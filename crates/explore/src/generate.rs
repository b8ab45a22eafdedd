//! Generates edits of a custom resource from the schema of its CRD.
//!
//! The values satisfy types, enums, bounds, lengths, patterns and required fields. The server decides the rest, such as
//! CEL rules and webhooks.

use crate::edit::{Edit, to_json};
use crate::scenario::{Manifest, RESERVED};
use crate::state::{items, text};
use fnv::FnvHasher;
use regex::Regex;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::hash::Hasher;

/// The depth below which fields are not visited.
const MAX_DEPTH: usize = 12;
/// The key of a new map entry, and the value of a string about which nothing is known.
pub(crate) const WORD: &str = "explore";
/// The ends of the names of the fields that specify a number of instances or the size of a volume.
const AMOUNTS: [&str; 4] = ["replicas", "size", "count", "storage"];
/// Values for the strings whose name or format ends with one of the words.
const STRINGS: [(&[&str], &str); 9] = [
    (&["timeout", "interval", "duration", "period", "ttl", "delay"], "90s"),
    (&["memory", "storage", "size", "capacity", "limit"], "2Gi"),
    (&["image"], "example.com/explore:2"),
    (&["version", "tag"], "1.2.3"),
    (&["url", "uri", "endpoint"], "https://explore.invalid"),
    (&["schedule"], "0 3 * * *"),
    (&["path", "dir"], "/explore"),
    (&["date-time"], "2030-01-01T00:00:00Z"),
    (&["cpu", "port"], "2"),
];

/// A field of a custom resource, with one way to change it.
#[derive(Debug)]
pub(crate) struct Candidate {
    /// The field as `KIND:PATH`, in which `*` stands for a list item.
    pub field: String,
    /// The keys and list indexes that lead to the field.
    pub leaf: Vec<String>,
    /// Whether the schema can state which values are valid, as for a switch, a number or the absence of a field. A
    /// string may also have to name something that exists.
    pub is_offered: bool,
    /// Absent if no other valid value was found, or if the field `awaits_item`.
    pub edit: Option<Edit>,
    /// Whether the field belongs to the items of an empty list or map. It can be edited once another edit has added one.
    pub awaits_item: bool,
    /// Lower ranks are tried first.
    pub rank: u64,
}

impl Candidate {
    /// Returns whether the edit also adds the section that contains the field.
    pub fn adds_section(&self) -> bool {
        self.edit.as_ref().is_some_and(|edit| edit.value.is_some() && edit.field.len() < self.leaf.len())
    }

    /// Returns whether the edit sets only one field, to `true`.
    pub fn switches_on(&self) -> bool {
        self.edit.iter().flat_map(|edit| &edit.value).any(|value| *value == true)
    }

    /// Returns whether the edit sets more than a scalar.
    pub fn may_add_item(&self) -> bool {
        self.edit.iter().flat_map(|edit| &edit.value).any(|value| value.is_object() || value.is_array())
    }
}

/// Returns the schema of a manifest's version, if one of the manifests is its CRD.
pub(crate) fn schema<'a>(sample: &Manifest, mut manifests: impl Iterator<Item = &'a Manifest>) -> Option<Value> {
    let crd = manifests.find(|it| it.defines(&sample.id))?;
    let (_, version) = sample.object.str_at(&["apiVersion"])?.split_once('/')?;
    let versions = crd.object.at(&["spec", "versions"])?.as_array()?;
    let served = versions.iter().find(|it| it.str_at(&["name"]) == Some(version))?;
    Some(to_json(served.at(&["schema", "openAPIV3Schema"])?))
}

/// Returns a change of each field of the settings, and a removal of each optional field that the sample has. Of a list,
/// they change the item that one of the `earlier` edits has added, or else the first.
///
/// Reports and replay files show the edits, so an edit repeats no value of the sample. It neither varies a value nor
/// names a map key for which `is_confidential` holds.
pub(crate) fn candidates(
    sample: &Manifest,
    schema: &Value,
    earlier: &[Edit],
    seed: u64,
    is_confidential: &dyn Fn(&str) -> bool,
) -> Vec<Candidate> {
    let walk = Walk { earlier, seed, is_confidential };
    let mut changes = walk.members(schema, &sample.settings(), &[]);
    // Nearly every operator needs a spec, whether or not its schema says so.
    changes.retain(|change| match (&change.leaf[..], &change.edit) {
        ([key], Some((_, None))) => key != "spec",
        (leaf, _) => leaf.first().is_some_and(|key| !RESERVED.contains(&key.as_str())),
    });
    let mut siblings = BTreeMap::<Vec<String>, u64>::new();
    for (path, _) in changes.iter().filter(|change| !change.is_in_sample).flat_map(|change| &change.edit) {
        *siblings.entry(path.clone()).or_default() += 1;
    }
    let candidates = changes.into_iter().map(|change| {
        let keys = change.leaf.iter().map(|key| if key.parse::<usize>().is_ok() { "*" } else { key });
        let field = format!("{}:{}", sample.id.kind, keys.collect::<Vec<_>>().join("."));
        let siblings = change.edit.as_ref().and_then(|(path, _)| siblings.get(path));
        let weight = change.weight(siblings.copied().unwrap_or(1));
        let is_removal = matches!(change.edit, Some((_, None)));
        let rank = weight * (1 + walk.random(&format!("{field} {is_removal}")) % 1000);
        let edit = change.edit.map(|(field, value)| Edit {
            kind: sample.id.kind.clone(),
            name: sample.id.name.clone(),
            place: None,
            field,
            value,
        });
        Candidate {
            field,
            leaf: change.leaf,
            is_offered: change.is_offered,
            edit,
            awaits_item: change.awaits_item,
            rank,
        }
    });
    candidates.collect()
}

/// The likely extent of a change. The number is how much less often it is selected.
#[derive(Clone, Copy)]
enum Reach {
    /// It turns a whole feature on or off.
    Feature = 1,
    /// It often adds or removes an object, or an entry that the operator has to remove again.
    Structure = 8,
    Setting = 64,
}

impl Reach {
    /// Recognizes switches, counts, the sizes of volumes, and maps of strings such as labels.
    fn of(schema: &Value, current: &Value, name: &str) -> Reach {
        let name = name.to_lowercase();
        match type_of(schema, current) {
            "boolean" if name.starts_with("enable") || name.ends_with("enabled") => Reach::Feature,
            "boolean" => Reach::Structure,
            "object" if schema["additionalProperties"]["type"] == "string" => Reach::Structure,
            "integer" | "number" | "string" if AMOUNTS.iter().any(|word| name.ends_with(word)) => Reach::Structure,
            _ => Reach::Setting,
        }
    }
}

struct Change {
    leaf: Vec<String>,
    is_in_sample: bool,
    is_offered: bool,
    awaits_item: bool,
    reach: Reach,
    /// The path to set and its value. The path is that of the leaf, or of its highest ancestor that is absent.
    edit: Option<(Vec<String>, Option<Value>)>,
}

impl Change {
    /// Returns how much less likely the change is to be selected than the most promising ones. `siblings` is the
    /// number of changes that set the same absent field, such as an embedded Pod template with its hundreds of fields.
    fn weight(&self, siblings: u64) -> u64 {
        // The fields of the sample, and those near the top, are the most likely to be in use.
        let distance = if self.is_in_sample { 1 } else { self.leaf.len() as u64 * siblings.isqrt() };
        distance * self.reach as u64
    }
}

struct Walk<'a> {
    earlier: &'a [Edit],
    seed: u64,
    is_confidential: &'a dyn Fn(&str) -> bool,
}

impl Walk<'_> {
    /// Returns the changes at and below a path. `current` is null if the sample lacks the field.
    fn changes(&self, schema: &Value, current: &Value, path: &[String]) -> Vec<Change> {
        if path.len() > MAX_DEPTH {
            return Vec::new();
        }
        let name = path.last().map_or("", String::as_str);
        let own = |value: Option<Value>| Change {
            leaf: path.to_vec(),
            is_in_sample: !current.is_null(),
            is_offered: matches!(type_of(schema, current), "boolean" | "integer" | "number")
                || schema["enum"].is_array(),
            awaits_item: false,
            reach: Reach::of(schema, current, name),
            edit: value.map(|value| (path.to_vec(), Some(value))),
        };
        match type_of(schema, current) {
            "object" => {
                let mut changes = self.members(schema, current, path);
                if schema["additionalProperties"].is_object() {
                    changes.push(Change { edit: self.with_entry(schema, current, path), ..own(None) });
                    if current.as_object().is_none_or(Map::is_empty) {
                        changes.extend(self.of_absent_item(&schema["additionalProperties"], path, WORD));
                    }
                }
                changes
            }
            "array" => {
                let mut changes = vec![Change { edit: self.with_item(schema, current, path), ..own(None) }];
                let mut edited = self.earlier.iter().filter_map(|edit| edit.field.strip_prefix(path)?.first());
                let index = edited.next_back().and_then(|key| key.parse::<usize>().ok()).unwrap_or(0);
                changes.extend(match items(current).get(index) {
                    Some(item) => self.changes(&schema["items"], item, &[path, &[index.to_string()]].concat()),
                    None => self.of_absent_item(&schema["items"], path, "0"),
                });
                changes
            }
            _ => vec![own(self.scalar(schema, effective(schema, current), name))],
        }
    }

    /// Returns the fields that the first item of a list or a map would have, without their edits.
    fn of_absent_item(&self, schema: &Value, path: &[String], key: &str) -> Vec<Change> {
        let fields = self.members(schema, &Value::Null, &[path, &[key.to_owned()]].concat()).into_iter();
        fields.map(|change| Change { edit: None, awaits_item: true, ..change }).collect()
    }

    /// Returns the changes of an object's fields, including those that only the sample has.
    fn members(&self, schema: &Value, current: &Value, path: &[String]) -> Vec<Change> {
        let declared = schema["properties"].as_object().into_iter().flatten();
        let present = current.as_object().into_iter().flat_map(Map::keys);
        let others = present.filter(|key| schema["properties"].get(key).is_none() && !(self.is_confidential)(key));
        let mut changes = Vec::new();
        for (key, inner) in declared.chain(others.map(|key| (key, &schema["additionalProperties"]))) {
            let leaf = [path, std::slice::from_ref(key)].concat();
            for mut change in self.changes(inner, &current[key], &leaf) {
                if current.is_null() {
                    change.edit = change.edit.and_then(|(_, value)| {
                        let mut parent = self.smallest(schema, "", path.len())?;
                        parent.as_object_mut()?.insert(key.clone(), value?);
                        Some((path.to_vec(), Some(parent)))
                    });
                }
                changes.push(change);
            }
            if !current[key].is_null() && !items(&schema["required"]).iter().any(|it| it == key) {
                // Near the top, an object is a whole feature. Operators often forget that it can be absent.
                let is_section = current[key].is_object() && path.len() <= 2;
                let reach = if is_section { Reach::Structure } else { Reach::Setting };
                let edit = Some((leaf.clone(), None));
                changes.push(Change { edit, leaf, is_in_sample: true, is_offered: true, awaits_item: false, reach });
            }
        }
        changes
    }

    /// Returns the path and the value that add an entry to a map. They do not repeat the entries of the sample.
    fn with_entry(&self, schema: &Value, current: &Value, path: &[String]) -> Option<(Vec<String>, Option<Value>)> {
        let name = path.last().map_or("", String::as_str);
        let mut map = effective(schema, current).as_object().cloned().unwrap_or_default();
        let keys = if matches!(name, "limits" | "requests") { &["memory", "cpu"][..] } else { &[WORD] };
        let key = keys.iter().find(|key| !map.contains_key(**key))?;
        let value = self.smallest(&schema["additionalProperties"], key, 0)?;
        if !is_at_most(map.len() + 1, &schema["maxProperties"]) {
            return None;
        }
        if current.as_object().is_some_and(|entries| !entries.is_empty()) {
            return Some(([path, &[(*key).to_owned()]].concat(), Some(value)));
        }
        map.insert((*key).to_owned(), value);
        Some((path.to_vec(), Some(map.into())))
    }

    /// Returns the path and the value that add an item to a list, or else remove its last one.
    fn with_item(&self, schema: &Value, current: &Value, path: &[String]) -> Option<(Vec<String>, Option<Value>)> {
        let name = path.last().map_or("", String::as_str);
        let list = items(effective(schema, current));
        let item = match list.last() {
            Some(last) if !last.is_object() && !last.is_array() => self.scalar(&schema["items"], last, name),
            _ => self.item(&schema["items"], name),
        };
        let item = item.filter(|item| !list.contains(item) && is_at_most(list.len() + 1, &schema["maxItems"]));
        let index = match item {
            Some(_) => list.len(),
            None => list.len().checked_sub(1).filter(|rest| is_at_least(*rest, &schema["minItems"]))?,
        };
        if current.is_null() {
            return Some((path.to_vec(), Some(list[..index].iter().cloned().chain(item).collect())));
        }
        Some(([path, &[index.to_string()]].concat(), item))
    }

    /// Returns a new item of a list. An object gets its name or key, without which an operator would skip or reject it.
    fn item(&self, schema: &Value, name: &str) -> Option<Value> {
        let mut item = self.smallest(schema, name, 0)?;
        if let Some(fields) = item.as_object_mut() {
            for key in ["name", "key"].into_iter().filter(|key| schema["properties"][key].is_object()) {
                fields.extend(self.smallest(&schema["properties"][key], key, 1).map(|value| (key.to_owned(), value)));
            }
        }
        Some(item)
    }

    /// Returns a valid value that has only the required fields.
    fn smallest(&self, schema: &Value, name: &str, depth: usize) -> Option<Value> {
        if depth > MAX_DEPTH {
            return None;
        }
        match type_of(schema, &Value::Null) {
            _ if !schema["default"].is_null() => Some(schema["default"].clone()),
            "object" => {
                let required = items(&schema["required"]).iter().map(text);
                let fields = required
                    .map(|key| Some((key.to_owned(), self.smallest(&schema["properties"][key], key, depth + 1)?)));
                fields.collect::<Option<Map<_, _>>>().map(Value::Object)
            }
            "array" if is_at_least(1, &schema["minItems"]) => {
                Some(json!([self.smallest(&schema["items"], name, depth + 1)?]))
            }
            _ => self.scalar(schema, &Value::Null, name),
        }
    }

    /// Returns a valid scalar that differs from `current`.
    fn scalar(&self, schema: &Value, current: &Value, name: &str) -> Option<Value> {
        if let Some(members) = schema["enum"].as_array() {
            let others = members.iter().filter(|it| *it != current && !it.is_null());
            return others.min_by_key(|it| self.random(&format!("{name} {it}"))).cloned();
        }
        let shown = current.as_str().map_or_else(|| current.to_string(), str::to_owned);
        let origin = if (self.is_confidential)(&shown) { &Value::Null } else { current };
        let value = match type_of(schema, current) {
            "boolean" => Some((current != true).into()),
            "integer" | "number" => number(schema, origin, name),
            "string" => string(schema, text(origin), name).map(Value::String),
            _ => None,
        };
        value.filter(|value| value != current)
    }

    fn random(&self, text: &str) -> u64 {
        random(self.seed, text)
    }
}

/// Hashes a text with a seed. The result is the same on every platform and in every release.
pub(crate) fn random(seed: u64, text: &str) -> u64 {
    let mut hasher = FnvHasher::default();
    hasher.write(&seed.to_le_bytes());
    hasher.write(text.as_bytes());
    // The high bits of FNV-1a are better mixed.
    hasher.finish() >> 16
}

/// Returns the value of a field in the sample, or else its default.
fn effective<'a>(schema: &'a Value, current: &'a Value) -> &'a Value {
    if current.is_null() { &schema["default"] } else { current }
}

/// Returns the type of a field. Where the schema leaves it open, the sample decides.
fn type_of<'a>(schema: &'a Value, current: &Value) -> &'a str {
    schema["type"].as_str().unwrap_or(match current {
        Value::Object(_) => "object",
        Value::Array(_) => "array",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        // A quantity has a pattern. A port or a count has none.
        Value::Null if schema["x-kubernetes-int-or-string"] != true => "",
        Value::Null if schema["pattern"].is_string() => "string",
        Value::Null => "integer",
    })
}

fn number(schema: &Value, current: &Value, name: &str) -> Option<Value> {
    let [minimum, maximum, step] = ["minimum", "maximum", "multipleOf"].map(|key| schema[key].as_f64());
    let step = step.unwrap_or(1.0);
    let is_valid = |value: &f64| {
        minimum.is_none_or(|bound| *value > bound || *value == bound && schema["exclusiveMinimum"] != true)
            && maximum.is_none_or(|bound| *value < bound || *value == bound && schema["exclusiveMaximum"] != true)
            && current.as_f64() != Some(*value)
    };
    let start = current.as_f64().unwrap_or(if name.to_lowercase().ends_with("port") { 8080.0 } else { step });
    let values = [Some(start + step), Some(start - step), minimum, minimum.map(|it| it + step), maximum];
    let value = values.into_iter().flatten().find(is_valid)?;
    if value.fract() == 0.0 { Some((value as i64).into()) } else { (schema["type"] != "integer").then(|| value.into()) }
}

fn string(schema: &Value, current: &str, name: &str) -> Option<String> {
    let pattern = schema["pattern"].as_str().and_then(|pattern| Regex::new(pattern).ok());
    let names = [name.to_lowercase(), text(&schema["format"]).to_owned()];
    let suits = |words: &[&str]| words.iter().any(|word| names.iter().any(|name| name.ends_with(word)));
    let suitable = STRINGS.iter().filter(|(words, _)| suits(words)).map(|(_, value)| *value);
    let others = [WORD, "explore-2"].into_iter().chain(STRINGS.map(|(_, value)| value));
    let mut values = incremented(current).into_iter().chain(suitable.chain(others).map(str::to_owned));
    values.find(|value| {
        let length = value.chars().count();
        value != current
            && is_at_least(length, &schema["minLength"])
            && is_at_most(length, &schema["maxLength"])
            && pattern.iter().all(|pattern| pattern.is_match(value))
    })
}

/// Increments the last number in a text, which keeps a version, a quantity or a duration valid.
fn incremented(text: &str) -> Option<String> {
    let end = text.rfind(|c: char| c.is_ascii_digit())? + 1;
    let prefix = text[..end].trim_end_matches(|c: char| c.is_ascii_digit());
    let number = text[prefix.len()..end].parse::<u64>().ok()?.checked_add(1)?;
    Some(format!("{prefix}{number:0width$}{}", &text[end..], width = end - prefix.len()))
}

fn is_at_least(count: usize, bound: &Value) -> bool {
    bound.as_u64().is_none_or(|bound| count as u64 >= bound)
}

fn is_at_most(count: usize, bound: &Value) -> bool {
    bound.as_u64().is_none_or(|bound| count as u64 <= bound)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn generate(properties: &str, spec: &str, seed: u64) -> Vec<Candidate> {
        let schema = format!("properties: {{spec: {{type: object, required: [r], properties: {{{properties}}}}}}}");
        let schema = to_json(&object::yaml::parse(schema.as_bytes()).unwrap());
        let sample = Manifest::of(&format!("{{apiVersion: a.io/v1, kind: Db, metadata: {{name: a}}, spec: {spec}}}"));
        let candidates = candidates(&sample, &schema, &[], seed, &|text| text.contains("73619284"));
        for edit in candidates.iter().flat_map(|it| &it.edit) {
            assert_ne!(edit.apply(&sample.object).unwrap(), sample.object, "{edit}");
        }
        candidates
    }

    #[test]
    fn each_field_gets_another_valid_value() {
        for (properties, spec, expected) in [
            ("r: {type: integer}", "{r: 1}", "with spec.r=2"),
            ("r: {type: integer, maximum: 3}", "{r: 3}", "with spec.r=2"),
            ("r: {type: integer, minimum: 3, maximum: 3}", "{r: 3}", "none"),
            ("r: {type: integer, multipleOf: 5}", "{r: 5}", "with spec.r=10"),
            ("a: {type: integer, minimum: 10, exclusiveMinimum: true}", "{}", "with spec.a=11"),
            ("a: {type: boolean, default: true}", "{}", "with spec.a=false"),
            ("a: {type: boolean}", "{a: false}", "with spec.a=true; without spec.a"),
            ("a: {type: boolean}", "{a: false, r: 1}", "with spec.a=true; without spec.a; with spec.r=2"),
            ("r: {type: string, enum: [x, z]}", "{r: x}", r#"with spec.r="z""#),
            ("r: {type: string}", "{r: 'db:1.09-slim'}", r#"with spec.r="db:1.10-slim""#),
            ("syncPeriod: {type: string}", "{}", r#"with spec.syncPeriod="90s""#),
            ("a: {x-kubernetes-int-or-string: true, pattern: '^[0-9]+Gi$'}", "{}", r#"with spec.a="2Gi""#),
            ("a: {type: string, pattern: '^[A-Z]$'}", "{}", "none"),
            ("r: {type: array, items: {type: integer}}", "{r: [1]}", "with spec.r.1=2; with spec.r.0=2"),
            ("r: {type: array, maxItems: 1, items: {type: integer}}", "{r: [1]}", "without spec.r.0; with spec.r.0=2"),
            ("a: {type: array, default: [1], items: {type: integer}}", "{}", "with spec.a=[1,2]"),
            (
                "a: {type: array, items: {type: object, properties: {name: {type: string}, b: {type: string}}}}",
                "{}",
                r#"with spec.a=[{"name":"explore"}]; spec.a.0.b later; spec.a.0.name later"#,
            ),
            (
                "a: {type: object, additionalProperties: {type: object, properties: {b: {type: string}}}}",
                "{}",
                r#"with spec.a={"explore":{}}; spec.a.explore.b later"#,
            ),
            ("a: {type: object, additionalProperties: {type: boolean}}", "{}", r#"with spec.a={"explore":true}"#),
            (
                "a: {type: object, required: [b], properties: {b: {type: integer}, c: {type: boolean}}}",
                "{}",
                r#"with spec.a={"b":2}; with spec.a={"b":2,"c":true}"#,
            ),
            ("r: {type: integer}", "null", r#"with spec={"r":2}"#),
            ("", "{r: {unknown: 1}}", "with spec.r.unknown=2; without spec.r.unknown"),
        ] {
            let describe = |candidate: Candidate| match candidate.edit {
                Some(edit) => edit.to_string(),
                None if candidate.awaits_item => format!("{} later", candidate.leaf.join(".")),
                None => "none".to_owned(),
            };
            let edits = Vec::from_iter(generate(properties, spec, 0).into_iter().map(describe));
            assert_eq!(edits.join("; "), expected, "{properties}");
        }
    }

    #[test]
    fn the_settings_beside_the_spec_are_edited_too() {
        let status = json!({"type": "object", "properties": {"phase": {"type": "string"}}});
        let schema =
            json!({"properties": {"kind": {"type": "string"}, "paused": {"type": "boolean"}, "status": status}});
        let sample = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a}, size: 1}");
        let edits = candidates(&sample, &schema, &[], 0, &|_| false).into_iter().flat_map(|it| it.edit);
        assert_eq!(Vec::from_iter(edits.map(|it| it.to_string())), ["with paused=true", "with size=2", "without size"]);
    }

    #[test]
    fn no_edit_repeats_or_varies_a_password() {
        for (properties, spec, expected) in [
            ("r: {type: string}", "{r: pw73619284}", r#"with spec.r="explore""#),
            ("r: {type: integer}", "{r: 73619284}", "with spec.r=2"),
            (
                "r: {type: object, additionalProperties: {type: string}}",
                "{r: {a: pw73619284}}",
                r#"with spec.r.a="explore"; without spec.r.a; with spec.r.explore="explore""#,
            ),
            (
                "r: {type: array, items: {type: string}}",
                "{r: [a1, pw73619284]}",
                r#"with spec.r.2="explore"; with spec.r.0="a2""#,
            ),
            (
                "r: {type: object, additionalProperties: {type: integer}}",
                "{r: {pw73619284: 1}}",
                "with spec.r.explore=2",
            ),
        ] {
            let edits = generate(properties, spec, 0).into_iter().flat_map(|candidate| candidate.edit);
            assert_eq!(Vec::from_iter(edits.map(|edit| edit.to_string())).join("; "), expected);
        }
    }

    #[test]
    fn the_item_that_an_earlier_edit_has_added_is_edited() {
        let sample = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a}, spec: {l: [{a: 1}, {a: 5}]}}");
        let field = ["spec", "l", "1"].map(str::to_owned).into();
        let earlier = [Edit { kind: "Db".into(), name: "a".into(), place: None, field, value: Some(json!({"a": 5})) }];
        let mut edits = candidates(&sample, &Value::Null, &earlier, 0, &|_| false).into_iter().flat_map(|it| it.edit);
        assert!(edits.any(|edit| edit.to_string() == "with spec.l.1.a=6"));
    }

    /// Returns for how many of 100 seeds an edit of a field with this prefix comes first.
    fn firsts(properties: &str, spec: &str, prefix: &str) -> usize {
        let first = |seed| generate(properties, spec, seed).into_iter().min_by_key(|it| it.rank).unwrap();
        (0..100).filter(|seed| first(*seed).field.starts_with(prefix)).count()
    }

    #[test]
    fn a_switch_usually_precedes_a_string() {
        assert!(firsts("a: {type: boolean}, b: {type: string}", "{}", "Db:spec.a") > 80);
        assert!(firsts("enabled: {type: boolean}, b: {type: boolean}", "{}", "Db:spec.enabled") > 80);
    }

    #[test]
    fn a_large_absent_object_does_not_crowd_out_the_other_fields() {
        let fields: Vec<_> = (0..25).map(|index| format!("f{index}x: {{type: string}}")).collect();
        let properties = format!("a: {{type: string}}, b: {{type: object, properties: {{{}}}}}", fields.join(", "));
        assert!(firsts(&properties, "{}", "Db:spec.a") > 15);
    }

    #[test]
    fn the_seed_decides_the_order() {
        let first = |seed| {
            let candidates = generate("a: {type: boolean}, b: {type: boolean}, c: {type: boolean}", "{}", seed);
            candidates.into_iter().min_by_key(|it| it.rank).unwrap().field
        };
        let firsts: std::collections::BTreeSet<_> = (0..30).map(first).collect();
        assert_eq!(Vec::from_iter(firsts), ["Db:spec.a", "Db:spec.b", "Db:spec.c"]);
        assert_eq!(first(7), first(7));
    }
}
