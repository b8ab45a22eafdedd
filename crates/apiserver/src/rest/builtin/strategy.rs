//! Built-in kinds, over the catalogue of the crate `kinds`.

use super::item_limit;
use crate::admission::WrittenExpressions;
use crate::api::request::body::Text;
use crate::api::table::Column;
use crate::auth::{UserInfo, check_certificates, check_request, request_der};
use crate::registry::ownership::Kind;
use crate::registry::strategy::{Checked, Part, ScalePaths, Strategy, Writer, normalize_grace};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use object::Value;
use object::field::{FieldError, Path};
use object::internal::error_limit::limited;
use std::borrow::Cow;

/// Names the form in which this program stores built-in kinds; it changes when their decoding or defaults do.
const FINGERPRINT: u64 = 1;
/// The same for kinds with a Pod template. Objects stored under [`FINGERPRINT`] are upgraded when they are read.
const TEMPLATE_FINGERPRINT: u64 = 2;
/// The minor Kubernetes version whose objects have just these fingerprints.
const FIRST_MINOR: u8 = 33;

/// A built-in kind in one version.
#[derive(Debug)]
pub struct Builtin {
    resource: &'static kinds::Resource,
    version: &'static kinds::Version,
    ownership: Kind,
}

impl Builtin {
    /// The strategy of a resource of the catalogue in one of its versions.
    pub fn new(resource: &'static kinds::Resource, version: &'static kinds::Version) -> Self {
        Builtin { resource, version, ownership: Kind::builtin(resource, version) }
    }

    /// The catalogue's entry.
    pub fn resource(&self) -> &'static kinds::Resource {
        self.resource
    }

    /// Decodes with [`kinds::decode_text`] and returns the strict decoding errors.
    pub(crate) fn decode_text(&self, object: &mut Value, text: Text<'_>) -> Result<Vec<String>, String> {
        let Some(definition) = self.version.definition() else { return Ok(Vec::new()) };
        item_limit::check(object, Some(text.json.len()))?;
        let decoded = kinds::decode_text(definition, std::mem::take(object), text.json, text.repeats)?;
        *object = decoded.object;
        Ok(decoded.issues.iter().map(ToString::to_string).collect())
    }

    /// Checks that an object can be converted to the kind's type, see [`kinds::conform`].
    pub(crate) fn conform(&self, object: &mut Value) -> Result<Vec<String>, String> {
        item_limit::check(object, None)?;
        self.version.definition().map_or(Ok(Vec::new()), |definition| kinds::conform(definition, object))
    }

    fn stored_fingerprint(&self) -> u64 {
        let form = if self.resource.strategy.template.is_empty() { FINGERPRINT } else { TEMPLATE_FINGERPRINT };
        // Each Kubernetes version has its own defaults, so it upgrades the objects of earlier ones when it reads them.
        form | u64::from(object::internal::version::selected().minor() - FIRST_MINOR) << 32
    }

    /// Sets the defaults of a decoded object and converts it to the storage version. The error is Go's message.
    fn complete_decoded(&self, mut object: Value) -> Result<Value, String> {
        (self.version.default)(&mut object);
        (self.version.readable)(&object)?;
        if let Some(conversion) = &self.version.convert {
            (conversion.to_stored)(&mut object);
        }
        Ok(object)
    }

    /// Adds errors in the certificate request before the others, and errors in the certificate after them. The crate
    /// `kinds` does not parse X.509.
    fn add_certificate_errors(&self, object: &Value, old: Option<&Value>, errors: &mut Vec<FieldError>) {
        match (self.resource.plural, old) {
            ("certificatesigningrequests", _) => {
                errors.splice(..0, request_error(object));
                errors.extend(old.and_then(|old| certificate_error(object, old)));
            }
            ("clustertrustbundles", _) => errors.extend(limited(|| super::x509::trust_bundle(object, old))),
            ("podcertificaterequests", None) => errors.extend(super::x509::pod_key(object)),
            ("podcertificaterequests", Some(old)) if errors.is_empty() => {
                errors.extend(super::x509::pod_certificate(object, old, clock::now()));
            }
            _ => {}
        }
    }
}

impl Strategy for Builtin {
    fn receive(&self, object: &mut Value, _track: bool) -> Result<Vec<String>, String> {
        let Some(definition) = self.version.definition() else { return Ok(Vec::new()) };
        item_limit::check(object, None)?;
        let decoded = kinds::decode(definition, std::mem::take(object))?;
        let unknown = decoded.unknown().map(str::to_owned).collect();
        *object = self.complete_decoded(decoded.object)?;
        Ok(unknown)
    }

