//! Completes a scenario from a kubebuilder or Operator SDK project.

mod container;
mod crds;
mod manager;
mod overlay;

use crate::deadline::Deadline;
use crate::rig::{Certificate, Products};
use crate::scenario::{self, Action, Manifest};
use crate::state::Id;
use crate::{Error, Step, tool};
use container::Container;
use object::Value;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::path::Path;

const DEFAULT: &str = "config/default";
/// The kustomizations that [`DEFAULT`] normally includes, each with the end of a kind that shows that it does.
const PARTS: [(&str, &str); 3] =
    [("config/manager", "Deployment"), ("config/rbac", "RoleBinding"), ("config/crd", "CustomResourceDefinition")];
const SAMPLES: &str = "config/samples";
/// The number of samples of one custom kind that every run applies.
const SAMPLES_PER_KIND: usize = 3;
/// The variable by which the scaffolds restrict a manager to a list of namespaces.
const WATCHED: &str = "WATCH_NAMESPACE";

/// The objects that the project in the working directory deploys.
pub(crate) struct Project {
    /// Its objects, except for the manager's Deployment and the kinds that other products define.
    pub setup: Action,
    /// The API groups of the CRDs in its kustomizations, and of the APIs in `PROJECT`.
    groups: BTreeSet<String>,
    /// The kinds that have a controller according to `PROJECT`.
    pub controlled_kinds: BTreeSet<String>,
    /// The manager's Deployment.
    pub deployment: Manifest,
    /// Warnings about the objects that do not come from the kustomizations.
    warnings: Vec<String>,
}

/// The shell commands of the operator's versions.
pub(crate) struct Commands {
    pub current: String,
    pub earlier: Option<String>,
}

/// How the manager of a project runs.
pub(crate) struct Launch {
    pub commands: Commands,
    /// The manager's ServiceAccount, as `NAMESPACE/NAME`.
    pub service_account: String,
    /// The environment of the manager's container.
    pub variables: Vec<(String, OsString)>,
    /// The namespace for manifests without one, if the manager does not watch `default`.
    pub namespace: Option<String>,
    /// Warnings about the parts that were added or left out.
    pub warnings: Vec<String>,
}

/// Returns a step for each sample of the project that can be read, and the errors of the others.
pub(crate) fn samples(deadline: &Deadline<'_>) -> Result<(Vec<Action>, Vec<Error>), Error> {
    let directory = Path::new(SAMPLES);
    let unusable = |cause: String| Error::input(directory, format!("{cause}; pass your own manifests as steps"));
    if !directory.is_dir() {
        return Err(unusable("it does not exist".to_owned()));
    }
    let (mut actions, mut errors) = (Vec::new(), Vec::new());
    for path in scenario::entries(directory)?.unwrap_or_else(|| vec![directory.to_owned()]) {
        match Action::load(Step::Apply(path), deadline) {
            Ok(action) => actions.push(action),
            Err(error @ Error::Input(..)) => errors.push(error),
            Err(error) => return Err(error),
        }
    }
    if actions.is_empty() {
        return Err(unusable(errors.first().map_or("it has no samples".to_owned(), Error::to_string)));
    }
    Ok((actions, errors))
}

/// Removes and returns the further samples.
pub(crate) fn take_further_samples(samples: &mut Vec<Action>) -> Vec<Action> {
    let mut further = are_further(samples).into_iter();
    samples.extract_if(.., |_| further.next() == Some(true)).collect()
}

/// Removes and returns the further samples that take the place of those which the `given` steps have lost.
pub(crate) fn take_substitutes(given: &[Action], further: &mut Vec<Action>) -> Vec<Action> {
    let mut stays = are_further(&[given, further].concat()).into_iter().skip(given.len());
    further.extract_if(.., |_| stays.next() == Some(false)).collect()
}

/// Groups the samples that are versions of the same objects, in their order.
pub(crate) fn versions(samples: &[Action]) -> Vec<Vec<Action>> {
    let mut groups: Vec<Vec<Action>> = Vec::new();
    for sample in samples {
        match groups.iter_mut().find(|group| group.iter().any(|other| other.is_version_of(sample))) {
            Some(group) => group.push(sample.clone()),
            None => groups.push(vec![sample.clone()]),
        }
    }
    groups
}

