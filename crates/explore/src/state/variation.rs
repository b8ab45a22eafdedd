//! Decides what is required of a field on which the references disagree.
//!
//! Such a field needs a proof that it is generated, or else it is a race. Its fixed words are still compared, and each
//! generated part must resemble those of the references. [`super::copies`] checks what is derived from those parts.

use super::exact::MIN_QUOTE;
use super::loss::is_secret_value;
use super::outline::{Outline, PLACEHOLDER, Slot, tokens, with_placeholder};
use super::rules::mask;
use super::view::{View, shown};
use super::volatile::{uuids, volatile_parts};
use super::{Id, Object, Readiness, Symptom, is_bookkeeping, is_within, text};
use jiff::SignedDuration;
use jiff::civil::DateTime;
use regex::Regex;
use serde_json::Value;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::LazyLock;

/// The difference up to which two times may only show when their runs took place.
const MAX_DRIFT: SignedDuration = SignedDuration::from_hours(12);

/// Matches the names and the prefixes of digests.
static DIGEST: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let names =
        r"(hash(ed)?|digest|revision|checksum|sum|sha-?\d+|md5|bcrypt|pbkdf2|scram|verifier|htpasswd)([^a-z]|$|pass)";
    Regex::new(&format!(r"(?i){names}|\$(\d[a-z]?|apr1|argon2[a-z]*)\$|\{{(s?sha\d*|crypt)\}}")).ok()
});

/// The views of the references after one step.
#[derive(Clone, Copy)]
pub(super) struct Variation<'s, 'a>(pub &'s [&'a View]);

/// A generated part of a field that is long enough to be recognized elsewhere, such as a password.
pub(super) struct Part<'a> {
    pub id: &'a Id,
    pub path: &'a str,
    outline: Rc<Outline>,
    index: usize,
}

impl<'a> Variation<'_, 'a> {
    /// Finds the varying texts of a run that lack a fixed word, or a plausible generated value.
    pub fn malformed(self, actual: &View) -> Vec<Symptom> {
        let symptoms = self.fields().filter(|(_, path)| !is_bookkeeping(path)).filter_map(|(id, path)| {
            let (outline, text) = (self.outline(id, path)?, actual.text(id, path)?);
            if outline.admits(&text) {
                return None;
            }
            Some(match text.is_empty() {
                true => Symptom::not_generated(id, path, &Value::from("")),
                false => different_text(id, path, outline.conceal(&text), outline.text()),
            })
        });
        symptoms.collect()
    }

    /// Finds the UUIDs and times that differ from one on which the references agree, as they do if it is derived from the
    /// manifests.
    pub fn other_constants(self, actual: &View) -> Vec<Symptom> {
        let [first, _, ..] = self.0 else { return Vec::new() };
        let masked = first.values().filter(|(id, path, value)| {
            let is_masked = text(value) == Object::VOLATILE || text(value).contains('*');
            is_masked && !is_within(path, ".status") && actual.get(id, path) == Some(value)
        });
        let symptoms = masked.filter_map(|(id, path, _)| {
            let in_view = |view: &View| Some(volatile_parts(&view.exact_text(id, path)?).join(", "));
            let (usual, found) = (in_view(first)?, in_view(actual)?);
            let is_constant = self.0.iter().all(|view| in_view(view).is_some_and(|other| agree(&other, &usual)));
            (is_constant && !agree(&found, &usual)).then(|| different_text(id, path, found, usual))
        });
        symptoms.collect()
    }

    /// Returns the fields that configure an object or report its readiness, and that vary without being generated.
    pub fn races(self) -> BTreeSet<(Id, String)> {
        let is_decisive = |id: &Id, path: &str| match is_within(path, ".status") {
            true => id.builtin_kind().is_empty() && Readiness::paths().any(|known| known == path),
            // An annotation may record an attempt.
            false => !path.contains(".annotations."),
        };
        let fields = Vec::from_iter(self.fields().filter(|(id, path)| is_decisive(id, path)));
        let words = Vec::from_iter(self.0.iter().filter(|_| !fields.is_empty()).map(|view| vocabulary(view)));
        let is_known = |run: usize, word: &str| (0..words.len()).any(|it| it != run && words[it].contains(word));
        let is_generated = |id: &Id, path: &str| match self.outline(id, path) {
            _ if is_within(path, ".status") => false,
            Some(outline) => outline.slots.iter().all(|slot| slot.is_generated(is_known)),
            None => self.has_generated_key(id, path),
        };
        let races = fields.into_iter().filter(|(id, path)| !is_generated(id, path));
        races.map(|(id, path)| (id.clone(), shown(path))).collect()
    }

    /// Returns the generated parts of all fields, including UUIDs.
    pub fn parts(self) -> Vec<Part<'a>> {
        let mut parts = Vec::new();
        for (id, path, _) in self.0.first().into_iter().flat_map(|view| view.values()) {
            let texts: Option<Vec<_>> = self.0.iter().map(|view| view.exact_text(id, path)).collect();
            let texts = texts.filter(|texts| texts.iter().any(|text| *text != texts[0]));
            let Some(outline) = texts.and_then(|texts| Outline::of(&texts)).map(Rc::new) else { continue };
            let identifiers = (0..outline.slots.len()).filter(|index| outline.slots[*index].is_identifier());
            parts.extend(identifiers.map(|index| Part { id, path, outline: outline.clone(), index }));
        }
        parts
    }

    /// Returns whether each reference that has an object has a path of its own, which differs from `path` in one key.
    pub fn has_generated_key(self, id: &Id, path: &str) -> bool {
        let peers = Vec::from_iter(self.0.iter().filter_map(|view| view.fields.get(id)));
        let is_similar = |other: &str| path.split('.').zip(other.split('.')).filter(|(a, b)| a != b).count() <= 1;
        let is_unique = |other: &str| peers.iter().filter(|peer| peer.contains_key(other)).count() == 1;
        peers.len() > 1 && peers.iter().all(|peer| peer.keys().any(|other| is_unique(other) && is_similar(other)))
    }

    /// Returns the fields that differ, in the objects that every reference has equally often.
    fn fields(self) -> impl Iterator<Item = (&'a Id, &'a str)> {
        let all = self.0.iter().flat_map(|view| view.values()).map(|(id, path, _)| (id, path));
        let varying = all.filter(|(id, path)| {
            self.0.iter().all(|view| view.counts.get(id) == self.0[0].counts.get(id))
                && self.0.iter().any(|view| view.get(id, path) != self.0[0].get(id, path))
        });
        BTreeSet::from_iter(varying).into_iter()
    }

    pub fn outline(self, id: &Id, path: &str) -> Option<Outline> {
        Outline::of(&self.0.iter().map(|view| view.text(id, path)).collect::<Option<Vec<_>>>()?)
    }
}

