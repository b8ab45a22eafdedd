//! Machine-readable reports. Each format escapes file names and messages by its own rules.

use crate::decoding::with_field;
use crate::input::Input;
use crate::summary::summarize;
use crate::{Finding, Outcome, Severity};
use object::{Map, json, map};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::HashMap;

/// Returns a finding's message, preceded by the kind and name of its object.
pub fn describe(finding: &Finding) -> String {
    let message = with_field(&finding.field, &finding.message);
    match (finding.kind.as_str(), finding.name.as_str()) {
        ("", _) => message,
        (kind, "") => format!("{kind}: {message}"),
        (kind, name) => format!("{kind} {name}: {message}"),
    }
}

/// Returns the counts and findings as one JSON object.
pub fn json(outcome: &Outcome) -> String {
    json_with(outcome, Map::new(), |_, _| {})
}

/// Like [`json`], with further fields. `extend` can add fields to the finding at an index.
pub(crate) fn json_with(outcome: &Outcome, more: Map, extend: impl Fn(usize, &mut Map)) -> String {
    let findings = outcome.findings.iter().enumerate().map(|(index, f)| {
        let mut out = map! { "severity" => f.severity.name(), "file" => &*f.file, "message" => &*f.message };
        if f.line > 0 {
            out.insert("line", f.line as i64);
        }
        for (key, text) in [("kind", &f.kind), ("name", &f.name), ("field", &f.field)] {
            if !text.is_empty() {
                out.insert(key, text.as_str());
            }
        }
        extend(index, &mut out);
        out
    });
    let mut document = map! {
        "files" => outcome.files as i64,
        "definitions" => outcome.definitions as i64,
        "objects" => outcome.objects as i64,
        "unchecked" => outcome.count(Severity::Unchecked) as i64,
        "findings" => findings.collect::<Vec<Map>>(),
    };
    for (key, value) in more {
        document.insert(key, value);
    }
    json::to_string(&document.into()) + "\n"
}

/// Returns a SARIF 2.1.0 log.
pub fn sarif(outcome: &Outcome) -> String {
    const PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');
    let findings = summarize(&outcome.findings);
    let results = findings.iter().map(|finding| {
        let scheme = if finding.file.starts_with('/') { "file://" } else { "" };
        let uri = format!("{scheme}{}", utf8_percent_encode(finding.file.trim_start_matches("./"), PATH));
        let location = map! {
            "artifactLocation" => map! { "uri" => uri },
            "region" => map! { "startLine" => finding.line.max(1) as i64 },
        };
        let rule = match finding.severity {
            Severity::Unreadable => "unreadable",
            Severity::Error => "invalid",
            Severity::Warning => "warning",
            Severity::Unchecked => "missing-schema",
            Severity::Note => "skipped",
        };
        map! {
            "ruleId" => rule,
            "level" => level(outcome, finding),
            "message" => map! { "text" => without_links(describe(finding)) },
            "locations" => vec![map! { "physicalLocation" => location }],
        }
    });
    let driver = map! { "name" => "stanchion check", "version" => env!("CARGO_PKG_VERSION") };
    let run = map! { "tool" => map! { "driver" => driver }, "results" => results.collect::<Vec<Map>>() };
    let schema = "https://json.schemastore.org/sarif-2.1.0.json";
    json::to_string(&map! { "$schema" => schema, "version" => "2.1.0", "runs" => vec![run] }.into()) + "\n"
}

/// Escapes the brackets of a SARIF message in which `[text](target)` would be read as a link.
fn without_links(text: String) -> String {
    if text.contains("](") { text.replace('\\', "\\\\").replace('[', "\\[").replace(']', "\\]") } else { text }
}

/// Returns one GitHub Actions workflow command per finding, and per kind without a schema.
pub fn github(outcome: &Outcome) -> String {
    let data = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let command = |finding: &Finding| {
        let level = level(outcome, finding).replace("note", "notice");
        let (file, line) = (data(finding.file.trim_start_matches("./")), finding.line.max(1));
        let property = file.replace(':', "%3A").replace(',', "%2C");
        // GitHub annotates only the first ten findings of a level, and its log shows no properties.
        format!("::{level} file={property},line={line}::{file}:{line}: {}\n", data(&describe(finding)))
    };
    summarize(&outcome.findings).iter().map(command).collect()
}

