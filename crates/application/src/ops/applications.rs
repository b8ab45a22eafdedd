//! The operations that the command line and the console share. Each result is the JSON that a command prints.

use std::sync::Arc;

use client::{Client, ListParams};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use object::{Value, map};
use runtime::internal::Semantics;

use super::clusters::{Clusters, LOCAL, Unreadable, cluster_name, in_time, part, reported};
use super::compare::{self, Rendered};
use super::forecast::Forecast;
use super::rollback::{self, RollbackRequest};
use super::seen::Seen;
use super::workflow::{self, Control};
use super::{Error, OperationError, diff, get, held, history, pod, resources, status};
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::api::suggestion::did_you_mean;
use crate::helm;
use crate::multicluster::{Connector, Fleet};
use crate::tracker::Trackers;

/// The result of an operation.
type Outcome<'a> = BoxFuture<'a, Result<Value, OperationError>>;

/// The Applications of a cluster, with the permissions of a client. Those of a namespace's admin are sufficient.
#[derive(Clone)]
pub struct Applications {
    pub(super) client: Client,
    connector: Arc<dyn Connector>,
    cluster_namespace: String,
    semantics: Semantics,
}

/// A fleet, and the reason why it lacks the member clusters.
pub(super) struct Connected {
    fleet: Arc<Fleet>,
    denial: Option<String>,
}

impl Connected {
    pub(super) fn clusters(&self) -> Clusters<'_> {
        Clusters { fleet: &self.fleet, denial: self.denial.as_deref() }
    }
}

impl Applications {
    /// Creates the operations. `cluster_namespace` has the Secrets of member clusters, which `connector` connects to.
    pub fn new(client: Client, connector: Arc<dyn Connector>, cluster_namespace: &str) -> Self {
        Applications {
            client,
            connector,
            cluster_namespace: cluster_namespace.to_owned(),
            semantics: Semantics::default(),
        }
    }

    /// Returns the same operations for a client with a value of `--semantics`. A later value of the manager takes precedence.
    #[must_use]
    pub fn with_semantics(self, semantics: Semantics) -> Self {
        Applications { semantics, ..self }
    }

    /// Returns the same operations with another client for the local cluster.
    #[must_use]
    pub fn with_client(self, client: Client) -> Self {
        Applications { client, ..self }
    }

    /// Returns the Events and the last log lines of a Pod.
    pub fn pod<'a>(&'a self, cluster: &'a str, namespace: &'a str, name: &'a str) -> Outcome<'a> {
        Box::pin(async move {
            let connected = self.connect(cluster != LOCAL).await?;
            match connected.clusters().client(cluster) {
                Ok(client) => Ok(pod::read(&client, namespace, name).await?),
                Err(Unreadable::NotVisible(why) | Unreadable::Failed(why)) => Err(OperationError::rejected(why)),
            }
        })
    }

