//! Finds feature gates that the repository's own cluster configuration enables, as in the files of Talos or k3s.

use super::{CONFIGURATION_FILES, Context};
use crate::input::{Manifest, files};
use object::Value;
use std::path::Path;

const MAX_FILE: u64 = 256 << 10;

/// Marks the HorizontalPodAutoscalers of builds that scale to zero, if the repository enables `HPAScaleToZero`.
pub(super) fn mark_scale_to_zero(context: &Context<'_>, manifests: &mut [Manifest]) {
    let needs_gate = |it: &&mut Manifest| {
        it.kind() == "HorizontalPodAutoscaler" && it.value.at(&["spec", "minReplicas"]) == Some(&Value::Int(0))
    };
    let scalers: Vec<_> = manifests.iter_mut().filter(needs_gate).collect();
    let top = scalers.first().and_then(|first| context.names.top(first.file()));
    let top = top.filter(|top| top.join(".git").exists() || context.names.is_checked(top));
    if top.is_some_and(|top| enables(&top, "HPAScaleToZero")) {
        scalers.into_iter().for_each(|scaler| scaler.delivery.may_scale_to_zero = true);
    }
}

fn enables(path: &Path, gate: &str) -> bool {
    let (name, Ok(metadata)) = (files::name(path), path.symlink_metadata()) else { return false };
    if name == ".git" || name.ends_with(".md") || CONFIGURATION_FILES.contains(&name) {
        return false;
    }
    if metadata.is_dir() {
        return std::fs::read_dir(path).into_iter().flatten().flatten().any(|entry| enables(&entry.path(), gate));
    }
    let text = (metadata.is_file() && metadata.len() <= MAX_FILE).then(|| std::fs::read_to_string(path).ok()).flatten();
    let mut settings =
        text.iter().flat_map(|text| text.lines()).filter_map(|line| line.split('#').next()?.split_once(gate));
    settings.any(|(_, rest)| rest.trim_start_matches(['=', ':', ' ', '"']).starts_with("true"))
}
