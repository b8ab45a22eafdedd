//! Reads the settings with which a container can select its data: its command, its environment and its files.

use crate::input::type_of;
use crate::inventory::replica::first_ordinal;
use crate::repository::fields::{entries, given, list, text};
use object::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Parts of the names of the settings that locate data, even if their value is outside any volume.
const DATA_WORDS: [&str; 9] = ["data", "db", "dir", "folder", "home", "root", "sqlite", "stor", "volume"];
/// The ends of the names of the settings whose value is a path, even if it has no slash.
const PATH_ENDINGS: [&str; 5] = ["dir", "directory", "folder", "path", "pgdata"];
/// The starts of the lines that a configuration file ignores.
const COMMENTS: [&str; 3] = ["#", ";", "//"];
/// The limits of [`Settings::expand`], because variables that repeat each other grow exponentially.
const MAX_EXPANSION: usize = 1 << 16;
const MAX_REPETITIONS: usize = 16;

/// The settings of one container.
pub(super) struct Settings {
    /// The values of its variables. One that the files do not determine has its definition instead.
    environment: BTreeMap<String, String>,
    /// Its command line, its working directory and the files of its ConfigMaps, by name.
    texts: Vec<(String, String)>,
    /// The items of its command line.
    arguments: Vec<String>,
    working_directory: PathBuf,
}

/// A path or a file name in a setting.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Location {
    /// The variable or the file that has it, and the word that precedes it.
    name: [String; 2],
    pub path: PathBuf,
}

impl Settings {
    /// Reads the settings of a container in the Pod `spec` of a workload. `config_map` finds a ConfigMap by its name.
    pub fn of<'a>(
        workload: &Value,
        spec: &Value,
        container: &Value,
        config_map: impl Fn(&str) -> Option<&'a Value>,
    ) -> Settings {
        let data = |name: &str| config_map(name).into_iter().flat_map(|it| entries(it, &["data"]));
        let mut settings = Settings {
            environment: BTreeMap::new(),
            texts: Vec::new(),
            arguments: Vec::new(),
            working_directory: text(container, &["workingDir"]).into(),
        };
        for source in list(container, &["envFrom"]) {
            for (key, value) in data(text(source, &["configMapRef", "name"])) {
                let name = format!("{}{key}", text(source, &["prefix"]));
                settings.environment.insert(name, text(value, &[]).to_owned());
            }
        }
        for variable in list(container, &["env"]) {
            let value = match variable.get("valueFrom") {
                None => settings.expand(text(variable, &["value"])),
                Some(source) => {
                    let [name, key] = ["name", "key"].map(|field| text(source, &["configMapKeyRef", field]));
                    let stored = data(name).find(|(other, _)| *other == key).map(|(_, value)| text(value, &[]));
                    let of_pod = || pod_field(workload, text(source, &["fieldRef", "fieldPath"]));
                    stored.map(str::to_owned).or_else(of_pod).unwrap_or_else(|| json::to_string(source))
                }
            };
            settings.environment.insert(text(variable, &["name"]).to_owned(), value);
        }
        let words = list(container, &["command"]).iter().chain(list(container, &["args"]));
        settings.arguments = Vec::from_iter(words.map(|word| settings.expand(text(word, &[]))));
        settings.texts.push(("args".to_owned(), settings.arguments.join(" ")));
        settings.texts.push(("workingDir".to_owned(), text(container, &["workingDir"]).to_owned()));
        for mount in list(container, &["volumeMounts"]) {
            let volumes = list(spec, &["volumes"]).iter().filter(|it| it.get("name") == mount.get("name"));
            let sources = volumes.flat_map(|volume| list(volume, &["projected", "sources"]).iter().chain([volume]));
            let sub_path = settings.expand(given(mount, &["subPathExpr"]).unwrap_or(text(mount, &["subPath"])));
            for source in sources.filter_map(|source| source.get("configMap")) {
                for (key, content) in data(text(source, &["name"])) {
                    let names = file_names(source, key, &sub_path, text(mount, &["mountPath"]));
                    settings.texts.extend(names.into_iter().map(|name| (name, text(content, &[]).to_owned())));
                }
            }
        }
        settings.texts.sort();
        settings.texts.dedup();
        settings
    }

    /// Replaces the variables in a text with their values, in the syntax of Kubernetes and of a shell.
    pub fn expand(&self, text: &str) -> String {
        // A longer name sorts after its prefix, and has to be replaced first.
        self.environment.iter().rev().filter(|_| text.contains('$')).fold(text.to_owned(), |text, (name, value)| {
            let forms = [format!("$({name})"), format!("${{{name}}}"), format!("${name}")];
            forms.iter().fold(text, |text, form| match text.len() + value.len() < MAX_EXPANSION {
                true => text.replacen(form, value, MAX_REPETITIONS),
                false => text,
            })
        })
    }

    /// Returns the paths and the file names in all settings, in a stable order.
    pub fn locations(&self) -> Vec<Location> {
        let mut locations = Vec::new();
        for (name, text) in self.environment.iter().chain(self.texts.iter().map(|(name, text)| (name, text))) {
            for line in text.lines().filter(|line| !COMMENTS.iter().any(|start| line.trim_start().starts_with(start))) {
                let words = line.split(is_separator);
                let mut previous = "";
                for word in words.filter(|word| !word.is_empty()) {
                    let setting = if word == line { name } else { previous };
                    let is_relative = names_path(setting) && !word.starts_with(['-', '/']);
                    let path = if is_relative {
                        Some(self.working_directory.join(word))
                    } else {
                        path_in(word).map(PathBuf::from)
                    };
                    locations.extend(path.map(|path| Location { name: [name.clone(), previous.to_owned()], path }));
                    previous = if path_in(word).is_none() && !word.starts_with("//") { word } else { "" };
                }
            }
        }
        // A variable or an argument can be one path, with any characters.
        let arguments =
            self.arguments.iter().map(|it| it.split_once('=').filter(|_| it.starts_with('-')).unwrap_or(("args", it)));
        let values = self.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).chain(arguments);
        for (name, path) in values.filter(|(_, value)| value.starts_with('/') && value.contains(is_separator)) {
            locations.push(Location { name: [name.to_owned(), String::new()], path: path.into() });
        }
        locations
    }
}

