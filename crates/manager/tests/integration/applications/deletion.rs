//! The deletion guard, recording before applying, and recovery.

use std::collections::BTreeMap;
use std::sync::Arc;

use application::api::{kinds, names};
use application::internal::held;
use application::multicluster::{Access, Connector, Credential, Fleet};
use application::ops::workflow::{self, Control};
use application::tracker::Tracker;
use application::{Controller, Options};
use client::resources::{CONFIG_MAPS, EVENTS, NAMESPACES, SECRETS};
use client::{Client, DeleteParams, ListParams, Patch, PatchParams, Resource, Transport};
use controllers::InProcess;
use keeper::internal::prune::{APPROVE, Rules};
use object::{Value, json, map};
use runtime::internal::Semantics;
use test_kit::Proxy;

use crate::applications::fixture::{Fixture, component, condition, spec, with};

pub const CLAIMS: Resource = Resource::known("", "v1", "persistentvolumeclaims", "PersistentVolumeClaim", true);
const CRDS: Resource =
    Resource::known("apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", false);

/// The managed clusters, by name.
struct Members(BTreeMap<&'static str, Arc<InProcess>>);

impl Connector for Members {
    fn connect(&self, access: &Access) -> Result<Arc<dyn Transport>, String> {
        Ok(self.0[access.endpoint.trim_start_matches("https://")].clone())
    }
}

/// A hub with the namespace `other`, and optionally managed clusters with the label `tier: prod`.
pub struct Hub {
    pub f: Fixture,
    pub connection: Arc<Proxy>,
    pub clusters: BTreeMap<&'static str, Client>,
    options: Options,
    rules: Rules,
}

impl Hub {
    pub async fn new(members: &[&'static str], rules: Rules) -> Self {
        let f = Fixture::new().await;
        f.running.abort();
        f.place("vela-system").await;
        let (mut transports, mut clusters) = (BTreeMap::new(), BTreeMap::from([("", f.client.clone())]));
        for name in members {
            let store = test_kit::store();
            let server = apiserver::Server::new(store, apiserver::Options::default()).await.unwrap();
            let transport = Arc::new(InProcess::controller_manager(server));
            clusters.insert(name, Client::new(transport.clone()));
            transports.insert(*name, transport);
            let credential = Credential::Token("token".into());
            let access = Access { endpoint: format!("https://{name}"), authority: Vec::new(), credential };
            let secret = access.to_secret(name, "vela-system", &map! { "tier" => "prod" });
            f.client.api(&SECRETS).create("vela-system", &secret).await.unwrap();
        }
        for client in clusters.values() {
            client.api(&NAMESPACES).create("", &Fixture::parse("{metadata: {name: other}}")).await.unwrap();
        }
        let connection = Proxy::new(f.connect());
        let options = Options { connector: Some(Arc::new(Members(transports))), ..Options::default() };
        let mut hub = Hub { f, connection, clusters, options, rules };
        hub.restart();
        hub
    }

    pub fn connector(&self) -> Arc<dyn Connector> {
        self.options.connector.clone().unwrap()
    }

    pub fn restart(&mut self) {
        self.f.running.abort();
        let controller = Controller::new(&Client::new(self.connection.clone()), self.options.clone());
        controller.set_prune_rules(self.rules.clone());
        controller.set_semantics(self.rules.semantics);
        self.f.running = tokio::spawn(controller.run());
    }

    /// Applies the component type `db`: a ConfigMap and, if `condition` holds, a PVC with this metadata.
    pub async fn define(&self, condition: &str, metadata: &str) {
        let template = format!(
            "parameter: {{claim: *true | bool, value: *0 | int}}\n\
             output: {{apiVersion: \"v1\", kind: \"ConfigMap\", data: value: \"\\(parameter.value)\"}}\n\
             if {condition} {{outputs: claim: {{apiVersion: \"v1\", kind: \"PersistentVolumeClaim\", metadata: {{{metadata}}}\n\
             spec: {{accessModes: [\"ReadWriteOnce\"], resources: requests: storage: \"1Gi\"}}}}}}"
        );
        let mut definition = Fixture::parse(
            "{apiVersion: core.oam.dev/v1beta1, kind: ComponentDefinition, spec: {workload: {type: autodetects.core.oam.dev}}}",
        );
        definition.set_at(&["spec", "schematic", "cue", "template"], template.into());
        self.put(&kinds::COMPONENT_DEFINITIONS, "db", definition).await;
        self.f.quiet().await;
    }

    pub async fn put(&self, resource: &Resource, name: &str, mut object: Value) {
        object.set_at(&["metadata", "name"], name.into());
        let patch = Patch::Apply { object, manager: "admin".into(), force: true };
        self.f.client.api(resource).patch("default", name, &patch, &PatchParams::default()).await.unwrap();
    }

    pub async fn label(&self, cluster: &str, tier: &str) {
        let patch = Patch::Merge(Fixture::parse(&format!("{{metadata: {{labels: {{tier: {tier}}}}}}}")));
        self.f.client.api(&SECRETS).patch("vela-system", cluster, &patch, &PatchParams::default()).await.unwrap();
    }

    /// Returns the PVCs by `CLUSTER/NAMESPACE/NAME`, after completing the pending deletions as Kubernetes would.
    pub async fn claims(&self) -> BTreeMap<String, Value> {
        let mut claims = BTreeMap::new();
        for (cluster, client) in &self.clusters {
            for claim in client.api(&CLAIMS).list("", &ListParams::default()).await.unwrap().items {
                if claim.meta_str("deletionTimestamp").is_empty() {
                    claims.insert(format!("{cluster}/{}/{}", claim.namespace(), claim.name()), claim);
                    continue;
                }
                let patch = Patch::Merge(Fixture::parse("{metadata: {finalizers: null}}"));
                client.api(&CLAIMS).patch(claim.namespace(), claim.name(), &patch, &Default::default()).await.unwrap();
                // The controller would otherwise notice it only when it polls.
                let patch = format!("{{metadata: {{annotations: {{app.oam.dev/gone: '{}'}}}}}}", claim.meta_str("uid"));
                let (api, patch) = (self.f.client.api(&kinds::APPLICATIONS), Patch::Merge(Fixture::parse(&patch)));
                _ = api.patch("default", "app", &patch, &PatchParams::default()).await;
            }
        }
        claims
    }

    /// Returns the UID and the reason of each held object, by `CLUSTER/NAMESPACE/NAME`.
    pub async fn held(&self) -> BTreeMap<String, (String, &'static str)> {
        let held = held::list(&self.f.client, &self.app().await).await.unwrap().objects;
        let place = |entry: &application::tracker::Entry| {
            format!("{}/{}/{}", entry.cluster, entry.identity.namespace, entry.identity.name)
        };
        held.into_iter().map(|(entry, hold)| (place(&entry), (hold.uid, hold.reason.name()))).collect()
    }

    pub async fn app(&self) -> Value {
        self.f.get(&kinds::APPLICATIONS, "app").await.unwrap()
    }

    /// Applies a spec, and waits until garbage collection has finished.
    pub async fn deploy(&self, annotations: &str, spec: &str) {
        self.f.apply("app", annotations, spec).await;
        self.f
            .until("the Application is ready", async |_| {
                self.claims().await;
                let app = self.app().await;
                let is_observed = app.at(&["status", "observedGeneration"]) == app.at(&["metadata", "generation"]);
                (is_observed && condition(&app, "Ready").0 == "True").then_some(())
            })
            .await;
    }

    /// Waits for a state such as `/default/a-data, /default/b-data; held /default/a-data Moved`.
    pub async fn expect(&self, expected: &str) {
        self.f
            .until(expected, async |_| {
                let mut state = Vec::from_iter(self.claims().await.into_keys()).join(", ");
                let held = self.held().await;
                state.extend(held.iter().map(|(object, (_, reason))| format!("; held {object} {reason}")));
                let is_reported = held.is_empty() == condition(&self.app().await, "DeletionHeld").0.is_empty();
                (state == expected && is_reported).then_some(())
            })
            .await;
    }

    pub async fn decide(&self, approve: &[String], release: &[String]) {
        held::decide(&self.f.client, &self.app().await, approve, release, None).await.unwrap();
    }

    pub async fn has_event(&self, reason: &str) {
        self.f
            .until(reason, async |f: &Fixture| {
                let events = f.client.api(&EVENTS).list("default", &ListParams::default()).await.unwrap().items;
                events.iter().any(|event| event.str_at(&["reason"]) == Some(reason)).then_some(())
            })
            .await;
    }

    /// Returns the sentences with which `app diff` announces held objects.
    async fn forecast(&self, spec: &str) -> Vec<String> {
        let mut application = self.app().await;
        application.set_at(&["spec"], Fixture::parse(spec));
        let diff = application::ops::diff::plan(&self.f.client, &Fleet::local(&self.f.client), &application, &[]).await;
        diff.unwrap().warnings.into_iter().filter(|warning| warning.contains(" would ")).collect()
    }
}

pub const WANTED: &str = "parameter.claim";
pub const NAMED: &str = "name: context.name + \"-data\"";
pub const RENAMED: &str = "name: context.name + \"-disk\"";
pub const PROD: &str =
    "{name: prod, type: topology, properties: {clusterLabelSelector: {tier: prod}, allowEmpty: true}}";

pub fn db(name: &str, properties: &str) -> String {
    format!("{{name: {name}, type: db, properties: {{{properties}}}}}")
}

pub fn objects(name: &str, objects: &str) -> String {
    format!("{{name: {name}, type: k8s-objects, properties: {{objects: [{objects}]}}}}")
}

/// Returns a hub whose Application has the components `a` and `b`, each with a PVC.
async fn deployed(rules: Rules) -> Hub {
    let hub = Hub::new(&[], rules).await;
    hub.define(WANTED, NAMED).await;
    hub.deploy("{}", &spec(&[db("a", ""), db("b", "")])).await;
    hub
}

#[tokio::test(start_paused = true)]
async fn an_edit_deletes_only_the_claims_that_it_removes() {
    let hub = deployed(Rules::default()).await;
    hub.deploy("{}", &spec(&[db("a", ""), db("b", "claim: false")])).await;
    hub.expect("/default/a-data").await;

    hub.define(WANTED, RENAMED).await;
    let edited = spec(&[db("a", "value: 1")]);
    let announced =
        "PersistentVolumeClaim default/a-data would be held: no edit of the spec is known to have removed it";
    assert_eq!(hub.forecast(&edited).await, [announced]);
    hub.deploy("{}", &edited).await;
    hub.expect("/default/a-data, /default/a-disk; held /default/a-data NotRemovedByEdit").await;
    hub.has_event("DeletionHeld").await;
    let (uid, mut metrics) = (hub.held().await["/default/a-data"].0.clone(), String::new());
    assert!(condition(&hub.app().await, "DeletionHeld").1.contains(&uid));
    hub.options.metrics.write(&mut metrics);
    assert!(metrics.contains("stanchion_application_held_objects{namespace=\"default\",name=\"app\"} 1"), "{metrics}");

    hub.define(WANTED, NAMED).await;
    hub.deploy("{}", &spec(&[db("a", "value: 2")])).await;
    hub.expect("/default/a-data, /default/a-disk; held /default/a-disk NotRemovedByEdit").await;
    assert_eq!(hub.claims().await["/default/a-data"].meta_str("uid"), uid);

    // The component leaves the spec, so it does not matter that its PVC is no longer rendered.
    hub.define("false", NAMED).await;
    hub.deploy("{}", &spec(&[])).await;
    hub.expect("/default/a-disk; held /default/a-disk NotRemovedByEdit").await;
    hub.f.delete(&kinds::APPLICATIONS, "app").await;
    hub.f.until("the held PVC is deleted", async |_| hub.claims().await.is_empty().then_some(())).await;
}

#[tokio::test(start_paused = true)]
async fn a_decision_covers_only_the_object_that_is_held_now() {
    let hub = deployed(Rules::default()).await;
    let [a, b] = [0, 1].map(async |index| hub.claims().await.values().nth(index).unwrap().meta_str("uid").to_owned());
    let (a, b) = ([a.await], [b.await]);
    assert!(held::decide(&hub.f.client, &hub.app().await, &a, &[], None).await.is_err());
    hub.define("false", NAMED).await;
    hub.deploy(&format!("{{{APPROVE}: '{}'}}", a[0]), &spec(&[db("a", "value: 1"), db("b", "")])).await;
    let both = "; held /default/a-data NotRemovedByEdit; held /default/b-data NotRemovedByEdit";
    hub.expect(&format!("/default/a-data, /default/b-data{both}")).await;
    assert_eq!(hub.app().await.annotation(APPROVE), None);

    hub.decide(&a, &b).await;
    hub.expect("/default/b-data").await;
    assert_eq!(hub.claims().await["/default/b-data"].label(names::APP_NAME), None);
}

#[tokio::test(start_paused = true)]
async fn flags_disable_the_guard_or_require_confirmation() {
    let hub = deployed(Rules { is_enabled: false, ..Rules::default() }).await;
    hub.define("false", NAMED).await;
    hub.deploy("{}", &spec(&[db("a", "value: 1"), db("b", "")])).await;
    hub.expect("").await;

    let hub = deployed(Rules { confirm: true, data_kinds: vec!["ConfigMap".into()], ..Rules::default() }).await;
    assert_eq!(hub.forecast(&spec(&[db("a", "")])).await.len(), 2);
    hub.deploy("{}", &spec(&[db("a", "")])).await;
    let held = "held /default/b NeedsConfirmation; held /default/b-data NeedsConfirmation";
    hub.expect(&format!("/default/a-data, /default/b-data; {held}")).await;
}

#[tokio::test(start_paused = true)]
async fn a_prune_above_the_limit_stays_held_after_a_partial_approval() {
    let hub = deployed(Rules::default()).await;
    hub.deploy("{prune.stanchion.dev/max-percent: '49'}", &spec(&[db("a", "")])).await;
    hub.expect("/default/a-data, /default/b-data; held /default/b LimitExceeded; held /default/b-data LimitExceeded")
        .await;
    hub.decide(&[hub.held().await["/default/b"].0.clone()], &[]).await;
    hub.expect("/default/a-data, /default/b-data; held /default/b-data LimitExceeded").await;
    hub.decide(&["all".to_owned()], &[]).await;
    hub.expect("/default/a-data").await;
}

#[tokio::test(start_paused = true)]
async fn an_object_that_an_earlier_release_misplaced_is_held() {
    let mut hub = Hub::new(&[], Rules::default()).await;
    let placed = |value: &str, namespace: &str| {
        let topology = format!("policies: [{{name: t, type: topology, properties: {{namespace: {namespace}}}}}]");
        with(&[component("a", "a", &format!("{{k: '{value}'}}"))], &topology)
    };
    hub.deploy("{}", &placed("1", "other")).await;
    hub.f.running.abort();
    let api = hub.f.client.api(&kinds::TRACKERS);
    let mut tracker = Tracker::read(&api.get("", "app-v1-default").await.unwrap()).unwrap();
    tracker.entries[0].identity.namespace = "default".into();
    tracker.entries[0].raw.as_mut().unwrap().set_at(&["metadata", "namespace"], "default".into());
    api.update(&tracker.to_value()).await.unwrap();
    hub.f.client.api(&CONFIG_MAPS).delete("other", "a", &DeleteParams::default()).await.unwrap();
    hub.restart();
    hub.f.data_is("a", r#"{"k":"1"}"#).await;

    assert!(hub.forecast(&placed("1", "other")).await[0].contains("default/a would move to namespace other"));
    hub.deploy("{}", &placed("2", "other")).await;
    hub.expect("; held /default/a Moved").await;
    // The user's own move deletes the old object, and the held one is managed again.
    hub.deploy("{}", &placed("3", "default")).await;
    hub.expect("").await;
    assert_eq!(hub.f.client.api(&CONFIG_MAPS).find("other", "a").await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn a_cluster_label_deletes_nothing_and_restarts_no_terminated_workflow() {
    let hub = Hub::new(&["eu", "us"], Rules::default()).await;
    hub.define(WANTED, NAMED).await;
    let version = |properties, rest| with(&[db("a", properties)], &format!("policies: [{PROD}], {rest}"));
    let in_us = async || hub.clusters["us"].api(&CONFIG_MAPS).find("default", "a").await.unwrap();
    hub.deploy("{}", &version("", "")).await;
    hub.label("us", "typo").await;
    hub.has_event("ClusterDeselected").await;
    hub.f.quiet().await;
    assert!(in_us().await.is_some());
    hub.deploy("{}", &version("value: 1", "")).await;
    hub.expect("eu/default/a-data, us/default/a-data; held us/default/a-data NotRemovedByEdit").await;
    assert_eq!(in_us().await, None);

    let steps =
        "workflow: {steps: [{name: wait, type: suspend}, {name: go, type: deploy, properties: {policies: [prod]}}]}";
    hub.f.apply("app", "{}", &version("value: 2", steps)).await;
    hub.f.phase("app", "workflowSuspending").await;
    workflow::control(&hub.f.client, "default", "app", Control::Terminate).await.unwrap();
    hub.f.phase("app", "workflowTerminated").await;
    hub.label("us", "prod").await;
    let selected = Value::from(vec!["eu", "us"]);
    let has_noticed = async |_: &Fixture| {
        Some(hub.app().await).filter(|it| it.at(&["status", "selectedClusters"]) == Some(&selected))
    };
    assert_eq!(
        hub.f.until("us is selected", has_noticed).await.str_at(&["status", "status"]),
        Some("workflowTerminated")
    );
}

#[tokio::test(start_paused = true)]
async fn a_copy_in_another_namespace_does_not_make_a_deselected_object_moved() {
    let hub = Hub::new(&["eu", "us"], Rules::default()).await;
    hub.define(WANTED, NAMED).await;
    let other = "{name: other, type: topology, properties: {clusters: [us], namespace: other}}";
    let version = |properties| with(&[db("a", properties)], &format!("policies: [{PROD}, {other}]"));
    hub.deploy("{}", &version("")).await;
    hub.label("us", "typo").await;
    hub.has_event("ClusterDeselected").await;
    hub.deploy("{}", &version("value: 1")).await;
    hub.expect("eu/default/a-data, us/default/a-data, us/other/a-data; held us/default/a-data NotRemovedByEdit").await;
    assert_eq!(hub.clusters["us"].api(&CONFIG_MAPS).find("default", "a").await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn secrets_stay_with_the_data_in_a_deselected_cluster() {
    let hub = Hub::new(&["us"], Rules::default()).await;
    let storage = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";
    let secret = |name: &str| format!("{{apiVersion: v1, kind: Secret, metadata: {{name: {name}-key}}}}");
    let set = |name: &str, policy: &str| {
        format!(
            "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: {name}}}, spec: {{replicas: 0, selector: {{matchLabels: {{a: b}}}},
              template: {{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: c, image: i}}]}}}},
              volumeClaimTemplates: [{{metadata: {{name: data}}, {storage}}}], persistentVolumeClaimRetentionPolicy: {{whenDeleted: {policy}}}}}}}"
        )
    };
    let claim = format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: a}}, {storage}}}");
    let version = |text: &str| {
        let banner = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: d}}, data: {{text: {text}}}}}");
        let parts = [("a", claim.clone()), ("b", set("b", "Delete")), ("c", set("c", "Retain")), ("d", banner)];
        let components = parts.map(|(name, object)| objects(name, &format!("{}, {object}", secret(name))));
        with(&components, &format!("policies: [{PROD}]"))
    };
    hub.deploy("{}", &version("old")).await;
    hub.label("us", "typo").await;
    hub.has_event("ClusterDeselected").await;
    hub.deploy("{}", &version("new")).await;
    let held = "held us/default/a NotRemovedByEdit; held us/default/a-key NeededByData; held us/default/b NotRemovedByEdit; \
                held us/default/b-key NeededByData; held us/default/c-key NotRemovedByEdit";
    hub.expect(&format!("us/default/a; {held}")).await;

    let held = hub.held().await;
    hub.decide(&[held["us/default/a"].0.clone()], &[held["us/default/b"].0.clone()]).await;
    hub.expect("; held us/default/c-key NotRemovedByEdit").await;
    let left = hub.clusters["us"].api(&SECRETS).list("default", &ListParams::default()).await.unwrap().items;
    assert_eq!(left.iter().map(Value::name).collect::<Vec<_>>(), ["b-key", "c-key"]);
}

