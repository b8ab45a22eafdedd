//! Builds the manager of a Go project, and composes its command line.

use super::container::Container;
use super::overlay::Overlay;
use crate::Error;
use crate::deadline::Deadline;
use crate::error::Cause;
use crate::tool;
use regex::Regex;
use serde_json::json;
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The places of the manager's `main` function: those of the scaffolds, the newest first.
const MAIN_FILES: [&str; 3] = ["cmd/main.go", "main.go", "cmd/manager/main.go"];
/// Makes `go list` print the source files that belong to the project.
const OWN_FILES: &str = "{{if .Module}}{{if .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}\n{{end}}{{end}}{{end}}";

/// The arguments of the manager's container, adjusted so that several copies can run on this machine.
#[derive(Default)]
pub(super) struct Arguments<'a> {
    /// The shell words of those that are passed on, each after a space.
    kept: String,
    /// The names of the flags that get a [`local_value`].
    replaced: BTreeSet<&'a str>,
    /// Warnings about those that are dropped.
    pub warnings: Vec<String>,
}

impl<'a> Arguments<'a> {
    pub fn of(container: &'a Container) -> Arguments<'a> {
        let mut arguments = Arguments::default();
        for argument in &container.arguments {
            let (flag, value) = argument.split_once('=').unwrap_or((argument, ""));
            let name = flag.trim_start_matches('-');
            if local_value(name).is_some() {
                arguments.replaced.insert(name);
            } else if let Some(path) = container.files.local(value) {
                arguments.kept += &format!(" {}", quoted(&format!("{flag}={path}")));
            } else if value.starts_with('/') {
                let warning = format!("the manager does not get `{argument}`, which names a file in its image");
                arguments.warnings.push(warning);
            } else if !name.contains("leader-elect") {
                arguments.kept += &format!(" {}", quoted(argument));
            }
        }
        arguments
    }

    /// Returns the shell words for the version with some main file, which may define further flags for ports.
    fn words(&self, source: &str) -> Result<String, Cause> {
        let definition = Regex::new(r#"(?:Var\(\s*&[\w.]+,|flag\.\w+\()\s*"([\w-]+)""#)?;
        let defined = definition.captures_iter(source).filter_map(|captures| Some(captures.get(1)?.as_str()));
        let names = BTreeSet::from_iter(defined.chain(self.replaced.iter().copied()));
        let mut words = self.kept.clone();
        words.extend(names.into_iter().filter_map(|name| Some(format!(" --{name}={}", local_value(name)?))));
        Ok(words)
    }
}

/// Builds the manager of a checkout in `directory`, and returns the shell command that runs it.
pub(super) fn build(
    checkout: &Path,
    container: &Container,
    directory: &Path,
    deadline: &Deadline<'_>,
) -> Result<String, Error> {
    let main = main_file(checkout).ok_or(Error::Expected(
        "cmd/main.go, main.go or a single cmd/*/main.go in the project; for another layout or language, pass --operator",
    ))?;
    let source = fs::read_to_string(&main).map_err(|error| Error::input(&main, error))?;
    let package = Path::new(".").join(main.parent().and_then(|it| it.strip_prefix(checkout).ok()).unwrap_or(&main));
    let go = |arguments: &[&OsStr]| {
        let mut command = Command::new("go");
        // A build that is killed cannot remove its temporary files.
        command.args(arguments).arg(&package).env("GOTMPDIR", directory).current_dir(Path::new(".").join(checkout));
        tool::output(&mut command, deadline)?.map_err(|error| Error::Setup(error.into()))
    };
    let sources = go(&["list", "-deps", "-f", OWN_FILES].map(OsStr::new))?;
    let overlay = write_overlay(sources, container, directory).map_err(Error::Setup)?;
    let binary = directory.join("manager");
    go(&["build".as_ref(), "-o".as_ref(), binary.as_ref(), "-overlay".as_ref(), overlay.as_ref()])?;
    let flags = Arguments::of(container).words(&source).map_err(Error::Setup)?;
    Ok(format!("exec {}{flags}", quoted(&binary.to_string_lossy())))
}

fn main_file(checkout: &Path) -> Option<PathBuf> {
    let scaffolded = MAIN_FILES.iter().map(|file| checkout.join(file)).find(|file| file.is_file());
    scaffolded.or_else(|| {
        let commands = fs::read_dir(checkout.join("cmd")).ok()?.flatten().map(|entry| entry.path().join("main.go"));
        only_manager(commands.filter(|file| file.is_file()).collect())
    })
}

/// Returns the only file, or the only one that creates a manager of controller-runtime.
fn only_manager(mut files: Vec<PathBuf>) -> Option<PathBuf> {
    if files.len() > 1 {
        files.retain(|file| fs::read_to_string(file).is_ok_and(|source| source.contains(".NewManager(")));
    }
    <[PathBuf; 1]>::try_from(files).ok().map(|[file]| file)
}

/// Writes the overlay for a list of source files, and returns its index. It changes no file of the project.
fn write_overlay(sources: Vec<u8>, container: &Container, directory: &Path) -> Result<PathBuf, Cause> {
    let mut overlay = Overlay::new(&container.files)?;
    let mut replacements = serde_json::Map::new();
    for path in String::from_utf8(sources)?.lines().filter(|line| !line.is_empty()) {
        if let Some(adapted) = overlay.adapt(&fs::read_to_string(path)?) {
            let copy = directory.join(format!("overlay-{}.go", replacements.len()));
            fs::write(&copy, adapted)?;
            replacements.insert(path.to_owned(), copy.to_string_lossy().into());
        }
    }
    let index = directory.join("overlay.json");
    fs::write(&index, json!({"Replace": replacements}).to_string())?;
    Ok(index)
}

/// Returns the shell word for a flag that would otherwise make copies of the manager share a port or a certificate.
fn local_value(flag: &str) -> Option<&'static str> {
    match flag {
        "webhook-port" => Some("\"$STANCHION_WEBHOOK_PORT\""),
        "webhook-cert-path" | "webhook-cert-dir" | "cert-dir" => Some("\"$STANCHION_WEBHOOK_CERT_DIR\""),
        _ => ["bind-address", "metrics-addr", "probe-addr"].iter().any(|end| flag.ends_with(end)).then_some("0"),
    }
}

fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rig::Certificate;
    use crate::scenario::Manifest;