/// Returns for each sample whether it only repeats some kinds and API versions, and no sample but its own versions has or refers to its
/// objects. Each such sample would make every run longer, and add about as many perturbations as the first.
fn are_further(samples: &[Action]) -> Vec<bool> {
    let content = |manifest: &Manifest| {
        let mut content = manifest.object.clone();
        content.remove_at(&["metadata"]);
        object::json::to_string(&content)
    };
    let contents = Vec::from_iter(samples.iter().map(|sample| String::from_iter(sample.manifests.iter().map(content))));
    let is_shared = |id: &Id, own: &Action| {
        let mut others = samples.iter().zip(&contents).filter(|(other, _)| !other.is_version_of(own));
        others.any(|(other, content)| other.declares(id) || content.contains(&format!("{:?}", id.name)))
    };
    let mut further = Vec::new();
    let mut counts = BTreeMap::<&str, usize>::new();
    let mut types = BTreeSet::new();
    for sample in samples {
        let ids = || sample.manifests.iter().map(|manifest| &manifest.id);
        let kinds = Vec::from_iter(ids().filter(|id| id.builtin_kind().is_empty()).map(|id| id.kind.as_str()));
        let known = types.len();
        let resources = sample.manifests.iter().filter(|manifest| manifest.id.builtin_kind().is_empty());
        types.extend(resources.map(|manifest| (manifest.api_version(), &manifest.id.kind)));
        further.push(
            !kinds.is_empty()
                && types.len() == known
                && kinds.iter().all(|kind| counts.get(kind).is_some_and(|count| *count >= SAMPLES_PER_KIND))
                && !ids().any(|id| id.builtin_kind() == "Namespace" || is_shared(id, sample)),
        );
        kinds.into_iter().for_each(|kind| *counts.entry(kind).or_default() += 1);
    }
    further
}

/// Checks that the working directory has a project.
pub(crate) fn check() -> Result<(), Error> {
    read_project_file().map(drop)
}

fn read_project_file() -> Result<Value, Error> {
    let path = Path::new("PROJECT");
    let remedy = "outside a kubebuilder or Operator SDK project, pass --operator and at least one step";
    let bytes = fs::read(path).map_err(|error| Error::input(path, format!("{error}; {remedy}")))?;
    let project = object::yaml::parse(&bytes).map_err(|error| Error::input(path, error))?;
    project.get("version").ok_or_else(|| Error::input(path, format!("it has no version; {remedy}")))?;
    Ok(project)
}

/// Returns the groups of the APIs that a project file defines. Its resources without `api` are those of others.
fn declared_groups(project: &Value) -> impl Iterator<Item = String> {
    let resources = project.get("resources").and_then(Value::as_array).unwrap_or_default();
    resources.iter().filter(|resource| resource.get("api").is_some()).map(|resource| {
        let parts = ["group", "domain"].into_iter().filter_map(|key| resource.str_at(&[key]));
        Vec::from_iter(parts.filter(|part| !part.is_empty())).join(".")
    })
}

impl Project {
    /// Builds the kustomizations. `others` are the manifests of the steps and of the user's setup.
    pub fn open(others: &[&Manifest], deadline: &Deadline<'_>) -> Result<Project, Error> {
        let build = |directory: &str| {
            let path = Path::new(directory);
            match scenario::kustomization(path) {
                Some(_) => scenario::parse(path, &tool::kustomize(path, deadline)?),
                None => Ok(Vec::new()),
            }
        };
        let mut manifests = assemble(build)?;
        let mut groups = groups(&manifests);
        let file = read_project_file()?;
        groups.extend(declared_groups(&file));
        let resources = file.get("resources").and_then(Value::as_array).unwrap_or_default().iter();
        let controlled = resources.filter(|resource| resource.get("controller") == Some(&Value::Bool(true)));
        let controlled_kinds = controlled.filter_map(|resource| Some(resource.str_at(&["kind"])?.to_owned())).collect();
        let mut warnings = Vec::new();
        let known: Vec<&Manifest> = manifests.iter().chain(others.iter().copied()).collect();
        for (path, crd) in crds::missing(Path::new("."), &known) {
            warnings.push(format!(
                "the CRD {} is installed from {}, because a role names it",
                crd.id.name,
                path.display()
            ));
            manifests.push(crd);
        }
        Ok(Project { groups, controlled_kinds, warnings, ..Project::new(manifests, others)? })
    }

