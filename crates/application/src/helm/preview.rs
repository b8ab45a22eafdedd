//! Renders charts for previews, with the user's Helm and the user's permissions. Nothing is written.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use client::resources::SECRETS;
use client::{Client, Response};
use confidential::Redactor;
use futures_util::FutureExt;
use http::{Method, StatusCode};
use object::{Map, Value, json, map};

use super::archive::Chart;
use super::auth::{self, Credentials};
use super::command::{Command, Deployment};
use super::error::{Error, Result};
use super::gatekeeper::{forward, rejection};
use super::plan::{self, Action, History};
use super::record::{Record, secret_name};
use super::request::{Location, Request};
use super::settings::{self, Settings};
use super::tracked::{Release, Target};
use super::versions::Deployed;
use super::{deploy, download, input, inventory, is_parsable, process, sha256, values};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec::{list, text};
use crate::api::view::SpecView;
use crate::merge::three_way::owner_of;
use crate::multicluster::Fleet;
use crate::policy::Policies;
use crate::render::{Context, cluster_version};
use crate::tracker::{Entry, Tracker};

/// The calls of `helm.#Render` that a preview has met, and their results so far.
#[derive(Default)]
pub(crate) struct Charts {
    calls: Vec<(Call, Option<Result<Rendered>>)>,
    /// The values that were read from Secrets.
    pub redactor: Redactor,
}

#[derive(PartialEq)]
struct Call {
    arguments: Value,
    component: String,
    context: Context,
}

/// A release as a version would leave it.
#[derive(Default)]
pub(crate) struct Rendered {
    target: Target,
    /// The result of the call.
    result: Value,
    /// A sentence about Helm's operation, if there would be one.
    pub operation: Option<String>,
    /// The reasons why the manager's result may be another one.
    pub doubts: Vec<String>,
    /// The objects that adopting the release would drop. No tracker lists them yet.
    pub dropped: Vec<Entry>,
    /// For a rollback, the objects of the latest revision, which may have failed.
    replaced: Vec<Value>,
}

/// Everything that a chart is rendered from, apart from its component.
pub(crate) struct Previewer<'a> {
    /// The user's files. Their ConfigMaps and Secrets take precedence over those in the cluster.
    pub files: &'a [Value],
    pub installation: Option<Installation<'a>>,
}

/// The state of an Application in its clusters.
#[derive(Clone, Copy)]
pub(crate) struct Installation<'a> {
    pub fleet: &'a Fleet,
    /// `NAMESPACE/NAME` of the Application.
    pub owner: &'a str,
    pub policies: &'a Policies,
    /// The root tracker, if the user can read it.
    pub root: Option<&'a Tracker>,
    /// Whether the version is a rollback to one that was deployed before.
    pub is_pinned: bool,
    /// The Application in each revision that has succeeded.
    pub succeeded: &'a [&'a Value],
}

/// Returns whether an entry is for the Secret with a revision of a release.
pub(crate) fn is_revision(entry: &Entry) -> bool {
    Target::of_record(entry).is_some()
}

impl Charts {
    /// Returns the result of a call. An unknown call has none until [`Previewer::render`] has run.
    pub fn result(&mut self, arguments: &Value, component: &str, context: &Context) -> Option<Result<&Value, &Error>> {
        let call = Call { arguments: arguments.clone(), component: component.to_owned(), context: context.clone() };
        let Some(known) = self.calls.iter().position(|(known, _)| *known == call) else {
            self.calls.push((call, None));
            return None;
        };
        Some(self.calls.get(known)?.1.as_ref()?.as_ref().map(|rendered| &rendered.result))
    }

    pub fn rendered(&self) -> impl Iterator<Item = &Rendered> {
        self.calls.iter().filter_map(|(_, result)| result.as_ref()?.as_ref().ok())
    }

