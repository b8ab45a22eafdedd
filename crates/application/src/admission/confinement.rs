//! Records that a tenant member has written an Application or one of its sources, and protects that record.

use client::Resource;
use object::Value;
use runtime::admission::Request;
pub use runtime::internal::confinement::Author;
use runtime::internal::confinement::{record, require, warning};

use crate::api::confinement::is_confined;
use crate::api::kinds::{APPLICATIONS, DEFINITION_REVISIONS, POLICIES, REVISIONS, WORKFLOWS};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec::list;
use crate::definition::kind::DefinitionKind;

/// Returns whether the outcome of a write depends on its [`Author`].
pub fn concerns(request: &Request<'_>, object: &Value) -> bool {
    is_source(request) || is_revision(request) || changes_workflow_context(request, object)
}

/// Sets, retains or lifts the record. Returns whether the object changed. Repeating the call changes nothing.
///
/// # Errors
///
/// The reason why the confinement cannot be lifted.
pub fn mutate(request: &Request<'_>, object: &mut Value, author: Author) -> Result<bool, String> {
    if !is_source(request) || !request.subresource.is_empty() {
        return Ok(false);
    }
    record(request.old, object, author)
}

/// Rejects a member's write that would reach an Application without leaving the record.
///
/// # Errors
///
/// The reason for rejecting the write.
pub fn validate(request: &Request<'_>, object: &Value, author: Author) -> Result<(), String> {
    if changes_workflow_context(request, object) {
        // A TenantResource without a ServiceAccount writes as the manager.
        let is_replicated = author == Author::Controller && object.label(keeper::tracking::MANAGED_BY).is_some();
        return match author == Author::Member || is_replicated {
            true => Err("the context of a workflow is written by the Application controller only".to_owned()),
            false => Ok(()),
        };
    }
    if author != Author::Member {
        Ok(())
    } else if is_revision(request) {
        Err("revisions in a tenant are written by the Application controller only".to_owned())
    } else if !request.subresource.is_empty() && !request.old.is_some_and(is_confined) {
        Err(format!("only administrators can change the status, because this {} is not confined", request.kind))
    } else if request.subresource.is_empty() {
        require(object, author)
    } else {
        Ok(())
    }
}

/// Returns the warnings for a write of an Application. With `authenticates`, admission sets the user name itself.
pub fn warnings(request: &Request<'_>, application: &Value, author: Author, authenticates: bool) -> Vec<String> {
    if !is_confined(application) {
        return Vec::new();
    }
    let change = warning("Application", request.old, application, author);
    let keys =
        [(author != Author::Anyone).then_some(names::SERVICE_ACCOUNT), (!authenticates).then_some(names::USERNAME)]
            .into_iter()
            .flatten();
    let ignored = keys
        .filter(|key| application.annotation(key).is_some_and(|value| !value.is_empty()))
        .map(|key| format!("the annotation {key} has no effect: a confined Application is deployed as its tenant"));
    ignored.chain(change).collect()
}

/// Returns Applications, the kinds that they are rendered from, and the revisions of both.
pub fn executed_kinds() -> Vec<Resource> {
    let definitions = DefinitionKind::ALL.map(DefinitionKind::resource);
    [APPLICATIONS, POLICIES, WORKFLOWS, REVISIONS, DEFINITION_REVISIONS].into_iter().chain(definitions).collect()
}

/// Returns whether a request is for an Application or a kind that Applications are rendered from.
fn is_source(request: &Request<'_>) -> bool {
    let definitions = DefinitionKind::ALL.map(DefinitionKind::resource);
    request.group == APPLICATIONS.group
        && ([&APPLICATIONS, &POLICIES, &WORKFLOWS].iter().any(|kind| kind.plural == request.resource)
            || definitions.iter().any(|kind| kind.plural == request.resource))
}

fn is_revision(request: &Request<'_>) -> bool {
    request.group == APPLICATIONS.group
        && [&REVISIONS, &DEFINITION_REVISIONS].iter().any(|kind| kind.plural == request.resource)
}

/// Returns whether a write changes the step outputs that a running workflow has stored in a ConfigMap.
fn changes_workflow_context(request: &Request<'_>, object: &Value) -> bool {
    fn outputs(store: &Value) -> (Vec<&Value>, Option<&Value>) {
        let owners = list(store, &["metadata", "ownerReferences"]).iter();
        let owners = owners.filter(|owner| owner.kind() == "Application");
        (owners.collect(), store.at(&["data", "vars"]))
    }
    (request.group, request.resource) == ("", "configmaps")
        && object.name().starts_with("workflow-")
        && !outputs(object).0.is_empty()
        && request.old.map(outputs) != Some(outputs(object))
}

