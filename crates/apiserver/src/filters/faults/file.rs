//! Parses and validates a faults file.

use super::rule::{Rule, Schedule, Selector, applicable_verbs, mix};
use crate::api::request::Verb;
use object::internal::configuration;
use object::internal::spelling::nearest;
use object::yaml::Positions;
use object::{Value, json};
use std::time::Duration;
use trace::record::{Fault, FaultKind};

const KINDS: [FaultKind; 7] = [
    FaultKind::Conflict,
    FaultKind::TooManyRequests,
    FaultKind::InternalError,
    FaultKind::Delay,
    FaultKind::LostResponse,
    FaultKind::LateWatch,
    FaultKind::ExpiredWatch,
];
const RULE_KEYS: [&str; 12] = [
    "fault",
    "clients",
    "users",
    "verbs",
    "resources",
    "namespaces",
    "names",
    "paths",
    "probability",
    "skip",
    "times",
    "delay",
];
const MAX_DELAY: Duration = Duration::from_secs(3600);

/// Why a faults file is invalid. The message starts with the line, if there is one.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidFaults(String);

type Parsed<T> = Result<T, InvalidFaults>;

/// Returns the rules of a file, in order.
pub(super) fn parse(bytes: &[u8]) -> Parsed<Vec<Rule>> {
    let file = configuration::read(bytes).map_err(|error| InvalidFaults(error.to_string()))?;
    if file.value.is_null() {
        return Err(InvalidFaults("the file has no rules".to_owned()));
    }
    let root = Node { value: &file.value, path: Vec::new(), positions: &Positions::of(&file.text, 1) };
    root.check_keys(&["seed", "rules"])?;
    let seed = root.optional("seed", |seed| seed.integer(0))?.unwrap_or(1);
    let rules = root.field("rules").ok_or_else(|| root.error("the file has no rules"))?.items()?;
    (1..).zip(&rules).map(|(number, node)| rule(node, number, seed)).collect()
}

fn rule(node: &Node<'_>, number: u32, seed: u64) -> Parsed<Rule> {
    node.check_keys(&RULE_KEYS)?;
    let kind = node.field("fault").ok_or_else(|| node.error("the rule has no fault"))?;
    let kind = kind.one_of("fault", &KINDS, FaultKind::name)?;
    let schedule = Schedule {
        seed: mix(mix(seed).wrapping_add(number.into())),
        probability: node.optional("probability", Node::probability)?.unwrap_or(1.0),
        skip: node.optional("skip", |skip| skip.integer(0))?.unwrap_or(0),
        times: node.optional("times", |times| times.integer(1))?.unwrap_or(u64::MAX),
        counts: Default::default(),
    };
    let (selector, delay) = (selector(node, kind)?, delay(node, kind)?);
    Ok(Rule { fault: Fault { rule: number, kind }, line: node.line(), delay, selector, schedule })
}

fn delay(rule: &Node<'_>, kind: FaultKind) -> Parsed<Duration> {
    let name = kind.name();
    match (kind, rule.field("delay")) {
        (FaultKind::Delay | FaultKind::LateWatch, None) => {
            Err(rule.error(format!("{name} needs a delay, such as 200ms")))
        }
        (_, None) => Ok(Duration::ZERO),
        (FaultKind::Delay | FaultKind::LateWatch | FaultKind::ExpiredWatch, Some(delay)) => {
            let parsed = delay.value.as_str().and_then(|text| object::duration::go(text).ok());
            let parsed = parsed.filter(|parsed| !parsed.is_zero() && *parsed <= MAX_DELAY);
            parsed.ok_or_else(|| delay.expected("a positive duration of at most 1h, such as 200ms"))
        }
        (_, Some(delay)) => Err(delay.error(format!("{name} takes no delay"))),
    }
}

