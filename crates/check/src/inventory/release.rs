//! The identity of a Helm release, and the changes that upgrade or uninstall it.

use super::hook::is_helm_hook;
use super::{Deployer, Entry, Packaging, Tool, has_keep_policy};
use crate::input::type_of;
use crate::repository::fields::{given, is_true, text};
use object::Value;

/// Returns the name of a HelmRelease's release, before Flux shortens it.
pub(crate) fn release_name(object: &Value) -> String {
    match ["releaseName", "targetNamespace"].map(|key| given(object, &["spec", key])) {
        [Some(name), _] => name.to_owned(),
        [None, Some(target)] => format!("{target}-{}", object.name()),
        [None, None] => object.name().to_owned(),
    }
}

/// The release to which Helm attributes a live object.
enum Owner {
    /// Helm does not mark hooks, the files in `crds`, or the objects that another tool applies.
    Nobody,
    /// The release of a root, whose name is unknown.
    Root,
    /// The name and the namespace of a release.
    Release([String; 2]),
}

impl Entry<'_> {
    /// Returns whether Helm is known or assumed to apply it.
    pub fn is_applied_by_helm(&self) -> bool {
        self.deployer.is_release() || self.helm_output().is_some()
    }

    /// Returns whether its deployer prunes only after it has applied all other objects. Argo CD prunes first by default.
    pub fn is_pruned_last(&self) -> bool {
        let Entry { manifest, deployer, .. } = *self;
        let is_delayed = deployer.has_option_for(&manifest.value, "PruneLast=true");
        deployer.tool == Tool::Flux || self.is_applied_by_helm() || deployer.tool == Tool::Argo && is_delayed
    }

    /// Returns whether Helm records it in the manifest of its release.
    pub fn is_in_manifest(&self) -> bool {
        self.is_applied_by_helm() && !self.manifest.is_chart_crd && !is_helm_hook(&self.manifest.value)
    }

    /// Returns whether its object is in the cluster when the next rollout starts, which may follow an uninstallation.
    pub fn remains(&self, is_uninstalled: bool) -> bool {
        let Entry { manifest, deployer, .. } = *self;
        if deployer.runs_as_hook(&manifest.value) {
            return deployer.leaves_hook(&manifest.value);
        }
        let is_deleted = is_uninstalled && self.is_in_manifest() && !has_keep_policy(&manifest.value);
        !is_deleted && !deployer.skips_crd(manifest, false)
    }

    /// Returns whether it stays a hook that the upgrade of its release does not run.
    pub fn is_left_as_installed(&self, before: &Entry) -> bool {
        let hook = self.deployer.hook(&self.manifest.value).filter(|_| self.is_applied_by_helm());
        hook.is_some_and(|hook| hook.runs_in_installation && !hook.runs_in_updates)
            && before.deployer.runs_as_hook(&before.manifest.value)
            && before.deployer.lasting_name() == self.deployer.lasting_name()
            && !before.deployer.is_uninstalled_by(self.deployer)
    }

    fn owner(&self) -> Owner {
        let object = &self.manifest.value;
        let marks = ["meta.helm.sh/release-name", "meta.helm.sh/release-namespace"].map(|key| object.annotation(key));
        match marks {
            _ if self.is_in_manifest() && self.deployer.tool == Tool::Helm => {
                let [name, namespace, _] = self.deployer.release();
                Owner::Release([name, namespace])
            }
            [Some(name), Some(namespace)] if object.label("app.kubernetes.io/managed-by") == Some("Helm") => {
                Owner::Release([name, namespace].map(str::to_owned))
            }
            _ if self.is_in_manifest() => Owner::Root,
            _ => Owner::Nobody,
        }
    }
}

impl Deployer {
    /// Returns whether Helm applies its objects.
    pub fn is_release(&self) -> bool {
        self.tool == Tool::Helm || self.chart.is_some()
    }

    /// Returns whether becoming `new` starts an upgrade or a sync, even if all of its objects stay the same.
    pub fn is_rolled_out_as(&self, new: &Deployer) -> bool {
        let is_edited = |key: &&str| self.object.at(&["spec", key]) != new.object.at(&["spec", key]);
        let inputs = ["chart", "chartRef", "commonMetadata", "postRenderers", "values", "valuesFrom"];
        let follows_revision = new.packaging.as_ref().is_some_and(Packaging::follows_revision);
        self.random_inputs != new.random_inputs
            || follows_revision && self.chart_inputs != new.chart_inputs
            || new.is_release() && (self.chart_version() != new.chart_version() || inputs.iter().any(is_edited))
            || self.is_started_by(new)
    }

    /// Returns whether the edit that turns this deployer into `new` starts a sync or an upgrade by itself.
    fn is_started_by(&self, new: &Deployer) -> bool {
        let is_requested = |path: &[&str]| {
            new.object.at(path).is_some_and(|request| !request.is_null() && self.object.at(path) != Some(request))
        };
        let heals = |it: &Deployer| is_true(&it.object, &["spec", "syncPolicy", "automated", "selfHeal"]);
        match new.tool {
            Tool::Argo => {
                let is_automated = !new.syncs_by_hand() && (self.syncs_by_hand() || heals(new) && !heals(self));
                is_automated || is_requested(&["operation", "sync"])
            }
            Tool::Helm => is_requested(&["metadata", "annotations", "reconcile.fluxcd.io/forceAt"]),
            _ => false,
        }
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

    /// Returns whether Flux keeps the packaged chart of this HelmRelease for `new`, even if the chart's files change.
    pub fn keeps_chart_for(&self, new: &Deployer) -> bool {
        let Some((before, after)) = self.packaging.as_ref().zip(new.packaging.as_ref()) else { return false };
        self.chart_version() == new.chart_version() && !self.is_uninstalled_by(new) && before.keeps_version_for(after)
    }

    /// Returns whether Helm counts the live object of an entry as a part of this release. A root may be any release.
    pub fn has_in_release(&self, other: &Entry) -> bool {
        match other.owner() {
            Owner::Nobody => false,
            Owner::Root => self.tool == Tool::User,
            Owner::Release(owner) => self.tool == Tool::User || owner == self.release()[..2],
        }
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
        let namespace = |key| field(key).unwrap_or(self.object.namespace()).to_owned();
        [release_name(&self.object), namespace("targetNamespace"), namespace("storageNamespace")]
    }

    fn chart_version(&self) -> Option<&Value> {
        self.chart.as_ref()?.get("version")
    }
}
