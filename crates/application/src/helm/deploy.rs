//! Executes `helm.#Render`: installs, upgrades or rolls back a release, and returns its objects.

use std::sync::Arc;
use std::time::Duration;

use client::resources::{NAMESPACES, SECRETS};
use jiff::Timestamp;
use object::{Value, json, map};
use tokio::sync::Mutex;

use super::archive::Chart;
use super::command::{Command, Deployment};
use super::error::{Error, Result};
use super::handover::Handover;
use super::inventory::{Inventory, find, is_active, is_tracked};
use super::leftovers::{self, Leftovers};
use super::memory::{Change, Terms};
use super::operation::Operation;
use super::plan::{self, Action, History, Retry, Running};
use super::progress::{Expected, Outcome, Progress};
use super::record::{Record, parse_name, secret_name};
use super::request::{Location, Request};
use super::settings::{self, Settings};
use super::tracked::{Release, Target};
use super::versions::{Deployed, Failure};
use super::{auth, download, input, short_digest, siblings, values};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec::list;
use crate::dispatch::Dispatcher;
use crate::dispatch::record::Slot;
use crate::dispatch::write::Writer;
use crate::merge::three_way::owner_of;
use crate::render::Context;
use crate::tracker::Tracker;

/// The longest delay that a repository can request.
const MAX_DELAY: Duration = Duration::from_secs(3600);

/// Checks the arguments of a call without executing it. In a manager, it also checks that Helm is available.
pub(crate) fn check(arguments: &Value, component: &str, context: &Context) -> Result<()> {
    parse(arguments, component, context, settings::configured().as_ref()).map(drop)
}

pub(super) fn parse(
    arguments: &Value,
    component: &str,
    context: &Context,
    settings: Option<&Settings>,
) -> Result<Request> {
    let request = Request::parse(arguments, component, &context.namespace)?;
    if context.namespace != context.app_namespace && context.namespace != request.namespace {
        let (own, placed) = (&request.namespace, &context.namespace);
        return Err(format!("release.namespace is {own}, but the component is placed in namespace {placed}").into());
    }
    if let Some(settings) = settings {
        settings.locate()?;
        if request.options.timeout.is_some_and(|timeout| timeout > settings.timeout) {
            let limit = object::duration::to_text(settings.timeout);
            return Err(format!("options.timeout exceeds the manager's limit of {limit} (--helm-timeout)").into());
        }
    }
    Ok(request)
}

/// Brings a release to the state that the arguments declare. Returns its `resources` and `notes`.
///
/// # Errors
///
/// [`Error::Running`] while Helm runs. The Application is reconciled again when the operation needs it.
pub(crate) async fn deploy(
    arguments: &Value,
    component: &str,
    context: &Context,
    writer: Writer<'_>,
    dispatcher: &Mutex<&mut Dispatcher<'_>>,
) -> Result<Value> {
    let settings = settings::configured().unwrap_or_default();
    let request = parse(arguments, component, context, Some(&settings))?;
    let cluster = writer.fleet.name_now(&context.cluster);
    let client = writer.fleet.client_as(&cluster, writer.actor)?;
    let target = Target { cluster, namespace: request.namespace.clone(), name: request.name.clone() };
    let inventory = Inventory { writer, dispatcher, client, target, component: Some(component), is_adoption: false };
    let mut terms = writer.fleet.releases.terms(writer.owner).ok_or("only a workflow can deploy a Helm chart")?;
    // A rollback that has failed is still a rollback when it is repeated.
    let failure = dispatcher.lock().await.trackers.current.as_ref().and_then(|it| Failure::of(it, &inventory.target));
    terms.is_pinned |= failure.is_some_and(|failure| failure.is_rollback);
    writer.fleet.journal.set_first_deployment(writer.owner, false);
    let latest = Step { inventory, request, settings, terms, context }.converge().await?;
    // Helm may have run in an earlier reconciliation, whose lookups are not recorded.
    if latest.may_look_up_secrets() {
        writer.fleet.journal.note_disclosure(writer.owner, &Value::Null);
    }
    let mut resources = latest.objects()?;
    resources.push(latest.manifest());
    Ok(map! { "resources" => resources, "notes" => latest.notes() }.into())
}

