//! Deployers: their settings, their sources and their parents.

use super::{Interim, Listing, Method, Opaque, Packaging, Scope, Site, Update};
use crate::input::place::Place;
use crate::input::{Manifest, type_of};
use crate::proof::Doubt;
use crate::repository::fields::{is_true, list};
use crate::unknown::{is_unknown_at, may_equal};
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

/// The annotation with the sync options of an object.
pub(super) const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";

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

/// A root, or an object that applies other objects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deployer {
    pub tool: Tool,
    /// The qualified name of the deploying object, or the path of a root.
    pub name: String,
    /// That name without a namespace that is implied, if it has one.
    pub normalized_name: Option<String>,
    pub site: Site,
    /// The other cluster to which it applies its objects, by its name, its URL or its kubeconfig.
    pub destination: Option<String>,
    /// The deploying object; null for a root.
    pub object: Arc<Value>,
    pub place: Option<Place>,
    /// The deployer that applies `object`.
    pub parent: Option<Arc<Deployer>>,
    pub doubt: Option<Doubt>,
    pub extent: Extent,
    /// Why some of its objects are unknown. Like the next eight fields, it is recorded only for a review.
    pub opaque: BTreeSet<Opaque>,
    /// The files and directories that those objects are known to depend on, as a snapshot names them.
    pub inputs: BTreeSet<PathBuf>,
    /// The other files that they may depend on.
    pub scope: Scope,
    /// All files that its builds have read, as a snapshot names them.
    pub files: BTreeSet<PathBuf>,
    /// The manifest, the kustomization file or the `Chart.yaml` of a root, named in the same way.
    pub root_file: Option<PathBuf>,
    /// The paths that it needs in its sources.
    pub paths: Vec<PathBuf>,
    /// The URL, the revision and the settings of each source that the checkout stands for, with each path that is read there.
    pub revisions: BTreeSet<(String, String)>,
    /// The URL and the revision of those sources that do not follow the default branch.
    pub pins: BTreeSet<(String, String)>,
    /// The deploying object, followed by the sources, the ConfigMaps and the Secrets that it refers to.
    pub settings: Vec<Manifest>,
    /// The objects that its previous settings yield from the current files, if those settings differ.
    pub interim: Interim,
    /// The `Chart.yaml` of a HelmRelease or a root, if that is available in a review.
    pub chart: Option<Value>,
    /// In a review, a digest of the inputs of each chart whose objects differ between two renderings.
    pub random_inputs: BTreeSet<String>,
    /// In a review, a digest of the inputs of the local chart of a HelmRelease.
    pub chart_inputs: BTreeSet<String>,
    /// In a review, the words of Argo CD's `kustomize.buildOptions` that its builds need.
    pub build_options: BTreeSet<&'static str>,
    /// How Flux packages the chart of a HelmRelease, if it is local.
    pub packaging: Option<Packaging>,
    /// An ApplicationSet generates it for the clusters that match any of these.
    pub cluster_selectors: Vec<Labels>,
    /// Whether the `applicationsSync` of an ApplicationSet is known to take precedence over its controller's policy.
    pub has_own_policy: bool,
    /// In a review, whether the Flux that runs a HelmRelease installs releases with server-side apply, if that is known.
    pub applies_by_default: Option<bool>,
    /// Whether a Helm value that is not in the repository can change `object`.
    pub may_lack_values: bool,
    /// The `templatePatch` of its ApplicationSet, if the result of that is unknown.
    pub unknown_patch: Option<String>,
    /// Whether it fails on a namespaced object without a namespace.
    pub requires_namespace: bool,
}

/// Returns whether an annotation or a label of Flux's kustomize-controller has a value.
pub(crate) fn has_flux_option(object: &Value, name: &str, value: &str) -> bool {
    flux_option(object, name).eq_ignore_ascii_case(value)
}

/// Like [`has_flux_option`], but an unknown value counts too. Use it for each option that enables a deletion.
pub(crate) fn may_have_flux_option(object: &Value, name: &str, value: &str) -> bool {
    may_equal(&flux_option(object, name).to_ascii_lowercase(), value)
}

fn flux_option<'a>(object: &'a Value, name: &str) -> &'a str {
    let key = format!("kustomize.toolkit.fluxcd.io/{name}");
    object.annotation(&key).or(object.label(&key)).unwrap_or_default()
}

/// Returns whether an object of Argo CD names the namespace to which it is assumed to be applied if it names none.
pub(crate) fn has_usual_argo_namespace(object: &Value) -> bool {
    matches!(type_of(object), ("argoproj.io", _, "Application" | "ApplicationSet" | "AppProject"))
        && object.namespace() == "argocd"
}

