//! The policies that determine where components are deployed, and in which form.

pub(crate) mod overrides;

use object::{Map, Value, map};

use super::Error;
use crate::api::spec::{Component, bare, list, text, texts};
use crate::api::suggestion::did_you_mean;
use crate::api::view::{Items, SpecView};

pub use overrides::overridden;
pub(crate) use overrides::overridden_under;

/// The destination of a component.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Placement {
    /// The cluster, or an empty string for the local one.
    pub cluster: String,
    /// The namespace, or an empty string for that of the Application.
    pub namespace: String,
}

/// A topology, override or replication policy.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Policy {
    /// Its name.
    pub name: String,
    /// Its type.
    pub kind: String,
    /// The parameters.
    pub properties: Value,
}

impl Policy {
    /// Reads the policy at `index` in the list of an Application or a step.
    pub fn read(policy: &Value, index: usize) -> Self {
        let (name, kind) = (text(policy, "name"), bare(&text(policy, "type")).to_owned());
        let name = if name.is_empty() { format!("inline-{kind}-policy-{index}") } else { name };
        Policy { name, kind, properties: policy.get("properties").cloned().unwrap_or_default() }
    }

    fn is_topology(&self) -> bool {
        self.kind == "topology"
    }

    fn names_clusters(&self) -> bool {
        self.properties.get("clusters").is_some_and(|clusters| !clusters.is_null())
    }

    fn declared_selector(&self) -> Option<&Value> {
        let all = ["clusterLabelSelector", "clusterSelector"].map(|key| self.properties.get(key));
        all.into_iter().flatten().find(|selector| !selector.is_null())
    }

    /// Returns the label selector of a topology, unless a list of clusters takes precedence.
    fn selector(&self) -> Option<&Value> {
        self.declared_selector().filter(|_| !self.names_clusters())
    }

    /// Returns a warning if a topology has a label selector without effect.
    pub(crate) fn ignored_selector(&self) -> Option<String> {
        (self.is_topology() && self.names_clusters() && self.declared_selector().is_some())
            .then(|| format!("topology policy {}: clusterLabelSelector is ignored because clusters is set", self.name))
    }
}

/// The registry of clusters.
pub trait Directory {
    /// Returns the current name of a cluster that may have been renamed. That of the local cluster is empty.
    fn name_now(&self, name: &str) -> String;
    /// Returns whether a cluster is registered.
    fn has(&self, name: &str) -> bool;
    /// Returns the names of the clusters that have all these labels.
    fn select(&self, labels: &[(String, String)]) -> Vec<String>;
}

/// Returns the distinct placements of the topology policies, or that of the Application if there are none.
///
/// # Errors
///
/// If a cluster is not found, or a selector without `allowEmpty` matches none.
pub fn placements(policies: &[Policy], directory: &dyn Directory) -> Result<Vec<Placement>, String> {
    let mut all: Vec<Placement> = Vec::new();
    let mut is_any = false;
    for policy in policies.iter().filter(|policy| policy.is_topology()) {
        is_any = true;
        let namespace = text(&policy.properties, "namespace");
        for cluster in clusters(policy, directory)? {
            let placement = Placement { cluster: directory.name_now(&cluster), namespace: namespace.clone() };
            if !all.contains(&placement) {
                all.push(placement);
            }
        }
    }
    if !is_any {
        all.push(Placement::default());
    }
    Ok(all)
}

/// Returns the clusters of one topology policy.
fn clusters(policy: &Policy, directory: &dyn Directory) -> Result<Vec<String>, Error> {
    let Policy { name, properties, .. } = policy;
    if properties.is_null() {
        return Err(Error::NoProperties { kind: "topology", policy: name.clone() });
    }
    match (policy.names_clusters(), policy.selector()) {
        (true, _) => {
            let named = texts(properties, "clusters");
            match named.iter().find(|cluster| !directory.has(cluster)) {
                Some(missing) => Err(Error::UnknownCluster(missing.clone())),
                None => Ok(named),
            }
        }
        (false, Some(selector)) => {
            let found = directory.select(&labels(name, selector)?);
            let may_be_empty = properties.get("allowEmpty").and_then(Value::as_bool) == Some(true);
            if found.is_empty() && !may_be_empty {
                return Err(Error::NoCluster { policy: name.clone() });
            }
            Ok(found)
        }
        (false, None) => Ok(vec![String::new()]),
    }
}

