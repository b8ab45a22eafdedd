//! Compares texts with generated words, such as a configuration file that has the only copy of a password.

use super::exact::MIN_QUOTE;
use super::generated::{PLACEHOLDER, different_text};
use super::view::View;
use super::{Symptom, is_bookkeeping};
use regex::Regex;
use std::sync::LazyLock;

/// Matches a word or a separator. A PEM block is one word, because its lines can be equal by chance.
static TOKEN: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"(?s)-----BEGIN .*?-----END [A-Z0-9 ]*-----|[^ \t\n,;&?@"]+|."#).ok());

/// Finds the random texts that differ in the words on which the references agree.
pub(super) fn misworded(actual: &View, expected: &[&View]) -> Vec<Symptom> {
    let symptoms = actual.values().filter(|(_, path, _)| !is_bookkeeping(path)).filter_map(|(id, path, _)| {
        let texts: Vec<&str> = expected.iter().map(|view| view.plaintext(id, path)).collect::<Option<_>>()?;
        let usual = outline(&texts)?;
        let found = tokens(actual.plaintext(id, path)?, &stems(&texts));
        if fits(&found, &usual) {
            return None;
        }
        let shown = found.iter().enumerate().map(|(index, token)| {
            let is_fixed = if found.len() == usual.len() { usual[index] != PLACEHOLDER } else { usual.contains(token) };
            if is_fixed { token } else { PLACEHOLDER }
        });
        Some(different_text(id, path, shown.collect(), usual.concat()))
    });
    symptoms.collect()
}

/// Splits a text into words and separators. Each of the `stems` is a word of its own.
fn tokens<'a>(text: &'a str, stems: &[&str]) -> Vec<&'a str> {
    let split = |word: &'a str| {
        let length = stems.iter().filter(|stem| word.starts_with(**stem)).map(|stem| stem.len()).max();
        <[&str; 2]>::from(word.split_at(length.unwrap_or(0)))
    };
    let words = TOKEN.iter().flat_map(|token| token.find_iter(text));
    words.flat_map(|word| split(word.as_str())).filter(|part| !part.is_empty()).collect()
}

/// Returns the beginnings on which generated words agree in all texts, such as the bucket before a random path. They end with
/// a slash or a colon, which cannot separate words everywhere, because base64 and fingerprints contain them.
fn stems<'a>(texts: &[&'a str]) -> Vec<&'a str> {
    let all = Vec::from_iter(texts.iter().map(|text| tokens(text, &[])));
    let stem = |(index, word): (usize, &&'a str)| {
        let others = || all.iter().map(|words| words.get(index).copied().unwrap_or_default());
        let mut beginnings = word.rmatch_indices(['/', ':']).map(|(end, _)| &word[..=end]);
        let stem = beginnings.find(|stem| others().all(|other| other.starts_with(stem)))?;
        (stem.len() >= MIN_QUOTE && !stem.contains('\n') && others().any(|other| other != *word)).then_some(stem)
    };
    all.first().into_iter().flatten().enumerate().filter_map(stem).collect()
}

/// Returns the tokens of texts that differ only in generated words, with a placeholder for each of those.
fn outline<'a>(texts: &[&'a str]) -> Option<Vec<&'a str>> {
    if texts.iter().all(|text| *text == texts[0]) {
        return None;
    }
    let stems = stems(texts);
    let first = tokens(texts[0], &stems);
    let mut outline = first.clone();
    for text in &texts[1..] {
        let other = Some(tokens(text, &stems)).filter(|other| other.len() == first.len())?;
        for (index, token) in other.iter().enumerate().filter(|(index, token)| first[*index] != **token) {
            // If the order is random, the other words are in the same place only by chance.
            if first.contains(token) {
                return None;
            }
            outline[index] = PLACEHOLDER;
        }
    }
    // Only separators and single characters remain of a bare password.
    outline.iter().any(|token| *token != PLACEHOLDER && token.len() > 1).then_some(outline)
}

/// Returns whether a text has the fixed parts of an outline. A generated word may contain separators, except newlines.
fn fits(found: &[&str], outline: &[&str]) -> bool {
    let is_generated = |index: usize| outline.get(index) == Some(&PLACEHOLDER);
    // The positions in the text at which the outline so far can end, in ascending order.
    let mut ends = vec![0];
    for (index, token) in outline.iter().enumerate() {
        let is_inner = index > 0 && *token != "\n" && is_generated(index - 1) && is_generated(index + 1);
        if is_generated(index) || is_inner {
            let line = |start: usize| start..=start + found[start..].iter().take_while(|next| **next != "\n").count();
            ends = ends.first().map(|start| line(*start).collect()).unwrap_or_default();
        } else {
            ends = ends.into_iter().filter(|end| found.get(*end) == Some(token)).map(|end| end + 1).collect();
        }
    }
    ends.contains(&found.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_fixed_words_of_a_text_are_required() {
        let files = ["pass x1\nlevel info", "pass x2\nlevel info"];
        let pem = |lines| format!("key -----BEGIN KEY-----\n{lines}\n-----END KEY-----");
        for (references, actual, expected) in [
            (files, "pass x3\nlevel info", true),
            (files, "pass x,3@\nlevel info", true),
            (files, "pass x3\nlevel debug", false),
            (files, "pass x3\ntls off\nlevel info", false),
            (files, "pass x3", false),
            (["pass a1,b1", "pass a2,b2"], "pass a3b3", true),
            (["s3://new/db/x1", "s3://new/db/x2"], "s3://new/db/x/3", true),
            (["s3://new/db/x1", "s3://new/db/x2"], "s3://old/db/x3", false),
            (["a/x1", "a/x2"], "bx3", true),
            (["aa,bb,cc", "aa,cc,bb"], "bb,aa,cc", true),
            ([&pem("AA\nx1"), &pem("AA\nx2")], &pem("AB\nx3\n=="), true),
        ] {
            let found = tokens(actual, &stems(&references));
            assert_eq!(outline(&references).is_none_or(|usual| fits(&found, &usual)), expected, "{actual}");
        }
    }
}
