//! Patterns in the syntax of Go's `path.Match`, except that a wildcard also matches a slash.

use std::collections::BTreeSet;
use std::iter::Peekable;
use std::ops::RangeInclusive;
use std::str::Chars;

/// A well-formed pattern.
pub(super) struct Wildcard(Vec<Token>);

enum Token {
    Star,
    /// One character.
    Class {
        ranges: Vec<RangeInclusive<char>>,
        is_negated: bool,
    },
}

/// Returns whether a pattern is well-formed and matches all of `text`.
pub(super) fn matches(pattern: &str, text: &str) -> bool {
    Wildcard::parse(pattern).is_some_and(|pattern| pattern.matches(text.as_bytes()))
}

/// Like [`matches()`], in the syntax of Argo CD: `{a,b}` lists alternatives, and `[!a]` negates a class.
pub(crate) fn matches_with_braces(pattern: &str, text: &str) -> bool {
    matches_with_separator(pattern, text, None)
}

/// Like [`matches_with_braces`], but of the wildcards only `**` matches the separator.
pub(crate) fn matches_with_separator(pattern: &str, text: &str, separator: Option<char>) -> bool {
    let text: Vec<char> = text.chars().collect();
    // The lengths of the prefixes of `text` that the pattern matches so far.
    let mut ends = BTreeSet::from([0]);
    // For each open brace, the lengths before it, and those after its completed alternatives.
    let mut groups: Vec<[BTreeSet<usize>; 2]> = Vec::new();
    let advance = |ends: &BTreeSet<usize>, accepts: &dyn Fn(char) -> bool| -> BTreeSet<usize> {
        ends.iter().filter(|end| text.get(**end).is_some_and(|next| accepts(*next))).map(|end| end + 1).collect()
    };
    let mut rest = pattern.chars().peekable();
    while let Some(character) = rest.next() {
        match (character, groups.last_mut()) {
            ('{', _) => groups.push([ends.clone(), BTreeSet::new()]),
            (',', Some([starts, completed])) => completed.extend(std::mem::replace(&mut ends, starts.clone())),
            ('}', Some([_, completed])) => {
                ends.append(completed);
                groups.pop();
            }
            ('*', _) => {
                let crosses = rest.next_if_eq(&'*').is_some();
                for (end, next) in text.iter().enumerate() {
                    if ends.contains(&end) && (crosses || Some(*next) != separator) {
                        ends.insert(end + 1);
                    }
                }
            }
            ('?', _) => ends = advance(&ends, &|next| Some(next) != separator),
            ('[', _) => {
                let Some(Token::Class { ranges, is_negated }) = class(&mut rest, '!') else { return false };
                ends = advance(&ends, &|next| ranges.iter().any(|range| range.contains(&next)) != is_negated);
            }
            _ => {
                let literal = if character == '\\' { rest.next() } else { Some(character) };
                ends = advance(&ends, &|next| Some(next) == literal);
            }
        }
    }
    groups.is_empty() && ends.contains(&text.len())
}

impl Wildcard {
    pub fn parse(pattern: &str) -> Option<Self> {
        let (mut rest, mut tokens) = (pattern.chars().peekable(), Vec::new());
        let literal =
            |character| Token::Class { ranges: vec![RangeInclusive::new(character, character)], is_negated: false };
        while let Some(character) = rest.next() {
            tokens.push(match character {
                '*' => Token::Star,
                '?' => Token::Class { ranges: Vec::new(), is_negated: true },
                '[' => class(&mut rest, '^')?,
                '\\' => literal(rest.next()?),
                other => literal(other),
            });
        }
        Some(Wildcard(tokens))
    }

    /// Returns whether it matches all of `text`. As in Go, a byte of a broken character counts as one character.
    pub fn matches(&self, mut text: &[u8]) -> bool {
        let (mut tokens, mut last_star) = (&self.0[..], None);
        loop {
            match (tokens, first_character(text)) {
                ([], None) => return true,
                ([Token::Star, rest @ ..], _) => (tokens, last_star) = (rest, Some((rest, text))),
                ([Token::Class { ranges, is_negated }, rest @ ..], Some((character, length)))
                    if ranges.iter().any(|range| range.contains(&character)) != *is_negated =>
                {
                    (tokens, text) = (rest, &text[length..]);
                }
                _ => {
                    let Some((rest, [_, shorter @ ..])) = last_star else { return false };
                    (tokens, text, last_star) = (rest, shorter, Some((rest, shorter)));
                }
            }
        }
    }
}

fn first_character(text: &[u8]) -> Option<(char, usize)> {
    let valid = text[..text.len().min(4)].utf8_chunks().next()?.valid().chars().next();
    Some(valid.map_or((char::REPLACEMENT_CHARACTER, 1), |character| (character, character.len_utf8())))
}

fn class(rest: &mut Peekable<Chars<'_>>, negation: char) -> Option<Token> {
    let bound = |rest: &mut Peekable<Chars<'_>>| match rest.next()? {
        '-' | ']' => None,
        '\\' => rest.next(),
        other => Some(other),
    };
    let (is_negated, mut ranges) = (rest.next_if_eq(&negation).is_some(), Vec::new());
    while ranges.is_empty() || rest.next_if_eq(&']').is_none() {
        let low = bound(rest)?;
        ranges.push(low..=if rest.next_if_eq(&'-').is_some() { bound(rest)? } else { low });
    }
    Some(Token::Class { ranges, is_negated })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn braces_can_be_anywhere() {
        for (pattern, text, expected) in [
            ("db-*.{yaml,yml}", "db-a/b.yml", true),
            ("db-*.{yaml,yml}", "yml", false),
            ("{a,b{1,2,}}/{c,d}", "b2/c", true),
            ("{a,b{1,2,}}/{c,d}", "b/d", true),
            ("{a,b{1,2,}}/{c,d}", "a1/c", false),
            ("[!a]?", "bc", true),
            ("a,b", "a", false),
            ("{a", "a", false),
        ] {
            assert_eq!(matches_with_braces(pattern, text), expected, "{pattern} {text}");
        }
    }
}
