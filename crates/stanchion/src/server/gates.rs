//! `--feature-gates`: checks the switches against the gates of a Kubernetes version.

use kinds::gates::Gate;
use object::internal::version::{self, GateSpec, Stage, Version};
use std::collections::BTreeMap;
use std::fmt::Write;

/// The gates that switch all others of their stage.
const GROUPS: [(&str, Stage); 2] = [("AllAlpha", Stage::Alpha), ("AllBeta", Stage::Beta)];
pub(super) const MUTATING_POLICIES: &str = "MutatingAdmissionPolicy";

/// The gates that the server implements in both positions, besides those of [`Gate`].
const IMPLEMENTED: &str = "\
    AllowInsecureKubeletCertificateSigningRequests AuthorizeNodeWithSelectors \
    AuthorizePodWebsocketUpgradeCreatePermission CRDObservedGenerationTracking CSIServiceAccountTokenSecrets \
    ClearingNominatedNodeNameAfterBinding ClusterTrustBundle ComponentFlagz ComponentStatusz ConstrainedImpersonation \
    ContainerRestartRules DRAAdminAccess DRAConsumableCapacity DRADeviceBindingConditions DRADeviceTaintRules \
    DRADeviceTaints \
    DRAExtendedResource DRAPartitionableDevices DRAPrioritizedList DRAResourceClaimDeviceStatus \
    DRAResourceClaimGranularStatusAuthorization DeploymentReplicaSetTerminatingReplicas EnvFiles \
    ExcludeAdmissionWebhookVirtualResources GenericWorkload \
    HPAConfigurableTolerance HPAGeneration HPAScaleToZero HostnameOverride \
    InPlacePodLevelResourcesVerticalScaling InPlacePodVerticalScalingInitContainers \
    MatchLabelKeysInPodTopologySpreadSelectorMerge MaxUnavailableStatefulSet MutableCSINodeAllocatableCount \
    MutablePodResourcesForSuspendedJobs MutableSchedulingDirectivesForSuspendedJobs MutatingAdmissionPolicy \
    NodeDeclaredFeatures PersistentVolumeClaimUnusedSinceTime PodLevelResources PodLevelResourcesFixDefaulting \
    PodLevelResourcesFixKubeletQOSClass PodObservedGenerationTracking PodTopologyLabelsAdmission \
    PreferSameTrafficDistribution RelaxedServiceNameValidation ResourceHealthStatus ResourceHealthStatusMessage \
    RestartAllContainersOnContainerExits ServiceCIDRStatusFieldWiping StrictIPCIDRValidation \
    TokenRequestServiceAccountUIDValidation VolumeLimitScaling WatchList";

/// Returns whether the server implements both positions of a gate.
fn is_supported(name: &str) -> bool {
    let others = GROUPS.iter().map(|(name, _)| *name).chain(Gate::ALL.iter().map(|(name, _)| *name));
    IMPLEMENTED.split(' ').chain(others).any(|known| known == name)
}