    const DEPLOYMENT: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: manager}
spec:
  template:
    spec:
      containers:
      - args: [--leader-elect, '--metrics-bind-address=:8443', --webhook-cert-path=/certs, --ca, /certs/ca.crt,
          --config, /a.yaml, --mode, it's]
        volumeMounts: [{name: certs, mountPath: /certs}]
      volumes: [{name: certs, secret: {secretName: certs}}]
";

    #[test]
    fn the_manager_is_found_among_several_commands() {
        let directory = tempfile::tempdir().unwrap();
        let [agent, operator] = ["agent.go", "operator.go"].map(|name| directory.path().join(name));
        fs::write(&agent, "serve()").unwrap();
        fs::write(&operator, "ctrl.NewManager(config, options)").unwrap();
        assert_eq!(only_manager(vec![agent.clone(), operator.clone()]), Some(operator.clone()));
        assert_eq!(only_manager(vec![agent.clone()]), Some(agent));
        assert_eq!(only_manager(vec![operator.clone(), operator]), None);
    }

    #[test]
    fn the_manager_gets_no_shared_port_and_no_file_of_its_image() {
        let certificate = Certificate::issue(&[]).unwrap();
        let container = Container::new(&Manifest::of(DEPLOYMENT), &[], &certificate, Path::new("/root"));
        let source = r#"flag.StringVar(&probe, "health-probe-bind-address", ":8081", "") flag.Bool("other", true, "")"#;
        let arguments = Arguments::of(&container);
        assert_eq!(
            arguments.words(source).unwrap(),
            concat!(
                r#" '--ca=/root/certs/ca.crt' '--mode=it'\''s' --health-probe-bind-address=0 --metrics-bind-address=0"#,
                r#" --webhook-cert-path="$STANCHION_WEBHOOK_CERT_DIR""#
            )
        );
        assert!(arguments.warnings.iter().any(|warning| warning.contains("--config=/a.yaml")));
    }
}