#[tokio::test(start_paused = true)]
async fn a_namespace_stays_while_it_holds_wanted_objects() {
    let hub = Hub::new(&[], Rules::default()).await;
    let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: home}}";
    let both = objects("a", &format!("{map}, {{apiVersion: v1, kind: Namespace, metadata: {{name: home}}}}"));
    let never = "policies: [{name: gc, type: garbage-collect, properties: {rules: [{selector: {resourceTypes: [ConfigMap]}, strategy: never}]}}]";
    hub.deploy("{}", &with(&[both], never)).await;
    hub.deploy("{}", &with(&[objects("a", map)], never)).await;
    hub.expect("; held //home InUse").await;
    hub.decide(&["all".to_owned()], &[]).await;
    hub.f.until("the approval expires", async |_| hub.app().await.annotation(APPROVE).is_none().then_some(())).await;
    hub.f.delete(&kinds::APPLICATIONS, "app").await;
    hub.f.gone(&kinds::APPLICATIONS, "app").await;
    let home = hub.f.get(&NAMESPACES, "home").await.unwrap();
    assert_eq!((home.meta_str("deletionTimestamp"), home.label(names::APP_NAME)), ("", None));
}

#[tokio::test(start_paused = true)]
async fn nothing_is_applied_or_pruned_unless_its_record_is_stored() {
    let hub = deployed(Rules::default()).await;
    hub.connection.fail(&["WRITE ", "/resourcetrackers"], 413, usize::MAX);
    hub.f.apply("app", "{}", &spec(&[db("a", "value: 1"), db("c", "")])).await;
    let is_reported = async |_: &Fixture| json::to_string(&hub.app().await).contains("injected fault").then_some(());
    hub.f.until("the failure is reported", is_reported).await;
    assert_eq!((hub.f.data("a").await.as_str(), hub.f.data("c").await.as_str()), (r#"{"value":"0"}"#, ""));
    hub.expect("/default/a-data, /default/b-data").await;
    hub.connection.heal();
    hub.expect("/default/a-data, /default/c-data").await;
}

#[tokio::test(start_paused = true)]
async fn a_timeout_is_no_failure_of_a_step() {
    let hub = Hub::new(&[], Rules::default()).await;
    hub.connection.fail(&["WRITE ", "/configmaps"], 504, usize::MAX);
    hub.f.apply("app", "{}", &spec(&[component("a", "a", "{k: v}")])).await;
    let app = hub.f.phase("app", "runningWorkflow").await;
    let step = &app.at(&["status", "workflow", "steps"]).and_then(Value::as_array).unwrap()[0];
    assert_eq!((step.str_at(&["phase"]), step.get("failures")), (Some("running"), None));
    assert_eq!(hub.f.trackers().await, Vec::<String>::new());
    hub.connection.heal();
    hub.f.ready("app").await;
}

#[tokio::test(start_paused = true)]
async fn a_recreated_application_adopts_its_trackers() {
    let mut hub = deployed(Rules::default()).await;
    hub.deploy("{}", &spec(&[db("a", "value: 1"), db("b", "")])).await;
    let uid = hub.claims().await["/default/a-data"].meta_str("uid").to_owned();
    hub.f.running.abort();
    hub.f.edit(&kinds::APPLICATIONS, "app", "{metadata: {finalizers: null}}").await;
    hub.f.delete(&kinds::APPLICATIONS, "app").await;
    for revision in ["app-v1", "app-v2"] {
        hub.f.delete(&kinds::REVISIONS, revision).await;
    }
    hub.restart();
    hub.deploy("{}", &spec(&[db("a", "")])).await;
    hub.expect("/default/a-data, /default/b-data; held /default/b-data NotRemovedByEdit").await;
    assert_eq!(hub.claims().await["/default/a-data"].meta_str("uid"), uid);
    assert_eq!(hub.f.trackers().await, ["app-default", "app-v1-default"]);
}

#[tokio::test(start_paused = true)]
async fn cascade_orphan_keeps_the_objects_even_if_the_manager_misses_the_finalizer() {
    for (is_missed, is_edited) in [(false, false), (true, false), (true, true)] {
        let hub = deployed(Rules::default()).await;
        // The garbage collector leaves the reference of a revision that is created while it works.
        if is_edited {
            hub.deploy("{}", &spec(&[db("a", "value: 1"), db("b", "")])).await;
        }
        let mut params = DeleteParams::default();
        match is_missed {
            true => hub.f.edit(&kinds::REVISIONS, "app-v1", "{metadata: {ownerReferences: null}}").await,
            false => params.propagation = Some(client::Propagation::Orphan),
        }
        hub.f.client.api(&kinds::APPLICATIONS).delete("default", "app", &params).await.unwrap();
        hub.f.gone(&kinds::TRACKERS, if is_edited { "app-v2-default" } else { "app-v1-default" }).await;
        assert_eq!(hub.claims().await.len(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn deletion_finds_a_served_version_and_waits_for_revisions() {
    let f = Fixture::new().await;
    let crd = |serves_old: bool| {
        let schema = "schema: {openAPIV3Schema: {type: object}}";
        let versions = format!(
            "[{{name: v1beta1, served: {serves_old}, storage: false, {schema}}}, {{name: v1, served: true, storage: true, {schema}}}]"
        );
        format!(
            "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: queues.mq.io}}, \
             spec: {{group: mq.io, scope: Namespaced, names: {{kind: Queue, plural: queues}}, versions: {versions}}}}}"
        )
    };
    let queue = |name| format!("{{apiVersion: mq.io/v1beta1, kind: Queue, metadata: {{name: {name}}}}}");
    f.apply("operator", "{}", &spec(&[objects("a", &format!("{}, {}", queue("first"), crd(true)))])).await;
    f.ready("operator").await;
    f.apply("app", "{}", &spec(&[objects("a", &queue("second"))])).await;
    f.ready("app").await;
    f.edit(&kinds::APPLICATIONS, "operator", &format!("{{metadata: {{labels: {{{}: 'true'}}}}}}", names::PAUSE)).await;
    f.quiet().await;
    f.edit(&CRDS, "queues.mq.io", &crd(false)).await;
    f.edit(&kinds::REVISIONS, "app-v1", "{metadata: {finalizers: [example.com/keep]}}").await;
    f.delete(&kinds::APPLICATIONS, "app").await;
    f.gone(&Resource::known("mq.io", "v1", "queues", "Queue", true), "second").await;
    let is_waiting = async |f: &Fixture| {
        condition(&f.get(&kinds::APPLICATIONS, "app").await?, "Ready").1.contains("ApplicationRevision").then_some(())
    };
    f.until("the deletion waits for the revision", is_waiting).await;
    f.edit(&kinds::REVISIONS, "app-v1", "{metadata: {finalizers: null}}").await;
    f.gone(&kinds::APPLICATIONS, "app").await;
}

#[tokio::test(start_paused = true)]
async fn applications_whose_tracker_names_collide_both_run() {
    let f = Fixture::new().await;
    let root = "policies: [{name: gc, type: garbage-collect, properties: {rules: [{selector: {componentNames: [a]}, strategy: onAppDelete}]}}]";
    for (name, namespace) in [("a", "b-c"), ("a-b", "c")] {
        let f = f.place(namespace).await;
        f.apply(name, "{}", &with(&[component("a", "a", "{k: v}")], root)).await;
        f.ready(name).await;
        assert_eq!(f.trackers().await.len(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_for_claims_holds_a_stateful_set_that_would_delete_its_own() {
    let database = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {selector: {matchLabels: {a: b}},
        template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}},
        persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete},
        volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}";
    for (kind, expected) in [("PersistentVolumeClaim", "; held /default/db InUse"), ("Service", "")] {
        let hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
        let rule = format!("{{selector: {{resourceTypes: [{kind}]}}, strategy: never}}");
        let policies = format!("policies: [{{name: gc, type: garbage-collect, properties: {{rules: [{rule}]}}}}]");
        hub.f.apply("app", "{}", &with(&[objects("db", database)], &policies)).await;
        hub.f.quiet().await;
        hub.deploy("{}", &with(&[component("a", "a", "{}")], &policies)).await;
        hub.expect(expected).await;
    }
}

#[tokio::test(start_paused = true)]
async fn renaming_a_component_does_not_explain_a_claim_that_its_definition_has_dropped() {
    let hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
    hub.define(WANTED, "name: \"old\"").await;
    hub.deploy("{}", &spec(&[db("a", "")])).await;
    hub.define(WANTED, "name: \"new\"").await;
    hub.deploy("{}", &spec(&[db("b", "")])).await;
    hub.expect("/default/new, /default/old; held /default/old NotRemovedByEdit").await;
}

#[tokio::test(start_paused = true)]
async fn an_edit_that_supersedes_a_rollback_does_not_delete_what_the_rollback_removes() {
    let mut hub = Hub::new(&[], Rules { semantics: Semantics::V0_5, ..Rules::default() }).await;
    hub.define(WANTED, NAMED).await;
    hub.deploy("{}", &spec(&[db("a", "claim: false")])).await;
    hub.deploy("{}", &spec(&[db("a", "value: 1")])).await;
    hub.f.running.abort();
    super::rollouts::operations(&hub).rollback("default", "app", Default::default()).await.unwrap();
    hub.f.apply("app", "{}", &spec(&[db("a", "claim: false, value: 2")])).await;
    hub.restart();
    hub.expect("/default/a-data; held /default/a-data NotRemovedByEdit").await;
}
