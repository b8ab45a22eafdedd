//! The life cycle of Pods under a clock that the test controls. Messages are those in the source of Kubernetes 1.33.

use super::admission;
use super::decide::decide;
use super::input::Input;
use super::plan::Write;
use super::script::Script;
use super::sources::{Sources, required};
use crate::pods;
use crate::simulated::KubeletMode::{self, Lenient, Strict};
use crate::simulated::Simulated;
use crate::simulated::node_health::Health;
use jiff::{SignedDuration, Timestamp};
use kinds::read::Read;
use object::{Value, yaml};

const NODE: &str =
    "{metadata: {labels: {kubernetes.io/os: linux}, annotations: {@allowed-unsafe-sysctls: 'net.core.*'}},
    status: {allocatable: {cpu: '4', pods: '3'}}}";

/// One Pod with its surroundings. It is created at second 0.
struct World {
    pod: Value,
    mode: KubeletMode,
    node: Health,
    /// The Secrets and ConfigMaps, by name.
    objects: Value,
    /// The other Pods of the node.
    neighbors: Vec<std::sync::Arc<Value>>,
    /// The Events and warnings so far, as `REASON: MESSAGE`.
    events: Vec<String>,
    requeue: Option<u64>,
    removed: bool,
}

fn parse(text: &str) -> Value {
    yaml::parse(text.replace('@', "simulated.stanchion.dev/").as_bytes()).unwrap()
}

impl World {
    fn new(mode: KubeletMode, annotations: &str, spec: &str) -> World {
        let mut pod = parse(&format!(
            "{{metadata: {{name: p, namespace: ns, uid: u, creationTimestamp: '1970-01-01T00:00:00Z',
              annotations: {{{annotations}}}}}, spec: {{{spec}}}, status: {{phase: Pending}}}}"
        ));
        kinds::read::default_text(pod.get_mut("spec").unwrap(), "restartPolicy", "Always");
        let objects = parse("{there: {data: {k: v}, binaryData: {bin: dg==}}}");
        World {
            pod,
            mode,
            node: Health::Ready,
            objects,
            neighbors: Vec::new(),
            events: Vec::new(),
            requeue: None,
            removed: false,
        }
    }

    /// Applies decisions at a time until there is nothing to write, and returns the phase and the containers' states.
    fn at(&mut self, second: i64) -> String {
        for _ in 0..5 {
            let pod = self.pod.clone();
            let found = required(&pod).into_iter().map(|source| (source, self.objects.get(source.1).cloned()));
            let plan = decide(&Input {
                pod: &pod,
                script: Script::of(&pod, &Simulated::default()),
                sources: Sources(found.collect()),
                claim_problems: Vec::new(),
                node: self.node,
                mode: self.mode,
                rejection: admission::check(&pod, &parse(NODE), || self.neighbors.clone())
                    .filter(|_| !pod.sub("status").has("startTime")),
                checks_sub_paths: true,
                now: Timestamp::UNIX_EPOCH + SignedDuration::from_secs(second),
            });
            for warning in plan.warnings.iter().map(|(reason, message)| format!("{reason}: {message}")) {
                if !self.events.contains(&warning) {
                    self.events.push(warning);
                }
            }
            self.events.extend(plan.events.iter().map(|event| format!("{}: {}", event.reason, event.message)));
            self.requeue = plan.requeue.map(|wait| wait.as_secs());
            match plan.write {
                Some(Write::Status(status)) => self.pod.set_at(&["status"], status),
                write => {
                    self.removed = write == Some(Write::Remove);
                    return self.summary();
                }
            }
        }
        panic!("the status keeps changing: {:?}", self.pod)
    }

    fn statuses(&self) -> impl Iterator<Item = &Value> {
        super::container::LISTS.iter().flat_map(|(_, list)| self.pod.sub("status").list(list))
    }

    fn summary(&self) -> String {
        let states = self.statuses().map(|status| match status.members("state").iter().next().unwrap() {
            ("running", _) => " Running".to_owned(),
            ("waiting", state) => format!(" {}", state.text("reason")),
            (_, state) => format!(" {}/{}", state.text("reason"), state.int("exitCode")),
        });
        format!("{}:{}", pods::phase(&self.pod), states.collect::<String>())
    }

    fn condition(&self, name: &str) -> String {
        let condition = pods::condition(&self.pod, name).unwrap();
        ["status", "reason", "message"].map(|field| condition.text(field)).join(" ").trim().to_owned()
    }

    fn messages(&self, reason: &str) -> Vec<&str> {
        self.events.iter().filter_map(|event| event.strip_prefix(reason)?.strip_prefix(": ")).collect()
    }

    fn delete(&mut self) {
        self.pod.set_at(&["metadata", "deletionTimestamp"], "1970-01-01T00:02:10Z".into());
        self.pod.set_at(&["metadata", "deletionGracePeriodSeconds"], Value::Int(30));
    }
}

