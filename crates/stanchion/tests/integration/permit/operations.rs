//! The review of a permit as data, and verdicts on the version that it showed.

use super::{Fixture, PEOPLE, TEMPLATE};
use client::kubeconfig::Kubeconfig;
use client::{Client, Connection};
use kinds::read::Read;
use object::{Value, json};
use std::sync::Arc;
use tenancy::internal::ops::{Reviewed, Verdict, decide};

fn read(text: &str) -> Value {
    object::yaml::parse(text.as_bytes()).unwrap()
}

/// Returns whether the review allows approving, denying and expiring.
fn allowed(review: &Value) -> [bool; 3] {
    ["approve", "deny", "expire"].map(|action| review.sub("actions").sub(action).flag("allowed"))
}

/// Submits a verdict as a user, on the version in a review. Returns the new phase.
fn give(f: &Fixture, user: &str, review: &Value, verdict: Verdict) -> client::Result<&'static str> {
    let permit = review.sub("permit");
    let [namespace, name, uid, resource_version, phase] =
        ["namespace", "name", "uid", "resourceVersion", "phase"].map(|field| permit.text(field).to_owned());
    let (config, _) = Kubeconfig::load(Some(&f.server.kubeconfig), None).unwrap();
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let client = Client::new(Arc::new(Connection::new(&config).unwrap())).acting_as(user, &[]);
        let summary =
            decide(&client, &Reviewed { namespace, name, uid, resource_version, phase }, verdict, "because").await?;
        Ok(summary.phase.name())
    })
}

#[test]
fn a_review_has_diffs_and_actions_but_no_secrets() {
    let f = Fixture::new(&["--manager"]);
    f.apply(&TEMPLATE.replace("hunter2", "'{{ .password }}', hash: '{{ .pin | sha256sum }}'"));
    f.apply(
        r#"{apiVersion: v1, kind: Secret, stringData: {password: earlier},
            metadata: {name: s-web, annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"a": "earlier"}'}}}"#,
    );
    f.apply(PEOPLE);
    f.permit(
        "request access --name p -p name=web -p password=hunter2 -p pin=open-sesame --reason fire --as bob --wait",
    );
    for words in ["review p", "review p --as alice", "review p --diff -o json", "list --summary -o json"] {
        let shown = f.permit(words);
        for secret in ["hunter2", "aHVudGVyMg", "open-sesame", "earlier", "ZWFybGllcg"] {
            assert!(!shown.contains(secret), "{words}: {shown}");
        }
    }
    assert!(f.permit("review p --show-secrets").contains("  pin: open-sesame\n"));

    let review = f.json("review p --diff");
    let parameters = "[{name: name, value: web, masked: false}, {name: password, value: '***', masked: true},
                       {name: pin, value: '***', masked: true}]";
    assert_eq!(review.sub("parameters"), &read(parameters));
    let [map, secret] = review.list("objects") else { panic!("{review:?}") };
    assert_eq!(map.sub("object"), &read("{apiVersion: v1, kind: ConfigMap, namespace: default, name: cm-web}"));
    assert_eq!((map.text("effect"), secret.text("effect")), ("create", "change"));
    assert!(json::to_string(secret.sub("diff")).contains("*** (after)"));
    assert_eq!(review.list("history").last().unwrap().text("actor"), "bob");
    assert_eq!(f.json("list --summary"), vec![review.sub("permit").clone()].into());
    assert_eq!(f.json("review p").text("kind"), "ResourcePermit");

    assert_eq!(allowed(&f.json("review p --diff --as alice")), [true; 3]);
    let own = f.json("review p --diff --as bob");
    assert_eq!(allowed(&own), [false, true, true]);
    assert_eq!(own.sub("actions").sub("approve").text("reason"), "\"bob\" is not an approver of this request");
    f.apply(&PEOPLE.replace("[patch]", "[get]"));
    assert_eq!(allowed(&f.json("review p --diff --as alice")), [false; 3]);
    assert_eq!(f.json("review p").sub("status").text("phase"), "Requested");
}

#[test]
fn a_verdict_covers_only_the_version_that_was_shown() {
    let f = Fixture::new(&["--manager"]);
    f.apply(TEMPLATE);
    f.apply(PEOPLE);
    let decide_on_latest = |user, verdict| give(&f, user, &f.json("review p --diff"), verdict);
    f.permit("request access --name p -p name=x --as bob --wait");
    let first = f.json("review p --diff");
    f.permit("expire p --as bob --wait");
    assert!(give(&f, "alice", &first, Verdict::Approve).unwrap_err().is_not_found());

    f.permit("request access --name p -p name=y --as bob --wait");
    let mut mixed = f.json("review p --diff");
    mixed.set_at(&["permit", "uid"], first.sub("uid").clone());
    for (review, verdict) in [(&first, Verdict::Approve), (&first, Verdict::Deny), (&mixed, Verdict::Expire)] {
        assert!(give(&f, "alice", review, verdict).unwrap_err().is_conflict());
    }
    assert!(decide_on_latest("bob", Verdict::Approve).unwrap_err().is_forbidden());

    let waiting = f.json("review p --diff");
    assert_eq!(decide_on_latest("alice", Verdict::Approve).unwrap(), "Approved");
    assert!(give(&f, "alice", &waiting, Verdict::Expire).unwrap_err().is_conflict());
    f.until("list", "Active");
    assert!(f.permit("review p").contains("Approved by alice: because\n"));
    assert_eq!(allowed(&f.json("review p --diff --as alice")), [false, false, true]);
    assert_eq!(decide_on_latest("alice", Verdict::Expire).unwrap(), "Expired");
}