    fn new(mut manifests: Vec<Manifest>, others: &[&Manifest]) -> Result<Project, Error> {
        let deployments = manifests.iter().enumerate().filter(|(_, it)| it.id.builtin_kind() == "Deployment");
        let Some((index, _)) = deployments.min_by_key(|(_, it)| !it.id.name.ends_with("manager")) else {
            let remedy = "pass --operator, --setup and at least one step";
            return Err(Error::input(Path::new(DEFAULT), format!("it has no Deployment of the manager; {remedy}")));
        };
        let deployment = manifests.remove(index);
        let all: Vec<&Manifest> = manifests.iter().chain(others.iter().copied()).collect();
        // Certificates and ServiceMonitors are for products that do not run here.
        let is_served = |it: &&Manifest| !it.id.builtin_kind().is_empty() || all.iter().any(|crd| crd.defines(&it.id));
        let mut setup: Vec<Manifest> = manifests.iter().filter(is_served).cloned().collect();
        let mut namespaces: BTreeSet<&str> = all.iter().map(|it| it.id.namespace.as_str()).collect();
        namespaces.insert(&deployment.id.namespace);
        namespaces.retain(|name| {
            !matches!(*name, "" | "default") && !all.iter().any(|it| it.id.kind == "Namespace" && it.id.name == *name)
        });
        for name in namespaces {
            setup.extend(namespace(name)?.manifests);
        }
        let setup = Action::new(Step::Apply(DEFAULT.into()), setup);
        Ok(Project {
            setup,
            groups: BTreeSet::new(),
            controlled_kinds: BTreeSet::new(),
            deployment,
            warnings: Vec::new(),
        })
    }

    /// Returns its namespaces and CRDs, which the user's setup may need.
    pub fn foundation(&self) -> Action {
        let is_needed = |it: &&Manifest| matches!(it.id.builtin_kind(), "Namespace" | "CustomResourceDefinition");
        Action::new(self.setup.step.clone(), self.setup.manifests.iter().filter(is_needed).cloned().collect())
    }

    /// Returns the other products in a setup. The project defines none of their API groups, and no step uses them.
    pub fn products(&self, setup: &[Action], steps: &[Action]) -> Products {
        let mut own = self.groups.clone();
        own.extend(steps.iter().flat_map(|step| &step.manifests).map(|manifest| manifest.id.group.clone()));
        Products::new(&groups(setup.iter().flat_map(|action| &action.manifests)), own)
    }

    /// Writes the files of the manager's container to `directory`. It builds the manager there if the current command is
    /// empty, and the earlier version if its command is the path of a checkout.
    pub fn launch(
        &self,
        mut commands: Commands,
        setup: &[Action],
        certificate: &Certificate,
        directory: &Path,
        deadline: &Deadline<'_>,
    ) -> Result<Launch, Error> {
        let manifests: Vec<&Manifest> = setup.iter().flat_map(|action| &action.manifests).collect();
        let container = Container::new(&self.deployment, &manifests, certificate, &directory.join("container"));
        container.files.write()?;
        let mut warnings = [self.warnings.clone(), container.warnings.clone()].concat();
        let checkout = commands.earlier.as_deref().map(Path::new).filter(|path| path.is_dir());
        if commands.current.is_empty() || checkout.is_some() {
            warnings.extend(manager::Arguments::of(&container).warnings);
        }
        if commands.current.is_empty() {
            commands.current = manager::build(Path::new(""), &container, directory, deadline)?;
        }
        if let Some(checkout) = checkout {
            let directory = directory.join("earlier");
            fs::create_dir(&directory)?;
            commands.earlier = Some(manager::build(checkout, &container, &directory, deadline)?);
        }
        Ok(Launch {
            commands,
            namespace: container.variables.get(WATCHED).and_then(|list| other_namespace(list)),
            service_account: container.service_account,
            variables: container.variables.into_iter().map(|(name, value)| (name, value.into())).collect(),
            warnings,
        })
    }
}

/// Returns the API groups that the CRDs among some manifests define.
fn groups<'a>(manifests: impl IntoIterator<Item = &'a Manifest>) -> BTreeSet<String> {
    let crds = manifests.into_iter().filter(|manifest| manifest.id.builtin_kind() == "CustomResourceDefinition");
    crds.filter_map(|crd| crd.object.str_at(&["spec", "group"])).map(str::to_owned).collect()
}

