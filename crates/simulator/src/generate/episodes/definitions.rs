//! The rules for definitions and child Applications.

use super::Episode;
use super::parent::{APPLICATION, definition, in_phase, shop, shop_ids, versioned, with_condition};
use super::script::Script;
use crate::generate::manifests::{annotated, claim, component, config_map, object};
use crate::id::{CLAIM, EDITED, Id};
use crate::scenario::{Operation, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("changed-definition", changed_definition),
    Episode::new("automatic-update", automatic_update),
    Episode::new("child-application", child_application),
    Episode::new("deleted-definition", deleted_definition),
    Episode::new("dropped-traits", dropped_traits),
];

/// Returns a definition that renders the ConfigMap `settings`, and a claim whose name has the version too.
fn store(script: &Script, version: &str) -> Value {
    definition(script, &[config_map("settings", json!({"version": version})), claim(&format!("data-{version}"))])
}

fn user_of_store(script: &Script, note: &str) -> Value {
    shop(script, json!({"components": [{"name": "main", "type": "store"}, versioned("note", note)]}))
}

/// A changed definition takes effect with the next version, which holds the data that it drops. A rollback uses the
/// earlier definition.
fn changed_definition(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.prepare([store(script, "1")]);
    script.apply(user_of_store(script, "1"));
    script.expect_version(&settings, "1");
    script.stays(&script.id(CLAIM, "data-1"));
    script.apply(store(script, "2"));
    script.patch(&settings, json!({"data": {"version": EDITED}}));
    script.expect_version(&settings, "1");
    script.apply(user_of_store(script, "2"));
    script.expect_version(&settings, "2");
    script.expect(&application, with_condition("DeletionHeld", "True"));
    script.stays(&script.id(CLAIM, "data-2"));
    script.act(User::Admin, Operation::Rollback(application));
    script.expect_version(&settings, "1");
}

/// With `autoUpdate`, a changed definition takes effect by itself, and still deletes no data.
fn automatic_update(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    script.prepare([store(script, "1")]);
    script.apply(annotated(user_of_store(script, "1"), "app.oam.dev/autoUpdate", "true"));
    script.expect_version(&settings, "1");
    script.stays(&script.id(CLAIM, "data-1"));
    script.apply(store(script, "2"));
    script.expect_version(&settings, "2");
    script.expect(&application, in_phase("running"));
}

/// A child Application rolls back with its parent, and is deleted with it.
fn child_application(script: &mut Script) {
    let (application, settings) = shop_ids(script);
    for version in ["1", "2"] {
        let child = object(APPLICATION, "child", json!({"spec": {"components": [versioned("settings", version)]}}));
        script.apply(shop(script, json!({"components": [component("child", vec![child])]})));
        script.expect_version(&settings, version);
    }
    script.stays(&settings);
    script.act(User::Admin, Operation::Rollback(application.clone()));
    script.expect_version(&settings, "1");
    script.lift();
    script.delete(&application);
    script.expect_existence(&settings, false);
}

/// An Application whose definition is gone still heals its objects, and deletes nothing.
fn deleted_definition(script: &mut Script) {
    let (_, settings) = shop_ids(script);
    let definition = store(script, "1");
    script.prepare([definition.clone()]);
    script.apply(user_of_store(script, "1"));
    script.expect_version(&settings, "1");
    script.stays(&script.id(CLAIM, "data-1"));
    script.delete(&Id::of(&definition));
    script.delete(&settings);
    script.expect_version(&settings, "1");
}

/// A version removes the traits, the fields and the labels that only its predecessor had.
fn dropped_traits(script: &mut Script) {
    let version = |script: &Script, traits: Value, labels: Value| {
        let web = json!({"name": "web", "type": "webservice", "properties": {"image": "web:1"}, "traits": traits});
        let mut manifest = shop(script, json!({"components": [web]}));
        manifest["metadata"]["labels"] = labels;
        manifest
    };
    let [web, service] = ["Deployment", "Service"].map(|kind| script.id(kind, "web"));
    let traits = json!([
        {"type": "labels", "properties": {"tier": "gold"}},
        {"type": "expose", "properties": {"port": [80]}},
    ]);
    script.apply(version(script, traits, json!({"team": "solar"})));
    script.expect(&web, json!({"metadata": {"labels": {"tier": "gold", "team": "solar"}}}));
    script.expect_existence(&service, true);
    script.stays(&web);
    script.apply(version(script, json!([]), json!({})));
    script.expect(&web, json!({"metadata": {"labels": {"tier": null, "team": null}}}));
    script.expect_existence(&service, false);
}
