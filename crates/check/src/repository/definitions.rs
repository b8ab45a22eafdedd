//! The objects of `--schemas` that lie in the checked paths. Whatever applies those paths may apply them too.

use crate::input::files::{self, File};
use crate::input::{Manifest, file};
use crate::inventory::Deployer;
use crate::proof::Doubt;
use std::sync::Arc;

/// The start of each file that `stanchion schemas save` writes.
pub const SAVED_HEADER: &str = "# Written by `stanchion schemas save`, checksum ";

/// Returns the objects of a file as leftovers, unless they are only copies of a cluster's.
pub(super) fn leftovers(file: &File) -> Vec<Manifest> {
    // A catalog has thousands of large JSON files, and `--schemas` reads no objects from them either.
    if files::has_extension(&file.path, &["json"]) {
        return Vec::new();
    }
    // The reader of the schemas reports a file that cannot be read.
    let mut manifests = file::manifests(file).unwrap_or_default();
    manifests.retain(|it| !it.place.source().text.starts_with(SAVED_HEADER));
    let directory = Deployer::of_directory(&file.path.display().to_string());
    let deployer = Arc::new(Deployer { doubt: Some(Doubt::Unreached), ..directory });
    manifests.iter_mut().for_each(|manifest| manifest.deployers = vec![deployer.clone()]);
    manifests
}
