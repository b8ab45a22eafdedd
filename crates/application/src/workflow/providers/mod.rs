//! Executes the provider calls that use a cluster or the network.
//!
//! Every request to a cluster is made with the Application's permissions, and every applied object is tracked.

mod config;
pub(super) mod email;
mod endpoints;
mod http;
mod kube;
pub(super) mod metrics;
mod query;

use std::time::Duration;
use tokio::time::Instant;

use object::{Value, json, map};
use tokio::sync::Mutex;

use super::upgrade;
use crate::api::spec::Component;
use crate::cue_template::Call;
use crate::cue_template::registry::{Function, Io};
use crate::dispatch::Dispatcher;
use crate::dispatch::write::Writer;
use crate::egress;
use crate::health::observe::Live;
use crate::helm;
use crate::render::{Context, Definitions, Environment, Interruption, render_in};

/// After this time a session starts no further call, so that one reconciliation cannot last indefinitely.
const TIME_LIMIT: Duration = Duration::from_secs(120);

/// The reason why a step or a provider call failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Cluster(#[from] client::Error),
    #[error(transparent)]
    Egress(#[from] egress::Error),
    #[error(transparent)]
    Dispatch(#[from] crate::dispatch::Error),
    #[error(transparent)]
    Helm(#[from] helm::Error),
    #[error(transparent)]
    Render(#[from] crate::render::Error),
    #[error(transparent)]
    Policy(#[from] crate::policy::Error),
    #[error(transparent)]
    Step(#[from] super::builtin::Error),
    #[error("component {name}: {source}")]
    Component { name: String, source: Box<Error> },
    #[error("too many calls to external endpoints are in progress")]
    Busy,
    #[error("{0}")]
    Other(String),
}

impl Error {
    /// Returns whether the step should wait and repeat the call, rather than count a failure.
    pub(super) fn is_transient(&self) -> bool {
        match self {
            Error::Dispatch(error) => error.is_transient(),
            Error::Component { source, .. } => source.is_transient(),
            Error::Helm(error) => error.is_transient(),
            error => matches!(error, Error::Busy),
        }
    }

    /// Returns whether the call has failed after a side effect, so that the step is not retried.
    pub(super) fn is_final(&self) -> bool {
        matches!(self.cause(), Error::Helm(helm::Error::Failed(_)))
    }

    /// Returns what the call is doing, if it continues in the background and nothing is wrong.
    pub(super) fn activity(&self) -> Option<&str> {
        match self.cause() {
            Error::Helm(helm::Error::Running(activity)) => Some(activity),
            _ => None,
        }
    }

    fn cause(&self) -> &Error {
        match self {
            Error::Component { source, .. } => source.cause(),
            error => error,
        }
    }
}

impl From<crate::cue_template::Error> for Error {
    fn from(error: crate::cue_template::Error) -> Self {
        Error::Render(error.into())
    }
}

impl From<cue::Error> for Error {
    fn from(error: cue::Error) -> Self {
        Error::Render(error.into())
    }
}

impl From<String> for Error {
    fn from(message: String) -> Self {
        Error::Other(message)
    }
}

impl From<&str> for Error {
    fn from(message: &str) -> Self {
        Error::Other(message.to_owned())
    }
}

type Result<T = Value, E = Error> = std::result::Result<T, E>;

/// Access to the clusters on behalf of one Application.
pub struct Session<'a, 'b, 'c> {
    pub context: &'a Context,
    pub writer: Writer<'a>,
    pub dispatcher: &'a Mutex<&'b mut Dispatcher<'c>>,
    pub started: Instant,
}

impl Session<'_, '_, '_> {
    /// Renders a component and executes the provider calls of its templates.
    pub async fn render(
        &self,
        component: &Component,
        definitions: &dyn Definitions,
        live: Option<&Live>,
        environment: &mut Environment<'_>,
    ) -> Result<Vec<Value>> {
        let revision = &self.context.revision;
        environment.hash =
            upgrade::hash_input(component, environment.hash, revision, &self.dispatcher.lock().await.trackers);
        live.into_iter().for_each(|live| self.note_template_input(&live.to_value()));
        if !component.traits.is_empty() {
            // Traits receive the objects of a `ref-objects` component in `context.output`.
            definitions.referred(&component.name).iter().for_each(|object| self.note_template_input(object));
        }
        loop {
            match render_in(component, definitions, self.context, live, environment) {
                Ok(mut objects) => {
                    if upgrade::concerns(component, definitions) {
                        upgrade::preserve(&mut objects, &self.dispatcher.lock().await.trackers);
                    }
                    return Ok(objects);
                }
                Err(Interruption::Failed(error)) => return Err(error.into()),
                Err(Interruption::Call(call)) => {
                    let result = match call.function {
                        Function::Io(Io::Helm) => Box::pin(self.install_chart(&call, component)).await,
                        _ => Box::pin(self.call(&call)).await.inspect(|result| self.note_template_input(result)),
                    };
                    let result = result
                        .map_err(|error| Error::Component { name: component.name.clone(), source: Box::new(error) })?;
                    environment.answer(*call, result);
                }
            }
        }
    }

    /// Notes whether the template of a component receives a Secret, which it can copy into any object.
    fn note_template_input(&self, input: &Value) {
        if super::taint::has_secret_data(input) {
            self.writer.fleet.journal.note_disclosure(self.writer.owner, &Value::Null);
        }
    }

    async fn install_chart(&self, call: &Call, component: &Component) -> Result {
        Ok(helm::deploy(&call.arguments, &component.name, self.context, self.writer, self.dispatcher).await?)
    }

    /// Fails if the session has used up its time.
    pub fn check_time(&self) -> Result<()> {
        match self.started.elapsed() > TIME_LIMIT {
            true => Err(format!("the provider calls took longer than {TIME_LIMIT:?}").into()),
            false => Ok(()),
        }
    }

    /// Prepares a call to an external endpoint, which may be slow. The controller's worker serves others meanwhile.
    pub(super) fn begin_egress(&self) -> Result<()> {
        self.writer.check_egress()?;
        self.writer.fleet.journal.forget_copies(self.writer.owner);
        if runtime::internal::release_worker(&self.writer.party()) { Ok(()) } else { Err(Error::Busy) }
    }

    /// Executes a call and returns its result; null if it has none.
    pub async fn call(&self, call: &Call) -> Result {
        let Function::Io(function) = call.function else {
            return Err("only workflow steps can call this function".into());
        };
        self.check_time()?;
        // The call may change managed objects without the dispatcher.
        self.writer.fleet.journal.forget_copies(self.writer.owner);
        let arguments = &call.arguments;
        let cluster = string(arguments, &["cluster"]);
        let (value, resource) = (field(arguments, "value"), field(arguments, "resource"));
        let named = |name: &str, result: Value| Value::from(map! { name => result });
        // Templates test `err` of these functions to find out whether an object exists.
        let reported = |error: Error| Value::from(map! { "value" => value.clone(), "err" => error.to_string() });
        let result = match function {
            Io::Apply => named("value", self.apply(cluster, kube::patched(value.clone(), call)?).await?),
            Io::ApplyAll => {
                named("value", self.apply_all(cluster, items(arguments, &["value"]).to_vec()).await?.into())
            }
            Io::Patch => named("result", self.patch_and_apply(cluster, value, call).await?),
            Io::Read => self.get(cluster, value).await.map_or_else(reported, |live| named("value", live)),
            Io::List => self.select(cluster, arguments).await.map_or_else(reported, |list| named("values", list)),
            Io::Delete => self.delete_selected(cluster, arguments).await.map_or_else(reported, |()| Value::Null),
            Io::ResourceApply => self.apply(cluster, resource.clone()).await?,
            Io::ResourceGet => self.get(cluster, resource).await?,
            Io::ResourceList => self.select(cluster, arguments).await?,
            Io::ResourcePatch => self.patch(cluster, resource, field(arguments, "patch")).await?,
            Io::ClusterVersion => self.writer.fleet.version(cluster).await?,
            Io::ListClusters => {
                let mut clusters = self.writer.fleet.select(&[]);
                clusters.retain(|name| !matches!(name.as_str(), "" | "local"));
                clusters.retain(|name| self.writer.fleet.admit(name, self.writer.actor).is_ok());
                named("outputs", named("clusters", clusters.into()))
            }
            Io::CreateConfig => self.create_config(arguments).await.map(|()| Value::Null)?,
            Io::DeleteConfig => self.delete_config(arguments).await.map(|()| Value::Null)?,
            Io::ReadConfig => named("config", self.read_config(arguments).await?),
            Io::ListConfig => named("configs", self.list_configs(arguments).await?),
            Io::Events => named("list", self.events(cluster, value).await?),
            Io::Resources | Io::AppliedResources | Io::CollectPods | Io::CollectServices | Io::Endpoints => {
                named("list", self.query(function, field(arguments, "app")).await?)
            }
            Io::Helm => return Err("only a component or a trait can install a Helm chart".into()),
            Io::Http => self.request(arguments).await?,
            Io::Log => {
                if let Some(data) = arguments.get("data") {
                    let data = self.writer.fleet.journal.redact(self.writer.owner, &json::to_string(data));
                    tracing::info!(application = self.writer.owner, data, "workflow step log");
                }
                Value::Null
            }
        };
        self.writer.fleet.journal.note_secrets(self.writer.owner, &result);
        Ok(result)
    }
}

pub(super) fn field<'a>(value: &'a Value, name: &str) -> &'a Value {
    value.get(name).unwrap_or(&Value::Null)
}

pub(super) fn string<'a>(value: &'a Value, path: &[&str]) -> &'a str {
    value.str_at(path).unwrap_or_default()
}

pub(super) fn items<'a>(value: &'a Value, path: &[&str]) -> &'a [Value] {
    value.at(path).and_then(Value::as_array).unwrap_or_default()
}

/// Returns a duration argument, or `None` if it is absent or empty.
pub(super) fn duration(arguments: &Value, name: &str) -> Result<Option<Duration>> {
    let text = arguments.str_at(&[name]).filter(|text| !text.is_empty());
    text.map(|text| object::duration::extended(text).map_err(|error| format!("invalid {name}: {error}").into()))
        .transpose()
}

/// Returns the smallest object that identifies a resource.
pub(super) fn reference(api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    map! { "apiVersion" => api_version, "kind" => kind, "metadata" => map! { "namespace" => namespace, "name" => name } }.into()
}
