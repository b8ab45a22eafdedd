//! The rules that relate a Pod to other Pods: required affinity and anti-affinity, and topology spread constraints.

use super::fit::Obstacle;
use super::placement::Placement;
use crate::fit::{is_selected, tolerates};
use crate::{pods, selectors};
use client::Cache;
use kinds::read::Read;
use object::selector::{Condition, Labels};
use object::{Value, map};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The index of the Pods with required anti-affinity, under the [`audience`] of each term.
const REPELLING: &str = "anti-affinity";
const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

/// The cluster state that the rules depend on.
pub struct Cluster<'c> {
    pub pods: &'c Cache,
    pub namespaces: &'c Cache,
    pub placement: &'c Placement,
}

/// The domains of a topology key: the values of that node label.
type Domains<'c> = HashSet<&'c str>;

/// The rules of one Pod, evaluated against the Pods that have a node.
#[derive(Default)]
pub struct Topology<'c> {
    spread: Vec<Spread<'c>>,
    /// For each affinity term, its key and the domains that satisfy it. `None` admits every domain.
    wanted: Vec<(&'c str, Option<Domains<'c>>)>,
    /// The domains that the Pod's own anti-affinity excludes, by key.
    avoided: HashMap<String, Domains<'c>>,
    /// The domains that the anti-affinity of other Pods excludes, by key.
    repelled: HashMap<String, Domains<'c>>,
}

struct Spread<'c> {
    key: &'c str,
    /// The number of matching Pods in each eligible domain.
    counts: HashMap<&'c str, i64>,
    /// The highest count with which a domain can take the Pod.
    limit: i64,
}

/// Adds the index that [`Topology::of`] reads.
pub fn index(pods: &Cache) {
    pods.index(REPELLING, |pod| {
        let all = terms(pod, "podAntiAffinity").iter().flat_map(|term| audience(pod, term));
        all.collect::<BTreeSet<_>>().into_iter().collect()
    });
}

/// Returns texts of the form `NAMESPACE/LABEL=VALUE`, one of which is among the [`memberships`] of each Pod that a term of `owner`
/// selects. A part is empty if the term does not restrict it.
fn audience(owner: &Value, term: &Value) -> Vec<String> {
    let namespace = if is_local(term) { owner.namespace() } else { "" };
    let labels = selector(term, "labelSelector").unwrap_or_default();
    let choices = labels.requirements().iter().filter_map(|it| match &it.condition {
        Condition::In(values) => Some((&it.key, values)),
        _ => None,
    });
    match choices.min_by_key(|(_, values)| values.len()) {
        Some((key, values)) => values.iter().map(|value| format!("{namespace}/{key}={value}")).collect(),
        None => vec![format!("{namespace}/")],
    }
}

fn memberships(pod: &Value) -> Vec<String> {
    let labels = pod.sub("metadata").sub("labels").as_object().into_iter().flat_map(|labels| labels.iter());
    let pairs = labels.map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default()));
    pairs.chain([String::new()]).flat_map(|pair| [format!("{}/{pair}", pod.namespace()), format!("/{pair}")]).collect()
}

/// Returns whether the arrival of another Pod can make a Pod schedulable.
pub fn depends_on_others(pod: &Value) -> bool {
    !terms(pod, "podAffinity").is_empty() || hard_constraints(pod).next().is_some()
}

fn terms<'p>(pod: &'p Value, kind: &str) -> &'p [Value] {
    pod.sub("spec").sub("affinity").sub(kind).list(REQUIRED)
}

fn hard_constraints(pod: &Value) -> impl Iterator<Item = &Value> {
    let constraints = pod.sub("spec").list("topologySpreadConstraints").iter();
    constraints.filter(|constraint| constraint.text("whenUnsatisfiable") == "DoNotSchedule")
}

fn is_local(term: &Value) -> bool {
    term.list("namespaces").is_empty() && !term.has("namespaceSelector")
}

/// Parses a selector field. An absent one selects nothing.
fn selector(parent: &Value, field: &str) -> Option<Labels> {
    parent.has(field).then(|| Labels::from_object(parent.sub(field)).ok())?
}

