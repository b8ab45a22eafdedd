//! The user's actions, and the sequences that are derived from them.

use crate::deadline::Deadline;
use crate::edit::Edit;
use crate::state::{Id, Ignore};
use crate::{Error, tool};
use object::Value;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// The top-level fields of an object that do not configure it.
pub(crate) const RESERVED: [&str; 4] = ["apiVersion", "kind", "metadata", "status"];

/// An operator, and the steps that a user takes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Scenario {
    /// The shell command that runs the operator.
    pub operator: String,
    /// The operator's ServiceAccount, as `NAMESPACE/NAME`. Without one, or with `none`, it has every permission.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account: Option<String>,
    /// The Kubernetes version, which the caller selects for the whole process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes_version: Option<String>,
    /// The manifests that are applied before the operator starts.
    #[serde(default)]
    pub setup: Vec<PathBuf>,
    /// The steps.
    pub steps: Vec<Step>,
    /// The fields and objects that are not compared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<Ignore>,
    /// Further kinds whose objects must not be recreated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub data_kinds: Vec<String>,
    /// How long a run waits.
    #[serde(default)]
    pub timing: Timing,
}

/// How long a run waits. Time in which the operator waits for a CPU does not count.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Timing {
    /// The time without a change after which an undisturbed step is complete.
    #[serde(with = "duration")]
    pub settle: Duration,
    /// The time without a change after which a wrong state is a finding.
    #[serde(with = "duration")]
    pub patience: Duration,
    /// How long the operator may take to start, and how long the cluster may keep changing after a step.
    #[serde(with = "duration")]
    pub timeout: Duration,
}

impl Default for Timing {
    /// The first two exceed the common requeue delays of five and ten seconds.
    fn default() -> Timing {
        let [settle, patience, timeout] = [6, 15, 60].map(Duration::from_secs);
        Timing { settle, patience, timeout }
    }
}

mod duration {
    use serde::{Deserialize, Deserializer, Serializer, de};
    use std::time::Duration;

    pub fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{duration:?}"))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        object::duration::positive(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

/// One action of the user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Step {
    /// Applies the manifests of a file or a directory.
    Apply(PathBuf),
    /// Deletes their objects.
    Delete(PathBuf),
    /// Runs a shell command.
    Run(String),
}

impl FromStr for Step {
    type Err = Error;

    fn from_str(text: &str) -> Result<Step, Error> {
        match text.split_once(':') {
            _ if matches!(text.trim(), "" | "delete:" | "run:") => {
                Err(Error::Expected("FILE, delete:FILE or run:COMMAND"))
            }
            Some(("delete", path)) => Ok(Step::Delete(path.into())),
            Some(("run", command)) => Ok(Step::Run(command.to_owned())),
            _ => Ok(Step::Apply(text.into())),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Apply(path) => write!(f, "{}", path.display()),
            Step::Delete(path) => write!(f, "delete:{}", path.display()),
            Step::Run(command) => write!(f, "run:{command}"),
        }
    }
}

impl TryFrom<String> for Step {
    type Error = Error;

    fn try_from(text: String) -> Result<Step, Error> {
        text.parse()
    }
}

impl From<Step> for String {
    fn from(step: Step) -> String {
        step.to_string()
    }
}

/// A step with the objects of its manifests.
#[derive(Clone, Debug)]
pub(crate) struct Action {
    pub step: Step,
    pub manifests: Vec<Manifest>,
    /// The generated changes by which the manifests differ from the step's file, in order.
    pub edits: Vec<Edit>,
    /// The edits whose fields are all that this step changes, if it follows another version of the same file.
    pub changes: Vec<Edit>,
    /// Whether it leaves out the built-in objects of its file.
    pub has_only_resources: bool,
    /// Whether it deletes its custom resources in the foreground.
    pub is_foreground: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Manifest {
    pub id: Id,
    pub object: Value,
}

impl Manifest {
    /// Returns whether this is a manifest of an object. Either may omit the default namespace.
    pub fn declares(&self, id: &Id) -> bool {
        self.id.has_kind_of(id)
            && self.id.name == id.name
            && self.id.namespace_or_default() == id.namespace_or_default()
    }

