//! Released paths of items that are defined in `runtime`, `tenancy` and `application`. New code imports those crates.

pub use ::tenancy::replication::targets as collect;
pub use ::tenancy::resources::{block, identity, load, render};
pub use ::tenancy::{api as kinds, tenant::roles};
pub use runtime::metrics::{self, Metrics};
pub use runtime::status;

/// CEL conditions.
pub mod condition {
    pub use runtime::expression::{Rule, text};
    pub use tenancy::resources::condition::*;
}

/// TenantResources and GlobalTenantResources.
pub mod replication {
    pub use tenancy::replication::*;
    pub use tenancy::resources::identity::Account;
}

/// ResourcePermits.
pub mod permit {
    pub use runtime::json_schema::{self as params, form, rules};
    pub use tenancy::permit::*;
}

/// The index of namespaces by tenant.
pub mod tenancy {
    pub use runtime::status::is_deleted;
    pub use tenancy::index::*;
}

/// Applications.
pub mod application {
    pub use application::api::{kinds, names, revision, spec as declared, status};
    pub use application::definition::{catalog as definitions, library};
    pub use application::dispatch::{self, actor, three_way, write};
    pub use application::gc::sweep as garbage;
    pub use application::health::{self, observe};
    pub use application::policy::{self, placement};
    pub use application::render::{self, schematic};
    pub use application::tracker::{self, compression};
    pub use application::workflow::{self, execute};
    pub use application::{Controller, Options};

    /// Managed clusters.
    pub mod clusters {
        pub use application::multicluster::{ClusterEvent as News, *};
    }

    /// Garbage collection decisions.
    pub mod collect {
        pub use application::gc::{GcDecision as Fate, *};
    }
}
