//! Client-side three-way apply. The patch is derived from the last applied manifest, the desired state and the live
//! state.

use client::Patch;
use keeper::internal::is_pruning_key;
use keeper::internal::prune::KEEP;
use keeper::internal::removal::links::NEEDED_BY;
use keeper::tracking::is_tracking_label;
use kinds::{Definition, PatchSchema};
use object::{Map, Value, json, map};
use patch::strategic::{Error as StrategicError, Member, Schema, Shape};

use super::foreign::{self, Owners};
use super::normalize::{self, BOOKKEEPING, is_core};
use super::{ambiguities, last_applied, list_order};
use crate::api::metadata::Object;
use crate::api::{field, names};

pub(crate) const KUBECTL_LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// The annotations that protect an object from deletion. They survive a replacement as they would survive a patch.
pub(crate) const PROTECTIONS: [&str; 3] = [KEEP, NEEDED_BY, names::ADOPTED];

/// The write that brings a live object to its desired state.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// It is made.
    Create(Value),
    /// It is patched.
    Patch(Patch),
    /// It is replaced, at the version that was read.
    Replace(Value),
    /// It is deleted, and made again.
    Recreate(Value),
    /// Nothing.
    None,
}

/// How an existing object is changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Strategy {
    /// It is replaced rather than patched.
    pub replace: bool,
    /// Fields (paths with dots) that cannot be changed: when they differ, the object is deleted and made again.
    pub recreate_fields: Vec<String>,
}

impl Strategy {
    /// Returns whether two manifests differ in a field that cannot be changed.
    pub(crate) fn recreates(&self, old: &Value, new: &Value) -> bool {
        let mut paths = self.recreate_fields.iter().map(|name| field::steps(name));
        paths.any(|path| field::at(old, &path) != field::at(new, &path))
    }
}

/// Returns the write that brings `live` to the `desired` state.
///
/// Fields that other clients have set are retained. Fields that were applied and are no longer declared are removed,
/// including the keys of ConfigMaps and Secrets. An unchanged object causes no request. `declared` is recorded as the
/// last applied manifest. It equals `desired`, unless that contains values of the live object.
///
/// # Errors
///
/// If the object does not fit its kind, or a field of `recreate_fields` is on neither side.
pub fn change(live: Option<&Value>, desired: &Value, declared: &Value, strategy: &Strategy) -> Result<Change, String> {
    let mut modified = normalize::manifest(desired.clone());
    modified.remove_at(&["metadata", "annotations", names::LAST_APPLIED_TIME]);
    if let Some(recorded) = recorded(declared).and_then(last_applied::encode) {
        modified.set_at(&["metadata", "annotations", names::LAST_APPLIED], recorded.into());
    }
    let Some(live) = live else { return Ok(Change::Create(modified)) };
    let Merged { mut patch, object: mut merged, is_strategic } = merge(live, &modified)?;
    for (path, value) in adoption(live, &modified) {
        match value {
            Some(value) => merged.set_at(&path, value.into()),
            None => drop(merged.remove_at(&path)),
        }
        patch.set_at(&path, value.into());
    }
    let [before, after] = [live.clone(), merged].map(|object| {
        let mut object = normalize::stored(object);
        object.object_entry("metadata").object_entry("annotations").remove(names::LAST_APPLIED);
        object
    });
    for key in PROTECTIONS {
        if let Some(value) = after.annotation(key) {
            modified.set_at(&["metadata", "annotations", key], value.into());
        }
    }
    for name in &strategy.recreate_fields {
        let stored = if is_core(live, "Secret") { name.replacen("stringData", "data", 1) } else { name.clone() };
        let path = field::steps(&stored);
        match (field::at(&before, &path), field::at(&after, &path)) {
            (Some(old), Some(new)) if old == new => {}
            (Some(_), Some(_)) => return Ok(Change::Recreate(modified)),
            _ => return Err(format!("cannot compare field {name}: no such field")),
        }
    }
    if strategy.replace && !is_core(live, "Service") && (before != after || foreign::may_have_edits(live)) {
        for path in BOOKKEEPING.iter().filter(|_| before == after) {
            match live.at(path) {
                Some(value) => modified.set_at(path, value.clone()),
                None => drop(modified.remove_at(path)),
            }
        }
        modified.set_at(&["metadata", "resourceVersion"], live.resource_version().into());
        return Ok(Change::Replace(modified));
    }
    if before == after {
        return Ok(Change::None);
    }
    if patch.annotation(names::SHARED_BY).is_some() || owner_of(live) != owner_of(desired) {
        // Another Application may be joining or adopting the object at the same time.
        patch.set_at(&["metadata", "resourceVersion"], live.resource_version().into());
    }
    if is_strategic {
        return Ok(Change::Patch(Patch::Strategic(patch)));
    }
    match [&["apiVersion"][..], &["kind"], &["metadata", "name"]].iter().find(|fixed| patch.at(fixed).is_some()) {
        Some(fixed) => Err(format!("precondition failed: {} may not be changed", fixed.join("."))),
        None => Ok(Change::Patch(Patch::Merge(patch))),
    }
}

