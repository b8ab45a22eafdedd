//! DefinitionRevisions, which retain each version of a definition for the Applications that name one (`web@v2`).

use std::collections::BTreeSet;

use object::{Value, map};

use super::error::Error;
use super::kind::DefinitionKind;
use super::workload;
use crate::api::kinds::DEFINITION_REVISIONS;
use crate::api::metadata::Object;
use crate::api::revision::last_number;
use crate::api::{digest, names, spec};
use crate::cue_template;

/// A DefinitionRevision, as far as it counts here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DefinitionRevision {
    /// Its name.
    pub name: String,
    /// Its number: the later, the higher.
    pub number: i64,
    /// A digest of the definition's specification.
    pub hash: String,
}

impl DefinitionRevision {
    /// Reads a DefinitionRevision.
    pub(crate) fn read(revision: &Value) -> Self {
        DefinitionRevision {
            name: revision.name().to_owned(),
            number: revision.at(&["spec", "revision"]).and_then(Value::as_int).unwrap_or_default(),
            hash: revision.str_at(&["spec", "revisionHash"]).unwrap_or_default().to_owned(),
        }
    }

    /// Returns the value of the annotation [`names::LAST_REVISION`] that names this revision.
    pub(crate) fn record(&self) -> String {
        format!("{} {}", self.number, self.hash)
    }
}

/// Which revision a definition is: a known one, or a new one that has to be made. A definition that names its version
/// (`spec.version`, or the annotation) is the revision of that version; any other is the latest revision, or a new one if
/// that holds something else. `same` names the revisions that [hold](holds) the definition whatever their hash.
///
/// # Errors
///
/// If the version that the definition names holds something else, or it names two.
pub fn revision_of(
    definition: &Value,
    known: &[DefinitionRevision],
    same: &[&str],
) -> Result<(DefinitionRevision, bool), Error> {
    let hash = digest::hex(definition.get("spec").unwrap_or(&Value::Null));
    let version = version_of(definition)?;
    let is_same = |known: &DefinitionRevision| known.hash == hash || same.contains(&known.name.as_str());
    let next = next_number(definition, &hash, known);
    let Some(version) = version else {
        return Ok(match known.iter().max_by_key(|known| known.number) {
            Some(latest) if is_same(latest) && latest.number >= last_number(definition) => (latest.clone(), false),
            _ => (DefinitionRevision { name: format!("{}-v{next}", definition.name()), number: next, hash }, true),
        });
    };
    let name = revision_name(definition.name(), version);
    match known.iter().find(|known| known.name == name) {
        Some(same) if is_same(same) => Ok((same.clone(), false)),
        Some(_) => Err(Error::Immutable(name)),
        None => Ok((DefinitionRevision { name, number: next, hash }, true)),
    }
}

/// Returns the number for a new revision of a definition whose spec has a hash. A backup tool may restore the revisions after
/// their definition, and skips those that exist. A number that the definition has recorded therefore gets no other content.
fn next_number(definition: &Value, hash: &str, known: &[DefinitionRevision]) -> i64 {
    let (highest, last) = (known.iter().map(|known| known.number).max().unwrap_or_default(), last_number(definition));
    let recorded_hash = definition.annotation(names::LAST_REVISION).and_then(|text| text.split(' ').nth(1));
    if highest < last && recorded_hash == Some(hash) { last } else { highest.max(last).saturating_add(1) }
}

/// Returns the version that a definition declares. Fails if it declares two.
pub fn version_of(definition: &Value) -> Result<Option<&str>, Error> {
    let named = definition.annotation(names::DEFINITION_REVISION).filter(|name| !name.is_empty());
    match (named, definition.str_at(&["spec", "version"]).filter(|version| !version.is_empty())) {
        (Some(_), Some(_)) => Err(Error::TwoVersions),
        (named, version) => Ok(named.or(version)),
    }
}

