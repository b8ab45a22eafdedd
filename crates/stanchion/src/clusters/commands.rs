//! The subcommands.

use super::Join;
use super::probe::{self, Health};
use super::view::{self, Row};
use crate::cluster::{Connections, Failure, Kubeconfig, access};
use crate::terminal::{Output, print, say};
use application::multicluster::Route;
use client::resources::{NAMESPACES, SECRETS};
use client::{Client, DeleteParams, ListParams, Patch, PatchParams};
use futures_util::future::join_all;
use manager::application::clusters::{Connector, former_names, names, records};
use object::{Map, Value, map};
use std::collections::BTreeMap;

/// The cluster in which the Applications are.
pub struct Session {
    pub(super) client: Client,
    pub(super) namespace: String,
}

impl Session {
    /// Works with the clusters whose Secrets are in a namespace.
    pub fn new(client: Client, namespace: String) -> Self {
        let client = client.with_user_agent(concat!("stanchion/", env!("CARGO_PKG_VERSION")));
        Session { client, namespace }
    }

    /// The Secrets of all clusters, by name.
    async fn secrets(&self) -> Result<Vec<Value>, Failure> {
        let params = ListParams { label_selector: names::CREDENTIAL_TYPE.to_owned(), ..ListParams::default() };
        Ok(self.client.api(&SECRETS).list(&self.namespace, &params).await?.items)
    }

    /// The Secret of a cluster.
    pub(super) async fn secret(&self, name: &str) -> Result<Option<Value>, Failure> {
        if name == names::LOCAL {
            return Err("the name local is reserved for the control plane cluster".into());
        }
        let found = self.client.api(&SECRETS).find(&self.namespace, name).await?;
        Ok(found.filter(|secret| secret.label(names::CREDENTIAL_TYPE).is_some()))
    }

    async fn known(&self, name: &str) -> Result<Value, Failure> {
        Ok(self.secret(name).await?.ok_or_else(|| format!("cluster {name} not found"))?)
    }

    pub(super) async fn change(&self, name: &str, patch: Map) -> Result<(), Failure> {
        let patch = Patch::Merge(map! { "metadata" => patch }.into());
        self.client.api(&SECRETS).patch(&self.namespace, name, &patch, &PatchParams::default()).await?;
        Ok(())
    }

