//! The component and trait types that a CUE step uses without the Application declaring them.

use std::collections::BTreeSet;

use object::{Value, json};

use crate::cue_template;

/// The largest number of types that are looked up for one step.
const MAX_TYPES: usize = 32;

/// Returns the literal values of `type` fields in the template and the properties of a step that renders components.
/// Their definitions are loaded before the workflow starts, so that the revision records them.
pub(super) fn types(definition: &Value, properties: &Value) -> BTreeSet<String> {
    let renders =
        |source: &&str| ["#Deploy", "#ApplyComponent", "#RenderComponent"].iter().any(|name| source.contains(name));
    let Some(source) = cue_template::source(definition).filter(renders) else { return BTreeSet::new() };
    let literal = |rest: &str| {
        let value = rest.trim_start_matches('"').strip_prefix(':')?.trim_start().trim_start_matches('*');
        let (name, _) = value.strip_prefix('"')?.split_once('"')?;
        let is_name = name.starts_with(|c: char| c.is_ascii_lowercase())
            && name.len() <= 63
            && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.@".contains(c));
        is_name.then(|| name.to_owned())
    };
    let all: BTreeSet<String> =
        format!("{source}\n{}", json::to_string(properties)).split("type").filter_map(literal).collect();
    all.into_iter().take(MAX_TYPES).collect()
}