fn labels(name: &str, selector: &Value) -> Result<Vec<(String, String)>, Error> {
    let wrong_type = |key: &str, expected| Error::WrongType {
        path: format!("topology policy {name}: clusterLabelSelector{key}"),
        expected,
    };
    let wanted = selector.as_object().ok_or_else(|| wrong_type("", "an object"))?;
    let pair = |(key, value): (&str, &Value)| match value.as_str() {
        Some(value) => Ok((key.to_owned(), value.to_owned())),
        None => Err(wrong_type(&format!("[{key}]"), "a string")),
    };
    wanted.iter().map(pair).collect()
}

/// Returns the policies in the spec of an Application, including the inline policies of its steps.
fn written(application: &Value) -> Vec<Policy> {
    let spec = SpecView::of(application);
    let mut all = Vec::from_iter(spec.policies.iter());
    let mut steps = Vec::from_iter(spec.steps.iter());
    while let Some(step) = steps.pop() {
        all.extend(Items::at(step.properties, &["inlinePolicies"]).iter());
        steps.extend(step.sub_steps().iter());
    }
    all.iter().enumerate().map(|(index, policy)| Policy::read(policy.source, index)).collect()
}

/// Returns the patches of the override policies as components. They can use types and traits that no component has.
pub fn overriding(application: &Value) -> Vec<Component> {
    let overrides = written(application).into_iter().filter(|policy| policy.kind == "override");
    let patches = overrides.flat_map(|policy| {
        let patches = policy.properties.get("components").and_then(Value::as_array).unwrap_or_default();
        patches.iter().map(Component::read).collect::<Vec<Component>>()
    });
    patches.collect()
}

/// Adds external topology, override and replication policies to an Application. Resource policies take effect only if they are
/// in its own spec.
pub fn inline(application: &mut Value, policies: &Map) {
    let placing = |policy: &Value| ["topology", "override", "replication"].contains(&bare(&text(policy, "type")));
    let new = policies.iter().filter(|(_, policy)| placing(policy)).map(|(name, policy)| {
        let properties = policy.get("properties").cloned().unwrap_or_default();
        map! { "name" => name, "type" => text(policy, "type"), "properties" => properties }.into()
    });
    let mut new: Vec<Value> = new.collect();
    if new.is_empty() {
        return;
    }
    let spec = application.object_entry("spec");
    let mut all = spec.get("policies").and_then(Value::as_array).unwrap_or_default().to_vec();
    all.append(&mut new);
    spec.insert("policies", all);
}

/// Returns whether an Application selects clusters by label.
pub fn selects(application: &Value) -> bool {
    written(application).iter().any(|policy| policy.is_topology() && policy.selector().is_some())
}

/// Returns the sorted names of the clusters that the label selectors match, or `None` if an Application has no selectors.
pub fn selection(application: &Value, directory: &dyn Directory) -> Option<Vec<String>> {
    let written = written(application);
    let mut selecting = written.iter().filter(|policy| policy.is_topology() && policy.selector().is_some()).peekable();
    selecting.peek()?;
    // An invalid selector matches nothing. The step that uses it reports the error.
    let mut all: Vec<String> = selecting.flat_map(|policy| clusters(policy, directory).unwrap_or_default()).collect();
    all.sort();
    all.dedup();
    Some(all)
}

/// Returns the current names of the clusters to which the policies and steps of an Application may deploy.
pub fn reach(application: &Value, directory: &dyn Directory) -> Vec<String> {
    let topologies = written(application).into_iter().filter(Policy::is_topology);
    // One missing cluster must not make the others of its topology look deselected.
    let reached =
        |policy: Policy| clusters(&policy, directory).unwrap_or_else(|_| texts(&policy.properties, "clusters"));
    let mut all: Vec<String> = topologies.flat_map(reached).collect();
    let mut steps = Vec::from_iter(SpecView::of(application).steps.iter());
    while let Some(step) = steps.pop() {
        all.extend(step.properties.str_at(&["cluster"]).map(str::to_owned));
        steps.extend(step.sub_steps().iter());
    }
    all.push(String::new());
    all.iter().map(|cluster| directory.name_now(cluster)).collect()
}

