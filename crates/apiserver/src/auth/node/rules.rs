//! The permissions of a node. The reasons for denials are kube-apiserver's.

use super::references::Kind;
use crate::auth::authorize::Attributes;
use object::go;
use object::internal::version::{self, gate_enabled};
use object::selector::FieldTerm;

pub(super) enum Verdict {
    Allow,
    /// Allowed if the node uses the requested object.
    IfUsed(Kind),
    Deny(String),
}

/// Decides on a request of `node`. `fields` are the terms of its field selector.
pub(super) fn decide(node: &str, request: &Attributes<'_>, fields: &[FieldTerm]) -> Verdict {
    if node.is_empty() {
        return deny(format!("unknown node for user {}", go::quote(&request.user.name)));
    }
    let Attributes { verb, subresource, namespace, name, .. } = *request;
    let selects_node = fields.iter().any(|term| term.equal && term.field == "spec.nodeName" && term.value == node);
    let is_scoped = gate_enabled("AuthorizeNodeWithSelectors");
    let rules = Rules { node, verb, subresource, namespace, name, selects_node, is_scoped };
    match (request.group, request.resource) {
        ("", "configmaps") => rules.read(Kind::ConfigMap),
        ("", "nodes") => rules.nodes(),
        ("", "persistentvolumeclaims") => rules.claims(),
        ("", "persistentvolumes") => rules.get(Kind::PersistentVolume),
        ("", "pods") => rules.pods(),
        ("", "secrets") => rules.read(Kind::Secret),
        ("", "serviceaccounts") => rules.service_accounts(),
        ("certificates.k8s.io", "podcertificaterequests") if gate_enabled("PodCertificateRequest") => {
            rules.pod_certificate_requests()
        }
        ("coordination.k8s.io", "leases") => rules.leases(),
        ("resource.k8s.io", "resourceclaims") => rules.get(Kind::ResourceClaim),
        ("resource.k8s.io", "resourceslices") => rules.resource_slices(),
        ("storage.k8s.io", "csinodes") => rules.csi_nodes(),
        ("storage.k8s.io", "volumeattachments") => rules.get(Kind::VolumeAttachment),
        (group, resource) if subresource.is_empty() && common_verbs(group, resource).contains(&verb) => Verdict::Allow,
        _ => deny(""),
    }
}

const READ: &[&str] = &["get", "list", "watch"];
const SINGLE_OBJECT: &[&str] = &["get", "create", "update", "patch", "delete"];

/// Returns the verbs that every node has on all objects of a resource.
fn common_verbs(group: &str, resource: &str) -> &'static [&'static str] {
    const RECORD: &[&str] = &["create", "update", "patch"];
    match (group, resource) {
        ("", "endpoints") => &["get"],
        ("", "events") => RECORD,
        ("events.k8s.io", "events") if version::selected().minor() >= 35 => RECORD,
        ("", "services") | ("node.k8s.io", "runtimeclasses") | ("storage.k8s.io", "csidrivers") => READ,
        ("authentication.k8s.io", "tokenreviews")
        | ("authorization.k8s.io", "subjectaccessreviews" | "localsubjectaccessreviews") => &["create"],
        ("certificates.k8s.io", "certificatesigningrequests") => &["create", "get", "list", "watch"],
        ("certificates.k8s.io", "clustertrustbundles") if gate_enabled("ClusterTrustBundle") => READ,
        _ => &[],
    }
}

fn deny(reason: impl Into<String>) -> Verdict {
    Verdict::Deny(reason.into())
}

/// The rules for the resources that are divided among nodes. Where they allow a write without regard to the object,
/// NodeRestriction checks it.
struct Rules<'a> {
    node: &'a str,
    verb: &'a str,
    subresource: &'a str,
    namespace: &'a str,
    name: &'a str,
    /// Whether the field selector requires `spec.nodeName` to be this node.
    selects_node: bool,
    /// Whether a node is limited to its own Node, Pods and ResourceSlices when it reads.
    is_scoped: bool,
}

