//! Adds the writes of objects to the trace.

use super::catalogue::Resource;
use super::{Registry, Stored, is_current};
use crate::api::tracer::{self, Tracer};
use object::Value;
use std::borrow::Cow;
use store::{Entry, Revision};
use trace::Changes;
use trace::record::{Action, Effect, Request};
use trace::remarks::Remarks;

/// A stored object that a write replaces or deletes.
#[derive(Clone, Copy)]
pub(crate) struct Previous<'a> {
    pub entry: &'a Entry,
    /// The entry as the write decoded it.
    pub object: &'a Value,
}

/// A committed write. New objects are in their stored form.
#[derive(Clone, Copy)]
pub(crate) enum Written<'a> {
    Created(&'a Value),
    Updated(Previous<'a>, &'a Value),
    Unchanged(Previous<'a>),
    /// A deletion, with the update that removed the last finalizer, if any.
    Deleted(Previous<'a>, Option<&'a Value>),
}

impl Registry {
    /// Adds a write to the record of the current request.
    pub(crate) fn trace(&self, resource: &Resource, written: Written<'_>, revision: Revision) {
        if let Some(tracer) = self.tracer.get() {
            let effect = effect(tracer, resource, written, revision);
            tracer::amend(|record| record.effects.push(effect));
        }
    }

    /// Like [`Registry::trace`], for a write that may also happen outside a request.
    pub(crate) fn trace_direct(&self, key: &str, written: Written<'_>, revision: Revision) {
        let Some(tracer) = self.tracer.get() else { return };
        let catalogue = self.catalogue();
        let Some(resource) = catalogue.resources().find(|resource| is_stored_at(resource, key)) else { return };
        if tracer::is_recording() {
            self.trace(resource, written, revision);
        } else {
            tracer.append(&mut own_request(resource, effect(tracer, resource, written, revision)), &Remarks::default());
        }
    }
}

fn is_stored_at(resource: &Resource, key: &str) -> bool {
    !resource.storage.prefix.is_empty() && key.starts_with(&resource.storage.prefix)
}

fn effect(tracer: &Tracer, resource: &Resource, written: Written<'_>, after: Revision) -> Effect {
    let exposure = || tracer.exposure(&resource.storage.group, &resource.plural, &resource.storage.prefix);
    let diff = |old: Previous<'_>, new| tracer.differ.updated_with(&stored_form(resource, old), new, exposure());
    let (action, object, old, changes) = match written {
        Written::Created(new) => (Action::Created, new, None, tracer.differ.created_with(new, exposure())),
        Written::Updated(old, new) => (Action::Updated, new, Some(old), diff(old, new)),
        Written::Unchanged(old) => (Action::Unchanged, old.object, Some(old), Changes::default()),
        Written::Deleted(old, new) => {
            (Action::Deleted, old.object, Some(old), new.map(|new| diff(old, new)).unwrap_or_default())
        }
    };
    Effect {
        action,
        // Two API groups serve the same Events.
        group: resource.storage.group.clone(),
        resource: resource.plural.clone(),
        kind: resource.kind.clone(),
        namespace: object.namespace().to_owned(),
        name: object.name().to_owned(),
        uid: object.meta_str("uid").to_owned(),
        before: old.map_or(0, |old| old.entry.mod_revision),
        after,
        owner: owner(object).unwrap_or_default().to_owned(),
        changes: changes.listed,
        omitted: changes.omitted,
    }
}

/// Returns the previous object as it was stored. It is decoded again only if it was converted or defaulted.
fn stored_form<'a>(resource: &Resource, old: Previous<'a>) -> Cow<'a, Value> {
    match Stored::read(old.entry.value.clone()) {
        Some(stored) if !is_current(resource, &stored) => Cow::Owned(stored.value(0)),
        _ => Cow::Borrowed(old.object),
    }
}

fn owner(object: &Value) -> Option<&str> {
    let owners = object.at(&["metadata", "ownerReferences"])?.as_array()?;
    let controller = owners.iter().find(|owner| owner.get("controller") == Some(&Value::Bool(true)));
    controller.or(owners.first())?.str_at(&["uid"])
}

/// Returns the record of a write that the server made in the background, such as for a deleted CRD.
fn own_request(resource: &Resource, effect: Effect) -> Request {
    Request {
        time: tracer::now(),
        user: crate::auth::UserInfo::server().name,
        agent: "kube-apiserver".to_owned(),
        builtin: true,
        verb: if effect.action == Action::Deleted { "delete" } else { "update" }.to_owned(),
        group: resource.group.clone(),
        version: resource.version.clone(),
        resource: resource.plural.clone(),
        namespace: effect.namespace.clone(),
        name: effect.name.clone(),
        code: 200,
        effects: vec![effect],
        ..Request::default()
    }
}
