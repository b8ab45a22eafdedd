//! The admission chain: tenancy, then Applications.

use super::{ExplicitRules, marks};
use crate::boundary::{application_inputs, values_warnings};
use crate::families::Families;
use crate::retention;
use application::admission::{Checks, definitions, identity, is_application, revisions};
use application::internal::{AdmissionError, Restrictions, confinement};
use client::Client;
use client::cache::Monitor;
use keeper::internal::prune::Rules;
use object::Value;
use parking_lot::Mutex;
use runtime::admission::{Request, STARTING, wait_until};
use runtime::internal::Semantics;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tenancy::admission::Context;
use tenancy::internal::{Boundary, QuotaWebhooks, Rejection};

/// The manager's admission chain. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Admission {
    pub(crate) tenancy: tenancy::admission::Admission,
    /// The manager's user name, set once the caches have synced.
    user: Arc<OnceLock<String>>,
    client: Arc<OnceLock<Client>>,
    authenticates: bool,
    /// Whether validation does nothing but record trust.
    only_records: bool,
    pub(crate) token: Arc<super::token::Token>,
    checks: Checks,
    pub(crate) restrictions: Restrictions,
    pub(crate) prune_rules: Rules,
    /// The value of `--retain-volumes`.
    pub(crate) retained_volumes: Option<Duration>,
    pub(crate) families: Families,
    /// Supervises the caches, once the manager is opening.
    pub(crate) monitor: Arc<OnceLock<Monitor>>,
    explicit_rules: Option<ExplicitRules>,
    webhook_problem: Arc<Mutex<Option<String>>>,
    /// Why the API server is not known to reach this replica, if that is required.
    probe_problem: Arc<Mutex<Option<String>>>,
}

impl Admission {
    /// Sets whether an Application is deployed with the permissions of the user who wrote it. Disabled by default.
    pub fn authenticating(self, authenticates: bool) -> Self {
        Admission { authenticates, ..self }
    }

    /// Enables optional checks of Applications and definitions.
    pub fn with_checks(self, checks: Checks) -> Self {
        Admission { checks, ..self }
    }

    /// Limits all Applications of the manager that is opened with this chain.
    #[doc(hidden)]
    pub fn with_restrictions(self, restrictions: Restrictions) -> Self {
        Admission { restrictions, ..self }
    }

    /// Configures the deletion guard of the manager that is opened with this chain.
    #[doc(hidden)]
    pub fn with_prune_rules(self, prune_rules: Rules) -> Self {
        Admission { prune_rules, ..self }
    }

    /// Sets how long the manager that is opened with this chain keeps the volume of a deleted claim.
    #[doc(hidden)]
    pub fn with_retained_volumes(self, duration: Option<Duration>) -> Self {
        Admission { retained_volumes: duration, ..self }
    }

    /// Selects the semantics of this chain, and of the manager that is opened with it.
    #[doc(hidden)]
    pub fn with_semantics(self, semantics: Semantics) -> Self {
        Admission { tenancy: self.tenancy.with_semantics(semantics), ..self }
    }

    /// Returns the value of `--semantics`.
    pub(crate) fn semantics(&self) -> Semantics {
        self.tenancy.semantics()
    }

    /// Replaces the wildcards in the webhook rules. Writes to other resources then bypass admission.
    #[doc(hidden)]
    pub fn with_explicit_rules(self, explicit_rules: Option<ExplicitRules>) -> Self {
        Admission { explicit_rules, ..self }
    }

    /// Keeps a namespace whose content the manager trusts out of all tenants.
    #[doc(hidden)]
    pub fn reserve(&self, namespace: &str) {
        self.tenancy.reserve(namespace);
    }

    /// Returns whether Applications are confined to tenants, which takes both families.
    pub(crate) fn confines(&self) -> bool {
        self.families.tenancy && self.families.applications
    }

    /// Returns the chain for requests whose sender may be forged. It records no trust.
    pub(crate) fn without_trust(&self) -> Self {
        Admission { tenancy: self.tenancy.clone().without_trust(), ..self.clone() }
    }

    /// Returns a chain whose validation does nothing but record trust.
    pub(crate) fn only_trust(&self) -> Self {
        Admission { only_records: true, ..self.clone() }
    }

    /// Returns the webhooks that record trust.
    pub(crate) fn trust_webhooks(&self, user: &str) -> Vec<Value> {
        self.record_trust();
        self.families
            .tenancy
            .then(|| tenancy::admission::webhooks::for_trust(&self.tenancy, user))
            .into_iter()
            .flatten()
            .collect()
    }

