//! The lines of the generated table, `definitions.txt`, whose header explains the format.

use object::internal::version::{Span, Version};

static TEXT: &str = include_str!("definitions.txt");

/// The line between the definitions and the protobuf messages.
const SEPARATOR: &str = "---";

/// A line about a definition or a field, without its versions.
pub(crate) enum Line {
    Definition(&'static str),
    Field(&'static str),
}

/// Returns the definitions and fields of all versions. A field's span applies within the span of its definition.
pub(crate) fn all_lines() -> impl Iterator<Item = (Span, Line)> {
    TEXT.lines().skip_while(|line| line.starts_with('#')).take_while(|line| *line != SEPARATOR).map(|line| {
        let (span, text) = Span::split_off(line.trim_start_matches(' '));
        (span, if line.starts_with(' ') { Line::Field(text) } else { Line::Definition(text) })
    })
}

/// Returns the protobuf messages of one version.
pub(crate) fn messages(version: Version) -> impl Iterator<Item = &'static str> {
    let lines = TEXT.lines().rev().take_while(|line| *line != SEPARATOR).map(Span::split_off);
    lines.filter_map(move |(span, text)| span.contains(version).then_some(text))
}

/// Returns the first word of a line: the name of its definition or field.
pub(crate) fn name(line: &'static str) -> &'static str {
    line.split_once(' ').map_or(line, |(name, _)| name)
}
