//! The order of the layers, checked on the source text. Unit tests are exempt, because some of them start a whole server.

use std::path::Path;

/// From the top down. A layer may import itself and those after it.
const LAYERS: [&str; 8] = ["server", "filters", "endpoints", "rest", "admission", "registry", "auth", "api"];

/// Items of the server layer whose released paths lie in `admission`, and the line that re-exports them there.
const RELEASED_IN_ADMISSION: [&str; 3] = ["Admission", "AdmitAll", "Chain"];
const RELEASED_REEXPORT: &str = "pub use crate::released::admission::{Admission, AdmitAll, Chain};";

/// The parts of `rest` that generic code may import. `apiservice` has the extension API servers that discovery lists.
const GENERIC_PARTS_OF_REST: [&str; 7] = ["Request", "Rest", "generic", "hooks", "builtin", "priorities", "apiservice"];

/// Literals that apply to every kind: the URL segment for namespaced resources, and the type of the `scale` subresource.
const GENERIC_LITERALS: [(&str, &str); 3] = [
    ("endpoints/openapi/paths.rs", "/namespaces/{namespace}"),
    ("endpoints/scale.rs", "autoscaling"),
    ("endpoints/scale.rs", "autoscaling/v1"),
];

struct Source {
    /// The path below `src`.
    file: String,
    /// Identifiers and punctuation.
    tokens: Vec<String>,
    literals: Vec<String>,
}

impl Source {
    fn parse(file: &str, text: &str) -> Self {
        let text = text.split("#[cfg(test)]\nmod ").next().unwrap();
        let text = if file == "admission/mod.rs" { &text.replace(RELEASED_REEXPORT, "") } else { text };
        let (mut rest, mut tokens, mut literals) = (text.trim_start(), Vec::new(), Vec::new());
        while let Some(first) = rest.chars().next() {
            let word = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
            let skipped = if rest.starts_with("//") {
                rest.find('\n').unwrap_or(rest.len())
            } else if let Some(quote) = [r#"'"'"#, r#"'\"'"#].into_iter().find(|quote| rest.starts_with(quote)) {
                quote.len()
            } else if let Some(raw) = rest.strip_prefix("r#\"").or_else(|| rest.strip_prefix("br#\"")) {
                let (literal, after) = raw.split_once("\"#").unwrap();
                literals.push(literal.to_owned());
                rest.len() - after.len()
            } else if first == '"' {
                let mut escaped = false;
                let end = rest[1..].find(|c| {
                    let closes = c == '"' && !escaped;
                    escaped = c == '\\' && !escaped;
                    closes
                });
                literals.push(rest[1..=end.unwrap()].to_owned());
                end.unwrap() + 2
            } else {
                let length = if rest.starts_with("::") { 2 } else { word.max(first.len_utf8()) };
                tokens.push(rest[..length].to_owned());
                length
            };
            rest = rest[skipped..].trim_start();
        }
        Source { file: file.to_owned(), tokens, literals }
    }

    /// Returns every path into this crate, from the crate's root and with groups expanded.
    fn paths(&self) -> Vec<Vec<&str>> {
        let module: Vec<&str> = self.file.trim_end_matches(".rs").split('/').filter(|name| *name != "mod").collect();
        let mut paths = Vec::new();
        for (index, pair) in self.tokens.windows(2).enumerate() {
            let continues_path = index > 0 && self.tokens[index - 1] == "::";
            if matches!(&*pair[0], "crate" | "super" | "admission") && pair[1] == "::" && !continues_path {
                // `admission::` starts at the root too, after `use crate::admission`.
                let start = if pair[0] == "super" { module.clone() } else { Vec::new() };
                let is_layer = pair[0] != "admission" || !self.file.starts_with("api/");
                if is_layer {
                    expand(&mut self.tokens[index..].iter().map(String::as_str).peekable(), start, &mut paths);
                }
            }
        }
        paths
    }

    /// Returns the paths that lead to a higher layer, or through a re-export at the crate's root.
    fn upward_paths(&self) -> Vec<String> {
        let rank = |name: &str| LAYERS.iter().position(|layer| *layer == name);
        let own = rank(self.file.split('/').next().unwrap()).unwrap();
        let is_allowed = |path: &Vec<&str>| match path[..] {
            // A glob could bring in the released items.
            ["admission", name, ..] if name == "*" || RELEASED_IN_ADMISSION.contains(&name) => own == 0,
            [layer, ..] => rank(layer).is_some_and(|rank| rank >= own),
            [] => false,
        };
        self.paths().iter().filter(|path| !is_allowed(path)).map(|path| path.join("::")).collect()
    }

