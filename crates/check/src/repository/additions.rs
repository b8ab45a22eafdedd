//! Edits a kustomization with the options of its deployer.
//!
//! Argo CD runs `kustomize edit`, and Flux sets the fields of a Go struct. `compat/renderers` has their recorded results.

use super::fields::{given, merge, text};
use super::plan::fold;
use crate::inventory::Tool;
use object::Value;

/// In an image of Argo CD, this keeps the part that the kustomization has.
const KEEP: &str = "*";

/// Adds one option, which has the name and the form of a field.
pub(super) fn add(kustomization: &mut Value, tool: Tool, key: &str, option: Value) {
    let mut field = Value::Null;
    if let Some(fields) = kustomization.as_object_mut() {
        fields.retain(|name, value| {
            let is_same = fold(name) == fold(key);
            if is_same {
                field = std::mem::take(value);
            }
            !is_same
        });
    }
    let result = match (field, option) {
        (Value::Null, Value::Array(added)) => extended(tool, key, Vec::new(), added).into(),
        (Value::Array(own), Value::Array(added)) => extended(tool, key, own, added).into(),
        (mut field, option) => {
            merge(&mut field, &option);
            field
        }
    };
    kustomization.set_at(&[key], result);
}

/// Returns a list of the kustomization with the deployer's entries.
fn extended(tool: Tool, key: &str, mut own: Vec<Value>, added: Vec<Value>) -> Vec<Value> {
    let position = |own: &[Value], entry: &Value| own.iter().position(|it| it.get("name") == entry.get("name"));
    match (tool, key) {
        (Tool::Argo, "images") => {
            let written = own.clone();
            for entry in added {
                let earlier = position(&written, &entry).map_or(&Value::Null, |index| &written[index]);
                own.retain(|it| it.get("name") != entry.get("name"));
                own.push(with_kept_parts(entry, earlier));
            }
            // The order matters if one entry renames an image that another one selects.
            own.sort_by(|a, b| text(a, &["name"]).cmp(text(b, &["name"])));
            own.dedup_by(|later, first| later.get("name") == first.get("name"));
        }
        (Tool::Flux, "images") => {
            for entry in added {
                match position(&own, &entry) {
                    Some(index) => override_image(&mut own[index], &entry),
                    None => own.push(entry),
                }
            }
        }
        _ => own.extend(added),
    }
    own
}

fn with_kept_parts(mut image: Value, earlier: &Value) -> Value {
    for key in ["newName", "newTag", "digest"] {
        if text(&image, &[key]) == KEEP {
            image.set_at(&[key], earlier.get(key).cloned().unwrap_or_default());
        }
    }
    image
}

/// Overrides the name of an image, and its tag together with its digest, if Flux has any of them.
fn override_image(own: &mut Value, image: &Value) {
    for keys in [&["newName"][..], &["newTag", "digest"]] {
        if keys.iter().any(|key| given(image, &[key]).is_some()) {
            keys.iter().for_each(|key| own.set_at(&[key], image.get(key).cloned().unwrap_or_default()));
        }
    }
}
