//! Kubeconfig files: the server's address, how to verify it, and the user's credentials.

mod credentials;
mod error;
mod exec;
mod files;
mod impersonation;
mod model;
mod tls_files;

pub use credentials::{Credential, Credentials};
pub use error::ConfigError;
pub use exec::Exec;
pub use impersonation::Impersonation;
#[doc(hidden)]
pub use tls_files::TlsFiles;

use base64::{Engine, engine::general_purpose::STANDARD};
use model::{Cluster, File, User};
use object::{Value, json, map};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use std::path::{Path, PathBuf};
use tls_trust::Trust;

/// The directory in which a Pod finds its ServiceAccount's credentials.
const SERVICE_ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// One resolved context of a kubeconfig. Empty strings and vectors mean "not set".
#[derive(Clone, Default)]
pub struct Kubeconfig {
    /// The name of the cluster entry.
    pub cluster: String,
    /// The server's URL.
    pub server: String,
    /// The CA bundle in PEM format; the system's roots are used without one.
    pub authority: Vec<u8>,
    /// Whether the server's certificate is accepted without verification.
    pub insecure: bool,
    /// The name to verify the server's certificate against, instead of the URL's host.
    pub tls_server_name: String,
    /// The proxy's URL; `HTTPS_PROXY` and `NO_PROXY` apply without one.
    pub proxy_url: String,
    /// The client certificate in PEM format.
    pub certificate: Vec<u8>,
    /// The client certificate's key in PEM format.
    pub key: Vec<u8>,
    /// The bearer token.
    pub token: String,
    /// A file from which the token is reloaded.
    pub token_file: Option<PathBuf>,
    /// The credential plugin; not set if a token or certificate takes precedence.
    pub exec: Option<Exec>,
    /// The cluster's configuration for the credential plugin.
    pub exec_config: Value,
    /// The identity to impersonate.
    pub impersonation: Impersonation,
    /// The default namespace.
    pub namespace: String,
}

impl std::fmt::Debug for Kubeconfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Kubeconfig").field("server", &self.server).finish_non_exhaustive()
    }
}

impl Kubeconfig {
    /// Loads a context, or the current one, from one file.
    pub fn read(path: &Path, context: Option<&str>) -> Result<Self, ConfigError> {
        Ok(Self::load(Some(path), context)?.0)
    }

    /// Loads a context from the files of `KUBECONFIG` or from `~/.kube/config`. Without such files, uses the Pod's
    /// ServiceAccount.
    pub fn discover(context: Option<&str>) -> Result<Self, ConfigError> {
        Ok(Self::load(None, context)?.0)
    }

    /// Loads a context like [`Kubeconfig::read`], or without a path like [`Kubeconfig::discover`]. Also returns the files
    /// of its certificates.
    #[doc(hidden)]
    pub fn load(path: Option<&Path>, context: Option<&str>) -> Result<(Self, TlsFiles), ConfigError> {
        match path.map_or_else(files::default_paths, |path| vec![path.to_owned()]).as_slice() {
            [] if context.is_none() => Self::in_cluster(),
            [] => Err(ConfigError::NotFound),
            paths => Self::resolve(files::merge(paths)?, context),
        }
    }

    /// Returns the TLS configuration, with the kubeconfig's own client certificate.
    pub fn tls(&self) -> Result<rustls::ClientConfig, ConfigError> {
        self.tls_with(&self.certificate, &self.key)
    }

    pub(crate) fn tls_with(&self, certificate: &[u8], key: &[u8]) -> Result<rustls::ClientConfig, ConfigError> {
        let failed = |part: &str, cause: &dyn std::fmt::Display| ConfigError::Tls(format!("{part}: {cause}"));
        let trust = match (self.insecure, self.authority.is_empty()) {
            (true, true) => Trust::insecure(),
            (false, true) => Trust::system(),
            (false, false) => Trust::from_pem(&self.authority).map_err(|e| failed("CA bundle", &e))?,
            (true, false) => {
                let cause = "specifying a root certificates file with the insecure flag is not allowed";
                return Err(ConfigError::invalid(cause));
            }
        };
        let builder = trust.builder().map_err(|e| failed("protocol versions", &e))?;
        if certificate.is_empty() {
            return Ok(builder.with_no_client_auth());
        }
        let chain: Result<_, _> = CertificateDer::pem_slice_iter(certificate).collect();
        let chain = chain.map_err(|e| failed("client certificate", &e))?;
        let key = PrivateKeyDer::from_pem_slice(key).map_err(|e| failed("client key", &e))?;
        builder.with_client_auth_cert(chain, key).map_err(|e| failed("client certificate", &e))
    }

