//! The objects that a deployer deletes.

use super::hook::is_helm_hook;
use super::lag::{ARGO_PRUNE, FINALIZERS, FLUX_PRUNE};
use super::request::is_updated_in_place;
use super::{Deployer, Entry, Method, Opaque, Operation, Request, Tool, Update, has_argo_option, has_flux_option};
use crate::input::{Manifest, is_crd};
use crate::repository::fields::text;
use crate::unknown::may_equal;
use object::Value;

const ARGO_FINALIZER: &str = "resources-finalizer.argocd.argoproj.io";
pub(crate) const RESOURCE_POLICY: &str = "helm.sh/resource-policy";
/// Stands for `keep` on an item of a list that lacks it. An upgrade reads the item, but an uninstallation reads the list.
pub(crate) const KEEP_IN_UPGRADES: &str = "keep (only in upgrades)";

/// Why a deployer would delete an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removal {
    /// The object has left the source.
    Prune,
    /// The deployer itself is deleted.
    Cascade,
    /// Its Helm release is uninstalled and installed again. A suspension only delays that.
    Reinstallation,
}

/// Returns whether an object is marked so that Helm never deletes it.
pub(crate) fn has_keep_policy(object: &Value) -> bool {
    object.annotation(RESOURCE_POLICY) == Some("keep")
}

/// Returns whether an object is marked so that one of the tools does not delete it.
pub(crate) fn has_protection(object: &Value) -> bool {
    has_keep_policy(object)
        || has_flux_option(object, "prune", "disabled")
        || ["Prune=false", "Delete=false"].iter().any(|option| has_argo_option(object, option))
}

impl Deployer {
    /// Returns whether an object that it does not prune can still be deleted with it. Flux and Helm forget such an object.
    pub fn endangers_orphan(&self, manifest: &Manifest) -> bool {
        self.tool == Tool::Argo && self.tracks(manifest) && !self.spares_in_cascade(&manifest.value)
    }

    /// Returns whether an Application leaves an object when it is deleted itself.
    fn spares_in_cascade(&self, object: &Value) -> bool {
        let is_marked = has_argo_option(object, "Delete=false") || has_keep_policy(object);
        is_marked && !self.may_lack_protection(object) || is_crd(object)
    }

    /// Returns whether it deletes one of its objects for a reason. An unknown setting is assumed to allow that.
    pub fn deletes(&self, object: &Value, removal: Removal) -> bool {
        let is_kept_by_helm = has_keep_policy(object);
        let is_outdated = self.may_be_outdated();
        // Only recent versions of Argo CD also read the sync options from the Application.
        match (self.tool, removal) {
            (Tool::User, _) | (Tool::ArgoSet, Removal::Cascade) => true,
            (Tool::Flux | Tool::Argo | Tool::ArgoSet, Removal::Reinstallation) => {
                self.deletes(object, Removal::Cascade)
            }
            (Tool::Flux, _) if has_flux_option(object, "prune", "disabled") && !self.may_lack_protection(object) => {
                false
            }
            (Tool::Flux, _) if is_outdated => true,
            (Tool::Flux, Removal::Prune) => self.may_be_set(FLUX_PRUNE),
            (Tool::Flux | Tool::Helm, Removal::Cascade) if self.is_set(&["spec", "suspend"]) && !is_outdated => false,
            (Tool::Flux, Removal::Cascade) => match text(&self.object, &["spec", "deletionPolicy"]) {
                "" | "MirrorPrune" => self.may_be_set(FLUX_PRUNE),
                policy => policy != "Orphan",
            },
            (Tool::Argo, Removal::Prune) => {
                let enabled = ["spec", "syncPolicy", "automated", "enabled"];
                let is_manual = self.object.at(&enabled) == Some(&Value::Bool(false)) && !self.is_unknown(&enabled);
                let prunes =
                    self.may_be_set(ARGO_PRUNE) && !is_manual || self.may_be_set(&["operation", "sync", "prune"]);
                let is_protected = has_argo_option(object, "Prune=false") && !self.may_lack_protection(object);
                (prunes || is_outdated) && !is_protected
            }
            (Tool::Argo, Removal::Cascade) => {
                let finalizers = self.object.meta_list("finalizers");
                let cascades =
                    finalizers.iter().any(|name| name.starts_with(ARGO_FINALIZER) || may_equal(name, ARGO_FINALIZER))
                        || self.is_unknown(FINALIZERS);
                // No later sync can bring the annotation to the cluster.
                let is_spared = if self.syncs_by_hand() { is_crd(object) } else { self.spares_in_cascade(object) };
                (cascades || is_outdated) && !is_spared
            }
            (Tool::ArgoSet, Removal::Prune) if !self.has_own_policy => true,
            (Tool::ArgoSet, Removal::Prune) => !["create-only", "create-update"]
                .contains(&text(&self.object, &["spec", "syncPolicy", "applicationsSync"])),
            (Tool::Helm, Removal::Prune) => {
                !is_helm_hook(object)
                    && !is_kept_by_helm
                    && object.annotation(RESOURCE_POLICY) != Some(KEEP_IN_UPGRADES)
            }
            (Tool::Helm, _) if is_helm_hook(object) => self.deletes_hook(object, Operation::Uninstall),
            (Tool::Helm, _) => !is_kept_by_helm,
        }
    }

