//! `stanchion ownership`: shows the owner of each field of an object, and previews an apply.

use crate::cluster::{ClusterArgs, Failure};
use crate::terminal::{self, read_file, say};
use clap::{Args as ClapArgs, ValueEnum};
use fields::explain::{Owners, Plan};
use fields::managed::{FieldManager, Kind, NoConversion};
use inspect::internal::{ObjectKey, TypedObject};
use object::{Map, Value, json, map, yaml};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Show who owns each field of an object, or what an apply would do.
///
/// `stanchion ownership deployment web` reads from the cluster, `stanchion ownership -f web.yaml` from a file. With
/// --apply FILE it shows what a server-side apply of that file by --manager would add, change, take, keep, release,
/// remove or conflict with; nothing is changed.
#[derive(Debug, ClapArgs)]
#[command(verbatim_doc_comment)]
pub struct Args {
    /// Resource type, as for kubectl get: plural, singular, short name or kind, optionally with .GROUP; or TYPE/NAME
    #[arg(required_unless_present = "file")]
    resource: Option<String>,

    /// Name of the object
    name: Option<String>,

    /// File with the object, managedFields included (kubectl get -o yaml --show-managed-fields); - for standard input
    #[arg(short, long, value_name = "FILE", conflicts_with = "resource")]
    file: Option<PathBuf>,

    /// Configuration whose server-side apply is previewed
    #[arg(long, value_name = "FILE", requires = "manager")]
    apply: Option<PathBuf>,

    /// Field manager of the previewed apply
    #[arg(long, value_name = "NAME")]
    manager: Option<String>,

    /// Mask the values of Secrets; with -o json, print every YAML line with its managers
    #[arg(long, conflicts_with = "apply")]
    lines: bool,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    /// YAML with the managers in comments, or a line for each field
    Text,
    /// Machine-readable JSON
    Json,
}

/// Runs the command. It fails if the previewed apply would conflict.
pub fn run(args: Args) -> Result<(), Failure> {
    let typed = match &args.file {
        Some(file) => TypedObject::offline(read(file)?),
        None => tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(load(&args))?,
    };
    if let Some(config) = &args.apply {
        return preview(typed, &read(config)?, &args);
    }
    let ownership = if args.lines { typed.masked() } else { typed }.ownership()?;
    match args.output {
        Output::Text => terminal::print(&ownership.owners.to_string()),
        Output::Json if args.lines => say!("{}", json::to_string(&ownership.to_value())),
        Output::Json => say!("{}", json::to_string(&owners_value(&ownership.owners))),
    }
    Ok(())
}

/// Reads the object that `TYPE NAME` or `TYPE/NAME` specifies.
async fn load(args: &Args) -> Result<TypedObject, Failure> {
    let resource = args.resource.as_deref().unwrap_or_default();
    let (resource, name) = match (resource.split_once('/'), &args.name) {
        (Some(both), None) => both,
        (None, Some(name)) => (resource, name.as_str()),
        _ => return Err("specify the object as TYPE NAME or TYPE/NAME, or a file with -f".into()),
    };
    let cluster = args.cluster.cluster()?;
    let found = cluster.find(resource).await?;
    let key = ObjectKey::new(&found.api_version(), &found.kind, cluster.namespace(), name);
    Ok(TypedObject::load(cluster.client(), &key).await?)
}

fn preview(TypedObject { object, schema }: TypedObject, config: &Value, args: &Args) -> Result<(), Failure> {
    let kind = Kind::of(&object);
    let version = kind.api_version();
    let converter = NoConversion { versions: vec![version.clone()] };
    let endpoint = FieldManager::new(kind, [(version, Arc::new(schema))], Arc::new(converter));
    let manager = args.manager.as_deref().unwrap_or_default();
    let plan = Plan::new(&endpoint, Some(&object), config, manager).map_err(|e| e.to_string())?;
    match args.output {
        Output::Text => terminal::print(&plan.to_string()),
        Output::Json => say!("{}", json::to_string(&plan_value(&plan))),
    }
    if plan.has_conflicts() {
        Err("the apply would conflict; --force-conflicts would take ownership of the fields".into())
    } else {
        Ok(())
    }
}

/// Reads the first document of a YAML or JSON file.
fn read(path: &Path) -> Result<Value, Failure> {
    let value = yaml::parse(&read_file(path)?).map_err(|e| format!("{}: {e}", path.display()))?;
    match value {
        Value::Object(_) => Ok(value),
        _ => Err(format!("{}: the file contains no objects", path.display()).into()),
    }
}

fn owners_value(owners: &Owners) -> Value {
    let lines = owners.lines.iter().filter(|l| !l.managers.is_empty()).map(|line| {
        let managers: Vec<String> = line.managers.iter().map(ToString::to_string).collect();
        let paths: Vec<String> = line.paths.iter().map(ToString::to_string).collect();
        map! { "fields" => paths, "managers" => managers }
    });
    Value::from(lines.collect::<Vec<Map>>())
}

fn plan_value(plan: &Plan) -> Value {
    let fields = plan.fields.iter().map(|field| {
        let others: Vec<String> = field.others.iter().map(ToString::to_string).collect();
        map! {
            "field" => field.path.to_string(),
            "effect" => field.effect.as_str(),
            "before" => field.before.clone(),
            "after" => field.after.clone(),
            "otherManagers" => others,
        }
    });
    Value::from(fields.collect::<Vec<Map>>())
}
