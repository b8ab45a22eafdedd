//! Routes the Services of the setup's webhooks to the operator of a run, which gets a port and a certificate.

use crate::edit::to_json;
use crate::error::Cause;
use crate::scenario::{Action, Manifest};
use crate::state::{items, text};
use apiserver::internal::{Destination, Route, Routing};
use bytes::Bytes;
use client::Client;
use futures_util::TryStreamExt;
use object::Value;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::Path;
use std::{fmt, fs};
use tokio::net::TcpSocket;

/// The directory below `$TMPDIR` in which controller-runtime looks for its certificate by default.
const CERTIFICATES: &str = "k8s-webhook-server/serving-certs";

/// A serving certificate for the Services that the webhooks of a setup name.
pub(crate) struct Certificate {
    services: Vec<Route>,
    /// The names of the admission webhooks that name them.
    pub webhooks: BTreeSet<String>,
    /// The names of the mutating webhooks among them that Pods can reach.
    pod_webhooks: BTreeSet<String>,
    /// The path of each served version of the resources that they convert.
    converted: Vec<String>,
    pem: String,
    key: String,
}

/// The address at which the operator of one run serves its webhooks.
pub(crate) struct Endpoint<'a> {
    port: u16,
    certificate: &'a Certificate,
    /// The environment variables that describe it to the operator.
    pub variables: Vec<(String, OsString)>,
    /// Keeps the port from being assigned again. On Linux, a server can bind it too, because this socket never listens.
    _reservation: Option<TcpSocket>,
}

/// The numbers of all calls of each admission webhook, and of those that have failed without rejecting their request.
#[derive(Default)]
pub(crate) struct Calls {
    counts: BTreeMap<String, [u64; 2]>,
    /// Whether the operator was listening when they were read.
    has_listener: bool,
}

/// Why the webhooks of a run were not tested.
#[derive(Debug)]
pub(crate) enum Unserved {
    NoListener,
    /// A call of the webhook with this name has failed.
    Failing(String),
    /// The list at this path has failed.
    Conversion(String),
}

impl fmt::Display for Unserved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unserved::NoListener => {
                f.write_str("the operator does not listen at STANCHION_WEBHOOK_PORT, so its webhooks were not tested")
            }
            Unserved::Conversion(path) => write!(f, "the conversion webhook fails when a client lists {path}"),
            Unserved::Failing(name) => {
                write!(
                    f,
                    "a call of the webhook {name} has failed and was ignored; check its log, its path and its certificate"
                )
            }
        }
    }
}

impl Calls {
    /// Reads the metrics of the server.
    pub async fn read(client: &Client, endpoint: &Endpoint<'_>) -> Result<Calls, Cause> {
        let has_listener = tokio::net::TcpStream::connect((Ipv4Addr::LOCALHOST, endpoint.port)).await.is_ok();
        let response = client.forward(http::Request::get("/metrics").body(Bytes::new())?).await?;
        let chunks: Vec<Bytes> = response.into_body().try_collect().await?;
        Ok(Calls { has_listener, ..Calls::parse(&String::from_utf8_lossy(&chunks.concat())) })
    }

    fn parse(metrics: &str) -> Calls {
        let mut calls = Calls::default();
        for (column, family) in ["admission_duration_seconds_count{", "fail_open_count{"].into_iter().enumerate() {
            let samples = metrics.lines().filter_map(|line| {
                let sample = line.strip_prefix("apiserver_admission_webhook_")?.strip_prefix(family)?;
                let (name, rest) = sample.split_once("name=\"")?.1.split_once('"')?;
                Some((name, rest.rsplit(' ').next()?.parse::<u64>().ok()?))
            });
            samples.for_each(|(name, count)| calls.counts.entry(name.to_owned()).or_default()[column] += count);
        }
        calls
    }

    /// Returns the webhooks that the server has called.
    pub fn names(&self) -> impl Iterator<Item = String> {
        self.counts.keys().cloned()
    }

    /// Returns a webhook that has failed since `earlier`. If the operator was still starting then, every call must have.
    fn failing(&self, earlier: &Calls) -> Option<&str> {
        let has_failed = |(name, [all, failed]): &(&String, &[u64; 2])| {
            let [old_all, old_failed] = earlier.counts.get(*name).copied().unwrap_or_default();
            *failed > old_failed && (earlier.has_listener || failed - old_failed >= all.saturating_sub(old_all))
        };
        self.counts.iter().find(has_failed).map(|(name, _)| name.as_str())
    }
}

