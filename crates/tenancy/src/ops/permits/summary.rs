//! One row in a list of permits.

use crate::api::PERMITS;
use crate::api::permit::{Permit, Phase};
use crate::api::resources::filled;
use inspect::internal::ObjectKey;
use object::{Value, duration, map};
use runtime::internal::typed;

/// The facts that identify a permit and its state. It has no parameters and no rendered objects.
#[derive(Clone, Debug, PartialEq)]
pub struct Summary {
    /// The permit.
    pub key: ObjectKey,
    pub(super) uid: String,
    pub(super) resource_version: String,
    /// The phase.
    pub phase: Phase,
    template: ObjectKey,
    requester: Value,
    reason: String,
    duration: Option<String>,
    created: String,
    start: Option<String>,
    end: Option<String>,
    problem: Option<String>,
}

/// Summarizes a permit. If it is malformed, the summary has its name and the problem.
pub fn summary(object: &Value) -> Summary {
    let parsed = typed::read::<Permit>(object);
    let malformed = parsed.as_ref().err().map(ToString::to_string);
    let permit = parsed.unwrap_or_default();
    let (Permit { metadata, spec, status }, api_version) = (&permit, PERMITS.api_version());
    let requested = |recorded: &str, given: &Option<String>| filled(recorded).or_else(|| filled(given.as_ref()?));
    let failure = status.ready().filter(|ready| ready.status == "False");
    Summary {
        key: ObjectKey::new(&api_version, &PERMITS.kind, object.namespace(), object.name()),
        uid: metadata.uid.clone(),
        resource_version: metadata.resource_version.clone(),
        phase: status.phase,
        template: ObjectKey::new(&api_version, &spec.template.kind, permit.template_namespace(), &spec.template.name),
        requester: map! {
            "name" => spec.requester.name.as_str(), "type" => spec.requester.kind.as_str(),
            "groups" => spec.requester.groups.clone(),
        }
        .into(),
        reason: spec.reason.clone(),
        duration: requested(&status.request.duration, &spec.duration)
            .filter(|text| !duration::go(text).is_ok_and(|length| length.is_zero())),
        created: metadata.creation_timestamp.clone(),
        start: filled(&status.active.from).or_else(|| requested(&status.request.start_time, &spec.start_time)),
        end: filled(status.expiry().map_or(&status.active.until, |expiry| &expiry.timestamp)),
        problem: malformed.or_else(|| failure.map(|ready| ready.message.clone())),
    }
}

impl Summary {
    /// Returns the summary as JSON.
    pub fn to_value(&self) -> Value {
        map! {
            "namespace" => self.key.namespace.as_str(), "name" => self.key.name.as_str(),
            "uid" => self.uid.as_str(), "resourceVersion" => self.resource_version.as_str(),
            "phase" => self.phase.name(), "template" => self.template.to_value(),
            "requester" => self.requester.clone(), "reason" => self.reason.as_str(),
            "duration" => self.duration.clone(), "created" => self.created.as_str(),
            "start" => self.start.clone(), "end" => self.end.clone(), "problem" => self.problem.clone(),
        }
        .into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_follow_the_phase() {
        let active = "active: {from: b, until: c}, request: {duration: 1h, startTime: a}";
        for (status, expected) in [
            ("phase: Created", [Some("2h"), None, None]),
            ("phase: Requested, request: {duration: 0s, startTime: a}", [None, Some("a"), None]),
            (&format!("phase: Active, {active}"), [Some("1h"), Some("b"), Some("c")]),
            (
                &format!("phase: Expired, {active}, transitions: [{{type: Expired, timestamp: d}}]"),
                [Some("1h"), Some("b"), Some("d")],
            ),
        ] {
            let permit = object::yaml::parse(format!("{{spec: {{duration: 2h}}, status: {{{status}}}}}").as_bytes());
            let row = summary(&permit.unwrap()).to_value();
            assert_eq!(["duration", "start", "end"].map(|field| row.str_at(&[field])), expected, "{status}");
        }
    }
}
