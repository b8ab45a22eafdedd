//! Parsing and validating an `EncryptionConfiguration`.

use crate::ENCRYPTED;
use crate::cipher::{Algorithm, Cipher};
use base64::{Engine, engine::general_purpose::STANDARD};
use object::internal::configuration;
use object::{Map, Value};

const API_VERSION: &str = "apiserver.config.k8s.io/v1";
const KIND: &str = "EncryptionConfiguration";

/// A resource and its API group. In a rule, either may be `*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupResource<'a> {
    /// The API group; empty for the core group.
    pub group: &'a str,
    /// The plural name.
    pub resource: &'a str,
}

impl<'a> GroupResource<'a> {
    fn parse(text: &'a str) -> Self {
        let (resource, group) = text.split_once('.').unwrap_or((text, ""));
        GroupResource { group, resource }
    }

    fn covers(self, other: GroupResource<'_>) -> bool {
        (self.group == "*" || self.group == other.group) && (self.resource == "*" || self.resource == other.resource)
    }
}

/// Why a configuration is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{path}: {message}")]
pub struct ConfigError {
    path: String,
    message: String,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Provider {
    Identity,
    Key { prefix: String, cipher: Cipher },
}

/// The providers of each resource.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Config {
    /// Resource patterns with their providers. The first match applies.
    rules: Vec<(String, Vec<Provider>)>,
    /// The providers of the resources that keep copies of Secrets. They take precedence over `rules`.
    copies: Vec<(String, Vec<Provider>)>,
}

impl Config {
    /// Parses YAML or JSON. An unknown field and a field with two different values are errors.
    pub fn parse(text: &[u8]) -> Result<Self, ConfigError> {
        let document = configuration::read(text).map_err(|error| invalid(KIND, error.to_string()))?.value;
        let root = fields(&document, KIND, &["apiVersion", "kind", "resources"])?;
        for (field, expected) in [("apiVersion", API_VERSION), ("kind", KIND)] {
            if document.str_at(&[field]) != Some(expected) {
                return Err(invalid(field, format!("must be {expected}")));
            }
        }
        let mut config = Config::default();
        for (path, entry) in items(root.get("resources"), "resources")? {
            let entry = fields(entry, &path, &["resources", "providers"])?;
            let mut providers = Vec::new();
            for (path, provider) in items(entry.get("providers"), &format!("{path}.providers"))? {
                providers.extend(parse_provider(provider, &path)?);
            }
            let mut siblings: Vec<&str> = Vec::new();
            for (path, name) in items(entry.get("resources"), &format!("{path}.resources"))? {
                let name = string(Some(name), &path)?;
                if let Some(other) =
                    siblings.iter().find(|other| GroupResource::parse(name).covers(GroupResource::parse(other)))
                {
                    return Err(invalid(&path, format!("{name:?} overlaps with {other:?} in the same list")));
                }
                siblings.push(name);
                config.add(name, &providers, &path)?;
            }
        }
        config.copies = confidential::HOLDERS.map(|(group, resource)| config.follow_secrets(group, resource)).into();
        Ok(config)
    }

    /// Returns the rule for a resource that keeps copies of Secrets. It is written like Secrets, unless `*.*` encrypts it
    /// or a rule names it or its group. The other providers remain readable, so that either choice can be reversed.
    fn follow_secrets(&self, group: &str, resource: &str) -> (String, Vec<Provider>) {
        let holder = GroupResource { group, resource };
        let (own, secrets) = (self.providers(holder), self.providers(GroupResource { group: "", resource: "secrets" }));
        let is_named = self.resources().any(|pattern| pattern.group != "*" && pattern.covers(holder));
        let providers = match own.first() {
            Some(Provider::Identity) if !is_named => [secrets, own].concat(),
            _ => own.iter().chain(secrets.iter().filter(|it| **it != Provider::Identity)).cloned().collect(),
        };
        (format!("{resource}.{group}"), providers)
    }

