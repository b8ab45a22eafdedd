//! Keeps the values of Secrets out of reports.

use crate::field;
use crate::finding::Finding;
use crate::input::origin::{Origin, scalar_text};
use crate::input::{Manifest, is_crd, is_namespaced, type_of};
use crate::repository::data;
use crate::repository::fields::{entries, nodes, text};
use crate::review::Change;
use crate::sops::is_encrypted;
use crate::unknown::is_placeholder;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use confidential::Redactor;
use object::{Value, map, yaml};
use std::collections::{BTreeSet, HashSet};
use std::ops::Range;
use std::sync::{LazyLock, OnceLock};

pub(crate) const MASK: &str = "(masked)";
/// The mask of a [`Redactor`].
const REDACTED: &str = "***";
/// A shorter value of a Secret is masked only as a whole word, because it is a part of many unrelated ones.
const MIN_VALUE_LENGTH: usize = 6;
/// A shorter word after `Bearer` is taken for prose.
const MIN_TOKEN_LENGTH: usize = 8;
/// The longest key that a Secret can have.
const MAX_KEY_LENGTH: usize = 253;
/// Shorter words are left in a quotation.
const MIN_WORD_LENGTH: usize = 3;
/// The keys with the values of a Secret, of a generator, and of a JSON patch.
const SECTIONS: [&str; 4] = ["data", "stringData", "literals", "value"];
/// The keys that identify an object, a file or a patch operation. An error is of no use without their values.
const IDENTIFIERS: [&str; 6] = ["apiVersion", "kind", "name", "namespace", "op", "path"];
/// Go's YAML parser shortens a long value to this many bytes.
const SHORTENED_LENGTH: usize = 7;

/// The plain values of a repository's Secrets. Variables and Helm values can copy them to other objects.
pub(crate) struct Secrets {
    values: HashSet<String>,
    /// The values that are shorter than a run, that are words of the vocabulary, or that a field's path can have.
    words: HashSet<String>,
    /// The keys that may be misplaced values.
    keys: HashSet<String>,
    /// The names of the variables within values. Such a name can be a part of a password.
    variables: HashSet<String>,
    /// The credentials in custom resources, by their fields. They are masked in the findings about those fields.
    fields: BTreeSet<(String, String)>,
    /// The keys of the objects. A report has them in the paths of fields.
    path_steps: HashSet<String>,
    /// The runs in the types of the objects and in the paths of their files, in lower case.
    vocabulary: HashSet<Run>,
    /// The runs of all values, in lower case.
    runs: OnceLock<HashSet<Run>>,
    /// Finds the values that a URL or a string literal has escaped.
    redactor: OnceLock<Redactor>,
}

/// Consecutive bytes of one line. Two texts overlap if they have a run in common.
type Run = [u8; MIN_VALUE_LENGTH];

