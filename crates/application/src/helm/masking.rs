//! Masks the values that a release has read from Secrets, now or for an earlier revision, in the states of its objects.
//!
//! Helm stores the merged values without their origin. So every stored value that no spec declares is masked.

use std::collections::BTreeMap;

use client::ListParams;
use client::resources::SECRETS;
use confidential::Redactor;
use object::{Value, json};

use super::record::Record;
use super::tracked::{Release, Target};
use crate::api::metadata::Object;
use crate::api::spec::list;
use crate::multicluster::Fleet;
use crate::tracker::Tracker;

/// The confidential values of one Application's releases.
pub(crate) struct ValuesMask {
    redactor: Redactor,
    /// Whether any known version reads values from a Secret.
    is_needed: bool,
    /// The `values` properties in the specs, which are not confidential.
    declared: Vec<Value>,
    /// Whether the values of each release could be read.
    releases: BTreeMap<Target, bool>,
}

impl ValuesMask {
    /// Prepares the mask for some versions of an Application. `redactor` has the values that were read already.
    pub fn new(redactor: Redactor, applications: &[&Value], trackers: &[&Tracker]) -> Self {
        let mut sources = trackers.iter().flat_map(|tracker| Release::all(tracker)).flat_map(|it| it.sources);
        let is_needed = redactor.has_read_secret() || sources.any(|source| source.is_secret);
        let mut mask = ValuesMask { redactor, is_needed, declared: Vec::new(), releases: BTreeMap::new() };
        applications.iter().filter_map(|it| it.spec()).for_each(|spec| mask.note_spec(spec));
        mask
    }

    /// Visits a whole spec, because overrides and steps also have properties.
    fn note_spec(&mut self, part: &Value) {
        let sources = list(part, &["properties", "valuesFrom"]);
        self.is_needed |= sources.iter().any(|source| source.kind() == "Secret");
        self.declared.extend(part.at(&["properties", "values"]).cloned());
        match part {
            Value::Object(fields) => fields.values().for_each(|field| self.note_spec(field)),
            Value::Array(items) => items.iter().for_each(|item| self.note_spec(item)),
            _ => {}
        }
    }

    /// Masks two states of an object. If the values of its release cannot be read, all its values are masked.
    pub async fn apply(&mut self, fleet: &Fleet, cluster: &str, before: &mut Option<Value>, after: &mut Option<Value>) {
        if !self.is_needed {
            return;
        }
        let [old, new] = [&*before, &*after].map(|state| Target::of_member(state.as_ref()?, cluster));
        // A release that is not installed yet has no stored values.
        if let Some(target) = new {
            self.load(fleet, target).await;
        }
        let is_known = match old {
            Some(target) => self.load(fleet, target).await,
            None => true,
        };
        let original = before.clone();
        before.iter_mut().for_each(|state| self.mask(state, after.as_ref(), "before", is_known));
        after.iter_mut().for_each(|state| self.mask(state, original.as_ref(), "after", is_known));
    }

    /// Returns a message without the values that are known so far.
    pub fn redact(&self, message: &str) -> String {
        self.redactor.redact(message)
    }

    /// Notes the values of all revisions of a release. Returns whether they are known.
    async fn load(&mut self, fleet: &Fleet, target: Target) -> bool {
        if let Some(is_known) = self.releases.get(&target) {
            return *is_known;
        }
        let stored = stored_values(fleet, &target).await.unwrap_or_default();
        let is_known = !stored.is_empty();
        for mut values in stored {
            self.declared.iter().for_each(|declared| subtract(&mut values, declared));
            self.redactor.note_values(&values);
        }
        self.releases.insert(target, is_known);
        is_known
    }

    /// Masks one state. A value is marked with its `side` if masking would hide that it differs from the `other` one.
    fn mask(&self, value: &mut Value, other: Option<&Value>, side: &str, is_known: bool) {
        match value {
            Value::Object(fields) => {
                for (key, field) in fields.iter_mut() {
                    self.mask(field, other.and_then(|it| it.get(key)), side, is_known);
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.mask(item, other.and_then(|it| it.as_array()?.get(index)), side, is_known);
                }
            }
            scalar => {
                let Some(masked) = self.masked(scalar, is_known) else { return };
                let other = other.filter(|other| **other != *scalar).and_then(|other| self.masked(other, is_known));
                *scalar = if other.as_ref() == Some(&masked) { format!("{masked} ({side})") } else { masked }.into();
            }
        }
    }

    /// Returns the replacement of a string or a number, if it needs one.
    fn masked(&self, scalar: &Value, is_known: bool) -> Option<String> {
        let text = match scalar {
            Value::String(text) => text.to_string(),
            Value::Int(_) | Value::Float(_) => json::to_string(scalar),
            _ => return None,
        };
        Some(if is_known { self.redact(&text) } else { "***".to_owned() }).filter(|masked| *masked != text)
    }
}

/// Returns the values of each revision of a release, or `None` if one cannot be read.
async fn stored_values(fleet: &Fleet, target: &Target) -> Option<Vec<Value>> {
    let params = ListParams { label_selector: format!("owner=helm,name={}", target.name), ..ListParams::default() };
    let client = fleet.client_as(&target.cluster, None).ok()?;
    let secrets = client.api(&SECRETS).list(&target.namespace, &params).await.ok()?.items;
    secrets.into_iter().map(|secret| Some(Record::read(secret)?.values())).collect()
}

/// Removes the values that are `declared` at the same path.
fn subtract(values: &mut Value, declared: &Value) {
    if *values == *declared {
        *values = Value::Null;
    } else if let Value::Object(fields) = values {
        for (key, field) in fields.iter_mut() {
            subtract(field, declared.get(key).unwrap_or(&Value::Null));
        }
    }
}
