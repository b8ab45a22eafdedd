//! Rebuilds the final objects from traces, and compares them.

use crate::Error;
use crate::checks::Strictness;
use crate::state::{Baseline, Checkpoint, Ignore, ORDER, Object, Rules, Symptom, is_volatile, is_within, text};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use trace::record::{Action, Change, Effect};
use trace::{Entry, Reader};

/// The key that marks a map of which the trace has only some fields.
const PARTIAL: &str = "<partial>";
/// The key of the digest of such a map, which also covers the missing fields.
const DIGEST: &str = "<digest>";
/// The server writes no path with more segments.
const MAX_DEPTH: usize = 256;

/// The result of comparing traces.
#[derive(Debug, Serialize)]
pub struct Comparison {
    /// The number of objects that the compared trace has written.
    pub objects: usize,
    /// How it differs from the references.
    pub differences: Vec<Symptom>,
    /// The kinds and fields that a trace has only in part. Only the recorded parts were compared.
    pub partial: BTreeSet<String>,
    /// The objects and fields on which the references disagree.
    pub masked: Vec<String>,
}

/// Compares a trace with references. Differences between the references are masked.
pub fn compare(references: &[PathBuf], trace: &Path, ignore: Vec<Ignore>) -> Result<Comparison, Error> {
    let rules = Rules { ignore, strictness: Strictness::Lenient, ..Rules::default() };
    let expected = references.iter().map(|path| read(path, &rules)).collect::<Result<Vec<_>, _>>()?;
    let actual = read(trace, &rules)?;
    if references.iter().any(|path| path.canonicalize().ok() == trace.canonicalize().ok()) {
        return Err(Error::Expected("a trace that is not among its own references"));
    }
    let mut partial = BTreeSet::new();
    for object in expected.iter().chain([&actual]).flat_map(|it| &it.objects) {
        let parents = object.fields.keys().filter_map(|path| path.strip_suffix(PARTIAL)?.strip_suffix('.'));
        partial.extend(parents.map(|parent| format!("{}{parent}", object.id.kind)));
    }
    let baseline = Baseline::new(&expected.chunks(1).collect::<Vec<_>>(), None);
    let masked = baseline.masked().iter().map(|(id, field)| id.pattern(field.as_deref())).collect();
    let mut differences = baseline.compare(&actual);
    differences.retain(|difference| match difference {
        Symptom::Field { object, field, actual, expected } if actual.is_none() || expected.is_none() => {
            !partial.iter().any(|parent| is_within(&format!("{}.{field}", object.kind), parent))
        }
        _ => true,
    });
    let objects = actual.mentioned().map(|object| &object.uid).collect::<BTreeSet<_>>().len();
    Ok(Comparison { objects, differences, partial, masked })
}

fn read(path: &Path, rules: &Rules) -> Result<Checkpoint, Error> {
    let incomplete = || Error::input(path, "the trace lacks requests, because of its size limit or a write error");
    let mut reader = Reader::open(path).map_err(|error| Error::input(path, error))?;
    let mut histories = BTreeMap::<String, Vec<Effect>>::new();
    for entry in &mut reader {
        match entry.map_err(|error| Error::input(path, error))? {
            Entry::Run(_) => {}
            Entry::Dropped(_) => return Err(incomplete()),
            Entry::Request(request) => {
                for effect in request.effects.into_iter().filter(|effect| effect.action != Action::Unchanged) {
                    histories.entry(effect.uid.clone()).or_default().push(effect);
                }
            }
        }
    }
    if reader.has_lost_end() {
        return Err(incomplete());
    }
    let mut checkpoint = Checkpoint::default();
    for mut history in histories.into_values() {
        history.sort_by_key(|effect| effect.after);
        let Some(object) = rebuild(&history, rules).filter(|it| !it.is_derived).map(Arc::new) else { continue };
        let has = |action| history.iter().any(|effect| effect.action == action);
        checkpoint.created.extend(has(Action::Created).then(|| object.clone()));
        if has(Action::Deleted) { &mut checkpoint.deleted } else { &mut checkpoint.objects }.push(object);
    }
    Ok(checkpoint)
}