/// Returns whether the result of a patch needs a change that the patch did not have. Another client has then edited the object
/// since it was read. A field that admission overrides is in every patch, so it does not count.
pub(crate) fn was_incomplete(sent: &Patch, result: &Value, desired: &Value, declared: &Value) -> bool {
    fn includes(whole: &Value, part: &Value) -> bool {
        let Some(fields) = part.as_object() else { return whole == part };
        fields.iter().all(|(key, field)| whole.get(key).is_some_and(|it| includes(it, field)))
    }
    match (sent, change(Some(result), desired, declared, &Strategy::default())) {
        (
            Patch::Merge(sent) | Patch::Strategic(sent),
            Ok(Change::Patch(Patch::Merge(next) | Patch::Strategic(next))),
        ) => !includes(sent, &next),
        _ => false,
    }
}

/// Returns the metadata that changes if an object is adopted. It gets a mark, and loses the labels and annotations by which the
/// tool that deployed it would prune it.
pub(crate) fn adoption<'a>(live: &'a Value, desired: &Value) -> Vec<([&'a str; 3], Option<&'static str>)> {
    if owner_of(live).is_some() || owner_of(desired).is_none() {
        return Vec::new();
    }
    let mut changes = vec![(["metadata", "annotations", names::ADOPTED], Some("true"))];
    for field in ["labels", "annotations"] {
        let keys = live.at(&["metadata", field]).and_then(Value::as_object).into_iter().flat_map(Map::keys);
        // A replication that has the object too needs its own labels.
        let is_of_tool = |key: &&str| *key == KUBECTL_LAST_APPLIED || is_pruning_key(key) && !is_tracking_label(key);
        let undeclared = keys.filter(is_of_tool).filter(|key| desired.at(&["metadata", field, key]).is_none());
        changes.extend(undeclared.map(|key| (["metadata", field, key], None)));
    }
    changes
}

/// The result of a three-way merge.
pub(crate) struct Merged {
    pub patch: Value,
    /// The live object after the patch.
    pub object: Value,
    /// Whether the patch is a strategic one, as opposed to a JSON merge patch.
    pub is_strategic: bool,
}

/// Merges `modified` into a live object, given its last applied manifest.
pub(crate) fn merge(live: &Value, modified: &Value) -> Result<Merged, MergeError> {
    merge_from(original(live).unwrap_or_default(), live, modified)
}

/// Merges `desired` into a live object to which an `earlier` manifest was applied.
pub(crate) fn merge_after(live: &Value, earlier: &Value, desired: &Value) -> Result<Merged, MergeError> {
    let [earlier, desired] = [earlier, desired].map(|it| normalize::manifest(it.clone()));
    merge_from(earlier.as_object().cloned().unwrap_or_default(), live, &desired)
}

/// Returns the merge patch from `live` to `desired`, if `live` has a field that only an `earlier` manifest declares.
pub(crate) fn removal(live: &Value, earlier: &Value, desired: &Value) -> Result<Option<Value>, MergeError> {
    let cleaned = merge_after(live, earlier, desired)?.object;
    let has_leftovers = cleaned != merge_after(live, desired, desired)?.object;
    let states = live.as_object().zip(cleaned.as_object()).filter(|_| has_leftovers);
    Ok(states.map(|(live, cleaned)| patch::merge::three_way(live, cleaned, live).into()))
}

fn merge_from(mut original: Map, live: &Value, modified: &Value) -> Result<Merged, MergeError> {
    let schema = definition(modified).map(PatchSchema::of);
    let (Some(mut modified), Some(unchanged)) = (modified.as_object().cloned(), live.as_object()) else {
        return Err(MergeError::Manifest);
    };
    foreign::preserve(&original, &mut modified, unchanged, schema, &Owners::of(live));
    let Some(schema) = schema else {
        let patch = Value::Object(patch::merge::three_way(&original, &modified, unchanged));
        return Ok(Merged { object: patch::merge::apply(live.clone(), patch.clone()), patch, is_strategic: false });
    };
    let mut current = unchanged.clone();
    let is_strategic = !ambiguities::resolve(&mut original, &mut modified, &mut current, schema);
    let mut patch = patch::strategic::three_way(&original, &modified, &current, &Type(Some(schema)), true)?;
    let mut object = patch::strategic::apply(current, patch.clone(), &Type(Some(schema)))?;
    if !is_strategic {
        object.values_mut().for_each(ambiguities::restore_keys);
        patch = patch::merge::three_way(unchanged, &object, unchanged);
    }
    Ok(Merged { patch: patch.into(), object: object.into(), is_strategic })
}

/// Returns the last applied manifest to record, or `None` if the object disables that. For ConfigMaps and Secrets, only
/// the keys are recorded. They are enough to remove a key later, and reveal no value.
fn recorded(desired: &Value) -> Option<Value> {
    if matches!(desired.annotation(names::LAST_APPLIED), Some("-" | "skip")) {
        return None;
    }
    let mut recorded = desired.clone();
    recorded.remove_at(&["metadata", "annotations", names::LAST_APPLIED]);
    if desired.api_version() == "v1" && matches!(desired.kind(), "ConfigMap" | "Secret") {
        for field in ["data", "binaryData", "stringData"] {
            if let Some(data) = recorded.get_mut(field).and_then(Value::as_object_mut) {
                data.values_mut().for_each(|value| *value = "".into());
            }
        }
    }
    Some(recorded)
}

/// Returns the last applied manifest of a live object. Adopting an object also adopts the fields that `kubectl apply` declared, except
/// for the keys of ConfigMaps and Secrets.
pub(crate) fn original(live: &Value) -> Option<Map> {
    let is_adopted = owner_of(live).is_none() && !is_core(live, "ConfigMap") && !is_core(live, "Secret");
    let text = live.annotation(names::LAST_APPLIED).or(live.annotation(KUBECTL_LAST_APPLIED).filter(|_| is_adopted))?;
    let mut original = normalize::manifest(json::parse(text.as_bytes()).ok()?);
    // Other Applications may still share the object after this one drops its policy.
    original.remove_at(&["metadata", "annotations", names::SHARED_BY]);
    normalize::without_bookkeeping(original).as_object().cloned()
}

fn definition(object: &Value) -> Option<&'static Definition> {
    normalize::built_in(object)?.definition()
}