const ONE: &str = "containers: [{name: c, image: i}]";
const WITH_INIT: &str = "initContainers: [{name: side, image: i, restartPolicy: Always}, {name: init, image: i}],
    containers: [{name: a, image: i}, {name: b, image: i}]";

#[test]
fn a_server_starts_runs_and_stops() {
    let mut world = World::new(Strict, "@stop-after: 5s", ONE);
    assert_eq!((world.at(0), world.requeue), ("Pending:".into(), Some(1)));
    assert_eq!((world.at(1), world.requeue), ("Running: Running".into(), None));
    assert!(pods::is_ready(&world.pod));
    world.delete();
    assert_eq!((world.at(101), world.requeue), ("Running: Running".into(), Some(4)));
    assert_eq!((world.at(105), world.removed), ("Succeeded: Completed/0".into(), true));
    let reasons: Vec<&str> = world.events.iter().filter_map(|event| event.split(':').next()).collect();
    assert_eq!(reasons, ["Pulled", "Created", "Started", "Killing"]);
}

#[test]
fn readiness_follows_the_gates_and_the_annotations() {
    let mut world = World::new(Lenient, "", &format!("{WITH_INIT}, readinessGates: [{{conditionType: x}}]"));
    world.at(1);
    assert_eq!(world.condition("ContainersReady"), "True");
    assert_eq!(
        world.condition("Ready"),
        r#"False ReadinessGatesNotReady corresponding condition of pod readiness gate "x" does not exist."#
    );
    super::status::Condition::plain(true).set(world.pod.get_mut("status").unwrap(), "x", Timestamp::UNIX_EPOCH);
    world.at(2);
    assert_eq!(world.condition("Ready"), "True");
    world.pod.set_at(&["metadata", "annotations"], parse("{@unready.b: 'true'}"));
    world.at(3);
    assert_eq!(world.condition("Ready"), "False ContainersNotReady containers with unready status: [b]");
}

#[test]
fn each_container_ends_as_its_annotations_specify() {
    for (annotations, policy, expected) in [
        ("", "Never", "Succeeded: Completed/0 Completed/0 Completed/0 Completed/0"),
        ("@exit-code: '3'", "Never", "Failed: Completed/0 Completed/0 Error/3 Error/3"),
        ("@oom-killed.b: 'true'", "Never", "Failed: Completed/0 Completed/0 Completed/0 OOMKilled/137"),
        ("@exit-code.a: '1', @run-for.b: 1h", "Never", "Running: Running Completed/0 Error/1 Running"),
        ("@exit-code.a: '1'", "OnFailure", "Running: Running Completed/0 CrashLoopBackOff Completed/0"),
        ("@exit-code.init: '2'", "Never", "Failed: Completed/0 Error/2 PodInitializing PodInitializing"),
        ("@exit-code.init: '2'", "Always", "Pending: Running CrashLoopBackOff PodInitializing PodInitializing"),
        ("@run-for.init: 1h", "Always", "Pending: Running Running PodInitializing PodInitializing"),
        ("@exit-code.side: '1'", "Always", "Running: CrashLoopBackOff Completed/0 Running Running"),
        ("@waiting.b: ErrImagePull", "Always", "Pending: Running Completed/0 Running ErrImagePull"),
        ("@waiting: ErrImagePull", "Always", "Pending: Running Completed/0 ErrImagePull ErrImagePull"),
    ] {
        let mut world = World::new(Lenient, annotations, &format!("{WITH_INIT}, restartPolicy: {policy}"));
        world.at(1);
        assert_eq!(world.at(2), expected, "{annotations}");
    }
}

