//! The request that a deployer sends for an object.

use super::{Deployer, Retained, Tool, has_argo_option, has_flux_option, may_have_flux_option};
use crate::input::{Manifest, is_crd, is_namespaced, type_of};
use crate::repository::fields::text;
use object::Value;

/// The options with which Flux leaves an existing object as it is.
pub(super) const FLUX_SKIPS: [(&str, &str); 3] =
    [("ssa", "ignore"), ("ssa", "ifnotpresent"), ("reconcile", "disabled")];

const FORCED_UPGRADE: &[&str] = &["spec", "upgrade", "force"];

/// How an object is sent to the server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Request {
    pub method: Method,
    pub update: Update,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Method {
    /// A create, or a merge patch of an existing object.
    #[default]
    Create,
    /// The same, with a copy of the object in an annotation.
    ClientSide,
    ServerSide,
    /// A create, or an update that also drops the fields that the cluster has set.
    Replace,
}

/// The way in which an existing object is updated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Update {
    #[default]
    Patch,
    /// It is recreated if the update is invalid.
    Force,
    /// The user has accepted the change, and will recreate it if necessary.
    Accepted,
    /// It is left as it is.
    Skip,
}

impl Deployer {
    /// Returns the request that it sends for one of its objects.
    pub fn request(&self, manifest: &Manifest) -> Request {
        if self.ignores(&manifest.value) || manifest.is_chart_crd && !self.updates_chart_crd(manifest) {
            return Request { method: Method::Create, update: Update::Skip };
        }
        let request = self.request_for(&manifest.value);
        // An upgrade replaces it with an object of another name. Without a review, both sides have revision 1.
        if manifest.ends_with_revision { Request { update: Update::Force, ..request } } else { request }
    }

    /// Returns the method with which it updates one of its objects. A HelmRelease has separate settings for upgrades.
    pub fn update_method(&self, manifest: &Manifest) -> Method {
        let installed = self.request(manifest).method;
        match text(&self.object, &["spec", "upgrade", "serverSideApply"]) {
            _ if installed == Method::Replace && Retained::of(self, &manifest.value).keeps_binding(&manifest.value) => {
                Method::Create
            }
            _ if self.tool != Tool::Helm || manifest.is_chart_crd => installed,
            "enabled" => Method::ServerSide,
            "" | "auto" if installed == Method::ServerSide => installed,
            _ if self.is_set(FORCED_UPGRADE) && !self.has_open_method() => Method::Replace,
            _ => Method::Create,
        }
    }

    /// Returns whether an upgrade keeps the method of an installation that may have used server-side apply.
    pub fn has_open_method(&self) -> bool {
        self.applies_by_default != Some(false)
            && self.object.at(&["spec", "install", "serverSideApply"]).is_none()
            && ["", "auto"].contains(&text(&self.object, &["spec", "upgrade", "serverSideApply"]))
    }

    /// Returns whether an upgrade replaces its objects only if the release was installed without server-side apply.
    pub fn may_replace_in_upgrades(&self) -> bool {
        self.is_set(FORCED_UPGRADE) && self.has_open_method()
    }

    /// Returns whether an object is marked so that it is never applied.
    pub fn ignores(&self, object: &Value) -> bool {
        match self.tool {
            Tool::Flux => has_flux_option(object, "ssa", "ignore") || has_flux_option(object, "reconcile", "disabled"),
            Tool::Argo => object.annotation("argocd.argoproj.io/hook") == Some("Skip"),
            Tool::User | Tool::ArgoSet | Tool::Helm => false,
        }
    }

    /// Returns whether a sync leaves out the objects that have not changed.
    pub fn skips_unchanged(&self) -> bool {
        const OPTION: &str = "ApplyOutOfSyncOnly=true";
        // An operation does not inherit the options of the sync policy.
        let has_operation = self.object.at(&["operation", "sync"]).is_some();
        self.has_sync_option(OPTION) && (!has_operation || self.options_of_operation().any(|option| option == OPTION))
    }

    /// Returns whether an object is marked in the way that the tool documents for a patch of an existing object.
    pub fn may_patch(&self, object: &Value) -> bool {
        let skips_validation = self.has_option_for(object, "Validate=false");
        match self.tool {
            Tool::Flux => has_flux_option(object, "ssa", "merge"),
            Tool::Argo => skips_validation && self.request_for(object).method == Method::ServerSide,
            Tool::User | Tool::ArgoSet | Tool::Helm => false,
        }
    }

    /// Returns whether it merges an object with one that something else has created. Helm and a replacement do not.
    pub fn merges(&self, manifest: &Manifest) -> bool {
        self.tool != Tool::Helm && self.request(manifest).method != Method::Replace
    }

    /// Returns whether it drops the unknown fields of an object before it sends it. Flux converts the kinds of
    /// client-go, except roles, to their Go types (`ssa/normalize` in fluxcd/pkg).
    pub fn drops_unknown_fields(&self, object: &Value) -> bool {
        self.tool == Tool::Flux
            && is_namespaced(object).is_some()
            && !is_crd(object)
            && !["Role", "ClusterRole", "APIService"].contains(&type_of(object).2)
    }

    pub(super) fn request_for(&self, object: &Value) -> Request {
        let has_option = |option| self.has_option_for(object, option);
        let method = match self.tool {
            Tool::Flux => Method::ServerSide,
            Tool::Argo if has_option("Replace=true") || self.may_replace(object) && self.may_force(object) => {
                Method::Replace
            }
            Tool::Argo if has_argo_option(object, "ServerSideApply=false") => Method::ClientSide,
            Tool::Argo if has_option("ServerSideApply=true") => Method::ServerSide,
            Tool::Argo => Method::ClientSide,
            Tool::Helm if self.is_set(&["spec", "install", "serverSideApply"]) => Method::ServerSide,
            Tool::User | Tool::ArgoSet | Tool::Helm => Method::Create,
        };
        let update = match self.tool {
            Tool::Flux if FLUX_SKIPS.iter().any(|(name, value)| has_flux_option(object, name, value)) => Update::Skip,
            Tool::Flux if self.may_be_set(&["spec", "force"]) || may_have_flux_option(object, "force", "enabled") => {
                Update::Force
            }
            Tool::Argo if method == Method::Replace && is_updated_in_place(object) => Update::Patch,
            // It first runs `kubectl auth reconcile`, which recreates a binding whose role has changed.
            Tool::Argo if method == Method::ClientSide && is_rbac(object) => Update::Force,
            Tool::Argo if self.may_force(object) && method != Method::ServerSide => Update::Force,
            _ => Update::Patch,
        };
        Request { method, update }
    }

    /// Returns whether it treats an object of a chart's `crds` directory like the others.
    pub(super) fn updates_chart_crd(&self, manifest: &Manifest) -> bool {
        match self.tool {
            Tool::Argo => !manifest.is_skipped_crd,
            Tool::Helm => text(&self.object, &["spec", "upgrade", "crds"]) == "CreateReplace",
            Tool::User | Tool::Flux | Tool::ArgoSet => true,
        }
    }
}

pub(crate) fn is_rbac(object: &Value) -> bool {
    type_of(object).0 == "rbac.authorization.k8s.io"
}

/// Returns whether Argo CD replaces an object with an ordinary update, because of the objects in it.
pub(super) fn is_updated_in_place(object: &Value) -> bool {
    is_crd(object) || type_of(object).2 == "Namespace"
}
