//! The configuration file of `stanchion check`. Its keys are the names of the flags.

use crate::input::Pattern;
use crate::repository::{CONFIGURATION_FILES, Chart, is_variable_name};
use crate::settings::FieldValidation;
use apiserver::settings::{PortRange, ServiceCidrs};
use object::internal::configuration;
use object::internal::spelling::nearest;
use object::internal::version::Version;
use object::{Value, json, yaml};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::str::FromStr;

const KEYS: [&str; 19] = [
    "build-timeout",
    "charts",
    "exclude",
    "feature-gates",
    "ignore-missing-schemas",
    "kubernetes-version",
    "namespace",
    "no-build",
    "paths",
    "remote-bases",
    "require-coverage",
    "schemas",
    "service-cluster-ip-range",
    "service-node-port-range",
    "skip-kinds",
    "strict",
    "validate",
    "values",
    "variables",
];
const CHART_KEYS: [&str; 4] = ["namespace", "path", "release", "values"];

/// The content of a configuration file, with its paths resolved. Each field has the meaning of the flag of its name.
#[derive(Debug, Default, PartialEq)]
#[allow(missing_docs)]
pub struct Configuration {
    pub paths: Vec<PathBuf>,
    pub exclude: Vec<Pattern>,
    pub skip_kinds: Vec<String>,
    pub variables: BTreeMap<String, String>,
    pub values: Vec<PathBuf>,
    pub charts: Vec<Chart>,
    pub kubernetes_version: Vec<Version>,
    pub feature_gates: Vec<(String, bool)>,
    pub schemas: Vec<PathBuf>,
    pub namespace: Option<String>,
    pub validate: Option<FieldValidation>,
    pub build_timeout: Option<NonZeroU32>,
    pub service_cluster_ip_range: Option<String>,
    pub service_node_port_range: Option<String>,
    pub require_coverage: bool,
    pub strict: bool,
    pub ignore_missing_schemas: bool,
    pub no_build: bool,
    pub remote_bases: bool,
}

/// Why a configuration file is invalid.
#[derive(Debug, thiserror::Error)]
#[error("{}{}: {message}", file.display(), line.map(|line| format!(":{line}")).unwrap_or_default())]
pub struct ConfigurationError {
    file: PathBuf,
    line: Option<usize>,
    message: String,
}

impl Configuration {
    /// Returns the configuration file of a directory.
    pub fn find(directory: &Path) -> Option<PathBuf> {
        CONFIGURATION_FILES.iter().map(|name| directory.join(name)).find(|path| path.symlink_metadata().is_ok())
    }

    /// Reads a file. The paths in it are relative to its directory.
    pub fn read(file: &Path) -> Result<Self, ConfigurationError> {
        let fail = |message: String| ConfigurationError { file: file.to_owned(), line: None, message };
        let bytes = std::fs::read(file).map_err(|error| fail(error.to_string()))?;
        let content = configuration::read(&bytes).map_err(|error| fail(error.to_string()))?;
        if content.value.is_null() {
            return Ok(Configuration::default());
        }
        Self::parse(&Node { file, text: &content.text, path: Vec::new(), value: &content.value })
    }

