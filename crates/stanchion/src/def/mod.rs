//! `stanchion def`: commands for the authors and users of definitions.

mod files;
pub mod view;

use std::path::PathBuf;

use application::api::kinds::{
    COMPONENT_DEFINITIONS, POLICY_DEFINITIONS, TRAIT_DEFINITIONS, WORKFLOW_STEP_DEFINITIONS,
};
use application::definition::catalog::SYSTEM_NAMESPACE;
use application::definition::file::TYPES;
use clap::{Args as ClapArgs, Subcommand};
use client::resources::NAMESPACES;
use client::{ListParams, Patch, PatchParams, Resource};
use object::{Value, map};

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{Document, Output, print};

const RESOURCES: [&Resource; 4] =
    [&COMPONENT_DEFINITIONS, &TRAIT_DEFINITIONS, &POLICY_DEFINITIONS, &WORKFLOW_STEP_DEFINITIONS];

/// List, inspect, validate and apply definitions.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the definitions that Applications in a namespace can use
    #[command(visible_alias = "ls")]
    List(Selection),
    /// Show the parameters of a definition
    Show {
        /// Name of a definition, or path of a .cue or YAML file
        name: String,
        #[command(flatten)]
        selection: Selection,
    },
    /// Validate definition files offline
    Vet {
        /// Files (.cue or YAML) or directories; - reads CUE from standard input
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
    },
    /// Create or update definitions, in vela-system unless a namespace is given
    Apply {
        /// Files (.cue or YAML) or directories; - reads CUE from standard input
        #[arg(required = true, value_name = "PATH")]
        paths: Vec<PathBuf>,
        /// Print the definitions as YAML instead of applying them
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, ClapArgs)]
struct Selection {
    /// Only definitions of this type
    #[arg(short = 't', long = "type", value_name = "TYPE", value_parser = TYPES.map(|(name, _)| name))]
    kind: Option<String>,
    /// Only built-in definitions; needs no cluster
    #[arg(long)]
    built_in: bool,
    /// Output format
    #[arg(short, long, value_name = "FORMAT")]
    output: Option<Output>,
}

/// Runs the command.
pub fn run(args: Args) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    match args.command {
        Command::List(selection) => {
            let all = runtime.block_on(available(&args.cluster, &selection))?;
            print(
                &Document::of(selection.output).map_or_else(|| view::list(&all), |document| document.list(all.clone())),
            );
        }
        Command::Show { name, selection } => {
            let found = if files::is_definition_file(name.as_ref()) {
                files::read(&[PathBuf::from(&name)])?
            } else {
                let all = runtime.block_on(available(&args.cluster, &selection))?;
                all.into_iter().filter(|definition| definition.name() == name).collect()
            };
            print(&match (Document::of(selection.output), &found[..]) {
                (_, []) => return Err(format!("definition {name:?} not found; see stanchion def list").into()),
                (Some(document), [one]) => document.one(one.clone()),
                (Some(document), _) => document.list(found),
                (None, _) => found.iter().map(view::parameters).collect::<Result<Vec<_>, _>>()?.join("\n"),
            });
        }
        Command::Vet { paths } => {
            for definition in files::read(&paths)? {
                print(&format!("{} {} is valid\n", view::type_of(&definition), definition.name()));
            }
        }
        Command::Apply { paths, dry_run } => {
            let mut all = files::read(&paths)?;
            for definition in &mut all {
                let own = Some(definition.namespace()).filter(|namespace| !namespace.is_empty());
                let namespace = Value::from(args.cluster.given_namespace().or(own).unwrap_or(SYSTEM_NAMESPACE));
                definition.set_at(&["metadata", "namespace"], namespace);
            }
            if dry_run {
                print(&all.into_iter().map(|one| Document::Yaml.one(one)).collect::<Vec<_>>().join("---\n"));
            } else {
                runtime.block_on(apply(&args.cluster, all))?;
            }
        }
    }
    Ok(())
}

/// Returns the definition that takes effect for each type name: the namespace's, else the system's, else the built-in one.
async fn available(cluster: &ClusterArgs, selection: &Selection) -> Result<Vec<Value>, Failure> {
    let mut all = Vec::new();
    if !selection.built_in {
        let failed = |error: &dyn std::fmt::Display| {
            format!("failed to list definitions: {error}; use --built-in to work without a cluster")
        };
        let (client, namespace) = cluster.session().map_err(|error| failed(&error))?;
        for resource in RESOURCES {
            for namespace in [namespace.as_str(), SYSTEM_NAMESPACE] {
                let list = client.api(resource).list(namespace, &ListParams::default()).await;
                all.extend(list.map_err(|error| failed(&error))?.items);
            }
        }
    }
    let mut all = view::with_built_in(all);
    all.retain(|definition| selection.kind.as_ref().is_none_or(|kind| kind == view::type_of(definition)));
    Ok(all)
}

async fn apply(cluster: &ClusterArgs, definitions: Vec<Value>) -> Result<(), Failure> {
    let (client, _) = cluster.session()?;
    let namespaces = client.api(&NAMESPACES);
    if definitions.iter().any(|definition| definition.namespace() == SYSTEM_NAMESPACE)
        && matches!(namespaces.find("", SYSTEM_NAMESPACE).await, Ok(None))
    {
        namespaces.create("", &map! { "metadata" => map! { "name" => SYSTEM_NAMESPACE } }.into()).await?;
    }
    for definition in definitions {
        let (kind, namespace, name) = (view::type_of(&definition), definition.namespace(), definition.name());
        let resource = RESOURCES.into_iter().find(|resource| definition.str_at(&["kind"]) == Some(&*resource.kind));
        let patch = Patch::Apply { object: definition.clone(), manager: "stanchion".into(), force: true };
        let applied =
            client.api(resource.ok_or("unknown kind")?).patch(namespace, name, &patch, &PatchParams::default()).await;
        applied.map_err(|error| format!("failed to apply {kind} {name}: {error}"))?;
        print(&format!("{kind} {name} applied in namespace {namespace}\n"));
    }
    Ok(())
}
