//! The hooks of Helm and Argo CD.

use super::{Deployer, Entry, Tool, has_keep_policy};
use crate::input::is_crd;
use crate::unknown::known_prefix;
use object::Value;

/// An action of Helm on a release. Each rollout of another deployer counts as an upgrade.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Install,
    Upgrade,
    Uninstall,
}

/// When a hook runs, and when its object is deleted.
pub(super) struct Hook {
    pub runs_in_installation: bool,
    pub runs_in_updates: bool,
    runs_in_uninstallation: bool,
    has_unknown_phase: bool,
    pub is_deleted_before: bool,
    pub is_deleted_after: bool,
    pub is_deleted_on_failure: bool,
}

/// Returns whether Helm leaves an object out of the manifest of its release, because it is a hook.
pub(super) fn is_helm_hook(object: &Value) -> bool {
    object.annotation("helm.sh/hook").is_some_and(|hook| hook != "crd-install")
}

/// The result of an upgrade for an object that leaves the manifest of its Helm release by becoming a hook.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Conversion {
    /// Helm prunes it, even if a hook before the upgrade has just created it again.
    Deleted,
    /// A hook after the upgrade creates it again.
    Recreated,
}

impl Entry<'_> {
    /// Returns what Helm does with its previous version `old`, if it becomes a hook and is pruned.
    pub fn conversion(&self, old: &Value) -> Option<Conversion> {
        let (deployer, new) = (self.deployer, &self.manifest.value);
        let is_of_helm = deployer.is_release() || self.helm_output().is_some();
        // Helm reads the policy from the live object, which a hook may have replaced.
        let is_replaced = deployer.may_list(new, "helm.sh/hook", "pre-upgrade")
            && deployer.hook(new).is_some_and(|hook| hook.is_deleted_before);
        let is_pruned = is_of_helm
            && is_helm_hook(new)
            && !is_helm_hook(old)
            && !self.manifest.is_chart_crd
            && !has_keep_policy(if is_replaced { new } else { old });
        let returns = deployer.may_list(new, "helm.sh/hook", "post-upgrade");
        is_pruned.then_some(if returns { Conversion::Recreated } else { Conversion::Deleted })
    }
}

impl Deployer {
    /// Returns whether it creates an object as a hook, and never updates it. Either tool may apply a root.
    pub fn runs_as_hook(&self, object: &Value) -> bool {
        let is_of_argo = object.annotation("argocd.argoproj.io/hook").is_some_and(|hook| hook != "Skip");
        let is_of_helm = is_helm_hook(object);
        match self.tool {
            // Unlike Argo CD, Helm never deletes a hook that is a CRD.
            Tool::User | Tool::Helm if is_crd(object) => false,
            Tool::User | Tool::Argo => is_of_argo || is_of_helm,
            Tool::Helm => is_of_helm,
            Tool::Flux | Tool::ArgoSet => false,
        }
    }

    /// Returns whether a hook has left its object in the cluster after the rollouts so far.
    pub fn leaves_hook(&self, object: &Value) -> bool {
        self.hook(object)
            .is_some_and(|hook| (hook.runs_in_installation || hook.runs_in_updates) && !hook.is_deleted_after)
    }

    /// Returns whether an operation runs an object as a hook, and deletes it before or after that, even with `keep`.
    pub fn deletes_hook(&self, object: &Value, operation: Operation) -> bool {
        self.hook(object).is_some_and(|hook| {
            let runs = match operation {
                Operation::Install => hook.runs_in_installation,
                Operation::Upgrade => hook.runs_in_updates,
                Operation::Uninstall => hook.runs_in_uninstallation,
            };
            runs && (hook.is_deleted_before || hook.is_deleted_after)
        })
    }