/// Returns the record of a version as far as the component determines it.
pub(super) fn wanted(request: &Request, version: &str, target: &Target, values: Option<&Value>) -> Deployed {
    let source = |it: &values::Source| format!("{}/{}/{}/{}", it.kind(), it.namespace, it.name, it.key);
    let sources: Vec<String> = request.sources.iter().map(source).collect();
    let location = match &request.location {
        Location::Archive(address) | Location::Registry(address) => address.clone(),
        Location::Repository { url, chart } => format!("{url} {chart}"),
    };
    Deployed {
        version: version.to_owned(),
        target: target.clone(),
        source: short_digest(&format!("{location} {}", request.version)),
        properties: short_digest(&format!("{} {}", json::to_string(&request.values), sources.join(" "))),
        values_digest: values.map(|values| short_digest(&json::to_string(values))).unwrap_or_default(),
        ..Deployed::default()
    }
}

/// One attempt of a workflow step to deploy a release.
struct Step<'a, 'b, 'c> {
    inventory: Inventory<'a, 'b, 'c>,
    request: Request,
    settings: Settings,
    terms: Terms,
    context: &'a Context,
}

/// The result of planning.
struct Plan {
    action: Action,
    wanted: Deployed,
    /// What Helm does, unless the action is to keep the release.
    work: Option<(Command, Progress)>,
}