    /// Returns the manifest that a rollback would replace with that of an entry.
    pub fn replaced(&self, entry: &Entry) -> Option<&Value> {
        let id = &entry.identity;
        let releases = self.rendered().filter(|rendered| rendered.target.cluster == entry.cluster);
        releases.flat_map(|rendered| &rendered.replaced).find(|it| {
            it.kind() == id.kind.kind
                && it.name() == id.name
                && (id.namespace.is_empty() || it.namespace() == id.namespace.as_str())
        })
    }

    /// Returns whether an entry is for a revision of a rendered release.
    pub fn has_revision(&self, entry: &Entry) -> bool {
        Target::of_record(entry).is_some_and(|target| self.rendered().any(|rendered| rendered.target == target))
    }
}

impl Previewer<'_> {
    /// Renders the charts that have no result yet. Returns whether there were any.
    pub async fn render(&self, charts: &mut Charts) -> bool {
        let mut has_rendered = false;
        for (call, result) in charts.calls.iter_mut().filter(|(_, result)| result.is_none()) {
            let redactor = &mut charts.redactor;
            let rendered = Box::pin(self.release(call, redactor)).await;
            *result = Some(match rendered {
                Ok(it) => Ok(Rendered { doubts: it.doubts.iter().map(|doubt| redactor.redact(doubt)).collect(), ..it }),
                Err(error) => Err(redactor.redact(&error.to_string()).into()),
            });
            has_rendered = true;
        }
        has_rendered
    }

    /// Returns the names of the releases in a tracker whose `valuesFrom` sources have changed since their steps ran.
    pub async fn with_changed_values(
        files: &[Value],
        hub: &Client,
        tracker: &Tracker,
        app_namespace: &str,
    ) -> Vec<String> {
        let (files, mut changed) = (Previewer { files, installation: None }.stored_files(), Vec::new());
        for Release { target, sources, values_digest, .. } in Release::all(tracker) {
            // The manager also ignores sources that it cannot load.
            let loaded = values::load_among(&files, Some(hub), &sources, [app_namespace, &target.namespace]).await;
            if !sources.is_empty() && loaded.is_ok_and(|it| sha256(&json::to_vec(&it.merged)) != values_digest) {
                changed.push(target.name);
            }
        }
        changed
    }

    /// Follows the decisions of a workflow step.
    async fn release(&self, call: &Call, redactor: &mut Redactor) -> Result<Rendered> {
        let Call { arguments, component, context } = call;
        let request = &deploy::parse(arguments, component, context, None)?;
        let mut target = Target {
            cluster: context.cluster.as_str().into(),
            namespace: request.namespace.clone(),
            name: request.name.clone(),
        };
        let Some(Installation { fleet, owner, policies, root, is_pinned, .. }) = self.installation else {
            let helm = Helm::locate(request, &target)?;
            let values = self.values(request, context, redactor).await?;
            let chart = self.download(request, context, None).await?;
            return Rendered::of(&target, &helm.template(&chart, &values, &Value::Null).await?, None);
        };
        target.cluster = fleet.name_now(&context.cluster);
        let client = fleet.client_as(&target.cluster, None)?;
        let history = inventory::history(&client, &target).await?;
        let values = self.values(request, context, redactor).await;
        let wanted = deploy::wanted(request, &context.revision, &target, values.as_ref().ok());
        let all = root.map(Deployed::all).unwrap_or_default();
        let recorded = wanted.find(&all).filter(|it| is_pinned || it.values_digest == wanted.values_digest);
        if let Some(recorded) = recorded {
            let name = secret_name(&target.name, recorded.revision);
            let stored = client.api(&SECRETS).find(&target.namespace, &name).await?.and_then(Record::read);
            match (plan::restore(recorded, history.latest.as_ref(), stored.as_ref()), &history.latest, &stored) {
                (Some(Action::Keep), Some(latest), _) => return Rendered::of(&target, latest, None),
                (Some(action), latest, Some(stored)) if is_pinned => {
                    let replaced = latest.as_ref().map(Record::objects).transpose()?.unwrap_or_default();
                    let sentence = operation(action, request, &target, stored);
                    return Ok(Rendered { replaced, ..Rendered::of(&target, stored, Some(sentence))? });
                }
                _ if recorded.values_digest == wanted.values_digest => {}
                _ => {
                    return Err(format!(
                        "Helm no longer has revision {}, and the values may have changed",
                        recorded.revision
                    )
                    .into());
                }
            }
        }

        let retained = match is_pinned {
            true => super::siblings::retained_values(fleet, None, &wanted, &all).await?,
            false => None,
        };
        if let Some(values) = retained.as_ref().filter(|_| request.sources.iter().any(|source| source.is_secret)) {
            redactor.note_values(values);
        }
        let (helm, values) = (Helm::locate(request, &target)?, retained.map_or(values, Ok)?);
        let chart = match self.download(request, context, wanted.find_chart(&all)).await {
            Err(error @ Error::Download(download::Error::Missing(_))) => {
                let latest = history.latest.as_ref().filter(|latest| wanted.unchanged(&all, latest).is_some());
                return Rendered::of(&target, latest.ok_or(error)?, None);
            }
            chart => chart?,
        };
        let is_own = history.secrets.last().and_then(owner_of).is_some_and(|it| it == owner);
        let action = plan::decide(&history, is_own, true, &chart, &values);
        let is_adoption = action == Action::Upgrade && !is_own;
        if let Some(latest) = history.latest.as_ref().filter(|it| is_adoption && it.chart("name") != chart.name) {
            let mut secret = latest.manifest();
            secret.set_at(&["metadata", "labels", names::COMPONENT], component.as_str().into());
            if !policies.rights(&secret).take_over {
                let (name, other) = (&target.name, latest.chart("name"));
                return Err(format!(
                    "release {name} exists with chart {other}, and replacing it needs a take-over policy"
                )
                .into());
            }
        }
        let (mut doubts, is_blind_rollback) = (Vec::new(), is_pinned && root.is_none());
        if is_blind_rollback {
            let name = &target.name;
            doubts.push(format!(
                "release {name} is rendered from its spec, because the revision that it would restore is not visible"
            ));
        }
        if let (Action::Keep, Some(latest)) = (action, &history.latest) {
            return Ok(Rendered { doubts, ..Rendered::of(&target, latest, None)? });
        }
        let skipped = plan::skipped_hooks(&history).join(", ");
        if action == Action::Upgrade && !request.options.skip_hooks && !skipped.is_empty() {
            let name = &target.name;
            doubts.push(format!("the installation of release {name} did not complete, and an upgrade does not run its post-install hooks: {skipped}"));
        }
        let next = match helm.dry_run(action, &chart, &values, &client).await {
            Ok(next) => next,
            // The cluster may lack a CRD that the chart or an earlier step installs.
            Err(error) => {
                let version = fleet.version(&target.cluster).await.unwrap_or_default();
                doubts.push(format!(
                    "release {} is rendered without its cluster, where the dry run failed: {error}",
                    target.name
                ));
                helm.template(&chart, &values, &version).await?
            }
        };
        let shown = if is_blind_rollback && action == Action::Upgrade { Action::Rollback(0) } else { action };
        let mut rendered = Rendered::of(&target, &next, Some(operation(shown, request, &target, &next)))?;
        if is_adoption {
            rendered.dropped = dropped(&history, &next, &target)?;
        }
        Ok(Rendered { doubts, ..rendered })
    }

    fn hub(&self) -> Result<Option<Client>> {
        Ok(self.installation.map(|it| it.fleet.client_as("", None)).transpose()?)
    }

    /// Returns the ConfigMaps and Secrets among the files, as a server would store them.
    pub fn stored_files(&self) -> Vec<Value> {
        let stored = |file: &Value| {
            let mut file = file.clone();
            let texts = file.remove_at(&["stringData"]).unwrap_or_default();
            for (key, text) in texts.as_object().into_iter().flat_map(Map::iter) {
                file.set_at(&["data", key], STANDARD.encode(text.as_str().unwrap_or_default()).into());
            }
            file
        };
        self.files.iter().filter(|file| file.api_version() == "v1").map(stored).collect()
    }

    async fn values(&self, request: &Request, context: &Context, redactor: &mut Redactor) -> Result<Value> {
        let (files, hub, namespaces) =
            (self.stored_files(), self.hub()?, [&*context.app_namespace, &request.namespace]);
        let loaded = values::load_among(&files, hub.as_ref(), &request.sources, namespaces).await;
        if request.sources.iter().any(|source| source.is_secret) {
            // A rollback restores the values of a Secret that no longer exists, so the attempt is noted too.
            redactor.note_values(loaded.as_ref().map_or(&Value::Null, |loaded| &loaded.merged));
        }
        let mut values = loaded?.merged;
        values::merge(&mut values, request.values.clone());
        Ok(values)
    }

    async fn download(&self, request: &Request, context: &Context, recorded: Option<&Deployed>) -> Result<Arc<Chart>> {
        let credentials = self.credentials(request, context).await?;
        let version = recorded.map_or(&request.version, |recorded| &recorded.chart_version).clone();
        let digest = recorded.map(|recorded| recorded.chart_digest.as_str()).filter(|digest| !digest.is_empty());
        Ok(download::chart(&Request { version, ..request.clone() }, &credentials, digest, "preview").await?)
    }

    /// Users preview files that they have not reviewed yet. Such a file must not send a Secret to a host of its choice.
    async fn credentials(&self, request: &Request, context: &Context) -> Result<Credentials> {
        let Some((namespace, name)) = &request.auth else { return Ok(Credentials::default()) };
        if let Some(secret) = values::among(&self.stored_files(), "Secret", namespace, name) {
            return auth::of(secret, request);
        }
        let succeeded = self.installation.iter().flat_map(|it| it.succeeded);
        let components = succeeded.flat_map(|application| SpecView::of(application).components.iter());
        let mut known = components.filter_map(|it| Request::parse(it.properties, "a", &context.namespace).ok());
        let is_known = known.any(|it| it.auth == request.auth && server(&it.location) == server(&request.location));
        match self.hub()?.filter(|_| is_known) {
            Some(hub) => auth::load(&hub, request, &context.app_namespace).await,
            None => Err(format!(
                "no deployed version uses Secret {namespace}/{name} for this repository; to use it, pass the Secret with --file"
            )
            .into()),
        }
    }
}

