//! Builds a planned kustomization with the user's `kustomize` or `kubectl`.

use super::absent::{self, Name};
use super::fields::{list, text};
use super::paths;
use super::plan::{Plan, kustomization_file};
use super::process::{self, RunError};
use super::{Build, Context, targets};
use crate::finding::{Finding, Severity};
use crate::input::files::{self, is_excluded};
use crate::input::origin::Origin;
use crate::input::place::{Fragment, Place};
use crate::input::{Manifest, file};
use crate::inventory::Opaque;
use crate::secrets;
use object::{Value, map, yaml};
use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

const ORIGIN: &str = "config.kubernetes.io/origin";
/// Numbers the objects of charts while kustomize transforms them. With this prefix, it outlasts a JSON patch of all annotations.
const INDEX: &str = "internal.config.kubernetes.io/stanchion-index";
/// Keeps kustomize 5.8 and later from setting the namespace of an object.
const OF_HELM: &str = "internal.config.kubernetes.io/helm-generated";
const RENDERED: &str = "stanchion-rendered.yaml";

/// Returns the user's kustomize, or else kubectl, which contains it.
pub(super) fn program() -> Option<PathBuf> {
    which::which("kustomize").or_else(|_| which::which("kubectl")).ok()
}

/// Builds `directory`. `place` is the kustomization or the Flux object that findings about the whole build point to.
/// The deployer gives `namespace` to the objects without one.
pub(super) fn build(
    context: &Context<'_>,
    program: &Path,
    directory: &Path,
    plan: &Plan,
    place: &Place,
    namespace: &str,
) -> Build {
    let mut build = Build { covered: plan.inputs.clone(), secrets: plan.copied_secrets(), ..Build::default() };
    if !plan.errors.is_empty() {
        return Build { findings: plan.errors.clone(), ..build };
    }
    build.findings.extend_from_slice(&plan.warnings);
    let severity = if context.follows_all() { Severity::Warning } else { Severity::Note };
    build.findings.extend(plan.repeated_keys.iter().map(|note| Finding { severity, ..note.clone() }));
    plan.omissions.iter().for_each(|(gap, finding)| build.gap(*gap, finding.clone()));
    if plan.lacks_transformer {
        build.opaque(Opaque::Transformer, Vec::new());
    }
    let (mut is_partial, mut rendered) = (!plan.omissions.is_empty(), Rendered::default());
    for chart in &plan.charts {
        let Some(mut manifests) = chart.render(context, &mut build) else {
            is_partial = true;
            continue;
        };
        if context.sources.reviews && manifests.iter().any(|it| chart.may_move(&it.value, namespace)) {
            build.opaque(Opaque::Namespaces, Vec::new());
        }
        // The copies of a shared chart get their namespaces from kustomize, because Helm has had only one of them.
        for manifest in manifests.iter_mut().filter(|_| !plan.has_shared_base) {
            manifest.value.set_at(&["metadata", "annotations", OF_HELM], "true".into());
        }
        rendered.add(&chart.directory, manifests);
    }
    let mut output = run(context, program, directory, plan, &plan.kustomizations, &rendered);
    if matches!(output, Err(RunError::Failed(_)))
        && is_partial
        && context.follows_all()
        && let Some(reduced) = absent::without_edits(plan, &rendered.names)
        && let Ok(built) = run(context, program, directory, plan, &reduced.kustomizations, &rendered)
    {
        let names = Vec::from_iter(reduced.absent).join(", ");
        let message = format!("not checked: the edits of {names}, which only the entries that were left out can have");
        build.findings.push(place.finding(Severity::Warning, message));
        output = Ok(built);
    }
    let output = output.map(|output| file::output("the output", &output));
    let failure = |severity, cause: &str| place.finding(severity, format!("{} failed: {cause}", files::name(program)));
    match output {
        Ok(Ok(manifests)) => {
            let mut bases = Bases { context, directory, files: HashMap::new() };
            let layers = Arc::new(plan.layers.clone());
            for mut manifest in manifests {
                let base = bases.take(&mut manifest);
                let has_origin = base.is_some();
                let Fragment { value: base, place } =
                    base.unwrap_or_else(|| Fragment { value: Value::Null, place: place.clone() });
                manifest.relocate(place, Origin::Kustomize { base, layers: layers.clone() });
                build.manifests.push(Manifest { versions: Vec::new(), ..rendered.restore(manifest, has_origin) });
            }
            if context.sources.reviews {
                build.copied_files = plan.copied_files(&build.manifests);
                build.findings.extend(unmatched(plan, &build.manifests).filter(|_| !is_partial));
            }
            for encrypted in build.manifests.extract_if(.., |manifest| crate::sops::is_encrypted(manifest.kind())) {
                build.unevaluated.push((Opaque::Values, Vec::new()));
                build
                    .findings
                    .push(encrypted.place.finding(Severity::Note, "skipped: SOPS has encrypted the whole file"));
            }
            build.manifests.retain(|manifest| !is_excluded(Path::new(manifest.file()), context.omitted()));
        }
        Ok(Err(finding)) => build.findings.push(failure(Severity::Unreadable, &finding.message)),
        Err(RunError::Failed(cause)) if is_partial => {
            let message = format!("not checked: the build fails without the entries that were left out: {cause}");
            build.findings.push(place.finding(Severity::Warning, message));
            build.opaque(Opaque::Build, Vec::new());
        }
        Err(RunError::Failed(cause)) => {
            // The position of a syntax error is more useful than kustomize's message.
            let named = plan.files.iter().filter(|path| cause.contains(files::name(path)));
            let mut faults = named.filter_map(|path| file::fragments(path, &context.names.of(path)).err());
            let fault: Option<Finding> = faults.next().filter(|_| cause.contains("yaml: "));
            let fault = fault.or_else(|| repeated_key(context, plan, &cause));
            build.findings.push(fault.unwrap_or_else(|| failure(Severity::Error, &cause)));
        }
        Err(error) => build.findings.push(failure(Severity::Unreadable, &error.to_string())),
    }
    build
}