    fn parse(root: &Node<'_>) -> Result<Self, ConfigurationError> {
        root.check_keys(&KEYS)?;
        let variable = |(name, node): (&str, Node<'_>)| match is_variable_name(name) {
            true => Ok((name.to_owned(), if node.value.is_null() { String::new() } else { node.text()? })),
            false => Err(node.error("a variable's name consists of letters, digits and underscores")),
        };
        let gate = |(name, node): (&str, Node<'_>)| Ok((name.to_owned(), node.switch()?));
        let get = |key| root.get(key);
        Ok(Configuration {
            paths: get("paths").list(Node::existing_path)?,
            exclude: get("exclude")
                .list(|node| pattern::parse(&node.text()?).map_err(|error| node.error(error.to_string())))?,
            skip_kinds: get("skip-kinds").list(Node::parse)?,
            variables: get("variables").entries()?.map(variable).collect::<Result<_, _>>()?,
            values: get("values").list(Node::existing_path)?,
            charts: get("charts").list(chart)?,
            kubernetes_version: get("kubernetes-version").list(Node::parse)?,
            feature_gates: get("feature-gates").entries()?.map(gate).collect::<Result<_, _>>()?,
            schemas: get("schemas").list(Node::path)?,
            namespace: get("namespace").optional()?,
            validate: get("validate").optional()?,
            build_timeout: get("build-timeout").seconds()?,
            service_cluster_ip_range: get("service-cluster-ip-range").validated::<ServiceCidrs>()?,
            service_node_port_range: get("service-node-port-range").validated::<PortRange>()?,
            require_coverage: get("require-coverage").switch()?,
            strict: get("strict").switch()?,
            ignore_missing_schemas: get("ignore-missing-schemas").switch()?,
            no_build: get("no-build").switch()?,
            remote_bases: get("remote-bases").switch()?,
        })
    }
}

fn chart(node: &Node<'_>) -> Result<Chart, ConfigurationError> {
    node.check_keys(&CHART_KEYS)?;
    let path = node.get("path").existing_path()?;
    if !path.join("Chart.yaml").is_file() {
        return Err(node.get("path").error("the directory has no Chart.yaml"));
    }
    let values = node.get("values").list(Node::existing_path)?;
    Ok(Chart { path, values, release: node.get("release").optional()?, namespace: node.get("namespace").optional()? })
}

/// A value of the file, and its position. A missing value is null.
struct Node<'a> {
    file: &'a Path,
    text: &'a str,
    path: Vec<String>,
    value: &'a Value,
}

impl<'a> Node<'a> {
    fn child(&self, step: impl ToString, value: &'a Value) -> Node<'a> {
        Node { path: [&self.path[..], &[step.to_string()]].concat(), value, ..*self }
    }

    fn get(&self, key: &str) -> Node<'a> {
        self.child(key, self.value.get(key).unwrap_or(&Value::Null))
    }

    fn entries(&self) -> Result<impl Iterator<Item = (&'a str, Node<'a>)>, ConfigurationError> {
        if !matches!(self.value, Value::Object(_) | Value::Null) {
            return Err(self.error("must be a mapping"));
        }
        Ok(self
            .value
            .as_object()
            .into_iter()
            .flat_map(|map| map.iter())
            .map(|(key, value)| (key, self.child(key, value))))
    }

    fn check_keys(&self, known: &[&str]) -> Result<(), ConfigurationError> {
        let Some((key, node)) = self.entries()?.find(|(key, _)| !known.contains(key)) else { return Ok(()) };
        Err(node.error(match nearest(key, known.iter().copied()) {
            Some(name) => format!("unknown key; did you mean {name}?"),
            None => format!("unknown key; the keys are {}", known.join(", ")),
        }))
    }

