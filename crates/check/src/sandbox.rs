//! The in-memory API server that validates the manifests.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::settings::Network;
use apiserver::Server;
use apiserver::admission::plugins::Plugin;
use apiserver::admission::policies::{MutatingPolicies, Policies};
use apiserver::admission::{Admission, Attributes, Chain, Step};
use apiserver::auth::UserInfo;
use apiserver::catalogue::{Catalogue, Resource};
use apiserver::conversion::Converter;
use apiserver::request::VerdictOnly;
use http::{Method, header};
use http_body_util::BodyExt;
use kinds::admission::service_account;
use object::{Value, json, map};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::pin::Pin;
use std::sync::Arc;

/// Dual stack, with room for every Service of a previous release.
const SERVICE_RANGES: &str = "10.0.0.0/12,fd00::/108";
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Why the in-memory server did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The operating system did not provide a thread or a descriptor.
    #[error("failed to start the runtime: {0}")]
    Runtime(#[from] std::io::Error),
    /// Bootstrapping failed.
    #[error("failed to start the in-memory API server: {0}")]
    Server(#[from] apiserver::StartError),
}

/// Whether a request changes the sandbox.
#[derive(Clone, Copy)]
pub(crate) enum Mode {
    Store,
    DryRun,
}

#[derive(Clone, Copy)]
enum Verb {
    Create,
    MergePatch,
    JsonPatch,
    Apply,
}

/// The server's response to one write.
#[derive(Clone, Default)]
pub(crate) struct Verdict {
    pub diagnostics: Vec<Diagnostic>,
    /// The object passed validation and admission, but its name is taken.
    pub already_exists: bool,
    /// The object failed validation, as opposed to decoding or admission.
    pub is_invalid: bool,
}

impl Verdict {
    pub fn error(&self) -> Option<&Diagnostic> {
        self.diagnostics.iter().find(|diagnostic| diagnostic.severity == Severity::Error)
    }
}

impl From<Diagnostic> for Verdict {
    fn from(diagnostic: Diagnostic) -> Self {
        Verdict { diagnostics: vec![diagnostic], ..Verdict::default() }
    }
}

pub(crate) struct Sandbox {
    server: Arc<Server>,
    runtime: tokio::runtime::Runtime,
    user: UserInfo,
    default_namespace: String,
}

impl Sandbox {
    /// Starts a server with admission policies and the default plugins. Its runtime has no I/O driver.
    pub fn start(default_namespace: &str, network: &Network) -> Result<Self, StartError> {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).thread_stack_size(crate::parallel::STACK).enable_time().build()?;
        let defaults = apiserver::Options::default();
        let options = apiserver::Options {
            admission: Arc::new(
                Chain::new().with(DefaultAccount).with(MutatingPolicies::default()).with(Policies::default()),
            ),
            plugins: defaults.plugins.switched(Plugin::ServiceAccount, false).switched(Plugin::ResourceQuota, false),
            converter: Arc::new(Relabel),
            role_aggregation: false,
            optional: kinds::optional().iter().map(|resource| resource.plural).collect(),
            ..defaults
        };
        let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
        let mut settings = apiserver::settings::Settings::default();
        settings.service_cidrs =
            network.service_cluster_ip_range.as_deref().unwrap_or(SERVICE_RANGES).parse().unwrap_or_default();
        settings.node_ports =
            network.service_node_port_range.as_ref().and_then(|it| it.parse().ok()).unwrap_or_default();
        let server = runtime.block_on(Server::with_settings(store, options, settings))?;
        let user =
            UserInfo { name: "stanchion-check".into(), groups: vec!["system:masters".into()], ..UserInfo::default() };
        Ok(Sandbox { server, runtime, user: user.authenticated(), default_namespace: default_namespace.to_owned() })
    }

    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    pub fn catalogue(&self) -> Arc<Catalogue> {
        self.server.catalogue()
    }

    /// Returns the resource that serves an object's kind and version.
    pub fn resource(&self, object: &Value) -> Option<Arc<Resource>> {
        let (group, version, kind) = crate::input::type_of(object);
        self.catalogue().kind(group, version, kind).cloned()
    }

    /// Returns the namespace that an object is created in; empty if its kind is cluster-scoped.
    pub fn namespace<'a>(&'a self, resource: &Resource, object: &'a Value) -> &'a str {
        match object.namespace() {
            _ if !resource.namespaced => "",
            "" => &self.default_namespace,
            namespace => namespace,
        }
    }

    pub fn create(&self, resource: &Resource, object: &Value, mode: Mode) -> Verdict {
        self.send(Verb::Create, &self.collection(resource, object), object, mode)
    }

    /// Returns the stored version of an object.
    pub fn get(&self, resource: &Resource, object: &Value) -> Option<Value> {
        let request = http::Request::get(self.location(resource, object)).body(bytes::Bytes::new()).ok()?;
        self.runtime.block_on(async {
            let (head, body) = self.server.handle(request, self.user.clone()).await.into_parts();
            json::parse(&body.collect().await.ok()?.to_bytes()).ok().filter(|_| head.status.is_success())
        })
    }

    /// Applies a merge patch that includes the object's name and namespace.
    pub fn patch(&self, resource: &Resource, patch: &Value, mode: Mode) -> Verdict {
        self.send(Verb::MergePatch, &self.location(resource, patch), patch, mode)
    }

    /// Like [`Self::patch`], for the status.
    pub fn patch_status(&self, resource: &Resource, patch: &Value) -> Verdict {
        self.send(Verb::MergePatch, &(self.location(resource, patch) + "/status"), patch, Mode::Store)
    }

    /// Replaces the whole spec of a stored object in a dry run. Unlike an update, this needs no resource version.
    pub fn replace_spec(&self, resource: &Resource, object: &Value) -> Verdict {
        let operation =
            object.get("spec").map(|spec| map! { "op" => "add", "path" => "/spec", "value" => spec.clone() });
        self.send(Verb::JsonPatch, &self.location(resource, object), &Vec::from_iter(operation).into(), Mode::DryRun)
    }

    /// Sends a server-side apply that overrides conflicts, as Flux and Argo CD do.
    pub fn apply(&self, resource: &Resource, object: &Value, mode: Mode) -> Verdict {
        self.send(Verb::Apply, &self.location(resource, object), object, mode)
    }

    /// Stores an object that the manifests depend on, unless it exists. If it is invalid, they report its absence.
    pub fn assume(&self, object: &Value) {
        if let Some(resource) = self.resource(object) {
            self.create(&resource, object, Mode::Store);
        }
    }

    fn location(&self, resource: &Resource, object: &Value) -> String {
        format!("{}/{}", self.collection(resource, object), utf8_percent_encode(object.name(), SEGMENT))
    }

    fn collection(&self, resource: &Resource, object: &Value) -> String {
        let root = if resource.group.is_empty() { "api" } else { "apis" };
        let (version, plural) = (resource.api_version(), &resource.plural);
        match self.namespace(resource, object) {
            "" => format!("/{root}/{version}/{plural}"),
            namespace => format!("/{root}/{version}/namespaces/{}/{plural}", utf8_percent_encode(namespace, SEGMENT)),
        }
    }

    fn send(&self, verb: Verb, path: &str, body: &Value, mode: Mode) -> Verdict {
        let (method, media_type) = match verb {
            Verb::Create => (Method::POST, "application/json"),
            Verb::MergePatch => (Method::PATCH, "application/merge-patch+json"),
            Verb::JsonPatch => (Method::PATCH, "application/json-patch+json"),
            Verb::Apply => (Method::PATCH, "application/apply-patch+yaml"),
        };
        let query = match (verb, mode) {
            (Verb::Apply, Mode::Store) => "?fieldManager=deployer&force=true",
            (Verb::Apply, Mode::DryRun) => "?fieldManager=deployer&force=true&dryRun=All",
            (_, Mode::Store) => "",
            (_, Mode::DryRun) => "?dryRun=All",
        };
        let body = bytes::Bytes::from(json::to_vec(body));
        if body.len() > apiserver::http::MAX_BODY {
            let message = format!("Request entity too large: limit is {}", apiserver::http::MAX_BODY);
            return Diagnostic::new(Severity::Error, "", message).into();
        }
        let request = http::Request::builder().method(method).uri(format!("{path}{query}")).extension(VerdictOnly);
        let request = match request.header(header::CONTENT_TYPE, media_type).body(body) {
            Ok(request) => request,
            Err(error) => return Diagnostic::new(Severity::Error, "metadata", format!("invalid name: {error}")).into(),
        };
        self.runtime.block_on(async {
            let (head, body) = self.server.handle(request, self.user.clone()).await.into_parts();
            let mut verdict = Verdict::default();
            verdict.diagnostics.extend(head.headers.get_all(header::WARNING).iter().map(warning));
            if !head.status.is_success() {
                let body = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
                let status = json::parse(&body).unwrap_or_default();
                verdict.already_exists = status.str_at(&["reason"]) == Some("AlreadyExists");
                verdict.is_invalid = head.status == http::StatusCode::UNPROCESSABLE_ENTITY;
                if !verdict.already_exists {
                    verdict.diagnostics.extend(errors(&status, head.status));
                }
            }
            verdict
        })
    }
}