fn selector(rule: &Node<'_>, kind: FaultKind) -> Parsed<Selector> {
    let verbs = rule.list("verbs", |verb| self::verb(verb, kind))?;
    let selector = Selector {
        clients: rule.list("clients", Node::pattern)?,
        users: rule.list("users", Node::pattern)?,
        verbs: if verbs.is_empty() { applicable_verbs(kind).to_vec() } else { verbs.concat() },
        resources: rule.list("resources", resource)?,
        namespaces: rule.list("namespaces", Node::pattern)?,
        names: rule.list("names", Node::pattern)?,
        paths: rule.list("paths", |path| match path.pattern()? {
            pattern if pattern.starts_with(['/', '*']) => Ok(pattern),
            _ => Err(path.expected("a path, such as /apis")),
        })?,
    };
    if let Some(paths) = rule.field("paths") {
        if !applicable_verbs(kind).contains(&Verb::Get) {
            return Err(paths.error(format!("{} does not apply to paths", kind.name())));
        }
        if let Some(key) = ["verbs", "resources", "namespaces", "names"].iter().find(|key| rule.field(key).is_some()) {
            return Err(paths.error(format!("paths cannot be combined with {key}")));
        }
    }
    if let Some(names) = rule.field("names").filter(|_| selector.verbs == [Verb::Create]) {
        let has_subresource = |resource: &String| resource.contains('/');
        if !selector.resources.iter().any(has_subresource) {
            return Err(names.error("names never match a create, because its path has no name"));
        }
    }
    Ok(selector)
}

/// Returns the verbs that an item of `verbs` stands for.
fn verb(node: &Node<'_>, kind: FaultKind) -> Parsed<Vec<Verb>> {
    let applicable = applicable_verbs(kind);
    if node.value.as_str() == Some("*") {
        return Ok(applicable.to_vec());
    }
    let verb = node.one_of("verb", applicable_verbs(FaultKind::Delay), Verb::name)?;
    if !applicable.contains(&verb) {
        let names: Vec<&str> = applicable.iter().map(|verb| verb.name()).collect();
        return Err(node.error(format!(
            "{} does not apply to {}, only to {}",
            kind.name(),
            verb.name(),
            names.join(", ")
        )));
    }
    Ok(vec![verb])
}

fn resource(node: &Node<'_>) -> Parsed<String> {
    let pattern = node.pattern()?;
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.*/".contains(c);
    if !pattern.chars().all(is_allowed) || pattern.matches('/').count() > 1 || pattern.starts_with(['/', '.']) {
        return Err(node.expected("a lowercase plural, such as pods, deployments.apps or pods/status"));
    }
    Ok(pattern)
}

/// A value with its place in the file.
struct Node<'a> {
    value: &'a Value,
    path: Vec<String>,
    positions: &'a Positions,
}

impl<'a> Node<'a> {
    fn child(&self, step: String, value: &'a Value) -> Node<'a> {
        Node { value, path: self.path.iter().cloned().chain([step]).collect(), positions: self.positions }
    }

    fn field(&self, key: &str) -> Option<Node<'a>> {
        Some(self.child(key.to_owned(), self.value.get(key)?))
    }