/// Returns whether a DefinitionRevision holds the spec of a definition. KubeVela's hashes differ from ours.
pub fn holds(of: DefinitionKind, revision: &Value, definition: &Value) -> bool {
    let Some(held) = of.held(revision) else { return false };
    let [held, current] = [held, definition.clone()].map(|mut it| {
        // Admission may have defaulted only one of them.
        it.set_at(&workload::TYPE, Value::Null);
        it.remove_at(&["spec"]).unwrap_or_default()
    });
    // Zero values are significant in the other schematics.
    held == current || cue_template::source(definition).is_some() && spec::equivalent(&held, &current)
}

/// Returns the error for a change of a named revision.
pub fn immutable(name: &str) -> String {
    format!("DefinitionRevision {name} already exists with a different spec; use a new version")
}

/// The name of a definition's revision, for a version with or without the leading `v`.
pub fn revision_name(definition: &str, version: &str) -> String {
    format!("{definition}-v{}", version.strip_prefix('v').unwrap_or(version))
}

/// The name of the newest of a definition's revisions whose version (`1.2.3`) begins with another (`1`, or `v1.2`).
pub fn newest_in_range<'a>(definition: &str, version: &str, names: &[&'a str]) -> Option<&'a str> {
    let numbers = |version: &str| -> Option<Vec<u64>> { version.split('.').map(|part| part.parse().ok()).collect() };
    let wanted = numbers(version.strip_prefix('v').unwrap_or(version))?;
    let prefix = revision_name(definition, "");
    let version_of = |name: &&str| numbers(name.strip_prefix(prefix.as_str())?).filter(|version| version.len() == 3);
    let fits = |name: &&&str| version_of(name).is_some_and(|version| version.starts_with(&wanted));
    names.iter().filter(fits).max_by_key(|name| version_of(name)).copied()
}

/// The revisions that are too many: the oldest that are neither the current one nor used.
pub fn surplus<'a>(
    known: &'a [DefinitionRevision],
    current: &str,
    limit: usize,
    used: &BTreeSet<String>,
) -> Vec<&'a str> {
    let mut spare: Vec<&DefinitionRevision> =
        known.iter().filter(|known| known.name != current && !used.contains(&known.name)).collect();
    spare.sort_by_key(|known| known.number);
    let excess = spare.len().saturating_sub(limit);
    spare.into_iter().take(excess).map(|known| known.name.as_str()).collect()
}

