//! `stanchion app`: deploying and inspecting Applications.

mod changes;
mod commands;
mod definitions;
mod files;
mod preview;
mod prune;
mod revisions;
mod status;
mod validation;
mod view;
mod wait;

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{Document, Output, Wait, note};
use application::egress;
use application::internal::Semantics as ApplicationSemantics;
use application::internal::operations::{RollbackRequest, Seen};
use application::multicluster::names::NAMESPACE;
use application::ops::adopt::Mode;
use application::ops::workflow::Control;
use clap::{Args as ClapArgs, Subcommand, ValueEnum};
use runtime::internal::Semantics;
use std::path::PathBuf;
use std::process::ExitCode;

/// Deploy and inspect Applications.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,

    /// Namespace of the Secrets of managed clusters
    #[arg(long, value_name = "NAME", default_value = NAMESPACE, global = true)]
    cluster_namespace: String,

    /// The manager's --semantics, 0.4 or 0.5 [default: 0.4]
    #[arg(long, value_name = "VERSION", env = "STANCHION_SEMANTICS", global = true)]
    semantics: Option<Semantics>,

    /// The manager's --application-semantics, 0.2 or 0.3 [default: as recorded in the live Application, or 0.3]
    #[arg(long, value_name = "VERSION", env = "STANCHION_APPLICATION_SEMANTICS", global = true)]
    application_semantics: Option<ApplicationSemantics>,
}

#[derive(Debug, Subcommand)]
enum Command {
    #[command(flatten)]
    Cluster(Action),
    /// Validate and render Applications without a cluster
    DryRun {
        /// File with Applications and the definitions, Policies and Workflows they use; - for standard input; repeatable
        #[arg(short, long, value_name = "FILE", required = true)]
        file: Vec<PathBuf>,
        /// Print the values of Secrets instead of masking them
        #[arg(long)]
        show_secrets: bool,
        /// Do not validate the rendered objects and the names of properties
        #[arg(long)]
        skip_check: bool,
        /// Do not download and render Helm charts
        #[arg(long)]
        skip_charts: bool,
        /// Output format [default: yaml]
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<Output>,
    },
    /// List the built-in component and trait types, or show one of them
    #[command(visible_alias = "def")]
    Definitions {
        /// Name of a type [default: all]
        name: Option<String>,
        #[command(flatten)]
        form: Form,
    },
}

