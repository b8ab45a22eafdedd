//! Finds deployers that wait for each other, so that a change never arrives.

use super::{DeployerKey, Review, key};
use crate::input::{is_namespaced, type_of};
use crate::inventory::servers::defined_type;
use crate::inventory::{Deployer, Entry, Extent, Interim, Site, Tool, has_argo_option};
use crate::references;
use crate::repository::fields::{given, is_true, list, text};
use object::Value;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// How far a deployer has got with a commit.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Progress {
    Applied,
    Ready,
}

/// The deployers of one revision, by the site and the name of their own objects.
pub(super) struct Waits<'a>(HashMap<DeployerKey<'a>, &'a Deployer>);

impl<'a> Waits<'a> {
    pub fn new(deployers: &'a [Arc<Deployer>]) -> Self {
        Waits(deployers.iter().map(|deployer| ((deployer.home(), deployer.name.as_str()), &**deployer)).collect())
    }

    /// Reports a Kustomization that checks the health of one of its dependants.
    pub fn deadlock(&self, deployer: &'a Deployer) -> Option<String> {
        let checked = self.health_checks(deployer).into_iter();
        let blocked = checked.filter(|other| self.waits_for((other, Progress::Ready), deployer, &|_| false));
        let name = blocked.map(|other| &other.name).min()?;
        Some(format!("it waits for the health of {name}, which depends on it, so both can wait forever"))
    }

    /// Returns whether a step needs `target` to succeed. `is_pending` is whether a deployer needs its parent to apply it.
    fn waits_for(
        &self,
        step: (&'a Deployer, Progress),
        target: &Deployer,
        is_pending: &dyn Fn(&Deployer) -> bool,
    ) -> bool {
        let mut steps = vec![step];
        let mut seen = HashSet::new();
        while let Some((deployer, progress)) = steps.pop() {
            if key(deployer) == key(target) {
                return true;
            }
            if !seen.insert((key(deployer), progress)) {
                continue;
            }
            let mut awaited = self.named_in(deployer, "dependsOn", deployer.home());
            if progress == Progress::Ready {
                awaited.extend(self.health_checks(deployer));
            }
            steps.extend(awaited.into_iter().map(|other| (other, Progress::Ready)));
            let parent = deployer.parent.as_deref().filter(|_| is_pending(deployer));
            steps.extend(parent.map(|parent| (parent, Progress::Applied)));
        }
        false
    }

    /// Returns the deployers that must be ready before a Kustomization is. Flux leaves out the Kustomization itself.
    fn health_checks(&self, deployer: &Deployer) -> Vec<&'a Deployer> {
        let is_child = |other: &&Deployer| other.parent.as_deref().map(key) == Some(key(deployer));
        let mut checked = match is_true(&deployer.object, &["spec", "wait"]) {
            true => self.0.values().copied().filter(is_child).collect(),
            false => self.named_in(deployer, "healthChecks", &deployer.site),
        };
        checked.retain(|other| key(other) != key(deployer));
        checked
    }

    /// Returns the deployers in a list of references. A `readyExpr` replaces the test of readiness.
    fn named_in(&self, deployer: &Deployer, field: &str, site: &Site) -> Vec<&'a Deployer> {
        let object = &deployer.object;
        let find = |reference: &Value| {
            let kind = given(reference, &["kind"]).unwrap_or(type_of(object).2);
            let namespace = given(reference, &["namespace"]).unwrap_or(object.namespace());
            let name = format!("{kind}/{namespace}/{}", text(reference, &["name"]));
            self.0.get(&(site, name.as_str())).copied()
        };
        let references = list(object, &["spec", field]).iter();
        references.filter(|reference| reference.get("readyExpr").is_none()).filter_map(find).collect()
    }
}

/// A Namespace, or the CRD of a group and a kind.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Prerequisite<'a> {
    Namespace(&'a str),
    Crd((&'a str, &'a str)),
}

impl<'a> Prerequisite<'a> {
    fn needed_by(object: &'a Value) -> [Self; 2] {
        let (group, _, kind) = type_of(object);
        [Self::Crd((group, kind)), Self::Namespace(object.namespace())]
    }

    fn defined_by(object: &'a Value) -> Option<Self> {
        let namespace = (type_of(object).2 == "Namespace").then(|| Self::Namespace(object.name()));
        namespace.or(defined_type(object).map(Self::Crd))
    }