/// Parses a header of the form `299 - "TEXT"`.
fn warning(header: &header::HeaderValue) -> Diagnostic {
    let quoted = header.as_bytes().strip_prefix(b"299 - ").unwrap_or(header.as_bytes());
    let text = json::parse(quoted).ok().and_then(|text| text.as_str().map(str::to_owned));
    let text = text.unwrap_or_else(|| String::from_utf8_lossy(quoted).into_owned());
    let later_field = text.strip_prefix("field ").and_then(|rest| rest.split_once(" exists in "));
    let (field, cause) = match (text.strip_prefix("unknown field "), later_field, text.split_once(": ")) {
        (Some(path), ..) => (path.trim_matches('"'), Cause::UnknownField),
        (_, Some((path, _)), _) => (path.trim_matches('"'), Cause::FieldOfOtherVersion),
        _ if text.starts_with("would violate PodSecurity") => ("", Cause::RejectedTemplate),
        (.., Some((path, cause))) if cause.contains("prefer a domain-qualified finalizer") => {
            (path, Cause::FinalizerName)
        }
        (.., Some(("tls", cause))) if cause.contains("certificate input") => ("data[tls.crt]", Cause::Other),
        (.., Some(("tls", _))) => ("data[tls.key]", Cause::Other),
        (.., Some((path, _))) if !path.contains(' ') => (path, Cause::Other),
        _ => ("", Cause::Other),
    };
    Diagnostic::new(Severity::Warning, field, &text).caused_by(cause)
}