    /// Verifies the access to a cluster, creates the namespace there, and creates or replaces its Secret.
    pub async fn join(&self, join: Join) -> Result<(), Failure> {
        let config = Kubeconfig::read(&join.file, join.from_context.as_deref())?;
        let name = join.name.unwrap_or_else(|| config.cluster.clone());
        check_name(&name)?;
        let labels = pairs(&join.labels)?;
        let secrets = self.secrets().await?;
        let former = secrets.iter().find(|other| former_names(other).any(|former| former == name));
        let joined = secrets.iter().find(|other| other.name() == name);
        match (joined, join.replace) {
            (Some(_), false) => {
                return Err(format!(
                    "cluster {name} already exists; use --replace to change its credential or address"
                )
                .into());
            }
            (None, true) => return Err(format!("cluster {name} not found").into()),
            _ => {}
        }
        let former = former.filter(|_| joined.is_none());
        if let Some(other) = former.filter(|_| !join.take_name) {
            let other = other.name();
            return Err(format!(
                "{name} is a former name of cluster {other} and still refers to it; use --take-name to reassign it"
            )
            .into());
        }
        let access = access(&config)?;
        let route = Route { tls_server_name: config.tls_server_name, proxy_url: config.proxy_url };
        let client = Client::new(Connections.connect_via(&access, &route)?);
        let version = probe::ask(&client, "/version").await.map_err(|e| format!("the cluster is unreachable: {e}"))?;
        probe::ask(&client, "/apis").await.map_err(|e| format!("the cluster rejected the credentials: {e}"))?;
        let identity = identity(&client).await?;
        if let Some(identity) = &identity {
            if self::identity(&self.client).await?.as_ref() == Some(identity) {
                return Err("this is the control plane cluster, which is already available as local".into());
            }
            let mut others = secrets.iter().filter(|other| other.name() != name);
            if let Some(same) = others.find(|other| other.annotation(names::IDENTITY) == Some(identity)) {
                return Err(format!("this cluster is already joined as {}", same.name()).into());
            }
        }
        let known = joined.and_then(|joined| joined.annotation(names::IDENTITY));
        if known.zip(identity.as_deref()).is_some_and(|(known, new)| known != new) {
            return Err(format!("the kubeconfig is for another cluster than {name}; detach {name} first").into());
        }
        let namespace = self.client.api(&NAMESPACES).find("", &self.namespace).await?.unwrap_or_default();
        if let Some(tenant) = namespace.label(tenancy::index::TENANT_LABEL) {
            let name = &self.namespace;
            return Err(format!("namespace {name} belongs to tenant {tenant}, which could read the credentials").into());
        }
        if !join.create_namespace.is_empty() {
            make_namespace(&client, &join.create_namespace).await?;
        }
        make_namespace(&self.client, &self.namespace).await?;
        if let Some(other) = former {
            let rest: Vec<&str> = former_names(other).filter(|former| *former != name).collect();
            self.change(other.name(), map! { "annotations" => map! { names::FORMER_NAMES => rest.join(",") } }).await?;
        }
        let mut secret = access.to_secret(&name, &self.namespace, &labels);
        route.write(&mut secret);
        let annotations = [
            (names::ALIAS, join.alias),
            (names::IDENTITY, identity),
            (names::VERSION, Some(object::json::to_string(&version))),
        ];
        for (key, value) in annotations {
            if let Some(value) = value.filter(|value| !value.is_empty()) {
                secret.set_at(&["metadata", "annotations", key], value.into());
            }
        }
        let api = self.client.api(&SECRETS);
        let done = match joined {
            Some(joined) => api.update(&replaced(joined, &secret)).await.map(|_| "updated")?,
            None => api.create(&self.namespace, &secret).await.map(|_| "joined")?,
        };
        let version = version.str_at(&["gitVersion"]).unwrap_or_default();
        say!("cluster {name} {done}: {} ({version})", access.endpoint);
        Ok(())
    }

    /// Lists clusters, the local one first.
    pub async fn list(&self, output: Option<Output>, is_probed: bool) -> Result<(), Failure> {
        let secrets = self.secrets().await?;
        let counts = match output {
            None => BTreeMap::new(),
            // Where there are no Applications, there are no trackers either.
            Some(_) => records::counts(&self.client).await.or_else(nothing_if_missing)?,
        };
        let count = |name: &str| counts.get(name).copied().unwrap_or_default();
        let health = join_all(secrets.iter().map(async |secret| match is_probed {
            true => probe::of(secret).await,
            false => Health::Unknown,
        }))
        .await;
        let begin = std::time::Instant::now();
        let own = probe::ask(&self.client, "/version").await?;
        let version = own.str_at(&["gitVersion"]).unwrap_or_default().to_owned();
        let mut rows = vec![Row::local(Health::Ready { version, latency: begin.elapsed() }, count(""))];
        let others = secrets.iter().zip(health);
        rows.extend(others.map(|(secret, health)| Row::of(secret, endpoint(secret), health, count(secret.name()))));
        print(&view::list(&rows, output));
        Ok(())
    }

    /// Probes the health of clusters.
    pub async fn probe(&self, all: &[String]) -> Result<(), Failure> {
        let mut failed = Vec::new();
        for name in all {
            let secret = self.known(name).await?;
            match probe::of(&secret).await {
                Health::Ready { version, latency } => {
                    say!("{name}: ready, {version}, {:.1} ms", latency.as_secs_f64() * 1000.0);
                }
                health => {
                    say!("{name}: {}", view::health(&health));
                    failed.push(name.as_str());
                }
            }
        }
        if failed.is_empty() { Ok(()) } else { Err(format!("not ready: {}", failed.join(", ")).into()) }
    }

