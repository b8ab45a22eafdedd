//! Groups the objects of an Application by cluster and component.

use std::collections::BTreeMap;

use object::{Value, map};

use super::objects::Inspected;
use crate::api::spec::{list, text};
use crate::ops::clusters::{Clusters, LOCAL, cluster_name, cluster_of};
use crate::ops::summary::State;

/// A component in one cluster.
#[derive(Default)]
struct Component<'a> {
    /// The items of `status.services`, one for each namespace.
    services: Vec<&'a Value>,
    objects: Vec<&'a Inspected<'a>>,
}

/// Returns the clusters, the local one first. `deployed` has the spec of the current revision.
pub(super) fn describe(
    clusters: Clusters<'_>,
    application: &Value,
    deployed: &Value,
    objects: &[Inspected<'_>],
) -> Vec<Value> {
    let mut tree: BTreeMap<&str, BTreeMap<&str, Component<'_>>> = BTreeMap::new();
    for service in list(application, &["status", "services"]) {
        let name = service.str_at(&["name"]).unwrap_or_default();
        tree.entry(cluster_of(service)).or_default().entry(name).or_default().services.push(service);
    }
    for object in objects {
        let components = tree.entry(cluster_name(&object.entry.cluster)).or_default();
        components.entry(&object.component).or_default().objects.push(object);
    }
    let mut tree = Vec::from_iter(tree);
    tree.sort_by_key(|(name, _)| *name != LOCAL);
    let declared = list(deployed, &["spec", "components"]);
    tree.into_iter().map(|(name, components)| cluster(clusters, name, components, declared)).collect()
}

fn cluster(clusters: Clusters<'_>, name: &str, components: BTreeMap<&str, Component<'_>>, declared: &[Value]) -> Value {
    let position = |name: &str| declared.iter().position(|it| it.str_at(&["name"]) == Some(name));
    let mut components = Vec::from_iter(components);
    components.sort_by_key(|(name, _)| position(name).unwrap_or(usize::MAX));
    let (state, message) = match (clusters.hides(name), clusters.fleet.trouble(name)) {
        (Some(why), _) => (State::NotVisible, why.to_owned()),
        (None, Some(why)) => (State::Unknown, why),
        (None, None) => (components.iter().map(|(_, it)| it.state()).max().unwrap_or(State::Unknown), String::new()),
    };
    let describe = |(name, component): &(&str, Component<'_>)| {
        let kind = position(name).and_then(|index| declared.get(index)?.str_at(&["type"]));
        component.to_value(name, kind.unwrap_or_default())
    };
    map! {
        "name" => name,
        "health" => state,
        "visible" => clusters.hides(name).is_none(),
        "message" => message,
        "components" => components.iter().map(describe).collect::<Vec<_>>(),
    }
    .into()
}

impl Component<'_> {
    fn worst_service(&self) -> Option<&Value> {
        self.services.iter().copied().max_by_key(|service| State::reported(service))
    }

    /// Returns the manager's verdict, which includes the definition's health rule, or else that of the objects.
    fn state(&self) -> State {
        let objects = self.objects.iter().map(|object| object.diagnosis.state).max();
        match (self.worst_service().map(State::reported), objects) {
            (Some(State::Unhealthy), Some(State::Progressing)) => State::Progressing,
            (Some(reported), _) => reported,
            (None, Some(State::Missing)) => State::Unhealthy,
            (None, objects) => objects.unwrap_or(State::Unknown),
        }
    }

    fn to_value(&self, name: &str, kind: &str) -> Value {
        let service = self.worst_service().unwrap_or(&Value::Null);
        let of_trait = |it: &Value| map! { "type" => text(it, "type"), "health" => State::reported(it), "message" => text(it, "message") };
        map! {
            "name" => name,
            "type" => kind,
            "health" => self.state(),
            "message" => text(service, "message"),
            "traits" => list(service, &["traits"]).iter().map(of_trait).collect::<Vec<_>>(),
            "objects" => self.objects.iter().map(|object| object.to_value()).collect::<Vec<_>>(),
        }
        .into()
    }
}