impl Secrets {
    /// Collects the values of the Secrets among `manifests`, and of `others`.
    pub fn of<'a>(manifests: impl Iterator<Item = &'a Manifest>, others: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut values = HashSet::new();
        let mut keys = HashSet::new();
        let mut headings = HashSet::new();
        let manifests = Vec::from_iter(manifests);
        // A Secret can be at any depth of an object. The schema in a CRD only describes one.
        let skips = |_: &str, part: &Value| !matches!(part, Value::Object(_) | Value::Array(_)) || is_crd(part);
        let parts = || manifests.iter().flat_map(|it| nodes(&it.value, skips).map(move |(_, part)| (part, *it)));
        let deployed = parts().filter(|(part, _)| is_secret(part)).map(|(secret, manifest)| (secret, Some(manifest)));
        for (secret, manifest) in deployed.chain(others.into_iter().map(|secret| (secret, None))) {
            let origin = manifest.map(|it| &it.origin);
            let mut own = Vec::new();
            // kustomize turns any line of an env file into a key. It has no value, or only the padding of base64.
            let is_generated = matches!(origin, Some(Origin::Kustomize { base, .. }) if base.is_null());
            for (key, text) in data(secret) {
                let is_blank = text.is_some_and(|text| text.trim_matches(['=', '"', '\'']).is_empty());
                keys.extend((!is_valid_key(key) || is_generated && is_blank).then(|| key.to_owned()));
            }
            // A wrong indentation moves the keys of an embedded file to the top, where no misspelt field has a digit.
            // A comma in a flow mapping turns the rest of a value into a key without a value.
            let written = || entries(secret, &["data"]).chain(entries(secret, &["stringData"]));
            let spilled =
                entries(secret, &[]).chain(written().filter(|(_, value)| value.is_null())).map(|(key, _)| key);
            keys.extend(spilled.filter(|key| key.contains(|c: char| c.is_ascii_digit())).map(str::to_owned));
            // A value of the wrong type or encoding is secret too.
            own.extend(
                written().flat_map(|(_, value)| field::leaves("", value)).filter_map(|(_, leaf)| scalar_text(leaf)),
            );
            for text in data(secret).filter_map(|(_, text)| text) {
                let nested = yaml::parse(text.as_bytes()).unwrap_or_default();
                own.extend(field::leaves("", &nested).into_iter().filter_map(|(_, leaf)| scalar_text(leaf)));
                own.extend(keys_like_values(&nested));
                own.push(text.lines().map(str::trim).collect());
                // In an embedded file, such a line is a key. A message has the same text after the path of a field.
                let lines = text.lines().map(str::trim).filter(|line| *line != text.trim());
                headings.extend(lines.filter(|line| line.ends_with(':')).map(str::to_owned));
                // A parser quotes the value `*name` as an unknown anchor.
                own.extend(text.lines().map(|line| line.trim().trim_start_matches('*').to_owned()));
            }
            // Without quotation marks, a build reads a value in braces as a mapping.
            let mappings = own.iter().filter(|value| value.starts_with('{')).flat_map(|it| yaml::parse(it.as_bytes()));
            own.extend(Vec::from_iter(mappings.flat_map(|mapping| keys_like_values(&mapping))));
            own.retain(|value| !is_placeholder(value) && !is_encrypted(value) && !is_variable(value));
            // A report has the text that a placeholder stands for, and an excerpt has the text before any substitution.
            values.extend(manifest.iter().flat_map(|it| own.iter().map(|value| it.unknowns.restore(value))));
            if let Some(Origin::Kustomize { base, .. }) = origin {
                values.extend(data(base).filter_map(|(_, text)| text).filter(|text| !is_variable(text)));
            }
            values.extend(own);
        }
        values.extend(parts().flat_map(|(part, _)| crate::credentials::in_keys(part)).map(str::to_owned));
        keys.remove("");
        values.extend(keys.iter().cloned());
        values
            .retain(|value| value.len() >= MIN_WORD_LENGTH && !is_placeholder(value) && value.parse::<bool>().is_err());
        let vocabulary = if values.is_empty() { HashSet::new() } else { vocabulary(&manifests) };
        let is_word = |value: &String| {
            value.as_bytes().windows(MIN_VALUE_LENGTH).all(|run| has(&vocabulary, run))
                || headings.contains(value)
                || is_in_field_name(value)
        };
        let short = values.extract_if(is_word);
        let words = short.flat_map(|word| [escape(&word), STANDARD.encode(&word), word]).collect();
        let expressions = values.iter().flat_map(|value| value.split("${").skip(1));
        let names = expressions.filter_map(|rest| rest.split(|c| is_separator(c) && c != '_').next());
        let variables = names.filter(|name| name.len() >= MIN_WORD_LENGTH).map(str::to_owned).collect();
        let encoded = Vec::from_iter(values.iter().flat_map(|value| encodings(value)));
        values.extend(encoded);
        let mut steps = HashSet::new();
        if !values.is_empty() {
            // A comma in a flow mapping turns the rest of a value into a key, which then has no value.
            let fields = parts().flat_map(|(part, _)| entries(part, &[])).filter(|(_, value)| !value.is_null());
            steps.extend(fields.map(|(key, _)| key));
        }
        let path_steps = steps.into_iter().map(str::to_owned).collect();
        let resources = manifests.iter().map(|it| &it.value).filter(|object| is_namespaced(object).is_none());
        let fields = resources.flat_map(crate::credentials::in_fields).collect();
        let (runs, redactor) = Default::default();
        Secrets { values, words, keys, variables, fields, path_steps, vocabulary, runs, redactor }
    }

    /// Masks the values in a report, as the last step before it is written.
    pub fn redact(&self, findings: &mut [Finding], changes: &mut [Change]) {
        for Change { object, fields, .. } in changes {
            fields.iter_mut().for_each(|it| it.field = self.mask_path(&it.field, object.starts_with("Secret/")));
        }
        for finding in findings {
            let is_secret = finding.kind == "Secret";
            if is_secret {
                finding.field = self.mask_keys(&finding.field);
                finding.message = self.mask_keys(&finding.message);
            }
            finding.message = self.mask_credentials(&finding.field, &finding.message);
            let excerpt = &finding.excerpt;
            if !self.variables.is_empty() {
                let is_revealed = self.are_revealed_by(excerpt);
                // The finding of a build has no excerpt. The name of a real variable is usually in capitals.
                let looks_random = |name: &str| may_be_random(name) && name.contains(char::is_lowercase);
                let is_meant = |name: &str| is_secret || is_revealed && excerpt.contains(name) || looks_random(name);
                finding.message = self.mask_variables(&finding.message, is_meant);
            }
            let field = self.mask_path(&finding.field, is_secret);
            finding.message = self.mask_escaped(&finding.message.replace(&finding.field, &field));
            finding.excerpt = self.mask_escaped(&finding.excerpt);
            finding.field = field;
            // Outside its quotations, a message has ordinary words that a Secret can contain too.
            let steps = if is_secret { Vec::new() } else { self.known_steps(&finding.message) };
            let mut is_quoted = quoted_bytes(&finding.message, b'"');
            // A path quotes the name of an item.
            for (start, _) in finding.message.match_indices("[name=") {
                let length = finding.message[start..].find(']').unwrap_or_default();
                is_quoted[start..start + length].fill(true);
            }
            finding.message = self.mask(&finding.message, &is_quoted, &steps);
            finding.excerpt = self.mask(&finding.excerpt, &vec![true; finding.excerpt.len()], &[]);
        }
    }

    /// Masks the credentials that a message quotes from its field, or from the fields below it.
    fn mask_credentials(&self, field: &str, message: &str) -> String {
        let path = field::dotted(field.trim_start_matches("<nil>"));
        let below = self.fields.range((path.clone(), String::new())..).take_while(|(it, _)| it.starts_with(&path));
        let mut message = message.to_owned();
        if crate::credentials::is_field(field) || below.clone().any(|(it, _)| *it == path) {
            message = mask_rejected_value(&message);
        }
        let Some((lead, mut rest)) = message.split_once(" value: ").map(|(lead, rest)| (lead, rest.to_owned())) else {
            return message;
        };
        for (_, value) in below.filter(|(_, value)| value.len() >= MIN_WORD_LENGTH) {
            // A key in a rejected object is followed by a colon.
            for end in [',', '}', ']'] {
                let quoted = object::json::to_string(&value.as_str().into());
                rest = rest.replace(&format!("{quoted}{end}"), &format!("\"{MASK}\"{end}"));
                rest = rest.replace(&format!(":{value}{end}"), &format!(":{MASK}{end}"));
            }
        }
        format!("{lead} value: {rest}")
    }

    /// Masks the whole values in a text that is no part of a report.
    pub fn mask_values(&self, text: &str) -> String {
        self.mask_escaped(&self.mask(text, &vec![false; text.len()], &[]))
    }

    /// Returns the positions of the known keys in the path of an unknown field. Any other quotation may be a value.
    fn known_steps(&self, message: &str) -> Vec<Range<usize>> {
        let mut found = Vec::new();
        for (at, lead) in message.match_indices("unknown field \"") {
            let mut start = at + lead.len();
            for step in message[start..].split([' ', '"', '\'']).take(1).flat_map(|path| path.split(['.', '[', ']'])) {
                found.extend(self.path_steps.contains(step).then_some(start..start + step.len()));
                start += step.len() + 1;
            }
        }
        found
    }

    /// Masks the keys that may be values, in the path of a Secret's field or in a message about it.
    pub fn mask_keys(&self, text: &str) -> String {
        self.keys.iter().fold(text.to_owned(), |text, key| {
            let text = text.replace(&format!("[{key}]"), &format!("[{MASK}]"));
            let text = text.replace(&format!("\"{}\"", escape(key)), &format!("\"{MASK}\""));
            match text.strip_suffix(key.as_str()) {
                Some(section @ ("data." | "stringData.")) => format!("{section}{MASK}"),
                _ => text,
            }
        })
    }

    /// Returns whether a text contains a Secret, or overlaps one of the values.
    pub fn are_revealed_by(&self, text: &str) -> bool {
        declares_secret(text)
            || inline_credentials(text).next().is_some()
            || runs(text).any(|run| self.has_run(run))
            || self.words_in(text).next().is_some()
            || self.mask_escaped(text) != text
    }

    /// Returns the short values that are whole words of a text, with their positions.
    fn words_in<'t>(&'t self, text: &'t str) -> impl Iterator<Item = (usize, &'t str)> {
        self.words.iter().flat_map(|word| text.match_indices(word.as_str())).filter(|(start, word)| {
            !text[..*start].ends_with(char::is_alphanumeric)
                && !text[start + word.len()..].starts_with(char::is_alphanumeric)
        })
    }

    /// Masks the values that are keys or names in the path of a field. An overlap is enough in the key of a ConfigMap, in
    /// brackets, and in a key that looks random.
    fn mask_path(&self, path: &str, is_of_secret: bool) -> String {
        let section = ["data", "binaryData"].into_iter().find(|it| path.starts_with(it) && !is_of_secret);
        let mut is_key = Vec::from_iter((0..path.len()).map(|at| section.is_some_and(|section| at > section.len())));
        let (mut start, mut is_in_brackets) = (0, false);
        for step in path.split_inclusive(['.', '[', ']']).filter(|_| !is_of_secret) {
            if is_in_brackets || may_be_random(step) {
                is_key[start..start + step.len()].fill(true);
            }
            start += step.len();
            is_in_brackets = step.ends_with('[') || is_in_brackets && !step.ends_with(']');
        }
        self.mask_escaped(&self.mask(path, &is_key, &[]))
    }

    /// Masks whole values, however often they have been escaped.
    fn mask_escaped(&self, text: &str) -> String {
        if self.values.is_empty() || !text.contains(['\\', '%', '+']) {
            return text.to_owned();
        }
        let redactor = self.redactor.get_or_init(|| {
            let mut redactor = Redactor::default();
            redactor.note_values(&Vec::from_iter(self.values.iter().map(String::as_str)).into());
            redactor
        });
        redactor.redact(text).replace(REDACTED, MASK)
    }

    fn mask_variables(&self, message: &str, is_meant: impl Fn(&str) -> bool) -> String {
        let is_boundary = |character: char| is_separator(character) && character != '_';
        let mask = |part: &str| match part.trim_end_matches(is_boundary) {
            word if self.variables.contains(word) && is_meant(&format!("${{{word}")) => part.replacen(word, MASK, 1),
            _ => part.to_owned(),
        };
        message.split_inclusive(is_boundary).map(mask).collect()
    }

    fn has_run(&self, run: &[u8]) -> bool {
        let of_values = || self.values.iter().flat_map(|value| runs(value)).filter_map(fold).collect();
        has(self.runs.get_or_init(of_values), run) && !has(&self.vocabulary, run)
    }

    /// Masks whole values anywhere in a text, and their runs in the bytes that are quoted, except within a `public` word.
    fn mask(&self, text: &str, is_quoted: &[bool], public: &[Range<usize>]) -> String {
        let mut is_secret = vec![false; text.len()];
        for (start, value) in self.values.iter().flat_map(|value| text.match_indices(value.as_str())) {
            is_secret[start..start + value.len()].fill(true);
        }
        inline_credentials(text).for_each(|range| is_secret[range].fill(true));
        for (start, word) in self.words_in(text) {
            // The server does not quote a number.
            if is_quoted[start] || word.contains(|character: char| character.is_ascii_digit()) {
                is_secret[start..start + word.len()].fill(true);
            }
        }
        for (start, run) in text.as_bytes().windows(MIN_VALUE_LENGTH).enumerate() {
            let end = start + run.len();
            let is_public = public.iter().any(|word| word.start <= start && end <= word.end);
            if !is_public && !is_quoted[start..end].contains(&false) && self.has_run(run) {
                is_secret[start..end].fill(true);
            }
        }
        let mut masked = String::new();
        for (at, character) in text.char_indices() {
            match is_secret[at] {
                true if masked.ends_with(MASK) => {}
                true => masked += MASK,
                false => masked.push(character),
            }
        }
        masked
    }
}