impl Rendered {
    fn of(target: &Target, revision: &Record, operation: Option<String>) -> Result<Self> {
        let mut resources = revision.objects()?;
        resources.push(revision.manifest());
        let result = map! { "resources" => resources, "notes" => revision.notes() }.into();
        Ok(Rendered { target: target.clone(), result, operation, ..Rendered::default() })
    }
}

/// Runs Helm for one release.
struct Helm<'a> {
    settings: Settings,
    request: &'a Request,
    target: &'a Target,
}

impl<'a> Helm<'a> {
    fn locate(request: &'a Request, target: &'a Target) -> Result<Self> {
        let settings = settings::configured().unwrap_or_default();
        settings.locate().map_err(|_| "the helm program is not on PATH")?;
        Ok(Helm { settings, request, target })
    }

    /// Renders the next revision with the cluster's capabilities and `lookup`.
    async fn dry_run(&self, action: Action, chart: &Arc<Chart>, values: &Value, client: &Client) -> Result<Record> {
        let command = Command::DryRun(self.deployment(action, chart, values));
        let handle = |request| read(Some(client), request).boxed();
        let output = process::output(&self.settings, &command, self.target, handle).await?;
        let content = is_parsable(output.as_bytes()).then(|| json::parse(output.as_bytes()).ok()).flatten();
        Ok(Record::unstored(self.target, content.ok_or("the output of helm is too large, or is not JSON")?))
    }

