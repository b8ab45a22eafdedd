//! `stanchion trace rbac`.

use super::{Common, Output, Selection, counted, joined, print_json, warn_if_incomplete};
use crate::cluster::Failure;
use crate::terminal::{Colour, Style, escape, note, print, say};
use ::check::Severity;
use ::check::input::{self, Input};
use ::trace::Reader;
use ::trace::analysis::rbac::{self, Access, Missing, Role, Rule, Usage};
use ::trace::analysis::{Client, Coverage};
use apiserver::auth::UserInfo;
use apiserver::authorize::Attributes;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
#[command(after_help = "The exit code is 1 if a permission is missing, and 2 if the trace or a role cannot be read.")]
pub(super) struct Args {
    #[command(flatten)]
    pub(super) common: Common,

    /// Files or directories with the client's Roles and ClusterRoles; - for standard input. Without any, print the minimal role
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,

    #[command(flatten)]
    selection: Selection,

    /// Also fail on unused permissions
    #[arg(long, requires = "files")]
    strict: bool,

    /// Also require the permissions that OwnerReferencesPermissionEnforcement checks, as on OpenShift
    #[arg(long)]
    owner_references: bool,

    /// Name of the minimal role
    #[arg(long, value_name = "NAME", default_value = "manager-role", conflicts_with = "files")]
    name: String,
}

/// The output of a comparison.
#[derive(Serialize)]
struct Differences<'a> {
    #[serde(flatten)]
    coverage: Coverage,
    clients: &'a BTreeSet<Client>,
    missing: Vec<Missing>,
    unused: Vec<UnusedRule<'a>>,
}

#[derive(Serialize)]
struct UnusedRule<'a> {
    file: &'a str,
    line: usize,
    role: &'a str,
    rule: Rule,
}

/// Prints the comparison or the minimal role, and returns whether the roles pass.
pub(super) fn run(args: Args, reader: &mut Reader) -> Result<bool, Failure> {
    let usage = rbac::usage(reader, &args.selection.into(), args.owner_references)?;
    warn_if_incomplete(usage.coverage);
    for (client, left_out) in usage.left_out() {
        let forbidden =
            if left_out.forbidden > 0 { format!(", {} forbidden", left_out.forbidden) } else { String::new() };
        note!(
            "warning: left out {}, which has the same user ({}{forbidden}); name it in --client or --ignore-client",
            escape(&client.to_string()),
            counted(left_out.requests, "request")
        );
    }
    if usage.grants_permissions() {
        note!(
            "warning: the client writes roles or bindings, so it also needs the permissions in them, or escalate and bind"
        );
    }
    if args.files.is_empty() {
        print_minimal_role(&usage, &args.name, args.common.output)?;
        return Ok(true);
    }
    let input = input::read(&args.files, &[]);
    let roles = read_roles(&input)?;
    let comparison = rbac::compare(&usage, &roles, matcher);
    let unused = comparison.unused.into_iter().map(|unused| {
        let role = &roles[unused.role];
        let manifest = &input.manifests[role.manifest];
        let line = manifest.line(&format!("rules[{}]", unused.index));
        UnusedRule { file: manifest.file(), line, role: &role.name, rule: unused.rule }
    });
    let differences = Differences {
        coverage: usage.coverage,
        clients: &usage.clients,
        missing: comparison.missing,
        unused: unused.collect(),
    };
    match args.common.output {
        Output::Json => print_json(&differences)?,
        Output::Text => print_differences(&differences, Style::of_stdout()),
    }
    Ok(differences.missing.is_empty() && (differences.unused.is_empty() || !args.strict))
}

/// Matches with the rules of the server's authorizer.
fn matcher(rule: &Rule) -> Box<dyn Fn(&Access) -> bool> {
    let Rule { api_groups: groups, resources, resource_names: names, non_resource_urls: paths, verbs } = rule.clone();
    let (rule, user) = (apiserver::rbac::Rule { verbs, groups, resources, names, paths }, UserInfo::default());
    Box::new(move |Access { group, resource, subresource, path, verb, namespace, name }| {
        rule.allows(&Attributes { user: &user, verb, group, version: "", resource, subresource, name, namespace, path })
    })
}

fn read_roles(input: &Input) -> Result<Vec<Role>, Failure> {
    if let Some(finding) = input.findings.iter().find(|f| matches!(f.severity, Severity::Unreadable | Severity::Error))
    {
        let line = if finding.line > 0 { format!(":{}", finding.line) } else { String::new() };
        return Err(format!("{}{line}: {}", finding.file, finding.message).into());
    }
    let values: Vec<_> = input.manifests.iter().map(|manifest| &manifest.value).collect();
    let roles = rbac::parse_roles(&values).map_err(|error| {
        let manifest = &input.manifests[error.manifest];
        format!("{}:{}: {error}", manifest.file(), manifest.line(&error.field))
    })?;
    if roles.is_empty() {
        return Err("the files contain no Role or ClusterRole".into());
    }
    Ok(roles)
}

fn print_minimal_role(usage: &Usage, name: &str, output: Output) -> Result<(), Failure> {
    let role = serde_json::json!({
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRole",
        "metadata": {"name": name},
        "rules": rbac::minimal_role(usage, matcher),
    });
    if output == Output::Json {
        return print_json(&role);
    }
    print(&template::yaml::to_string(&object::json::parse(role.to_string().as_bytes())?));
    Ok(())
}

fn print_differences(differences: &Differences<'_>, style: Style) {
    for Missing { rule, requests, namespace, name } in &differences.missing {
        let example = match (namespace.as_str(), name.as_str()) {
            ("", "") if rule.resources.is_empty() => String::new(),
            ("", "") => " at the cluster scope".to_owned(),
            ("", name) => format!(" for {name}"),
            (namespace, "") => format!(" in the namespace {namespace}"),
            (namespace, name) => format!(" for {namespace}/{name}"),
        };
        let such_as = if *requests > 1 && !example.is_empty() { ", such as one" } else { "" };
        let text = format!("{}: {}{such_as}{example}", describe(rule), counted(*requests, "request"));
        say!("{}: {}", style.paint(Colour::Red, "missing"), escape(&text));
    }
    for UnusedRule { file, line, role, rule } in &differences.unused {
        let text = format!("{}: {role} at {file}:{line}", describe(rule));
        say!("{}: {}", style.paint(Colour::Yellow, "unused"), escape(&text));
    }
    let clients = escape(&joined(differences.clients, ", "));
    say!("{clients}: {} missing, {} unused", differences.missing.len(), differences.unused.len());
}

/// Describes a rule that has one resource or one path.
fn describe(rule: &Rule) -> String {
    let (resource, group) = (rule.resources.concat(), rule.api_groups.concat());
    let mut target = match resource.split_once('/') {
        _ if group.is_empty() => resource + &rule.non_resource_urls.concat(),
        Some((resource, subresource)) => format!("{resource}.{group}/{subresource}"),
        None => format!("{resource}.{group}"),
    };
    if !rule.resource_names.is_empty() {
        target += &format!(" named {}", rule.resource_names.join(", "));
    }
    format!("{} {target}", rule.verbs.join(", "))
}
