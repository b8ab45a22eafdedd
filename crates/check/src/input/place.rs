//! Positions in source files.

use crate::finding::{Finding, Severity};
use object::{Value, yaml};
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// The name and text of a file.
#[derive(Debug)]
pub(crate) struct Source {
    pub name: String,
    pub text: String,
    line_offsets: OnceLock<Vec<usize>>,
}

impl Source {
    pub fn new(name: String, text: String) -> Arc<Source> {
        Arc::new(Source { name, text, line_offsets: OnceLock::new() })
    }

    /// Returns the text of a range of lines, counted from 1.
    pub fn lines(&self, lines: Range<usize>) -> &str {
        let offsets = || [0].into_iter().chain(self.text.match_indices('\n').map(|(at, _)| at + 1)).collect();
        let offsets = self.line_offsets.get_or_init(offsets);
        let offset = |line: usize| offsets.get(line.saturating_sub(1)).copied().unwrap_or(self.text.len());
        self.text.get(offset(lines.start)..offset(lines.end)).unwrap_or_default()
    }
}

#[derive(Debug)]
struct Document {
    source: Arc<Source>,
    lines: Range<usize>,
    /// Built for the first finding; most documents have none.
    positions: OnceLock<yaml::Positions>,
}

/// The position of a YAML document, or of a value within one.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    document: Arc<Document>,
    prefix: Vec<String>,
}

impl Place {
    pub fn document(source: &Arc<Source>, lines: Range<usize>) -> Place {
        let document = Document { source: source.clone(), lines, positions: OnceLock::new() };
        Place { document: Arc::new(document), prefix: Vec::new() }
    }

    pub fn source(&self) -> &Arc<Source> {
        &self.document.source
    }

    pub fn file(&self) -> &str {
        &self.source().name
    }

    /// Returns whether both are the same value of one reading of a file.
    pub fn is(&self, other: &Place) -> bool {
        Arc::ptr_eq(&self.document, &other.document) && self.prefix == other.prefix
    }

    /// Returns the first line of the document.
    pub fn start(&self) -> usize {
        self.document.lines.start
    }

    /// Returns the position of a field or a list item.
    pub fn child(&self, step: impl ToString) -> Place {
        Place { document: self.document.clone(), prefix: [&self.prefix[..], &[step.to_string()]].concat() }
    }

    /// Returns the line of `path`, or of its closest parent that exists.
    pub fn line(&self, path: &[String]) -> usize {
        let Document { source, lines, positions } = &*self.document;
        let positions = positions.get_or_init(|| yaml::Positions::of(source.lines(lines.clone()), lines.start));
        let line = positions.line(&[&self.prefix, path].concat()).unwrap_or(lines.start);
        // A block starts below its key.
        let text = |line: usize| source.lines(line..line + 1).split('#').next().unwrap_or_default().trim();
        let key = |line| text(line).strip_suffix(':').map(|key| key.trim_start_matches("- ").trim_matches(['"', '\'']));
        let above = (lines.start..line).rfind(|line| !text(*line).is_empty());
        above.filter(|above| path.last().is_some_and(|last| key(*above) == Some(last))).unwrap_or(line)
    }

    /// Returns the position of YAML that is embedded here as the string `text`. Only a literal block has lines of its own.
    pub fn embedded(&self, text: &str) -> Place {
        let line = self.line(&[]);
        let is_block = self.source().lines(line..line + 1).contains('|');
        Place::document(self.source(), if is_block { line + 1..line + 1 + text.lines().count() } else { line..line })
    }

    pub fn finding(&self, severity: Severity, message: impl Into<String>) -> Finding {
        Finding::in_file(severity, self.file(), self.line(&[]), message)
    }
}

/// A value as it is written in a file.
#[derive(Clone, Debug)]
pub(crate) struct Fragment {
    pub value: Value,
    pub place: Place,
}