/// Returns whether a value is a Secret, or a template from which a controller creates one.
pub(crate) fn is_secret(value: &Value) -> bool {
    let kind = type_of(value).2;
    kind.eq_ignore_ascii_case("Secret")
        || kind.ends_with("Secret") && value.get("data").is_some()
        || value.get("stringData").is_some()
}

/// Returns a Secret that has the scalars of `values`.
pub(crate) fn secret_of(values: Value) -> Value {
    map! { "stringData" => map! { "key" => values } }.into()
}

/// Returns the positions of the credentials that the form of a text reveals.
fn inline_credentials(text: &str) -> impl Iterator<Item = Range<usize>> {
    let in_addresses = url_credentials(text).chain(query_values(text)).chain(connection_passwords(text));
    in_addresses.chain(authorization_tokens(text)).chain(assigned_credentials(text)).chain(unquoted_tokens(text))
}

/// Returns the positions of the tokens that a template has taken for functions, because they lack quotation marks.
fn unquoted_tokens(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices("function \"").filter_map(|(at, lead)| {
        let start = at + lead.len();
        let name = text[start..].split('"').next().filter(|name| crate::credentials::looks_like_token(name))?;
        Some(start..start + name.len())
    })
}

/// Returns the positions of the values in assignments such as `DB_PASSWORD=value`. Prose can follow a colon too, so a value
/// after one has to look random.
fn assigned_credentials(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(['=', ':']).filter_map(|(at, separator)| {
        let name = text[..at].rsplit(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c)).next()?;
        let start = at + 1 + usize::from(text[at..].starts_with(": "));
        let value = text[start..].split([' ', '"', '\n', '&']).next()?;
        // In the path of a field, a bracket ends the name of an item.
        let value = if separator == "=" { value } else { value.split(']').next()? };
        let is_value = separator == "=" || may_be_random(value) && !value.contains(['/', '.', '-']);
        (is_value && crate::credentials::is_traced(name, value)).then_some(start..start + value.len())
    })
}

