//! The arguments of `helm.#Render`, parsed and validated.

use std::time::Duration;

use object::{Map, Value, names};

use super::values::Source;

/// Helm's limit.
const MAX_RELEASE_NAME: usize = 53;

/// A release as a component declares it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Request {
    pub location: Location,
    /// A version or a range of versions; empty for the newest.
    pub version: String,
    /// The namespace and name of the Secret with the repository's credentials.
    pub auth: Option<(String, String)>,
    pub name: String,
    pub namespace: String,
    pub values: Value,
    pub sources: Vec<Source>,
    pub options: Options,
    /// Messages about the arguments that have no effect.
    pub warnings: Vec<String>,
}

/// The reason why the arguments are invalid.
#[derive(Debug, PartialEq, thiserror::Error)]
pub(crate) enum Error {
    #[error("{path}: Required value")]
    Required { path: String },
    #[error("{path} must be {expected}")]
    WrongType { path: String, expected: &'static str },
    #[error("{path}: Invalid value: {name:?}: {fault}")]
    InvalidName { path: String, name: String, fault: String },
    #[error("release.name: {0:?} must be a DNS name of at most {MAX_RELEASE_NAME} characters")]
    ReleaseName(String),
    #[error("options.{option} is not supported; use {alternative}")]
    Unsupported { option: &'static str, alternative: &'static str },
    #[error("chart.repoURL is required unless chart.source is a URL")]
    NoRepository,
    #[error("chart.repoURL must start with https://, http:// or oci://")]
    Scheme,
}

/// The location of a chart.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Location {
    /// The URL of an archive.
    Archive(String),
    Repository {
        url: String,
        chart: String,
    },
    /// `HOST/PATH` in an OCI registry.
    Registry(String),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Options {
    pub create_namespace: bool,
    pub include_crds: bool,
    pub skip_hooks: bool,
    pub wait: bool,
    pub atomic: bool,
    pub force: bool,
    pub cleanup_on_fail: bool,
    pub max_history: u32,
    pub timeout: Option<Duration>,
}

impl Request {
    /// Parses the arguments of a call. The release has `name` and `namespace` unless they specify others.
    pub fn parse(arguments: &Value, name: &str, namespace: &str) -> Result<Self, Error> {
        let root = Fields { value: arguments, path: String::new() };
        let (chart, release, options) = (root.object("chart")?, root.object("release")?, root.object("options")?);
        let name = release.name("name", names::dns1123_subdomain)?.unwrap_or(name).to_owned();
        if name.len() > MAX_RELEASE_NAME || !names::dns1123_subdomain(&name).is_empty() {
            return Err(Error::ReleaseName(name));
        }
        let namespace = release.name("namespace", names::dns1123_label)?.unwrap_or(namespace).to_owned();
        let secret = chart.object("auth")?.object("secretRef")?;
        let secret_namespace = secret.name("namespace", names::dns1123_label)?.unwrap_or(&namespace);
        let auth = secret.name("name", names::dns1123_subdomain)?;
        let sources: Result<_, _> = root.list("valuesFrom")?.iter().map(|it| source(it, &namespace)).collect();
        let values = root.object("values")?.value.as_object().cloned().unwrap_or_default();
        Ok(Request {
            location: location(&chart)?,
            version: chart.text("version")?.unwrap_or_default().to_owned(),
            auth: auth.map(|name| (secret_namespace.to_owned(), name.to_owned())),
            values: values.into(),
            sources: sources?,
            options: Options::parse(&options)?,
            warnings: warnings(&root)?,
            name,
            namespace,
        })
    }
}

impl Options {
    fn parse(options: &Fields<'_>) -> Result<Self, Error> {
        if options.flag("recreatePods", false)? {
            return Err(Error::Unsupported {
                option: "recreatePods",
                alternative: "a checksum annotation in the Pod template",
            });
        }
        if !options.object("postRender")?.value.is_null() {
            return Err(Error::Unsupported { option: "postRender", alternative: "a trait with patchOutputs" });
        }
        let count = |value: &Value| u32::try_from(value.as_int()?).ok();
        let duration = |value: &Value| object::duration::go(value.as_str()?).ok().filter(|time| !time.is_zero());
        Ok(Options {
            create_namespace: options.flag("createNamespace", true)?,
            include_crds: options.flag("includeCRDs", true)?,
            skip_hooks: options.flag("skipHooks", false)?,
            wait: options.flag("wait", false)?,
            atomic: options.flag("atomic", false)?,
            force: options.flag("force", false)?,
            cleanup_on_fail: options.flag("cleanupOnFail", false)?,
            max_history: options.get("maxHistory", "zero or a positive number", count)?.unwrap_or(10),
            timeout: options.get("timeout", "a positive duration such as 5m", duration)?,
        })
    }
}

fn location(chart: &Fields<'_>) -> Result<Location, Error> {
    let source = chart.text("source")?.ok_or_else(|| Error::Required { path: "chart.source".to_owned() })?;
    let is_url = |text: &str| text.starts_with("http://") || text.starts_with("https://");
    if let Some(reference) = source.strip_prefix("oci://") {
        return Ok(Location::Registry(reference.to_owned()));
    }
    if is_url(source) {
        return Ok(Location::Archive(source.to_owned()));
    }
    let url = chart.text("repoURL")?.ok_or(Error::NoRepository)?;
    match url.trim_end_matches('/') {
        url if is_url(url) => Ok(Location::Repository { url: url.to_owned(), chart: source.to_owned() }),
        url => match url.strip_prefix("oci://") {
            Some(prefix) => Ok(Location::Registry(format!("{prefix}/{source}"))),
            None => Err(Error::Scheme),
        },
    }
}

fn source(fields: &Fields<'_>, namespace: &str) -> Result<Source, Error> {
    let required = |key: &str| Error::Required { path: fields.path_of(key) };
    let is_secret =
        |kind: &Value| kind.as_str().filter(|it| ["Secret", "ConfigMap"].contains(it)).map(|it| it == "Secret");
    Ok(Source {
        is_secret: fields.get("kind", "ConfigMap or Secret", is_secret)?.ok_or_else(|| required("kind"))?,
        name: fields.name("name", names::dns1123_subdomain)?.ok_or_else(|| required("name"))?.to_owned(),
        namespace: fields.name("namespace", names::dns1123_label)?.unwrap_or(namespace).to_owned(),
        key: fields.text("key")?.unwrap_or("values.yaml").to_owned(),
        is_optional: fields.flag("optional", false)?,
    })
}

fn warnings(root: &Fields<'_>) -> Result<Vec<String>, Error> {
    let (chart, options) = (root.object("chart")?, root.object("options")?);
    let auth = chart.object("auth")?;
    let mut all = [
        root.unknown("chart release values valuesFrom options context"),
        chart.unknown("source repoURL version auth"),
        auth.unknown("secretRef"),
        auth.object("secretRef")?.unknown("name namespace"),
        root.object("release")?.unknown("name namespace"),
        options.unknown("createNamespace includeCRDs skipHooks skipTests wait atomic force cleanupOnFail maxHistory timeout cache recreatePods"),
    ]
    .concat();
    all.extend(root.list("valuesFrom")?.iter().flat_map(|it| it.unknown("kind name namespace key optional")));
    if !options.flag("skipTests", true)? {
        all.push("options.skipTests has no effect: the tests of a chart only run with `helm test`".to_owned());
    }
    // KubeVela's definition always sets a key.
    if !options.object("cache")?.unknown("key").is_empty() {
        all.push("options.cache has no effect: the manager caches charts by digest".to_owned());
    }
    Ok(all)
}

/// An object in the arguments, or null, with its path for messages.
struct Fields<'a> {
    value: &'a Value,
    path: String,
}

