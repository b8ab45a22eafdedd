//! The context of templates, the metadata of objects, the health that steps wait for, and autoscaled workloads.

use client::resources::{CONFIG_MAPS, DEPLOYMENTS};
use manager::application::kinds::{APPLICATIONS, TRACKERS};
use manager::application::{Options, compression::Compression};
use object::{Value, json};

use crate::applications::fixture::{Fixture, component, spec, with};
use crate::applications::script::Step::{Annotated, Create, EditStatus, Gone, Has, Phase, Says, Up};
use crate::applications::script::play;

fn cue(template: &str, health: &str) -> String {
    format!("{{spec: {{schematic: {{cue: {{template: '{template}'}}}}, status: {{healthPolicy: '{health}'}}}}}}")
}

#[tokio::test(start_paused = true)]
async fn templates_have_the_context_of_kubevela() {
    let note = r#"output: {apiVersion: "v1", kind: "ConfigMap", data: own: context.parameter.k}"#;
    let listing = r#"import "vela/kube", a: kube.#Apply & {$params: value: {apiVersion: "v1", kind: "ConfigMap", metadata: {name: "first", namespace: context.namespace}, data: k: context.components[0].name}}"#;
    let rows = vec![
        (
            "a trait renders with the parameters of the component, and is assessed with its own",
            vec![
                Create("component/note", cue(note, r#"isHealth: context.parameter.k == "a""#)),
                Create("trait/mark", cue("patch: data: mark: context.parameter.k", r#"isHealth: context.parameter.k == "b""#)),
                Up("{components: [{name: a, type: note, properties: {k: a}, traits: [{type: mark, properties: {k: b}}]}]}".into()),
                Phase("running"),
                Has("map/a", "{data: {own: a, mark: a}}".into()),
            ],
        ),
        (
            "a template may declare a null parameter",
            vec![
                Create("trait/mark", cue(r#"patch: data: mark: "yes", parameter: null"#, "")),
                Up("{components: [{name: a, type: raw, properties: {apiVersion: v1, kind: ConfigMap}, traits: [{type: mark}]}]}".into()),
                Has("map/a", "{data: {mark: 'yes'}}".into()),
            ],
        ),
        (
            "a step sees the components",
            vec![
                Create("step/listing", format!("{{spec: {{schematic: {{cue: {{template: '{listing}'}}}}}}}}")),
                Up(with(&[component("a", "a", "{}")], "workflow: {steps: [{type: listing}]}")),
                Has("map/first", "{data: {k: a}}".into()),
            ],
        ),
        (
            "the metadata of the Application wins, and only some instructions propagate",
            vec![
                Annotated(
                    "{team: app, app.oam.dev/disable-health-check: 'true', app.oam.dev/last-applied-configuration: skip, app.oam.dev/reconcile-interval: 1h}",
                    "{components: [{name: a, type: raw, properties: {apiVersion: v1, kind: ConfigMap, metadata: {annotations: {team: object}}}}]}".into(),
                ),
                Has(
                    "map/a",
                    "{metadata: {annotations: {team: app, app.oam.dev/disable-health-check: 'true', app.oam.dev/last-applied-configuration: skip, app.oam.dev/reconcile-interval: null}}}".into(),
                ),
            ],
        ),
    ];
    play(&Fixture::new().await, "context", rows).await;
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_includes_later_traits_that_need_no_live_object() {
    let application = "{metadata: {name: app, namespace: default}, spec: {components: [{name: web, type: webservice,
        properties: {image: a}, traits: [{type: expose, properties: {port: [80]}}]}]}}";
    let preview = application::ops::dry_run::render(&Fixture::parse(application), &[]).await.unwrap();
    let kinds: Vec<&str> = preview.objects.iter().filter_map(|object| object.str_at(&["kind"])).collect();
    assert_eq!((kinds, preview.omissions), (vec!["Deployment", "Service"], Vec::new()));
}

const POD_REVISION: [&str; 5] = ["spec", "template", "metadata", "labels", "app.oam.dev/revision"];
const LABELED: &str = "{name: web, type: webservice, properties: {image: 'web:1', addRevisionLabel: true, cmd: [sh, -c, 'migrate && serve']}}";

async fn pod_revision(f: &Fixture) -> String {
    let label = async |f: &Fixture| Some(f.get(&DEPLOYMENTS, "web").await?.str_at(&POD_REVISION)?.to_owned());
    f.until("the Deployment exists", label).await
}

#[tokio::test(start_paused = true)]
async fn a_revision_keeps_the_pod_label_of_an_earlier_release() {
    let options = Options { compression: Compression::None, ..Options::default() };
    let mut f = Fixture::with(options.clone()).await;
    // Release 0.2.0 hashed every component as a `deploy` step does.
    let deployed = f.place("deployed").await;
    deployed.apply("app", "{}", &with(&[LABELED.into()], "workflow: {steps: [{type: deploy}]}")).await;
    let released = pod_revision(&deployed).await;
    f.apply("app", "{}", &spec(&[LABELED.into()])).await;
    let current = pod_revision(&f).await;
    assert_eq!(current, "5eb948bf03b8058", "recorded from KubeVela");
    assert_ne!(current, released);

    f.phase("app", "runningWorkflow").await;
    f.running.abort();
    _ = (&mut f.running).await;
    for (resource, name) in [(&TRACKERS, "app-v1-default"), (&DEPLOYMENTS, "web")] {
        let text = json::to_string(&f.get(resource, name).await.unwrap()).replace(&current, &released);
        f.client.api(resource).update(&json::parse(text.as_bytes()).unwrap()).await.unwrap();
    }
    // The waiting step renders the component again, which corrects the digest that the replacement left behind.
    let digest = async |f: &Fixture| f.get(&DEPLOYMENTS, "web").await?.label("oam.dev/render-hash").map(str::to_owned);
    let before = digest(&f).await;
    f.running = Fixture::run(&f.client, options);
    f.until("the step has run", async |f: &Fixture| (digest(f).await != before).then_some(())).await;
    assert_eq!(pod_revision(&f).await, released);

    f.apply("app", "{}", &spec(&[LABELED.into(), component("a", "a", "{}")])).await;
    f.until("the next version has the new label", async |f: &Fixture| (pod_revision(f).await == current).then_some(()))
        .await;
}

const WEB: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: one}]}}}}";

