//! Flags that limit all Applications, named like KubeVela's.

use application::internal::{ReferenceScope, ResourceTypes, Restrictions};
use clap::Args as ClapArgs;

/// The flags that limit Applications.
#[derive(Debug, ClapArgs)]
#[group(id = "restrictions")]
pub struct Args {
    /// Let Applications write objects outside their own namespace, including cluster-scoped ones
    #[arg(long, value_name = "BOOL", default_value_t = true, num_args = 0..=1, default_missing_value = "true",
        action = clap::ArgAction::Set, env = "STANCHION_ALLOW_CROSS_NAMESPACE_RESOURCE")]
    allow_cross_namespace_resource: bool,

    /// Types that Applications may write, as in whitelist:Deployment.v1.apps,Service.v1 or blacklist:Secret.v1 [default: all]
    #[arg(long, value_name = "LIST", env = "STANCHION_ALLOW_RESOURCE_TYPES")]
    allow_resource_types: Option<ResourceTypes>,

    /// Where ref-objects components may read: global (any cluster), cluster (the local one) or namespace (the Application's)
    #[arg(long, value_name = "SCOPE", default_value = "global", env = "STANCHION_REF_OBJECTS_AVAILABLE_SCOPE")]
    ref_objects_available_scope: ReferenceScope,
}

impl Args {
    /// Returns the limits that the flags set.
    pub fn get(&self) -> Restrictions {
        Restrictions {
            same_namespace: !self.allow_cross_namespace_resource,
            types: self.allow_resource_types.clone().unwrap_or_default(),
            references: self.ref_objects_available_scope,
        }
    }
}
