//! Defaults and validation of requests for devices, in ResourceClaims, their templates and DeviceClasses.

use super::common::{self, MAX_ITEMS, each, is_revised, unique};
use crate::check::{self, Errors};
use crate::expressions::{Compiler, Fault};
use crate::gostruct;
use crate::pod::resources::is_extended;
use crate::read::{Read, default_text, list_mut, object_mut};
use object::field::{FieldError, Path};
use object::internal::version::gate_enabled;
use object::{Value, names};
use std::collections::HashSet;

const MAX_EXPRESSION_BYTES: usize = 10 << 10;
const MAX_EXPRESSION_COST: u64 = 1_000_000;

pub(super) fn default_spec(spec: &mut Value) {
    let Some(devices) = object_mut(spec, &["devices"]) else { return };
    for request in list_mut(devices, "requests") {
        object_mut(request, &["exactly"]).into_iter().for_each(default_request);
        list_mut(request, "firstAvailable").iter_mut().for_each(default_request);
    }
}

fn default_request(request: &mut Value) {
    default_text(request, "allocationMode", "ExactCount");
    if request.text("allocationMode") == "ExactCount" && request.int("count") == 0 {
        request.set_at(&["count"], Value::Int(1));
    }
    default_tolerations(request);
}

pub(super) fn default_tolerations(parent: &mut Value) {
    for toleration in list_mut(parent, "tolerations") {
        default_text(toleration, "operator", "Equal");
    }
}

pub(super) fn validate_class(object: &Value, old: Option<&Value>, compiler: &mut dyn Compiler) -> Errors {
    let mut out = Errors::new();
    let (spec, path) = (object.sub("spec"), Path::ROOT.child("spec"));
    let stored = old.is_some_and(|old| old.sub("spec").list("selectors") == spec.list("selectors"));
    Requests { compiler, stored }.selectors(spec, &path, &mut out);
    each(spec, "config", MAX_ITEMS, &path, &mut out, common::configuration);
    if let Some(name) = spec.sub("extendedResourceName").as_str().filter(|name| !is_extended(name)) {
        let why = "must be a valid extended resource name";
        out.push(FieldError::invalid(&path.child("extendedResourceName"), name, why));
    }
    repeated(out, old)
}

pub(super) fn validate_claim(object: &Value, old: Option<&Value>, compiler: &mut dyn Compiler) -> Errors {
    let mut out = Errors::new();
    if old.is_none() || !is_revised() {
        Requests { compiler, stored: old.is_some() }.claim(object.sub("spec"), &Path::ROOT.child("spec"), &mut out);
    }
    [repeated(out, old), immutable_spec("resource.v1.ResourceClaimSpec", object, old)].concat()
}

pub(super) fn validate_template(object: &Value, old: Option<&Value>, compiler: &mut dyn Compiler) -> Errors {
    let mut out = Errors::new();
    let (spec, path) = (object.sub("spec"), Path::ROOT.child("spec"));
    check::template_metadata(spec.sub("metadata"), &path.child("metadata"), &mut out);
    Requests { compiler, stored: old.is_some() }.claim(spec.sub("spec"), &path.child("spec"), &mut out);
    [repeated(out, old), immutable_spec("resource.v1.ResourceClaimTemplateSpec", object, old)].concat()
}

/// Repeats the errors of an update, which Kubernetes validated twice before the revision.
fn repeated(mut errors: Errors, old: Option<&Value>) -> Errors {
    if old.is_some() && !is_revised() {
        errors.extend_from_within(..);
    }
    errors
}

fn immutable_spec(type_name: &str, object: &Value, old: Option<&Value>) -> Errors {
    let spec = object.sub("spec");
    let error = || FieldError::invalid(&Path::ROOT.child("spec"), gostruct::dump(type_name, spec), check::IMMUTABLE);
    old.filter(|old| old.sub("spec") != spec).map(|_| error()).into_iter().collect()
}

/// Validates requests and compiles their selectors.
struct Requests<'c> {
    compiler: &'c mut dyn Compiler,
    /// Whether the selectors were accepted before, so that they may use every CEL library.
    stored: bool,
}

