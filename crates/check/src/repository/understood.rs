//! The fields of Argo CD's and Flux's objects that are modelled, or that do not affect which objects are deployed.
//!
//! Any other field makes its deployer unknown. Add a field here only together with the code that reads it, or if it has
//! no such effect.

use super::fields::{entries, list};
use crate::field;
use object::Value;

/// The fields of each type. A kind stands for its `spec`, and a type can have several rows. With `field:Type`, the value
/// or each of its items is looked up in turn. Any other field can have any content.
const FIELDS: &[(&str, &str)] = &[
    // Argo CD: pkg/apis/application/v1alpha1.
    ("Application", "source:Source sources:Source sourceHydrator:Hydrator destination:Destination"),
    ("Application", "syncPolicy:SyncPolicy project ignoreDifferences info revisionHistoryLimit"),
    ("Destination", "name namespace server"),
    ("SyncPolicy", "automated:Automated syncOptions retry managedNamespaceMetadata"),
    ("Automated", "allowEmpty enabled prune selfHeal"),
    ("Hydrator", "drySource:Source syncSource hydrateTo"),
    ("Source", "repoURL path targetRevision chart ref name plugin helm:Helm kustomize:Kustomize directory:Directory"),
    ("Helm", "valueFiles ignoreMissingValueFiles values valuesObject parameters fileParameters releaseName namespace"),
    ("Helm", "kubeVersion apiVersions skipCrds skipTests skipSchemaValidation passCredentials version"),
    ("Kustomize", "namePrefix nameSuffix namespace images replicas patches components ignoreMissingComponents"),
    ("Kustomize", "commonLabels forceCommonLabels labelWithoutSelector labelIncludeTemplates"),
    ("Kustomize", "commonAnnotations forceCommonAnnotations commonAnnotationsEnvsubst"),
    ("Directory", "recurse include exclude jsonnet"),
    // Each generated Application is looked up by itself, which covers the templates.
    ("ApplicationSet", "generators:Generator template templatePatch goTemplate goTemplateOptions applyNestedSelectors"),
    ("ApplicationSet", "syncPolicy:SetPolicy strategy preservedFields ignoreApplicationDifferences"),
    ("SetPolicy", "applicationsSync preserveResourcesOnDeletion"),
    ("Generator", "list:List clusters:Clusters git:Git matrix:Matrix merge:Merge selector"),
    // These are reported as gaps.
    ("Generator", "clusterDecisionResource plugin pullRequest scmProvider"),
    ("List", "elements elementsYaml template"),
    ("Clusters", "selector values template"),
    ("Git", "repoURL revision directories:GitPath files:GitPath pathParamPrefix values template requeueAfterSeconds"),
    ("GitPath", "path exclude"),
    ("Matrix", "generators:Generator template"),
    ("Merge", "generators:Generator mergeKeys template"),
    // Flux: the api directories of kustomize-controller, helm-controller and source-controller.
    ("Kustomization", "sourceRef path prune deletionPolicy force suspend kubeConfig:KubeConfig decryption"),
    ("Kustomization", "targetNamespace namePrefix nameSuffix patches images components ignoreMissingComponents"),
    ("Kustomization", "commonMetadata buildMetadata postBuild:PostBuild dependsOn serviceAccountName ignore"),
    ("Kustomization", "interval retryInterval timeout wait healthChecks healthCheckExprs validation"),
    ("KubeConfig", "secretRef"),
    ("PostBuild", "substitute substituteFrom substituteStrategy"),
    ("HelmRelease", "chart:ChartTemplate chartRef releaseName targetNamespace storageNamespace kubeConfig:KubeConfig"),
    ("HelmRelease", "values valuesFrom:ValuesFrom postRenderers:PostRenderer commonMetadata suspend dependsOn"),
    ("HelmRelease", "install:Action upgrade:Action test rollback uninstall driftDetection serviceAccountName"),
    ("HelmRelease", "interval timeout maxHistory persistentClient waitStrategy healthCheckExprs"),
    ("ChartTemplate", "metadata spec:HelmChart"),
    ("ValuesFrom", "kind name valuesKey targetPath optional literal"),
    ("PostRenderer", "kustomize:PostKustomize"),
    ("PostKustomize", "patches patchesStrategicMerge patchesJson6902 images"),
    ("Action", "crds skipCRDs createNamespace serverSideApply force replace chartNameChangeStrategy disableHooks"),
    ("Action", "disableSchemaValidation disableOpenAPIValidation disableTakeOwnership disableWait disableWaitForJobs"),
    ("Action", "timeout strategy remediation cleanupOnFail"),
    ("HelmChart", "chart version sourceRef valuesFile valuesFiles ignoreMissingValuesFiles"),
    ("HelmChart", "interval reconcileStrategy suspend verify accessFrom"),
    ("GitRepository", "url ref:GitRef ignore include recurseSubmodules sparseCheckout interval timeout suspend verify"),
    ("GitRepository", "provider secretRef proxySecretRef serviceAccountName accessFrom gitImplementation"),
    ("GitRef", "branch commit name semver tag"),
    ("OCIRepository", "url ref:OciRef ignore layerSelector interval timeout suspend verify insecure"),
    ("OCIRepository", "provider secretRef certSecretRef proxySecretRef serviceAccountName"),
    ("OciRef", "digest semver tag"),
    ("HelmRepository", "url type interval timeout suspend insecure"),
    ("HelmRepository", "provider secretRef certSecretRef passCredentials accessFrom"),
    ("Bucket", "bucketName endpoint region ignore interval timeout suspend insecure"),
    ("Bucket", "provider sts secretRef certSecretRef proxySecretRef serviceAccountName accessFrom"),
];

