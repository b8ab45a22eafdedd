//! Definition files in the format of `vela def`: a header named after the definition, and a `template`.

use std::ops::Range;

use cue::{Outline, OutlineField};
use object::{Map, Value, json, map};

use super::error::Error;
use super::validation::{check_parameters, validate};
use crate::api::metadata::Object;
use crate::cue_template::{self, Role, Template, status};

/// The annotation that describes a definition.
pub const DESCRIPTION: &str = "definition.oam.dev/description";
/// The API version of definitions.
pub const API_VERSION: &str = "core.oam.dev/v1beta1";
/// The values of `type` in a header, with their kinds.
pub const TYPES: [(&str, &str); 4] = [
    ("component", "ComponentDefinition"),
    ("trait", "TraitDefinition"),
    ("policy", "PolicyDefinition"),
    ("workflow-step", "WorkflowStepDefinition"),
];

/// The content of a definition file.
#[derive(Clone, Debug, PartialEq)]
pub struct File {
    /// The definition.
    pub definition: Value,
    /// The parts of the file that have no effect.
    pub warnings: Vec<String>,
}

/// Returns the validated definition in a file. `name` appears in errors, whose lines are those of the file.
///
/// # Errors
///
/// If the file is not valid CUE, lacks the header or the template, or the template does not compile.
pub fn read(name: &str, source: &str) -> Result<File, String> {
    let source = source.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    let File { definition, warnings } = parse(name, &source)?;
    let outline = cue::outline(name, &source).map_err(|error| error.to_string())?;
    let is_step = definition.kind() == "WorkflowStepDefinition";
    let in_place = only(&source, &template_ranges(&source, &outline));
    check_parameters(&*Template::compile(name, &in_place, if is_step { Role::Step } else { Role::Resource })?)?;
    validate(&definition)?;
    Ok(File { definition, warnings })
}

/// Returns the definition in a file without compiling its template.
pub(super) fn parse(name: &str, source: &str) -> Result<File, Error> {
    let outline = cue::outline(name, source)?;
    let (templates, headers): (Vec<&OutlineField>, Vec<_>) =
        outline.fields.iter().partition(|field| field.name == "template");
    if templates.is_empty() {
        return Err(Error::NoTemplate);
    }
    let header = evaluate_header(name, source, &outline, &headers)?;
    let fields: Vec<(&str, &Value)> = header.as_object().into_iter().flat_map(Map::iter).collect();
    let [(name, Value::Object(header))] = fields[..] else {
        return Err(Error::NoHeader);
    };
    let mut warnings = Vec::new();
    let mut definition = from_header(name, header, &mut warnings)?;
    let parts: Vec<String> =
        template_ranges(source, &outline).into_iter().map(|range| dedent(&source[range])).collect();
    definition.set_at(&["spec", "schematic", "cue", "template"], parts.join("\n").into());
    Ok(File { definition, warnings })
}

/// Evaluates the header. Status templates that are written as structs become strings first.
fn evaluate_header(name: &str, source: &str, outline: &Outline, headers: &[&OutlineField]) -> Result<Value, Error> {
    let mut text = only(source, &headers.iter().map(|header| header.span.clone()).collect::<Vec<_>>());
    let attributes = headers.iter().flat_map(|header| &header.fields).filter(|field| field.name == "attributes");
    let statuses = attributes.flat_map(|field| &field.fields).filter(|field| field.name == "status");
    let templates =
        statuses.flat_map(|field| &field.fields).filter(|field| status::FIELDS.contains(&field.name.as_str()));
    let import_lines = outline.imports.iter().flat_map(|range| source[range.clone()].lines());
    let imports: String = import_lines.filter(|line| !line.contains("\"vela/")).flat_map(|line| [line, "\n"]).collect();
    for template in templates.rev() {
        let written = &source[template.value.clone()];
        if written.starts_with('{') || !template.fields.is_empty() {
            let quoted = json::to_string(&Value::from(imports.clone() + &dedent(&source[body(source, template)])));
            text.replace_range(
                template.value.clone(),
                &format!("({}{quoted})", "\n".repeat(written.matches('\n').count())),
            );
        }
    }
    let program = cue::Program::compile(name, &text)?;
    Ok(cue_template::evaluate(|cue| cue_template::export(cue.load(&program)))?)
}