/// Returns the positions of the passwords in connection strings without a scheme, such as `user:password@tcp(db)/shop`.
/// The address needs a protocol, a port or a database, which an email address and the digest of an image lack.
fn connection_passwords(text: &str) -> impl Iterator<Item = Range<usize>> {
    let is_boundary = |character: char| character.is_whitespace() || character == '"';
    text.match_indices('@').filter_map(move |(at, _)| {
        let credentials = text[..at].rsplit(is_boundary).next().filter(|word| !word.contains("://"))?;
        let (_, password) = credentials.split_once(':')?;
        let after_host = text[at + 1..].trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "-._".contains(c));
        let port = after_host.strip_prefix(':').and_then(|rest| rest.split(is_separator).next());
        let is_address = after_host.starts_with(['(', '/']) || port.is_some_and(|port| port.parse::<u16>().is_ok());
        is_address.then_some(at - password.len()..at)
    })
}

/// Returns the positions of the tokens that follow a scheme such as `Bearer`, as in an Authorization header.
fn authorization_tokens(text: &str) -> impl Iterator<Item = Range<usize>> {
    let schemes = ["Bearer ", "bearer ", "Basic ", "Authorization: Token ", "Authorization: token "];
    schemes.into_iter().flat_map(|scheme| text.match_indices(scheme)).filter_map(|(at, scheme)| {
        let start = at + scheme.len();
        let token = text[start..].split(|c: char| !c.is_ascii_alphanumeric() && !"-._~+/=".contains(c)).next()?;
        (token.len() >= MIN_TOKEN_LENGTH).then_some(start..start + token.len())
    })
}

/// Returns the positions of the user information in the URLs of a text. A user name can be a token, except for SSH.
pub(crate) fn url_credentials(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices("://").filter_map(|(at, separator)| {
        let start = at + separator.len();
        let url = text[start..].split([' ', '"', '\n']).next()?;
        let authority = url.split('/').next()?;
        // A slash in a password ends the authority early, which then has no valid port.
        let is_cut =
            authority.rsplit_once(':').is_some_and(|(_, port)| !port.contains('@') && port.parse::<u16>().is_err());
        let last = url.rsplit_once('@');
        // The start of such a password can also look like a port or a host. A digest or a version has no domain or path.
        let precedes_host = last.is_some_and(|(before, after)| {
            let suffix = after.split(':').next().and_then(|host| Some(host.rsplit_once('.')?.1));
            let is_host = after.contains('/') || suffix.is_some_and(|it| it.starts_with(char::is_alphabetic));
            authority.contains(':') && !before.ends_with('/') && is_host
        });
        let credentials = if is_cut || precedes_host { last } else { authority.rsplit_once('@') }?.0;
        let public = if text[..at].ends_with("ssh") { credentials.find(':')? + 1 } else { 0 };
        Some(start + public..start + credentials.len())
    })
}