    fn receive_text(&self, object: &mut Value, text: Text<'_>, _track: bool) -> Result<Vec<String>, String> {
        let issues = self.decode_text(object, text)?;
        *object = self.complete_decoded(std::mem::take(object))?;
        Ok(issues)
    }

    fn receive_unstructured(&self, object: &mut Value) -> Result<Vec<String>, String> {
        let issues = self.conform(object)?;
        self.receive(object, false)?;
        Ok(issues)
    }

    fn present(&self, object: &mut Value) {
        if let Some(conversion) = &self.version.convert {
            (conversion.from_stored)(object);
        }
    }

    fn presents(&self) -> bool {
        self.version.convert.is_some()
    }

    fn load(&self, object: &mut Value) {
        self.resource.upgrade(object);
    }

    fn comparable<'o>(&self, old: &'o Value, new: &Value) -> Cow<'o, Value> {
        self.resource.comparable(old, new)
    }

    fn save(&self, object: &mut Value) -> u64 {
        self.resource.finish(object);
        self.stored_fingerprint()
    }

    fn fingerprint(&self) -> u64 {
        // Another version's objects have to be converted: they have no stored form of their own.
        if self.version.convert.is_some() { 0 } else { self.stored_fingerprint() }
    }

    fn warnings_before(&self, object: &Value) -> Vec<String> {
        (self.resource.strategy.warnings_before)(object)
    }

    fn prepare_create(&self, object: &mut Value, writer: Writer<'_>) {
        let user = user(writer.user);
        self.resource.prepare_create(object, &kinds::Context { now: writer.now, user: Some(&user) });
    }

    fn prepare_update(&self, object: &mut Value, old: &Value, part: Part, writer: Writer<'_>) {
        let user = user(writer.user);
        let context = kinds::Context { now: writer.now, user: Some(&user) };
        match part {
            Part::Main | Part::Scale => self.resource.prepare_update(object, old, &context),
            Part::Status => self.resource.prepare_status(object, old, &context),
            Part::Finalize => kinds::finalize::prepare(object, old),
            Part::Other("ephemeralcontainers") => kinds::ephemeral::prepare(object, old),
            Part::Other("resize") => kinds::resize::prepare(object, old),
            Part::Other("approval") => kinds::approval::prepare(object, old, &context),
            Part::Other(_) => self.resource.prepare_status(object, old, &context),
        }
    }

    fn validate(&self, object: &Value) -> Checked {
        let mut errors = limited(|| self.resource.validate_with(object, &mut WrittenExpressions::default()));
        self.add_certificate_errors(object, None, &mut errors);
        let hints = if errors.is_empty() { (self.resource.strategy.warnings)(object, None) } else { Vec::new() };
        Checked { errors, hints, ..Checked::default() }
    }

    fn validate_update(&self, object: &Value, old: &Value, part: Part) -> Checked {
        let mut errors = limited(|| match part {
            Part::Main | Part::Scale => {
                self.resource.validate_update_with(object, old, &mut WrittenExpressions::default())
            }
            Part::Other("ephemeralcontainers") => kinds::ephemeral::validate(object, &self.comparable(old, object)),
            Part::Other("resize") => kinds::resize::validate(object, &self.comparable(old, object)),
            Part::Other("approval") => kinds::approval::validate(object, old),
            Part::Finalize => kinds::finalize::validate(object, old),
            Part::Status | Part::Other(_) => self.resource.validate_status(object, old),
        });
        self.add_certificate_errors(object, Some(old), &mut errors);
        let hints = match part {
            _ if !errors.is_empty() => Vec::new(),
            // Upstream changes a scale through the object itself.
            Part::Main | Part::Scale => (self.resource.strategy.warnings)(object, Some(old)),
            Part::Status => (self.resource.strategy.status_warnings)(object),
            Part::Finalize | Part::Other(_) => Vec::new(),
        };
        Checked { errors, hints, ..Checked::default() }
    }

    fn knows_field(&self, field: &str) -> Result<(), String> {
        let is_later = field == "spec.pool.name" && !object::internal::version::Behavior::PoolNameSelector.is_active();
        if !is_later && self.resource.selectable.iter().any(|f| f.name == field) {
            return Ok(());
        }
        if self.resource.selectable.is_empty() {
            if field == "metadata.namespace" {
                return Ok(());
            }
            let field = object::go::quote(field);
            return Err(format!(
                "{field} is not a known field selector: only \"metadata.name\", \"metadata.namespace\""
            ));
        }
        Err(match (self.resource.group, self.resource.plural) {
            ("batch", "jobs") => {
                let field = object::go::quote(field);
                format!("field label {field} not supported for batchv1.Job")
            }
            _ => format!("field label not supported: {field}"),
        })
    }

    fn field<'o>(&self, object: &'o Value, field: &str) -> Cow<'o, str> {
        let known = self.resource.selectable.iter().find(|f| f.name == field);
        Cow::Owned(known.map(|f| (f.value)(object)).unwrap_or_default())
    }

    fn field_path<'a>(&'a self, field: &'a str) -> Option<Vec<&'a str>> {
        // `spec.host` is an alias, as are several fields of other kinds.
        (self.resource.plural == "pods" && field != "spec.host").then(|| field.split('.').collect())
    }

    fn columns(&self) -> Vec<Column> {
        let described = self.resource.columns.iter().zip(self.resource.column_descriptions());
        described
            .map(|(c, description)| Column {
                name: c.name.to_owned(),
                ty: c.ty.to_owned(),
                format: c.format.to_owned(),
                description: description.into_owned(),
                priority: i64::from(c.priority),
            })
            .collect()
    }

    fn cells(&self, object: &Value, now: Timestamp) -> Vec<Value> {
        (self.resource.cells)(object, now)
    }

    fn ended(&self, object: &Value) -> Option<kinds::Ended> {
        (self.resource.ended)(object)
    }

    fn is_ranked(&self) -> bool {
        self.resource.plural == "flowschemas"
    }

    fn rank(&self, object: &Value) -> i64 {
        (self.resource.rank)(object)
    }

    fn ownership(&self) -> &Kind {
        &self.ownership
    }

    fn creates_on_update(&self) -> bool {
        self.resource.strategy.create_on_update
    }

    fn allows_unconditional_update(&self) -> bool {
        self.resource.strategy.unconditional_update
    }

    fn orphans_by_default(&self) -> bool {
        self.resource.strategy.propagation == kinds::Propagation::Orphan
    }

    fn has_dependents(&self) -> bool {
        self.resource.strategy.propagation != kinds::Propagation::Unsupported
    }

    fn grace(&self, object: &Value, requested: Option<i64>) -> Option<i64> {
        if !self.resource.strategy.graceful {
            return None;
        }
        // A pod that is unscheduled or has completed needs no grace period.
        let placed = object.str_at(&["spec", "nodeName"]).is_some_and(|n| !n.is_empty());
        let ended = matches!(object.str_at(&["status", "phase"]), Some("Failed" | "Succeeded"));
        if !placed || ended {
            return Some(0);
        }
        let own = object.at(&["spec", "terminationGracePeriodSeconds"]).and_then(Value::as_int);
        Some(normalize_grace(requested.or(own).unwrap_or(0)))
    }

    fn returns_deleted(&self) -> bool {
        self.resource.strategy.returns_deleted
    }

    fn holds(&self, object: &Value) -> bool {
        // Namespaces have finalizers of their own in their spec.
        self.resource.kind == "Namespace"
            && object.at(&["spec", "finalizers"]).and_then(Value::as_array).is_some_and(|f| !f.is_empty())
    }

    fn expires(&self) -> u64 {
        self.resource.storage.map_or(0, |s| s.expires)
    }

    fn scale(&self) -> Option<ScalePaths> {
        self.resource.subresource("scale")?;
        let path = |names: [&str; 2]| names.map(str::to_owned).to_vec();
        Some(ScalePaths {
            spec: path(["spec", "replicas"]),
            status: path(["status", "replicas"]),
            selector: Some(path(["spec", "selector"])),
        })
    }
}

