//! Steps and traits that call other systems.

use super::mocks::{self, Mock};
use super::{create, definition, reports, run};
use crate::applications::fixture::Fixture;

async fn secret(f: &Fixture, value: &str) {
    create(
        f,
        Fixture::parse(&format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: s}}, stringData: {{k: '{value}'}}}}"
        )),
    )
    .await;
}

#[tokio::test]
async fn a_response_is_passed_to_the_next_step() {
    let (f, web) = (Fixture::new().await, Mock::start(mocks::http).await.allowed());
    secret(&f, "token").await;
    let steps = format!(
        "{{name: get, type: request, outputs: [{{name: color, valueFrom: \"import \\\"strings\\\"\\nstrings.ToUpper(response.color)\"}}],
          properties: {{url: 'http://{}/redirect?/color', method: POST, body: {{a: 1}}, headersFromSecret: [{{header: X-Key, secret: s, key: k}}]}}}},
         {{name: say, type: print-message-in-status, inputs: [{{from: color, parameterKey: message}}]}}",
        web.address
    );
    run(&f, "app", &steps).await;
    reports(&f, "app", "RED").await;
    let request = web.received.lock()[1].clone();
    assert!(
        request.starts_with("POST /color ") && request.contains("x-key: token") && request.ends_with(r#"{"a":1}"#),
        "{request}"
    );
}

#[tokio::test]
async fn requests_are_limited_in_time_size_and_destination() {
    let (f, web, other) =
        (Fixture::new().await, Mock::start(mocks::http).await.allowed(), Mock::start(mocks::http).await);
    for (name, url, timeout, expected) in [
        ("slow", format!("{}/slow", web.address), "50ms", "no complete response within 50ms"),
        ("large", format!("{}/large", web.address), "10s", "the response is larger than"),
        ("missing", format!("{}/missing", web.address), "10s", "failed with status 404"),
        ("denied", format!("{}/token", other.address), "10s", "are not allowed"),
        ("redirected", format!("{}/redirect?http://{}/", web.address, other.address), "10s", "are not allowed"),
    ] {
        run(&f, name, &format!("{{name: s, type: request, properties: {{url: 'http://{url}', timeout: {timeout}}}}}"))
            .await;
        assert!(!reports(&f, name, expected).await.contains("token"));
    }
    assert!(other.received.lock().is_empty());
}

#[tokio::test]
async fn notifications_and_webhooks_are_sent_once() {
    let (f, web, mail) =
        (Fixture::new().await, Mock::start(mocks::http).await.allowed(), Mock::start(mocks::smtp).await.allowed());
    let steps = format!(
        "{{name: tell, type: notification, properties: {{
            dingding: {{url: {{value: 'http://{0}/ding'}}, message: {{text: {{content: hi}}}}}},
            slack: {{url: {{secretRef: {{name: s, key: k}}}}, message: {{text: hi}}}},
            email: {{from: {{address: a@test.example, password: {{value: p}}, host: 127.0.0.1, port: {1}}}, to: [b@test.example],
                     content: {{subject: \"Done\\r\\nBcc: c\", body: hi}}}}}}}},
         {{name: hook, type: webhook, properties: {{url: {{value: 'http://{0}/hook'}}}}}}",
        web.address,
        mail.address.port()
    );
    run(&f, "app", &steps).await;
    reports(&f, "app", "\"s\" not found").await;
    secret(&f, &format!("http://{}/slack", web.address)).await;
    f.ready("app").await;
    let (requests, mails) = (web.received.lock(), mail.received.lock());
    assert_eq!((requests.len(), mails.len()), (3, 1));
    for (request, (path, body)) in requests.iter().zip([
        ("/ding", r#""msgtype":"text""#),
        ("/slack", r#"{"text":"hi"}"#),
        ("/hook", r#""kind":"Application""#),
    ]) {
        assert!(request.starts_with(&format!("POST {path} ")) && request.contains(body), "{request}");
    }
    assert!(
        ["AUTH PLAIN", "RCPT TO:<b@test.example>", "\r\n\r\naGk=\r\n"].iter().all(|part| mails[0].contains(part)),
        "{mails:?}"
    );
    assert!(!mails[0].contains("Bcc"));
}

#[tokio::test]
async fn metrics_decide_whether_a_step_succeeds() {
    let (f, web) = (Fixture::new().await, Mock::start(mocks::http).await.allowed());
    for (name, condition, phase) in [("good", ">=0.95", "running"), ("bad", ">0.99", "workflowFailed")] {
        let properties = format!(
            "query: up, metricEndpoint: 'http://{}', condition: '{condition}', duration: 1s, failDuration: 1s",
            web.address
        );
        run(&f, name, &format!("{{name: s, type: check-metrics, properties: {{{properties}}}}}")).await;
        f.phase(name, phase).await;
    }
    assert!(web.received.lock().len() >= 4);
}

#[tokio::test]
async fn a_trait_sends_its_request_only_when_its_step_runs() {
    let (f, web) = (Fixture::new().await, Mock::start(mocks::http).await.allowed());
    let template = format!(
        "processing: {{http: url: \"http://{}/\", output: color?: string}}\npatch: data: processing.output",
        web.address
    );
    create(&f, definition("TraitDefinition", "color", &template)).await;
    let component = "{name: c, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: ConfigMap}]}, traits: [{type: color}]}";
    let steps = "{name: hold, type: suspend}, {name: c, type: apply-component, properties: {component: c}}";
    f.apply("app", "{}", &format!("{{components: [{component}], workflow: {{steps: [{steps}]}}}}")).await;
    f.phase("app", "workflowSuspending").await;
    assert!(web.received.lock().is_empty());
    f.edit_part(&manager::application::kinds::APPLICATIONS, "app", "{status: {workflow: {suspend: false}}}", "status")
        .await;
    f.data_is("c", r#"{"color":"red"}"#).await;
}
