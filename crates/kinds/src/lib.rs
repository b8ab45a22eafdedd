//! The catalogue of built-in kinds: names, scope, schema, list keys, defaults, checks, table columns.
//!
//! Everything that a Kubernetes API server of the selected version knows about its own kinds, as data and pure functions:
//!
//! * [`resources`], [`find`]: the [`Resource`]s, their versions, verbs, subresources, columns and [`Strategy`];
//! * [`definitions()`]: the published types with their list keys, merge keys and defaults;
//! * [`decode`], [`decode_text`], [`finish`]: decode JSON into a built-in type like Go's decoder, with its messages,
//!   and produce the stored form; [`conform`]: reads the result of a strategic merge patch like upstream's converter;
//! * [`protobuf`]: objects from the form that typed Go clients send;
//! * [`mod@expressions`]: where CEL expressions are, for a compiler that comes from outside;
//! * [`mod@table`], [`mod@scale`], [`mod@admission`]: table cells, the `scale` subresource, and the mutations of the
//!   simple admission plugins.
//!
//! ```
//! use object::json;
//! let (resource, version) = kinds::find("", "v1", "configmaps").unwrap();
//! assert_eq!((resource.kind, resource.namespaced), ("ConfigMap", true));
//! let body = json::parse(br#"{"metadata": {"name": "a"}, "data": {"k": 1}}"#).unwrap();
//! let error = kinds::decode(version.definition().unwrap(), body).unwrap_err();
//! assert_eq!(error, "json: cannot unmarshal number into Go struct field ConfigMap.data of type string");
//! ```
//!
//! The crate knows nothing of HTTP and storage; the time is passed in.

pub mod admission;
pub mod approval;
mod catalogue;
mod check;
mod claim;
mod columns;
mod conditions;
mod decode;
pub mod definitions;
pub mod ephemeral;
mod equality;
pub mod expressions;
pub mod finalize;
pub mod gates;
mod go_time;
mod gostruct;
mod groups;
pub mod net;
mod other_versions;
mod patch_schema;
pub mod pem;
mod pod;
mod prerelease;
pub mod protobuf;
pub mod quantity;
pub mod read;
mod repeats;
pub mod resize;
mod resource;
pub mod scale;
pub mod table;

pub use catalogue::{TOKEN_REQUEST, find, find_kind, group_versions, groups, in_group, optional, resources};
pub use decode::{Decoded, Issue, conform, decode, decode_text, drop_empty, finish};
pub use definitions::{Definition, definitions};
pub use groups::flowcontrol::bootstrap::{flow_schemas, priority_levels};
pub use groups::scheduling::system_priority;
pub use patch_schema::PatchSchema;
pub use resource::{
    ALL_VERBS, CHANGE_VERBS, Column, CompiledChecks, Context, Conversion, Ended, Generation, MetadataChecks, Parts,
    Propagation, Resource, SelectableField, Storage, Strategy, Subresource, User, Version,
};

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::gostruct::shown_metadata;

    /// The rules that compare the resize of a Pod with its Node.
    pub mod node_fit {
        pub use crate::admission::node_fit::{Misfit, misfit, required_features};
    }

    /// The alpha and beta resources that `--runtime-config` enables.
    pub mod prerelease {
        pub use crate::catalogue::all_groups;
        pub use crate::prerelease::{passes_gate, resources};
    }

    /// The Kubernetes versions that have the features that the selected one lacks.
    pub mod other_versions {
        pub use crate::other_versions::{of_field, of_kind, of_resource, resources};
    }
}