    /// Returns the resource patterns that the configuration names.
    pub fn resources(&self) -> impl Iterator<Item = GroupResource<'_>> {
        self.rules.iter().map(|(name, _)| GroupResource::parse(name))
    }

    /// Returns a resource whose values, as `previous` writes them, this configuration cannot read.
    pub fn unreadable<'a>(&'a self, previous: &'a Config) -> Option<&'a str> {
        let all = self.rules.iter().chain(&previous.rules).chain(&previous.copies);
        all.map(|(name, _)| name.as_str()).find(|name| {
            let resource = GroupResource::parse(name);
            previous.providers(resource).first().is_some_and(|writer| !self.providers(resource).contains(writer))
        })
    }

    pub(crate) fn providers(&self, resource: GroupResource<'_>) -> &[Provider] {
        let rule = self.copies.iter().chain(&self.rules).find(|(name, _)| GroupResource::parse(name).covers(resource));
        rule.map_or(&[Provider::Identity], |(_, providers)| providers)
    }

    /// Returns whether a resource is encrypted only because it keeps copies of Secrets.
    pub(crate) fn implies(&self, resource: GroupResource<'_>) -> bool {
        let rule = self.rules.iter().find(|(name, _)| GroupResource::parse(name).covers(resource));
        let is_key = |providers: &[Provider]| matches!(providers.first(), Some(Provider::Key { .. }));
        is_key(self.providers(resource)) && !rule.is_some_and(|(_, providers)| is_key(providers))
    }

    pub(crate) fn implies_any(&self) -> bool {
        self.copies.iter().any(|(name, _)| self.implies(GroupResource::parse(name)))
    }

    fn add(&mut self, name: &str, providers: &[Provider], path: &str) -> Result<(), ConfigError> {
        let pattern = GroupResource::parse(name);
        let problem = match pattern.group {
            _ if name.contains(char::is_uppercase) => Some("must be a lowercase plural, such as secrets"),
            _ if name == "*" => Some("use '*.' for the core group or '*.*' for all resources"),
            "events.k8s.io" => Some("Events are stored in the core group: use 'events'"),
            "extensions" => Some("the extensions group no longer exists"),
            "*" if pattern.resource != "*" => Some("the group can be '*' only in '*.*'"),
            _ => None,
        };
        if let Some(problem) = problem {
            return Err(invalid(path, problem));
        }
        let covers = |earlier: &str| GroupResource::parse(earlier).covers(pattern);
        if let Some((earlier, _)) = self.rules.iter().find(|(earlier, _)| earlier.starts_with('*') && covers(earlier)) {
            return Err(invalid(path, format!("resource {name:?} is masked by earlier rule {earlier:?}")));
        }
        match self.rules.iter_mut().find(|(earlier, _)| covers(earlier)) {
            Some((_, earlier)) => earlier.extend_from_slice(providers),
            None => self.rules.push((name.to_owned(), providers.to_vec())),
        }
        Ok(())
    }
}

/// Returns a provider for each key of an entry in `providers`.
fn parse_provider(value: &Value, path: &str) -> Result<Vec<Provider>, ConfigError> {
    let entry = fields(value, path, &["aesgcm", "aescbc", "secretbox", "identity", "kms"])?;
    let set: Vec<_> = entry.iter().filter(|(_, settings)| !settings.is_null()).collect();
    let [(name, settings)] = set[..] else {
        return Err(invalid(path, "must set exactly one of aesgcm, aescbc, secretbox and `identity: {}`"));
    };
    let path = format!("{path}.{name}");
    let algorithm = match name {
        "aesgcm" => Algorithm::AesGcm,
        "aescbc" => Algorithm::AesCbc,
        "secretbox" => Algorithm::Secretbox,
        "identity" => return fields(settings, &path, &[]).map(|_| vec![Provider::Identity]),
        _ => return Err(invalid(&path, "KMS providers are not supported; use aesgcm, aescbc or secretbox")),
    };
    let parse_key = |(path, key): (String, &Value)| {
        let key = fields(key, &path, &["name", "secret"])?;
        let prefix = format!("{ENCRYPTED}{name}:v1:{}:", string(key.get("name"), &format!("{path}.name"))?);
        let path = format!("{path}.secret");
        let encoded = string(key.get("secret"), &path)?.replace(['\r', '\n'], "");
        let secret = STANDARD.decode(encoded).map_err(|_| invalid(&path, "must be base64-encoded"))?;
        if !algorithm.key_lengths().contains(&secret.len()) {
            return Err(invalid(
                &path,
                format!("has {} bytes; valid lengths are {:?}", secret.len(), algorithm.key_lengths()),
            ));
        }
        Ok(Provider::Key { prefix, cipher: Cipher { algorithm, secret } })
    };
    items(fields(settings, &path, &["keys"])?.get("keys"), &format!("{path}.keys"))?
        .into_iter()
        .map(parse_key)
        .collect()
}

fn fields<'a>(value: &'a Value, path: &str, known: &[&str]) -> Result<&'a Map, ConfigError> {
    let fields = value.as_object().ok_or_else(|| invalid(path, "must be an object"))?;
    match fields.keys().find(|field| !known.contains(field)) {
        Some(field) => Err(invalid(path, format!("unknown field {field:?}"))),
        None => Ok(fields),
    }
}

/// Returns the items of a list with their paths.
fn items<'a>(value: Option<&'a Value>, path: &str) -> Result<Vec<(String, &'a Value)>, ConfigError> {
    let items = value.and_then(Value::as_array).filter(|items| !items.is_empty());
    let items = items.ok_or_else(|| invalid(path, "must be a list with at least one item"))?;
    Ok(items.iter().enumerate().map(|(index, item)| (format!("{path}[{index}]"), item)).collect())
}

fn string<'a>(value: Option<&'a Value>, path: &str) -> Result<&'a str, ConfigError> {
    value
        .and_then(Value::as_str)
        .filter(|text| !text.is_empty())
        .ok_or_else(|| invalid(path, "must be a non-empty string"))
}

fn invalid(path: &str, message: impl Into<String>) -> ConfigError {
    ConfigError { path: path.to_owned(), message: message.into() }
}