/// Returns the paths of the fields that are set in an object's `spec`, and that the table lacks. A kind without a row
/// has none.
pub(super) fn other_fields(kind: &str, object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    let spec = object.get("spec").filter(|_| fields_of(kind).next().is_some());
    let mut pending = Vec::from_iter(spec.map(|spec| (kind, "spec".to_owned(), spec)));
    while let Some((type_name, path, value)) = pending.pop() {
        let items = list(value, &[]).iter().enumerate();
        pending.extend(items.map(|(index, item)| (type_name, format!("{path}[{index}]"), item)));
        for (key, child) in entries(value, &[]).filter(|(_, child)| is_set(child)) {
            match fields_of(type_name).find(|(name, _)| *name == key) {
                Some((_, "")) => {}
                Some((_, inner)) => pending.push((inner, field::child(&path, key), child)),
                None => found.push(field::child(&path, key)),
            }
        }
    }
    found.sort();
    found
}

/// Returns the name of each field of a type, with the field's own type or an empty string.
fn fields_of(type_name: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    let rows = FIELDS.iter().filter(move |(name, _)| *name == type_name);
    rows.flat_map(|(_, fields)| fields.split(' ')).map(|field| field.split_once(':').unwrap_or((field, "")))
}

/// Returns whether a value is neither null, false nor empty.
pub(super) fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Bool(false) => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_named_type_has_a_row() {
        for (_, inner) in FIELDS.iter().flat_map(|(name, _)| fields_of(name)) {
            assert!(inner.is_empty() || fields_of(inner).next().is_some(), "{inner}");
        }
    }

    #[test]
    fn only_unlisted_fields_with_a_value_are_returned() {
        for (kind, spec, expected) in [
            ("Application", "{sources: [{helm: {valuesObject: {a: b}, next: 1}}]}", "spec.sources[0].helm.next"),
            ("Application", "{source: {directory: {disableExtensionFilter: false}}}", ""),
            ("ApplicationSet", "{generators: [{clusters: {flatList: true}}]}", "spec.generators[0].clusters.flatList"),
            ("HelmRelease", "{upgrade: {preserveValues: true}}", "spec.upgrade.preserveValues"),
            ("ExternalArtifact", "{a: b}", ""),
        ] {
            let object = object::yaml::parse(format!("spec: {spec}").as_bytes()).unwrap();
            assert_eq!(other_fields(kind, &object).join(" "), expected);
        }
    }
}
