//! Checks that whatever is derived from a generated value still agrees with it.

use super::loss::is_secret_value;
use super::relation::Relation;
use super::variation::{Part, Variation};
use super::view::{View, shown};
use super::{Id, Object, Symptom, is_bookkeeping, is_within};
use std::collections::{BTreeMap, BTreeSet};

/// A generated value or a password, from which others may be derived.
enum Source<'a> {
    Field(&'a Id, &'a str),
    Part(Part<'a>),
}

impl<'a> Source<'a> {
    fn field(&self) -> (&'a Id, &'a str) {
        match self {
            Source::Field(id, path) => (id, path),
            Source::Part(part) => (part.id, part.path),
        }
    }

    fn value(&self, view: &View) -> Option<Vec<u8>> {
        match self {
            Source::Field(id, path) => view.exact(id, path).map(<[u8]>::to_vec),
            Source::Part(part) => part.content(view).map(String::into_bytes),
        }
    }
}

/// The relations between fields that hold in every reference.
pub(super) struct Links<'a> {
    expected: &'a [&'a View],
    sources: Vec<Source<'a>>,
    /// The object and the path of each derived field, its relation, and the index of its source.
    links: Vec<(&'a Id, &'a str, Relation, usize)>,
}

impl<'a> Links<'a> {
    pub fn learn(expected: &'a [&'a View]) -> Links<'a> {
        let (values, sources): (Vec<_>, Vec<_>) = sources(expected).into_iter().unzip();
        let mut links = Vec::new();
        for (id, path, _) in expected.first().into_iter().flat_map(|view| view.values()) {
            let texts: Option<Vec<&[u8]>> = expected.iter().map(|view| view.exact(id, path)).collect();
            let Some(texts) = texts.filter(|texts| is_random(texts) && !is_narrative(path, texts[0])) else { continue };
            for (index, source) in sources.iter().enumerate().filter(|(_, source)| source.field() != (id, path)) {
                let (other, origin) = source.field();
                // Metadata may name the process or the reconciliation that has written its object.
                if is_within(path, ".metadata") && !is_secret_value(other, origin) {
                    continue;
                }
                // Any other use of a constant is the same in every run, and is compared directly.
                let relations = if is_random(&values[index]) { &Relation::ALL[..] } else { &[Relation::PasswordHash] };
                let holds = |relation: &Relation| {
                    texts.iter().zip(&values[index]).all(|(text, value)| relation.holds(text, value) == Some(true))
                };
                links.extend(relations.iter().copied().find(holds).map(|relation| (id, path, relation, index)));
            }
        }
        Links { expected, sources, links }
    }

    /// Finds the fields of a run that have lost their relation to another one.
    pub fn broken(&self, actual: &View) -> Vec<Symptom> {
        let mut symptoms = unequal_secrets(actual, self.expected);
        for &(id, path, relation, index) in &self.links {
            let holds = || relation.holds(actual.exact(id, path)?, &self.sources[index].value(actual)?);
            if holds() == Some(false) {
                let other = self.sources[index].field().0.clone();
                symptoms.push(Symptom::Mismatch { object: id.clone(), field: shown(path), other });
            }
        }
        symptoms
    }

    /// Returns the digests that may stand for a password, but that no known relation verifies. One in a Pod template
    /// usually only restarts the Pods, and is checked as a checksum.
    pub fn unverified(&self) -> BTreeSet<(Id, String)> {
        let is_verified = |part: &Part<'_>| {
            let mut links = self.links.iter().filter(|(.., relation, _)| *relation != Relation::Quote);
            links.any(|&(id, path, ..)| (id, path) == (part.id, part.path))
        };
        let has_password = self
            .sources
            .iter()
            .map(Source::field)
            .any(|(id, path)| is_secret_value(id, path) || is_declared_password(id, path));
        let mut digests = Variation(self.expected).parts();
        digests.retain(|part| {
            has_password && part.is_digest() && !part.is_mark() && !is_within(part.path, Object::TEMPLATE)
        });
        let verified = BTreeSet::from_iter(digests.iter().filter(|part| is_verified(part)).map(Part::slot));
        let unverified = digests.iter().filter(|part| !verified.contains(part.slot()));
        unverified.map(|part| (part.id.clone(), shown(part.path))).collect()
    }
}

/// Returns the sources, by their values in the references. The first field with a value is its source, so Secrets take
/// precedence.
fn sources<'a>(expected: &'a [&'a View]) -> BTreeMap<Vec<Vec<u8>>, Source<'a>> {
    let Some(first) = expected.first() else { return BTreeMap::new() };
    let mut parts = Variation(expected).parts();
    parts.retain(|part| !is_bookkeeping(part.path));
    parts.sort_by_key(|part| !is_secret_value(part.id, part.path));
    let secrets = first.secret_values().map(|(id, path, _)| Source::Field(id, path));
    let services = first.objects.keys().filter(|id| id.builtin_kind() == "Service");
    let addresses = services.map(|id| Source::Field(id, ".spec.clusterIP"));
    let passwords = first.values().filter(|(id, path, _)| is_declared_password(id, path));
    let passwords = passwords.map(|(id, path, _)| Source::Field(id, path));
    let mut sources = BTreeMap::new();
    for source in secrets.chain(passwords).chain(addresses).chain(parts.into_iter().map(Source::Part)) {
        let values: Option<Vec<_>> = expected.iter().map(|view| source.value(view)).collect();
        if let Some(values) = values {
            sources.entry(values).or_insert(source);
        }
    }
    sources
}

/// Finds the random values of Secrets that are equal in every reference, but not in this run. They may be short.
fn unequal_secrets(actual: &View, expected: &[&View]) -> Vec<Symptom> {
    let mut originals = BTreeMap::new();
    let mut symptoms = Vec::new();
    for (id, path, value) in actual.secret_values() {
        let values: Option<Vec<&str>> = expected.iter().map(|view| view.get(id, path)?.as_str()).collect();
        let Some(values) = values.filter(|values| is_random(values)) else { continue };
        let (other, original) = *originals.entry(values).or_insert((id, value));
        if original != value {
            symptoms.push(Symptom::Mismatch { object: id.clone(), field: shown(path), other: other.clone() });
        }
    }
    symptoms
}

fn is_declared_password(id: &Id, path: &str) -> bool {
    id.builtin_kind().is_empty() && is_within(path, ".spec") && path.to_lowercase().ends_with("password")
}

/// Returns whether a field is a message or a list item in a status, which may describe an earlier attempt.
fn is_narrative(path: &str, text: &[u8]) -> bool {
    is_within(path, ".status") && (text.contains(&b' ') || path.split('.').any(|key| key.parse::<usize>().is_ok()))
}

fn is_random<T: PartialEq>(values: &[T]) -> bool {
    matches!(values, [first, second, ..] if first != second)
}
