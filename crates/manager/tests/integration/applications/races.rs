//! A user's request or a failure at one exact point of a reconciliation.

use application::api::kinds::APPLICATIONS;
use application::ops::workflow::{self, Control};
use client::resources::{CONFIG_MAPS, JOBS};
use object::{Value, json};
use test_kit::fired;

use crate::applications::fixture::{Fixture, component, condition, spec, with};
use crate::applications::safety::{finish_job, job};

const CREATE_JOB: &str = "POST /apis/batch/";
const STATUS: &str = "/applications/app/status";

/// Returns the steps that apply a component after an approval.
fn gated(name: &str) -> String {
    format!(
        "{{name: approve-{name}, type: suspend}}, \
         {{name: {name}, type: apply-component, dependsOn: [approve-{name}], properties: {{component: {name}}}}}"
    )
}

async fn resume(f: &Fixture, step: &str) -> Result<(), application::ops::Error> {
    workflow::control(&f.client, "default", "app", Control::Resume(Some(step))).await
}

/// Sends the request of `vela workflow resume` for a workflow that waits at its first step.
async fn resume_with_vela(f: &Fixture) {
    let mut app = f.get(&APPLICATIONS, "app").await.unwrap();
    let workflow = app.get_mut("status").unwrap().get_mut("workflow").unwrap();
    workflow.set_at(&["suspend"], false.into());
    workflow.get_mut("steps").unwrap().as_array_mut().unwrap()[0].set_at(&["phase"], "running".into());
    f.edit_part(&APPLICATIONS, "app", &json::to_string(&app), "status").await;
}

fn phases(app: &Value) -> String {
    let steps = app.at(&["status", "workflow", "steps"]).and_then(Value::as_array).unwrap_or_default();
    steps.iter().map(|step| step.str_at(&["phase"]).unwrap()).collect::<Vec<_>>().join(" ")
}

