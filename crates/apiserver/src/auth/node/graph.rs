//! The index of the objects that each node uses.

use super::references::{self, Kind, MIRROR, Reference};
use crate::auth::followed::Follow;
use kinds::read::Read;
use object::Value;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::Hash;

/// A node uses its Pods and the objects that they refer to. A claim uses its volume and the volume's Secrets.
///
/// A lookup takes constant time, plus one step for each volume that shares the requested Secret.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Graph {
    /// The references that each stored object contributes.
    sources: HashMap<Reference, Uses>,
    /// The number of references for each pair of a node and an object that it uses.
    by_nodes: HashMap<(Reference, Reference), usize>,
    /// The claims that use an object, each with its number of references.
    by_claims: HashMap<Reference, HashMap<Reference, usize>>,
}

#[derive(Debug, PartialEq)]
struct Uses {
    /// A node or a claim.
    user: Reference,
    used: Box<[Reference]>,
}

impl Graph {
    pub fn is_used_by(&self, object: &Reference, node: &str) -> bool {
        let node = Reference::new(Kind::Node, "", node);
        let claims = self.by_claims.get(object).into_iter().flat_map(HashMap::keys);
        [object].into_iter().chain(claims).any(|used| self.by_nodes.contains_key(&(node.clone(), used.clone())))
    }

    fn count(&mut self, Uses { user, used }: &Uses, change: isize) {
        for object in used {
            if user.kind == Kind::Node {
                adjust(&mut self.by_nodes, (user.clone(), object.clone()), change);
                continue;
            }
            let claims = self.by_claims.entry(object.clone()).or_default();
            adjust(claims, user.clone(), change);
            if claims.is_empty() {
                self.by_claims.remove(object);
            }
        }
    }
}

impl Follow for Graph {
    type Kind = Kind;

    fn sources() -> Vec<(Kind, &'static str)> {
        vec![
            (Kind::Pod, "/registry/pods/"),
            (Kind::PersistentVolume, "/registry/persistentvolumes/"),
            (Kind::VolumeAttachment, "/registry/volumeattachments/"),
            (Kind::ResourceSlice, "/registry/resourceslices/"),
            (Kind::PodCertificateRequest, "/registry/podcertificaterequests/"),
        ]
    }

    fn update(&mut self, kind: Kind, namespace: &str, name: &str, object: Option<&Value>) {
        let source = Reference::new(kind, namespace, name);
        if let Some(old) = self.sources.remove(&source) {
            self.count(&old, -1);
        }
        if let Some(new) = object.and_then(|object| Uses::of(&source, object)) {
            self.count(&new, 1);
            self.sources.insert(source, new);
        }
    }
}

impl Uses {
    /// Returns `None` for an object that is bound to no node or claim.
    fn of(source: &Reference, object: &Value) -> Option<Self> {
        let spec = object.sub("spec");
        let (user, mut used) = if source.kind == Kind::PersistentVolume {
            // Anyone can name a volume in a claim, so only the volume's side of the binding counts.
            let claim = spec.get("claimRef")?;
            let claim = Reference::new(Kind::PersistentVolumeClaim, claim.text("namespace"), claim.text("name"));
            (claim, references::of_volume(spec))
        } else {
            let node = Some(spec.text("nodeName")).filter(|name| !name.is_empty())?;
            // A node creates mirror Pods itself, so they must not give it access to anything else.
            let grants = source.kind == Kind::Pod && object.annotation(MIRROR).is_none();
            (Reference::new(Kind::Node, "", node), if grants { references::of_pod(object) } else { Vec::new() })
        };
        used.push(source.clone());
        Some(Uses { user, used: used.into() })
    }
}

/// Changes a count, and removes it when it reaches zero.
fn adjust<K: Eq + Hash>(counts: &mut HashMap<K, usize>, key: K, change: isize) {
    let mut entry = match counts.entry(key) {
        Entry::Occupied(entry) => entry,
        Entry::Vacant(entry) => entry.insert_entry(0),
    };
    *entry.get_mut() = entry.get().saturating_add_signed(change);
    if *entry.get() == 0 {
        entry.remove();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn access_ends_with_the_last_pod_and_nothing_is_retained() {
        let pod = br#"{"metadata":{"namespace":"n"},"spec":{"nodeName":"a","volumes":[{"persistentVolumeClaim":{"claimName":"c"}}]}}"#;
        let volume = br#"{"spec":{"claimRef":{"namespace":"n","name":"c"},"rbd":{"secretRef":{"name":"s"}}}}"#;
        let (mut graph, secret) = (Graph::default(), Reference::new(Kind::Secret, "n", "s"));
        graph.update(Kind::PersistentVolume, "", "v", json::parse(volume).ok().as_ref());
        for name in ["p", "p", "q"] {
            graph.update(Kind::Pod, "n", name, json::parse(pod).ok().as_ref());
        }
        for name in ["p", "q"] {
            assert!(graph.is_used_by(&secret, "a") && !graph.is_used_by(&secret, "b"));
            graph.update(Kind::Pod, "n", name, None);
        }
        assert!(!graph.is_used_by(&secret, "a"));
        graph.update(Kind::PersistentVolume, "", "v", None);
        assert_eq!(graph, Graph::default());
    }
}
