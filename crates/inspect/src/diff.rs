//! Line diffs.

use object::{Value, map};
use similar::{ChangeTag, TextDiff};
use std::time::Duration;

/// Lines of context around a change.
const CONTEXT: usize = 3;
/// After this time, the search settles for a diff that is correct but not minimal.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The differences between two texts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LineDiff {
    /// Runs of changed lines with their context.
    pub hunks: Vec<Vec<DiffLine>>,
}

/// One line of a diff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiffLine {
    /// Which of the texts has the line.
    pub op: Op,
    /// The line, without its line break.
    pub text: String,
    /// Its number in the old text, from 1.
    pub old: Option<usize>,
    /// Its number in the new text, from 1.
    pub new: Option<usize>,
}

/// The role of a line in a diff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// Both texts have it.
    Context,
    /// Only the new text has it.
    Add,
    /// Only the old text has it.
    Remove,
}

impl LineDiff {
    /// Compares two texts.
    pub fn between(old: &str, new: &str) -> Self {
        let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
        let diff = TextDiff::configure().timeout(TIMEOUT).diff_slices(&old, &new);
        let line = |change: similar::Change<&str>| DiffLine {
            op: match change.tag() {
                ChangeTag::Equal => Op::Context,
                ChangeTag::Insert => Op::Add,
                ChangeTag::Delete => Op::Remove,
            },
            text: change.value().to_owned(),
            old: change.old_index().map(|index| index + 1),
            new: change.new_index().map(|index| index + 1),
        };
        let groups = diff.grouped_ops(CONTEXT);
        let hunks = groups.iter().map(|ops| ops.iter().flat_map(|op| diff.iter_changes(op)).map(line).collect());
        LineDiff { hunks: hunks.collect() }
    }

    /// Returns whether the texts are equal.
    pub fn is_empty(&self) -> bool {
        self.hunks.is_empty()
    }

    /// Returns `[{lines: [{op, text, old, new}]}]`.
    pub fn to_value(&self) -> Value {
        let hunk = |lines: &Vec<DiffLine>| map! { "lines" => lines.iter().map(DiffLine::to_value).collect::<Vec<_>>() };
        self.hunks.iter().map(hunk).collect::<Vec<_>>().into()
    }
}

impl DiffLine {
    fn to_value(&self) -> Value {
        let op = match self.op {
            Op::Context => "context",
            Op::Add => "add",
            Op::Remove => "remove",
        };
        let [old, new] = [self.old, self.new].map(|number| i64::try_from(number?).ok());
        map! { "op" => op, "text" => self.text.as_str(), "old" => old, "new" => new }.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_have_their_numbers_in_both_texts() {
        let expected = concat!(
            r#"[{"lines":[{"new":null,"old":1,"op":"remove","text":"a"},{"new":1,"old":2,"op":"context","text":"b"},"#,
            r#"{"new":2,"old":null,"op":"add","text":"c"}]}]"#
        );
        assert_eq!(object::json::to_string(&LineDiff::between("a\nb\n", "b\nc\n").to_value()), expected);
        assert!(LineDiff::between("a\n", "a\n").is_empty());
    }
}
