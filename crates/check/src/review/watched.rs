//! The namespaces in which Argo CD looks for Applications and ApplicationSets.

use super::Review;
use super::project::lists_namespace;
use crate::input::{is_crd, type_of};
use crate::inventory::{Deployer, Entry, Site, Tool};
use crate::repository::fields::{list, nodes};
use crate::unknown::has_placeholder;
use object::Value;
use std::collections::{BTreeSet, HashMap};

/// The watched namespaces of each cluster. They are collected when they are first needed.
#[derive(Default)]
pub(super) struct Watched<'a>(HashMap<&'a Site, Namespaces<'a>>);

struct Namespaces<'a> {
    /// The namespaces that need no setting in the files.
    names: BTreeSet<&'a str>,
    /// The patterns in the current settings.
    patterns: Vec<&'a str>,
}

impl<'a> Watched<'a> {
    /// Reports an Application or an ApplicationSet that is outside those namespaces, if the files reveal any of them.
    pub fn ignores(&mut self, review: &Review<'a>, deployer: &'a Deployer) -> Option<String> {
        let is_of_argo = |deployer: &Deployer| deployer.tool.of_cluster() == Some(Tool::Argo);
        let parent = deployer.parent.as_deref().filter(|parent| parent.tool != Tool::ArgoSet)?;
        let namespace = deployer.object.namespace();
        if !is_of_argo(deployer) || deployer.is_unreached() || namespace.is_empty() || has_placeholder(namespace) {
            return None;
        }
        let home = deployer.home();
        let Namespaces { names, patterns } = self.0.entry(home).or_insert_with(|| Namespaces::of(review, home));
        let ancestors = parent.lineage().filter(|above| is_of_argo(above) && above.home() == home);
        let mut names = names.clone();
        names.extend(ancestors.map(|above| above.object.namespace()));
        names.remove("");
        let may_be_named = names.is_empty() || names.iter().any(|name| *name == namespace || has_placeholder(name));
        if may_be_named || lists_namespace(patterns, namespace) {
            return None;
        }
        let remedy = format!("move it to {}, or set application.namespaces", Vec::from_iter(names).join(" or "));
        Some(format!("Argo CD is not known to watch its namespace, and would ignore it; {remedy}"))
    }
}

impl<'a> Namespaces<'a> {
    fn of(review: &Review<'a>, home: &Site) -> Self {
        let is_in_use = |entry: &&Entry| !entry.deployer.is_unreached();
        let old = review.old.entries.iter().filter(is_in_use).filter(|old| review.pairing.site(old.deployer) == home);
        let old = Vec::from_iter(old.map(|entry| &entry.manifest.value));
        let new = review.new.entries.iter().filter(is_in_use);
        let new = new.filter(|new| new.deployer.site == *home || !new.deployer.site.is_cluster);
        let new = Vec::from_iter(new.map(|entry| &entry.manifest.value));

        // A namespace that was in use without a setting in the files is Argo CD's own, or is enabled elsewhere.
        let old_patterns = patterns(&old);
        // A deployer that has taken the place of its root is not among the objects.
        let previous = review.old.deployers.iter().filter(|old| !old.is_unreached());
        let previous = previous.filter(|old| old.parent.as_deref().is_some_and(|it| review.pairing.site(it) == home));
        let used = old
            .iter()
            .copied()
            .chain(previous.map(|old| &*old.object))
            .filter(|object| is_read(object))
            .map(|object| object.namespace());
        let mut names: BTreeSet<&str> = used.filter(|name| !lists_namespace(&old_patterns, name)).collect();
        names.extend(new.iter().filter(|object| is_installation(object)).map(|object| object.namespace()));
        Namespaces { names, patterns: patterns(&new) }
    }
}

/// Returns whether Argo CD reads a kind only in the namespaces that it watches.
fn is_read(object: &Value) -> bool {
    matches!(type_of(object), ("argoproj.io", _, "Application" | "ApplicationSet" | "AppProject"))
}

/// Returns whether an object is in the namespace in which Argo CD runs.
fn is_installation(object: &Value) -> bool {
    match type_of(object) {
        ("", _, "ConfigMap") => ["argocd-cm", "argocd-cmd-params-cm"].contains(&object.name()),
        (group, _, kind) => (group, kind) == ("argoproj.io", "ArgoCD"),
    }
}

/// Returns the patterns of further namespaces, from Argo CD's parameters, its Helm values or its operator's object.
fn patterns<'v>(objects: &[&'v Value]) -> Vec<&'v str> {
    let mut lists = Vec::new();
    for object in objects {
        let settings = nodes(object, |_, part| is_crd(part)).filter(|(key, _)| *key == "application.namespaces");
        lists.extend(settings.map(|(_, value)| value));
        if is_installation(object) {
            lists.extend(list(object, &["spec", "sourceNamespaces"]));
        }
    }
    lists.into_iter().filter_map(Value::as_str).flat_map(|text| text.split(',')).map(str::trim).collect()
}
