//! Kubernetes objects as dynamic values.
//!
//! The object model that the API server, its libraries and its controllers share:
//!
//! * [`Value`] and [`Map`]: one JSON value, integers and floats apart as Go keeps them, keys sorted;
//! * [`json`]: reading with Go's error texts and duplicate detection, writing as Go writes;
//! * [`go`]: Go's ways to print a value (`%v`, `%#v`, `strconv.Quote`), which error messages carry; [`duration`], its way to
//!   write durations;
//! * [`field`]: paths and [`field::FieldError`], the one type of error about a part of an object;
//! * [`yaml`]: reading YAML 1.1 as Go programs do;
//! * [`metadata`], [`names`]: the rules that hold for every kind; [`webhook`]: those for places of webhooks, with [`url`];
//! * [`selector`]: label and field selectors;
//! * [`status`]: the `Status` response to a failed request.
//!
//! ```
//! use object::{json, Value};
//! let pod = json::parse(br#"{"metadata": {"name": "a"}, "spec": {"replicas": 3}}"#).unwrap();
//! assert_eq!(pod.at(&["spec", "replicas"]), Some(&Value::Int(3)));
//! assert_eq!(json::to_string(&pod), r#"{"metadata":{"name":"a"},"spec":{"replicas":3}}"#);
//! ```
//!
//! The crate knows nothing of HTTP, storage, kinds or schemas.

mod configuration;
pub mod duration;
mod error_limit;
pub mod field;
pub mod go;
pub mod json;
mod key;
mod members;
pub mod metadata;
pub mod names;
mod scan;
pub mod selector;
mod spelling;
pub mod status;
mod told;
pub mod url;
mod value;
mod version;
pub mod webhook;
mod wildcard;
pub mod yaml;

pub use members::Map;
pub use status::Status;
pub use told::Told;
pub use value::Value;

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    /// The reader of all configuration files.
    pub mod configuration {
        pub use crate::configuration::{Error, File, read};
    }
    /// One limit on the errors of all validators.
    pub mod error_limit {
        pub use crate::error_limit::{MAX_BYTES, limited, tentative};
    }
    /// Fast comparisons of field names.
    pub mod key {
        pub use crate::key::{order, same};
    }
    /// Searching text eight bytes at a time.
    pub mod scan {
        pub use crate::scan::{equal, position};
    }
    /// Suggestions for misspelt names.
    pub mod spelling {
        pub use crate::spelling::{distance, nearest};
    }
    /// The Kubernetes version of this process, its feature gates and its behaviors.
    pub mod version {
        pub use crate::version::*;
    }

    /// Patterns in which only `*` is special.
    pub mod wildcard {
        pub use crate::wildcard::matches;
    }
}