    /// Returns whether it deletes the objects that leave its source, apart from marked ones.
    pub fn prunes(&self) -> bool {
        self.deletes(&Value::Null, Removal::Prune)
    }

    /// Returns whether its pruning is only assumed, because that setting is unknown.
    pub fn is_assumed_to_prune(&self) -> bool {
        let path = match self.tool {
            Tool::Flux => FLUX_PRUNE,
            Tool::Argo => ARGO_PRUNE,
            Tool::User | Tool::ArgoSet | Tool::Helm => return false,
        };
        self.is_unknown(path) && !self.is_set(path)
    }

    /// Returns whether a change to its source can delete objects: by pruning or recreating them, or because an
    /// ApplicationSet with unknown parameters no longer generates it.
    pub fn may_delete(&self) -> bool {
        let may_end = self.parent.as_deref().is_some_and(|set| set.opaque.contains(&Opaque::Generator) && set.prunes());
        self.prunes()
            || self.request_for(&Value::Null).update == Update::Force
            || may_end && self.deletes(&Value::Null, Removal::Cascade)
    }

    /// Returns whether it records one of its objects, so that it can prune it. Helm does not record the files in `crds`.
    pub fn tracks(&self, manifest: &Manifest) -> bool {
        !manifest.is_untracked
            && (!manifest.is_chart_crd || self.tool != Tool::Helm && self.updates_chart_crd(manifest))
    }

    /// Returns why a rollout deletes an object and creates it again, even if the update from `old` to `new` is valid or empty.
    pub fn recreation(&self, old: &Value, new: &Value, operation: Operation) -> Option<&'static str> {
        let is_hook = |object| self.runs_as_hook(object);
        if is_hook(new) && !is_hook(old) {
            return Some("it becomes a hook, so it is deleted and created again");
        }
        if self.deletes_hook(new, operation) {
            return Some(match operation {
                Operation::Install => "it is a hook that the installation of a release deletes and creates again",
                _ => "it is a hook that each update deletes and creates again",
            });
        }
        if old == new && self.skips_unchanged() {
            return None;
        }
        if self.request_for(new) == (Request { method: Method::Replace, update: Update::Force }) {
            return Some("Replace=true with Force=true deletes it and creates it again in each sync");
        }
        // Argo CD may apply a root, and obeys these options whatever its Application has.
        let asks_for_it = ["Replace=true", "Force=true"].iter().all(|option| has_argo_option(new, option));
        if self.tool == Tool::User && asks_for_it && !is_updated_in_place(new) {
            return Some(
                "if Argo CD applies it, Replace=true with Force=true deletes it and creates it again in each sync",
            );
        }
        let in_either = |option: fn(&Self, &Value) -> bool| option(self, old) || option(self, new);
        let is_replaced = self.tool == Tool::Argo && in_either(Self::may_replace) && in_either(Self::may_force);
        (is_replaced && !is_updated_in_place(new)).then_some(
            "Argo CD also reads Replace=true and Force=true from the live object, so the next sync deletes it and creates it again",
        )
    }

    /// Returns why an object is deleted if a sync, an installation or an upgrade fails, whatever the cause of the failure is.
    /// `before` is its previous version.
    pub fn deletion_on_failure(&self, object: &Value, before: &Entry, operation: Operation) -> Option<&'static str> {
        if let Some(hook) = self.hook(object) {
            return hook.is_deleted_on_failure.then_some("it is a hook that a failed sync deletes");
        }
        let is_adopted = self.tool == Tool::Helm && !is_helm_hook(object) && !self.has_in_release(before);
        let action = if is_adopted && operation == Operation::Install { "install" } else { "upgrade" };
        let remediation = |key| ["spec", action, "remediation", key];
        let retries = self.object.at(&remediation("retries")).and_then(Value::as_int);
        let has_retries = retries.map_or(self.is_unknown(&remediation("retries")), |retries| retries != 0);
        let remediates = (has_retries || self.may_be_set(&remediation("remediateLastFailure")))
            && text(&self.object, &["spec", action, "strategy", "name"]) != "RetryOnFailure";
        let cause = match (action, may_equal(text(&self.object, &remediation("strategy")), "uninstall")) {
            ("install", _) => "its new release adopts it, and Flux uninstalls that if the installation fails",
            (_, true) => "Flux uninstalls it if the upgrade fails",
            _ if is_adopted => "its release adopts it, and Flux's rollback deletes it if the upgrade fails",
            _ => return None,
        };
        (remediates && self.deletes(object, Removal::Cascade)).then_some(cause)
    }
}
