//! Line diffs as text.

use crate::terminal::{Colour, Style};
use inspect::internal::{LineDiff, Op};

/// Returns the removed (`-`) and added (`+`) lines with their context.
pub fn lines(diff: &LineDiff, style: Style) -> String {
    let mut out = String::new();
    for hunk in &diff.hunks {
        if hunk.first().is_some_and(|line| line.old > Some(1) && line.new > Some(1)) {
            out += &style.paint(Colour::Cyan, "  ...");
            out.push('\n');
        }
        for line in hunk {
            let text = &line.text;
            out += &match line.op {
                Op::Context => format!("  {text}"),
                Op::Remove => style.paint(Colour::Red, &format!("- {text}")),
                Op::Add => style.paint(Colour::Green, &format!("+ {text}")),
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
    fn changes_are_shown_with_their_context() {
        let style = Style::plain();
        for (old, new, expected) in [
            ("a\nb", "a\nb", ""),
            ("", "a\nb", "+ a\n+ b\n"),
            ("a\nb", "", "- a\n- b\n"),
            ("a\nb\nc", "a\nx\nc", "  a\n- b\n+ x\n  c\n"),
            ("a\nb\nc\nd", "b\nc\ne\nd", "- a\n  b\n  c\n+ e\n  d\n"),
            ("1\n2\n3\n4\n5\n6\n7\n8\n9", "1\n2\n3\n4\n5\n6\n7\n8\nx", "  ...\n  6\n  7\n  8\n- 9\n+ x\n"),
        ] {
            assert_eq!(lines(&LineDiff::between(old, new), style), expected, "{old:?} {new:?}");
        }
    }

    #[test]
    fn a_long_text_shows_only_its_changes() {
        let same: String = (0..5000).map(|i| format!("{i}\n")).collect();
        let diff = LineDiff::between(&format!("a\n{same}a"), &format!("b\n{same}b"));
        assert_eq!(lines(&diff, Style::plain()).lines().count(), 11);
    }
}
