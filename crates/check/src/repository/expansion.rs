//! Finds the files of a pattern as Argo CD does. The `glob` crate has no braces, another order, and follows link cycles.

use super::wildcard::matches_with_separator;
use std::path::{Path, PathBuf};

/// Returns whether a path has wildcards. Braces alone are literal.
pub(super) fn is_pattern(text: &str) -> bool {
    text.contains(['*', '?', '['])
}

/// Returns the existing paths that a pattern matches from a directory. A directory's files precede its subdirectories'.
pub(super) fn expand(directory: &Path, text: &str) -> Vec<PathBuf> {
    let (text, mut depth) = (pattern::negating_with('!', text), 0);
    let steps = text.split(|character| {
        depth += i32::from(character == '{') - i32::from(character == '}');
        character == '/' && depth <= 0
    });
    let mut steps = steps.filter(|step| !matches!(*step, "" | ".")).peekable();
    let mut found = vec![directory.to_owned()];
    let is_wild = |step: &str| is_pattern(step) || step.contains('{') && is_pattern(&text);
    while let Some(step) = steps.next() {
        // The walk for `**` also lists the candidates of the next step.
        let name = steps.next_if(|next| step == "**" && *next != "**" && is_wild(next) && !next.contains('/'));
        let is_last = steps.peek().is_none();
        let below = |parent: &PathBuf| match (step, name) {
            (_, Some(name)) => {
                walk(parent, &[]).into_iter().flat_map(|(it, entries)| matching(&it, entries, name)).collect()
            }
            ("..", _) => vec![parent.parent().unwrap_or(parent).to_owned()],
            ("**", _) if is_last => descendants(parent),
            ("**", _) => walk(parent, &[]).into_iter().map(|(directory, _)| directory).collect(),
            _ if !is_wild(step) => vec![parent.join(step)],
            // A step has slashes only within braces.
            _ if step.contains('/') => matching(parent, descendants(parent), step),
            _ => matching(parent, children(parent), step),
        };
        found = found.iter().flat_map(below).filter(|path| path.symlink_metadata().is_ok()).collect();
    }
    found
}

fn matching(parent: &Path, mut paths: Vec<PathBuf>, step: &str) -> Vec<PathBuf> {
    let matches = |name: &Path| matches_with_separator(step, &name.to_string_lossy(), Some('/'));
    paths.retain(|path| path.strip_prefix(parent).is_ok_and(matches));
    paths
}

/// Returns the entries of a directory in name order, without `.git`.
pub(super) fn children(directory: &Path) -> Vec<PathBuf> {
    let mut found: Vec<_> = directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()).collect();
    found.retain(|path| !path.ends_with(".git"));
    found.sort();
    found
}

fn descendants(top: &Path) -> Vec<PathBuf> {
    walk(top, &[]).into_iter().flat_map(|(_, entries)| entries).collect()
}

/// Returns a directory and all below it with their entries, except links that lead back above an `entered` one.
fn walk(top: &Path, entered: &[PathBuf]) -> Vec<(PathBuf, Vec<PathBuf>)> {
    let Some(Ok(target)) = top.is_dir().then(|| top.canonicalize()) else { return Vec::new() };
    if entered.iter().any(|earlier| earlier.starts_with(&target)) {
        return Vec::new();
    }
    let entered = [entered, &[target]].concat();
    let entries = children(top);
    let below: Vec<_> = entries.iter().flat_map(|child| walk(child, &entered)).collect();
    std::iter::once((top.to_owned(), entries)).chain(below).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_have_braces_and_end_at_link_cycles() {
        let top = tempfile::tempdir().unwrap();
        std::fs::create_dir(top.path().join("m")).unwrap();
        std::os::unix::fs::symlink("..", top.path().join("m/up")).unwrap();
        for name in ["a.y", "m/b.y", "z.y"] {
            std::fs::write(top.path().join(name), "").unwrap();
        }
        for (text, wanted) in [
            ("**/*.y", "a.y z.y m/b.y"),
            ("{z,a}*", "a.y z.y"),
            ("{m/b,z}.?", "z.y m/b.y"),
            ("{a,z}.y", ""),
            ("a**.y", "a.y"),
            ("[^a].y", "z.y"),
            ("m/**", "m/b.y m/up"),
            ("/m/./../a.y", "a.y"),
        ] {
            let found = expand(top.path(), text);
            let names: Vec<_> = found.iter().flat_map(|it| it.strip_prefix(top.path()).unwrap().to_str()).collect();
            assert_eq!(names.join(" "), wanted, "{text}");
        }
    }
}
