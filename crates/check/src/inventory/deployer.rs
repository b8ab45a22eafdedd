//! Deployers: the request that each one sends, and the objects that it deletes.

use super::{Entry, Interim, Listing, Opaque, Packaging, Retained};
use crate::input::place::Place;
use crate::input::{Manifest, is_crd, type_of};
use crate::proof::Doubt;
use crate::repository::fields::{given, is_true, list, text};
use object::Value;
use object::selector::Labels;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The program that applies objects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Tool {
    /// The user applies a root: files, a kustomization or a chart.
    #[default]
    User,
    /// A Flux Kustomization.
    Flux,
    /// An Argo CD Application.
    Argo,
    /// An ApplicationSet, whose Applications are its children.
    ArgoSet,
    /// A HelmRelease, or an Application with `helmchart` components.
    Helm,
}

impl Tool {
    /// Returns Flux or Argo CD if a root with such a deployer describes a cluster. A Helm release can be anywhere.
    pub fn of_cluster(self) -> Option<Tool> {
        match self {
            Tool::Flux => Some(Tool::Flux),
            Tool::Argo | Tool::ArgoSet => Some(Tool::Argo),
            Tool::User | Tool::Helm => None,
        }
    }
}

/// Where objects are applied together: a cluster, or else a directory, an overlay or a chart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Site {
    pub name: String,
    pub is_cluster: bool,
}

/// How many of a deployer's objects are known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Extent {
    #[default]
    Whole,
    /// The build succeeded without some parts, such as remote bases.
    Partial,
    /// A build failed or did not run.
    Failed,
}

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

/// Why a deployer would delete an object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removal {
    /// The object has left the source.
    Prune,
    /// The deployer itself is deleted.
    Cascade,
}

/// When a hook runs, and when its object is deleted.
struct Hook {
    runs_in_updates: bool,
    has_unknown_phase: bool,
    is_deleted_before: bool,
    is_deleted_after: bool,
    is_deleted_on_failure: bool,
}

/// A root, or an object that applies other objects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deployer {
    pub tool: Tool,
    /// The qualified name of the deploying object, or the path of a root.
    pub name: String,
    pub site: Site,
    /// The deploying object; null for a root.
    pub object: Arc<Value>,
    pub place: Option<Place>,
    /// The deployer that applies `object`.
    pub parent: Option<Arc<Deployer>>,
    pub doubt: Option<Doubt>,
    pub extent: Extent,
    /// Why some of its objects are unknown. Like the next seven fields, it is recorded only for a review.
    pub opaque: BTreeSet<Opaque>,
    /// The files and directories that those objects are known to depend on, as a snapshot names them.
    pub inputs: BTreeSet<PathBuf>,
    /// All files that its builds have read, as a snapshot names them.
    pub files: BTreeSet<PathBuf>,
    /// The manifest, the kustomization file or the `Chart.yaml` of a root, named in the same way.
    pub root_file: Option<PathBuf>,
    /// The paths that it needs in its sources.
    pub paths: Vec<PathBuf>,
    /// The URL, the revision and the settings of each source that the checkout stands for, with each path that is read there.
    pub revisions: BTreeSet<(String, String)>,
    /// The deploying object, followed by the sources, the ConfigMaps and the Secrets that it refers to.
    pub settings: Vec<Manifest>,
    /// The objects that its previous settings yield from the current files, if those settings differ.
    pub interim: Interim,
    /// The `Chart.yaml` of a HelmRelease or a root, if that is available in a review.
    pub chart: Option<Value>,
    /// How Flux packages that chart, if it is local.
    pub packaging: Option<Packaging>,
    /// An ApplicationSet generates it for the clusters that match any of these.
    pub cluster_selectors: Vec<Labels>,
    /// Whether the `applicationsSync` of an ApplicationSet is known to take precedence over its controller's policy.
    pub has_own_policy: bool,
    /// Whether it fails on a namespaced object without a namespace.
    pub requires_namespace: bool,
}