/// The object of a revision of a definition.
pub(crate) fn new(of: DefinitionKind, definition: &Value, revision: &DefinitionRevision) -> Value {
    let mut held = definition.clone();
    held.remove_at(&["status"]);
    for field in ["managedFields", "resourceVersion", "uid", "creationTimestamp", "generation"] {
        held.remove_at(&["metadata", field]);
    }
    let resource = of.resource();
    let owner = map! {
        "apiVersion" => resource.api_version(),
        "kind" => resource.kind.to_string(),
        "name" => definition.name(),
        "uid" => definition.uid(),
        "controller" => true,
    };
    map! {
        "apiVersion" => DEFINITION_REVISIONS.api_version(),
        "kind" => DEFINITION_REVISIONS.kind.to_string(),
        "metadata" => map! {
            "name" => revision.name.as_str(),
            "namespace" => definition.namespace(),
            "labels" => map! { of.label() => definition.name() },
            "ownerReferences" => vec![owner],
        },
        "spec" => map! {
            "revision" => revision.number,
            "revisionHash" => revision.hash.as_str(),
            "definitionType" => of.name(),
            of.member() => held,
        },
    }
    .into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn definition(metadata: &str, spec: &str) -> Value {
        let text = format!(r#"{{"metadata":{{"name":"web"{metadata}}},"spec":{spec}}}"#);
        json::parse(text.as_bytes()).unwrap_or_default()
    }

    fn known(name: &str, number: i64, spec: &str) -> DefinitionRevision {
        let spec = json::parse(spec.as_bytes()).unwrap_or_default();
        DefinitionRevision { name: name.to_owned(), number, hash: digest::hex(&spec) }
    }

    #[test]
    fn a_definition_is_the_revision_that_holds_it() {
        let annotated = r#","annotations":{"definitionrevision.oam.dev/name":"stable"}"#;
        let versioned = r#"{"a":1,"version":"1.0.0"}"#;
        let all = [
            known("web-v1", 1, r#"{"a":1}"#),
            known("web-v2", 2, r#"{"a":2}"#),
            known("web-vstable", 3, r#"{"a":1}"#),
            known("web-v1.0.0", 4, r#"{"a":0,"version":"1.0.0"}"#),
        ];
        for (metadata, spec, count, expected) in [
            ("", r#"{"a":1}"#, 0, Ok(("web-v1", true))),
            ("", r#"{"a":2}"#, 2, Ok(("web-v2", false))),
            // There and back again is a new version: the latest is what counts.
            ("", r#"{"a":1}"#, 2, Ok(("web-v3", true))),
            (annotated, r#"{"a":1}"#, 2, Ok(("web-vstable", true))),
            (annotated, r#"{"a":1}"#, 3, Ok(("web-vstable", false))),
            (annotated, r#"{"a":2}"#, 3, Err("DefinitionRevision web-vstable already exists with a different spec")),
            ("", versioned, 2, Ok(("web-v1.0.0", true))),
            ("", versioned, 4, Err("DefinitionRevision web-v1.0.0 already exists with a different spec")),
            (annotated, versioned, 0, Err("spec.version and the annotation")),
        ] {
            let found = revision_of(&definition(metadata, spec), &all[..count], &[]).map_err(String::from);
            match expected {
                Ok((name, is_new)) => {
                    let found = found.as_ref().map(|(revision, is_new)| (revision.name.as_str(), *is_new));
                    assert_eq!(found, Ok((name, is_new)), "{metadata} {spec} {count}");
                }
                Err(why) => assert!(found.is_err_and(|error| error.starts_with(why)), "{metadata} {spec} {count}"),
            }
        }
    }

    #[test]
    fn a_restored_definition_gives_no_recorded_number_to_another_spec() {
        let stored = json::parse(include_bytes!("last-revision.fixture.json")).unwrap();
        let mut edited = stored.clone();
        edited.set_at(&["spec", "a"], Value::Int(2));
        let all =
            [known("web-v1", 1, r#"{"a":1}"#), known("web-v2", 2, r#"{"a":2}"#), known("web-v3", 3, r#"{"a":1}"#)];
        assert_eq!(stored.annotation(names::LAST_REVISION), Some(all[2].record().as_str()));
        for count in 0..=all.len() {
            let found = |definition| revision_of(definition, &all[..count], &[]).unwrap();
            assert_eq!(found(&stored), (all[2].clone(), count < all.len()), "{count}");
            assert_eq!(found(&edited), (known("web-v4", 4, r#"{"a":2}"#), true), "{count}");
        }
    }

    #[test]
    fn a_range_is_its_newest_version() {
        let names = ["web-v1", "web-v1.2.0", "web-v1.10.0", "web-v2.0.1", "web-vstable", "website-v1.99.0"];
        for (version, expected) in [
            ("1", Some("web-v1.10.0")),
            ("v1", Some("web-v1.10.0")),
            ("1.2", Some("web-v1.2.0")),
            ("v2", Some("web-v2.0.1")),
            ("3", None),
            ("stable", None),
            ("", None),
        ] {
            assert_eq!(newest_in_range("web", version, &names), expected, "{version}");
        }
    }

    #[test]
    fn what_is_used_stays() {
        let all: Vec<DefinitionRevision> =
            (1..=5).map(|number| known(&format!("web-v{number}"), number, "{}")).collect();
        let used = BTreeSet::from(["web-v1".to_owned()]);
        assert_eq!(surplus(&all, "web-v5", 1, &used), ["web-v2", "web-v3"]);
        assert_eq!(surplus(&all, "web-v5", 20, &used), Vec::<&str>::new());
    }
}
