//! The arguments, the environment and the files that the manager has in its container.

use crate::edit::to_json;
use crate::rig::Certificate;
use crate::scenario::Manifest;
use crate::state::{items, text};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

/// The file from which a process in a Pod learns its namespace.
const NAMESPACE_FILE: &str = "/var/run/secrets/kubernetes.io/serviceaccount/namespace";

/// The keys and values of a ConfigMap or a Secret.
type Data = BTreeMap<String, Vec<u8>>;

/// The container of the manager's Deployment. Its paths lead to copies on this machine.
pub(super) struct Container {
    /// The ServiceAccount, as `NAMESPACE/NAME`.
    pub service_account: String,
    /// Each flag is joined to its value.
    pub arguments: Vec<String>,
    pub variables: BTreeMap<String, String>,
    pub files: Files,
    /// Warnings about the parts that were left out.
    pub warnings: Vec<String>,
}

/// The files of the ConfigMaps and Secrets that a container mounts.
pub(super) struct Files {
    /// The directory that stands for the root of the container.
    root: String,
    /// The contents, by the path in the container.
    contents: BTreeMap<PathBuf, Vec<u8>>,
    /// The mount points.
    mounts: Vec<PathBuf>,
}

/// The objects to which a Pod can refer.
struct Sources<'a> {
    namespace: &'a str,
    manifests: &'a [&'a Manifest],
}

impl Container {
    /// Reads a Deployment. `manifests` has its ConfigMaps and Secrets, and its files belong below `root`.
    pub fn new(deployment: &Manifest, manifests: &[&Manifest], certificate: &Certificate, root: &Path) -> Container {
        let namespace = if deployment.id.namespace.is_empty() { "default" } else { &deployment.id.namespace };
        let sources = Sources { namespace, manifests };
        let pod = &to_json(&deployment.object)["spec"]["template"]["spec"];
        let account = pod["serviceAccountName"].as_str().unwrap_or("default");
        let containers = items(&pod["containers"]);
        let container = containers.iter().find(|it| it["name"] == "manager").unwrap_or(&pod["containers"][0]);

        let mut files = Files::new(root, namespace);
        for mount in items(&container["volumeMounts"]) {
            let volume = items(&pod["volumes"]).iter().find(|volume| volume["name"] == mount["name"]);
            if let Some(data) = volume.and_then(|volume| sources.volume(volume, certificate)) {
                files.mount(mount, data);
            }
        }

        let mut warnings = Vec::new();
        let mut variables = BTreeMap::new();
        for source in items(&container["envFrom"]) {
            for (key, value) in sources.find(&source["configMapRef"], &source["secretRef"]["name"]).unwrap_or_default()
            {
                variables.insert(format!("{}{key}", text(&source["prefix"])), String::from_utf8_lossy(&value).into());
            }
        }
        for variable in items(&container["env"]) {
            let (name, source) = (text(&variable["name"]), &variable["valueFrom"]);
            let value = match text(&source["fieldRef"]["fieldPath"]) {
                _ if source.is_null() => Some(expand(text(&variable["value"]), &variables)),
                "metadata.namespace" => Some(namespace.to_owned()),
                "metadata.name" => Some(deployment.id.name.clone()),
                "spec.serviceAccountName" => Some(account.to_owned()),
                _ => sources.key(source),
            };
            match value {
                Some(value) => _ = variables.insert(name.to_owned(), files.local(&value).unwrap_or(value)),
                None => {
                    warnings.push(format!("the manager's variable {name} is not set, because the setup has no value"))
                }
            }
        }

        let words = items(&container["command"]).iter().skip(1).chain(items(&container["args"]));
        let arguments = join_flags(words.map(|word| expand(text(word), &variables)));
        Container { service_account: format!("{namespace}/{account}"), arguments, variables, files, warnings }
    }
}

impl Files {
    /// Returns the files that every Pod in a namespace has.
    pub fn new(root: &Path, namespace: &str) -> Files {
        Files {
            root: root.to_string_lossy().into_owned(),
            contents: [(NAMESPACE_FILE.into(), namespace.into())].into(),
            mounts: vec![NAMESPACE_FILE.into()],
        }
    }

    /// Returns the place on this machine of a path within a mount.
    pub fn local(&self, path: &str) -> Option<String> {
        self.mounts.iter().any(|mount| Path::new(path).starts_with(mount)).then(|| format!("{}{path}", self.root))
    }

    /// Writes the files.
    pub fn write(&self) -> io::Result<()> {
        for (path, content) in &self.contents {
            // No manifest can name a file outside the root.
            let mut local = PathBuf::from(&self.root);
            local.extend(path.components().filter(|part| matches!(part, Component::Normal(_))));
            fs::create_dir_all(local.parent().unwrap_or(&local))?;
            fs::write(local, content)?;
        }
        Ok(())
    }

    fn mount(&mut self, mount: &Value, data: Data) {
        let point = Path::new(text(&mount["mountPath"]));
        if point.file_name().is_none() || point.is_relative() {
            return;
        }
        for (key, content) in data {
            if let Ok(rest) = Path::new(&key).strip_prefix(text(&mount["subPath"])) {
                self.contents.insert(point.join(rest), content);
            }
        }
        self.mounts.push(point.to_owned());
    }
}

