use object::Value;
use runtime::internal::Semantics;

use super::*;
use crate::prune::tests::{key, parent};
use crate::prune::{Guard, Rules};

const HELD: Cause = Cause::Held(Reason::Moved);

fn name(verdict: Verdict) -> String {
    match verdict {
        Verdict::Hold(reason) => reason.name().to_owned(),
        Verdict::Delete(_) => "Delete".to_owned(),
        other => format!("{other:?}"),
    }
}

/// Returns each of `all` with each of the `values` of one more fact.
fn vary<T: Copy>(all: Vec<Facts>, values: &[T], set: fn(&mut Facts, T)) -> Vec<Facts> {
    let with = |mut facts: Facts, value: &T| {
        set(&mut facts, *value);
        facts
    };
    all.into_iter().flat_map(|facts| values.iter().map(move |value| with(facts, value))).collect()
}

/// Returns every combination of the facts, for one content and one cause.
fn every_fact(content: Content, cause: Cause) -> Vec<Facts> {
    let mut all = vec![Facts::new(content, cause)];
    all = vary(all, &[Ownership::None, Ownership::Adopted, Ownership::Seeded, Ownership::Created], |it, value| {
        it.ownership = value
    });
    let standings = [Standing::Own, Standing::Departed, Standing::Foreign, Standing::Unknown];
    all = vary(all, &standings, |it, value| it.standing = value);
    all = vary(all, &[Cordon::None, Cordon::OfData, Cordon::OfAll], |it, value| it.cordon = value);
    all = vary(all, &[false, true], |it, value| it.is_kept = value);
    all = vary(all, &[false, true], |it, value| it.is_marked = value);
    // These two have the same effect.
    all = vary(all, &[(false, false), (true, false), (false, true)], |it, value| {
        (it.is_promised, it.has_contender) = value;
    });
    all = vary(all, &[Heir::None, Heir::Ready, Heir::Awaited, Heir::Unknown], |it, value| it.heir = value);
    all = vary(all, &[false, true], |it, value| it.is_redeclared = value);
    all = vary(all, &[None, Some(Choice::Approve), Some(Choice::Release)], |it, value| it.choice = value);
    all = vary(all, &[false, true], |it, value| it.is_over_limit = value);
    all = vary(
        all,
        &[Need::None, Need::RemainingClaims, Need::WaitingData, Need::HeldData, Need::ReleasedData],
        |it, value| it.need = value,
    );
    let contents = [
        Contents::Nothing,
        Contents::Unmanaged,
        Contents::Managed,
        Contents::Forbidden,
        Contents::Unknown,
        Contents::Staying,
    ];
    vary(all, &contents, |it, value| it.contents = value)
}

fn guard(is_enabled: bool, semantics: Semantics) -> Guard {
    Guard::of(&Rules { is_enabled, semantics, ..Rules::default() }, &Value::Null)
}

#[test]
fn no_combination_of_facts_deletes_data_in_doubt() {
    let guards = [guard(false, Semantics::V0_4), guard(true, Semantics::V0_4), guard(true, Semantics::V0_5)];
    for cause in
        [Cause::Requested, Cause::Edit, Cause::Rollback, Cause::UndoneAdoption, Cause::Unexplained, Cause::Moved, HELD]
    {
        let all = every_fact(Content::Data, cause);
        for guard in &guards {
            for facts in all.iter().filter(|facts| decide(facts, guard).is_deletion()) {
                let is_own = facts.ownership == Ownership::Created && facts.standing == Standing::Own;
                let is_kept = facts.is_kept || facts.is_marked || facts.is_promised || facts.has_contender;
                let is_free = facts.heir == Heir::None && facts.cordon == Cordon::None && !is_kept;
                let is_known = !matches!(facts.contents, Contents::Forbidden | Contents::Unknown | Contents::Staying);
                let is_intended = match cause {
                    Cause::Requested => true,
                    Cause::Held(_) => facts.choice == Some(Choice::Approve),
                    _ if facts.is_over_limit => false,
                    Cause::Edit => true,
                    Cause::Rollback => guard.rules.semantics == Semantics::V0_4,
                    Cause::UndoneAdoption | Cause::Unexplained | Cause::Moved => !guard.rules.is_enabled,
                };
                assert!(is_own && is_free && is_known && is_intended, "{facts:?} with {:?}", guard.rules);
            }
        }
    }
}