    fn in_cluster() -> Result<(Self, TlsFiles), ConfigError> {
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty()).ok_or(ConfigError::NotFound);
        let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
        let host = if host.contains(':') { format!("[{host}]") } else { host };
        let directory = Path::new(SERVICE_ACCOUNT);
        let config = Kubeconfig {
            server: format!("https://{host}:{port}"),
            authority: read(&directory.join("ca.crt"))?,
            token: read_trimmed(&directory.join("token"))?,
            token_file: Some(directory.join("token")),
            namespace: read_trimmed(&directory.join("namespace"))?,
            ..Kubeconfig::default()
        };
        Ok((config, TlsFiles { authority: Some(directory.join("ca.crt")), ..TlsFiles::default() }))
    }

    fn resolve(file: File, context: Option<&str>) -> Result<(Self, TlsFiles), ConfigError> {
        let missing = |entry: &str, name: &str| ConfigError::Invalid(format!("{entry} {name:?} does not exist"));
        let name = context.or(file.current_context.as_deref());
        let name = name.ok_or_else(|| ConfigError::invalid("current-context is not set"))?;
        let context =
            file.contexts.into_iter().flatten().find(|entry| entry.name == name).and_then(|entry| entry.context);
        let context = context.ok_or_else(|| missing("context", name))?;
        let cluster = file.clusters.into_iter().flatten().find(|entry| entry.name == context.cluster);
        let cluster = cluster.and_then(|entry| entry.cluster).ok_or_else(|| missing("cluster", &context.cluster))?;
        let name = context.user.unwrap_or_default();
        let user = match file.users.into_iter().flatten().find(|entry| entry.name == name) {
            None if !name.is_empty() => return Err(missing("user", &name)),
            entry => entry.and_then(|entry| entry.user).unwrap_or_default(),
        };
        let namespace = context.namespace.unwrap_or_else(|| "default".to_owned());
        let path =
            |data: &Option<String>, file: &Option<String>| file.as_ref().filter(|_| data.is_none()).map(PathBuf::from);
        let files = TlsFiles {
            authority: path(&cluster.certificate_authority_data, &cluster.certificate_authority),
            certificate: path(&user.client_certificate_data, &user.client_certificate),
            key: path(&user.client_key_data, &user.client_key),
        };
        Ok((Kubeconfig { cluster: context.cluster, namespace, ..Self::of_cluster(cluster)? }.with_user(user)?, files))
    }

    fn of_cluster(cluster: Cluster) -> Result<Self, ConfigError> {
        let extension = cluster.extensions.iter().flatten().find(|e| e.name == "client.authentication.k8s.io/exec");
        let (data, file) = (cluster.certificate_authority_data.as_deref(), cluster.certificate_authority.as_deref());
        Ok(Kubeconfig {
            authority: inline_or_file("certificate-authority", data, file)?,
            exec_config: extension
                .and_then(|e| json::parse(e.extension.to_string().as_bytes()).ok())
                .unwrap_or_default(),
            server: cluster.server.ok_or_else(|| ConfigError::invalid("the cluster has no server"))?,
            insecure: cluster.insecure_skip_tls_verify.unwrap_or(false),
            tls_server_name: cluster.tls_server_name.unwrap_or_default(),
            proxy_url: cluster.proxy_url.unwrap_or_default(),
            ..Kubeconfig::default()
        })
    }

    fn with_user(mut self, user: User) -> Result<Self, ConfigError> {
        if user.username.is_some() {
            return Err(ConfigError::invalid("password authentication was removed in Kubernetes 1.19"));
        }
        let (data, file) = (user.client_certificate_data.as_deref(), user.client_certificate.as_deref());
        self.certificate = inline_or_file("client-certificate", data, file)?;
        self.key = inline_or_file("client-key", user.client_key_data.as_deref(), user.client_key.as_deref())?;
        self.token_file = user.token_file.map(PathBuf::from);
        self.token = match (&user.token, &self.token_file, &user.auth_provider) {
            (Some(token), ..) => token.clone(),
            (None, Some(path), _) => read_trimmed(path)?,
            (None, None, Some(provider)) => {
                let token = provider
                    .config
                    .as_ref()
                    .filter(|_| provider.name == "oidc")
                    .and_then(|config| config.get("id-token").cloned());
                let cause = "auth-provider is supported only for oidc with an id-token: use an exec plugin";
                token.ok_or_else(|| ConfigError::invalid(cause))?
            }
            (None, None, None) => String::new(),
        };
        let exec = user.exec.map(Exec::new).transpose().map_err(ConfigError::Invalid)?;
        self.exec = exec.filter(|_| self.token.is_empty() && self.token_file.is_none() && self.certificate.is_empty());
        self.impersonation = Impersonation {
            user: user.as_user.unwrap_or_default(),
            uid: user.as_uid.unwrap_or_default(),
            groups: user.as_groups.unwrap_or_default(),
            extra: user.as_user_extra.into_iter().flatten().collect(),
        };
        Ok(self)
    }

    /// Returns the cluster information that a credential plugin can request.
    fn cluster_info(&self) -> Value {
        let mut info = map! {
            "server" => self.server.as_str(),
            "tls-server-name" => self.tls_server_name.as_str(),
            "proxy-url" => self.proxy_url.as_str(),
            "insecure-skip-tls-verify" => self.insecure,
            "certificate-authority-data" => STANDARD.encode(&self.authority),
            "config" => self.exec_config.clone(),
        };
        info.retain(|_, value| !value.is_null() && value.as_str() != Some("") && value.as_bool() != Some(false));
        info.into()
    }
}

