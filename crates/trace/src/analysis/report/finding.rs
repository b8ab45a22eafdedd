//! Findings, which group the symptoms of one bug across objects, and the patterns that ignore them.

use crate::analysis::aliases::Aliases;
use crate::analysis::client::{ClientId, Clients};
use crate::analysis::{Client, ObjectQuery, ObjectRef, Pattern, unresolved};
use serde::{Serialize, Serializer};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

/// The kinds of finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A client keeps changing an object, and nothing else prompts it.
    UpdateLoop,
    /// Two writers keep restoring their own value of a field.
    ContestedField,
    /// A client created an object again after it lost the response.
    DuplicateCreate,
    /// A client keeps creating an object that exists.
    RepeatedCreate,
    /// A client's writes keep failing with a conflict.
    RepeatedConflict,
    /// A client keeps writing values that are already stored.
    NoOpWrite,
}

impl Kind {
    const ALL: [Kind; 6] = [
        Kind::UpdateLoop,
        Kind::ContestedField,
        Kind::DuplicateCreate,
        Kind::RepeatedCreate,
        Kind::RepeatedConflict,
        Kind::NoOpWrite,
    ];

    /// Returns the name that reports and [`Ignore`] use.
    pub fn name(self) -> &'static str {
        match self {
            Kind::UpdateLoop => "update-loop",
            Kind::ContestedField => "contested-field",
            Kind::DuplicateCreate => "duplicate-create",
            Kind::RepeatedCreate => "repeated-create",
            Kind::RepeatedConflict => "repeated-conflict",
            Kind::NoOpWrite => "no-op-write",
        }
    }

    /// Returns the usual remedy.
    pub fn advice(self) -> &'static str {
        match self {
            Kind::UpdateLoop => "Each write triggers the next. Change these fields only when the state changes.",
            Kind::ContestedField => "Two writers restore their own value in turn. Let only one of them set the field.",
            Kind::DuplicateCreate => {
                "A create was repeated after its response was lost. Derive the name from the owner."
            }
            Kind::RepeatedCreate => "The create keeps failing with AlreadyExists. Read the object first, or apply it.",
            Kind::RepeatedConflict => {
                "The write keeps failing with a conflict. Read the object again before each attempt."
            }
            Kind::NoOpWrite => "These writes change nothing. Compare before writing, and allow for defaulted fields.",
        }
    }
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// The same symptom on one or more objects of a resource.
#[derive(Debug, Serialize)]
pub struct Finding {
    /// The kind of finding.
    pub kind: Kind,
    /// `RESOURCE[.GROUP]`.
    pub resource: String,
    /// The clients involved.
    pub clients: Vec<Client>,
    /// The fields involved, for loops and contests.
    pub fields: Vec<String>,
    /// The objects, most affected first.
    pub objects: Vec<AffectedObject>,
    /// The usual remedy.
    pub advice: &'static str,
}

/// An object of a finding.
#[derive(Debug, Serialize)]
pub struct AffectedObject {
    /// The object.
    #[serde(flatten)]
    pub object: ObjectRef,
    /// The number of requests in the series that shows the symptom.
    pub count: u64,
}

/// A pattern of findings to leave out: `KIND`, `KIND:RESOURCE` or `KIND:OBJECT`.
#[derive(Clone, Debug)]
pub struct Ignore {
    pub(super) text: String,
    kind: Pattern,
    object: Option<Pattern>,
    /// The object as `show` reads it.
    query: Option<ObjectQuery>,
}

impl FromStr for Ignore {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let pattern = |text: &str| pattern::parse(text).map_err(|error| error.to_string());
        let (kind, object) = text.split_once(':').map_or((text, None), |(kind, object)| (kind, Some(object)));
        let query = object.and_then(|object| ObjectQuery::parse(object, None).ok());
        let ignore =
            Ignore { text: text.to_owned(), kind: pattern(kind)?, object: object.map(pattern).transpose()?, query };
        let kinds = [&Kind::ALL.map(Kind::name)[..], &unresolved::Kind::ALL.map(unresolved::Kind::name)].concat();
        if !kinds.iter().any(|kind| ignore.kind.matches(kind)) {
            return Err(format!("unknown kind \"{kind}\"; expected one of {}", kinds.join(", ")));
        }
        Ok(ignore)
    }
}

