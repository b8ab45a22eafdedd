//! The text of changes: those of `app diff` and `app rollback --dry-run`.

use object::Value;

use super::view::{list, object_name, text};
use crate::terminal::{Colour, Style, note, say};

/// Prints what the manager would do.
pub fn print_forecast(forecast: &Value) {
    print_warnings(forecast);
    let (outlook, changes) = (list(forecast, &["outlook"]), list(forecast, &["changes"]));
    outlook.iter().filter_map(Value::as_str).for_each(heading);
    let (held, others): (Vec<&Value>, Vec<&Value>) = changes.iter().partition(|it| text(it, &["action"]) == "hold");
    for change in held.into_iter().chain(others) {
        let (object, message) = (object_name(change, "object"), text(change, &["message"]));
        heading(&match text(change, &["action"]) {
            "create" => format!("{object} would be created"),
            "update" => format!("{object} would be updated"),
            "recreate" => format!("{object} would be deleted and recreated"),
            "delete" => format!("{object} would be deleted by garbage collection"),
            "orphan" => format!("{object} would be left in place and no longer managed"),
            "hold" if text(change, &["reason"]) == "Moved" => format!("{object} would move, and be held: {message}"),
            "hold" => format!("{object} would be held: {message}"),
            "notVisible" => format!("{object} is not visible: {message}"),
            _ => format!("{object}: error: {message}"),
        });
        print_hunks(list(change, &["diff"]), &object, ["live", "desired"]);
    }
}

/// Prints the differences between two revisions.
pub fn print_comparison(comparison: &Value) {
    print_warnings(comparison);
    let sides @ [from, to] = ["from", "to"].map(|key| text(comparison, &[key]));
    print_hunks(list(comparison, &["spec"]), "spec", sides);
    for change in list(comparison, &["objects"]) {
        let object = object_name(change, "object");
        heading(&match text(change, &["action"]) {
            "create" => format!("{object} is only in {to}"),
            "delete" => format!("{object} is only in {from}"),
            _ => format!("{object} differs"),
        });
        print_hunks(list(change, &["diff"]), &object, sides);
    }
}

/// Returns whether two revisions differ, or could not be compared completely.
pub fn revisions_differ(comparison: &Value) -> bool {
    let is_same = text(comparison, &["from"]) == text(comparison, &["to"]);
    !is_same && ["spec", "objects", "warnings"].iter().any(|key| !list(comparison, &[key]).is_empty())
}

/// Returns whether a forecast has changes, or parts that could not be compared.
pub fn has_changes(forecast: &Value) -> bool {
    ["changes", "outlook"].iter().any(|key| !list(forecast, &[key]).is_empty())
        || forecast.get("uncertain") == Some(&Value::Bool(true))
}

/// Prints the warnings of a result.
pub fn print_warnings(result: &Value) {
    list(result, &["warnings"]).iter().filter_map(Value::as_str).for_each(|warning| note!("warning: {warning}"));
}

fn heading(sentence: &str) {
    say!("{}", Style::of_stdout().paint(Colour::Bold, &format!("# {sentence}")));
}

/// Prints hunks as a unified diff.
pub fn print_hunks(hunks: &[Value], subject: &str, [old, new]: [&str; 2]) {
    let style = Style::of_stdout();
    if !hunks.is_empty() {
        say!("{}", style.paint(Colour::Red, &format!("--- {subject} ({old})")));
        say!("{}", style.paint(Colour::Green, &format!("+++ {subject} ({new})")));
    }
    for lines in hunks.iter().map(|hunk| list(hunk, &["lines"])) {
        let range = |side| match lines.iter().filter_map(|line| line.get(side)?.as_int()).collect::<Vec<_>>()[..] {
            [] => "0,0".to_owned(),
            [only] => only.to_string(),
            [first, .., last] => format!("{first},{}", last - first + 1),
        };
        say!("@@ -{} +{} @@", range("old"), range("new"));
        for line in lines {
            match (text(line, &["op"]), text(line, &["text"])) {
                ("remove", line) => say!("{}", style.paint(Colour::Red, &format!("-{line}"))),
                ("add", line) => say!("{}", style.paint(Colour::Green, &format!("+{line}"))),
                (_, line) => say!(" {line}"),
            }
        }
    }
}
