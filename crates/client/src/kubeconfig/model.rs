//! The kubeconfig file format, limited to the fields that the client uses. Unknown fields are ignored, as in kubectl.
//!
//! These types hold credentials, so they do not implement `Debug`.

use serde::Deserialize;
use std::collections::BTreeMap;

/// One file, or several merged files.
#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", expecting = "a kubeconfig")]
pub(super) struct File {
    #[serde(rename = "apiVersion")]
    pub api_version: Option<String>,
    pub kind: Option<String>,
    pub current_context: Option<String>,
    pub clusters: Option<Vec<NamedCluster>>,
    pub users: Option<Vec<NamedUser>>,
    pub contexts: Option<Vec<NamedContext>>,
}

#[derive(Deserialize)]
#[serde(expecting = "a name and a cluster")]
pub(super) struct NamedCluster {
    pub name: String,
    pub cluster: Option<Cluster>,
}

#[derive(Deserialize)]
#[serde(expecting = "a name and a user")]
pub(super) struct NamedUser {
    pub name: String,
    pub user: Option<User>,
}

#[derive(Deserialize)]
#[serde(expecting = "a name and a context")]
pub(super) struct NamedContext {
    pub name: String,
    pub context: Option<Context>,
}

#[derive(Deserialize)]
#[serde(expecting = "a context")]
pub(super) struct Context {
    pub cluster: String,
    pub user: Option<String>,
    pub namespace: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", expecting = "a cluster")]
pub(super) struct Cluster {
    pub server: Option<String>,
    pub tls_server_name: Option<String>,
    pub proxy_url: Option<String>,
    pub insecure_skip_tls_verify: Option<bool>,
    pub certificate_authority: Option<String>,
    pub certificate_authority_data: Option<String>,
    pub extensions: Option<Vec<Extension>>,
}

#[derive(Deserialize)]
#[serde(expecting = "a name and an extension")]
pub(super) struct Extension {
    pub name: String,
    pub extension: serde_json::Value,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "kebab-case", expecting = "a user")]
pub(super) struct User {
    pub client_certificate: Option<String>,
    pub client_certificate_data: Option<String>,
    pub client_key: Option<String>,
    pub client_key_data: Option<String>,
    pub token: Option<String>,
    #[serde(rename = "tokenFile")]
    pub token_file: Option<String>,
    pub username: Option<String>,
    pub auth_provider: Option<AuthProvider>,
    pub exec: Option<ExecConfig>,
    #[serde(rename = "as")]
    pub as_user: Option<String>,
    pub as_uid: Option<String>,
    pub as_groups: Option<Vec<String>>,
    pub as_user_extra: Option<BTreeMap<String, Vec<String>>>,
}

#[derive(Deserialize)]
#[serde(expecting = "an auth-provider")]
pub(super) struct AuthProvider {
    pub name: String,
    pub config: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a credential plugin")]
pub(super) struct ExecConfig {
    pub api_version: Option<String>,
    pub command: Option<String>,
    pub args: Option<Vec<String>>,
    pub env: Option<Vec<BTreeMap<String, String>>>,
    pub install_hint: Option<String>,
    pub interactive_mode: Option<Interactive>,
    pub provide_cluster_info: Option<bool>,
}

/// Whether a credential plugin may prompt the user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(super) enum Interactive {
    Never,
    IfAvailable,
    Always,
}

impl File {
    /// Adds a file of lower precedence. Entries are appended, and a lookup takes the first one with a name.
    ///
    /// # Errors
    ///
    /// The files specify different kinds or API versions.
    pub fn merge(self, later: File) -> Result<File, String> {
        let agree = |field: &str, first: Option<String>, second: Option<String>| match (first, second) {
            (Some(first), Some(second)) if first != second => {
                Err(format!("{field} is {second:?}, but {first:?} in an earlier file"))
            }
            (first, second) => Ok(first.or(second)),
        };
        Ok(File {
            api_version: agree("apiVersion", self.api_version, later.api_version)?,
            kind: agree("kind", self.kind, later.kind)?,
            current_context: self.current_context.or(later.current_context),
            clusters: concatenate(self.clusters, later.clusters),
            users: concatenate(self.users, later.users),
            contexts: concatenate(self.contexts, later.contexts),
        })
    }
}

fn concatenate<T>(first: Option<Vec<T>>, second: Option<Vec<T>>) -> Option<Vec<T>> {
    Some(first.into_iter().chain(second).flatten().collect())
}