    /// Reads a list, or a single item in its place.
    fn list<T>(&self, item: impl Fn(&Node<'a>) -> Result<T, ConfigurationError>) -> Result<Vec<T>, ConfigurationError> {
        match self.value {
            Value::Null => Ok(Vec::new()),
            Value::Array(items) => {
                items.iter().enumerate().map(|(index, value)| item(&self.child(index, value))).collect()
            }
            _ => Ok(vec![item(self)?]),
        }
    }

    /// Returns a scalar as it is written. YAML would silently read `1.10` as 1.1, and `no` as false.
    fn text(&self) -> Result<String, ConfigurationError> {
        let text = match self.value {
            Value::String(text) => return Ok(text.to_string()),
            Value::Null => return Err(self.error("a value is required")),
            Value::Array(_) | Value::Object(_) => return Err(self.error("must be a string")),
            scalar => json::to_string(scalar),
        };
        let line = self.line().and_then(|line| self.text.lines().nth(line.checked_sub(1)?)).unwrap_or_default();
        let is_written = line.split([' ', '\t', ',', ':', '[', ']', '{', '}']).any(|word| word == text);
        if is_written { Ok(text) } else { Err(self.error(format!("YAML reads the value as {text}; put it in quotes"))) }
    }

    fn parse<T: FromStr<Err: Display>>(&self) -> Result<T, ConfigurationError> {
        match self.text()?.as_str() {
            "" => Err(self.error("must not be empty")),
            text => text.parse().map_err(|error| self.error(error)),
        }
    }

    fn optional<T: FromStr<Err: Display>>(&self) -> Result<Option<T>, ConfigurationError> {
        (!self.value.is_null()).then(|| self.parse()).transpose()
    }

    /// Returns the text of an optional value that must be a valid `T`.
    fn validated<T: FromStr<Err: Display>>(&self) -> Result<Option<String>, ConfigurationError> {
        self.optional::<T>()?.map(|_| self.text()).transpose()
    }

    fn seconds(&self) -> Result<Option<NonZeroU32>, ConfigurationError> {
        self.optional().map_err(|_| self.error("must be a positive number of seconds, such as 90"))
    }

    fn switch(&self) -> Result<bool, ConfigurationError> {
        self.value
            .as_bool()
            .or(self.value.is_null().then_some(false))
            .ok_or_else(|| self.error("must be true or false"))
    }

    fn path(&self) -> Result<PathBuf, ConfigurationError> {
        Ok(self.file.with_file_name("").join(self.parse::<PathBuf>()?))
    }

    fn existing_path(&self) -> Result<PathBuf, ConfigurationError> {
        let path = self.path()?;
        path.metadata().map_err(|error| self.error(format!("{}: {error}", path.display())))?;
        Ok(path)
    }

    fn line(&self) -> Option<usize> {
        yaml::locate(self.text, 0, &self.path.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn error(&self, message: impl Display) -> ConfigurationError {
        let message =
            if self.path.is_empty() { message.to_string() } else { format!("{}: {message}", self.path.join(".")) };
        ConfigurationError { file: self.file.to_owned(), line: self.line(), message }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: impl AsRef<[u8]>) -> Result<Configuration, String> {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("c.yaml");
        std::fs::write(&file, bytes).unwrap();
        Configuration::read(&file).map_err(|error| error.to_string())
    }

    #[test]
    fn encodings_and_line_endings_make_no_difference() {
        let text = "strict: true\nkubernetes-version: [1.33, '1.36']\nvariables:\n  PORT: 8080\n  CITY: Zürich\n";
        let expected = read(text).unwrap();
        assert!(expected.strict && expected.kubernetes_version.len() == 2 && expected.variables["PORT"] == "8080");
        let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        for bytes in [
            marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            marked.into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            format!("---\n# Comment\n{text}...\n").into_bytes(),
        ] {
            assert_eq!(read(bytes).unwrap(), expected);
        }
        for empty in ["", "# Nothing yet\n", "---\n", "\u{feff}", "exclude:\n"] {
            assert_eq!(read(empty).unwrap(), Configuration::default());
        }
    }

    #[test]
    fn mistakes_are_errors_with_a_line() {
        for (text, expected) in [
            ("strict: true\nexlude: [a]", ":2: exlude: unknown key; did you mean exclude?"),
            ("skipKinds: [a]", "did you mean skip-kinds?"),
            ("charts:\n- path: .\n  value: []", ":3: charts.0.value: unknown key; did you mean values?"),
            ("charts: [{path: .}]", "has no Chart.yaml"),
            ("variables: {TAG: 1.10}", "variables.TAG: YAML reads the value as 1.1; put it in quotes"),
            ("variables: {COUNTRY: no}", "put it in quotes"),
            ("variables: {a-b: c}", "letters, digits and underscores"),
            ("paths: [absent]", "No such file"),
            ("build-timeout: 90s", "build-timeout: must be a positive number of seconds"),
            ("strict: maybe", "must be true or false"),
            ("strict: true\nstrict: false", "line 2: key \"strict\" already set"),
            ("strict: true\n---\nstrict: false", "only one document"),
            ("kubernetes-version: 1.2", "unsupported Kubernetes version"),
            ("- strict", "must be a mapping"),
        ] {
            let error = read(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
