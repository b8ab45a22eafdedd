//! Splits a Go template into its actions.
//!
//! The `template` crate parses only whole templates with known functions, and exposes neither tokens nor positions.

use std::ops::Range;

/// The functions whose result still has each placeholder that they print.
const PRINTERS: &str = "default indent lower nindent normalize print printf quote replace squote \
    toJson toString toYaml trim trimPrefix trimSuffix";

/// A part of an action. Parentheses, pipes and commas are left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token<'a> {
    /// A keyword, a function, a variable, a field, a number or an assignment operator.
    Word(&'a str),
    /// A literal without its quotation marks.
    Text(&'a str),
}

impl<'a> Token<'a> {
    pub fn word(&self) -> Option<&'a str> {
        if let Token::Word(word) = self { Some(word) } else { None }
    }

    pub fn text(&self) -> Option<&'a str> {
        if let Token::Text(text) = self { Some(text) } else { None }
    }
}

/// Returns the bytes and the tokens of each action, up to the first one that is malformed.
pub(super) fn scan(template: &str) -> Vec<(Range<usize>, Vec<Token<'_>>)> {
    let mut actions = Vec::new();
    let mut rest = template;
    while let Some(opening) = rest.find("{{") {
        let start = template.len() - rest.len() + opening;
        let Some((tokens, after)) = read_action(&rest[opening + 2..]) else { break };
        rest = after;
        actions.push((start..template.len() - rest.len(), tokens));
    }
    actions
}

/// Returns whether a template calls one of some functions. A literal can be a template too, which `tpl` renders.
pub(crate) fn calls(template: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
    let mut pending = vec![template];
    while let Some(text) = pending.pop() {
        for token in scan(text).into_iter().flat_map(|(_, tokens)| tokens) {
            match token {
                Token::Word(word) if is_wanted(word) => return true,
                Token::Word(_) => {}
                Token::Text(literal) => pending.push(literal),
            }
        }
    }
    false
}

/// Replaces each call of a function with the result of `replace`, which receives the text of the arguments.
pub(super) fn replace_calls(template: &str, function: &str, replace: impl Fn(&str) -> String) -> String {
    let words = scan(template).into_iter().flat_map(|(_, tokens)| tokens).filter_map(|token| token.word());
    let starts = words.filter(|word| *word == function).map(|word| word.as_ptr().addr() - template.as_ptr().addr());
    let mut text = template.to_owned();
    for start in starts.rev() {
        let Some(arguments) = read_arguments(&text[start + function.len()..]) else { continue };
        text.replace_range(start..start + function.len() + arguments.len(), &format!("{} ", replace(arguments)));
    }
    text
}

/// Returns the start of a text, up to the parenthesis, the pipe or the braces that end a call.
fn read_arguments(text: &str) -> Option<&str> {
    let (mut rest, mut depth) = (text, 0_usize);
    while !rest.starts_with("}}") && !rest.starts_with("-}}") && (depth > 0 || !rest.starts_with([')', '|'])) {
        let next = rest.chars().next()?;
        rest = &rest[next.len_utf8()..];
        match next {
            '"' | '`' | '\'' => rest = read_literal(rest, next)?.1,
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
    }
    Some(&text[..text.len() - rest.len()])
}

/// Returns whether an action does more with some fields of the data than print them, as a condition does. `is_wanted`
/// receives the path of a field.
pub(crate) fn computes_with(template: &str, is_wanted: impl Fn(&[&str]) -> bool) -> bool {
    scan(template).iter().any(|(_, tokens)| {
        let (operands, others): (Vec<&str>, Vec<&str>) =
            tokens.iter().filter_map(Token::word).partition(|word| word.starts_with(['.', '$']));
        let reads = |operand: &&str| match operand.split('.').skip(1).collect::<Vec<_>>().as_slice() {
            // A function such as `index` or `dig` takes the name of the field as a literal.
            [] | [""] => tokens.iter().filter_map(Token::text).any(|key| is_wanted(&[key])),
            path => is_wanted(path),
        };
        let prints = |word: &&str| word.parse::<u32>().is_ok() || PRINTERS.split(' ').any(|printer| printer == *word);
        operands.iter().any(reads) && !others.iter().all(prints)
    })
}

/// Returns the tokens before the closing braces, and the text after them.
fn read_action(mut rest: &str) -> Option<(Vec<Token<'_>>, &str)> {
    let is_separator = |c: char| c.is_whitespace() || "()|,-".contains(c);
    let mut tokens = Vec::new();
    loop {
        rest = rest.trim_start_matches(is_separator);
        if let Some(after) = rest.strip_prefix("}}") {
            return Some((tokens, after));
        }
        if let Some(comment) = rest.strip_prefix("/*") {
            rest = comment.split_once("*/")?.1;
            continue;
        }
        let length = match rest.chars().next()? {
            quote @ ('"' | '`' | '\'') => {
                let (text, after) = read_literal(&rest[1..], quote)?;
                tokens.push(Token::Text(text));
                rest = after;
                continue;
            }
            ':' if rest.starts_with(":=") => 2,
            ':' | '=' | '}' => 1,
            _ => rest.find(|c| is_separator(c) || ":=}".contains(c))?,
        };
        let (word, after) = rest.split_at(length);
        tokens.push(Token::Word(word));
        rest = after;
    }
}

/// Splits a text at the quotation mark that ends a literal.
fn read_literal(text: &str, quote: char) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let (end, _) = text.char_indices().find(|(_, c)| {
        let is_end = *c == quote && !is_escaped;
        is_escaped = *c == '\\' && quote != '`' && !is_escaped;
        is_end
    })?;
    Some((&text[..end], &text[end + 1..]))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_call_ends_with_its_last_argument() {
        for (template, expected) in [
            ("f {{ f `)` (a | b) -}} {{ `f` }}", "f {{ < `)` (a | b) > -}} {{ `f` }}"),
            ("{{ (f (f é)).data | f|g }}", "{{ (< (< é> )> ).data | <> |g }}"),
        ] {
            assert_eq!(super::replace_calls(template, "f", |arguments| format!("<{arguments}>")), expected);
        }
    }

    #[test]
    fn only_code_calls_a_function() {
        for (template, expected) in [
            (r#"{{- $s:=(lookup "v1" "Secret" "a" "b") }}"#, true),
            (r#"{{ if eq "}}" (lookup "v1") }}"#, true),
            (r#"{{ tpl "{{ lookup `v1` }}" . }}"#, true),
            (r#"{{ tpl "{{ lookup \"v1\" }}" . }}"#, true),
            (r#"lookup {{/* lookup */}} {{ fail "the lookup failed" }} {{ .Values.lookup }}"#, false),
        ] {
            assert_eq!(super::calls(template, |function| function == "lookup"), expected, "{template}");
        }
    }
}
