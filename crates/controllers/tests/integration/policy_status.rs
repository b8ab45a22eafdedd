//! The status of ValidatingAdmissionPolicies.

use apiserver::{Options, Server};
use client::resources::VALIDATING_ADMISSION_POLICIES;
use client::{Patch, PatchParams};
use controllers::{Context, Settings, start};
use object::{Value, json};

const POLICY: &str = r#"{"apiVersion":"admissionregistration.k8s.io/v1","kind":"ValidatingAdmissionPolicy","metadata":{"name":"p"},
    "spec":{"matchConstraints":{"resourceRules":[{"apiGroups":["apps"],"apiVersions":["v1"],"operations":["CREATE"],
    "resources":["deployments"]}]},"validations":[{"expression":"object.replicas > 1"}]}}"#;

#[tokio::test(start_paused = true)]
async fn a_policy_is_checked_whenever_it_changed() {
    let store = test_kit::store();
    let server = Server::new(store, Options::default()).await.unwrap();
    let context = Context::new(server, Settings::default());
    let _running = start(&context, |name| name == "validatingadmissionpolicy-status-controller");
    let api = context.client().api(&VALIDATING_ADMISSION_POLICIES);
    api.create("", &json::parse(POLICY.as_bytes()).unwrap()).await.unwrap();
    let status = async |generation: i64| {
        let read = async || api.get("", "p").await.unwrap().get("status").cloned().unwrap_or_default();
        test_kit::read_until(read, |status| status.get("observedGeneration") == Some(&Value::Int(generation))).await
    };
    let warning = r#"{"observedGeneration":1,"typeChecking":{"expressionWarnings":[{"fieldRef":"spec.validations[0].expression",
        "warning":"apps/v1, Kind=Deployment: ERROR: <input>:1:7: undefined field 'replicas'\n | object.replicas > 1\n | ......^\n"}]}}"#;
    assert_eq!(status(1).await, json::parse(warning.as_bytes()).unwrap());
    let better = json::parse(br#"{"spec":{"validations":[{"expression":"object.spec.replicas > 1"}]}}"#).unwrap();
    api.patch("", "p", &Patch::Merge(better), &PatchParams::default()).await.unwrap();
    // Applying no warnings where there were some leaves nothing, as on a real server.
    assert_eq!(status(2).await, json::parse(br#"{"observedGeneration":2}"#).unwrap());
}