/// Returns the policies that a `deploy` step names, followed by its inline policies.
///
/// # Errors
///
/// If a named policy is not found.
pub(crate) fn of_step(application: &Value, properties: &Value) -> Result<Vec<Policy>, Error> {
    let read = |items: &[Value]| -> Vec<Policy> {
        items.iter().enumerate().map(|(index, policy)| Policy::read(policy, index)).collect()
    };
    let all = read(list(application, &["spec", "policies"]));
    let find = |name: String| {
        let policy = all.iter().find(|policy| policy.name == name).cloned();
        let nearest = || did_you_mean(&name, all.iter().map(|policy| policy.name.as_str()));
        policy.ok_or_else(|| Error::NotFound { name: name.clone(), suggestion: nearest() })
    };
    let mut named = texts(properties, "policies").into_iter().map(find).collect::<Result<Vec<_>, _>>()?;
    named.extend(read(list(properties, &["inlinePolicies"])));
    Ok(named)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn parse(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap_or_default()
    }

    fn policies(text: &str) -> Vec<Policy> {
        let all = parse(text);
        all.as_array().unwrap_or_default().iter().enumerate().map(|(index, p)| Policy::read(p, index)).collect()
    }

    /// `eu` and `us` (which was `old`), of the regions of their names; both are of the tier `prod`.
    struct Two;

    impl Directory for Two {
        fn name_now(&self, name: &str) -> String {
            match name {
                "local" => "",
                "old" => "us",
                name => name,
            }
            .to_owned()
        }

        fn has(&self, name: &str) -> bool {
            ["", "local", "eu", "us", "old"].contains(&name)
        }

        fn select(&self, labels: &[(String, String)]) -> Vec<String> {
            let has = |cluster: &str, (key, value): &(String, String)| {
                key == "region" && value == cluster || key == "tier" && value == "prod"
            };
            let all = ["eu", "us"].iter().filter(|cluster| labels.iter().all(|label| has(cluster, label)));
            all.map(|cluster| (*cluster).to_owned()).collect()
        }
    }

    #[test]
    fn topologies_name_places() {
        let of = |properties: &str| {
            let text = format!(r#"[{{"name":"t","type":"topology","properties":{properties}}}]"#);
            let placed = placements(&policies(&text), &Two)?;
            Ok(placed.iter().map(|p| format!("{}/{}", p.cluster, p.namespace)).collect::<Vec<_>>().join(" "))
        };
        for (properties, expected) in [
            (r#"{"clusters":["local","eu"],"namespace":"x"}"#, Ok("/x eu/x")),
            (r#"{"clusters":["eu","us","old"]}"#, Ok("eu/ us/")),
            ("{}", Ok("/")),
            (r#"{"namespace":"x"}"#, Ok("/x")),
            (r#"{"clusterLabelSelector":{"tier":"prod"}}"#, Ok("eu/ us/")),
            (r#"{"clusterSelector":{"tier":"prod","region":"eu"}}"#, Ok("eu/")),
            (r#"{"clusterLabelSelector":{"tier":"test"},"allowEmpty":true}"#, Ok("")),
            (
                r#"{"clusterLabelSelector":{"tier":"test"}}"#,
                Err("topology policy t: failed to find any cluster matches given labels"),
            ),
            (r#"{"clusterLabelSelector":"eu"}"#, Err("topology policy t: clusterLabelSelector: must be an object")),
            (
                r#"{"clusterLabelSelector":{"tier":1}}"#,
                Err("topology policy t: clusterLabelSelector[tier]: must be a string"),
            ),
            (r#"{"clusters":["eu"],"clusterLabelSelector":{"tier":"prod"}}"#, Ok("eu/")),
            (r#"{"clusters":["eu","asia"]}"#, Err("failed to get cluster asia: no such cluster")),
            ("null", Err("topology policy t must not have empty properties")),
        ] {
            assert_eq!(of(properties), expected.map(str::to_owned).map_err(str::to_owned), "{properties}");
        }
        assert_eq!(placements(&[], &Two), Ok(vec![Placement::default()]));
    }

    #[test]
    fn what_selectors_find_and_where_steps_reach_is_known_without_running_them() {
        let application = parse(
            r#"{"spec":{"policies":[{"type":"topology","properties":{"clusterLabelSelector":{"region":"us"}}}],
            "workflow":{"steps":[{"type":"step-group","subSteps":[{"type":"deploy","properties":{"inlinePolicies":
            [{"type":"topology","properties":{"clusters":["eu"]}}]}},{"properties":{"cluster":"old"}}]}]}}}"#,
        );
        assert!(selects(&application));
        assert_eq!(selection(&application, &Two), Some(vec!["us".to_owned()]));
        assert_eq!(reach(&application, &Two), ["us", "eu", "us", ""]);
        let named = parse(r#"{"spec":{"policies":[{"type":"topology","properties":{"clusters":["eu"]}}]}}"#);
        assert_eq!((selects(&named), selection(&named, &Two)), (false, None));
    }
}
