//! The text of the work that was unresolved when a trace ended.

use super::counted;
use crate::terminal::{Colour, Style, escape};
use ::trace::analysis::unresolved::{Kind, Unresolved};

/// The number of items that the text lists for each kind.
const MAX_ITEMS: usize = 10;

/// Returns a paragraph for each item. The items must be sorted by kind.
pub(super) fn paragraphs(items: &[Unresolved], style: Style) -> Vec<String> {
    let mut out = Vec::new();
    for items in items.chunk_by(|a, b| a.kind == b.kind) {
        out.extend(items.iter().take(MAX_ITEMS).map(|item| paragraph(item, style)));
        if items.len() > MAX_ITEMS {
            out.push(format!("and {} more of this kind; -o json lists all\n", items.len() - MAX_ITEMS));
        }
    }
    out
}

/// Names the first object of an item, and counts the others.
pub(super) fn objects(item: &Unresolved) -> String {
    match &item.objects[..] {
        [] => String::new(),
        [only] => only.to_string(),
        [first, others @ ..] => format!("{first} and {}", counted(others.len() as u64, "other")),
    }
}

fn paragraph(item: &Unresolved, style: Style) -> String {
    let kind = style.paint(Colour::Yellow, &format!("unresolved {}", item.kind.name()));
    let action = if item.kind == Kind::PendingFinalizer { "added" } else { "sent" };
    let client = item.client.as_ref().map(|client| format!(", {action} by {client}")).unwrap_or_default();
    let mut out =
        format!("{kind}: {}{}\n  object: {}\n", escape(&item.subject), escape(&client), escape(&objects(item)));
    out.extend(item.details.iter().map(|detail| format!("  {}\n", escape(detail))));
    out + &format!("  {}\n", item.advice)
}