impl Rules<'_> {
    fn get(&self, kind: Kind) -> Verdict {
        match (self.verb, self.subresource) {
            ("get", "") => Verdict::IfUsed(kind),
            ("get", _) => deny("cannot get subresource"),
            _ => deny("can only get individual resources of this type"),
        }
    }

    fn read(&self, kind: Kind) -> Verdict {
        match (READ.contains(&self.verb), self.subresource, self.namespace) {
            (false, ..) => deny("can only read resources of this type"),
            (true, "", "") => deny("can only read namespaced object of this type"),
            (true, "", _) => Verdict::IfUsed(kind),
            _ => deny("cannot read subresource"),
        }
    }

    fn claims(&self) -> Verdict {
        match (self.verb, self.subresource) {
            ("update" | "patch", "status") => Verdict::IfUsed(Kind::PersistentVolumeClaim),
            (_, "status") => deny("can only get/update/patch this type"),
            _ => self.get(Kind::PersistentVolumeClaim),
        }
    }

    fn nodes(&self) -> Verdict {
        let node = self.node;
        match (self.verb, self.subresource) {
            ("create", "") | ("update" | "patch", "" | "status") => Verdict::Allow,
            ("get" | "list" | "watch", "") => match self.name {
                name if name == node || !self.is_scoped => Verdict::Allow,
                "" => deny(format!("node '{node}' cannot read all nodes, only its own Node object")),
                name => deny(format!("node '{node}' cannot read '{name}', only its own Node object")),
            },
            _ => deny(""),
        }
    }

    fn pods(&self) -> Verdict {
        match (self.verb, self.subresource) {
            ("create", "" | "eviction") | ("delete", "") | ("update" | "patch", "status") => Verdict::Allow,
            ("get" | "list" | "watch", "") if !self.is_scoped => Verdict::Allow,
            ("list" | "watch", "") if self.selects_node => Verdict::Allow,
            ("list" | "watch", "") if self.name.is_empty() => {
                deny("can only list/watch pods with spec.nodeName field selector")
            }
            ("get" | "list" | "watch", "") => Verdict::IfUsed(Kind::Pod),
            _ => deny(""),
        }
    }

    fn service_accounts(&self) -> Verdict {
        let gates = ["KubeletServiceAccountTokenForCredentialProviders", "PodCertificateRequest"];
        match (self.verb, self.subresource) {
            ("get", "") if gates.into_iter().any(gate_enabled) => self.read(Kind::ServiceAccount),
            ("get", "") => deny("not allowed to get service accounts"),
            ("create", "token") if !self.name.is_empty() => Verdict::IfUsed(Kind::ServiceAccount),
            ("create", _) if !self.name.is_empty() => deny("can only create token subresource of serviceaccount"),
            _ => deny("can only create tokens for individual service accounts"),
        }
    }

    fn leases(&self) -> Verdict {
        match (SINGLE_OBJECT.contains(&self.verb), self.namespace) {
            (false, _) => deny("can only get, create, update, patch, or delete a node lease"),
            (true, "kube-node-lease") => self.own("node lease"),
            _ => deny("can only access leases in the \"kube-node-lease\" system namespace"),
        }
    }

    fn csi_nodes(&self) -> Verdict {
        match (SINGLE_OBJECT.contains(&self.verb), self.subresource) {
            (false, _) => deny("can only get, create, update, patch, or delete a CSINode"),
            (true, "") => self.own("CSINode"),
            _ => deny("cannot authorize CSINode subresources"),
        }
    }

    /// Allows the object that has the node's name. The path of a create request has no name.
    fn own(&self, kind: &str) -> Verdict {
        if self.verb == "create" || self.name == self.node {
            return Verdict::Allow;
        }
        deny(format!("can only access {kind} with the same name as the requesting node"))
    }

    fn resource_slices(&self) -> Verdict {
        match self.verb {
            _ if !self.subresource.is_empty() => deny("cannot authorize ResourceSlice subresources"),
            "create" => Verdict::Allow,
            "get" | "update" | "patch" | "delete" => Verdict::IfUsed(Kind::ResourceSlice),
            "list" | "watch" | "deletecollection" if self.selects_node || !self.is_scoped => Verdict::Allow,
            "list" | "watch" | "deletecollection" => {
                deny("can only list/watch/deletecollection resourceslices with nodeName field selector")
            }
            _ => deny(
                "only the following verbs are allowed for a ResourceSlice: get, watch, list, create, update, patch, \
                 delete, deletecollection",
            ),
        }
    }

    fn pod_certificate_requests(&self) -> Verdict {
        match self.verb {
            _ if !self.subresource.is_empty() => {
                deny("nodes may not access the status subresource of PodCertificateRequests")
            }
            "create" => Verdict::Allow,
            "get" => Verdict::IfUsed(Kind::PodCertificateRequest),
            "list" | "watch" if self.selects_node => Verdict::Allow,
            "list" | "watch" => deny("can only list/watch podcertificaterequests with nodeName field selector"),
            verb => deny(format!("nodes may not {verb} podcertificaterequests")),
        }
    }
}
