//! The detectors of `report`, on scripted traces: each finds its bug, and none of its legitimate look-alikes.

use crate::script::{CACHE, CHILD, SETTINGS, Script, fault, repeated, with_operator};
use trace::Entry;
use trace::analysis::report::{Options, report};
use trace::analysis::{ClientFilter, Error, Pattern};
use trace::record::{Action, FaultKind, PatchType, Run};

#[track_caller]
fn assert_finds(expected: &[&str], rounds: u32, round: impl Fn(&mut Script, u32)) {
    assert_eq!(repeated(rounds, round).findings(), expected);
}

#[test]
fn a_timestamp_in_the_status_is_a_loop() {
    let stamp = |script: &mut Script, round| _ = script.stamp(CACHE, "status.observedAt", round);
    assert_finds(&["update-loop caches.example.com status.observedAt"], 10, stamp);
    assert_finds(&[], 9, stamp);
}

#[test]
fn loops_on_many_objects_are_one_finding() {
    for (path, rounds) in [("status.observedAt", 12), ("metadata.annotations.seen", 60)] {
        let script = repeated(rounds, |script, round| {
            (0..20).for_each(|object| _ = script.stamp(&format!("{CACHE}{object}"), path, round));
        });
        let findings = script.report(&Options::default()).unwrap().findings;
        assert_eq!(findings.iter().map(|finding| finding.objects.len()).collect::<Vec<_>>(), [20]);
    }
}

#[test]
fn a_counter_in_the_status_or_a_random_value_in_a_child_is_a_loop() {
    assert_finds(&["update-loop caches.example.com status.runs"], 60, |s, n| {
        _ = s.set("suite", CACHE, "status.runs", n, n + 1)
    });
    assert_finds(&["update-loop configmaps data.token"], 60, |s, n| _ = s.set("suite", CHILD, "data.token", n, n + 1));
}

#[test]
fn a_loop_shows_between_the_changes_of_a_busy_suite() {
    let busy = |value: fn(u32, u32) -> u32| {
        let script = repeated(10, |script, round| {
            (0..7).for_each(|n| _ = script.write("suite", "create", &format!("{SETTINGS}{round}{n}"), Action::Created));
            (0..5).for_each(|n| _ = script.set("suite", CACHE, "status.message", "", value(round, n)));
        });
        script.findings()
    };
    assert_eq!(busy(|round, step| round * 5 + step), ["update-loop caches.example.com status.message"]);
    assert_eq!(busy(|_, phase| phase), [""; 0]);
}

#[test]
fn heartbeats_are_no_loops() {
    assert_finds(&[], 600, |script, round| {
        script.stamp("coordination.k8s.io/leases/leader", "spec.acquireTime", round);
        script.stamp("/events/warning", "lastTimestamp", round);
        script.write("suite", "update", "coordination.k8s.io/leases/leader", Action::Unchanged);
        script.stamp("/nodes/a", "status.conditions[type=Ready].lastHeartbeatTime", round);
    });
    assert_finds(&[], 600, |script, round| {
        script.now += 1_000_000;
        script.stamp(CACHE, "status.lastSyncTime", round);
        if round % 10 == 0 {
            script.set("suite", SETTINGS, "data.round", round, round + 1);
        }
    });
}

#[test]
fn a_test_can_edit_one_object_many_times() {
    assert_finds(&[], 1000, |script, round| script.edit(round));
    assert_finds(&[], 400, |s, n| _ = s.set("suite", CACHE, "spec.paused", n % 2, (n + 1) % 2));
    assert_finds(&[], 1000, |s, n| _ = s.set("suite", "apps/deployments/child", "status.readyReplicas", n, n + 1));
    assert_finds(&[], 1000, |s, n| _ = s.set("kubectl", CACHE, "status.runs", n, n + 1));
    assert_finds(&[], 1000, |script, round| {
        script.request("suite", "get", CHILD);
        script.set("suite", CHILD, "data.token", round, round + 1);
    });
    let mut script = repeated(200, |s, n| _ = s.set("suite", CACHE, "status.runs", n, n + 1));
    script.now += 3_000_000;
    script.request("suite", "get", CACHE);
    assert_eq!(script.findings(), [""; 0], "the writes came to rest");
}

