//! The settings of the command line that the released [`Options`] lack.

use crate::Options;
use object::internal::version::Version;
use runtime::internal::Semantics;
use std::path::PathBuf;
use std::str::FromStr;

/// All settings of a check.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The released settings.
    pub options: Options,
    /// Directories, files and path templates with CRDs, admission policies and JSON schemas.
    pub schemas: Vec<PathBuf>,
    /// How unknown fields are reported; by default, as the deployer's request treats them.
    pub validation: Option<FieldValidation>,
    /// The Kubernetes versions that the user named, in ascending order.
    pub versions: Vec<Version>,
    /// Whether everything that would be deployed must be validated.
    pub require_coverage: bool,
    /// Whether the input accounts for the charts of `helmchart` components.
    pub reports_releases: bool,
    /// The ranges for Services.
    pub network: Network,
    /// The release whose rules apply.
    pub semantics: Semantics,
    /// Whether the user has named the cluster's feature gates.
    pub has_feature_gates: bool,
    /// Whether to list the changes since the previous revision, and to fail only on new findings.
    pub reviews: bool,
    /// The objects whose change is accepted, each optionally followed by `@` and a cluster.
    pub accepted: Vec<String>,
    /// The starts of the file names that distinguish the two revisions, in the order in which they are removed.
    pub path_prefixes: Vec<String>,
}

impl Settings {
    /// Returns whether the checks apply that released command lines lack: in a review, or with `--semantics 0.5`.
    pub(crate) fn is_thorough(&self) -> bool {
        self.reviews || self.semantics >= Semantics::V0_5
    }
}

/// The server's flags of the same names, as they are written.
#[derive(Clone, Debug, Default)]
pub struct Network {
    /// By default, the cluster is dual-stack.
    pub service_cluster_ip_range: Option<String>,
    /// By default, the range is that of Kubernetes.
    pub service_node_port_range: Option<String>,
}

/// The modes of kubectl's `--validate`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FieldValidation {
    /// An unknown field is an error.
    Strict,
    /// It is a warning.
    Warn,
    /// It is not reported.
    Ignore,
}

impl FromStr for FieldValidation {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "strict" | "true" => Ok(FieldValidation::Strict),
            "warn" => Ok(FieldValidation::Warn),
            "ignore" | "false" => Ok(FieldValidation::Ignore),
            _ => Err("must be strict, warn or ignore".to_owned()),
        }
    }
}
