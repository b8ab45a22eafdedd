//! Completes a scenario from a kubebuilder or Operator SDK project.

use crate::edit::to_json;
use crate::error::Cause;
use crate::rig::has_webhook;
use crate::scenario::{self, Action, Manifest};
use crate::state::{items, text};
use crate::{Error, Step};
use regex::Regex;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{fs, io};

const KUSTOMIZATION: &str = "config/default";
const SAMPLES: &str = "config/samples";
/// The places of the manager's `main` function in the scaffolds, the newest first.
const MAIN_FILES: [&str; 3] = ["cmd/main.go", "main.go", "cmd/manager/main.go"];
/// The scaffold has no flag for the port of its webhooks, so the build adds this file to its package.
const PORT_SOURCE: &str = r#"package main

import (
	"os"
	"strconv"

	stanchionwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"
)

func init() {
	if port, err := strconv.Atoi(os.Getenv("STANCHION_WEBHOOK_PORT")); err == nil {
		stanchionwebhook.DefaultPort = port
	}
}
"#;

/// The objects that the kustomization of the project in the working directory deploys.
pub(crate) struct Project {
    /// Its objects, except for the manager's Deployment and the kinds that other products define.
    pub setup: Action,
    /// The manager's ServiceAccount, as `NAMESPACE/NAME`.
    pub service_account: String,
    /// The environment of the manager's container.
    pub variables: Vec<(String, OsString)>,
    /// Warnings about the parts that were left out.
    pub warnings: Vec<String>,
    arguments: Vec<String>,
}

/// Returns a step for each sample of the project.
pub(crate) fn samples() -> Result<Vec<Step>, Error> {
    let steps: Vec<Step> = scenario::entries(Path::new(SAMPLES))?.into_iter().map(Step::Apply).collect();
    if steps.is_empty() { Err(Error::input(Path::new(SAMPLES), "it has no samples")) } else { Ok(steps) }
}

/// Checks that the working directory has a project.
pub(crate) fn check() -> Result<(), Error> {
    let path = Path::new("PROJECT");
    let remedy = "outside a kubebuilder or Operator SDK project, pass --operator and at least one step";
    let bytes = fs::read(path).map_err(|error| Error::input(path, format!("{error}; {remedy}")))?;
    let project = object::yaml::parse(&bytes).map_err(|error| Error::input(path, error))?;
    project.get("version").map(drop).ok_or_else(|| Error::input(path, format!("it has no version; {remedy}")))
}

impl Project {
    /// Builds the kustomization. `others` are the manifests of the steps and of the user's setup.
    pub fn open(others: &[&Manifest]) -> Result<Project, Error> {
        let path = Path::new(KUSTOMIZATION);
        let output = kustomize().map_err(|cause| Error::input(path, cause))?;
        Project::new(scenario::parse(path, &output)?, others)
    }

    fn new(mut manifests: Vec<Manifest>, others: &[&Manifest]) -> Result<Project, Error> {
        let deployments = manifests.iter().enumerate().filter(|(_, it)| it.id.builtin_kind() == "Deployment");
        let Some((index, _)) = deployments.min_by_key(|(_, it)| !it.id.name.ends_with("manager")) else {
            return Err(Error::input(Path::new(KUSTOMIZATION), "it has no Deployment of the manager"));
        };
        let deployment = manifests.remove(index);
        let namespace = if deployment.id.namespace.is_empty() { "default" } else { &deployment.id.namespace };
        let pod = &to_json(&deployment.object)["spec"]["template"]["spec"];
        let containers = items(&pod["containers"]);
        let container = containers.iter().find(|it| it["name"] == "manager").unwrap_or(&pod["containers"][0]);

        let mut warnings = Vec::new();
        let mut variables = Vec::new();
        for variable in items(&container["env"]) {
            let name = text(&variable["name"]);
            let value = match text(&variable["valueFrom"]["fieldRef"]["fieldPath"]) {
                _ if variable["valueFrom"].is_null() => text(&variable["value"]),
                "metadata.namespace" => namespace,
                "metadata.name" => &deployment.id.name,
                _ => {
                    warnings.push(format!("the manager's variable {name} is not set, because its value needs a Pod"));
                    continue;
                }
            };
            variables.push((name.to_owned(), value.into()));
        }

        let all: Vec<&Manifest> = manifests.iter().chain(others.iter().copied()).collect();
        // Certificates and ServiceMonitors are for products that do not run here.
        let is_served = |it: &&Manifest| !it.id.builtin_kind().is_empty() || all.iter().any(|crd| crd.defines(&it.id));
        let mut setup: Vec<Manifest> = manifests.iter().filter(is_served).cloned().collect();
        let mut namespaces: BTreeSet<&str> = all.iter().map(|it| it.id.namespace.as_str()).collect();
        namespaces.retain(|name| {
            !matches!(*name, "" | "default") && !all.iter().any(|it| it.id.kind == "Namespace" && it.id.name == *name)
        });
        for name in namespaces {
            let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
            setup.extend(scenario::parse(Path::new(KUSTOMIZATION), object.to_string().as_bytes())?);
        }
        Ok(Project {
            setup: Action::new(Step::Apply(KUSTOMIZATION.into()), setup),
            service_account: format!("{namespace}/{}", pod["serviceAccountName"].as_str().unwrap_or("default")),
            variables,
            warnings,
            arguments: arguments(&container["args"]),
        })
    }

