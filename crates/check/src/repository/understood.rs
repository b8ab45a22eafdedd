//! The fields of Argo CD's and Flux's objects that are modelled, or that do not affect which objects are deployed.
//!
//! Any other field makes its deployer unknown. Add a field here only together with the code that reads it, or if it has
//! no such effect.

use super::fields::{entries, list, spec_of, text};
use crate::field;
use crate::finding::{Diagnostic, Severity};
use crate::input::type_of;
use crate::inventory::Method;
use crate::unknown::has_placeholder;
use object::Value;

/// The type of a field whose effect depends on the cluster, such as an identity or a key. No edit of it can be compared.
const LIVE: &str = "Live";
/// The type of a field that holds changes back. Removing it applies those of earlier revisions, which are unknown.
const HOLD: &str = "Hold";

/// The types without fields of their own that are tested for, because a repository seldom has the CRDs of its deployers.
const TEXT: &str = "Text";
const FLAG: &str = "Flag";
const ITEMS: &str = "Items";
const SPAN: &str = "Span";
const COUNT: &str = "Count";
/// The type of a required field that is absent.
const ABSENT: &str = "Absent";

/// The fields of each type. A kind stands for its `spec`, and a type can have several rows. With `field:Type`, the value
/// is looked up in turn, with `field:[Type]` each of its items, and with `field:{Type}` each of its entries. Any other
/// field can have any content. A row `Type/Kind` replaces that of the type for a value with that `kind`. A last
/// field `*` stands for all others, which the server drops.
const FIELDS: &[(&str, &str)] = &[
    // Argo CD: pkg/apis/application/v1alpha1.
    ("Application", "source:Source sources:[Source] sourceHydrator:Hydrator destination:Destination"),
    ("Application", "syncPolicy:SyncPolicy project:Live ignoreDifferences:Hold info revisionHistoryLimit"),
    ("Destination", "name:Text namespace:Text server:Text"),
    ("SyncPolicy", "automated:Automated syncOptions:[Text] retry managedNamespaceMetadata:Metadata"),
    ("Metadata", "labels annotations"),
    ("Automated", "allowEmpty:Flag enabled:Flag prune:Flag selfHeal:Flag"),
    ("Hydrator", "drySource:Source syncSource:Live hydrateTo:Live"),
    ("Source", "repoURL:Text path:Text targetRevision:Text chart:Text ref:Text name:Text plugin"),
    ("Source", "helm:Helm kustomize:Kustomize directory:Directory"),
    ("Helm", "valueFiles:Items ignoreMissingValueFiles:Flag values:Text valuesObject parameters:[Parameter]"),
    ("Parameter", "name:Text value:Text forceString:Flag"),
    ("Helm", "fileParameters:Items releaseName:Text namespace:Text kubeVersion:Text apiVersions:Items"),
    ("Helm", "skipCrds:Flag skipTests:Flag skipSchemaValidation:Flag passCredentials:Flag version:Text"),
    ("Kustomize", "namePrefix:Text nameSuffix:Text namespace:Text images:Items replicas:Items patches:Items"),
    ("Kustomize", "components:Items ignoreMissingComponents:Flag commonLabels forceCommonLabels:Flag"),
    ("Kustomize", "labelWithoutSelector:Flag labelIncludeTemplates:Flag"),
    ("Kustomize", "commonAnnotations forceCommonAnnotations:Flag commonAnnotationsEnvsubst:Flag"),
    ("Directory", "recurse:Flag include:Text exclude:Text jsonnet"),
    // Each generated Application is looked up by itself, which covers the templates.
    ("ApplicationSet", "generators:[Generator] template templatePatch:Text goTemplate:Flag goTemplateOptions:Items"),
    ("ApplicationSet", "applyNestedSelectors:Flag"),
    ("ApplicationSet", "syncPolicy:SetPolicy strategy preservedFields:Hold ignoreApplicationDifferences:Hold"),
    ("SetPolicy", "applicationsSync:Hold preserveResourcesOnDeletion"),
    ("Generator", "list:List clusters:Clusters git:Git matrix:Matrix merge:Merge selector:Selector"),
    // These are reported as gaps.
    ("Generator", "clusterDecisionResource plugin pullRequest scmProvider"),
    ("List", "elements elementsYaml template"),
    ("Clusters", "selector:Selector values:{Text} template"),
    ("Selector", "matchLabels:{Text} matchExpressions:[Requirement] *"),
    ("Requirement", "key:Text operator:Text values:[Text] *"),
    ("Git", "repoURL revision directories:[GitPath] files:[GitPath] pathParamPrefix"),
    ("Git", "values:{Text} template requeueAfterSeconds"),
    ("GitPath", "path exclude"),
    ("Matrix", "generators:[Generator] template"),
    ("Merge", "generators:[Generator] mergeKeys template"),
    // An entry of kustomize's `helmCharts`: api/types/helmchartargs.go.
    ("Inflation", "name:Text version:Text repo:Text releaseName:Text namespace:Text"),
    ("Inflation", "valuesFile:Text valuesInline valuesMerge:Text additionalValuesFiles:Items"),
    ("Inflation", "includeCRDs:Flag skipHooks:Flag skipTests:Flag apiVersions:Items debug:Flag"),
    // Flux: the api directories of kustomize-controller, helm-controller and source-controller.
    ("Kustomization", "sourceRef:SourceRef path:Text prune:Flag deletionPolicy:Text force:Flag suspend:Hold"),
    ("Kustomization", "kubeConfig:KubeConfig decryption:Live targetNamespace:Text namePrefix:Text nameSuffix:Text"),
    ("Kustomization", "patches:Items images:[Image] components:Items ignoreMissingComponents:Flag commonMetadata"),
    ("Kustomization", "buildMetadata:Items postBuild:PostBuild dependsOn:[Dependency]"),
    ("Kustomization", "serviceAccountName:Live ignore:Hold"),
    ("Kustomization", "interval:Span retryInterval:Span timeout:Span wait:Flag"),
    ("Kustomization", "healthChecks:Items healthCheckExprs:Items validation"),
    ("Image", "name:Text newName:Text newTag:Text digest:Text"),
    ("SourceRef", "apiVersion:Text kind:Text name:Text namespace:Text"),
    ("Dependency", "name:Text namespace:Text readyExpr:Text"),
    ("KubeConfig", "secretRef:Live"),
    ("PostBuild", "substitute:{Text} substituteFrom:Items substituteStrategy"),
    ("HelmRelease", "chart:ChartTemplate chartRef:SourceRef releaseName:Text targetNamespace:Text"),
    ("HelmRelease", "kubeConfig:KubeConfig values valuesFrom:[ValuesFrom] postRenderers:[PostRenderer]"),
    ("HelmRelease", "storageNamespace:Text commonMetadata suspend:Hold dependsOn:[Dependency]"),
    ("HelmRelease", "install:Action upgrade:Action test rollback uninstall driftDetection serviceAccountName:Live"),
    ("HelmRelease", "interval:Span timeout:Span maxHistory:Count persistentClient waitStrategy healthCheckExprs"),
    ("ChartTemplate", "kind:Text metadata spec:HelmChart"),
    ("ChartTemplate/OCIRepository", "kind metadata spec:OciChart"),
    ("OciChart", "url:Text ref:OciRef ignore layerSelector interval:Span timeout:Span suspend:Hold verify:Live"),
    (
        "OciChart",
        "provider:Live secretRef:Live certSecretRef:Live proxySecretRef:Live serviceAccountName:Live insecure",
    ),
    ("ValuesFrom", "kind name valuesKey targetPath optional literal"),
    ("PostRenderer", "kustomize:PostKustomize"),
    ("PostKustomize", "patches patchesStrategicMerge patchesJson6902 images"),
    ("Action", "crds:Text skipCRDs:Flag createNamespace:Flag serverSideApply force:Flag replace:Flag"),
    ("Action", "chartNameChangeStrategy disableHooks:Flag"),
    ("Action", "disableSchemaValidation disableOpenAPIValidation disableTakeOwnership disableWait disableWaitForJobs"),
    ("Action", "timeout:Span strategy remediation:Remediation cleanupOnFail:Flag"),
    ("Remediation", "retries:Count ignoreTestFailures:Flag remediateLastFailure:Flag strategy:Text"),
    ("HelmChart", "chart:Text version:Text sourceRef:SourceRef"),
    ("HelmChart", "valuesFile:Text valuesFiles:Items ignoreMissingValuesFiles:Flag"),
    ("HelmChart", "interval:Span reconcileStrategy suspend:Hold verify:Live accessFrom:Live"),
    ("GitRepository", "url:Text ref:GitRef ignore:Live include recurseSubmodules sparseCheckout"),
    ("GitRepository", "interval:Span timeout:Span suspend:Hold verify:Live"),
    ("GitRepository", "provider:Live secretRef:Live proxySecretRef:Live serviceAccountName:Live accessFrom:Live"),
    ("GitRepository", "gitImplementation"),
    ("GitRef", "branch:Text commit:Text name:Text semver:Text tag:Text"),
    ("OCIRepository", "url:Text ref:OciRef ignore layerSelector interval:Span timeout:Span"),
    ("OCIRepository", "suspend:Hold verify:Live insecure"),
    ("OCIRepository", "provider:Live secretRef:Live certSecretRef:Live proxySecretRef:Live serviceAccountName:Live"),
    ("OciRef", "digest:Text semver:Text tag:Text"),
    ("HelmRepository", "url:Text type:Text interval:Span timeout:Span suspend:Hold insecure"),
    ("HelmRepository", "provider:Live secretRef:Live certSecretRef:Live passCredentials accessFrom:Live"),
    ("Bucket", "bucketName endpoint region ignore:Live interval timeout suspend:Hold insecure"),
    ("Bucket", "provider:Live sts:Live secretRef:Live certSecretRef:Live proxySecretRef:Live serviceAccountName:Live"),
    ("Bucket", "accessFrom:Live"),
];

