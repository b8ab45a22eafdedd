//! Keeps one of upstream's programs running, and passes its messages to the server's log.

use super::Access;
use crate::server::kubeconfig;
use crate::server::pki::{self, PkiError};
use object::internal::version;
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

const FIRST_DELAY: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(30);
/// A program that ends sooner has ended early. The kubelet uses the same time for a crash loop.
const STABLE_RUN: Duration = Duration::from_secs(600);
/// The number of early ends in a row at which a program counts as failing.
const FAILING_ENDS: u32 = 3;
/// How long a program may take to print its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);
/// A controller that kube-controller-manager has from this minor version on, as it appears in the arguments.
const LATER_CONTROLLER: (&str, i64) = ("device-taint-eviction-controller,", 33);
/// Kills its process group when its input closes. That happens even if the server is killed.
const GUARD: &str = "trap '' HUP INT TERM; read line; kill -9 0";

/// kube-scheduler or kube-controller-manager.
#[derive(Clone)]
pub struct Program {
    pub(super) name: &'static str,
    pub(super) path: PathBuf,
    pub(super) arguments: Vec<String>,
    pub(super) restarts: Arc<AtomicU64>,
    /// Why the program keeps ending, and when it counts as recovered.
    pub(super) failure: Arc<Mutex<Option<(String, Instant)>>>,
}