/// Returns a step that creates a namespace.
fn namespace(name: &str) -> Result<Action, Error> {
    let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    Ok(Action::new(Step::Apply(DEFAULT.into()), scenario::parse(Path::new(DEFAULT), object.to_string().as_bytes())?))
}

/// Returns the first namespace of a comma-separated list, unless the list covers `default`. An empty one covers all.
fn other_namespace(list: &str) -> Option<String> {
    let mut names = list.split(',').map(str::trim);
    let first = names.clone().next().filter(|name| !name.is_empty())?;
    names.all(|name| name != "default").then(|| first.to_owned())
}

/// Creates a namespace, and makes it the default of the steps and of the user's setup, which is all but the last step
/// of `setup`.
pub(crate) fn use_namespace(name: &str, setup: &mut Vec<Action>, steps: &mut [Action]) -> Result<(), Error> {
    let manifests = setup.iter().chain(&*steps).flat_map(|action| &action.manifests);
    let cluster_scoped: Vec<Manifest> =
        manifests.filter(|it| it.object.str_at(&["spec", "scope"]) == Some("Cluster")).cloned().collect();
    let own = setup.iter_mut().rev().skip(1).chain(steps).flat_map(|action| &mut action.manifests);
    for manifest in own.filter(|it| it.id.namespace.is_empty()) {
        if !cluster_scoped.iter().any(|crd| crd.defines(&manifest.id)) {
            name.clone_into(&mut manifest.id.namespace);
        }
    }
    setup.insert(0, namespace(name)?);
    Ok(())
}

