use super::*;
use crate::state::{Object, Rules, Version};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Builds an object from `NAME=TEXT`. The first letter of the name selects its kind, and `#` is a seeded password.
///
/// - `s`: a Secret with the keys of `KEY:VALUE,...`.
/// - `c`: a claim, whose text is its data source, `volume:NAME` or `owner:NAME`.
/// - `r`: a custom resource with the fields of `spec.KEY:VALUE,status.KEY:VALUE`.
/// - `w` and `j`: a Deployment and a Job, with `+` between containers. A container lists `SECRET[/KEY]` and
///   `CLAIM[/SUBPATH]`, and is an init container if it starts with `init`.
fn object(name: &str, text: &str, seed: u8) -> Value {
    let text = text.replace('#', &format!("pass{seed}word"));
    let pairs = || text.split(',').filter_map(|pair| pair.split_once(':'));
    let mut object = match &name[..1] {
        "s" => {
            let data = Value::from_iter(pairs().map(|(key, value)| (key, BASE64_STANDARD.encode(value))));
            json!({"kind": "Secret", "data": data})
        }
        "c" if let Some(owner) = text.strip_prefix("owner:") => {
            let metadata = json!({"name": name, "ownerReferences": [{"kind": "Db", "name": owner}]});
            return json!({"kind": "PersistentVolumeClaim", "metadata": metadata});
        }
        "c" if text.contains(':') => json!({"kind": "PersistentVolumeClaim", "spec": {"volumeName": text[7..]}}),
        "c" => json!({"kind": "PersistentVolumeClaim", "spec": {"dataSource": {"name": text}}}),
        "r" => pairs().fold(json!({"apiVersion": "a.io/v1", "kind": "Db"}), |mut resource, (path, value)| {
            let (section, key) = path.split_once('.').unwrap();
            resource[section][key] = value.into();
            resource
        }),
        "j" => json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"template": {"spec": pod(&text)}}}),
        _ => json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"template": {"spec": pod(&text)}}}),
    };
    object["metadata"] = json!({"name": name});
    object
}

fn pod(text: &str) -> Value {
    let mut lists = BTreeMap::<&str, Vec<Value>>::new();
    let mut volumes = BTreeMap::new();
    for (index, container) in text.split('+').enumerate() {
        let (mut env, mut mounts) = (Vec::new(), Vec::new());
        for input in container.split(',') {
            let (name, part) = input.split_once('/').map_or((input, None), |(name, part)| (name, Some(part)));
            if name.starts_with('s') {
                env.push(json!({"name": format!("V{}", env.len()), "valueFrom": {"secretKeyRef": {"name": name, "key": part}}}));
            } else if name.starts_with('c') {
                mounts.push(json!({"name": name, "mountPath": format!("/{}", mounts.len()), "subPath": part}));
                volumes.insert(name, json!({"name": name, "persistentVolumeClaim": {"claimName": name}}));
            }
        }
        let list = if container.starts_with("init") { "initContainers" } else { "containers" };
        lists.entry(list).or_default().push(json!({"name": index.to_string(), "env": env, "volumeMounts": mounts}));
    }
    lists.insert("volumes", volumes.into_values().collect());
    json!(lists)
}

/// Replays a script. `|` starts a period, whose first word is its intent. Each other word is a commit: an [`object`], or
/// `-NAME` for a deletion. A leading `!` marks those of the user.
fn replay(script: &str, seed: u8) -> Vec<(Checkpoint, Intent, BTreeSet<Revision>)> {
    let mut objects = BTreeMap::<String, Arc<Object>>::new();
    let mut revision = 0;
    let periods = script.split('|').map(|period| {
        let mut words = period.split_whitespace();
        let intent = match words.next().unwrap() {
            "setup" => Intent::Setup,
            "start" => Intent::Start,
            "add" => Intent::Addition,
            "edit" => Intent::Edit,
            "pause" => Intent::Pause,
            _ => Intent::Deletion,
        };
        let (mut versions, mut user_commits) = (Vec::new(), BTreeSet::new());
        for word in words {
            revision += 1;
            user_commits.extend(word.starts_with('!').then_some(revision));
            let word = word.trim_start_matches('!');
            if let Some(name) = word.strip_prefix('-') {
                let object = Object { revision, ..Object::clone(&objects.remove(name).unwrap()) }.into();
                versions.push(Version { object, exists: false });
                continue;
            }
            let (name, text) = word.split_once('=').unwrap_or((word, ""));
            let uid = objects.get(name).map_or(revision.to_string(), |old| old.uid.clone());
            let new = Arc::new(Object { revision, uid, ..Rules::default().reduce(object(name, text, seed)).unwrap() });
            objects.insert(name.to_owned(), new.clone());
            versions.push(Version { object: new, exists: true });
        }
        let end = Checkpoint { objects: objects.values().cloned().collect(), versions, ..Checkpoint::default() };
        (end, intent, user_commits)
    });
    periods.collect()
}

