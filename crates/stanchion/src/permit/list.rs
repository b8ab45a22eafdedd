//! `stanchion permit list`.

use super::commands::{Session, permit_name};
use super::errors::{explain, suggestion};
use super::view;
use crate::cluster::Failure;
use crate::terminal::{Document, Output, print};
use client::{ListParams, WatchEvent, WatchParams};
use jiff::Timestamp;
use object::Value;
use tenancy::api::{GROUP, PERMITS};
use tenancy::internal::ops::summary;
use tenancy::permit::Phase;
use tenancy::permit::record::phase;

/// The number of permits in one page of a list.
const PAGE: u32 = 500;

#[derive(Debug, clap::Args)]
pub struct Args {
    /// Names of permits [default: all]
    names: Vec<String>,
    /// List across all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Phase to filter on, such as Requested
    #[arg(long, value_name = "PHASE")]
    phase: Option<String>,
    /// Label selector to filter on
    #[arg(short = 'l', long, value_name = "SELECTOR", default_value = "")]
    selector: String,
    /// Watch for changes after listing
    #[arg(short, long)]
    watch: bool,
    /// With -o json or yaml, print summaries without parameters and objects instead of the permits
    #[arg(long)]
    summary: bool,
}

/// Lists permits.
pub async fn run(session: &Session, args: &Args) -> Result<(), Failure> {
    let wanted = args.phase.as_deref().map(named_phase).transpose()?;
    let names: Vec<&str> = args.names.iter().map(|name| permit_name(name)).collect::<Result<_, _>>()?;
    if args.all_namespaces && !names.is_empty() {
        return Err("a permit cannot be retrieved by name across all namespaces".into());
    }
    let is_wanted = |permit: &Value| {
        wanted.is_none_or(|wanted| phase(permit) == wanted) && (names.is_empty() || names.contains(&permit.name()))
    };
    let (api, namespace) = (session.client.api(&PERMITS), if args.all_namespaces { "" } else { &session.namespace });
    let mut params = ListParams { limit: PAGE, label_selector: args.selector.clone(), ..ListParams::default() };
    let (mut permits, mut found) = (Vec::new(), Vec::new());
    let resource_version = loop {
        let page = api.list(namespace, &params).await.map_err(explain)?;
        found.extend(page.items.iter().map(|permit| permit.name().to_owned()));
        permits.extend(page.items.into_iter().filter(is_wanted));
        if page.continue_token.is_empty() {
            break page.resource_version;
        }
        params.continue_token = page.continue_token;
    };
    let missing = not_found(&names, &found);
    if !permits.is_empty() || missing.is_empty() {
        print(&format_list(session.output, args, permits));
    }
    if !missing.is_empty() {
        return Err(missing.join("\n").into());
    }
    if args.watch {
        let params = WatchParams { label_selector: args.selector.clone(), resource_version, ..WatchParams::default() };
        let mut watch = api.watch(namespace, &params).await.map_err(explain)?;
        while let Some(event) = watch.next().await {
            if let WatchEvent::Added(permit) | WatchEvent::Modified(permit) | WatchEvent::Deleted(permit) =
                event.map_err(explain)?
                && is_wanted(&permit)
            {
                print(&format_change(session.output, args, permit));
            }
        }
    }
    Ok(())
}

/// Returns an error message for each name that was not found.
fn not_found(names: &[&str], found: &[String]) -> Vec<String> {
    let found = || found.iter().map(String::as_str);
    let missing = names.iter().filter(|name| found().all(|found| found != **name));
    missing.map(|name| format!("{}.{GROUP} {name:?} not found{}", PERMITS.plural, suggestion(name, found()))).collect()
}

fn format_list(output: Option<Output>, args: &Args, permits: Vec<Value>) -> String {
    match Document::of(output) {
        Some(document) if args.summary && document != Document::Name => {
            document.one(permits.iter().map(|permit| summary(permit).to_value()).collect::<Vec<_>>().into())
        }
        Some(document) if args.names.len() == 1 => permits.into_iter().map(|permit| document.one(permit)).collect(),
        Some(document) => document.list(permits),
        None => view::permits(&permits, args.all_namespaces, output == Some(Output::Wide), Timestamp::now()),
    }
}

fn format_change(output: Option<Output>, args: &Args, permit: Value) -> String {
    match Document::of(output) {
        Some(document) if !args.summary => document.one(permit),
        Some(_) => format_list(output, args, vec![permit]),
        None => format_list(output, args, vec![permit]).lines().skip(1).map(|line| format!("{line}\n")).collect(),
    }
}

fn named_phase(text: &str) -> Result<Phase, Failure> {
    let found = Phase::ALL.into_iter().find(|p| *p != Phase::New && p.name().eq_ignore_ascii_case(text));
    found.ok_or_else(|| {
        let names: Vec<&str> = Phase::ALL.iter().map(|p| p.name()).filter(|n| !n.is_empty()).collect();
        format!("unknown phase {text:?}; supported values: {}", names.join(", ")).into()
    })
}