    /// Returns the Helm releases of an Application with their revisions.
    pub fn releases<'a>(&'a self, namespace: &'a str, name: &'a str) -> Outcome<'a> {
        Box::pin(async move {
            let (_, trackers, connected) = self.deployed(namespace, name).await?;
            let clusters = connected.clusters();
            let describe = |[cluster, namespace, name]: [String; 3]| async move {
                let revisions = in_time(async {
                    let client = clusters.client(&cluster)?;
                    Ok(helm::history::revisions(&client, &namespace, &name).await?)
                });
                let revisions = part(revisions.await);
                named(&namespace, &name, map! { "cluster" => cluster_name(&cluster), "revisions" => revisions }.into())
            };
            Ok(join_all(helm::history::releases(&trackers).into_iter().map(describe)).await.into())
        })
    }

    /// Returns the workflow, the tree of clusters, components, objects and Pods, the drift and the held objects.
    pub fn status<'a>(&'a self, namespace: &'a str, name: &'a str) -> Outcome<'a> {
        Box::pin(async move {
            let (application, trackers, connected) = self.deployed(namespace, name).await?;
            Ok(status::read(&self.client, connected.clusters(), &application, &trackers).await)
        })
    }

    /// Returns the revisions, and the recorded rollouts and rollbacks.
    pub fn history<'a>(&'a self, namespace: &'a str, name: &'a str) -> Outcome<'a> {
        Box::pin(async move {
            let application = get(&self.client, namespace, name).await?;
            Ok(history::describe(&application, &rollback::history(&self.client, &application).await?))
        })
    }

    /// Compares two revisions. The default for `to` is the current one.
    pub fn compare<'a>(&'a self, namespace: &'a str, name: &'a str, from: &'a str, to: Option<&'a str>) -> Outcome<'a> {
        Box::pin(async move {
            let application = get(&self.client, namespace, name).await?;
            let revisions = Revision::list(&self.client, &application).await?;
            let find = |wanted: &str| -> Result<Revision, Error> {
                let found = history::find(&application, &revisions, wanted).map_err(Error::Rejected)?;
                Ok(Revision::decode(found.object.clone())?)
            };
            let (from, to) = (find(from)?, find(to.unwrap_or(history::current(&application)))?);
            let connected = self.connect(true).await?;
            Ok(compare::revisions(&self.client, &from, &to, &connected.clusters().directory(&application)).await)
        })
    }

    /// Returns the drift that has not been corrected, as changes.
    pub fn drift<'a>(&'a self, namespace: &'a str, name: &'a str) -> Outcome<'a> {
        Box::pin(async move {
            let (application, trackers, connected) = self.deployed(namespace, name).await?;
            let forecast = Forecast::of_deployed(&self.client, connected.clusters(), &application, &trackers, &[]);
            Ok(forecast.await?.to_value())
        })
    }

    /// Returns what applying `application` would change. `files` take precedence over the definitions in the cluster.
    pub fn plan<'a>(&'a self, application: &'a Value, files: &'a [Value]) -> Outcome<'a> {
        Box::pin(async move {
            let connected = self.connect(true).await?;
            Ok(diff::of_apply(&self.client, connected.clusters(), application, files).await?.to_value())
        })
    }

    /// Returns what a rollback would create, change, delete and hold. Nothing is written.
    pub fn preview_rollback<'a>(&'a self, namespace: &'a str, name: &'a str, to: Option<&'a str>) -> Outcome<'a> {
        Box::pin(async move {
            let application = get(&self.client, namespace, name).await?;
            let revisions = rollback::history(&self.client, &application).await?;
            let target = rollback::target(&self.client, self.semantics, &application, &revisions, to).await?;
            let (connected, next) = (self.connect(true).await?, rollback::rolled_back(application.clone(), &target));
            let mut preview = diff::forecast(&self.client, connected.clusters(), &next, &[]).await?.to_value();
            let (directory, mut rendered) = (connected.clusters().directory(&application), Vec::new());
            let from = history::latest(&application, &revisions);
            let current = revisions.iter().find(|it| it.name == from);
            let compared = Vec::from_iter(current.into_iter().chain([&target]));
            for revision in &compared {
                rendered.extend(Rendered::of(&self.client, revision, &directory).await.ok());
            }
            let spec = application.spec().cloned().unwrap_or_default();
            let spec = compare::specs(spec, target.spec(), &compared, &rendered).await;
            preview.set_at(&["spec"], spec);
            preview.set_at(&["rival"], rollback::rival_warning(&application).unwrap_or_default().into());
            preview.set_at(&["seen"], Seen::describe(&application));
            preview.set_at(&["from"], from.into());
            preview.set_at(&["to"], target.name.into());
            Ok(preview)
        })
    }

    /// Rolls back, and records who did so and why.
    pub fn rollback<'a>(&'a self, namespace: &'a str, name: &'a str, request: RollbackRequest<'a>) -> Outcome<'a> {
        Box::pin(async move {
            // A preview that fails must not prevent a rollback, which reports a missing target itself.
            let forecast =
                async { self.forecast_rollback(&get(&self.client, namespace, name).await?, request.to).await };
            if let Some(why) = Box::pin(forecast).await.ok().flatten().and_then(|forecast| forecast.rejection()) {
                return Err(OperationError::rejected(format!(
                    "failed to roll back application {name:?}: {why}; nothing was changed; \
                     choose another revision with --to, edit the spec, or delete that object if it has no data"
                )));
            }
            let requested = rollback::request(&self.client, self.semantics, namespace, name, request).await?;
            let mut result = requested.record.to_value();
            result.set_at(&["warnings"], requested.warnings.into());
            if requested.replaces_run {
                result.set_at(&["replacesRun"], true.into());
            }
            if requested.is_current {
                result.set_at(&["alreadyCurrent"], true.into());
            }
            Ok(named(namespace, name, result))
        })
    }

    /// Returns what a rollback would do, unless it has no target.
    pub(super) async fn forecast_rollback(
        &self,
        application: &Value,
        to: Option<&str>,
    ) -> Result<Option<Forecast>, Error> {
        let revisions = rollback::history(&self.client, application).await?;
        let Ok(target) = rollback::target(&self.client, self.semantics, application, &revisions, to).await else {
            return Ok(None);
        };
        let connected = self.connect(true).await?;
        let next = rollback::rolled_back(application.clone(), &target);
        Ok(Some(diff::forecast(&self.client, connected.clusters(), &next, &[]).await?))
    }

    /// Resumes one step or step group, or with `None` the whole workflow.
    pub fn resume<'a>(
        &'a self,
        namespace: &'a str,
        name: &'a str,
        step: Option<&'a str>,
        seen: Option<&'a Seen>,
    ) -> Outcome<'a> {
        let resumed = workflow::control_seen(&self.client, namespace, name, Control::Resume(step), seen);
        resumed.map(|steps| Ok(named(namespace, name, map! { "steps" => steps? }.into()))).boxed()
    }

    /// Approves the deletion of the held objects with the UIDs in `approve`, and releases those in `release`.
    pub fn decide_held<'a>(
        &'a self,
        namespace: &'a str,
        name: &'a str,
        approve: &'a [String],
        release: &'a [String],
        seen: Option<&'a Seen>,
    ) -> Outcome<'a> {
        Box::pin(async move {
            let application = get(&self.client, namespace, name).await?;
            let [approved, released] = held::decide(&self.client, &application, approve, release, seen).await?;
            Ok(named(namespace, name, map! { "approved" => approved, "released" => released }.into()))
        })
    }

    /// Returns a question that names the Application which a misspelt name most likely means, or an empty string.
    pub fn suggestion<'a>(&'a self, namespace: &'a str, name: &'a str) -> BoxFuture<'a, String> {
        Box::pin(async move {
            let params = ListParams { metadata_only: true, limit: 5000, ..ListParams::default() };
            let all =
                self.client.api(&APPLICATIONS).list(namespace, &params).await.map(|it| it.items).unwrap_or_default();
            did_you_mean(name, all.iter().map(Value::name))
        })
    }

    /// Reads an Application and its trackers, and connects to the clusters that they name.
    async fn deployed(&self, namespace: &str, name: &str) -> Result<(Value, Trackers, Connected), Error> {
        let application = get(&self.client, namespace, name).await?;
        let trackers = resources::trackers(&self.client, &application).await?;
        let has_members = resources::entries(&trackers).any(|entry| !entry.cluster.is_empty())
            || reported(&application).into_iter().any(|name| name != LOCAL);
        let connected = self.connect(has_members).await?;
        Ok((application, trackers, connected))
    }

    /// Returns the local cluster, and on request the member clusters whose Secrets the caller may read.
    pub(super) async fn connect(&self, with_members: bool) -> Result<Connected, Error> {
        let local = |denial| Connected { fleet: Fleet::local(&self.client), denial };
        if !with_members {
            return Ok(local(None));
        }
        let namespace = &self.cluster_namespace;
        match Fleet::read(&self.client, self.connector.clone(), namespace).await {
            Err(error) if error.is_forbidden() => {
                Ok(local(Some(format!("reading managed clusters requires permission to list Secrets in {namespace}"))))
            }
            fleet => Ok(Connected { fleet: fleet?, denial: None }),
        }
    }
}

fn named(namespace: &str, name: &str, mut result: Value) -> Value {
    result.set_at(&["namespace"], namespace.into());
    result.set_at(&["name"], name.into());
    result
}
