//! Recognizes the generated parts of names, so that the objects of different runs can be paired.

use super::{Id, Object};
use std::collections::{BTreeMap, BTreeSet};

/// The names that clients generate, as several runs of one scenario reveal them.
#[derive(Debug, Default)]
pub(super) struct Names {
    /// The words that occur in a name in every run.
    stable: BTreeSet<String>,
    /// The names that occur in every run once their other words are replaced with `*`.
    patterns: BTreeSet<Id>,
}

/// The generated words of one run, with their replacements.
pub(super) struct Aliases(BTreeMap<String, String>);

impl Names {
    pub fn learn(runs: &[Vec<&Object>]) -> Names {
        let stable =
            common(runs.iter().map(|run| run.iter().flat_map(|it| words(&it.id)).map(str::to_owned).collect()));
        let names = Names { stable, patterns: BTreeSet::new() };
        let patterns = common(runs.iter().map(|run| run.iter().map(|it| names.unstable(&it.id).id(&it.id)).collect()));
        Names { patterns, ..names }
    }

    pub fn aliases<'a>(&self, objects: impl Iterator<Item = &'a Object>) -> Aliases {
        let (mut aliases, mut generated) = (BTreeMap::new(), Vec::new());
        for object in objects {
            let unstable = self.unstable(&object.id);
            if self.patterns.contains(&unstable.id(&object.id)) {
                aliases.extend(unstable.0);
            }
            if let Some(word) = words(&object.id).last().filter(|_| object.has_generated_name) {
                generated.push((word.to_owned(), format!("{}*", &word[..word.len().saturating_sub(5)])));
            }
        }
        aliases.extend(generated);
        Aliases(aliases)
    }

    fn unstable(&self, id: &Id) -> Aliases {
        let words = words(id).filter(|word| !self.stable.contains(*word));
        Aliases(words.map(|word| (word.to_owned(), "*".to_owned())).collect())
    }
}

impl Aliases {
    pub fn id(&self, id: &Id) -> Id {
        Id { namespace: self.text(&id.namespace), name: self.text(&id.name), ..id.clone() }
    }

    /// Returns the replacements for the fields of some objects. The name of an object that is gone must not look like
    /// that of its successor.
    pub fn among<'a>(&self, existing: impl Iterator<Item = &'a Object>) -> Aliases {
        let current = BTreeSet::from_iter(existing.flat_map(|object| words(&object.id)));
        let aliases = self.0.iter().map(|(word, alias)| match current.contains(word.as_str()) {
            true => (word.clone(), alias.clone()),
            false => (word.clone(), format!("{alias} (deleted)")),
        });
        Aliases(aliases.collect())
    }

    pub fn text(&self, text: &str) -> String {
        if self.0.is_empty() {
            return text.to_owned();
        }
        let parts = text.split_inclusive(is_separator).flat_map(|part| {
            let word = part.trim_end_matches(is_separator);
            [self.0.get(word).map_or(word, String::as_str), &part[word.len()..]]
        });
        parts.collect()
    }
}

fn words(id: &Id) -> impl Iterator<Item = &str> {
    id.namespace.split(is_separator).chain(id.name.split(is_separator)).filter(|word| !word.is_empty())
}

fn is_separator(c: char) -> bool {
    !c.is_ascii_alphanumeric()
}

fn common<T: Ord + Clone>(sets: impl Iterator<Item = BTreeSet<T>>) -> BTreeSet<T> {
    sets.reduce(|all, next| &all & &next).unwrap_or_default()
}
