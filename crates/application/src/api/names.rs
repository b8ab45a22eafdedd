//! Labels, annotations and finalizers of Applications.

/// Label: the name of the Application that owns an object. Together with [`APP_NAMESPACE`], it marks ownership.
pub const APP_NAME: &str = "app.oam.dev/name";
/// Label: the namespace of the Application that owns an object.
pub const APP_NAMESPACE: &str = "app.oam.dev/namespace";
/// Label of a tracker: the uid of its application.
pub const APP_UID: &str = "app.oam.dev/uid";
/// Label: the ApplicationRevision.
pub const APP_REVISION: &str = "app.oam.dev/appRevision";
/// Label: the component.
pub const COMPONENT: &str = "app.oam.dev/component";
/// Label: the key that a replication policy set.
pub const REPLICA_KEY: &str = "app.oam.dev/replicaKey";
/// Label: `WORKLOAD` or `TRAIT`.
pub const RESOURCE_TYPE: &str = "app.oam.dev/resourceType";
/// Label: the cluster.
pub const CLUSTER: &str = "app.oam.dev/cluster";
/// Label of a revision: the digest of its contents.
pub const REVISION_HASH: &str = "app.oam.dev/app-revision-hash";
/// Label: the component's definition.
pub const WORKLOAD_TYPE: &str = "workload.oam.dev/type";
/// Label: the trait's definition, or `AuxiliaryWorkload`.
pub const TRAIT_TYPE: &str = "trait.oam.dev/type";
/// Label: [`WORKLOAD_TYPE`] without its version, if it has one.
pub const BARE_WORKLOAD_TYPE: &str = "app.stanchion.dev/workload-type";
/// Label: [`TRAIT_TYPE`] without its version, if it has one.
pub const BARE_TRAIT_TYPE: &str = "app.stanchion.dev/trait-type";
/// Label: which of a template's outputs an object is.
pub const TRAIT_RESOURCE: &str = "trait.oam.dev/resource";
/// Label: a digest of the rendered manifest.
pub const RENDER_HASH: &str = "oam.dev/render-hash";
/// Label of an Application: `true` stops the controller.
pub const PAUSE: &str = "controller.core.oam.dev/pause";
/// Label of applications that are addons; they are applied once.
pub const ADDON: &str = "addons.oam.dev/name";

/// Annotation: the last applied manifest, for the three-way merge. The value `-` or `skip` in a rendered object
/// disables it.
pub const LAST_APPLIED: &str = "app.oam.dev/last-applied-configuration";
/// Annotation: when the object was made.
pub const LAST_APPLIED_TIME: &str = "app.oam.dev/last-applied-time";
/// Annotation: the Applications that share an object, as a comma-separated list of `NAMESPACE/NAME`.
pub const SHARED_BY: &str = "app.oam.dev/shared-by";
/// Annotation: the version that the user gave.
pub const PUBLISH_VERSION: &str = "app.oam.dev/publishVersion";
/// Annotation of an Application: its resync period.
pub const RECONCILE_INTERVAL: &str = "app.oam.dev/reconcile-interval";
/// Annotation of an Application: the version of the controller that may handle it.
pub const VERSION_REQUIRED: &str = "app.oam.dev/controller-version-require";
/// Annotation of an Application: `true` deploys it again when its definitions change.
pub const AUTO_UPDATE: &str = "app.oam.dev/autoUpdate";
/// Annotation of a definition: the name of its revision, which then never changes.
pub const DEFINITION_REVISION: &str = "definitionrevision.oam.dev/name";
/// Annotation of an Application: the ServiceAccount in its namespace that writes its objects.
pub const SERVICE_ACCOUNT: &str = "app.oam.dev/service-account-name";
/// Annotation of an Application: the user that is impersonated to write its objects.
pub const USERNAME: &str = "app.oam.dev/username";
/// Annotation of an Application: the groups of that user, separated by commas.
pub const GROUP: &str = "app.oam.dev/group";
/// Annotation of an Application: `true` exempts it from global policies.
pub const SKIP_GLOBAL: &str = "policy.oam.dev/skip-global";
/// Annotation of an Application: `true` creates a revision when the result of its policies changes.
pub const AUTO_REVISION: &str = "policy.oam.dev/auto-revision";
/// Annotation of an Application: runs the workflow again.
pub const RESTART_WORKFLOW: &str = "app.oam.dev/restart-workflow";
/// Annotation of a tracker whose objects are gone, but whose record serves a rollback.
pub const ARCHIVED: &str = "tracker.stanchion.dev/archived";
/// Annotation of a tracker: the resource policies under which its entries were dispatched, as JSON.
pub const POLICIES: &str = "tracker.stanchion.dev/policies";
/// Annotation of a tracker: its position among the trackers of one generation.
pub const SEQUENCE: &str = "tracker.stanchion.dev/sequence";
/// Annotation of a tracker: the outcomes of its run-to-completion workloads, as JSON.
pub const RUNS: &str = "tracker.stanchion.dev/runs";
/// Annotation of a tracker: the clusters that the label selectors of its version matched, as JSON.
pub const SELECTED_CLUSTERS: &str = "tracker.stanchion.dev/selected-clusters";
/// Annotation of an Application: the revision whose recorded definitions are used while the spec equals the revision's.
pub const ROLLBACK_TO: &str = "app.stanchion.dev/rollback-to";
/// Annotation of an Application: the revision that runs in place of its spec until that changes, as JSON.
pub(crate) const HOLD: &str = "app.stanchion.dev/hold";
/// Annotation of an Application: the time within which a version must become healthy, or be rolled back.
pub(crate) const AUTO_ROLLBACK: &str = "app.stanchion.dev/auto-rollback";
/// Annotation of an Application: the time after its success during which a version that fails is still rolled back.
pub(crate) const AUTO_ROLLBACK_PERIOD: &str = "app.stanchion.dev/auto-rollback-period";
/// Annotation of an Application: when `app up` last changed a source of its Helm values. The write causes a reconciliation.
pub(crate) const VALUES_APPLIED: &str = "app.stanchion.dev/values-applied";
/// Annotation of an Application with automatic rollbacks: the number of times that its Helm values have changed. It is part of
/// the version.
pub(crate) const VALUES_REVISION: &str = "app.stanchion.dev/values-revision";
/// Annotation of an Application or a definition: the highest number of its revisions, if that is above 1. A definition also has
/// the hash of that revision, after a space.
#[doc(hidden)]
pub const LAST_REVISION: &str = "app.stanchion.dev/last-revision";
/// Annotation of an Application: its name and UID, and the revision and the trackers that it waits for after a restore.
#[doc(hidden)]
pub const RECORDS: &str = "app.stanchion.dev/records";
/// The annotations that only the manager writes to an Application. They are no edit, and no part of a version.
pub(crate) const BOOKKEEPING: [&str; 4] =
    [LAST_REVISION, RECORDS, keeper::internal::skip::SKIP_RESTORE, keeper::internal::moves::TARGET_TENANTS];
