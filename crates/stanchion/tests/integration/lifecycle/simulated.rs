//! Deployments, Jobs and an Application on simulated nodes, with Pods that a real kubelet would not run.

use super::support::{APPLICATIONS, CONFIG_MAPS, Cluster, eventually, to_json};
use kinds::read::Read;
use object::Value;

const CORE: &str = "/api/v1/namespaces/default";
const DEPLOYMENTS: &str = "/apis/apps/v1/namespaces/default/deployments";
const JOBS: &str = "/apis/batch/v1/namespaces/default/jobs";

fn start(mode: &str, more: &[&str]) -> Cluster {
    let flags =
        ["--workloads=simulated", "--simulated-nodes=2", "--simulated-pod-start=0s", "--simulated-kubelet", mode];
    Cluster::start(&[&flags, more].concat())
}

/// Creates a Deployment or Job whose Pods have the label `app=NAME`.
fn create(cluster: &Cluster, path: &str, name: &str, annotations: &str, pod_spec: &str) {
    let labels = format!("{{app: {name}}}");
    let own = if path == JOBS { "backoffLimit: 0".to_owned() } else { format!("selector: {{matchLabels: {labels}}}") };
    let template = format!("{{metadata: {{labels: {labels}, annotations: {{{annotations}}}}}, spec: {{{pod_spec}}}}}");
    cluster.ok(
        "POST",
        path,
        &to_json(&format!("{{metadata: {{name: {name}}}, spec: {{{own}, template: {template}}}}}")),
    );
}

fn pods(cluster: &Cluster, app: &str) -> Vec<Value> {
    cluster.get(&format!("{CORE}/pods?labelSelector=app%3D{app}")).list("items").to_vec()
}

fn holds(object: &Value, condition: &str) -> bool {
    object.sub("status").list("conditions").iter().any(|c| c.text("type") == condition && c.text("status") == "True")
}

fn wait_until_ready(cluster: &Cluster, app: &str) -> Value {
    let mut ready = None;
    eventually(app, || {
        ready = pods(cluster, app)
            .into_iter()
            .find(|pod| holds(pod, "Ready") && !pod.sub("metadata").has("deletionTimestamp"));
        ready.is_some()
    });
    ready.unwrap()
}

/// Waits for an Event, and returns all with its reason.
fn wait_for_event(cluster: &Cluster, reason: &str, text: &str) -> Vec<Value> {
    let events = || cluster.get(&format!("{CORE}/events?fieldSelector=reason%3D{reason}")).list("items").to_vec();
    eventually(text, || events().iter().any(|event| event.text("message").contains(text)));
    events()
}

fn node_path(pod: &Value) -> String {
    format!("/api/v1/nodes/{}", pod.sub("spec").text("nodeName"))
}

const NEEDS_SOURCES: &str = "volumes: [{name: v, configMap: {name: files}}], containers: [{name: c, image: i,
    volumeMounts: [{name: v, mountPath: /v}], env: [{name: E, valueFrom: {secretKeyRef: {name: db, key: password}}}]}]";

