//! Separates the versions of one text in several runs into the words on which they agree, and the parts that vary.

use super::exact::MIN_QUOTE;
use super::volatile::{TIME_PATTERN, UUID_PATTERN};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// Stands for a generated value within a longer string.
pub(super) const PLACEHOLDER: &str = "<generated>";
const QUOTES: [&str; 2] = ["'", "\""];
/// The length from which a word does not recur by chance within random values.
const MIN_WORD: usize = 3;

/// Matches a word or a separator. A PEM block, a time, a UUID and a long encoded value are one word each.
static TOKEN: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let long = r"-----BEGIN (?s:.*?)-----END [A-Z0-9 ]*-----|[A-Za-z0-9+/_-]{64,}=*";
    Regex::new(&format!(r"{long}|(?:{UUID_PATTERN})|{TIME_PATTERN}|[0-9:]{{8}}\b|[A-Za-z0-9]+|(?s:.)")).ok()
});
static TIME: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"\d\d:\d\d:\d\d").ok());

/// The common form of some texts. Fixed tokens precede and follow each slot.
#[derive(Debug)]
pub(super) struct Outline {
    fixed: Vec<Vec<String>>,
    pub slots: Vec<Slot>,
}

/// A part that varies, with its content in each text.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot(pub Vec<String>);

impl Outline {
    /// Returns the outline of at least one text, unless the texts have their common words in different orders.
    pub fn of(texts: &[impl AsRef<str>]) -> Option<Outline> {
        let texts = Vec::from_iter(texts.iter().map(|text| tokens(text.as_ref())));
        let counts = Vec::from_iter(texts.iter().map(|text| count(text)));
        let is_anchor = |token: &&str| {
            (token.len() >= MIN_WORD || *token == "\n") && counts.iter().all(|it| it.get(token) == counts[0].get(token))
        };
        let anchors = Vec::from_iter(texts.first()?.iter().copied().filter(is_anchor));
        if !texts.iter().all(|text| text.iter().copied().filter(is_anchor).eq(anchors.iter().copied())) {
            return None;
        }
        let gaps = Vec::from_iter(texts.iter().map(|text| Vec::from_iter(text.split(is_anchor))));
        let (mut outline, mut fixed) = (Outline { fixed: Vec::new(), slots: Vec::new() }, Vec::new());
        for index in 0..=anchors.len() {
            let versions = Vec::from_iter(gaps.iter().map(|gaps| gaps[index]));
            let (start, end) = common_ends(&versions);
            fixed.extend(&versions[0][..start]);
            if versions.iter().any(|version| *version != versions[0]) {
                outline.fixed.push(fixed.drain(..).map(str::to_owned).collect());
                outline.slots.push(Slot(versions.iter().map(|it| it[start..it.len() - end].concat()).collect()));
            }
            fixed.extend(&versions[0][versions[0].len() - end..]);
            fixed.extend(anchors.get(index));
        }
        outline.fixed.push(fixed.into_iter().map(str::to_owned).collect());
        Some(outline)
    }

    /// Returns the content of each slot in another text, if that has all the fixed tokens.
    pub fn contents(&self, text: &str) -> Option<Vec<String>> {
        between(&self.fixed, text).or_else(|| between(&self.unquoted(), text))
    }

    /// Returns whether a text has the fixed tokens, and a plausible value in each slot.
    pub fn admits(&self, text: &str) -> bool {
        let contents = self.contents(text);
        contents.is_some_and(|contents| self.slots.iter().zip(contents).all(|(slot, content)| slot.admits(&content)))
    }

    /// Returns the fixed tokens without the quotes around values with punctuation, which YAML has only for some of them.
    fn unquoted(&self) -> Vec<Vec<String>> {
        let mut fixed = self.fixed.clone();
        for (index, slot) in self.slots.iter().enumerate() {
            let quote = fixed[index].last().filter(|token| QUOTES.contains(&token.as_str()));
            let has_punctuation = slot.0.iter().any(|content| content.contains(|c: char| c.is_ascii_punctuation()));
            if has_punctuation && quote.is_some() && quote == fixed[index + 1].first() {
                fixed[index].pop();
                fixed[index + 1].remove(0);
            }
        }
        fixed
    }

    /// Returns the end of the line before a slot, which usually has the name of its value.
    pub fn label(&self, slot: usize) -> String {
        let line = self.fixed[slot].rsplit(|token| token == "\n").next().unwrap_or_default();
        line[line.len().saturating_sub(8)..].concat()
    }

    /// Returns the fixed text, with a placeholder for each slot.
    pub fn text(&self) -> String {
        Vec::from_iter(self.fixed.iter().map(|tokens| tokens.concat())).join(PLACEHOLDER)
    }