/// Returns the positions of the parameters in the queries of URLs, except those that select a revision.
fn query_values(text: &str) -> impl Iterator<Item = Range<usize>> {
    let is_boundary = |character: char| character.is_whitespace() || "\"'".contains(character);
    let in_urls = text.match_indices(['?', '&']).filter(move |(at, _)| {
        let url = text[..=*at].rsplit(is_boundary).next().unwrap_or_default();
        url.split_once('?').is_some_and(|(address, _)| address.contains('/'))
    });
    in_urls.filter_map(move |(at, _)| {
        let parameter = text[at + 1..].split(|character| is_boundary(character) || character == '&').next()?;
        let parameter = parameter.trim_end_matches([')', ',', ';']);
        let (name, value) = parameter.split_once('=').unwrap_or(("", parameter));
        let end = at + 1 + parameter.len();
        // A question about a path can be followed by punctuation.
        let is_value = if name.is_empty() { value.contains(char::is_alphanumeric) } else { !value.is_empty() };
        (is_value && !matches!(name, "ref" | "version")).then_some(end - value.len()..end)
    })
}

/// Masks the scalars of `values` in a message, as if a Secret had them.
pub(crate) fn mask_values(message: &str, values: Value) -> String {
    let secrets = Secrets::of(std::iter::empty(), [&secret_of(values)]);
    let message = secrets.mask_escaped(message);
    secrets.mask(&message, &quoted_bytes(&message, b'"'), &[])
}

/// Masks some values in the name of an object. A template may have changed their case.
pub(crate) fn mask_name(name: &str, values: &[String]) -> String {
    let forms = values.iter().flat_map(|value| [value.clone(), value.to_lowercase()]);
    forms
        .filter(|form| form.len() >= MIN_WORD_LENGTH && name.contains(form))
        .fold(name.to_owned(), |name, form| name.replace(&form, MASK))
}

/// Returns a value in base64, for each of the three offsets that it can have in a longer text.
fn encodings(value: &str) -> [String; 3] {
    [0, 1, 2].map(|offset| {
        let mut encoded = STANDARD.encode([&[0; 2][..offset], value.as_bytes()].concat());
        // These characters have bits of the preceding bytes.
        encoded.drain(..(offset * 8).div_ceil(6));
        encoded
    })
}

/// Returns the runs that a report has anyway. Masking them would garble it, and would tell which word a Secret has.
fn vocabulary(manifests: &[&Manifest]) -> HashSet<Run> {
    let names = manifests.iter().flat_map(|it| [it.kind(), text(&it.value, &["apiVersion"]), it.file()]);
    let names: HashSet<&str> = names.chain(kinds::resources().map(|resource| resource.kind)).collect();
    names.into_iter().flat_map(runs).filter_map(fold).collect()
}

/// Returns whether a text is a part of the name of a built-in kind's field.
fn is_in_field_name(text: &str) -> bool {
    static NAMES: LazyLock<HashSet<&str>> =
        LazyLock::new(|| kinds::definitions().iter().flat_map(|it| &it.fields).map(|field| field.name).collect());
    text.bytes().all(|byte| byte.is_ascii_alphabetic()) && NAMES.iter().any(|name| name.contains(text))
}

/// Variables and templates can change the case of a value.
fn fold(run: &[u8]) -> Option<Run> {
    Some(Run::try_from(run).ok()?.map(|byte| byte.to_ascii_lowercase()))
}

fn has(runs: &HashSet<Run>, run: &[u8]) -> bool {
    fold(run).is_some_and(|run| runs.contains(&run))
}

/// Returns the runs of a text. Indentation is left out, because unrelated texts have it in common.
fn runs(text: &str) -> impl Iterator<Item = &[u8]> {
    text.lines().flat_map(|line| line.trim().as_bytes().windows(MIN_VALUE_LENGTH))
}

/// Masks the number or the quoted value in an error of the server, unless that is empty or the name of a type.
fn mask_rejected_value(message: &str) -> String {
    const TYPES: [&str; 7] = ["array", "boolean", "integer", "null", "number", "object", "string"];
    let Some((lead, rest)) = message.split_once(" value: ") else { return message.to_owned() };
    if let Some((_, detail)) = rest.split_once(':').filter(|(value, _)| value.parse::<f64>().is_ok()) {
        return format!("{lead} value: {MASK}:{detail}");
    }
    let Some(rest) = rest.strip_prefix('"') else { return message.to_owned() };
    let length = quoted_bytes(&format!("\"{rest}"), b'"')[1..].iter().take_while(|is_quoted| **is_quoted).count();
    match rest.get(..length).filter(|value| !value.is_empty() && !TYPES.contains(value)) {
        Some(value) => message.replace(&format!("\"{value}\""), &format!("\"{MASK}\"")),
        None => message.to_owned(),
    }
}

/// Returns for each byte of a message whether it is between two quotation marks.
pub(crate) fn quoted_bytes(message: &str, mark: u8) -> Vec<bool> {
    let mut is_open = false;
    let mut is_escaped = false;
    let is_quoted = |byte: u8| {
        let is_mark = byte == mark && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_open ^= is_mark;
        is_open && !is_mark
    };
    message.bytes().map(is_quoted).collect()
}

/// Returns a text as the server quotes it.
fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\t', "\\t")
}

/// Returns whether a text is one variable and nothing else.
fn is_variable(text: &str) -> bool {
    text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).is_some_and(|name| !name.contains('}'))
}