/// The fields of each type that every version of its CRD requires.
const REQUIRED: &[(&str, &[&str])] = &[
    ("Application", &["destination", "project"]),
    ("ApplicationSet", &["generators", "template"]),
    ("ChartTemplate", &["spec"]),
    ("ChartTemplate/OCIRepository", &["spec"]),
    ("Dependency", &["name"]),
    ("GitRepository", &["interval", "url"]),
    ("HelmChart", &["chart", "sourceRef"]),
    ("HelmRelease", &["interval"]),
    ("HelmRepository", &["url"]),
    ("Kustomization", &["interval", "prune", "sourceRef"]),
    ("OCIRepository", &["interval", "url"]),
    ("OciChart", &["url"]),
    ("Source", &["repoURL"]),
    ("SourceRef", &["kind", "name"]),
    ("ValuesFrom", &["kind", "name"]),
];

/// Returns the paths of the fields that are set in an object's `spec`, and that the table lacks. A kind without a row
/// has none.
pub(super) fn other_fields(kind: &str, object: &Value) -> Vec<String> {
    other_fields_at(kind, "spec", spec_of(object))
}

/// Like [`other_fields`], for a value of any type that is at `path`.
pub(super) fn other_fields_at(type_name: &str, path: &str, value: &Value) -> Vec<String> {
    let others = leaves(type_name, path, value).into_iter().filter(|leaf| leaf.type_name.is_none());
    others.map(|leaf| leaf.path).collect()
}