/// Validates the content of a certificate request. General validation reports a value that is no request at all.
fn request_error(object: &Value) -> Option<FieldError> {
    let pem = STANDARD.decode(object.str_at(&["spec", "request"])?).ok()?;
    let why = check_request(&request_der(&pem).ok()?).err()?;
    let spec = Path::ROOT.child("spec");
    Some(kinds::approval::unfit_request(&pem, &spec.child("request"), why))
}

/// Validates a certificate that an update sets. An unchanged one is not checked.
fn certificate_error(object: &Value, old: &Value) -> Option<FieldError> {
    let text = |object: &Value| object.str_at(&["status", "certificate"]).unwrap_or_default().to_owned();
    let (new, old) = (text(object), text(old));
    if new == old {
        return None;
    }
    let check = |text: &str| check_certificates(&STANDARD.decode(text).unwrap_or_default());
    let why = check(&new).err()?;
    check(&old).ok()?;
    let status = Path::ROOT.child("status");
    Some(FieldError::invalid(&status.child("certificate"), "<certificate data>", why))
}

fn user(user: &UserInfo) -> kinds::User {
    kinds::User {
        name: user.name.clone(),
        uid: user.uid.clone(),
        groups: user.groups.clone(),
        extra: user.extra.iter().map(|(k, v)| (k.clone(), v.clone())).collect(),
    }
}
