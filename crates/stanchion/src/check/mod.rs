//! `stanchion check`: flags and terminal output.

pub mod charts;
mod cost;
mod gates;
mod inventory;
mod review;
mod revision;
mod schemas;
mod sources;

use crate::cluster::Failure;
use crate::terminal::{Colour, Style, escape, note, print, print_error};
use ::check::input;
use ::check::internal::{Configuration, Inventory, Network, Report, Settings, Sources};
use ::check::{Finding, Options, Outcome, Severity, internal, report};
use apiserver::settings::{PortRange, ServiceCidrs};
use application::internal::Semantics as ApplicationSemantics;
use clap::{Args as ClapArgs, ValueEnum};
use object::internal::version::Version;
use revision::Revision;
use runtime::internal::Semantics;
use std::collections::{BTreeSet, HashSet};
use std::io::{IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// Validate manifests offline, as the API server would.
///
/// Kustomizations are built, and charts rendered, with the kustomize, kubectl and helm on PATH.
/// CRDs, admission policies, Pod Security labels and LimitRanges among the files apply to the other objects.
#[derive(Debug, ClapArgs)]
#[command(after_help = "The exit code is 0 if the check passes, 1 if it fails, and 2 if some input cannot be read.")]
pub struct Args {
    #[command(flatten)]
    sources: sources::SourceArgs,

    /// Kubernetes versions to validate for, separated by commas; with several, each finding lists its versions [default: 1.33]
    #[arg(long, value_name = "VERSION", env = "STANCHION_KUBERNETES_VERSION", value_delimiter = ',')]
    kubernetes_version: Vec<Version>,

    /// Feature gates of the cluster, for example HPAScaleToZero=true
    #[arg(long, value_name = "NAME=BOOL,...", value_delimiter = ',', value_parser = gates::parse)]
    feature_gates: Vec<gates::Switch>,

    /// The version whose rules apply, 0.4 or 0.5; use the manager's value [default: 0.4]
    #[arg(long, value_name = "VERSION", env = "STANCHION_SEMANTICS")]
    semantics: Option<Semantics>,

    /// The manager's --application-semantics, 0.2 or 0.3 [default: 0.3]
    #[arg(long, value_name = "VERSION", env = "STANCHION_APPLICATION_SEMANTICS")]
    application_semantics: Option<ApplicationSemantics>,

    /// Validate the objects that a parent process sends, for one of its versions
    #[arg(long, hide = true)]
    worker: bool,

    /// Also fail on warnings, objects without a CRD, and empty input
    #[arg(long)]
    strict: bool,

    /// Also fail on each release, path or object that could not be validated
    #[arg(long)]
    require_coverage: bool,

    /// The cluster's ranges for Services, which decide its IP families [default: dual-stack]
    #[arg(long, value_name = "CIDR[,CIDR]", value_parser = validated::<ServiceCidrs>)]
    service_cluster_ip_range: Option<String>,

    /// The cluster's range of node ports [default: 30000-32767]
    #[arg(long, value_name = "FIRST-LAST", value_parser = validated::<PortRange>)]
    service_node_port_range: Option<String>,

    /// Allow objects whose CRD is not among the files
    #[arg(long)]
    ignore_missing_schemas: bool,

    #[command(flatten)]
    schemas: schemas::SchemaArgs,

    /// Validate objects as updates of this file or directory, and report breaking CRD changes; can be repeated
    #[arg(long, value_name = "OLD")]
    previous: Vec<PathBuf>,

    /// Review the changes since the merge base with this Git revision, and fail only on new findings
    #[arg(long, value_name = "REVISION", conflicts_with = "previous")]
    base: Option<String>,

    /// Accept the change to an object, named as in the list of changes and optionally followed by @CLUSTER; can be repeated
    #[arg(long, value_name = "KIND/NAMESPACE/NAME")]
    accept: Vec<String>,

    /// Print each cluster with its deployers and their objects, and validate nothing
    #[arg(long, conflicts_with_all = ["previous", "base", "accept", "cost", "summary"])]
    inventory: bool,

    /// Also append the report in Markdown to this file
    #[arg(long, value_name = "FILE")]
    summary: Option<PathBuf>,

    /// Namespace of objects that specify none [default: default]
    #[arg(short, long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    namespace: Option<String>,

    /// Print the estimated cost of each CEL rule in the CRDs
    #[arg(long, conflicts_with_all = ["strict", "previous", "base", "accept", "summary"])]
    cost: bool,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    /// One line per finding, and a summary
    Text,
    /// One JSON object
    Json,
    /// JUnit XML, with one test case per object
    Junit,
    /// SARIF 2.1.0, for code scanning
    Sarif,
    /// GitHub Actions annotations
    Github,
    /// Markdown, for a pull request
    Markdown,
}

fn validated<T: std::str::FromStr>(text: &str) -> Result<String, T::Err> {
    text.parse::<T>().map(|_| text.to_owned())
}

impl Args {
    /// Returns the flags that the workers for all Kubernetes versions share.
    fn worker_flags(&self, switches: &[gates::Switch]) -> Vec<String> {
        let mut flags: Vec<String> = switches.iter().map(gates::flag).collect();
        flags.extend(self.semantics.map(|semantics| format!("--semantics={semantics}")));
        flags.extend(self.application_semantics.map(|given| format!("--application-semantics={}", given.name())));
        flags
    }

    /// Combines the flags with the configuration file.
    fn settings(&self, file: &Configuration) -> Settings {
        let versions =
            if self.kubernetes_version.is_empty() { &file.kubernetes_version } else { &self.kubernetes_version };
        let versions: BTreeSet<Version> = versions.iter().copied().collect();
        let options = Options {
            namespace: self.namespace.clone().or(file.namespace.clone()).unwrap_or(Options::default().namespace),
            strict: self.strict || file.strict,
            ignore_missing_schemas: self.ignore_missing_schemas || file.ignore_missing_schemas,
        };
        Settings {
            options,
            schemas: [&file.schemas[..], &self.schemas.schemas].concat(),
            validation: self.schemas.validate.or(file.validate),
            versions: versions.into_iter().collect(),
            require_coverage: !self.cost && (self.require_coverage || file.require_coverage),
            reports_releases: true,
            semantics: self.semantics.unwrap_or_default(),
            has_feature_gates: !self.feature_gates.is_empty() || !file.feature_gates.is_empty(),
            reviews: self.base.is_some() || !self.previous.is_empty() && self.semantics >= Some(Semantics::V0_5),
            accepted: self.accept.clone(),
            path_prefixes: Vec::new(),
            network: Network {
                service_cluster_ip_range: self
                    .service_cluster_ip_range
                    .clone()
                    .or(file.service_cluster_ip_range.clone()),
                service_node_port_range: self.service_node_port_range.clone().or(file.service_node_port_range.clone()),
            },
        }
    }
}

/// Runs the command.
pub fn run(args: Args) -> Result<ExitCode, Failure> {
    if let Err(error) = crate::semantics::select(args.semantics, args.application_semantics) {
        return Ok(unusable(&error.to_string()));
    }
    if args.worker {
        gates::select(&args.kubernetes_version, &args.feature_gates, false)?;
        internal::serve(std::io::stdin(), std::io::stdout())?;
        return Ok(ExitCode::SUCCESS);
    }
    let file = match args.sources.configuration() {
        Ok(file) => file,
        Err(error) => return Ok(unusable(&error.to_string())),
    };
    let mut settings = args.settings(&file);
    let switches = [&file.feature_gates[..], &args.feature_gates].concat();
    let worker_flags = args.worker_flags(&switches);
    let configuration = args.sources.configuration_file();
    let mut sources = args.sources.merge(file, &settings);
    if sources.paths.is_empty() {
        return Ok(unusable(
            "name the files to check, as in `stanchion check .`, or set paths in .stanchion-check.yaml",
        ));
    }
    if let Err(message) = gates::select(&settings.versions, &switches, true) {
        return Ok(unusable(&message));
    }
    if !args.accept.is_empty() && args.base.is_none() && args.previous.is_empty() {
        return Ok(unusable("--accept needs --base or --previous"));
    }
    sources.reserved.extend(args.previous.iter().cloned());
    if args.cost {
        sources.build = false;
        return print_costs(internal::read_repository(&sources), &settings, args.output);
    }
    if args.inventory {
        return Ok(print_inventory(&internal::read_repository(&sources), args.output));
    }
    let revisions =
        read_revisions(&mut sources, &args.previous, args.base.as_deref(), configuration.as_deref(), &mut settings);
    // The validation reads the previous schemas from the copy.
    let (previous, current, _copy) = match revisions {
        Ok(revisions) => revisions,
        Err(error) => return Ok(unusable(&error.to_string())),
    };
    let report = validate(&current, previous.as_ref(), &settings, &worker_flags)?;
    let exit_code = print_report(&current, report, args.output, args.summary.as_deref());
    // The process is about to exit; freeing every object would only delay it.
    std::mem::forget((current, previous));
    Ok(exit_code)
}

/// Reads the files of `--previous` or the revision of `--base`, and then the current ones. Records how their names differ.
/// The current findings include those about [`Revision::uncompared`].
fn read_revisions(
    current: &mut Sources,
    paths: &[PathBuf],
    base: Option<&str>,
    configuration: Option<&Path>,
    settings: &mut Settings,
) -> Result<(Option<Inventory>, Inventory, Option<Revision>), revision::Error> {
    let Some(base) = base else {
        let sources = Sources { require_coverage: current.require_coverage && settings.reviews, ..current.clone() };
        let prefixes = paths.iter().chain(&sources.paths).map(|path| path.join("").display().to_string());
        settings.path_prefixes = prefixes.collect();
        let previous = (!paths.is_empty()).then(|| internal::read_previous(&sources, paths));
        let inventory = internal::read_current(current, previous.as_ref());
        return Ok((previous, inventory, None));
    };
    let revision = Revision::check_out(current, base)?;
    current.work_tree = Some(revision.top.clone());
    current.paths.retain(|path| !revision.deleted.contains(path));
    settings.path_prefixes = revision.prefixes();
    settings.path_prefixes.push("./".to_owned());
    let [mut previous, mut inventory] =
        internal::read_revisions(current, |sources| revision.read(sources, internal::read_repository))?;
    // A change must be able to repair a file that cannot be read, and to add the first objects.
    previous.input.findings.retain(|finding| !finding.is_missing_input());
    note!("comparing with {}", revision.commit);
    if !revision.omitted.is_empty() {
        note!("this checkout is sparse, so the deployers in its other files are unknown");
    }
    if !revision.is_merge_base {
        note!("this clone has no merge base, so later changes to {base} appear as reverted");
    }
    let uncompared = revision.uncompared(current, &previous, &inventory, configuration)?;
    let findings = uncompared.iter().map(|(path, reason)| not_compared(path, reason, &mut settings.accepted));
    inventory.input.findings.extend(findings);
    // Whether the base advances is outside the change, so a pipeline can always accept it.
    settings.accepted.retain(|name| name != base);
    Ok((Some(previous), inventory, Some(revision)))
}

/// Returns the finding about a path that could not be compared, and takes it from the `accepted` names.
fn not_compared(path: &str, reason: &str, accepted: &mut Vec<String>) -> Finding {
    let is_accepted = accepted.extract_if(.., |name| name == path).count() > 0;
    let message = format!("not compared: {reason}, or pass this name to --accept");
    Finding::in_file(if is_accepted { Severity::Note } else { Severity::Warning }, path, 0, message)
}

/// Prints a report, and returns the exit code.
fn print_report(current: &Inventory, mut report: Report, output: Output, summary_file: Option<&Path>) -> ExitCode {
    if output == Output::Json {
        print(&report.json(&current.coverage));
    }
    let changes = report.changes.take();
    let outcome = report.into_outcome();
    let mut lines = Vec::from_iter(internal::advice(&outcome));
    lines.extend(current.coverage.lines(&outcome));
    lines.extend(changes.as_deref().map(|changes| format!("changes: {}", review::counts(changes))));
    lines.push(summary(&outcome));
    let markdown = || review::markdown(&outcome, changes.as_deref(), &lines);
    match output {
        Output::Text => {
            print(&text(&internal::summarize(&outcome.findings), std::io::stdout().is_terminal()));
            print(&review::text(changes.as_deref().unwrap_or_default()));
        }
        Output::Json => {}
        Output::Junit => print(&report::junit(&current.input, &outcome)),
        Output::Sarif => print(&report::sarif(&outcome)),
        Output::Github => print(&report::github(&outcome)),
        Output::Markdown => print(&markdown()),
    }
    if output != Output::Json {
        lines.iter().for_each(|line| note!("{line}"));
    }
    if let Some(path) = summary_file {
        let file = std::fs::File::options().create(true).append(true).open(path);
        if let Err(error) = file.and_then(|mut file| file.write_all(markdown().as_bytes())) {
            return unusable(&format!("failed to write {}: {error}", path.display()));
        }
    }
    outcome.exit_code().into()
}

/// Prints the inventory. The exit code reports the builds that have failed, because their objects are missing from it.
fn print_inventory(current: &Inventory, output: Output) -> ExitCode {
    match output {
        Output::Text => print(&inventory::text(&current.listings())),
        Output::Json => print(&inventory::json(&current.listings())),
        _ => return unusable("--inventory supports only the text and json output formats"),
    }
    let mut findings = current.findings();
    findings.retain(|finding| finding.severity != Severity::Note);
    print_error(&text(&findings, false));
    Outcome { findings, failing: vec![Severity::Error], ..Outcome::default() }.exit_code().into()
}

/// Reports why the check cannot start, with the exit code of unreadable input.
fn unusable(message: &str) -> ExitCode {
    note!("stanchion: {}", escape(message));
    ExitCode::from(2)
}

/// Validates with a further process for each Kubernetes version other than that of this one.
fn validate(
    current: &Inventory,
    previous: Option<&Inventory>,
    settings: &Settings,
    worker_flags: &[String],
) -> Result<Report, Failure> {
    let worker = |version: Version| {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["check", "--worker", "--kubernetes-version", &version.to_string()]);
        command.args(worker_flags);
        Ok(command)
    };
    Ok(internal::compare(current, previous, settings, worker)?)
}

