//! Keeping `status.services` up to date.

use object::Value;
use runtime::internal::resync_after;

use super::Controller;
use super::pass::Pass;
use super::resolve::Declared;
use crate::api::spec::{Component, text};
use crate::api::status::Status;
use crate::dispatch::Dispatcher;
use crate::health::Basis;
use crate::health::observe::{Service, covers};
use crate::health::survey::{self, Unready};
use crate::policy::placement::{self, Placement};
use crate::tracker::Entry;
use crate::version::Version;
use crate::workflow::execute::Executor;

impl Controller {
    /// Assesses the services other than the `fresh` ones, and diagnoses the objects. Returns whether those services are healthy,
    /// and the objects that are not ready.
    pub(super) async fn examine<'a>(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        dispatcher: &'a Dispatcher<'_>,
        fresh: &[Service],
        is_on_trial: bool,
    ) -> (bool, Vec<Unready<'a>>) {
        let mut is_first = true;
        loop {
            let are_healthy = self.assess(pass, declared, dispatcher, fresh).await;
            let unready = self.diagnose(pass, Some(&declared.version), dispatcher, is_on_trial).await;
            // A workload that becomes ready between these two reads would look like one that its definition rejects.
            let may_be_torn = dispatcher.is_complete && !survey::explains(&unready, &pass.status);
            if !(may_be_torn && std::mem::take(&mut is_first)) {
                return (are_healthy, unready);
            }
        }
    }

    /// Records which objects have failed, and returns all that are not ready. If the rollout `is_on_trial`, its objects
    /// also have to prove their health.
    pub(super) async fn diagnose<'a>(
        &self,
        pass: &mut Pass<'_>,
        version: Option<&Version>,
        dispatcher: &'a Dispatcher<'_>,
        is_on_trial: bool,
    ) -> Vec<Unready<'a>> {
        let trial = is_on_trial.then(|| self.now());
        let version = version.filter(|version| !version.definitions.delegates_health());
        let has_rule = |entry: &Entry| {
            let Some((version, object)) = version.zip(entry.raw.as_ref()) else { return true };
            let overriding = placement::overriding(&version.application);
            let mut forms = version.components.iter().chain(&overriding).filter(|it| it.name == entry.component);
            forms.all(|component| covers(component, &version.definitions, object))
        };
        let mut unready = survey::unready(dispatcher, &pass.status, has_rule, trial).await;
        if let Some(delay) = survey::next_poll(&unready, self.now()) {
            pass.next.poll(resync_after(delay));
        }
        unready.retain(|object| !object.is_healthy());
        survey::record(&unready, dispatcher.is_complete, self.now(), &mut pass.status);
        unready
    }

    /// Assesses the services of the status again, except for the `fresh` ones. Returns whether all are healthy.
    pub(super) async fn assess(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        dispatcher: &Dispatcher<'_>,
        fresh: &[Service],
    ) -> bool {
        let version = &declared.version;
        if dispatcher.is_complete && version.definitions.delegates_health() {
            return true;
        }
        let namespace = version.application.namespace();
        let is_unknown =
            |it: &Service| it.basis == Basis::Unknown && self.fleet.trouble(&it.placement.cluster).is_none();
        let (has_unknown, status) = (fresh.iter().any(is_unknown), &mut pass.status);
        let fresh: Vec<Identity> = fresh.iter().map(|service| identity(&service.to_value(namespace))).collect();
        let components = [version.components.clone(), placement::overriding(&version.application)].concat();
        let overridden = version.overridden_components(&*self.fleet);
        let place = |cluster: &str, at: &str| Placement {
            cluster: self.fleet.name_now(cluster).into(),
            namespace: if at == namespace { String::new() } else { at.to_owned() },
        };
        let component = |name: &str, placement: Placement| {
            let is_here = |at: &Placement| place(&at.cluster, &at.namespace) == placement;
            let here = overridden.iter().filter(|(placements, _)| placements.iter().any(is_here));
            let found = here.flat_map(|(_, components)| components).chain(&components).find(|it| it.name == name);
            found.cloned().map(|component| (component, placement))
        };
        let reported = status.services().to_vec();
        let mut placed: Vec<(Component, Placement)> = Vec::new();
        if reported.is_empty() && dispatcher.is_complete {
            // No step reported the services of a version that was restored from its tracker.
            for entry in dispatcher.kept().into_values() {
                let at = Some(entry.identity.namespace.as_str()).filter(|at| !at.is_empty()).unwrap_or(namespace);
                let found = component(&entry.component, place(&entry.cluster, at));
                placed.extend(found.filter(|found| !placed.contains(found)));
            }
        }
        let (kept, stale): (Vec<Value>, Vec<Value>) = reported.into_iter().partition(|service| {
            let mut entries = dispatcher.trackers.current.iter().flat_map(|current| &current.entries);
            let is_unapplied = match Basis::stored(service) {
                Basis::Observed => false,
                Basis::Unknown => entries.all(|entry| Some(entry.component.as_str()) != service.str_at(&["name"])),
                Basis::NotApplied(_) => true,
            };
            fresh.contains(&identity(service)) || !dispatcher.is_complete && is_unapplied
        });
        for (name, cluster, at) in stale.iter().map(identity) {
            placed.extend(component(&name, place(&cluster, &at)));
        }
        let mut executor = Executor {
            application: &version.application,
            definitions: &version.definitions,
            fleet: &self.fleet,
            context: declared.context(),
            services: Vec::new(),
        };
        executor.look(&placed, dispatcher).await;
        status.fields.insert("services", kept);
        merge_services(status, &executor.services, namespace);
        if has_unknown || executor.services.iter().any(is_unknown) {
            pass.retry(60);
        }
        executor.services.iter().all(|service| service.health.healthy)
    }
}

/// The component, cluster and namespace of a service.
type Identity = (String, String, String);

fn identity(service: &Value) -> Identity {
    let cluster = Some(text(service, "cluster")).filter(|cluster| cluster != "local").unwrap_or_default();
    (text(service, "name"), cluster, text(service, "namespace"))
}

/// Writes services to a status, replacing the entries with the same identity.
pub(super) fn merge_services(status: &mut Status, services: &[Service], namespace: &str) {
    let mut all: Vec<Value> = services.iter().map(|service| service.to_value(namespace)).collect();
    all.extend_from_slice(status.services());
    all.sort_by_cached_key(identity);
    all.dedup_by_key(|service| identity(service));
    status.fields.insert("services", all);
}