/// Returns whether an annotation or a label of Flux's kustomize-controller has a value.
pub(crate) fn has_flux_option(object: &Value, name: &str, value: &str) -> bool {
    let key = format!("kustomize.toolkit.fluxcd.io/{name}");
    object.annotation(&key).or(object.label(&key)).is_some_and(|found| found.eq_ignore_ascii_case(value))
}

/// Returns whether an object is marked so that Helm does not prune it.
pub(crate) fn has_keep_policy(object: &Value) -> bool {
    object.annotation("helm.sh/resource-policy") == Some("keep")
}

pub(crate) fn has_argo_option(object: &Value, option: &str) -> bool {
    let options = object.annotation("argocd.argoproj.io/sync-options").unwrap_or_default();
    options.split(',').any(|found| found.trim() == option)
}

impl Deployer {
    /// Returns the deployer of a root that belongs to no cluster.
    pub fn root(name: &str) -> Self {
        let site = Site { name: name.to_owned(), is_cluster: false };
        Deployer { name: name.to_owned(), site, ..Deployer::default() }
    }

    /// Returns whether Helm applies its objects.
    pub fn is_release(&self) -> bool {
        self.tool == Tool::Helm || self.chart.is_some()
    }

    /// Returns whether a deployer of the current revision takes its place. Any can take that of a root.
    pub fn is_succeeded_by(&self, new: &Deployer) -> bool {
        self.tool == Tool::User || self.name == new.name
    }

    /// Returns whether `new` reads other files than the checkout can show, because it stands for the sources of both. The
    /// objects of a source that is only added or only removed are known, unless it has the values for another.
    pub fn is_repointed_by(&self, new: &Deployer) -> bool {
        let [removed, added] = [&self.revisions - &new.revisions, &new.revisions - &self.revisions];
        let shares_values =
            |it: &Deployer| list(&it.object, &["spec", "sources"]).iter().any(|source| source.get("ref").is_some());
        let [before, after] = [self, new].map(|it| BTreeSet::from_iter(it.revisions.iter().map(|(source, _)| source)));
        removed.iter().any(|(old, _)| added.iter().any(|(new, _)| old != new))
            || before != after && !before.is_empty() && !after.is_empty() && (shares_values(self) || shares_values(new))
    }

    /// Returns whether it has read a file, or the chart that contains it.
    pub fn has_read(&self, file: &Path) -> bool {
        file.ancestors().any(|path| self.files.contains(path))
    }

    /// Returns whether it creates an object as a hook, and never updates it. Either tool may apply a root.
    pub fn runs_as_hook(&self, object: &Value) -> bool {
        let is_of_argo = object.annotation("argocd.argoproj.io/hook").is_some_and(|hook| hook != "Skip");
        let is_of_helm = object.annotation("helm.sh/hook").is_some_and(|hook| hook != "crd-install");
        match self.tool {
            // Unlike Argo CD, Helm never deletes a hook that is a CRD.
            Tool::User | Tool::Helm if is_crd(object) => false,
            Tool::User | Tool::Argo => is_of_argo || is_of_helm,
            Tool::Helm => is_of_helm,
            Tool::Flux | Tool::ArgoSet => false,
        }
    }

    /// Returns whether Helm upgrades this release to `new` even if all of its objects stay the same.
    pub fn is_upgraded_to(&self, new: &Deployer) -> bool {
        let is_edited = |key: &&str| self.object.at(&["spec", key]) != new.object.at(&["spec", key]);
        let inputs = ["chart", "chartRef", "postRenderers", "values", "valuesFrom"];
        new.is_release() && (self.chart_version() != new.chart_version() || inputs.iter().any(is_edited))
    }

    /// Returns the deployer of the plain files in the directory of `file`.
    pub fn of_directory(file: &str) -> Self {
        Deployer::root(file.rsplit_once('/').map_or(".", |(directory, _)| directory))
    }

    pub fn is_unreached(&self) -> bool {
        self.doubt == Some(Doubt::Unreached)
    }

    /// Returns the root from which it was reached.
    pub fn top(&self) -> &Deployer {
        self.parent.as_deref().map_or(self, Deployer::top)
    }