#[test]
fn a_controller_can_react_to_each_edit() {
    assert_finds(&[], 400, |script, round| {
        script.edit(round);
        script.set("suite", CACHE, "status.phase", "Ready", "Pending");
        script.set("suite", CHILD, "data.entries", round, round + 1);
        script.set("suite", CACHE, "status.phase", "Pending", "Ready").patch = Some(PatchType::Merge);
        script.stamp(CACHE, "status.observedAt", round);
        script.write("suite", "patch", SETTINGS, Action::Unchanged);
        script.reject("suite", "create", SETTINGS, "AlreadyExists");
    });
    assert_finds(&[], 400, |script, round| {
        script.set("suite", &format!("example.com/caches/child-{round}"), "status.phase", "Pending", "Ready");
        script.set("suite", CACHE, "status.readyChildren", round, round + 1);
    });
}

#[test]
fn writers_that_revert_each_other_contest_a_field() {
    const CONTEST: &[&str] = &["contested-field configmaps data.size"];
    assert_finds(CONTEST, 6, |script, _| {
        script.set("a", SETTINGS, "data.size", 1, 2);
        script.set("b", SETTINGS, "data.size", 2, 1);
    });
    assert_finds(CONTEST, 6, |script, _| {
        script.set("suite", SETTINGS, "data.size", 1, 2);
        script.set("suite", SETTINGS, "data.size", 2, 1).patch = Some(PatchType::Merge);
    });
    assert_finds(CONTEST, 30, |script, _| {
        script.set("suite", CHILD, "data.size", 1, 2);
        script.set("suite", CHILD, "data.size", 2, 1);
    });
    assert_finds(CONTEST, 600, |s, n| _ = s.set("suite", SETTINGS, "data.size", n % 2, (n + 1) % 2));
}

#[test]
fn a_test_can_cause_drift_many_times() {
    for (test, rounds) in [("suite", 1000), ("kubectl", 20)] {
        assert_finds(&[], rounds, |script, _| {
            script.request(test, "get", CHILD);
            script.set(test, CHILD, "data.size", 1, 2);
            script.set("suite", CHILD, "data.size", 2, 1).patch = Some(PatchType::Apply);
        });
    }
}

#[test]
fn writes_without_effect_are_found() {
    assert_finds(&["no-op-write configmaps"], 10, |s, _| _ = s.write("suite", "update", SETTINGS, Action::Unchanged));
    assert_finds(&["repeated-create configmaps"], 10, |s, _| {
        _ = s.reject("suite", "create", SETTINGS, "AlreadyExists")
    });
    assert_finds(&[], 100, |s, _| _ = s.reject("suite", "create", "/namespaces/test", "AlreadyExists"));
    assert_finds(&["repeated-conflict configmaps"], 10, |s, _| _ = s.reject("suite", "update", SETTINGS, "Conflict"));
}

#[test]
fn a_no_op_write_per_reconciliation_is_only_listed() {
    let script = repeated(20, |script, round| {
        script.edit(round);
        script.write("suite", "update", CACHE, Action::Unchanged).subresource = "status".into();
    });
    let report = script.report(&Options::default()).unwrap();
    let sources: Vec<_> = report.no_op_sources.iter().map(|source| (source.resource.as_str(), source.count)).collect();
    assert_eq!((report.findings.len(), report.writes, sources), (0, 40, vec![("caches.example.com/status", 20)]));
}

#[test]
fn conflicts_with_another_writer_count_only_if_the_client_never_succeeds() {
    let mut script = repeated(20, |script, round| {
        script.edit(round);
        script.reject("operator", "update", CACHE, "Conflict");
    });
    assert_eq!(script.findings(), ["repeated-conflict caches.example.com"]);
    script.set("operator", CACHE, "status.phase", "Pending", "Ready");
    assert_eq!(script.findings(), [""; 0]);
}

#[test]
fn injected_faults_and_their_retries_are_no_findings() {
    assert_finds(&[], 100, |script, round| {
        script.write("suite", "patch", CHILD, Action::Unchanged);
        script.stamp(CACHE, "status.observedAt", round);
        script.reject("suite", "update", SETTINGS, "Conflict").fault = fault(FaultKind::Conflict);
    });
    assert_finds(&[], 100, |script, _| {
        script.request("suite", "watch", SETTINGS).fault = fault(FaultKind::LateWatch);
        script.reject("suite", "update", SETTINGS, "Conflict");
        script.reject("suite", "create", SETTINGS, "AlreadyExists");
    });
}

