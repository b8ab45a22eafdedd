//! Executes `helm.#Render`: installs or upgrades a release, and returns its objects.

use std::collections::HashSet;

use client::resources::{NAMESPACES, SECRETS};
use jiff::Timestamp;
use object::{Value, json, map};
use tokio::sync::Mutex;

use super::archive::Chart;
use super::command::{Command, Deployment};
use super::error::Result;
use super::gatekeeper::Gatekeeper;
use super::inventory::{Inventory, is_tracked};
use super::plan::{self, Action, History};
use super::record::Record;
use super::request::Request;
use super::settings::{self, Settings};
use super::tracked::{Release, Target};
use super::{auth, download, input, process, sha256, values};
use crate::api::spec::list;
use crate::dispatch::Dispatcher;
use crate::dispatch::record::Slot;
use crate::dispatch::write::Writer;
use crate::merge::three_way::owner_of;
use crate::render::Context;

/// Checks the arguments of a call without executing it. In a manager, it also checks that Helm is available.
pub(crate) fn check(arguments: &Value, component: &str, context: &Context) -> Result<(), String> {
    parse(arguments, component, context, settings::configured().as_ref()).map(drop)
}

fn parse(
    arguments: &Value,
    component: &str,
    context: &Context,
    settings: Option<&Settings>,
) -> Result<Request, String> {
    let request = Request::parse(arguments, component, &context.namespace)?;
    if context.namespace != context.app_namespace && context.namespace != request.namespace {
        let (own, placed) = (&request.namespace, &context.namespace);
        return Err(format!("release.namespace is {own}, but the component is placed in namespace {placed}"));
    }
    if let Some(settings) = settings {
        settings.locate()?;
        if request.options.timeout.is_some_and(|timeout| timeout > settings.timeout) {
            let limit = object::duration::to_text(settings.timeout);
            return Err(format!("options.timeout exceeds the manager's limit of {limit} (--helm-timeout)"));
        }
    }
    Ok(request)
}

/// Brings a release to the state that the arguments declare. Returns its `resources` and `notes`.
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
    let inventory = Inventory { writer, dispatcher, client, target, component: Some(component) };
    let operation = Operation { inventory, request, settings, app_namespace: &context.app_namespace };
    let latest = operation.converge().await?;
    let mut resources = latest.objects()?;
    resources.push(latest.manifest());
    Ok(map! { "resources" => resources, "notes" => latest.notes() }.into())
}

struct Operation<'a, 'b, 'c> {
    inventory: Inventory<'a, 'b, 'c>,
    request: Request,
    settings: Settings,
    app_namespace: &'a str,
}

