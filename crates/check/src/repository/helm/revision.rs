//! Renders a chart with another `.Release.Revision` than 1, or at a later time. `helm template` has no flag for either.
//!
//! All templates of a release share the map `.Release`, and Helm runs the one with the deepest path first. So an added
//! template can set the revision for the others.

use super::actions::{calls, replace_calls};
use super::contents::{File, is_template};
use super::{Release, Values};
use crate::inventory::Packaging;

/// No template of a dependency is this deep.
const DEPTH: usize = 32;

/// The revisions of a release before and after a change that upgrades it.
pub(super) const UPGRADE: u32 = 2;
pub(super) const NEXT: u32 = 3;

/// Returns whether a template, or a value that `tpl` can render, may read the revision. A review also follows what else
/// changes with each upgrade: the time, and the commit that Flux can add to the chart's version.
pub(super) fn is_read(release: &Release, defaults: &[u8], templates: &[(String, String)], reviews: bool) -> bool {
    let has_commit = reviews && release.packaging.as_ref().is_some_and(Packaging::follows_revision);
    let mentions = |text: &str| {
        text.contains(".Revision") || text.contains("\"Revision\"") || has_commit && text.contains(".Version")
    };
    let mut values = release.values.iter().filter_map(Values::content);
    templates.iter().any(|(_, text)| mentions(text) || reviews && calls(text, |function| function == "now"))
        || mentions(&String::from_utf8_lossy(defaults))
        || values.any(|layer| mentions(&object::json::to_string(&layer)))
}

/// The time that `now` returns in place of the present.
#[derive(Clone, Copy)]
pub(super) enum Clock {
    /// It differs from the present in each unit, from the year to the second.
    Later,
    /// It is the same in each rendering.
    Stopped,
}

/// Replaces the calls of `now`.
pub(super) fn set_clock(files: &mut [File], clock: Clock) {
    let time = match clock {
        Clock::Later => "(now | dateModify `9700h30m30s`)",
        Clock::Stopped => "(toDate `2006` `2100`)",
    };
    for (_, content) in files.iter_mut().filter(|(name, _)| is_template(name)) {
        let Ok(text) = str::from_utf8(content) else { continue };
        *content = replace_calls(text, "now", |rest| format!("{time}{rest}")).into();
    }
}

/// Returns the template that sets the revision.
pub(super) fn template(revision: u32) -> File {
    let text = format!("{{{{- $_ := set .Release \"Revision\" {revision} -}}}}");
    (format!("templates/stanchion-revision/{}revision.yaml", "r/".repeat(DEPTH)), text.into())
}
