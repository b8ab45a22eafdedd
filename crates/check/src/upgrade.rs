//! Pairs manifests with their previous versions.

use crate::input::type_of;
use crate::sandbox::Sandbox;
use object::Value;

/// Group, kind, namespace and name.
pub(crate) type Identity<'a> = [&'a str; 4];

/// Returns what identifies an object across releases, unless each release creates it again.
pub(crate) fn identity<'a>(sandbox: &'a Sandbox, object: &'a Value) -> Option<Identity<'a>> {
    let (group, _, kind) = type_of(object);
    let is_hook = ["helm.sh/hook", "argocd.argoproj.io/hook"].iter().any(|key| object.annotation(key).is_some());
    if object.name().is_empty() || is_hook && !crate::input::is_crd(object) {
        return None;
    }
    let catalogue = sandbox.catalogue();
    let resource = catalogue.group(group)?.versions.iter().flat_map(|v| &v.resources).find(|r| r.kind == kind)?;
    Some([group, kind, sandbox.namespace(resource, object), object.name()])
}

/// Returns the merge patch that sets all of `new` and removes what only `old` specified. As with `kubectl apply`, fields
/// that the server set are retained.
pub(crate) fn patch(old: &Value, new: &Value) -> Value {
    let mut patch = new.clone();
    add_removals(old, &mut patch);
    patch
}

fn add_removals(old: &Value, patch: &mut Value) {
    let (Some(old), Some(patch)) = (old.as_object(), patch.as_object_mut()) else { return };
    for (key, old) in old.iter() {
        let new = patch.get_or_insert(key, || Value::Null);
        // An unchanged placeholder, such as `labels:` without a value, does not clear what the server set.
        if old == new && (old.is_null() || old.as_str() == Some("")) {
            patch.remove(key);
        } else {
            add_removals(old, new);
        }
    }
}
