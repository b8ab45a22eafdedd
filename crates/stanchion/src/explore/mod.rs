//! `stanchion explore`: flags, signals and exit codes.

mod output;

use crate::cluster::Failure;
use crate::server::pki::{self, Pki};
use crate::terminal::{Progress, note};
use ::explore::state::Ignore;
use ::explore::{
    Checks, Environment, ExtraFault, Limit, Options, Oracle, Outcome, Parallelism, Replay, Report, Scenario, Scope,
    Step, Timing, Verdict, parse_name,
};
use apiserver::http::{Tls, TlsFiles, server_config};
use object::duration::positive;
use object::internal::version::{self, Version};
use std::io::IsTerminal;
use std::num::NonZeroUsize;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// The exit code if there is no result. It differs from the code for findings.
const ERROR: u8 = 2;
const INTERRUPTED: u8 = 130;
/// The number of generated edits with `--thorough`.
const EDITS: usize = 20;
/// The number of selected perturbations with `--thorough`.
const PERTURBATIONS: usize = 100;
const TIME: Duration = Duration::from_secs(10 * 60);
/// Keeps the whole command under ten minutes if Go has cached the dependencies.
const PROJECT_TIME: Duration = Duration::from_secs(9 * 60);

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// The flags of `stanchion explore`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Steps to take, in order: a manifest to apply, delete:FILE or run:COMMAND [default: a kubebuilder project's samples]
    #[arg(value_name = "STEP")]
    steps: Vec<Step>,

    /// Shell command that runs the operator in the foreground, with KUBECONFIG set [default: a kubebuilder project's manager]
    #[arg(long, value_name = "COMMAND")]
    operator: Option<String>,

    /// File or directory of manifests to apply before the operator starts; can be repeated
    #[arg(long, value_name = "PATH")]
    setup: Vec<PathBuf>,

    /// Run the operator with the roles of this ServiceAccount, instead of every permission; `none` also overrides those of a project
    #[arg(long, value_name = "NAMESPACE/NAME")]
    service_account: Option<String>,

    /// Also revert each edit, and delete and recreate each new object
    #[arg(long)]
    derive: bool,

    /// Use every oracle and fault, 20 generated edits and 100 perturbations, unless their flags specify others
    #[arg(long)]
    thorough: bool,

    /// Expectations to check without a fault: history, restart, repair or deletion
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = parse_name::<Oracle>)]
    oracle: Vec<Oracle>,

    /// Further faults to inject: conflict or failed-read
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = parse_name::<ExtraFault>)]
    fault: Vec<ExtraFault>,

    /// Number of edits to generate from the CRDs; 0 disables them
    #[arg(long, value_name = "NUMBER")]
    edits: Option<usize>,

    /// Number of perturbations to test apart from upgrades, the most promising first, or `all` [default: all, or 100 with --thorough or in a project]
    #[arg(long, value_name = "NUMBER", value_parser = number_or_all)]
    perturbations: Option<NonZeroUsize>,

    /// Seed that selects the generated edits and the perturbations
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    seed: u64,

    /// Shell command that runs an earlier version of the operator, to upgrade from after each step; in a project, also the directory of its checkout
    #[arg(long, value_name = "COMMAND")]
    upgrade_from: Option<String>,

    /// CEL expression that must be true after every commit, or after those of one kind; can be repeated
    #[arg(long, value_name = "[KIND:]EXPRESSION")]
    invariant: Vec<String>,

    /// Route the setup's webhooks to the operator, which gets STANCHION_WEBHOOK_PORT and STANCHION_WEBHOOK_CERT_DIR
    #[arg(long)]
    webhooks: bool,

    /// Keep Pods pending, except those of Jobs, for an operator that would otherwise wait for an answer from its Pods
    #[arg(long)]
    pending_pods: bool,

    /// Limits that do not prevent a pass: rejected, never-ready, unstable, unrepeated, incomplete, missing-work, destructive or unverified
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = parse_name::<Limit>)]
    accept: Vec<Limit>,

    /// Repeat the finding in this file; other flags override or extend its settings
    #[arg(long, value_name = "FILE", conflicts_with_all = ["steps", "derive", "thorough", "oracle", "fault", "edits", "perturbations", "seed"])]
    replay: Option<PathBuf>,

    /// Objects or fields not to compare, such as Secret/tls-* or Database:status.attempts; can be repeated
    #[arg(long, value_name = "PATTERN")]
    ignore: Vec<Ignore>,

    /// Another kind whose objects must not be deleted and recreated; can be repeated
    #[arg(long, value_name = "KIND")]
    data_kind: Vec<String>,

    /// Time limit of the exploration, without the builds; unfinished work prevents a pass [default: 10m, or 9m in a project]
    #[arg(long, value_name = "TIME", value_parser = positive)]
    time: Option<Duration>,

    /// Number of parallel runs [default: six per core, up to 16; with oracles, up to three times as many while the machine has room]
    #[arg(short, long, value_name = "NUMBER")]
    jobs: Option<NonZeroUsize>,

    /// Time without a change after which a step is complete, with or without a fault [default: 6s]
    #[arg(long, value_name = "TIME", value_parser = positive)]
    settle: Option<Duration>,

    /// Time without a change after which a wrong state is a finding [default: 15s]
    #[arg(long, value_name = "TIME", value_parser = positive)]
    patience: Option<Duration>,

    /// Maximum time for the operator to start, and for a step to settle [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = positive)]
    timeout: Option<Duration>,

    /// Kubernetes version to behave as [default: that of the server command]
    #[arg(long, value_name = "VERSION")]
    kubernetes_version: Option<Version>,

    /// Directory for the replay file, the timeline and the operator's log of each finding
    #[arg(long, value_name = "DIR", default_value = "explore")]
    output_dir: PathBuf,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = output::Format::Text)]
    output: output::Format,
}