/// Returns the errors that every version of the CRD reports for an object of Argo CD or Flux.
pub(crate) fn rejections(object: &Value, method: Method) -> Vec<Diagnostic> {
    let (group, _, kind) = type_of(object);
    if group != "argoproj.io" && !group.ends_with(".toolkit.fluxcd.io") {
        return Vec::new();
    }
    let mut faults = malformed_fields_at(kind, "spec", spec_of(object));
    if let Some(template) = object.at(&["spec", "template", "spec"]).filter(|_| kind == "ApplicationSet") {
        faults.extend(malformed_fields_at("Application", "spec.template.spec", template));
    }
    let spec = spec_of(object);
    // Only this request keeps a null. A list has no default that would take its place.
    if method == Method::ServerSide {
        let nulls =
            leaves(kind, "spec", spec).into_iter().filter(|it| it.type_name == Some(ITEMS) && it.value.is_null());
        faults.extend(nulls.map(|leaf| (leaf.path, "must be a list, because server-side apply keeps a null")));
    }
    let is_absent = |key| spec.get(key).is_none_or(Value::is_null);
    if kind == "HelmRelease" && spec.as_object().is_some() && is_absent("chart") && is_absent("chartRef") {
        faults.push(("spec".to_owned(), "either chart or chartRef must be set"));
    }
    let report = |(field, fault): (String, &str)| Diagnostic::new(Severity::Error, &field, format!("{field}: {fault}"));
    faults.into_iter().map(report).chain(unknown_version(object)).collect()
}