    /// Makes tenancy record trust in the inputs of Applications, if they are confined.
    pub(crate) fn record_trust(&self) {
        if self.confines() {
            self.tenancy.record_trust_in(application_inputs());
        }
    }

    /// Returns whether an Application is deployed with the permissions of the user who wrote it.
    pub fn authenticates(&self) -> bool {
        self.authenticates
    }

    /// Returns whether the caches that decisions depend on have synced.
    pub fn is_ready(&self) -> bool {
        self.user.get().is_some()
    }

    /// Restricts this chain, and the manager that is opened with it, to some controller families.
    pub fn with_families(self, families: Families) -> Self {
        Admission { families, ..self }
    }

    /// Checks whether the manager should receive traffic.
    ///
    /// # Errors
    ///
    /// The reasons why not, one per line.
    pub fn readiness(&self) -> Result<(), String> {
        let mut problems = self.monitor.get().map(Monitor::problems).unwrap_or_default();
        problems.extend(if self.is_ready() {
            self.webhook_problem.lock().clone().or_else(|| self.probe_problem.lock().clone())
        } else {
            Some("the manager is starting".to_owned())
        });
        if problems.is_empty() { Ok(()) } else { Err(problems.join("\n")) }
    }

    pub(crate) fn set_webhook_problem(&self, problem: Option<String>) {
        *self.webhook_problem.lock() = problem;
    }

    pub(crate) fn set_probe_problem(&self, problem: Option<String>) {
        *self.probe_problem.lock() = problem;
    }

    /// Returns the mutating and validating webhooks that select the writes for this chain.
    pub(crate) fn webhooks(&self, user: &str) -> (Vec<Value>, Vec<Value>) {
        let (mut mutating, mut validating) = (Vec::new(), Vec::new());

        if self.families.tenancy {
            mutating.extend(tenancy::admission::webhooks::mutating(user));
            validating.extend(tenancy::admission::webhooks::validating(user));
        }
        if self.families.applications {
            mutating.extend(application::admission::mutating_webhooks(user, self.authenticates));
            mutating.push(revisions::webhook(user));
            validating.extend(application::admission::validating_webhooks(user));
            validating.push(revisions::replacement_webhook(user));
        }
        if self.confines() && self.semantics() < Semantics::V0_5 {
            // The tenancy webhooks select all other writes in tenants.
            let group = &application::api::kinds::APPLICATIONS.group;
            validating.push(tenancy::admission::webhooks::in_tenants(
                "application-statuses",
                group,
                &["*/status"],
                user,
            ));
        }
        if self.families.tenancy {
            self.record_trust();
            let former = tenancy::admission::webhooks::in_former_tenants(&self.tenancy, user);
            mutating.extend(former.0);
            validating.extend(former.1);
        }
        mutating.push(marks::webhook(user));
        if self.retained_volumes.is_some() {
            validating.push(retention::warning::webhook(user));
        }
        if let Some(rules) = &self.explicit_rules {
            rules.apply(&mut mutating);
            rules.apply(&mut validating);
        }
        (mutating, validating)
    }

    /// Returns the source of the webhooks for custom quotas, if tenancy is enabled and its caches have synced.
    pub(crate) fn quota_webhooks(&self) -> Option<QuotaWebhooks> {
        QuotaWebhooks::follow(&self.tenancy, self.explicit_rules.is_none())
    }

    pub(crate) fn set_ready(&self, client: Client, user: String) {
        self.client.get_or_init(|| client);
        self.user.get_or_init(|| user);
    }

