//! Executes the plan of a Tenant. The caches suggest each step; a live read confirms those that delete or grant.

use super::plan::{Applied, Configuration, Kinds, Observed, Step};
use crate::api::labels::{FINALIZER, NAME, RELABEL};
use crate::api::metadata::Uid;
use crate::api::tenant::Tenant;
use crate::generated::ignore_gone;
use crate::index::{TENANT_LABEL, is_owned_by, is_terminating, without_former_owners};
use crate::shared::Shared;
use client::resources::NAMESPACES;
use client::{DeleteParams, ListParams, Patch, PatchParams};
use keeper::internal::prune::Guard;
use keeper::internal::removal::{self, Cause, Clearance, Content, Facts, Ownership, Verdict};
use keeper::{Identity, Kind};
use object::{Value, map};
use runtime::internal::controller::{Error, Handle, Live, is_race};
use runtime::status::{generation, is_deleted};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// The execution of one plan.
pub struct Execution<'a> {
    shared: &'a Shared,
    kinds: &'a Kinds,
    handle: &'a Handle,
    tenant: &'a Tenant,
    /// The names of the namespaces that the plan takes for members.
    members: HashSet<&'a str>,
    /// The namespaces that have been read from the server.
    confirmed: HashMap<String, Option<Live>>,
    /// The namespaces whose annotation with the unrecorded keys changes once the status is stored, each with that patch.
    annotated: Vec<(Arc<Value>, Value)>,
    /// An error after which the records in the status must not be replaced.
    interruption: Option<Error>,
    /// The errors to report, each with the namespace whose metadata or rules it concerns.
    pub errors: Vec<(Option<String>, client::Error)>,
}

impl<'a> Execution<'a> {
    pub fn new(shared: &'a Shared, observed: &'a Observed<'a>, handle: &'a Handle, tenant: &'a Tenant) -> Self {
        let (kinds, members) = (observed.kinds, observed.namespaces.iter().map(|it| it.name()).collect());
        let (confirmed, annotated, errors) = Default::default();
        Execution { shared, kinds, handle, tenant, members, confirmed, annotated, interruption: None, errors }
    }