    /// Returns another text, with a placeholder for each word that could fill a slot. The two then differ only in errors.
    pub fn conceal(&self, text: &str) -> String {
        let fixed = BTreeSet::from_iter(self.fixed.iter().flatten().map(String::as_str));
        let is_generated = |token: &str| {
            !fixed.contains(token) && self.slots.iter().any(|it| it.0[0].len() == token.len() && it.admits(token))
        };
        tokens(text).into_iter().map(|token| if is_generated(token) { PLACEHOLDER } else { token }).collect()
    }
}

impl Slot {
    /// Returns whether it has a time or a counter, which two runs can share.
    pub fn is_clock(&self) -> bool {
        let is_number = |it: &String| it.len() >= MIN_QUOTE && it.bytes().all(|c| c.is_ascii_digit() || c == b'.');
        let is_time = |it: &String| TIME.as_ref().is_some_and(|time| time.is_match(it));
        self.0.iter().all(is_time) || self.0.iter().all(|it| is_number(it) && it.get(..3) == self.0[0].get(..3))
    }

    /// Returns whether each run has a value of its own, which is long enough to be recognized elsewhere.
    pub fn is_identifier(&self) -> bool {
        self.is_unique() && !self.is_clock() && self.0.iter().all(|content| content.len() >= MIN_QUOTE)
    }

    /// Returns whether the contents were generated, and not selected by a race among values that every run knows.
    /// `is_known` takes the number of a run, and tells whether another run has a word.
    pub fn is_generated(&self, is_known: impl Fn(usize, &str) -> bool) -> bool {
        let is_new = |(run, content): (usize, &String)| {
            let words = Vec::from_iter(tokens(content).into_iter().filter(|token| token.len() >= MIN_WORD));
            match words.is_empty() {
                true => content.len() >= MIN_QUOTE,
                // A number may be a resourceVersion, which recurs in unrelated places.
                false => words.iter().any(|word| word.parse::<u64>().is_ok() || !is_known(run, word)),
            }
        };
        self.is_clock() || (self.is_unique() && self.0.iter().enumerate().all(is_new))
    }

    /// Returns whether no two runs have the same tokens, in any order.
    fn is_unique(&self) -> bool {
        BTreeSet::from_iter(self.0.iter().map(|content| count(&tokens(content)))).len() == self.0.len()
    }

    /// Returns whether a value resembles the known ones. An empty value, a truncated one or a default does not.
    pub fn admits(&self, content: &str) -> bool {
        let lengths = || self.0.iter().map(String::len);
        let (shortest, longest) = (lengths().min().unwrap_or_default(), lengths().max().unwrap_or_default());
        if !self.is_identifier() {
            return shortest == 0 || !content.is_empty();
        }
        // Long values do not agree on an alphabet by chance.
        let alphabets: &[fn(&u8) -> bool] = match shortest >= 8 {
            true => &[u8::is_ascii_graphic, u8::is_ascii_hexdigit, u8::is_ascii_digit],
            false => &[u8::is_ascii_graphic],
        };
        let is_in = |alphabet: &fn(&u8) -> bool, text: &str| text.as_bytes().iter().all(alphabet);
        (shortest * 2 / 3..=longest * 2).contains(&content.len())
            && alphabets.iter().all(|it| is_in(it, content) || !self.0.iter().all(|known| is_in(it, known)))
    }
}

/// Returns the parts of a text between some sequences of tokens, with which it must start and end.
fn between(fixed: &[Vec<String>], text: &str) -> Option<Vec<String>> {
    let tokens = tokens(text);
    let (first, others) = fixed.split_first()?;
    let mut rest = tokens.split_at_checked(first.len()).filter(|(start, _)| *start == first)?.1;
    let mut contents = Vec::new();
    for (index, fixed) in others.iter().enumerate() {
        let last = rest.len().checked_sub(fixed.len())?;
        let earliest = if index + 1 == others.len() { last } else { 0 };
        let start = (earliest..=last).find(|start| rest[*start..][..fixed.len()] == **fixed)?;
        contents.push(rest[..start].concat());
        rest = &rest[start + fixed.len()..];
    }
    rest.is_empty().then_some(contents)
}

/// Replaces a generated value in a text with the placeholder. Quotes around it go too, because they can depend on it.
pub(super) fn with_placeholder(text: &str, value: &str) -> String {
    let quoted = QUOTES.iter().map(|quote| format!("{quote}{value}{quote}"));
    quoted.fold(text.to_owned(), |text, quoted| text.replace(&quoted, PLACEHOLDER)).replace(value, PLACEHOLDER)
}

pub(super) fn tokens(text: &str) -> Vec<&str> {
    TOKEN.iter().flat_map(|token| token.find_iter(text)).map(|token| token.as_str()).collect()
}

fn count<'a>(tokens: &[&'a str]) -> BTreeMap<&'a str, usize> {
    let mut counts = BTreeMap::new();
    tokens.iter().for_each(|token| *counts.entry(*token).or_default() += 1);
    counts
}

