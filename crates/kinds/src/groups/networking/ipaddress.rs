//! IPAddresses and ServiceCIDRs.

use crate::check::{self, Errors};
use crate::net;
use crate::read::Read;
use crate::resource::{
    Column, Generation, METADATA_OF_OTHERS, MetadataChecks, Resource, Strategy, Subresource, Version, restore,
};
use crate::table;
use object::field::{FieldError, Path, Shown};
use object::internal::version::gate_enabled;
use object::{Value, go, names};

pub(super) const IP_ADDRESSES: Resource = Resource {
    short_names: &["ip"],
    namespaced: false,
    // Upstream's rows have the age nevertheless.
    columns: &[Column::NAME, Column::new("ParentRef", "string")],
    cells: |object, now| {
        let parent = object.sub("spec").sub("parentRef");
        let resource = [parent.text("resource"), parent.text("group")].map(str::to_lowercase);
        let resource = resource.iter().filter(|p| !p.is_empty()).map(String::as_str).collect::<Vec<_>>().join(".");
        let place = [parent.text("namespace"), parent.text("name")].into_iter().filter(|p| !p.is_empty());
        let shown = std::iter::once(resource.as_str()).chain(place).collect::<Vec<_>>().join("/");
        vec![object.name().into(), shown.into(), table::age(object, now)]
    },
    strategy: Strategy {
        name: address_name,
        metadata: MetadataChecks::REPEATED,
        validate: validate_address,
        validate_update: |new, old| {
            let mut out = validate_address(new);
            let (parent, spec) = (new.sub("spec").sub("parentRef"), Path::ROOT.child("spec"));
            if parent != old.sub("spec").sub("parentRef") {
                out.push(FieldError::invalid(&spec.child("parentRef"), shown_parent(parent), check::IMMUTABLE));
            }
            out
        },
        ..Strategy::PLAIN
    },
    ..Resource::new(
        "networking.k8s.io",
        "IPAddress",
        "ipaddresses",
        &[Version::stored("v1", "io.k8s.api.networking.v1.IPAddress")],
    )
};

fn shown_parent(parent: &Value) -> Shown {
    if parent.is_null() {
        return parent.into();
    }
    let part = |key: &str| go::quote(parent.text(key));
    let (group, resource, namespace, name) = (part("group"), part("resource"), part("namespace"), part("name"));
    crate::gostruct::shown("networking.v1.ParentReference", parent, || {
        format!("networking.ParentReference{{Group:{group}, Resource:{resource}, Namespace:{namespace}, Name:{name}}}")
    })
}

fn address_name(name: &str) -> Vec<String> {
    net::canonical_ip(name)
}

fn validate_address(object: &Value) -> Errors {
    let mut out = Errors::new();
    let spec = Path::ROOT.child("spec");
    let path = spec.child("parentRef");
    let parent = object.sub("spec").sub("parentRef");
    if !object.sub("spec").has("parentRef") {
        out.push(FieldError::required(&path, ""));
        return out;
    }
    if !parent.text("group").is_empty() {
        check::name(names::dns1123_subdomain, parent.text("group"), &path.child("group"), &mut out);
    }
    for key in ["resource", "name"] {
        check::required_name(names::path_segment, parent, key, &path, &mut out);
    }
    if !parent.text("namespace").is_empty() {
        check::name(names::path_segment, parent.text("namespace"), &path.child("namespace"), &mut out);
    }
    out
}

pub(super) const SERVICE_CIDRS: Resource = Resource {
    namespaced: false,
    subresources: &[Subresource::status("ServiceCIDR")],
    columns: &[Column::NAME, Column::new("CIDRs", "string"), Column::AGE],
    cells: |object, now| {
        vec![object.name().into(), object.sub("spec").strings("cidrs").join(",").into(), table::age(object, now)]
    },
    // Without its gate, the status can be written through the resource itself.
    strategy: Strategy {
        generation: Generation::None,
        reset: &[],
        drops_on_create: false,
        prepare_create: |object, _| {
            if gate_enabled("ServiceCIDRStatusFieldWiping") {
                object.set_at(&["status"], object::Map::new().into());
            }
        },
        prepare_update: |object, old, _| {
            if gate_enabled("ServiceCIDRStatusFieldWiping") {
                restore(object, old, &[&["status"]]);
            }
        },
        // The fields that a status write leaves unchanged still get an owner, because upstream names a nonexistent
        // group.
        reset_status: &[],
        prepare_status: |object, old, _| {
            restore(object, old, &[&["spec"]]);
            restore(object, old, METADATA_OF_OTHERS);
        },
        validate: validate_cidrs,
        validate_update: validate_cidrs_update,
        ..Strategy::WITH_STATUS
    },
    ..Resource::new(
        "networking.k8s.io",
        "ServiceCIDR",
        "servicecidrs",
        &[Version::stored("v1", "io.k8s.api.networking.v1.ServiceCIDR")],
    )
};

fn validate_cidrs(object: &Value) -> Errors {
    let mut out = Errors::new();
    let spec = Path::ROOT.child("spec");
    let path = spec.child("cidrs");
    let list = object.sub("spec").strings("cidrs");
    let shown = || {
        crate::gostruct::shown("networking.v1.ServiceCIDRSpec", object.sub("spec"), || {
            format!("networking.ServiceCIDRSpec{{CIDRs:{}}}", go::string_list(&list))
        })
    };
    let families: Vec<bool> = list.iter().filter_map(|c| net::parse_cidr(c)).map(|(a, _)| a.is_ipv4()).collect();
    if list.is_empty() {
        out.push(FieldError::required(&path, "at least one CIDR required"));
    } else if list.len() > 2 {
        out.push(FieldError::invalid(&path, shown(), "may only hold up to 2 values"));
    } else {
        if matches!(families[..], [a, b] if a == b) {
            let why = "may specify no more than one IP for each IP family, i.e 192.168.0.0/24 and 2001:db8::/64";
            out.push(FieldError::invalid(&path, Shown::strings(&list), why));
        }
        for (i, cidr) in list.iter().enumerate() {
            let complaints = net::canonical_cidr(cidr);
            out.extend(complaints.into_iter().map(|why| FieldError::invalid(&path.index(i), *cidr, why)));
        }
    }
    out
}

/// The CIDRs are immutable, except that a second one may be added to make the range dual-stack.
fn validate_cidrs_update(new: &Value, old: &Value) -> Errors {
    let path = Path::ROOT.child("spec.cidrs");
    let [now, was] = [new, old].map(|object| object.sub("spec").strings("cidrs"));
    let extended = (was.len(), now.len()) == (1, 2);
    if now.len() != was.len() && !extended {
        return vec![FieldError::invalid(&path, Shown::strings(&now), check::IMMUTABLE)];
    }
    let changed = now.iter().zip(&was).enumerate().filter(|(_, (now, was))| now != was);
    let mut out: Errors =
        changed.map(|(i, (now, _))| FieldError::invalid(&path.index(i), *now, check::IMMUTABLE)).collect();
    if extended {
        out.extend(validate_cidrs(new));
    }
    out
}
