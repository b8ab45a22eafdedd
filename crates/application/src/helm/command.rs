//! The command lines for Helm 3 and Helm 4.

use std::sync::Arc;
use std::time::Duration;

use super::archive::Chart;
use super::error::Result;
use super::request::Options;

/// The name of the chart archive in the working directory.
pub(super) const ARCHIVE: &str = "chart.tgz";
/// Helm's default for the time that it waits for a hook or for readiness.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

/// The major and minor version of the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version(u32, u32);

impl Version {
    /// The first one with `--skip-schema-validation`.
    const SKIPS_SCHEMAS: Version = Version(3, 16);

    /// Reads the output of `helm version --short`.
    pub fn parse(output: &str) -> Result<Self> {
        let mut numbers = output.trim().trim_start_matches('v').split(['.', '+', '-']).map(|it| it.parse().ok());
        match (numbers.next().flatten(), numbers.next().flatten()) {
            (Some(major @ (3 | 4)), Some(minor)) => Ok(Version(major, minor)),
            _ => Err(format!("the helm program reports version {:?}, but must be Helm 3 or 4", output.trim()).into()),
        }
    }

    fn choose(self, three: &'static str, four: &'static str) -> &'static str {
        if self.0 == 3 { three } else { four }
    }
}

/// An operation of Helm.
pub(super) enum Command {
    Deploy(Deployment),
    Rollback {
        revision: u64,
        options: Options,
    },
    Uninstall,
    /// Prints the revision that a deployment would store, as JSON.
    DryRun(Deployment),
    /// Prints the manifest for a version of Kubernetes, without a cluster.
    Template {
        deployment: Deployment,
        kubernetes: String,
    },
}

/// An installation or an upgrade.
pub(super) struct Deployment {
    pub is_upgrade: bool,
    pub options: Options,
    pub description: String,
    pub creates_namespace: bool,
    pub chart: Arc<Chart>,
    /// The encoded values. Helm reads them from its standard input, so that they never reach the disk.
    pub values: Vec<u8>,
}

impl Command {
    pub fn verb(&self) -> &'static str {
        match self {
            Command::Deploy(it) | Command::DryRun(it) if it.is_upgrade => "upgrade",
            Command::Deploy(_) | Command::DryRun(_) => "install",
            Command::Template { .. } => "template",
            Command::Rollback { .. } => "rollback",
            Command::Uninstall => "uninstall",
        }
    }

    pub fn deployment(&self) -> Option<&Deployment> {
        match self {
            Command::Deploy(deployment) | Command::DryRun(deployment) | Command::Template { deployment, .. } => {
                Some(deployment)
            }
            Command::Rollback { .. } | Command::Uninstall => None,
        }
    }

    /// Returns the arguments for a release.
    pub fn arguments(&self, version: Version, namespace: &str, name: &str) -> Result<Vec<String>> {
        let mut all = vec![self.verb().to_owned(), format!("--namespace={namespace}")];
        let operand = match self {
            _ if self.deployment().is_some_and(|it| it.chart.has_external_schema)
                && version < Version::SKIPS_SCHEMAS =>
            {
                return Err(
                    "the chart's values.schema.json refers to other documents, which needs Helm 3.16 or later".into()
                );
            }
            Command::Template { deployment, kubernetes } => {
                let skips_schema = deployment.chart.has_external_schema;
                all.extend(enabled(&[
                    (true, "--values=-"),
                    (true, "--no-hooks"),
                    (skips_schema, "--skip-schema-validation"),
                ]));
                all.push(format!("--kube-version={kubernetes}"));
                Some(format!("./{ARCHIVE}"))
            }
            Command::Deploy(deployment) | Command::DryRun(deployment) => {
                let is_dry_run = matches!(self, Command::DryRun(_));
                all.extend(enabled(&[(is_dry_run, "--dry-run=server"), (is_dry_run, "--output=json")]));
                all.extend(deployment.flags(version));
                all.extend(common_flags(&deployment.options, deployment.is_upgrade, version));
                Some(format!("./{ARCHIVE}"))
            }
            Command::Rollback { revision, options } => {
                all.extend(common_flags(options, true, version));
                Some(revision.to_string())
            }
            Command::Uninstall => None,
        };
        all.extend(["--".to_owned(), name.to_owned()].into_iter().chain(operand));
        Ok(all)
    }
}