impl<'a> Fields<'a> {
    fn path_of(&self, key: &str) -> String {
        format!("{}{key}", self.path)
    }

    fn get<T>(
        &self,
        key: &str,
        expected: &'static str,
        read: impl Fn(&'a Value) -> Option<T>,
    ) -> Result<Option<T>, Error> {
        let value = self.value.get(key).filter(|value| !value.is_null());
        value.map(|value| read(value).ok_or_else(|| Error::WrongType { path: self.path_of(key), expected })).transpose()
    }

    fn object(&self, key: &str) -> Result<Fields<'a>, Error> {
        let value = self.get(key, "an object", |value| value.as_object().map(|_| value))?;
        Ok(Fields { value: value.unwrap_or(&Value::Null), path: format!("{}{key}.", self.path) })
    }

    fn list(&self, key: &str) -> Result<Vec<Fields<'a>>, Error> {
        let items = self.get(key, "a list", Value::as_array)?.unwrap_or_default().iter().enumerate();
        Ok(items.map(|(index, value)| Fields { value, path: format!("{}{key}[{index}].", self.path) }).collect())
    }

    fn text(&self, key: &str) -> Result<Option<&'a str>, Error> {
        Ok(self.get(key, "a string", Value::as_str)?.filter(|text| !text.is_empty()))
    }

    fn name(&self, key: &str, check: names::NameCheck) -> Result<Option<&'a str>, Error> {
        let name = self.text(key)?;
        match name.and_then(|name| check(name).pop()) {
            Some(fault) => {
                Err(Error::InvalidName { path: self.path_of(key), name: name.unwrap_or_default().to_owned(), fault })
            }
            None => Ok(name),
        }
    }

    fn flag(&self, key: &str, default: bool) -> Result<bool, Error> {
        Ok(self.get(key, "true or false", Value::as_bool)?.unwrap_or(default))
    }

    /// Returns a warning for each field that is not among the space-separated `known` ones.
    fn unknown(&self, known: &str) -> Vec<String> {
        let keys = self.value.as_object().into_iter().flat_map(Map::keys);
        let unknown = keys.filter(|key| known.split(' ').all(|known| known != *key));
        unknown.map(|key| format!("{}{key} is unknown and has no effect", self.path)).collect()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::helm::yaml;

    pub fn parse(rest: &str) -> Result<Request, Error> {
        Request::parse(&yaml(&format!("{{chart: {{source: a, repoURL: 'https://r/'}}, {rest}}}")), "web", "team")
    }

    #[test]
    fn references_default_to_the_namespace_of_the_release() {
        let request = parse("release: {namespace: apps}, valuesFrom: [{kind: Secret, name: v}]").unwrap();
        assert_eq!((request.name.as_str(), request.namespace.as_str()), ("web", "apps"));
        assert_eq!(request.location, Location::Repository { url: "https://r".into(), chart: "a".into() });
        assert_eq!((request.sources[0].namespace.as_str(), request.sources[0].key.as_str()), ("apps", "values.yaml"));
        assert!(request.options.create_namespace && request.warnings.is_empty());
    }

    #[test]
    fn invalid_and_unsupported_arguments_are_rejected() {
        for (rest, expected) in [
            ("release: {name: --post-renderer}", "release.name: Invalid value"),
            ("release: {namespace: a/b}", "release.namespace: Invalid value"),
            ("options: {timeout: soon}", "options.timeout must be"),
            ("options: {maxHistory: -1}", "options.maxHistory must be"),
            ("options: {recreatePods: true}", "recreatePods is not supported"),
            ("options: {postRender: {exec: {command: sh}}}", "postRender is not supported"),
            ("valuesFrom: [{kind: Pod, name: a}]", "valuesFrom[0].kind must be"),
            ("values: [1]", "values must be an object"),
        ] {
            let error = parse(rest).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        assert!(
            Request::parse(&yaml("chart: {source: /etc/chart}"), "a", "b").unwrap_err().to_string().contains("repoURL")
        );
    }

    #[test]
    fn arguments_without_effect_are_reported() {
        let warnings = parse("options: {wiat: true, skipTests: false, cache: {key: a, ttl: 1h}}").unwrap().warnings;
        let subjects: Vec<_> = warnings.iter().filter_map(|it| it.split(' ').next()).collect();
        assert_eq!(subjects, ["options.wiat", "options.skipTests", "options.cache"]);
        assert!(parse("options: {cache: {key: a}, recreatePods: false}").unwrap().warnings.is_empty());
    }
}
