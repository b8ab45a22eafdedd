//! The settings that extend a scenario. By default, none of them is enabled.

use crate::{Limit, Scenario};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The optional oracles, faults and services of an exploration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub struct Checks {
    /// The expectations that need no fault.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub oracles: BTreeSet<Oracle>,
    /// The faults that are planned in addition to the default ones.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub faults: BTreeSet<ExtraFault>,
    /// The shell command that runs an earlier version of the operator.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upgrade_from: Option<String>,
    /// CEL expressions that must be true after every commit, each with an optional `KIND:` prefix.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub invariants: Vec<String>,
    /// The limits that do not prevent a pass.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub accept: BTreeSet<Limit>,
    /// Whether the webhooks of the setup are routed to the operator.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub webhooks: bool,
    /// Whether the Pods that do not run to completion stay pending, so that the operator does not try to talk to one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pending_pods: bool,
    /// Whether the kubebuilder project in the working directory completes the scenario.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub project: bool,
    /// The number of edits to generate from the CRDs. A replay file has the edit itself instead.
    #[serde(skip)]
    pub edits: usize,
    /// The number of perturbations to select, apart from upgrades. Without one, all are selected.
    #[serde(skip)]
    pub perturbations: Option<usize>,
    /// The seed that selects the edits, and the perturbations among those of equal rank.
    #[serde(skip)]
    pub seed: u64,
}

/// The treatment of the differences that version 0.4.0 accepted, and that may be harmless.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Strictness {
    /// They are hints, so that a command line or a replay file of that version keeps its result.
    Lenient,
    /// They affect the verdict.
    #[default]
    Strict,
}

impl Checks {
    /// Returns whether the steps are the samples of a project, which the user has not selected.
    pub(crate) fn uses_samples(&self, scenario: &Scenario) -> bool {
        self.project && scenario.steps.is_empty()
    }

    /// Decides which oracles an exploration gets. `recorded` is the strictness of its replay file.
    pub(crate) fn strictness(&self, recorded: Option<Strictness>) -> Strictness {
        // Accepting a limit restores an earlier pass, and neither a seed nor a selection adds a check.
        let additions = Checks { accept: BTreeSet::new(), perturbations: None, seed: 0, ..self.clone() };
        if additions == Checks::default() { recorded.unwrap_or(Strictness::Lenient) } else { Strictness::Strict }
    }
}

/// An expectation that needs no fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Oracle {
    /// The same manifests lead to the same state, regardless of earlier steps.
    History,
    /// A restart at rest changes nothing.
    Restart,
    /// A deleted child is created again.
    Repair,
    /// The deletion of the custom resources finishes.
    Deletion,
}

impl Oracle {
    /// Every oracle.
    pub const ALL: [Oracle; 4] = [Oracle::History, Oracle::Restart, Oracle::Repair, Oracle::Deletion];
}

/// A fault that is planned only on request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExtraFault {
    /// A write that specifies a resourceVersion fails with 409.
    Conflict,
    /// A get or a list fails with 500.
    FailedRead,
}

impl ExtraFault {
    /// Every such fault.
    pub const ALL: [ExtraFault; 2] = [ExtraFault::Conflict, ExtraFault::FailedRead];
}

/// Parses the name that an oracle, a fault or a limit has in a replay file. The error lists the valid names.
pub fn parse_name<T: DeserializeOwned>(name: &str) -> Result<T, serde_json::Error> {
    serde_json::from_value(name.into())
}
