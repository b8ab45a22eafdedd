//! `stanchion check`: flags and terminal output.

mod cost;
mod schemas;

use crate::cluster::Failure;
use crate::terminal::{Colour, Style, escape, note, print, print_error};
use ::check::input::{self, Pattern};
use ::check::{Finding, Options, Outcome, Severity, internal, report};
use clap::{Args as ClapArgs, ValueEnum};
use object::internal::version::{self, Version};
use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

/// Validate manifests offline, as the API server would.
///
/// CRDs, admission policies, Pod Security labels and LimitRanges among the files apply to the other objects.
#[derive(Debug, ClapArgs)]
#[command(after_help = "The exit code is 0 if the check passes, 1 if it fails, and 2 if some input cannot be read.")]
pub struct Args {
    /// YAML or JSON files, or directories to search recursively; - for standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,

    /// Kubernetes versions to validate for, separated by commas; with several, each finding lists its versions [default: 1.33]
    #[arg(long, value_name = "VERSION", env = "STANCHION_KUBERNETES_VERSION", value_delimiter = ',')]
    kubernetes_version: Vec<Version>,

    /// Validate the objects that a parent process sends, for one of its versions
    #[arg(long, hide = true)]
    worker: bool,

    /// Also fail on warnings, objects without a CRD, and empty input
    #[arg(long)]
    strict: bool,

    /// Allow objects whose CRD is not among the files
    #[arg(long)]
    ignore_missing_schemas: bool,

    #[command(flatten)]
    schemas: schemas::SchemaArgs,

    /// Validate objects as updates of this file or directory, and report breaking CRD changes; can be repeated
    #[arg(long, value_name = "OLD")]
    previous: Vec<PathBuf>,

    /// Skip files and directories that match this glob pattern; can be repeated
    #[arg(long, value_name = "PATTERN", value_parser = pattern)]
    exclude: Vec<Pattern>,

    /// Namespace of objects that specify none
    #[arg(short, long, value_name = "NAME", default_value = "default", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    namespace: String,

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

fn pattern(text: &str) -> Result<Pattern, String> {
    Pattern::new(text.trim_start_matches("./").trim_end_matches('/')).map_err(|error| error.to_string())
}

/// Runs the command.
pub fn run(args: Args) -> Result<ExitCode, Failure> {
    if args.cost && !matches!(args.output, Output::Text | Output::Json) {
        return Err("--cost supports only the text and json output formats".into());
    }
    let mut versions = args.kubernetes_version;
    versions.sort_unstable();
    versions.dedup();
    match versions[..] {
        [only] => version::select(only),
        [_, _, ..] if args.cost => return Err("--cost supports only one --kubernetes-version".into()),
        _ => {}
    }
    if args.worker {
        internal::serve(std::io::stdin(), std::io::stdout())?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut input = input::read(&args.files, &args.exclude);
    input.manifests.retain(|manifest| !args.cost || input::is_crd(&manifest.value));
    let previous = (!args.previous.is_empty()).then(|| input::read(&args.previous, &args.exclude));
    let Args { namespace, strict, ignore_missing_schemas, .. } = args;
    let options = Options { namespace, strict, ignore_missing_schemas };
    let (schemas, validation) = (args.schemas.schemas, args.schemas.validate.unwrap_or_default());
    let settings = internal::Settings { options, schemas, validation, versions };
    let (mut outcome, json) = match settings.versions[..] {
        [] | [_] => (internal::run(&input, previous.as_ref(), &settings)?, None),
        _ => {
            let program = std::env::current_exe()?;
            let worker = |version: Version| {
                let mut command = Command::new(&program);
                command.args(["check", "--worker", "--kubernetes-version", &version.to_string(), "-"]);
                command
            };
            let comparison = internal::compare(&input, previous.as_ref(), &settings, worker)?;
            let json = (args.output == Output::Json).then(|| comparison.json());
            (comparison.into_outcome(), json)
        }
    };
    match args.output {
        _ if args.cost => {
            // An exceeded budget is the report's subject. Any other error leaves the estimates unreliable.
            outcome.findings.retain(|f| f.severity.name() == "error" && !cost::is_budget_error(&f.message));
            let is_invalid: std::collections::HashSet<_> = outcome.findings.iter().map(|f| f.manifest).collect();
            let valid = input.manifests.iter().enumerate().filter(|(index, _)| !is_invalid.contains(&Some(*index)));
            cost::print(valid.map(|(_, manifest)| manifest), args.output == Output::Json);
            print_error(&text(&outcome.findings, false));
        }
        Output::Text => print(&text(&internal::summarize(&outcome.findings), std::io::stdout().is_terminal())),
        Output::Json => print(&json.unwrap_or_else(|| report::json(&outcome))),
        Output::Junit => print(&report::junit(&input, &outcome)),
        Output::Sarif => print(&report::sarif(&outcome)),
        Output::Github => print(&report::github(&outcome)),
    }
    if !args.cost && args.output != Output::Json {
        internal::advice(&outcome).iter().for_each(|advice| note!("{advice}"));
        note!("{}", summary(&outcome));
    }
    // The process is about to exit; freeing every object would only delay it.
    std::mem::forget(input);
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
    format!("{files}, {definitions}, {objects}: {errors}, {warnings}{unchecked}")
}