    pub fn api_version(&self) -> &str {
        self.object.str_at(&["apiVersion"]).unwrap_or_default()
    }

    /// Returns its `spec` under that key, and the other settings that a custom resource can have beside it.
    pub fn settings(&self) -> serde_json::Value {
        let mut object = crate::edit::to_json(&self.object);
        let is_setting = |key: &str| key == "spec" || self.id.builtin_kind().is_empty() && !RESERVED.contains(&key);
        object.as_object_mut().into_iter().for_each(|fields| fields.retain(|key, _| is_setting(key)));
        object
    }

    /// Returns whether this is the CRD of an object.
    pub fn defines(&self, id: &Id) -> bool {
        self.id.builtin_kind() == "CustomResourceDefinition"
            && self.object.str_at(&["spec", "group"]) == Some(&id.group)
            && self.object.str_at(&["spec", "names", "kind"]) == Some(&id.kind)
    }

    #[cfg(test)]
    pub fn of(yaml: &str) -> Manifest {
        parse(Path::new(""), yaml.as_bytes()).unwrap().remove(0)
    }
}

impl Action {
    pub fn load(step: Step, deadline: &Deadline<'_>) -> Result<Action, Error> {
        let mut manifests = Vec::new();
        if let Step::Apply(path) | Step::Delete(path) = &step {
            read(path, &mut manifests, deadline)?;
            if manifests.is_empty() {
                return Err(Error::input(path, "it has no manifests"));
            }
        }
        Ok(Action::new(step, manifests))
    }

    /// Returns a step in which Namespaces and CRDs precede the objects that may need them.
    pub fn new(step: Step, mut manifests: Vec<Manifest>) -> Action {
        manifests.sort_by_key(|it| !matches!(it.id.builtin_kind(), "Namespace" | "CustomResourceDefinition"));
        Action {
            step,
            manifests,
            edits: Vec::new(),
            changes: Vec::new(),
            has_only_resources: false,
            is_foreground: false,
        }
    }

    /// Removes the fields without a value, such as `tls:`. Samples are written for `kubectl apply`, which ignores them,
    /// but server-side apply rejects them.
    pub fn remove_nulls(&mut self) {
        self.manifests.iter_mut().for_each(|manifest| manifest.object.remove_nulls());
    }

    /// Returns this step with one more field changed.
    pub fn edited(&self, edit: &Edit) -> Result<Action, Error> {
        let path = PathBuf::from(self.step.to_string());
        let mut action = self.clone();
        action.edits.push(edit.clone());
        let manifest = action.manifests.iter_mut().find(|it| edit.is_of(&it.id));
        let manifest = manifest.ok_or_else(|| Error::input(&path, format!("it has no {} {}", edit.kind, edit.name)))?;
        manifest.object = edit.apply(&manifest.object).map_err(|cause| Error::input(&path, cause))?;
        Ok(action)
    }

    /// Returns the step that deletes the objects which this one applies.
    pub fn deletion(&self) -> Option<Action> {
        let Step::Apply(path) = &self.step else { return None };
        Some(Action { step: Step::Delete(path.clone()), edits: Vec::new(), ..self.clone() })
    }

    /// Returns this step for only the custom resources of its file.
    pub fn only_resources(mut self) -> Action {
        let count = self.manifests.len();
        self.manifests.retain(|manifest| manifest.id.builtin_kind().is_empty());
        self.has_only_resources |= self.manifests.len() < count;
        self
    }

    /// Returns whether this step deletes one of its manifests in the foreground.
    pub fn deletes_in_foreground(&self, manifest: &Manifest) -> bool {
        self.is_foreground && manifest.id.builtin_kind().is_empty()
    }

    /// Returns this step as it is taken after the previous one with any of its objects.
    pub fn after(&self, previous: Option<&Action>) -> Action {
        let Some(previous) = previous.filter(|previous| previous.step == self.step) else { return self.clone() };
        let common = previous.edits.iter().zip(&self.edits).take_while(|(old, new)| old == new).count();
        // An edit may lie within the value of an earlier one, so the last is undone first.
        let changes = previous.edits[common..].iter().rev().chain(&self.edits[common..]);
        Action { changes: changes.cloned().collect(), ..self.clone() }
    }

