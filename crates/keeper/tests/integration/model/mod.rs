//! Seeded sequences of edits to policy, condition and content, compared with a model after every step.

use crate::common::{Fixture, Recorded, map, parent};
use keeper::{Condition, Creation, Deletion, Policy, tracking};
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Copy, Debug)]
struct Declaration {
    policy: Policy,
    /// The condition's result, if there is a condition.
    condition: Option<Result<bool, ()>>,
    content: u64,
}

struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }

    fn declaration(&mut self) -> Declaration {
        let policy = Policy {
            creation: if self.below(2) == 0 { Creation::Owner } else { Creation::Merge },
            protect: self.below(2) == 0,
            force: self.below(2) == 0,
            deletion: if self.below(2) == 0 { Deletion::Orphan } else { Deletion::Remove },
        };
        let conditions = [None, None, None, Some(Ok(false)), Some(Ok(false)), Some(Ok(true)), Some(Err(()))];
        Declaration { policy, condition: conditions[self.below(7) as usize], content: self.below(2) }
    }
}

#[tokio::test(start_paused = true)]
async fn any_sequence_of_edits_ends_in_the_last_declared_state() {
    let f = Fixture::new().await;
    // Unchanged targets are only skipped while a watch is open.
    let (keeper, cluster) = (f.keeper.clone(), Arc::new(f.client.clone()));
    tokio::spawn(async move { keeper.watch(cluster).await });
    f.run(&parent("watched"), &Recorded::default(), vec![map("watched", "{}", Policy::default())]).await;
    while f.keeper.watched() == 0 {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    for seed in (0..150).map(test_seed::vary) {
        check_sequence(&f, seed).await;
    }
}

async fn check_sequence(f: &Fixture, seed: u64) {
    let (mut random, name) = (Random(seed), format!("model-{seed}"));
    let (mut parent, recorded) = (parent(&name), Recorded::default());
    parent.owner_reference =
        Some(object::map! { "apiVersion" => "v1", "kind" => "Parent", "name" => "p", "uid" => "u" }.into());
    // A small pool makes reverts frequent.
    let pool = [random.declaration(), random.declaration(), random.declaration()];
    let (mut content, mut deletion, mut history) = (String::new(), Deletion::Remove, Vec::new());
    for _ in 0..2 + random.below(7) {
        let step = pool[random.below(3) as usize];
        history.push(step);
        let data = format!(r#"{{"key{0}":"{0}"}}"#, step.content);
        let mut desired = map(&name, &data, step.policy);
        desired.condition =
            step.condition.map(|result| -> Condition { Arc::new(move |_| result.map_err(|()| String::new())) });
        f.run(&parent, &recorded, vec![desired]).await;

        let result = step.condition.unwrap_or(Ok(true));
        if result == Ok(true) {
            content = data;
        }
        if result.is_ok() || step.policy.deletion == Deletion::Orphan {
            deletion = step.policy.deletion;
        }
        assert_eq!(f.data(&name).await, content, "{history:#?}");
        assert_eq!(recorded.state(&name).2.is_empty(), result == Ok(true), "{history:#?}");
        if let Some(live) = f.live(&name).await.filter(|_| result.is_ok()) {
            assert_eq!(recorded.items()[0].state.policy, Some(step.policy), "{history:#?}");
            for label in [tracking::PROTECTED_BY, "protection.projectcapsule.dev/replications"] {
                assert_eq!(live.label(label).is_some(), step.policy.protect, "{history:#?}");
            }
            assert!(
                deletion == Deletion::Remove || live.at(&["metadata", "ownerReferences"]).is_none(),
                "{history:#?}"
            );
        }
    }
    f.run(&parent, &recorded, Vec::new()).await;
    assert_eq!(f.data(&name).await, if deletion == Deletion::Orphan { content.as_str() } else { "" }, "{history:#?}");
}