fn rebuild(history: &[Effect], rules: &Rules) -> Option<Object> {
    let Effect { group, kind, namespace, name, uid, .. } = history.first()?;
    let metadata = json!({"namespace": namespace, "name": name, "uid": uid});
    let mut object = json!({"apiVersion": format!("{group}/"), "kind": kind, "metadata": metadata});
    for effect in history {
        // Backwards, so that removing a list item does not move the items that are still to be removed.
        let removals = effect.changes.iter().rev().filter(|change| change.new.is_none());
        for Change { path, new, .. } in removals.chain(effect.changes.iter().filter(|change| change.new.is_some())) {
            let segments = segments(path).filter(|it| matches!(it.first(), Some(Segment::Key(_))));
            if segments.and_then(|it| set(&mut object, &it, new.as_deref().map(parse))).is_none() || effect.omitted > 0
            {
                object[PARTIAL] = true.into();
            }
        }
    }
    let mut object = rules.reduce(object)?;
    // A trace has no generation to compare with, and does not show whether the server has chosen a port.
    object.fields.retain(|path, _| !path.ends_with(".observedGeneration") && !path.ends_with(".nodePort"));
    // `set` does not restore the positions of items that have keys.
    object.fields.retain(|path, _| !path.ends_with(ORDER));
    Some(object)
}

/// Parses a recorded value. Masks lose their digests, which are comparable only within one run.
fn parse(recorded: &str) -> Value {
    let mut parts = recorded.split("<masked ");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    plain.extend(parts.flat_map(|part| ["<masked", part.trim_start_matches(|c: char| c.is_ascii_hexdigit())]));
    serde_json::from_str(&plain).ok().or_else(|| parse_cut(&plain)).unwrap_or_else(|| plain.into())
}

/// Returns the complete fields at the start of a map or a list that was cut.
fn parse_cut(recorded: &str) -> Option<Value> {
    let (start, digest) = recorded.rsplit_once("<cut ")?;
    let (mut open, mut in_string, mut complete) = (String::new(), false, None);
    let mut characters = start.char_indices();
    while let Some((index, character)) = characters.next() {
        match (character, in_string) {
            ('\\', true) => _ = characters.next(),
            ('"', _) => in_string = !in_string,
            ('{', false) => open.push('}'),
            ('[', false) => open.push(']'),
            ('}' | ']', false) => _ = open.pop(),
            (',', false) => complete = Some((index, open.chars().rev().collect::<String>())),
            _ => {}
        }
    }
    let (end, closing) = complete?;
    let keyed = |(position, item): (usize, Value)| {
        let key = item["name"].as_str().or(item["type"].as_str());
        (key.map_or_else(|| position.to_string(), str::to_owned), item)
    };
    let mut fields = match serde_json::from_str(&format!("{}{closing}", &start[..end])).ok()? {
        Value::Object(fields) => fields,
        Value::Array(items) => items.into_iter().enumerate().map(keyed).collect(),
        _ => return None,
    };
    fields.insert(PARTIAL.to_owned(), true.into());
    if !is_volatile(start) && !start.contains("<masked") {
        fields.insert(DIGEST.to_owned(), digest.trim_end_matches('>').into());
    }
    Some(fields.into())
}

enum Segment<'a> {
    Key(String),
    Position(usize),
    /// The list item in which a field has a value.
    Item(&'a str, &'a str),
}

fn segments(mut path: &str) -> Option<Vec<Segment<'_>>> {
    let mut segments = Vec::new();
    while !path.is_empty() && segments.len() < MAX_DEPTH {
        let (segment, rest) = match path.strip_prefix('[') {
            Some(quoted) if quoted.starts_with('"') => {
                let mut keys = serde_json::Deserializer::from_str(quoted).into_iter();
                (Segment::Key(keys.next()?.ok()?), quoted.get(keys.byte_offset() + 1..)?)
            }
            Some(inner) => {
                let (item, rest) = inner.split_once(']')?;
                let keyed = item.split_once('=').map(|(key, id)| Segment::Item(key, id));
                (keyed.or_else(|| item.parse().ok().map(Segment::Position))?, rest)
            }
            None => {
                let (key, rest) = path.split_at(path.find(['.', '[']).unwrap_or(path.len()));
                (Segment::Key(key.to_owned()), rest)
            }
        };
        segments.push(segment);
        path = rest.trim_start_matches('.');
    }
    path.is_empty().then_some(segments)
}