#[tokio::test(start_paused = true)]
async fn steps_wait_for_plain_objects_only_on_request() {
    let after = |first: &str, rest: &str| {
        let second = "{name: b, type: raw, dependsOn: [web], properties: {apiVersion: v1, kind: ConfigMap}}";
        with(&[format!("{{name: web, {first}}}"), second.to_owned()], rest)
    };
    let plain = format!("type: k8s-objects, properties: {{objects: [{WEB}]}}");
    let (derived, deploy) = ("policies: []", "workflow: {steps: [{type: deploy}]}");
    let exists = || Has("map/b", "{kind: ConfigMap}".into());
    let proceeds = |spec| vec![Up(spec), Phase("unhealthy"), exists(), Says("Ready:0/1")];
    let waits = |mut steps: Vec<_>| {
        let ready = "{status: {observedGeneration: 1, replicas: 1, readyReplicas: 1, updatedReplicas: 1}}";
        steps.extend([Says("wait healthy"), Gone("map/b"), EditStatus("deployment/web", ready.into()), exists()]);
        steps
    };
    let annotated =
        plain.replace("{name: web}", "{name: web, annotations: {app.stanchion.dev/wait-for-health: 'true'}}");
    let giving = format!("{plain}, outputs: [{{name: count, valueFrom: output.status.readyReplicas}}]");
    let rows = vec![
        ("k8s-objects", proceeds(after(&plain, derived))),
        ("k8s-objects in a deploy step", proceeds(after(&plain, deploy))),
        ("raw", proceeds(after(&format!("type: raw, properties: {WEB}"), derived))),
        (
            "apply-object",
            vec![
                Up(with(&[], &format!("workflow: {{steps: [{{type: apply-object, properties: {{value: {WEB}}}}}]}}"))),
                Phase("running"),
            ],
        ),
        ("an annotated object", waits(vec![Up(after(&annotated, derived))])),
        (
            "an annotated Application",
            waits(vec![Annotated("{app.stanchion.dev/wait-for-health: 'true'}", after(&plain, deploy))]),
        ),
        ("an output that reads the status", waits(vec![Up(after(&giving, derived))])),
    ];
    play(&Fixture::new().await, "plain", rows).await;
}

#[tokio::test(start_paused = true)]
async fn replicas_are_not_drift_while_an_autoscaler_targets_the_workload() {
    let f = Fixture::new().await;
    let web = |name: &str, traits| {
        let object = WEB.replace("name: web", &format!("name: {name}"));
        format!("{{name: {name}, type: raw, properties: {object}, traits: [{traits}]}}")
    };
    f.apply(
        "app",
        "{}",
        &spec(&[web("scaled", "{type: hpa, properties: {targetKind: Deployment}}"), web("fixed", "")]),
    )
    .await;
    f.phase("app", "unhealthy").await;
    for (name, replicas) in [("scaled", 6), ("fixed", 1)] {
        f.edit(&DEPLOYMENTS, name, "{spec: {replicas: 6, template: {spec: {containers: [{name: c, image: two}]}}}}")
            .await;
        let healed =
            async |f: &Fixture| f.get(&DEPLOYMENTS, name).await.filter(|it| !json::to_string(it).contains("two"));
        let healed = f.until("the image is restored", healed).await;
        assert_eq!(healed.at(&["spec", "replicas"]).and_then(Value::as_int), Some(replicas), "{name}");
    }
    let app = f.get(&APPLICATIONS, "app").await.unwrap();
    let trackers = application::ops::resources::trackers(&f.client, &app).await.unwrap();
    let fleet = application::multicluster::Fleet::local(&f.client);
    assert!(application::ops::diff::drift(&fleet, &app, &trackers).await.unwrap().differences.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_object_above_the_limit_for_annotations_is_applied_and_updated() {
    let f = Fixture::new().await;
    let large = |extra: &str| {
        let object = WEB.replace("image: one", &format!("image: one, args: [{}]{extra}", "x".repeat(300_000)));
        spec(&[format!("{{name: web, type: raw, properties: {object}}}"), component("a", "a", "{}")])
    };
    for (extra, expected) in [(", workingDir: /a", true), ("", false)] {
        f.apply("app", "{}", &large(extra)).await;
        f.phase("app", "unhealthy").await;
        let deployment = f.get(&DEPLOYMENTS, "web").await.unwrap();
        assert_eq!(json::to_string(deployment.get("spec").unwrap()).contains("workingDir"), expected);
    }
    assert!(f.get(&CONFIG_MAPS, "a").await.is_some());
}