#[test]
fn a_second_create_after_a_lost_response_is_a_duplicate() {
    let after_loss = |then: fn(&mut Script)| {
        let mut script = Script::new();
        script.generate("lost", "1").fault = fault(FaultKind::LostResponse);
        then(&mut script);
        script.findings()
    };
    assert_eq!(after_loss(|script| _ = script.generate("again", "1")), ["duplicate-create configmaps"]);
    assert_eq!(after_loss(|script| _ = script.generate("other", "2")), [""; 0]);
    assert_eq!(
        after_loss(|script| ["one", "two"].into_iter().for_each(|name| _ = script.generate(name, "1"))),
        [""; 0]
    );
    let unwatched = after_loss(|script| {
        ["one", "two"].into_iter().for_each(|name| _ = script.generate(name, "1"));
        script.requests.retain(|request| request.verb != "watch");
    });
    assert_eq!(unwatched, ["duplicate-create configmaps"]);
    let cleaned_up = after_loss(|script| {
        script.generate("again", "1");
        script.write("suite", "delete", "/configmaps/child-lost", Action::Deleted);
    });
    assert_eq!(cleaned_up, [""; 0]);
    let collected = after_loss(|script| {
        script.generate("again", "1");
        for object in [CACHE, "/configmaps/child-lost", "/configmaps/child-again"] {
            script.write("suite", "delete", object, Action::Deleted);
        }
    });
    assert_eq!(collected, ["duplicate-create configmaps"]);
}

#[test]
fn findings_can_be_selected_and_ignored() {
    let script = repeated(10, |script, _| {
        script.write("a", "update", CACHE, Action::Unchanged);
        script.write("b", "update", SETTINGS, Action::Unchanged);
    });
    let count = |options: Options| script.report(&options).unwrap().findings.len();
    let patterns = |pattern| vec![Pattern::new(pattern).unwrap()];
    let including = |pattern| ClientFilter { include: patterns(pattern), exclude: vec![] };
    for (pattern, expected) in [("a", 1), ("b/v*", 1), ("admin", 2), ("suite", 0)] {
        assert_eq!(count(Options { clients: including(pattern), ..Options::default() }), expected, "{pattern}");
    }
    assert_eq!(
        count(Options { clients: ClientFilter { include: vec![], exclude: patterns("a") }, ..Options::default() }),
        1
    );
    let unknown = script.report(&Options { clients: including("c"), ..Options::default() }).unwrap_err();
    assert!(unknown.to_string().starts_with("no client matches \"c\"; the trace has a (user admin), b"), "{unknown}");
    for (ignore, expected) in [
        ("no-op-write", 0),
        ("update-loop", 2),
        ("*:configmaps", 1),
        ("no-op-write:caches", 1),
        ("no-op-write:caches.example.com/default/w*", 1),
        ("no-op-write:caches/other/web", 2),
        ("no-op-write:caches/def*", 2),
        ("no-op-write:caches/[^w]*", 2),
        ("no-op-write:*/web", 1),
        ("no-op-write:cm", 1),
        ("no-op-write:ConfigMap/settings", 1),
        ("no-op-write:caches.example/web", 1),
        ("no-op-write:web", 1),
        ("no-op-write:cm/web", 2),
    ] {
        let report = script.report(&Options { ignore: vec![ignore.parse().unwrap()], ..Options::default() }).unwrap();
        assert_eq!((report.findings.len(), report.ignored), (expected, 2 - expected), "{ignore}");
        assert_eq!(report.unused_ignores.len(), usize::from(expected == 2), "{ignore}");
    }
    assert!("noop".parse::<trace::analysis::report::Ignore>().is_err());
}

#[test]
fn a_separate_controller_loops_on_any_field_at_the_threshold() {
    for (object, path) in
        [(CACHE, "status.runs"), (CACHE, "metadata.annotations.seen"), (CACHE, "spec.size"), (CHILD, "data.token")]
    {
        for threshold in [2, 3, 4, 10, 30] {
            let findings = |rounds| {
                let script = with_operator(rounds, |s, n| _ = s.set("operator", object, path, n, n + 1));
                script.report(&Options { threshold, ..Options::default() }).unwrap().findings.len()
            };
            // The first three writes let the object settle.
            assert_eq!((findings(threshold + 2), findings(threshold + 3)), (0, 1), "{path} at {threshold}");
        }
    }
}

#[test]
fn a_separate_controller_that_reads_first_needs_more_repetitions() {
    let round = |script: &mut Script, round: u32| {
        script.request("operator", "get", CACHE);
        script.set("operator", CACHE, "status.runs", round, round + 1);
    };
    assert_eq!([52, 53].map(|rounds| with_operator(rounds, round).findings().len()), [0, 1]);
}

