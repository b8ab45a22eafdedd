//! Finds deployers that wait for each other, so that a change never arrives.

use super::{DeployerKey, key};
use crate::input::type_of;
use crate::inventory::{Deployer, Entry, Interim, Site};
use crate::repository::fields::{given, is_true, list, text};
use object::Value;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// How far a deployer has got with a commit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Hash)]
pub(super) enum Progress {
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
        let blocked =
            checked.filter(|other| self.waits_for((other, Progress::Ready), (deployer, Progress::Applied), &|_| false));
        let name = blocked.map(|other| &other.name).min()?;
        Some(format!("it waits for the health of {name}, which depends on it, so both can wait forever"))
    }

    /// Returns whether a step needs the `target` step. `is_pending` is whether a deployer needs its parent to apply it.
    pub fn waits_for(
        &self,
        step: (&'a Deployer, Progress),
        target: (&Deployer, Progress),
        is_pending: &dyn Fn(&Deployer) -> bool,
    ) -> bool {
        let mut steps = vec![step];
        let mut seen = HashSet::new();
        while let Some((deployer, progress)) = steps.pop() {
            if key(deployer) == key(target.0) && progress >= target.1 {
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
