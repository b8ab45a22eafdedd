//! Glob patterns. Every pattern of a flag or a configuration file goes through [`parse`], so that all have one syntax.

#![doc(hidden)]

pub use glob::{MatchOptions, Pattern, PatternError};
use std::path::PathBuf;

/// Parses a pattern. As in a shell, `[^` and `[!` both negate a class.
pub fn parse(text: &str) -> Result<Pattern, PatternError> {
    Pattern::new(&negating_with('!', text))
}

/// Returns the existing paths that a pattern matches, in name order. A malformed pattern matches none.
pub fn paths(text: &str) -> Vec<PathBuf> {
    glob::glob(&negating_with('!', text)).into_iter().flatten().flatten().collect()
}

/// Rewrites a shell's pattern for a matcher that knows only one of the two marks of a negated class.
pub fn negating_with(mark: char, text: &str) -> String {
    let mut characters = text.chars().peekable();
    let mut result = String::new();
    while let Some(character) = characters.next() {
        result.push(character);
        if character == '[' {
            result.extend(characters.next_if(|next| matches!(next, '^' | '!')).map(|_| mark));
            // The first member can be `]`, and no member opens another class.
            result.extend(characters.next());
            result.extend(std::iter::from_fn(|| characters.next_if(|next| *next != ']')));
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_negates_only_at_the_start_of_a_class() {
        for (text, matched) in
            [("[^a]", "b^![]"), ("[!a]", "b^![]"), ("[a^]", "a^"), ("[[^]", "^["), ("[][^]", "^[]"), ("[^]]", "ab^![")]
        {
            let pattern = parse(text).unwrap();
            let found: String = "ab^![]".chars().filter(|it| pattern.matches(&it.to_string())).collect();
            assert_eq!(found, matched, "{text}");
        }
        assert!(parse("[a][^a]").unwrap().matches("ab"));
        assert!(parse(&Pattern::escape("[^a]")).unwrap().matches("[^a]"));
        assert!(parse("[^").is_err());
    }
}
