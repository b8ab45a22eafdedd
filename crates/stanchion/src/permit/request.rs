//! `stanchion permit request`.

use super::commands::Session;
use super::errors::{explain, suggestion, when_started};
use super::progress::{Goal, Look, look};
use super::{RequestArgs, input};
use crate::cluster::Failure;
use crate::terminal::{LOOK, Wait, note};
use client::{Resource, WriteParams};
use jiff::Timestamp;
use object::internal::spelling::nearest;
use object::{Map, Value, map};
use std::time::{Duration, Instant};
use tenancy::api::{GLOBAL_PERMIT_TEMPLATES, PERMIT_TEMPLATES, PERMITS};
use tenancy::internal::ops::{self, TemplateSummary};

/// How long a request without `--wait` waits to learn whether the permit can be prepared.
const PREPARATION: Duration = Duration::from_secs(5);

/// The template that a request names.
struct Template {
    resource: Resource,
    name: String,
    /// The object, if the requester can read it.
    object: Option<Value>,
}

/// Requests a permit.
pub async fn run(
    session: &Session,
    template: &str,
    name: Option<String>,
    request: RequestArgs,
    wait: Wait,
) -> Result<(), Failure> {
    let params = input::params(input::read(request.params_file.as_deref())?, &request.params)?;
    let mut candidates = resolve(session, template).await?.into_iter().peekable();
    let created = loop {
        let template = candidates.next().ok_or("no template to request")?;
        let permit = manifest(&template, name.as_deref(), &params, &request);
        if let Some(object) = &template.object {
            check(session, object, &permit, &params).await?;
        }
        let absent = format!("{} {:?} not found", template.resource.kind, template.name);
        match when_started(async || session.client.api(&PERMITS).create(&session.namespace, &permit).await).await {
            Err(error) if candidates.peek().is_some() && error.to_string().ends_with(&absent) => {}
            created => break created.map_err(explain)?,
        }
    };
    let outcome = match wait.wait {
        true => session.until(created.name(), Goal::Reviewable, wait).await,
        false => prepared(session, created.name()).await,
    };
    match outcome {
        Ok((latest, outcome)) => {
            session
                .show(latest.as_ref().unwrap_or(&created), &format!("resourcepermit/{} {outcome}\n", created.name()));
            Ok(())
        }
        Err(error) => {
            let remedy = remedy(&error.to_string(), &params);
            Err(format!("{error}{remedy}\n{}", clean_up(session, &created).await).into())
        }
    }
}

/// Checks the parameters of a permit against its template, without creating the permit.
async fn check(session: &Session, template: &Value, permit: &Value, params: &Map) -> Result<(), Failure> {
    warn_of_typos(params, &TemplateSummary::of(template));
    let (api, dry_run) = (session.client.api(&PERMITS), WriteParams { dry_run: true, ..WriteParams::default() });
    let admitted = when_started(async || api.create_with(&session.namespace, permit, &dry_run).await).await;
    match ops::check_parameters(template, &admitted.map_err(explain)?) {
        Some(problem) => Err(format!("failed to prepare the permit: {problem}{}", remedy(&problem, params)).into()),
        None => Ok(()),
    }
}

fn manifest(template: &Template, name: Option<&str>, params: &Map, request: &RequestArgs) -> Value {
    let reference = map! { "kind" => &*template.resource.kind, "name" => template.name.as_str() };
    let mut spec = map! {
        "template" => reference, "params" => Some(params.clone()).filter(|params| !params.is_empty()),
        "reason" => request.reason.clone(), "duration" => request.duration.clone(),
        "startTime" => request.start_time.clone(),
    };
    spec.retain(|_, value| !value.is_null());
    let metadata = match name {
        Some(name) => map! { "name" => name },
        None => map! { "generateName" => format!("{}-", template.name) },
    };
    map! { "apiVersion" => PERMITS.api_version(), "kind" => &*PERMITS.kind, "metadata" => metadata, "spec" => spec }
        .into()
}

