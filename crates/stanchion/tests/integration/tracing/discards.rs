//! The input that the server discards, as `trace show` and `trace report` print it.

use super::{PROGRAM, Traced, request};
use object::{Value, json};
use std::path::Path;
use std::process::Command;

const SITES: &str = "/apis/example.com/v1/namespaces/default/sites";
const BLOG: &str = "apiVersion: example.com/v1, kind: Site, metadata: {name: blog, finalizers: [example.com/a]}";
const CRD: &str = "
metadata: {name: sites.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: sites, kind: Site}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {size: {type: integer}}}
          status:
            type: object
            default: {phase: New}
            properties: {phase: {type: string}, copy: {x-kubernetes-preserve-unknown-fields: true}}
";

async fn with_sites() -> Traced {
    let mut t = Traced::start("", &[]);
    t.must("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", CRD).await;
    t
}

fn output(command: &str, directory: &Path, arguments: &[&str]) -> String {
    let output = Command::new(PROGRAM).args(["trace", command]).arg(directory).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the remarks on the last request for an object.
fn last_remarks(t: &Traced, object: &str) -> String {
    let history = output("show", &t.directory(), &[object, "--tail=1"]);
    history.lines().filter_map(|line| line.strip_prefix("    ! ")).collect::<Vec<_>>().join("; ")
}

#[tokio::test]
async fn every_verb_records_its_discarded_input() {
    const PRUNED: &str = "pruned: spec.sise is not in the schema";
    const STATUS: &str = r#"ignored: ~ status.phase: "Up" -> "Down" (write the status subresource)"#;
    let mut t = with_sites().await;
    let (created, applied) = (format!("{{{BLOG}, spec: {{sise: 1}}}}"), format!("{{{BLOG}, status: {{phase: Down}}}}"));
    for (method, path, body, expected) in [
        ("POST", "", created.as_str(), PRUNED),
        ("PATCH", "/blog/status", "{status: {phase: Up}}", ""),
        ("PATCH", "/blog?fieldValidation=Ignore", "{spec: {sise: 1}}", PRUNED),
        ("PATCH", "/blog", "{status: {phase: Down}}", STATUS),
        ("PATCH", "/blog/status", "{spec: {size: 2}}", "ignored: + spec.size: 2 (write the main resource)"),
        ("APPLY", "/blog", applied.as_str(), STATUS),
    ] {
        t.must(method, &format!("{SITES}{path}"), body).await;
        assert_eq!(last_remarks(&t, "site/blog"), expected, "{method} {path} {body}");
    }
    let finalizer = r#"ignored: - metadata.finalizers: ["example.com/a"] (write the main resource)"#;
    for (path, removed, expected) in [
        ("", "status", ""),
        ("/status", "metadata.finalizers", finalizer),
        ("/status", "spec metadata.uid metadata.finalizers", ""),
    ] {
        let mut site: Value = t.must("GET", &format!("{SITES}/blog"), "").await;
        removed.split(' ').for_each(|field| _ = site.remove_at(&field.split('.').collect::<Vec<_>>()));
        t.must("PUT", &format!("{SITES}/blog{path}"), &json::to_string(&site)).await;
        assert_eq!(last_remarks(&t, "site/blog"), expected, "PUT {path} without {removed}");
    }
    let overview = output("show", &t.directory(), &[]);
    assert!(overview.contains("pruned-field") && overview.contains("spec.sise"), "{overview}");
}

#[tokio::test]
async fn built_in_kinds_record_discarded_input_and_warnings() {
    let mut t = Traced::start("", &["--disable-admission-plugins=ServiceAccount"]);
    let pods = "/api/v1/namespaces/default/pods";
    let pod = "{metadata: {name: p}, spec: {containers: [{name: a, image: a}]}, status: {phase: Running}}";
    t.must("POST", pods, pod).await;
    let expected = r#"ignored: ~ status.phase: "Pending" -> "Running" (write the status subresource)"#;
    assert_eq!(last_remarks(&t, "pod/p"), expected);
    let patch = r#"{"spec":{"containers":[{"name":"a","imag":"b"}]},"metadata":{},"metadata":{}}"#;
    let patch = request("PATCH", &format!("{pods}/p"), "").body("application/strategic-merge-patch+json", patch);
    assert_eq!(t.client.send(&patch).await.unwrap().code, 200);
    let expected = r#"pruned: spec.containers[0].imag is not in the schema; warning: duplicate field "metadata""#;
    assert_eq!(last_remarks(&t, "pod/p"), expected);
}

#[tokio::test]
async fn discarded_input_reveals_no_secret() {
    let mut t = with_sites().await;
    let secret = "{metadata: {name: s}, stringData: {a: hunter}, stringdata: {b: hunter}, 'c:hunter': 1}";
    t.must("POST", "/api/v1/namespaces/default/secrets", secret).await;
    let remarks = last_remarks(&t, "secret/s");
    assert!(remarks.contains("pruned: stringdata ") && !remarks.contains("ignored"), "{remarks}");
    let status = "status: {copy: [{kind: Secret, data: {k: hunter}}]}";
    for (method, path, body, is_ignored) in [
        ("POST", "", format!("{{{BLOG}, {status}}}"), true),
        ("PATCH", "/blog/status", format!("{{{status}}}"), false),
        ("PATCH", "/blog", format!("{{{}}}", status.replace("hunter", "hunter2")), true),
        ("PATCH", "/blog", "{status: {copy: [{kind: Other}]}}".to_owned(), true),
    ] {
        t.must(method, &format!("{SITES}{path}"), &body).await;
        assert_eq!(last_remarks(&t, "site/blog").contains("<masked "), is_ignored, "{body}");
    }
    for file in std::fs::read_dir(t.directory()).unwrap() {
        let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
        assert_eq!(text.lines().find(|line| line.contains("hunter") || line.contains("aHVudGVy")), None);
    }
}

#[test]
fn stored_remarks_are_read() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/integration/tracing/format-1-remarks");
    let text = output("show", &directory, &["pod/p"]) + &output("report", &directory, &[]);
    for expected in ["! pruned: spec.containers[0].imag", "! ignored: ~ status.phase", "! warning: ", "2 unresolved"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}
