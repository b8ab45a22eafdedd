//! Decides whether the cluster is known to have the version of a CRD that has rejected an object.

use super::{Doubt, Facts};
use crate::finding::{Cause, Diagnostic};
use crate::input::{is_namespaced, type_of};
use crate::inventory::servers::defined_type;
use crate::inventory::{Deployer, Extent, Tool};
use crate::repository::fields::{list, spec_of, text};
use crate::repository::understood;
use crate::settings::FieldValidation;
use object::Value;

impl Facts<'_> {
    /// Returns why another version of the CRD may accept the object. The first rule that applies decides.
    pub(super) fn doubt_about_crd(&self, error: &Diagnostic) -> Option<Doubt> {
        let of_every_version = understood::rejections(&self.entry.manifest.value);
        if self.settings.is_thorough() && of_every_version.iter().any(|it| it.field == error.field) {
            return None;
        }
        // The plain directories beside a cluster are applied to it by hand, so they have its versions of the CRDs.
        let may_differ_from_catalog = error.cause == Cause::CatalogRule
            && self.settings.validation != Some(FieldValidation::Strict)
            && !self.is_changed
            && self.revision.deployers.iter().any(|other| other.site.is_cluster);
        if may_differ_from_catalog {
            Some(Doubt::CatalogVersion)
        } else if self.has_borrowed_crd {
            Some(Doubt::BorrowedCrd)
        } else {
            let is_custom = is_namespaced(&self.entry.manifest.value).is_none();
            let is_of_schema = is_custom && !error.field.is_empty() && !error.field.starts_with("metadata");
            (is_of_schema && self.may_refute() && self.may_have_replaced_crd()).then_some(Doubt::ReplacedCrd)
        }
    }

    /// Returns whether a deployer of the cluster whose objects are unknown installs the project that defines the object's kind.
    fn may_have_replaced_crd(&self) -> bool {
        let site = &self.entry.deployer.site;
        let (group, _, kind) = type_of(&self.entry.manifest.value);
        let mut copies =
            self.revision.entries.iter().filter(|it| defined_type(&it.manifest.value) == Some((group, kind)));
        copies.any(|copy| {
            let unknown =
                self.revision.deployers.iter().filter(|it| it.tool != Tool::User && it.extent != Extent::Whole);
            let mut others = unknown.filter(|it| it.site.may_overlap(site) && it.name != copy.deployer.name);
            others.any(|other| charts(other).any(|project| is_of_project(&copy.manifest.value, project)))
        })
    }
}

/// Returns the names of a deployer's charts.
fn charts(deployer: &Deployer) -> impl Iterator<Item = &str> {
    let spec = spec_of(&deployer.object);
    let sources = list(spec, &["sources"]).iter().chain(spec.get("source")).chain(spec.at(&["chart", "spec"]));
    sources.map(|source| text(source, &["chart"])).filter(|name| !name.is_empty())
}

/// Returns whether a CRD names a project in its group or in its recommended labels. Dashes do not count, as in `argo-cd`.
fn is_of_project(crd: &Value, project: &str) -> bool {
    let labels = ["app.kubernetes.io/name", "app.kubernetes.io/part-of"].into_iter().filter_map(|key| crd.label(key));
    let mut names = text(crd, &["spec", "group"]).split('.').chain(labels);
    names.any(|name| name.replace('-', "") == project.replace('-', ""))
}