/// Finds the repeated key in a resource that has caused a failure. kustomize names neither its file nor its line.
fn repeated_key(context: &Context<'_>, plan: &Plan, cause: &str) -> Option<Finding> {
    let (_, rest) = cause.split_once("mapping key ")?;
    let (key, _) = rest.split_once(" already defined")?;
    let mut notes = plan.resources.iter().flat_map(|path| file::repeated_keys(path, &context.names.of(path)));
    let note = notes.find(|note| note.message.contains(key))?;
    let message = format!("kustomize fails, because the mapping key {key} is already defined");
    Some(Finding { severity: Severity::Error, message, ..note })
}

/// Reports the patches and the images that have no effect. The output cannot show that for the kinds that a patch deletes.
fn unmatched(plan: &Plan, built: &[Manifest]) -> impl Iterator<Item = Finding> {
    let patches = &plan.layers.patches;
    let deleting = patches.iter().filter(|patch| text(&patch.content.value, &["$patch"]) == "delete");
    let deleted =
        Vec::from_iter(deleting.flat_map(|patch| [patch.target.get("kind"), patch.content.value.get("kind")]));
    let others = patches.iter().filter(move |patch| !deleted.contains(&patch.target.get("kind")));
    let of_patches = others.filter_map(|patch| Some((&patch.content.place, targets::mismatch(&patch.target, built)?)));
    let images =
        plan.layers.settings.iter().flat_map(|it| list(&it.value, &["images"]).iter().map(|entry| (&it.place, entry)));
    let of_images = images.filter_map(|(place, entry)| Some((place, targets::unused_image(entry, built)?)));
    of_patches.chain(of_images).map(|(place, message)| place.finding(Severity::Warning, message))
}

