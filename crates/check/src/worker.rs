//! Validates objects in another process, because a process has only one Kubernetes version.
//!
//! The parent reads the files, since a pipe can be read only once. Both directions carry one JSON value per line: the
//! options, the objects, their context and their previous versions; and in reply, the diagnostics of each object.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::inventory::{Method, Request, Update};
use crate::pipeline::{self, Job, Target};
use crate::sandbox::StartError;
use crate::settings::Network;
use crate::validate::Options;
use object::{Value, json, map};
use std::fmt::Debug;
use std::io::{self, Read, Write};
use std::process::{Command, ExitStatus, Stdio};

const SEVERITIES: [Severity; 5] =
    [Severity::Unreadable, Severity::Error, Severity::Warning, Severity::Unchecked, Severity::Note];
const CAUSES: [Cause; 21] = [
    Cause::Other,
    Cause::UnknownField,
    Cause::UndeclaredField,
    Cause::FieldOfOtherVersion,
    Cause::ApiOfOtherVersion,
    Cause::MissingKind,
    Cause::CatalogRule,
    Cause::RejectedTemplate,
    Cause::Reference,
    Cause::Update,
    Cause::UncheckedUpdate,
    Cause::Recreated,
    Cause::RejectedUpdate,
    Cause::UnknownUpdate,
    Cause::UnlistedField,
    Cause::FailedMerge,
    Cause::InvalidMetadata,
    Cause::FinalizerName,
    Cause::RelaxedRule,
    Cause::NoStandIn,
    Cause::UncheckedChange,
];
const METHODS: [Method; 4] = [Method::Create, Method::ClientSide, Method::ServerSide, Method::Replace];
const UPDATES: [Update; 4] = [Update::Patch, Update::Force, Update::Accepted, Update::Skip];

/// Why a worker process returned no result.
#[derive(Debug, thiserror::Error)]
pub enum WorkerError {
    /// The process did not start, or a pipe failed.
    #[error("failed to communicate with a validating process: {0}")]
    Io(#[from] io::Error),
    /// The process failed, and has printed why.
    #[error("a validating process failed ({0})")]
    Exit(ExitStatus),
    /// A request or a reply is incomplete.
    #[error("a validating process sent or received a malformed message")]
    Malformed,
    /// The worker's API server did not start.
    #[error(transparent)]
    Start(#[from] StartError),
}

/// Encodes the request for a worker.
pub(crate) fn request(
    Job { objects, context, old, templates, options, network, is_review, is_thorough, .. }: &Job,
) -> String {
    let header = Value::Object(map! {
        "namespace" => options.namespace.as_str(),
        "ignoreMissingSchemas" => options.ignore_missing_schemas,
        "review" => *is_review,
        "thorough" => *is_thorough,
        "clusterIPs" => network.service_cluster_ip_range.clone(),
        "nodePorts" => network.service_node_port_range.clone(),
        "templates" => templates.to_vec(),
        "requests" => objects.iter().map(|(_, it)| vec![name(it.method), name(it.update)]).collect::<Vec<_>>(),
        "context" => context.len() as i64,
    });
    let objects = objects.iter().map(|(object, _)| object);
    [&header].iter().chain(objects).chain(context).chain(old).map(|value| json::to_string(value) + "\n").collect()
}

/// Runs a command that calls [`serve`], and returns its diagnostics for each of `count` objects.
pub(crate) fn call(mut command: Command, request: &str, count: usize) -> Result<Vec<Vec<Diagnostic>>, WorkerError> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    // The worker reads everything before it writes.
    let sent = child.stdin.take().map_or(Ok(()), |mut stdin| stdin.write_all(request.as_bytes()));
    let output = child.wait_with_output()?;
    if !output.status.success() {
        return Err(WorkerError::Exit(output.status));
    }
    sent?;
    let decode = |line: &Value| line.as_array()?.iter().map(decode).collect::<Option<Vec<_>>>();
    let diagnostics: Option<Vec<_>> = lines(&output.stdout)?.iter().map(decode).collect();
    diagnostics.filter(|all| all.len() == count).ok_or(WorkerError::Malformed)
}

/// Reads a request, validates its objects on the version of this process, and writes the reply.
pub fn serve(mut input: impl Read, mut output: impl Write) -> Result<(), WorkerError> {
    let mut request = Vec::new();
    input.read_to_end(&mut request)?;
    let values = lines(&request)?;
    let (header, values) = values.split_first().ok_or(WorkerError::Malformed)?;
    let count = |key| usize::try_from(header.get(key)?.as_int()?).ok();
    let requests = header.get("requests").and_then(Value::as_array).unwrap_or_default().iter().map(decode_request);
    let requests: Vec<Request> = requests.collect::<Option<_>>().ok_or(WorkerError::Malformed)?;
    let (objects, rest) = values.split_at_checked(requests.len()).ok_or(WorkerError::Malformed)?;
    let objects = objects.iter().zip(requests).collect();
    let (context, old) = count("context").and_then(|n| rest.split_at_checked(n)).ok_or(WorkerError::Malformed)?;
    let [context, old] = [context, old].map(|values| values.iter().collect());
    let templates = header.get("templates").and_then(Value::as_array).ok_or(WorkerError::Malformed)?;
    let templates: Vec<String> = templates.iter().filter_map(Value::as_str).map(str::to_owned).collect();
    let options = Options {
        namespace: header.str_at(&["namespace"]).ok_or(WorkerError::Malformed)?.to_owned(),
        ignore_missing_schemas: header.get("ignoreMissingSchemas") == Some(&Value::Bool(true)),
        ..Options::default()
    };
    let line =
        |diagnostics: &Vec<Diagnostic>| json::to_string(&Value::Array(diagnostics.iter().map(encode).collect())) + "\n";
    let range = |key| header.str_at(&[key]).map(str::to_owned);
    let network =
        &Network { service_cluster_ip_range: range("clusterIPs"), service_node_port_range: range("nodePorts") };
    let is_review = header.get("review") == Some(&Value::Bool(true));
    let is_thorough = header.get("thorough") == Some(&Value::Bool(true));
    let target = Target::Requested;
    let job = Job {
        network,
        objects,
        context,
        old,
        templates: &templates,
        options: &options,
        target,
        is_review,
        is_thorough,
    };
    let reply: String = pipeline::diagnose(&job)?.iter().map(line).collect();
    output.write_all(reply.as_bytes())?;
    Ok(output.flush()?)
}

fn lines(text: &[u8]) -> Result<Vec<Value>, WorkerError> {
    let lines = text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    lines.map(|line| json::parse(line).map_err(|_| WorkerError::Malformed)).collect()
}

fn encode(Diagnostic { severity, field, message, cause }: &Diagnostic) -> Value {
    vec![name(severity), field.clone(), message.clone(), name(cause)].into()
}

fn decode(value: &Value) -> Option<Diagnostic> {
    let [severity, field, message, cause] = value.as_array()? else { return None };
    Some(
        Diagnostic::new(named(SEVERITIES, severity)?, field.as_str()?, message.as_str()?)
            .caused_by(named(CAUSES, cause)?),
    )
}

fn decode_request(value: &Value) -> Option<Request> {
    let [method, update] = value.as_array()? else { return None };
    Some(Request { method: named(METHODS, method)?, update: named(UPDATES, update)? })
}

fn name(variant: impl Debug) -> String {
    format!("{variant:?}")
}

fn named<T: Debug>(variants: impl IntoIterator<Item = T>, wanted: &Value) -> Option<T> {
    variants.into_iter().find(|variant| wanted.as_str() == Some(&name(variant)))
}
