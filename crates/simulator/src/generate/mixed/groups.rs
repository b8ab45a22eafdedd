//! The groups of operations from which a mixed world is composed.

use clap::ValueEnum;

/// A kind of parent, or something that users and their tools do to parents of any kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Group {
    /// Edit and delete replications, with every creation, deletion and protection policy
    Replications,
    /// Edit and delete Applications, in a tenant and outside
    Applications,
    /// Request, approve and end the permits of global and namespaced templates
    Permits,
    /// Move namespaces between tenants, and delete them
    Moves,
    /// Delete and orphan Tenants, and create them again
    Tenants,
    /// Change the labels that replications select by
    Labels,
    /// Cordon Tenants and replications
    Cordons,
    /// Apply and prune with a GitOps tool
    Gitops,
    /// Delete in the foreground
    Foreground,
    /// Delete parents with --cascade=orphan
    Orphaning,
    /// Give a replication another name
    Renames,
    /// Restore a backup into a new cluster
    Restores,
    /// Generate passwords beside replicated claims
    Passwords,
    /// Declare StatefulSets with claims
    Statefulsets,
    /// Replicate StatefulSets that leave their claims behind
    Leftovers,
    /// Replicate with the scopes Tenant and None
    Scopes,
    /// Replicate a Namespace for each tenant
    Namespaces,
    /// Let permits and Applications declare objects in another namespace of their tenant
    Loans,
    /// Set apply conditions
    Conditions,
    /// Copy objects by a selector that a tenant's object matches too
    Sources,
    /// Replicate as a ServiceAccount
    Accounts,
    /// Require confirmations, and decide about held objects
    Holds,
    /// Edit a ComponentDefinition
    Definitions,
    /// Declare a Namespace and a CRD in which others have data
    Containers,
    /// Share a claim between Applications
    Sharing,
    /// Declare Jobs, and restart Applications
    Jobs,
    /// Edit and delete managed objects by hand
    Drift,
    /// Let an operator in kube-system set finalizers and edit objects
    Operators,
    /// Preview edits and rollbacks
    Previews,
    /// Roll Applications back
    Rollbacks,
    /// Set publish versions
    Pins,
    /// Grow a claim from version to version
    Growth,
    /// Deploy images that never start and Jobs that fail or hang, obstruct permits, and remove data or undo that during outages
    Failures,
    /// Pause Deployments
    Pauses,
    /// Add fields to a CRD, and remove them
    Schemas,
    /// Join and relabel a member cluster
    Clusters,
    /// Scale Deployments that have an autoscaler
    Autoscalers,
    /// Deploy and roll back with --wait
    Waits,
    /// Annotate claims to keep them
    Marks,
    /// Let a replication adopt the claim of an Application, and a permit replace a value
    Adoptions,
    /// Edit a Policy that places an Application in a namespace
    Placements,
    /// Meet objects that an earlier manager has rendered for another namespace
    Upgrades,
    /// Deploy a Helm chart, with hooks
    Charts,
    /// Run the manager with --authenticate-applications
    Authors,
    /// Grant and revoke access by a merge, and behind a dependency that fails in one namespace
    Grants,
    /// Declare the objects of others, escalate privileges, and exceed the limit of a prune
    Guards,
}

impl Group {
    /// The groups that create parents. The others have no effect without one of them.
    pub const PARENTS: [Group; 3] = [Group::Replications, Group::Applications, Group::Permits];

    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}