impl Part<'_> {
    /// Returns its content in each reference.
    pub fn slot(&self) -> &Slot {
        &self.outline.slots[self.index]
    }

    /// Returns its content in a run. It must never be shown.
    pub fn content(&self, view: &View) -> Option<String> {
        self.content_of(&view.exact_text(self.id, self.path)?)
    }

    /// Returns its content in one version of its field.
    pub fn content_of(&self, text: &str) -> Option<String> {
        self.outline.contents(text)?.into_iter().nth(self.index)
    }

    /// Returns whether its name or its format is that of a digest, which has no value of its own.
    pub fn is_digest(&self) -> bool {
        let label = format!("{} {}", self.path, self.outline.label(self.index));
        DIGEST.as_ref().is_some_and(|digest| digest.is_match(&label))
            || self.slot().0.iter().all(|content| content.starts_with("md5"))
    }

    /// Returns whether it can only describe an object, or make its Pods restart.
    pub fn is_mark(&self) -> bool {
        is_bookkeeping(self.path) || self.path.contains(".metadata.")
    }
}

/// Finds the strings that quote generated values of Secrets, and whose remaining text differs from that of all references.
pub(super) fn misrendered(actual: &View, expected: &[&View]) -> Vec<Symptom> {
    let [first, others @ ..] = expected else { return Vec::new() };
    let is_generated =
        |&(id, path, _): &(&Id, &str, &Value)| others.iter().any(|view| view.get(id, path) != first.get(id, path));
    let sources: Vec<_> = first.secret_values().filter(is_generated).collect();
    let symptoms = actual.values().filter(is_generated).filter_map(|(id, path, _)| {
        let outline = |view: &View| {
            let whole = view.plaintext(id, path)?;
            let quotes = sources.iter().filter_map(|(secret, key, _)| view.plaintext(secret, key));
            let quotes = quotes.filter(|quote| quote.len() >= MIN_QUOTE && *quote != whole);
            Some(quotes.fold(whole.to_owned(), |text, quote| with_placeholder(&text, quote)))
        };
        let usual = outline(first).filter(|usual| others.iter().all(|view| outline(view).as_ref() == Some(usual)))?;
        let found = outline(actual).filter(|found| *found != usual)?;
        // A quote is not recognized if its value has needed escaping in this run.
        if found.matches(PLACEHOLDER).count() < usual.matches(PLACEHOLDER).count() {
            return None;
        }
        Some(different_text(id, path, found, usual))
    });
    symptoms.collect()
}

/// Returns the symptom of a text that differs, which is masked if it is the value of a Secret.
fn different_text(id: &Id, path: &str, found: String, usual: String) -> Symptom {
    let show = |value: Value| Some(if is_secret_value(id, path) { mask(&value) } else { value }.to_string());
    Symptom::Field { object: id.clone(), field: shown(path), actual: show(found.into()), expected: show(usual.into()) }
}

/// Returns whether two texts have the same UUIDs, and times that differ by no more than an exploration can last.
fn agree(first: &str, second: &str) -> bool {
    let times = |text: &str| {
        let starts = volatile_parts(text).into_iter().filter_map(|time| time.get(.."YYYY-MM-DD hh:mm:ss".len()));
        Vec::from_iter(starts.filter_map(|time| time.parse::<DateTime>().ok()))
    };
    let is_near = |(first, second): (DateTime, DateTime)| first.duration_since(second).abs() <= MAX_DRIFT;
    uuids(first) == uuids(second) && times(first).into_iter().zip(times(second)).all(is_near)
}

/// Returns the words in the paths and the values of a state.
fn vocabulary(view: &View) -> BTreeSet<String> {
    let texts =
        view.values().flat_map(|(id, path, _)| [view.text(id, path), Some(path.into()), Some(id.path().into())]);
    let texts = BTreeSet::from_iter(texts.flatten());
    texts.iter().flat_map(|text| tokens(text)).map(str::to_owned).collect()
}
