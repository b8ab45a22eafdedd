//! The identity of a Helm release, and the changes that upgrade or uninstall it.

use super::{Deployer, Entry, Tool};
use crate::input::type_of;
use crate::repository::fields::{given, text};
use object::Value;

/// Returns the name of a HelmRelease's release, before Flux shortens it.
pub(crate) fn release_name(object: &Value) -> String {
    match ["releaseName", "targetNamespace"].map(|key| given(object, &["spec", key])) {
        [Some(name), _] => name.to_owned(),
        [None, Some(target)] => format!("{target}-{}", object.name()),
        [None, None] => object.name().to_owned(),
    }
}

impl Deployer {
    /// Returns whether Helm applies its objects.
    pub fn is_release(&self) -> bool {
        self.tool == Tool::Helm || self.chart.is_some()
    }

    /// Returns whether a chart of this deployer is rendered again for `new`, even if all of its objects stay the same.
    pub fn is_upgraded_to(&self, new: &Deployer) -> bool {
        let is_edited = |key: &&str| self.object.at(&["spec", key]) != new.object.at(&["spec", key]);
        let inputs = ["chart", "chartRef", "commonMetadata", "postRenderers", "values", "valuesFrom"];
        self.random_inputs != new.random_inputs
            || new.is_release() && (self.chart_version() != new.chart_version() || inputs.iter().any(is_edited))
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

    /// Returns whether Helm counts the object of another deployer as a part of this release.
    pub fn has_in_release(&self, other: &Entry) -> bool {
        let release = self.release();
        let object = &other.manifest.value;
        let is_marked = object.label("app.kubernetes.io/managed-by") == Some("Helm")
            && object.annotation("meta.helm.sh/release-name") == Some(&release[0])
            && object.annotation("meta.helm.sh/release-namespace") == Some(&release[1]);
        is_marked || other.deployer.tool == Tool::Helm && other.deployer.release()[..2] == release[..2]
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
