//! Objects that manifests refer to and that the target cluster is assumed to have.

use crate::input::type_of;
use crate::sandbox::Sandbox;
use object::{Map, Value, map};
use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Creates the missing namespaces, classes and Service address ranges of `objects`.
pub(crate) fn provide<'a>(sandbox: &'a Sandbox, objects: impl Iterator<Item = &'a Value>) {
    let mut seen = HashSet::new();
    let mut assume = |version: &str, kind: &'static str, name: &str, mut fields: Map| {
        if !name.is_empty() && seen.insert((kind, name.to_owned())) {
            fields.insert("apiVersion", version);
            fields.insert("kind", kind);
            fields.insert("metadata", map! { "name" => name });
            sandbox.assume(&fields.into());
        }
    };
    for object in objects {
        let Some(resource) = sandbox.resource(object) else { continue };
        assume("v1", "Namespace", sandbox.namespace(&resource, object), Map::new());
        let text = |key| object.str_at(&["spec", key]).unwrap_or_default();
        let field = |key| object.at(&["spec", key]).cloned().unwrap_or_default();
        match type_of(object) {
            ("", _, "Pod") => {
                let class = map! { "value" => field("priority"), "preemptionPolicy" => field("preemptionPolicy") };
                assume("scheduling.k8s.io/v1", "PriorityClass", text("priorityClassName"), class);
                let mut class = map! { "handler" => "assumed" };
                if !field("overhead").is_null() {
                    class.insert("overhead", map! { "podFixed" => field("overhead") });
                }
                assume("node.k8s.io/v1", "RuntimeClass", text("runtimeClassName"), class);
            }
            ("", _, "PersistentVolumeClaim") => {
                let class = map! { "provisioner" => "assumed", "allowVolumeExpansion" => true };
                assume("storage.k8s.io/v1", "StorageClass", text("storageClassName"), class);
            }
            ("", _, "Service") => {
                let listed = object.at(&["spec", "clusterIPs"]).and_then(Value::as_array).unwrap_or_default();
                for address in listed.iter().filter_map(Value::as_str).chain([text("clusterIP")]) {
                    let cidr = match address.parse() {
                        Ok(IpAddr::V4(ip)) => format!("{}/16", Ipv4Addr::from_bits(ip.to_bits() & !0xffff)),
                        Ok(IpAddr::V6(ip)) => format!("{}/112", Ipv6Addr::from_bits(ip.to_bits() & !0xffff)),
                        Err(_) => continue,
                    };
                    let name = format!("range-{}", cidr.replace([':', '/'], "-"));
                    assume(
                        "networking.k8s.io/v1",
                        "ServiceCIDR",
                        &name,
                        map! { "spec" => map! { "cidrs" => vec![cidr] } },
                    );
                }
            }
            _ => {}
        }
    }
}
