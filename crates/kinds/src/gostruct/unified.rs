//! Unified diffs of lines, with the hunks that difflib chooses.

use std::collections::HashMap;
use std::fmt::Write;
use std::ops::Range;

const CONTEXT: usize = 3;
/// Matching takes more than linear time, so longer texts are compared by their common start and end only.
const MAX_MATCHED_LINES: usize = 2000;

/// The lines of the old text that lines of the new text replace.
struct Edit {
    old: Range<usize>,
    new: Range<usize>,
}

pub(super) fn unified(old: &str, new: &str) -> String {
    let (old, new): (Vec<&str>, Vec<&str>) = (old.lines().collect(), new.lines().collect());
    let edits = if old.len().max(new.len()) > MAX_MATCHED_LINES { one_edit(&old, &new) } else { edits(&old, &new) };
    let mut out = String::new();
    for hunk in edits.chunk_by(|a, b| b.old.start - a.old.end <= 2 * CONTEXT) {
        let (Some(first), Some(last)) = (hunk.first(), hunk.last()) else { continue };
        let (before, after) = (first.old.start.min(CONTEXT), (old.len() - last.old.end).min(CONTEXT));
        let from = first.old.start - before..last.old.end + after;
        let to = first.new.start - before..last.new.end + after;
        let _ = writeln!(out, "@@ -{} +{} @@", position(&from), position(&to));
        let mut print = |mark: char, lines: &[&str]| out.extend(lines.iter().map(|line| format!("{mark}{line}\n")));
        let mut next = from.start;
        for edit in hunk {
            print(' ', &old[next..edit.old.start]);
            print('-', &old[edit.old.clone()]);
            print('+', &new[edit.new.clone()]);
            next = edit.old.end;
        }
        print(' ', &old[next..from.end]);
    }
    out
}

fn position(lines: &Range<usize>) -> String {
    match lines.len() {
        0 => format!("{},0", lines.start),
        1 => (lines.start + 1).to_string(),
        count => format!("{},{count}", lines.start + 1),
    }
}

fn one_edit(old: &[&str], new: &[&str]) -> Vec<Edit> {
    let start = old.iter().zip(new).take_while(|(a, b)| a == b).count();
    let end = old[start..].iter().rev().zip(new[start..].iter().rev()).take_while(|(a, b)| a == b).count();
    if old == new { Vec::new() } else { vec![Edit { old: start..old.len() - end, new: start..new.len() - end }] }
}

/// Keeps the longest common run of lines, and repeats that on both sides of it.
fn edits(old: &[&str], new: &[&str]) -> Vec<Edit> {
    let mut places: HashMap<&str, Vec<usize>> = HashMap::new();
    for (j, line) in new.iter().enumerate() {
        places.entry(line).or_default().push(j);
    }
    if new.len() >= 200 {
        // In a long text, frequent lines extend runs but do not start them.
        places.retain(|_, found| found.len() <= new.len() / 100 + 1);
    }
    let (mut pending, mut out) = (vec![Edit { old: 0..old.len(), new: 0..new.len() }], Vec::new());
    while let Some(part) = pending.pop() {
        let (mut i, mut j, mut length) = longest_run(old, &places, &part);
        while i > part.old.start && j > part.new.start && old[i - 1] == new[j - 1] {
            (i, j, length) = (i - 1, j - 1, length + 1);
        }
        while i + length < part.old.end && j + length < part.new.end && old[i + length] == new[j + length] {
            length += 1;
        }
        if length > 0 {
            pending.push(Edit { old: i + length..part.old.end, new: j + length..part.new.end });
            pending.push(Edit { old: part.old.start..i, new: part.new.start..j });
        } else if !part.old.is_empty() || !part.new.is_empty() {
            out.push(part);
        }
    }
    out
}

/// Returns where the first of the longest common runs starts in both texts, and its length.
fn longest_run(old: &[&str], places: &HashMap<&str, Vec<usize>>, part: &Edit) -> (usize, usize, usize) {
    let (mut best, mut lengths) = ((part.old.start, part.new.start, 0), HashMap::new());
    for i in part.old.clone() {
        let mut next = HashMap::new();
        for &j in places.get(old[i]).into_iter().flatten().filter(|j| part.new.contains(j)) {
            let length = 1 + j.checked_sub(1).and_then(|j| lengths.get(&j)).unwrap_or(&0);
            next.insert(j, length);
            if length > best.2 {
                best = (i + 1 - length, j + 1 - length, length);
            }
        }
        lengths = next;
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distant_edits_get_separate_hunks() {
        let lines = |text: &str| text.replace(' ', "\n");
        let diff = unified(&lines("a b c d e f g h i j"), &lines("A b c d e f g h i j k"));
        assert_eq!(diff, "@@ -1,4 +1,4 @@\n-a\n+A\n b\n c\n d\n@@ -8,3 +8,4 @@\n h\n i\n j\n+k\n");
        assert_eq!(unified("a", "a"), "");
    }

    #[test]
    fn long_texts_get_one_hunk() {
        let old = "x\n".repeat(MAX_MATCHED_LINES + 1);
        assert_eq!(unified(&old, &format!("{old}y")), "@@ -1999,3 +1999,4 @@\n x\n x\n x\n+y\n");
    }
}