pub(crate) fn has_argo_option(object: &Value, option: &str) -> bool {
    argo_options(object).any(|found| found == option)
}

fn argo_options(object: &Value) -> impl Iterator<Item = &str> {
    object.annotation(SYNC_OPTIONS).unwrap_or_default().split(',').map(str::trim)
}

impl Deployer {
    /// Returns whether it has objects that were not built.
    pub fn is_incomplete(&self) -> bool {
        self.extent != Extent::Whole
    }

    /// Returns the deployer of a root that belongs to no cluster.
    pub fn root(name: &str) -> Self {
        Deployer { name: name.to_owned(), site: Site::of_root(name), ..Deployer::default() }
    }

    /// Returns the name by which it is recognized in another revision. The roots of a site share one, because their files
    /// can be renamed.
    pub fn lasting_name(&self) -> &str {
        if self.tool == Tool::User { "" } else { self.normalized_name.as_deref().unwrap_or(&self.name) }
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

    /// Returns whether its files come from another revision than its own settings, so that a merge need not bring both.
    pub fn lags_behind_settings(&self) -> bool {
        let mut ancestors = self.lineage().skip(1).filter(|ancestor| !ancestor.paths.is_empty());
        ancestors.next().map_or(!self.pins.is_empty(), |parent| !self.pins.is_subset(&parent.pins))
    }

    /// Returns whether it has read a file, or the chart that contains it.
    pub fn has_read(&self, file: &Path) -> bool {
        file.ancestors().any(|path| self.files.contains(path))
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

    /// Returns whether its ApplicationSet generates it only for the clusters that have certain labels.
    pub fn needs_matching_cluster(&self) -> bool {
        !self.cluster_selectors.is_empty() && !self.cluster_selectors.iter().any(Labels::is_empty)
    }

    pub fn has_settings_of(&self, other: &Deployer) -> bool {
        self.settings.iter().map(|own| &own.value).eq(other.settings.iter().map(|other| &other.value))
    }

    pub(super) fn is_set(&self, path: &[&str]) -> bool {
        is_true(&self.object, path)
    }

    /// Returns whether a setting, or a map that would contain it, has a value that only the cluster knows.
    pub(super) fn is_unknown(&self, path: &[&str]) -> bool {
        self.has_unknown_settings() || is_unknown_at(&self.object, path)
    }

    /// Returns whether any of its settings can differ from those that were built.
    pub fn has_unknown_settings(&self) -> bool {
        self.may_lack_values || self.unknown_patch.is_some()
    }

    /// Returns whether a setting is true or unknown. Use it for each setting that enables a deletion.
    pub(super) fn may_be_set(&self, path: &[&str]) -> bool {
        self.is_set(path) || self.is_unknown(path)
    }

    /// Returns whether the sync option `Replace` is true or unknown for one of its objects.
    pub(super) fn may_replace(&self, object: &Value) -> bool {
        let own = list(&self.object, &["spec", "syncPolicy", "syncOptions"]).iter().filter_map(Value::as_str);
        own.chain(self.options_of_operation()).chain(argo_options(object)).any(|it| may_equal(it, "Replace=true"))
            || self.unknown_patch.as_ref().is_some_and(|patch| patch.contains("Replace="))
    }

    /// Like [`Self::may_replace`], for `Force`. Argo CD does not read that among the options of an Application.
    pub(super) fn may_force(&self, object: &Value) -> bool {
        let is_forced = |strategy| self.may_be_set(&["operation", "sync", "syncStrategy", strategy, "force"]);
        ["apply", "hook"].into_iter().any(is_forced) || argo_options(object).any(|it| may_equal(it, "Force=true"))
    }

    /// Returns the options of the sync that the `operation` of an Application starts.
    pub(super) fn options_of_operation(&self) -> impl Iterator<Item = &str> {
        list(&self.object, &["operation", "sync", "syncOptions"]).iter().filter_map(Value::as_str)
    }

    pub fn has_sync_option(&self, option: &str) -> bool {
        list(&self.object, &["spec", "syncPolicy", "syncOptions"]).iter().any(|found| found.as_str() == Some(option))
    }

    /// Returns whether an Application or one of its objects has a sync option.
    pub(super) fn has_option_for(&self, object: &Value, option: &str) -> bool {
        self.has_sync_option(option) || has_argo_option(object, option)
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
            is_incomplete: self.is_incomplete(),
            doubt: self.doubt.map(Doubt::reason),
            objects: Vec::new(),
        }
    }
}
