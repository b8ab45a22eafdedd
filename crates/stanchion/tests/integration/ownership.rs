//! `stanchion ownership` against a server.

use crate::cli::{Cli, PROGRAM};
use compat::server::Server;
use kinds::read::Read;
use std::path::Path;

const OBJECTS: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Secret
metadata: {name: login, annotations: {kubectl.kubernetes.io/last-applied-configuration: '{"a": "aHVudGVyMg=="}'}}
data: {password: aHVudGVyMg==}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: dev}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: User, name: dev}]
"#;

#[test]
fn lines_have_their_managers_and_no_secret_values() {
    let server = Server::start(Path::new(PROGRAM), &[]).unwrap();
    let cli = Cli::new(&server.kubeconfig);
    cli.apply(OBJECTS, "");
    let text = cli.until("ownership svc/web --as dev", "- port: 80");
    assert_eq!(text, cli.ok("ownership service web"));
    assert!(cli.ok("ownership service web -o json").contains(r#".spec.ports[port=80,protocol=\"TCP\"]"#));

    let shown = cli.ok("ownership secret/login --lines -o json --as dev");
    assert!(!shown.contains("aHVudGVyMg"), "{shown}");
    let ownership = object::json::parse(shown.as_bytes()).unwrap();
    assert_eq!(ownership.sub("object").text("kind"), "Secret");
    let password = ownership.list("lines").iter().find(|line| line.text("text") == "  password: \"***\"").unwrap();
    assert_eq!(password.strings("managers"), [ownership.list("managers")[0].text("id")]);

    for words in ["ownership service", "ownership svc/web web"] {
        cli.fails(words, "specify the object as TYPE NAME or TYPE/NAME");
    }
    cli.fails("ownership svc/", "the name of the object is empty");
    cli.fails("ownership svc/web --as eve", "cannot get resource \"services\"");
}
