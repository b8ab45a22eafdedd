//! Whether a Pod fits on a node, and the explanation if it fits on none.

use crate::fit::{NODE_NAME, is_selected, tolerates};
use crate::simulated::requests::{Amounts, Footprint, Shortage, Usage, of_node};
use kinds::read::Read;
use object::{Map, Value, map};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The parts of a Pod that decide where it fits.
#[derive(Clone, PartialEq)]
pub struct Demand {
    /// The node selector, node affinity and tolerations, in the form of a Pod's spec.
    spec: Value,
    footprint: Footprint,
}

/// A node that the scheduler can choose.
pub struct Offer {
    pub node: Arc<Value>,
    allocatable: Amounts,
}

/// A reason why a Pod does not fit on a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    Taint { key: String, value: String },
    Unschedulable,
    NotSelected,
    PortTaken,
    TooManyPods,
    Insufficient(String),
    NoTopologyLabel,
    Skew,
    Affinity,
    AntiAffinity,
    OthersAntiAffinity,
    ClaimTaken,
    VolumeAffinity,
    NoVolume,
}

/// The number of nodes that have each combination of obstacles.
pub type Rejections = BTreeMap<Vec<Obstacle>, usize>;

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Taint { key, value } => write!(f, "node(s) had untolerated taint {{{key}: {value}}}"),
            Obstacle::Unschedulable => f.write_str("node(s) were unschedulable"),
            Obstacle::NotSelected => f.write_str("node(s) didn't match Pod's node affinity/selector"),
            Obstacle::TooManyPods => f.write_str("Too many pods"),
            Obstacle::Insufficient(resource) => write!(f, "Insufficient {resource}"),
            Obstacle::PortTaken => f.write_str("node(s) didn't have free ports for the requested pod ports"),
            Obstacle::NoTopologyLabel => write!(f, "{} (missing required label)", Obstacle::Skew),
            Obstacle::Skew => f.write_str("node(s) didn't match pod topology spread constraints"),
            Obstacle::Affinity => f.write_str("node(s) didn't match pod affinity rules"),
            Obstacle::AntiAffinity => f.write_str("node(s) didn't match pod anti-affinity rules"),
            Obstacle::OthersAntiAffinity => f.write_str("node(s) didn't satisfy existing pods anti-affinity rules"),
            Obstacle::ClaimTaken => f.write_str(
                "node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod access mode",
            ),
            Obstacle::VolumeAffinity => f.write_str("node(s) didn't match PersistentVolume's node affinity"),
            Obstacle::NoVolume => f.write_str("node(s) didn't find available persistent volumes to bind"),
        }
    }
}

impl Offer {
    pub fn of(node: Arc<Value>) -> Self {
        Offer { allocatable: of_node(&node), node }
    }
}

impl Demand {
    pub fn of(pod: &Value) -> Self {
        let given = pod.sub("spec");
        let mut spec: Map = ["nodeSelector", "tolerations"].into_iter().map(|it| (it, given.sub(it).clone())).collect();
        spec.insert("affinity", map! { "nodeAffinity" => given.sub("affinity").sub("nodeAffinity").clone() });
        Demand { spec: spec.into(), footprint: Footprint::of(pod) }
    }

    pub fn without_ports(mut self) -> Self {
        self.footprint.ports.clear();
        self
    }

    /// Returns the only node that the affinity admits, as in the Pod of a DaemonSet.
    pub fn pinned_node(&self) -> Option<&str> {
        let required = self.spec.at(&["affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution"])?;
        let [term] = required.list("nodeSelectorTerms") else { return None };
        term.list("matchFields").iter().find_map(|it| match (it.text("key"), it.text("operator"), it.list("values")) {
            (NODE_NAME, "In", [name]) => name.as_str(),
            _ => None,
        })
    }

    /// Returns the reasons why the Pod does not fit on a node.
    pub fn obstacles(&self, Offer { node, allocatable }: &Offer, usage: &Usage) -> Vec<Obstacle> {
        let is_tolerated = |taint: &Value| self.spec.list("tolerations").iter().any(|it| tolerates(it, taint));
        let repels =
            |taint: &&Value| matches!(taint.text("effect"), "NoSchedule" | "NoExecute") && !is_tolerated(taint);
        if let Some(taint) = node.sub("spec").list("taints").iter().find(repels) {
            return vec![Obstacle::Taint { key: taint.text("key").to_owned(), value: taint.text("value").to_owned() }];
        }
        let cordon = || map! { "key" => "node.kubernetes.io/unschedulable", "effect" => "NoSchedule" }.into();
        if node.sub("spec").flag("unschedulable") && !is_tolerated(&cordon()) {
            return vec![Obstacle::Unschedulable];
        }
        if !is_selected(&self.spec, node) {
            return vec![Obstacle::NotSelected];
        }
        let obstacle = |shortage| match shortage {
            Shortage::Port => Obstacle::PortTaken,
            Shortage::Pods => Obstacle::TooManyPods,
            Shortage::Resource(name) => Obstacle::Insufficient(name.to_owned()),
        };
        usage.shortages(&self.footprint, allocatable).into_iter().map(obstacle).collect()
    }
}

