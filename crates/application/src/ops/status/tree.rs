//! Groups the objects of an Application by cluster and component.

use std::collections::BTreeMap;

use object::{Value, map};
use runtime::status::is_deleted;

use super::objects::Inspected;
use crate::api::spec::{list, text};
use crate::api::view::StatusView;
use crate::health::diagnosis::{State, reported_message};
use crate::ops::clusters::{Clusters, LOCAL, cluster_name, cluster_of};
use crate::ops::summary::Finding;

/// A component in one cluster.
struct Component<'a> {
    application: &'a Value,
    /// The items of `status.services`, one for each namespace.
    services: Vec<&'a Value>,
    objects: Vec<&'a Inspected<'a>>,
}

/// Returns the clusters, the local one first, and the findings for the summary.
///
/// `deployed` has the spec of the current revision.
pub(super) fn describe(
    clusters: Clusters<'_>,
    application: &Value,
    deployed: &Value,
    objects: &[Inspected<'_>],
) -> (Vec<Value>, Vec<Finding>) {
    let mut tree: BTreeMap<&str, BTreeMap<&str, Component<'_>>> = BTreeMap::new();
    let empty = || Component { application, services: Vec::new(), objects: Vec::new() };
    // The manager no longer checks the components of an Application that it is deleting.
    for service in StatusView::of(application).services.iter().filter(|_| !is_deleted(application)) {
        let name = service.str_at(&["name"]).unwrap_or_default();
        tree.entry(cluster_of(service)).or_default().entry(name).or_insert_with(empty).services.push(service);
    }
    for object in objects {
        let components = tree.entry(cluster_name(&object.entry.cluster)).or_default();
        components.entry(&object.component).or_insert_with(empty).objects.push(object);
    }
    let mut tree = Vec::from_iter(tree);
    tree.sort_by_key(|(name, _)| *name != LOCAL);
    let declared = list(deployed, &["spec", "components"]);
    let findings = tree.iter().flat_map(|(name, components)| findings(clusters, name, components)).collect();
    (tree.into_iter().map(|(name, components)| cluster(clusters, name, components, declared)).collect(), findings)
}

/// Returns the parts of a cluster that are not healthy. There are none if it is not visible.
fn findings(clusters: Clusters<'_>, name: &str, components: &BTreeMap<&str, Component<'_>>) -> Vec<Finding> {
    if clusters.hides(name).is_some() {
        return Vec::new();
    }
    let trouble = clusters.fleet.trouble(name);
    let finding = |(name, component): (&&str, &Component<'_>)| {
        let (state, message) = match &trouble {
            Some(why) => (State::Unknown, why.clone()),
            None => (component.state(), component.cause().unwrap_or_default()),
        };
        (state > State::NotVisible).then(|| Finding { component: (*name).to_owned(), state, message })
    };
    components.iter().filter_map(finding).collect()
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
        self.services.iter().copied().max_by_key(|service| State::reported(self.application, service))
    }

    fn worst_object(&self) -> Option<&Inspected<'_>> {
        self.objects.iter().rev().copied().filter(|it| !it.has_finished()).max_by_key(|it| it.diagnosis.state)
    }

    /// Returns the worse of the objects' health and the manager's verdict, which includes the definition's health rule.
    fn state(&self) -> State {
        let objects = self.worst_object().map(|object| object.diagnosis.state);
        match (self.worst_service().map(|it| State::reported(self.application, it)), objects) {
            (_, Some(State::Missing)) => State::Unhealthy,
            (Some(reported), None | Some(State::NotVisible)) => reported,
            (Some(reported), Some(objects)) => reported.max(objects),
            (None, objects) => objects.unwrap_or(State::Healthy),
        }
    }

    /// Describes the worst object, unless it does not explain the state of the component.
    fn cause(&self) -> Option<String> {
        let least = self.state().clamp(State::Progressing, State::Missing);
        self.worst_object().filter(|object| object.diagnosis.state >= least).map(Inspected::cause)
    }

    /// Returns the manager's message, unless the manager has missed a problem.
    fn message(&self) -> String {
        let service = self.worst_service();
        let is_missed = service.is_none_or(|service| State::reported(self.application, service) < self.state());
        self.cause()
            .filter(|_| is_missed)
            .or_else(|| service.map(|it| reported_message(it).to_owned()))
            .unwrap_or_default()
    }

    fn to_value(&self, name: &str, kind: &str) -> Value {
        let service = self.worst_service().unwrap_or(&Value::Null);
        let of_trait = |it: &Value| map! { "type" => text(it, "type"), "health" => State::reported(self.application, it), "message" => text(it, "message") };
        map! {
            "name" => name,
            "type" => kind,
            "health" => self.state(),
            "message" => self.message(),
            "traits" => list(service, &["traits"]).iter().map(of_trait).collect::<Vec<_>>(),
            "objects" => self.objects.iter().map(|object| object.to_value()).collect::<Vec<_>>(),
        }
        .into()
    }
}