#[test]
fn a_separate_controller_can_react_and_make_progress() {
    let assert_none =
        |rounds, round: fn(&mut Script, u32)| assert_eq!(with_operator(rounds, round).findings(), [""; 0]);
    assert_none(30, |s, n| _ = s.set("operator", CACHE, &format!("status.steps.s{n}"), 0, 1));
    assert_none(400, |script, round| {
        script.edit(round);
        script.set("operator", CHILD, "data.entries", round, round + 1);
        script.set("operator", CACHE, "status.entries", round, round + 1);
    });
    assert_none(400, |script, round| {
        script.set("suite", CHILD, "data.entries", round, round + 1);
        script.set("operator", CACHE, "status.entries", round, round + 1);
    });
    assert_none(400, |script, round| {
        script.generate(&round.to_string(), "1").agent = "operator/v1".into();
        script.set("operator", CACHE, "status.shards", round, round + 1);
    });
}

#[test]
fn an_annotation_in_any_format_is_a_loop_under_a_shared_agent() {
    let path = "metadata.annotations.seen";
    assert_finds(&["update-loop caches.example.com metadata.annotations.seen"], 60, |s, n| {
        _ = s.set("suite", CACHE, path, n, n + 1)
    });
    assert_finds(&[], 400, |script, round| {
        script.set("suite", CACHE, path, round, round + 1);
        script.set("suite", CACHE, "status.seen", round, round + 1);
    });
}

#[test]
fn churn_on_another_object_does_not_excuse_a_loop() {
    let churns: [fn(&mut Script, u32); 2] = [
        |s, n| _ = s.set("operator", SETTINGS, "data.token", n, n + 1),
        |s, _| {
            [Action::Created, Action::Deleted].into_iter().for_each(|a| _ = s.write("operator", "create", SETTINGS, a))
        },
    ];
    for churn in churns {
        let script = with_operator(70, |script, round| {
            churn(script, round);
            script.set("operator", CACHE, "status.version", round, round + 1);
        });
        assert_eq!(script.findings(), ["update-loop caches.example.com status.version"]);
    }
}

#[test]
fn long_streaks_without_a_finding_are_listed() {
    let busy = |script: Script| -> Vec<_> {
        let objects = script.report(&Options::default()).unwrap().busy_objects;
        objects.iter().map(|b| format!("{} {} {} {}", b.object.name, b.writes, b.failures, b.is_ongoing)).collect()
    };
    let invalid = |script: &mut Script, _| script.reject("a", "create", SETTINGS, "Invalid").code = 422;
    assert_eq!(busy(repeated(100, invalid)), ["settings 100 100 true"]);
    assert_eq!(busy(repeated(60, |s, n| _ = s.generate(&n.to_string(), "1"))), ["child-* 60 0 true"]);
    assert_eq!(busy(with_operator(50, Script::edit)), ["web 51 0 false"]);
    assert_eq!(busy(repeated(49, invalid)), [""; 0]);
    assert_eq!(busy(repeated(100, |s, n| _ = s.stamp(CACHE, "status.observedAt", n))), [""; 0], "it is a finding");
    let timer = repeated(100, |script, round| {
        script.now += 1_000_000;
        script.edit(round);
    });
    assert_eq!(busy(timer), [""; 0]);
}

#[test]
fn a_finding_can_be_ignored_by_the_kind_of_a_custom_resource() {
    let script = with_operator(20, |s, n| _ = s.set("operator", CACHE, "status.runs", n, n + 1));
    let options = Options { ignore: vec!["update-loop:cache/web".parse().unwrap()], ..Options::default() };
    assert_eq!(script.report(&options).unwrap().ignored, 1);
}

#[test]
fn a_trace_without_requests_is_an_error() {
    for entries in [vec![], vec![Ok(Entry::Run(Run::default()))]] {
        assert!(matches!(report(entries, &Options::default()), Err(Error::NoRequests)));
    }
}

#[test]
fn a_loop_is_not_excused_by_its_own_rollouts() {
    let findings = |path: &str, is_edited: bool| {
        let script = with_operator(20, |script, round| {
            for workload in ["apps/deployments/child-a", "apps/deployments/child-b"] {
                if round == 0 {
                    script.request("operator", "watch", workload);
                    script.write("operator", "create", workload, Action::Created);
                }
                if is_edited {
                    script.edit(round);
                }
                script.set("operator", workload, path, round, round + 1);
                script.write("kube", "create", &format!("/pods/child-{round}"), Action::Created).builtin = true;
                script.set("kube", workload, "status.observedGeneration", round, round + 1).builtin = true;
                script.set("operator", CACHE, "status.updated", round, round + 1);
            }
        });
        script.findings()
    };
    assert_eq!(findings("spec.template.spec.env", false), ["update-loop deployments.apps spec.template.spec.env"]);
    assert_eq!(findings("spec.template.spec.env", true), [""; 0]);
    assert_eq!(findings("spec.replicas", false), [""; 0]);
}