    /// Returns whether it is a file, a kustomization or a chart that nothing is known to deploy.
    pub fn is_unused(&self) -> bool {
        self.tool == Tool::User && self.is_unreached()
    }

    /// Returns itself, followed by its ancestors.
    pub fn lineage(&self) -> impl Iterator<Item = &Deployer> {
        std::iter::successors(Some(self), |deployer| deployer.parent.as_deref())
    }

    /// Returns the site that has the deploying object.
    pub fn home(&self) -> &Site {
        &self.parent.as_deref().unwrap_or(self).site
    }

    /// Returns whether an object is marked so that it is never applied.
    pub fn ignores(&self, object: &Value) -> bool {
        match self.tool {
            Tool::Flux => has_flux_option(object, "ssa", "ignore") || has_flux_option(object, "reconcile", "disabled"),
            Tool::Argo => object.annotation("argocd.argoproj.io/hook") == Some("Skip"),
            Tool::User | Tool::ArgoSet | Tool::Helm => false,
        }
    }

    /// Returns whether Flux never updates an object, so that the cluster may lack the annotations that it has in Git.
    pub fn skips_updates(&self, object: &Value) -> bool {
        self.tool == Tool::Flux && (self.ignores(object) || has_flux_option(object, "ssa", "IfNotPresent"))
    }

    pub fn has_settings_of(&self, other: &Deployer) -> bool {
        self.settings.iter().map(|own| &own.value).eq(other.settings.iter().map(|other| &other.value))
    }

    /// Returns whether an object is marked in the way that the tool documents for a patch of an existing object.
    pub fn may_patch(&self, object: &Value) -> bool {
        let skips_validation = self.has_sync_option("Validate=false") || has_argo_option(object, "Validate=false");
        match self.tool {
            Tool::Flux => has_flux_option(object, "ssa", "merge"),
            Tool::Argo => skips_validation && self.request_for(object).method == Method::ServerSide,
            Tool::User | Tool::ArgoSet | Tool::Helm => false,
        }
    }

    /// Returns whether it records one of its objects, so that it can prune it. Helm does not record the files in `crds`.
    pub fn tracks(&self, manifest: &Manifest) -> bool {
        !manifest.is_chart_crd || self.tool != Tool::Helm && self.updates_chart_crds()
    }

