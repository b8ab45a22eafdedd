//! Mutating webhooks. They are called in sequence, and each sees the result of the previous one. Those that request
//! reinvocation are called again if the object changed afterwards.

use super::configured::Hook;
use super::review::Call;
use super::{Rejection, conditions};
use crate::admission::matching::{Current, Matching, Place};
use crate::admission::rounds::Reinvocation;
use crate::admission::{Attributes, Context};
use crate::api::response::Outcome;
use crate::api::webhooks::WebhookClient;
use object::{Status, Value, go, json};
use patch::json_patch::JsonPatch;
use tokio::time::Instant;

/// How webhooks are called.
#[derive(Clone, Copy)]
pub(super) struct Calls<'a> {
    /// The client.
    pub client: &'a WebhookClient,
    /// Whether a webhook owns the fields that it changes.
    pub attribute: bool,
}

/// Calls the matching webhooks and returns whether one changed the object.
pub(super) async fn dispatch(
    calls: Calls<'_>,
    context: &Context,
    hooks: &[Hook],
    attributes: Attributes<'_>,
    object: Option<&mut Value>,
    reinvocation: &mut Reinvocation,
    warnings: &mut Vec<String>,
) -> Outcome<bool> {
    let mut matching = Matching::new(context, attributes);
    // The object is copied once a webhook matches.
    let mut copy: Option<Current<'_>> = None;
    for hook in hooks {
        if !reinvocation.runs(&hook.uid) {
            continue;
        }
        let (new, old) = match &copy {
            Some(current) => (current.object.as_ref(), current.old.as_deref()),
            None => (object.as_deref(), attributes.old),
        };
        if let Some(place) = matching.find_match(&hook.criteria, new, old).await? {
            let current = copy.get_or_insert_with(|| Current::new(&matching, object.as_deref()));
            one(calls, hook, place, &matching, current, reinvocation, warnings).await?;
        }
    }
    match copy {
        Some(current) => current.finish(&matching, object).await,
        None => Ok(false),
    }
}

/// Calls a webhook that matches in the version `place`, if its conditions hold.
async fn one(
    calls: Calls<'_>,
    hook: &Hook,
    place: Place,
    matching: &Matching<'_>,
    current: &mut Current<'_>,
    reinvocation: &mut Reinvocation,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    current.bring_to(matching, &place).await?;
    // The kind in the client's object is ignored here, but the kind that a webhook sets is not.
    let odd = |object: &&mut Value| object.str_at(&["kind"]) != Some(&place.kind.2);
    if let Some(object) = current.object.as_mut().filter(|object| !current.changed && odd(object)) {
        object.set_at(&["kind"], place.kind.2.as_str().into());
    }
    let (object, old) = (current.object.as_ref(), current.old.as_deref());
    if !conditions::hold(matching, hook, &place, object, old)? {
        return Ok(());
    }
    let request = Value::Object(matching.request(&place));
    let options = matching.attributes.options;
    let call = Call { client: calls.client, hook, mutating: true, request: &request, object, old, options };
    let began = Instant::now();
    let reply = call.send(warnings).await;
    crate::admission::webhooks::count(matching, hook, true, &reply, began);
    let changed = match reply {
        Ok(reply) => match reply.patch {
            Some(patch) => apply(calls.attribute, hook, matching, current, &patch).await,
            None => Ok(false),
        },
        Err(rejection) => Err(rejection),
    };
    if let Ok(true) = changed {
        reinvocation.changed();
    }
    if hook.reinvoked {
        reinvocation.ran(&hook.uid);
    }
    match changed {
        Ok(_) => Ok(()),
        Err(Rejection::Call(why)) if !hook.required => {
            tracing::warn!(webhook = hook.name, why, "failed to call a webhook; failing open");
            Ok(())
        }
        Err(Rejection::Call(why)) => Err(Status::internal(why).into()),
        Err(Rejection::Request(failure)) => Err(failure),
    }
}

/// Applies a webhook's patch and returns whether the object changed.
async fn apply(
    attribute: bool,
    hook: &Hook,
    matching: &Matching<'_>,
    current: &mut Current<'_>,
    patch: &[u8],
) -> Result<bool, Rejection> {
    let read = json::parse(patch).map_err(|e| e.to_string()).and_then(JsonPatch::read);
    let patch = read.map_err(Status::internal)?;
    if patch.is_empty() {
        return Ok(false);
    }
    let Some(object) = &current.object else {
        let name = go::quote(&hook.name);
        let why = format!(
            "admission webhook {name} attempted to modify the object, which is not supported for this operation"
        );
        return Err(Status::internal(why).into());
    };
    let mut new = patch.apply(object.clone()).map_err(Status::internal)?;
    decode(matching, &current.place, &mut new).map_err(Status::internal)?;
    let changed = new != *object;
    if attribute && changed {
        new = matching.attribute(&current.place, object, new, &hook.name).await;
    }
    current.object = Some(new);
    current.changed = true;
    Ok(changed)
}

/// Decodes the patched object in its version and sets defaults.
fn decode(matching: &Matching<'_>, place: &Place, object: &mut Value) -> Result<(), String> {
    if !matches!(object, Value::Object(_)) {
        const TYPE: &str =
            r#"struct { APIVersion string "json:\"apiVersion,omitempty\""; Kind string "json:\"kind,omitempty\"" }"#;
        let kind = go::json_kind(object);
        let error = format!("json: cannot unmarshal {kind} into Go value of type {TYPE}");
        return Err(format!("couldn't get version/kind; json parse error: {error}"));
    }
    let custom = matching.attributes.resource.is_custom();
    if object.str_at(&["kind"]).unwrap_or_default().is_empty() {
        if custom {
            return Err(format!("Object 'Kind' is missing in '{}'", json::to_string(object)));
        }
        object.set_at(&["kind"], place.kind.2.as_str().into());
    }
    if !custom && object.str_at(&["apiVersion"]).unwrap_or_default().is_empty() {
        object.set_at(&["apiVersion"], place.api_version().into());
    }
    matching.complete(place, object).map(drop)
}