impl Requests<'_> {
    fn claim(&mut self, spec: &Value, path: &Path<'_>, out: &mut Errors) {
        let (devices, path) = (spec.sub("devices"), path.child("devices"));
        let requests = each(devices, "requests", MAX_ITEMS, &path, out, |item, at, out| self.request(item, at, out));
        unique(requests, "name", &path.child("requests"), out);
        let names = RequestNames::of(spec);
        each(devices, "constraints", MAX_ITEMS, &path, out, |item, at, out| {
            names.references(item, at, out);
            constraint(item, at, out);
        });
        each(devices, "config", MAX_ITEMS, &path, out, |item, at, out| {
            names.references(item, at, out);
            common::configuration(item, at, out);
        });
    }

    fn request(&mut self, request: &Value, path: &Path<'_>, out: &mut Errors) {
        const ONE: &str = "exactly one of `exactly` or `firstAvailable` is required";
        check::name(names::dns1123_label, request.text("name"), &path.child("name"), out);
        match (request.has("exactly"), !request.list("firstAvailable").is_empty()) {
            (false, false) => out.push(FieldError::required(path, ONE)),
            (true, true) => {
                out.push(FieldError::invalid(path, &Value::Null, format!("{ONE}, but multiple fields are set")));
                if is_revised() {
                    return;
                }
            }
            _ => {}
        }
        let alternatives = each(request, "firstAvailable", 8, path, out, |item, at, out| {
            check::name(names::dns1123_label, item.text("name"), &at.child("name"), out);
            self.devices(item, at, out);
        });
        unique(alternatives, "name", &path.child("firstAvailable"), out);
        if request.has("exactly") {
            self.devices(request.sub("exactly"), &path.child("exactly"), out);
        }
    }

    /// Validates which devices a request or a subrequest selects, and how many.
    fn devices(&mut self, request: &Value, path: &Path<'_>, out: &mut Errors) {
        check::required_name(names::dns1123_subdomain, request, "deviceClassName", path, out);
        self.selectors(request, path, out);
        let count = request.int("count");
        let why = match request.text("allocationMode") {
            "All" if count != 0 => Some("must not be specified when allocationMode is 'All'"),
            "ExactCount" if count <= 0 => Some("must be greater than zero"),
            _ => None,
        };
        out.extend(why.map(|why| FieldError::invalid(&path.child("count"), count, why)));
        check::one_of(request, "allocationMode", &["All", "ExactCount"], path, out);
        each(request, "tolerations", usize::MAX, path, out, toleration);
    }

    fn selectors(&mut self, parent: &Value, path: &Path<'_>, out: &mut Errors) {
        each(parent, "selectors", MAX_ITEMS, path, out, |selector, at, out| {
            if selector.has("cel") {
                out.extend(self.expression(selector.sub("cel").text("expression"), &at.child("cel.expression")));
            } else {
                out.push(FieldError::required(&at.child("cel"), ""));
            }
        });
    }

    fn expression(&mut self, text: &str, path: &Path<'_>) -> Option<FieldError> {
        if text.len() > MAX_EXPRESSION_BYTES {
            return Some(FieldError::too_long(path, MAX_EXPRESSION_BYTES as i64));
        }
        match self.compiler.compile_device_selector(text, self.stored) {
            Ok(..=MAX_EXPRESSION_COST) => None,
            Ok(_) => Some(FieldError::forbidden(path, "too complex, exceeds cost limit")),
            Err(Fault::Invalid(why)) => Some(FieldError::invalid(path, text, why)),
            Err(Fault::Internal(why)) => Some(FieldError::internal(path, why)),
        }
    }
}

fn constraint(constraint: &Value, path: &Path<'_>, out: &mut Errors) {
    let Some(key) = ["matchAttribute", "distinctAttribute"].into_iter().find(|key| constraint.has(key)) else {
        let why = r#"exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set"#;
        return out.push(if gate_enabled("DRAConsumableCapacity") {
            FieldError::required(path, why)
        } else {
            FieldError::required(&path.child("matchAttribute"), "")
        });
    };
    let (name, at) = (constraint.text(key), path.child(key));
    common::qualified_name(name, &at, out);
    if name.contains('/') {
        return;
    }
    if is_revised() {
        let why = "a fully qualified name must be a domain and a name separated by a slash";
        out.push(FieldError::invalid(&at, name, why));
    } else if !name.is_empty() {
        out.push(FieldError::invalid(&at, name, "must include a domain"));
    }
}

fn toleration(toleration: &Value, path: &Path<'_>, out: &mut Errors) {
    let (key, value) = (toleration.text("key"), toleration.text("value"));
    if !key.is_empty() {
        check::label_name(key, &path.child("key"), out);
    }
    match toleration.text("operator") {
        "Equal" => check::name(names::label_value, value, &path.child("value"), out),
        "Exists" if !value.is_empty() => {
            out.push(FieldError::invalid(&path.child("value"), value, "must be empty for operator `Exists`"));
        }
        _ => check::required_one_of(toleration, "operator", &["Equal", "Exists"], path, out),
    }
    if !toleration.text("effect").is_empty() {
        check::one_of(toleration, "effect", common::effects(), path, out);
    }
}

/// The requests of a claim, and their subrequests.
pub(super) struct RequestNames<'v>(HashSet<(&'v str, Option<&'v str>)>);

impl<'v> RequestNames<'v> {
    pub fn of(spec: &'v Value) -> Self {
        let mut names = HashSet::new();
        for request in spec.sub("devices").list("requests") {
            let subrequests = request.list("firstAvailable").iter().map(|item| Some(item.text("name")));
            names.extend(subrequests.chain([None]).map(|subrequest| (request.text("name"), subrequest)));
        }
        RequestNames(names)
    }

    /// Validates the list `requests` of a constraint or a configuration.
    pub fn references(&self, parent: &Value, path: &Path<'_>, out: &mut Errors) {
        let list = each(parent, "requests", MAX_ITEMS, path, out, |name, at, out| {
            self.reference(name.as_str().unwrap_or_default(), at, out);
        });
        unique(list, "", &path.child("requests"), out);
    }

    /// Validates `REQUEST` or `REQUEST/SUBREQUEST`.
    pub fn reference(&self, name: &str, path: &Path<'_>, out: &mut Errors) {
        let parts = name.split_once('/').map_or((name, None), |(request, subrequest)| (request, Some(subrequest)));
        let is_too_deep = parts.1.is_some_and(|subrequest| subrequest.contains('/'));
        for part in name.split('/').filter(|_| !is_too_deep) {
            check::name(names::dns1123_label, part, path, out);
        }
        if is_too_deep || !self.0.contains(&parts) {
            let why = "must be the name of a request in the claim or the name of a request and a subrequest \
                       separated by '/'";
            out.push(FieldError::invalid(path, name, why));
        }
    }
}