impl Certificate {
    /// Issues a self-signed certificate.
    pub fn issue(setup: &[Action]) -> Result<Certificate, Cause> {
        let mut services = Vec::new();
        for mut manifest in setup.iter().flat_map(|action| &action.manifests).cloned() {
            for service in client_configs(&mut manifest).iter().filter_map(|config| config.get("service")) {
                let [namespace, name] =
                    ["namespace", "name"].map(|key| service.str_at(&[key]).unwrap_or_default().into());
                let route = Route { namespace, name, port: None, destination: Destination::Endpoints };
                if !services.contains(&route) {
                    services.push(route);
                }
            }
        }
        let names = services.iter().map(Route::host_name).chain([Ipv4Addr::LOCALHOST.to_string()]);
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = rcgen::CertificateParams::new(names.collect::<Vec<_>>())?.self_signed(&key)?;
        let manifests = || setup.iter().flat_map(|action| &action.manifests);
        let pod_webhooks = manifests().flat_map(pod_webhooks).collect();
        let webhooks = manifests().flat_map(routed_webhooks).map(|webhook| text(&webhook["name"]).to_owned()).collect();
        let converted = manifests().flat_map(converted_paths).collect();
        Ok(Certificate {
            services,
            webhooks,
            pod_webhooks,
            converted,
            pem: certificate.pem(),
            key: key.serialize_pem(),
        })
    }

    /// Returns whether any webhook names a Service.
    pub fn is_needed(&self) -> bool {
        !self.services.is_empty()
    }

    /// Returns the names and the contents of the files that a TLS Secret has.
    pub fn files(&self) -> [(&'static str, &str); 3] {
        [("tls.crt", &self.pem), ("tls.key", &self.key), ("ca.crt", &self.pem)]
    }
}

impl<'a> Endpoint<'a> {
    /// Selects a free port, and writes the certificate and its key below `directory`.
    pub fn create(certificate: &'a Certificate, directory: &Path) -> Result<Endpoint<'a>, Cause> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        socket.set_reuseaddr(true)?;
        let port = socket.local_addr()?.port();
        let temporary = directory.join("tmp");
        let certificates = temporary.join(CERTIFICATES);
        fs::create_dir_all(&certificates)?;
        for (name, content) in certificate.files() {
            fs::write(certificates.join(name), content)?;
        }
        let variables = vec![
            ("STANCHION_WEBHOOK_PORT".to_owned(), port.to_string().into()),
            ("STANCHION_WEBHOOK_CERT_DIR".to_owned(), certificates.into()),
            ("TMPDIR".to_owned(), temporary.into()),
        ];
        let reservation = cfg!(target_os = "linux").then_some(socket);
        Ok(Endpoint { port, certificate, variables, _reservation: reservation })
    }

    /// Returns whether a webhook is routed to the port.
    pub fn is_needed(&self) -> bool {
        self.certificate.is_needed()
    }

    /// Returns why the operator has not served its webhooks between the `earlier` and the present `calls`.
    pub async fn unserved(&self, calls: &Calls, earlier: &Calls, client: &Client) -> Result<Option<Unserved>, Cause> {
        if !calls.has_listener {
            return Ok(Some(Unserved::NoListener));
        }
        // The steps may use only the stored version.
        for path in &self.certificate.converted {
            if client.forward(http::Request::get(path).body(Bytes::new())?).await?.status().is_server_error() {
                return Ok(Some(Unserved::Conversion(path.clone())));
            }
        }
        Ok(calls.failing(earlier).map(|name| Unserved::Failing(name.to_owned())))
    }

    /// Returns a mutating webhook for Pods that the server has called.
    pub fn called_pod_webhook(&self, calls: &Calls) -> Option<String> {
        calls.counts.keys().find(|name| self.certificate.pod_webhooks.contains(*name)).cloned()
    }