fn is_valid_key(key: &str) -> bool {
    key.len() <= MAX_KEY_LENGTH && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

/// Returns the value in a generator's entry of the form `KEY=VALUE`. A malformed entry is a value as a whole.
pub(crate) fn assigned_value(entry: &str) -> String {
    let assignment =
        entry.split_once('=').filter(|(key, value)| is_valid_key(key) && !value.trim_matches('=').is_empty());
    assignment.map_or(entry, |(_, value)| value).to_owned()
}

/// Returns a document with secret values, for [`mask_input`].
pub(crate) fn document_of(values: &[String]) -> String {
    let lines = values.iter().flat_map(|value| value.lines());
    lines.fold("kind: Secret\ndata:".to_owned(), |document, line| document + "\n  key: " + line)
}

/// Returns whether YAML, which may be malformed or a template, has a Secret, a patch of one, or a generator of one.
pub(crate) fn declares_secret(text: &str) -> bool {
    text.contains("secretGenerator") || text.replace(['"', '\'', ' '], "").contains("kind:Secret")
}

/// Masks the values that the error of a parser or a build quotes from its input, which may be malformed. Any of them may
/// be meant for a Secret. For the values of a Secret itself, an overlap is enough, unless the word is in `path`, which
/// locates the input.
pub(crate) fn mask_input(error: &str, input: &str, path: &str) -> String {
    let documents = input.split("\n---").filter(|document| declares_secret(document));
    let words: Vec<&str> = documents.flat_map(values_in).flat_map(|text| text.split(is_separator)).collect();
    let quoted = quoted_words(error, input);
    mask_quotations(&mask_node(error), |word| {
        let follows_escape = || error.contains(&format!("\\{word}")) && quoted.iter().any(|end| word.ends_with(end));
        let is_in_path = path.split(is_separator).any(|step| step == word);
        let reveals = |secret: &&str| *secret == word || !is_in_path && overlaps(secret, word);
        quoted.contains(word) || follows_escape() || words.iter().any(reveals)
    })
}

/// Returns the words of the values that an error repeats from its input, except those of [`IDENTIFIERS`].
fn quoted_words<'a>(error: &str, input: &'a str) -> HashSet<&'a str> {
    let words = |text: &'a str| text.split(is_separator).filter(|word| word.len() >= MIN_WORD_LENGTH);
    let mut quoted = HashSet::new();
    let mut public = HashSet::new();
    let lines = || input.lines().flat_map(|line| line.split("\\n")).flat_map(|line| line.split(" #"));
    // Outside braces, a comma or a bracket can be a part of a value.
    let whole = lines().filter(|line| !line.contains('{'));
    for entry in lines().flat_map(|line| line.split([',', '{', '}', '[', ']'])).chain(whole) {
        let only_key = entry.strip_suffix(':').map(|key| (key, ""));
        let (key, value) = entry.split_once(": ").or(entry.split_once("\":")).or(only_key).unwrap_or(("", entry));
        let value = value.trim_matches([' ', '-', '"', '\'']);
        if IDENTIFIERS.contains(&key.trim_matches(is_separator)) && !value.contains(' ') {
            public.extend(words(value));
            continue;
        }
        let shortened = value.get(..SHORTENED_LENGTH).filter(|start| error.contains(&format!("{start}...")));
        let alias = value.split(' ').find(|token| token.starts_with('*'));
        let forms = [value].into_iter().chain(shortened).chain(alias);
        quoted.extend(forms.filter(|form| words(form).all(|word| error.contains(word))).flat_map(words));
    }
    &quoted - &public
}

/// Masks the secret words that follow the first quotation mark or bracket of an error.
pub(crate) fn mask_quotations(error: &str, is_secret: impl Fn(&str) -> bool) -> String {
    let error = mask_byte_lists(error);
    let (start, rest) = error.split_at(error.find(['\'', '"', '`', '[', '{']).unwrap_or(error.len()));
    let mut masked = start.to_owned();
    for part in rest.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        masked += if word.len() >= MIN_WORD_LENGTH && is_secret(word) { MASK } else { word };
        masked += &part[word.len()..];
    }
    masked
}

/// Masks all but the keys of the YAML with which kustomize ends an error. It has no quotation marks.
fn mask_node(error: &str) -> String {
    const NODE: &str = "node contents:";
    let Some((start, node)) = error.split_once(NODE) else { return error.to_owned() };
    let is_structure = |token: &str| token == "-" || token.strip_suffix(':').is_some_and(is_valid_key);
    let mut tokens = Vec::from_iter(node.split_whitespace().map(|it| if is_structure(it) { it } else { MASK }));
    tokens.dedup();
    format!("{start}{NODE} {}", tokens.join(" "))
}

/// Masks each list such as `[66 61 99]`, which is how Go prints the bytes of an input.
fn mask_byte_lists(error: &str) -> String {
    let is_bytes = |list: &str| list.contains(' ') && list.split(' ').all(|number| number.parse::<u8>().is_ok());
    let mask = |part: &str| match part.strip_suffix(']').and_then(|part| part.rsplit_once('[')) {
        Some((before, list)) if is_bytes(list) => format!("{before}[{MASK}]"),
        _ => part.to_owned(),
    };
    error.split_inclusive(']').map(mask).collect()
}

/// Returns the keys in a Secret's value that may be credentials. A build can copy them into the path of a field.
fn keys_like_values(document: &Value) -> Vec<String> {
    let fields = nodes(document, |_, _| false).flat_map(|(_, part)| entries(part, &[]));
    let is_lone_word = entries(document, &[]).all(|(_, value)| value.is_null());
    fields.filter(|(key, _)| is_lone_word || may_be_random(key)).map(|(key, _)| key.to_owned()).collect()
}

/// Returns whether a text may have been generated, as a token is.
pub(crate) fn may_be_random(text: &str) -> bool {
    text.len() >= MIN_TOKEN_LENGTH && text.contains(|character: char| character.is_ascii_digit())
}

fn overlaps(secret: &str, text: &str) -> bool {
    runs(text).any(|run| runs(secret).any(|other| other == run))
}

pub(crate) fn is_separator(character: char) -> bool {
    !character.is_alphanumeric()
}

