//! Handles the requests of one Helm operation. An object is recorded before it is written, and a deletion that the
//! guard might hold is left to garbage collection.

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use client::resources::SECRETS;
use client::{Client, Response};
use futures_util::TryStreamExt;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, StatusCode};
use keeper::internal::prune::Guard;
use keeper::internal::removal::{Clearance, Consumed, links};
use object::{Value, json, map};
use parking_lot::Mutex;

use super::error::Result;
use super::handover::{changed_key, claim, is_restored};
use super::inventory::{Inventory, Role, is_held, is_run};
use super::progress::{Deletion, Fate, Progress, is_of_secrets, is_watch};
use super::provenance::Trusted;
use super::record::{Record, parse_name};
use super::rollback::name_of;
use super::sha256;
use super::tracked::Target;
use crate::api::names;
use crate::api::runs::is_job;
use crate::api::spec::text;
use crate::dispatch::cause::Origin;
use crate::dispatch::lasting;
use crate::dispatch::run_once;
use crate::merge::three_way::PROTECTIONS;
use crate::policy::Stage;

const JSON: HeaderValue = HeaderValue::from_static("application/json");
const MERGE_PATCH: HeaderValue = HeaderValue::from_static("application/merge-patch+json");
const STRATEGIC_PATCH: HeaderValue = HeaderValue::from_static("application/strategic-merge-patch+json");
/// The time that the cluster has to begin a response.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Gatekeeper<'a, 'b, 'c> {
    pub inventory: &'a Inventory<'a, 'b, 'c>,
    pub guard: &'a Guard,
    pub progress: &'a Mutex<Progress>,
}

/// A create, update or patch.
struct Write {
    method: Method,
    /// The path of the object, or for a create that of its collection.
    path: String,
    query: String,
    content_type: HeaderValue,
    body: Value,
}

