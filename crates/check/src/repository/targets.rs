//! Finds the patches and the entries of `images` that match nothing. kustomize skips those without a message.

use super::fields::{given, nodes, text};
use crate::input::origin::{Origin, may_be_named};
use crate::input::{Manifest, type_of};
use object::Value;
use object::internal::spelling::distance;
use object::selector::Labels;

/// Returns the warning about the target of a patch, unless it may match one of the objects of its build.
pub(super) fn mismatch(target: &Value, objects: &[Manifest]) -> Option<String> {
    let kind = text(target, &["kind"]);
    // A patch for a whole kind is often shared between builds, of which only some have that kind.
    let is_specific = ["name", "labelSelector"].iter().any(|key| given(target, &[key]).is_some())
        || objects.iter().any(|object| distance(object.kind(), kind) <= 1);
    (is_specific && !objects.iter().any(|object| may_match(target, object))).then(|| {
        format!("the patch has no effect, because no object matches its target {}", object::json::to_string(target))
    })
}

/// Returns whether a target matches an object as it is written or as it is built.
fn may_match(target: &Value, manifest: &Manifest) -> bool {
    let object = &manifest.value;
    let base = written(manifest);
    let (group, version, kind) = type_of(object);
    let allows = |key, value: &str| {
        given(target, &[key])
            .is_none_or(|wanted| wanted == value || wanted.contains(['*', '|', '(', '[', '+', '?', '^', '$']))
    };
    let selector = Labels::parse(text(target, &["labelSelector"])).unwrap_or_default();
    let has_labels = |form: &Value| selector.matches(form.at(&["metadata", "labels"]).and_then(Value::as_object));
    let has_namespace = |form| allows("namespace", given(form, &["metadata", "namespace"]).unwrap_or("default"));
    allows("group", group)
        && allows("version", version)
        && allows("kind", kind)
        && (allows("name", object.name()) || may_be_named(text(target, &["name"]), object, base))
        && [object, base].into_iter().any(has_namespace)
        && [object, base].into_iter().any(has_labels)
}

/// Returns the warning about an entry of `images`, unless an object has its image as it is written or as it is built.
pub(super) fn unused_image(entry: &Value, objects: &[Manifest]) -> Option<String> {
    let name = text(entry, &["name"]);
    let has_image = |form: &Value, wanted: &str| {
        let is_wanted = |image: &str| {
            image.strip_prefix(wanted).is_some_and(|rest| rest.is_empty() || rest.starts_with([':', '@']))
        };
        nodes(form, |_, _| false).any(|(key, value)| key == "image" && value.as_str().is_some_and(is_wanted))
    };
    let result = given(entry, &["newName"]).unwrap_or(name);
    let is_used = objects.iter().any(|object| has_image(&object.value, result) || has_image(written(object), name));
    (!is_used).then(|| format!("the entry {name:?} of images matches nothing"))
}

fn written(manifest: &Manifest) -> &Value {
    if let Origin::Kustomize { base, .. } = &manifest.origin { base } else { &manifest.value }
}
