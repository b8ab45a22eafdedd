//! `stanchion envtest assets`: the directory in which envtest looks for its binaries.

use super::PROGRAMS;
use object::internal::version::{UnsupportedVersion, Version};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

/// The file that names the directory's Kubernetes version. It exists only if that is not the default.
const VERSION_FILE: &str = "kubernetes-version";

/// Why the assets cannot be installed or used.
#[derive(Debug, thiserror::Error)]
pub enum AssetsError {
    #[error("{} exists and is not a symbolic link; remove it or choose another directory", .0.display())]
    Occupied(PathBuf),
    #[error("failed to create {}: {source}", path.display())]
    Create { path: PathBuf, source: io::Error },
    #[error("failed to locate the stanchion binary: {0}")]
    Locate(io::Error),
    #[error("failed to read {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{}: {source}", path.display())]
    Version { path: PathBuf, source: UnsupportedVersion },
}

/// Creates or updates the links, and returns the directory's absolute path. Regular files are never replaced.
pub fn install(directory: &Path, version: Version) -> Result<PathBuf, AssetsError> {
    let created = fs::create_dir_all(directory).and_then(|()| directory.canonicalize());
    let directory = created.map_err(|source| AssetsError::Create { path: directory.to_owned(), source })?;
    let binary = env::current_exe().map_err(AssetsError::Locate)?;
    let links = PROGRAMS.map(|name| directory.join(name));
    if let Some(occupied) = links.iter().find(|path| path.exists() && !path.is_symlink()) {
        return Err(AssetsError::Occupied(occupied.clone()));
    }
    let file = directory.join(VERSION_FILE);
    record_version(&file, version).map_err(|source| AssetsError::Create { path: file, source })?;
    links.iter().try_for_each(|path| link(&binary, path))?;
    let kubectl = directory.join("kubectl");
    if (kubectl.is_symlink() || !kubectl.exists())
        && let Some(target) = find_kubectl(&directory)
        && target.canonicalize().ok() != kubectl.canonicalize().ok()
    {
        link(&target, &kubectl)?;
    }
    Ok(directory)
}

/// Returns the Kubernetes version that a directory was installed with.
pub fn version(directory: &Path) -> Result<Version, AssetsError> {
    let path = directory.join(VERSION_FILE);
    match fs::read_to_string(&path) {
        Ok(text) => text.trim().parse().map_err(|source| AssetsError::Version { path, source }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Version::DEFAULT),
        Err(source) => Err(AssetsError::Read { path, source }),
    }
}

fn record_version(file: &Path, version: Version) -> io::Result<()> {
    if version == Version::DEFAULT {
        return if file.exists() { fs::remove_file(file) } else { Ok(()) };
    }
    let temporary = file.with_extension(std::process::id().to_string());
    fs::write(&temporary, format!("{version}\n")).and_then(|()| fs::rename(&temporary, file))
}

/// Replaces a link atomically, because tests that run in parallel may be using it.
fn link(target: &Path, path: &Path) -> Result<(), AssetsError> {
    if path.read_link().is_ok_and(|current| current == target) {
        return Ok(());
    }
    let temporary = path.with_extension(std::process::id().to_string());
    let linked = symlink(target, &temporary).and_then(|()| fs::rename(&temporary, path));
    linked.map_err(|source| AssetsError::Create { path: path.to_owned(), source })
}

/// Returns the absolute path of the first executable kubectl on the PATH outside the assets directory.
fn find_kubectl(assets: &Path) -> Option<PathBuf> {
    let directory = which::which_all("kubectl")
        .ok()?
        .filter_map(|path| path.parent()?.canonicalize().ok())
        .find(|directory| directory != assets)?;
    Some(directory.join("kubectl"))
}