    /// Renames a cluster. Once the new Secret exists, the former name resolves to the new one, so that no object is
    /// attributed to another cluster. The remaining steps can be repeated after an interruption.
    pub async fn rename(&self, name: &str, to: &str) -> Result<(), Failure> {
        check_name(to)?;
        let secrets = self.secrets().await?;
        let is_former = |secret: &&Value| former_names(secret).any(|former| former == to);
        match secrets.iter().find(is_former) {
            Some(other) if other.name() != name => {
                return Err(format!("{to} is a former name of cluster {} and still refers to it", other.name()).into());
            }
            _ => {}
        }
        let old = self.secret(name).await?;
        let new = self.secret(to).await?;
        let continues = new.as_ref().is_some_and(|new| former_names(new).any(|former| former == name));
        match (&old, &new) {
            (_, Some(_)) if !continues => return Err(format!("cluster {to} already exists").into()),
            (None, None) => return Err(format!("cluster {name} not found").into()),
            (Some(old), None) => {
                let mut copy = old.clone();
                for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields"] {
                    copy.remove_at(&["metadata", field]);
                }
                copy.set_at(&["metadata", "name"], to.into());
                let former: Vec<&str> = former_names(old).filter(|former| *former != to).chain([name]).collect();
                copy.set_at(&["metadata", "annotations", names::FORMER_NAMES], former.join(",").into());
                self.client.api(&SECRETS).create(&self.namespace, &copy).await?;
            }
            _ => {}
        }
        let changed = records::rewrite(&self.client, name, Some(to)).await.or_else(nothing_if_missing)?;
        if let Some(old) = old {
            self.remove(&old).await?;
        }
        say!("cluster {name} renamed to {to}; {} updated", counted(changed, "ResourceTracker"));
        Ok(())
    }

    /// Deletes the Secret of a cluster.
    pub(super) async fn remove(&self, secret: &Value) -> Result<(), Failure> {
        let params = DeleteParams { uid: secret.meta_str("uid").to_owned(), ..DeleteParams::default() };
        match self.client.api(&SECRETS).delete(&self.namespace, secret.name(), &params).await {
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Sets the display name of a cluster.
    pub async fn alias(&self, name: &str, alias: &str) -> Result<(), Failure> {
        self.known(name).await?;
        let given = if alias.is_empty() { Value::Null } else { alias.into() };
        self.change(name, map! { "annotations" => map! { names::ALIAS => given } }).await?;
        match alias {
            "" => say!("cluster {name} has no alias"),
            alias => say!("cluster {name} has the alias {alias}"),
        }
        Ok(())
    }

    /// Sets labels of a cluster.
    pub async fn add_labels(&self, name: &str, labels: &[String]) -> Result<(), Failure> {
        let secret = self.known(name).await?;
        let labels = pairs(labels)?;
        if labels.iter().all(|(key, value)| secret.label(key) == value.as_str()) {
            say!("cluster {name} not labeled: the labels are already set");
            return Ok(());
        }
        self.change(name, map! { "labels" => labels }).await?;
        say!("cluster {name} labeled");
        Ok(())
    }

    /// Takes labels of a cluster away.
    pub async fn drop_labels(&self, name: &str, keys: &[String]) -> Result<(), Failure> {
        let secret = self.known(name).await?;
        if let Some(key) = keys.iter().find(|key| secret.label(key).is_none()) {
            return Err(format!("cluster {name} has no label {key}").into());
        }
        let labels = keys.iter().map(|key| check_key(key).map(|()| (key.as_str(), Value::Null)));
        let labels: Map = labels.collect::<Result<_, _>>()?;
        self.change(name, map! { "labels" => labels }).await?;
        say!("cluster {name} unlabeled");
        Ok(())
    }
}

/// Returns the Secret of a joined cluster with the data of `new`, whose labels and annotations are added.
fn replaced(joined: &Value, new: &Value) -> Value {
    let mut secret = joined.clone();
    secret.set_at(&["data"], new.get("data").cloned().unwrap_or_default());
    for field in ["labels", "annotations"] {
        for (key, value) in new.at(&["metadata", field]).and_then(Value::as_object).into_iter().flat_map(Map::iter) {
            secret.set_at(&["metadata", field, key], value.clone());
        }
    }
    secret
}

/// Returns a number with its noun in the singular or the plural.
pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns an empty result if the kind is not installed.
pub(super) fn nothing_if_missing<T: Default>(error: client::Error) -> Result<T, client::Error> {
    if error.is_not_found() { Ok(T::default()) } else { Err(error) }
}

/// Returns the server URL in a Secret, even if the Secret is incomplete.
fn endpoint(secret: &Value) -> String {
    use base64::{Engine, engine::general_purpose::STANDARD};
    let text = STANDARD.decode(secret.str_at(&["data", "endpoint"]).unwrap_or_default()).unwrap_or_default();
    String::from_utf8_lossy(&text).trim().to_owned()
}

/// Returns the address-independent identity of a cluster, or `None` if it reports none.
async fn identity(client: &Client) -> Result<Option<String>, Failure> {
    match client.api(&NAMESPACES).find("", "kube-system").await {
        Ok(found) => Ok(found.map(|namespace| namespace.meta_str("uid").to_owned())),
        Err(error) if error.is_forbidden() => Ok(None),
        Err(error) => Err(error.into()),
    }
}

async fn make_namespace(client: &Client, name: &str) -> Result<(), Failure> {
    if client.api(&NAMESPACES).find("", name).await?.is_some() {
        return Ok(());
    }
    let namespace = map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => map! { "name" => name } };
    match client.api(&NAMESPACES).create("", &namespace.into()).await {
        Err(error) if !error.is_already_exists() => Err(format!("failed to create namespace {name}: {error}").into()),
        _ => Ok(()),
    }
}

