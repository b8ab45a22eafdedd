//! Finds the new objects that arrive only after another object which needs them.

use super::waits::{Progress, Waits};
use super::{Review, key};
use crate::input::{Manifest, is_namespaced, type_of};
use crate::inventory::servers::defined_type;
use crate::inventory::{Deployer, Entry, Extent, Site, Stage, Tool, has_argo_option};
use crate::references::{self, Name};
use crate::repository::fields::{given, is_true, list, text};
use crate::upgrade::is_default_class;
use object::Value;
use std::collections::{HashMap, HashSet};

/// Something that has to exist before an object can be applied, or can become ready.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Prerequisite<'a> {
    Namespace(&'a str),
    /// The CRD of a group and a kind.
    Crd((&'a str, &'a str)),
    /// An object without which a Pod does not start.
    OfPod(Name<'a>),
}

impl<'a> Prerequisite<'a> {
    fn needed_by(object: &'a Value) -> impl Iterator<Item = Self> {
        let (group, _, kind) = type_of(object);
        let of_pods = references::needs_of_pods(object).into_iter().map(Self::OfPod);
        [Self::Crd((group, kind)), Self::Namespace(object.namespace())].into_iter().chain(of_pods)
    }

    fn defined_by(manifest: &'a Manifest) -> Self {
        match defined_type(&manifest.value) {
            Some(defined) => Self::Crd(defined),
            None if manifest.kind() == "Namespace" => Self::Namespace(manifest.name()),
            None => Self::OfPod(references::name(manifest)),
        }
    }

    /// Returns the step that the deployer of an entry cannot take while it is absent.
    fn blocks(self, entry @ Entry { manifest, deployer, .. }: &Entry) -> Option<Progress> {
        const SKIP: &str = "SkipDryRunOnMissingResource=true";
        let is_rejected = match (self, deployer.tool) {
            (Self::OfPod(_), _) => return awaits_pods(entry).then_some(Progress::Ready),
            // A running deployer proves that its own namespace and kind exist.
            _ if deployer.lineage().any(|above| Prerequisite::needed_by(&above.object).any(|it| it == self)) => false,
            (Self::Namespace(_), Tool::Flux | Tool::Helm) => needs_namespace(&manifest.value),
            (Self::Crd(_), Tool::Flux | Tool::Helm) => true,
            (Self::Crd(_), Tool::Argo) => !deployer.has_sync_option(SKIP) && !has_argo_option(&manifest.value, SKIP),
            _ => false,
        };
        is_rejected.then_some(Progress::Applied)
    }

    fn describe(self) -> String {
        match self {
            Self::Namespace(_) => "namespace".to_owned(),
            Self::Crd(_) => "CRD".to_owned(),
            Self::OfPod([kind, _, name]) => format!("{kind} {name}"),
        }
    }
}

/// Returns whether the deployer of a workload waits until its Pods have started.
fn awaits_pods(Entry { manifest, deployer, .. }: &Entry) -> bool {
    let (object, settings) = (&manifest.value, &*deployer.object);
    let is_checked =
        |check: &Value| [text(check, &["kind"]), text(check, &["name"])] == [manifest.kind(), manifest.name()];
    let is_awaited = match deployer.tool {
        Tool::Argo => true,
        Tool::Helm => {
            deployer.runs_as_hook(object)
                || !["install", "upgrade"].iter().any(|action| is_true(settings, &["spec", action, "disableWait"]))
        }
        Tool::Flux => {
            is_true(settings, &["spec", "wait"]) || list(settings, &["spec", "healthChecks"]).iter().any(is_checked)
        }
        Tool::User | Tool::ArgoSet => false,
    };
    is_awaited && manifest.kind() != "CronJob" && object.at(&["spec", "replicas"]) != Some(&Value::Int(0))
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

/// A deployer that has a prerequisite, with its manifest. An option can create a namespace without one.
type Provider<'a> = (&'a Deployer, Option<&'a Manifest>);

/// Returns the providers of each prerequisite which the previous revision neither had nor used.
fn new_providers<'a>(review: &Review<'a>) -> HashMap<(&'a Site, Prerequisite<'a>), Vec<Provider<'a>>> {
    let mut providers: HashMap<_, Vec<Provider>> = HashMap::new();
    for &Entry { manifest, deployer, .. } in review.new.entries {
        let defined = Prerequisite::defined_by(manifest);
        providers.entry((&deployer.site, defined)).or_default().push((deployer, Some(manifest)));
    }
    for deployer in review.new.deployers {
        let Some(name) = created_namespace(deployer) else { continue };
        providers.entry((&deployer.site, Prerequisite::Namespace(name))).or_default().push((deployer, None));
    }
    for &Entry { manifest, deployer, .. } in review.old.entries {
        for known in Prerequisite::needed_by(&manifest.value).chain([Prerequisite::defined_by(manifest)]) {
            providers.remove(&(review.pairing.site(deployer), known));
        }
    }
    providers
}

