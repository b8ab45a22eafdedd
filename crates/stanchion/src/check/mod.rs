//! `stanchion check`: flags and terminal output.

pub mod charts;
mod cost;
mod gates;
mod schemas;
mod sources;

use crate::cluster::Failure;
use crate::terminal::{Colour, Style, escape, note, print, print_error};
use ::check::input::{self, Input};
use ::check::internal::{Configuration, Coverage, Network, Settings};
use ::check::{Finding, Options, Outcome, Severity, internal, report};
use apiserver::settings::{PortRange, ServiceCidrs};
use application::internal::Semantics as ApplicationSemantics;
use clap::{Args as ClapArgs, ValueEnum};
use object::internal::version::Version;
use runtime::internal::Semantics;
use std::collections::{BTreeSet, HashSet};
use std::io::IsTerminal;
use std::path::PathBuf;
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

    /// The manager's --semantics, 0.4 or 0.5 [default: 0.4]
    #[arg(long, value_name = "RELEASE", env = "STANCHION_SEMANTICS")]
    semantics: Option<Semantics>,

    /// The manager's --application-semantics, 0.2 or 0.3 [default: 0.3]
    #[arg(long, value_name = "RELEASE", env = "STANCHION_APPLICATION_SEMANTICS")]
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

    /// Namespace of objects that specify none [default: default]
    #[arg(short, long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    namespace: Option<String>,

    /// Print the estimated cost of each CEL rule in the CRDs
    #[arg(long, conflicts_with_all = ["strict", "previous"])]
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
            validation: self.schemas.validate.or(file.validate).unwrap_or_default(),
            versions: versions.into_iter().collect(),
            require_coverage: !self.cost && (self.require_coverage || file.require_coverage),
            reports_releases: true,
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
    let settings = args.settings(&file);
    let switches = [&file.feature_gates[..], &args.feature_gates].concat();
    let worker_flags = args.worker_flags(&switches);
    let mut sources = args.sources.merge(file, &settings);
    if sources.paths.is_empty() {
        return Ok(unusable(
            "name the files to check, as in `stanchion check .`, or set paths in .stanchion-check.yaml",
        ));
    }
    if let Err(message) = gates::select(&settings.versions, &switches, true) {
        return Ok(unusable(&message));
    }
    if args.cost {
        sources.build = false;
        return print_costs(internal::read_repository(&sources).0, &settings, args.output);
    }
    let (input, coverage) = internal::read_repository(&sources);
    let previous = (!args.previous.is_empty()).then(|| internal::read_previous(&sources, &args.previous));
    let for_json = (args.output == Output::Json).then_some(&coverage);
    let (outcome, json) = validate(&input, previous.as_ref(), &settings, &worker_flags, for_json)?;
    match args.output {
        Output::Text => print(&text(&internal::summarize(&outcome.findings), std::io::stdout().is_terminal())),
        Output::Json => print(&json.unwrap_or_else(|| coverage.json(&outcome))),
        Output::Junit => print(&report::junit(&input, &outcome)),
        Output::Sarif => print(&report::sarif(&outcome)),
        Output::Github => print(&report::github(&outcome)),
    }
    if args.output != Output::Json {
        internal::advice(&outcome).iter().for_each(|advice| note!("{advice}"));
        coverage.lines(&outcome).iter().for_each(|line| note!("{line}"));
        note!("{}", summary(&outcome));
    }
    // The process is about to exit; freeing every object would only delay it.
    std::mem::forget(input);
    Ok(outcome.exit_code().into())
}

/// Reports why the check cannot start, with the exit code of unreadable input.
fn unusable(message: &str) -> ExitCode {
    note!("stanchion: {}", escape(message));
    ExitCode::from(2)
}

/// Returns the outcome, and the JSON report if several versions need their own.
fn validate(
    input: &Input,
    previous: Option<&Input>,
    settings: &Settings,
    worker_flags: &[String],
    for_json: Option<&Coverage>,
) -> Result<(Outcome, Option<String>), Failure> {
    if settings.versions.len() <= 1 {
        return Ok((internal::run(input, previous, settings)?, None));
    }
    let program = std::env::current_exe()?;
    let worker = |version: Version| {
        let mut command = Command::new(&program);
        command.args(["check", "--worker", "--kubernetes-version", &version.to_string()]);
        command.args(worker_flags);
        command
    };
    let comparison = internal::compare(input, previous, settings, worker)?;
    let json = for_json.map(|coverage| comparison.json(coverage));
    Ok((comparison.into_outcome(), json))
}

fn print_costs(mut input: Input, settings: &Settings, output: Output) -> Result<ExitCode, Failure> {
    if !matches!(output, Output::Text | Output::Json) {
        return Err("--cost supports only the text and json output formats".into());
    }
    if settings.versions.len() > 1 {
        return Err("--cost supports only one --kubernetes-version".into());
    }
    input.manifests.retain(|manifest| input::is_crd(&manifest.value));
    let mut outcome = internal::run(&input, None, settings)?;
    // An exceeded budget is the report's subject. Any other error leaves the estimates unreliable.
    outcome.findings.retain(|f| f.severity.name() == "error" && !cost::is_budget_error(&f.message));
    let is_invalid: HashSet<_> = outcome.findings.iter().map(|f| f.manifest).collect();
    let valid = input.manifests.iter().enumerate().filter(|(index, _)| !is_invalid.contains(&Some(*index)));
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