impl Location {
    /// Returns whether its name suggests that the program keeps data there.
    pub fn may_hold_data(&self) -> bool {
        // The scheme of a file's URL says nothing about its purpose.
        let name = self
            .name
            .iter()
            .rfind(|part| !["", "file"].contains(&part.as_str()))
            .map(|part| part.to_lowercase())
            .unwrap_or_default();
        DATA_WORDS.iter().any(|word| name.contains(word))
    }
}

/// Returns the names of the files under which a mount shows one key of a ConfigMap. `source` selects the keys.
fn file_names(source: &Value, key: &str, sub_path: &str, mount_path: &str) -> Vec<String> {
    let paths = match list(source, &["items"]) {
        [] => vec![key],
        items => items.iter().filter(|item| text(item, &["key"]) == key).map(|item| text(item, &["path"])).collect(),
    };
    let name = |path: &str| {
        let mounted = Path::new(mount_path).join(Path::new(path).strip_prefix(sub_path).ok()?);
        Some(mounted.file_name()?.to_string_lossy().into_owned())
    };
    paths.into_iter().filter_map(name).collect()
}

fn is_separator(character: char) -> bool {
    !character.is_alphanumeric() && !"/._-".contains(character)
}

fn names_path(setting: &str) -> bool {
    let setting = setting.to_lowercase();
    PATH_ENDINGS.iter().any(|ending| setting.ends_with(ending))
}

/// Returns the path that a word stands for. Two slashes start the host of a URL, and three start its path.
fn path_in(word: &str) -> Option<&str> {
    // A short flag can have its value attached, as in `-D/data`.
    let word = word.get(2..).filter(|value| word.starts_with('-') && value.starts_with('/')).unwrap_or(word);
    match word.strip_prefix("//") {
        Some(rest) => rest.starts_with('/').then_some(rest),
        None => (word.contains('/') || [".db", ".rdb", ".sqlite", ".sqlite3"].iter().any(|it| word.ends_with(it)))
            .then_some(word),
    }
}

/// Returns the value of a field of a workload's first Pod, as the downward API names it.
fn pod_field(workload: &Value, path: &str) -> Option<String> {
    let pod = workload.at(&["spec", "template"]).unwrap_or(workload);
    match (path.strip_prefix("metadata.")?, type_of(workload).2) {
        ("name", "Pod") => Some(workload.name().to_owned()),
        ("name", "StatefulSet") => Some(format!("{}-{}", workload.name(), first_ordinal(workload))),
        ("name", _) => Some(format!("{}-*", workload.name())),
        ("namespace", _) => given(workload, &["metadata", "namespace"]).map(str::to_owned),
        (entry, _) => {
            let (map, key) = entry.strip_suffix("']")?.split_once("['")?;
            given(pod, &["metadata", map, key]).map(str::to_owned)
        }
    }
}