/// Runs the command.
pub fn run(args: &Args) -> ExitCode {
    let verdict = explore(args).unwrap_or_else(|error| {
        note!("stanchion: {error}");
        output::publish_failure(&Outcome::failed(error.to_string()), args.output);
        Verdict::NoResult
    });
    let code = match verdict {
        _ if IS_INTERRUPTED.load(Ordering::Relaxed) => INTERRUPTED,
        Verdict::Pass => 0,
        Verdict::Findings => 1,
        Verdict::NoResult => ERROR,
    };
    code.into()
}

/// Explores and prints the outcome. After an error, nothing has been printed.
fn explore(args: &Args) -> Result<Verdict, Failure> {
    let replay = args.replay.as_deref().map(Replay::read).transpose()?;
    let scenario = args.scenario(replay.as_ref().map(|replay| replay.scenario.clone()).unwrap_or_default());
    let checks = args.checks(replay.as_ref().map(|replay| replay.checks.clone()).unwrap_or_default());
    if let Some(version) = &scenario.kubernetes_version {
        version::select(version.parse()?);
    }
    output::check_writable(&args.output_dir)?;
    let _signals = catch_signals()?;
    let private = std::fs::Permissions::from_mode(0o700);
    let directory = tempfile::Builder::new().prefix("stanchion-explore-").permissions(private).tempdir()?;
    let progress = Mutex::new(Progress::new("exploring"));
    let show = |text: &str| {
        if let (Ok(mut progress), true) = (progress.lock(), std::io::stderr().is_terminal()) {
            progress.say(text);
        }
    };
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let options = Options {
        scope: replay.as_ref().map_or(if args.derive { Scope::Derived } else { Scope::Steps }, Scope::Replay),
        time: args.time.unwrap_or(if checks.project { PROJECT_TIME } else { TIME }),
        // A run spends most of its time waiting.
        jobs: args.jobs.map_or((cores * 6).min(16), usize::from),
        is_interrupted: &IS_INTERRUPTED,
        progress: &|report: &Report| show(&output::progress(report)),
    };
    show("undisturbed runs");
    let is_fixed = args.jobs.is_some() || checks.oracles.is_empty();
    let parallelism = if is_fixed { Parallelism::Fixed } else { Parallelism::Elastic };
    let outcome = ::explore::investigate(&environment(directory.path())?, &scenario, &checks, &options, parallelism)?;
    drop(progress);
    if let Err(error) = output::publish(&outcome, &args.output_dir, args.output) {
        note!("stanchion: {error}");
        return Ok(Verdict::NoResult);
    }
    Ok(outcome.verdict())
}

