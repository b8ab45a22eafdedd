//! Which controllers run.

use ::controllers::internal::{ADD_ON_CONTROLLERS, KubeletEvents, KubeletMode, NODE_CONTROLLERS};
use ::controllers::{Area, REGISTRY};
use clap::ValueEnum;
use runtime::internal::Semantics;

/// Whether workloads do something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Workloads {
    /// Workloads are stored but not reconciled
    Off,
    /// Their controllers run: a Deployment gets its ReplicaSets and Pods, which wait for a scheduler
    Controllers,
    /// Pods are also scheduled to simulated nodes; no container runs
    Simulated,
    /// Containers run on nodes that join with kubeadm; requires kube-scheduler
    Real,
}

/// The values of `--simulated-kubelet`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kubelet {
    /// It runs, and gets a warning Event
    Lenient,
    /// It fails as it would in a cluster
    Strict,
}

/// The values of `--simulated-events`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Events {
    /// The same Events as a real kubelet
    All,
    /// Only warnings, which saves time and memory in a large cluster
    Warnings,
}

/// The controllers that remove the finalizers which admission adds to storage objects.
const STORAGE_PROTECTION: [&str; 3] = [
    "persistentvolumeclaim-protection-controller",
    "persistentvolume-protection-controller",
    "volumeattributesclass-protection-controller",
];

/// A selection of controllers: `*` enables the defaults, `NAME` enables one, and `-NAME` disables one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Controllers {
    words: Vec<String>,
    workloads: Workloads,
    has_manager: bool,
    pub semantics: Semantics,
    pub kubelet_mode: KubeletMode,
    pub kubelet_events: KubeletEvents,
}

impl Controllers {
    /// Parses a selection. An unknown name is an error that lists the supported ones.
    pub fn new(words: &[String], workloads: Workloads) -> Result<Self, String> {
        let names: Vec<&str> =
            REGISTRY.iter().chain(NODE_CONTROLLERS).chain(ADD_ON_CONTROLLERS).map(|entry| entry.name).collect();
        for word in words {
            let name = word.strip_prefix('-').unwrap_or(word);
            if name != "*" && !names.contains(&name) {
                return Err(format!(
                    "--controllers: unknown controller {name:?}; supported values: {}",
                    names.join(", ")
                ));
            }
        }
        let (semantics, kubelet_mode, kubelet_events) = Default::default();
        Ok(Controllers {
            words: words.to_vec(),
            workloads,
            has_manager: false,
            semantics,
            kubelet_mode,
            kubelet_events,
        })
    }

    /// Adds storage protection to the defaults if the manager runs, which waits until the objects that it deletes are gone.
    pub fn with_manager(self, has_manager: bool) -> Self {
        Controllers { has_manager, ..self }
    }

    /// Selects the release whose defaults and rules apply.
    pub fn with_semantics(self, semantics: Semantics) -> Self {
        Controllers { semantics, ..self }
    }

    /// Selects the mode of the simulated kubelet. Strict mode without that controller is an error.
    pub fn with_kubelet(self, kubelet: Kubelet) -> Result<Self, &'static str> {
        match kubelet {
            Kubelet::Lenient => Ok(self),
            Kubelet::Strict if self.has("simulated-kubelet") => {
                Ok(Controllers { kubelet_mode: KubeletMode::Strict, ..self })
            }
            Kubelet::Strict => {
                Err("--simulated-kubelet strict (STANCHION_SIMULATED_KUBELET) requires --workloads simulated \
                (STANCHION_WORKLOADS) and its controllers")
            }
        }
    }

    /// Selects the Events of the simulated kubelet. Restricting them without that controller is an error.
    pub fn with_events(self, events: Events) -> Result<Self, &'static str> {
        match events {
            Events::All => Ok(self),
            Events::Warnings if self.has("simulated-kubelet") => {
                Ok(Controllers { kubelet_events: KubeletEvents::Warnings, ..self })
            }
            Events::Warnings => {
                Err("--simulated-events warnings (STANCHION_SIMULATED_EVENTS) requires --workloads simulated \
                (STANCHION_WORKLOADS) and its controllers")
            }
        }
    }

    /// Whether the controller of this name runs.
    pub fn has(&self, name: &str) -> bool {
        let given = |word: &str| self.words.iter().any(|w| w == word);
        let is_default = match REGISTRY.iter().find(|entry| entry.name == name).map(|entry| entry.area) {
            Some(Area::Base) => true,
            Some(Area::Workloads) if self.has_manager && STORAGE_PROTECTION.contains(&name) => true,
            Some(Area::Workloads) => self.workloads != Workloads::Off,
            Some(Area::Simulated) => self.workloads == Workloads::Simulated,
            None if ADD_ON_CONTROLLERS.iter().any(|entry| entry.name == name) => {
                self.workloads == Workloads::Simulated && self.semantics >= Semantics::V0_5
            }
            None => self.workloads == Workloads::Real && NODE_CONTROLLERS.iter().any(|entry| entry.name == name),
        };
        given(name) || !given(&format!("-{name}")) && given("*") && is_default
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn running(words: &[&str], workloads: Workloads) -> Vec<&'static str> {
        let words: Vec<String> = words.iter().map(|w| (*w).to_owned()).collect();
        let list = Controllers::new(&words, workloads).unwrap();
        REGISTRY.iter().chain(NODE_CONTROLLERS).map(|entry| entry.name).filter(|name| list.has(name)).collect()
    }

    #[test]
    fn lists_say_what_runs() {
        let all = running(&["*"], Workloads::Simulated);
        assert_eq!(all.len(), REGISTRY.len());
        assert_eq!(running(&["*", "-namespace-controller"], Workloads::Simulated).len(), all.len() - 1);
        assert_eq!(running(&["namespace-controller"], Workloads::Off), ["namespace-controller"]);
        assert!(running(&["-*"], Workloads::Simulated).is_empty() && running(&[], Workloads::Simulated).is_empty());
        let base: Vec<&str> = REGISTRY.iter().filter(|e| e.area == Area::Base).map(|e| e.name).collect();
        assert_eq!(running(&["*"], Workloads::Off), base);
    }

    #[test]
    fn node_controllers_run_with_real_workloads_or_by_name() {
        let (name, real) = ("node-lifecycle-controller", running(&["*"], Workloads::Real));
        assert!(real.contains(&name) && real.contains(&"job-controller") && !real.contains(&"simulated-nodes"));
        assert!(!running(&["*"], Workloads::Controllers).contains(&name));
        assert!(running(&["*", name], Workloads::Controllers).contains(&name));
    }

    #[test]
    fn the_manager_adds_storage_protection_to_the_defaults() {
        for name in STORAGE_PROTECTION {
            let has = |words: &[String], manager| {
                Controllers::new(words, Workloads::Off).unwrap().with_manager(manager).has(name)
            };
            let words = ["*".to_owned(), format!("-{name}")];
            assert!(has(&words[..1], true), "{name}");
            assert!(!has(&words[..1], false) && !has(&words, true) && !has(&[], true), "{name}");
        }
    }

    #[test]
    fn unknown_names_are_told() {
        let error = Controllers::new(&["nonsense".to_owned()], Workloads::Off).unwrap_err();
        assert!(error.contains("\"nonsense\"") && error.contains("namespace-controller"));
    }
}