/// The commands that need a cluster.
#[derive(Debug, Subcommand)]
enum Action {
    /// Apply a file of Applications and other objects
    Up {
        /// YAML or JSON file; - for standard input
        #[arg(short, long, value_name = "FILE")]
        file: PathBuf,
        /// Version to publish the Applications under
        #[arg(short = 'v', long, value_name = "VERSION")]
        publish_version: Option<String>,
        /// Do not validate the rendered objects and the names of properties
        #[arg(long)]
        skip_check: bool,
        #[command(flatten)]
        wait: Wait,
    },
    /// List Applications
    #[command(visible_alias = "ls")]
    List {
        /// List across all namespaces
        #[arg(short = 'A', long)]
        all_namespaces: bool,
        /// Label selector to filter on
        #[arg(short = 'l', long, value_name = "LABELS", default_value = "")]
        selector: String,
        /// Print one short record for each Application
        #[arg(long)]
        summary: bool,
        #[command(flatten)]
        form: Form,
    },
    /// Show the status of an Application
    Status {
        /// Name of the Application
        name: String,
        /// List the managed objects of the current and earlier versions
        #[arg(short, long)]
        tree: bool,
        /// List the managed objects with their health
        #[arg(short, long)]
        detail: bool,
        /// List the addresses of its Services and Ingresses
        #[arg(long, conflicts_with_all = ["tree", "detail"])]
        endpoint: bool,
        /// Show the clusters, components, objects and Pods, with workflow steps, drift and held objects
        #[arg(long, conflicts_with_all = ["tree", "detail", "endpoint"])]
        full: bool,
        #[command(flatten)]
        form: Form,
    },
    /// Show the drift of an Application, compare two of its revisions, or preview a file
    Diff {
        /// Name of the Application
        #[arg(required_unless_present = "file", conflicts_with_all = ["file", "publish_version"])]
        name: Option<String>,
        /// File with Applications and the definitions they use; - for standard input; repeatable
        #[arg(short, long, value_name = "FILE")]
        file: Vec<PathBuf>,
        /// Version that the Applications would be published under
        #[arg(short = 'v', long, value_name = "VERSION")]
        publish_version: Option<String>,
        /// Revision to compare instead of showing drift: its name, publish version or number
        #[arg(long, value_name = "REVISION", conflicts_with = "file")]
        from: Option<String>,
        /// Revision to compare it with [default: the current one]
        #[arg(long, value_name = "REVISION", requires = "from", conflicts_with = "file")]
        to: Option<String>,
        #[command(flatten)]
        report: Report,
        /// Exit with 1 if there are differences, and with 2 on errors
        #[arg(long)]
        exit_code: bool,
    },
    /// Generate an Application for existing objects
    Adopt {
        /// Objects, as TYPE/NAME or TYPE/NAMESPACE/NAME
        #[arg(required = true, value_name = "OBJECT")]
        objects: Vec<String>,
        /// Name of the Application [default: the name of the first object]
        #[arg(long, value_name = "NAME")]
        app_name: Option<String>,
        /// What the Application may do with the objects
        #[arg(short, long, value_enum, default_value = "read-only")]
        mode: AdoptMode,
        /// Create the Application instead of printing it
        #[arg(long)]
        apply: bool,
        #[command(flatten)]
        wait: Wait,
    },
    /// List the revisions of an Application
    History {
        /// Name of the Application
        name: String,
        /// Also list the rollbacks; in JSON and YAML, print short records instead of ApplicationRevisions
        #[arg(long)]
        full: bool,
        #[command(flatten)]
        form: Form,
    },
    /// Roll an Application back to an earlier revision
    Rollback {
        /// Name of the Application
        name: String,
        /// Name, publish version or number of a revision [default: the last one that succeeded before the current spec]
        #[arg(long, value_name = "REVISION")]
        to: Option<String>,
        /// Reason to record in the history
        #[arg(long, value_name = "TEXT")]
        reason: Option<String>,
        /// Leave the spec as it is, and run the revision until the spec changes; a GitOps tool does not undo this
        #[arg(long)]
        hold: bool,
        /// Only show what would be created, changed, deleted and held
        #[arg(long, conflicts_with_all = ["wait", "uid"])]
        dry_run: bool,
        #[command(flatten)]
        precondition: Precondition,
        #[command(flatten)]
        report: Report,
        #[command(flatten)]
        wait: Wait,
    },
    /// Stop the healing, the rollouts and the deletion of an Application
    Pause {
        /// Name of the Application
        name: String,
        /// Time after which the pause ends by itself, such as 2h [default: no end]
        #[arg(long = "for", value_name = "TIME", value_parser = object::duration::go)]
        duration: Option<std::time::Duration>,
    },
    /// End the pause of an Application
    Unpause {
        /// Name of the Application
        name: String,
    },
    /// Suspend the workflow of an Application
    Suspend {
        /// Name of the Application
        name: String,
    },
    /// Resume a suspended workflow
    Resume {
        /// Name of the Application
        name: String,
        /// Resume only this step or step group
        #[arg(long, value_name = "NAME")]
        step: Option<String>,
        #[command(flatten)]
        precondition: Precondition,
        #[command(flatten)]
        report: Report,
    },
    /// Terminate an Application's workflow without deleting applied resources
    Terminate {
        /// Name of the Application
        name: String,
    },
    /// Run the workflow of an Application again
    Restart {
        /// Name of the Application
        name: String,
    },
    /// List, delete or release the objects that the deletion guard holds
    Prune {
        /// Name of the Application
        name: String,
        /// Delete the held objects with these UIDs, or all that are held now
        #[arg(long, value_name = "UID,...|all", value_delimiter = ',')]
        approve: Vec<String>,
        /// Leave the held objects with these UIDs in place, and stop managing them
        #[arg(long, value_name = "UID,...|all", value_delimiter = ',')]
        release: Vec<String>,
        #[command(flatten)]
        precondition: Precondition,
        #[command(flatten)]
        form: Form,
    },
    /// Delete Applications and their objects
    Delete {
        /// Names of the Applications
        #[arg(required = true)]
        name: Vec<String>,
        /// Leave the objects in place
        #[arg(short, long)]
        orphan: bool,
        /// Delete without the manager, and do not wait for objects that are stuck or unreachable
        #[arg(short, long)]
        force: bool,
        /// Accepted for compatibility with vela; this command never asks for confirmation
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        wait: Wait,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum AdoptMode {
    /// Only report their health
    ReadOnly,
    /// Manage them, including drift correction and deletion
    TakeOver,
}

/// The output format.
#[derive(Clone, Copy, Debug, ClapArgs)]
struct Form {
    /// Output format [default: a table]
    #[arg(short, long, value_enum, value_name = "FORMAT")]
    output: Option<Output>,
}

/// The output format of a result that is not a list of objects.
#[derive(Clone, Copy, Debug, ClapArgs)]
struct Report {
    /// Output format [default: text]
    #[arg(short, long, value_enum, value_name = "FORMAT")]
    output: Option<ReportFormat>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ReportFormat {
    /// JSON
    Json,
    /// YAML
    Yaml,
}

impl Report {
    fn document(self) -> Option<Document> {
        self.output.map(|format| match format {
            ReportFormat::Json => Document::Json,
            ReportFormat::Yaml => Document::Yaml,
        })
    }
}

/// The state of the Application that a write requires.
#[derive(Clone, Debug, ClapArgs)]
#[group(skip)]
#[command(group = clap::ArgGroup::new("seen").multiple(true).requires("uid"))]
struct Precondition {
    /// Fail unless the Application has this UID; requires --resource-version or --digest
    #[arg(long, value_name = "UID", requires = "seen")]
    uid: Option<String>,
    /// Fail if the Application has another resourceVersion, unless --digest matches
    #[arg(long, value_name = "VERSION", group = "seen")]
    resource_version: Option<String>,
    /// Fail if the Application has changed in a way that affects this command; see `seen` in `status --full -o json`
    #[arg(long, value_name = "DIGEST", group = "seen")]
    digest: Option<String>,
}

impl Precondition {
    fn seen(self) -> Option<Seen> {
        let (resource_version, digest) = (self.resource_version.unwrap_or_default(), self.digest.unwrap_or_default());
        self.uid.map(|uid| Seen { uid, resource_version, digest })
    }
}

/// How much of an Application is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shown {
    /// Its status.
    Summary,
    /// Its objects.
    Tree,
    /// Its objects with their health.
    Details,
    /// The addresses of its Services and Ingresses.
    Endpoints,
    /// Its objects and Pods, its workflow, its drift and its held objects.
    Full,
}

/// Runs the command.
pub fn run(args: Args) -> Result<ExitCode, Failure> {
    egress::set_policy(egress::Policy::personal());
    let signals_differences = matches!(args.command, Command::Cluster(Action::Diff { exit_code: true, .. }));
    match tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(execute(args)) {
        Err(error) if signals_differences => {
            note!("stanchion: {error}");
            Ok(ExitCode::from(2))
        }
        outcome => outcome,
    }
}

async fn execute(args: Args) -> Result<ExitCode, Failure> {
    crate::semantics::select(args.semantics, args.application_semantics)?;
    let action = match args.command {
        Command::Cluster(action) => action,
        Command::Definitions { name, form } => {
            return definitions::show(name.as_deref(), form.output).map(|()| ExitCode::SUCCESS);
        }
        Command::DryRun { file, show_secrets, skip_check, skip_charts, output } => {
            let namespace = args.cluster.namespace.as_deref().unwrap_or("default");
            let rendered = preview::render(&file, namespace, skip_check, skip_charts).await?;
            preview::print_objects(rendered, show_secrets, output);
            return Ok(ExitCode::SUCCESS);
        }
    };
    let (client, namespace) = args.cluster.session()?;
    let session = commands::Session {
        client,
        namespace,
        cluster_namespace: args.cluster_namespace,
        semantics: args.semantics.unwrap_or_default(),
    };
    match dispatch(&session, action).await {
        Err(error) => Err(session.with_suggestion(error).await),
        code => code,
    }
}

async fn dispatch(session: &commands::Session, action: Action) -> Result<ExitCode, Failure> {
    match action {
        Action::Up { file, publish_version, skip_check, wait } => {
            session.up(&file, publish_version.as_deref(), skip_check, wait).await?;
        }
        Action::List { all_namespaces, selector, summary, form } => {
            session.list(all_namespaces, &selector, summary, form.output).await?;
        }
        Action::Status { full: true, form: Form { output: Some(Output::Name) }, .. }
        | Action::History { full: true, form: Form { output: Some(Output::Name) }, .. } => {
            return Err("--full cannot be used with -o name".into());
        }
        Action::Status { name, tree, detail, endpoint, full, form } => {
            let flags =
                [(full, Shown::Full), (endpoint, Shown::Endpoints), (detail, Shown::Details), (tree, Shown::Tree)];
            let shown = flags.into_iter().find_map(|(is_set, shown)| is_set.then_some(shown));
            session.status(&name, shown.unwrap_or(Shown::Summary), form.output).await?;
        }
        Action::Diff { name, file, publish_version, from, to, report, exit_code } => {
            let differs = match (name, from) {
                (Some(name), Some(from)) => session.compare(&name, &from, to.as_deref(), report.document()).await?,
                (Some(name), None) => session.drift(&name, report.document()).await?,
                (None, _) => session.plan(&file, publish_version.as_deref(), report.document()).await?,
            };
            return Ok(ExitCode::from(u8::from(differs && exit_code)));
        }
        Action::Adopt { objects, app_name, mode, apply, wait } => {
            let mode = if mode == AdoptMode::ReadOnly { Mode::ReadOnly } else { Mode::TakeOver };
            session.adopt(&objects, app_name.as_deref(), mode, apply.then_some(wait)).await?;
        }
        Action::History { name, full, form } => session.history(&name, full, form.output).await?,
        Action::Rollback { name, to, dry_run: true, report, .. } => {
            session.preview_rollback(&name, to.as_deref(), report.document()).await?;
        }
        Action::Rollback { name, to, reason, hold, precondition, report, wait, .. } => {
            let (seen, reason) = (precondition.seen(), reason.unwrap_or_default());
            let request = RollbackRequest { to: to.as_deref(), reason: &reason, seen: seen.as_ref(), holds: hold };
            session.rollback(&name, request, wait, report.document()).await?;
        }
        Action::Pause { name, duration } => session.pause(&name, duration).await?,
        Action::Unpause { name } => session.unpause(&name).await?,
        Action::Suspend { name } => session.control(&name, Control::Suspend, "suspended").await?,
        Action::Resume { name, step, precondition, report } => {
            session.resume(&name, step.as_deref(), precondition.seen().as_ref(), report.document()).await?;
        }
        Action::Terminate { name } => session.control(&name, Control::Terminate, "terminated").await?,
        Action::Restart { name } => session.restart(&name).await?,
        Action::Prune { name, approve, release, precondition, form } => {
            match (precondition.seen(), approve.len() + release.len()) {
                (None, 0) => session.held(&name, form.output).await?,
                (Some(_), 0) => return Err("--uid requires --approve or --release".into()),
                (seen, _) => {
                    session.prune(&name, [&approve, &release], seen.as_ref(), Document::of(form.output)).await?
                }
            }
        }
        Action::Delete { name, orphan, force, yes: _, wait } => session.delete(&name, orphan, force, wait).await?,
    }
    Ok(ExitCode::SUCCESS)
}