/// Returns the objects of the default kustomization, and of the parts that a project installs separately.
fn assemble(build: impl Fn(&str) -> Result<Vec<Manifest>, Error>) -> Result<Vec<Manifest>, Error> {
    let mut manifests = build(DEFAULT)?;
    let is_included = PARTS.map(|(_, kind)| manifests.iter().any(|it| it.id.builtin_kind().ends_with(kind)));
    for ((directory, _), _) in PARTS.iter().zip(is_included).filter(|(_, is_included)| !is_included) {
        manifests.extend(build(directory)?);
    }
    Ok(manifests)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Sequence;

    const BUILT: &str = "
{apiVersion: cert-manager.io/v1, kind: Certificate, metadata: {name: serving, namespace: system}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: system}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: helper, namespace: system}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: db-controller-manager, namespace: system}}
";

    #[test]
    fn a_project_file_declares_the_groups_of_its_own_apis() {
        let text = "resources: [{api: {}, group: a, domain: x.io}, {api: {}, domain: x.io}, {group: b, domain: y.io}]";
        let project = object::yaml::parse(text.as_bytes()).unwrap();
        assert_eq!(Vec::from_iter(declared_groups(&project)), ["a.x.io", "x.io"]);
    }

    #[test]
    fn the_manager_is_taken_out_of_the_setup() {
        let sample = Manifest::of("{apiVersion: a.io/v1, kind: Db, metadata: {name: a, namespace: team}}");
        let project = Project::new(scenario::parse(Path::new(""), BUILT.as_bytes()).unwrap(), &[&sample]).unwrap();
        let setup: Vec<_> = project.setup.manifests.iter().map(|it| it.id.to_string()).collect();
        assert_eq!(setup, ["Namespace system", "Namespace team", "Deployment system/helper"]);
        assert_eq!(project.deployment.id.name, "db-controller-manager");
    }

    #[test]
    fn a_further_sample_repeats_a_kind_and_no_other_refers_to_it() {
        let sample = |(kind, name, peer): (&str, &str, &str)| {
            let version = if kind == "Secret" { "v1" } else { "a.io/v1" };
            let yaml = format!(
                "{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}}}, spec: {{peer: '{peer}'}}}}"
            );
            Action::new(Step::Apply(name.into()), vec![Manifest::of(&yaml)])
        };
        let databases = ["a", "b", "c", "d", "e", "f"].map(|name| ("Db", name, ""));
        let secrets = ["g", "h", "i", "j"].map(|name| ("Secret", name, ""));
        let mut samples = databases.into_iter().chain(secrets).chain([("Backup", "k", "e")]).map(sample).collect();
        assert_eq!(Sequence::describe(&take_further_samples(&mut samples)), "d f");
        assert_eq!(Sequence::describe(&samples), "a b c e g h i j k");

        let file = |objects: &[(&str, &str, &str)]| Action {
            manifests: objects.iter().flat_map(|object| sample(*object).manifests).collect(),
            ..sample(objects[0])
        };
        let mut samples = vec![
            file(&[("Db", "a", ""), ("Db", "b", ""), ("Db", "c", ""), ("Secret", "shared", "")]),
            file(&[("Db", "d", "own"), ("Secret", "own", "")]),
            file(&[("Db", "e", ""), ("Secret", "shared", "")]),
        ];
        assert_eq!(Sequence::describe(&take_further_samples(&mut samples)), "d");
    }

    /// Parses samples such as `a1 a2`: a letter is a resource, which names itself, and a digit is its API version.
    fn versioned(names: &str) -> Vec<Action> {
        let sample = |word: &str| {
            let (name, version) = word.split_at(1);
            let yaml =
                format!("{{apiVersion: a.io/v{version}, kind: Db, metadata: {{name: {name}}}, spec: {{id: {name}}}}}");
            Action::new(Step::Apply(word.into()), vec![Manifest::of(&yaml)])
        };
        names.split(' ').map(sample).collect()
    }

    #[test]
    fn the_further_versions_of_a_resource_share_a_sequence() {
        let mut samples = versioned("a1 b1 c2 d1 e1 a2 d2 b3");
        let further = take_further_samples(&mut samples);
        let given = Sequence::new(samples, 0);
        let sequences = versions(&further).into_iter().map(|group| given.with_samples(&group, true).to_string());
        let expected = ["a1 b1 c2 b3 d1 d2 delete:d2", "a1 b1 c2 b3 e1 delete:e1", "a1 b1 c2 b3 a2 delete:a2"];
        assert_eq!(Vec::from_iter(sequences), expected);
    }

    #[test]
    fn a_further_sample_takes_the_place_of_a_rejected_one() {
        let mut further = versioned("d1 d2 e1");
        assert!(take_substitutes(&versioned("a1 b1 c2"), &mut further).is_empty());
        assert_eq!(Sequence::describe(&take_substitutes(&versioned("b1"), &mut further)), "d1 d2");
        assert_eq!(Sequence::describe(&further), "e1");
    }

    #[test]
    fn samples_go_to_the_namespace_that_the_manager_watches() {
        let lists = ["", "default", "a,default", "a, b"];
        assert_eq!(lists.map(other_namespace), [None, None, None, Some("a".to_owned())]);

        let action = |manifests: &[&str]| {
            Action::new(Step::Apply("a".into()), manifests.iter().copied().map(Manifest::of).collect())
        };
        let mut setup = vec![action(&["{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, \
            metadata: {name: a}, spec: {group: a.io, scope: Cluster, names: {kind: Zone}}}"])];
        let mut steps = [action(&[
            "{apiVersion: a.io/v1, kind: Db, metadata: {name: a}}",
            "{apiVersion: a.io/v1, kind: Db, metadata: {name: b, namespace: own}}",
            "{apiVersion: a.io/v1, kind: Zone, metadata: {name: c}}",
        ])];
        use_namespace("watched", &mut setup, &mut steps).unwrap();
        let ids = [&setup[0], &steps[0]].into_iter().flat_map(|it| &it.manifests).map(|it| it.id.to_string());
        assert_eq!(Vec::from_iter(ids), ["Namespace watched", "Db watched/a", "Db own/b", "Zone c"]);
    }

    #[test]
    fn only_the_parts_that_the_default_kustomization_lacks_are_added() {
        for (default, expected) in [
            ("Deployment RoleBinding CustomResourceDefinition", ""),
            ("Deployment RoleBinding", "config/crd"),
            ("", "config/manager config/rbac config/crd"),
        ] {
            let manifest = |kind, name: &str| {
                Manifest::of(&format!("{{apiVersion: v1, kind: {kind}, metadata: {{name: {name}}}}}"))
            };
            let build = |directory: &str| match directory {
                DEFAULT => Ok(default.split_whitespace().map(|kind| manifest(kind, "a")).collect()),
                _ => Ok(vec![manifest("Part", directory)]),
            };
            let added = assemble(build).unwrap().into_iter().filter(|it| it.id.kind == "Part");
            assert_eq!(added.map(|it| it.id.name).collect::<Vec<_>>().join(" "), expected);
        }
    }
}
