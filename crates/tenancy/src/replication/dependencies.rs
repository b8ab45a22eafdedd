//! `spec.dependsOn`, which is evaluated for each namespace, so that a failure in one tenant does not stop the others.

use super::departures::has_tenant;
use super::failures::{Failures, Unrenderable};
use super::inventory::Inventory;
use super::{Replication, Scope, depends_on};
use crate::api::metadata::Uid;
use crate::api::replication::Stored;
use crate::shared::Shared;
use client::cache::key;
use runtime::status::{generation, is_ready};

/// Returns each dependency that is not Ready, with the places where it has failed.
///
/// # Errors
///
/// A dependency is missing, or has failed as a whole.
pub(super) fn awaited(shared: &Shared, declared: &Replication) -> Result<Vec<(String, Failures)>, Unrenderable> {
    let mut awaited = Vec::new();
    for name in &declared.depends_on {
        let dependency =
            shared.replication(&declared.namespace, name).ok_or_else(|| format!("dependency {name} not found"))?;
        if is_ready(&dependency) {
            continue;
        }
        let version = (dependency.uid().to_owned(), generation(&dependency));
        match shared.gaps.lock().get(&key(&dependency)) {
            Some((reconciled, gaps)) if *reconciled == version => awaited.push((name.clone(), gaps.clone())),
            _ => return Err(not_ready(name).into()),
        }
    }
    Ok(awaited)
}

/// Returns the error for a dependency that is not Ready.
pub(super) fn not_ready(name: &str) -> String {
    format!("dependency {name} not ready")
}

/// Remembers where a pass has failed, and queues the dependents if that has changed. `unrendered` is absent if the pass has
/// failed in unknown places. A pass over some namespaces only adds to what is known.
pub(super) fn note_gaps(
    shared: &Shared,
    stored: &Stored,
    unrendered: Option<Failures>,
    inventory: &Inventory,
    is_whole: bool,
) {
    let metadata = &stored.metadata;
    let Some(cached) = shared.replication(&metadata.namespace, &metadata.name) else { return };
    let version = (metadata.uid.clone(), metadata.generation);
    let mut all = shared.gaps.lock();
    let known = all.remove(&key(&cached)).filter(|(reconciled, _)| *reconciled == version).map(|(_, gaps)| gaps);
    let earlier = if is_whole { Some(Failures::default()) } else { known.clone() };
    let gaps = unrendered.zip(earlier).and_then(|(unrendered, mut gaps)| {
        gaps.include(&unrendered);
        for item in inventory.items().filter(|item| item.state.ready == Some(false)) {
            let namespace = if stored.scope() == Scope::Namespace { item.identity.namespace.as_str() } else { "" };
            has_tenant(item).then(|| gaps.mark(&item.tenant, namespace))?;
        }
        Some(gaps)
    });
    all.extend(gaps.clone().map(|gaps| (key(&cached), (version, gaps))));
    drop(all);
    if gaps != known {
        enqueue_dependents(shared, &metadata.namespace, &metadata.name);
    }
}

/// Queues the replications that depend on the one with a name.
pub(super) fn enqueue_dependents(shared: &Shared, namespace: &str, name: &str) {
    let siblings = match namespace {
        "" => shared.global_tenant_resources.list(),
        namespace => shared.tenant_resources.in_namespace(namespace),
    };
    let dependents = siblings.iter().filter(|it| depends_on(it).any(|dependency| dependency == name));
    dependents.for_each(|dependent| shared.enqueue(&key(dependent)));
}