#[test]
fn a_parent_or_an_owner_is_deleted_with_its_data_only_if_that_data_would_be() {
    let guard = guard(true, Semantics::V0_5);
    for cause in [Cause::Requested, Cause::Edit, Cause::Rollback, Cause::Unexplained] {
        let all = [Content::Parent, Content::Owner].map(|content| every_fact(content, cause));
        // A parent waits for a cordon by itself.
        for facts in all.into_iter().flatten().filter(|it| it.cordon == Cordon::None) {
            if decide(&facts, &guard) == Verdict::Delete(Clearance { keeps_data: false }) {
                assert!(decide(&Facts { content: Content::Data, ..facts }, &guard).is_deletion(), "{facts:?}");
            }
        }
    }
    let departed = Facts { standing: Standing::Departed, ..Facts::new(Content::Parent, Cause::Unexplained) };
    assert_eq!(decide(&departed, &guard), Verdict::Delete(Clearance { keeps_data: true }));
}

#[test]
fn the_end_of_access_waits_for_no_cordon_and_is_never_held() {
    for facts in every_fact(Content::Access, Cause::Requested) {
        let verdict = decide(&facts, &guard(true, Semantics::V0_5));
        assert!(!matches!(verdict, Verdict::Hold(_) | Verdict::Wait(Obstacle::Cordon)), "{facts:?}");
    }
}

#[test]
fn each_row_of_the_manual_has_its_verdict() {
    let data = Facts::new(Content::Data, Cause::Edit);
    let plain = Facts::new(Content::Plain, Cause::Edit);
    let requested = Facts { cause: Cause::Requested, ..data };
    let secret = Facts { need: Need::RemainingClaims, ..Facts::new(Content::Access, Cause::Requested) };
    let approved = Facts { cause: HELD, choice: Some(Choice::Approve), ..data };
    let moved = Facts { standing: Standing::Departed, heir: Heir::Ready, ..data };
    for (facts, released, strict) in [
        (Facts { ownership: Ownership::None, ..data }, "Leave", "Leave"),
        (Facts { standing: Standing::Foreign, ..plain }, "Orphan", "Orphan"),
        (Facts { standing: Standing::Departed, ..plain }, "Delete", "Delete"),
        (moved, "Orphan", "Orphan"),
        (Facts { heir: Heir::Unknown, ..moved }, "Wait(Unknown)", "Wait(Unknown)"),
        (Facts { content: Content::Mixed, heir: Heir::None, ..moved }, "Withdraw", "Withdraw"),
        (Facts { is_marked: true, ..requested }, "Orphan", "Orphan"),
        (Facts { has_contender: true, ..data }, "Orphan", "Orphan"),
        (Facts { has_contender: true, ..plain }, "Delete", "Delete"),
        (Facts { is_marked: true, ..plain }, "Orphan", "Orphan"),
        (Facts { is_marked: true, standing: Standing::Departed, ..plain }, "Delete", "Delete"),
        (Facts { contents: Contents::Forbidden, ..requested }, "Orphan", "Orphan"),
        (Facts { contents: Contents::Forbidden, ..data }, "InUse", "InUse"),
        (Facts { contents: Contents::Forbidden, cause: Cause::Held(Reason::InUse), ..approved }, "Delete", "Delete"),
        (Facts::new(Content::Parent, Cause::Unexplained), "NotRemovedByEdit", "NotRemovedByEdit"),
        (Facts { is_redeclared: true, ..moved }, "HandOver", "HandOver"),
        (Facts { heir: Heir::Awaited, is_promised: true, ..data }, "Wait(Heir)", "Wait(Heir)"),
        (Facts { is_promised: true, ..approved }, "Orphan", "Orphan"),
        (Facts { cause: Cause::Rollback, ..data }, "Delete", "NotRemovedByEdit"),
        (Facts { contents: Contents::Unmanaged, ..data }, "InUse", "InUse"),
        (Facts { contents: Contents::Managed, cause: Cause::Unexplained, ..data }, "InUse", "InUse"),
        (Facts { contents: Contents::Managed, ..approved }, "InUse", "InUse"),
        (Facts { contents: Contents::Managed, cause: Cause::Held(Reason::InUse), ..approved }, "Delete", "Delete"),
        (Facts { need: Need::WaitingData, ..plain }, "Wait(Unknown)", "Wait(Unknown)"),
        (Facts { contents: Contents::Managed, ..requested }, "Orphan", "Orphan"),
        (Facts { contents: Contents::Unmanaged, ..requested }, "Delete", "Orphan"),
        (secret, "Delete", "Orphan"),
        (Facts { cordon: Cordon::OfData, ..requested }, "Wait(Cordon)", "Wait(Cordon)"),
        (Facts { cordon: Cordon::OfData, ..plain }, "Delete", "Delete"),
        (Facts { cordon: Cordon::OfAll, ..plain }, "Wait(Cordon)", "Wait(Cordon)"),
        (Facts { ownership: Ownership::Adopted, is_over_limit: true, ..plain }, "Withdraw", "Withdraw"),
        (data, "Delete", "Delete"),
    ] {
        let verdicts = [Semantics::V0_4, Semantics::V0_5].map(|it| name(decide(&facts, &guard(true, it))));
        assert_eq!(verdicts, [released, strict], "{facts:?}");
    }
}