/// Warns about a deployer in an API version that its tool is not known to have had.
fn unknown_version(object: &Value) -> Option<Diagnostic> {
    let (_, version, kind) = type_of(object);
    let known: &[&str] = match kind {
        "Application" | "ApplicationSet" | "AppProject" => &["v1alpha1"],
        "Kustomization" => &["v1", "v1beta2", "v1beta1"],
        "HelmRelease" => &["v2", "v2beta2", "v2beta1"],
        _ => return None,
    };
    let message = format!("apiVersion: {kind} is not known to have the version {version}; did you mean {}?", known[0]);
    (!known.contains(&version)).then(|| Diagnostic::new(Severity::Warning, "apiVersion", message))
}

/// Returns the path and the fault of each field that is missing or has a wrong type, in a value that is at `path`.
pub(super) fn malformed_fields_at(type_name: &str, path: &str, value: &Value) -> Vec<(String, &'static str)> {
    let demand = |leaf: &Leaf| match (leaf.type_name?, leaf.value) {
        (_, Value::String(text)) if has_placeholder(text) => None,
        (TEXT, Value::String(_)) | (FLAG, Value::Bool(_)) | ("" | LIVE | HOLD, _) => None,
        (ITEMS, Value::Array(_) | Value::Null) => None,
        (SPAN, Value::String(text)) if is_span(text) => None,
        (COUNT, Value::Int(_) | Value::Float(_)) => None,
        (ABSENT, _) => Some("Required value"),
        (SPAN, _) => Some("must be a duration in ms, s, m or h, such as 1h30m"),
        (TEXT, _) => Some("must be a string"),
        (FLAG, _) => Some("must be true or false"),
        (COUNT, _) => Some("must be an integer"),
        (ITEMS, _) => Some("must be a list"),
        _ => Some("must be a mapping"),
    };
    leaves(type_name, path, value).into_iter().filter_map(|leaf| demand(&leaf).map(|it| (leaf.path, it))).collect()
}

/// Returns whether a duration has the pattern of Flux's CRDs.
fn is_span(text: &str) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_number = |text: &str| text.splitn(2, '.').all(is_digits);
    text.replace("ms", "s").strip_suffix(['s', 'm', 'h']).is_some_and(|rest| rest.split(['s', 'm', 'h']).all(is_number))
}

/// Returns an edited field whose effect only the cluster can show.
pub(crate) fn uncomparable_edit(kind: &str, old: &Value, new: &Value) -> Option<String> {
    let [before, after] = [old, new].map(|object| leaves(kind, "spec", spec_of(object)));
    let is_extended = |old: &Leaf| {
        let has_all = |new: &Leaf| {
            old.value.as_array().is_some_and(|items| items.iter().all(|item| list(new.value, &[]).contains(item)))
        };
        after.iter().any(|new| new.path == old.path && has_all(new))
    };
    let is_uncomparable = |leaf: &&Leaf| match leaf.type_name {
        Some(LIVE) => !before.contains(leaf) || !after.contains(leaf),
        Some(HOLD) => !after.contains(leaf) && !is_extended(leaf),
        _ => false,
    };
    before.iter().chain(&after).find(is_uncomparable).map(|leaf| leaf.path.clone())
}

/// A field that is set, and whose content the table does not describe.
#[derive(PartialEq)]
struct Leaf<'a> {
    path: String,
    /// It is `None` if the table lacks the field.
    type_name: Option<&'static str>,
    value: &'a Value,
}

