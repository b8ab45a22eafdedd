//! Recognizes the parts of a password in a text that has folded, truncated or escaped it in any way.

use std::collections::BTreeSet;
use std::ops::Range;

/// The number of letters and digits in a fragment. Common words such as `password` are shorter.
const LENGTH: usize = 10;

/// Each stretch of letters and digits in some passwords. Their other characters are left out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fragments(BTreeSet<[u8; LENGTH]>);

impl Fragments {
    pub fn note(&mut self, password: &str) {
        let characters = Vec::from_iter(password.bytes().filter(u8::is_ascii_alphanumeric));
        self.0.extend(characters.array_windows());
    }

    pub fn include(&mut self, other: &Fragments) {
        self.0.extend(&other.0);
    }

    /// Returns a text in which `mask` replaces each series of overlapping fragments.
    pub fn replace(&self, text: &str, mask: &str) -> String {
        let mut replaced = String::new();
        let mut end = 0;
        for range in self.ranges(text) {
            if range.start >= end {
                replaced.push_str(&text[end..range.start]);
                replaced.push_str(mask);
            }
            end = range.end;
        }
        replaced + &text[end..]
    }

    /// Returns the places of the fragments in a text, in order.
    fn ranges(&self, text: &str) -> Vec<Range<usize>> {
        if self.0.is_empty() {
            return Vec::new();
        }
        let characters = Vec::from_iter(text.bytes().enumerate().filter(|(_, byte)| byte.is_ascii_alphanumeric()));
        let windows = characters.array_windows::<LENGTH>();
        let found = windows.filter(|window| self.0.contains(&window.map(|(_, byte)| byte)));
        found.map(|[(first, _), .., (last, _)]| *first..last + 1).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_recognized_in_any_layout() {
        let mut fragments = Fragments::default();
        fragments.note("correct horse battery staple");
        fragments.note("Xk93mQ7z&Lp41Vw8Tn");
        for (text, expected) in [
            ("phrase: correct horse\n  battery staple\nuser: app", "phrase: ***\nuser: app"),
            ("key Xk93mQ7z&Lp4... is wrong", "key ***... is wrong"),
            ("é Xk93m\\\n\\ Q7z&Lp41Vw8Tn é", "é *** é"),
            ("a correct battery", "a correct battery"),
            ("", ""),
        ] {
            assert_eq!(fragments.replace(text, "***"), expected);
        }
    }
}