/// Annotation of an object that existed before an Application managed it.
pub(crate) const ADOPTED: &str = "prune.stanchion.dev/adopted";
/// Annotation of an Application: when its pause ends.
pub(crate) const PAUSED_UNTIL: &str = "app.stanchion.dev/paused-until";
/// Annotation of a revision: its latest rollouts as a JSON list, oldest first.
pub(crate) const ROLLOUTS: &str = "app.stanchion.dev/rollouts";
/// The user under whose name the manager records its own rollbacks.
pub(crate) const ROLLBACK_USER: &str = "stanchion-manager";
/// Annotation of a revision: the annotations with which an Application is held at it, as JSON.
pub(crate) const HOLD_COPY: &str = "app.stanchion.dev/hold-copy";
/// Annotation of an Application: its latest rollbacks as a JSON list, newest first.
pub(crate) const ROLLBACKS: &str = "app.stanchion.dev/rollbacks";
/// Annotation of an object in the `referredObjects` of a revision: the component that refers to it.
pub const REFERRED_BY: &str = "app.stanchion.dev/referred-by";
/// Annotation of an Application or an object: `true` makes workflow steps wait for the health of plain objects.
pub(crate) const WAIT_FOR_HEALTH: &str = "app.stanchion.dev/wait-for-health";
/// Annotation of an object: its manifest names its cluster, so the placement of its component does not apply.
pub(crate) const OWN_CLUSTER: &str = "app.stanchion.dev/own-cluster";
/// Annotation of an object: its producer, if that is not a template.
#[doc(hidden)]
pub const PRODUCER: &str = "app.oam.dev/owner";
/// The value of [`PRODUCER`] for the objects of a `helmchart` component.
pub(crate) const HELM_PRODUCER: &str = "helm-provider";
/// Annotation of a revision: the digest of the spec that the policies produced, without the definitions.
pub(crate) const SPEC_HASH: &str = "app.stanchion.dev/spec-hash";
/// Annotation of a revision that another has replaced: when it last succeeded.
pub(crate) const SUCCEEDED_AT: &str = "app.stanchion.dev/succeeded-at";
/// Key in the `workflowContext` of a revision: when it last succeeded, or else when its workflow ended, in nanosecond precision.
pub const COMPLETED_AT: &str = "stanchion.dev/completed-at";

/// Finalizer of a Job with a TTL: its outcome is not recorded yet.
pub const RUN_FINALIZER: &str = "app.stanchion.dev/record-outcome";

/// Finalizer of an Application: its trackers are cleaned up.
pub const FINALIZER: &str = "app.oam.dev/resource-tracker-finalizer";
/// Finalizer of an Application: its objects stay when it is deleted.
pub const ORPHAN_FINALIZER: &str = "app.oam.dev/orphan-resource";
/// Finalizer of a tracker: its objects are gone, or handed on.
pub const TRACKER_FINALIZER: &str = "resourcetracker.core.oam.dev/finalizer";

/// The selector of everything that applications manage, for the watches that heal.
pub const SELECTOR: &str = "app.oam.dev/name,app.oam.dev/namespace";

/// The field manager of every object that Applications write.
pub const MANAGER: &str = "kubevela";
/// Annotation of a Secret that `stanchion volume restore` has created. No chart replaces its values.
#[doc(hidden)]
pub const RESTORED_SECRET: &str = "retention.stanchion.dev/restored";