fn print_costs(mut current: Inventory, settings: &Settings, output: Output) -> Result<ExitCode, Failure> {
    if !matches!(output, Output::Text | Output::Json) {
        return Err("--cost supports only the text and json output formats".into());
    }
    if settings.versions.len() > 1 {
        return Err("--cost supports only one --kubernetes-version".into());
    }
    current.input.manifests.retain(|manifest| input::is_crd(&manifest.value));
    let mut outcome = internal::run(&current, None, settings)?.into_outcome();
    // An exceeded budget is the report's subject. Any other error leaves the estimates unreliable.
    outcome.findings.retain(|f| f.severity.name() == "error" && !cost::is_budget_error(&f.message));
    let is_invalid: HashSet<_> = outcome.findings.iter().map(|f| f.manifest).collect();
    let valid = current.input.manifests.iter().enumerate().filter(|(index, _)| !is_invalid.contains(&Some(*index)));
    cost::print(valid.map(|(_, manifest)| manifest), output == Output::Json);
    print_error(&text(&outcome.findings, false));
    Ok(outcome.exit_code().into())
}

fn text(findings: &[Finding], with_excerpts: bool) -> String {
    let (mut out, style) = (String::new(), Style::of_stdout());
    for finding in findings {
        let colour = match finding.severity {
            Severity::Unreadable | Severity::Error => Colour::Red,
            Severity::Warning => Colour::Yellow,
            Severity::Unchecked | Severity::Note => Colour::Cyan,
        };
        let line = if finding.line > 0 { format!(":{}", finding.line) } else { String::new() };
        let severity = style.paint(colour, finding.severity.name());
        out += &format!("{}{line}: {severity}: {}\n", escape(&finding.file), escape(&report::describe(finding)));
        if with_excerpts && !finding.excerpt.is_empty() {
            out += &format!("{:>6} | {}\n", finding.line, escape(&finding.excerpt));
        }
    }
    out
}

fn summary(outcome: &Outcome) -> String {
    let [files, definitions, objects, errors, warnings] = [
        (outcome.files, "file"),
        (outcome.definitions, "definition"),
        (outcome.objects, "object"),
        (outcome.count(Severity::Error) + outcome.count(Severity::Unreadable), "error"),
        (outcome.count(Severity::Warning), "warning"),
    ]
    .map(|(count, noun)| format!("{count} {noun}{}", if count == 1 { "" } else { "s" }));
    let unchecked = match outcome.count(Severity::Unchecked) {
        0 => String::new(),
        count => format!(", {count} not checked for lack of a CRD"),
    };
    let skipped = match outcome.findings.iter().filter(|f| f.severity == Severity::Note && f.kind.is_empty()).count() {
        0 => String::new(),
        count => format!(", {count} skipped"),
    };
    format!("{files}, {definitions}, {objects}: {errors}, {warnings}{unchecked}{skipped}")
}
