//! The review of a permit as text.

use super::{diff, view};
use crate::terminal::{Colour, Style, escape};
use tenancy::internal::ops::{BlockPolicy, Change, Effect, Review};
use tenancy::permit::Phase;

/// Formats the request, its changes to the cluster, and how to approve it.
pub fn describe(review: &Review, style: Style) -> String {
    let mut out = view::facts(&review.permit, style) + &changes(&review.changes, style);
    if matches!(review.summary.phase, Phase::Requested | Phase::Pending) {
        if let Some(reason) = &review.cannot_approve {
            out += &format!("\nYou cannot approve this request: {}\n", escape(reason));
        }
        let (key, digest) = (&review.summary.key, &review.digest);
        out += "\nTo approve exactly this request:\n";
        out += &format!("  stanchion permit approve {} -n {} --digest {digest}\n", key.name, key.namespace);
    }
    out
}

fn changes(changes: &[Change], style: Style) -> String {
    if changes.is_empty() {
        return "\nThe resources have not been rendered yet.\n".to_owned();
    }
    let mut out = String::new();
    for block in changes.chunk_by(|a, b| a.block == b.block) {
        out.extend(block.first().map(|first| heading(first.block, &first.policy, style)));
        out.extend(block.iter().map(|it| change(it, style)));
    }
    let [create, change, unchanged, unknown] = [Effect::Create, Effect::Change, Effect::Unchanged, Effect::Unknown]
        .map(|effect| changes.iter().filter(|change| change.effect == effect).count());
    let unknown = if unknown > 0 { format!(", {unknown} not compared") } else { String::new() };
    out + &format!("\n{create} to create, {change} to change, {unchanged} unchanged{unknown}\n")
}

fn heading(block: usize, policy: &BlockPolicy, style: Style) -> String {
    let creation = if policy.may_exist { "may already exist" } else { "must not exist yet" };
    let deletion = if policy.is_orphaned { "orphaned on expiration" } else { "deleted on expiration" };
    let protect = if policy.is_protected { ", protected" } else { "" };
    let force = if policy.is_forced { ", overriding field conflicts" } else { "" };
    let title = style.paint(Colour::Bold, &format!("Block {block}: {creation}, {deletion}{protect}{force}"));
    let condition = policy.condition.as_deref().map(|condition| format!("  only if {}\n", escape(condition)));
    format!("\n{title}\n{}", condition.unwrap_or_default())
}

fn change(change: &Change, style: Style) -> String {
    let verb = match change.effect {
        Effect::Create => style.paint(Colour::Green, "create"),
        Effect::Change => style.paint(Colour::Yellow, "change"),
        Effect::Unchanged => style.paint(Colour::Cyan, "unchanged"),
        Effect::Unknown => style.paint(Colour::Yellow, "apply"),
    };
    let notes: String = change.notes.iter().map(|note| format!("  {}\n", style.paint(Colour::Red, note))).collect();
    format!("{verb} {}\n{notes}{}", escape(&change.object.to_string()), diff::lines(&change.diff, style))
}
