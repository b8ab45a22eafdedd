//! Unresolved work, on scripted traces: each kind is listed, and its harmless look-alikes are not.

use crate::script::{CACHE, CHILD, Script, fault, with_operator};
use trace::analysis::report::Options;
use trace::record::{Action, Change, FaultKind, Request};

const POD: &str = "/pods/p";
const FINALIZER: &str = r#"["example.com/a"]"#;
const CONTAINER: &str = "status.containerStatuses[name=a]";

impl Script {
    fn fail(&mut self, agent: &str, verb: &str, object: &str, code: u16) -> &mut Request {
        let request = self.request(agent, verb, object);
        (request.code, request.message) = (code, "the \"cause\"".to_owned());
        request
    }

    fn terminate(&mut self, object: &str) {
        self.set("suite", object, "metadata.deletionTimestamp", "", "now").effects[0].changes[0].old = None;
    }

    fn ignore(&mut self, subresource: &str, path: &str, value: &str) {
        self.write("operator", "update", CACHE, Action::Unchanged).subresource = subresource.into();
        let change = Change { path: path.into(), old: None, new: Some(value.into()) };
        self.remarks.entry(self.now).or_default().ignored.push(change);
    }

    /// Expects one item for each text, which it must contain.
    #[track_caller]
    fn expect(&self, texts: &[&str]) {
        let items = self.analyze(&Options::default()).unwrap().unresolved.into_iter();
        let lines: Vec<_> = items
            .map(|item| {
                format!("{} by {}: {}", item.subject, item.client.unwrap_or_default().agent, item.details.join("; "))
            })
            .collect();
        assert!(
            lines.len() == texts.len() && lines.iter().zip(texts).all(|(line, text)| line.contains(text)),
            "{lines:#?}"
        );
    }
}

fn start() -> Script {
    with_operator(0, |_, _| {})
}

#[test]
fn one_failure_is_listed_until_its_client_succeeds() {
    let mut script = start();
    script.fail("handler", "update", CHILD, 422);
    script.set("suite", CHILD, "data.a", 1, 2);
    script.request("handler", "get", CHILD);
    script.expect(&["update configmaps by handler: failed with 422: the \"cause\""]);
    let options = Options { ignore: vec!["failed-request:cm".parse().unwrap()], ..Options::default() };
    let report = script.analyze(&options).unwrap();
    assert!(report.unresolved.is_empty() && report.result.unused_ignores.is_empty());
    script.write("handler", "patch", CHILD, Action::Unchanged);
    script.expect(&[]);
}

#[test]
fn a_failure_outlasts_the_clean_up_of_its_test() {
    let mut script = start();
    script.fail("operator", "update", CACHE, 404).subresource = "status".into();
    script.write("suite", "delete", CACHE, Action::Deleted);
    script.expect(&["update caches.example.com/status"]);
}

#[test]
fn routine_and_provoked_errors_are_not_listed() {
    let mut script = start();
    script.fail("operator", "get", CHILD, 404);
    script.fail("operator", "delete", CHILD, 404);
    script.reject("operator", "create", CHILD, "AlreadyExists");
    (0..5).for_each(|_| _ = script.reject("operator", "update", CACHE, "Conflict"));
    script.fail("operator", "patch", CHILD, 500).fault = fault(FaultKind::InternalError);
    script.fail("operator", "patch", CHILD, 422).dry_run = true;
    script.fail("suite", "create", CACHE, 422);
    script.fail("operator", "create", "/configmaps/child-first", 422);
    script.generate("second", "1");
    script.write("suite", "delete", CHILD, Action::Deleted);
    script.fail("operator", "update", CHILD, 404);
    script.write("suite", "delete", "/namespaces/default", Action::Deleted).effects[0].namespace.clear();
    script.fail("operator", "create", CHILD, 403);
    script.expect(&[]);
}

#[test]
fn a_routine_error_is_listed_while_an_object_quotes_it() {
    let mut script = start();
    script.fail("operator", "delete", CHILD, 404);
    script.set("operator", CACHE, "status.message", "", r#""failed: the \"cause\"""#);
    script.expect(&["delete configmaps by operator"]);
    script.set("operator", CACHE, "status.message", "", r#""ready""#);
    script.expect(&[]);
}

#[test]
fn a_finalizer_is_listed_with_its_author_and_the_last_failure() {
    let mut script = start();
    script.set("operator", CACHE, "metadata.finalizers", "[]", FINALIZER);
    script.expect(&[]);
    script.terminate(CACHE);
    script.expect(&["example.com/a by operator: terminating since"]);
    script.fail("operator", "delete", CHILD, 404);
    script.expect(&["since then, delete configmaps/default/child by operator"]);
    script.now += 6_000_000;
    script.set("suite", CACHE, "metadata.finalizers", FINALIZER, "[]").effects[0].action = Action::Deleted;
    script.expect(&["until suite (user admin) removed the finalizer"]);
}

#[test]
fn a_finalizer_that_has_worked_gets_time() {
    let mut script = start();
    for object in [CHILD, CACHE] {
        script.set("operator", object, "metadata.finalizers", "[]", FINALIZER);
        script.terminate(object);
    }
    script.set("operator", CHILD, "metadata.finalizers", FINALIZER, "[]").effects[0].action = Action::Deleted;
    script.expect(&[]);
    script.now += 3_000_000;
    script.request("suite", "get", CACHE);
    script.expect(&["example.com/a"]);
}

#[test]
fn a_pod_is_listed_while_it_waits_with_a_reason() {
    let mut script = start();
    let condition = r#"{"message":"no nodes","reason":"Unschedulable"}"#;
    script.set("scheduler", POD, "status.conditions[type=PodScheduled]", "", condition);
    script.expect(&["Unschedulable by : no nodes"]);
    script.set("scheduler", POD, "spec.nodeName", "", "\"a\"");
    script.set("kubelet", POD, CONTAINER, "", r#"{"state":{"waiting":{"reason":"ContainerCreating"}},"vol<cut 1>"#);
    script.expect(&[]);
    let reason = format!("{CONTAINER}.state.waiting.reason");
    script.set("kubelet", POD, &reason, "", "\"ErrImagePull\"");
    script.expect(&["ErrImagePull"]);
    script.set("kubelet", POD, &reason, "", "").effects[0].changes[0].new = None;
    script.expect(&[]);
}

#[test]
fn an_ignored_change_is_listed_until_it_is_sent_to_the_right_place() {
    let mut script = start();
    script.ignore("", "status.replicas", "0");
    script.ignore("status", "spec.timeout", "\"1h0m0s\"");
    script.expect(&[]);
    script.ignore("status", "metadata.labels.a", "\"b\"");
    script.ignore("", "status.ready", "true");
    script.expect(&["metadata.labels.a by operator", "status.ready by operator"]);
    script.set("operator", CACHE, "metadata.labels.a", "", "\"b\"");
    script.write("operator", "update", CACHE, Action::Unchanged).subresource = "status".into();
    script.expect(&[]);
}

#[test]
fn a_change_of_another_finalizer_does_not_resolve_an_ignored_one() {
    let mut script = start();
    script.ignore("status", "metadata.finalizers", FINALIZER);
    script.set("operator", CACHE, "metadata.finalizers", "[]", r#"["example.com/b"]"#);
    script.expect(&["metadata.finalizers"]);
    script.set("operator", CACHE, "metadata.finalizers", "[]", FINALIZER);
    script.expect(&[]);
}
