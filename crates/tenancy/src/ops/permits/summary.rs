//! One row in a list of permits.

use crate::api::{GLOBAL_PERMIT_TEMPLATES, PERMITS};
use crate::ops::optional_text;
use crate::permit::Phase;
use crate::permit::record::phase;
use inspect::internal::ObjectKey;
use kinds::read::Read;
use object::{Value, duration, map};
use runtime::status::condition;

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

/// Summarizes a permit.
pub fn summary(permit: &Value) -> Summary {
    let (spec, status, phase) = (permit.sub("spec"), permit.sub("status"), phase(permit));
    let (template, requester) = (spec.sub("template"), spec.sub("requester"));
    let requested = |field| optional_text(status.sub("request"), field).or_else(|| optional_text(spec, field));
    let template_namespace =
        if template.text("kind") == GLOBAL_PERMIT_TEMPLATES.kind { "" } else { permit.namespace() };
    let expiry = status.list("transitions").iter().rfind(|step| step.text("type") == Phase::Expired.name());
    let failure = condition(permit, "Ready").filter(|ready| ready.text("status") == "False");
    let api_version = PERMITS.api_version();
    Summary {
        key: ObjectKey::new(&api_version, &PERMITS.kind, permit.namespace(), permit.name()),
        uid: permit.meta_str("uid").to_owned(),
        resource_version: permit.meta_str("resourceVersion").to_owned(),
        phase,
        template: ObjectKey::new(&api_version, template.text("kind"), template_namespace, template.text("name")),
        requester: map! {
            "name" => requester.text("name"), "type" => requester.text("type"), "groups" => requester.strings("groups"),
        }
        .into(),
        reason: spec.text("reason").to_owned(),
        duration: requested("duration").filter(|text| !duration::go(text).is_ok_and(|length| length.is_zero())),
        created: permit.meta_str("creationTimestamp").to_owned(),
        start: optional_text(status.sub("active"), "from").or_else(|| requested("startTime")),
        end: expiry
            .map_or_else(|| optional_text(status.sub("active"), "until"), |step| optional_text(step, "timestamp")),
        problem: failure.map(|ready| ready.text("message").to_owned()),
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
