//! `--feature-gates` and `--runtime-config`: the features and API versions that are disabled by default.

use super::gates::{Gates, MUTATING_POLICIES};
use clap::Args as ClapArgs;
use object::internal::version;

/// Flags for features and API versions.
#[derive(ClapArgs, Debug)]
#[group(skip)]
pub struct Args {
    /// Feature gates to enable or disable, for example ImageVolume=true
    #[arg(long, value_name = "NAME=BOOL,...", value_delimiter = ',', env = "STANCHION_FEATURE_GATES")]
    feature_gates: Vec<String>,

    /// API versions to enable or disable, for example admissionregistration.k8s.io/v1alpha1=true
    #[arg(long, value_name = "GROUP/VERSION=BOOL,...", value_delimiter = ',', env = "STANCHION_RUNTIME_CONFIG")]
    pub(super) runtime_config: Vec<String>,
}

/// The enabled features.
#[derive(Clone, Debug)]
pub struct Features {
    /// Whether MutatingAdmissionPolicies are enforced: their gate is enabled, and a version of them is served.
    pub mutating_policies: bool,
    /// All gates.
    pub gates: Gates,
    /// The alpha and beta versions of MutatingAdmissionPolicies that are served.
    optional: Vec<&'static str>,
}

const ADMISSION: &str = "admissionregistration.k8s.io";
/// The optional versions of that group, each with the `--runtime-config` key of its stage.
const OPTIONAL: [(&str, &str); 2] = [("v1beta1", "api/beta"), ("v1alpha1", "api/alpha")];

impl Args {
    /// Removes the gates that the selected version does not have, for a server that waits for a later one.
    pub(super) fn postpone_later_gates(&mut self) {
        self.feature_gates.retain(|switch| {
            let name = switch.trim_start_matches("kube:").split('=').next().unwrap_or_default();
            let is_later = version::gate(name).is_some_and(|gate| gate.spec(version::selected()).is_none());
            if is_later {
                tracing::warn!(feature = name, "ignoring a feature gate until the upgrade");
            }
            !is_later
        });
    }

    /// Parses the flags and applies the feature gates to this process. Logs a warning for each gate that has no effect.
    ///
    /// # Errors
    /// A value is not a boolean, or a gate is unknown, is locked or needs a disabled gate.
    pub fn read(&self) -> Result<Features, String> {
        // Upstream's components have gates of their own; there is one here.
        let named = switches(&self.feature_gates)?.into_iter();
        let named: Vec<_> = named.map(|(name, on)| (name.strip_prefix("kube:").unwrap_or(name), on)).collect();
        let gates = Gates::with(version::selected(), &named).map_err(|why| format!("--feature-gates: {why}"))?;
        for (name, enabled) in gates.unsupported() {
            tracing::warn!(feature = name, enabled, "ignoring unsupported feature gate");
        }
        gates.install();
        let mut optional = enabled_versions(&switches(&self.runtime_config)?);
        let has_gate = gates.is_on(MUTATING_POLICIES);
        if !has_gate && !optional.is_empty() {
            let versions = optional.join(",");
            tracing::warn!(versions, "not serving MutatingAdmissionPolicies: their feature gate is disabled");
            optional.clear();
        }
        let mutating_policies = has_gate && (has_policies("v1") || !optional.is_empty());
        Ok(Features { mutating_policies, gates, optional })
    }
}

impl Features {
    /// Returns the names of the optional resources to serve.
    pub fn optional(&self) -> Vec<&'static str> {
        self.optional.clone()
    }
}

/// Returns the optional versions that `--runtime-config` enables. The last entry of the most specific key applies.
fn enabled_versions(entries: &[(&str, bool)]) -> Vec<&'static str> {
    let value = |key: &str| entries.iter().rev().find(|(name, _)| *name == key).map(|(_, on)| *on);
    let is_enabled = |(version, stage): &(&str, &str)| {
        let keys = [&format!("{ADMISSION}/{version}"), *stage, "api/all"];
        keys.into_iter().find_map(value) == Some(true) && has_policies(version)
    };
    OPTIONAL.into_iter().filter(is_enabled).map(|(version, _)| version).collect()
}

fn has_policies(version: &str) -> bool {
    kinds::find(ADMISSION, version, "mutatingadmissionpolicies").is_some()
}

fn switches(texts: &[String]) -> Result<Vec<(&str, bool)>, String> {
    let read = |text: &'_ String| -> Result<(usize, bool), String> {
        let (name, value) = text.split_once('=').unwrap_or((text, "true"));
        match value {
            "" | "true" | "1" | "t" | "T" | "TRUE" | "True" => Ok((name.len(), true)),
            "false" | "0" | "f" | "F" | "FALSE" | "False" => Ok((name.len(), false)),
            _ => Err(format!("invalid value of {name}={value}: must be true or false")),
        }
    };
    texts.iter().map(|text| read(text).map(|(end, on)| (text.get(..end).unwrap_or_default(), on))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(gates: &[&str], runtime: &[&str]) -> Result<bool, String> {
        let texts = |texts: &[&str]| texts.iter().map(|t| (*t).to_owned()).collect();
        let args = Args { feature_gates: texts(gates), runtime_config: texts(runtime) };
        args.read().map(|features| features.mutating_policies)
    }

    #[test]
    fn alpha_kinds_need_their_feature_and_their_version() {
        const GATE: &str = "MutatingAdmissionPolicy=true";
        const VERSION: &str = "admissionregistration.k8s.io/v1alpha1";
        for (gates, runtime, on) in [
            (&[][..], &[][..], false),
            (&[GATE], &[], false),
            (&[], &["admissionregistration.k8s.io/v1alpha1=true"], false),
            (&[GATE], &["admissionregistration.k8s.io/v1alpha1=true"], true),
            (&[GATE], &[VERSION], true),
            (&["AllAlpha=true"], &["api/alpha=true", "apps/v1=true"], true),
            (&[GATE], &["api/all=true", "admissionregistration.k8s.io/v1alpha1=false"], false),
        ] {
            assert_eq!(read(gates, runtime), Ok(on), "{gates:?} {runtime:?}");
        }
        assert_eq!(
            read(&["WatchList=true", "kube:MutatingAdmissionPolicy=true"], &["nowhere/v1=true", VERSION]),
            Ok(true)
        );
        assert_eq!(read(&["AllAlpha=true", "MutatingAdmissionPolicy=false"], &["apps/v1=false", VERSION]), Ok(false));
        assert_eq!(
            read(&[GATE, "Nonsense=true"], &[]).unwrap_err(),
            "--feature-gates: unrecognized feature gate: Nonsense"
        );
        assert_eq!(read(&["AllBeta=maybe"], &[]).unwrap_err(), "invalid value of AllBeta=maybe: must be true or false");
    }
}
