//! Keeps the values of Secrets out of a workflow's status and context.
//!
//! An output is stored sealed if it is [tainted](super::taint), or contains a known value of a Secret. Messages must stay
//! readable, and only lose the values that they quote.

use std::collections::BTreeMap;

use client::{Client, Error};
use confidential::{Redactor, Scope, is_sealed};
use object::{Map, Value, map};
use runtime::internal::sealing;

use super::cue_step::STATE_PREFIX;
use super::taint::Taint;
use super::{Reason, Run, StepState};
use crate::api::metadata::Object;

/// The outputs of a run at the start of a reconciliation.
pub(crate) struct Outputs {
    /// The outputs as the status has them.
    pub stored: Map,
    /// The outputs as steps receive them.
    pub plain: Map,
    /// The values of Secrets that the sealed outputs contain.
    pub secrets: Option<Value>,
    uid: String,
    version: String,
}

impl Outputs {
    /// Unseals the stored outputs of a run.
    pub async fn open(client: &Client, application: &Value, run: &Run) -> Result<Self, Error> {
        let (uid, version) = (application.uid().to_owned(), run.key.clone());
        let mut outputs =
            Outputs { stored: run.outputs.clone(), plain: run.outputs.clone(), secrets: None, uid, version };
        if !run.outputs.values().any(is_sealed) {
            return Ok(outputs);
        }
        let (key, mut secrets) = (sealing::key(client).await?, Vec::new());
        for (name, sealed) in run.outputs.iter().filter(|(_, value)| is_sealed(value)) {
            let mut content = key.unseal(outputs.scope(name), sealed).map_err(|error| {
                Error::Content(format!("failed to read the output {name}: {error}; restart the workflow"))
            })?;
            outputs.plain.insert(name, content.remove_at(&["value"]).unwrap_or_default());
            secrets.extend(content.remove_at(&["secrets"]));
        }
        Ok(Outputs { secrets: Some(Value::Array(secrets)), ..outputs })
    }

    /// Returns the form in which the `current` outputs are stored.
    pub async fn close(
        &self,
        client: &Client,
        current: &Map,
        taint: &Taint,
        redactor: &Redactor,
    ) -> Result<Map, Error> {
        let (mut stored, mut confidential) = (Map::new(), Vec::new());
        for (name, value) in current.iter() {
            match self.stored.get(name).filter(|_| self.plain.get(name) == Some(value)) {
                Some(unchanged) => drop(stored.insert(name, unchanged.clone())),
                None if needs_seal(name, value, taint, redactor) => confidential.push((name, value)),
                None => drop(stored.insert(name, value.clone())),
            }
        }
        if !confidential.is_empty() {
            let key = sealing::key(client).await?;
            for (name, value) in confidential {
                let content = map! { "value" => value.clone(), "secrets" => redactor.found_in(value) };
                stored.insert(name, key.seal(self.scope(name), &content.into()));
            }
        }
        Ok(stored)
    }

    fn scope<'a>(&'a self, name: &'a str) -> Scope<'a> {
        Scope::Output { uid: &self.uid, version: &self.version, name }
    }
}

/// Returns whether a new or changed output is stored sealed.
fn needs_seal(name: &str, value: &Value, taint: &Taint, redactor: &Redactor) -> bool {
    // Another object can repeat the value of a Secret that the run has read.
    let has_known_value = || !redactor.found_in(value).is_empty();
    // A value that only looks sealed must come back as it is.
    is_sealed(value) || !name.starts_with(STATE_PREFIX) && (taint.contains(name) || has_known_value())
}

/// Removes the values of Secrets from the messages of steps. `before` has their stored states.
pub(crate) fn redact_messages(run: &mut Run, before: &BTreeMap<String, StepState>, redactor: &Redactor) {
    for (name, state) in &mut run.steps {
        state.message = redactor.redact(&state.message);
        // An unchanged wait must not cause a status update.
        let is_same = |old: &&StepState| {
            (old.reason, state.reason) == (Reason::Wait, Reason::Wait) && old.message == state.message
        };
        if let Some(old) = before.get(name).filter(is_same) {
            state.tried = old.tried;
        }
    }
}
