//! The manifests of the parents in episodes.

use super::script::Script;
use crate::generate::manifests::{claim, component, config_map, object, policy, stateful_set};
use crate::id::Id;
use crate::scenario::{Operation, User};
use serde_json::{Value, json};

pub const APPLICATION: &str = "Application";
pub const REPLICATION: &str = "GlobalTenantResource";

/// An Application, or a GlobalTenantResource with the scope None, which follow the same rules of deletion.
pub struct Parent {
    pub id: Id,
    pub annotations: Value,
    /// The names of the objects that its policy orphans.
    pub orphans: Vec<&'static str>,
    /// The other policies of an Application.
    pub policies: Vec<Value>,
    /// The path of a ConfigMap that it always declares.
    base: String,
}

/// How objects leave a parent.
#[derive(Clone, Copy, PartialEq)]
pub enum Removal {
    Edit,
    Deletion,
    Foreground,
}

impl Removal {
    pub fn pick(script: &mut Script) -> Self {
        script.dice.pick(&[Removal::Edit, Removal::Edit, Removal::Deletion, Removal::Foreground])
    }
}

impl Parent {
    pub fn new(script: &Script, kind: &str, name: &str) -> Self {
        let path = if kind == APPLICATION { script.path(name) } else { format!("{}-{name}", script.name) };
        let base = script.path(&format!("{name}-base"));
        Parent { id: Id::new(kind, &path), annotations: json!({}), orphans: Vec::new(), policies: Vec::new(), base }
    }

    pub fn pick(script: &mut Script) -> Self {
        let kind = script.dice.pick(&[APPLICATION, REPLICATION]);
        Parent::new(script, kind, "parent")
    }

    /// Returns the version that declares some objects.
    pub fn declaring(&self, objects: &[Value]) -> Value {
        let base = config_map(&self.base, json!({}));
        let spec =
            if self.id.kind == APPLICATION { self.application(base, objects) } else { self.replication(base, objects) };
        let fields = json!({"metadata": {"annotations": self.annotations}, "spec": spec});
        object(&self.id.kind, &format!("{}/{}", self.id.namespace, self.id.name), fields)
    }

    /// Declares some objects, and waits until they exist.
    pub fn deploy(&self, script: &mut Script, objects: &[Value]) {
        script.apply(self.declaring(objects));
        objects.iter().for_each(|object| script.expect_existence(&Id::of(object), true));
    }

    /// Promises that it holds a deletion. A backup of a replication has no record of that.
    pub fn expect_hold(&self, script: &mut Script) {
        if self.id.kind == REPLICATION {
            script.exclude_restore();
        }
        script.expect(&self.id, with_condition("DeletionHeld", "True"));
    }

    /// Promises that it holds an object for a reason.
    pub fn expect_held(&self, script: &mut Script, name: &str, reason: &str) {
        self.expect_hold(script);
        let status = match self.id.kind.as_str() {
            APPLICATION => json!({"heldDeletions": {"objects": [{"name": name, "reason": reason}]}}),
            _ => json!({"processedItems": [{"name": name, "status": {"hold": {"reason": reason}}}]}),
        };
        script.expect(&self.id, json!({"status": status}));
    }

    /// Returns the operation that removes all its objects.
    pub fn withdrawal(&self, removal: Removal) -> Operation {
        match removal {
            Removal::Edit => Operation::Apply(self.declaring(&[])),
            Removal::Deletion => Operation::Delete(self.id.clone()),
            Removal::Foreground => Operation::Foreground(self.id.clone()),
        }
    }

    /// Removes all its objects in any way, and returns which.
    pub fn withdraw(&self, script: &mut Script) -> Removal {
        let removal = Removal::pick(script);
        script.act(User::Admin, self.withdrawal(removal));
        if removal != Removal::Edit {
            script.expect_existence(&self.id, false);
        }
        removal
    }

