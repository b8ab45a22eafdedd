//! The permissions that ResourceClaims and their templates need beyond those of the request.

use super::Request;
use super::hooks::{Hooks, Pending};
use crate::admission::NAMESPACES;
use crate::auth::authorize::{self, Attributes, Decision};
use crate::registry;
use kinds::read::Read;
use object::field::{FieldError, Path};
use object::internal::version::gate_enabled;
use object::{Status, Value};
use std::collections::{BTreeSet, HashMap};

const ADMIN_LABEL: &str = "resource.kubernetes.io/admin-access";
const NODE_NAME_KEY: &str = "authentication.kubernetes.io/node-name";

pub(super) struct DeviceClaims;

impl Hooks for DeviceClaims {
    fn validate_references<'a>(
        &'a self,
        request: &'a Request<'_>,
        old: Option<&'a Value>,
        new: &'a Value,
    ) -> Pending<'a, Option<FieldError>> {
        Some(Box::pin(async move {
            if let Some(path) = new_admin_access(old, new)
                && let Some(error) = check_namespace(request, &Path::ROOT.child(&path)).await
            {
                return Some(error);
            }
            let old = old.filter(|_| gate_enabled("DRAResourceClaimGranularStatusAuthorization"))?;
            check_status(request, old.sub("status"), new.sub("status")).await
        }))
    }
}

/// Returns the path of the first field by which a write requests or grants administrative access to a device.
fn new_admin_access(old: Option<&Value>, new: &Value) -> Option<String> {
    let Some(old) = old else {
        let spec = new.sub("spec").get("spec").unwrap_or(new.sub("spec"));
        let index = spec.sub("devices").list("requests").iter().position(|r| r.sub("exactly").flag("adminAccess"))?;
        return Some(format!("spec.devices.requests[{index}].adminAccess"));
    };
    let granted = |claim: &Value| {
        claim.sub("status").sub("allocation").sub("devices").list("results").iter().position(|r| r.flag("adminAccess"))
    };
    let index = granted(new).filter(|_| granted(old).is_none())?;
    Some(format!("status.allocation.devices.results[{index}].adminAccess"))
}

async fn check_namespace(request: &Request<'_>, path: &Path<'_>) -> Option<FieldError> {
    let entry = request.registry.store.get(&format!("{NAMESPACES}{}", request.info.namespace), None).await;
    let Some(namespace) = entry.ok().flatten().and_then(|entry| registry::stored(&entry).ok()) else {
        return Some(FieldError::internal(path, "could not retrieve namespace to verify admin access"));
    };
    let why = format!("admin access to devices requires the `{ADMIN_LABEL}: true` label on the containing namespace");
    let is_allowed = namespace.value(0).str_at(&["metadata", "labels", ADMIN_LABEL]) == Some("true");
    (!is_allowed).then(|| FieldError::forbidden(path, why))
}

/// Checks that only a scheduler changes the allocation, and only a device's driver changes the device's status.
async fn check_status(request: &Request<'_>, old: &Value, new: &Value) -> Option<FieldError> {
    let verb = request.info.verb.name();
    let is_rebound =
        old.sub("allocation") != new.sub("allocation") || old.list("reservedFor") != new.list("reservedFor");
    if is_rebound && let Some(denial) = denial(request, verb, "binding", "", "").await {
        let what = "changing status.allocation or status.reservedFor requires resource=\"resourceclaims/binding\"";
        let why = format!("{what}, verb=\"{verb}\" permission: {denial}");
        return Some(FieldError::forbidden(&Path::ROOT.child("status.allocation"), why));
    }
    let local = runs_on_allocated_node(request, new).then(|| format!("associated-node:{verb}"));
    let verbs: Vec<String> = local.into_iter().chain([format!("arbitrary-node:{verb}")]).collect();
    for driver in changed_drivers(old, new).into_iter().filter(|_| new.has("allocation")) {
        let mut denials = Vec::new();
        for verb in &verbs {
            denials.extend(denial(request, verb, "driver", &request.info.namespace, driver).await);
        }
        if let Some(first) = denials.first().filter(|_| denials.len() == verbs.len()) {
            let what = "changing status.devices requires resource=\"resourceclaims/driver\"";
            let why = format!("{what}, verb=\"[{}]\" permission: {first}", verbs.join(" "));
            return Some(FieldError::forbidden(&Path::ROOT.child("status.devices"), why));
        }
    }
    None
}

fn changed_drivers<'v>(old: &'v Value, new: &'v Value) -> BTreeSet<&'v str> {
    let [old, new]: [HashMap<[&str; 4], &Value>; 2] = [old, new].map(|status| {
        status
            .list("devices")
            .iter()
            .map(|d| (["driver", "pool", "device", "shareID"].map(|key| d.text(key)), d))
            .collect()
    });
    old.keys().chain(new.keys()).filter(|id| old.get(*id) != new.get(*id)).map(|[driver, ..]| *driver).collect()
}

/// Returns whether the user is a ServiceAccount whose token is bound to the only node that the allocation selects.
fn runs_on_allocated_node(request: &Request<'_>, status: &Value) -> bool {
    let Some([node]) = request.user.extra.get(NODE_NAME_KEY).map(Vec::as_slice) else { return false };
    let [term] = status.sub("allocation").sub("nodeSelector").list("nodeSelectorTerms") else { return false };
    let ([], [field]) = (term.list("matchExpressions"), term.list("matchFields")) else { return false };
    request.user.name.starts_with("system:serviceaccount:")
        && (field.text("key"), field.text("operator")) == ("metadata.name", "In")
        && field.strings("values") == [node]
}

/// Returns why the user may not use a virtual subresource of ResourceClaims.
async fn denial(request: &Request<'_>, verb: &str, subresource: &str, namespace: &str, name: &str) -> Option<String> {
    let attributes = Attributes {
        user: request.user,
        verb,
        group: "resource.k8s.io",
        version: "v1",
        resource: "resourceclaims",
        subresource,
        name,
        namespace,
        path: "",
    };
    match request.rest.admission.authorizer.authorize(attributes).await {
        Decision::Allow(_) => None,
        Decision::Deny(reason) => {
            let why = authorize::denial(&attributes, &reason);
            Some(Status::forbidden(request.resource.qualified(), name, &why).message)
        }
    }
}
