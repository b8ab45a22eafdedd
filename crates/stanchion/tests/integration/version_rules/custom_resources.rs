//! CRDs and custom resources on each version.

use super::{crd, post, start, thing};
use compat::client::{Client, Request};
use object::{Value, json};
use std::path::Path;

const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const ACCEPTED: &str = "accepted";
const REJECTED_CRD: &str = "the CRD is rejected";

/// Replays a file of `compat/versions` on a server of its version.
async fn replay(minor: u8, file: &str, size: usize) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../compat/versions").join(file);
    let cases = compat::case::read(&path).unwrap().cases;
    assert_eq!(cases.len(), size);
    let server = start(minor, &[]);
    let outcomes = compat::run::replay(&server.target, cases, 8).await;
    let differing = outcomes.iter().filter(|outcome| !outcome.differences.is_empty());
    let differences: Vec<String> = differing.map(|o| format!("{}: {}", o.id, o.differences.join("\n"))).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[tokio::test]
async fn responses_equal_those_of_kube_apiserver_1_34() {
    replay(34, "custom-resources-1.34.json", 56).await;
}

/// The schema of `spec`, its value, and the result from each minor version on.
type Case = (&'static str, &'static str, &'static [(u8, &'static str)]);

/// The results after 1.34 follow upstream's source. No server of those versions was available.
const CASES: &[Case] = &[
    (
        r#"{"type":"integer","x-kubernetes-validations":[{"rule":"self < 5","message":"no"}]}"#,
        "7",
        &[(33, r#"spec: Invalid value: "integer": no"#), (35, "spec: Invalid value: 7: no")],
    ),
    (
        r#"{"type":"object","x-kubernetes-validations":[{"rule":"false","message":"no"},{"rule":"1 / 0 == 1"}]}"#,
        "{}",
        &[
            (
                33,
                r#"spec: Invalid value: "object": no; spec: Invalid value: "object": division by zero evaluating rule: 1 / 0 == 1"#,
            ),
            (
                35,
                r#"spec: Invalid value: no; spec: Invalid value: "object": division by zero evaluating rule: 1 / 0 == 1"#,
            ),
        ],
    ),
    (
        r#"{"type":"string","format":"k8s-short-name"}"#,
        r#""a.b""#,
        &[(33, ACCEPTED), (35, r#"spec: Invalid value: "a.b": spec in body must be of type k8s-short-name: "a.b""#)],
    ),
    (r#"{"type":"string","format":"k8s-long-name"}"#, r#""a.b""#, &[(33, ACCEPTED)]),
    (
        r#"{"type":"array","maxItems":5,"items":{"type":"integer"},"x-kubernetes-validations":[
            {"rule":"self.sort() == [1, 2, 2] && self.sortBy(x, -x) == [2, 2, 1] && self.distinct() == [2, 1]"},
            {"rule":"[self.slice(1, 3), lists.range(2).reverse()].flatten() == [1, 2, 1, 0]"}]}"#,
        "[2,1,2]",
        &[(33, REJECTED_CRD), (35, ACCEPTED)],
    ),
    (
        r#"{"type":"string","x-kubernetes-validations":[{"rule":"self.includes('a')"}]}"#,
        r#""a""#,
        &[(33, REJECTED_CRD)],
    ),
    (
        r#"{"type":"integer","format":"int32"}"#,
        "2147483648",
        &[
            (33, ACCEPTED),
            (36, r#"<nil>: Invalid value: "": Checked value must be of type integer with format int32 in spec"#),
        ],
    ),
    (
        r#"{"type":"integer","format":"int32","maximum":4294967295}"#,
        "2",
        &[
            (33, ACCEPTED),
            (
                36,
                r#"<nil>: Invalid value: "": Maximum boundary value must be of type integer with format int32 in spec"#,
            ),
        ],
    ),
    (
        r#"{"type":"number","format":"float"}"#,
        "1e39",
        &[
            (33, ACCEPTED),
            (36, r#"<nil>: Invalid value: "": Checked value must be of type number with format float in spec"#),
        ],
    ),
    (
        r#"{"type":"object","x-kubernetes-embedded-resource":true,"x-kubernetes-preserve-unknown-fields":true,
            "properties":{"names":{"type":"array","maxItems":100,"items":{"type":"string","maxLength":10}}},
            "x-kubernetes-validations":[{"rule":"self.names.all(x, self.metadata.name.contains(x))"}]}"#,
        r#"{"apiVersion":"v1","kind":"A","metadata":{"name":"ab"},"names":["a"]}"#,
        &[(33, REJECTED_CRD), (37, ACCEPTED)],
    ),
    (
        r#"{"type":"array","maxItems":5,"items":{"type":"integer"},"x-kubernetes-list-type":"set",
            "x-kubernetes-validations":[{"rule":"self == [1, 1]","message":"no"}]}"#,
        "[1,2]",
        &[(33, ACCEPTED), (37, "spec: Invalid value: no")],
    ),
    (
        r#"{"type":"object","x-kubernetes-embedded-resource":true,"x-kubernetes-preserve-unknown-fields":true}"#,
        r#"{"apiVersion":"v1","kind":"A","metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"A","name":"a"}]}}"#,
        &[
            (33, r#"spec.metadata.ownerReferences.uid: Invalid value: "": uid must not be empty"#),
            (34, r#"spec.metadata.ownerReferences.uid: Invalid value: "": must not be empty"#),
            (37, "spec.metadata.ownerReferences[0].uid: Required value: must not be empty"),
        ],
    ),
];

async fn result(client: &mut Client, group: &str, schema: &str, value: &str) -> String {
    if post(client, CRDS, &crd(group, schema)).await.0 != 201 {
        return REJECTED_CRD.to_owned();
    }
    let (code, status) = post(client, &format!("/apis/{group}/v1/things"), &thing(group, value)).await;
    let causes = status.at(&["details", "causes"]).and_then(Value::as_array).unwrap_or_default();
    let text = |cause: &Value| ["field", "message"].map(|key| cause.str_at(&[key]).unwrap()).join(": ");
    if code == 201 { ACCEPTED.to_owned() } else { causes.iter().map(text).collect::<Vec<_>>().join("; ") }
}

async fn warnings(client: &mut Client, schema: &str) -> usize {
    let request =
        Request::new("POST", format!("{CRDS}?dryRun=All")).body("application/json", crd("a.example.com", schema));
    let response = client.send(&request).await.unwrap();
    assert_eq!(response.code, 201);
    response.headers.get_all("warning").iter().count()
}

/// Returns whether a policy may use an expression.
async fn is_valid_in_policy(client: &mut Client, expression: &str) -> bool {
    let policy = format!(
        r#"{{"metadata":{{"name":"a"}},"spec":{{"validations":[{{"expression":"{expression}"}}],
        "matchConditions":[{{"name":"a","expression":"{expression}"}}],"matchConstraints":{{"resourceRules":[
        {{"apiGroups":[""],"apiVersions":["v1"],"operations":["CREATE"],"resources":["pods"]}}]}}}}}}"#
    );
    post(client, "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies?dryRun=All", &policy).await.0 == 201
}

async fn check_version(minor: u8) {
    let server = start(minor, &[]);
    let client = &mut Client::new(server.target.clone());
    for (index, (schema, value, results)) in CASES.iter().enumerate() {
        let (_, expected) = results.iter().rfind(|(since, _)| *since <= minor).unwrap();
        assert_eq!(result(client, &format!("g{index}.example.com"), schema, value).await, *expected, "{schema}");
    }
    for (schema, since) in [
        (r#"{"type":"string","format":"colour"}"#, 34),
        (r#"{"type":"integer","format":"uint32"}"#, 36),
        (r#"{"type":"array","x-kubernetes-list-type":"set","items":{"type":"array","items":{"type":"string"}}}"#, 37),
    ] {
        assert_eq!(warnings(client, schema).await, usize::from(minor >= since), "{schema}");
    }
    for (expression, since) in [("isSemver('1.0.0')", 34), ("[2, 1].sortBy(x, x) == [1, 2]", 35)] {
        assert_eq!(is_valid_in_policy(client, expression).await, minor >= since, "{expression}");
    }

    let path = format!("{CRDS}/things.g0.example.com");
    let patch = r#"{"metadata":{"labels":{"a":"b"}},"status":{"observedGeneration":1}}"#;
    let request = Request::new("PATCH", format!("{path}/status?fieldManager=test"));
    let response = client.send(&request.body("application/merge-patch+json", patch)).await.unwrap();
    let patched = json::parse(&response.body).unwrap();
    assert_eq!(patched.at(&["status", "observedGeneration"]).is_some(), minor >= 35, "{patched:?}");
    assert_eq!(json::to_string(&patched).contains("f:labels"), minor >= 36, "{patched:?}");

    let request = Request::new("GET", path).header("accept", "application/json;as=Table;g=meta.k8s.io;v=v1");
    let table = json::parse(&client.send(&request).await.unwrap().body).unwrap();
    let cells = json::to_string(table.get("rows").unwrap().as_array().unwrap()[0].get("cells").unwrap());
    assert_eq!(cells.starts_with(r#"["things.g0.example.com","Cluster","v1(storage)","20"#), minor >= 37, "{cells}");
}

#[tokio::test]
async fn each_rule_applies_from_its_version() {
    for version in object::internal::version::Version::all() {
        println!("Kubernetes {version}");
        check_version(version.minor()).await;
    }
}
