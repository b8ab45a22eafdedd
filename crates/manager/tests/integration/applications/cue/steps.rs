//! Providers that use the cluster.

use client::resources::{CONFIG_MAPS, JOBS, SECRETS};
use manager::application::Options;
use manager::application::kinds::{APPLICATIONS, COMPONENT_DEFINITIONS};

use super::{create, definition, reports, run};
use crate::applications::fixture::Fixture;

const STEP: &str = "WorkflowStepDefinition";

#[tokio::test(start_paused = true)]
async fn applied_objects_are_tracked() {
    let f = Fixture::new().await;
    run(&f, "app", "{name: s, type: export-data, properties: {data: {k: v}}}").await;
    f.ready("app").await;
    f.delete(&CONFIG_MAPS, "app").await;
    f.data_is("app", r#"{"k":"v"}"#).await;
    f.delete(&APPLICATIONS, "app").await;
    f.gone(&CONFIG_MAPS, "app").await;
}

#[tokio::test(start_paused = true)]
async fn providers_have_the_permissions_of_the_application() {
    let f = Fixture::with_roles(Options::default()).await;
    create(&f, Fixture::parse("{apiVersion: v1, kind: Secret, metadata: {name: s}}")).await;
    for function in ["Read", "List", "Delete", "Apply"] {
        let name = function.to_lowercase();
        let template = format!(
            "import \"vela/op\"\ncall: op.#{function} & {{value: {{apiVersion: \"v1\", kind: \"Secret\", metadata: name: \"s\"}}}}\nsay: op.#Message & {{message: call.err}}"
        );
        create(&f, definition(STEP, &name, &template)).await;
        let spec = format!("{{components: [], workflow: {{steps: [{{name: s, type: {name}}}]}}}}");
        f.apply(&name, "{app.oam.dev/service-account-name: nobody}", &spec).await;
        reports(&f, &name, "is forbidden").await;
    }
    assert!(f.get(&SECRETS, "s").await.is_some());
}

#[tokio::test(start_paused = true)]
async fn an_invalid_call_ends_the_step_and_deletes_nothing() {
    let f = Fixture::new().await;
    create(&f, Fixture::parse("{apiVersion: v1, kind: ConfigMap, metadata: {name: kept}}")).await;
    for (name, call, expected) in [
        ("conflict", "op.#ConditionalWait & {continue: 1}", "continue"),
        ("guard", "op.#ConditionalWait & {if \"a\" > 1 {continue: true}}", "invalid"),
        ("filter", "op.#Delete & {value: _maps, filter: matchingLabels: a: parameter.missing}", "missing"),
        ("unnamed", "{try: op.#Delete & {value: _maps}, end: op.#Fail & {message: try.err}}", "metadata.name"),
        ("unknown", "{#provider: \"kube\", #do: \"other\"}", "has no function"),
        ("terraform", "op.#DeployCloudResource", "Terraform is not supported"),
    ] {
        let template = format!(
            "import \"vela/op\"\n_maps: {{apiVersion: \"v1\", kind: \"ConfigMap\"}}\nfirst: {call}\nnext: op.#Delete & {{value: _maps & {{metadata: name: \"kept\"}}}}"
        );
        create(&f, definition(STEP, name, &template)).await;
        run(&f, name, &format!("{{name: s, type: {name}}}")).await;
        reports(&f, name, expected).await;
        assert!(f.get(&CONFIG_MAPS, "kept").await.is_some(), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn endpoints_of_applied_services_are_collected() {
    let f = Fixture::new().await;
    let steps = "{name: a, type: export-service, properties: {name: db, ip: 192.0.2.1, port: 80, targetPort: 8080}},
        {name: b, type: collect-service-endpoints, properties: {port: 80}, outputs: [{name: url, valueFrom: value.url}]},
        {name: c, type: print-message-in-status, inputs: [{from: url, parameterKey: message}]}";
    run(&f, "app", steps).await;
    reports(&f, "app", "http://db.default:80").await;
}

#[tokio::test(start_paused = true)]
async fn configs_are_created_from_templates_listed_and_deleted() {
    let f = Fixture::new().await;
    let template = "template: {parameter: host: string, outputs: a: {apiVersion: \"v1\", kind: \"ConfigMap\", metadata: name: context.name, data: parameter}}";
    create(&f, Fixture::parse(&format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: config-template-db}}, data: {{template: '{template}'}}}}"))).await;
    let steps = "{name: a, type: create-config, properties: {name: main, template: default/db, config: {host: somewhere}}},
        {name: b, type: list-config, properties: {template: db}, outputs: [{name: host, valueFrom: 'output.configs[0].config.host'}]},
        {name: c, type: print-message-in-status, inputs: [{from: host, parameterKey: message}]}";
    run(&f, "app", steps).await;
    reports(&f, "app", "somewhere").await;
    assert_eq!(f.data("main").await, r#"{"host":"somewhere"}"#);
    run(&f, "app", &format!("{steps}, {{name: d, type: delete-config, properties: {{name: main}}}}")).await;
    f.ready("app").await;
    f.quiet().await;
    assert_eq!((f.get(&SECRETS, "main").await, f.get(&CONFIG_MAPS, "main").await), (None, None));
}

#[tokio::test(start_paused = true)]
async fn a_step_schedules_the_next_run() {
    let f = Fixture::new().await;
    run(&f, "app", "{name: s, type: restart-workflow, properties: {after: 2d}}").await;
    f.until("a restart is scheduled", async |f: &Fixture| {
        let app = f.get(&APPLICATIONS, "app").await?;
        app.at(&["status", "workflowRestartScheduledAt"])
            .filter(|_| app.str_at(&["status", "status"]) == Some("running"))
            .map(drop)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_task_keeps_the_job_name_of_an_earlier_release() {
    let f = Fixture::new().await;
    let mut earlier =
        manager::application::library::all().find(|definition| definition.name() == "task").unwrap().clone();
    earlier.remove_at(&["spec", "schematic", "cel", "output", "metadata"]);
    create(&f, earlier).await;
    let task = |name: &str| format!("{{name: {name}, type: task, properties: {{image: a}}}}");
    f.apply("app", "{}", &format!("{{components: [{}]}}", task("old"))).await;
    let job = f.until("the first Job exists", async |f: &Fixture| f.get(&JOBS, "old").await).await;
    f.delete(&COMPONENT_DEFINITIONS, "task").await;
    f.quiet().await;
    f.apply("app", "{}", &format!("{{components: [{}, {}]}}", task("old"), task("new"))).await;
    f.until("the second Job exists", async |f: &Fixture| f.get(&JOBS, "app-new").await).await;
    f.quiet().await;
    assert_eq!(f.get(&JOBS, "old").await.unwrap().meta_str("uid"), job.meta_str("uid"));
    assert_eq!(f.get(&JOBS, "app-old").await, None);
}

#[tokio::test(start_paused = true)]
async fn an_env_binding_policy_deploys_to_its_environments() {
    let f = Fixture::new().await;
    let staging = f.place("staging").await;
    let [plain, patched] = ["{k: a}", "{k: b}"].map(|data| crate::applications::fixture::component("c", "m", data));
    let env =
        format!("{{name: e, placement: {{namespaceSelector: {{name: staging}}}}, patch: {{components: [{patched}]}}}}");
    let policy = format!("{{name: p, type: env-binding, properties: {{envs: [{env}]}}}}");
    f.apply("app", "{}", &format!("{{components: [{plain}], policies: [{policy}]}}")).await;
    staging.data_is("m", r#"{"k":"b"}"#).await;
    assert_eq!(f.get(&CONFIG_MAPS, "m").await, None);
}

#[tokio::test(start_paused = true)]
async fn a_suspended_step_shows_its_message() {
    let f = Fixture::new().await;
    run(&f, "app", "{name: wait, type: suspend, properties: {message: needs approval}}").await;
    assert_eq!(reports(&f, "app", "approval").await, "needs approval");
}