/// Returns JUnit XML with a test case for each object and for each finding about a file.
pub fn junit(input: &Input, outcome: &Outcome) -> String {
    let mut by_manifest: HashMap<Option<usize>, Vec<&Finding>> = HashMap::new();
    outcome.findings.iter().for_each(|finding| by_manifest.entry(finding.manifest).or_default().push(finding));
    // A finding about a deleted object has no current manifest.
    let subject = |f: &Finding| if f.kind.is_empty() { f.file.clone() } else { format!("{} {}", f.kind, f.name) };
    let files = by_manifest.remove(&None).into_iter().flatten().map(|f| (f.file.as_str(), subject(f), vec![f]));
    let objects = input.manifests.iter().enumerate().map(|(index, manifest)| {
        let name = manifest.unknowns.restore(&format!("{}/{}", manifest.value.namespace(), manifest.name()));
        let name = format!("{} {}", manifest.kind(), name.trim_start_matches('/'));
        (manifest.file(), name, by_manifest.remove(&Some(index)).unwrap_or_default())
    });
    let (mut cases, mut tests, mut failures, mut skipped) = (String::new(), 0, 0, 0);
    for (file, name, findings) in files.chain(objects) {
        let line = |f: &&Finding| {
            xml(&format!("{}:{}: {}: {}\n", f.file, f.line, f.severity.name(), with_field(&f.field, &f.message)))
        };
        let details: String = findings.iter().map(line).collect();
        let body = if let Some(failure) = findings.iter().find(|finding| outcome.fails(finding)) {
            failures += 1;
            format!("<failure message=\"{}\">{details}</failure>", xml(&failure.message))
        } else if let Some(skip) = findings.iter().find(|f| f.severity == Severity::Unchecked || f.manifest.is_none()) {
            skipped += 1;
            format!("<skipped message=\"{}\"/>", xml(&skip.message))
        } else if details.is_empty() {
            details
        } else {
            format!("<system-out>{details}</system-out>")
        };
        tests += 1;
        cases += &format!("    <testcase classname=\"{}\" name=\"{}\">{body}</testcase>\n", xml(file), xml(&name));
    }
    let counts = format!("tests=\"{tests}\" failures=\"{failures}\" errors=\"0\"");
    let suite =
        format!("  <testsuite name=\"stanchion check\" {counts} skipped=\"{skipped}\">\n{cases}  </testsuite>\n");
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {counts}>\n{suite}</testsuites>\n")
}

fn level(outcome: &Outcome, finding: &Finding) -> &'static str {
    if outcome.fails(finding) { "error" } else { finding.severity.name() }
}

fn xml(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' | '<' | '>' | '"' | '\n' => out += &format!("&#{};", u32::from(c)),
            // XML 1.0 cannot represent these, not even as references.
            _ if c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}') => out.extend(c.escape_default()),
            _ => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_text_cannot_break_out_of_a_format() {
        let finding = Finding::in_file(Severity::Warning, "a, b:.yaml", 3, "5%\n::error::<\"\x1b");
        let outcome = Outcome { findings: vec![finding], failing: vec![Severity::Warning], ..Outcome::default() };
        assert_eq!(github(&outcome), "::error file=a%2C b%3A.yaml,line=3::a, b:.yaml:3: 5%25%0A::error::<\"\x1b\n");
        let report = junit(&Input::default(), &outcome);
        assert!(report.contains(r#"<failure message="5%&#10;::error::&#60;&#34;\u{1b}">"#), "{report}");
        assert!(report.contains(r#"tests="1" failures="1""#), "{report}");
        assert!(sarif(&outcome).contains(r#"{"uri":"a%2C%20b%3A.yaml"},"region":{"startLine":3}"#));
    }

    #[test]
    fn a_test_case_names_an_object_that_has_no_manifest() {
        let about_file = Finding::in_file(Severity::Warning, "a.yaml", 1, "data loss");
        let finding = Finding { kind: "Namespace".to_owned(), name: "shop".to_owned(), ..about_file };
        let report = junit(&Input::default(), &Outcome { findings: vec![finding], ..Outcome::default() });
        assert!(report.contains(r#"<testcase classname="a.yaml" name="Namespace shop">"#), "{report}");
    }

    #[test]
    fn a_pattern_in_a_sarif_message_is_not_a_link() {
        assert_eq!(without_links(r"'[a-z](\.x)?'".to_owned()), r"'\[a-z\](\\.x)?'");
        assert_eq!(without_links("ports[0]".to_owned()), "ports[0]");
    }
}