#[test]
fn a_failing_container_restarts_with_exponential_backoff() {
    let mut world = World::new(Lenient, "@oom-killed: 'true'", ONE);
    let mut second = 1;
    for (restarts, (backoff, text)) in (0..).zip([(10_u64, "10s"), (20, "20s"), (40, "40s"), (80, "1m20s")]) {
        assert_eq!(world.at(second), "Running: Running");
        assert_eq!((world.at(second + 1), world.requeue), ("Running: CrashLoopBackOff".into(), Some(backoff)));
        let status = world.statuses().next().unwrap();
        assert_eq!(status.int("restartCount"), restarts);
        assert_eq!(status.sub("lastState").sub("terminated").text("reason"), "OOMKilled");
        let message = format!("back-off {text} restarting failed container=c pod=p_ns(u)");
        assert_eq!(status.sub("state").sub("waiting").text("message"), message);
        second += 1 + backoff.cast_signed();
    }
    assert_eq!(world.messages("BackOff"), ["Back-off restarting failed container c in pod p_ns(u)"; 4]);
}

#[test]
fn ephemeral_containers_start_when_added_and_stop_with_the_pod() {
    let mut world = World::new(Lenient, "", ONE);
    world.at(1);
    world.pod.set_at(&["spec", "ephemeralContainers"], parse("[{name: d, image: i}]"));
    assert_eq!(world.at(2), "Running: Running Running");
    assert!(pods::is_ready(&world.pod));
    world.delete();
    assert_eq!(world.at(100), "Succeeded: Completed/0 Completed/0");
}