impl Operation<'_, '_, '_> {
    /// Returns the deployed revision.
    async fn converge(&self) -> Result<Record> {
        let Writer { fleet, owner, .. } = self.inventory.writer;
        let values = self.register().await?;
        self.inventory.record_provenance(None).await?;
        let trusted = self.inventory.trusted().await?;
        // A step that waits for health calls this again and again.
        let inputs = format!("{:?} {:?} {}", self.inventory.target, self.request, json::to_string(&values));
        let proof = |latest: &Record| sha256(format!("{inputs} {}", latest.secret.meta_str("uid")).as_bytes());
        let is_verified = |latest: &Record| {
            latest.status() == "deployed"
                && trusted.includes(latest)
                && fleet.verified.lock().get(owner).is_some_and(|it| it.contains(&proof(latest)))
        };
        if let Some(latest) = self.inventory.history().await?.latest.filter(is_verified) {
            return Ok(latest);
        }

        let _slot = self.settings.slot(self.app_namespace).await?;
        fleet.journal.set_first_deployment(owner, false);
        fleet.journal.forget_copies(owner);
        self.request.warnings.iter().for_each(|warning| self.warn(warning));
        let mut history = self.recover().await?;
        let chart = self.download().await?;
        let is_own = history.latest.as_ref().is_some_and(|latest| self.inventory.owns(&latest.secret));
        let action = match plan::decide(&history, is_own, &chart, &values) {
            Action::Keep if !history.latest.as_ref().is_some_and(|latest| trusted.includes(latest)) => Action::Upgrade,
            action => action,
        };
        if action != Action::Keep {
            let outcome = self.run(action, &chart, &values).await;
            // Helm leaves its revision pending if it is killed.
            let recovered = self.recover().await;
            if outcome.is_err() && recovered.as_ref().is_ok_and(|now| now.is_rolled_back_since(&history)) {
                self.inventory.resume_healing(&history).await?;
            }
            history = outcome.and(recovered)?;
        }
        let trusted = self.inventory.trusted().await?;
        let latest = history.latest.clone().filter(|latest| latest.status() == "deployed" && trusted.includes(latest));
        let latest =
            latest.ok_or_else(|| format!("release {} was changed while it was deployed", self.request.name))?;
        self.inventory.settle(&history, &latest.objects()?).await?;
        fleet.verified.lock().entry(owner.to_owned()).or_default().insert(proof(&latest));
        Ok(latest)
    }

    /// Records the release in the current tracker, and returns its merged values.
    async fn register(&self) -> Result<Value> {
        let (Inventory { writer, target, .. }, request) = (&self.inventory, &self.request);
        let hub = writer.fleet.client_as("", writer.actor)?;
        let loaded = values::load(&hub, &request.sources, self.app_namespace, &request.namespace).await;
        let release = Release {
            target: target.clone(),
            component: self.inventory.component.unwrap_or_default().to_owned(),
            creates_namespace: request.options.create_namespace,
            skips_hooks: request.options.skip_hooks,
            sources: request.sources.clone(),
            values_digest: loaded.as_ref().map(|it| sha256(&json::to_vec(&it.merged))).unwrap_or_default(),
        };
        let mut dispatcher = self.inventory.dispatcher.lock().await;
        let known = dispatcher.trackers.current.as_ref().map(Release::all).unwrap_or_default();
        if let Some(other) = known.iter().find(|it| it.target == *target && it.component != release.component) {
            return Err(format!("release {} already belongs to component {}", target.name, other.component).into());
        }
        dispatcher.update(Slot::Current, |tracker| release.store(tracker)).await?;
        let loaded = loaded?;
        super::provenance::track_optional_sources(&mut dispatcher, target, &request.sources, &loaded).await?;
        drop(dispatcher);
        loaded.require_trust(*writer).await?;
        let mut values = loaded.merged;
        if request.sources.iter().any(|source| source.is_secret) {
            writer.fleet.journal.redactor(writer.owner).lock().note_values(&values);
        }
        values::merge(&mut values, request.values.clone());
        Ok(values)
    }

    /// Returns the history, after marking an interrupted operation of this Application as failed.
    async fn recover(&self) -> Result<History> {
        let (inventory, name) = (&self.inventory, &self.request.name);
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
        let created = pending.secret.meta_str("creationTimestamp").parse::<Timestamp>();
        created.is_ok_and(|created| {
            clock::now().duration_since(created).as_secs_f64() > self.settings.timeout.as_secs_f64()
        })
    }

    async fn download(&self) -> Result<Chart> {
        let writer = self.inventory.writer;
        writer.check_egress()?;
        let hub = writer.fleet.client_as("", writer.actor)?;
        let credentials = auth::load(&hub, &self.request, self.app_namespace).await?;
        let archive = download::archive(&self.request, &credentials).await?;
        Ok(runtime::runner::compute(|| Chart::read(archive))?)
    }

    async fn run(&self, action: Action, chart: &Chart, values: &Value) -> Result<()> {
        let options = &self.request.options;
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
        let command = Command::Deploy(Deployment {
            is_upgrade: action == Action::Upgrade,
            options,
            description: &plan::description(chart, values),
            creates_namespace: options.create_namespace && namespace.is_err_and(|error| error.is_not_found()),
            skips_schema: chart.has_external_schema,
            archive: &chart.archive,
            values: &input::encode(values),
        });
        process::run(&self.settings, &command, &Gatekeeper::new(&self.inventory, HashSet::new()).expecting(values))
            .await
    }

    fn warn(&self, message: &str) {
        let Writer { fleet, owner, .. } = self.inventory.writer;
        fleet.journal.note_warning(owner, format!("release {}: {message}", self.request.name));
    }
}
