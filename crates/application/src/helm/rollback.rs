//! Lets a rollback restore the objects that the revision before it had dropped. Performs no I/O.
//!
//! Helm expects those to be gone, and fails if it finds one. Those that were left to garbage collection may still
//! exist. So they are hidden until Helm creates them, which becomes a patch.

use std::collections::HashSet;

use object::Value;

use crate::api::spec::text;

/// The kind and the name of an object.
pub(super) type Name = (String, String);

pub(super) fn name_of(object: &Value) -> Name {
    (text(object, "kind"), object.name().to_owned())
}

#[derive(Default)]
pub(super) struct Rollback {
    /// The objects of the revision that a rollback would replace.
    attempted: Option<HashSet<Name>>,
    hidden: HashSet<Name>,
    /// Whether Helm has begun a rollback, which `atomic` does by itself.
    pub has_begun: bool,
}

impl Rollback {
    /// Notes the objects of a revision. Every one after the first is a rollback.
    pub fn note_revision(&mut self, objects: &[Value]) {
        let names: HashSet<Name> = objects.iter().map(name_of).collect();
        self.has_begun = self.attempted.is_some();
        self.hidden = &names - self.attempted.get_or_insert_with(|| names.clone());
    }

    pub fn hides_name(&self, name: &str) -> bool {
        self.hidden.iter().any(|(_, hidden)| hidden == name)
    }

    pub fn hides(&self, object: &Value) -> bool {
        self.hidden.contains(&name_of(object))
    }

    /// Stops hiding an object. Returns whether it was hidden.
    pub fn reveal(&mut self, object: &Value) -> bool {
        self.hidden.remove(&name_of(object))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    #[test]
    fn a_dropped_object_is_hidden_until_it_is_restored() {
        let [kept, dropped] = ["kept", "dropped"].map(|name| yaml(&format!("{{kind: A, metadata: {{name: {name}}}}}")));
        let mut rollback = Rollback::default();
        rollback.note_revision(std::slice::from_ref(&kept));
        assert!(!rollback.has_begun && !rollback.hides(&kept) && !rollback.hides(&dropped));
        rollback.note_revision(&[kept.clone(), dropped.clone()]);
        assert!(!rollback.hides(&kept) && rollback.hides(&dropped) && rollback.hides_name("dropped"));
        assert!(rollback.has_begun && rollback.reveal(&dropped) && !rollback.hides(&dropped));
    }
}