#[tokio::test(start_paused = true)]
async fn an_approval_of_one_run_does_not_release_the_next() {
    let (f, proxy) = Fixture::behind_proxy().await;
    let version = |data| with(&[component("a", "a", data)], &format!("workflow: {{steps: [{}]}}", gated("a")));
    f.apply("app", "{}", &version("{k: reviewed}")).await;
    f.phase("app", "workflowSuspending").await;
    let approve = async {
        assert!(resume(&f, "approve-a").await.unwrap_err().to_string().contains("belongs to an earlier version"));
        resume_with_vela(&f).await;
    };
    proxy.overtake(f.apply("app", "{}", &version("{k: unreviewed}")), &[STATUS, "app-v2"], approve).await;
    f.phase("app", "workflowSuspending").await;
    f.quiet().await;
    assert_eq!(
        (phases(&f.get(&APPLICATIONS, "app").await.unwrap()), f.data("a").await),
        ("suspending".into(), String::new())
    );

    resume_with_vela(&f).await;
    f.data_is("a", r#"{"k":"unreviewed"}"#).await;
}

#[tokio::test(start_paused = true)]
async fn an_approval_during_a_status_write_releases_its_step_alone() {
    let (f, proxy) = Fixture::behind_proxy().await;
    let steps = format!("{{name: soak, type: suspend, properties: {{duration: 2s}}}}, {}, {}", gated("a"), gated("b"));
    let components = ["a", "b"].map(|name| component(name, name, "{k: v}"));
    let spec = with(&components, &format!("workflow: {{mode: {{steps: DAG}}, steps: [{steps}]}}"));
    let approve = async { resume(&f, "approve-a").await.unwrap() };
    proxy.overtake(f.apply("app", "{}", &spec), &[STATUS, r#""name":"soak","phase":"succeeded""#], approve).await;
    f.data_is("a", r#"{"k":"v"}"#).await;
    f.quiet().await;
    assert_eq!(phases(&f.get(&APPLICATIONS, "app").await.unwrap()), "succeeded succeeded succeeded suspending");
}

#[tokio::test(start_paused = true)]
async fn a_delayed_approval_covers_only_what_was_waiting() {
    for change in ["edit", "recreation", "approval", "nothing relevant"] {
        let f = Fixture::new().await;
        let steps = format!("workflow: {{steps: [{}, {}]}}", gated("a"), gated("b"));
        let version = |data| with(&["a", "b"].map(|name| component(name, name, data)), &steps);
        f.apply("app", "{}", &version("{k: reviewed}")).await;
        f.phase("app", "workflowSuspending").await;
        let meanwhile = async {
            if change == "recreation" {
                f.delete(&APPLICATIONS, "app").await;
                f.gone(&APPLICATIONS, "app").await;
            }
            match change {
                "approval" => resume(&f, "approve-a").await.unwrap(),
                "nothing relevant" => {
                    let patch = r#"{"status":{"workflow":{"message":"other"}}}"#;
                    f.edit_part(&APPLICATIONS, "app", patch, "status").await;
                }
                _ => {
                    f.apply("app", "{}", &version("{k: unreviewed}")).await;
                }
            }
            f.quiet().await;
        };
        let connection = test_kit::Proxy::new(f.connect());
        let client = client::Client::new(connection.clone());
        let approve = workflow::control(&client, "default", "app", Control::Resume(None));
        let (outcome, ()) = connection.overtake(approve, &[STATUS], meanwhile).await;
        assert_eq!(outcome.is_ok(), change == "nothing relevant", "{change}: {outcome:?}");
        f.quiet().await;
        assert!(!f.data("a").await.contains("unreviewed") && f.data("b").await.is_empty(), "{change}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_job_stays_until_its_outcome_is_stored() {
    let (f, proxy) = Fixture::behind_proxy().await;
    let steps = "{name: job, type: apply-component, properties: {component: job}}, {name: check, type: suspend}";
    let job = job("once").replace("'true'", "'false'");
    f.apply("app", "{}", &with(&[job], &format!("workflow: {{steps: [{steps}]}}"))).await;
    f.phase("app", "workflowSuspending").await;
    proxy.fail(&["PUT ", "/resourcetrackers/", "succeeded"], 500, 1);
    finish_job(&f, "once", true).await;
    fired(&proxy.failed).await;
    f.gone(&JOBS, "once").await;
    resume(&f, "check").await.unwrap();
    f.ready("app").await;
    assert_eq!(proxy.count(&[CREATE_JOB]), 1);
}

#[tokio::test(start_paused = true)]
async fn a_restart_runs_a_job_once_while_the_status_cannot_be_written() {
    let (f, proxy) = Fixture::behind_proxy().await;
    f.apply("app", "{}", &spec(&[job("once")])).await;
    f.phase("app", "runningWorkflow").await;
    finish_job(&f, "once", true).await;
    f.ready("app").await;
    f.gone(&JOBS, "once").await;

    let restart = async { workflow::restart(&f.client, "default", "app").await.unwrap() };
    proxy.overtake(restart, &[CREATE_JOB], async { proxy.fail(&[STATUS], 500, usize::MAX) }).await;
    f.until("the Job runs again", async |f: &Fixture| f.get(&JOBS, "once").await).await;
    finish_job(&f, "once", true).await;
    f.gone(&JOBS, "once").await;
    for _ in 0..3 {
        fired(&proxy.failed).await;
    }
    proxy.heal();
    f.until("the restart has succeeded", async |f: &Fixture| {
        let app = f.get(&APPLICATIONS, "app").await?;
        app.at(&["status", "workflowRestartScheduledAt"]).is_none().then_some(())
    })
    .await;
    assert_eq!(proxy.count(&[CREATE_JOB]), 2);
}

#[tokio::test(start_paused = true)]
async fn health_is_assessed_again_after_a_failed_read() {
    let (f, proxy) = Fixture::behind_proxy().await;
    let claim = "{name: data, type: k8s-objects, properties: {objects: [{apiVersion: v1, kind: PersistentVolumeClaim, \
        metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}";
    let steps = "{name: data, type: apply-component, properties: {component: data}}, {name: check, type: suspend}";
    f.apply("app", "{}", &with(&[claim.to_owned()], &format!("workflow: {{steps: [{steps}]}}"))).await;
    f.phase("app", "workflowSuspending").await;
    f.quiet().await;
    let is_healthy = async |f: &Fixture| {
        let app = f.get(&APPLICATIONS, "app").await?;
        (app.at(&["status", "services"])?.as_array()?[0].get("healthy") == Some(&Value::Bool(true))).then_some(())
    };
    // The read fails once while the workflow is suspended, and once as it ends.
    for is_resumed in [false, true] {
        proxy.fail(&["GET ", "/persistentvolumeclaims/data"], 500, 1);
        let trigger = async {
            match is_resumed {
                true => resume(&f, "check").await.unwrap(),
                false => f.edit(&APPLICATIONS, "app", "{metadata: {labels: {team: shop}}}").await,
            }
        };
        proxy.overtake(trigger, &[STATUS, "Unknown: "], async {}).await;
        f.quiet().await;
        f.until("the service is healthy", is_healthy).await;
    }
    f.phase("app", "running").await;
}

#[tokio::test(start_paused = true)]
async fn a_shared_object_waits_for_the_application_that_is_joining() {
    let policy =
        "policies: [{name: s, type: shared-resource, properties: {rules: [{selector: {resourceTypes: [ConfigMap]}}]}}]";
    let sharing = |name| with(&[component(name, name, "{k: v}")], policy);
    for is_deleted in [false, true] {
        let (f, proxy) = Fixture::behind_proxy().await;
        f.apply("app", "{}", &sharing("common")).await;
        f.ready("app").await;
        let uid = f.get(&CONFIG_MAPS, "common").await.unwrap().meta_str("uid").to_owned();
        proxy.fail(&["POST ", "/applicationrevisions", "heir-v1"], 500, usize::MAX);
        f.apply("heir", "{}", &sharing("common")).await;
        match is_deleted {
            true => f.delete(&APPLICATIONS, "app").await,
            false => f.apply("app", "{}", &sharing("own")).await,
        }
        f.until("the deletion waits", async |f: &Fixture| {
            let message = condition(&f.get(&APPLICATIONS, "app").await?, "Ready").1;
            (message == "Waiting for Application default/heir to take over ConfigMap default/common.").then_some(())
        })
        .await;
        proxy.heal();
        let common = f.until("the heir owns the object", async |f: &Fixture| {
            f.get(&CONFIG_MAPS, "common").await.filter(|it| it.label("app.oam.dev/name") == Some("heir"))
        });
        assert_eq!(common.await.meta_str("uid"), uid);

        // An Application that is stuck with other objects delays nothing.
        proxy.fail(&["POST ", "/applicationrevisions", "other-v1"], 500, usize::MAX);
        f.apply("other", "{}", &sharing("unrelated")).await;
        f.delete(&APPLICATIONS, "heir").await;
        f.gone(&CONFIG_MAPS, "common").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_return_to_a_version_releases_the_job_of_the_later_one() {
    let f = Fixture::new().await;
    let first = spec(&[job("once")]);
    f.apply("app", "{}", &first).await;
    f.phase("app", "runningWorkflow").await;
    finish_job(&f, "once", true).await;
    f.ready("app").await;
    f.gone(&JOBS, "once").await;
    f.apply("app", "{}", &spec(&[job("once"), component("a", "a", "{k: v}")])).await;
    f.phase("app", "runningWorkflow").await;
    f.apply("app", "{}", &first).await;
    f.phase("app", "running").await;
    finish_job(&f, "once", false).await;
    f.gone(&JOBS, "once").await;
}

#[tokio::test(start_paused = true)]
async fn the_next_apply_removes_what_a_rollback_had_to_write_with_an_update() {
    let f = Fixture::new().await;
    let up = async |spec: &str| {
        let text =
            format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, metadata: {{name: app}}, spec: {spec}}}");
        let patch = client::Patch::Apply {
            object: Fixture::parse(&text),
            manager: application::ops::FIELD_MANAGER.into(),
            force: true,
        };
        f.client.api(&APPLICATIONS).patch("default", "app", &patch, &client::PatchParams::default()).await.unwrap();
        f.ready("app").await
    };
    let components = [component("a", "a", "{k: v}")];
    up(&with(&components, "policies: [{name: once, type: apply-once, properties: {enable: false}}]")).await;
    up(&spec(&components)).await;
    f.edit(&APPLICATIONS, "app", "{spec: {workflow: {mode: {steps: DAG}}}}").await;
    f.ready("app").await;
    application::ops::rollback::rollback(&f.client, "default", "app", Some("app-v1")).await.unwrap();
    assert!(f.ready("app").await.at(&["spec", "policies"]).is_some());
    assert_eq!(up(&spec(&components)).await.at(&["spec", "policies"]), None);
}