    /// Returns whether its absence stops the deployer of an entry from applying the other objects too.
    fn blocks(self, Entry { manifest, deployer, .. }: &Entry) -> bool {
        const SKIP: &str = "SkipDryRunOnMissingResource=true";
        match (self, deployer.tool) {
            // A running deployer proves that its own namespace and kind exist.
            _ if deployer.lineage().any(|above| Prerequisite::needed_by(&above.object).contains(&self)) => false,
            (Self::Namespace(_), Tool::Flux | Tool::Helm) => needs_namespace(&manifest.value),
            (Self::Crd(_), Tool::Flux | Tool::Helm) => true,
            (Self::Crd(_), Tool::Argo) => !deployer.has_sync_option(SKIP) && !has_argo_option(&manifest.value, SKIP),
            _ => false,
        }
    }
}

/// Returns whether an object is in a namespace that a new cluster lacks.
pub(super) fn needs_namespace(object: &Value) -> bool {
    !["", "default", "kube-system", "kube-public", "kube-node-lease"].contains(&object.namespace())
        && is_namespaced(object) != Some(false)
}

/// Returns the namespace that a deployer creates without a manifest.
pub(super) fn created_namespace(deployer: &Deployer) -> Option<&str> {
    let creates = deployer.has_sync_option("CreateNamespace=true")
        || is_true(&deployer.object, &["spec", "install", "createNamespace"]);
    references::target_namespace(deployer).filter(|_| creates)
}

/// Returns the deployers that create each prerequisite which the previous revision neither had nor used.
fn new_providers<'a>(review: &Review<'a>) -> HashMap<(&'a Site, Prerequisite<'a>), Vec<&'a Deployer>> {
    let mut providers: HashMap<_, Vec<&Deployer>> = HashMap::new();
    for &Entry { manifest, deployer, .. } in review.new.entries {
        let Some(defined) = Prerequisite::defined_by(&manifest.value) else { continue };
        providers.entry((&deployer.site, defined)).or_default().push(deployer);
    }
    for deployer in review.new.deployers {
        let Some(name) = created_namespace(deployer) else { continue };
        providers.entry((&deployer.site, Prerequisite::Namespace(name))).or_default().push(deployer);
    }
    for &Entry { manifest, deployer, .. } in review.old.entries {
        for known in
            Prerequisite::needed_by(&manifest.value).into_iter().chain(Prerequisite::defined_by(&manifest.value))
        {
            providers.remove(&(review.pairing.site(deployer), known));
        }
    }
    providers
}

/// Reports the current entries, by position, whose new Namespace or CRD can arrive only after them.
pub(super) fn late_prerequisites<'a>(review: &Review<'a>, waits: &Waits<'a>) -> HashMap<usize, String> {
    let providers = new_providers(review);
    let previous: HashMap<_, _> = review.old.deployers.iter().map(|old| (review.key_of_previous(old), old)).collect();
    let mut seen = HashSet::new();
    let mut messages = HashMap::new();
    for (position, entry) in review.new.entries.iter().enumerate() {
        let user = entry.deployer;
        for needed in Prerequisite::needed_by(&entry.manifest.value) {
            let Some(providers @ [first, ..]) = providers.get(&(&user.site, needed)).map(Vec::as_slice) else {
                continue;
            };
            if user.ignores(&entry.manifest.value) || !needed.blocks(entry) || !seen.insert((key(user), needed)) {
                continue;
            }
            // A deployer that exists reads the new files without its parent.
            let is_pending = |deployer: &Deployer| {
                let Some(old) = previous.get(&key(deployer)) else { return true };
                let mut early = deployer.interim.manifests().iter();
                old.extent == Extent::Whole
                    && !old.has_settings_of(deployer)
                    && !early.any(|manifest| Prerequisite::defined_by(&manifest.value) == Some(needed))
            };
            let is_late = |provider: &&'a Deployer| {
                key(provider) != key(user) && waits.waits_for((*provider, Progress::Applied), user, &is_pending)
            };
            if providers.iter().all(is_late) {
                let what = if matches!(needed, Prerequisite::Crd(_)) { "CRD" } else { "namespace" };
                let cause = format!("its {what} comes from {}, which waits for {}", first.name, user.name);
                messages.insert(position, format!("{cause}; unless the {what} exists, add it in an earlier change"));
            }
        }
    }
    messages
}

/// Returns whether an entry has new settings of a deployer, which only a build with those settings yields.
pub(super) fn waits_for_itself(entry: &Entry) -> bool {
    let mut object = &entry.manifest.value;
    for deployer in entry.deployer.lineage() {
        if !matches!(deployer.interim, Interim::Failed) && !deployer.interim.lacks(object) {
            return false;
        }
        if deployer.name == entry.manifest.qualified_name() && *deployer.home() == entry.deployer.site {
            return true;
        }
        object = &deployer.object;
    }
    false
}
