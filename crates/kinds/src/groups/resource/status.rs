//! The status of a ResourceClaim: its allocation, its consumers, and the device statuses that drivers report.

use super::claim::RequestNames;
use super::common::{self, MAX_ITEMS, each, unique};
use crate::check::{self, Errors};
use crate::read::Read;
use crate::{conditions, gostruct, net, pod};
use object::field::{FieldError, Path, Shown};
use object::{Value, go, names};
use std::collections::HashSet;

/// The driver, pool, name and share of a device.
type DeviceId<'v> = [&'v str; 4];

fn id(device: &Value) -> DeviceId<'_> {
    ["driver", "pool", "device", "shareID"].map(|key| device.text(key))
}

fn allocated(claim: &Value) -> HashSet<DeviceId<'_>> {
    claim.sub("status").sub("allocation").sub("devices").list("results").iter().map(id).collect()
}

/// Returns the State column.
pub(super) fn state(claim: &Value) -> String {
    let status = claim.sub("status");
    let (deleted, allocated) = (claim.sub("metadata").has("deletionTimestamp"), status.has("allocation"));
    let states = [
        ("deleted", deleted),
        ("pending", !deleted && !allocated),
        ("allocated", allocated),
        ("reserved", allocated && !status.list("reservedFor").is_empty()),
    ];
    states.iter().filter(|(_, holds)| *holds).map(|(name, _)| *name).collect::<Vec<_>>().join(",")
}

/// Removes the status of the devices that an update deallocates.
pub(super) fn drop_deallocated(claim: &mut Value, old: &Value) {
    let (before, after) = (allocated(old), allocated(claim));
    let stays = |device: &&Value| after.contains(&id(device)) || !before.contains(&id(device));
    let kept: Vec<Value> = claim.sub("status").list("devices").iter().filter(stays).cloned().collect();
    if kept.is_empty() {
        claim.remove_at(&["status", "devices"]);
    } else {
        claim.set_at(&["status", "devices"], kept.into());
    }
}

pub(super) fn validate(claim: &Value, old: &Value) -> Errors {
    let mut out = Errors::new();
    let (status, path) = (claim.sub("status"), Path::ROOT.child("status"));
    consumers(claim, old, &path, &mut out);
    let (allocated, mut seen) = (allocated(claim), HashSet::new());
    each(status, "devices", usize::MAX, &path, &mut out, |device, at, out| {
        device_status(device, at, out);
        if !allocated.contains(&id(device)) {
            out.push(FieldError::invalid(at, shown_id(), "must be an allocated device in the claim"));
        }
        if !seen.insert(id(device)) {
            out.push(common::duplicate(at, "deviceID", shown_id()));
        }
    });
    let (now, before, at) = (status.sub("allocation"), old.sub("status").sub("allocation"), path.child("allocation"));
    if before.is_null() && !now.is_null() {
        allocation(now, &RequestNames::of(claim.sub("spec")), &at, &mut out);
    } else if !now.is_null() && now != before {
        out.push(FieldError::invalid(&at, gostruct::dump("resource.v1.AllocationResult", now), check::IMMUTABLE));
    }
    out
}

/// Shows the identity of a device. Upstream's type has only private fields, which JSON omits.
fn shown_id() -> Shown {
    Shown::raw(r#"{"Driver":{},"Pool":{},"Device":{},"ShareID":{}}"#)
}

fn consumers(claim: &Value, old: &Value, path: &Path<'_>, out: &mut Errors) {
    let (status, at) = (claim.sub("status"), path.child("reservedFor"));
    let list = each(status, "reservedFor", 256, path, out, |consumer, at, out| {
        for key in ["resource", "name", "uid"] {
            check::required(consumer, key, at, out);
        }
    });
    unique(list, "uid", &at, out);
    let is_new = |consumer| !old.sub("status").list("reservedFor").contains(consumer);
    if !status.list("reservedFor").is_empty() && !status.has("allocation") {
        out.push(FieldError::forbidden(&at, "may not be specified when `allocated` is not set"));
    } else if claim.sub("metadata").has("deletionTimestamp") && list.iter().any(is_new) {
        let why = "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set";
        out.push(FieldError::forbidden(&at, why));
    }
}

fn allocation(allocation: &Value, requests: &RequestNames<'_>, path: &Path<'_>, out: &mut Errors) {
    let (devices, at) = (allocation.sub("devices"), path.child("devices"));
    each(devices, "results", MAX_ITEMS, &at, out, |result, at, out| {
        requests.reference(result.text("request"), &at.child("request"), out);
        identity(result, at, out);
        common::binding_conditions(result, at, out);
    });
    // A result combines the configurations of classes and of the claim.
    each(devices, "config", 2 * MAX_ITEMS, &at, out, |config, at, out| {
        check::required_one_of(config, "source", &["FromClaim", "FromClass"], at, out);
        requests.references(config, at, out);
        common::configuration(config, at, out);
    });
    if allocation.has("nodeSelector") {
        pod::node_selector(allocation.sub("nodeSelector"), &path.child("nodeSelector"), out);
    }
}

fn identity(device: &Value, path: &Path<'_>, out: &mut Errors) {
    pod::csi_driver_name(device.text("driver"), &path.child("driver"), out);
    common::pool_name(device.text("pool"), &path.child("pool"), out);
    check::name(names::dns1123_label, device.text("device"), &path.child("device"), out);
    if device.has("shareID") {
        check::name(uuid, device.text("shareID"), &path.child("shareID"), out);
    }
}

fn uuid(text: &str) -> Vec<String> {
    let is_hyphenated = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let why = match text.len() {
        36 if !is_hyphenated || !text.bytes().all(|b| b == b'-' || b.is_ascii_hexdigit()) => {
            "error validating uid: invalid UUID format".to_owned()
        }
        36 if text == text.to_ascii_lowercase() => return Vec::new(),
        32 | 36 | 38 | 45 => "uid must be in RFC 4122 normalized form, `xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx` with \
                              lowercase hexadecimal characters"
            .to_owned(),
        length => format!("error validating uid: invalid UUID length: {length}"),
    };
    vec![why]
}

fn device_status(device: &Value, path: &Path<'_>, out: &mut Errors) {
    identity(device, path, out);
    check::at_most(device.list("conditions").len(), 8, &path.child("conditions"), out);
    conditions::validate(device.list("conditions"), &path.child("conditions"), out);
    if device.has("data") {
        common::raw_object(device.sub("data"), &path.child("data"), out);
    }
    let (network, path) = (device.sub("networkData"), path.child("networkData"));
    for (key, max) in [("interfaceName", 256), ("hardwareAddress", 128)] {
        check::max_bytes(network.text(key), max, &path.child(key), out);
    }
    let addresses = each(network, "ips", 16, &path, out, |address, at, out| {
        check::name(interface_address, address.as_str().unwrap_or_default(), at, out);
    });
    unique(addresses, "", &path.child("ips"), out);
}

fn interface_address(text: &str) -> Vec<String> {
    let Some((address, length)) = net::parse_cidr(text) else {
        return vec!["must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)".to_owned()];
    };
    let address = address.to_canonical();
    let length = if address.is_ipv4() && length > 32 { length.saturating_sub(96) } else { length };
    let canonical = format!("{address}/{length}");
    if text == canonical { Vec::new() } else { vec![format!("must be in canonical form ({})", go::quote(&canonical))] }
}