    fn optional<T>(&self, key: &str, parse: impl Fn(&Node<'a>) -> Parsed<T>) -> Parsed<Option<T>> {
        self.field(key).as_ref().map(parse).transpose()
    }

    /// Parses an optional list. A single string counts as a list of one.
    fn list<T>(&self, key: &str, parse: impl Fn(&Node<'a>) -> Parsed<T>) -> Parsed<Vec<T>> {
        match self.field(key) {
            None => Ok(Vec::new()),
            Some(one) if one.value.as_str().is_some() => Ok(vec![parse(&one)?]),
            Some(list) => list.items()?.iter().map(parse).collect(),
        }
    }

    fn items(&self) -> Parsed<Vec<Node<'a>>> {
        let items = self.value.as_array().filter(|items| !items.is_empty());
        let items = items.ok_or_else(|| self.expected("a list with at least one item"))?;
        Ok(items.iter().enumerate().map(|(index, item)| self.child(index.to_string(), item)).collect())
    }

    fn check_keys(&self, known: &[&str]) -> Parsed<()> {
        let fields = self.value.as_object();
        let fields =
            fields.ok_or_else(|| self.expected(&format!("a map with keys such as {}", known[..2].join(" and "))))?;
        match fields.iter().find(|(key, _)| !known.contains(key)) {
            Some((key, value)) => Err(self.child(key.to_owned(), value).unknown("key", key, known)),
            None => Ok(()),
        }
    }

    fn one_of<T: Copy>(&self, what: &str, choices: &[T], name: fn(T) -> &'static str) -> Parsed<T> {
        let written = self.value.as_str().map_or_else(|| json::to_string(self.value), str::to_owned);
        let found = choices.iter().copied().find(|choice| name(*choice) == written);
        found.ok_or_else(|| self.unknown(what, &written, &choices.iter().copied().map(name).collect::<Vec<_>>()))
    }

    fn pattern(&self) -> Parsed<String> {
        match self.value.as_str() {
            Some(text) if !text.is_empty() && text.trim() == text => Ok(text.to_owned()),
            _ => Err(self.expected("a string without surrounding spaces")),
        }
    }

    fn integer(&self, minimum: u64) -> Parsed<u64> {
        let number = self.value.as_int().and_then(|number| u64::try_from(number).ok());
        number
            .filter(|number| *number >= minimum)
            .ok_or_else(|| self.expected(&format!("an integer of at least {minimum}")))
    }

    fn probability(&self) -> Parsed<f64> {
        match *self.value {
            Value::Int(1) => Ok(1.0),
            Value::Float(probability) if probability > 0.0 && probability <= 1.0 => Ok(probability),
            _ => Err(self.expected("a probability above 0 and at most 1, such as 0.25")),
        }
    }

    fn line(&self) -> u32 {
        self.positions.line(&self.path).and_then(|line| line.try_into().ok()).unwrap_or(1)
    }

    fn error(&self, message: impl std::fmt::Display) -> InvalidFaults {
        InvalidFaults(format!("line {}: {message}", self.line()))
    }

    fn expected(&self, what: &str) -> InvalidFaults {
        let found = json::to_string(self.value);
        self.error(format!("expected {what}, but found {}", &found[..found.floor_char_boundary(80)]))
    }

    fn unknown(&self, what: &str, written: &str, known: &[&str]) -> InvalidFaults {
        self.error(match nearest(written, known.iter().copied()) {
            Some(meant) => format!("unknown {what} {written:?}; did you mean {meant:?}?"),
            None => format!("unknown {what} {written:?}; use one of {}", known.join(", ")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_rule_is_reported_with_its_line() {
        for (rule, expected) in [
            ("fault: conflict\n  verbz: [update]", r#"line 5: unknown key "verbz"; did you mean "verbs"?"#),
            ("fault: 409", r#"line 4: unknown fault "409"; use one of conflict, "#),
            ("verbs: [get]", "line 4: the rule has no fault"),
            ("fault: conflict\n  verbs:\n  - update\n  - put", r#"line 7: unknown verb "put""#),
            ("fault: conflict\n  verbs: get", "line 5: conflict does not apply to get, only to update, patch"),
            ("fault: delay", "line 4: delay needs a delay"),
            ("fault: delay\n  delay: 200", "line 5: expected a positive duration"),
            ("fault: delay\n  delay: -1s", "line 5: expected a positive duration"),
            ("fault: conflict\n  delay: 1s", "line 5: conflict takes no delay"),
            ("fault: conflict\n  probability: 25", "line 5: expected a probability"),
            ("fault: conflict\n  times: 0", "line 5: expected an integer of at least 1"),
            ("fault: conflict\n  clients: []", "line 5: expected a list with at least one item"),
            ("fault: conflict\n  clients:", "line 5: expected a list with at least one item"),
            ("fault: conflict\n  resources: [Pod]", "line 5: expected a lowercase plural"),
            ("fault: conflict\n  paths: [/apis]", "line 5: conflict does not apply to paths"),
            ("fault: internal-error\n  paths: [/a]\n  names: [a]", "line 5: paths cannot be combined with names"),
            ("fault: lost-response\n  verbs: [create]\n  names: [a]", "line 6: names never match a create"),
            ("fault: conflict\n  fault: delay", "line 5: key \"fault\" already set"),
            ("fault: conflict\n---\nrules: []", "line 6: only one document is allowed"),
        ] {
            let text = format!("# A comment.\nrules:\n- fault: conflict\n- {rule}\n");
            let error = parse(text.as_bytes()).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{rule}: {error}");
        }
    }

    #[test]
    fn lines_are_right_in_files_from_any_editor() {
        let plain = "seed: 3\nrules:\n- fault: conflict\n\n- fault: late-watch\n  delay: 1s\n";
        for (text, first) in [
            (plain.to_owned(), 3),
            (format!("\u{feff}{}", plain.replace('\n', "\r\n")), 3),
            (format!("# A comment.\n---\n{plain}"), 5),
        ] {
            let lines: Vec<u32> = parse(text.as_bytes()).unwrap().iter().map(|rule| rule.line).collect();
            assert_eq!(lines, [first, first + 2], "{text:?}");
        }
    }
}