    pub fn declares(&self, id: &Id) -> bool {
        self.manifests.iter().any(|manifest| manifest.declares(id))
    }

    pub fn overlaps(&self, other: &Action) -> bool {
        other.manifests.iter().any(|manifest| self.declares(&manifest.id))
    }

    /// Returns whether both steps have the same objects, in any API version and with any content.
    pub fn is_version_of(&self, other: &Action) -> bool {
        let covers = |a: &Action, b: &Action| b.manifests.iter().all(|manifest| a.declares(&manifest.id));
        covers(self, other) && covers(other, self)
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let selection = self.has_only_resources.then(|| "only its custom resources".to_owned());
        let propagation = self.is_foreground.then(|| "in the foreground".to_owned());
        let remarks = Vec::from_iter(self.edits.iter().map(Edit::to_string).chain(selection).chain(propagation));
        if remarks.is_empty() { self.step.fmt(f) } else { write!(f, "{} ({})", self.step, remarks.join(", ")) }
    }
}

/// Reads a file or a directory. A kustomization is built, unless it only lists local resources.
fn read(path: &Path, manifests: &mut Vec<Manifest>, deadline: &Deadline<'_>) -> Result<(), Error> {
    const MAX_PATH: usize = 1000;
    if path.as_os_str().len() > MAX_PATH {
        return Err(Error::input(path, "the directory includes itself"));
    }
    let bytes = if !path.is_dir() {
        std::fs::read(path).map_err(|error| Error::input(path, error))?
    } else if let Some(entries) = entries(path)? {
        return entries.iter().try_for_each(|entry| read(entry, manifests, deadline));
    } else {
        tool::kustomize(path, deadline)?
    };
    manifests.extend(parse(path, &bytes)?);
    Ok(())
}

/// Parses the manifests in a YAML stream. `path` is its source, for errors.
pub(crate) fn parse(path: &Path, bytes: &[u8]) -> Result<Vec<Manifest>, Error> {
    let documents = parse_yaml(path, bytes)?;
    let mut manifests = Vec::new();
    for (document, line) in documents.into_iter().filter(|(document, _)| !document.is_null()) {
        let is_list = document.str_at(&["kind"]).is_some_and(|kind| kind.ends_with("List"));
        let items = document.get("items").and_then(Value::as_array).filter(|_| is_list);
        for object in items.unwrap_or(std::slice::from_ref(&document)) {
            let required = |field: &[&str]| {
                let missing = || Error::input(path, format!("the object on line {line} has no {}", field.join(".")));
                object.str_at(field).filter(|it| !it.is_empty()).map(str::to_owned).ok_or_else(missing)
            };
            let group = required(&["apiVersion"])?.split_once('/').map_or("", |(group, _)| group).to_owned();
            let (kind, name) = (required(&["kind"])?, required(&["metadata", "name"])?);
            let id = Id { group, kind, namespace: object.namespace().to_owned(), name };
            let mut object = object.clone();
            // The scaffolded samples have a `spec` with only a comment. `kubectl apply` accepts that, but server-side
            // apply does not.
            if object.get("spec").is_some_and(Value::is_null) {
                object.remove_at(&["spec"]);
            }
            manifests.push(Manifest { id, object });
        }
    }
    Ok(manifests)
}

/// Returns the kustomization file of a directory.
pub(crate) fn kustomization(directory: &Path) -> Option<PathBuf> {
    let names = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
    names.iter().map(|name| directory.join(name)).find(|file| file.exists())
}

/// Returns the manifest files and the subdirectories of a directory, or the resources of its kustomization. Returns
/// `None` if the kustomization does more than list them, so that it has to be built.
pub(crate) fn entries(directory: &Path) -> Result<Option<Vec<PathBuf>>, Error> {
    let Some(file) = kustomization(directory) else {
        let listed = directory.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut paths: Vec<PathBuf> = listed.map_err(|error| Error::input(directory, error))?;
        paths.retain(|it| it.is_dir() || it.extension().is_some_and(|it| it == "yaml" || it == "yml" || it == "json"));
        paths.sort();
        return Ok(Some(paths));
    };
    let mut paths = Vec::new();
    for (key, value) in documents(&file)?.iter().filter_map(|(it, _)| it.as_object()).flat_map(|it| it.iter()) {
        match (key, value.as_array()) {
            ("resources", Some(list)) => {
                paths.extend(list.iter().filter_map(Value::as_str).map(|it| directory.join(it)))
            }
            ("apiVersion" | "kind" | "configurations", _) | (_, Some([])) => {}
            _ if value.is_null() => {}
            _ => return Ok(None),
        }
    }
    Ok(Some(paths))
}

fn documents(file: &Path) -> Result<Vec<(Value, usize)>, Error> {
    let bytes = std::fs::read(file).map_err(|error| Error::input(file, error))?;
    parse_yaml(file, &bytes)
}

/// Parses a YAML stream. An error locates the value that the parser quotes instead, because it may be a password.
fn parse_yaml(path: &Path, bytes: &[u8]) -> Result<Vec<(Value, usize)>, Error> {
    object::yaml::parse_all(bytes).map_err(|error| {
        let alias = error.split_once("unknown anchor '").and_then(|(_, rest)| rest.rsplit_once('\''));
        let Some((name, _)) = alias else { return Error::input(path, error) };
        let alias = format!("*{name}");
        let line = String::from_utf8_lossy(bytes).lines().position(|line| line.contains(&alias)).unwrap_or(0) + 1;
        Error::input(path, format!("yaml: line {line}: unknown anchor; quote a value that starts with *"))
    })
}

/// A list of steps. They are numbered from 1, and step 0 is the start of the operator.
#[derive(Clone, Debug)]
pub(crate) struct Sequence {
    pub actions: Vec<Action>,
    /// The first step that no earlier sequence has in this place.
    pub first_new: usize,
    /// The first step whose faults are extra: it gets only crashes, failed writes, restarts and deleted children.
    pub first_extra: Option<usize>,
    /// Whether the new steps apply further samples of a project, which have to work like the given steps.
    pub adds_sample: bool,
    /// The number of samples that were moved to the end, because the server rejected them earlier.
    pub postponed: usize,
}

impl Sequence {
    pub fn new(actions: Vec<Action>, first_new: usize) -> Sequence {
        Sequence { actions, first_new, first_extra: None, adds_sample: false, postponed: 0 }
    }

