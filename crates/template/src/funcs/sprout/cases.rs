//! Sprout's case conversions, which split words differently from Sprig's.

use crate::funcs::{Table, int, text};

pub(super) const TABLE: Table = &[
    ("toKebabCase", "s", |w, a| w.heap.string(separate(&text(a, 0), '-').to_lowercase())),
    ("toSnakeCase", "s", |w, a| w.heap.string(separate(&text(a, 0), '_').to_lowercase())),
    ("toDotCase", "s", |w, a| w.heap.string(separate(&text(a, 0), '.').to_lowercase())),
    ("toPathCase", "s", |w, a| w.heap.string(separate(&text(a, 0), '/').to_lowercase())),
    ("toConstantCase", "s", |w, a| w.heap.string(separate(&text(a, 0), '_').to_uppercase())),
    ("toCamelCase", "s", |w, a| w.heap.string(join_words(&text(a, 0).to_lowercase(), false))),
    ("toPascalCase", "s", |w, a| w.heap.string(join_words(&text(a, 0), true))),
    ("toTitleCase", "s", |w, a| {
        let lower = text(a, 0).to_lowercase();
        let words = lower.split_inclusive(|c: char| !c.is_alphanumeric() && !"_'.:".contains(c));
        w.heap.string(words.map(|word| first_letter(word, str::to_uppercase)).collect::<String>())
    }),
    ("capitalize", "s", |w, a| w.heap.string(first_letter(&text(a, 0), str::to_uppercase))),
    ("uncapitalize", "s", |w, a| w.heap.string(first_letter(&text(a, 0), str::to_lowercase))),
    ("ellipsisBoth", "iis", |w, a| {
        let [offset, width] = [0, 1].map(|i| usize::try_from(int(a, i)).unwrap_or_default());
        let (input, lead) = (text(a, 2), if offset > 0 { "..." } else { "" });
        let rest = input.chars().skip(offset);
        w.heap.string(match width.saturating_sub(lead.len() + 3) {
            0 => input.to_string(),
            _ if input.chars().count() <= width => rest.collect(),
            kept => format!("{lead}{}...", rest.take(kept).collect::<String>()),
        })
    }),
];

const DELIMITERS: [char; 3] = [' ', '-', '_'];

/// Puts one separator at each delimiter, before each run of digits, and before each capital that starts a word.
fn separate(input: &str, separator: char) -> String {
    let (mut output, mut chars) = (String::new(), input.chars().peekable());
    while let Some(c) = chars.next() {
        let previous = output.chars().next_back().unwrap_or_default();
        let ends_acronym = previous.is_uppercase() && chars.peek().is_some_and(|next| next.is_lowercase());
        let starts_word =
            c.is_uppercase() && (previous.is_lowercase() || ends_acronym) || c.is_numeric() && !previous.is_numeric();
        if (starts_word || DELIMITERS.contains(&c)) && previous != separator {
            output.push(separator);
        }
        output.extend(Some(c).filter(|c| !DELIMITERS.contains(c)));
    }
    output
}

/// Removes delimiters, and capitalizes each word that follows a letter.
fn join_words(input: &str, capitalizes_first: bool) -> String {
    let (mut output, mut has_letter) = (String::new(), false);
    for word in input.split(DELIMITERS) {
        let mut chars = word.chars();
        if has_letter || capitalizes_first && output.is_empty() {
            output.extend(chars.next().into_iter().flat_map(char::to_uppercase));
        }
        output.extend(chars);
        has_letter |= word.contains(char::is_alphabetic);
    }
    output
}

fn first_letter(input: &str, convert: fn(&str) -> String) -> String {
    input
        .matches(char::is_alphabetic)
        .next()
        .map_or_else(|| input.to_owned(), |letter| input.replacen(letter, &convert(letter), 1))
}