    fn application(&self, base: Value, objects: &[Value]) -> Value {
        let mut components = vec![component("base", vec![base])];
        components.extend((!objects.is_empty()).then(|| component("main", objects.to_vec())));
        let rules = json!({"rules": [{"selector": {"resourceNames": self.orphans}, "propagation": "orphan"}]});
        let mut policies = self.policies.clone();
        policies.extend((!self.orphans.is_empty()).then(|| policy("orphans", "garbage-collect", rules)));
        json!({"components": components, "policies": policies})
    }

    fn replication(&self, base: Value, objects: &[Value]) -> Value {
        let is_orphaned = |object: &&Value| self.orphans.iter().any(|name| object["metadata"]["name"] == *name);
        let (orphaned, mut removed): (Vec<_>, Vec<_>) = objects.iter().partition(is_orphaned);
        removed.push(&base);
        let block = |items, deletion| {
            let policy = json!({"creation": "Merge", "deletion": deletion, "protect": false});
            json!({"rawItems": items, "policy": policy})
        };
        let blocks = [block(removed, "Remove"), block(orphaned, "Orphan")];
        json!({"resyncPeriod": "24h", "scope": "None", "resources": blocks})
    }
}

/// Returns the Application `shop` of an episode.
pub fn shop(script: &Script, spec: Value) -> Value {
    object(APPLICATION, &script.path("shop"), json!({"spec": spec}))
}

/// Returns a version of that Application with only the ConfigMap `settings`.
pub fn plain_shop(script: &Script, version: &str) -> Value {
    shop(script, json!({"components": [versioned("settings", version)]}))
}

/// Returns the IDs of that Application and that ConfigMap.
pub fn shop_ids(script: &Script) -> (Id, Id) {
    (script.id(APPLICATION, "shop"), script.id("ConfigMap", "settings"))
}

/// Returns a component with one ConfigMap of the same name.
pub fn versioned(name: &str, version: &str) -> Value {
    component(name, vec![config_map(name, json!({"version": version}))])
}

/// Returns the definition of the type `store`, which renders some objects.
pub fn definition(script: &Script, objects: &[Value]) -> Value {
    let field = |(index, object)| {
        if index == 0 { format!("output: {object}\n") } else { format!("outputs: n{index}: {object}\n") }
    };
    let template = String::from_iter(objects.iter().enumerate().map(field));
    let spec = json!({"workload": {"type": "autodetects.core.oam.dev"}, "schematic": {"cue": {"template": template}}});
    object("ComponentDefinition", &script.path("store"), json!({"spec": spec}))
}

/// Returns a definition with a template in CUE.
pub fn cue_definition(script: &Script, kind: &str, name: &str, template: &str) -> Value {
    object(kind, &script.path(name), json!({"spec": {"schematic": {"cue": {"template": template}}}}))
}

/// Returns the step of a workflow that applies a component.
pub fn deployment_of(component: &str) -> Value {
    json!({"name": component, "type": "apply-component", "properties": {"component": component}})
}

/// Returns the step of a workflow that fails, because it waits in vain.
pub fn failing_step() -> Value {
    json!({"name": "wait-in-vain", "type": "suspend", "timeout": "3s"})
}

/// Returns the pattern of an Application in a phase.
pub fn in_phase(phase: &str) -> Value {
    json!({"status": {"status": phase}})
}

/// Returns the pattern of an object with a condition.
pub fn with_condition(kind: &str, status: &str) -> Value {
    json!({"status": {"conditions": [{"type": kind, "status": status}]}})
}

/// Returns the StatefulSet `db`, whose claims are named `state-db-N`.
pub fn database(script: &Script, when_deleted: &str, password: Option<&str>) -> Value {
    script.placed(stateful_set("db", when_deleted, password))
}

pub fn claims<const COUNT: usize>(script: &Script, names: [&str; COUNT]) -> [Value; COUNT] {
    names.map(|name| claim(&script.path(name)))
}

pub fn password(script: &Script, name: &str) -> Value {
    object("Secret", &script.path(name), json!({"stringData": {"password": "example"}}))
}
