//! Accounts for the objects that a check has not validated.

use crate::repository::RemoteChart;
use crate::{Outcome, Severity};
use object::{Map, map};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// Why some objects that would be deployed are unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Gap {
    ChartNotCached,
    ChartSource,
    UnknownValues,
    PartialValues,
    UnusedValues,
    KubernetesVersion,
    OtherRepository,
    OutsidePaths,
    RemoteBase,
    Bootstrap,
    Generator,
    OtherTool,
    NotBuilt,
    Nesting,
}

impl Gap {
    /// Returns its name in JSON, the counted unit, the reason, and the remedy.
    fn description(self) -> [&'static str; 4] {
        const CONFIGURE: &str = "list the chart and its values under charts in .stanchion-check.yaml";
        const SUPPLY: &str = "pass --variable or --values, or add the ConfigMap or Secret to the files";
        const PIPE: &str = "pipe the output to `stanchion check -`";
        match self {
            Gap::ChartNotCached => [
                "chartNotCached",
                "release",
                "whose chart or dependency is not in the cache",
                "run `stanchion charts pull`",
            ],
            Gap::ChartSource => [
                "chartSource",
                "release",
                "whose chart source is unknown",
                "add the source to the files, or pass --variable",
            ],
            Gap::UnknownValues => {
                ["unknownValues", "release", "that cannot be rendered from the repository alone", SUPPLY]
            }
            Gap::PartialValues => [
                "partialValues",
                "values source",
                "that only the cluster has",
                "add the ConfigMap or Secret to the files",
            ],
            Gap::UnusedValues => ["unusedValues", "values file", "that no release names", CONFIGURE],
            Gap::KubernetesVersion => {
                ["kubernetesVersion", "release", "for another Kubernetes version", "pass --kubernetes-version"]
            }
            Gap::OtherRepository => [
                "otherRepository",
                "path",
                "not found in this repository at this revision",
                "run `stanchion check` in the source's repository",
            ],
            Gap::OutsidePaths => [
                "outsidePaths",
                "path",
                "outside the checked directories",
                "run `stanchion check` on the whole repository",
            ],
            Gap::RemoteBase => ["remoteBase", "remote base", "of kustomizations", "pass --remote-bases"],
            Gap::Bootstrap => {
                ["bootstrap", "path", "that `flux bootstrap` has not committed", "pull the commits of the bootstrap"]
            }
            Gap::Generator => [
                "generator",
                "ApplicationSet",
                "that cannot be evaluated offline",
                "add the output of `argocd appset generate -o yaml` to the files",
            ],
            Gap::OtherTool => ["otherTool", "input", "of a plugin or another tool", PIPE],
            Gap::Nesting => {
                ["nesting", "deployment", "nested too deeply", "remove the cycle, or check each part alone"]
            }
            Gap::NotBuilt => {
                ["notBuilt", "build", "that did not run", "put helm and kustomize on PATH, and omit --no-build"]
            }
        }
    }
}

/// The Helm releases of a repository, and the parts of it whose objects are unknown.
#[derive(Debug, Default)]
pub struct Coverage {
    /// Whether each release was rendered.
    pub(crate) releases: Vec<bool>,
    pub(crate) gaps: BTreeMap<Gap, usize>,
    /// The remote charts that the releases use.
    pub(crate) charts: BTreeSet<RemoteChart>,
    /// The number of clusters.
    pub(crate) clusters: usize,
    /// The number of objects, other than CRDs, that no root is known to deploy with known inputs.
    pub(crate) unproven: usize,
}

impl Coverage {
    /// Returns the lines that precede the summary. There are none for plain files that were all validated.
    pub fn lines(&self, outcome: &Outcome) -> Vec<String> {
        let (all, unchecked, mut lines) = (outcome.objects, without_schema(outcome), Vec::new());
        if self.releases.is_empty() && self.gaps.is_empty() && unchecked + self.clusters + self.unproven == 0 {
            return lines;
        }
        lines.push(format!("validated: {} of {}", all.saturating_sub(unchecked), counted(all, "object")));
        if self.clusters + self.unproven > 0 {
            let deployed = all.saturating_sub(self.unproven);
            let clusters =
                if self.clusters > 0 { format!(", to {}", counted(self.clusters, "cluster")) } else { String::new() };
            let others =
                if self.unproven > 0 { "; the errors of the others are warnings, see --inventory" } else { "" };
            lines.push(format!("deployed: {deployed} of {}{clusters}{others}", counted(all, "object")));
        }
        if !self.releases.is_empty() {
            lines.push(format!("rendered: {} of {}", self.rendered(), counted(self.releases.len(), "Helm release")));
        }
        if unchecked > 0 {
            let remedy = "pass --schemas with a catalog, or with the output of `stanchion schemas save`";
            lines.push(format!("not checked: {} without a schema; {remedy}", counted(unchecked, "object")));
        }
        for (gap, count) in &self.gaps {
            let [_, noun, reason, remedy] = gap.description();
            lines.push(format!("not checked: {} {reason}; {remedy}", counted(*count, noun)));
        }
        lines
    }

    pub(crate) fn fields(&self, outcome: &Outcome) -> Map {
        let gaps = self.gaps.iter().map(|(gap, count)| {
            let [reason, .., remedy] = gap.description();
            map! { "reason" => reason, "count" => *count as i64, "remedy" => remedy }
        });
        map! {
            "validated" => outcome.objects.saturating_sub(without_schema(outcome)) as i64,
            "deployed" => outcome.objects.saturating_sub(self.unproven) as i64,
            "clusters" => self.clusters as i64,
            "releases" => self.releases.len() as i64,
            "rendered" => self.rendered() as i64,
            "gaps" => gaps.collect::<Vec<_>>(),
        }
    }

    fn rendered(&self) -> usize {
        self.releases.iter().filter(|is_rendered| **is_rendered).count()
    }
}

fn without_schema(outcome: &Outcome) -> usize {
    let unchecked = outcome.findings.iter().filter(|finding| finding.severity == Severity::Unchecked);
    unchecked.map(|finding| finding.manifest).collect::<HashSet<_>>().len()
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
