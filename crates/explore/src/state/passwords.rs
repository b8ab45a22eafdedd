//! Tells passwords from the other values of Secrets, which are often the names of fields or objects too.

use super::is_volatile;
use confidential::Redactor;
use std::cmp::Reverse;

/// Returns whether a text mixes kinds of characters as a generated value does, and is neither an address nor a path.
pub(crate) fn may_be_password(text: &str) -> bool {
    let has = |class: fn(&u8) -> bool| text.as_bytes().iter().any(class);
    let is_plain =
        text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"./:_- =".contains(&byte));
    let is_address = is_plain && text.contains(['.', '/', ' ', ':']);
    let is_mixed = has(u8::is_ascii_digit) || (has(u8::is_ascii_uppercase) && has(u8::is_ascii_lowercase));
    !is_address && (is_mixed || !is_plain || (text.len() >= 16 && !text.contains(['_', '-'])))
}

/// Masks the passwords in a text with the paths of fields, in which a map key can be one.
pub(crate) fn mask_paths(secrets: &Redactor, text: &str) -> String {
    let is_name = |value: &str| value.contains('-') && !value.contains(|c: char| c.is_ascii_uppercase());
    let mut found = secrets.found_in(&text.into());
    found.retain(|value| may_be_password(value) && (!is_name(value) || is_volatile(value)));
    found.sort_by_key(|value| Reverse(value.len()));
    found.iter().fold(text.to_owned(), |text, value| text.replace(value, "***"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_keeps_the_values_that_are_names() {
        let mut secrets = Redactor::default();
        secrets.note_values(&object::yaml::parse(b"[status, my-db-0, Xk93mQ7zLp]").unwrap());
        assert_eq!(mask_paths(&secrets, "status.my-db-0.Xk93mQ7zLp.role"), "status.my-db-0.***.role");
    }
}
