//! The `spec` of a CustomQuota or GlobalCustomQuota, and the amount that it charges for an object.

mod expression;
mod stored;
mod syntax;
#[cfg(test)]
mod tests;

pub use stored::{CountedObject, Declaration, DeclaredSource, Status, Target, Total};

use client::{Client, Error, Resource};
use expression::{Amount, Condition, Path};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::selector::Labels;
use object::{Value, names};
use runtime::internal::typed::Raw;
use std::ops::Deref;

/// The most work that one quota spends on one object, in CEL cost units and JSONPath steps.
const MAX_WORK: u64 = 100_000;
/// The largest `spec`, as `budget::size` measures it.
const MAX_BYTES: usize = 256 << 10;
const MAX_SOURCES: usize = 32;
/// The most selectors, field selectors and CEL expressions in the sources of one quota.
const MAX_TESTS: usize = 256;

/// A parsed `spec`.
pub struct Spec {
    pub limit: Quantity,
    pub sources: Vec<Source>,
    /// An object must match one of these, if there are any.
    scopes: Vec<Labels>,
    /// Why some entries of a stored quota are left out.
    pub problems: Vec<String>,
}

/// An entry of `sources`.
pub struct Source {
    pub declared: DeclaredSource,
    pub kind: Kind,
    amount: Amount,
    is_subtracted: bool,
    /// An object must match one of these, if there are any.
    selectors: Vec<Selector>,
    /// Whether the selectors test the phase, and so decide themselves whether a finished Pod counts.
    tests_phase: bool,
}

/// The kind of a source.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Kind {
    pub group: String,
    /// Empty for the preferred version.
    pub version: String,
    pub name: String,
}

struct Selector {
    labels: Labels,
    conditions: Vec<Condition>,
}

/// The result of evaluating the sources for one object.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Evaluation {
    /// The sum over the sources that select the object, if any does. It is negative if they subtract more than they add.
    pub amount: Option<Quantity>,
    /// Why a source could not be evaluated. That source adds nothing.
    pub problem: Option<String>,
}

/// Checks the `spec` of a CustomQuota or GlobalCustomQuota.
///
/// # Errors
///
/// The path of the first invalid field, a colon and the reason.
pub fn validate(quota: &Value) -> Result<(), String> {
    Spec::read(quota).map(drop)
}

/// Returns the kinds that the sources of a quota name, even if it is otherwise invalid.
pub fn named_kinds(quota: &Value) -> Vec<Kind> {
    Declaration::of(quota)
        .unwrap_or_default()
        .sources
        .iter()
        .take(MAX_SOURCES)
        .filter_map(|source| Kind::read(source).ok())
        .collect()
}

impl Spec {
    /// Reads a `spec` in which every entry has to be valid.
    pub fn read(quota: &Value) -> Result<Self, String> {
        let spec = Spec::read_stored(quota)?;
        spec.problems.first().cloned().map_or(Ok(spec), Err)
    }

    /// Reads a `spec` that admission may not have checked. Invalid sources and namespace selectors are left out, as long as
    /// one source remains.
    pub fn read_stored(quota: &Value) -> Result<Self, String> {
        if budget::size(quota.sub("spec")) > MAX_BYTES {
            return Err(format!("spec: must be smaller than {} KiB", MAX_BYTES >> 10));
        }
        let spec = Declaration::of(quota).map_err(|error| format!("spec: {error}"))?;
        let limit =
            spec.limit.filter(|limit| limit.sign().is_gt()).ok_or("spec.limit: must be a quantity greater than 0")?;
        let selectors = spec.sources.iter().flat_map(|source| &source.selectors);
        let tests: usize =
            selectors.map(|it| 1 + it.list("fieldSelectors").len() + it.list("celExpressions").len()).sum();
        if !(1..=MAX_SOURCES).contains(&spec.sources.len()) || tests > MAX_TESTS {
            return Err(format!(
                "spec.sources: must have 1 to {MAX_SOURCES} items, with at most {MAX_TESTS} selectors and expressions in all"
            ));
        }
        let mut problems = Vec::from_iter(
            each("spec.namespaceSelectors", spec.namespace_selectors.iter().map(Raw::deref), labels).err(),
        );
        let (scopes, mut sources) =
            (each("spec.scopeSelectors", spec.scope_selectors.iter().map(Raw::deref), labels)?, Vec::new());
        for (index, source) in spec.sources.iter().enumerate() {
            match Source::read(index, source) {
                Ok(source) => sources.push(source),
                Err(problem) => problems.push(problem),
            }
        }
        match problems.first().filter(|_| sources.is_empty()) {
            Some(problem) => Err(problem.clone()),
            None => Ok(Spec { limit, sources, scopes, problems }),
        }
    }