/// Returns a live object of a built-in kind after a client-side apply, exactly as kubectl and Helm merge it.
///
/// # Errors
///
/// If an object does not have the shape of its kind.
pub fn merge_as_kubectl([old, new, live]: [&Map; 3], definition: &'static Definition) -> Result<Map, StrategicError> {
    let patch = patch::strategic::three_way(old, new, live, &Type::of(definition), true)?;
    patch::strategic::apply(live.clone(), patch, &Type::of(definition))
}

/// A place in a built-in type, for the strategic merge.
struct Type(Option<PatchSchema>);

impl Type {
    fn of(definition: &'static Definition) -> Self {
        Type(Some(PatchSchema::of(definition)))
    }
}

impl Schema for Type {
    fn member(&self, name: &str, shape: Shape) -> Result<Member<Self>, StrategicError> {
        let field = self.0.and_then(|place| place.field(name));
        let Some(field) = field else {
            // What the type does not know is merged as it stands; the server says what it thinks of it.
            return Ok(Member { schema: Type(None), strategy: String::new(), merge_key: String::new() });
        };
        let schema = if shape == Shape::List { field.item() } else { field };
        Ok(Member {
            schema: Type(Some(schema)),
            strategy: field.strategy().to_owned(),
            merge_key: field.merge_key().to_owned(),
        })
    }

