//! The identity of a cluster.

use super::{Deployer, Tool};
use object::selector::{Condition, Labels, Requirement};
use std::collections::BTreeSet;

/// The name that a `clusters` generator gives to each of its clusters.
pub(crate) const UNKNOWN_CLUSTER: &str = "<cluster>";

/// Where objects are applied together: a cluster, or else a directory, an overlay or a chart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Site {
    pub name: String,
    pub is_cluster: bool,
    /// If the cluster's name is unknown, the site stands for all clusters that match one of these label selectors.
    selectors: BTreeSet<String>,
}

impl Site {
    pub fn of_root(name: &str) -> Self {
        Site { name: name.to_owned(), ..Site::default() }
    }

    pub fn cluster(name: String) -> Self {
        Site { name, is_cluster: true, ..Site::default() }
    }

    /// Returns the site of a deployer whose object is in this one. The name of a kubeconfig Secret is local to its cluster.
    pub fn below(&self, deployer: &Deployer, destination: Option<&str>) -> Site {
        let Some(name) = destination.filter(|_| self.is_cluster) else { return self.clone() };
        if deployer.tool != Tool::Argo {
            return Site::cluster(format!("{}/{name}", self.name));
        }
        let generated = deployer.lineage().find(|ancestor| !ancestor.cluster_selectors.is_empty());
        let generated = generated.filter(|_| name.contains(UNKNOWN_CLUSTER) || name.contains("{{"));
        let selectors: BTreeSet<String> = generated.iter().flat_map(|it| &it.cluster_selectors).map(spell).collect();
        let listed = Vec::from_iter(selectors.iter().map(String::as_str)).join("|");
        let name = if listed.is_empty() { name.to_owned() } else { format!("{name}[{listed}]") };
        Site { name, is_cluster: true, selectors }
    }

    /// Returns whether it stands for the clusters that an ApplicationSet selects.
    pub fn is_selection(&self) -> bool {
        !self.selectors.is_empty()
    }

    /// Returns whether its objects are known to be in every cluster of another site. A proof needs that.
    pub fn covers(&self, other: &Site) -> bool {
        let valid = || self.selectors.iter().flat_map(|selector| Labels::parse(selector));
        let is_covered = |inner: Labels| valid().any(|outer| !excludes_some(&inner, &outer));
        self == other || other.is_selection() && other.labels().all(is_covered)
    }

    /// Returns whether one cluster can belong to both sites.
    pub fn may_overlap(&self, other: &Site) -> bool {
        self == other || self.labels().any(|own| other.labels().any(|theirs| !are_disjoint(&own, &theirs)))
    }

    fn labels(&self) -> impl Iterator<Item = Labels> {
        self.selectors.iter().map(|selector| Labels::parse(selector).unwrap_or_default())
    }
}

/// Returns the text form of a selector, with its requirements and their values sorted.
fn spell(selector: &Labels) -> String {
    let sorted = |values: &[String]| Vec::from_iter(BTreeSet::from_iter(values.iter().cloned())).join(",");
    let terms = selector.requirements().iter().map(|Requirement { key, condition }| match condition {
        Condition::In(values) if values.len() == 1 => format!("{key}={}", sorted(values)),
        Condition::In(values) => format!("{key} in ({})", sorted(values)),
        Condition::NotIn(values) => format!("{key} notin ({})", sorted(values)),
        Condition::Missing => format!("!{key}"),
        Condition::Exists | Condition::Above(_) | Condition::Below(_) => key.clone(),
    });
    sorted(&Vec::from_iter(terms))
}

/// Returns whether the selector `new` rejects some labels that `old` accepts.
pub(crate) fn excludes_some(old: &Labels, new: &Labels) -> bool {
    new.requirements().iter().any(|it| accepted(old, &it.key, new).any(|value| !it.matches(value)))
}

fn are_disjoint(one: &Labels, other: &Labels) -> bool {
    other.requirements().iter().any(|it| accepted(one, &it.key, other).all(|value| !it.matches(value)))
}

/// Returns the values of a label that `selector` accepts, among those that it or `other` can distinguish.
fn accepted<'a>(selector: &'a Labels, key: &'a str, other: &'a Labels) -> impl Iterator<Item = Option<&'a str>> {
    // No selector can list this value, so it stands for all values that neither one lists.
    const OTHER: &str = "?";
    let listed = selector.requirements().iter().chain(other.requirements()).flat_map(|it| match &it.condition {
        Condition::In(values) | Condition::NotIn(values) => values.as_slice(),
        _ => &[],
    });
    let values = listed.map(|value| Some(value.as_str())).chain([Some(OTHER), None]);
    values.filter(move |value| selector.requirements().iter().all(|it| it.key != key || it.matches(*value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_narrower_selector_excludes_clusters() {
        for (old, new, expected) in [
            ("env=prod", "env=prod", false),
            ("env=prod", "env=production", true),
            ("env=prod", "env in (prod, test)", false),
            ("env in (prod, test)", "env=prod", true),
            ("env=prod", "env=prod,zone=a", true),
            ("env=prod,zone=a", "env", false),
            ("env", "env=prod", true),
            ("env=prod", "env notin (test)", false),
            ("", "!env", true),
            ("env=prod", "", false),
        ] {
            assert_eq!(
                excludes_some(&Labels::parse(old).unwrap(), &Labels::parse(new).unwrap()),
                expected,
                "{old} {new}"
            );
        }
    }
}
