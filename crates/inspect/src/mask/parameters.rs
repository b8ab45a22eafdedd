//! The parameters of a permit, from which its Secrets are rendered.
//!
//! A template can encode or hash a parameter, so its absence from the Secrets proves nothing. A value stays visible only
//! if the rest of the rendered objects shows it anyway.

use super::MASK;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kinds::read::Read;
use object::{Value, json};

/// The number of values that are searched for. Further ones are masked, which bounds the work.
const MAX_SEARCHES: usize = 500;

/// Masks `spec.params` of a permit whose rendered objects are already masked. `hidden` has the values that were replaced.
pub(super) fn mask(permit: &mut Value, hidden: &[Value]) {
    let status = permit.sub("status");
    let blocks = status.sub("request").list("resources");
    let mut visible = String::new();
    blocks.iter().for_each(|block| append_text(block.sub("targets"), &mut visible));
    let is_rendered = !blocks.is_empty() && status.text("phase") != "Created";
    if is_rendered && !visible.contains(MASK) {
        return;
    }
    let mut secret = String::new();
    for value in hidden {
        append_text(value, &mut secret);
        if let Some(Ok(decoded)) = value.as_str().map(|text| STANDARD.decode(text)) {
            secret += &String::from_utf8_lossy(&decoded);
        }
    }
    let mut searches = 0;
    let mut is_public = |text: &str| {
        searches += 1;
        searches <= MAX_SEARCHES && visible.contains(text) && !secret.contains(text)
    };
    if let Some(params) = permit.get_mut("spec").and_then(|spec| spec.get_mut("params")) {
        mask_unless(params, &mut is_public);
    }
}

/// Masks the strings and numbers in a value, except for the public ones.
pub(super) fn mask_unless(value: &mut Value, is_public: &mut impl FnMut(&str) -> bool) {
    match value {
        Value::Null | Value::Bool(_) => {}
        Value::Object(fields) => fields.values_mut().for_each(|member| mask_unless(member, is_public)),
        Value::Array(items) => items.iter_mut().for_each(|item| mask_unless(item, is_public)),
        _ => {
            let text = value.as_str().map_or_else(|| json::to_string(value), str::to_owned);
            if !text.is_empty() && !is_public(&text) {
                *value = MASK.into();
            }
        }
    }
}

/// Appends the scalars of a value, one per line.
fn append_text(value: &Value, out: &mut String) {
    match value {
        Value::Object(fields) => fields.values().for_each(|member| append_text(member, out)),
        Value::Array(items) => items.iter().for_each(|item| append_text(item, out)),
        Value::String(text) => out.extend([text.as_str(), "\n"]),
        scalar => out.extend([json::to_string(scalar).as_str(), "\n"]),
    }
}
