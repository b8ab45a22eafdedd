//! How two texts differ, line by line.

use crate::terminal::{Colour, Style};
use similar::{ChangeTag, TextDiff};
use std::time::Duration;

/// Lines of context around what differs.
const CONTEXT: usize = 3;
/// After this time, the search settles for a diff that is correct but not minimal.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the removed (`-`) and added (`+`) lines with some context, or an empty string if the texts are equal.
pub fn lines(old: &str, new: &str, style: Style) -> String {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let diff = TextDiff::configure().timeout(TIMEOUT).diff_slices(&old, &new);
    let mut out = String::new();
    for hunk in diff.grouped_ops(CONTEXT) {
        if hunk.first().is_some_and(|op| op.old_range().start > 0 && op.new_range().start > 0) {
            out += &style.paint(Colour::Cyan, "  ...");
            out.push('\n');
        }
        for change in hunk.iter().flat_map(|op| diff.iter_changes(op)) {
            let line = change.value();
            out += &match change.tag() {
                ChangeTag::Equal => format!("  {line}"),
                ChangeTag::Delete => style.paint(Colour::Red, &format!("- {line}")),
                ChangeTag::Insert => style.paint(Colour::Green, &format!("+ {line}")),
            };
            out.push('\n');
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_differs_is_shown_with_what_is_around_it() {
        let style = Style::plain();
        for (old, new, expected) in [
            ("a\nb", "a\nb", ""),
            ("", "a\nb", "+ a\n+ b\n"),
            ("a\nb", "", "- a\n- b\n"),
            ("a\nb\nc", "a\nx\nc", "  a\n- b\n+ x\n  c\n"),
            ("a\nb\nc\nd", "b\nc\ne\nd", "- a\n  b\n  c\n+ e\n  d\n"),
            ("1\n2\n3\n4\n5\n6\n7\n8\n9", "1\n2\n3\n4\n5\n6\n7\n8\nx", "  ...\n  6\n  7\n  8\n- 9\n+ x\n"),
        ] {
            assert_eq!(lines(old, new, style), expected, "{old:?} {new:?}");
        }
    }

    #[test]
    fn a_long_text_shows_only_its_changes() {
        let same: String = (0..5000).map(|i| format!("{i}\n")).collect();
        assert_eq!(lines(&format!("a\n{same}a"), &format!("b\n{same}b"), Style::plain()).lines().count(), 11);
    }
}
