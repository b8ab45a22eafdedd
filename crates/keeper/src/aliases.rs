//! Declares both names of a Pod template's ServiceAccount.
//!
//! The API server fills each from the other. A parent that owned only one could therefore never withdraw the account.

use object::Value;

use crate::identity::Identity;
use crate::removal::is_workload;

const TEMPLATES: [&[&str]; 2] = [&["spec", "template", "spec"], &["spec", "jobTemplate", "spec", "template", "spec"]];

/// Adds the missing name to the manifest of a built-in workload that has the other.
pub(crate) fn complete(manifest: &mut Value) {
    if !Identity::of(manifest).is_some_and(|id| is_workload(&id.object())) {
        return;
    }
    for template in TEMPLATES {
        let paths = ["serviceAccountName", "serviceAccount"].map(|field| [template, &[field]].concat());
        match paths.each_ref().map(|path| manifest.at(path).cloned()) {
            [Some(account), None] => manifest.set_at(&paths[1], account),
            [None, Some(account)] => manifest.set_at(&paths[0], account),
            _ => {}
        }
    }
}
