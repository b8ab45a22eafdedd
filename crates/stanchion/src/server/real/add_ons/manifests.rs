//! The add-ons, and their Applications for a cluster.

use crate::server::Error;
use crate::server::real::kubeadm::Cluster;
use ipnet::IpNet;
use object::internal::version;
use object::{Value, json, map, yaml};
use std::net::SocketAddr;

/// The namespace of the Applications and their objects. A tenant could create any other one first.
pub const NAMESPACE: &str = "kube-system";
/// The label of the Applications that the server has created.
pub const LABEL: &str = "stanchion.dev/add-on";
/// The name of the add-on for volumes, and of its StorageClass.
pub const LOCAL_PATH: &str = "local-path";
/// Allows edits to the immutable fields of a StorageClass, which must declare them. Replacing one does not affect its volumes.
const POLICIES: &str = "
- name: replace-classes
  type: resource-update
  properties:
    rules:
    - selector: {resourceTypes: [StorageClass]}
      strategy: {recreateFields: [reclaimPolicy, volumeBindingMode]}";

/// An upstream component that runs on the nodes.
#[derive(Debug, PartialEq)]
pub struct AddOn {
    pub name: &'static str,
    /// The objects in YAML. A string that consists of `${NAME}` stands for a [`variable`].
    objects: &'static str,
}

pub static ALL: [AddOn; 6] = [
    AddOn { name: "kube-proxy", objects: include_str!("kube-proxy.yaml") },
    AddOn { name: "flannel", objects: include_str!("flannel.yaml") },
    AddOn { name: "kube-network-policies", objects: include_str!("kube-network-policies.yaml") },
    AddOn { name: "coredns", objects: include_str!("coredns.yaml") },
    AddOn { name: LOCAL_PATH, objects: include_str!("local-path.yaml") },
    AddOn { name: "metrics-server", objects: include_str!("metrics-server.yaml") },
];

impl AddOn {
    pub fn application(&self, cluster: &Cluster) -> Result<Value, Error> {
        let objects = yaml::parse_all(self.objects.as_bytes())?;
        let objects = objects.iter().map(|(object, _)| substitute(object, cluster)).collect::<Result<Vec<_>, _>>()?;
        let component =
            map! { "name" => self.name, "type" => "k8s-objects", "properties" => map! { "objects" => objects } };
        let metadata = map! {
            "namespace" => NAMESPACE, "name" => self.name, "labels" => map! { LABEL => "true" },
            // Whatever the manager's default, the workflow must not wait for nodes.
            "annotations" => map! { "app.stanchion.dev/semantics" => "0.3" },
        };
        let spec = map! { "components" => vec![component], "policies" => yaml::parse(POLICIES.as_bytes())? };
        Ok(map! { "apiVersion" => "core.oam.dev/v1beta1", "kind" => "Application", "metadata" => metadata, "spec" => spec }.into())
    }
}

fn substitute(value: &Value, cluster: &Cluster) -> Result<Value, Error> {
    if let Some(name) = value.as_str().and_then(|text| text.strip_prefix("${")?.strip_suffix('}')) {
        return Ok(variable(name, cluster)?.into());
    }
    Ok(match value {
        Value::Array(items) => {
            items.iter().map(|item| substitute(item, cluster)).collect::<Result<Vec<_>, _>>()?.into()
        }
        Value::Object(fields) => {
            let fields = fields.iter().map(|(key, field)| Ok((key.to_owned(), substitute(field, cluster)?)));
            Value::Object(fields.collect::<Result<_, Error>>()?)
        }
        scalar => scalar.clone(),
    })
}

fn variable(name: &str, cluster: &Cluster) -> Result<String, Error> {
    let (host, port) = cluster.endpoint.rsplit_once(':').ok_or("the server's address has no port")?;
    let pod_ranges: Vec<IpNet> = cluster.pod_ranges.iter().map(|range| range.network()).collect();
    Ok(match name {
        "SERVER_HOST" if cluster.endpoint.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback()) => {
            return Err("nodes cannot reach a loopback address: pass --listen with an address of this machine".into());
        }
        "SERVER_HOST" => host.trim_matches(['[', ']']).to_owned(),
        "SERVER_PORT" => port.to_owned(),
        "DNS_ADDRESS" => cluster.dns.to_string(),
        "POD_RANGES" => pod_ranges.iter().map(IpNet::to_string).collect::<Vec<_>>().join(","),
        "PROXY_IMAGE" => format!("registry.k8s.io/kube-proxy:v{}.0", version::selected()),
        "KUBELET_TLS" => format!("--kubelet-insecure-tls={}", !cluster.verifies_kubelets),
        "FLANNEL_NETWORK" => flannel_network(&pod_ranges)?,
        _ => return Err(format!("unknown variable {name}").into()),
    })
}

fn flannel_network(pod_ranges: &[IpNet]) -> Result<String, Error> {
    if pod_ranges.is_empty() {
        return Err("it needs the subnets of node-ipam-controller, which --controllers disables".into());
    }
    let mut network = Value::from(map! { "Backend" => map! { "Type" => "vxlan" }, "EnableIPv4" => false });
    for range in pod_ranges {
        let (switch, key) =
            if range.addr().is_ipv4() { ("EnableIPv4", "Network") } else { ("EnableIPv6", "IPv6Network") };
        network.set_at(&[switch], true.into());
        network.set_at(&[key], range.to_string().into());
    }
    Ok(json::to_string(&network))
}
