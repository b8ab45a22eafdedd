//! The features of kustomize that Argo CD enables only through `kustomize.buildOptions`.

use super::plan::Plan;
use crate::finding::{Finding, Severity};
use crate::input::place::Place;
use crate::input::{Manifest, is_crd};
use crate::inventory::Deployer;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum BuildOption {
    Unrestricted,
    Helm,
}

impl BuildOption {
    /// Returns the options that a build needs, each with the first entry that needs it.
    pub fn of(plan: &Plan) -> impl Iterator<Item = (BuildOption, Place)> {
        let outside = plan.unrestricted.first().map(|place| (BuildOption::Unrestricted, place.clone()));
        outside.into_iter().chain(plan.charts.first().map(|chart| (BuildOption::Helm, chart.entry.place.clone())))
    }

    /// Returns the word that enables it.
    pub fn word(self) -> &'static str {
        match self {
            BuildOption::Unrestricted => "LoadRestrictionsNone",
            BuildOption::Helm => "enable-helm",
        }
    }

    /// Returns the severity of its use, or `None` if the repository enables it. `previous` are the deployers before a
    /// change. If none of them needs it, nothing shows that Argo CD has it.
    pub fn severity<'a>(
        self,
        manifests: impl Iterator<Item = &'a Manifest>,
        previous: &[Arc<Deployer>],
    ) -> Option<Severity> {
        let word = self.word();
        let is_new = !previous.is_empty() && previous.iter().all(|old| !old.build_options.contains(word));
        let mut severity = if is_new { Severity::Warning } else { Severity::Note };
        for manifest in manifests.filter(|manifest| !is_crd(&manifest.value)) {
            if object::json::to_string(&manifest.value).contains(word) {
                return None;
            }
            if manifest.name() == "argocd-cm" {
                severity = Severity::Warning;
            }
        }
        Some(severity)
    }

    pub fn finding(self, place: &Place, severity: Severity) -> Finding {
        let (feature, flag) = match self {
            BuildOption::Unrestricted => {
                ("reads a file outside the kustomization's directory", "--load-restrictor LoadRestrictionsNone")
            }
            BuildOption::Helm => ("renders helmCharts", "--enable-helm"),
        };
        place.finding(severity, format!("Argo CD {feature} only if kustomize.buildOptions has {flag}"))
    }
}