    /// Moves a rejected sample to the end, because it may need a later one. If it has had that chance, removes it and
    /// returns false.
    pub fn postpone(&mut self, index: usize) -> bool {
        let first_postponed = self.actions.len() - self.postponed;
        let sample = self.actions.remove(index);
        let has_chance = index + 1 < first_postponed;
        self.postponed = self.postponed + usize::from(has_chance) - usize::from(index >= first_postponed);
        self.actions.extend(has_chance.then_some(sample));
        has_chance
    }

    /// Inserts samples before the postponed ones that follow the first `accepted` steps, which may need them.
    pub fn insert(&mut self, accepted: usize, samples: Vec<Action>) {
        self.postponed = self.postponed.min(self.actions.len().saturating_sub(accepted));
        let place = self.actions.len() - self.postponed;
        self.actions.splice(place..place, samples);
    }

    /// Returns whether a step gets only the essential faults.
    pub fn is_extra(&self, step: usize) -> bool {
        self.first_extra.is_some_and(|first| step >= first)
    }

    /// Returns steps as they appear in messages.
    pub fn describe(actions: &[Action]) -> String {
        actions.iter().map(Action::to_string).collect::<Vec<_>>().join(" ")
    }

    /// Returns this sequence followed by the deletion of the custom resources that are still in the cluster. The other
    /// objects of their files stay, because deleting a Namespace would hide what the operator leaves in it.
    pub fn with_deletion(&self) -> Option<Sequence> {
        let mut actions = self.actions.clone();
        for action in self.actions.iter().rev() {
            let exists = |id: &Id| {
                actions.iter().rfind(|it| it.declares(id)).is_some_and(|it| matches!(it.step, Step::Apply(_)))
            };
            if action.manifests.iter().any(|it| it.id.builtin_kind().is_empty() && exists(&it.id)) {
                actions.extend(action.deletion().map(Action::only_resources));
            }
        }
        (actions.len() > self.actions.len()).then(|| Sequence::new(actions, self.actions.len() + 1))
    }

