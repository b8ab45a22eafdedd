//! The syntax of paths and field selectors. The JSONPath parser reads an unknown operator as part of a field name, which
//! would silently match nothing.

const COMPARISONS: [&str; 6] = ["==", "!=", "<=", ">=", "<", ">"];

/// Splits a field selector at the first `=` that is outside brackets and quotes.
pub fn split_at_equals(selector: &str) -> Option<(&str, &str)> {
    let mut depth = 0;
    let at = mask(selector).find(|c: char| {
        depth += i32::from(c == '[') - i32::from(c == ']');
        c == '=' && depth == 0
    })?;
    Some((selector.get(..at)?, selector.get(at + 1..)?))
}

/// Returns the value of a comparison without its quotes, unless it looks like an operator or a further test.
pub fn literal(value: &str) -> Option<&str> {
    let unquote = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote).filter(|inner| !inner.contains(quote));
    let is_expression = value.starts_with(['=', '~', '<', '>', '(', '"', '\''])
        || [",", "&&", "||", " ."].iter().any(|separator| value.contains(separator));
    unquote('"').or(unquote('\'')).or((!is_expression).then_some(value))
}

/// Returns whether a path consists only of field names, subscripts and filters with one comparison.
pub fn is_plain_path(path: &str) -> bool {
    let (masked, mut depth) = (mask(path), 0);
    // Only single quotes delimit a field name.
    !masked.contains("[\"")
        && masked.split_inclusive(['[', ']']).all(|part| {
            let text = part.trim_end_matches(['[', ']']);
            let is_plain = if depth == 0 { is_names(text) } else { is_subscript(text) };
            depth += i32::from(part.ends_with('[')) - i32::from(part.ends_with(']'));
            is_plain
        })
}

fn is_names(text: &str) -> bool {
    text.split('.').all(|name| name == "*" || name.chars().all(|c| c.is_alphanumeric() || "-_/:".contains(c)))
}

fn is_subscript(text: &str) -> bool {
    let text = text.trim();
    let text = text.strip_prefix("?(").unwrap_or(text);
    let text = text.strip_suffix(')').unwrap_or(text);
    let operands = match COMPARISONS.iter().find_map(|operator| text.split_once(operator)) {
        Some((left, right)) => vec![left, right],
        None => text.split([',', ':']).collect(),
    };
    operands.iter().all(|operand| is_names(operand.trim().trim_start_matches('@').trim_matches(['"', '\''])))
}

/// Replaces each byte that is quoted or escaped with `x`.
fn mask(text: &str) -> String {
    let (mut masked, mut quote, mut is_escaped) = (String::new(), None, false);
    for c in text.chars() {
        let is_literal = is_escaped || c == '\\' || quote.is_some_and(|open| open != c);
        is_escaped = !is_escaped && c == '\\';
        if is_literal {
            masked.extend(std::iter::repeat_n('x', c.len_utf8()));
            continue;
        }
        if matches!(c, '"' | '\'') {
            quote = quote.xor(Some(c));
        }
        masked.push(c);
    }
    masked
}
