//! Runs the `helm` program with a minimal environment and within the limits.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::{self, Child, Stdio};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use client::Response;
use futures_util::future::BoxFuture;
use object::{Value, json, map};
use parking_lot::Mutex;

use super::command::{ARCHIVE, Command, Version};
use super::error::Result;
use super::gateway::{Address, Gateway, serve_in_memory};
use super::settings::Settings;
use super::substitute;
use super::tracked::Target;
use super::workspace::Workspace;

const POLL: Duration = Duration::from_millis(10);
const OUT_OF_MEMORY: &str = "it ran out of memory (--helm-memory-limit)";
/// The largest file that Helm can write, including its output, in bytes.
const MAX_FILE: u64 = 64 << 20;
/// The part of Helm's errors that is read, in bytes.
const MAX_ERRORS: u64 = 256 << 10;
/// The longest error message, in characters.
const MAX_MESSAGE: usize = 2000;

/// The version of the program, with its path and modification time.
static VERSION: Mutex<Option<((PathBuf, SystemTime), Version)>> = Mutex::new(None);

/// Runs a command for a release. `handle` responds to Helm's requests.
pub(super) async fn run<'a>(
    settings: &Settings,
    command: &Command,
    target: &Target,
    handle: impl Fn(http::Request<Bytes>) -> BoxFuture<'a, Response>,
) -> Result<()> {
    output(settings, command, target, handle).await.map(drop)
}

/// Like [`run`], and returns the standard output.
pub(super) async fn output<'a>(
    settings: &Settings,
    command: &Command,
    target: &Target,
    handle: impl Fn(http::Request<Bytes>) -> BoxFuture<'a, Response>,
) -> Result<String> {
    let input = command.deployment().map(|deployment| deployment.values.clone()).unwrap_or_default();
    let arguments = |version| command.arguments(version, &target.namespace, &target.name);
    let outcome = if let Some(model) = substitute::configured() {
        let arguments = arguments(Version::parse(model.version)?)?;
        serve_in_memory(handle, |client| (model.run)(arguments, input, client))
            .await
            .map_err(|error| error.to_string().into())
    } else {
        let gateway = Gateway::bind().await?;
        let (program, workspace, address) = (settings.locate()?, Workspace::create()?, gateway.address.clone());
        let helm = Helm { settings, program, workspace, address };
        fs::write(helm.workspace.path().join("kubeconfig"), kubeconfig(&helm.address.url()))?;
        if let Some(deployment) = command.deployment() {
            fs::write(helm.workspace.path().join(ARCHIVE), &deployment.chart.archive)?;
        }
        gateway.serve(handle, helm.execute(&arguments(helm.version().await?)?, input)).await
    };
    Ok(outcome.map_err(|reason| format!("helm {} {}: {reason}", command.verb(), target.name))?)
}

struct Helm<'a> {
    settings: &'a Settings,
    program: PathBuf,
    workspace: Workspace,
    address: Address,
}

/// A process that is killed when its operation is dropped.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