impl Gatekeeper<'_, '_, '_> {
    fn target(&self) -> &Target {
        &self.inventory.target
    }

    pub async fn handle(&self, request: Request<Bytes>) -> Response {
        let outcome = match request.method().clone() {
            Method::GET => self.read(request).await,
            Method::POST | Method::PUT | Method::PATCH => async { self.write(Write::parse(&request)?).await }.await,
            Method::DELETE => self.delete(request).await,
            method => Err(format!("method {method} is not allowed").into()),
        };
        outcome.unwrap_or_else(|error| {
            let code = if error.is_transient() { StatusCode::BAD_GATEWAY } else { StatusCode::FORBIDDEN };
            rejection(code, &error.to_string())
        })
    }

    async fn read(&self, request: Request<Bytes>) -> Result<Response> {
        let path = request.uri().path();
        if self.progress.lock().spared.contains(path) {
            return Ok(rejection(StatusCode::NOT_FOUND, "the object is left to garbage collection"));
        }
        let name = path.rsplit('/').next().unwrap_or_default();
        let may_be_hidden = self.progress.lock().rollback.hides_name(name);
        if may_be_hidden && self.find(path).await?.is_some_and(|live| self.progress.lock().rollback.hides(&live)) {
            return Ok(rejection(StatusCode::NOT_FOUND, "the object is not part of the failed revision"));
        }
        if let Some(failure) = self.remove_leftovers(path, name).await? {
            return Ok(failure);
        }
        let is_watch = is_watch(request.uri());
        let is_of_release = path.starts_with(&format!("/api/v1/namespaces/{}/secrets", self.target().namespace));
        let is_lookup = !is_watch && may_look_up_secrets(request.uri());
        let may_be_inherited = !is_watch && self.progress.lock().handover.has_name(name);
        let live = if may_be_inherited { self.find(path).await? } else { None };
        let response = match live.filter(|live| self.inherits(live)) {
            Some(mut live) => {
                self.progress.lock().has_inherited = true;
                claim(&mut live, self.target());
                respond(StatusCode::OK, &live)
            }
            None if !is_watch && is_of_release => self.read_secrets(request).await?,
            None => self.send(request).await?,
        };
        if is_lookup { self.note_secrets(response).await } else { Ok(response) }
    }

    /// Removes what failed revisions have added to an object. Helm reads each one just before it computes its patch, which is
    /// after the hooks. Returns the response if a write fails.
    async fn remove_leftovers(&self, path: &str, name: &str) -> Result<Option<Response>> {
        while self.progress.lock().leftovers.has_name(name) {
            let is_member = |live: &Value| self.inventory.role(live) == Role::Member;
            let Some(live) = self.find(path).await?.filter(is_member) else { break };
            let is_rollback = self.progress.lock().rollback.has_begun;
            let patch = self.progress.lock().leftovers.take(&live, is_rollback).map_err(String::from)?;
            let Some(body) = patch else { break };
            let (method, path, query) = (Method::PATCH, path.to_owned(), "fieldManager=helm".to_owned());
            let response = self.write(Write { method, path, query, content_type: MERGE_PATCH, body }).await?;
            if !response.status().is_success() {
                return Ok(Some(response));
            }
        }
        Ok(None)
    }

    /// Returns whether the release may take over a live object from the previous version of its component.
    fn inherits(&self, live: &Value) -> bool {
        self.inventory.owns(live) && self.progress.lock().handover.has(live)
    }

    /// Notes the values of the Secrets in a response, because an error of the chart can quote them.
    async fn note_secrets(&self, response: Response) -> Result<Response> {
        let (head, body) = response.into_parts();
        let bytes = body.try_collect::<Vec<Bytes>>().await?.concat();
        let body = json::parse(&bytes).unwrap_or_default();
        let secrets = body.get("items").and_then(Value::as_array).unwrap_or(std::slice::from_ref(&body));
        let data = secrets.iter().filter(|it| parse_name(it.name()).is_none()).filter_map(|it| it.get("data"));
        self.progress.lock().looked_up.extend(data.cloned());
        Ok(Response::from_parts(head, client::whole(bytes)))
    }

    /// Hides the revisions that are not trusted from an uninstallation and a rollback, which would execute them. An
    /// upgrade has to see them, because it continues their numbering.
    async fn read_secrets(&self, mut request: Request<Bytes>) -> Result<Response> {
        let trusted = self.inventory.trusted().await?;
        if matches!(trusted, Trusted::All) {
            return self.send(request).await;
        }
        request.headers_mut().insert(ACCEPT, JSON);
        let response = self.send(request).await?;
        if !response.status().is_success() {
            return Ok(response);
        }
        let mut body = parse_body(response).await?;
        let hides = self.inventory.component.is_none() || self.progress.lock().has_rendered;
        let is_shown = |secret: &Value| {
            let is_trusted = secret.at(&["data", "release"]).is_none()
                || runtime::runner::compute(|| Record::read(secret.clone()).is_some_and(|it| trusted.includes(&it)));
            self.progress.lock().has_read_untrusted |= !is_trusted && !hides;
            is_trusted || !hides
        };
        if let Some(Value::Array(items)) = body.get_mut("items") {
            items.retain(is_shown);
        } else if !is_shown(&body) {
            return Ok(rejection(StatusCode::NOT_FOUND, "the Application did not write this revision"));
        }
        Ok(respond(StatusCode::OK, &body))
    }

    async fn write(&self, mut write: Write) -> Result<Response> {
        let live = if write.method == Method::POST { None } else { self.find(&write.path).await? };
        // An object that existed before is not the Application's to delete until the operation has succeeded.
        let is_adoption = self.inventory.is_adoption || live.as_ref().is_some_and(|live| !self.inventory.owns(live));
        let inherited = live.as_ref().filter(|live| self.inherits(live));
        if let Some(live) = &live {
            self.inventory.check_access(live)?;
            self.inventory.check_adoption(live).await?;
            self.note_held_data(&write.path, live).await?;
            // A JSON patch is a list.
            if write.body.as_object().is_some() {
                self.correct(&mut write, live);
                self.inventory.mark(&mut write.body);
                self.keep_live_values(live, &mut write.body).await?;
                if inherited.is_some() {
                    claim(&mut write.body, self.target());
                }
            }
        } else if write.convert_to_create() {
            self.prepare_create(&mut write).await?;
        }
        // The dry run proves that the Application may write the object, which a tracker entry has to imply.
        let trial = self.send(write.request(true)?).await?;
        if !trial.status().is_success() {
            if let Some(live) = live.as_ref().filter(|_| trial.status() == StatusCode::UNPROCESSABLE_ENTITY) {
                let writer = self.inventory.writer;
                writer.fleet.releases.note_rejection(writer.owner, self.inventory.entry(live)?.key());
            }
            return Ok(trial);
        }
        let object = parse_body(trial).await?;
        self.inventory.check_access(&object)?;
        self.check_passwords(&write, live.as_ref(), &object).await?;
        Inventory { is_adoption, ..self.inventory.clone() }.record(std::slice::from_ref(&object)).await?;
        let role = self.inventory.role(&object);
        self.progress.lock().has_written |= role != Role::Prerequisite;
        self.progress.lock().hook = (role == Role::Hook && is_run(&object)).then(|| name_of(&object));
        if write.method == Method::POST
            && role == Role::Member
            && run_once::applies_to(&object)
            && self.inventory.proves_jobs()
        {
            let entry = self.inventory.entry(&object)?;
            self.inventory.dispatcher.lock().await.begin_run(&entry, &mut write.body).await?;
        }
        let is_new = write.method == Method::POST && !self.inventory.takes_over_claims(&object, self.guard).await?;
        let response = self.send(write.request(false)?).await?;
        if !response.status().is_success() {
            return Ok(response);
        }
        let key = self.inventory.entry(&object)?.key();
        self.progress.lock().deletable.extend(is_new.then(|| key.clone()));
        self.progress.lock().note_needs(&key, &object, &self.guard.rules);
        if let Some(live) = live.as_ref().filter(|live| role == Role::Member && !self.inventory.owns(live)) {
            self.inventory.label(live, false).await?;
        }
        Ok(response)
    }

    /// Changes an update that would not yield the manifest, would be rejected in a rollback, or would put data at risk.
    fn correct(&self, write: &mut Write, live: &Value) {
        if write.content_type == STRATEGIC_PATCH
            && let Some(patch) = self.progress.lock().leftovers.correction(live)
        {
            write.content_type = MERGE_PATCH;
            write.body = patch;
            claim(&mut write.body, self.target());
        }
        let progress = self.progress.lock();
        if progress.rollback.has_begun {
            progress.leftovers.keep_passwords(live, &mut write.body);
            // The Job of a later revision cannot be changed, and that of the restored one has already run.
            if is_job(live) && write.method == Method::PATCH {
                write.body.remove_at(&["spec", "template"]);
            }
        }
        for key in PROTECTIONS.into_iter().filter(|_| write.method == Method::PUT) {
            if let Some(value) = live.annotation(key).filter(|_| write.body.annotation(key).is_none()) {
                write.body.set_at(&["metadata", "annotations", key], value.into());
            }
        }
    }

    /// Checks that a write leaves the values of a Secret as they are, if data from before the release may need them. An
    /// installation generates new passwords.
    async fn check_passwords(&self, write: &Write, live: Option<&Value>, written: &Value) -> Result<()> {
        if !is_of_secrets(&write.path) || write.method == Method::POST || self.inventory.role(written) == Role::Record {
            return Ok(());
        }
        // The create of a hook becomes a patch if its deletion was not forwarded.
        let hook = if live.is_none() { self.find(&write.path).await? } else { None };
        let Some(live) = live.or(hook.as_ref()) else { return Ok(()) };
        let Some(key) = changed_key(live, written) else { return Ok(()) };
        let (origin, remedy) = if is_restored(live) {
            ("was restored with a volume", format!("remove the Secret's annotation {}", names::RESTORED_SECRET))
        } else if self.inherits(live)
            && Target::of_member(live, &self.target().cluster).is_some_and(|old| old != *self.target())
        {
            ("the previous release has set", "restore the name of the release".to_owned())
        } else if self.is_kept_password(live).await? {
            ("was kept for its data", "delete the Secret".to_owned())
        } else {
            return Ok(());
        };
        let name = written.name();
        Err(format!("the release would replace key {key} of Secret {name}, which {origin}; pass the current value to the chart, or {remedy}").into())
    }

    /// Returns whether an object is a Secret that has stayed for the data of an earlier release. Without `--semantics 0.5`, that counts only
    /// in a child Application, which the move of its namespace can reinstall.
    async fn is_kept_password(&self, live: &Value) -> Result<bool> {
        let entry = self.inventory.entry(live)?;
        let is_candidate = entry.identity.kind.kind == "Secret" && self.inventory.role(live) != Role::Record;
        let is_guarded = self.guard.rules.is_strict() || self.guard.is_managed;
        if !is_candidate || !is_guarded || self.progress.lock().deletable.contains(&entry.key()) {
            return Ok(false);
        }
        if is_held(&self.inventory.dispatcher.lock().await.trackers, &entry) {
            return Ok(true);
        }
        if self.progress.lock().leftovers.has_written(live, self.inventory.owns(live)) {
            return Ok(false);
        }
        let (client, volumes) = (&self.inventory.client, self.progress.lock().leftovers.volumes_of(live));
        Ok(!links::remaining(client, live.namespace(), volumes).await?.is_empty()
            || !self.inventory.owns(live)
                && Consumed::read(client, live.namespace(), &|_| false, false).await?.includes(live.name()))
    }

    /// Leaves the values that a rollback does not take back as they are, unless Helm deploys a new version.
    async fn keep_live_values(&self, live: &Value, body: &mut Value) -> Result<()> {
        let stage = if self.progress.lock().rollback.has_begun { Stage::Keep } else { Stage::Update };
        let entry = self.inventory.entry(live)?;
        let mut kept = Cow::Borrowed(&*body);
        let revision = {
            let dispatcher = self.inventory.dispatcher.lock().await;
            dispatcher.trackers.current.as_ref().map_or("", |current| current.label(names::APP_REVISION)).to_owned()
        };
        let origin = Origin { revision: &revision, is_atomic: self.progress.lock().is_atomic, ..Origin::default() };
        lasting::keep_live_values(self.inventory.writer, &entry, (stage, origin), Some(live), &mut kept).await?;
        if let Cow::Owned(changed) = kept {
            *body = changed;
        }
        Ok(())
    }

    /// Remembers the data of a held Secret before Helm changes it for the first time.
    async fn note_held_data(&self, path: &str, live: &Value) -> Result<()> {
        let entry = self.inventory.entry(live)?;
        let is_secret = is_of_secrets(path) && self.inventory.role(live) == Role::Member;
        if is_secret && is_held(&self.inventory.dispatcher.lock().await.trackers, &entry) {
            let data = live.get("data").cloned().unwrap_or_default();
            self.progress.lock().held_data.entry(entry.key()).or_insert(data);
        }
        Ok(())
    }

    /// Names and labels a new object, and removes a leftover of an earlier operation that has its name.
    async fn prepare_create(&self, write: &mut Write) -> Result<()> {
        let object = &mut write.body;
        if object.name().is_empty() && !object.meta_str("generateName").is_empty() {
            let unique = sha256(clock::now().to_string().as_bytes());
            let name = format!("{:.58}{unique:.5}", object.meta_str("generateName"));
            object.set_at(&["metadata", "name"], name.into());
        }
        let role = self.inventory.role(object);
        // A failed atomic installation uninstalls the release.
        let is_for_deletion = |events: &str| events.split(',').all(|event| event.trim().ends_with("-delete"));
        if object.annotation("helm.sh/hook").is_some_and(is_for_deletion) && self.progress.lock().has_inherited {
            return Err("no delete hook may run, because the previous version still needs the objects".into());
        }
        if role != Role::Prerequisite {
            self.inventory.mark(object);
        }
        if let Some(record) = (role == Role::Record).then(|| Record::read(object.clone())).flatten() {
            if let Some(objection) = self.progress.lock().expected.objection(&record) {
                return Err(objection.into());
            }
            // Helm stores the revision before it runs a hook, so nothing has happened yet.
            let objects = record.objects()?;
            for object in objects.iter().chain(&record.hook_objects()) {
                self.inventory.await_restore(object).await?;
            }
            if self.inventory.component.is_some() && !std::mem::replace(&mut self.progress.lock().has_rendered, true) {
                self.inventory.record_provenance(Some(&record)).await?;
            }
            self.progress
                .lock()
                .hooks
                .extend(record.hooks().iter().map(|hook| (text(hook, "kind"), text(hook, "name"))));
            self.progress.lock().rollback.note_revision(&objects);
            self.progress.lock().leftovers.note_revision(objects);
            self.progress.lock().spared.clear();
        }
        let is_restored = role == Role::Member && self.progress.lock().rollback.reveal(object);
        if !matches!(role, Role::Record | Role::Hook) && !is_restored {
            return Ok(());
        }
        let path = format!("{}/{}", write.path, object.name());
        let found = self.find(&path).await.ok().flatten();
        let was_spared = self.progress.lock().spared.remove(&path) && role == Role::Hook;
        let is_leftover = |live: &Value| match (self.inventory.owns(live), self.inventory.role(live) == role) {
            (true, true) => true,
            // A later version has moved the object to another component, or has orphaned it.
            (true, false) | (false, true) => was_spared || is_restored,
            (false, false) => was_spared,
        };
        let Some(live) = found.filter(is_leftover) else { return Ok(()) };
        // Unless its policy says so, Helm does not replace a hook. After an interruption, every retry would fail.
        if is_restored || role == Role::Hook && !is_run(&live) {
            self.inventory.check_access(&live)?;
            if is_restored {
                self.inventory.check_adoption(&live).await?;
            }
            self.keep_live_values(&live, object).await?;
            (write.method, write.path) = (Method::PATCH, path);
            write.content_type = MERGE_PATCH;
        } else if role == Role::Hook || Record::read(live.clone()).is_none() {
            self.inventory.delete(&live, Clearance::TO_REPLACE).await?;
        }
        Ok(())
    }

    /// Returns whether any of the claims that need a Secret outlasts the undoing of this operation.
    async fn is_needed(&self, secret: &str) -> Result<bool> {
        let volumes = self.progress.lock().needs.get(secret).cloned().unwrap_or_default();
        let created = self.progress.lock().deletable.clone();
        for key in volumes {
            let Some(key) = key.filter(|key| created.contains(key)) else { return Ok(true) };
            if !self.inventory.loses_volume(&key, &created, self.guard).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn delete(&self, request: Request<Bytes>) -> Result<Response> {
        let Some(live) = self.find(request.uri().path()).await? else {
            return Ok(rejection(StatusCode::NOT_FOUND, "the object was not found"));
        };
        let (key, role) = (self.inventory.entry(&live)?.key(), self.inventory.role(&live));
        let clearance = if role == Role::Member { self.inventory.clear(&live, self.guard).await? } else { None };
        let is_data = is_restored(&live)
            || self.is_kept_password(&live).await?
            || self.inventory.is_data(&live, self.guard).await?;
        let is_inherited = self.inherits(&live);
        let is_needed = role == Role::Member
            && is_of_secrets(request.uri().path())
            && self.inventory.component.is_some()
            && self.is_needed(live.name()).await?;
        let is_listed = self.progress.lock().deletable.contains(&key) && !is_needed;
        // In an uninstallation, garbage collection has already decided.
        let is_deletable = match is_listed && is_data && self.inventory.component.is_some() {
            true => {
                let created = self.progress.lock().deletable.clone();
                self.inventory.may_undo_creation(&live, &created, self.guard).await?
            }
            false => is_listed,
        };
        let deletion = {
            let progress = self.progress.lock();
            Deletion {
                role,
                is_deletable,
                is_in_reach: !is_inherited
                    && (!progress.has_read_untrusted
                        || self.inventory.owns(&live)
                        || live.namespace() == self.target().namespace),
                becomes_hook: progress.hooks.contains(&name_of(&live)),
                is_data,
                clearance,
            }
        };
        match deletion.decide() {
            Fate::Forward => {
                self.inventory.check_access(&live)?;
                let response = self.send(request).await?;
                if role == Role::Hook && response.status().is_success() {
                    self.inventory.forget_hook(key).await?;
                }
                return Ok(response);
            }
            Fate::Prune(clearance) => {
                self.inventory.stop_healing(&key).await?;
                self.inventory.delete(&live, clearance).await?;
            }
            Fate::Spare => {
                // The object stays in a tracker, so its deletion passes the guard.
                if role == Role::Member && self.inventory.check_access(&live).is_ok() {
                    self.inventory.adopt(std::slice::from_ref(&live)).await?;
                }
                let held_data = self.progress.lock().held_data.get(&key).cloned();
                if let Some(data) = held_data {
                    let api = self.inventory.client.api(&SECRETS);
                    let mut secret = api.get(live.namespace(), live.name()).await?;
                    secret.set_at(&["data"], data);
                    api.update(&secret).await?;
                }
                self.progress.lock().spared.insert(request.uri().path().to_owned());
            }
        }
        Ok(respond(StatusCode::OK, &live))
    }

    async fn find(&self, path: &str) -> Result<Option<Value>> {
        match tokio::time::timeout(TIMEOUT, self.inventory.client.get_path(path)).await.map_err(|_| silence())? {
            Err(error) if error.is_not_found() => Ok(None),
            found => Ok(Some(found?)),
        }
    }

    async fn send(&self, request: Request<Bytes>) -> Result<Response> {
        forward(&self.inventory.client, request).await
    }
}

/// Sends a request of Helm to the cluster.
pub(super) async fn forward(client: &Client, request: Request<Bytes>) -> Result<Response> {
    let mut response = tokio::time::timeout(TIMEOUT, client.forward(request)).await.map_err(|_| silence())??;
    let headers = std::mem::take(response.headers_mut());
    for name in [CONTENT_TYPE, http::header::RETRY_AFTER] {
        response.headers_mut().extend(headers.get(&name).cloned().map(|value| (name, value)));
    }
    *response.version_mut() = http::Version::HTTP_11;
    Ok(response)
}

impl Write {
    fn parse(request: &Request<Bytes>) -> Result<Self> {
        let given = request.headers().get(CONTENT_TYPE).cloned().unwrap_or(JSON);
        let (content_type, body) = match given.as_bytes().ends_with(b"protobuf") {
            true => (JSON, kinds::protobuf::read(request.body())?),
            false => (given, json::parse(request.body()).map_err(|error| format!("invalid request: {error}"))?),
        };
        let (path, query) = (request.uri().path().to_owned(), request.uri().query().unwrap_or_default().to_owned());
        Ok(Write { method: request.method().clone(), path, query, content_type, body })
    }

    /// Returns whether the write creates an absent object, and makes it a POST with the namespace in its body if so.
    fn convert_to_create(&mut self) -> bool {
        // Helm 4 always uses server-side apply for the hooks of an uninstallation.
        if self.content_type.as_bytes().starts_with(b"application/apply-patch") {
            self.path.truncate(self.path.rfind('/').unwrap_or_default());
            (self.method, self.content_type) = (Method::POST, JSON);
            self.query = self.query.split('&').filter(|it| !it.starts_with("force=")).collect::<Vec<_>>().join("&");
        }
        if self.method != Method::POST {
            return false;
        }
        if let [.., "namespaces", namespace, _] = self.path.split('/').collect::<Vec<_>>()[..] {
            self.body.set_at(&["metadata", "namespace"], namespace.into());
        }
        true
    }

    fn request(&self, is_dry_run: bool) -> Result<Request<Bytes>> {
        let query = [self.query.as_str(), if is_dry_run { "dryRun=All" } else { "" }].join("&");
        let request = Request::builder()
            .method(&self.method)
            .uri(format!("{}?{}", self.path, query.trim_matches('&')))
            .header(ACCEPT, JSON)
            .header(CONTENT_TYPE, &self.content_type);
        Ok(request.body(json::to_vec(&self.body).into()).map_err(|error| format!("invalid request: {error}"))?)
    }
}

fn silence() -> client::Error {
    client::Error::Transport(format!("the cluster did not respond within {TIMEOUT:?}"))
}

/// Returns whether a read can be a template's `lookup` of Secrets. Helm lists its own revisions by label.
fn may_look_up_secrets(uri: &http::Uri) -> bool {
    is_of_secrets(uri.path()) && !uri.query().is_some_and(|query| query.contains("owner%3Dhelm"))
}

async fn parse_body(response: Response) -> Result<Value, client::Error> {
    let pieces: Vec<Bytes> = response.into_body().try_collect().await?;
    json::parse(&pieces.concat()).map_err(|error| client::Error::Content(error.to_string()))
}

/// Returns a response with a `Status` of failure.
pub(super) fn rejection(code: StatusCode, message: &str) -> Response {
    let status = map! {
        "apiVersion" => "v1",
        "kind" => "Status",
        "status" => "Failure",
        "reason" => code.canonical_reason().unwrap_or_default().replace(' ', ""),
        "code" => i64::from(code.as_u16()),
        "message" => message,
    };
    respond(code, &status.into())
}

fn respond(code: StatusCode, body: &Value) -> Response {
    let mut response = Response::new(client::whole(json::to_vec(body)));
    *response.status_mut() = code;
    response.headers_mut().insert(CONTENT_TYPE, JSON);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_create_is_a_post_with_its_namespace() {
        for (method, target, content_type, expected) in [
            ("POST", "/api/v1/namespaces/team/secrets", "json", Some(("/api/v1/namespaces/team/secrets", "team"))),
            ("POST", "/api/v1/namespaces", "json", Some(("/api/v1/namespaces", ""))),
            (
                "PATCH",
                "/api/v1/namespaces/team/pods/a?force=false",
                "apply-patch+yaml",
                Some(("/api/v1/namespaces/team/pods", "team")),
            ),
            ("PATCH", "/api/v1/namespaces/team/pods/a", "merge-patch+json", None),
        ] {
            let request = Request::builder()
                .method(method)
                .uri(target)
                .header(CONTENT_TYPE, format!("application/{content_type}"));
            let mut write = Write::parse(&request.body(Bytes::from_static(b"{}")).unwrap()).unwrap();
            let is_create = write.convert_to_create() && write.method == Method::POST && write.query.is_empty();
            assert_eq!(is_create.then(|| (write.path.as_str(), write.body.namespace())), expected, "{target}");
        }
    }
}