/// Returns the numbers of tokens with which all versions start and end. The two parts do not overlap.
fn common_ends(versions: &[&[&str]]) -> (usize, usize) {
    let first = versions[0];
    let shortest = versions.iter().map(|version| version.len()).min().unwrap_or_default();
    let start = (0..shortest).take_while(|index| versions.iter().all(|it| it[*index] == first[*index])).count();
    let agrees = |offset: &usize| versions.iter().all(|it| it[it.len() - offset] == first[first.len() - offset]);
    (start, (1..=shortest - start).take_while(agrees).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_placeholder_includes_the_quotes_of_its_value() {
        for text in ["pass: a#b", "pass: 'a#b'", "pass: \"a#b\""] {
            assert_eq!(with_placeholder(text, "a#b"), "pass: <generated>");
        }
    }

    #[test]
    fn a_text_needs_the_fixed_words_and_a_plausible_value() {
        let files = ["pass=k3Jd8sLq1\nn=3\nlevel info", "pass=Zp0wXy72m\nn=3\nlevel info"];
        let punctuated = ["pass=a,b@c;7d!x level=info", "pass=Qz0&wXy72m level=info"];
        let quoted = ["pass: '#a7k@Lq1x'\nn: 3", "pass: '*Qz0wX!72'\nn: 3"];
        let pem = |lines| format!("key -----BEGIN KEY-----\n{lines}\n-----END KEY-----");
        for (references, actual, expected) in [
            (files, "pass=Rt5uu01ab\nn=3\nlevel info", true),
            (files, "pass=Rt,5u@01a\nn=3\nlevel info", true),
            (files, "pass=Rt5uu01ab\nn=3\nlevel debug", false),
            (files, "pass=Rt5uu01ab\nn=4\nlevel info", false),
            (files, "pass=Rt5uu01ab\ntls\nn=3\nlevel info", false),
            (files, "pass=Rt5uu01ab tls\nn=3\nlevel info", false),
            (files, "pass=\nn=3\nlevel info", false),
            (files, "pass=None\nn=3\nlevel info", false),
            (files, "pass=Rt5uu01ab", false),
            (punctuated, "pass=;1,2@3?4&5 level=info", true),
            (punctuated, "pass=;1,2@3?4&5 level=debug", false),
            (quoted, "pass: Rt5u&01ab\nn: 3", true),
            (quoted, "pass: Rt5u&01ab\nn: 4", false),
            (quoted, "pass: ''\nn: 3", false),
            (["0123abcd", "4567cdef"], "changeme", false),
            (["s3://new/db/x1", "s3://new/db/x2"], "s3://new/db/x/3", true),
            (["s3://new/db/x1", "s3://new/db/x2"], "s3://old/db/x3", false),
            (["at Mon 19:15:46 UTC", "at Mon 19:15:47 UTC"], "at Mon 20:00:00 UTC", true),
            ([&pem("AA\nx1"), &pem("AA\nx2")], &pem("AB\nx3\n=="), true),
        ] {
            assert_eq!(Outline::of(&references).unwrap().admits(actual), expected, "{actual}");
        }
    }

    #[test]
    fn a_value_is_found_without_the_quotes_that_the_references_have() {
        let outline = Outline::of(&["pass: '#a7k@Lq1x'\nn: 3", "pass: '*Qz0wX!72'\nn: 3"]).unwrap();
        assert_eq!(outline.contents("pass: Rt5u&01ab\nn: 3").unwrap(), ["Rt5u&01ab"]);
    }

    #[test]
    fn a_value_counts_as_generated_only_if_no_other_run_knows_it() {
        for (texts, expected) in [
            (["k3Jd8", "Zp0wX", "Rt5uu"], true),
            (["id=48113025", "id=90211387", "id=17730456"], true),
            (["1799090146", "1799090146", "1799090147"], true),
            (["a1:b2:c3:d4", "e5:f6:07:18", "29:3a:4b:5c"], true),
            (["k3Jd8", "k3Jd8", "Rt5uu"], false),
            (["1", "2", "3"], false),
            (["leader=alpha", "leader=bravo", "leader=delta"], false),
            (["aa,bb,cc", "bb,cc,aa", "cc,aa,bb"], false),
            (["one,two,six", "two,six,one", "six,one,two"], false),
            (["pw=k3Jd8 size=1", "pw=Zp0wX size=2", "pw=Rt5uu size=2"], false),
        ] {
            let is_known = |_, word: &str| ["alpha", "bravo", "delta"].contains(&word);
            let is_generated = |outline: Outline| outline.slots.iter().all(|slot| slot.is_generated(is_known));
            assert_eq!(Outline::of(&texts).is_some_and(is_generated), expected, "{texts:?}");
        }
    }

    #[test]
    fn only_the_errors_of_a_text_are_shown_as_differences() {
        let outline = Outline::of(&["id=k3Jd8sLq1 level=info", "id=Zp0wXy72m level=info"]).unwrap();
        assert_eq!(outline.text(), "id=<generated> level=info");
        assert_eq!(outline.conceal("id=Rt5uu01ab level=debug"), "id=<generated> level=debug");
    }
}