fn leaves<'a>(type_name: &str, path: &str, value: &'a Value) -> Vec<Leaf<'a>> {
    let mut found = Vec::new();
    let has_fields = |type_name| fields_of(type_name).next().is_some();
    let known = FIELDS.iter().find(|(name, _)| *name == type_name && !value.is_null());
    let mut pending = Vec::from_iter(known.map(|(name, _)| (*name, path.to_owned(), value)));
    while let Some((type_name, path, value)) = pending.pop() {
        let type_name = variant(type_name, value);
        match (item_type(type_name), value) {
            (None, Value::Object(_)) if let Some(inner) = entry_type(type_name) => {
                let set = entries(value, &[]).filter(|(_, entry)| !entry.is_null());
                pending.extend(set.map(|(key, entry)| (inner, field::child(&path, key), entry)));
            }
            (Some(inner), Value::Array(items)) => {
                let items = items.iter().enumerate().filter(|(_, item)| !item.is_null());
                pending.extend(items.map(|(index, item)| (inner, format!("{path}[{index}]"), item)));
            }
            (Some(_), _) => found.push(Leaf { path, type_name: Some(ITEMS), value }),
            (None, Value::Object(_)) if has_fields(type_name) => {
                let required = REQUIRED.iter().filter(|(name, _)| *name == type_name).flat_map(|(_, keys)| *keys);
                let absent = required.filter(|key| value.get(key).is_none_or(Value::is_null));
                pending.extend(absent.map(|key| (ABSENT, field::child(&path, key), &Value::Null)));
                for (key, value) in entries(value, &[]) {
                    let path = field::child(&path, key);
                    match fields_of(type_name).find(|(name, _)| [key, "*"].contains(name)) {
                        // An empty value has no effect, but it can have the wrong type.
                        None | Some((_, "" | LIVE | HOLD)) if !is_set(value) => {}
                        Some((_, inner)) if value.is_null() && inner != ITEMS && item_type(inner).is_none() => {}
                        Some((_, inner)) => pending.push((inner, path, value)),
                        None => found.push(Leaf { path, type_name: None, value }),
                    }
                }
            }
            (None, _) => found.push(Leaf { path, type_name: Some(type_name), value }),
        }
    }
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found
}

/// Returns the type of the items of a list type.
fn item_type(type_name: &str) -> Option<&str> {
    type_name.strip_prefix('[')?.strip_suffix(']')
}

/// Returns the type of the entries of a map type.
fn entry_type(type_name: &str) -> Option<&str> {
    type_name.strip_prefix('{')?.strip_suffix('}')
}

/// Returns the type that a value's `kind` selects.
fn variant(type_name: &'static str, value: &Value) -> &'static str {
    let selects = |name: &&str| name.split_once('/') == Some((type_name, text(value, &["kind"])));
    FIELDS.iter().map(|(name, _)| *name).find(selects).unwrap_or(type_name)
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
            let inner = item_type(inner).or(entry_type(inner)).unwrap_or(inner);
            assert!(
                ["", LIVE, HOLD, TEXT, FLAG, ITEMS, SPAN, COUNT].contains(&inner) || fields_of(inner).next().is_some(),
                "{inner}"
            );
        }
    }

    #[test]
    fn the_type_of_a_field_can_depend_on_a_kind_or_be_that_of_entries() {
        for (type_name, value, expected) in [
            ("ChartTemplate", "{kind: OCIRepository, spec: {url: 'oci://a', ref: {tag: '1'}}}", ""),
            ("ChartTemplate", "{kind: OCIRepository, spec: {ref: {tag: 1}}}", "a.spec.ref.tag a.spec.url"),
            ("ChartTemplate", "{kind: HelmChart, spec: {chart: db}}", "a.spec.sourceRef"),
            ("PostBuild", "{substitute: {A: a, B: 1, C: false, D: null}}", "a.substitute.B a.substitute.C"),
            ("PostBuild", "{substitute: [a]}", "a.substitute"),
            ("SyncPolicy", "{automated: false, syncOptions: [{Prune: true}]}", "a.automated a.syncOptions[0]"),
            ("SyncPolicy", "{automated: {prune: false}, syncOptions: [], later: false}", ""),
            ("Automated", "{prune: '{{.prune}}'}", "a.prune"),
            ("Helm", "{parameters: [{name: a, value: 1}]}", "a.parameters[0].value"),
        ] {
            let faults = malformed_fields_at(type_name, "a", &object::yaml::parse(value.as_bytes()).unwrap());
            assert_eq!(Vec::from_iter(faults.into_iter().map(|(path, _)| path)).join(" "), expected);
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
