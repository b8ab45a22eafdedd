//! Translates the flags of `kube-apiserver` into those of `stanchion server`.

use super::flags::Flags;
use super::scratch::Scratch;
use super::{Error, assets, ignored, mistakes, test_output};
use crate::server;
use crate::server::flag_values::parse_bool;
use crate::terminal::say;
use apiserver::admission::plugins::Plugins;
use apiserver::auth::{SigningKey, VerifyingKey};
use clap::{Arg, ArgAction, Command, CommandFactory, Parser};
use object::internal::version::{self, Version};
use std::any::TypeId;
use std::path::Path;

/// Flags that are handled here and have no flag of the same name in `stanchion server`.
const TRANSLATED: [&str; 8] = [
    "admission-control",
    "bind-address",
    "cert-dir",
    "etcd-servers",
    "help",
    "logging-format",
    "secure-port",
    "version",
];

#[derive(Debug, Parser)]
#[command(name = "kube-apiserver", disable_version_flag = true)]
struct Server {
    #[command(flatten)]
    args: server::Args,
}

/// Runs the API server until it is signalled or its parent exits. `assets` is the directory that it was started from.
pub fn run(words: &[String], assets: Option<&Path>) -> Result<(), Error> {
    serve(words, assets).inspect_err(|error| test_output::report_failure(&error.to_string()))
}

fn serve(words: &[String], assets: Option<&Path>) -> Result<(), Error> {
    let mut flags = Flags::read(words)?;
    if flags.has("help") || flags.has("h") {
        help();
        return Ok(());
    }
    let selected = kubernetes_version(&mut flags, assets)?;
    version::select(selected);
    if flags.take("version").is_some() {
        say!("Kubernetes {}+stanchion-{}", selected.release(), env!("CARGO_PKG_VERSION"));
        return Ok(());
    }
    super::parent::exit_with_parent();
    let (etcd, prefix) = (flags.take("etcd-servers"), flags.take("etcd-prefix"));
    let command = Server::command();
    let mut translation = Translation::new(flags, &command);
    translation.set("kubernetes-version", selected);
    let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    translation.warnings.extend(mistakes::misspelled_variables(&command, variables));
    translation.warnings.iter().for_each(|warning| test_output::warn(warning));
    let parsed = Server::try_parse_from(&translation.words);
    let mut args = parsed.map_err(|error| mistakes::explain(&error, &command, &translation.words))?.args;
    let scratch = etcd.and_then(|servers| {
        let reserved = Scratch::reserve(&servers, prefix.as_deref().unwrap_or("/registry"));
        reserved.map_err(|why| translation.ignore("etcd-servers", format!("{why}; storing data in memory"))).ok()
    });
    args.scratch_store = scratch.as_ref().map(|scratch| scratch.directory.clone());
    args.ignored_flags = translation.ignored;
    server::run(args)
}

/// Returns the version from `--kubernetes-version`, a supported `--emulated-version`, the environment or the assets
/// directory, in that order. Removes the flags that it honors.
fn kubernetes_version(flags: &mut Flags, assets: Option<&Path>) -> Result<Version, Error> {
    let emulated =
        flags.values("emulated-version").last().and_then(|text| text.trim_start_matches("kube=").parse().ok());
    let variable = std::env::var("STANCHION_KUBERNETES_VERSION").ok().filter(|text| !text.is_empty());
    let selected = match (flags.take("kubernetes-version"), emulated, variable) {
        (Some(text), ..) => text.parse()?,
        (None, None, Some(text)) => text.parse().map_err(|error| format!("STANCHION_KUBERNETES_VERSION: {error}"))?,
        (None, Some(emulated), _) => emulated,
        (None, None, None) => assets.map(assets::version).transpose()?.unwrap_or_default(),
    };
    if emulated == Some(selected) {
        flags.take("emulated-version");
    }
    Ok(selected)
}

/// A command line for `stanchion server`, and the flags that were left out of it, with the reasons.
struct Translation {
    words: Vec<String>,
    ignored: Vec<(String, String)>,
    /// Probable mistakes, which are shown even if the log is not.
    warnings: Vec<String>,
}

impl Translation {
    fn new(mut flags: Flags, server: &Command) -> Self {
        let words = vec!["kube-apiserver".into(), "--in-memory".into()];
        let mut out = Translation { words, ignored: Vec::new(), warnings: Vec::new() };
        out.serving(&mut flags);
        out.admission_control(&mut flags);
        if flags.take("logging-format").as_deref() == Some("json") && !flags.has("log-format") {
            out.set("log-format", "json");
        }
        if !flags.has("service-account-extend-token-expiration") {
            out.set("service-account-extend-token-expiration", true);
        }
        // envtest runs no controller manager, but workloads cannot run without one.
        if setting(&flags, "controllers").is_none() && setting(&flags, "workloads").is_none_or(|mode| mode == "off") {
            out.set("controllers", "-*");
        }
        if setting(&flags, "config").is_some() {
            out.warnings.push("ignoring --config (STANCHION_CONFIG); use flags or variables under envtest".to_owned());
        }
        for (name, mut values) in flags.rest() {
            values.retain(|value| !value.is_empty());
            let Some(last) = values.last() else { continue };
            match server.get_arguments().find(|flag| flag.get_long() == Some(&name)) {
                Some(flag) if matches!(flag.get_action(), ArgAction::Append) => out.pass(flag, &name, &values),
                Some(flag) => out.pass(flag, &name, std::slice::from_ref(last)),
                None if ignored::is_harmless(&name, last) => {}
                None => {
                    out.warnings.extend(mistakes::misspelled_flag(server, &name));
                    out.ignore(&name, "Stanchion does not support this flag or value".to_owned());
                }
            }
        }
        out
    }