/// Applies the patches and images of a Flux post-renderer to the objects of a release.
pub(super) fn transform(
    context: &Context<'_>,
    program: &Path,
    manifests: Vec<Manifest>,
    options: &Value,
) -> Result<Vec<Manifest>, RunError> {
    let as_text = |patch: &Value| patch.as_str().map_or_else(|| yaml::to_string_unfolded(patch), str::to_owned);
    // Only these fields are copied, because others could name files or URLs.
    let patch = |entry: &Value| map! { "patch" => as_text(entry.get("patch").unwrap_or(entry)), "target" => entry.get("target").cloned() };
    let patches =
        ["patches", "patchesStrategicMerge", "patchesJson6902"].into_iter().flat_map(|key| list(options, &[key]));
    let kustomization =
        map! { "patches" => patches.map(patch).collect::<Vec<_>>(), "images" => list(options, &["images"]).to_vec() };
    let (directory, mut rendered) = (Path::new("/release"), Rendered::default());
    let plan = Plan { kustomizations: [(directory.to_owned(), kustomization.into())].into(), ..Plan::default() };
    // Hooks can repeat the names of other objects, or have none, which kustomize rejects.
    let mut seen = std::collections::HashSet::new();
    let is_unique =
        |it: &Manifest| super::duplicates::identity(it).is_some_and(|identity| seen.insert(identity.join("/")));
    let (unique, others): (Vec<_>, Vec<_>) = manifests.into_iter().partition(is_unique);
    rendered.add(directory, unique);
    let output = run(context, program, directory, &plan, &plan.kustomizations, &rendered)?;
    let output = file::output("the output", &output).map_err(|finding| RunError::Failed(finding.message))?;
    Ok(output.into_iter().map(|manifest| rendered.restore(manifest, false)).chain(others).collect())
}

/// The objects of charts that are resources of a build.
#[derive(Default)]
struct Rendered {
    manifests: Vec<Manifest>,
    names: Vec<Name>,
    /// Their YAML, by the directory of the kustomization.
    files: HashMap<PathBuf, String>,
}

impl Rendered {
    fn add(&mut self, directory: &Path, manifests: Vec<Manifest>) {
        let text = self.files.entry(directory.to_owned()).or_default();
        for mut manifest in manifests {
            let mut value = std::mem::take(&mut manifest.value);
            self.names.push(absent::name_of(&value));
            value.set_at(&["metadata", "annotations", INDEX], self.manifests.len().to_string().into());
            *text += &format!("---\n{}", yaml::to_string_unfolded(&value));
            self.manifests.push(manifest);
        }
    }

    /// Gives an object of the output the origin that it had before the build, if it is from a chart. `has_origin` is
    /// whether kustomize has named its file.
    fn restore(&self, mut built: Manifest, has_origin: bool) -> Manifest {
        take_annotation(&mut built.value, OF_HELM);
        let index = take_annotation(&mut built.value, INDEX).and_then(|index| index.as_str()?.parse::<usize>().ok());
        // A merge patch can still remove the number, and the file with it.
        let namesake =
            || self.names.iter().position(|name| *name == absent::name_of(&built.value)).filter(|_| !has_origin);
        match index.or_else(namesake).and_then(|index| self.manifests.get(index)) {
            Some(original) => Manifest { value: built.value, ..original.clone() },
            None => built,
        }
    }
}

fn take_annotation(object: &mut Value, key: &str) -> Option<Value> {
    let annotation = object.remove_at(&["metadata", "annotations", key])?;
    if object.at(&["metadata", "annotations"])?.as_object()?.is_empty() {
        object.remove_at(&["metadata", "annotations"]);
    }
    Some(annotation)
}

/// Builds the files of a plan with the given kustomizations.
fn run(
    context: &Context<'_>,
    program: &Path,
    directory: &Path,
    plan: &Plan,
    kustomizations: &BTreeMap<PathBuf, Value>,
    rendered: &Rendered,
) -> Result<Vec<u8>, RunError> {
    let temporary = tempfile::Builder::new().prefix("stanchion-").tempdir()?;
    let root = temporary.path().canonicalize()?;
    stage(&root, plan, kustomizations, rendered)?;
    let mut command = Command::new(program);
    command.arg(if files::name(program) == "kubectl" { "kustomize" } else { "build" });
    // The files are links, and Flux allows files outside the directory too.
    command.arg(mirror(&root, directory)).arg("--load-restrictor=LoadRestrictionsNone");
    let output = match context.sources.remote_bases {
        true => process::run(&mut command, context.sources.timeout),
        false => context.cache.run(&mut command, &root),
    };
    output.map_err(|error| {
        let input = rendered.files.values().fold(plan.text(), |input, objects| input + "\n" + objects);
        let path = directory.to_string_lossy();
        let stable = |message: &str| without_addresses(&message.replace(&*root.to_string_lossy(), ""));
        error.edit(|message| {
            explain_key(message).unwrap_or_else(|| secrets::mask_input(&stable(message), &input, &path))
        })
    })
}