    /// Renders the first revision for a cluster whose `/version` is given or assumed.
    async fn template(&self, chart: &Arc<Chart>, values: &Value, version: &Value) -> Result<Record> {
        let deployment = self.deployment(Action::Install, chart, values);
        let command = Command::Template { deployment, kubernetes: text(&cluster_version(version), "gitVersion") };
        let handle = |request| read(None, request).boxed();
        let manifest = process::output(&self.settings, &command, self.target, handle).await?;
        let chart = map! { "metadata" => map! { "name" => chart.name.as_str(), "version" => chart.version.as_str() } };
        let content = map! { "name" => self.target.name.as_str(), "chart" => chart, "manifest" => manifest };
        Ok(Record::unstored(self.target, content.into()))
    }

    fn deployment(&self, action: Action, chart: &Arc<Chart>, values: &Value) -> Deployment {
        Deployment {
            is_upgrade: action == Action::Upgrade,
            options: self.request.options.clone(),
            description: plan::description(chart, values),
            creates_namespace: false,
            chart: chart.clone(),
            values: input::encode(values),
        }
    }
}

/// Forwards a request of Helm if it only reads.
async fn read(client: Option<&Client>, request: http::Request<Bytes>) -> Response {
    let Some(client) = client.filter(|_| request.method() == Method::GET) else {
        return rejection(StatusCode::FORBIDDEN, "a preview only reads");
    };
    forward(client, request).await.unwrap_or_else(|error| rejection(StatusCode::BAD_GATEWAY, &error.to_string()))
}

