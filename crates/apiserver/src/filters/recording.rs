//! Adds the head and the result of a request to the trace. Bodies are never recorded.

use super::{Head, Origin};
use crate::api::request::{RequestInfo, Verb};
use crate::api::response::{Failure, Warnings};
use crate::api::tracer;
use crate::auth::UserInfo;
use crate::registry::Registry;
use crate::registry::strategy::unknown_field;
use confidential::Exposure;
use http::header::{CONTENT_TYPE, USER_AGENT};
use trace::record::PatchType;
use trace::remarks::Remarks;

/// The length in bytes at which a text from a client or an error message is cut.
const MAX_TEXT: usize = 512;

/// Records the client's request.
pub(super) fn request(head: Head<'_>, sender: &UserInfo) {
    let Head { info, query, .. } = head;
    tracer::amend(|record| {
        record.user = cut(&sender.name);
        record.agent = cut(head.header(USER_AGENT));
        record.builtin = head.origin != Origin::Network;
        if !info.is_resource {
            (record.verb, record.path) = (cut(&info.method.as_str().to_ascii_lowercase()), cut(&info.path));
            return;
        }
        record.verb = info.verb.name().to_owned();
        (record.group, record.version) = (cut(&info.group), cut(&info.version));
        (record.resource, record.subresource) = (cut(&info.resource), cut(&info.subresource));
        (record.namespace, record.name) = (cut(&info.namespace), cut(&info.name));
        record.manager = cut(query.get("fieldManager").unwrap_or_default());
        record.dry_run = query.get("dryRun").is_some();
        record.patch = patch_type(head.header(CONTENT_TYPE)).filter(|_| info.verb == Verb::Patch);
    });
}

/// Records the user that the request acts as.
pub(super) fn effective_user(user: &UserInfo) {
    tracer::amend(|record| {
        if record.user != user.name {
            record.impersonator = std::mem::replace(&mut record.user, cut(&user.name));
        }
    });
}

/// Records why a request failed.
pub(super) fn failure(registry: &Registry, head: Head<'_>, body: &[u8], failure: &Failure) {
    let (reason, message, name) = match failure {
        Failure::Status(status) => {
            (status.reason, status.message.as_str(), status.details.as_ref().map(|details| details.name.as_str()))
        }
        Failure::Object(_, status) => {
            let text = |key| status.str_at(&[key]).unwrap_or_default();
            (text("reason"), text("message"), status.str_at(&["details", "name"]))
        }
        Failure::Text(_, text) => ("", text.trim_end(), None),
        Failure::Busy => ("TooManyRequests", "", None),
    };
    let may_quote = confidential::may_quote_object(!head.parts.method.is_safe(), failure.code());
    let is_safe = !(may_quote && (carries_secrets(head.info, body) || is_encrypted(registry, head.info)))
        && !confidential::mentions_secret(message.as_bytes());
    // A missing namespace is reported with its own name.
    let names_object = head.info.verb == Verb::Create && head.info.name.is_empty() && failure.code() != 404;
    tracer::amend(|record| {
        record.reason = cut(reason);
        record.message = if is_safe { cut(message) } else { String::new() };
        record.body_name = cut(name.filter(|_| names_object).unwrap_or_default());
    });
}

/// Records the warnings of a response, unless they could quote a masked value.
pub(super) fn warnings(registry: &Registry, head: Head<'_>, body: &[u8], warnings: &Warnings) {
    if warnings.iter().next().is_none() || carries_secrets(head.info, body) || is_encrypted(registry, head.info) {
        return;
    }
    tracer::remark(|remarks| {
        let pruned: Vec<String> = remarks.pruned.iter().map(|path| unknown_field(path)).collect();
        let is_new = |text: &&str| !pruned.iter().any(|known| known == text);
        let mut texts = warnings.iter().filter(is_new).filter(|text| !confidential::mentions_secret(text.as_bytes()));
        remarks.warnings = texts.by_ref().take(Remarks::LIMIT).map(cut).collect();
        remarks.truncated |= texts.next().is_some();
    });
}

/// Returns whether a request may send or load the value of a Secret, which an error could quote.
pub(super) fn carries_secrets(info: &RequestInfo, body: &[u8]) -> bool {
    confidential::carries_secrets(&info.group, &info.resource, &info.subresource)
        || confidential::mentions_secret(body)
        // A body that does not parse can have the field without a colon after it.
        || memchr::memmem::find(body, b"stringData").is_some()
}

fn is_encrypted(registry: &Registry, info: &RequestInfo) -> bool {
    let (Some(tracer), catalogue) = (registry.tracer.get(), registry.catalogue()) else { return false };
    let resource = catalogue.resource(&info.group, &info.version, &info.resource);
    resource.is_some_and(|it| tracer.exposure(&info.group, &info.resource, &it.storage.prefix) == Exposure::Encrypted)
}

fn patch_type(content_type: &str) -> Option<PatchType> {
    match content_type.strip_prefix("application/")?.split_once('+')?.0 {
        "json-patch" => Some(PatchType::Json),
        "merge-patch" => Some(PatchType::Merge),
        "strategic-merge-patch" => Some(PatchType::Strategic),
        "apply-patch" => Some(PatchType::Apply),
        _ => None,
    }
}

fn cut(text: &str) -> String {
    text[..text.floor_char_boundary(MAX_TEXT)].to_owned()
}
