//! Reads which claims, Secrets and ConfigMaps each container of a workload gets.

use crate::state::{Id, Object, is_within, text};
use crate::workloads::{REFERENCES, pod_spec};
use std::collections::BTreeSet;

/// Stands for the directory of a claim that a Pod lists, but that none of its containers mounts.
pub(super) const UNMOUNTED: &str = "/";

/// A container in a Pod or in its template.
pub(super) struct Container<'a> {
    /// The path of its fields.
    pub path: &'a str,
    /// Whether it keeps running, unlike an init container or that of a Job.
    pub is_lasting: bool,
    mounts: Vec<Mount<'a>>,
    inputs: Vec<Input<'a>>,
    workload: &'a Object,
}

struct Mount<'a> {
    volume: &'a str,
    /// The claim that the volume names, if it does not come from a claim template.
    claim: Option<&'a str>,
    directory: &'a str,
}

/// A Secret or a ConfigMap in the environment or in a volume.
struct Input<'a> {
    kind: &'static str,
    name: &'a str,
    /// The selected keys. An empty list selects all of them.
    keys: Vec<&'a str>,
}

/// Returns the containers of an object that runs Pods.
pub(super) fn of(workload: &Object) -> Vec<Container<'_>> {
    let Some(spec) = pod_spec(&workload.id) else { return Vec::new() };
    let paths = workload.fields.keys().filter_map(|path| {
        let rest = path.strip_prefix(spec)?;
        let rest = rest.strip_prefix(".containers.").or_else(|| rest.strip_prefix(".initContainers."))?;
        let (_, field) = rest.split_once('.')?;
        path.strip_suffix(field)?.strip_suffix('.')
    });
    BTreeSet::from_iter(paths).into_iter().map(|path| Container::new(workload, spec, path)).collect()
}

impl<'a> Container<'a> {
    fn new(workload: &'a Object, spec: &str, path: &'a str) -> Container<'a> {
        let get = |path: String| workload.fields.get(&path).map(text);
        let mut mounts = Vec::new();
        let mut inputs = inputs_below(workload, path);
        for (field, volume) in below(workload, &format!("{path}.volumeMounts")) {
            let Some(mount) = field.strip_suffix(".name") else { continue };
            let source = format!("{spec}.volumes.{volume}");
            let directory = get(format!("{mount}.subPath")).or_else(|| get(format!("{mount}.subPathExpr")));
            let claim = get(format!("{source}.persistentVolumeClaim.claimName"));
            mounts.push(Mount { volume, claim, directory: directory.unwrap_or_default() });
            inputs.extend(inputs_below(workload, &source));
        }
        // A webhook may add the container that mounts a volume.
        for (field, claim) in below(workload, &format!("{spec}.volumes")) {
            let volume = field.strip_suffix(".persistentVolumeClaim.claimName").and_then(|it| it.rsplit('.').next());
            let is_mounted = |volume: &&str| {
                workload.fields.iter().any(|(path, name)| path.contains(".volumeMounts.") && name == volume)
            };
            let unmounted = volume.filter(|volume| !is_mounted(volume));
            mounts.extend(unmounted.map(|volume| Mount { volume, claim: Some(claim), directory: UNMOUNTED }));
        }
        let is_lasting = workload.id.group != "batch" && is_within(path, &format!("{spec}.containers"));
        Container { path, is_lasting, mounts, inputs, workload }
    }

    /// Returns the `subPath` of each mount of a claim.
    pub fn directories(&self, claim: &Id) -> impl Iterator<Item = &'a str> {
        let workload = &self.workload.id;
        let is_of_claim = move |mount: &&Mount<'_>| {
            let is_from_template = || {
                claim.name.starts_with(&format!("{}-{}-", mount.volume, workload.name))
                    && self.workload.has_template_of(claim)
            };
            claim.builtin_kind() == "PersistentVolumeClaim"
                && claim.namespace == workload.namespace
                && (mount.claim == Some(&claim.name) || is_from_template())
        };
        self.mounts.iter().filter(is_of_claim).map(|mount| mount.directory)
    }

    /// Returns whether it gets the value of a field, which is one of its own or a key of one of its inputs.
    pub fn gets(&self, object: &Id, path: &str) -> bool {
        if *object == self.workload.id {
            return is_within(path, self.path);
        }
        let Some(key) = path.strip_prefix(".data.").or_else(|| path.strip_prefix(".binaryData.")) else { return false };
        object.namespace == self.workload.id.namespace
            && self.inputs.iter().any(|input| {
                input.name == object.name
                    && input.kind == object.builtin_kind()
                    && (input.keys.is_empty() || input.keys.contains(&key))
            })
    }
}

fn inputs_below<'a>(workload: &'a Object, parent: &str) -> Vec<Input<'a>> {
    let inputs = below(workload, parent).into_iter().filter_map(|(path, name)| {
        let (_, kind) = REFERENCES.iter().find(|(end, _)| path.ends_with(end))?;
        let (reference, _) = path.rsplit_once('.')?;
        let keys = below(workload, reference).into_iter().filter(|(path, _)| path.ends_with(".key"));
        Some(Input { kind, name, keys: keys.map(|(_, key)| key).collect() })
    });
    inputs.collect()
}

/// Returns the paths and the texts of the fields below a path.
fn below<'a>(object: &'a Object, parent: &str) -> Vec<(&'a str, &'a str)> {
    let fields = object.fields.range(format!("{parent}.")..).take_while(|(path, _)| is_within(path, parent));
    fields.map(|(path, value)| (path.as_str(), text(value))).collect()
}
