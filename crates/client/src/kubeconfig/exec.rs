//! Credential plugins (`client.authentication.k8s.io`).

use super::model::{ExecConfig, Interactive};
use jiff::Timestamp;
use object::{Value, json, map};
use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::{Command, Stdio};

const GROUP: &str = "client.authentication.k8s.io";

/// A credential plugin and its invocation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exec {
    api_version: String,
    command: PathBuf,
    args: Vec<String>,
    env: Vec<(String, String)>,
    hint: String,
    interactive: Interactive,
    wants_cluster: bool,
}

/// The `status` of an ExecCredential.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct ExecStatus {
    /// A token; often empty.
    pub token: String,
    /// A certificate in PEM form; often empty.
    pub certificate: String,
    /// Its key.
    pub key: String,
    /// The expiry; without one, the credential is used until the server rejects it.
    pub expires: Option<Timestamp>,
}

impl Exec {
    /// Validates the `exec` entry of a user.
    pub(super) fn new(config: ExecConfig) -> Result<Self, String> {
        let api_version = config.api_version.unwrap_or_default();
        let version = api_version.strip_prefix(GROUP).and_then(|v| v.strip_prefix('/'));
        if !matches!(version, Some("v1" | "v1beta1")) {
            return Err(format!("exec: apiVersion {api_version:?} is not supported: use {GROUP}/v1 or v1beta1"));
        }
        let interactive = match config.interactive_mode {
            None if version == Some("v1") => return Err("exec: interactiveMode must be specified".to_owned()),
            mode => mode.unwrap_or(Interactive::IfAvailable),
        };
        let env = config.env.into_iter().flatten();
        Ok(Exec {
            command: config.command.ok_or("exec: command must be specified")?.into(),
            args: config.args.unwrap_or_default(),
            env: env.filter_map(|mut e| Some((e.remove("name")?, e.remove("value").unwrap_or_default()))).collect(),
            hint: config.install_hint.unwrap_or_default(),
            interactive,
            wants_cluster: config.provide_cluster_info.unwrap_or(false),
            api_version,
        })
    }

    #[cfg(test)]
    pub(super) fn for_test(command: &str, args: &[&str]) -> Self {
        Exec {
            api_version: format!("{GROUP}/v1"),
            command: command.into(),
            args: args.iter().map(|&a| a.to_owned()).collect(),
            env: Vec::new(),
            hint: String::new(),
            interactive: Interactive::Never,
            wants_cluster: false,
        }
    }

    /// Runs the plugin to completion. It receives `cluster` if `provideClusterInfo` is set.
    pub(super) fn run(&self, cluster: &Value) -> Result<ExecStatus, String> {
        let shown = self.command.display();
        let is_terminal = std::io::stdin().is_terminal();
        if self.interactive == Interactive::Always && !is_terminal {
            return Err(format!(
                "exec plugin {shown} cannot support interactive mode: standard input is not a terminal"
            ));
        }
        let may_prompt = is_terminal && self.interactive != Interactive::Never;
        let mut spec = map! { "interactive" => may_prompt };
        if self.wants_cluster {
            spec.insert("cluster", cluster.clone());
        }
        let info = map! { "apiVersion" => self.api_version.as_str(), "kind" => "ExecCredential", "spec" => spec };
        let output = Command::new(&self.command)
            .args(&self.args)
            .envs(self.env.iter().map(|(name, value)| (name, value)))
            .env("KUBERNETES_EXEC_INFO", json::to_string(&info.into()))
            .stdin(if may_prompt { Stdio::inherit() } else { Stdio::null() })
            .stderr(Stdio::inherit())
            .output();
        let output = output.map_err(|error| self.with_hint(format!("exec: {shown}: {error}")))?;
        if !output.status.success() {
            return Err(self.with_hint(format!("exec: executable {shown} failed: {}", output.status)));
        }
        self.parse_output(&output.stdout).map_err(|error| format!("exec: {shown}: {error}"))
    }

    fn with_hint(&self, error: String) -> String {
        if self.hint.is_empty() { error } else { format!("{error}\n{}", self.hint) }
    }

