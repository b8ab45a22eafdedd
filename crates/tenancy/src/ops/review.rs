//! Previews of the changes that approving a permit would make.

use crate::permit::Phase;
use crate::permit::record::phase;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::{Client, Error, Patch, PatchParams};
use keeper::Naming;
use kinds::read::Read;
use object::{Value, json};

/// Metadata that the server sets.
const SERVER_FIELDS: [&str; 6] =
    ["managedFields", "resourceVersion", "uid", "generation", "creationTimestamp", "selfLink"];

/// The effect of applying one target.
#[derive(Debug)]
pub enum Preview {
    /// The object does not exist.
    Create,
    /// The server does not serve its kind.
    KindNotServed,
    /// The reviewer may not read the live object.
    Forbidden(Error),
    /// The object exists.
    Update {
        /// Its current state.
        live: Value,
        /// Its state after the apply, estimated locally if the dry run failed.
        applied: Value,
        /// Why the dry run failed, unless the reviewer merely lacks permission.
        rejection: Option<Error>,
        /// Whether the creation policy forbids adopting it.
        must_not_exist: bool,
    },
}

/// Dry-runs one target of a block in the permit's `status.request.resources`, with the reviewer's permissions.
///
/// # Errors
///
/// Discovery or reading the live object fails.
pub async fn preview(client: &Client, permit: &Value, block: &Value, target: &Value) -> Result<Preview, Error> {
    let text = |key| target.str_at(&[key]).unwrap_or_default();
    let Some(resource) = client.resource_of(text("apiVersion"), text("kind")).await? else {
        return Ok(Preview::KindNotServed);
    };
    let api = client.api(&resource);
    let namespace = if resource.namespaced { target.namespace() } else { "" };
    let live = match api.find(namespace, target.name()).await {
        Ok(Some(live)) => live,
        Ok(None) => return Ok(Preview::Create),
        Err(error) if error.is_forbidden() => return Ok(Preview::Forbidden(error)),
        Err(error) => return Err(error),
    };
    let force = block.at(&["policy", "force"]).and_then(Value::as_bool).unwrap_or(false);
    let manager = Naming::permit(permit.meta_str("uid"), permit.namespace(), permit.name()).manager(namespace, "", 0);
    let apply = Patch::Apply { object: target.clone(), manager, force };
    let params = PatchParams { dry_run: true, ..PatchParams::default() };
    // Only the manager can apply a sealed Secret.
    let dry_run = match confidential::has_sealed_values(target) {
        true => Ok(estimate(&live, target)),
        false => api.patch(namespace, target.name(), &apply, &params).await,
    };
    let (applied, rejection) = match dry_run {
        Ok(applied) => (applied, None),
        Err(error) => (estimate(&live, target), Some(error).filter(|error| !error.is_forbidden())),
    };
    let must_not_exist = block.str_at(&["policy", "creation"]) != Some("Merge") && phase(permit) != Phase::Active;
    Ok(Preview::Update { live, applied, rejection, must_not_exist })
}

/// Returns a digest of everything that a review covers: the permit's identity, its spec and the rendered request.
#[doc(hidden)]
pub fn request_digest(permit: &Value) -> String {
    let parts = [&["metadata", "uid"][..], &["spec"], &["status", "request"]];
    let reviewed: Vec<Value> = parts.iter().map(|path| permit.at(path).cloned().unwrap_or_default()).collect();
    crate::quota::digest(&json::to_string(&reviewed.into()), 12)
}

/// Returns the likely result of applying a target, for a reviewer who cannot dry-run it.
fn estimate(live: &Value, target: &Value) -> Value {
    let mut applied = live.clone();
    overlay(&mut applied, target);
    if (applied.text("apiVersion"), applied.text("kind")) == ("v1", "Secret")
        && let Some(Value::Object(plain)) = applied.remove_at(&["stringData"])
    {
        for (key, text) in plain.iter() {
            applied.set_at(&["data", key], STANDARD.encode(text.as_str().unwrap_or_default()).into());
        }
    }
    applied
}

/// Merges `from` into `onto`, replacing lists.
fn overlay(onto: &mut Value, from: &Value) {
    match (onto, from) {
        (Value::Object(onto), Value::Object(from)) => {
            for (key, value) in from.iter() {
                match onto.get_mut(key) {
                    Some(member) => overlay(member, value),
                    None => drop(onto.insert(key, value.clone())),
                }
            }
        }
        (onto, from) => *onto = from.clone(),
    }
}

/// Removes server-set fields, and masks Secret values so that they show only whether they differ from `other`.
pub fn for_display(object: &Value, other: Option<&Value>, show_secrets: bool) -> Value {
    let mut object = object.clone();
    for key in SERVER_FIELDS {
        object.remove_at(&["metadata", key]);
    }
    object.remove_at(&["status"]);
    if !show_secrets {
        let mark = digest(&object);
        inspect::internal::mask_changes(&mut object, other, &mark);
    }
    object
}

/// Returns a hash with a random per-process key, which reveals only equality.
fn digest(value: &Value) -> String {
    use std::hash::{BuildHasher, Hasher, RandomState};
    use std::sync::LazyLock;
    static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);
    let mut hasher = KEY.build_hasher();
    hasher.write(json::to_string(value).as_bytes());
    format!("{:08x}", hasher.finish() >> 32)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    fn shown(object: &Value, other: Option<&Value>, show_secrets: bool) -> String {
        template::yaml::to_string(&for_display(object, other, show_secrets))
    }

    fn read(text: &str) -> Value {
        yaml::parse(text.as_bytes()).unwrap_or_default()
    }

    #[test]
    fn masked_secrets_still_differ() {
        let (a, b) =
            (read("{kind: Secret, data: {x: YQ==, y: Yg==}}"), read("{kind: Secret, data: {x: YQ==, y: Yw==}}"));
        let (old, new) = (shown(&a, Some(&b), false), shown(&b, Some(&a), false));
        assert!(old.contains("  x: '***'\n") || old.contains("  x: \"***\"\n") || old.contains("  x: ***\n"), "{old}");
        assert_ne!(old, new);
        assert!(!old.contains("YQ==") && !new.contains("Yw=="));
        assert!(shown(&a, None, true).contains("YQ=="));
    }

    #[test]
    fn an_estimate_stores_string_data_as_the_server_would() {
        let live = read("{apiVersion: v1, kind: Secret, data: {a: YQ==}}");
        assert_eq!(estimate(&live, &read("{stringData: {a: a}}")), live);
        assert_eq!(estimate(&live, &read("{stringData: {a: b}}")).sub("data"), &read("{a: Yg==}"));
    }

    #[test]
    fn an_overlay_merges_maps_and_replaces_lists() {
        let mut live = read("{a: {b: 1, c: 2}, d: [1]}");
        overlay(&mut live, &read("{a: {b: 3}, d: [2], e: 4}"));
        assert_eq!(live, read("{a: {b: 3, c: 2}, d: [2], e: 4}"));
    }
}