#[test]
fn a_deployment_recovers_as_its_sources_appear() {
    let cluster = start("strict", &[]);
    create(&cluster, DEPLOYMENTS, "web", "", NEEDS_SOURCES);
    wait_for_event(&cluster, "FailedMount", r#"configmap "files" not found"#);
    assert!(!pods(&cluster, "web")[0].sub("status").has("podIP"));
    cluster.ok("POST", CONFIG_MAPS, &to_json("metadata: {name: files}"));
    let events = wait_for_event(&cluster, "Failed", r#"Error: secret "db" not found"#);
    assert_eq!(events[0].sub("involvedObject").text("fieldPath"), "spec.containers{c}");
    cluster.ok("POST", &format!("{CORE}/secrets"), &to_json("metadata: {name: db}"));
    wait_for_event(&cluster, "Failed", "couldn't find key password in Secret default/db");
    cluster.ok("PATCH", &format!("{CORE}/secrets/db"), &to_json("stringData: {password: p}"));
    eventually("availability", || holds(&cluster.get(&format!("{DEPLOYMENTS}/web")), "Available"));
}

#[test]
fn by_default_pods_run_with_warnings() {
    let cluster = start("lenient", &[]);
    create(&cluster, DEPLOYMENTS, "web", "simulated.stanchion.dev/unredy: 'true'", NEEDS_SOURCES);
    let pod = wait_until_ready(&cluster, "web");
    wait_for_event(&cluster, "InvalidAnnotation", r#"did you mean "unready"?"#);
    let events = wait_for_event(&cluster, "WouldFail", r#""files" not found; container c: secret "db" not found"#);
    assert_eq!((events.len(), events[0].int("count"), events[0].text("type")), (1, 1, "Warning"));
    cluster.ok("PATCH", &node_path(&pod), &to_json("spec: {taints: [{key: broken, effect: NoExecute}]}"));
    wait_for_event(&cluster, "WouldFail", "NoExecute");
    assert_eq!(wait_until_ready(&cluster, "web").name(), pod.name());
}

#[test]
fn jobs_fail_at_the_deadline_of_their_pods_and_without_memory() {
    let cluster = start("strict", &["--simulated-pod-run=0s"]);
    let spec = "restartPolicy: Never, containers: [{name: a, image: i}, {name: b, image: i}]";
    create(&cluster, JOBS, "slow", "simulated.stanchion.dev/run-for: 1h", &format!("{spec}, activeDeadlineSeconds: 1"));
    create(
        &cluster,
        JOBS,
        "big",
        "simulated.stanchion.dev/oom-killed.b: 'true', simulated.stanchion.dev/log.b: heap",
        spec,
    );
    for job in ["slow", "big"] {
        eventually(job, || holds(&cluster.get(&format!("{JOBS}/{job}")), "Failed"));
    }
    assert_eq!(pods(&cluster, "slow")[0].sub("status").text("reason"), "DeadlineExceeded");
    let pod = &pods(&cluster, "big")[0];
    let statuses = pod.sub("status").list("containerStatuses").iter();
    assert!(statuses.map(|status| status.sub("state").sub("terminated").text("reason")).eq(["Completed", "OOMKilled"]));
    let log = |container: &str| cluster.ok("GET", &format!("{CORE}/pods/{}/log?container={container}", pod.name()), "");
    assert_eq!([log("a"), log("b")], ["", "heap\n"]);
}

#[test]
fn pods_leave_an_unreachable_node_when_their_toleration_expires() {
    let cluster = start("strict", &[]);
    let tolerates = "tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 1}]";
    create(&cluster, DEPLOYMENTS, "web", "", &format!("{tolerates}, containers: [{{name: c, image: i}}]"));
    let first = wait_until_ready(&cluster, "web");
    let set_ready = |status: &str| {
        let patch = to_json(&format!("status: {{conditions: [{{type: Ready, status: '{status}'}}]}}"));
        cluster.ok("PATCH", &format!("{}/status", node_path(&first)), &patch)
    };
    set_ready("Unknown");
    wait_for_event(&cluster, "NodeNotReady", "Node is not ready");
    wait_for_event(&cluster, "TaintManagerEviction", &format!("Marking for deletion Pod default/{}", first.name()));
    assert_ne!(node_path(&wait_until_ready(&cluster, "web")), node_path(&first));
    let evicted = cluster.get(&format!("{CORE}/pods/{}", first.name()));
    assert!(holds(&evicted, "DisruptionTarget") && !holds(&evicted, "Ready"));
    set_ready("True");
    eventually("the deletion", || pods(&cluster, "web").len() == 1);
    eventually("no taints", || !cluster.get(&node_path(&first)).sub("spec").has("taints"));
}

#[test]
fn an_application_is_healthy_only_once_its_secret_exists() {
    let cluster = start("strict", &["--manager"]);
    cluster.wait_for(APPLICATIONS);
    let application = "{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {name: shop}, spec: {components: [
        {name: web, type: webservice, properties: {image: i, env: [{name: E, valueFrom: {secretKeyRef: {name: db, key: k}}}]}}]}}";
    cluster.ok("POST", APPLICATIONS, &to_json(application));
    wait_for_event(&cluster, "Failed", r#"secret "db" not found"#);
    let is_healthy = || {
        let application = cluster.get(&format!("{APPLICATIONS}/shop"));
        application.sub("status").list("services").iter().any(|service| service.flag("healthy"))
    };
    assert!(!is_healthy());
    cluster.ok("POST", &format!("{CORE}/secrets"), &to_json("{metadata: {name: db}, stringData: {k: v}}"));
    eventually("health", is_healthy);
}

#[test]
fn the_kubelet_can_record_only_warnings() {
    let kubelet_reasons = |flag: &str| {
        let cluster = start("strict", &[flag]);
        create(&cluster, DEPLOYMENTS, "web", "", "containers: [{name: c, image: i}]");
        wait_until_ready(&cluster, "web");
        // The kubelet's Events are written in order, so this one follows those of the start.
        create(&cluster, DEPLOYMENTS, "broken", "", NEEDS_SOURCES);
        wait_for_event(&cluster, "FailedMount", "not found");
        let events = cluster.get(&format!("{CORE}/events?fieldSelector=source%3Dkubelet"));
        events.list("items").iter().map(|event| event.text("reason").to_owned()).collect::<Vec<_>>()
    };
    assert!(kubelet_reasons("--simulated-events=all").contains(&"Started".to_owned()));
    assert_eq!(kubelet_reasons("--simulated-events=warnings"), ["FailedMount"]);
}