    fn parse_output(&self, output: &[u8]) -> Result<ExecStatus, String> {
        let credential = json::parse(output).map_err(|e| format!("the output is not JSON: {e}"))?;
        let version = text(&credential, "apiVersion");
        if version != self.api_version {
            let wanted = &self.api_version;
            return Err(format!("plugin is configured to use API version {wanted}, plugin returned version {version}"));
        }
        let status = credential.get("status").filter(|s| s.as_object().is_some());
        let status = status.ok_or("plugin didn't return a status field")?;
        let parsed = ExecStatus {
            token: text(status, "token"),
            certificate: text(status, "clientCertificateData"),
            key: text(status, "clientKeyData"),
            expires: match text(status, "expirationTimestamp").as_str() {
                "" => None,
                time => Some(time.parse().map_err(|_| format!("expirationTimestamp {time:?} is not a timestamp"))?),
            },
        };
        match (parsed.token.is_empty(), parsed.certificate.is_empty(), parsed.key.is_empty()) {
            (true, true, true) => Err("plugin didn't return a token or cert/key pair".to_owned()),
            (_, false, true) | (_, true, false) => Err("plugin returned only certificate or key, not both".to_owned()),
            _ => Ok(parsed),
        }
    }
}

fn text(value: &Value, key: &str) -> String {
    value.str_at(&[key]).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    fn read(text: &str) -> Result<Exec, String> {
        let text = json::to_vec(&yaml::parse(text.as_bytes()).unwrap());
        Exec::new(serde_json::from_slice(&text).map_err(|error| error.to_string())?)
    }

    #[test]
    fn an_entry_is_checked_before_anything_is_run() {
        for (entry, wrong) in [
            ("{command: a, apiVersion: v1}", "apiVersion \"v1\" is not supported"),
            ("{command: a, apiVersion: client.authentication.k8s.io/v1alpha1}", "is not supported"),
            ("{command: a, apiVersion: client.authentication.k8s.io/v1}", "interactiveMode must be specified"),
            ("{apiVersion: client.authentication.k8s.io/v1beta1}", "command must be specified"),
            (
                "{command: a, apiVersion: client.authentication.k8s.io/v1, interactiveMode: Perhaps}",
                "unknown variant `Perhaps`",
            ),
        ] {
            assert!(read(entry).unwrap_err().contains(wrong), "{entry}");
        }
        let exec = read(
            "{command: bin/a, args: [x], env: [{name: NAME, value: v}], apiVersion: client.authentication.k8s.io/v1beta1}",
        );
        let exec = exec.unwrap();
        assert_eq!((exec.command.to_str(), exec.args.len(), exec.env.len()), (Some("bin/a"), 1, 1));
    }

    #[test]
    fn a_plugin_receives_its_environment_and_the_cluster() {
        let script = "test \"$N\" = v && echo \"$KUBERNETES_EXEC_INFO\" | grep -q '\"server\":\"https://s\"' && echo '{\"apiVersion\":\"client.authentication.k8s.io/v1\",\"status\":{\"clientCertificateData\":\"c\",\"clientKeyData\":\"k\",\"expirationTimestamp\":\"2030-01-01T00:00:00Z\"}}'";
        let exec = Exec {
            wants_cluster: true,
            env: vec![("N".to_owned(), "v".to_owned())],
            ..Exec::for_test("sh", &["-c", script])
        };
        let parsed = exec.run(&map! { "server" => "https://s" }.into()).unwrap();
        assert_eq!((parsed.certificate.as_str(), parsed.key.as_str(), parsed.expires.is_some()), ("c", "k", true));
    }

    #[test]
    fn plugin_failures_are_reported() {
        let answer =
            |status: &str| format!("echo '{{\"apiVersion\":\"client.authentication.k8s.io/v1\",\"status\":{status}}}'");
        for (script, wrong) in [
            ("exit 3".to_owned(), "failed: exit status: 3\ninstall it"),
            ("echo no".to_owned(), "is not JSON"),
            ("echo '{\"apiVersion\":\"v1\"}'".to_owned(), "plugin returned version v1"),
            (answer("null"), "didn't return a status field"),
            (answer("{}"), "didn't return a token or cert/key pair"),
            (answer("{\"clientKeyData\":\"k\"}"), "not both"),
            (answer("{\"token\":\"t\",\"expirationTimestamp\":\"soon\"}"), "is not a timestamp"),
        ] {
            let exec = Exec { hint: "install it".to_owned(), ..Exec::for_test("sh", &["-c", &script]) };
            let error = exec.run(&Value::Null).unwrap_err().to_string();
            assert!(error.contains(wrong), "{script}: {error}");
        }
        let exec = Exec { hint: "install it".to_owned(), ..Exec::for_test("no-such-program-here", &[]) };
        assert!(exec.run(&Value::Null).unwrap_err().to_string().ends_with("install it"));
        let exec = Exec { interactive: Interactive::Always, ..Exec::for_test("true", &[]) };
        if !std::io::stdin().is_terminal() {
            assert!(exec.run(&Value::Null).unwrap_err().to_string().contains("is not a terminal"));
        }
    }
}
