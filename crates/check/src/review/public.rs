//! Decides whether a review may show a value.
//!
//! A password can have any name and any form, and a template can derive any text from one. So a value is shown only in a
//! field that is known to have another purpose.

use crate::input::path;
use object::Value;

/// The keys below which the author chooses the other keys, so that those prove nothing.
const FREE_FORM: &str = "annotations binaryData data elements inputs parameters properties stringData substitute \
    values valuesObject";
/// The maps of labels, quantities and other names. Their keys are free, but the API restricts their values.
const RESTRICTED_MAPS: &str = "hard labels limits matchLabels nodeSelector requests selector";
/// The last words of the keys that name another object, select an option, or set an amount.
const LAST_WORDS: &str = "available branch chart class completions count cpu effect finalizers force group groups host \
    hostnames hosts image instances interval kind limit memory mode modes name names namespace operator \
    parallelism path policy port project protocol replicas resources revision schedule seconds size storage surge tag \
    threshold timeout type unavailable utilization verbs version weight";
/// Other keys of that sort, whose last word is too general.
const KEYS: &str = "repoURL runAsUser topologyKey whenDeleted whenScaled";

/// Returns whether a scalar or an empty collection is known not to be a credential.
pub(crate) fn is_public(field: &str, value: &Value) -> bool {
    if !matches!(value, Value::String(_) | Value::Int(_) | Value::Float(_)) {
        return true;
    }
    let steps = path::parse(field, false);
    let is_item = |step: &str| step.starts_with("name=") || step.parse::<usize>().is_ok();
    let keys = Vec::from_iter(steps.iter().map(String::as_str).filter(|step| !is_item(step)));
    // A query, an assignment or a further line can carry anything.
    let is_one_value = value.as_str().is_none_or(|text| !text.contains(['?', '=', '\n']));
    let has_known_purpose = match keys[..] {
        _ if keys.iter().any(|key| lists(FREE_FORM, key)) => false,
        [.., parent, _] if lists(RESTRICTED_MAPS, parent) => true,
        [.., "port", "number"] => true,
        [.., parent, "key"] => parent.ends_with("KeyRef"),
        [.., key] => lists(KEYS, key) || lists(LAST_WORDS, &last_word(key)),
        [] => false,
    };
    is_one_value && has_known_purpose || keys.last() == Some(&"syncOptions") && value.as_str().is_some_and(is_switch)
}

/// Returns whether a text is a sync option of Argo CD with one of its fixed values, such as `Replace=true`.
fn is_switch(option: &str) -> bool {
    option.split_once('=').is_some_and(|(name, value)| {
        name.chars().all(char::is_alphabetic) && lists("background confirm false foreground orphan true", value)
    })
}

fn lists(words: &str, wanted: &str) -> bool {
    words.split(' ').any(|word| word == wanted)
}

/// Returns the last word of a key in camel case, such as `policy` for `imagePullPolicy`.
pub(super) fn last_word(key: &str) -> String {
    key[key.rfind(char::is_uppercase).unwrap_or_default()..].to_lowercase()
}
