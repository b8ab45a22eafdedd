//! The order in which one deployer applies its objects.

use super::{Deployer, Tool};
use crate::input::Manifest;
use crate::repository::fields::text;
use object::Value;

/// A part of a sync, an installation or an upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    ChartCrds,
    Before,
    Main,
    After,
}

/// The time at which an object is applied. A turn starts when the earlier ones have succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Turn {
    pub stage: Stage,
    /// Argo CD's sync wave, or the weight of a Helm hook.
    wave: i64,
}

impl Deployer {
    /// Returns the first turn in which it applies an object, or `None` if a successful rollout leaves that out.
    pub fn turn(&self, manifest: &Manifest, is_upgrade: bool) -> Option<Turn> {
        let object = &manifest.value;
        if self.ignores(object) || self.skips_crd(manifest, is_upgrade) {
            return None;
        }
        let is_hook = self.runs_as_hook(object);
        let stage = match self.tool {
            Tool::Helm if manifest.is_chart_crd => Stage::ChartCrds,
            _ if is_hook => self.stage_of_hook(object, is_upgrade)?,
            _ => Stage::Main,
        };
        let number = |key| object.annotation(key)?.trim().parse().ok();
        let wave = match self.tool {
            Tool::Argo => number("argocd.argoproj.io/sync-wave").or(number("helm.sh/hook-weight")),
            _ => number("helm.sh/hook-weight").filter(|_| is_hook),
        };
        Some(Turn { stage, wave: wave.unwrap_or_default() })
    }

    /// Returns whether an object is in a chart's `crds` directory, from which it creates nothing.
    pub fn skips_crd(&self, manifest: &Manifest, is_upgrade: bool) -> bool {
        let action = if is_upgrade { "upgrade" } else { "install" };
        manifest.is_chart_crd
            && match self.tool {
                Tool::Helm => {
                    text(&self.object, &["spec", action, "crds"]) == "Skip"
                        || self.is_set(&["spec", action, "skipCRDs"])
                }
                _ => !self.updates_chart_crd(manifest),
            }
    }

    fn stage_of_hook(&self, hook: &Value, is_upgrade: bool) -> Option<Stage> {
        let is_argo = self.tool == Tool::Argo;
        if is_argo && hook.annotation("argocd.argoproj.io/hook").is_some() {
            let phases = [("PreSync", Stage::Before), ("Sync", Stage::Main), ("PostSync", Stage::After)];
            let phase = phases.into_iter().find(|(phase, _)| self.may_list(hook, "argocd.argoproj.io/hook", phase));
            return phase.map(|(_, stage)| stage);
        }
        let events = [
            ("pre-install", false, Stage::Before),
            ("pre-upgrade", true, Stage::Before),
            ("post-install", false, Stage::After),
            ("post-upgrade", true, Stage::After),
        ];
        // Argo CD does not distinguish installations from upgrades.
        let mut events = events.into_iter().filter(|(_, of_upgrade, _)| is_argo || *of_upgrade == is_upgrade);
        events.find(|(event, ..)| self.may_list(hook, "helm.sh/hook", event)).map(|(.., stage)| stage)
    }
}