fn check_name(name: &str) -> Result<(), Failure> {
    if name == names::LOCAL {
        return Err("the name local is reserved for the control plane cluster; choose another with --name".into());
    }
    match object::names::dns1123_subdomain(name).first() {
        Some(why) => Err(format!("invalid cluster name {name:?}; choose another with --name: {why}").into()),
        None => Ok(()),
    }
}

/// Labels as they are written: `KEY=VALUE`.
fn pairs(written: &[String]) -> Result<Map, Failure> {
    let mut labels = Map::new();
    for pair in written.iter().map(|pair| pair.trim()).filter(|pair| !pair.is_empty()) {
        let (key, value) = pair.split_once('=').ok_or_else(|| format!("invalid label {pair:?}: expected KEY=VALUE"))?;
        check_key(key)?;
        if let Some(why) = object::names::label_value(value).first() {
            return Err(format!("invalid label value {value:?}: {why}").into());
        }
        labels.insert(key, value);
    }
    Ok(labels)
}

fn check_key(key: &str) -> Result<(), Failure> {
    if key.starts_with(names::PREFIX) {
        return Err(format!("the label {key} is reserved").into());
    }
    match object::names::qualified_name(key).first() {
        Some(why) => Err(format!("invalid label key {key:?}: {why}").into()),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_read_and_checked() {
        let read = |written: &[&str]| pairs(&written.iter().map(|pair| (*pair).to_owned()).collect::<Vec<_>>());
        assert_eq!(read(&["a=b", " tier=prod"]).unwrap(), map! { "a" => "b", "tier" => "prod" });
        for (written, expected) in [
            ("a", "invalid label \"a\": expected KEY=VALUE"),
            ("a=!", "invalid label value \"!\""),
            ("cluster.core.oam.dev/control-plane=true", "is reserved"),
        ] {
            let error = read(&[written]).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        assert!(check_name("local").is_err() && check_name("E U").is_err() && check_name("eu-1").is_ok());
    }
}
