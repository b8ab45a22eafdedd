//! The rules of docs/clusters.md.

use super::Episode;
use super::parent::{APPLICATION, shop, versioned};
use super::script::{Script, blindness, seconds};
use crate::generate::applied;
use crate::generate::manifests::{annotated, component, member_cluster, namespace, object, policy};
use crate::id::{GENERATED, Id};
use crate::scenario::{Fault, Operation, Promise, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("selected-cluster", selected_cluster),
    Episode::new("unreachable-cluster", unreachable_cluster),
    Episode::in_tenant("forbidden-cluster", forbidden_cluster),
    Episode::new("detached-cluster", detached_cluster),
];

/// The only namespace of the member cluster. The names of an episode's objects there are those of the episode.
const REMOTE: &str = "apps";

fn join(script: &mut Script, region: &str) {
    let mut secret = member_cluster();
    secret["metadata"]["labels"]["region"] = region.into();
    script.prepare([namespace("vela-system", json!({}))]);
    script.apply(secret);
}

/// Returns a version for the local cluster and those in the region of the episode.
fn spread(script: &Script, version: &str) -> Value {
    let remote = json!({"clusterLabelSelector": {"region": script.name}, "allowEmpty": true, "namespace": REMOTE});
    let policies = [policy("hub", "topology", json!({"clusters": ["local"]})), policy("edge", "topology", remote)];
    // The member cluster has no controller that would finish the deletion of a claim.
    let password = annotated(object("Secret", script.name, json!({})), GENERATED, "true");
    let components = [versioned(script.name, version), component("data", vec![password])];
    shop(script, json!({"components": components, "policies": policies}))
}

fn expect_remote(script: &mut Script, kind: &str, pattern: Value) {
    script.recover();
    script.promise(Promise::InMember(Id::new(kind, &format!("{REMOTE}/{}", script.name)), pattern));
}

fn version(version: &str) -> Value {
    json!({"data": {"version": version}})
}

/// A cluster gets the objects as soon as it matches, and keeps them until the next version, which holds the data.
fn selected_cluster(script: &mut Script) {
    // A restore prunes a deselected cluster as the next version does.
    script.exclude_restore();
    join(script, "other");
    script.apply(spread(script, "1"));
    expect_remote(script, "ConfigMap", Value::Null);
    join(script, script.name);
    expect_remote(script, "ConfigMap", version("1"));
    join(script, "other");
    expect_remote(script, "ConfigMap", version("1"));
    script.apply(spread(script, "2"));
    expect_remote(script, "ConfigMap", Value::Null);
    expect_remote(script, "Secret", json!({}));
    script.delete(&script.id(APPLICATION, "shop"));
    script.expect_existence(&script.id(APPLICATION, "shop"), false);
}

/// An unreachable cluster blocks no other one, catches up, and is never assumed to have lost its objects.
fn unreachable_cluster(script: &mut Script) {
    let application = script.id(APPLICATION, "shop");
    let duration = script.dice.pick(&[40, 200]);
    let freeze = || Step::Inject(Fault::FreezeMember { seconds: duration });
    join(script, script.name);
    script.apply(spread(script, "1"));
    expect_remote(script, "ConfigMap", version("1"));
    script.add([freeze(), applied(spread(script, "2")), seconds(duration - 1)]);
    script.promise(Promise::Is(script.id("ConfigMap", script.name), version("2")));
    expect_remote(script, "ConfigMap", version("2"));
    script.add([freeze(), Step::Do(User::Admin, Operation::Delete(application.clone())), seconds(duration - 1)]);
    script.promise(Promise::IsNot(application.clone(), Value::Null));
    expect_remote(script, "ConfigMap", Value::Null);
    script.expect_existence(&application, false);
}

/// A tenant reaches only the clusters that an administrator has allowed.
fn forbidden_cluster(script: &mut Script) {
    join(script, script.name);
    script.apply_as_member(spread(script, "1"));
    expect_remote(script, "ConfigMap", Value::Null);
    script.delete(&script.id(APPLICATION, "shop"));
    script.expect_existence(&script.id(APPLICATION, "shop"), false);
}

/// Detaching a cluster deletes its objects or leaves them, as the user requests. The Application can then be deleted.
fn detached_cluster(script: &mut Script) {
    script.exclude_restore();
    let application = script.id(APPLICATION, "shop");
    let deletes = script.dice.percent(50);
    join(script, script.name);
    script.apply(spread(script, "1"));
    expect_remote(script, "ConfigMap", version("1"));
    script.stays(&script.id("ConfigMap", script.name));
    let detach = Operation::Detach { secret: Id::of(&member_cluster()), deletes };
    script.add([blindness("secrets", 4), Step::Do(User::Admin, detach), seconds(5)]);
    script.lift();
    for kind in ["ConfigMap", "Secret"] {
        expect_remote(script, kind, if deletes { Value::Null } else { json!({}) });
    }
    script.delete(&application);
    script.expect_existence(&application, false);
}