    /// Executes all steps, so that a failure does not delay a revocation. Fails if the status must not be written.
    pub async fn run(&mut self, steps: &[Step<'_>]) -> Result<(), Error> {
        if steps.is_empty() {
            return Ok(());
        }
        let live = self.handle.confirm().await?;
        let seen = self.handle.seen();
        if (generation(&live), is_deleted(&live), live.get("status"))
            != (generation(seen), is_deleted(seen), seen.get("status"))
        {
            return Err(Error::Stale(self.handle.describe()));
        }
        for step in steps {
            let Err(error) = self.step(step, &live).await else { continue };
            match step {
                _ if error.is_race() => self.interruption = Some(error),
                Step::Release(..) => self.interruption = Some(error),
                Step::Configure(it) => self.errors.push((Some(it.namespace.name().to_owned()), error.into())),
                _ => self.errors.push((None, error.into())),
            }
        }
        self.interruption.take().map_or(Ok(()), Err)
    }

    /// Removes the keys that the statuses now record from the annotations. A namespace that has changed is reconciled again.
    pub async fn forget_recorded_keys(&self) -> Result<(), Error> {
        for (namespace, patch) in &self.annotated {
            match self.patch_unchanged(namespace, patch).await {
                Err(error) if !is_race(&error) => return Err(error.into()),
                _ => {}
            }
        }
        Ok(())
    }

    async fn step(&mut self, step: &Step<'_>, tenant: &Live) -> Result<(), Error> {
        match step {
            Step::Label => {
                let patch = map! { "metadata" => map! { "labels" => map! { NAME => tenant.name() } } };
                self.handle.patch(|_| Some(patch.clone().into())).await
            }
            Step::SetFinalizer(false) | Step::Finalize(_) if self.interruption.is_some() => Ok(()),
            Step::SetFinalizer(false) if !self.errors.is_empty() => Ok(()),
            Step::SetFinalizer(is_wanted) => self.handle.set_finalizer(FINALIZER, *is_wanted).await,
            Step::Configure(configuration) => match self.configure(configuration).await {
                Err(Error::Request(error)) => Ok(ignore_gone::<()>(Err(error))?),
                outcome => outcome,
            },
            Step::Write(kind, object) => Ok(ignore_gone(kind.write(object).await)?),
            Step::Grant(binding) => match self.confirm_namespace(binding.namespace()).await? {
                Some(_) => Ok(ignore_gone(self.kinds.bindings.write(binding).await)?),
                None => Ok(()),
            },
            Step::Prune(kind, object) => {
                let namespace = object.namespace();
                if !namespace.is_empty() && !self.members.contains(namespace) {
                    self.confirm_namespace(namespace).await?;
                }
                Ok(kind.delete(object).await?)
            }
            Step::Release(name, applied) => {
                if let Some(namespace) = self.confirm_namespace(name).await? {
                    self.hand_over(namespace, applied).await?;
                }
                let Some(rule_status) = &applied.rule_status else { return Ok(()) };
                Ok(self.kinds.rule_statuses.delete(rule_status).await?)
            }
            Step::Finalize(records) => self.finalize(tenant, records).await,
        }
    }

    async fn configure(&mut self, configuration: &Configuration) -> Result<(), Error> {
        let namespace = match &configuration.patch {
            Some(patch) => Arc::new(self.patch_unchanged(&configuration.namespace, patch).await?),
            None => configuration.namespace.clone(),
        };
        if let Some(publication) = &configuration.publication {
            // The next Tenant of the namespace must not withdraw keys that this one is still about to apply.
            let _turn = self.shared.metadata_locks.lock(namespace.name()).await;
            if publication.updates_objects {
                self.confirmed.remove(namespace.name());
                self.confirm_namespace(namespace.name()).await?;
            }
            publication.execute(self.shared, &self.kinds.rule_statuses, self.handle, self.tenant).await?;
        }
        self.annotated.extend(configuration.settlement.clone().map(|patch| (namespace, patch)));
        Ok(())
    }

    /// Patches exactly this version of a namespace, because the plan depends on all its labels.
    async fn patch_unchanged(&self, namespace: &Value, patch: &Value) -> Result<Value, client::Error> {
        let mut patch = patch.clone();
        patch.set_at(&["metadata", "resourceVersion"], namespace.meta_str("resourceVersion").into());
        self.shared
            .client
            .api(&NAMESPACES)
            .patch("", namespace.name(), &Patch::Merge(patch), &PatchParams::default())
            .await
    }

    /// Returns a namespace unless it is terminating or gone. Fails if the plan is wrong about whether it is a member.
    async fn confirm_namespace(&mut self, name: &str) -> Result<Option<Live>, Error> {
        if !self.confirmed.contains_key(name) {
            let live = Live::read(&self.shared.client.api(&NAMESPACES), "", name).await?;
            self.confirmed.insert(name.to_owned(), live.filter(|it| !is_terminating(it)));
        }
        let live = self.confirmed.get(name).cloned().flatten();
        match live.as_ref().map(|it| it.label(TENANT_LABEL) == Some(self.tenant.name())) {
            Some(is_member) if is_member != self.members.contains(name) => {
                Err(Error::Stale(format!("Namespace {name}")))
            }
            _ => Ok(live),
        }
    }

    /// Releases a namespace, and leaves the applied keys on it, so that its next owner can withdraw them.
    async fn hand_over(&self, namespace: Live, applied: &Applied) -> Result<(), Error> {
        let is_same = applied.uid.as_deref().is_none_or(|uid| uid == namespace.uid());
        let namespace = Handle::new(&self.shared.client.api(&NAMESPACES), namespace.into_value());
        namespace.patch(without_former_owners).await?;
        if !is_same || applied.keys.is_empty() {
            return Ok(());
        }
        applied.keys.store(&namespace).await?;
        // The relabeler withdraws the keys if the next Tenant does not exist, but it may have finished already.
        let request = |latest: &Value| {
            let is_moved = latest.label(TENANT_LABEL).is_some_and(|next| next != self.tenant.name());
            let annotations = map! { RELABEL => latest.meta_str("resourceVersion") };
            is_moved.then(|| Value::from(map! { "metadata" => map! { "annotations" => annotations } }))
        };
        namespace.patch(request).await
    }

    async fn delete_namespace(&self, namespace: &Live, clearance: Clearance) -> Result<(), Error> {
        if is_deleted(namespace) {
            return Ok(());
        }
        let id = Identity { kind: Kind::new("v1", "Namespace"), namespace: "".into(), name: namespace.name().into() };
        let params = DeleteParams {
            resource_version: namespace.meta_str("resourceVersion").to_owned(),
            ..DeleteParams::background()
        };
        match removal::delete(&self.shared.client, &id, namespace.uid(), clearance, params).await {
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => Ok(()),
        }
    }

    async fn finalize(&mut self, tenant: &Live, records: &BTreeMap<String, Applied>) -> Result<(), Error> {
        let params = ListParams {
            label_selector: format!("{TENANT_LABEL}={}", tenant.name()),
            limit: 500,
            ..ListParams::default()
        };
        let namespaces = Live::list(&self.shared.client.api(&NAMESPACES), "", &params).await?;
        let (mut result, mut is_deleting, mut spared) = (Ok(()), false, Vec::new());
        for namespace in namespaces {
            // As in Capsule, the deletion of a Tenant is a request to delete everything in its namespaces.
            let ownership = if is_owned_by(&namespace, tenant) { Ownership::Created } else { Ownership::None };
            let facts = Facts { ownership, ..Facts::new(Content::Data, Cause::Requested) };
            match removal::decide(&facts, &Guard::default()) {
                Verdict::Delete(clearance) => {
                    result = result.and(self.delete_namespace(&namespace, clearance).await);
                    is_deleting = true;
                }
                _ => spared.push(namespace),
            }
        }
        // A prune that has failed is repeated only while the Tenant exists.
        if is_deleting || !self.errors.is_empty() {
            return result;
        }
        // Once the Tenant is gone, nothing would release a namespace that has just left, or revoke its RoleBindings.
        let listed: HashSet<&str> = spared.iter().map(|namespace| namespace.name()).collect();
        let missing: Vec<&str> = self.members.iter().copied().filter(|name| !listed.contains(name)).collect();
        for name in missing {
            self.confirm_namespace(name).await?;
        }
        for namespace in spared.into_iter().filter(|it| !is_terminating(it)) {
            if let Some(applied) = records.get(namespace.name()) {
                self.hand_over(namespace, applied).await?;
            }
        }
        for quota in self.kinds.global_quotas.cache.owned_by(self.tenant.uid()) {
            self.kinds.global_quotas.delete(&quota).await?;
        }
        self.handle.set_finalizer(FINALIZER, false).await
    }
}