impl Helm<'_> {
    async fn version(&self) -> Result<Version> {
        let file = (self.program.clone(), self.program.metadata()?.modified()?);
        let known = VERSION.lock().clone();
        if let Some((_, version)) = known.filter(|(known, _)| *known == file) {
            return Ok(version);
        }
        let output = self.execute(&["version".to_owned(), "--short".to_owned()], Vec::new()).await;
        let failed = |reason| format!("helm version: {reason}; --helm-binary must name the program itself");
        let version = Version::parse(&output.map_err(failed)?)?;
        *VERSION.lock() = Some((file, version));
        Ok(version)
    }

    /// Returns the standard output.
    async fn execute(&self, arguments: &[String], input: Vec<u8>) -> Result<String> {
        let mut running = Running(self.command()?.args(arguments).spawn()?);
        self.workspace.note_process(running.0.id())?;
        // Helm renders nothing before it has read its input.
        limit(&running.0, self.settings)?;
        if let Some(mut stdin) = running.0.stdin.take() {
            tokio::task::spawn_blocking(move || stdin.write_all(&input));
        }
        let started = tokio::time::Instant::now();
        let status = loop {
            match running.0.try_wait()? {
                Some(status) => break status,
                None if started.elapsed() > self.settings.timeout => {
                    let limit = object::duration::to_text(self.settings.timeout);
                    return Err(format!("it did not finish within {limit} (--helm-timeout)").into());
                }
                None if resident_memory(&running.0).is_some_and(|used| used > self.settings.memory) => {
                    return Err(OUT_OF_MEMORY.into());
                }
                None => tokio::time::sleep(POLL).await,
            }
        };
        if status.success() {
            return Ok(self.output("stdout", MAX_FILE)?);
        }
        let errors = self.output("stderr", MAX_ERRORS)?.replace(&self.address.url(), "");
        Err(failure(&errors).unwrap_or_else(|| status.to_string()).into())
    }

    fn command(&self) -> io::Result<process::Command> {
        let directory = self.workspace.path();
        let mut command = process::Command::new(&self.program);
        command
            .current_dir(directory)
            .env_clear()
            // The program may be a script of a version manager.
            .envs(std::env::var_os("PATH").map(|path| ("PATH", path)))
            .envs([("HOME", directory), ("TMPDIR", directory), ("KUBECONFIG", &directory.join("kubeconfig"))])
            // The gateway rejects every request that is meant for another host.
            .envs([("HTTP_PROXY", &self.address.origin), ("HTTPS_PROXY", &self.address.origin)])
            .env("GOMAXPROCS", "2")
            .env("GOMEMLIMIT", (self.settings.memory / 2).to_string())
            .stdin(Stdio::piped())
            .stdout(File::create(directory.join("stdout"))?)
            .stderr(File::create(directory.join("stderr"))?);
        Ok(command)
    }

    fn output(&self, name: &str, limit: u64) -> io::Result<String> {
        let mut bytes = Vec::new();
        File::open(self.workspace.path().join(name))?.take(limit).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

/// Sets limits that the kernel enforces, even if the manager is killed.
#[cfg(target_os = "linux")]
fn limit(child: &Child, settings: &Settings) -> io::Result<()> {
    use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

    /// The address space that Go reserves without using it. The kernel cannot limit what Go really uses.
    const RESERVED: u64 = 3 << 30;

    // If the machine runs out of memory, the kernel kills Helm rather than the manager.
    _ = fs::write(format!("/proc/{}/oom_score_adj", child.id()), "1000");
    let seconds = settings.timeout.as_secs().max(1);
    let limits = [
        (Resource::As, settings.memory.saturating_add(RESERVED)),
        (Resource::Fsize, MAX_FILE),
        (Resource::Cpu, seconds),
        (Resource::Core, 0),
    ];
    for (resource, most) in limits {
        let most = Some(getrlimit(resource).maximum.map_or(most, |own| own.min(most)));
        prlimit(Some(Pid::from_child(child)), resource, Rlimit { current: most, maximum: most })?;
    }
    Ok(())
}

#[cfg(not(target_os = "linux"))]
fn limit(_: &Child, _: &Settings) -> io::Result<()> {
    Ok(())
}

/// Returns the memory that a process has allocated, in bytes. Only Linux reports it.
fn resident_memory(child: &Child) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", child.id())).ok()?;
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name));
    let kibibytes: u64 = field("RssAnon:").or(field("VmRSS:"))?.trim_end_matches("kB").trim().parse().ok()?;
    Some(kibibytes << 10)
}

fn kubeconfig(server: &str) -> String {
    let named = |key: &str, value| vec![map! { "name" => "target", key => value }];
    json::to_string(&Value::from(map! {
        "apiVersion" => "v1",
        "kind" => "Config",
        "clusters" => named("cluster", map! { "server" => server }),
        "contexts" => named("context", map! { "cluster" => "target" }),
        "current-context" => "target",
    }))
}

/// Returns the error in Helm's output, without the warnings before it.
fn failure(output: &str) -> Option<String> {
    let start = output.match_indices("Error: ").find(|(at, _)| *at == 0 || output[..*at].ends_with('\n'));
    let message = match start {
        Some((at, label)) => &output[at + label.len()..],
        None if ["out of memory", "cannot allocate memory", "pthread_create"].iter().any(|it| output.contains(it)) => {
            OUT_OF_MEMORY
        }
        None => output.lines().next()?,
    };
    Some(message.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(MAX_MESSAGE).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_is_found_among_warnings() {
        assert_eq!(failure("W1 Error: old API\nError: failed:\n\t* a\n").unwrap(), "failed: * a");
        assert!(failure("fatal error: runtime: out of memory\n\ngoroutine 1").unwrap().contains("--helm-memory-limit"));
        assert_eq!(failure(""), None);
    }
}