/// Sets or removes a field. Returns `None` if the recorded parts of the object have no place for it.
fn set(target: &mut Value, path: &[Segment<'_>], new: Option<Value>) -> Option<()> {
    let Some((segment, rest)) = path.split_first() else {
        // A list whose items were only reordered is recorded as the list of their keys.
        if !(target[0].is_object() && new.as_ref().is_some_and(|new| new[0].is_string())) {
            *target = new.unwrap_or_default();
        }
        return Some(());
    };
    match (&*target, segment) {
        (Value::String(_), _) => *target = json!({PARTIAL: true}),
        (Value::Null, Segment::Key(_)) => *target = json!({}),
        (Value::Null, _) => *target = json!([]),
        _ => {}
    }
    let (position, blank, list) = match (target, segment) {
        (Value::Object(map), _) => {
            let key = match segment {
                Segment::Key(key) => key.clone(),
                Segment::Position(position) => position.to_string(),
                Segment::Item(_, id) => (*id).to_owned(),
            };
            map.remove(DIGEST);
            return set(map.entry(key).or_insert(Value::Null), rest, new);
        }
        (Value::Array(list), Segment::Position(position)) => (list.len().min(*position), Value::Null, list),
        (Value::Array(list), &Segment::Item(key, id)) => {
            let is_item = |item: &Value| text(&item[key]) == id || id.parse::<i64>().is_ok_and(|id| item[key] == id);
            (list.iter().position(is_item).unwrap_or(list.len()), json!({key: id}), list)
        }
        _ => return None,
    };
    list.resize(list.len().max(position + 1), blank);
    set(&mut list[position], rest, new)?;
    list.retain(|item| !item.is_null());
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use trace::{Differ, Exposure};

    fn rebuilt(specs: &[&str]) -> crate::state::Fields {
        let differ = Differ::new().unwrap();
        let parse = |spec| object::yaml::parse(format!("spec: {spec}").as_bytes()).unwrap();
        let versions: Vec<_> = specs.iter().map(parse).collect();
        let updates = versions.windows(2).map(|pair| differ.updated(&pair[0], &pair[1], Exposure::Visible));
        let changes = [differ.created(&versions[0], Exposure::Visible)].into_iter().chain(updates);
        let history: Vec<_> = changes.map(|it| Effect { changes: it.listed, ..Effect::default() }).collect();
        rebuild(&history, &Rules::default()).unwrap().fields
    }

    #[test]
    fn the_rebuilt_object_does_not_depend_on_its_history() {
        let specs = [
            "{a: 1}",
            "{a: {'x.io/b]': c}, l: [1, 2]}",
            "{l: [{name: a, v: 1}, {name: b}]}",
            "{l: [{name: b}, {name: a, v: 1}]}",
            "{l: [{name: a, v: 2}]}",
            "{l: [{v: 1}, {v: 2}, {v: 3}]}",
            "{l: [{port: 1, v: 1}]}",
            "{l: [{port: 1, v: 2}]}",
        ];
        for (old, new) in specs.iter().flat_map(|old| specs.map(|new| (old, new))) {
            assert_eq!(rebuilt(&[old, new]), rebuilt(&[new]), "{old} to {new}");
        }
    }

    #[test]
    fn a_uid_in_a_cut_value_neither_differs_nor_hides_other_fields() {
        let job = |uid: u8, image: &str| {
            let (uid, rest) = (format!("0000000{uid}-0000-4000-8000-000000000000"), "x".repeat(600));
            rebuilt(&[&format!("{{template: {{a: {uid}, containers: [{{image: '{image}', z: {rest}}}]}}}}")])
        };
        assert_eq!(job(1, "a\",{"), job(2, "a\",{"));
        assert_ne!(job(1, "right"), job(2, "wrong"));
    }

    #[test]
    fn a_change_within_a_cut_value_is_kept() {
        let [old, new] = [1, 2].map(|image| format!("{{template: {{a: {}, image: {image}}}}}", "x".repeat(600)));
        let fields = rebuilt(&[&old, &new]);
        assert_eq!(fields[".spec.template.image"], 2);
        assert!(fields.contains_key(".spec.template.<partial>"));
    }
}
