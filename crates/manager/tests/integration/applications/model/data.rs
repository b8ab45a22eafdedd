//! The fifth invariant: no data-bearing object is deleted unless an edit removed it or its deletion was approved.
//!
//! An Application deploys PVCs to two clusters. Between its edits, the definition drops, renames or moves them, cluster
//! labels and an external override change, tracker writes fail, and the controller is killed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use application::api::{kinds, names};
use application::ops;
use keeper::internal::prune::Rules;
use object::Value;

use super::below;
use crate::applications::deletion::{Hub, NAMED, PROD, RENAMED, WANTED, db};
use crate::applications::fixture::{Fixture, condition, with};

const COMPONENTS: [&str; 2] = ["a", "b"];

/// The desired state of a component in the spec.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Wish {
    Absent,
    WithoutClaim,
    /// An override in the spec disables its PVC.
    Overridden,
    WithClaim,
}

struct World {
    hub: Hub,
    random: u64,
    wishes: [Wish; 2],
    /// The UIDs of all PVCs that have existed, with their places.
    seen: BTreeMap<String, String>,
    may_go: BTreeSet<String>,
    must_go: BTreeSet<String>,
    story: Vec<String>,
}

impl World {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[usize::try_from(below(&mut self.random, choices.len() as u64)).unwrap()]
    }

    async fn operate(&mut self, number: u64) {
        let operation = match below(&mut self.random, 12) {
            0 | 1 => {
                let next =
                    self.hub.app().await.at(&["status", "latestRevision", "revision"]).unwrap().as_int().unwrap() + 1;
                let flaky = format!("{WANTED} && context.appRevision != \"app-v{next}\"");
                let moved = format!("{NAMED}, labels: \"app.oam.dev/cluster\": \"local\"");
                let faults =
                    [(WANTED, NAMED), (WANTED, RENAMED), (WANTED, &*moved), ("false", NAMED), (&*flaky, NAMED)];
                let (condition, metadata) = self.pick(&faults);
                self.hub.define(condition, metadata).await;
                format!("define if {condition}: {metadata}")
            }
            2 | 3 => {
                let (cluster, tier) = (self.pick(&["eu", "us"]), self.pick(&["prod", "prod", "typo"]));
                self.hub.label(cluster, tier).await;
                format!("label {cluster} {tier}")
            }
            4 => {
                let properties = self.pick(&["value: 0", "claim: false"]);
                self.set_policy(properties).await;
                format!("external override {properties}")
            }
            5 => {
                ops::workflow::restart(&self.hub.f.client, "default", "app").await.unwrap();
                "restart".to_owned()
            }
            6 => {
                // A pending run may render a held object again.
                self.hub.f.quiet().await;
                let Some((place, (uid, _))) = self.hub.held().await.pop_first() else { return };
                self.hub.decide(std::slice::from_ref(&uid), &[]).await;
                self.may_go.insert(uid);
                format!("approve {place}")
            }
            _ => self.edit(number).await,
        };
        self.story.push(operation);
    }

    async fn set_policy(&self, properties: &str) {
        let policy = format!(
            "{{apiVersion: core.oam.dev/v1alpha1, kind: Policy, type: override, properties: {{components: [{{name: a, properties: {{{properties}}}}}]}}}}"
        );
        self.hub.put(&kinds::POLICIES, "external", Fixture::parse(&policy)).await;
        self.hub.f.quiet().await;
    }

    async fn edit(&mut self, number: u64) -> String {
        let choices = [Wish::Absent, Wish::WithoutClaim, Wish::Overridden].into_iter().chain([Wish::WithClaim; 7]);
        let choices: Vec<Wish> = choices.collect();
        let wishes = [self.pick(&choices), self.pick(&choices)];
        let (claims, held) =
            (self.hub.claims().await, if number > 1 { self.hub.held().await } else { BTreeMap::new() });
        let (mut components, mut overrides) = (Vec::new(), Vec::new());
        for (name, (old, new)) in COMPONENTS.into_iter().zip(self.wishes.into_iter().zip(wishes)) {
            let own = claims.iter().filter(|(_, claim)| claim.label(names::COMPONENT) == Some(name));
            for (place, claim) in own.filter(|_| old != new && new != Wish::WithClaim) {
                if !held.contains_key(place) && (old == Wish::WithClaim || new == Wish::Absent) {
                    self.may_go.insert(claim.meta_str("uid").to_owned());
                    self.must_go.extend((new == Wish::Absent).then(|| claim.meta_str("uid").to_owned()));
                }
            }
            let properties = format!("value: {number}, claim: {}", new != Wish::WithoutClaim);
            components.extend((new != Wish::Absent).then(|| db(name, &properties)));
            overrides
                .extend((new == Wish::Overridden).then(|| format!("{{name: {name}, properties: {{claim: false}}}}")));
        }
        let rest = format!(
            "policies: [{PROD}, {{name: own, type: override, properties: {{components: [{}]}}}}], \
             workflow: {{steps: [{{name: go, type: deploy, properties: {{policies: [prod, own, external]}}}}]}}",
            overrides.join(", ")
        );
        let fault = self.pick(&["", "", "", "tracker", "crash", "crash"]);
        if fault == "tracker" {
            let code = self.pick(&[413, 504]);
            self.hub.connection.fail(&["WRITE ", "/resourcetrackers"], code, 1);
        }
        self.hub.f.apply("app", "{}", &with(&components, &rest)).await;
        if fault == "crash" {
            tokio::time::sleep(Duration::from_millis(below(&mut self.random, 80))).await;
            self.hub.restart();
        }
        self.wishes = wishes;
        format!("edit {wishes:?} {fault}")
    }

    /// Checks the invariant until the Application is ready and every PVC is either applied or held.
    async fn converge(&mut self) {
        let World { hub, seen, may_go, must_go, story, .. } = self;
        let what = format!("convergence after {story:#?}");
        let check = async |_: &Fixture| {
            let (claims, held, app) = (hub.claims().await, hub.held().await, hub.app().await);
            let live: BTreeSet<String> = claims.values().map(|claim| claim.meta_str("uid").to_owned()).collect();
            seen.extend(claims.iter().map(|(place, claim)| (claim.meta_str("uid").to_owned(), place.clone())));
            for (uid, place) in seen.iter() {
                assert!(live.contains(uid) || may_go.contains(uid), "{place} was deleted\n{story:#?}");
            }
            let place = |it: &Value| {
                ["cluster", "namespace", "name"].map(|key| it.str_at(&[key]).unwrap_or_default()).join("/")
            };
            let applied = app.at(&["status", "appliedResources"]).and_then(Value::as_array).unwrap_or_default();
            let is_settled = app.at(&["status", "observedGeneration"]) == app.at(&["metadata", "generation"])
                && condition(&app, "Ready").0 == "True"
                && app.at(&["status", "workflowRestartScheduledAt"]).is_none()
                && [names::RESTART_WORKFLOW, keeper::internal::prune::APPROVE]
                    .iter()
                    .all(|it| app.annotation(it).is_none());
            let is_tracked =
                claims.keys().all(|it| held.contains_key(it) || applied.iter().any(|other| place(other) == *it));
            (is_settled && is_tracked && must_go.is_disjoint(&live)).then_some(())
        };
        hub.f.until(&what, check).await;
    }
}

#[tokio::test(start_paused = true)]
async fn only_edits_and_approvals_delete_data() {
    let seed = std::env::var("MODEL_SEED").map_or(test_seed::vary(3), |other| other.parse().unwrap());
    check(seed, Rules::default()).await;
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "was deleted")]
async fn without_the_guard_the_model_detects_a_loss() {
    check(3, Rules { is_enabled: false, ..Rules::default() }).await;
}

async fn check(random: u64, rules: Rules) {
    let hub = Hub::new(&["eu", "us"], rules).await;
    hub.define(WANTED, NAMED).await;
    let (seen, may_go, must_go) = Default::default();
    let story = vec![format!("seed {random}")];
    let mut world = World { hub, random, wishes: [Wish::Absent; 2], seen, may_go, must_go, story };
    world.set_policy("value: 0").await;
    let first = world.edit(1).await;
    world.story.push(first);
    for number in 2..=40 {
        world.converge().await;
        world.hub.f.quiet().await;
        world.operate(number).await;
    }
    world.converge().await;
    world.hub.f.delete(&kinds::APPLICATIONS, "app").await;
    let hub = &world.hub;
    hub.f.until("no PVC is left", async |_| hub.claims().await.is_empty().then_some(())).await;
}
