//! Suggestions for misspelt types.

use std::sync::LazyLock;

use object::Value;

use super::catalog::{Catalogue, SYSTEM_NAMESPACE};
use super::kind::DefinitionKind;
use super::library;
use crate::api::spec::bare;
use crate::api::suggestion::did_you_mean;

/// The descriptions of the types that the controller implements itself.
pub(crate) static NATIVE: LazyLock<Vec<Value>> = LazyLock::new(library::native);

/// Returns the end of an error message that suggests the nearest type which a namespace can use.
pub(crate) fn nearest_type(catalogue: &Catalogue, of: DefinitionKind, namespace: &str, written: &str) -> String {
    let kind = of.resource().kind;
    let stored = [namespace, SYSTEM_NAMESPACE].map(|namespace| catalogue.cache(of).in_namespace(namespace)).concat();
    let built_in = library::all().chain(NATIVE.iter()).filter(|it| it.str_at(&["kind"]) == Some(&kind));
    let names: Vec<&str> = built_in.map(Value::name).collect();
    did_you_mean(bare(written), stored.iter().map(|it| it.name()).chain(names))
}