/// Returns kube-scheduler's message for a Pod that every node rejects.
pub fn explain(rejections: &Rejections) -> String {
    let (mut counts, mut full, mut other) = (BTreeMap::<&Obstacle, usize>::new(), 0, 0);
    for (obstacles, nodes) in rejections.iter().filter(|(_, nodes)| **nodes > 0) {
        obstacles.iter().for_each(|obstacle| *counts.entry(obstacle).or_default() += nodes);
        match obstacles.first() {
            Some(Obstacle::TooManyPods | Obstacle::Insufficient(_) | Obstacle::PortTaken | Obstacle::ClaimTaken) => {
                full += nodes
            }
            Some(Obstacle::Skew | Obstacle::AntiAffinity | Obstacle::OthersAntiAffinity) => full += nodes,
            _ => other += nodes,
        }
    }
    let nodes = full + other;
    if nodes == 0 {
        return "no nodes available to schedule pods".to_owned();
    }
    let mut parts: Vec<String> = counts.iter().map(|(obstacle, count)| format!("{count} {obstacle}")).collect();
    parts.sort();
    let mut preemption = Vec::new();
    if full > 0 {
        preemption.push(format!("{full} No preemption victims found for incoming pod"));
    }
    if other > 0 {
        preemption.push(format!("{other} Preemption is not helpful for scheduling"));
    }
    format!(
        "0/{nodes} nodes are available: {}. preemption: 0/{nodes} nodes are available: {}.",
        parts.join(", "),
        preemption.join(", ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn parse(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn nodes_have_to_fit() {
        let node = parse(
            r#"{"metadata":{"name":"n","labels":{"zone":"a","size":"5"}},"spec":{"taints":[{"key":"k","value":"v","effect":"NoSchedule"},{"key":"soft","effect":"PreferNoSchedule"}]},
            "status":{"allocatable":{"cpu":"1","pods":"10"}}}"#,
        );
        let tolerant = r#""tolerations":[{"key":"k","value":"v"}]"#;
        let affinity = |term: &str| {
            format!(
                r#"{{{tolerant},"affinity":{{"nodeAffinity":{{"requiredDuringSchedulingIgnoredDuringExecution":{{"nodeSelectorTerms":[{term}]}}}}}}}}"#
            )
        };
        for (spec, expected) in [
            ("{}".to_owned(), Some("node(s) had untolerated taint {k: v}")),
            (format!("{{{tolerant}}}"), None),
            (r#"{"tolerations":[{"operator":"Exists"}]}"#.to_owned(), None),
            (
                r#"{"tolerations":[{"key":"k","operator":"Exists","effect":"NoExecute"}]}"#.to_owned(),
                Some("node(s) had untolerated taint {k: v}"),
            ),
            (
                format!(r#"{{{tolerant},"nodeSelector":{{"zone":"b"}}}}"#),
                Some("node(s) didn't match Pod's node affinity/selector"),
            ),
            (
                format!(r#"{{{tolerant},"containers":[{{"resources":{{"requests":{{"cpu":"2"}}}}}}]}}"#),
                Some("Insufficient cpu"),
            ),
            (affinity(r#"{"matchExpressions":[{"key":"size","operator":"Gt","values":["4"]}]}"#), None),
            (
                affinity(r#"{"matchExpressions":[{"key":"zone","operator":"NotIn","values":["a"]}]}"#),
                Some("node(s) didn't match Pod's node affinity/selector"),
            ),
            (affinity(r#"{"matchFields":[{"key":"metadata.name","operator":"In","values":["n"]}]}"#), None),
            (affinity("{}"), Some("node(s) didn't match Pod's node affinity/selector")),
        ] {
            let pod = parse(&format!(r#"{{"spec":{spec}}}"#));
            let found = Demand::of(&pod).obstacles(&Offer::of(node.clone().into()), &Usage::default());
            assert_eq!(found.first().map(Obstacle::to_string).as_deref(), expected, "{spec}");
        }
    }

    #[test]
    fn obstacles_are_counted() {
        let all = [(vec![Obstacle::Insufficient("cpu".to_owned())], 2), (vec![Obstacle::Unschedulable], 1)];
        assert_eq!(
            explain(&all.into()),
            "0/3 nodes are available: 1 node(s) were unschedulable, 2 Insufficient cpu. preemption: 0/3 nodes are available: \
             2 No preemption victims found for incoming pod, 1 Preemption is not helpful for scheduling."
        );
        assert_eq!(explain(&Rejections::new()), "no nodes available to schedule pods");
    }
}