/// Returns the text of the [`SECTIONS`] of a document, without the keys that start its lines.
fn values_in(document: &str) -> Vec<&str> {
    let mut values = Vec::new();
    let mut section_indent = None;
    for line in document.lines().filter(|line| !line.trim().is_empty()) {
        let content = line.trim_start_matches([' ', '\t', '-']);
        let indent = line.len() - content.len();
        if section_indent.is_some_and(|outer| indent > outer) {
            let entry = content.split_once(": ").filter(|(key, _)| !key.contains(['=', ' ']));
            values.push(entry.map_or(content, |(_, value)| value));
        } else {
            let rest = after_section_key(content);
            section_indent = rest.map(|_| indent);
            values.extend(rest);
        }
    }
    values
}

fn after_section_key(line: &str) -> Option<&str> {
    let is_section = |before: &str| {
        let key = before.trim_end_matches(['"', '\'']).rsplit(is_separator).next();
        key.is_some_and(|key| SECTIONS.contains(&key))
    };
    line.match_indices(':').find(|(at, _)| is_section(&line[..*at])).map(|(at, _)| &line[at..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Severity;

    fn secrets(data: &str) -> Secrets {
        let text = format!("{{apiVersion: v1, kind: Secret, metadata: {{name: s}}, stringData: {{{data}}}}}");
        Secrets::of(crate::input::file::output("s.yaml", text.as_bytes()).unwrap().iter(), [])
    }

    #[test]
    fn a_text_that_overlaps_a_value_reveals_it() {
        for (data, text, expected) in [
            ("url: 'pg://a:hunter2xyz@db'", "pw: hunter2xyz\n", true),
            (r#"env: "PW=p@s:w!\nX=1""#, "pg://a:p@s:w!@db", true),
            (r#"file: "a:\n        b: c""#, "d:\n        b: e", false),
            ("url: 'pg://a:hunter2xyz@db'", "a hunt", false),
            ("pin: '4711'", "pg://a:4711@db", true),
            ("pin: '4711'", &STANDARD.encode("4711"), true),
            ("pin: '4711'", "47110", false),
            ("tls: 'true'", "true", false),
            ("pw: swordfish", "SWORDFISH", true),
            ("pw: s3cr3t", &STANDARD.encode("a:s3cr3t@db"), true),
            ("pw: s3cr3t", &STANDARD.encode("ab:s3cr3t@db"), true),
            ("pw: s3cr3t", &STANDARD.encode("abc:s3cr3t@db"), true),
        ] {
            assert_eq!(secrets(data).are_revealed_by(text), expected, "{data} {text}");
        }
    }

    #[test]
    fn a_key_within_a_value_is_masked_in_a_path() {
        for (data, key, is_masked) in [
            (r#"keys: '{"sk_9f8Qz71LmP": "tenant"}'"#, "sk_9f8Qz71LmP", true),
            (r#"values: "keys:\n  sk_9f8Qz71LmP: tenant""#, "sk_9f8Qz71LmP", true),
            ("pw: '{swordfish}'", "swordfish", true),
            (r#"values: "pw: '{swordfish}'""#, "swordfish", true),
            (r#"keys: '{"upstream": "tenant"}'"#, "upstream", false),
        ] {
            let path = secrets(data).mask_path(&format!("spec.values.{key}"), false);
            assert_eq!(path.contains(key), !is_masked, "{data}: {path}");
        }
    }

    #[test]
    fn the_rest_of_a_value_after_a_comma_is_masked_as_a_key() {
        let secrets = secrets("password: ab,Kx9mQw2, tls2: x, empty: null");
        assert_eq!(secrets.mask_keys("stringData.Kx9mQw2"), format!("stringData.{MASK}"));
        for path in ["stringData.tls2", "stringData.empty"] {
            assert_eq!(secrets.mask_keys(path), path);
        }
    }

    #[test]
    fn findings_mask_quoted_overlaps_and_invalid_keys() {
        let finding = |message| Finding::in_file(Severity::Error, "s.yaml", 1, message);
        let about_key = finding(r#"data[B: é]: Invalid value: "B: é""#);
        let mut findings = [
            finding(r#"Invalid value: "é:hunter2xyz@db""#),
            Finding { kind: "Secret".to_owned(), field: "data[B: é]".to_owned(), ..about_key },
        ];
        secrets("env: PW=hunter2xyz, note: Invalidated, 'B: é': ''").redact(&mut findings, &mut []);
        assert_eq!(findings[0].message, r#"Invalid value: "é:(masked)@db""#);
        assert_eq!(findings[1].message, r#"data[(masked)]: Invalid value: "(masked)""#);
        assert_eq!(findings[1].field, "data[(masked)]");
    }

    #[test]
    fn an_overlap_with_a_known_key_or_directory_stays_readable_in_a_path() {
        let text = "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: a liveness of clusters,
            b: 'ab,hunter2xyz', c: swordfish}, livenesProbe: {}, swordfish: 1, hunter2xyz}";
        let manifests = crate::input::file::output("cluster/s.yaml", text.as_bytes()).unwrap();
        let secrets = Secrets::of(manifests.iter(), []);
        for (message, hidden) in [
            (r#"unknown field "spec.containers[0].livenesProbe""#, None),
            (r#"the path "./cluster/shop" does not exist"#, None),
            (r#"the path "./hunter2xyz/shop" does not exist"#, Some("hunter2xyz")),
            (r#"failed: "read '/work/cluster/shop': is a directory""#, None),
            (r#"Invalid value: "pg://db/liveness""#, Some("liveness")),
            (r#"unknown field "spec.hunter2xyz""#, Some("hunter2xyz")),
            (r#"unknown field "spec.swordfish""#, Some("swordfish")),
            (r#"Invalid value: "liveness""#, Some("liveness")),
        ] {
            expect_masked(&secrets, message, hidden);
        }
    }

    #[test]
    fn a_word_that_any_report_has_is_masked_only_where_it_may_be_a_value() {
        let secrets = secrets("type: cluster, name: my-secret-1, pw: swordfish, script: 'echo ${chart}'");
        for (message, hidden) in [
            ("spec.clusterIPs[0]: no cluster serves its kind", None),
            (r#"no matches for kind "ClusterSecretStore""#, None),
            (r#"Invalid value: "a:cluster@db""#, Some("cluster")),
            (r#"Invalid value: "my-secret-1""#, Some("my-secret-1")),
            ("spec.hard[myswordfish]", Some("swordfish")),
            ("the chart is not in the cache", None),
        ] {
            expect_masked(&secrets, message, hidden);
        }
    }

    #[test]
    fn an_embedded_file_does_not_hide_the_path_of_a_field() {
        let secrets =
            secrets(r#"file: "selector:\n  receivers:\n    label: container\n    pw: swordfish", pin: 'hunter:'"#);
        for (message, hidden) in [
            ("spec.selector: Required value", None),
            ("spec.receivers: Required value", None),
            ("spec.containers[0].image: Required value", None),
            (r#"Invalid value: "receivers:""#, Some("receivers:")),
            (r#"Invalid value: "container""#, Some("container")),
            ("spec.swordfish: Required value", Some("swordfish")),
            ("spec.hunter: Required value", Some("hunter:")),
        ] {
            expect_masked(&secrets, message, hidden);
        }
    }

    #[track_caller]
    fn expect_masked(secrets: &Secrets, message: &str, hidden: Option<&str>) {
        let finding = Finding::in_file(Severity::Error, "a.yaml", 1, message);
        let mut findings = [Finding { excerpt: "pw: swordfish".to_owned(), ..finding }];
        secrets.redact(&mut findings, &mut []);
        assert_eq!(findings[0].message, hidden.map_or(message.to_owned(), |text| message.replace(text, MASK)));
    }

    #[test]
    fn the_path_of_a_build_is_masked_only_for_a_whole_value() {
        let error = "failed to read 'clusters/beam01/apps'";
        for (value, is_masked) in [("beam01Swordfish", false), ("beam01", true)] {
            let masked = mask_input(error, &document_of(&[value.to_owned()]), "/work/clusters/beam01");
            assert_eq!(masked != error, is_masked, "{masked}");
        }
    }

    #[test]
    fn an_error_quotes_names_and_keys_but_no_values() {
        let error = "web is invalid: 'web pin abc1'";
        for (input, is_masked) in [
            ("kind: Secret\nmetadata: {name: web}\nstringData:\n  pin: *abc1", true),
            ("kind: Secret\ndata:\n  pin: |\n    a\n\n    abc1\nmetadata:\n  name: web", true),
            (r#"{"kind": "Secret", "metadata": {"name": "web"}, "data": {"a": "abc1"}}"#, true),
            ("secretGenerator:\n- name: web\n  literals:\n  - abc1", true),
            ("target: {kind: Secret, name: web}\npatch: '[{op: add, value: abc1}]'", true),
            ("kind: ConfigMap\ndata:\n  pin: abc1\n---\nkind: Secret", true),
            ("{metadata: {name: web, labels: {app: web}}, spec: {values: {pin: *abc1 more}}}", true),
            (r#"patch: "- op: add\n  path: /pin\n  value: @abc1 # new\n""#, true),
            (r#"{"pin":"abc1"}"#, true),
            ("pin: abc1:", true),
            ("pin: @a,abc1: b", true),
            ("name: abc1\ndescription: the pin of the web shop", false),
        ] {
            let expected = if is_masked { error.replace("abc1", MASK) } else { error.to_owned() };
            assert_eq!(mask_input(error, input, ""), expected, "{input}");
        }
    }

    #[test]
    fn a_node_in_an_error_keeps_only_its_keys() {
        for (node, expected) in [("- pin: a!b c", format!("- pin: {MASK}")), ("pin:abc1", MASK.to_owned())] {
            let masked = mask_input(&format!("wrong node kind: node contents: {node}"), "", "");
            assert_eq!(masked, format!("wrong node kind: node contents: {expected}"));
        }
    }

    #[test]
    fn a_password_with_a_slash_is_masked_whatever_it_starts_with() {
        for password in ["abc/xyz", "1234/xyz", "ab@cd/xyz"] {
            for address in ["charts.example", "192.0.2.1/db", "charts:3000/db"] {
                let message = mask_values(&format!("https://bot:{password}@{address}"), Value::Null);
                assert_eq!(message, format!("https://(masked)@{address}"));
            }
        }
        for url in ["oci://a.example:5000/db@sha256:ab", "https://a.example:80/db@v1.2", "https://a.example:80/@b.c/d"]
        {
            assert_eq!(mask_values(url, Value::Null), url);
        }
    }

    #[test]
    fn the_query_of_a_url_is_masked_except_for_its_revision() {
        let message =
            mask_values("https://git.example/raw?ref=main&token=glpat-1&k3y is remote; use a.yaml?", Value::Null);
        assert_eq!(message, "https://git.example/raw?ref=main&token=(masked)&(masked) is remote; use a.yaml?");
        assert_eq!(
            mask_values("(see https://a.example/b?k=v), or", Value::Null),
            "(see https://a.example/b?k=(masked)), or"
        );
        let question = "did you mean apps/web?; no root is known to deploy it";
        assert_eq!(mask_values(question, Value::Null), question);
    }
}
