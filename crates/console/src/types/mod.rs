//! The types of the responses, with the fields that the page reads. A test generates `assets/types.d.ts` from them.
//!
//! The operations return the dynamic JSON that the commands print. A debug build checks each response against its type,
//! so a change of an operation fails the browser tests, and a change of a type fails the page's type check.

#![allow(dead_code, reason = "the page reads the fields")]

use object::Value;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

/// Defines types, and a function that returns their TypeScript declarations.
macro_rules! declare {
    ($($keyword:tt $name:ident $body:tt)*) => {
        $(
            #[derive(serde::Deserialize)]
            #[cfg_attr(test, derive(ts_rs::TS))]
            #[serde(rename_all = "camelCase")]
            pub(crate) $keyword $name $body
        )*

        #[cfg(test)]
        pub(super) fn declarations(config: &ts_rs::Config) -> Vec<String> {
            vec![$(<$name as ts_rs::TS>::decl(config)),*]
        }
    };
}

mod applications;
mod common;
mod tenants;
mod timeline;

pub(crate) use applications::{
    ApplicationPermissions, ApplicationStatus, ApplicationSummary, Comparison, PodDetails, Release, RevisionHistory,
    RollbackPreview,
};
pub(crate) use common::{Failure, Hunk, ObjectKey, Ownership, Permission, Seen, Session};
pub(crate) use tenants::{PermitSummary, Review, TenantDirectory, TenantOverview, Usage};
pub(crate) use timeline::{TimelineAdditions, TraceReport, TraceWrite};

/// A list that the caller may be unable to read.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Part<T> {
    visible: bool,
    reason: Option<String>,
    items: Option<Vec<T>>,
}

/// Any value.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(type = "unknown"))]
pub(crate) struct Json(IgnoredAny);

/// Returns a response unchanged. A debug build asserts that it has the type `T`.
pub(crate) fn checked<T: DeserializeOwned>(response: Value) -> Value {
    debug_assert_eq!(mismatch::<T>(&object::json::to_string(&response)), None);
    response
}

/// Like [`checked`], for a response that is already serialized.
pub(crate) fn checked_json<T: DeserializeOwned>(response: String) -> String {
    debug_assert_eq!(mismatch::<T>(&response), None);
    response
}

fn mismatch<T: DeserializeOwned>(json: &str) -> Option<String> {
    let error = serde_json::from_str::<T>(json).err()?;
    Some(format!("the response is not a {}: {error}", std::any::type_name::<T>()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ts_rs::TS;

    const UPDATE: &str = "STANCHION_UPDATE=1 cargo test -p console";

    #[test]
    fn the_declarations_of_the_page_are_current() {
        let config = &ts_rs::Config::default();
        let lines = [
            vec![format!("// Generated from src/types by `{UPDATE}`.\n"), Part::<()>::decl(config), Json::decl(config)],
            common::declarations(config),
            applications::declarations(config),
            tenants::declarations(config),
            timeline::declarations(config),
        ];
        let generated = lines.concat().join("\n") + "\n";
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/assets/types.d.ts");
        if std::env::var_os("STANCHION_UPDATE").is_some() {
            std::fs::write(path, &generated).unwrap();
        }
        assert!(std::fs::read_to_string(path).unwrap() == generated, "run {UPDATE}");
    }

    #[test]
    fn a_missing_field_is_a_mismatch() {
        assert_eq!(mismatch::<Failure>(r#"{"code":1,"message":"","other":1}"#), None);
        assert!(mismatch::<Failure>(r#"{"code":1}"#).unwrap().contains("missing field `message`"));
    }
}