#[test]
fn besides_data_only_a_secret_or_a_config_map_with_its_own_mark_is_kept() {
    let marked = parent("@keep: 'true'");
    let mut temporary = marked.clone();
    temporary.set_at(&["metadata", "labels", crate::prune::ENDS_WITH_PERMIT], "true".into());
    let rules = Rules { keeps_data: true, ..Rules::default() };
    for (text, object, expected) in [
        ("Secret/n/a", &marked, "Orphan"),
        ("ConfigMap/n/a", &marked, "Orphan"),
        ("Secret/n/a", &Value::Null, "Delete"),
        ("Secret/n/a", &temporary, "Delete"),
        ("RoleBinding.rbac.authorization.k8s.io/n/a", &marked, "Delete"),
    ] {
        let facts = Facts::of(&rules, &key(text), object, Cause::Requested);
        assert_eq!(name(decide(&facts, &Guard::default())), expected, "{text} {object:?}");
    }
}

/// Returns the verdicts in an inventory of four. The name of an object is its UID.
fn prune(rules: &Rules, annotations: &str, candidates: &[(&str, Cause)], staying: &[&str]) -> String {
    let part = |(text, _): &(&str, Cause)| {
        let role = match text.split_once('/').unwrap() {
            ("Secret", "n/revision") => Role::Revision,
            ("Secret", "n/password") => Role::Secret,
            _ => Role::Other,
        };
        Part { units: vec!["unit".to_owned()], role, ..Part::default() }
    };
    let parts: Vec<Part> = candidates.iter().map(part).collect();
    let candidates = candidates.iter().zip(&parts).map(|((text, cause), part)| {
        let uid = text.rsplit('/').next().unwrap();
        let facts = Facts::new(Content::of(rules, &key(text), &Value::Null), *cause);
        Candidate { cluster: "", key: key(text), uid, object: &Value::Null, facts, part }
    });
    let staying: Vec<_> = staying.iter().map(|text| ("", key(text))).collect();
    let verdicts = decide_all(&Vec::from_iter(candidates), &staying, 4, &Guard::of(rules, &parent(annotations)));
    verdicts.into_iter().map(name).collect::<Vec<_>>().join(" ")
}

#[test]
fn verdicts_follow_the_cause_and_the_annotations() {
    for (annotations, cause, expected) in [
        ("", Cause::Edit, "Delete Delete"),
        ("", Cause::Unexplained, "NotRemovedByEdit Delete"),
        ("", Cause::Moved, "Moved Moved"),
        ("@confirm: 'true'", Cause::Edit, "NeedsConfirmation Delete"),
        ("@confirm: 'true', @max-count: '0'", Cause::Requested, "Delete Delete"),
        ("@max-count: '2'", Cause::Edit, "Delete Delete"),
        ("@max-count: '1'", Cause::Edit, "LimitExceeded LimitExceeded"),
        ("@max-percent: '50'", Cause::Edit, "Delete Delete"),
        ("@max-percent: '49'", Cause::Edit, "LimitExceeded LimitExceeded"),
        ("@max-percent: '101'", Cause::Edit, "InvalidSetting InvalidSetting"),
        ("@max-count: ten", Cause::Edit, "InvalidSetting InvalidSetting"),
        ("@confirm: 'yes'", Cause::Edit, "InvalidSetting InvalidSetting"),
        ("@approve: 'x, a'", HELD, "Delete Moved"),
        ("@approve: 'a,b', @release: b", HELD, "Delete Orphan"),
        ("@approve: a", Cause::Unexplained, "NotRemovedByEdit Delete"),
    ] {
        let candidates = [("PersistentVolumeClaim/n/a", cause), ("ConfigMap/n/b", cause)];
        assert_eq!(prune(&Rules::default(), annotations, &candidates, &[]), expected, "{annotations} {cause:?}");
    }
}

#[test]
fn a_change_of_a_managed_parent_is_no_edit_with_the_new_semantics() {
    let child = object::yaml::parse(b"metadata: {labels: {app.oam.dev/name: platform}}").unwrap();
    for (semantics, expected) in [(Semantics::V0_4, "Delete"), (Semantics::V0_5, "NotRemovedByEdit")] {
        let guard = Guard::of(&Rules { semantics, ..Rules::default() }, &child);
        assert_eq!(name(decide(&Facts::new(Content::Data, Cause::Edit), &guard)), expected);
        assert_eq!(name(decide(&Facts::new(Content::Data, Cause::Requested), &guard)), "Delete");
    }
}