    fn serving(&mut self, flags: &mut Flags) {
        let address = flags.take("bind-address").unwrap_or_else(|| "127.0.0.1".to_owned());
        let port = flags.take("secure-port").unwrap_or_else(|| "6443".to_owned());
        let address = if address.contains(':') { format!("[{address}]") } else { address };
        self.set("listen", format!("{address}:{port}"));
        let given = flags.take("cert-dir");
        let directory = Path::new(given.as_deref().unwrap_or("/var/run/kubernetes"));
        let (certificate, key) = (directory.join("apiserver.crt"), directory.join("apiserver.key"));
        if flags.has("tls-cert-file") {
            return;
        }
        if certificate.is_file() && key.is_file() {
            self.set("tls-cert-file", certificate.display());
            self.set("tls-private-key-file", key.display());
        } else if given.is_some() {
            self.ignore("cert-dir", "it has no apiserver.crt and apiserver.key; using a temporary certificate".into());
        }
    }

    /// Translates the deprecated flag that lists all enabled plugins.
    fn admission_control(&mut self, flags: &mut Flags) {
        let listed: Vec<String> = flags.values("admission-control").join(",").split(',').map(str::to_owned).collect();
        if flags.take("admission-control").is_none() {
            return;
        }
        if let Err(why) = Plugins::new(&listed, &[]) {
            return self.ignore("admission-control", why);
        }
        self.set("enable-admission-plugins", listed.join(","));
        for name in Plugins::default().names().filter(|name| !listed.iter().any(|listed| listed == name)) {
            self.set("disable-admission-plugins", name);
        }
    }

    fn pass(&mut self, flag: &Arg, name: &str, values: &[String]) {
        if let Err(why) = values.iter().try_for_each(|value| check_file(name, Path::new(value))) {
            return self.ignore(name, why.to_string());
        }
        for value in values {
            let boolean = parse_bool(value).filter(|_| flag.get_value_parser().type_id() == TypeId::of::<bool>());
            match (flag.get_action(), boolean) {
                (ArgAction::SetTrue, Some(true)) => self.words.push(format!("--{name}")),
                (ArgAction::SetTrue, Some(false)) => {}
                (_, Some(boolean)) => self.set(name, boolean),
                _ => self.set(name, value),
            }
        }
    }

    fn set(&mut self, name: &str, value: impl std::fmt::Display) {
        self.words.push(format!("--{name}={value}"));
    }

    fn ignore(&mut self, name: &str, why: String) {
        self.ignored.push((name.to_owned(), why));
    }
}

/// Returns the value of a flag, or else of its variable.
fn setting(flags: &Flags, name: &str) -> Option<String> {
    flags.values(name).last().cloned().or_else(|| std::env::var(format!("STANCHION_{}", name.to_uppercase())).ok())
}

/// Checks a file without which a test environment can still run. Test harnesses often pass placeholders for these, so an
/// unusable one is a warning rather than an error. A file that restricts access is never among them.
fn check_file(flag: &str, path: &Path) -> Result<(), Error> {
    match flag {
        "service-account-signing-key-file" => drop(SigningKey::from_pem(&std::fs::read(path)?)?),
        "service-account-key-file" => drop(VerifyingKey::all_from_pem(&std::fs::read(path)?)?),
        "proxy-client-cert-file" | "proxy-client-key-file" | "requestheader-client-ca-file" => {
            drop(std::fs::read(path)?)
        }
        _ => {}
    }
    Ok(())
}

/// Prints the flag names, which envtest reads to detect the server's features.
fn help() {
    say!("Stanchion's API server, running as kube-apiserver. Flags:\n");
    let command = Server::command();
    // envtest would pass --insecure-port if it were listed.
    let mut names: Vec<&str> = ignored::names().chain(TRANSLATED).filter(|name| *name != "insecure-port").collect();
    names.extend(command.get_arguments().filter_map(Arg::get_long));
    names.sort_unstable();
    names.dedup();
    names.iter().for_each(|name| say!("      --{name}"));
    say!("\nOther flags are ignored with a warning, including:\n");
    ignored::UNSUPPORTED.split(' ').for_each(|name| say!("      --{name}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translate(line: &str) -> Translation {
        let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let translation = Translation::new(Flags::read(&words).unwrap(), &Server::command());
        Server::try_parse_from(&translation.words).unwrap();
        translation
    }

    #[test]
    fn flags_follow_the_rules_of_go() {
        for (line, expected) in [
            ("--bind-address=::1 --secure-port 4443", "--listen=[::1]:4443"),
            ("--authorization-mode=Node --authorization-mode=RBAC", "=Node --authorization-mode=RBAC"),
            ("--event-ttl=1m --event_ttl=2m", "--event-ttl=2m"),
            ("--allow-privileged=F", "--allow-privileged=false"),
            ("--manager=true --v=1", "--manager --v=1"),
            ("--admission-control=AlwaysAdmit", "--disable-admission-plugins=LimitRanger"),
        ] {
            let words = translate(line).words.join(" ");
            assert!(words.contains(expected), "{line}: {words}");
        }
    }

    #[test]
    fn only_flags_that_would_change_behavior_are_reported() {
        let line =
            "--watch-cache=false --profiling=0 --emulated-version=1.32 --misspelt --service-account-key-file=/dev/null";
        let ignored: Vec<String> = translate(line).ignored.into_iter().map(|(name, _)| name).collect();
        assert_eq!(ignored, ["emulated-version", "misspelt", "service-account-key-file"]);
    }
}
