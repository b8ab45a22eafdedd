//! The beta versions of `resource.k8s.io`. Objects are stored as `v1` where it exists, and otherwise as `v1beta2`, which
//! has the same fields. In `v1beta1`, a request has no `exactly`, and the fields of a device are under `basic`.

use super::{DEVICE_CLASSES, DEVICE_TAINT_RULES, GROUP, RESOURCE_CLAIM_TEMPLATES, RESOURCE_CLAIMS, RESOURCE_SLICES};
use crate::prerelease::{first_defined, in_version, set_version};
use crate::read::{Read, default_to, list_mut, object_mut};
use crate::resource::{Conversion, Resource};
use object::{Map, Value};

/// Returns the resources in both beta versions.
pub(crate) fn prerelease() -> Vec<Resource> {
    let second = Conversion {
        to_stored: |object| set_version(object, GROUP, "v1"),
        from_stored: |object| set_version(object, GROUP, "v1beta2"),
    };
    let first = Conversion { to_stored: from_first_beta, from_stored: to_first_beta };
    let stored = |resource: &Resource| first_defined(GROUP, resource.kind, &["v1"]).unwrap_or("v1beta2");
    let all = [DEVICE_CLASSES, DEVICE_TAINT_RULES, RESOURCE_CLAIMS, RESOURCE_CLAIM_TEMPLATES, RESOURCE_SLICES];
    let later = all.iter().filter_map(|it| in_version(*it, ("v1beta2", stored(it)), it.versions[0].default, second));
    let earlier = all.iter().filter_map(|it| in_version(*it, ("v1beta1", stored(it)), default_first_beta, first));
    later.chain(earlier).collect()
}

/// Sets the defaults of the later versions. Each applies only to the fields of its own kind.
fn default_first_beta(object: &mut Value) {
    from_first_beta(object);
    (RESOURCE_CLAIMS.versions[0].default)(object);
    (RESOURCE_CLAIM_TEMPLATES.versions[0].default)(object);
    to_first_beta(object);
}

fn from_first_beta(object: &mut Value) {
    set_version(object, GROUP, first_defined(GROUP, RESOURCE_CLAIMS.kind, &["v1"]).unwrap_or("v1beta2"));
    for request in requests(object) {
        remove_zero(request, &["deviceClassName", "allocationMode", "count"]);
        let exactly = take_except(request, &["name", "firstAvailable"]);
        if !exactly.is_empty() {
            request.set_at(&["exactly"], exactly.into());
        }
    }
    let Some(spec) = object_mut(object, &["spec"]) else { return };
    remove_zero(spec, &["nodeName", "allNodes"]);
    list_mut(spec, "devices").iter_mut().for_each(|device| inline(device, "basic"));
}

fn to_first_beta(object: &mut Value) {
    set_version(object, GROUP, "v1beta1");
    for request in requests(object) {
        inline(request, "exactly");
        default_to(request, "deviceClassName", "");
    }
    let Some(spec) = object_mut(object, &["spec"]) else { return };
    for device in list_mut(spec, "devices") {
        let basic = take_except(device, &["name"]);
        device.set_at(&["basic"], basic.into());
    }
}

/// Returns the requests of a ResourceClaim or of its template.
fn requests(object: &mut Value) -> &mut [Value] {
    let is_template = object.sub("spec").has("spec");
    let path: &[&str] = if is_template { &["spec", "spec", "devices"] } else { &["spec", "devices"] };
    object_mut(object, path).map_or(&mut [], |devices| list_mut(devices, "requests"))
}

/// Removes the fields that have their zero value, which means "unset" in `v1beta1` only.
fn remove_zero(object: &mut Value, keys: &[&str]) {
    for key in keys {
        if object.text(key).is_empty() && object.int(key) == 0 && !object.flag(key) {
            object.remove_at(&[key]);
        }
    }
}

/// Removes and returns all fields of an object except some.
fn take_except(object: &mut Value, kept: &[&str]) -> Map {
    let Some(fields) = object.as_object_mut() else { return Map::new() };
    let mut taken = fields.clone();
    taken.retain(|key, value| !kept.contains(&key) && !value.is_null());
    fields.retain(|key, _| kept.contains(&key));
    taken
}

/// Replaces a field with its own fields.
fn inline(object: &mut Value, key: &str) {
    let Some(Value::Object(fields)) = object.remove_at(&[key]) else { return };
    for (name, value) in fields.iter() {
        object.set_at(&[name], value.clone());
    }
}