    /// Returns the steps up to the last deletion of the custom resources, with that deletion in the foreground.
    pub fn with_foreground_deletion(&self) -> Option<Sequence> {
        let mut actions = self.with_deletion().map_or_else(|| self.actions.clone(), |sequence| sequence.actions);
        let has_resource = |action: &Action| action.manifests.iter().any(|it| it.id.builtin_kind().is_empty());
        actions.truncate(actions.iter().rposition(has_resource)? + 1);
        let with_resources = actions.iter_mut().rev().filter(|action| has_resource(action));
        for deletion in with_resources.take_while(|action| matches!(action.step, Step::Delete(_))) {
            deletion.is_foreground = true;
        }
        let shared = actions.iter().position(|action| action.is_foreground)?;
        Some(Sequence::new(actions, shared + 1))
    }

    /// Returns this sequence followed by further samples, and by their deletion if `deletes` is set.
    pub fn with_samples(&self, samples: &[Action], deletes: bool) -> Sequence {
        let first_new = self.actions.len() + 1;
        let own = Sequence::new(samples.to_vec(), 0);
        let ending = own.with_deletion().filter(|_| deletes).unwrap_or(own);
        let actions = [self.actions.clone(), ending.actions].concat();
        Sequence { first_extra: Some(first_new), adds_sample: true, ..Sequence::new(actions, first_new) }
    }

    /// Returns whether another sequence has all of these steps at its start.
    pub fn is_prefix_of(&self, other: &Sequence) -> bool {
        self.actions.len() <= other.actions.len()
            && self
                .actions
                .iter()
                .zip(&other.actions)
                .all(|(a, b)| a.step == b.step && a.has_only_resources == b.has_only_resources)
    }

