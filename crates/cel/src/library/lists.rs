//! The list libraries that Kubernetes added after 1.33.

use super::{Library, Version};
use crate::env::{FunctionDecl, OverloadDecl};
use crate::types::Type;

/// The function that the `sortBy` macro calls with a list and its keys.
pub(crate) const SORT_BY_KEYS: &str = "@sortByAssociatedKeys";

const EXTENSION_INTRODUCED: Version = Version(1, 34);

/// Returns whether this process has the list extension, and with it the `sortBy` macro.
pub(crate) fn has_extension() -> bool {
    EXTENSION_INTRODUCED <= Version::selected()
}

/// The list extension of cel-go, version 3.
pub(super) fn extension() -> Library {
    use Type::{Bool, Bytes, Double, Duration, Dyn, Int, String, Timestamp, Uint};
    let list = || Type::list(Type::param("T"));
    let ordered = [Int, Uint, Double, Bool, Duration, Timestamp, String, Bytes];
    let sort = ordered.iter().map(|element| {
        let list = Type::list(element.clone());
        OverloadDecl::member(format!("list_{}_sort", element.runtime_name()), [list.clone()], list)
    });
    let sort_by_keys = ordered.iter().map(|key| {
        let id = format!("list_{}_sortByAssociatedKeys", key.runtime_name());
        OverloadDecl::member(id, [list(), Type::list(key.clone())], list())
    });
    let functions = vec![
        FunctionDecl::new("slice", [OverloadDecl::member("list_slice", [list(), Int, Int], list())]),
        FunctionDecl::new(
            "flatten",
            [
                OverloadDecl::member("list_flatten", [Type::list(list())], list()),
                OverloadDecl::member("list_flatten_int", [Type::list(Dyn), Int], Type::list(Dyn)),
            ],
        ),
        FunctionDecl::new("sort", sort),
        FunctionDecl::new(SORT_BY_KEYS, sort_by_keys),
        FunctionDecl::new("lists.range", [OverloadDecl::global("lists_range", [Int], Type::list(Int))]),
        FunctionDecl::new("reverse", [OverloadDecl::member("list_reverse", [list()], list())]),
        FunctionDecl::new("distinct", [OverloadDecl::member("list_distinct", [list()], list())]),
    ];
    Library::new("cel.lib.ext.lists", EXTENSION_INTRODUCED, functions)
}

/// `includes`, from version 1 of the Kubernetes list library.
pub(super) fn includes() -> Library {
    let overload = OverloadDecl::member("list_includes_dyn_dyn", [Type::Dyn, Type::Dyn], Type::Bool);
    Library::new("kubernetes.lists.includes", Version(1, 37), vec![FunctionDecl::new("includes", [overload])])
}