impl Deployment {
    fn flags(&self, version: Version) -> Vec<String> {
        let mut flags = enabled(&[
            (true, "--values=-"),
            (!self.is_upgrade, "--replace"),
            (!self.is_upgrade && self.creates_namespace, "--create-namespace"),
            (self.is_upgrade, "--reset-values"),
            (!self.options.include_crds, "--skip-crds"),
            (self.options.atomic, version.choose("--atomic", "--rollback-on-failure")),
            (self.chart.has_external_schema, "--skip-schema-validation"),
        ]);
        flags.push(format!("--description={}", self.description));
        flags
    }
}

/// Returns the flags that an installation, an upgrade and a rollback have in common.
fn common_flags(options: &Options, has_history: bool, version: Version) -> Vec<String> {
    let mut flags = enabled(&[
        // The tracker merges on the client too. Server-side apply would conflict with the fields that it has healed.
        (version.0 == 4, "--server-side=false"),
        (has_history && options.cleanup_on_fail, "--cleanup-on-fail"),
        (options.skip_hooks, "--no-hooks"),
        (options.wait || options.atomic, version.choose("--wait", "--wait=legacy")),
        (options.force, version.choose("--force", "--force-replace")),
    ]);
    flags.push(format!("--timeout={}ms", options.timeout.unwrap_or(DEFAULT_TIMEOUT).as_millis()));
    flags.extend(has_history.then(|| format!("--history-max={}", options.max_history)));
    flags
}

fn enabled(switches: &[(bool, &str)]) -> Vec<String> {
    switches.iter().filter(|(is_on, _)| *is_on).map(|(_, flag)| (*flag).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::request::tests::parse;

    fn options() -> Options {
        let all = "options: {atomic: true, force: true, skipHooks: true, includeCRDs: false, cleanupOnFail: true, maxHistory: 3, timeout: 1m}";
        parse(all).unwrap().options
    }

    fn deploy(is_upgrade: bool, has_external_schema: bool) -> Command {
        let (chart, description) = (Arc::new(Chart { has_external_schema, ..Chart::default() }), "d".to_owned());
        let (options, values) = (options(), Vec::new());
        Command::Deploy(Deployment { is_upgrade, options, description, creates_namespace: true, chart, values })
    }

    #[test]
    fn every_option_reaches_helm() {
        let line = |command: Command, version| command.arguments(version, "team", "web").unwrap().join(" ");
        assert_eq!(
            line(deploy(false, false), Version(3, 14)),
            "install --namespace=team --values=- --replace --create-namespace --skip-crds --atomic --description=d --no-hooks \
             --wait --force --timeout=60000ms -- web ./chart.tgz"
        );
        assert_eq!(
            line(deploy(true, false), Version(4, 0)),
            "upgrade --namespace=team --values=- --reset-values --skip-crds --rollback-on-failure --description=d \
             --server-side=false --cleanup-on-fail --no-hooks --wait=legacy --force-replace --timeout=60000ms --history-max=3 \
             -- web ./chart.tgz"
        );
        assert_eq!(
            line(Command::Rollback { revision: 7, options: options() }, Version(3, 19)),
            "rollback --namespace=team --cleanup-on-fail --no-hooks --wait --force --timeout=60000ms --history-max=3 -- web 7"
        );
    }

    #[test]
    fn only_suitable_versions_are_run() {
        assert_eq!(Version::parse("v3.18.0+gcc58e3f\n").unwrap(), Version(3, 18));
        assert_eq!(Version::parse("v4.2+conda-forge").unwrap(), Version(4, 2));
        assert!(Version::parse("Client: v2.17.0").is_err());
        let accepts = |version| deploy(false, true).arguments(version, "team", "web").is_ok();
        assert_eq!([Version(3, 15), Version(3, 16), Version(4, 0)].map(accepts), [false, true, true]);
    }
}
