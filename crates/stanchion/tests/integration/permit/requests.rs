//! Finding a template, and requesting a permit with the right or the wrong parameters.

use super::{Fixture, PEOPLE, TEMPLATE, TYPED};
use kinds::read::Read;

/// Two global templates, of which one selects no namespace.
const GLOBAL: &str = "
apiVersion: capsule.clastix.io/v1beta2
kind: GlobalResourcePermitTemplate
metadata: {name: debug}
spec:
  approvals: {conditions: [reviewer.name != requester.name]}
  resources: [{targets: [{apiVersion: v1, kind: ConfigMap, metadata: {name: debug}, data: {tag: 'v{{ .tag }}'}}]}]
---
apiVersion: capsule.clastix.io/v1beta2
kind: GlobalResourcePermitTemplate
metadata: {name: elsewhere}
spec:
  namespaceSelectors: [{matchLabels: {env: prod}}]
  resources: [{targets: [{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}]}]
";

/// Grants a user permissions in the namespace `default`. Each rule is a resource with its verbs.
fn grant(f: &Fixture, user: &str, rules: &[(&str, &str)]) {
    let rules =
        rules.iter().map(|(name, verbs)| format!("{{apiGroups: ['*'], resources: [{name}], verbs: [{verbs}]}}"));
    let (rbac, rules) = ("rbac.authorization.k8s.io", rules.collect::<Vec<_>>().join(", "));
    f.apply(&format!(
        "{{apiVersion: {rbac}/v1, kind: Role, metadata: {{name: {user}}}, rules: [{rules}]}}\n---
{{apiVersion: {rbac}/v1, kind: RoleBinding, metadata: {{name: {user}}}, subjects: [{{kind: User, name: {user}}}],
  roleRef: {{apiGroup: {rbac}, kind: Role, name: {user}}}}}"
    ));
}

#[test]
fn templates_are_listed_with_their_parameters_as_far_as_they_are_visible() {
    let f = Fixture::new(&["--manager"]);
    [TEMPLATE, TYPED, GLOBAL].iter().for_each(|objects| f.apply(objects));
    let text = f.permit("templates");
    for part in [
        "ResourcePermitTemplate/access\n  Duration    30m by default, at most 1h\n  Approval    by User alice, Group ops\n",
        "  count       integer   yes\n",
        "  Condition   reviewer.name != requester.name\n",
        "  tag         any    where used\n",
    ] {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
    assert!(!text.contains("elsewhere") && !text.contains("hunter2"), "{text}");
    let printed = f.permit("templates -o name");
    f.permit(&format!("request {} -p tag=1", printed.lines().last().unwrap()));

    grant(&f, "bob", &[("resourcepermittemplates", "list")]);
    let all = f.json("templates --as bob");
    assert!(!all.sub("global").flag("visible") && all.sub("global").sub("items").is_null());
    let names = all.sub("namespaced").list("items").iter().map(|item| item.sub("template").text("name"));
    assert_eq!(names.collect::<Vec<_>>(), ["access", "typed"]);
    assert!(f.refused("templates --as eve").contains("cannot list resource \"resourcepermittemplates\""));
}

#[test]
fn a_request_without_a_parameter_can_be_corrected() {
    let f = Fixture::new(&["--manager"]);
    f.apply(TEMPLATE);
    let create = ("resourcepermits", "get, create");
    grant(&f, "reads-templates", &[create, ("resourcepermittemplates", "get")]);
    grant(&f, "deletes", &[create, ("resourcepermits", "delete")]);
    grant(&f, "expires", &[create, ("resourcepermits/status", "patch")]);
    for user in ["reads-templates", "deletes", "expires"] {
        let error = f.refused(&format!("request access --name {user} -p nmae={user} --as {user}"));
        assert!(error.contains("set it in the request: -p name=VALUE, instead of nmae"), "{error}");
        f.permit(&format!("request access --name {user} -p name={user} --as {user}"));
    }
    grant(&f, "creates", &[create]);
    let error = f.refused("request access --name stays --as creates");
    assert!(error.contains("use another name for the corrected request"), "{error}");
}

#[test]
fn a_requester_needs_no_permission_to_read_templates() {
    let f = Fixture::new(&["--manager"]);
    f.apply(TEMPLATE);
    f.apply(GLOBAL);
    grant(&f, "bob", &[("resourcepermits", "create")]);
    for (name, kind) in [("access", "ResourcePermitTemplate"), ("debug", "GlobalResourcePermitTemplate")] {
        let permit = f.json(&format!("request {name} -p name=x -p tag=1 --as bob"));
        assert_eq!(permit.sub("spec").sub("template").text("kind"), kind);
    }
    assert!(f.refused("request nothing --as bob").contains("\"nothing\" not found"));
}

#[test]
fn parameters_and_durations_arrive_as_they_were_written() {
    let f = Fixture::new(&["--manager"]);
    f.apply(GLOBAL);
    f.apply(PEOPLE);
    let words = "permit request debug --name p --params - -p tag=1.10 --duration 1d --as bob --wait";
    let ran = f.run(&words.split(' ').collect::<Vec<_>>(), r#"{"note": "\ud83d\udd25"}"#);
    assert!(ran.is_ok, "{}", ran.err);
    let shown = f.permit("review p --as bob");
    let unmet =
        "You cannot approve this request: no approval condition is met: `reviewer.name != requester.name` is false";
    for part in ["+   tag: v1.10\n", "  note: \u{1f525}\n", "Duration      24h\n", unmet] {
        assert!(shown.contains(part), "{part:?} is not in\n{shown}");
    }
    assert!(f.refused("request debug --params /dev/null/p.json").contains("/dev/null/p.json: "));
}
