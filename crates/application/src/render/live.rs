//! The live objects of a component.

use object::{Map, Value, map};

/// Live objects of a component, as templates see them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Live {
    /// The workload.
    pub output: Value,
    /// Further objects, by name.
    pub outputs: Map,
}

impl Live {
    /// Puts the objects into a context.
    pub fn put_into(&self, context: &mut Value) {
        context.set_at(&["output"], self.output.clone());
        context.set_at(&["outputs"], self.outputs.clone().into());
    }

    /// The objects alone.
    pub fn to_value(&self) -> Value {
        map! { "output" => self.output.clone(), "outputs" => self.outputs.clone() }.into()
    }
}