/// Why a program does not run.
#[derive(Debug, thiserror::Error)]
enum Stopped {
    #[error("has no credentials: {0}")]
    Credentials(#[from] PkiError),
    #[error("failed to start: {0}")]
    Start(#[from] io::Error),
    #[error("ended with {0}")]
    Silently(ExitStatus),
    #[error("ended with {0}: {1}")]
    WithMessage(ExitStatus, String),
}

/// The early ends of a program since its last stable run.
#[derive(Default)]
struct CrashLoop {
    ends: u32,
    longest_run: Duration,
}

impl CrashLoop {
    /// Records the end of a run. Returns how long the program counts as failing, if it does.
    fn record(&mut self, run: Duration) -> Option<Duration> {
        if run >= STABLE_RUN {
            *self = CrashLoop::default();
            return None;
        }
        self.ends = self.ends.saturating_add(1);
        self.longest_run = self.longest_run.max(run);
        // By then the program has been restarted, and has clearly outlived its failed runs.
        (self.ends >= FAILING_ENDS).then(|| (LONGEST_DELAY + self.longest_run) * 2)
    }
}

impl Program {
    /// Runs the program, and restarts it with exponential backoff. Dropping the future kills it.
    pub(in crate::server) async fn supervise(mut self, access: Access) {
        let (controller, since) = LATER_CONTROLLER;
        // Only this program's arguments depend on its version.
        if self.name != super::CONTROLLER_MANAGER {
            tokio::join!(self.restart_forever(&access), self.check_version());
        } else if self.check_version().await.is_some_and(|minor| minor < since) {
            self.arguments.iter_mut().take(1).for_each(|own| *own = own.replace(controller, ""));
        }
        self.restart_forever(&access).await;
    }

    /// Returns the name of the program's health check, and a function that returns why it fails.
    pub(in crate::server) fn check(&self) -> (&'static str, impl Fn() -> Option<String> + Send + Sync + use<>) {
        let failure = self.failure.clone();
        let probe = move || {
            let failure = failure.lock().unwrap_or_else(PoisonError::into_inner).clone();
            failure.filter(|(_, until)| Instant::now() < *until).map(|(why, _)| why)
        };
        (self.name, probe)
    }

    async fn restart_forever(&self, access: &Access) {
        let mut delay = FIRST_DELAY;
        let mut crashes = CrashLoop::default();
        loop {
            let started = Instant::now();
            let Err(stopped) = self.run(access).await;
            self.restarts.fetch_add(1, Ordering::Relaxed);
            if started.elapsed() > LONGEST_DELAY {
                delay = FIRST_DELAY;
            }
            // The check is public, so the program's message stays in the log.
            let failure = crashes
                .record(started.elapsed())
                .map(|time| (format!("{} keeps ending; see the log", self.name), Instant::now() + time));
            *self.failure.lock().unwrap_or_else(PoisonError::into_inner) = failure;
            tracing::error!(path = %self.path.display(), "{} {stopped}; restarting it in {delay:?}", self.name);
            tokio::time::sleep(delay).await;
            delay = LONGEST_DELAY.min(delay * 2);
        }
    }

    async fn run(&self, access: &Access) -> Result<std::convert::Infallible, Stopped> {
        let mut command = Command::new(&self.path);
        // Only the elected server runs the programs, so they need no election of their own.
        command
            .arg("--kubeconfig")
            .arg(self.write_kubeconfig(access)?)
            .args(["--leader-elect=false", "--secure-port=0"]);
        command.args(&self.arguments).env_remove("HTTPS_PROXY").env_remove("https_proxy");
        let name = self.name;
        let (status, message) = run_guarded(command, move |line| log(name, line)).await?;
        // The last message of a program that was killed does not explain its end.
        let is_explained = status.code().is_some() && !message.is_empty();
        Err(if is_explained { Stopped::WithMessage(status, message) } else { Stopped::Silently(status) })
    }

    /// Writes a kubeconfig that names the files of the certificate, because client-go reloads those after a renewal.
    fn write_kubeconfig(&self, Access { url, pki, serving }: &Access) -> Result<PathBuf, PkiError> {
        let name = self.name;
        pki.ensure_component(name)?;
        let server_name = kubeconfig::server_name(url, serving)?.unwrap_or_default();
        let text = format!(
            "apiVersion: v1
kind: Config
clusters: [{{name: stanchion, cluster: {{server: '{url}', tls-server-name: {server_name:?}, certificate-authority-data: {}}}}}]
users: [{{name: {name}, user: {{client-certificate: {name}.crt, client-key: {name}.key}}}}]
contexts: [{{name: stanchion, context: {{cluster: stanchion, user: {name}}}}}]
current-context: stanchion
",
            kubeconfig::authority_data(pki, serving)?
        );
        let path = pki.file(&format!("{name}.kubeconfig"));
        if pki::read(&path).ok().as_ref() != Some(&text) {
            pki::write(&path, &text, 0o600)?;
        }
        Ok(path)
    }

    /// Returns the minor version, and warns if it is outside upstream's skew policy. A newer program waits forever for APIs
    /// that are not served.
    async fn check_version(&self) -> Option<i64> {
        let mut command = Command::new(&self.path);
        command.arg("--version");
        let (_, reported) = tokio::time::timeout(VERSION_TIMEOUT, run_guarded(command, |_| {})).await.ok()?.ok()?;
        let served = version::selected();
        let minor = |version: &str| version.split('.').nth(1)?.parse::<i64>().ok();
        if let Some((own, other)) = minor(&served.to_string()).zip(minor(&reported))
            && !(own - 1..=own).contains(&other)
        {
            tracing::error!(
                "{} is {reported}, which may not work with this server: install version {served}, or see --kubernetes-version",
                self.path.display()
            );
        }
        minor(&reported)
    }
}

/// Appends the counters of restarts in Prometheus's text format.
pub fn write_metrics(programs: &[Program], text: &mut String) {
    const NAME: &str = "stanchion_program_restarts_total";
    if !programs.is_empty() {
        text.push_str(&format!("# HELP {NAME} Restarts of a supervised program.\n# TYPE {NAME} counter\n"));
    }
    for Program { name, restarts, .. } in programs {
        text.push_str(&format!("{NAME}{{program=\"{name}\"}} {}\n", restarts.load(Ordering::Relaxed)));
    }
}

/// Runs a command until it ends or the future is dropped. Returns its status, and the line that best explains that.
async fn run_guarded(
    mut command: Command,
    each_line: impl Fn(&str) + Send + 'static,
) -> io::Result<(ExitStatus, String)> {
    let ((watched, _lifeline), (output, input)) = (io::pipe()?, io::pipe()?);
    let mut guard = Command::new("/bin/sh");
    guard.args(["-c", GUARD]).process_group(0).stdin(watched).stdout(Stdio::null()).stderr(Stdio::null());
    let mut guard = guard.spawn()?;
    command.process_group(guard.id().cast_signed()).stdin(Stdio::null()).stdout(input.try_clone()?).stderr(input);
    tokio::task::spawn_blocking(move || guard.wait());
    let mut child = command.spawn()?;
    // The output ends only when no copy of the pipe is left.
    drop(command);
    tokio::task::spawn_blocking(move || {
        let message = read_lines(output, each_line);
        Ok((child.wait()?, message))
    })
    .await?
}

/// Returns the last line, or the one that a stack trace or a usage text follows.
fn read_lines(output: impl Read, each_line: impl Fn(&str)) -> String {
    let mut message = String::new();
    for line in BufReader::new(output).split(b'\n').map_while(Result::ok).filter(|line| !line.is_empty()) {
        let line = String::from_utf8_lossy(&line);
        each_line(&line);
        if !["panic: ", "fatal error: ", "Error: "].iter().any(|prefix| message.starts_with(prefix)) {
            message = line.into_owned();
        }
    }
    message
}

/// Logs klog's errors as warnings, and all other lines as information.
fn log(program: &str, line: &str) {
    match (line.as_bytes(), line.split_once("] ")) {
        ([b'E' | b'F', b'0'..=b'9', ..], Some((_, message))) => tracing::warn!(program, "{message}"),
        _ => tracing::info!(program, "{line}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_crash_loop_fails_until_after_the_next_crash() {
        let mut crashes = CrashLoop::default();
        let failing = [32, 32, 32, 300, 600, 0].map(|run| Some(crashes.record(Duration::from_secs(run))?.as_secs()));
        assert_eq!(failing, [None, None, Some(124), Some(660), None, None]);
    }
}