fn read(path: &Path) -> Result<Vec<u8>, ConfigError> {
    std::fs::read(path).map_err(ConfigError::reading(path))
}

fn read_trimmed(path: &Path) -> Result<String, ConfigError> {
    Ok(String::from_utf8_lossy(&read(path)?).trim().to_owned())
}

/// Returns the content of `FIELD-data`, or of the file that `FIELD` names.
fn inline_or_file(field: &str, data: Option<&str>, file: Option<&str>) -> Result<Vec<u8>, ConfigError> {
    match (data, file) {
        (Some(data), _) => STANDARD
            .decode(data.replace(['\r', '\n'], ""))
            .map_err(|_| ConfigError::Invalid(format!("{field}-data is not valid base64"))),
        (None, Some(file)) => read(Path::new(file)),
        (None, None) => Ok(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "
current-context: a
contexts:
- {name: a, context: {cluster: c, user: u}}
- {name: b, context: {cluster: c, user: u, namespace: other}}
- {name: broken, context: {cluster: absent}}
- {name: plugin, context: {cluster: m, user: e}}
- {name: old, context: {cluster: c, user: o}}
clusters:
- {name: c, cluster: {server: 'https://127.0.0.1:1', certificate-authority-data: aGk=}}
- {name: m, cluster: {server: 'https://s', tls-server-name: api, insecure-skip-tls-verify: true, extensions: [{name: client.authentication.k8s.io/exec, extension: {a: 1}}]}}
users:
- {name: u, user: {token: t, client-key: ''}}
- {name: e, user: {exec: {command: x, apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never}}}
- {name: o, user: {auth-provider: {name: gcp}}}
";

    /// Loads `first` merged with `FILE`.
    fn load(first: &str, context: Option<&str>) -> Result<Kubeconfig, ConfigError> {
        let directory = tempfile::tempdir().unwrap();
        let paths = [("first", first), ("second", FILE), ("token", "from-file\n")].map(|(name, text)| {
            std::fs::write(directory.path().join(name), text).unwrap();
            directory.path().join(name)
        });
        Ok(Kubeconfig::resolve(files::merge(&paths[..2])?, context)?.0)
    }

    #[test]
    fn the_first_file_that_sets_a_value_takes_precedence() {
        let config = load("current-context: ''", None).unwrap();
        assert_eq!((&*config.token, &*config.namespace, &*config.authority), ("t", "default", &b"hi"[..]));
        let config = load("{current-context: b, users: [{name: u, user: {tokenFile: token}}]}", None).unwrap();
        assert_eq!((&*config.token, &*config.namespace), ("from-file", "other"));
    }

    #[test]
    fn plugins_receive_the_cluster_information() {
        assert_eq!(
            json::to_string(&load("", Some("plugin")).unwrap().cluster_info()),
            r#"{"config":{"a":1},"insecure-skip-tls-verify":true,"server":"https://s","tls-server-name":"api"}"#
        );
    }

    #[test]
    fn errors_name_the_cause_and_no_credential() {
        for (first, context, cause) in [
            ("", "x", "context \"x\" does not exist"),
            ("", "broken", "cluster \"absent\" does not exist"),
            ("", "old", "auth-provider is supported only"),
            ("users: [{name: u, user: {as: [bob]}}]", "a", "expected a string"),
            ("users: [{name: u, user: s3cret}]", "a", "a field has an invalid value"),
        ] {
            let error = load(first, Some(context)).unwrap_err().to_string();
            assert!(error.contains(cause) && !error.contains("s3cret"), "{error}");
        }
    }
}