    fn go_kind(&self) -> &str {
        "struct"
    }
}

/// An object with a patch laid over it as kubectl does: lists of built-in kinds are merged by their keys.
///
/// # Errors
///
/// If the patch does not fit the object's kind.
pub(crate) fn patched(object: Value, patch: Value) -> Result<Value, MergeError> {
    let Some(definition) = definition(&object) else { return Ok(patch::merge::apply(object, patch)) };
    let (Value::Object(object), Value::Object(patch)) = (object, patch) else {
        return Err(MergeError::Operands);
    };
    let before = Value::Object(object.clone());
    let merged = patch::strategic::apply(object, patch, &Type::of(definition))?;
    let mut merged = Value::Object(merged);
    list_order::keep(&before, &mut merged);
    Ok(merged)
}

/// The reason why a manifest cannot be merged or patched.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MergeError {
    #[error("the manifest must be an object")]
    Manifest,
    #[error("both the manifest and the patch must be objects")]
    Operands,
    #[error("{}", .0.message)]
    Strategic(#[from] patch::strategic::Error),
}

impl From<MergeError> for String {
    fn from(error: MergeError) -> Self {
        error.to_string()
    }
}

impl From<MergeError> for crate::api::error::Error {
    fn from(error: MergeError) -> Self {
        Self::permanent(error)
    }
}

/// The permissions that resource policies grant for a live object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rights {
    /// An object without an owner may be adopted.
    pub take_over: bool,
    /// Several Applications may share the object.
    pub shared: bool,
    /// The object is only read.
    pub read_only: bool,
}

/// The access that an Application has to an object.
#[derive(Clone, Debug, PartialEq)]
pub enum Access {
    /// Write it; with this annotation of those who share it, if any.
    Write(Option<String>),
    /// Only put the annotation of those who share it right.
    Join(String),
    /// The object is only read.
    Look,
}

/// Returns the access of the Application `owner` (`NAMESPACE/NAME`) to `live`. `described` names the object in errors.
///
/// # Errors
///
/// If the object has another owner. The message has KubeVela's wording.
pub fn access(live: Option<&Value>, owner: &str, rights: Rights, described: &str) -> Result<Access, String> {
    let Some(live) = live else {
        return match rights {
            Rights { read_only: true, .. } => Err(format!("{described} is marked as read-only but does not exist")),
            Rights { shared: true, .. } => Ok(Access::Write(Some(owner.to_owned()))),
            _ => Ok(Access::Write(None)),
        };
    };
    if rights.read_only {
        return Ok(Access::Look);
    }
    let holder = owner_of(live);
    let shared_by = live.annotation(names::SHARED_BY).filter(|sharers| !sharers.is_empty());
    let joined = || {
        let mut sharers: Vec<&str> = shared_by.into_iter().flat_map(|sharers| sharers.split(',')).collect();
        if !sharers.contains(&owner) {
            sharers.push(owner);
        }
        sharers.join(",")
    };
    match holder {
        Some(holder) if holder == owner => Ok(Access::Write(rights.shared.then(joined))),
        Some(_) if rights.shared && shared_by.is_some() => Ok(Access::Join(joined())),
        Some(holder) if rights.shared => Err(format!("application is controlled by {holder} but is not sharable")),
        Some(holder) => Err(format!("existing object {described} is managed by other application {holder}")),
        // What has no version is made up by the server that answers.
        None if rights.take_over || live.resource_version().is_empty() => Ok(Access::Write(rights.shared.then(joined))),
        None => Err(format!("{described} exists but not managed by any application now")),
    }
}