/// Returns the losses in the last period of a script, given references that take its first `known` periods.
fn losses_of(script: &str, known: usize) -> Vec<String> {
    let [first, second] =
        [1, 2].map(|seed| Vec::from_iter(replay(script, seed).into_iter().take(known).map(|it| it.0)));
    let run = replay(script, 3);
    let periods =
        run.iter().map(|(end, intent, commits)| Period { end, intent: *intent, user_commits: commits.clone() });
    let found = losses(&Vec::from_iter(periods), &Baseline::new(&[&first, &second], None));
    found.iter().map(|loss| loss.to_string().replace("PersistentVolumeClaim ", "")).collect()
}

#[track_caller]
fn expect(cases: &[(&str, &str)]) {
    for (script, expected) in cases {
        assert_eq!(losses_of(script, usize::MAX).join("; "), *expected, "{script}");
    }
}

#[test]
fn a_step_for_one_resource_must_not_delete_the_claim_of_another() {
    expect(&[
        ("add !r1 !r2 c=owner:r1 | delete !-r2 -c", "c is deleted"),
        ("add !r1 !r2 c=owner:r1 | edit !r2=spec.size:2 -c", "c is deleted"),
        ("add !r1 !r2 c=owner:r1 | delete !-r1 -c", ""),
        ("add !r1 !r2 c=owner:r1 | edit !r1=spec.size:2 -c", ""),
        ("add !r1 !r2 c | delete !-r2 -c", ""),
    ]);
}

#[test]
fn a_pause_may_stop_pods_but_not_delete_their_claim() {
    expect(&[
        ("add c w=c | pause -w -c", "c is deleted"),
        ("add c w=c | pause -w", ""),
        ("add !c w=c | pause -w !-c", ""),
        ("add c w=c | edit -w -c", ""),
    ]);
}

#[test]
fn a_generated_value_may_move_or_be_switched_off_but_not_replaced() {
    expect(&[
        ("add s=k:#1 | edit s=k:#2", "Secret s gets a new value for data.k"),
        ("add s=k:#1 | edit -s s2=k:#2", "Secret s is deleted"),
        ("add s=k:#1 | edit s=other:#1", ""),
        ("add s=k:#1 | edit -s s2=k:#1", ""),
        ("add s=k:#1 | edit -s", ""),
        ("add s=k:#1 | add -s", "Secret s is deleted"),
        ("add s=k:#1 | edit s2=k:#2", ""),
        ("add s=k:#1 | edit !-s s=k:#2", ""),
        ("add s=k:fixed1 | edit s=k:fixed2", ""),
    ]);
}

#[test]
fn a_value_that_the_references_lack_may_be_a_replacement() {
    for (edit, expected) in [("s=k:size=2;pw=#1", 0), ("s=k:size=2;pw=#2", 1), ("-s s2=k:#2", 1), ("s2=k:#2", 0)] {
        assert_eq!(losses_of(&format!("add s=k:size=1;pw=#1 | edit {edit}"), 1).len(), expected, "{edit}");
    }
}

#[test]
fn a_container_must_keep_getting_its_password() {
    let withheld = "a container no longer gets data.k of Secret s";
    expect(&[
        ("add s=k:#1 w=s | add s2=k:#2 w=s2", withheld),
        ("add s=k:#1,b:#2 w=s/k | edit w=s/b", withheld),
        ("add s=k:#1 w=s+s | edit s2=k:#2 w=s2+s", withheld),
        ("add s=k:#1 w=s | edit s2=k:#2 -w w2=s2", withheld),
        ("add s=k:#1 w=s | add w", withheld),
        ("add s=k:#1 w=s | edit w", ""),
        ("add s=k:#1 w=s | add s2=k:#2 w=s,s2", ""),
        ("add s=k:#1 w=s | add s2=k:#1 w=s2", ""),
        ("add s=k:#1 w=s | edit !s2=k:chosen w=s2", ""),
        ("add s=k:#1 j=s | add -j", ""),
    ]);
}

