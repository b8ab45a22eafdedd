//! What a permit's snapshot would change in the cluster.

use super::diff;
use crate::cluster::Failure;
use crate::terminal::{Colour, Style, escape};
use client::Client;
use object::Value;
use tenancy::ops::review::{Preview, for_display, preview};

/// The rendered objects of a permit, and how the cluster's differ from them.
pub async fn snapshot(client: &Client, permit: &Value, show_secrets: bool, style: Style) -> Result<String, Failure> {
    let blocks = list(permit, &["status", "request", "resources"]);
    let mut out = String::new();
    let mut counts = [0usize; 4];
    for (i, block) in blocks.iter().enumerate() {
        out += &format!("\n{}\n", style.paint(Colour::Bold, &format!("Block {i}: {}", policy(block))));
        if let Some(condition) = block.str_at(&["policy", "condition"]) {
            out += &format!("  only if {}\n", escape(condition));
        }
        for target in list(block, &["targets"]) {
            let (kind, told) = describe(target, preview(client, permit, block, target).await?, show_secrets, style);
            if let Some(count) = counts.get_mut(kind as usize) {
                *count += 1;
            }
            out += &told;
        }
    }
    if blocks.is_empty() {
        return Ok("\nThe resources have not been rendered yet.\n".to_owned());
    }
    let [create, change, same, unknown] = counts;
    let unknown = if unknown > 0 { format!(", {unknown} not compared") } else { String::new() };
    out += &format!("\n{create} to create, {change} to change, {same} unchanged{unknown}\n");
    Ok(out)
}

/// What becomes of a target.
#[derive(Clone, Copy)]
enum Effect {
    Create,
    Change,
    Same,
    Unknown,
}

/// Formats the preview of one target.
fn describe(target: &Value, preview: Preview, show_secrets: bool, style: Style) -> (Effect, String) {
    let (api_version, kind) = (text(target, "apiVersion"), text(target, "kind"));
    let title = |what: &str, colour| {
        let place = if target.namespace().is_empty() { String::new() } else { format!("{}/", target.namespace()) };
        format!("{} {}\n", style.paint(colour, what), escape(&format!("{kind} {place}{}", target.name())))
    };
    let manifest = |object, other| template::yaml::to_string(&for_display(object, other, show_secrets));
    let added = || diff::lines("", &manifest(target, None), style);
    match &preview {
        Preview::Create => (Effect::Create, title("create", Colour::Green) + &added()),
        Preview::KindNotServed => {
            let note = format!("  the server does not serve kind {} in {}\n", escape(kind), escape(api_version));
            (Effect::Create, title("create", Colour::Green) + &note + &added())
        }
        Preview::Forbidden(error) => {
            let note = format!("  failed to read the live object: {}\n", escape(&error.to_string()));
            (Effect::Unknown, title("apply", Colour::Yellow) + &note + &added())
        }
        Preview::Update { live, applied, rejection, must_not_exist } => {
            let mut note = String::new();
            if let Some(error) = rejection {
                note = format!("  {}\n", style.paint(Colour::Red, &error.to_string()));
            }
            if *must_not_exist {
                note += "  the object already exists, and the creation policy does not allow adopting it\n";
            }
            let changes = diff::lines(&manifest(live, Some(applied)), &manifest(applied, Some(live)), style);
            if changes.is_empty() {
                (Effect::Same, title("unchanged", Colour::Cyan) + &note)
            } else {
                (Effect::Change, title("change", Colour::Yellow) + &note + &changes)
            }
        }
    }
}

fn policy(block: &Value) -> String {
    let or = |key: &str, default: &str| block.str_at(&["policy", key]).unwrap_or(default).to_owned();
    let is = |key: &str, default: bool| block.at(&["policy", key]).and_then(Value::as_bool).unwrap_or(default);
    let creation = if or("creation", "Owner") == "Merge" { "may already exist" } else { "must not exist yet" };
    let deletion =
        if or("deletion", "Remove") == "Orphan" { "orphaned on expiration" } else { "deleted on expiration" };
    let protect = if is("protect", true) { ", protected" } else { "" };
    let force = if is("force", false) { ", overriding field conflicts" } else { "" };
    format!("{creation}, {deletion}{protect}{force}")
}

fn list<'a>(value: &'a Value, path: &[&str]) -> &'a [Value] {
    value.at(path).and_then(Value::as_array).unwrap_or_default()
}

fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value.str_at(&[key]).unwrap_or_default()
}
