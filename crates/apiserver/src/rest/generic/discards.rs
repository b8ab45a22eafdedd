//! Adds the input that a write discards to the trace. Without a trace, nothing is copied or compared.

use crate::api::request::Verb;
use crate::api::request::body::{self, Language};
use crate::api::tracer;
use crate::rest::Request;
use object::Value;
use trace::ignored::{Removals, States};
use trace::remarks::Remarks;

/// A copy of an object before a step that can discard fields. It is empty unless the server is traced.
pub(crate) struct Input(Option<Value>);

impl Input {
    pub fn capture(request: &Request<'_>, object: &Value) -> Input {
        Input(request.registry.tracer.get().map(|_| object.clone()))
    }

    /// Records the fields of an object in the external form that its schema lacks.
    pub fn record_pruned(self, request: &Request<'_>) {
        let (Some(mut object), Some(tracer)) = (self.0, request.registry.tracer.get()) else { return };
        // Go clients send `creationTimestamp: null` and `status: {}` whatever the schema, and lose nothing with them.
        object.remove_nulls();
        if object.get("status").and_then(Value::as_object).is_some_and(|status| status.is_empty()) {
            object.remove_at(&["status"]);
        }
        let paths = request.resource.strategy.receive(&mut object, true).unwrap_or_default();
        tracer::remark(|remarks| {
            for path in paths.iter().take(Remarks::LIMIT + 1).map(|path| tracer.differ.unknown_path(path)) {
                // A patch is decoded again when it loses a race.
                if !remarks.pruned.contains(&path) {
                    remarks.pruned.push(path);
                }
            }
            remarks.truncated |= remarks.pruned.len() > Remarks::LIMIT;
            remarks.pruned.truncate(Remarks::LIMIT);
        });
    }

    /// Records the changes that `accepted` lacks. All objects are in the working form, and a new one has no `live`.
    pub fn record_ignored(self, request: &Request<'_>, live: Option<&Value>, accepted: &Value) {
        let (Some(requested), Some(tracer)) = (&self.0, request.registry.tracer.get()) else { return };
        let states = States { stored: live.unwrap_or(accepted), written: requested, requested, accepted };
        let wanted = match live {
            Some(_) if request.info.verb == Verb::Patch => states.with_ignored(Removals::Everywhere),
            Some(_) => ignored_in_body(request, states, Removals::InMetadata),
            None => ignored_in_body(request, states, Removals::Nowhere),
        };
        let changes = wanted.map(|wanted| {
            let resource = &request.resource;
            let exposure = tracer.exposure(&resource.storage.group, &resource.plural, &resource.storage.prefix);
            tracer.differ.updated_with(states.stored, &wanted, exposure)
        });
        let changes = changes.unwrap_or_default();
        tracer::remark(|remarks| {
            remarks.ignored = changes.listed;
            remarks.truncated |= changes.omitted > 0;
        });
    }
}

/// Like [`States::with_ignored`], without the defaults. The body is parsed again only if something was ignored.
fn ignored_in_body(request: &Request<'_>, states: States<'_>, removals: Removals) -> Option<Value> {
    states.with_ignored(removals)?;
    // The media type of an apply denotes no language.
    let language = body::language(&request.parts.headers).unwrap_or(Language::Yaml);
    let written = body::parse(&request.body, language, false).ok()?.value;
    let removals = if written.meta_str("uid").is_empty() { Removals::Nowhere } else { removals };
    States { written: &written, ..states }.with_ignored(removals)
}