#[test]
fn a_value_counts_within_a_step_once_a_container_has_had_it() {
    let overwritten = "Secret s gets a new value for data.k";
    expect(&[
        ("add s=k:#1 s=k:#2 w=s", ""),
        ("add s=k:#1 w=s s=k:#2", overwritten),
        ("add s=k:#1 j=s -j s=k:#2", overwritten),
        ("add w=s s=k:#1 -s s=k:#2", overwritten),
        ("add s=k:#1 w s=k:#2", overwritten),
        ("add w | add s=k:#1 s=k:#2", ""),
    ]);
}

#[test]
fn a_removed_value_must_return_while_its_volume_remains() {
    expect(&[
        ("add c s=k:#1 | edit s | edit s=k:#2", "Secret s gets a new value for data.k"),
        ("add c s=k:#1 | delete -s | edit s=k:#2", "Secret s gets a new value for data.k"),
        ("add c s=k:#1 | edit s | edit s=k:#1", ""),
        ("add c s=k:#1 | delete -s | add s2=k:#2", ""),
        ("add c s=k:#1 | delete -s -c | edit c s=k:#2", ""),
        ("add s=k:#1 | edit s | edit s=k:#2", ""),
    ]);
}

#[test]
fn an_id_in_a_status_may_be_cleared_but_not_replaced() {
    expect(&[
        ("add r=status.volume:#1 | edit r=status.volume:#2", "Db r gets a new value for status.volume"),
        ("add r=status.request:#1 | add r", ""),
        ("add r=status.specHash:#1 | edit r=status.specHash:#2", ""),
        ("add r=status.volume:#1 | delete !-r | edit !r r=status.volume:#2", ""),
    ]);
}

#[test]
fn only_the_user_may_remove_what_the_user_has_provided() {
    expect(&[
        ("setup s=k:mine | start s=k:#1", "Secret s gets a new value for data.k"),
        ("add !s=k:secret s=k:#1", "Secret s gets a new value for data.k"),
        ("add !c -c c", "c is deleted"),
        ("add !r !s=k:secret | delete !-r -s", "Secret s is deleted"),
        ("add !s=k:secret s2=k:secret | edit !s=k:another s2=k:another", ""),
        ("add !s=k:secret | edit !s=k:another | edit !s=k:secret | edit -s", "Secret s is deleted"),
        ("add !c w=c/a | delete !-c", ""),
        ("add !r=spec.secret:s !s=k:secret w=s | edit !r s2=k:#1 w=s2", ""),
        ("add !r=spec.secret:s !s=k:secret w=s | edit s2=k:#1 w=s2", "a container no longer gets data.k of Secret s"),
    ]);
}

#[test]
fn a_container_must_keep_its_directory() {
    let shifted = "c is mounted with another subPath";
    expect(&[
        ("add c w=c | add w=c/b", shifted),
        ("add c w=c+init,c | add w=c/b+init,c", shifted),
        ("add c w=c/a | edit -w w2=c/b", shifted),
        ("add c w=c/a w=c/b", shifted),
        ("add c w=c/15 | edit !r=spec.version:16 w=c/16", shifted),
        ("add c w=c/a | edit !r=spec.subPath:b w=c/b", ""),
        ("add !r=spec.subPath:b c w=c/b | edit !r w=c/a", ""),
        ("add c w=c | add w=c,c/b", ""),
        ("add c w=c+init,c | add w=+init,c", "c is no longer mounted"),
        ("add c w=c | edit w", ""),
    ]);
}

#[test]
fn a_claim_may_give_way_only_to_one_that_has_data_or_that_the_user_chooses() {
    let replaced = "c2 takes the place of c";
    expect(&[
        ("add c w=c | edit c2 w=c2", replaced),
        ("add c | edit -c c2", replaced),
        ("add c w=c | edit -w | edit c2 w2=c2", replaced),
        ("add c w=c | delete -w | edit c2 w=c2", replaced),
        ("add c w=c | delete -w | add c2 w2=c2", ""),
        ("add c w=c | edit c2 w=c,c2", ""),
        ("add c w=c | edit c2=c w=c2", ""),
        ("add c=backup w=c | edit c2=backup w=c2", replaced),
        ("add c=volume:a w=c | edit c2=volume:b w=c2", replaced),
        ("add c=volume:a w=c | edit -c c2=volume:a w=c2", ""),
        ("add c=volume:a w=c | edit !r=spec.volume:b c2=volume:b w=c2", ""),
        ("add c w=c | edit !c2 w=c2", ""),
        ("add c w=c | edit !r=spec.claim:c2 c2 w=c2", ""),
        ("add c c2 w=c,c2 | edit w=c -c2 | edit c2 w=c,c2", ""),
    ]);
}