impl Args {
    /// Returns checks with the flags applied. A command line without an operator or without steps is for a project.
    fn checks(&self, mut checks: Checks) -> Checks {
        let is_project = self.replay.is_none() && (self.operator.is_none() || self.steps.is_empty());
        let is_thorough = self.thorough || is_project;
        checks.oracles.extend(if is_thorough && self.oracle.is_empty() { &Oracle::ALL[..] } else { &self.oracle });
        checks.faults.extend(if is_thorough && self.fault.is_empty() { &ExtraFault::ALL[..] } else { &self.fault });
        checks.invariants.extend_from_slice(&self.invariant);
        checks.accept.extend(&self.accept);
        Checks {
            upgrade_from: self.upgrade_from.clone().or(checks.upgrade_from),
            webhooks: checks.webhooks || self.webhooks || is_project,
            pending_pods: checks.pending_pods || self.pending_pods,
            project: checks.project || is_project,
            edits: self.edits.unwrap_or(if is_thorough { EDITS } else { 0 }),
            perturbations: self.perturbations.map(usize::from).or(is_thorough.then_some(PERTURBATIONS)),
            seed: self.seed,
            ..checks
        }
    }

    /// Returns a scenario with the flags applied.
    fn scenario(&self, base: Scenario) -> Scenario {
        Scenario {
            operator: self.operator.clone().unwrap_or(base.operator),
            service_account: self.service_account.clone().or(base.service_account),
            kubernetes_version: self.kubernetes_version.map(|it| it.to_string()).or(base.kubernetes_version),
            setup: if self.setup.is_empty() { base.setup } else { self.setup.clone() },
            steps: [base.steps, self.steps.clone()].concat(),
            ignore: [base.ignore, self.ignore.clone()].concat(),
            data_kinds: [base.data_kinds, self.data_kind.clone()].concat(),
            timing: Timing {
                settle: self.settle.unwrap_or(base.timing.settle),
                patience: self.patience.unwrap_or(base.timing.patience),
                timeout: self.timeout.unwrap_or(base.timing.timeout),
            },
        }
    }
}

fn number_or_all(text: &str) -> Result<NonZeroUsize, ::explore::Error> {
    match text {
        "all" => Ok(NonZeroUsize::MAX),
        _ => text.parse().map_err(|_| ::explore::Error::Expected("a positive number or `all`")),
    }
}

fn environment(directory: &Path) -> Result<Environment, Failure> {
    let pki = Pki { folder: directory.join("pki") };
    pki.ensure(&["127.0.0.1".to_owned()])?;
    pki.service_account_key()?;
    let [certificate, key, authority] = ["server.crt", "server.key", "ca.crt"].map(|name| pki.file(name));
    Ok(Environment {
        directory: std::path::absolute(directory)?,
        authority: pki::read(&authority)?,
        signing_key: pki::read(&pki.file("sa.key"))?,
        tls: Arc::new(Tls::new(server_config(&TlsFiles { certificate, key, client_authorities: vec![authority] })?)),
    })
}

/// Turns the signals that end a command into [`IS_INTERRUPTED`], for as long as the result lives.
fn catch_signals() -> std::io::Result<tokio::runtime::Runtime> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_io().build()?;
    let _context = runtime.enter();
    crate::process::prepare()?;
    let hangup = (!ignores_hangup()).then(SignalKind::hangup);
    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::quit()].into_iter().chain(hangup) {
        let mut signal = signal(kind)?;
        runtime.spawn(async move { IS_INTERRUPTED.fetch_or(signal.recv().await.is_some(), Ordering::Relaxed) });
    }
    Ok(runtime)
}

/// Returns whether this process was started by `nohup`.
fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask & 1 == 1)
}