impl<'c> Topology<'c> {
    /// Evaluates the rules. The result is `None` if none applies to the Pod.
    pub fn of(pod: &'c Value, cluster: &Cluster<'c>) -> Option<Self> {
        let mut topology = Topology { wanted: cluster.wanted(pod), ..Topology::default() };
        topology.spread.extend(hard_constraints(pod).map(|constraint| cluster.spread(pod, constraint)));
        for term in terms(pod, "podAntiAffinity") {
            let key = term.text("topologyKey");
            let domains = cluster.matching(pod, term).into_iter().filter_map(|other| cluster.domain(&other, key));
            topology.avoided.entry(key.to_owned()).or_default().extend(domains);
        }
        for other in memberships(pod).iter().flat_map(|text| cluster.pods.indexed(REPELLING, text)) {
            for term in terms(&other, "podAntiAffinity").iter().filter(|term| cluster.matches(&other, term, pod)) {
                let key = term.text("topologyKey");
                topology.repelled.entry(key.to_owned()).or_default().extend(cluster.domain(&other, key));
            }
        }
        let Topology { spread, wanted, avoided, repelled } = &topology;
        let applies = !(spread.is_empty() && wanted.is_empty() && avoided.is_empty() && repelled.is_empty());
        applies.then_some(topology)
    }

    /// Returns the first rule that a node violates, in kube-scheduler's order.
    pub fn obstacle(&self, node: &Value) -> Option<Obstacle> {
        for Spread { key, counts, limit } in &self.spread {
            let Some(domain) = node.label(key) else { return Some(Obstacle::NoTopologyLabel) };
            if counts.get(domain).unwrap_or(&0) > limit {
                return Some(Obstacle::Skew);
            }
        }
        let satisfies = |(key, domains): &(&str, Option<Domains<'_>>)| {
            node.label(key).is_some_and(|domain| domains.as_ref().is_none_or(|domains| domains.contains(domain)))
        };
        let is_in = |excluded: &HashMap<String, Domains<'_>>| {
            excluded.iter().any(|(key, domains)| node.label(key).is_some_and(|domain| domains.contains(domain)))
        };
        if !self.wanted.iter().all(satisfies) {
            Some(Obstacle::Affinity)
        } else if is_in(&self.avoided) {
            Some(Obstacle::AntiAffinity)
        } else {
            is_in(&self.repelled).then_some(Obstacle::OthersAntiAffinity)
        }
    }
}

impl<'c> Cluster<'c> {
    /// Evaluates affinity. Another Pod counts only if it matches all terms.
    fn wanted(&self, pod: &'c Value) -> Vec<(&'c str, Option<Domains<'c>>)> {
        let all = terms(pod, "podAffinity");
        let Some(first) = all.first() else { return Vec::new() };
        let matches_all = |other: &Value| all.iter().all(|term| self.matches(pod, term, other));
        let mut partners = self.matching(pod, first);
        partners.retain(|other| matches_all(other));
        let domains = |key: &str| partners.iter().filter_map(|other| self.domain(other, key)).collect::<Domains<'c>>();
        let found: Vec<_> = all.iter().map(|term| term.text("topologyKey")).map(|key| (key, domains(key))).collect();
        // The first Pod of a group that wants its own kind can go anywhere.
        let is_first = found.iter().all(|(_, domains)| domains.is_empty()) && matches_all(pod);
        found.into_iter().map(|(key, domains)| (key, (!is_first).then_some(domains))).collect()
    }