impl Sources<'_> {
    /// Returns the files of a volume, if it is a ConfigMap or a Secret.
    fn volume(&self, volume: &Value, certificate: &Certificate) -> Option<Data> {
        let (config_map, secret) = (&volume["configMap"], &volume["secret"]);
        let data = match self.find(config_map, &secret["secretName"]).filter(|data| !data.is_empty()) {
            Some(data) => data,
            // In a cluster, cert-manager or the operator itself fills such a Secret.
            None if secret.is_object() => certificate.files().map(|(name, pem)| (name.to_owned(), pem.into())).into(),
            None => return None,
        };
        let selected = items(if secret.is_object() { &secret["items"] } else { &config_map["items"] });
        if selected.is_empty() {
            return Some(data);
        }
        let file = |item: &Value| Some((text(&item["path"]).to_owned(), data.get(text(&item["key"]))?.clone()));
        Some(selected.iter().filter_map(file).collect())
    }

    /// Returns the value that the `valueFrom` of a variable selects.
    fn key(&self, source: &Value) -> Option<String> {
        let (config_map, secret) = (&source["configMapKeyRef"], &source["secretKeyRef"]);
        let key = config_map["key"].as_str().or(secret["key"].as_str())?;
        String::from_utf8(self.find(config_map, &secret["name"])?.remove(key)?).ok()
    }

    /// Returns the data of the ConfigMap in a reference, or else of the Secret with a name.
    fn find(&self, config_map: &Value, secret_name: &Value) -> Option<Data> {
        let (kind, name, encoded, plain) = match config_map["name"].as_str() {
            Some(name) => ("ConfigMap", name, "binaryData", "data"),
            None => ("Secret", secret_name.as_str()?, "data", "stringData"),
        };
        let manifest = self.manifests.iter().find(|manifest| {
            let namespace = if manifest.id.namespace.is_empty() { "default" } else { &manifest.id.namespace };
            manifest.id.builtin_kind() == kind && manifest.id.name == name && namespace == self.namespace
        })?;
        let object = to_json(&manifest.object);
        let entries = |field: &str| object[field].as_object().into_iter().flatten();
        let decoded =
            entries(encoded).filter_map(|(key, value)| Some((key.clone(), STANDARD.decode(text(value)).ok()?)));
        Some(decoded.chain(entries(plain).map(|(key, value)| (key.clone(), text(value).into()))).collect())
    }
}

/// Replaces each `$(NAME)` of a known variable.
fn expand(word: &str, variables: &BTreeMap<String, String>) -> String {
    variables.iter().fold(word.to_owned(), |word, (name, value)| word.replace(&format!("$({name})"), value))
}

/// Joins each flag to a value that follows it.
fn join_flags(words: impl Iterator<Item = String>) -> Vec<String> {
    let mut arguments: Vec<String> = Vec::new();
    for word in words {
        match arguments.last_mut() {
            Some(flag) if flag.starts_with('-') && !flag.contains('=') && !word.starts_with('-') => {
                *flag += &format!("={word}");
            }
            _ => arguments.push(word),
        }
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEPLOYMENT: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: db-manager, namespace: system}
spec:
  template:
    spec:
      serviceAccountName: db
      containers:
      - {name: proxy, args: [--upstream]}
      - name: manager
        command: [/manager, serve]
        args: [--watch, $(NAMESPACE)]
        envFrom: [{prefix: DB_, configMapRef: {name: settings}}]
        env:
        - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
        - {name: CONFIG, value: /config.yaml}
        - {name: TOKEN, valueFrom: {secretKeyRef: {name: token, key: a}}}
        - {name: ABSENT, valueFrom: {secretKeyRef: {name: token, key: b}}}
        volumeMounts:
        - {name: settings, mountPath: /config.yaml, subPath: file}
        - {name: token, mountPath: /../token}
        - {name: serving, mountPath: /tmp/certs}
        - {name: scratch, mountPath: /scratch}
      volumes:
      - {name: settings, configMap: {name: settings}}
      - {name: token, secret: {secretName: token, items: [{key: a, path: renamed}]}}
      - {name: serving, secret: {secretName: from-cert-manager}}
      - {name: scratch, emptyDir: {}}
";

    fn container(root: &Path) -> Container {
        let settings =
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: system}, data: {file: x}}";
        let token = "{apiVersion: v1, kind: Secret, metadata: {name: token, namespace: system}, data: {a: eQ==}}";
        let manifests = [&Manifest::of(settings), &Manifest::of(token)];
        Container::new(&Manifest::of(DEPLOYMENT), &manifests, &Certificate::issue(&[]).unwrap(), root)
    }

    #[test]
    fn variables_and_arguments_get_their_values() {
        let container = container(Path::new("/root"));
        let variables: Vec<_> = container.variables.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!(variables, ["CONFIG=/root/config.yaml", "DB_file=x", "NAMESPACE=system", "TOKEN=y"]);
        assert_eq!(container.arguments, ["serve", "--watch=system"]);
        assert_eq!(container.service_account, "system/db");
        assert!(matches!(&container.warnings[..], [warning] if warning.contains("ABSENT")));
    }

    #[test]
    fn mounted_files_are_written_below_the_root() {
        let root = tempfile::tempdir().unwrap();
        let files = container(root.path()).files;
        files.write().unwrap();
        let read = |path: &str| fs::read_to_string(files.local(path).unwrap()).unwrap();
        assert_eq!([read("/config.yaml"), read(NAMESPACE_FILE)], ["x", "system"]);
        assert!(read("/tmp/certs/tls.crt").contains("BEGIN CERTIFICATE"));
        assert_eq!(fs::read_to_string(root.path().join("token/renamed")).unwrap(), "y");
        assert_eq!(["/tmp", "/tmp/certs2", "/scratch"].map(|path| files.local(path)), [None, None, None]);
    }
}
