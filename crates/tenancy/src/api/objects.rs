//! The parts of Kubernetes' own kinds that tenancy reads. The structs borrow from the object.

use super::subject::RbacSubject;
use kinds::read::Read;
use object::Value;
use runtime::internal::typed::{self, Raw};
use serde::Deserialize;

/// An entry of `metadata.ownerReferences`.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct OwnerReference<'a> {
    pub api_version: &'a str,
    pub kind: &'a str,
    pub name: &'a str,
    pub uid: &'a str,
    pub controller: bool,
    pub block_owner_deletion: bool,
}

impl<'a> OwnerReference<'a> {
    /// Returns the references of an object, each with its stored form.
    pub fn all(object: &'a Value) -> impl Iterator<Item = (Self, &'a Value)> {
        object
            .sub("metadata")
            .list("ownerReferences")
            .iter()
            .map(|entry| (typed::read(entry).unwrap_or_default(), entry))
    }

    pub fn is_tenant(&self) -> bool {
        self.kind == super::TENANTS.kind && self.api_version.split('/').next() == Some(super::GROUP)
    }

    pub fn of(object: &'a Value) -> impl Iterator<Item = Self> {
        OwnerReference::all(object).map(|(reference, _)| reference)
    }
}

/// A RoleBinding or a ClusterRoleBinding.
#[derive(Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RoleBinding {
    pub role_ref: RoleRef,
    pub subjects: Vec<RbacSubject>,
}

#[derive(Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct RoleRef {
    pub kind: String,
    pub name: String,
}

impl RoleBinding {
    /// Parses a binding that the API server has validated.
    pub fn read(object: &Value) -> Self {
        typed::read(object).unwrap_or_default()
    }
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodSpec<'a> {
    #[serde(borrow)]
    pub init_containers: Vec<Container<'a>>,
    pub containers: Vec<Container<'a>>,
    pub ephemeral_containers: Vec<Container<'a>>,
    pub volumes: Vec<Volume<'a>>,
    pub resources: Option<Requirements>,
    pub scheduler_name: &'a str,
    pub node_selector: std::collections::BTreeMap<&'a str, &'a str>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Container<'a> {
    pub name: &'a str,
    pub image: &'a str,
    pub image_pull_policy: &'a str,
    pub resources: Requirements,
}

/// Quantities by resource name.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Requirements {
    pub requests: std::collections::BTreeMap<String, Raw>,
    pub limits: std::collections::BTreeMap<String, Raw>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Volume<'a> {
    pub name: &'a str,
    pub image: Option<ImageSource<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ImageSource<'a> {
    pub reference: &'a str,
    pub pull_policy: &'a str,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceSpec<'a> {
    #[serde(rename = "type")]
    pub kind: Option<&'a str>,
    pub external_name: &'a str,
    #[serde(rename = "externalIPs")]
    pub external_ips: Vec<&'a str>,
    #[serde(rename = "loadBalancerIP")]
    pub load_balancer_ip: Option<&'a str>,
    pub load_balancer_source_ranges: Vec<&'a str>,
    pub allocate_load_balancer_node_ports: Option<bool>,
    pub ports: Vec<ServicePort>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServicePort {
    pub node_port: i64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct IngressSpec<'a> {
    #[serde(borrow)]
    pub rules: Option<Vec<IngressRule<'a>>>,
    pub tls: Option<Vec<IngressTls<'a>>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct IngressRule<'a> {
    pub host: &'a str,
    pub http: HttpRule<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct HttpRule<'a> {
    #[serde(borrow)]
    pub paths: Vec<HttpPath<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct HttpPath<'a> {
    pub path: &'a str,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct IngressTls<'a> {
    #[serde(borrow)]
    pub hosts: Vec<&'a str>,
}

/// The `spec` of an OpenShift Route, or of a kind of the Gateway API.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct RouteSpec<'a> {
    pub host: &'a str,
    pub hostnames: Vec<&'a str>,
    pub listeners: Vec<Listener<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Listener<'a> {
    pub hostname: &'a str,
}

/// The `spec` of a PersistentVolumeClaim.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClaimSpec {
    pub volume_name: String,
    pub selector: Option<ClaimSelector>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClaimSelector {
    pub match_expressions: Vec<Expression>,
}

/// A requirement of a label selector.
#[derive(Default, PartialEq, serde::Serialize, Deserialize)]
#[serde(default)]
pub struct Expression {
    pub key: String,
    pub operator: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<String>,
}

/// The `spec` of a ResourceClaim or of a ResourceClaimTemplate, in any version.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct DeviceClaimSpec<'a> {
    #[serde(borrow)]
    spec: Option<Box<DeviceClaimSpec<'a>>>,
    devices: Devices<'a>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Devices<'a> {
    #[serde(borrow)]
    requests: Vec<DeviceRequest<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct DeviceRequest<'a> {
    device_class_name: &'a str,
    exactly: Option<Box<DeviceRequest<'a>>>,
    first_available: Vec<DeviceRequest<'a>>,
}

impl<'a> DeviceClaimSpec<'a> {
    /// Returns every DeviceClass that the claim names.
    pub fn classes(&self) -> Vec<&'a str> {
        let requests = self.spec.as_deref().unwrap_or(self).devices.requests.iter();
        let choices = requests.flat_map(|it| [it].into_iter().chain(it.exactly.as_deref()).chain(&it.first_available));
        choices.map(|choice| choice.device_class_name).filter(|name| !name.is_empty()).collect()
    }
}