/// Returns the templates that `NAME` or `KIND/NAME` can mean, in the order in which to try them. One in the namespace takes
/// precedence over a global one. There are two only if the requester can read neither kind.
async fn resolve(session: &Session, text: &str) -> Result<Vec<Template>, Failure> {
    let (resources, name) = kinds_of(text)?;
    let mut unreadable = Vec::new();
    for resource in resources {
        let template = |object| Template { resource: resource.clone(), name: name.to_owned(), object };
        match session.client.api(&resource).get(&session.namespace, name).await {
            Ok(object) => return Ok(vec![template(Some(object))]),
            Err(error) if error.is_not_found() && !error.is_unserved() => {}
            // A requester needs no permission to read the template.
            Err(error) if error.is_forbidden() => unreadable.push(template(None)),
            Err(error) => return Err(explain(error)),
        }
    }
    if !unreadable.is_empty() {
        return Ok(unreadable);
    }
    let available = ops::templates(&session.client, &session.namespace).await.ok();
    let suggestion = suggestion(name, available.iter().flat_map(|all| all.visible()).map(|it| it.key.name.as_str()));
    Err(format!("template {text:?} not found in namespace {:?} or at the cluster scope{suggestion}", session.namespace)
        .into())
}

/// Splits `NAME` or `KIND/NAME` into the resources to search and the name.
fn kinds_of(text: &str) -> Result<(Vec<Resource>, &str), Failure> {
    let Some((kind, name)) = text.split_once('/') else {
        return Ok((vec![PERMIT_TEMPLATES, GLOBAL_PERMIT_TEMPLATES], text));
    };
    let kind = kind.to_lowercase();
    match kind.strip_suffix(".capsule.clastix.io").unwrap_or(&kind) {
        "resourcepermittemplate" | "resourcepermittemplates" | "rpt" => Ok((vec![PERMIT_TEMPLATES], name)),
        "globalresourcepermittemplate" | "globalresourcepermittemplates" | "grpt" => {
            Ok((vec![GLOBAL_PERMIT_TEMPLATES], name))
        }
        _ => Err(format!("{kind} is not a template kind: use rpt/{name} or grpt/{name}").into()),
    }
}

/// Warns of each unknown parameter that resembles one that the template has and the request lacks.
fn warn_of_typos(params: &Map, template: &TemplateSummary) {
    let known = || template.parameters.iter().map(|parameter| parameter.name.as_str());
    for name in params.keys().filter(|name| known().all(|known| known != *name)) {
        if let Some(meant) = nearest(name, known().filter(|known| !params.contains_key(known))) {
            note!("warning: the template has no parameter {name:?}; did you mean {meant:?}?");
        }
    }
}

/// Returns a line on how to set the parameter that a problem reports as missing, or an empty string.
fn remedy(problem: &str, params: &Map) -> String {
    let Some(missing) = ops::missing_parameter(problem) else { return String::new() };
    let instead = nearest(missing, params.keys()).map_or_else(String::new, |written| format!(", instead of {written}"));
    format!("\nset it in the request: -p {missing}=VALUE{instead}")
}

/// Waits briefly to learn whether a new permit can be prepared.
async fn prepared(session: &Session, name: &str) -> Result<(Option<Value>, String), Failure> {
    let begin = Instant::now();
    loop {
        let permit = match session.client.api(&PERMITS).find(&session.namespace, name).await {
            // A requester needs no permission to read permits.
            Err(error) if error.is_forbidden() => return Ok((None, "requested".to_owned())),
            other => other.map_err(explain)?,
        };
        match look(permit.as_ref(), Goal::Prepared, Timestamp::now()) {
            Look::Done(outcome) => return Ok((permit, outcome)),
            Look::Failed(why) => return Err(format!("resourcepermit/{name}: {why}").into()),
            Look::Waits(_) if begin.elapsed() > PREPARATION => {
                note!("not reconciled yet: is `stanchion manager` running?");
                return Ok((permit, "requested".to_owned()));
            }
            Look::Waits(_) => tokio::time::sleep(LOOK / 5).await,
        }
    }
}

/// Withdraws a new permit that cannot be rendered, so that its name is free again. Returns a description of the
/// outcome.
async fn clean_up(session: &Session, created: &Value) -> String {
    let (namespace, name) = (&session.namespace, created.name());
    let latest = session.client.api(&PERMITS).get(namespace, name).await.ok();
    let broken = latest.filter(|it| it.meta_str("uid") == created.meta_str("uid") && ops::is_unrenderable(it));
    let Some(broken) = broken else {
        return format!("for details, run: stanchion permit review {name} -n {namespace}");
    };
    match ops::withdraw(&session.client, &broken).await {
        Ok(()) => match session.until(name, Goal::Over, Wait { wait: true, timeout: PREPARATION.as_secs() }).await {
            Ok((Some(_), outcome)) => format!("the permit has {outcome}; use another name for the corrected request"),
            _ => "the request was withdrawn".to_owned(),
        },
        Err(error) => format!("failed to withdraw the request: {error}\nuse another name for the corrected request"),
    }
}