#[cfg(test)]
mod tests {
    use super::Author::{Administrator, Controller, Member};
    use super::*;
    use object::{map, yaml};
    use runtime::internal::confinement::{CONFINED, UNCONFINE};

    const LABEL: [&str; 3] = ["metadata", "labels", CONFINED];
    const ANNOTATION: [&str; 3] = ["metadata", "annotations", UNCONFINE];

    fn request<'a>(resource: &'a str, subresource: &'a str, old: Option<&'a Value>) -> Request<'a> {
        Request {
            operation: if old.is_some() { "UPDATE" } else { "CREATE" },
            group: if resource == "configmaps" { "" } else { "core.oam.dev" },
            resource,
            kind: "Kind",
            subresource,
            namespace: "n",
            name: "a",
            user: "u",
            groups: &[],
            old,
            now: jiff::Timestamp::UNIX_EPOCH,
        }
    }

    /// Returns an object of generation 3. An empty label or annotation is omitted.
    fn object((label, annotation): (&str, &str)) -> Value {
        let mut object = Value::from(map! { "metadata" => map! { "generation" => 3 } });
        for (path, value) in [(LABEL, label), (ANNOTATION, annotation)].into_iter().filter(|it| !it.1.is_empty()) {
            object.set_at(&path, value.into());
        }
        object
    }

    #[test]
    fn only_an_administrators_review_lifts_the_confinement() {
        let (plain, confined, lifted) = (("", ""), ("true", ""), ("", "3"));
        for (author, old, new, expected) in [
            (Member, None, plain, Some(confined)),
            (Member, None, lifted, Some(confined)),
            (Member, Some(plain), plain, Some(confined)),
            (Member, Some(confined), plain, Some(confined)),
            (Member, Some(lifted), lifted, Some(confined)),
            (Member, Some(confined), lifted, None),
            (Member, Some(confined), ("false", ""), None),
            (Controller, Some(plain), plain, Some(plain)),
            (Controller, Some(confined), lifted, Some(confined)),
            (Administrator, None, plain, Some(plain)),
            (Administrator, Some(lifted), ("true", "3"), Some(confined)),
            (Administrator, Some(confined), plain, Some(confined)),
            (Administrator, Some(confined), ("false", ""), None),
            (Administrator, Some(confined), ("true", "2"), None),
            (Administrator, Some(confined), ("true", "3"), Some(lifted)),
        ] {
            for resource in ["applications", "traitdefinitions", "policies", "workflows"] {
                let (stored, mut written) = (old.map(object), object(new));
                let request = request(resource, "", stored.as_ref());
                let outcome = mutate(&request, &mut written, author).ok().map(|_| {
                    assert_eq!(mutate(&request, &mut written, author), Ok(false));
                    assert_eq!(validate(&request, &written, author), Ok(()));
                    (written.label(CONFINED).unwrap_or_default(), written.annotation(UNCONFINE).unwrap_or_default())
                });
                assert_eq!(outcome, expected, "{author:?} {old:?} {new:?}");
            }
        }
    }

    #[test]
    fn members_cannot_write_inputs_that_leave_no_record() {
        let (plain, confined) = (object(("", "")), object(("true", "")));
        let text = "{metadata: {name: workflow-a-context, ownerReferences: [{kind: Application}]}, data: {vars: x}}";
        let context = yaml::parse(text.as_bytes()).unwrap();
        for (resource, subresource, old, new, is_allowed) in [
            ("applications", "", None, &plain, false),
            ("applications", "status", Some(&plain), &confined, false),
            ("applications", "status", Some(&confined), &confined, true),
            ("applicationrevisions", "", None, &confined, false),
            ("definitionrevisions", "status", Some(&confined), &confined, false),
            ("configmaps", "", Some(&plain), &context, false),
        ] {
            let request = request(resource, subresource, old);
            assert!(concerns(&request, new));
            assert_eq!(validate(&request, new, Member).is_ok(), is_allowed, "{resource}/{subresource}");
            assert_eq!(validate(&request, new, Controller), Ok(()));
        }
        assert!(!concerns(&request("configmaps", "", Some(&context)), &context));
    }
}
