//! The locations of imports and fields, for tools that extract parts of a file.

use super::ast::{Declaration, Expr, Label};
use super::parser::parse_file;
use crate::Error;
use std::ops::Range;

/// The structure of a file, as byte ranges of its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outline {
    /// Each whole `import` declaration.
    pub imports: Vec<Range<usize>>,
    /// The top-level fields that have a fixed name.
    pub fields: Vec<OutlineField>,
}

/// One declaration of a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutlineField {
    /// The label, without quotes.
    pub name: String,
    /// The whole declaration.
    pub span: Range<usize>,
    /// The value, with its braces if it has any.
    pub value: Range<usize>,
    /// The fields of the value, if it is a struct literal.
    pub fields: Vec<OutlineField>,
}

/// Parses a file without resolving names or imports.
///
/// # Errors
///
/// Returns the first syntax error.
pub fn outline(name: &str, source: &str) -> Result<Outline, Error> {
    let (imports, body) = parse_file(source).map_err(|error| error.locate(name, source))?;
    let mut imports: Vec<_> = imports.into_iter().map(|import| import.declaration).collect();
    imports.dedup();
    Ok(Outline { imports, fields: fields(&body) })
}

fn fields(value: &Expr) -> Vec<OutlineField> {
    let declarations = value.as_struct().into_iter().flat_map(|literal| &literal.declarations);
    declarations
        .filter_map(|declaration| {
            let Declaration::Field(field) = declaration else { return None };
            let Label::Named(name) = &field.label else { return None };
            Some(OutlineField {
                name: name.text.to_string(),
                span: field.span.clone(),
                value: field.value_span.clone(),
                fields: crate::with_stack(|| fields(&field.value)),
            })
        })
        .collect()
}
