//! How keys are called in etcd.

use crate::peers::PROBE;
use bytes::Bytes;
use parking_lot::RwLock;
use store::Key;

/// The location of the store's internal keys, below the prefix.
const OWN: &str = ".stanchion/";

/// Maps keys to their names in etcd, where a prefix replaces their common root.
#[derive(Debug)]
pub(crate) struct Names {
    /// The common root of all keys.
    root: String,
    /// Their prefix in etcd.
    prefix: String,
    /// The prefixes of other installations below this one, relative to it.
    nested: RwLock<Vec<String>>,
}

impl Names {
    pub(crate) fn new(root: &str, prefix: &str) -> Self {
        Names { root: root.to_owned(), prefix: prefix.to_owned(), nested: RwLock::default() }
    }

    /// A key's name in etcd; nothing for keys that do not begin as all do.
    pub(crate) fn theirs(&self, key: &str) -> Option<Bytes> {
        let rest = key.strip_prefix(&self.root)?;
        Some(Bytes::from(format!("{}{rest}", self.prefix)))
    }

    /// Returns the key for a name in etcd. Returns `None` for internal keys, and for names that the store cannot have
    /// written.
    pub(crate) fn ours(&self, name: &[u8]) -> Option<Key> {
        let rest = std::str::from_utf8(name).ok()?.strip_prefix(&self.prefix)?;
        let is_foreign = self.nested.read().iter().any(|nested| rest.starts_with(nested));
        let is_probe = rest.rsplit_once('/').is_some_and(|(_, last)| last.starts_with(PROBE));
        (!rest.starts_with(OWN) && !is_foreign && !is_probe).then(|| format!("{}{rest}", self.root).into())
    }

    /// Excludes another installation if `name` is one of its internal keys, which sort before its objects. Returns
    /// whether the installation was unknown.
    pub(crate) fn discover(&self, name: &[u8]) -> bool {
        let rest = std::str::from_utf8(name).ok().and_then(|name| name.strip_prefix(&self.prefix));
        let Some((nested, _)) = rest.and_then(|rest| rest.split_once(OWN)) else { return false };
        let is_new = nested.ends_with('/') && self.ours(name).is_some();
        if is_new {
            tracing::warn!(
                prefix = format!("{}{nested}", self.prefix),
                "ignoring another installation below this etcd prefix"
            );
            self.nested.write().push(nested.to_owned());
        }
        is_new
    }

    /// The name of something that the store keeps for itself.
    pub(crate) fn own(&self, what: &str) -> Bytes {
        Bytes::from(format!("{}{OWN}{what}", self.prefix))
    }

    /// The first name and the one after the last.
    pub(crate) fn all(&self) -> (Bytes, Bytes) {
        let mut end = self.prefix.clone().into_bytes();
        while end.last() == Some(&u8::MAX) {
            end.pop();
        }
        match end.last_mut() {
            Some(last) => *last += 1,
            // In etcd's words: all keys.
            None => end.push(0),
        }
        let start = if self.prefix.is_empty() { vec![0] } else { self.prefix.clone().into_bytes() };
        (start.into(), end.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prefix_stands_for_the_root() {
        let names = Names::new("/registry/", "/other/");
        assert_eq!(names.theirs("/registry/pods/a").unwrap(), "/other/pods/a");
        assert_eq!(names.theirs("/elsewhere"), None);
        assert_eq!(names.ours(b"/other/pods/a").as_deref(), Some("/registry/pods/a"));
        assert_eq!(names.ours(&names.own("barrier")), None);
        assert_eq!(names.ours(b"/other/\xff"), None);
        assert_eq!(names.all(), (Bytes::from("/other/"), Bytes::from("/other0")));
        assert_eq!(Names::new("", "").all(), (Bytes::from("\0"), Bytes::from("\0")));
    }
}
