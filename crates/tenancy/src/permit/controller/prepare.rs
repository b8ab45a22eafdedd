//! The preflight: renders a permit's template into a snapshot, dry-runs it and submits it for review.

use super::targets::desired;
use super::{Step, Trouble, parent};
use crate::api::permit::{Actor, Phase, RenderedBlock, Transition};
use crate::api::{GLOBAL_PERMIT_TEMPLATES, PERMIT_TEMPLATES};
use crate::permit::approval;
use crate::permit::record::system;
use crate::permit::render::{Params, render};
use crate::permit::template::PermitTemplate;
use crate::replication::{is_global, spare};
use crate::resources::block::parse;
use crate::resources::boundary::{Reach, declares, is_restricted};
use crate::resources::identity::Account;
use crate::resources::load::{Loader, redactor_of};
use crate::resources::principal::{client_of, principal_of};
use crate::resources::render::Moment;
use crate::tenant::identity;
use client::Client;
use client::resources::{NAMESPACES, SERVICE_ACCOUNTS};
use keeper::{Extent, Run, tracking};
use object::{Map, Value, json, map};
use runtime::internal::confinement::{CONFINED, is_confined};
use runtime::internal::controller::Live;
use runtime::runner::compute;
use runtime::status::rfc3339;
use std::time::Duration;

/// The largest snapshot, in bytes of JSON. It has to fit into the status.
const LARGEST: usize = 1 << 20;

