//! The changes between Kubernetes versions that have no feature gate.

use super::{Version, selected};

macro_rules! behaviors {
    ($($(#[$doc:meta])* $name:ident = $since:literal,)*) => {
        /// A change that applies from one version on. When support for the versions before it ends, delete the name.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Behavior {
            $($(#[$doc])* $name,)*
        }

        impl Behavior {
            /// Returns the first version with this behavior.
            pub const fn since(self) -> Version {
                match self {
                    $(Behavior::$name => Version($since),)*
                }
            }
        }
    };
}

// Each row has a name and the minor number of its first version.
behaviors! {
    /// Field errors print values other than strings, numbers and booleans as JSON.
    JsonValuesInErrors = 34,
    /// A limit of one is singular in errors: `1 byte`, `1 item`.
    SingularLimits = 34,
    /// A zero `creationTimestamp` is omitted instead of being written as null.
    OmitZeroCreationTimestamp = 34,
    /// The detail of an error does not repeat the field's name or the error's type.
    ConciseErrorDetails = 34,
    /// A CRD with an unknown string format gets a warning.
    UnknownFormatWarnings = 34,
    /// `maxLength` bounds the estimated CEL cost of an int-or-string.
    BoundedIntOrStringCost = 34,
    /// In CEL, an object with a null field equals itself.
    NullFieldEquality = 34,
    /// Creating a custom resource while its CRD terminates returns 403 instead of 405.
    TerminatingCrdForbidsCreate = 34,
    /// An item of a map list needs only one of its key fields for field ownership.
    PartialListMapKeys = 34,
    /// The bookmark that ends a streaming list no longer carries an empty list in an annotation.
    StreamingListWithoutBlueprint = 34,
    /// Errors call a qualified name a label key, and count its length in bytes.
    LabelKeyErrors = 35,
    /// A label selector may have any number of consecutive commas in a set of values.
    RepeatedSelectorCommas = 35,
    /// The error of a failed CEL rule shows the value instead of its type.
    RuleErrorsShowValues = 35,
    /// The formats `k8s-short-name` and `k8s-long-name` are enforced.
    NameFormats = 35,
    /// An update of a CRD may keep a list of selectable fields that is too long.
    RatchetedSelectableFields = 35,
    /// The status of a CRD and its conditions have `observedGeneration`.
    CrdObservedGeneration = 35,
    /// A status write of a custom resource ignores `spec` in the field sets of every version, not only in its own.
    StatusResetInAllVersions = 35,
    /// Numbers in custom resources, and the bounds of their schemas, must fit their type and format.
    NumericFormats = 36,
    /// A status write owns the metadata that it changes in a CRD, and never owns that of a custom resource.
    StatusMetadataOwnership = 36,
    /// The OpenAPI documents keep `example` and `externalDocs` of a CRD's schema.
    PublishedSchemaExamples = 36,
    /// Errors in owner references have an index, and missing metadata fields are reported as required.
    RequiredMetadataErrors = 37,
    /// CEL cost estimates assume the maximum length of `metadata.name` and `metadata.generateName`.
    BoundedNameCost = 37,
    /// CEL compares set and map lists in both directions, and rejects sets of objects or lists.
    StrictListEquality = 37,
    /// A CRD with a set of objects or lists gets a warning.
    NonScalarSetWarnings = 37,
    /// The table of CRDs shows their scope, versions and names.
    DetailedCrdTable = 37,
    /// The error about a failed precondition of a CRD's deletion starts in lower case.
    LowerCaseCrdPrecondition = 37,

    // Built-in kinds.
    /// The Pod spec and the claim templates of a StatefulSet are validated.
    StatefulSetPodValidation = 34,
    /// The references in a HorizontalPodAutoscaler need a valid `apiVersion`.
    AutoscalerApiVersions = 34,
    /// A Pod's AppArmor fields are no longer copied to annotations.
    AppArmorFieldsOnly = 34,
    /// Any container can have a `restartPolicy`, which a feature gate keeps or drops.
    ContainerRestartPolicies = 34,
    /// A Pod in a user namespace cannot have `volumeDevices`.
    UserNamespacesWithoutDevices = 34,
    /// A memory limit can be decreased without a restart.
    MemoryLimitDecrease = 34,
    /// A headless Service gets warnings for the fields that it ignores.
    HeadlessServiceWarnings = 34,
    /// The Pod failure policy in a CronJob gets the defaults of a Job's.
    CronJobFailurePolicyDefaults = 34,
    /// A PersistentVolumeClaim can drop a VolumeAttributesClass that has not taken effect.
    AttributesClassRollback = 34,
    /// Updates of DaemonSets, ReplicaSets and Services are validated once.
    WorkloadUpdatesValidatedOnce = 34,
    /// The suggested FlowSchemas for leader election with Endpoints and ConfigMaps are gone.
    LeaseOnlyFlowSchemas = 34,
    /// Updates of RBAC objects, ReplicationControllers and most storage kinds are validated once.
    RoleUpdatesValidatedOnce = 35,
    /// Dynamic Resource Allocation has the limits and the errors of declarative validation.
    RevisedDeviceValidation = 35,
    /// A status write of a ResourceClaim owns no metadata, and drops disabled fields before it compares allocations.
    RevisedClaimStatusWrites = 35,
    /// An init container with restart rules needs a `restartPolicy`.
    InitRestartRulesNeedPolicy = 35,
    /// Tolerations know the operators `Lt` and `Gt`, and their errors in a RuntimeClass have the right path.
    ComparisonTolerations = 35,
    /// An empty CSI driver name is only reported as required.
    EmptyDriverNameOnlyRequired = 35,
    /// `trafficDistribution: PreferClose` gets a deprecation warning.
    PreferCloseDeprecated = 35,
    /// A new ResourceQuota gets a warning for requests above its limits.
    QuotaRequestWarnings = 35,
    /// The table of Pods shows a failed container in preference to a completed one.
    FailedContainerInTables = 35,
    /// Updates of NetworkPolicies and CSINodes are validated once.
    NetworkPolicyUpdatesValidatedOnce = 36,
    /// Errors of built-in kinds match those of declarative validation, which reports a missing value as required.
    RevisedBuiltInErrors = 36,
    /// The attributes of a device can be lists, and their values are limited in number.
    DeviceAttributeLists = 36,
    /// Only a sidecar among the init containers can have the resize policy `RestartContainer`.
    InitContainerResizePolicies = 36,
    /// `externalIPs` of a Service gets a deprecation warning.
    ExternalIpsDeprecated = 36,
    /// Names of admission configurations that end in `.static.k8s.io` are reserved.
    StaticAdmissionNames = 36,
    /// A CSIDriver has `preventPodSchedulingIfMissing`, which its older gate defaults.
    CsiDriverSchedulingField = 36,
    /// A status write of a ServiceCIDR owns neither `spec` nor metadata.
    ServiceCidrStatusOwnership = 36,
    /// Tables mark the default IngressClass and show a Node's architecture.
    DetailedNodeAndClassTables = 36,
    /// `http` of an IngressRule has a description.
    DescribedIngressRuleValue = 37,
    /// An `image` volume needs a `reference` in a Pod template too.
    TemplateImageReferences = 37,
    /// The user that a container status reports can have any unsigned 32-bit ID.
    UnsignedStatusUids = 37,
    /// A status write of a Pod that omits the statuses of its ResourceClaims keeps them.
    PreservedClaimStatuses = 37,
    /// The target of a Binding must be a valid Node name.
    BindingTargetNames = 37,
    /// ResourceSlices have the field selector `spec.pool.name`.
    PoolNameSelector = 37,
    /// The error about a long message in a VolumeAttachment names the limit that applies.
    AttachmentMessageLimit = 37,

    // Requests and admission.
    /// A body that is not valid DeleteOptions gets 400 instead of 500.
    BadDeleteOptions = 35,
    /// A blocked eviction reports the condition of its PodDisruptionBudget.
    EvictionConditionCauses = 35,
    /// In an audit policy, the group `*` matches every API group.
    AuditGroupWildcard = 36,
    /// An eviction that an invalid PodDisruptionBudget status forbids has a cause.
    ForbiddenEvictionCauses = 37,
    /// The NamespaceLifecycle plugin admits updates of objects whose namespace is gone.
    UpdatesWithoutNamespace = 37,
    /// An apply that creates an object ignores its deletion fields, like any other create.
    AppliedCreatesWipeMetadata = 37,
    /// The syntax of a patch is checked before the object is read, and errors call it a patch.
    EarlyPatchSyntax = 37,
    /// The audit annotation of ValidatingAdmissionPolicies lists all failures instead of the first.
    AllAuditedFailures = 37,

    // Controllers.
    /// The Events about the start of a container do not repeat its name.
    UnnamedContainerEvents = 35,
    /// A StatefulSet with the `OnDelete` strategy advances its current revision when all Pods are replaced.
    OnDeleteCompletes = 37,
}

impl Behavior {
    /// Returns whether the selected version has this behavior.
    pub fn is_active(self) -> bool {
        selected() >= self.since()
    }
}