/// Reports the current entries, by position, whose new prerequisite can arrive only after them.
pub(super) fn late<'a>(review: &Review<'a>, waits: &Waits<'a>) -> HashMap<usize, String> {
    let providers = new_providers(review);
    let previous: HashMap<_, _> = review.old.deployers.iter().map(|old| (review.key_of_previous(old), old)).collect();
    let turn = |deployer: &Deployer, manifest| deployer.turn(manifest, previous.contains_key(&key(deployer)));
    let mut reported = HashSet::new();
    let mut messages = HashMap::new();
    for (position, entry) in review.new.entries.iter().enumerate() {
        let user = entry.deployer;
        let Some(own_turn) = turn(user, entry.manifest) else { continue };
        for needed in Prerequisite::needed_by(&entry.manifest.value) {
            let Some((providers, blocked)) = providers.get(&(&user.site, needed)).zip(needed.blocks(entry)) else {
                continue;
            };
            // A deployer that exists reads the new files without its parent.
            let is_pending = |deployer: &Deployer| {
                let Some(old) = previous.get(&key(deployer)) else { return true };
                let mut early = deployer.interim.manifests().iter();
                old.extent == Extent::Whole
                    && !old.has_settings_of(deployer)
                    && !early.any(|manifest| Prerequisite::defined_by(manifest) == needed)
            };
            let delay = |&(provider, manifest): &Provider<'a>| match manifest.map(|it| turn(provider, it)) {
                Some(None) => Some(format!("{}, which does not apply it in this rollout", provider.name)),
                _ if key(provider) != key(user) => waits
                    .waits_for((provider, Progress::Applied), (user, blocked), &is_pending)
                    .then(|| format!("{}, which waits for {}", provider.name, user.name)),
                // Argo CD moves a Namespace or a CRD before its first object.
                _ if user.tool == Tool::Argo && blocked == Progress::Applied => None,
                Some(Some(turn)) if turn > own_turn => Some(format!("a later hook, phase or wave of {}", user.name)),
                // Helm looks up the kinds of all objects other than hooks before it creates any of them.
                Some(Some(turn)) if user.tool == Tool::Helm && matches!(needed, Prerequisite::Crd(_)) => {
                    (turn.stage != Stage::ChartCrds && own_turn.stage == Stage::Main)
                        .then(|| format!("the templates of {}, and Helm needs it before it applies those", user.name))
                }
                _ => None,
            };
            if let Some([source, ..]) = providers.iter().map(delay).collect::<Option<Vec<_>>>().as_deref()
                && reported.insert((key(user), needed))
            {
                let what = needed.describe();
                let advice = format!("unless the {what} exists, add it in an earlier change");
                messages.insert(position, format!("its {what} comes from {source}; {advice}"));
            }
        }
    }
    messages
}

/// Reports a new claim that binds only with its first Pod, while Argo CD waits for it before it applies that.
pub(super) fn unconsumed_claim(review: &Review, claim: &Entry) -> Option<String> {
    let Entry { manifest, deployer, .. } = *claim;
    if deployer.tool != Tool::Argo || manifest.kind() != "PersistentVolumeClaim" {
        return None;
    }
    let neighbours = || review.new.entries.iter().filter(|other| other.deployer.site == deployer.site);
    let is_own_class = |class: &&Value| match manifest.value.str_at(&["spec", "storageClassName"]) {
        Some(name) => class.name() == name,
        None => is_default_class(class),
    };
    let classes = neighbours().filter(|other| other.manifest.kind() == "StorageClass");
    let class = classes.map(|class| &class.manifest.value).find(is_own_class)?;
    let is_deferred = text(class, &["volumeBindingMode"]) == "WaitForFirstConsumer"
        && given(&manifest.value, &["spec", "volumeName"]).is_none();
    let mounts =
        |other: &&Entry| references::needs_of_pods(&other.manifest.value).contains(&references::name(manifest));
    let is_later = |user: &&Entry| {
        key(user.deployer) == key(deployer) && deployer.turn(user.manifest, true) > deployer.turn(manifest, true)
    };
    let users = Vec::from_iter(neighbours().filter(mounts));
    (is_deferred && !users.is_empty() && users.iter().all(is_later))
        .then(|| "it binds only when a Pod uses it, but the sync waits for it first; give both one wave".to_owned())
}
