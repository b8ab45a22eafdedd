//! Keeps a command away from the user's own cluster.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

/// The prefixes of the variables that clients prefer to `KUBECONFIG`: those of a Pod, as in many CI systems, and those
/// of fabric8, Helm, Ansible and Terraform.
const OVERRIDES: [&str; 7] = [
    "KUBERNETES_SERVICE_HOST",
    "KUBERNETES_SERVICE_PORT",
    "KUBERNETES_MASTER",
    "HELM_KUBE",
    "K8S_AUTH_",
    "KUBE_CONFIG_PATH",
    "KUBE_HOST",
];

/// Makes the default configuration of a command's clients lead to the cluster of `kubeconfig`.
pub(super) fn isolate(command: &mut Command, kubeconfig: &Path) -> io::Result<()> {
    let added = command.get_envs().map(|(name, _)| name.to_owned());
    let names: Vec<_> = env::vars_os().map(|(name, _)| name).chain(added).collect();
    for name in names {
        if OVERRIDES.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    command.env("KUBECONFIG", kubeconfig).env("KUBECACHEDIR", kubeconfig.with_file_name("cache"));
    // Programs that follow the examples of client-go read this file, and ignore `KUBECONFIG`.
    if let Some(home) = env::home_dir().filter(|home| home.join(".kube/config").exists()) {
        command.env("HOME", mirror(&std::path::absolute(home)?, kubeconfig)?);
    }
    Ok(())
}

/// Returns a directory with the contents of `home`, except that `.kube/config` is `kubeconfig`.
fn mirror(home: &Path, kubeconfig: &Path) -> io::Result<PathBuf> {
    let mirror = kubeconfig.with_extension("home");
    if !mirror.exists() {
        link_entries(home, &mirror, ".kube")?;
        link_entries(&home.join(".kube"), &mirror.join(".kube"), "config")?;
        symlink(kubeconfig, mirror.join(".kube/config"))?;
    }
    Ok(mirror)
}

fn link_entries(original: &Path, mirror: &Path, omitted: &str) -> io::Result<()> {
    fs::create_dir(mirror)?;
    for entry in fs::read_dir(original)? {
        let name = entry?.file_name();
        if name != omitted {
            symlink(original.join(&name), mirror.join(&name))?;
        }
    }
    Ok(())
}
