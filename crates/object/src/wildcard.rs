//! Patterns in which only `*` is special. The `glob` crate would also interpret `?`, `[` and `**`.

/// Returns whether a value matches a pattern in which `*` stands for any string.
#[must_use]
pub fn matches(pattern: &str, value: &str) -> bool {
    let Some((prefix, rest)) = pattern.split_once('*') else { return pattern == value };
    let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = value.strip_prefix(prefix).and_then(|value| value.strip_suffix(suffix));
    inner.and_then(|inner| middle.split('*').try_fold(inner, |text, part| Some(text.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_asterisk_is_special() {
        for (pattern, value, expected) in [
            ("*", "", true),
            ("/apis/*", "/apis/apps/v1", true),
            ("a**c", "abc", true),
            ("a*b*c", "a-c-b", false),
            ("a*a", "a", false),
            ("a?", "ab", false),
            ("[a]", "[a]", true),
        ] {
            assert_eq!(matches(pattern, value), expected, "{pattern} {value}");
        }
    }
}