/// Rewords the error about a key that is no string, for which kustomize prints the whole object in Go's syntax.
fn explain_key(message: &str) -> Option<String> {
    let object = message.strip_prefix("map[string]interface {}{").filter(|it| it.contains("map[interface {}]"))?;
    let origin = object.split_once(&format!(r#""{ORIGIN}":"path: "#)).and_then(|(_, rest)| rest.split_once(r"\n"));
    Some(format!("a key in {} is a number or a Boolean; quote it", origin.map_or("an object", |(file, _)| file)))
}

/// Removes the memory addresses with which kustomize prints a generator. A review compares the messages of two runs.
fn without_addresses(message: &str) -> String {
    let mut parts = message.split(" &{0x");
    let start = parts.next().unwrap_or_default().to_owned();
    parts.fold(start, |text, part| text + part.split_once('}').map_or(part, |(_, rest)| rest))
}

/// Recreates the planned part of the file system below `root`.
fn stage(root: &Path, plan: &Plan, kustomizations: &BTreeMap<PathBuf, Value>, rendered: &Rendered) -> io::Result<()> {
    // Links come last, so that nothing is written through one.
    for (directory, kustomization) in kustomizations {
        std::fs::create_dir_all(mirror(root, directory))?;
        let mut kustomization = kustomization.clone();
        if let Some(text) = rendered.files.get(directory) {
            std::fs::write(mirror(root, directory).join(RENDERED), text)?;
            let resources = [list(&kustomization, &["resources"]), &[RENDERED.into()]].concat();
            kustomization.set_at(&["resources"], resources.into());
        }
        std::fs::write(mirror(root, directory).join("kustomization.yaml"), yaml::to_string_unfolded(&kustomization))?;
    }
    for (file, link) in plan.files.iter().map(|file| (file, mirror(root, file))).filter(|(_, link)| !link.exists()) {
        std::fs::create_dir_all(link.parent().unwrap_or(root))?;
        std::os::unix::fs::symlink(file, link)?;
    }
    Ok(())
}

fn mirror(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

/// Finds the documents that built objects come from.
struct Bases<'a> {
    context: &'a Context<'a>,
    directory: &'a Path,
    files: HashMap<PathBuf, Vec<Manifest>>,
}

impl Bases<'_> {
    /// Removes the annotation in which kustomize names the file, and returns the object's document in that file.
    fn take(&mut self, manifest: &mut Manifest) -> Option<Fragment> {
        let annotation = take_annotation(&mut manifest.value, ORIGIN)?;
        let origin = yaml::parse(annotation.as_str()?.as_bytes()).ok().filter(|origin| origin.get("repo").is_none())?;
        let name = origin.str_at(&["path"]).or(origin.str_at(&["configuredIn"]))?;
        let path = paths::clean(&self.directory.join(name));
        let path = if path.exists() { path } else { kustomization_file(path.parent()?)? };
        let documents = self.files.entry(path).or_insert_with_key(|path| {
            let mut documents = Vec::new();
            let fragments = file::fragments(path, &self.context.names.of(path)).into_iter().flatten();
            fragments.for_each(|fragment| Manifest::new(fragment).expand(&mut documents));
            documents
        });
        if origin.get("path").is_none() {
            return documents.first().map(|kustomization| generator(kustomization, manifest));
        }
        // Prefixes and suffixes extend the name.
        let likeness = |base: &&Manifest| {
            let shared = manifest.name().contains(base.name()).then(|| base.name().len());
            (base.kind() == manifest.kind(), shared, base.value.namespace() == manifest.value.namespace())
        };
        let base = documents.iter().max_by_key(likeness)?;
        Some(Fragment { value: base.value.clone(), place: base.place.clone() })
    }
}

/// Returns the entry of a kustomization that generated a ConfigMap or a Secret.
fn generator(kustomization: &Manifest, generated: &Manifest) -> Fragment {
    let key = if generated.kind() == "Secret" { "secretGenerator" } else { "configMapGenerator" };
    let entries = kustomization.value.get(key).and_then(Value::as_array).unwrap_or_default();
    let is_source = |entry: &Value| entry.str_at(&["name"]).is_some_and(|name| generated.name().contains(name));
    let place = kustomization.place.child(key).child(entries.iter().position(is_source).unwrap_or(0));
    Fragment { value: Value::Null, place }
}
