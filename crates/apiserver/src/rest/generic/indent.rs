//! Pretty-printing JSON that arrives in chunks.

/// Deeper levels are not indented further, which bounds how much the text grows.
const MAX_INDENT: usize = 64;

/// Adds line breaks and two-space indentation to compact JSON.
#[derive(Default)]
pub(crate) struct Indenter {
    depth: usize,
    in_string: bool,
    after_backslash: bool,
    after_opening: bool,
}

impl Indenter {
    /// Returns the indented form of the next chunk.
    pub fn indent(&mut self, chunk: &[u8]) -> Vec<u8> {
        let mut out = Vec::with_capacity(chunk.len() * 2);
        for &byte in chunk {
            if self.in_string {
                self.in_string = byte != b'"' || self.after_backslash;
                self.after_backslash = byte == b'\\' && !self.after_backslash;
                out.push(byte);
                continue;
            }
            let closes = matches!(byte, b'}' | b']');
            self.depth = self.depth.saturating_sub(closes.into());
            // An empty object or array stays on one line.
            if std::mem::take(&mut self.after_opening) != closes {
                self.break_line(&mut out);
            }
            out.push(byte);
            match byte {
                b'"' => self.in_string = true,
                b'{' | b'[' => (self.depth, self.after_opening) = (self.depth + 1, true),
                b',' => self.break_line(&mut out),
                b':' => out.push(b' '),
                _ => {}
            }
        }
        out
    }

    fn break_line(&self, out: &mut Vec<u8>) {
        out.push(b'\n');
        out.resize(out.len() + 2 * self.depth.min(MAX_INDENT), b' ');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunk_boundaries_do_not_matter() {
        let text = br#"{"a":[1,{},[]],"b\\":"\",:{"}"#;
        let expected = serde_json::to_vec_pretty(&serde_json::from_slice::<serde_json::Value>(text).unwrap()).unwrap();
        for size in 1..text.len() {
            let mut indenter = Indenter::default();
            assert_eq!(text.chunks(size).flat_map(|chunk| indenter.indent(chunk)).collect::<Vec<_>>(), expected);
        }
    }
}