/// Returns one error for each cause of a Status, or else its message.
fn errors(status: &Value, code: http::StatusCode) -> Vec<Diagnostic> {
    let causes = status.at(&["details", "causes"]).and_then(Value::as_array).unwrap_or_default();
    if causes.is_empty() {
        let message = status.str_at(&["message"]).map_or_else(|| code.to_string(), str::to_owned);
        return vec![Diagnostic::new(Severity::Error, "", message)];
    }
    let error = |cause: &Value| match ["field", "message"].map(|key| cause.str_at(&[key]).unwrap_or_default()) {
        ["", message] => Diagnostic::new(Severity::Error, "", message),
        [field, message] => Diagnostic::invalid(field, message),
    };
    causes.iter().map(error).collect()
}

/// Names the default ServiceAccount in a Pod without one. The plugin that does so would also need each account to exist.
struct DefaultAccount;

impl Admission for DefaultAccount {
    fn mutate<'a>(
        &'a self,
        _: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        _: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        let lacks_account = |pod: &&mut Value| {
            pod.str_at(&["spec", "serviceAccountName"]).is_none_or(str::is_empty) && !service_account::is_mirror(pod)
        };
        let pod = object.filter(|_| self.concerns(attributes.resource)).filter(lacks_account);
        Box::pin(std::future::ready(Ok(pod.map(service_account::account_of).is_some())))
    }

    fn concerns(&self, resource: &Resource) -> bool {
        resource.group.is_empty() && resource.plural == "pods"
    }
}

/// Stands in for conversion webhooks. Objects are validated in their own version, before any conversion.
struct Relabel;

impl Converter for Relabel {
    fn convert<'a>(
        &'a self,
        _: &'a Value,
        mut object: Value,
        wanted: &'a str,
    ) -> Pin<Box<dyn Future<Output = Result<Value, String>> + Send + 'a>> {
        object.set_at(&["apiVersion"], wanted.into());
        Box::pin(std::future::ready(Ok(object)))
    }
}