#[test]
fn an_invalid_configuration_fails_a_container_only_in_strict_mode() {
    let key = |field: &str, selector: &str| format!("env: [{{name: E, valueFrom: {{{field}: {{{selector}}}}}}}]");
    let non_root = "securityContext: {runAsNonRoot: true}".to_owned();
    let place = r#"(pod: "p_ns(u)", container: c)"#;
    for (annotations, container, expected) in [
        ("", "envFrom: [{secretRef: {name: gone}}]".into(), r#"secret "gone" not found"#.to_owned()),
        ("", "envFrom: [{configMapRef: {name: gone}}]".into(), r#"configmap "gone" not found"#.into()),
        ("", "envFrom: [{secretRef: {name: gone, optional: true}}]".into(), String::new()),
        ("", key("secretKeyRef", "name: there, key: x"), "couldn't find key x in Secret ns/there".into()),
        ("", key("configMapKeyRef", "name: there, key: bin"), "couldn't find key bin in ConfigMap ns/there".into()),
        ("", key("configMapKeyRef", "name: there, key: x, optional: true"), String::new()),
        ("", key("configMapKeyRef", "name: there, key: k"), String::new()),
        ("", non_root.clone(), String::new()),
        ("@image-user: '1000:0'", non_root.clone(), String::new()),
        (
            "@image-user: '0'",
            non_root.clone(),
            format!("container has runAsNonRoot and image will run as root {place}"),
        ),
        (
            "@image-user.c: app",
            non_root.clone(),
            format!(
                "container has runAsNonRoot and image has non-numeric user (app), cannot verify user is non-root {place}"
            ),
        ),
        (
            "",
            "securityContext: {runAsNonRoot: true, runAsUser: 0}".into(),
            format!("container's runAsUser breaks non-root policy {place}"),
        ),
    ] {
        let spec = format!("containers: [{{name: c, image: i, {container}}}]");
        let [mut strict, mut lenient] = [Strict, Lenient].map(|mode| World::new(mode, annotations, &spec));
        assert_eq!(lenient.at(1), "Running: Running");
        if expected.is_empty() {
            assert_eq!((strict.at(1), lenient.messages("WouldFail").len()), ("Running: Running".into(), 0), "{spec}");
            continue;
        }
        assert_eq!(strict.at(1), "Pending: CreateContainerConfigError", "{spec}");
        assert_eq!(strict.statuses().next().unwrap().sub("state").sub("waiting").text("message"), expected);
        assert_eq!(strict.messages("Failed"), [format!("Error: {expected}")]);
        assert!(matches!(lenient.messages("WouldFail")[..], [only] if only.ends_with(&expected)), "{spec}");
    }
}

#[test]
fn the_security_context_of_a_container_overrides_that_of_the_pod() {
    let spec = "securityContext: {runAsNonRoot: true, runAsUser: 0}, containers: [{name: a, image: i},
        {name: b, image: i, securityContext: {runAsUser: 1}}, {name: c, image: i, securityContext: {runAsNonRoot: false}}]";
    assert_eq!(World::new(Strict, "", spec).at(1), "Pending: CreateContainerConfigError Running Running");
}

#[test]
fn a_missing_secret_of_an_init_container_blocks_the_pod_until_it_exists() {
    let spec = format!("initContainers: [{{name: init, image: i, envFrom: [{{secretRef: {{name: late}}}}]}}], {ONE}");
    let mut world = World::new(Strict, "", &spec);
    assert_eq!(world.at(1), "Pending: CreateContainerConfigError PodInitializing");
    assert_eq!(
        world.condition("Initialized"),
        "False ContainersNotInitialized containers with incomplete status: [init]"
    );
    world.objects.set_at(&["late"], parse("{}"));
    assert_eq!(world.at(2), "Running: Completed/0 Running");
}

#[test]
fn an_invalid_image_blocks_a_container_until_it_is_corrected() {
    let mut world = World::new(Strict, "", "containers: [{name: c, image: 'app:'}]");
    assert_eq!(world.at(1), "Pending: InvalidImageName");
    let cause = r#"couldn't parse image name "app:": invalid reference format"#;
    let expected = format!(r#"InspectFailed: Failed to apply default image tag "app:": {cause}"#);
    assert_eq!(world.events, [expected.as_str(), "Failed: Error: InvalidImageName"]);
    world.pod.set_at(&["spec", "containers"], parse("[{name: c, image: 'app:1'}]"));
    assert_eq!(world.at(2), "Running: Running");
}

#[test]
fn a_volume_without_its_source_is_not_mounted() {
    for (volume, expected) in [
        ("secret: {secretName: gone}", r#"secret "gone" not found"#),
        ("secret: {secretName: there, items: [{key: x}]}", "references non-existent secret key: x"),
        ("configMap: {name: there, items: [{key: k}, {key: x}]}", "configmap references non-existent config key: x"),
        ("configMap: {name: there, items: [{key: bin}]}", ""),
        ("configMap: {name: gone, optional: true, items: [{key: x}]}", ""),
        ("projected: {sources: [{configMap: {name: kube-root-ca.crt}}, {downwardAPI: {}}]}", ""),
        (
            "projected: {sources: [{secret: {name: a}}, {configMap: {name: b}}, {secret: {name: a}}]}",
            r#"[secret "a" not found, configmap "b" not found]"#,
        ),
    ] {
        let spec = format!(
            "containers: [{{name: c, image: i, volumeMounts: [{{name: v}}]}}],
             volumes: [{{name: v, {volume}}}, {{name: unused, secret: {{secretName: gone}}}}]"
        );
        let mut world = World::new(Strict, "", &spec);
        if expected.is_empty() {
            assert_eq!(world.at(1), "Running: Running", "{volume}");
            continue;
        }
        assert_eq!(world.at(1), "Pending: ContainerCreating", "{volume}");
        assert_eq!(world.condition("PodReadyToStartContainers"), "False");
        assert_eq!(world.events, [format!(r#"FailedMount: MountVolume.SetUp failed for volume "v" : {expected}"#)]);
        world.delete();
        assert_eq!((world.at(100), world.removed), ("Failed: ContainerStatusUnknown/137".into(), true));
    }
}

#[test]
fn a_pod_fails_at_its_deadline_only_in_strict_mode() {
    let spec = format!("{ONE}, restartPolicy: Never, activeDeadlineSeconds: 10");
    let [mut strict, mut lenient] = [Strict, Lenient].map(|mode| World::new(mode, "@run-for: 1h", &spec));
    assert_eq!((strict.at(1), strict.requeue), (lenient.at(1), Some(9)));
    assert_eq!(strict.at(10), "Failed: Error/143");
    assert_eq!(strict.pod.sub("status").text("reason"), "DeadlineExceeded");
    assert_eq!(strict.messages("DeadlineExceeded"), [strict.pod.sub("status").text("message")]);
    assert_eq!((lenient.at(10), lenient.messages("WouldFail").len()), ("Running: Running".into(), 1));
}

#[test]
fn a_pod_is_unready_while_its_node_is() {
    for (mode, node, ready, removed) in [
        (Strict, Health::NotReady, false, true),
        (Strict, Health::Unreachable, false, false),
        (Lenient, Health::Unreachable, true, true),
    ] {
        let mut world = World::new(mode, "", ONE);
        world.at(1);
        world.node = node;
        assert_eq!((world.at(2), pods::is_ready(&world.pod)), ("Running: Running".into(), ready));
        assert_eq!(world.messages("WouldFail").len(), usize::from(mode == Lenient));
        world.node = Health::Ready;
        world.at(3);
        assert!(pods::is_ready(&world.pod));
        world.node = node;
        world.delete();
        world.at(100);
        assert_eq!(world.removed, removed);
    }
}

#[test]
fn a_strict_kubelet_rejects_what_its_node_cannot_run() {
    let with = |fields: &str| format!("containers: [{{name: c, image: i, {fields}}}]");
    let sysctl = |name: &str| format!("{ONE}, securityContext: {{sysctls: [{{name: {name}, value: '1'}}]}}");
    let running = with("ports: [{hostPort: 80, hostIP: 10.0.0.1}], resources: {requests: {cpu: '3'}}");
    let running = format!("{{spec: {{{running}}}, status: {{startTime: '1970-01-01T00:00:00Z'}}}}");
    // This Pod arrived earlier, but is rejected itself.
    let too_large = format!("{{spec: {{{}}}}}", with("resources: {requests: {cpu: '2'}}"));
    for (spec, reason) in [
        (with("ports: [{hostPort: 80}]"), "NodePorts"),
        (with("ports: [{hostPort: 80, protocol: UDP}, {hostPort: 80, hostIP: 10.0.0.2}]"), ""),
        (with("resources: {requests: {cpu: 1001m}}"), "OutOfcpu"),
        (with("resources: {requests: {cpu: '1'}}"), ""),
        (with("resources: {requests: {example.com/gpu: '1'}}"), "OutOfexample.com/gpu"),
        (format!("{ONE}, nodeSelector: {{zone: a}}"), "NodeAffinity"),
        (format!("{ONE}, os: {{name: windows}}"), "PodOSNotSupported"),
        (sysctl("kernel.msgmax"), "SysctlForbidden"),
        (sysctl("net/ipv4/tcp_syncookies"), ""),
        (sysctl("net.core.somaxconn"), ""),
    ] {
        for mode in [Strict, Lenient] {
            let mut world = World::new(mode, "", &spec);
            world.neighbors = vec![parse(&running).into(), parse(&too_large).into()];
            let (is_rejected, is_strict) = (!reason.is_empty(), mode == Strict);
            assert_eq!(world.at(2), if is_rejected && is_strict { "Failed:" } else { "Running: Running" }, "{spec}");
            assert_eq!(world.pod.sub("status").text("reason"), if is_strict { reason } else { "" }, "{spec}");
            assert_eq!(world.messages("WouldFail").len(), usize::from(is_rejected && !is_strict), "{spec}");
        }
    }
}

#[test]
fn a_sub_path_expression_must_stay_inside_its_volume() {
    for (expression, message) in [
        ("$(B)", "error SubPath `/tmp/x` must not be an absolute path"),
        ("a/$(UP)", "unable to provision SubPath `a/..`: must not contain '..'"),
        ("$(ABSENT)", "missing value for ABSENT"),
        ("$$(A)/$(SECRET)", ""),
    ] {
        let spec = format!(
            r#"containers: [{{name: c, image: i, volumeMounts: [{{name: v, subPathExpr: "{expression}"}}], env: [
            {{name: A, value: /tmp}}, {{name: B, value: $(A)/x}}, {{name: SECRET, valueFrom: {{secretKeyRef: {{name: there, key: k}}}}}},
            {{name: UP, valueFrom: {{fieldRef: {{fieldPath: "metadata.annotations['up']"}}}}}}]}}]"#
        );
        let mut world = World::new(Strict, "up: '..'", &spec);
        world.at(1);
        assert_eq!(world.statuses().next().unwrap().sub("state").sub("waiting").text("message"), message);
    }
}

#[test]
fn the_termination_message_of_a_failure_falls_back_to_the_log() {
    for (code, policy, message) in
        [(1, "FallbackToLogsOnError", "why\n"), (0, "FallbackToLogsOnError", ""), (1, "File", "")]
    {
        let spec =
            format!("restartPolicy: Never, containers: [{{name: c, image: i, terminationMessagePolicy: {policy}}}]");
        let mut world = World::new(Strict, &format!("@exit-code: '{code}', @log: why"), &spec);
        world.at(1);
        world.at(2);
        let exit = world.statuses().next().unwrap().sub("state").sub("terminated");
        assert_eq!((exit.opt_int("exitCode"), exit.text("message")), (Some(code), message));
    }
}
