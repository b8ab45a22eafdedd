//! Warnings that name the Kubernetes versions which have an API or a field that a request used in vain.
//!
//! They are separate from the errors and warnings of kube-apiserver, which clients may match exactly.

use crate::api::request::RequestInfo;
use crate::api::response::{Failure, Warnings};
use crate::registry::catalogue::Resource;
use kinds::internal::other_versions;
use object::internal::version::{self, Span};
use std::collections::BTreeSet;

/// The most hints about fields in one response.
const LIMIT: usize = 10;

/// Returns the warning for a write to a resource that is not served. Reads get none, because clients probe with them.
pub(super) fn for_resource(info: &RequestInfo) -> Warnings {
    let mut warnings = Warnings::default();
    if info.method != http::Method::GET
        && let Some(span) = other_versions::of_resource(&info.group, &info.version, &info.resource)
    {
        warnings.add(hint(&format!("{}/{} {}", info.group, info.version, info.resource), span));
    }
    warnings
}

/// Adds a warning for each field of another version that the warnings or the failure report as unknown.
pub(super) fn add_for_fields(resource: &Resource, failure: Option<&Failure>, warnings: &mut Warnings) {
    let message = failure.and_then(|failure| match failure {
        Failure::Status(status) => Some(status.message.as_str()),
        _ => None,
    });
    let mut paths = warnings.iter().chain(message).flat_map(unknown_paths).peekable();
    if resource.is_custom() || paths.peek().is_none() {
        return;
    }
    let Some(definition) = kinds::definitions().of_kind(&resource.group, &resource.version, &resource.kind) else {
        return;
    };
    let hint = |path: &str| {
        let span = other_versions::of_field(definition, path)?;
        Some(hint(&format!("field \"{}\"", path.trim_start_matches('.')), span))
    };
    let hints: BTreeSet<String> = paths.filter_map(hint).take(LIMIT).collect();
    warnings.extend(hints);
}

fn hint(what: &str, span: Span) -> String {
    format!("{what} exists in Kubernetes {span}, but the selected version is {}", version::selected())
}

/// Returns the paths of unknown fields in a message of the decoder or of server-side apply.
fn unknown_paths(message: &str) -> impl Iterator<Item = &str> {
    let decoded = message.split("unknown field \"").skip(1).filter_map(|rest| Some(rest.split_once('"')?.0));
    let applied = message.lines().filter_map(|line| {
        let before = line.strip_suffix(": field not declared in schema")?;
        before.rsplit(' ').next()
    });
    decoded.chain(applied)
}

#[cfg(test)]
mod tests {
    #[test]
    fn paths_are_found_in_both_kinds_of_message() {
        let paths = |message| super::unknown_paths(message).collect::<Vec<_>>();
        assert_eq!(paths(r#"strict decoding error: unknown field "a.b", unknown field "c[0].d""#), ["a.b", "c[0].d"]);
        let apply =
            "failed: errors:\n  .a: field not declared in schema\n  .b[name=\"x\"].c: field not declared in schema";
        assert_eq!(paths(apply), [".a", ".b[name=\"x\"].c"]);
        assert!(paths("unknown field \"cut off").is_empty());
    }
}