impl Step<'_, '_, '_> {
    /// Returns the deployed revision.
    async fn converge(&self) -> Result<Record> {
        let (Writer { fleet, owner, .. }, target) = (self.inventory.writer, &self.inventory.target);
        // A rollback needs no values, so an error in loading them may not matter.
        let values = match self.register().await? {
            Err(error) if !self.terms.is_pinned => return Err(error),
            values => values,
        };
        self.inventory.record_provenance(None).await?;
        let values = Box::pin(self.or_retained(values)).await?;
        let wanted = wanted(&self.request, &self.context.revision, target, values.as_ref().ok());
        let is_confined = self.inventory.writer.is_confined();
        let inputs = short_digest(&format!("{:?} {} {is_confined}", self.request, wanted.values_digest));
        if let Some(change) = fleet.releases.changes(owner).remove(target) {
            let is_same_version = change.wanted.version == wanted.version;
            if is_same_version && change.inputs == inputs {
                return self.conclude(&change, false).await;
            }
            let running = {
                let progress = change.operation.progress.lock();
                Running {
                    action: change.action,
                    has_written: progress.has_written,
                    runs_hook: progress.hook.is_some(),
                    is_outdated: change.inputs != inputs,
                    is_rolled_back: self.terms.is_rollback && !is_same_version,
                }
            };
            if !running.is_interrupted() {
                self.attend(&change, false).await?;
            }
            fleet.releases.set_change(owner, target, None);
        }
        if let Some(failure) = self.failure(&inputs).await.filter(|failure| failure.is_final) {
            return Err(Error::Failed(failure.message));
        }
        if let Some(message) = fleet.releases.delayed(owner, target) {
            return Err(Error::Waiting(message));
        }

        let history = self.recover().await?;
        let Plan { action, wanted, work } = self.plan(&history, wanted, values, &inputs).await?;
        let Some((command, mut progress)) = work else { return self.accept(history, wanted).await };
        Box::pin(self.check_saved_failure(&history, &inputs)).await?;
        progress.leftovers = self.read_leftovers(&history).await?;
        progress.leftovers.is_forced = self.request.options.force;
        if action == Action::Upgrade && !self.request.options.skip_hooks {
            self.check_skipped_hooks(&history, &inputs).await?;
        }
        self.record_predecessor(&history).await?;
        let change = Arc::new(Change {
            is_adoption: action != Action::Install && self.is_adoption(&history).await,
            operation: Operation::start(&self.inventory, self.settings.clone(), command, progress)?,
            component: self.inventory.component.unwrap_or_default().to_owned(),
            before: History { latest: None, ..history },
            action,
            inputs,
            wanted,
        });
        fleet.releases.set_change(owner, target, Some(change.clone()));
        self.conclude(&change, true).await
    }

    /// Replaces the loaded values if the version is pinned, and runs others in its other clusters.
    async fn or_retained(&self, loaded: Result<Value>) -> Result<Result<Value>> {
        if !self.terms.is_pinned {
            return Ok(loaded);
        }
        let Inventory { writer, target, .. } = &self.inventory;
        let wanted = wanted(&self.request, &self.context.revision, target, loaded.as_ref().ok());
        let retained = siblings::retained_values(writer.fleet, writer.actor, &wanted, &self.records().await).await?;
        let Some(values) = retained else { return Ok(loaded) };
        if self.request.sources.iter().any(|source| source.is_secret) {
            writer.fleet.journal.note_disclosure(writer.owner, &values);
        }
        Ok(Ok(values))
    }

    /// Decides from the record of this version if that is possible, and otherwise from the chart.
    async fn plan(&self, history: &History, wanted: Deployed, values: Result<Value>, inputs: &str) -> Result<Plan> {
        let (inventory, trusted) = (&self.inventory, self.inventory.trusted().await?);
        let all = self.records().await;
        let latest = history.latest.as_ref().filter(|latest| trusted.includes(latest));
        let recorded = wanted.find(&all).filter(|it| self.terms.is_pinned || it.values_digest == wanted.values_digest);
        if let Some(recorded) = recorded {
            let mut action = plan::restore(recorded, latest, None);
            if action.is_none() && self.terms.is_pinned {
                let stored = inventory.revision(recorded.revision).await?.filter(|it| trusted.includes(it));
                action = plan::restore(recorded, latest, stored.as_ref());
            }
            if let Some(action) = action {
                return Ok(Plan { action, wanted: recorded.clone(), work: self.rollback(action, recorded, history)? });
            }
        }
        let is_restored = wanted.find(&all).is_none() && self.is_restored(history);
        let is_wanted =
            |latest: &&Record| self.terms.is_pinned || values.as_ref().is_ok_and(|it| latest.has_values(it));
        if let Some(latest) = latest.filter(|_| is_restored).filter(is_wanted) {
            let mut wanted = Deployed { chart_version: latest.chart("version").to_owned(), ..wanted };
            if !values.is_ok_and(|values| latest.has_values(&values)) {
                wanted.values_digest = short_digest(&json::to_string(&latest.values()));
            }
            return Ok(Plan { action: Action::Keep, wanted, work: None });
        }
        let values = values?;
        if let Some(Deployed { revision, version, .. }) = recorded.filter(|it| it.values_digest != wanted.values_digest)
        {
            return Err(format!(
                "failed to restore release {}: Helm no longer has revision {revision}, and the values may have changed since {version}; restart the workflow to deploy the current values",
                self.request.name
            )
            .into());
        }
        self.request.warnings.iter().for_each(|warning| self.warn(warning));
        let chart = match self.download(wanted.find_chart(&all)).await {
            Err(error @ Error::Download(download::Error::Missing(_))) => {
                let Some(wanted) = latest.and_then(|latest| wanted.unchanged(&all, latest)) else { return Err(error) };
                self.warn(&format!(
                    "{error}; the release stays as it is, because its chart and values were not edited"
                ));
                return Ok(Plan { action: Action::Keep, wanted, work: None });
            }
            chart => chart?,
        };
        self.check_consent(history, &chart)?;
        let is_own = history.latest.as_ref().is_some_and(|latest| inventory.owns(&latest.secret));
        if !is_own {
            let (target, release) = (&inventory.target, format!("release {}", self.request.name));
            Box::pin(inventory.writer.check_tenant(&target.cluster, &target.namespace, release)).await?;
        }
        if history.latest.is_none() {
            let Target { namespace, name, .. } = &inventory.target;
            let metadata = map! { "namespace" => namespace.as_str(), "name" => secret_name(name, 1) };
            inventory
                .await_restore(&map! { "apiVersion" => "v1", "kind" => "Secret", "metadata" => metadata }.into())
                .await?;
            Box::pin(self.check_lost_release(inputs)).await?;
        }
        let has_objects = match &history.latest {
            Some(latest) if !history.was_deployed() => inventory.has_objects(latest).await?,
            _ => false,
        };
        let action = match plan::decide(history, is_own, has_objects, &chart, &values) {
            action if latest.is_none() && (action == Action::Keep || is_restored) => {
                if is_own && !all.iter().any(|it| it.target == wanted.target) {
                    self.check_lost_records(inputs).await?;
                }
                Action::Upgrade
            }
            action => action,
        };
        let wanted = Deployed { chart_version: chart.version.clone(), chart_digest: chart.digest.clone(), ..wanted };
        if action == Action::Upgrade && self.terms.is_rollback {
            // A restore can lose the record of a version, but the description of its revision names the chart and the values.
            let stored = self.read_trusted(&history.secrets).await?;
            let was_wanted = |it: &&Record| it.status() == "superseded" && plan::is_made_from(it, &chart, &values);
            if let Some(earlier) = stored.iter().rfind(was_wanted) {
                let (action, wanted) = (Action::Rollback(earlier.number()), wanted.at(earlier));
                return Ok(Plan { action, work: self.rollback(action, &wanted, history)?, wanted });
            }
            self.warn(&format!("Helm has no revision to restore for {}, so the release is upgraded", wanted.version));
        }
        let work = if action == Action::Keep { None } else { Some(self.deployment(action, chart, values).await?) };
        Ok(Plan { action, wanted, work })
    }

    /// Returns whether a backup has restored the release as this version had deployed it. Resolving its chart again could select a
    /// newer one.
    fn is_restored(&self, history: &History) -> bool {
        let Writer { fleet, owner, .. } = self.inventory.writer;
        let is_of_version = |latest: &Record| {
            latest.status() == "deployed"
                && self.inventory.owns(&latest.secret)
                && latest.secret.label(names::APP_REVISION) == Some(&self.context.revision)
        };
        fleet.journal.restored(owner, &self.context.revision).is_some()
            && history.latest.as_ref().is_some_and(is_of_version)
    }

    /// Returns the objects of the revisions that did not finish. A damaged one must not block the upgrade that replaces it.
    async fn read_leftovers(&self, history: &History) -> Result<Leftovers> {
        let failed = leftovers::unfinished(&history.secrets);
        let replaced = history.secrets.iter().rev().nth(failed.len()).map(std::slice::from_ref).unwrap_or_default();
        Ok(Leftovers::new(self.read_objects(replaced).await?, self.read_objects(failed).await?))
    }

    /// Returns the objects of some revisions, given the metadata of their Secrets.
    async fn read_objects(&self, secrets: &[Value]) -> Result<Vec<Value>> {
        let mut objects = Vec::new();
        for record in self.read_trusted(secrets).await? {
            match record.objects() {
                Ok(declared) => objects.extend(declared),
                Err(error) => {
                    self.warn(&format!("fields that revision {} has set may remain: {error}", record.number()))
                }
            }
        }
        Ok(objects)
    }

    /// Returns the revisions that can be read and executed, given the metadata of their Secrets.
    async fn read_trusted(&self, secrets: &[Value]) -> Result<Vec<Record>> {
        let (trusted, mut records) = (self.inventory.trusted().await?, Vec::new());
        for (_, number) in secrets.iter().filter_map(|it| parse_name(it.name())) {
            records.extend(self.inventory.revision(number).await?.filter(|it| trusted.includes(it)));
        }
        Ok(records)
    }

    /// Fails until the user restarts the workflow. A release whose trackers are lost cannot be trusted, but an upgrade would
    /// replace its generated passwords although nothing was edited.
    async fn check_lost_records(&self, inputs: &str) -> Result<()> {
        if self.failure(inputs).await.is_some_and(|failure| !failure.is_final) {
            return Ok(());
        }
        let message = format!(
            "release {} exists, but no ResourceTracker shows that the Application has written it, so it needs an upgrade, which runs its hooks and generates new random values; pass the current passwords as values, or restart the workflow to accept new ones",
            self.request.name
        );
        Err(self.fail_until_restart(message, inputs).await?)
    }

    /// Fails until the user restarts the workflow, if a backup has restored a version without the Secrets of its release.
    /// An installation would generate new passwords for the claims in the namespace.
    async fn check_lost_release(&self, inputs: &str) -> Result<()> {
        let Inventory { writer, target, .. } = &self.inventory;
        let Some(saved) = writer.restored_in(&target.cluster) else { return Ok(()) };
        let claims = writer.fleet.client_as("", None)?.api(&client::resources::PERSISTENT_VOLUME_CLAIMS);
        let first = client::ListParams { limit: 1, ..Default::default() };
        let has_data = saved.has_succeeded && !claims.list(&target.namespace, &first).await?.items.is_empty();
        if !has_data {
            return Ok(());
        }
        let message = format!(
            "release {} was restored without its Secrets, and an installation generates new random values; restore the Secrets if the claims in its namespace need them, and restart the workflow",
            self.request.name
        );
        Err(self.fail_until_restart(message, inputs).await?)
    }

    /// Fails until the user restarts the workflow, if a backup has restored a release whose last operation did not succeed. The new
    /// tracker lacks the [`Failure`] that would have prevented another attempt.
    async fn check_saved_failure(&self, history: &History, inputs: &str) -> Result<()> {
        let Writer { fleet, owner, .. } = self.inventory.writer;
        if fleet.journal.restored(owner, &self.context.revision).is_none() || !history.ends_in_failure() {
            return Ok(());
        }
        let message = format!(
            "release {} was restored after an operation that did not succeed; to try again, edit the Application or restart its workflow",
            self.request.name
        );
        Err(self.fail_until_restart(message, inputs).await?)
    }

    /// Records a failure that only a restart of the workflow ends, and returns the error for its step.
    async fn fail_until_restart(&self, message: String, inputs: &str) -> Result<Error> {
        let failure = Failure { inputs: inputs.to_owned(), message, attempts: 1, is_final: true, is_rollback: false };
        let mut dispatcher = self.inventory.dispatcher.lock().await;
        dispatcher.update(Slot::Current, |tracker| failure.store(tracker, &self.inventory.target)).await?;
        Ok(Error::Failed(failure.message))
    }

    /// Fails until the user restarts the workflow, if an upgrade would otherwise skip hooks of the installation unnoticed.
    async fn check_skipped_hooks(&self, history: &History, inputs: &str) -> Result<()> {
        let (hooks, target) = (plan::skipped_hooks(history).join(", "), &self.inventory.target);
        let Some(latest) = history.latest.as_ref().filter(|_| !hooks.is_empty()) else { return Ok(()) };
        let failure =
            self.inventory.dispatcher.lock().await.trackers.current.as_ref().and_then(|it| Failure::of(it, target));
        if plan::is_acknowledged(latest, failure.as_ref()) {
            self.warn(&format!(
                "the installation did not complete, and the upgrade does not run its post-install hooks: {hooks}"
            ));
            return Ok(());
        }
        let message = format!(
            "the installation of release {} was interrupted before its post-install hooks had succeeded: {hooks}; to go on without them, restart the workflow, after ending any hold; to install the release again, remove the component, approve the deletion of any held objects, and add it back",
            target.name
        );
        Err(self.fail_until_restart(message, inputs).await?)
    }

    /// Handles the requests of an operation, and returns its outcome if it has ended.
    async fn attend(&self, change: &Change, is_new: bool) -> Result<Outcome> {
        let inventory = Inventory { is_adoption: change.is_adoption, ..self.inventory.clone() };
        change.operation.attend(&inventory, &self.terms.guard, is_new).await;
        let progress = change.operation.progress.lock();
        let (verb, name) = (change.action.verb(), &self.request.name);
        progress.outcome.clone().ok_or_else(|| Error::Running(format!("helm {verb} {name} {}", progress.activity())))
    }

    /// Records the result of an operation once it has ended. It stays in memory until then.
    async fn conclude(&self, change: &Change, is_new: bool) -> Result<Record> {
        let (Writer { fleet, owner, .. }, target) = (self.inventory.writer, &self.inventory.target);
        let outcome = self.attend(change, is_new).await?;
        let concluded = match outcome {
            Outcome::Failed(message) => Err(self.fail(change, &fleet.journal.redact(owner, &message)).await?),
            Outcome::Succeeded => match self.accept(self.inventory.history().await?, change.wanted.clone()).await {
                Err(error) if error.is_transient() => return Err(error),
                accepted => accepted,
            },
        };
        fleet.releases.set_change(owner, target, None);
        concluded
    }

    /// Records the failure of an operation, and returns the error for its step.
    async fn fail(&self, change: &Change, message: &str) -> Result<Error> {
        let (Writer { fleet, owner, .. }, target) = (self.inventory.writer, &self.inventory.target);
        let (has_written, is_outage) = {
            let progress = change.operation.progress.lock();
            (progress.has_written, !progress.outages.is_empty())
        };
        // Helm leaves its revision pending if it is killed.
        match self.recover().await {
            Ok(now) if now.is_rolled_back_since(&change.before) => {
                self.inventory.resume_healing(&change.before).await?
            }
            Err(error) if error.is_transient() => return Err(error),
            _ => {}
        }
        let attempts = self.failure(&change.inputs).await.map_or(0, |it| it.attempts) + u64::from(has_written);
        let retry = plan::retry(has_written, is_outage, attempts);
        let message = match retry {
            Retry::Never => format!("{message}; to try again, edit the Application or restart its workflow"),
            Retry::Later | Retry::AsStep => message.to_owned(),
        };
        if has_written {
            let (inputs, is_rollback) = (change.inputs.clone(), matches!(change.action, Action::Rollback(_)));
            let is_final = retry == Retry::Never;
            let failure = Failure { inputs, message: message.clone(), attempts, is_final, is_rollback };
            let mut dispatcher = self.inventory.dispatcher.lock().await;
            dispatcher.update(Slot::Current, |tracker| failure.store(tracker, target)).await?;
        }
        Ok(match retry {
            Retry::Later => {
                fleet
                    .releases
                    .delay(owner, target, message.clone(), |earlier| Duration::from_secs(5 << earlier.min(3)));
                Error::Waiting(message)
            }
            Retry::AsStep => Error::Rejected(message),
            Retry::Never => Error::Failed(message),
        })
    }

    async fn failure(&self, inputs: &str) -> Option<Failure> {
        let dispatcher = self.inventory.dispatcher.lock().await;
        Failure::of(dispatcher.trackers.current.as_ref()?, &self.inventory.target).filter(|it| it.inputs == inputs)
    }

    /// Records the deployed revision and its objects for this version, and returns it.
    async fn accept(&self, history: History, wanted: Deployed) -> Result<Record> {
        let (inventory, trusted) = (&self.inventory, self.inventory.trusted().await?);
        let latest = history.latest.clone().filter(|latest| latest.status() == "deployed" && trusted.includes(latest));
        let latest =
            latest.ok_or_else(|| format!("release {} was changed while it was deployed", self.request.name))?;
        let entry = inventory.entry(&latest.secret)?;
        // A step that waits for health comes here again and again.
        let is_dispatched =
            find(&inventory.dispatcher.lock().await.trackers.current, &entry).is_some_and(|known| known.raw.is_some());
        if !is_dispatched {
            inventory.settle(&history, &latest.objects()?).await?;
            inventory.adopt_summary().await?;
        }
        let deployed = wanted.at(&latest);
        let mut dispatcher = inventory.dispatcher.lock().await;
        dispatcher.update(Slot::Root, |root| deployed.store(root)).await?;
        dispatcher.update(Slot::Current, |tracker| Failure::remove(tracker, &inventory.target)).await?;
        inventory.writer.fleet.releases.clear_delay(inventory.writer.owner, &inventory.target);
        Ok(latest)
    }

    async fn records(&self) -> Vec<Deployed> {
        self.inventory.dispatcher.lock().await.trackers.root.as_ref().map(Deployed::all).unwrap_or_default()
    }

    /// Records the deployed revision for the version that an earlier manager deployed it with, so that it can be restored.
    async fn record_predecessor(&self, history: &History) -> Result<()> {
        let Some(latest) = history.latest.as_ref().filter(|it| it.status() == "deployed") else { return Ok(()) };
        let (all, entry, target) =
            (self.records().await, self.inventory.entry(&latest.secret)?, &self.inventory.target);
        let mut dispatcher = self.inventory.dispatcher.lock().await;
        let has_dispatched = |tracker: &&Tracker| find([*tracker], &entry).is_some_and(|it| it.raw.is_some());
        let tracker = dispatcher.trackers.history.iter().rfind(has_dispatched);
        let version = tracker.map_or("", |tracker| tracker.label(names::APP_REVISION)).to_owned();
        if version.is_empty() || all.iter().any(|it| (&it.version, &it.target) == (&version, target)) {
            return Ok(());
        }
        let chart_version = latest.chart("version").to_owned();
        let deployed = Deployed { version, target: target.clone(), chart_version, ..Deployed::default() }.at(latest);
        Ok(dispatcher.update(Slot::Root, |root| deployed.store(root)).await?)
    }

    /// Returns whether another client has installed the release, and no operation of the Application has succeeded yet.
    async fn is_adoption(&self, history: &History) -> bool {
        let trackers = &self.inventory.dispatcher.lock().await.trackers;
        let mut versions = trackers.history.iter().chain(&trackers.current).filter(|it| is_active(it));
        self.is_foreign(history) || versions.any(|tracker| self.inventory.target.is_being_adopted(tracker))
    }

    fn is_foreign(&self, history: &History) -> bool {
        !history.secrets.iter().any(|secret| self.inventory.owns(secret))
    }

    /// Checks that a `take-over` policy selects a release of another chart, whose objects an upgrade would delete.
    fn check_consent(&self, history: &History, chart: &Chart) -> Result<()> {
        let is_other = |latest: &&Record| latest.status() != "uninstalled" && latest.chart("name") != chart.name;
        let Some(latest) = history.latest.as_ref().filter(is_other).filter(|_| self.is_foreign(history)) else {
            return Ok(());
        };
        let mut secret = latest.manifest();
        self.inventory.mark(&mut secret);
        if self.inventory.writer.policies.rights(&secret).take_over {
            return Ok(());
        }
        Err(format!(
            "release {} exists with chart {}, and is not managed by any application; to replace it with chart {}, select the component in a take-over policy, or else set release.name",
            self.request.name,
            latest.chart("name"),
            chart.name
        )
        .into())
    }

    /// Records the release in the current tracker, and returns the result of loading its values.
    async fn register(&self) -> Result<Result<Value>> {
        let (Inventory { writer, target, .. }, request) = (&self.inventory, &self.request);
        let hub = writer.fleet.client_as("", writer.actor)?;
        let loaded = values::load(&hub, &request.sources, &self.context.app_namespace, &request.namespace).await;
        let mut release = Release {
            target: target.clone(),
            component: self.inventory.component.unwrap_or_default().to_owned(),
            creates_namespace: request.options.create_namespace,
            skips_hooks: request.options.skip_hooks,
            sources: request.sources.clone(),
            values_digest: loaded.as_ref().map(|it| it.digest()).unwrap_or_default(),
        };
        let mut dispatcher = self.inventory.dispatcher.lock().await;
        let known = dispatcher.trackers.current.as_ref().map(Release::all).unwrap_or_default();
        if let Some(other) = known.iter().find(|it| it.target == *target && it.component != release.component) {
            return Err(format!("release {} already belongs to component {}", target.name, other.component).into());
        }
        // This run deploys no new values, so a change of the sources must still be noticed after it.
        if let Some(earlier) = known.iter().find(|it| self.terms.repeats_rollback && it.target == *target) {
            release.values_digest.clone_from(&earlier.values_digest);
        }
        dispatcher.update(Slot::Current, |tracker| release.store(tracker)).await?;
        drop(dispatcher);
        Ok(async { self.merge_values(loaded?).await }.await)
    }

    async fn merge_values(&self, loaded: values::Loaded) -> Result<Value> {
        let (Inventory { writer, target, dispatcher, .. }, request) = (&self.inventory, &self.request);
        super::provenance::track_optional_sources(*dispatcher.lock().await, target, &request.sources, &loaded).await?;
        loaded.require_trust(*writer).await?;
        let mut values = loaded.merged;
        if request.sources.iter().any(|source| source.is_secret) {
            writer.fleet.journal.note_disclosure(writer.owner, &values);
        }
        values::merge(&mut values, request.values.clone());
        Ok(values)
    }

    /// Returns the history, after marking an interrupted operation of this Application as failed.
    async fn recover(&self) -> Result<History> {
        let (inventory, name) = (&self.inventory, &self.request.name);
        inventory.repair_labels().await?;
        let history = inventory.history().await?;
        if let Some(other) = history.secrets.last().and_then(owner_of).filter(|it| it != inventory.writer.owner) {
            return Err(format!("release {name} is managed by other application {other}").into());
        }
        let Some(pending) = history.latest.clone().filter(Record::is_pending) else { return Ok(history) };
        // A revision that a user has started inherits the labels, but is in no tracker.
        let entry = inventory.entry(&pending.secret)?;
        let is_interrupted = is_tracked(&inventory.dispatcher.lock().await.trackers, &entry) || self.is_stale(&pending);
        if !inventory.owns(&pending.secret) || !is_interrupted {
            let status = pending.status();
            return Err(format!(
                "release {name} is {status}: another Helm operation is in progress or was interrupted"
            )
            .into());
        }
        inventory.client.api(&SECRETS).update(&pending.interrupted()?).await?;
        inventory.history().await
    }

    fn is_stale(&self, pending: &Record) -> bool {
        let created = pending.secret.creation_timestamp().parse::<Timestamp>();
        created.is_ok_and(|created| {
            clock::now().duration_since(created).as_secs_f64() > self.settings.timeout.as_secs_f64()
        })
    }

    /// Downloads the chart, which is the `recorded` one if the version has resolved it before.
    async fn download(&self, recorded: Option<&Deployed>) -> Result<Arc<Chart>> {
        let Inventory { writer, target, .. } = &self.inventory;
        writer.check_egress()?;
        if !runtime::internal::release_worker(&writer.party()) {
            return Err(Error::Busy);
        }
        let hub = writer.fleet.client_as("", writer.actor)?;
        let credentials = auth::load(&hub, &self.request, &self.context.app_namespace).await?;
        let version = recorded.map_or(&self.request.version, |recorded| &recorded.chart_version).clone();
        let digest = recorded.map(|recorded| recorded.chart_digest.as_str()).filter(|digest| !digest.is_empty());
        let request = Request { version, ..self.request.clone() };
        let chart = download::chart(&request, &credentials, digest, &writer.party()).await;
        if let Err(error @ download::Error::Outage { retry_after: Some(wait), .. }) = &chart {
            let (now, wait) = (clock::now(), MAX_DELAY.min(*wait));
            let until = now.checked_add(wait).unwrap_or(now);
            let message = format!("{error}; the server's Retry-After delays the next attempt until {until:.0}");
            writer.fleet.releases.delay(writer.owner, target, message.clone(), |_| wait);
            return Err(Error::Waiting(message));
        }
        Ok(chart?)
    }

    /// Returns what Helm does if the action is a rollback.
    fn rollback(&self, action: Action, recorded: &Deployed, history: &History) -> Result<Option<(Command, Progress)>> {
        let Action::Rollback(revision) = action else { return Ok(None) };
        let mut progress =
            Progress { expected: Expected::Revision(recorded.fingerprint.clone()), ..Progress::default() };
        progress.rollback.note_revision(&history.latest.as_ref().map(Record::objects).transpose()?.unwrap_or_default());
        Ok(Some((Command::Rollback { revision, options: self.request.options.clone() }, progress)))
    }

    /// Returns what Helm does for an installation or an upgrade.
    async fn deployment(&self, action: Action, chart: Arc<Chart>, values: Value) -> Result<(Command, Progress)> {
        let options = self.request.options.clone();
        if chart.has_external_schema {
            self.warn(
                "the values are not validated, because a values.schema.json of the chart refers to other documents",
            );
        }
        for file in &chart.unterminated_values {
            self.warn(&format!("Helm 4 ignores the last line of {file}; end the file with a line break"));
        }
        let policies = self.inventory.writer.policies.to_list();
        if action == Action::Upgrade && list(&policies, &[]).iter().any(|it| it.str_at(&["type"]) == Some("apply-once"))
        {
            self.warn(
                "the apply-once policy only limits healing; a Helm upgrade sets every field that the chart declares",
            );
        }
        // Asking to create a namespace needs a permission that tenants lack, even if it exists.
        let namespace = self.inventory.client.api(&NAMESPACES).get_metadata("", &self.request.namespace).await;
        let creates_namespace = options.create_namespace && namespace.is_err_and(|error| error.is_not_found());
        if creates_namespace {
            self.inventory.writer.check_new_namespace(&self.inventory.target.cluster, &self.request.namespace)?;
        }
        let command = Command::Deploy(Deployment {
            is_upgrade: action == Action::Upgrade,
            description: plan::description(&chart, &values),
            creates_namespace,
            values: input::encode(&values),
            options,
            chart,
        });
        let Inventory { dispatcher, component, target, .. } = &self.inventory;
        let (component, declared) = (component.unwrap_or_default(), &self.terms.components);
        let handover = Handover::of(&dispatcher.lock().await.trackers, component, declared, target);
        let is_atomic = self.request.options.atomic;
        Ok((command, Progress { expected: Expected::Values(values), is_atomic, handover, ..Progress::default() }))
    }

    fn warn(&self, message: &str) {
        let Writer { fleet, owner, .. } = self.inventory.writer;
        fleet.journal.note_warning(owner, format!("release {}: {message}", self.request.name));
    }
}