    /// Returns the built-in kinds, resources and groups that the file names, and its imports of per-kind modules.
    fn kind_names(&self) -> Vec<String> {
        let resources = kinds::groups().flat_map(kinds::in_group).chain(kinds::optional());
        let names: Vec<&str> = resources.flat_map(|r| [r.kind, r.plural, r.group]).filter(|n| !n.is_empty()).collect();
        let names_kind = |literal: &&String| literal.split('/').any(|part| names.contains(&part));
        let literals = self
            .literals
            .iter()
            .filter(names_kind)
            .filter(|l| !GENERIC_LITERALS.contains(&(self.file.as_str(), l.as_str())));
        let is_per_kind =
            |path: &Vec<&str>| matches!(path[..], ["rest", part, ..] if !GENERIC_PARTS_OF_REST.contains(&part));
        let imports = self.paths().into_iter().filter(is_per_kind).map(|path| path.join("::"));
        literals.cloned().chain(imports).collect()
    }
}

/// Reads one path, or a tree of paths as in a `use` declaration.
fn expand<'t>(
    tokens: &mut std::iter::Peekable<impl Iterator<Item = &'t str>>,
    mut path: Vec<&'t str>,
    paths: &mut Vec<Vec<&'t str>>,
) {
    loop {
        match tokens.next().unwrap() {
            "{" => {
                while tokens.next_if_eq(&"}").is_none() {
                    expand(tokens, path.clone(), paths);
                    while tokens.next_if(|token| !matches!(*token, "," | "}")).is_some() {}
                    tokens.next_if_eq(&",");
                }
                return;
            }
            "crate" | "self" => {}
            "super" => drop(path.pop()),
            name => path.push(name),
        }
        if tokens.next_if_eq(&"::").is_none() {
            return paths.push(path);
        }
    }
}

fn sources(directory: &str) -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut found = Vec::new();
    for entry in std::fs::read_dir(root.join(directory)).unwrap() {
        let file = format!("{directory}/{}", entry.unwrap().file_name().to_str().unwrap());
        if root.join(&file).is_dir() {
            found.extend(sources(&file));
        } else if file.ends_with(".rs") {
            found.push(Source::parse(&file, &std::fs::read_to_string(root.join(&file)).unwrap()));
        }
    }
    found
}

fn findings(directories: &[&str], check: fn(&Source) -> Vec<String>) -> Vec<String> {
    let sources = directories.iter().flat_map(|directory| sources(directory));
    sources
        .flat_map(|source| check(&source).into_iter().map(move |found| format!("{}: {found}", source.file)))
        .collect()
}

#[test]
fn all_code_is_in_a_layer() {
    let entries = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src")).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.retain(|name| !LAYERS.contains(&name.as_str()) && !name.starts_with('.'));
    names.sort();
    assert_eq!(names, ["lib.rs", "released.rs"]);
}

#[test]
fn layers_import_only_lower_layers() {
    assert_eq!(findings(&LAYERS, Source::upward_paths), [""; 0]);
}

#[test]
fn generic_code_names_no_kind() {
    assert_eq!(findings(&["endpoints", "rest/generic"], Source::kind_names), [""; 0]);
}

#[test]
fn upward_paths_are_found_in_every_spelling() {
    for (file, text, expected) in [
        ("registry/a.rs", "use crate::rest::Rest;", vec!["rest::Rest"]),
        ("registry/a.rs", "use crate::{api::{b as c, d}, filters::{self, E}};", vec!["filters", "filters::E"]),
        ("registry/a.rs", "fn f(_: &super::super::server::Server) {}", vec!["server::Server"]),
        ("registry/mod.rs", "impl super::Server {}", vec!["Server"]),
        ("api/a.rs", "use crate::{catalogue::Resource, released::b};", vec!["catalogue::Resource", "released::b"]),
        ("admission/a.rs", "use super::{Chain, Context, *};", vec!["admission::Chain", "admission::*"]),
        ("rest/a.rs", "use crate::admission; fn f(_: admission::Chain) {}", vec!["admission::Chain"]),
        ("auth/a.rs", "use super::b; // crate::rest\nconst C: (char, &str) = ('\"', \"\\\"crate::rest\");", vec![]),
    ] {
        assert_eq!(Source::parse(file, text).upward_paths(), expected, "{text}");
    }
}

#[test]
fn kind_names_are_found_in_literals_and_imports() {
    let text = r#"use crate::rest::{Request, crd::PREFIX}; const A: [&str; 4] = ["jobs", "Pod", "apps/v1", "status"];"#;
    assert_eq!(Source::parse("endpoints/a.rs", text).kind_names(), ["jobs", "Pod", "apps/v1", "rest::crd::PREFIX"]);
}