    /// Returns the sources of a kind, in any version.
    pub fn sources_of<'a>(&'a self, group: &'a str, kind: &'a str) -> impl Iterator<Item = &'a Source> {
        self.sources.iter().filter(move |source| source.kind.group == group && source.kind.name == kind)
    }

    /// Returns each kind once, in the version of its first source.
    pub fn kinds(&self) -> Vec<&Kind> {
        let mut kinds: Vec<&Kind> = Vec::new();
        for Source { kind, .. } in &self.sources {
            if !kinds.iter().any(|known| known.group == kind.group && known.name == kind.name) {
                kinds.push(kind);
            }
        }
        kinds
    }

    /// Returns whether the amount of a kind's objects depends on more than their labels and a Pod's phase.
    pub fn reads_content(&self, group: &str, kind: &str) -> bool {
        self.sources_of(group, kind).any(|source| {
            !matches!(source.amount, Amount::One) || source.selectors.iter().any(|it| !it.conditions.is_empty())
        })
    }

    /// Evaluates the sources of a kind for an object.
    pub fn evaluate(&self, group: &str, kind: &str, object: &Value) -> Evaluation {
        let (mut evaluation, mut work) = (Evaluation::default(), MAX_WORK);
        if !self.scopes.is_empty() && !self.scopes.iter().any(|scope| scope.matches_object(object)) {
            return evaluation;
        }
        let is_finished =
            (group, kind) == ("", "Pod") && matches!(object.sub("status").text("phase"), "Succeeded" | "Failed");
        for source in self.sources_of(group, kind).filter(|source| source.tests_phase || !is_finished) {
            match source.evaluate(object, &mut work) {
                Ok(Some(amount)) => evaluation.amount = Some(evaluation.amount.map_or(amount, |sum| sum.plus(amount))),
                Ok(None) => {}
                Err(problem) => drop(evaluation.problem.get_or_insert(problem)),
            }
        }
        evaluation
    }
}

impl Source {
    fn read(index: usize, source: &DeclaredSource) -> Result<Self, String> {
        let path = &format!("spec.sources[{index}]");
        let kind = Kind::read(source).map_err(|why| format!("{path}: {why}"))?;
        let amount = match (source.op.as_str(), source.path.as_str(), source.cel.as_str()) {
            ("count", "", "") => Amount::One,
            ("count", ..) => return Err(format!("{path}: path and cel must be empty when op is count")),
            ("" | "add" | "sub", text, "") if !text.is_empty() => {
                Amount::Path(Path::parse(text).map_err(|why| format!("{path}.path: {why}"))?)
            }
            ("" | "add" | "sub", "", text) if !text.is_empty() => {
                Amount::cel(text).map_err(|why| format!("{path}.cel: {why}"))?
            }
            ("" | "add" | "sub", ..) => return Err(format!("{path}: exactly one of path and cel is required")),
            _ => return Err(format!("{path}.op: must be add, sub or count")),
        };
        let selectors = each(&format!("{path}.selectors"), source.selectors.iter().map(Raw::deref), Selector::read)?;
        let mut tests = (source.selectors.iter())
            .flat_map(|selector| [selector.strings("fieldSelectors"), selector.strings("celExpressions")].concat());
        let tests_phase = tests.any(|text| text.contains("status.phase"));
        Ok(Source { kind, amount, is_subtracted: source.op == "sub", selectors, tests_phase, declared: source.clone() })
    }

    /// Returns the signed amount of an object, or `None` if the source does not select it.
    fn evaluate(&self, object: &Value, work: &mut u64) -> Result<Option<Quantity>, String> {
        if !self.selects(object, work)? {
            return Ok(None);
        }
        let amount = self.amount.evaluate(object, work)?;
        // A quantity keeps the format of the left operand.
        Ok(Some(if self.is_subtracted { amount.minus(amount).minus(amount) } else { amount }))
    }

