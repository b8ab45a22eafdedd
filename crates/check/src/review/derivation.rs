//! The ConfigMaps and Secrets whose content is not in the files, and the objects from which a controller may derive it.
//!
//! The controllers are unknown. The rules rely only on the fact that a controller must be given the names of the objects
//! that it reads and writes.

use super::edits::{Edit, EditKind, shares_objects};
use super::loss;
use crate::input::type_of;
use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Entry, Site};
use crate::references::{self, Name};
use crate::repository::fields::{nodes, spec_of};
use crate::repository::is_stub;
use object::Value;
use std::collections::{BTreeSet, HashMap, HashSet};

const KINDS: [&str; 2] = ["ConfigMap", "Secret"];

/// A ConfigMap or a Secret, and one object from which a controller may derive it.
pub(super) struct Derivation<'a> {
    pub name: Name<'a>,
    pub site: &'a Site,
    pub origin: Entry<'a>,
    /// The fields whose edits have been passed on.
    passed: BTreeSet<String>,
}

/// Returns the derivations in both revisions.
pub(super) fn find<'a>(old: Revision<'a>, new: Revision<'a>, pairing: &Pairing<'a>) -> Vec<Derivation<'a>> {
    let previous = old.entries.iter().map(|entry| (*entry, pairing.site(entry.deployer)));
    let current = new.entries.iter().map(|entry| (*entry, &entry.deployer.site));
    let mut found = Vec::new();
    // The possible origins by each name that they have or mention.
    let mut origins: HashMap<&str, Vec<(Entry, &Site)>> = HashMap::new();
    let mut wanted = HashSet::new();
    let deployers = old.deployers.iter().chain(new.deployers);
    let mut users = Vec::from_iter(deployers.map(|deployer| (&*deployer.object, deployer.home())));
    for (entry, site) in previous.chain(current) {
        let (object, name) = (&entry.manifest.value, references::name(entry.manifest));
        if !is_literal(object) && !loss::has_unknown_controller(object) {
            continue;
        }
        let mut names = BTreeSet::from([name[2]]);
        if !is_literal(object) {
            names.extend(mentions(object, ""));
            users.extend(loss::may_create_data(object).then_some((object, site)));
        }
        names.into_iter().for_each(|name| origins.entry(name).or_default().push((entry, site)));
        if KINDS.contains(&name[0]) && (!is_literal(object) || is_stub(object)) {
            found.push(Derivation { name, site, origin: entry, passed: BTreeSet::new() });
        }
    }
    for (user, site) in users {
        let inputs = references::inputs("", spec_of(user), user.namespace()).into_iter().map(|input| input.target);
        wanted.extend(inputs.filter(|[kind, ..]| KINDS.contains(kind)).map(|name| (name, site)));
    }
    for (name @ [kind, namespace, _], site) in wanted {
        let near = origins.get(name[2]).into_iter().flatten().filter(|(_, other)| shares_objects(site, other));
        let defines = |(entry, other): &(Entry, &Site)| {
            let [own_kind, own_namespace, own_name] = references::name(entry.manifest);
            (own_kind, own_name) == (kind, name[2])
                && (namespace.is_empty() || [namespace, ""].contains(&own_namespace))
                && (*other == site || !site.is_cluster)
                && !(is_literal(&entry.manifest.value) && is_stub(&entry.manifest.value))
        };
        if !near.clone().any(defines) {
            let candidates = near.filter(|(entry, _)| refers_to_kind(&entry.manifest.value, kind));
            found.extend(candidates.map(|&(origin, _)| Derivation { name, site, origin, passed: BTreeSet::new() }));
        }
    }
    found
}

impl Derivation<'_> {
    /// Returns the fields that `edits` may change in the derived object, except those that an earlier call has returned.
    /// The edits are listed by the names of their objects. The field `spec` stands for any key.
    pub fn take_fields(&mut self, edits: &HashMap<&str, Vec<&Edit>>) -> BTreeSet<String> {
        let (origin, own) = (&self.origin.manifest.value, references::name(self.origin.manifest));
        let named = |name: &str| edits.get(name).into_iter().flatten().copied();
        let is_input = |edit: &&Edit| match edit.name[0] {
            kind if KINDS.contains(&kind) => refers_to_kind(origin, kind),
            _ => type_of(&edit.entry.manifest.value).0 == type_of(origin).0 && !is_literal(origin),
        };
        let mut relevant = Vec::from_iter(named(own[2]).filter(|edit| edit.name == own));
        if !is_literal(origin) || is_stub(origin) {
            relevant.extend(mentions(origin, own[2]).flat_map(named).filter(is_input));
        }
        let mut fields = BTreeSet::new();
        for edit in relevant.into_iter().filter(|it| it.name != self.name && shares_objects(self.site, it.site)) {
            // The edit of such a resource gets its own warning unless it is known to be harmless.
            if edit.kind == EditKind::Update && loss::has_operator_data(&edit.entry.manifest.value) {
                continue;
            }
            let is_copy = edit.name[0] == self.name[0] && (edit.name == own || is_literal(origin));
            for field in edit.fields.iter().filter(|field| !field.starts_with("metadata.labels")) {
                // An annotation can select the namespaces that get a copy.
                let field = if is_copy && !field.starts_with("metadata.") { field } else { "spec" };
                fields.extend(self.passed.insert(field.to_owned()).then(|| field.to_owned()));
            }
        }
        fields
    }
}

/// Returns whether an object is a ConfigMap or a Secret, rather than a request for one.
fn is_literal(object: &Value) -> bool {
    matches!(type_of(object), ("", _, kind) if KINDS.contains(&kind))
}

/// Returns whether one of the keys or the kinds in an object contains the name of a kind.
fn refers_to_kind(object: &Value, kind: &str) -> bool {
    let kind = kind.to_lowercase();
    let mut words = nodes(object, |key, _| key == "metadata").map(|(key, value)| match key {
        "kind" | "kinds" => value.as_str().unwrap_or_default(),
        _ => key,
    });
    words.any(|word| word.to_lowercase().contains(&kind))
}

/// Returns the strings with which an object may name others, without a prefix such as `namespace/`. Those of a ConfigMap or
/// a Secret are in its annotations. A field `name` with the value `output` is left out.
fn mentions<'a>(object: &'a Value, output: &'a str) -> impl Iterator<Item = &'a str> {
    let part = if is_literal(object) { object.at(&["metadata", "annotations"]) } else { object.get("spec") };
    let fields = nodes(part.unwrap_or(&Value::Null), |key, _| ["labels", "matchLabels", "namespace"].contains(&key));
    let strings = fields.filter_map(move |(key, value)| value.as_str().filter(|text| key != "name" || *text != output));
    strings.filter_map(|text| text.rsplit('/').next()).filter(|name| !name.is_empty())
}