/// The gates of one version, and whether each is enabled.
#[derive(Clone, Debug)]
pub struct Gates(BTreeMap<&'static str, (GateSpec, bool)>);

impl Gates {
    /// Returns the gates of `version` with the switches applied in order. A named gate takes precedence over its stage.
    ///
    /// # Errors
    /// Upstream's message for an unknown or locked gate, or for an enabled gate that needs a disabled one.
    pub fn with(version: Version, switches: &[(&str, bool)]) -> Result<Self, String> {
        let groups = GROUPS.map(|(name, stage)| (name, GateSpec::disabled(stage)));
        let specs = version::gates().iter().filter_map(|gate| Some((gate.name(), gate.spec(version)?)));
        let mut gates: BTreeMap<_, _> = specs.chain(groups).map(|(name, spec)| (name, (spec, spec.default))).collect();
        for (group, stage) in GROUPS {
            if let Some((_, on)) = switches.iter().rev().find(|(name, _)| *name == group) {
                gates.values_mut().filter(|(spec, _)| spec.stage == stage).for_each(|(_, is)| *is = *on);
            }
        }
        for (name, on) in switches {
            let Some((spec, is)) = gates.get_mut::<str>(name) else {
                let span = version::gate(name).map(|gate| gate.span());
                let hint = span
                    .map(|span| format!(" (it exists in Kubernetes {span}, but the selected version is {version})"));
                return Err(format!("unrecognized feature gate: {name}{}", hint.unwrap_or_default()));
            };
            if spec.locked && spec.default != *on {
                return Err(format!("cannot set feature gate {name} to {on}, feature is locked to {}", spec.default));
            }
            *is = *on;
        }
        let gates = Gates(gates);
        gates.check_dependencies()?;
        Ok(gates)
    }

    fn check_dependencies(&self) -> Result<(), String> {
        let mut errors = Vec::new();
        for (name, (spec, _)) in self.0.iter().filter(|(_, (_, on))| *on) {
            let disabled: Vec<_> = spec.dependencies().filter(|other| !self.is_on(other)).collect();
            if !disabled.is_empty() {
                let disabled = disabled.join(" ");
                errors.push(format!("{name} is enabled, but depends on features that are disabled: [{disabled}]"));
            }
        }
        if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
    }

    /// Returns whether a gate of this version is enabled.
    pub fn is_on(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|(_, on)| *on)
    }

    /// Returns the gates that were moved from their default, with the requested position.
    fn switched(&self) -> impl Iterator<Item = (&'static str, bool)> {
        self.0.iter().filter(|(_, (spec, on))| spec.default != *on).map(|(name, (_, on))| (*name, *on))
    }

    /// Returns the gates that were moved from their default but have no effect, with the requested position.
    pub fn unsupported(&self) -> impl Iterator<Item = (&'static str, bool)> {
        self.switched().filter(|(name, _)| !is_supported(name))
    }

    /// Applies the supported gates to this process.
    pub fn install(&self) {
        for (name, on) in self.switched().filter(|(name, _)| is_supported(name)) {
            if let Some(gate) = version::gate(name) {
                gate.set(on);
            }
        }
    }

    /// Returns the metric `kubernetes_feature_enabled`. A gate that was enabled but has no effect is reported as off.
    pub fn metric(&self) -> String {
        let name = "kubernetes_feature_enabled";
        let mut out =
            format!("# HELP {name} Whether a feature gate is enabled, by name and stage.\n# TYPE {name} gauge\n");
        for (feature, (spec, on)) in &self.0 {
            let on = *on && (spec.default || is_supported(feature));
            let stage = match spec.stage {
                Stage::Alpha => "ALPHA",
                Stage::Beta => "BETA",
                Stage::Stable => "",
                Stage::Deprecated => "DEPRECATED",
            };
            // Writing to memory does not fail.
            let _ = writeln!(out, "{name}{{name=\"{feature}\",stage=\"{stage}\"}} {}", u8::from(on));
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(switches: &[(&str, bool)]) -> Result<Gates, String> {
        Gates::with(Version::DEFAULT, switches)
    }

    #[test]
    fn every_implemented_gate_exists() {
        for name in IMPLEMENTED.split(' ').chain(Gate::ALL.iter().map(|(name, _)| *name)) {
            assert!(version::gate(name).is_some(), "{name}");
        }
    }

    #[test]
    fn every_default_gate_is_implemented_or_listed_as_missing() {
        let reviewed = include_str!("gates_reviewed.txt").lines().filter(|line| !line.starts_with('#'));
        let reviewed: Vec<&str> = reviewed.flat_map(str::split_whitespace).collect();
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/compatibility.md");
        let page = std::fs::read_to_string(page).unwrap();
        let section = page.split("\n#").find(|section| section.starts_with("## Missing features")).unwrap();
        let cells = section.lines().filter_map(|row| row.strip_prefix("| ")?.split(" | ").next());
        let missing: Vec<&str> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();

        let is_default = |gate: &&version::FeatureGate| Version::all().any(|version| gate.default_in(version));
        let defaults: Vec<&str> = version::gates().iter().filter(is_default).map(|gate| gate.name()).collect();
        let is_open = |name: &&&str| !is_supported(name) && !reviewed.contains(*name) && !missing.contains(*name);
        let open: Vec<_> = defaults.iter().filter(is_open).collect();
        assert!(open.is_empty(), "neither implemented nor listed as missing: {open:?}");
        for name in reviewed.iter().chain(&missing) {
            assert!(defaults.contains(name), "no version enables {name} by default");
        }
        for name in &reviewed {
            assert!(!is_supported(name) && !missing.contains(name), "{name} is listed twice");
        }
    }

    #[test]
    fn a_named_gate_takes_precedence_over_its_stage() {
        let on = |switches: &[(&str, bool)], name: &str| with(switches).unwrap().is_on(name);
        assert!(!on(&[], "MutatingAdmissionPolicy"));
        assert!(on(&[("AllAlpha", true)], "MutatingAdmissionPolicy"));
        assert!(!on(&[("MutatingAdmissionPolicy", false), ("AllAlpha", true)], "MutatingAdmissionPolicy"));
        assert!(!on(&[("AllBeta", false)], "NodeSwap"));
        assert!(on(&[("AllBeta", false)], "SidecarContainers"));
    }

    #[test]
    fn unknown_and_locked_gates_get_upstreams_errors() {
        for (switch, error) in [
            (("Nonsense", true), "unrecognized feature gate: Nonsense"),
            (
                ("EnvFiles", true),
                "unrecognized feature gate: EnvFiles (it exists in Kubernetes 1.34 and later, but the selected version is 1.33)",
            ),
            (
                ("SidecarContainers", false),
                "cannot set feature gate SidecarContainers to false, feature is locked to true",
            ),
        ] {
            assert_eq!(with(&[switch]).unwrap_err(), error);
        }
        assert!(with(&[("SidecarContainers", true)]).is_ok());
        let removed = Gates::with(Version::NEWEST, &[("SidecarContainers", true)]).unwrap_err();
        assert!(removed.contains("exists in Kubernetes 1.33 to 1.36"), "{removed}");
    }

    #[test]
    fn an_enabled_gate_needs_its_dependencies_from_1_35() {
        let off = [("UserNamespacesSupport", false)];
        for version in Version::all() {
            assert!(Gates::with(version, &[]).is_ok(), "{version}");
            assert!(Gates::with(version, &[("AllAlpha", true), ("AllBeta", true)]).is_ok(), "{version}");
        }
        let [before, since] = [34, 35].map(|minor| Version::from_minor(minor).unwrap());
        assert!(Gates::with(before, &off).is_ok());
        assert_eq!(
            Gates::with(since, &off).unwrap_err(),
            "ProcMountType is enabled, but depends on features that are disabled: [UserNamespacesSupport]"
        );
        assert!(Gates::with(since, &[off[0], ("ProcMountType", false)]).is_ok());
    }

    #[test]
    fn gates_of_client_go_are_accepted_and_reported_as_unsupported() {
        let gates = with(&[("WatchListClient", true), ("InOrderInformers", true)]).unwrap();
        assert!(gates.unsupported().eq([("WatchListClient", true)]));
    }

    #[test]
    fn the_metric_has_every_gate() {
        let text = with(&[("ImageVolume", true), ("NodeLogQuery", true)]).unwrap().metric();
        for line in [
            "kubernetes_feature_enabled{name=\"ImageVolume\",stage=\"BETA\"} 1",
            "kubernetes_feature_enabled{name=\"NodeLogQuery\",stage=\"BETA\"} 0",
            "kubernetes_feature_enabled{name=\"AllAlpha\",stage=\"ALPHA\"} 0",
            "kubernetes_feature_enabled{name=\"SidecarContainers\",stage=\"\"} 1",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}");
        }
    }
}
