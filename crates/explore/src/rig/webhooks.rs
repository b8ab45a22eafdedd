//! Assigns a port and a certificate to the operator of a run, and routes the setup's webhooks there, as envtest does.

use crate::error::Cause;
use crate::scenario::{Action, Manifest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::Value;
use std::ffi::OsString;
use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use tokio::net::TcpSocket;

/// The directory below `$TMPDIR` in which controller-runtime looks for its certificate by default.
const CERTIFICATES: &str = "k8s-webhook-server/serving-certs";

/// The address at which the operator of one run serves its webhooks.
pub(crate) struct Endpoint {
    port: u16,
    certificate: String,
    /// The environment variables that describe it to the operator.
    pub variables: Vec<(String, OsString)>,
    /// Keeps the port from being assigned again. On Linux, a server can bind it too, because this socket never listens.
    _reservation: Option<TcpSocket>,
}

impl Endpoint {
    /// Selects a free port, and writes a new certificate and its key below `directory`.
    pub fn create(directory: &Path) -> Result<Endpoint, Cause> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        socket.set_reuseaddr(true)?;
        let port = socket.local_addr()?.port();
        let pair = rcgen::generate_simple_self_signed([Ipv4Addr::LOCALHOST.to_string()])?;
        let temporary = directory.join("tmp");
        let certificates = temporary.join(CERTIFICATES);
        fs::create_dir_all(&certificates)?;
        fs::write(certificates.join("tls.crt"), pair.cert.pem())?;
        fs::write(certificates.join("tls.key"), pair.signing_key.serialize_pem())?;
        let variables = vec![
            ("STANCHION_WEBHOOK_PORT".to_owned(), port.to_string().into()),
            ("STANCHION_WEBHOOK_CERT_DIR".to_owned(), certificates.into()),
            ("TMPDIR".to_owned(), temporary.into()),
        ];
        let reservation = cfg!(target_os = "linux").then_some(socket);
        Ok(Endpoint { port, certificate: pair.cert.pem(), variables, _reservation: reservation })
    }

    /// Returns a step in which every webhook that names a Service has the URL of this endpoint instead.
    pub fn route(&self, action: &Action) -> Action {
        let mut action = action.clone();
        for config in action.manifests.iter_mut().flat_map(client_configs) {
            let Some(service) = config.remove_at(&["service"]) else { continue };
            let path = service.str_at(&["path"]).unwrap_or_default();
            config.set_at(&["url"], format!("https://{}:{}{path}", Ipv4Addr::LOCALHOST, self.port).into());
            config.set_at(&["caBundle"], STANDARD.encode(&self.certificate).into());
        }
        action
    }
}

/// Returns whether a manifest has an admission or conversion webhook that names a Service.
pub(crate) fn has_webhook(manifest: &Manifest) -> bool {
    client_configs(&mut manifest.clone()).iter().any(|config| config.get("service").is_some())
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
    fn services_are_replaced_and_urls_are_kept() {
        let directory = tempfile::tempdir().unwrap();
        let endpoint = Endpoint::create(directory.path()).unwrap();
        let manifests = [
            "kind: CustomResourceDefinition, spec: {conversion: {webhook: {clientConfig: {service: {path: /convert}}}}}",
            "kind: MutatingWebhookConfiguration, webhooks: [{clientConfig: {service: {}}}, {clientConfig: {url: kept}}]",
        ];
        let manifests = manifests.map(|it| Manifest::of(&format!("{{apiVersion: v1, metadata: {{name: a}}, {it}}}")));
        assert!(manifests.iter().all(has_webhook));
        let mut routed =
            endpoint.route(&Action { step: Step::Apply("a".into()), manifests: manifests.into(), edit: None });
        assert!(!routed.manifests.iter().any(has_webhook));
        let configs = routed.manifests.iter_mut().flat_map(client_configs);
        let urls: Vec<_> = configs.map(|config| config.str_at(&["url"]).unwrap().to_owned()).collect();
        let base = format!("https://127.0.0.1:{}", endpoint.port);
        assert_eq!(urls, [format!("{base}/convert"), base, "kept".to_owned()]);
    }
}