/// Returns the Application that owns an object, as `NAMESPACE/NAME`.
pub fn owner_of(object: &Value) -> Option<String> {
    let (namespace, name) = (object.label(names::APP_NAMESPACE)?, object.label(names::APP_NAME)?);
    (!namespace.is_empty() && !name.is_empty()).then(|| format!("{namespace}/{name}"))
}

/// Returns the patch that releases a shared object. It removes `owner` from the annotation, and makes the first
/// remaining Application the owner. Returns `None` if none remains.
pub fn leave(live: &Value, owner: &str) -> Option<Value> {
    let sharers = live.annotation(names::SHARED_BY)?;
    let remaining: Vec<&str> = sharers.split(',').filter(|sharer| *sharer != owner && !sharer.is_empty()).collect();
    let (namespace, name) = remaining.first()?.split_once('/')?;
    let mut metadata = map! {
        "resourceVersion" => live.resource_version(),
        "annotations" => map! { names::SHARED_BY => remaining.join(",") },
    };
    if owner_of(live).is_none_or(|holder| holder == owner) {
        metadata.insert("labels", map! { names::APP_NAMESPACE => namespace, names::APP_NAME => name });
    }
    Some(map! { "metadata" => metadata }.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap_or_default()
    }

    fn live(desired: &str, extra: &str) -> Value {
        let Ok(Change::Create(made)) = change(None, &parse(desired), &parse(desired), &Strategy::default()) else {
            return Value::Null;
        };
        patch::merge::apply(made, parse(extra))
    }

    fn patch_of(live: &Value, desired: &str) -> String {
        match change(Some(live), &parse(desired), &parse(desired), &Strategy::default()) {
            Ok(Change::Patch(Patch::Strategic(mut patch) | Patch::Merge(mut patch))) => {
                patch.remove_at(&["metadata", "annotations", names::LAST_APPLIED]);
                for path in [&["metadata", "annotations"][..], &["metadata"]] {
                    if patch.at(path).and_then(Value::as_object).is_some_and(Map::is_empty) {
                        patch.remove_at(path);
                    }
                }
                json::to_string(&patch)
            }
            Ok(Change::None) => "none".to_owned(),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn what_others_set_stays_and_what_is_no_longer_declared_goes() {
        const MAP: &str = r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"k":"1","l":"1"}}"#;
        const FOO: &str = r#"{"apiVersion":"x.io/v1","kind":"Foo","metadata":{"name":"a"},"spec":{"l":[1,2],"a":1}}"#;
        for (before, others, after, expected) in [
            (MAP, "{}", MAP, "none"),
            (MAP, r#"{"data":{"theirs":"1"},"metadata":{"labels":{"x":"y"}}}"#, MAP, "none"),
            (MAP, r#"{"data":{"k":"2"}}"#, MAP, r#"{"data":{"k":"1"}}"#),
            (
                MAP,
                "{}",
                r#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"k":"1"}}"#,
                r#"{"data":{"l":null}}"#,
            ),
            (FOO, r#"{"spec":{"theirs":1}}"#, FOO, "none"),
            (
                FOO,
                r#"{"spec":{"theirs":1}}"#,
                r#"{"apiVersion":"x.io/v1","kind":"Foo","metadata":{"name":"a"},"spec":{"l":[1]}}"#,
                r#"{"spec":{"a":null,"l":[1]}}"#,
            ),
        ] {
            assert_eq!(patch_of(&live(before, others), after), expected, "{before} {others} {after}");
        }
    }

    #[test]
    fn lists_of_built_in_kinds_are_merged_by_their_keys() {
        let deployment = |containers: &str| {
            format!(
                r#"{{"apiVersion":"apps/v1","kind":"Deployment","metadata":{{"name":"a"}},"spec":{{"template":{{"spec":{{"containers":{containers}}}}}}}}}"#
            )
        };
        let before = deployment(r#"[{"name":"a","image":"a:1"},{"name":"b","image":"b:1"}]"#);
        let mut live = live(&before, "{}");
        let injected = deployment(
            r#"[{"name":"a","image":"a:1","imagePullPolicy":"Always"},{"name":"b","image":"b:1"},{"name":"side","image":"s"}]"#,
        );
        live.set_at(&["spec"], parse(&injected).get("spec").cloned().unwrap_or_default());
        assert_eq!(patch_of(&live, &before), "none");
        let patch = patch_of(&live, &deployment(r#"[{"name":"a","image":"a:2"}]"#));
        assert!(patch.contains(r#"{"image":"a:2","name":"a"}"#), "{patch}");
        assert!(patch.contains(r#"{"$patch":"delete","name":"b"}"#), "{patch}");
        assert!(!patch.contains(r#""name":"side","$patch""#), "{patch}");
    }

    #[test]
    fn a_dropped_list_keeps_the_items_of_others() {
        let pod = |rest: &str| {
            format!(
                r#"{{"apiVersion":"v1","kind":"Pod","metadata":{{"name":"a"}},"spec":{{"containers":[{{"name":"c"{rest}}}]}}}}"#
            )
        };
        let ours = r#","livenessProbe":{"exec":{"command":["x"]}},"env":[{"name":"MINE"}]"#;
        let theirs = r#","livenessProbe":{"exec":{"command":["x"]},"timeoutSeconds":1},"env":[{"name":"MINE"},{"name":"THEIRS"}]"#;
        let merged = merge(&live(&pod(ours), &pod(theirs)), &parse(&pod(""))).unwrap().object;
        assert_eq!(merged.get("spec"), parse(&pod(r#","env":[{"name":"THEIRS"}]"#)).get("spec"));
    }

    #[test]
    fn the_stored_form_of_a_manifest_is_no_drift() {
        for (api_version, kind, fields) in [
            ("v1", "Secret", r#""stringData":{"k":"v"}"#),
            ("v1", "ResourceQuota", r#""spec":{"hard":{"cpu":0.5,"memory":"1024Mi"},"scopes":[]},"status":{}"#),
            (
                "v1",
                "Pod",
                r#""spec":{"hostNetwork":false,"containers":[{"name":"c","env":[{"name":"A","value":""}]}]}"#,
            ),
            ("networking.k8s.io/v1", "NetworkPolicy", r#""spec":{"ingress":[{"ports":[{"port":80}]}]}"#),
        ] {
            let manifest = format!(
                r#"{{"apiVersion":"{api_version}","kind":"{kind}","metadata":{{"name":"a","creationTimestamp":null}},{fields}}}"#
            );
            assert_eq!(patch_of(&normalize::stored(live(&manifest, "{}")), &manifest), "none", "{kind}");
        }
    }

    #[test]
    fn secrets_are_not_in_the_record() {
        let secret = r#"{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a"},"data":{"k":"c2VjcmV0"}}"#;
        let live = live(secret, "{}");
        assert!(!live.annotation(names::LAST_APPLIED).unwrap_or_default().contains("c2VjcmV0"));
        let skipping = r#"{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a","annotations":{"app.oam.dev/last-applied-configuration":"skip"}}}"#;
        let Ok(Change::Create(made)) = change(None, &parse(skipping), &parse(skipping), &Strategy::default()) else {
            panic!()
        };
        assert_eq!(made.annotation(names::LAST_APPLIED), Some("skip"));
    }

    #[test]
    fn what_cannot_be_changed_is_made_again_or_replaced() {
        let before = r#"{"apiVersion":"x.io/v1","kind":"Foo","metadata":{"name":"a"},"spec":{"size":1}}"#;
        let after = before.replace("\"size\":1", "\"size\":2");
        let live = live(before, r#"{"metadata":{"resourceVersion":"7"}}"#);
        let recreate = Strategy { recreate_fields: vec!["spec.size".into()], ..Strategy::default() };
        assert_eq!(change(Some(&live), &parse(before), &parse(before), &recreate), Ok(Change::None));
        assert!(matches!(change(Some(&live), &parse(&after), &parse(&after), &recreate), Ok(Change::Recreate(_))));
        let missing = Strategy { recreate_fields: vec!["spec.nothing".into()], ..Strategy::default() };
        assert!(change(Some(&live), &parse(before), &parse(before), &missing).is_err());
        let replace = Strategy { replace: true, ..Strategy::default() };
        let Ok(Change::Replace(replaced)) = change(Some(&live), &parse(&after), &parse(&after), &replace) else {
            panic!()
        };
        assert_eq!(replaced.meta_str("resourceVersion"), "7");
    }

    #[test]
    fn an_unchanged_object_is_not_replaced_for_the_fields_of_controllers() {
        let plain = r#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"a"}}"#;
        let replace = Strategy { replace: true, ..Strategy::default() };
        for (manager, field, is_replaced) in [
            ("kube-controller-manager", "annotations", false),
            ("operator", "annotations", false),
            ("backup", "finalizers", false),
            ("kubectl", "annotations", true),
        ] {
            let entry = format!(r#"{{"manager":"{manager}","fieldsV1":{{"f:metadata":{{"f:{field}":{{}}}}}}}}"#);
            let status = r#"{"manager":"operator","subresource":"status"}"#;
            let live = live(plain, &format!(r#"{{"metadata":{{"managedFields":[{entry},{status}]}}}}"#));
            let found = change(Some(&live), &parse(plain), &parse(plain), &replace).unwrap();
            assert_eq!(found != Change::None, is_replaced, "{manager}");
        }
    }

    #[test]
    fn a_replacement_removes_a_protection_only_if_it_was_declared() {
        let plain = r#"{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"a"}}"#;
        let replace = Strategy { replace: true, ..Strategy::default() };
        for key in [KEEP, NEEDED_BY] {
            let annotations = format!(r#""annotations":{{"{key}":"true"}}"#);
            let added = live(plain, &format!(r#"{{"metadata":{{{annotations}}}}}"#));
            let declared = live(&plain.replace(r#""name""#, &format!(r#"{annotations},"name""#)), "{}");
            for (live, expected) in [(added, Some("true")), (declared, None)] {
                let Ok(Change::Replace(replaced)) = change(Some(&live), &parse(plain), &parse(plain), &replace) else {
                    panic!()
                };
                assert_eq!(replaced.annotation(key), expected, "{key}");
            }
        }
    }

    #[test]
    fn an_object_is_written_by_its_owner_only() {
        let owned = |holder: &str, shared_by: &str| {
            let (namespace, name) = holder.split_once('/').unwrap_or(("", ""));
            parse(&format!(
                r#"{{"metadata":{{"resourceVersion":"1","labels":{{"app.oam.dev/namespace":"{namespace}","app.oam.dev/name":"{name}"}},"annotations":{{"app.oam.dev/shared-by":"{shared_by}"}}}}}}"#
            ))
        };
        let none = Rights::default();
        let shared = Rights { shared: true, ..none };
        let take_over = Rights { take_over: true, ..none };
        let look = Rights { read_only: true, ..none };
        let write = |sharers: Option<&str>| Ok(Access::Write(sharers.map(str::to_owned)));
        for (live, rights, expected) in [
            (None, none, write(None)),
            (None, shared, write(Some("n/me"))),
            (None, look, Err("ConfigMap n/a is marked as read-only but does not exist".to_owned())),
            (Some(owned("n/me", "")), none, write(None)),
            (Some(owned("n/me", "n/x")), shared, write(Some("n/x,n/me"))),
            (Some(owned("", "")), none, Err("ConfigMap n/a exists but not managed by any application now".to_owned())),
            (Some(owned("", "")), take_over, write(None)),
            (Some(owned("", "")), look, Ok(Access::Look)),
            (
                Some(owned("n/x", "")),
                none,
                Err("existing object ConfigMap n/a is managed by other application n/x".to_owned()),
            ),
            (Some(owned("n/x", "")), shared, Err("application is controlled by n/x but is not sharable".to_owned())),
            (Some(owned("n/x", "n/x")), shared, Ok(Access::Join("n/x,n/me".to_owned()))),
        ] {
            assert_eq!(access(live.as_ref(), "n/me", rights, "ConfigMap n/a"), expected, "{live:?} {rights:?}");
        }
        let left = leave(&owned("n/me", "n/me,m/x"), "n/me").unwrap_or_default();
        assert_eq!(left.str_at(&["metadata", "labels", names::APP_NAME]), Some("x"));
        assert_eq!(leave(&owned("n/me", "n/me"), "n/me"), None);
    }
}