    fn client(&self) -> Result<&Client, &'static str> {
        self.client.get().ok_or(STARTING)
    }

    /// Runs all mutations. Returns whether the object changed.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub async fn mutate_request(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        self.prepare(request, object, false).await.map_err(Rejection::into_message)
    }

    /// Runs [`Admission::mutate_request`], and also reports whether the client should retry.
    pub(super) async fn prepare(
        &self,
        request: &Request<'_>,
        object: &mut Value,
        dry_run: bool,
    ) -> Result<bool, Rejection> {
        let is_definition = self.families.applications && definitions::is_definition(request);
        if is_definition || is_application(request) {
            Box::pin(wait_until(|| self.is_ready())).await;
        }
        marks::check_skip(request, object).map_err(|error| error.to_string())?;
        let is_own = self.user.get().is_some_and(|own| own == request.user);
        let mut changed = !is_own && marks::keep(request, object);
        changed |= self.families.tenancy && self.tenancy.prepare(request, object, dry_run).await?;
        if self.confines() && confinement::concerns(request, object) {
            changed |= confinement::mutate(request, object, Boundary::new(&self.tenancy).deciding_author(request)?)?;
        }
        if self.families.applications
            && revisions::concerns(request)
            && self.user.get().is_some_and(|own| own != request.user)
        {
            let disowned = Box::pin(revisions::mutate(self.client()?, request, object)).await;
            changed |=
                disowned.map_err(|error| Rejection::Unavailable(format!("failed to read the owner: {error}")))?;
        }
        if is_definition {
            return Ok(Box::pin(definitions::default_workload(self.client()?, request, object))
                .await
                .map_err(rejection)?
                || changed);
        }
        if self.authenticates && is_application(request) {
            let review = Box::pin(identity::keeps_author(self.client()?, request, object)).await;
            if review.map_err(|error| Rejection::Unavailable(format!("failed to review the author: {error}")))? {
                return Ok(changed);
            }
        }
        Ok(self.mutate_application(request, object)? || changed)
    }

    /// Runs all checks. `object` is the object to be stored, or `None` for a delete.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub async fn validate_request(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        self.admit(request, object, context).await.map_err(Rejection::into_message)
    }

    /// Runs [`Admission::admit`], and checks the `options` of the request.
    pub(super) async fn admit_with(
        &self,
        request: &Request<'_>,
        options: &Value,
        object: Option<&Value>,
        context: &mut Context<'_>,
    ) -> Result<(), Rejection> {
        self.admit(request, object, context).await?;
        self.tenancy.check_options(request, options, context).await
    }

    /// Runs [`Admission::validate_request`], and also reports whether the client should retry.
    #[doc(hidden)]
    pub async fn admit(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        context: &mut Context<'_>,
    ) -> Result<(), Rejection> {
        if self.only_records {
            let Some(object) = object.filter(|_| self.families.tenancy) else { return Ok(()) };
            return self.tenancy.record_trust(request, object, context).await;
        }
        if self.families.tenancy {
            self.tenancy.admit(request, object, context).await?;
        }
        if let Some(object) = object.filter(|object| self.confines() && confinement::concerns(request, object)) {
            let boundary = Boundary::new(&self.tenancy);
            confinement::validate(request, object, boundary.author(request)?)?;
            if is_application(request) {
                let author = boundary.deciding_author(request)?;
                context.warnings.extend(confinement::warnings(request, object, author, self.authenticates));
                if author == application::internal::Author::Administrator {
                    context.warnings.extend(Box::pin(values_warnings(&self.tenancy, self.client()?, object)).await);
                }
            }
        }
        if let Some(object) = object.filter(|_| self.families.applications) {
            if definitions::is_definition(request) {
                Box::pin(definitions::check(self.client()?, request, object, self.checks)).await.map_err(rejection)?;
            } else if is_application(request) {
                let validating =
                    application::internal::validate_with_warnings(self.client()?, request, object, self.checks);
                context.warnings.extend(Box::pin(validating).await.map_err(rejection)?);
            } else if revisions::replaces_record(request, object)
                && self.user.get().is_some_and(|own| own != request.user)
            {
                return Err(
                    "a backup cannot replace this record; restoring the spec of its owner creates a new one".into()
                );
            }
        }
        context.warnings.extend(object.and_then(|object| retention::warning::for_write(request, object)));
        Ok(())
    }

    /// Runs the part of [`Admission::mutate_request`] that needs no I/O, which excludes tenant rules.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub fn mutate(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        let changed = self.families.tenancy && self.tenancy.mutate(request, object)?;
        Ok(self.mutate_application(request, object)? || changed)
    }

    fn mutate_application(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        if self.families.applications
            && self.authenticates
            && is_application(request)
            && self.user.get().ok_or(STARTING)? != request.user
        {
            return identity::mutate(request, object);
        }
        Ok(false)
    }

    /// Runs the part of [`Admission::validate_request`] that needs no I/O, which excludes tenant rules and shared quotas.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub fn validate(&self, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
        self.tenancy.validate(request, object)
    }
}

/// Returns the response to an error. A denial is final to a client, so a failed read must not look like one.
fn rejection(error: AdmissionError) -> Rejection {
    if error.is_transient() { Rejection::Unavailable(error.into()) } else { Rejection::Denied(error.into()) }
}