    /// Returns whether an update meets the previous object, although one of the two versions is a hook.
    pub fn reuses_hook(&self, old: &Value, new: &Value) -> bool {
        let is_applied = |hook: &Hook| hook.runs_in_updates && !hook.is_deleted_before;
        match (self.hook(old), self.hook(new)) {
            _ if new.name().is_empty() => false,
            (Some(previous), _) if previous.is_deleted_after => false,
            (Some(_), Some(hook)) => is_applied(&hook),
            (Some(previous), None) if self.tool == Tool::Argo => previous.runs_in_updates,
            (Some(_), None) => self.tool == Tool::Helm && self.leaves_hook(old),
            // Helm prunes the previous object between the hooks before an upgrade and those after it.
            (None, Some(hook)) => {
                is_applied(&hook)
                    && old.at(&["spec", "ttlSecondsAfterFinished"]).is_none()
                    && (self.tool == Tool::Argo
                        || has_keep_policy(old)
                        || self.may_list(new, "helm.sh/hook", "pre-upgrade"))
            }
            (None, None) => false,
        }
    }

    /// Returns whether a sync of Argo CD, or at least its dry run, includes an object.
    pub fn syncs(&self, object: &Value) -> bool {
        self.hook(object).is_none_or(|hook| hook.runs_in_updates || hook.is_deleted_on_failure)
    }

    /// Returns whether Argo CD never applies an object, because it knows none of its hook's phases.
    pub fn has_unknown_phase(&self, object: &Value) -> bool {
        self.hook(object).is_some_and(|hook| hook.has_unknown_phase)
    }

    /// Returns whether an annotation of a hook lists a value. An unknown annotation may list anything.
    pub(super) fn may_list(&self, hook: &Value, key: &str, wanted: &str) -> bool {
        let values = hook.annotation(key).unwrap_or_default();
        // Helm ignores the case of a value, whereas Argo CD ignores a value that is not spelt exactly.
        let is_wanted = |value: &str| value == wanted || self.tool != Tool::Argo && value.eq_ignore_ascii_case(wanted);
        known_prefix(values).is_some() || values.split(',').map(str::trim).any(is_wanted)
    }

    /// Reads the events and the deletion policy of an object that is a hook.
    pub(super) fn hook(&self, hook: &Value) -> Option<Hook> {
        if !self.runs_as_hook(hook) {
            return None;
        }
        let is_argo = self.tool == Tool::Argo;
        let has = |key: &str, wanted: &str| self.may_list(hook, key, wanted);
        let has_event = |events: &[&str]| events.iter().any(|event| has("helm.sh/hook", event));
        let has_phase = |phases: &[&str]| is_argo && phases.iter().any(|phase| has("argocd.argoproj.io/hook", phase));
        let has_policy = |of_helm, of_argo| {
            has("helm.sh/hook-delete-policy", of_helm)
                || is_argo && has("argocd.argoproj.io/hook-delete-policy", of_argo)
        };
        // Argo CD's own phases take precedence, and every sync is also an installation.
        let runs_in = |action, events: &[&str]| has_event(events) && !self.is_set(&["spec", action, "disableHooks"]);
        let is_installation = runs_in("install", &["pre-install", "post-install"]);
        let is_upgrade = runs_in("upgrade", &["pre-upgrade", "post-upgrade"]) || is_argo && is_installation;
        let runs = has_phase(&["PreSync", "Sync", "PostSync"]) || is_upgrade && !has_phase(&["SyncFail", "Skip"]);
        let on_success = has_policy("hook-succeeded", "HookSucceeded");
        let on_failure = has_policy("hook-failed", "HookFailed");
        let has_default_policy = if is_argo {
            !on_success && !on_failure
        } else {
            hook.annotation("helm.sh/hook-delete-policy").is_none_or(str::is_empty)
        };
        Some(Hook {
            runs_in_installation: is_installation,
            runs_in_updates: runs,
            runs_in_uninstallation: runs_in("uninstall", &["pre-delete", "post-delete"]),
            has_unknown_phase: is_argo
                && hook.annotation("argocd.argoproj.io/hook").is_some()
                && !runs
                && !has_phase(&["SyncFail", "Skip", "PreDelete", "PostDelete"]),
            is_deleted_before: has_default_policy || has_policy("before-hook-creation", "BeforeHookCreation"),
            is_deleted_after: on_success || hook.at(&["spec", "ttlSecondsAfterFinished"]).is_some(),
            is_deleted_on_failure: is_argo && runs && on_failure || has_phase(&["SyncFail"]),
        })
    }
}