    /// Returns the sequences that revert each edit, and that delete and recreate each new object.
    pub fn derive(&self) -> Vec<Sequence> {
        let mut derived = Vec::new();
        for (index, action) in self.actions.iter().enumerate() {
            let Step::Apply(path) = &action.step else { continue };
            let ending = match self.actions[..index].iter().rfind(|earlier| earlier.overlaps(action)) {
                None => action.deletion().into_iter().chain([action.clone()]).collect(),
                Some(earlier) if matches!(&earlier.step, Step::Apply(other) if other != path) => vec![earlier.clone()],
                Some(_) => continue,
            };
            let actions = [&self.actions[..=index], &ending].concat();
            let shared = actions.iter().zip(&self.actions).take_while(|(a, b)| a.step == b.step).count();
            if shared < actions.len() {
                derived.push(Sequence::new(actions, shared + 1));
            }
        }
        derived
    }
}

impl fmt::Display for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Sequence::describe(&self.actions))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANIFEST: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}";

    fn load(files: &[(&str, &str)]) -> Result<Action, Error> {
        let directory = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(directory.path().join(name), text).unwrap());
        Action::load(Step::Apply(directory.path().to_owned()), &Deadline::new(None, &false.into()))
    }

    #[test]
    fn a_kustomization_that_lists_resources_needs_no_tool() {
        let load = |text| load(&[("kustomization.yaml", text), ("a.yaml", MANIFEST), ("patch.yaml", "a: b")]);
        assert_eq!(load("resources: [a.yaml]\npatches:").unwrap().manifests.len(), 1);
        for (text, error) in [("resources: [.]", "itself"), ("", "no manifests")] {
            assert!(load(text).unwrap_err().to_string().contains(error), "{text}");
        }
    }

    #[test]
    fn an_empty_spec_is_left_out() {
        let manifest = Manifest::of("apiVersion: a.io/v1\nkind: Db\nmetadata: {name: a}\nspec:\n  # Add fields here\n");
        assert!(manifest.object.get("spec").is_none());
    }

    #[test]
    fn any_other_kustomization_has_to_be_built() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("kustomization.yml"), "resources: [a.yaml]\nnamespace: a").unwrap();
        assert_eq!(entries(directory.path()).unwrap(), None);
    }

    #[test]
    fn derived_sequences_recreate_and_revert() {
        let loaded = load(&[("a.yaml", MANIFEST)]).unwrap();
        let derive = |steps: &str| {
            let actions = steps.split(' ').map(|it| Action { step: it.parse().unwrap(), ..loaded.clone() }).collect();
            let derived = Sequence::new(actions, 0).derive();
            derived.iter().map(|it| format!("{it} from {}", it.first_new)).collect::<Vec<_>>()
        };
        assert_eq!(derive("a b delete:b"), ["a delete:a a from 2", "a b a from 3"]);
        assert!(derive("a delete:a a").is_empty());
    }

    #[test]
    fn each_remaining_custom_resource_is_deleted_once() {
        let delete = |manifest: &str, steps: &str| {
            let action = |step: &str| Action::new(step.parse().unwrap(), vec![Manifest::of(manifest)]);
            Sequence::new(steps.split(' ').map(action).collect(), 0).with_deletion().map(|it| it.to_string())
        };
        let custom = MANIFEST.replace("v1", "example.com/v1");
        assert_eq!(delete(&custom, "a b").unwrap(), "a b delete:b");
        assert_eq!(delete(&custom, "a delete:a"), None);
        assert_eq!(delete(MANIFEST, "a"), None);
    }

    #[test]
    fn only_the_last_deletion_of_the_custom_resources_is_in_the_foreground() {
        for (steps, expected) in [
            ("a1 b1", "a1 b1 delete:b1 (in the foreground) delete:a1 (in the foreground)"),
            ("a1 -a1", "a1 delete:-a1 (in the foreground)"),
            ("a1 -a1 a2", "a1 delete:-a1 a2 delete:a2 (in the foreground)"),
        ] {
            let sequence = Sequence::new(crate::inputs::tests::steps(steps), 0);
            assert_eq!(sequence.with_foreground_deletion().unwrap().to_string(), expected);
        }
        assert!(Sequence::new(vec![load(&[("a.yaml", MANIFEST)]).unwrap()], 0).with_foreground_deletion().is_none());
    }

    #[test]
    fn a_rejected_sample_is_tried_once_more_after_the_others() {
        let actions = ["a", "b", "c"].map(|name| Action::new(Step::Apply(name.into()), Vec::new()));
        let mut sequence = Sequence::new(actions.into(), 0);
        for (index, is_kept, expected) in [(0, true, "b c a"), (0, true, "c a b"), (1, false, "c b"), (0, false, "b")] {
            assert_eq!((sequence.postpone(index), sequence.to_string().as_str()), (is_kept, expected));
        }
    }

    #[test]
    fn a_substitute_precedes_the_samples_that_wait_for_their_second_try() {
        let actions =
            |names: &str| names.split(' ').map(|it| Action::new(Step::Apply(it.into()), Vec::new())).collect();
        for (accepted, expected) in [(0, "a d b c"), (2, "a b d c"), (3, "a b c d")] {
            let mut sequence = Sequence { postponed: 2, ..Sequence::new(actions("a b c"), 0) };
            sequence.insert(accepted, actions("d"));
            assert_eq!(sequence.to_string(), expected);
        }
    }

    #[test]
    fn an_error_does_not_quote_a_password() {
        let error = parse_yaml(Path::new("a.yaml"), b"stringData:\n  password: *hunter2").unwrap_err().to_string();
        assert!(error.contains("line 2") && !error.contains("hunter2"), "{error}");
    }

    #[test]
    fn fields_without_a_value_are_removed_at_any_depth() {
        let sample =
            |spec| Manifest::of(&format!("{{apiVersion: a.io/v1, kind: Db, metadata: {{name: a}}, spec: {spec}}}"));
        let mut action =
            Action::new(Step::Apply("a".into()), vec![sample("{tls: null, users: [{name: a, role: null}]}")]);
        action.remove_nulls();
        assert_eq!(action.manifests[0].object, sample("{users: [{name: a}]}").object);
    }
}
