//! Gives each overlay, cluster, chart or directory its own copy of the objects that affect others.
//!
//! A server stores one Namespace or CRD of a name. Scopes whose copies differ are validated again on separate servers.

use crate::finding::Diagnostic;
use crate::input::{Manifest, is_crd, type_of};
use crate::pipeline::{self, Job};
use object::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// Group, kind, namespace and name.
type Identity<'a> = [&'a str; 4];
type Copies<'a> = HashMap<Identity<'a>, &'a Value>;

/// Scopes that agree on every object, and so can share a server.
#[derive(Default)]
struct Group<'a> {
    scopes: HashSet<&'a str>,
    /// Their copies of the objects on which other scopes disagree.
    copies: Copies<'a>,
}

/// Like `run(job)`, but an object is validated against the copies in its own scope. `manifests` are the job's objects.
pub(crate) fn diagnose<E>(
    job: &Job,
    manifests: &[&Manifest],
    run: impl Fn(&Job) -> Result<Vec<Vec<Diagnostic>>, E>,
) -> Result<Vec<Vec<Diagnostic>>, E> {
    let mut diagnostics = run(job)?;
    let affects_others = pipeline::affects_others(job);
    let shared: Vec<&Manifest> = manifests.iter().copied().filter(|it| affects_others(&it.value)).collect();
    let groups = groups(manifests, &shared);
    // The first run has validated each CRD as an update of the previous copy.
    let is_repeated = |index: &usize| !is_crd(&manifests[*index].value);
    for index in (0..manifests.len()).filter(is_repeated) {
        if manifests[index].scopes().all(|scope| groups.iter().any(|group| group.scopes.contains(scope))) {
            diagnostics[index].clear();
        }
    }
    for group in &groups {
        let own_scope = |index: usize| manifests[index].scopes().enumerate().find(|(_, s)| group.scopes.contains(s));
        let members: Vec<usize> =
            (0..manifests.len()).filter(is_repeated).filter(|i| own_scope(*i).is_some()).collect();
        if members.is_empty() {
            continue;
        }
        let objects = members.iter().map(|index| job.objects[*index]).collect();
        let context = [group.context(&shared), job.context.clone()].concat();
        let found = run(&Job { objects, context, old: job.old.clone(), ..*job })?;
        for (index, found) in members.into_iter().zip(found) {
            // Findings name the first build of an object that several builds have in common.
            let other_scope = own_scope(index).filter(|(position, _)| *position > 0).map(|(_, scope)| scope);
            merge(&mut diagnostics[index], found, other_scope);
        }
    }
    Ok(diagnostics)
}

fn merge(all: &mut Vec<Diagnostic>, mut found: Vec<Diagnostic>, scope: Option<&str>) {
    found.retain(|new| !all.iter().any(|old| old.message.starts_with(&new.message)));
    if let Some(scope) = scope {
        found.iter_mut().for_each(|new| new.message += &format!(" (when applied with {scope})"));
    }
    all.append(&mut found);
}

/// Partitions the scopes that have a closest copy of an object on which the scopes disagree.
fn groups<'a>(manifests: &[&'a Manifest], shared: &[&'a Manifest]) -> Vec<Group<'a>> {
    let mut by_scope: BTreeMap<&str, Copies> = BTreeMap::new();
    for manifest in shared {
        for scope in manifest.scopes() {
            by_scope.entry(scope).or_default().insert(identity(&manifest.value), &manifest.value);
        }
    }
    let mut disputed: HashMap<Identity, Vec<(&str, &Value)>> = HashMap::new();
    for (scope, copies) in &by_scope {
        copies.iter().for_each(|(identity, copy)| disputed.entry(*identity).or_default().push((*scope, *copy)));
    }
    disputed.retain(|_, copies| copies.windows(2).any(|pair| !has_same_effect(pair[0].1, pair[1].1)));
    let mut groups: Vec<Group> = Vec::new();
    for scope in manifests.iter().flat_map(|manifest| manifest.scopes()).collect::<BTreeSet<_>>() {
        let copies: Copies =
            disputed.iter().filter_map(|(identity, copies)| Some((*identity, closest(scope, copies)?))).collect();
        if copies.is_empty() {
            continue;
        }
        let index = groups.iter().position(|group| group.agrees_with(&copies)).unwrap_or(groups.len());
        groups.resize_with(groups.len().max(index + 1), Group::default);
        groups[index].scopes.insert(scope);
        groups[index].copies.extend(copies);
    }
    groups
}

/// Returns a scope's own copy, or else that of the scopes with the most similar path, unless those disagree.
fn closest<'a>(scope: &str, copies: &[(&str, &'a Value)]) -> Option<&'a Value> {
    let closeness =
        |other: &str| (other == scope, other.split('/').zip(scope.split('/')).take_while(|(a, b)| a == b).count());
    let best = copies.iter().map(|(other, _)| closeness(other)).max()?;
    let mut nearest = copies.iter().filter(|(other, _)| closeness(other) == best).map(|(_, copy)| *copy);
    let first = nearest.next()?;
    nearest.all(|copy| has_same_effect(first, copy)).then_some(first)
}

impl<'a> Group<'a> {
    fn agrees_with(&self, copies: &Copies<'a>) -> bool {
        copies.iter().all(|(identity, copy)| self.copies.get(identity).is_none_or(|own| has_same_effect(own, copy)))
    }

    /// Returns the objects that affect the group's, highest precedence first. A later CRD replaces an earlier one.
    fn context(&self, shared: &[&'a Manifest]) -> Vec<&'a Value> {
        let (crds, others): (Vec<&Value>, Vec<&Value>) = shared.iter().map(|it| &it.value).partition(|it| is_crd(it));
        let own = |object: &'a Value| self.copies.get(&identity(object)).copied().unwrap_or(object);
        crds.into_iter().rev().chain(others).map(own).collect()
    }
}

fn identity(object: &Value) -> Identity<'_> {
    let (group, _, kind) = type_of(object);
    [group, kind, object.namespace(), object.name()]
}

fn has_same_effect(a: &Value, b: &Value) -> bool {
    let is_equal_at = |path: &[&str]| a.at(path) == b.at(path);
    match type_of(a) {
        ("", _, "Namespace") => is_equal_at(&["metadata", "labels"]),
        _ if is_crd(a) => is_equal_at(&["spec"]),
        _ => a == b,
    }
}