    /// Returns the server's routes to this endpoint. They still work after the operator has injected a CA of its own.
    pub fn routing(&self) -> Routing {
        let destination = Destination::Address(Ipv4Addr::LOCALHOST.to_string(), self.port);
        let routes =
            self.certificate.services.iter().map(|it| Route { destination: destination.clone(), ..it.clone() });
        Routing { routes: routes.collect(), ca: self.certificate.pem.clone(), ..Routing::default() }
    }
}

/// Removes the CA bundles of the webhooks that name a Service. Manifests have placeholders there, which a CRD must not.
pub(crate) fn remove_ca_bundles(setup: &mut [Action]) {
    let configs = setup.iter_mut().flat_map(|action| &mut action.manifests).flat_map(client_configs);
    for config in configs.filter(|config| config.get("service").is_some()) {
        config.remove_at(&["caBundle"]);
    }
}

/// Returns the names of the webhooks in a manifest that name a Service, and that can change Pods.
fn pod_webhooks(manifest: &Manifest) -> Vec<String> {
    let has = |rule: &Json, key: &str, wanted: &[&str]| items(&rule[key]).iter().any(|it| wanted.contains(&text(it)));
    let has_pods = |rule: &Json| has(rule, "apiGroups", &["", "*"]) && has(rule, "resources", &["pods", "*", "*/*"]);
    let is_mutating = manifest.id.builtin_kind() == "MutatingWebhookConfiguration";
    let mutating = routed_webhooks(manifest).into_iter().filter(|_| is_mutating);
    mutating.filter(|it| items(&it["rules"]).iter().any(has_pods)).map(|it| text(&it["name"]).to_owned()).collect()
}

/// Returns the admission webhooks in a manifest that name a Service.
fn routed_webhooks(manifest: &Manifest) -> Vec<Json> {
    let is_configuration = manifest.id.builtin_kind().ends_with("WebhookConfiguration");
    let configuration = if is_configuration { to_json(&manifest.object) } else { Json::Null };
    items(&configuration["webhooks"]).iter().filter(|it| it["clientConfig"]["service"].is_object()).cloned().collect()
}

/// Returns the paths of the served versions of a CRD, if its conversion webhook names a Service.
fn converted_paths(manifest: &Manifest) -> Vec<String> {
    let service = manifest.object.at(&["spec", "conversion", "webhook", "clientConfig", "service"]);
    let crd = service.map(|_| to_json(&manifest.object)).unwrap_or_default();
    let (group, plural) = (text(&crd["spec"]["group"]), text(&crd["spec"]["names"]["plural"]));
    let served = items(&crd["spec"]["versions"]).iter().filter(|version| version["served"] == true);
    served.map(|version| format!("/apis/{group}/{}/{plural}", text(&version["name"]))).collect()
}

fn client_configs(manifest: &mut Manifest) -> Vec<&mut Value> {
    let webhooks: Vec<&mut Value> = match manifest.id.builtin_kind() {
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            manifest.object.get_mut("webhooks").and_then(Value::as_array_mut).into_iter().flatten().collect()
        }
        "CustomResourceDefinition" => {
            let path = ["spec", "conversion", "webhook"];
            path.into_iter().try_fold(&mut manifest.object, Value::get_mut).into_iter().collect()
        }
        _ => Vec::new(),
    };
    webhooks.into_iter().filter_map(|webhook| webhook.get_mut("clientConfig")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Step;

    #[test]
    fn services_are_routed_and_urls_are_kept() {
        let config = |name| format!("clientConfig: {{service: {{namespace: ns, name: {name}}}, caBundle: Cg==}}");
        let (convert, mutate) = (config("convert"), config("mutate"));
        let url = "clientConfig: {url: kept, caBundle: own}";
        let manifests = [
            format!("kind: CustomResourceDefinition, spec: {{conversion: {{webhook: {{{convert}}}}}}}"),
            format!("kind: MutatingWebhookConfiguration, webhooks: [{{{mutate}}}, {{{mutate}}}, {{{url}}}]"),
        ];
        let manifests = manifests.map(|it| Manifest::of(&format!("{{apiVersion: v1, metadata: {{name: a}}, {it}}}")));
        let mut setup = [Action::new(Step::Apply("a".into()), manifests.into())];

        let directory = tempfile::tempdir().unwrap();
        let certificate = Certificate::issue(&setup).unwrap();
        let endpoint = Endpoint::create(&certificate, directory.path()).unwrap();
        let expected =
            ["convert", "mutate"].map(|name| format!("ns/{name}={}", endpoint.port).parse::<Route>().unwrap());
        assert_eq!(endpoint.routing().routes, expected);

        remove_ca_bundles(&mut setup);
        let configs: Vec<_> = setup[0].manifests.iter_mut().flat_map(client_configs).collect();
        let bundles: Vec<_> = configs.iter().filter_map(|config| config.str_at(&["caBundle"])).collect();
        assert_eq!(bundles, ["own"]);
    }
}