fn from_header(name: &str, header: &Map, warnings: &mut Vec<String>) -> Result<Value, Error> {
    let invalid =
        |field: &str, expected| Error::Header { definition: name.to_owned(), field: field.to_owned(), expected };
    let kind = TYPES.iter().find(|(known, _)| header.get("type").and_then(Value::as_str) == Some(known));
    let (_, kind) = kind.ok_or_else(|| invalid("type", "component, trait, policy or workflow-step"))?;
    let mut definition =
        Value::from(map! { "apiVersion" => API_VERSION, "kind" => *kind, "metadata" => map! { "name" => name } });
    for (field, value) in header.iter() {
        match (field, value) {
            ("attributes", Value::Object(_)) => definition.set_at(&["spec"], value.clone()),
            ("description" | "alias", Value::String(_)) => {
                definition.set_at(&["metadata", "annotations", &format!("definition.oam.dev/{field}")], value.clone());
            }
            ("labels" | "annotations", Value::Object(entries)) => {
                for (key, value) in entries.iter() {
                    let prefix = if key.contains("oam.dev") { "" } else { "custom.definition.oam.dev/" };
                    definition.set_at(&["metadata", field, &format!("{prefix}{key}")], value.clone());
                }
            }
            ("type", _) => {}
            ("description" | "alias", _) => return Err(invalid(field, "a string")),
            ("attributes" | "labels" | "annotations", _) => return Err(invalid(field, "a struct")),
            _ => warnings.push(format!("unknown field {name}.{field} is ignored")),
        }
    }
    Ok(definition)
}

/// Returns where the imports and the content of `template` are.
fn template_ranges(source: &str, outline: &Outline) -> Vec<Range<usize>> {
    let templates = outline.fields.iter().filter(|field| field.name == "template");
    outline.imports.iter().cloned().chain(templates.map(|field| body(source, field))).collect()
}

/// Returns where the value of a field is, without its braces.
fn body(source: &str, field: &OutlineField) -> Range<usize> {
    let Range { start, end } = field.value;
    if source[start..end].starts_with('{') && source[start..end].ends_with('}') {
        start + 1..end - 1
    } else {
        start..end
    }
}

/// Blanks everything outside some ranges, so that the rest keeps its offsets and lines.
fn only(source: &str, ranges: &[Range<usize>]) -> String {
    let mut bytes: Vec<u8> = source.bytes().map(|byte| if byte == b'\n' { byte } else { b' ' }).collect();
    for range in ranges {
        bytes[range.clone()].copy_from_slice(&source.as_bytes()[range.clone()]);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Removes the indentation that all lines share.
fn dedent(text: &str) -> String {
    let text = text.trim_start_matches('\n').trim_end();
    let indents = text
        .lines()
        .filter(|line| !line.is_empty())
        .map(|line| line.len() - line.trim_start_matches([' ', '\t']).len());
    let shared = indents.min().unwrap_or_default();
    text.lines().flat_map(|line| [line.get(shared..).unwrap_or_default(), "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = r#"import "strings"

note: {
	type: "component"
	labels: team: "blü"
	attributes: status: healthPolicy: {
		isHealth: strings.HasPrefix(context.output.data.text, "A")
	}
}
template: {
	output: data: text: strings.ToUpper(parameter.text)
}
"#;

    #[test]
    fn a_file_becomes_a_definition() {
        let definition = read("note.cue", FILE).unwrap().definition;
        assert_eq!((definition.name(), definition.label("custom.definition.oam.dev/team")), ("note", Some("blü")));
        assert_eq!(
            cue_template::source(&definition),
            Some("import \"strings\"\n\noutput: data: text: strings.ToUpper(parameter.text)\n")
        );
        let policy = definition.str_at(&["spec", "status", "healthPolicy"]).unwrap();
        assert!(policy.starts_with("import \"strings\"\nisHealth: "), "{policy}");
        assert_eq!(
            read("note.cue", &format!("\u{feff}{}", FILE.replace('\n', "\r\n"))).unwrap().definition,
            definition
        );
        let misspelled = read("note.cue", &FILE.replace("labels", "lables")).unwrap();
        assert_eq!(misspelled.warnings, ["unknown field note.lables is ignored"]);
    }

    #[test]
    fn errors_have_the_line_of_the_file() {
        for (from, to, expected) in [
            ("parameter.text", "paramter.text", "note.cue:11:"),
            ("\"component\"", "\"widget\"", "note.type must be"),
            ("template", "other", "no `template` field"),
        ] {
            let error = read("note.cue", &FILE.replace(from, to)).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn truncated_files_are_rejected() {
        for (end, _) in FILE.trim_end().char_indices() {
            assert!(read("note.cue", &FILE[..end]).is_err(), "{end}");
        }
    }
}
