//! `--workloads real`: upstream's programs that run beside the server or on the nodes, and the objects that `kubeadm join` reads.

mod add_ons;
pub(super) mod kubeadm;
mod preflight;
mod supervisor;

pub(super) use add_ons::AddOns;
pub(super) use preflight::{Start, read};
pub(super) use supervisor::{Program, write_metrics};

use super::controllers::Workloads;
use super::flag_values::FlagError;
use super::pki::Pki;
use std::path::{Path, PathBuf};

const SCHEDULER: &str = "kube-scheduler";
const CONTROLLER_MANAGER: &str = "kube-controller-manager";
/// The controllers of kube-controller-manager that the server lacks. It skips those whose feature gate is disabled.
const MISSING_CONTROLLERS: [&str; 7] = [
    "device-taint-eviction-controller",
    "horizontal-pod-autoscaler-controller",
    "legacy-serviceaccount-token-cleaner-controller",
    "persistentvolume-attach-detach-controller",
    "persistentvolume-expander-controller",
    "resourceclaim-controller",
    "ttl-controller",
];

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Components to run on real nodes: `all` or NAME installs and updates them, and -NAME removes one
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', allow_hyphen_values = true, env = "STANCHION_ADD_ONS")]
    pub(super) add_ons: Vec<String>,

    /// Scheduler to run with --workloads real, or none to run your own [default: kube-scheduler in PATH]
    #[arg(long, value_name = "PROGRAM", env = "STANCHION_KUBE_SCHEDULER")]
    kube_scheduler: Option<PathBuf>,

    /// Additional argument for kube-scheduler, such as --v=2; can be repeated
    #[arg(long, value_name = "ARGUMENT", allow_hyphen_values = true, env = "STANCHION_KUBE_SCHEDULER_ARG")]
    kube_scheduler_arg: Vec<String>,

    /// Program that adds autoscaling and volume attachment with --workloads real, or none [default: kube-controller-manager, if it is in PATH]
    #[arg(long, value_name = "PROGRAM", env = "STANCHION_KUBE_CONTROLLER_MANAGER")]
    kube_controller_manager: Option<PathBuf>,

    /// Additional argument for kube-controller-manager; can be repeated
    #[arg(long, value_name = "ARGUMENT", allow_hyphen_values = true, env = "STANCHION_KUBE_CONTROLLER_MANAGER_ARG")]
    kube_controller_manager_arg: Vec<String>,
}

/// How a program reaches the server.
#[derive(Clone)]
pub(super) struct Access {
    pub url: String,
    pub pki: Pki,
    /// The file of the serving certificate.
    pub serving: PathBuf,
}

impl Args {
    /// Finds the programs to run. Only kube-controller-manager may be missing, and only if no flag concerns it.
    pub(super) fn programs(&self, workloads: Workloads) -> Result<Vec<Program>, FlagError> {
        let controllers = vec![
            format!("--controllers={}", MISSING_CONTROLLERS.join(",")),
            "--use-service-account-credentials".into(),
        ];
        let mut programs = Vec::new();
        for (name, given, own, extra) in [
            (SCHEDULER, &self.kube_scheduler, Vec::new(), &self.kube_scheduler_arg),
            (CONTROLLER_MANAGER, &self.kube_controller_manager, controllers, &self.kube_controller_manager_arg),
        ] {
            let (wanted, is_configured) =
                (given.as_deref().unwrap_or(name.as_ref()), given.is_some() || !extra.is_empty());
            if workloads != Workloads::Real {
                if is_configured {
                    return Err(FlagError::Value(name, "the program runs only with --workloads real".into()));
                }
            } else if wanted == Path::new("none") {
                if !extra.is_empty() {
                    tracing::warn!("ignoring --{name}-arg: --{name} is none");
                }
            } else if let Ok(path) = which::which(wanted) {
                programs.push(Program {
                    name,
                    path,
                    arguments: [own, extra.clone()].concat(),
                    restarts: Default::default(),
                    failure: Default::default(),
                });
            } else if name == SCHEDULER || is_configured {
                let (wanted, version) = (wanted.display(), object::internal::version::selected());
                let remedy = format!("install {name} {version} in PATH, or set this flag to its path or to none");
                return Err(FlagError::Value(name, format!("failed to find the executable {wanted}: {remedy}")));
            } else {
                tracing::warn!(
                    "{name} is not in PATH, so autoscalers, ResourceClaims, and attaching and expanding volumes do not \
                    work; install it, or pass --{name} none"
                );
            }
        }
        Ok(programs)
    }
}
