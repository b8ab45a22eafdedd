//! The command lines for Helm 3 and Helm 4.

use std::time::Duration;

use super::request::Options;

/// The name of the chart archive in the working directory.
pub(super) const ARCHIVE: &str = "chart.tgz";
/// Helm's default for the time that it waits for a hook or for readiness.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Major {
    Three,
    Four,
}

impl Major {
    /// Reads the output of `helm version --short`.
    pub fn parse(output: &str) -> Result<Self, String> {
        match output.trim().split('.').next() {
            Some("v3") => Ok(Major::Three),
            Some("v4") => Ok(Major::Four),
            _ => Err(format!("the helm program reports version {:?}, but must be Helm 3 or 4", output.trim())),
        }
    }
}

/// An operation of Helm.
pub(super) enum Command<'a> {
    Deploy(Deployment<'a>),
    Uninstall,
}

/// An installation or an upgrade.
pub(super) struct Deployment<'a> {
    pub is_upgrade: bool,
    pub options: &'a Options,
    pub description: &'a str,
    pub creates_namespace: bool,
    pub skips_schema: bool,
    pub archive: &'a [u8],
    /// The encoded values. Helm reads them from its standard input, so that they never reach the disk.
    pub values: &'a [u8],
}

impl Command<'_> {
    pub fn verb(&self) -> &'static str {
        match self {
            Command::Deploy(Deployment { is_upgrade: true, .. }) => "upgrade",
            Command::Deploy(_) => "install",
            Command::Uninstall => "uninstall",
        }
    }

    /// Returns the arguments for a release.
    pub fn arguments(&self, major: Major, namespace: &str, name: &str) -> Vec<String> {
        let mut all = vec![self.verb().to_owned(), format!("--namespace={namespace}")];
        match self {
            Command::Deploy(deployment) => {
                all.extend(deployment.flags(major));
                all.extend(["--".to_owned(), name.to_owned(), format!("./{ARCHIVE}")]);
            }
            Command::Uninstall => all.extend(["--".to_owned(), name.to_owned()]),
        }
        all
    }
}

impl Deployment<'_> {
    fn flags(&self, major: Major) -> Vec<String> {
        let (options, is_upgrade) = (self.options, self.is_upgrade);
        let by_version = |three, four| if major == Major::Three { three } else { four };
        let switches = [
            (true, "--values=-"),
            // The tracker merges on the client too. Server-side apply would conflict with the fields that it has healed.
            (major == Major::Four, "--server-side=false"),
            (!is_upgrade, "--replace"),
            (!is_upgrade && self.creates_namespace, "--create-namespace"),
            (is_upgrade, "--reset-values"),
            (is_upgrade && options.cleanup_on_fail, "--cleanup-on-fail"),
            (!options.include_crds, "--skip-crds"),
            (options.skip_hooks, "--no-hooks"),
            (options.wait || options.atomic, by_version("--wait", "--wait=legacy")),
            (options.atomic, by_version("--atomic", "--rollback-on-failure")),
            (options.force, by_version("--force", "--force-replace")),
            (self.skips_schema, "--skip-schema-validation"),
        ];
        let mut flags: Vec<String> = switches.iter().filter(|it| it.0).map(|it| it.1.to_owned()).collect();
        flags.push(format!("--description={}", self.description));
        flags.push(format!("--timeout={}ms", options.timeout.unwrap_or(DEFAULT_TIMEOUT).as_millis()));
        flags.extend(is_upgrade.then(|| format!("--history-max={}", options.max_history)));
        flags
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::request::tests::parse;

    #[test]
    fn every_option_reaches_helm() {
        let options = "options: {atomic: true, force: true, skipHooks: true, includeCRDs: false, cleanupOnFail: true, maxHistory: 3, timeout: 1m}";
        let options = &parse(options).unwrap().options;
        let line = |is_upgrade, major| {
            let (description, creates_namespace, skips_schema) = ("d", true, false);
            let deployment = Deployment {
                is_upgrade,
                options,
                description,
                creates_namespace,
                skips_schema,
                archive: &[],
                values: &[],
            };
            Command::Deploy(deployment).arguments(major, "team", "web").join(" ")
        };
        assert_eq!(
            line(false, Major::Three),
            "install --namespace=team --values=- --replace --create-namespace --skip-crds --no-hooks --wait --atomic --force \
             --description=d --timeout=60000ms -- web ./chart.tgz"
        );
        assert_eq!(
            line(true, Major::Four),
            "upgrade --namespace=team --values=- --server-side=false --reset-values --cleanup-on-fail --skip-crds --no-hooks \
             --wait=legacy --rollback-on-failure --force-replace --description=d --timeout=60000ms --history-max=3 -- web ./chart.tgz"
        );
    }

    #[test]
    fn only_known_versions_are_run() {
        assert_eq!(Major::parse("v3.18.0+gcc58e3f\n"), Ok(Major::Three));
        assert_eq!(Major::parse("v4.2.0+conda-forge"), Ok(Major::Four));
        assert!(Major::parse("Client: v2.17.0").is_err());
    }
}