    fn spread(&self, pod: &'c Value, constraint: &'c Value) -> Spread<'c> {
        let (spec, key) = (pod.sub("spec"), constraint.text("topologyKey"));
        let is_tolerated = |taint: &Value| {
            taint.text("effect") == "PreferNoSchedule" || spec.list("tolerations").iter().any(|it| tolerates(it, taint))
        };
        let is_eligible = |node: &&Value| {
            hard_constraints(pod).all(|it| node.label(it.text("topologyKey")).is_some())
                && (constraint.text("nodeAffinityPolicy") == "Ignore" || is_selected(spec, node))
                && (constraint.text("nodeTaintsPolicy") != "Honor"
                    || node.sub("spec").list("taints").iter().all(is_tolerated))
        };
        let eligible = self.placement.nodes().filter(is_eligible);
        let mut counts: HashMap<&str, i64> = eligible.filter_map(|node| Some((node.label(key)?, 0))).collect();
        let selector = spread_selector(pod, constraint);
        let others = selector
            .iter()
            .filter(|it| !it.is_empty())
            .flat_map(|it| selectors::select(self.pods, pod.namespace(), it));
        for other in others.filter(|other| !pods::is_deleting(other)) {
            if let Some(domain) = self.placement.node_of(&other).filter(is_eligible).and_then(|node| node.label(key)) {
                *counts.entry(domain).or_default() += 1;
            }
        }
        let has_enough_domains = i64::try_from(counts.len()).is_ok_and(|count| count >= constraint.int("minDomains"));
        let lowest = counts.values().copied().min().filter(|_| has_enough_domains).unwrap_or(0);
        let own = i64::from(selector.is_some_and(|selector| selector.matches_object(pod)));
        Spread { key, counts, limit: lowest + constraint.int("maxSkew") - own }
    }

    /// Returns the Pods that a term of `owner` selects.
    fn matching(&self, owner: &Value, term: &Value) -> Vec<Arc<Value>> {
        let Some(labels) = selector(term, "labelSelector") else { return Vec::new() };
        if is_local(term) {
            return selectors::select(self.pods, owner.namespace(), &labels);
        }
        let namespaces = self.namespaces.list().into_iter().filter(|it| self.covers(owner, term, it.name()));
        namespaces.flat_map(|namespace| selectors::select(self.pods, namespace.name(), &labels)).collect()
    }

    /// Returns whether a term of `owner` selects a Pod.
    fn matches(&self, owner: &Value, term: &Value, pod: &Value) -> bool {
        self.covers(owner, term, pod.namespace())
            && selector(term, "labelSelector").is_some_and(|labels| labels.matches_object(pod))
    }

    fn covers(&self, owner: &Value, term: &Value, namespace: &str) -> bool {
        if is_local(term) {
            return namespace == owner.namespace();
        }
        let selected = selector(term, "namespaceSelector").zip(self.namespaces.get("", namespace));
        term.strings("namespaces").contains(&namespace)
            || selected.is_some_and(|(labels, it)| labels.matches_object(&it))
    }

    fn domain(&self, pod: &Value, key: &str) -> Option<&'c str> {
        self.placement.node_of(pod)?.label(key)
    }
}

/// Returns the selector of a constraint, with the Pod's own values of `matchLabelKeys`.
fn spread_selector(pod: &Value, constraint: &Value) -> Option<Labels> {
    let mut selector = constraint.get("labelSelector").filter(|it| !it.is_null())?.clone();
    let mut expressions = selector.list("matchExpressions").to_vec();
    for key in constraint.strings("matchLabelKeys") {
        let requirement = |value: &str| map! { "key" => key, "operator" => "In", "values" => vec![value] }.into();
        expressions.extend(pod.label(key).map(requirement));
    }
    selector.set_at(&["matchExpressions"], expressions.into());
    Labels::from_object(&selector).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_is_indexed_for_the_pods_that_it_may_select() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let pod = parse("metadata: {namespace: a, labels: {app: web}}");
        for (namespace, term, expected) in [
            ("a", "labelSelector: {matchLabels: {app: web}}", true),
            ("a", "labelSelector: {matchLabels: {app: db}}", false),
            ("b", "labelSelector: {matchLabels: {app: web}}", false),
            ("b", "{namespaceSelector: {}, labelSelector: {matchLabels: {app: web}}}", true),
            ("a", "labelSelector: {matchExpressions: [{key: app, operator: In, values: [db, web]}]}", true),
            ("a", "labelSelector: {matchExpressions: [{key: app, operator: NotIn, values: [db]}]}", true),
            ("b", "{namespaces: [a], labelSelector: {}}", true),
        ] {
            let texts = audience(&parse(&format!("metadata: {{namespace: {namespace}}}")), &parse(term));
            assert_eq!(memberships(&pod).iter().any(|text| texts.contains(text)), expected, "{term}");
        }
    }
}
