//! Limits for all Applications, as KubeVela's flags of the same names set them.

use std::str::FromStr;

use keeper::{Identity, Kind};

/// What any Application may write and refer to. The default allows everything.
#[derive(Clone, Debug, Default)]
pub struct Restrictions {
    /// Whether objects must be in the Application's own namespace.
    pub same_namespace: bool,
    /// The kinds that may be written.
    pub types: ResourceTypes,
    /// Where `ref-objects` components may read.
    pub references: ReferenceScope,
}

impl Restrictions {
    /// Checks that an Application in `namespace` may write or delete an object.
    pub(crate) fn check_object(&self, namespace: &str, object: &Identity) -> Result<(), String> {
        let reason = if self.same_namespace && object.namespace != namespace {
            "it is outside the Application's namespace (--allow-cross-namespace-resource=false)".to_owned()
        } else if !self.types.allows(&object.kind) {
            format!("type {} is not allowed (--allow-resource-types)", type_name(&object.kind))
        } else {
            return Ok(());
        };
        let separator = if object.namespace.is_empty() { "" } else { "/" };
        Err(format!("forbidden resource {} {}{separator}{}: {reason}", object.kind.kind, object.namespace, object.name))
    }

    /// Checks the `cluster` and `namespace` of a reference from an Application in `own`. Both may be empty.
    pub(crate) fn check_reference(&self, own: &str, cluster: &str, namespace: &str) -> Result<(), String> {
        let place = if self.references != ReferenceScope::Global && !["", super::names::LOCAL].contains(&cluster) {
            "the local cluster"
        } else if self.references == ReferenceScope::Namespace && !["", own].contains(&namespace) {
            "the Application's namespace"
        } else {
            return Ok(());
        };
        Err(format!("cannot refer to objects outside {place} (--ref-objects-available-scope)"))
    }
}

/// A list of types in the form `Kind.version[.group]`.
#[derive(Clone, Debug, Default)]
pub struct ResourceTypes {
    /// Whether the listed types are the only ones allowed, rather than the only ones denied.
    is_allowlist: bool,
    types: Vec<String>,
}

impl ResourceTypes {
    fn allows(&self, kind: &Kind) -> bool {
        self.types.contains(&type_name(kind)) == self.is_allowlist
    }
}

impl FromStr for ResourceTypes {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (is_allowlist, list) = match text.split_once(':') {
            None if text.is_empty() => return Ok(ResourceTypes::default()),
            Some(("whitelist", list)) => (true, list),
            Some(("blacklist", list)) => (false, list),
            _ => return Err("must start with whitelist: or blacklist:".to_owned()),
        };
        let types: Vec<String> = list.split(',').map(|name| name.trim().to_owned()).collect();
        let is_valid = |name: &str| {
            name.starts_with(|c: char| c.is_ascii_uppercase())
                && name.split('.').nth(1).is_some_and(|version| version.starts_with('v'))
        };
        match types.iter().find(|name| !is_valid(name)) {
            Some(name) => Err(format!("{name:?} must be Kind.version or Kind.version.group, as in Job.v1.batch")),
            None => Ok(ResourceTypes { is_allowlist, types }),
        }
    }
}

fn type_name(kind: &Kind) -> String {
    let api_version = kind.api_version();
    match api_version.split_once('/') {
        Some((group, version)) => format!("{}.{version}.{group}", kind.kind),
        None => format!("{}.{api_version}", kind.kind),
    }
}

/// Where `ref-objects` components may read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReferenceScope {
    /// Any cluster.
    #[default]
    Global,
    /// The local cluster.
    Cluster,
    /// The Application's namespace, and cluster-scoped objects of the local cluster.
    Namespace,
}

impl FromStr for ReferenceScope {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "global" => Ok(ReferenceScope::Global),
            "cluster" => Ok(ReferenceScope::Cluster),
            "namespace" => Ok(ReferenceScope::Namespace),
            _ => Err("must be global, cluster or namespace".to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_limited_by_namespace_and_type() {
        for (same_namespace, types, api_version, kind, namespace, is_allowed) in [
            (false, "", "v1", "Secret", "other", true),
            (true, "", "v1", "Secret", "own", true),
            (true, "", "v1", "Secret", "other", false),
            (true, "", "v1", "Namespace", "", false),
            (false, "whitelist:Job.v1.batch, Secret.v1", "v1", "Secret", "own", true),
            (false, "whitelist:Job.v1.batch", "batch/v1", "Job", "own", true),
            (false, "whitelist:Job.v1.batch", "example.com/v1", "Job", "own", false),
            (false, "blacklist:Secret.v1", "v1", "Secret", "own", false),
            (false, "blacklist:Secret.v1", "v1", "Service", "own", true),
        ] {
            let restrictions = Restrictions { same_namespace, types: types.parse().unwrap(), ..Default::default() };
            let object = Identity { kind: Kind::new(api_version, kind), namespace: namespace.into(), name: "a".into() };
            assert_eq!(restrictions.check_object("own", &object).is_ok(), is_allowed, "{types} {object}");
        }
    }

    #[test]
    fn a_list_that_would_match_nothing_is_rejected() {
        for text in ["Secret.v1", "allow:Secret.v1", "blacklist:", "blacklist:secrets.v1", "blacklist:Job.batch"] {
            assert!(text.parse::<ResourceTypes>().is_err(), "{text}");
        }
    }

    #[test]
    fn references_are_limited_by_scope() {
        let places = [("", ""), ("local", "own"), ("", "other"), ("eu", "own")];
        for (scope, allowed) in [("namespace", 2), ("cluster", 3), ("global", 4)] {
            let restrictions = Restrictions { references: scope.parse().unwrap(), ..Default::default() };
            for (index, (cluster, namespace)) in places.into_iter().enumerate() {
                assert_eq!(restrictions.check_reference("own", cluster, namespace).is_ok(), index < allowed);
            }
        }
    }
}
