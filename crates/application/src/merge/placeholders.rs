//! Charts declare some fields empty for a hook or a controller to fill in. Applying them again must not erase the result.

use std::borrow::Cow;

use object::Value;

use super::normalize::{self, is_core};
use crate::api::metadata::Object;
use crate::api::names;

/// Replaces the placeholders in an object of a Helm release with their live values.
pub(crate) fn fill(wanted: &mut Cow<'_, Value>, live: Option<&Value>) {
    let Some(live) = live.filter(|_| wanted.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER)) else { return };
    match wanted.kind() {
        // Helm's remedy for a removed API is to edit the stored manifest, and a manual operation supersedes a revision.
        "Secret" if is_intact_revision(live) => {
            for path in [&["data", "release"][..], &["metadata", "labels", "status"]] {
                wanted.to_mut().set_at(path, live.at(path).cloned().unwrap_or_default());
            }
        }
        "Secret" if is_core(wanted, "Secret") => {
            *wanted = Cow::Owned(normalize::manifest(wanted.as_ref().clone()));
            let data = wanted.to_mut().get_mut("data").and_then(Value::as_object_mut);
            for (key, value) in data.into_iter().flat_map(|data| data.iter_mut()) {
                take_if_empty(value, live.at(&["data", key]));
            }
        }
        "ClusterRole" if wanted.get("aggregationRule").is_some() => {
            if let Some(rules) = wanted.to_mut().get_mut("rules") {
                take_if_empty(rules, live.get("rules"));
            }
        }
        "MutatingWebhookConfiguration"
        | "ValidatingWebhookConfiguration"
        | "APIService"
        | "CustomResourceDefinition" => {
            fill_bundles(wanted.to_mut(), live);
        }
        _ => {}
    }
}

/// Returns whether a Secret holds a compressed revision of Helm that has been deployed.
fn is_intact_revision(secret: &Value) -> bool {
    // The header of gzip, encoded twice in base64.
    const HEADER: &str = "SDRzSU";
    secret.str_at(&["type"]) == Some("helm.sh/release.v1")
        && matches!(secret.label("status"), Some("deployed" | "superseded"))
        && secret.str_at(&["data", "release"]).is_some_and(|data| data.starts_with(HEADER))
}

fn fill_bundles(wanted: &mut Value, live: &Value) {
    match wanted {
        Value::Object(fields) => {
            for (key, value) in fields.iter_mut() {
                match live.get(key) {
                    live if key == "caBundle" => take_if_empty(value, live),
                    Some(live) if key != "versions" => fill_bundles(value, live),
                    _ => {}
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                let namesake = live.as_array().unwrap_or_default().iter().find(|it| it.get("name") == item.get("name"));
                namesake.into_iter().for_each(|live| fill_bundles(item, live));
            }
        }
        _ => {}
    }
}

fn take_if_empty(wanted: &mut Value, live: Option<&Value>) {
    // `Cg==` is a newline, which Kubebuilder generates.
    let is_empty = matches!(wanted.as_str(), Some("" | "Cg==")) || wanted.as_array().is_some_and(<[_]>::is_empty);
    if let Some(live) = live.filter(|_| is_empty) {
        wanted.clone_from(live);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_placeholders_of_charts_keep_their_live_values() {
        let parse = |producer: &str, rest: &str| {
            let text =
                format!("{{apiVersion: v1, metadata: {{annotations: {{app.oam.dev/owner: {producer}}}}}, {rest}}}");
            object::yaml::parse(text.as_bytes()).unwrap()
        };
        for (declared, live, expected) in [
            (
                "kind: Secret, data: {a: '', b: Yg==}",
                "data: {a: YQ==, b: eA==}",
                "kind: Secret, data: {a: YQ==, b: Yg==}",
            ),
            (
                "kind: ValidatingWebhookConfiguration, webhooks: [{name: b, clientConfig: {caBundle: Cg==}}]",
                "webhooks: [{name: a}, {name: b, clientConfig: {caBundle: Y2E=}}]",
                "kind: ValidatingWebhookConfiguration, webhooks: [{name: b, clientConfig: {caBundle: Y2E=}}]",
            ),
            (
                "kind: ClusterRole, aggregationRule: {}, rules: []",
                "rules: [{verbs: [get]}]",
                "kind: ClusterRole, aggregationRule: {}, rules: [{verbs: [get]}]",
            ),
            ("kind: ClusterRole, rules: []", "rules: [{verbs: [get]}]", "kind: ClusterRole, rules: []"),
        ] {
            for (producer, expected) in [("helm-provider", expected), ("other", declared)] {
                let mut wanted = Cow::Owned(parse(producer, declared));
                fill(&mut wanted, Some(&parse(producer, live)));
                assert_eq!(*wanted, parse(producer, expected));
            }
        }
    }
}