    /// Returns the request that it sends for one of its objects.
    pub fn request(&self, manifest: &Manifest) -> Request {
        if self.ignores(&manifest.value) || manifest.is_chart_crd && !self.updates_chart_crds() {
            return Request { method: Method::Create, update: Update::Skip };
        }
        let request = self.request_for(&manifest.value);
        // An upgrade replaces it with an object of another name, but `helm template` always renders revision 1.
        let is_replaced = self.is_release() && manifest.is_named_after_revision;
        if is_replaced { Request { update: Update::Force, ..request } } else { request }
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
            _ if self.is_set(&["spec", "upgrade", "force"]) => Method::Replace,
            _ => Method::Create,
        }
    }

    /// Returns whether a sync leaves out the objects that have not changed.
    pub fn skips_unchanged(&self) -> bool {
        self.has_sync_option("ApplyOutOfSyncOnly=true")
    }

    fn request_for(&self, object: &Value) -> Request {
        let has_option = |option| self.has_sync_option(option) || has_argo_option(object, option);
        let method = match self.tool {
            Tool::Flux => Method::ServerSide,
            Tool::Argo if has_option("Replace=true") => Method::Replace,
            Tool::Argo if has_argo_option(object, "ServerSideApply=false") => Method::ClientSide,
            Tool::Argo if has_option("ServerSideApply=true") => Method::ServerSide,
            Tool::Argo => Method::ClientSide,
            Tool::Helm if self.is_set(&["spec", "install", "serverSideApply"]) => Method::ServerSide,
            Tool::User | Tool::ArgoSet | Tool::Helm => Method::Create,
        };
        let update = match self.tool {
            Tool::Flux if self.skips_updates(object) => Update::Skip,
            Tool::Flux if self.is_set(&["spec", "force"]) || has_flux_option(object, "force", "enabled") => {
                Update::Force
            }
            // Argo CD replaces a CRD or a Namespace with an ordinary update, because of the objects in it.
            Tool::Argo if method == Method::Replace && (is_crd(object) || type_of(object).2 == "Namespace") => {
                Update::Patch
            }
            // It first runs `kubectl auth reconcile`, which recreates a binding whose role has changed.
            Tool::Argo if method != Method::Replace && type_of(object).0 == "rbac.authorization.k8s.io" => {
                Update::Force
            }
            Tool::Argo if has_option("Force=true") && method != Method::ServerSide => Update::Force,
            _ => Update::Patch,
        };
        Request { method, update }
    }

    /// Returns why a sync deletes an object and creates it again, even if the update from `old` to `new` is valid or empty.
    pub fn recreation(&self, old: &Value, new: &Value) -> Option<&'static str> {
        let is_hook = |object| self.runs_as_hook(object);
        if is_hook(new) && !is_hook(old) {
            return Some("it becomes a hook, so it is deleted and created again");
        }
        if self.hook(new).is_some_and(|hook| hook.runs_in_updates && (hook.is_deleted_before || hook.is_deleted_after))
        {
            return Some("it is a hook that each update deletes and creates again");
        }
        let is_replaced = self.request_for(new) == Request { method: Method::Replace, update: Update::Force };
        let is_synced = old != new || !self.skips_unchanged();
        (is_replaced && is_synced)
            .then_some("Replace=true with Force=true deletes it and creates it again in each sync")
    }

    /// Returns whether an update meets the object that the last run of a hook has left.
    pub fn reuses_hook(&self, old: &Value, new: &Value) -> bool {
        let Some(previous) = self.hook(old).filter(|hook| !hook.is_deleted_after && !new.name().is_empty()) else {
            return false;
        };
        match self.hook(new) {
            Some(hook) => hook.runs_in_updates && !hook.is_deleted_before,
            None => self.tool == Tool::Argo && previous.runs_in_updates,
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

    /// Returns why an object is deleted if a sync or an upgrade fails, whatever the cause of the failure is.
    pub fn deletion_on_failure(&self, object: &Value) -> Option<&'static str> {
        if let Some(hook) = self.hook(object) {
            return hook.is_deleted_on_failure.then_some("it is a hook that a failed sync deletes");
        }
        let remediation = self.object.at(&["spec", "upgrade", "remediation"])?;
        let has_retries = remediation.get("retries").and_then(Value::as_int).is_some_and(|retries| retries != 0);
        let uninstalls = text(remediation, &["strategy"]) == "uninstall"
            && (has_retries || is_true(remediation, &["remediateLastFailure"]));
        (uninstalls && self.deletes(object, Removal::Cascade)).then_some("Flux uninstalls it if the upgrade fails")
    }

    /// Reads the events and the deletion policy of an object that is a hook.
    fn hook(&self, hook: &Value) -> Option<Hook> {
        if !self.runs_as_hook(hook) {
            return None;
        }
        // Helm ignores the case of a value, whereas Argo CD ignores a value that is not spelt exactly.
        let is_argo = self.tool == Tool::Argo;
        let has = |key: &str, wanted: &str| {
            let mut values = hook.annotation(key).unwrap_or_default().split(',').map(str::trim);
            values.any(|value| value == wanted || !is_argo && value.eq_ignore_ascii_case(wanted))
        };
        let has_event = |events: &[&str]| events.iter().any(|event| has("helm.sh/hook", event));
        let has_phase = |phases: &[&str]| is_argo && phases.iter().any(|phase| has("argocd.argoproj.io/hook", phase));
        let has_policy = |of_helm, of_argo| {
            has("helm.sh/hook-delete-policy", of_helm)
                || is_argo && has("argocd.argoproj.io/hook-delete-policy", of_argo)
        };
        // Argo CD's own phases take precedence, and every sync is also an installation.
        let is_upgrade =
            has_event(&["pre-upgrade", "post-upgrade"]) || is_argo && has_event(&["pre-install", "post-install"]);
        let runs = has_phase(&["PreSync", "Sync", "PostSync"]) || is_upgrade && !has_phase(&["SyncFail", "Skip"]);
        let on_success = has_policy("hook-succeeded", "HookSucceeded");
        let on_failure = has_policy("hook-failed", "HookFailed");
        let has_default_policy = if is_argo {
            !on_success && !on_failure
        } else {
            hook.annotation("helm.sh/hook-delete-policy").is_none_or(str::is_empty)
        };
        Some(Hook {
            runs_in_updates: runs,
            has_unknown_phase: is_argo
                && hook.annotation("argocd.argoproj.io/hook").is_some()
                && !runs
                && !has_phase(&["SyncFail", "Skip", "PreDelete", "PostDelete"]),
            is_deleted_before: has_default_policy || has_policy("before-hook-creation", "BeforeHookCreation"),
            is_deleted_after: on_success || hook.at(&["spec", "ttlSecondsAfterFinished"]).is_some(),
            is_deleted_on_failure: is_argo && runs && on_failure || has_phase(&["SyncFail"]),
        })
    }

    /// Returns whether Helm counts the object of another deployer as a part of this release.
    pub fn has_in_release(&self, other: &Entry) -> bool {
        let release = self.release();
        let object = &other.manifest.value;
        let is_marked = object.label("app.kubernetes.io/managed-by") == Some("Helm")
            && object.annotation("meta.helm.sh/release-name") == Some(&release[0])
            && object.annotation("meta.helm.sh/release-namespace") == Some(&release[1]);
        is_marked || other.deployer.tool == Tool::Helm && other.deployer.release()[..2] == release[..2]
    }

    /// Returns whether Flux keeps the packaged chart of this HelmRelease for `new`, even if the chart's files change.
    pub fn keeps_chart_for(&self, new: &Deployer) -> bool {
        let Some((before, after)) = self.packaging.as_ref().zip(new.packaging.as_ref()) else { return false };
        self.chart_version() == new.chart_version() && !self.is_uninstalled_by(new) && before.keeps_version_for(after)
    }

    fn chart_version(&self) -> Option<&Value> {
        self.chart.as_ref()?.get("version")
    }

    /// Returns whether Flux uninstalls the release of a HelmRelease when that becomes `new`.
    pub fn is_uninstalled_by(&self, new: &Deployer) -> bool {
        let is_renamed = self
            .chart
            .as_ref()
            .zip(new.chart.as_ref())
            .is_some_and(|(before, after)| before.get("name") != after.get("name"));
        let is_updated = text(&new.object, &["spec", "upgrade", "chartNameChangeStrategy"]) == "InPlaceUpdate";
        type_of(&self.object).2 == "HelmRelease" && (self.release() != new.release() || is_renamed && !is_updated)
    }

    /// Returns the name under which the cluster records its objects. Two deployers with one record prune each other's.
    pub fn record_name(&self) -> String {
        if type_of(&self.object).2 != "HelmRelease" {
            return self.name.clone();
        }
        let [name, _, storage] = self.release();
        format!("the release {storage}/{name}")
    }

    /// Returns the name, the namespace and the storage namespace of a HelmRelease's release.
    fn release(&self) -> [String; 3] {
        let field = |key| given(&self.object, &["spec", key]);
        let name = match (field("releaseName"), field("targetNamespace")) {
            (Some(name), _) => name.to_owned(),
            (None, Some(target)) => format!("{target}-{}", self.object.name()),
            (None, None) => self.object.name().to_owned(),
        };
        let namespace = |key| field(key).unwrap_or(self.object.namespace()).to_owned();
        [name, namespace("targetNamespace"), namespace("storageNamespace")]
    }

    /// Returns whether it deletes the objects that leave its source, apart from marked ones.
    pub fn prunes(&self) -> bool {
        self.deletes(&Value::Null, Removal::Prune)
    }

    /// Returns whether a change to its source can delete objects, by pruning or by recreating them.
    pub fn may_delete(&self) -> bool {
        self.prunes() || self.request_for(&Value::Null).update == Update::Force
    }

    /// Returns whether it drops the unknown fields of an object before it sends it. Flux converts the kinds of
    /// client-go, except roles, to their Go types (`ssa/normalize` in fluxcd/pkg).
    pub fn drops_unknown_fields(&self, object: &Value) -> bool {
        let (group, _, kind) = type_of(object);
        let is_built_in = kinds::resources().any(|resource| resource.group == group && resource.kind == kind);
        self.tool == Tool::Flux
            && is_built_in
            && !is_crd(object)
            && !["Role", "ClusterRole", "APIService"].contains(&kind)
    }

    /// Returns whether it deletes one of its objects for a reason.
    pub fn deletes(&self, object: &Value, removal: Removal) -> bool {
        let is_kept_by_helm = has_keep_policy(object);
        // Only recent versions of Argo CD also read the sync options from the Application.
        match (self.tool, removal) {
            (Tool::User, _) | (Tool::ArgoSet, Removal::Cascade) => true,
            (Tool::Flux, _) if has_flux_option(object, "prune", "disabled") && !self.skips_updates(object) => false,
            (Tool::Flux, Removal::Prune) => self.is_set(&["spec", "prune"]),
            (Tool::Flux | Tool::Helm, Removal::Cascade) if self.is_set(&["spec", "suspend"]) => false,
            (Tool::Flux, Removal::Cascade) => match text(&self.object, &["spec", "deletionPolicy"]) {
                "" | "MirrorPrune" => self.is_set(&["spec", "prune"]),
                policy => policy != "Orphan",
            },
            (Tool::Argo, Removal::Prune) => {
                let automated = |key| self.object.at(&["spec", "syncPolicy", "automated", key])?.as_bool();
                automated("prune") == Some(true)
                    && automated("enabled") != Some(false)
                    && !has_argo_option(object, "Prune=false")
            }
            (Tool::Argo, Removal::Cascade) => {
                let finalizers = self.object.meta_list("finalizers");
                let cascades = finalizers.iter().any(|name| name.starts_with("resources-finalizer.argocd.argoproj.io"));
                cascades && !has_argo_option(object, "Delete=false") && !is_kept_by_helm && !is_crd(object)
            }
            (Tool::ArgoSet, Removal::Prune) if !self.has_own_policy => true,
            (Tool::ArgoSet, Removal::Prune) => !["create-only", "create-update"]
                .contains(&text(&self.object, &["spec", "syncPolicy", "applicationsSync"])),
            (Tool::Helm, _) => !is_kept_by_helm,
        }
    }

    /// Returns whether it treats the files in a chart's `crds` directory like other objects.
    fn updates_chart_crds(&self) -> bool {
        let single = self.object.at(&["spec", "source"]);
        let mut sources = list(&self.object, &["spec", "sources"]).iter().chain(single);
        match self.tool {
            Tool::Argo => !sources.any(|source| is_true(source, &["helm", "skipCrds"])),
            Tool::Helm => text(&self.object, &["spec", "upgrade", "crds"]) == "CreateReplace",
            Tool::User | Tool::Flux | Tool::ArgoSet => true,
        }
    }

    fn is_set(&self, path: &[&str]) -> bool {
        is_true(&self.object, path)
    }

    pub fn has_sync_option(&self, option: &str) -> bool {
        list(&self.object, &["spec", "syncPolicy", "syncOptions"]).iter().any(|found| found.as_str() == Some(option))
    }

    pub(super) fn listing(&self) -> Listing<'_> {
        let request = self.request_for(&Value::Null);
        Listing {
            cluster: self.site.is_cluster.then_some(&self.site.name),
            deployer: &self.name,
            parent: self.parent.as_ref().map(|parent| parent.name.as_str()),
            method: match request.method {
                Method::Create => "create",
                Method::Replace => "replace",
                Method::ClientSide => "client-side apply",
                Method::ServerSide => "server-side apply",
            },
            force: request.update == Update::Force,
            prune: self.tool != Tool::User && self.prunes(),
            is_incomplete: self.extent != Extent::Whole,
            doubt: self.doubt.map(Doubt::reason),
            objects: Vec::new(),
        }
    }
}