/// Describes the operation that results in a revision, with the Jobs and Pods that its hooks run. A rollback to 0 is one to an
/// unknown revision.
fn operation(action: Action, request: &Request, target: &Target, revision: &Record) -> String {
    let chart = format!("chart {} {}", revision.chart("name"), revision.chart("version"));
    let change = match action {
        Action::Install => format!("installed with {chart}"),
        Action::Rollback(0) => "rolled back".to_owned(),
        Action::Rollback(number) => format!("rolled back to revision {number} with {chart}"),
        Action::Keep | Action::Upgrade => format!("upgraded with {chart}"),
    };
    describe(target, &change, action.verb(), (!request.options.skip_hooks).then_some(revision))
}

/// Describes a change of a release, with the Jobs and Pods that the hooks of a revision run for Helm's `verb`.
pub(super) fn describe(target: &Target, change: &str, verb: &str, revision: Option<&Record>) -> String {
    let place = if target.cluster.is_empty() { String::new() } else { format!(" in cluster {}", target.cluster) };
    let mut sentence = format!("release {}/{}{place} would be {change}", target.namespace, target.name);
    for event in ["pre", "post"].map(|phase| format!("{phase}-{verb}")) {
        let hooks = revision.into_iter().flat_map(Record::hooks);
        let runs =
            hooks.filter(|hook| list(hook, &["events"]).contains(&event.as_str().into()) && inventory::is_run(hook));
        sentence.extend(
            runs.map(|hook| format!("; the {event} hook {} {} would run", text(hook, "kind"), text(hook, "name"))),
        );
    }
    sentence
}

/// Returns the objects of the latest revision that the `next` one lacks.
fn dropped(history: &History, next: &Record, target: &Target) -> Result<Vec<Entry>> {
    let entries = |record: &Record| -> Result<Vec<Entry>> {
        let objects = record.objects()?;
        Ok(objects
            .iter()
            .filter_map(Entry::of)
            .map(|entry| Entry { cluster: target.cluster.clone(), ..entry })
            .collect())
    };
    let (mut before, after) = (history.latest.as_ref().map(entries).transpose()?.unwrap_or_default(), entries(next)?);
    before.retain(|entry| after.iter().all(|other| other.key() != entry.key()));
    Ok(before)
}

/// Returns the scheme and the authority of a location, as they are written.
fn server(location: &Location) -> Vec<&str> {
    match location {
        Location::Archive(url) | Location::Repository { url, .. } => url.split('/').take(3).collect(),
        Location::Registry(reference) => reference.split('/').take(1).collect(),
    }
}
