//! The sources that Argo CD refuses before it reads any object.

use super::{Directory, Source};
use crate::finding::{Finding, Severity};
use crate::repository::Build;
use crate::repository::fields::{entries, given, is_true, list, scalar, text};
use crate::repository::understood::is_set;
use crate::unknown::has_placeholder;
use object::Value;
use std::path::{Component, Path};

impl Source<'_> {
    /// Returns whether Argo CD refuses it, and records the reason. `is_alone` is false for an item of `sources`.
    pub(super) fn is_refused(&self, is_alone: bool, build: &mut Build) -> bool {
        let Some((field, reason)) = refusal(self.value, is_alone) else { return false };
        self.owner.fail(field, reason, build);
        true
    }
}

/// Returns the field of a source that Argo CD refuses, and the reason.
fn refusal(source: &Value, is_alone: bool) -> Option<(&'static str, &'static str)> {
    let has = |key| !scalar(source, &[key]).is_empty();
    let path = given(source, &["path"]).filter(|_| !has("chart")).map(Path::new);
    if source.get("repoURL").is_some() && !has("repoURL") {
        Some(("repoURL", "Argo CD needs the repoURL of each source"))
    } else if !has("path") && !has("chart") && (is_alone || !has("ref")) {
        Some(("", "Argo CD needs a path or a chart; write \".\" for the root of the repository"))
    } else if has("chart") && !has("targetRevision") {
        Some(("chart", "Argo CD needs the targetRevision of a chart"))
    } else if path.is_some_and(Path::is_absolute) {
        Some(("path", "Argo CD rejects an absolute path; remove the leading slash"))
    } else if path.is_some_and(leaves_root) && !has_placeholder(text(source, &["path"])) {
        Some(("path", "Argo CD rejects a path that leaves the repository; a path starts at its root"))
    } else {
        None
    }
}

fn leaves_root(path: &Path) -> bool {
    let step = |depth: usize, component| match component {
        Component::ParentDir => depth.checked_sub(1),
        Component::Normal(_) => Some(depth + 1),
        _ => Some(depth),
    };
    path.components().try_fold(0, step).is_none()
}

impl Directory {
    /// Returns the reasons why Argo CD fails on the kustomization as it is written. The edited copy hides them.
    pub fn refusals(&self, has_additions: bool) -> Vec<Finding> {
        let written = self.kustomization();
        let is_empty = written.as_object().is_some()
            && entries(&written, &[]).all(|(key, value)| ["apiVersion", "kind"].contains(&key) || value.is_null());
        if is_empty && !has_additions {
            let message = "kustomize fails on this empty kustomization; write `resources: []` to deploy nothing";
            return vec![self.owner.finding(Severity::Error, "path", message)];
        }
        let is_enabled = |option| is_true(&self.source, &["kustomize", option]);
        let has = |option: &str| self.source.at(&["kustomize", option]).is_some_and(is_set);
        let mut findings = Vec::new();
        if has("commonLabels") && is_enabled("labelIncludeTemplates") && !is_enabled("labelWithoutSelector") {
            let message = "Argo CD fails on labelIncludeTemplates without labelWithoutSelector";
            findings.push(self.owner.finding(Severity::Error, "kustomize.labelIncludeTemplates", message));
        }
        // Each of these options makes kustomize rewrite the file first, which drops a null.
        let edits =
            ["namePrefix", "nameSuffix", "images", "replicas", "commonLabels", "commonAnnotations", "namespace"];
        if has("patches") && written.get("patches") == Some(&Value::Null) && !edits.into_iter().any(has) {
            let message = "Argo CD cannot add to the empty `patches` of the kustomization; write `patches: []` there";
            findings.push(self.owner.finding(Severity::Error, "kustomize.patches", message));
        }
        for (field, force) in [("commonAnnotations", "forceCommonAnnotations"), ("commonLabels", "forceCommonLabels")] {
            let is_alike = |entry: &&Value| {
                !is_true(entry, &["includeSelectors"])
                    && is_true(entry, &["includeTemplates"]) == is_enabled("labelIncludeTemplates")
            };
            let own = match field == "commonLabels" && is_enabled("labelWithoutSelector") {
                true => list(&written, &["labels"]).iter().find(is_alike).and_then(|entry| entry.get("pairs")),
                false => written.get(field),
            };
            let Some(own) = own.filter(|_| !is_enabled(force)) else { continue };
            let added = entries(&self.source, &["kustomize", field]);
            findings.extend(added.filter(|(key, _)| own.get(key).is_some()).map(|(key, _)| {
                let message = format!("Argo CD fails, because the kustomization has {key} too; set {force}");
                self.owner.finding(Severity::Error, &format!("kustomize.{field}"), message)
            }));
        }
        findings
    }
}