    /// Builds the manager in `directory`, and returns the shell command that runs it.
    pub fn build(&mut self, directory: &Path) -> Result<String, Error> {
        let main = MAIN_FILES.iter().map(Path::new).find(|path| path.is_file()).ok_or(Error::Expected(
            "cmd/main.go or main.go in the project; for another layout or language, pass --operator",
        ))?;
        let source = fs::read_to_string(main).map_err(|error| Error::input(main, error))?;
        let has_webhooks = self.setup.manifests.iter().any(has_webhook);
        let binary = compile(main, &source, has_webhooks, directory).map_err(Error::Setup)?;
        Ok(format!("exec {}{}", quoted(&binary.to_string_lossy()), self.flags(&source).map_err(Error::Setup)?))
    }

    /// Returns the arguments of the manager's container, adjusted so that several copies can run on this machine.
    fn flags(&mut self, source: &str) -> Result<String, Cause> {
        let definition = Regex::new(r#"(?:Var\(\s*&[\w.]+,|flag\.\w+\()\s*"([\w-]+)""#)?;
        let defined = definition.captures_iter(source).filter_map(|captures| Some(captures.get(1)?.as_str()));
        let mut flags = String::new();
        let mut replaced: BTreeSet<&str> = defined.collect();
        for argument in &self.arguments {
            let (name, value) = argument.split_once('=').unwrap_or((argument, ""));
            let name = name.trim_start_matches('-');
            if local_value(name).is_some() {
                replaced.insert(name);
            } else if value.starts_with('/') {
                self.warnings
                    .push(format!("the manager does not get `{argument}`, which names a file in its container"));
            } else if !name.contains("leader-elect") {
                flags += &format!(" {}", quoted(argument));
            }
        }
        flags.extend(replaced.into_iter().filter_map(|name| Some(format!(" --{name}={}", local_value(name)?))));
        Ok(flags)
    }
}

/// Returns the shell word for a flag that would otherwise make copies of the manager share a port or a certificate.
fn local_value(flag: &str) -> Option<&'static str> {
    match flag {
        "webhook-port" => Some("\"$STANCHION_WEBHOOK_PORT\""),
        "webhook-cert-path" | "webhook-cert-dir" | "cert-dir" => Some("\"$STANCHION_WEBHOOK_CERT_DIR\""),
        _ => ["bind-address", "metrics-addr", "probe-addr"].iter().any(|end| flag.ends_with(end)).then_some("0"),
    }
}

/// Returns a container's arguments, with each flag joined to a value that follows it.
fn arguments(list: &Value) -> Vec<String> {
    let mut arguments: Vec<String> = Vec::new();
    for argument in items(list).iter().map(text) {
        match arguments.last_mut() {
            Some(flag) if flag.starts_with('-') && !flag.contains('=') && !argument.starts_with('-') => {
                *flag += &format!("={argument}");
            }
            _ => arguments.push(argument.to_owned()),
        }
    }
    arguments
}