    fn selects(&self, object: &Value, work: &mut u64) -> Result<bool, String> {
        for selector in &self.selectors {
            if selector.matches(object, work)? {
                return Ok(true);
            }
        }
        Ok(self.selectors.is_empty())
    }
}

impl Kind {
    /// Reads `kind` and an `apiVersion` of the form `v1`, `GROUP/VERSION`, `GROUP/*` or `GROUP`.
    fn read(source: &DeclaredSource) -> Result<Self, String> {
        let (group, version) = match source.api_version.as_str() {
            "" | "v1" => ("", "v1"),
            other => other.split_once('/').unwrap_or((other, "*")),
        };
        let name = source.kind.as_str();
        let is_valid = (group.is_empty() || names::dns1123_subdomain(group).is_empty())
            && (version == "*" || names::dns1123_label(version).is_empty())
            && names::dns1123_label(&name.to_lowercase()).is_empty();
        match (group, name) {
            _ if !is_valid => Err("apiVersion and kind must name one kind".to_owned()),
            ("" | "events.k8s.io", "Event") => Err("Events cannot be limited".to_owned()),
            ("", "Binding")
            | ("policy", "Eviction")
            | ("autoscaling", "Scale")
            | ("authentication.k8s.io" | "authorization.k8s.io", _) => {
                Err(format!("{name} cannot be limited, because it cannot be listed and watched"))
            }
            _ => Ok(Kind { group: group.to_owned(), version: version.replace('*', ""), name: name.to_owned() }),
        }
    }

    /// Returns the resource of the kind if the server serves it.
    pub async fn resolve(&self, client: &Client) -> Result<Option<Resource>, Error> {
        match (self.group.as_str(), self.version.as_str()) {
            (group, "") => client.preferred_resource(group, &self.name).await,
            ("", version) => client.resource_of(version, &self.name).await,
            (group, version) => client.resource_of(&format!("{group}/{version}"), &self.name).await,
        }
    }
}

impl std::fmt::Display for Kind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({})", self.name, format!("{}/{}", self.group, self.version).trim_matches('/'))
    }
}

impl Selector {
    fn read(path: &str, selector: &Value) -> Result<Self, String> {
        let parse = |field: &str, parse: fn(&str) -> Result<Condition, String>| {
            each(&format!("{path}.{field}"), selector.list(field).iter(), |path, text| {
                parse(text.as_str().unwrap_or_default()).map_err(|why| format!("{path}: {why}"))
            })
        };
        let mut conditions = parse("fieldSelectors", Condition::field)?;
        conditions.extend(parse("celExpressions", Condition::cel)?);
        Ok(Selector { labels: labels(path, selector)?, conditions })
    }

    fn matches(&self, object: &Value, work: &mut u64) -> Result<bool, String> {
        if !self.labels.matches_object(object) {
            return Ok(false);
        }
        for condition in &self.conditions {
            if !condition.holds(object, work)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Reads a label selector as strictly as the API server does, because a webhook configuration may have to hold it.
pub fn labels(path: &str, selector: &Value) -> Result<Labels, String> {
    let pairs = selector.members("matchLabels").iter().map(|(key, value)| (key, "In", Vec::from_iter(value.as_str())));
    let terms =
        selector.list("matchExpressions").iter().map(|it| (it.text("key"), it.text("operator"), it.strings("values")));
    for (key, operator, values) in pairs.chain(terms) {
        let is_valid = names::qualified_name(key).is_empty()
            && values.iter().all(|value| names::label_value(value).is_empty())
            && values.is_empty() != matches!(operator, "In" | "NotIn");
        if !is_valid {
            return Err(format!("{path}: the requirement for {key:?} has an invalid key, operator or value"));
        }
    }
    Labels::from_object(selector).map_err(|why| format!("{path}: {why}"))
}

/// Reads each item of a list, passing its path.
fn each<'a, T>(
    path: &str,
    items: impl Iterator<Item = &'a Value>,
    read: impl Fn(&str, &Value) -> Result<T, String>,
) -> Result<Vec<T>, String> {
    items.enumerate().map(|(i, item)| read(&format!("{path}[{i}]"), item)).collect()
}
