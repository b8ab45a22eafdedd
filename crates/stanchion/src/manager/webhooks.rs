//! Webhook flags.

use crate::cluster::Failure;
use clap::Args as ClapArgs;
use http::Uri;
use manager::admission::ExplicitRules;
use manager::admission::registration::Endpoint;
use manager::webhook::{ClientAuth, Config, NamespacedName};
use std::net::SocketAddr;
use std::path::PathBuf;

/// The flags about webhooks.
#[derive(Debug, ClapArgs)]
#[group(id = "webhooks")]
pub struct Args {
    /// Address and port on which the webhooks listen, with --webhook-service or --webhook-url
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:9443", env = "STANCHION_WEBHOOK_LISTEN")]
    webhook_listen: SocketAddr,

    /// Service through which the API server reaches the webhooks; the port defaults to 443
    #[arg(long, value_name = "NAMESPACE/NAME[:PORT]", value_parser = service, env = "STANCHION_WEBHOOK_SERVICE")]
    webhook_service: Option<Service>,

    /// URL at which the API server reaches the webhooks, such as https://10.0.0.7:9443
    #[arg(long, value_name = "URL", conflicts_with = "webhook_service", env = "STANCHION_WEBHOOK_URL")]
    webhook_url: Option<Uri>,

    /// Service that also selects unready replicas; a replica is ready only after the API server has reached it there
    #[arg(long, value_name = "NAMESPACE/NAME[:PORT]", value_parser = service, requires = "webhook_service", env = "STANCHION_WEBHOOK_PROBE_SERVICE")]
    webhook_probe_service: Option<Service>,

    /// URL of this replica; it is ready only after the API server has reached it there
    #[arg(
        long,
        value_name = "URL",
        requires = "webhook_url",
        conflicts_with = "webhook_probe_service",
        env = "STANCHION_WEBHOOK_PROBE_URL"
    )]
    webhook_probe_url: Option<Uri>,

    /// List resources in the webhook rules instead of wildcards; writes to other resources then bypass admission
    #[arg(long, env = "STANCHION_WEBHOOK_EXPLICIT_RULES")]
    webhook_explicit_rules: bool,

    /// Resources to list in addition to the defaults of --webhook-explicit-rules, as RESOURCE or RESOURCE.GROUP
    #[arg(
        long,
        value_name = "LIST",
        value_delimiter = ',',
        requires = "webhook_explicit_rules",
        env = "STANCHION_WEBHOOK_EXTRA_RESOURCES"
    )]
    webhook_extra_resources: Vec<String>,

    /// Secret for the webhooks' certificate, which all replicas share [default: stanchion-manager-webhook in the service's
    /// namespace, or in capsule-system]
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = secret, env = "STANCHION_WEBHOOK_SECRET")]
    webhook_secret: Option<NamespacedName>,

    /// ClusterRole that owns the webhook configurations; deleting it removes them
    #[arg(long, value_name = "NAME", env = "STANCHION_WEBHOOK_OWNER")]
    webhook_owner: Option<String>,

    /// Require webhook callers to present a client certificate signed by a CA in this PEM file
    #[arg(long, value_name = "FILE", requires = "webhook_client_names", env = "STANCHION_WEBHOOK_CLIENT_CA_FILE")]
    webhook_client_ca_file: Option<PathBuf>,

    /// Comma-separated common names allowed in the client certificates of webhook callers
    #[arg(
        long,
        value_name = "NAMES",
        value_delimiter = ',',
        requires = "webhook_client_ca_file",
        env = "STANCHION_WEBHOOK_CLIENT_NAMES"
    )]
    webhook_client_names: Vec<String>,
}

/// A service and its port.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Service {
    place: NamespacedName,
    port: u16,
}

fn secret(text: &str) -> Result<NamespacedName, String> {
    let parts = text.split_once('/').filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty());
    let (namespace, name) = parts.ok_or("expected NAMESPACE/NAME")?;
    Ok(NamespacedName { namespace: namespace.to_owned(), name: name.to_owned() })
}

fn service(text: &str) -> Result<Service, String> {
    let (text, port) = match text.rsplit_once(':') {
        Some((text, port)) => (text, port.parse().map_err(|_| "the port must be a number up to 65535")?),
        None => (text, 443),
    };
    Ok(Service { place: secret(text)?, port })
}

/// Returns the endpoint that a pair of flags selects, with the names that the certificate needs for it.
fn endpoint(
    service: Option<&Service>,
    url: Option<&Uri>,
    flag: &str,
) -> Result<Option<(Endpoint, Vec<String>)>, Failure> {
    Ok(match (service, url) {
        (Some(Service { place: NamespacedName { namespace, name }, port }), _) => {
            let names = ["svc", "svc.cluster.local"].map(|end| format!("{name}.{namespace}.{end}")).to_vec();
            Some((Endpoint::Service { namespace: namespace.clone(), name: name.clone(), port: *port }, names))
        }
        (None, Some(url)) => {
            let host = url.host().filter(|_| url.scheme_str() == Some("https"));
            let host = host.ok_or_else(|| format!("{flag} must be https://HOST[:PORT]"))?;
            Some((Endpoint::Url(url.to_string()), vec![host.trim_matches(['[', ']']).to_owned()]))
        }
        (None, None) => None,
    })
}

impl Args {
    /// Returns the rules that replace wildcards, if they are enabled.
    pub fn explicit_rules(&self) -> Result<Option<ExplicitRules>, Failure> {
        let rules = self.webhook_explicit_rules.then(|| ExplicitRules::new(&self.webhook_extra_resources));
        Ok(rules.transpose().map_err(|cause| format!("invalid --webhook-extra-resources: {cause}"))?)
    }

    /// Returns the endpoint of the readiness probe and its names, if it is enabled.
    pub fn probe(&self) -> Result<Option<(Endpoint, Vec<String>)>, Failure> {
        endpoint(self.webhook_probe_service.as_ref(), self.webhook_probe_url.as_ref(), "--webhook-probe-url")
    }

    /// Returns the settings of the webhook server, or `None` if it is disabled.
    pub fn config(&self) -> Result<Option<Config>, Failure> {
        let service = self.webhook_service.as_ref();
        let Some((endpoint, mut names)) = endpoint(service, self.webhook_url.as_ref(), "--webhook-url")? else {
            return Ok(None);
        };
        let probe_names = self.probe()?.map(|(_, names)| names).unwrap_or_default();
        if probe_names != names {
            names.extend(probe_names);
        }
        let namespace = service.map_or("capsule-system", |service| &service.place.namespace).to_owned();
        let secret = self.webhook_secret.clone();
        let secret =
            secret.unwrap_or_else(|| NamespacedName { namespace, name: "stanchion-manager-webhook".to_owned() });
        let load = |file| ClientAuth::load(file, self.webhook_client_names.clone());
        let clients = self.webhook_client_ca_file.as_deref().map(load).transpose()?;
        Ok(Some(Config {
            listen: self.webhook_listen,
            endpoint,
            names,
            secret,
            owner: self.webhook_owner.clone(),
            clients,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_and_secrets_are_named_with_their_namespace() {
        let place =
            |namespace: &str, name: &str| NamespacedName { namespace: namespace.to_owned(), name: name.to_owned() };
        assert_eq!(service("a/b"), Ok(Service { place: place("a", "b"), port: 443 }));
        assert_eq!(service("a/b:8443"), Ok(Service { place: place("a", "b"), port: 8443 }));
        assert_eq!(secret("a/b"), Ok(place("a", "b")));
        for text in ["b", "/b", "a/", "a/b:x"] {
            assert!(service(text).is_err(), "{text}");
        }
    }
}
