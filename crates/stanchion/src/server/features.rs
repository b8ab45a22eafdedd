//! What is served only where it is asked for: `--feature-gates` and `--runtime-config`, in upstream's form.

use super::gates::{Gates, MUTATING_POLICIES};
use clap::Args as ClapArgs;
use object::internal::version;

/// Flags about what is off by default.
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

/// What is on.
#[derive(Clone, Debug)]
pub struct Features {
    /// MutatingAdmissionPolicies: the feature is on and its version is served.
    pub mutating_policies: bool,
    /// All features.
    pub gates: Gates,
}

/// The versions that [`Args::runtime_config`] can switch; the last one that names them counts.
const ALPHA: [&str; 3] = ["admissionregistration.k8s.io/v1alpha1", "api/alpha", "api/all"];

impl Args {
    /// Parses the flags and applies the feature gates to this process. Logs a warning for each gate that has no effect.
    ///
    /// # Errors
    /// A value is not a boolean, or a gate is unknown or locked.
    pub fn read(&self) -> Result<Features, String> {
        let mut alpha = [None; ALPHA.len()];
        // Upstream's components have gates of their own; there is one here.
        let named = switches(&self.feature_gates)?.into_iter();
        let named: Vec<_> = named.map(|(name, on)| (name.strip_prefix("kube:").unwrap_or(name), on)).collect();
        let gates = Gates::with(version::selected(), &named).map_err(|why| format!("--feature-gates: {why}"))?;
        for (name, enabled) in gates.unsupported() {
            tracing::warn!(feature = name, enabled, "ignoring unsupported feature gate");
        }
        gates.install();
        for (name, on) in switches(&self.runtime_config)? {
            if let Some(place) = ALPHA.iter().position(|known| *known == name) {
                alpha[place] = Some(on);
            }
        }
        // What names the version itself goes before what names many.
        let is_stable = kinds::optional().is_empty();
        let served = is_stable || alpha.into_iter().flatten().next().unwrap_or(false);
        Ok(Features { mutating_policies: gates.is_on(MUTATING_POLICIES) && served, gates })
    }
}

impl Features {
    /// The built-in resources that are served beside those that always are.
    pub fn optional(&self) -> Vec<&'static str> {
        if self.mutating_policies { kinds::optional().iter().map(|r| r.plural).collect() } else { Vec::new() }
    }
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