fn kustomize() -> Result<Vec<u8>, Cause> {
    for (program, verb) in [("bin/kustomize", "build"), ("kustomize", "build"), ("kubectl", "kustomize")] {
        if let Some(output) = output(Command::new(program).args([verb, KUSTOMIZATION]))? {
            return Ok(output);
        }
    }
    Err(Error::Expected("kustomize or kubectl in PATH, or bin/kustomize").into())
}

/// Builds the package of `main`. An overlay frees the port of the webhooks without changing the project's files.
fn compile(main: &Path, source: &str, has_webhooks: bool, directory: &Path) -> Result<PathBuf, Cause> {
    let binary = directory.join("manager");
    let mut command = Command::new("go");
    command.args(["build", "-o"]).arg(&binary);
    if has_webhooks {
        let without_port = Regex::new(r"\bPort:\s*9443\b")?.replace_all(source, "Port: 0");
        let mut replacements = serde_json::Map::new();
        for (path, content) in
            [(main.with_file_name("stanchion_port.go"), PORT_SOURCE), (main.to_owned(), &without_port)]
        {
            let copy = directory.join(path.file_name().unwrap_or_default());
            fs::write(&copy, content)?;
            replacements.insert(path.to_string_lossy().into_owned(), copy.to_string_lossy().into());
        }
        let overlay = directory.join("overlay.json");
        fs::write(&overlay, json!({"Replace": replacements}).to_string())?;
        command.arg("-overlay").arg(overlay);
    }
    command.arg(Path::new(".").join(main.parent().unwrap_or(main)));
    output(&mut command)?.ok_or(Error::Expected("go in PATH, or --operator"))?;
    Ok(binary)
}

/// Runs a program, and returns its output, or `None` if it is not installed.
fn output(command: &mut Command) -> Result<Option<Vec<u8>>, Cause> {
    let program = command.get_program().to_string_lossy().into_owned();
    match command.stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => Ok(Some(output.stdout)),
        Ok(output) => {
            Err(format!("{program} failed ({}):\n{}", output.status, String::from_utf8_lossy(&output.stderr).trim())
                .into())
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("failed to run {program}: {error}").into()),
    }
}

fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const BUILT: &str = "
{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: serving, namespace: system}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: system}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: helper, namespace: system}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db-controller-manager, namespace: system}
spec:
  template:
    spec:
      serviceAccountName: db
      containers:
      - {name: proxy, args: [--upstream]}
      - name: manager
        args: [--leader-elect, '--metrics-bind-address=:8443', --webhook-cert-path=/certs, --config, /a.yaml, --mode, it's]
        env:
        - {name: IMAGE, value: db}
        - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: TOKEN, valueFrom: {secretKeyRef: {name: a, key: b}}}
";

    fn project() -> Project {
        let sample = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a, namespace: team}}");
        Project::new(scenario::parse(Path::new(""), BUILT.as_bytes()).unwrap(), &[&sample]).unwrap()
    }

    #[test]
    fn the_manager_is_taken_out_of_the_setup() {
        let project = project();
        let setup: Vec<_> = project.setup.manifests.iter().map(|it| it.id.to_string()).collect();
        assert_eq!(setup, ["Namespace system", "Namespace team", "Deployment system/helper"]);
        assert_eq!(project.service_account, "system/db");
        assert_eq!(project.variables, [("IMAGE".to_owned(), "db".into()), ("NAMESPACE".to_owned(), "system".into())]);
        assert!(matches!(&project.warnings[..], [warning] if warning.contains("TOKEN")));
    }

    #[test]
    fn the_manager_gets_no_shared_port_and_no_file_of_its_container() {
        let mut project = project();
        let source = r#"flag.StringVar(&probe, "health-probe-bind-address", ":8081", "") flag.Bool("other", true, "")"#;
        assert_eq!(
            project.flags(source).unwrap(),
            r#" '--mode=it'\''s' --health-probe-bind-address=0 --metrics-bind-address=0 --webhook-cert-path="$STANCHION_WEBHOOK_CERT_DIR""#
        );
        assert!(project.warnings.iter().any(|warning| warning.contains("--config=/a.yaml")));
    }
}