impl Ignore {
    pub(super) fn matches(&self, kind: &str, object: &ObjectRef, aliases: &Aliases) -> bool {
        let matches_object = |pattern: &Pattern| {
            // A wildcard for a name must not match a namespace.
            let options = pattern::MatchOptions { require_literal_separator: true, ..pattern::MatchOptions::new() };
            let ObjectRef { namespace, name, .. } = object;
            let spellings = [object.qualified_resource(), object.resource.clone()]
                .map(|resource| [format!("{resource}/{namespace}/{name}"), format!("{resource}/{name}"), resource]);
            spellings.iter().flatten().any(|spelling| pattern.matches_with(spelling, options))
        };
        let matches_query = |query: &ObjectQuery| {
            let is_named = query.name.matches(&object.name) && query.matches_namespace(&object.namespace);
            match &query.resource {
                Some(resource) => is_named && aliases.denotes(resource, object),
                None => is_named || aliases.denotes(&query.name.as_str().to_lowercase(), object),
            }
        };
        self.kind.matches(kind)
            && (self.object.as_ref().is_none_or(matches_object) || self.query.as_ref().is_some_and(matches_query))
    }
}

/// The result of a detector for one object.
pub(super) struct Symptom {
    pub kind: Kind,
    pub clients: Vec<ClientId>,
    pub fields: Vec<String>,
    pub count: u64,
}

impl Symptom {
    pub fn new(kind: Kind, client: ClientId, count: u64) -> Symptom {
        Symptom { kind, clients: vec![client], fields: vec![], count }
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    kind: Kind,
    resource: String,
    clients: BTreeSet<Client>,
    fields: BTreeSet<String>,
}

/// The findings so far.
#[derive(Default)]
pub(super) struct Findings(BTreeMap<Key, BTreeMap<ObjectRef, u64>>);

impl Findings {
    pub fn add(&mut self, object: &ObjectRef, symptom: Symptom, clients: &Clients<'_>) {
        let key = Key {
            kind: symptom.kind,
            resource: object.qualified_resource(),
            clients: symptom.clients.iter().map(|id| clients.get(*id).clone()).collect(),
            fields: symptom.fields.into_iter().collect(),
        };
        let count = self.0.entry(key).or_default().entry(object.clone()).or_default();
        *count = symptom.count.max(*count);
    }

    /// Returns the objects of all findings.
    pub fn objects(&self) -> BTreeSet<&ObjectRef> {
        self.0.values().flat_map(BTreeMap::keys).collect()
    }

    /// Returns the findings, the number of ignored ones, and the patterns that matched nothing.
    pub fn finish(self, ignore: &[Ignore], aliases: &Aliases) -> (Vec<Finding>, usize, Vec<String>) {
        let is_used = |pattern: &Ignore| {
            self.0
                .iter()
                .any(|(key, objects)| objects.keys().any(|object| pattern.matches(key.kind.name(), object, aliases)))
        };
        let unused = ignore.iter().filter(|pattern| !is_used(pattern)).map(|pattern| pattern.text.clone()).collect();
        let (mut findings, total) = (Vec::new(), self.0.len());
        for (Key { kind, resource, clients, fields }, mut objects) in self.0 {
            objects.retain(|object, _| !ignore.iter().any(|pattern| pattern.matches(kind.name(), object, aliases)));
            let mut objects: Vec<_> =
                objects.into_iter().map(|(object, count)| AffectedObject { object, count }).collect();
            objects.sort_by_key(|object| Reverse(object.count));
            if !objects.is_empty() {
                let (clients, fields) = (Vec::from_iter(clients), Vec::from_iter(fields));
                findings.push(Finding { kind, resource, clients, fields, objects, advice: kind.advice() });
            }
        }
        let ignored = total - findings.len();
        (findings, ignored, unused)
    }
}