impl Step<'_> {
    /// Reads the template, and checks that the permit's namespace may use it. Both are live reads.
    async fn template(&self) -> Result<(Value, PermitTemplate), Trouble> {
        let (client, reference, home) = (&self.shared.client, &self.permit.spec.template, self.object.namespace());
        let (namespace, name) = (self.permit.template_namespace(), &reference.name);
        let resource = if namespace.is_empty() { &GLOBAL_PERMIT_TEMPLATES } else { &PERMIT_TEMPLATES };
        let unresolved = |message| Trouble::wait("TemplateResolutionFailed", message);
        let found = Live::read(&client.api(resource), namespace, name).await?;
        let found = found.ok_or_else(|| unresolved(format!("{} {name:?} not found", reference.kind)))?;
        let object = self.shared.trust.enforce(resource, found.into_value()).await?;
        let template = PermitTemplate::read(&object).map_err(unresolved)?;
        if template.namespaces.is_some()
            && !Live::read(&client.api(&NAMESPACES), "", home).await?.is_some_and(|it| template.is_for(&it))
        {
            return Err(unresolved(format!("template {name:?} is not available in namespace {home:?}")));
        }
        // The tenant of the namespace decides on the principal and its reach.
        if self.shared.tenancy.namespace(home).is_none() {
            return Err(Trouble::Error(super::Error::transient(format!("namespace {home} is not cached yet"))));
        }
        Ok((object, template))
    }

    /// Runs the preflight. `fields` receives the status fields even if it fails.
    pub(super) async fn prepare(&self, fields: &mut Map) -> Result<Option<Duration>, Trouble> {
        let (shared, spec, namespace) = (self.shared, &self.permit.spec, self.object.namespace());
        let (object, template) = self.template().await?;
        let unrendered = |message| Trouble::wait("TemplateRenderingFailed", message);
        let length = spec.duration.as_deref().or(template.default_duration.as_deref());
        template.check_duration(length).map_err(|error| Trouble::wait("TemplateResolutionFailed", error))?;
        let params = spec.params.as_deref().cloned().unwrap_or_else(|| Map::new().into());
        template.check_params(&params).map_err(unrendered)?;

        let is_global = object.namespace().is_empty();
        let account = shared.defaults().resolve(template.account.as_ref(), object.namespace());
        // A permit is confined if its template is.
        if account.is_none() && !is_global && is_confined(&object) {
            let patch: Value = map! { "metadata" => map! { "labels" => map! { CONFINED => "true" } } }.into();
            self.handle.patch(|latest| (!is_confined(latest)).then(|| patch.clone())).await?;
        }
        let principal = &principal_of(&self.handle.latest(), account.clone(), &shared.tenancy);
        if identity::prepare(shared, principal).await? {
            // A failed dry run is final, so the API server gets time to honor the new RoleBindings.
            return Ok(Some(Duration::from_millis(200)));
        }
        shared.acts_as(&parent(self.object).key, principal);
        let impersonation: Value =
            account.as_ref().map(|it| map! { "name" => it.name.as_str(), "namespace" => it.namespace.as_str() }).into();
        if Account::recorded(self.object) != account {
            // Admission in other replicas lets only a recorded account dry-run a protected object.
            self.set_status(map! { "request" => map! { "impersonation" => impersonation.clone() } }).await?;
        }

        let client = client_of(principal, &shared.client);
        let mut loader = Loader::new(client.clone());
        let reach = (!is_global && account.is_none()).then(|| Reach::from(&shared.tenancy, namespace));
        let may_read = |place: &str| reach.is_none_or(|reach| reach.includes(place));
        let context = loader.context(&template.context, &Params(&params), namespace, &may_read).await;
        let retry = loader.retry_after();
        let context = context.map_err(|message| Trouble::Wait { reason: "TemplateContextFailed", message, retry })?;
        let mut snapshot = compute(|| render(&template, self.object, &context, &Moment::at(self.now)));
        if snapshot.blocks.iter().map(|block| json::to_string(block).len()).sum::<usize>() > LARGEST {
            return Err(unrendered(format!("the rendered objects are larger than {} MiB together", LARGEST >> 20)));
        }
        let blocks: Vec<RenderedBlock> =
            snapshot.blocks.iter().map(parse).collect::<Result<_, _>>().map_err(unrendered)?;
        snapshot.problems.extend(self.out_of_reach(&blocks, reach, &loader).await);
        if reach.is_none() {
            self.record_namespaces(&blocks).await?;
        }
        let redactor = redactor_of(&context);
        if redactor.has_read_secret() {
            self.seal(&mut snapshot.blocks, &redactor).await?;
        }
        // A later attempt would otherwise move the deadline, and write the status again.
        let first_attempt = Some(self.permit.status.request.start_time.clone()).filter(|time| !time.is_empty());
        let request = map! {
            "template" => map! {
                "kind" => spec.template.kind.as_str(), "name" => object.name(),
                "resourceVersion" => object.meta_str("resourceVersion"),
            },
            "approvals" => template.approvals.clone(),
            "impersonation" => impersonation,
            "duration" => length,
            "keepFor" => template.keep_for.clone(),
            "startTime" => spec.start_time.clone().or(first_attempt).unwrap_or_else(|| rfc3339(self.now)),
            "resources" => snapshot.blocks,
        };
        fields.insert("request", request);
        if !snapshot.problems.is_empty() {
            let (message, retry) = (redactor.redact(&snapshot.problems.join("; ")), loader.retry_after());
            return Err(Trouble::Wait { reason: "TemplateRenderingFailed", message, retry });
        }

        if let Some(Account { namespace, name }) = &account
            && shared.client.api(&SERVICE_ACCOUNTS).find(namespace, name).await?.is_none()
        {
            let message = format!("service account {namespace}/{name} not found");
            return Err(Trouble::Fail { reason: "ImpersonationFailed", message });
        }
        match self.dry_run(&client, &blocks, reach.is_some()).await {
            Err(Trouble::Fail { message, .. }) => {
                return Err(Trouble::Fail { reason: "ResourceDryRunFailed", message: redactor.redact(&message) });
            }
            other => other?,
        }
        self.vouch(fields).await?;
        self.submit(&template, fields.clone()).await.map(|()| None)
    }

    /// Returns the problems with objects that the permit may not create, at all or without a ServiceAccount.
    async fn out_of_reach(&self, blocks: &[RenderedBlock], reach: Option<Reach<'_>>, loader: &Loader) -> Vec<String> {
        let mut problems = Vec::new();
        for (i, block) in blocks.iter().enumerate() {
            for target in &block.targets {
                let checked = match (reach, loader.is_namespaced(target).await) {
                    _ if self.object.label(tracking::MANAGED_BY).is_some() && declares(target) => {
                        Err("a generated permit cannot create further replications or permits".to_owned())
                    }
                    (None, _) => Ok(()),
                    (Some(reach), Ok(namespaced)) => reach.check(target, namespaced, &block.policy.rules()),
                    (Some(_), Err(error)) => Err(error),
                };
                problems.extend(checked.err().map(|error| format!("resources[{i}]: {error}")));
            }
        }
        problems
    }

    /// Passes the permit to its reviewers, or approves it.
    async fn submit(&self, template: &PermitTemplate, mut fields: Map) -> Result<(), Trouble> {
        let actor = Actor { groups: Vec::new(), ..self.permit.spec.requester.clone() };
        let mut transitions = vec![Transition { actor, ..self.transition(Phase::Requested, "PendingReview", "") }];
        let mut review = map! { "verdict" => "Pending" };
        if template.auto {
            approval::check(&template.approvals, self.object, None)
                .map_err(|message| Trouble::Fail { reason: "ApprovalConditionsFailed", message })?;
            transitions.push(self.transition(Phase::Approved, "ApprovedBySystem", "Auto Approved"));
            review = map! { "verdict" => "Approved", "reviewer" => system(), "message" => "Auto Approved" };
        }
        fields.insert("review", review);
        fields.insert("failure", Value::Null);
        Ok(self.advance(transitions, fields).await?)
    }

    async fn dry_run(&self, client: &Client, blocks: &[RenderedBlock], has_reach: bool) -> Result<(), Trouble> {
        let (keeper, parent) = (&self.shared.keeper, parent(self.object));
        let mut desired = desired(blocks, &self.shared.clock, None, None)?;
        if has_reach {
            desired.iter_mut().for_each(|desired| spare(keeper, desired, is_global));
        }
        keeper.set_restricted(&parent.key, is_restricted(self.object));
        let run = Run { parent: &parent, inventory: Vec::new(), desired, extent: Extent::DryRun, verify: true };
        self.verdict(&keeper.reconcile(client, run, self).await?)
    }
}