#[test]
fn flags_add_kinds_and_disable_the_default() {
    let candidates = ["Cluster.db.io/n/a", "Cluster.other.io/n/b", "StatefulSet.apps/n/c", "Namespace//n"];
    let candidates = candidates.map(|text| (text, Cause::Unexplained));
    let rules = Rules { data_kinds: vec!["Cluster.db.io".into(), "StatefulSet".into()], ..Rules::default() };
    assert_eq!(prune(&rules, "", &candidates, &[]), "NotRemovedByEdit Delete NotRemovedByEdit NotRemovedByEdit");
    let rules = Rules { is_enabled: false, max_count: Some(1), ..rules };
    assert_eq!(prune(&rules, "@max-count: '4'", &candidates, &["Secret/n/s"]), "Delete Delete Delete Delete");
}

#[test]
fn a_namespace_or_crd_stays_with_its_contents() {
    let decide =
        |annotations, candidates: &[_], staying: &[_]| prune(&Rules::default(), annotations, candidates, staying);
    let crd = "CustomResourceDefinition.apiextensions.k8s.io//queues.mq.io";
    let both = |cause| [("Namespace//n", cause), (crd, cause)];
    assert_eq!(decide("", &both(Cause::Edit), &["Secret/m/s"]), "Delete Delete");
    assert_eq!(decide("", &both(Cause::Edit), &["Queue.mq.io/n/q"]), "InUse InUse");
    assert_eq!(decide("", &both(Cause::Requested), &["Secret/n/s"]), "Orphan Delete");
    let held = [("Namespace//n", HELD), ("Secret/n/s", HELD)];
    assert_eq!(decide("@approve: 'n'", &held, &[]), "InUse Moved");
    assert_eq!(decide("@approve: 'n,s'", &held, &[]), "Delete Delete");
}

#[test]
fn secrets_share_the_fate_of_the_held_objects_of_their_unit() {
    let needed = Cause::Held(Reason::NeededByData);
    for (annotations, claims, secrets, expected) in [
        ("", [Cause::Edit; 2], Cause::Edit, "Delete Delete Delete Delete"),
        ("", [Cause::Requested; 2], Cause::Requested, "Delete Delete Delete Delete"),
        ("", [Cause::Edit, Cause::Unexplained], Cause::Edit, "Delete NotRemovedByEdit NeededByData NeededByData"),
        ("@approve: a", [HELD; 2], needed, "Delete Moved NeededByData NeededByData"),
        ("@approve: 'a,b'", [HELD; 2], needed, "Delete Delete Delete Delete"),
        ("@release: a", [HELD; 2], needed, "Orphan Moved Orphan Orphan"),
        ("@release: a", [HELD; 2], HELD, "Orphan Moved Orphan Orphan"),
        ("@release: a, @approve: b", [HELD; 2], needed, "Orphan Delete Orphan Orphan"),
        ("@release: a, @approve: 'b,password,revision'", [HELD; 2], needed, "Orphan Delete Orphan Orphan"),
        ("@approve: 'password,revision'", [HELD; 2], needed, "Moved Moved Delete NeededByData"),
        ("", [Cause::Edit; 2], needed, "Delete Delete NeededByData NeededByData"),
        ("@approve: 'password,revision'", [Cause::Edit; 2], needed, "Delete Delete Delete Delete"),
    ] {
        let candidates = [
            ("PersistentVolumeClaim/n/a", claims[0]),
            ("PersistentVolumeClaim/n/b", claims[1]),
            ("Secret/n/password", secrets),
            ("Secret/n/revision", secrets),
        ];
        assert_eq!(prune(&Rules::default(), annotations, &candidates, &[]), expected, "{annotations} {claims:?}");
    }
    let candidates = [
        ("PersistentVolume//a", Cause::Unexplained),
        ("Secret/n/password", Cause::Edit),
        ("Namespace//n", Cause::Edit),
    ];
    assert_eq!(prune(&Rules::default(), "", &candidates, &[]), "NotRemovedByEdit NeededByData InUse");
}

#[test]
fn a_tenant_contains_its_namespaces_and_a_bound_volume_its_claim() {
    let tenant = "Tenant.capsule.clastix.io//t";
    let volume = |phase| format!("{{spec: {{claimRef: {{namespace: team, name: a}}}}, status: {{phase: {phase}}}}}");
    for (outer, state, inner, expected) in [
        (tenant, "status: {namespaces: [team]}".to_owned(), "Namespace//team", true),
        (tenant, "status: {namespaces: [team]}".to_owned(), "Namespace//other", false),
        ("PersistentVolume//v", volume("Bound"), "PersistentVolumeClaim/team/a", true),
        ("PersistentVolume//v", volume("Bound"), "PersistentVolumeClaim/other/a", false),
        ("PersistentVolume//v", volume("Released"), "PersistentVolumeClaim/team/a", false),
    ] {
        let object = object::yaml::parse(state.as_bytes()).unwrap();
        assert_eq!(contains(&key(outer), &object, &key(inner)), expected, "{state} {inner}");
    }
}
