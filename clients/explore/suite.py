#!/usr/bin/env python3
"""Tests `stanchion explore` on the operators in this directory. $STANCHION is the binary."""

import argparse
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

HERE = Path(__file__).resolve().parent
EXPLORE = [os.path.abspath(os.environ["STANCHION"]), "explore", "--setup=crd.yaml", "--settle=1s", "--patience=2s", "--jobs=3"]
FIXTURE = HERE.parents[1] / "crates/explore/fixtures/replay-1.yaml"
SECOND_FIXTURE = FIXTURE.with_name("replay-2.yaml")
CREATE_SECRET = {"verb": "create", "resource": "secrets", "nth": 1}

long_tests: set[Callable[[Path], None]] = set()


def long(test: Callable[[Path], None]) -> Callable[[Path], None]:
    """Marks a test that needs more than about 13 seconds of CPU."""
    long_tests.add(test)
    return test


def explore(work: Path, code: int, *arguments: str, **variables: str) -> subprocess.CompletedProcess[str]:
    overridden = {argument.split("=")[0] for argument in arguments}
    command = [word for word in EXPLORE if word.split("=")[0] not in overridden]
    command += [f"--output-dir={work}", *arguments]
    result = subprocess.run(command, cwd=HERE, env=os.environ | variables, capture_output=True, text=True, check=False)
    assert result.returncode == code, f"exit code {result.returncode}\n{result.stdout}{result.stderr}"
    return result


def expect(text: str, *parts: str) -> None:
    assert all(part in text for part in parts), text


def replay(work: Path, code: int, bug: str, steps: str, **perturbation: Any) -> str:
    scenario = {"operator": f"./databases.py {bug}", "steps": steps.split()}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 1, "scenario": scenario, "perturbation": perturbation}))
    return explore(work, code, f"--replay={work}/replay").stdout


def inject(work: Path, code: int, bugs: str, fault: dict[str, Any], *arguments: str) -> str:
    """Runs settings.py with one fault in its only step."""
    scenario = {"operator": f"./settings.py {bugs}", "steps": ["small.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "perturbation": {"step": 1, "fault": fault}}))
    return explore(work, code, f"--replay={work}/replay", *arguments).stdout


def undisturbed(work: Path, code: int, bugs: str, *steps: str, **checks: Any) -> subprocess.CompletedProcess[str]:
    """Runs settings.py without a fault."""
    scenario = {"operator": f"./settings.py {bugs}", "steps": steps}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": checks}))
    return explore(work, code, f"--replay={work}/replay")


def test_a_finding_is_grouped_and_saved_and_passes_after_the_fix(work: Path) -> None:
    (work / "1.yaml").write_text("an earlier finding")
    report = json.loads(explore(work, 1, "--operator=./databases.py generated-name", "small.yaml", "-ojson").stdout)
    [finding] = report["findings"]
    expect(" ".join([finding["summary"], *finding["alsoIf"]]), "Secret default/db-* exists twice", "is killed", "is lost", "fails once")
    assert report["tested"] == report["planned"] and (work / "1.yaml").read_text() == "an earlier finding", report
    expect(Path(finding["timeline"]).read_text(), "Database")
    explore(work, 0, "--replay", finding["replay"], "--operator=./databases.py")


def test_the_first_replay_format_repeats_its_finding_as_junit(work: Path) -> None:
    [failure] = ElementTree.fromstring(explore(work, 1, f"--replay={FIXTURE}", "-ojunit").stdout).iter("failure")
    expect(failure.attrib["message"], "exists twice instead of once if the operator is killed after `create secrets`")


def test_a_token_of_each_start_is_a_hint_without_a_new_flag(work: Path) -> None:
    scenario = {"operator": "./settings.py token", "steps": ["small.yaml"]}
    perturbation = {"step": 1, "fault": {"type": "downtime"}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 1, "scenario": scenario, "perturbation": perturbation}))
    change = "Secret default/token gets a new value for data.token"
    expect(explore(work, 0, f"--replay={work}/replay").stdout, f"may be intended: {change}")
    expect(explore(work, 1, f"--replay={work}/replay", "--invariant=true").stdout, change)


def test_the_files_of_a_finding_have_no_copy_of_a_secret(work: Path) -> None:
    undisturbed(work, 1, "token copies-token", "small.yaml", "large.yaml", invariants=["Database: object.spec.replicas == 1"])
    for name in ["1.html", "1.log"]:
        assert set(re.findall(r"app:(.*?)@db", (work / name).read_text())) == {"***"}, name


def test_an_expected_value_has_no_secret_of_any_new_cluster(work: Path) -> None:
    check_history(work, 1, "token sets-peer-once", "small.yaml", "large.yaml")
    output = explore(work, 1, f"--replay={work}/replay", "-ojson").stdout
    assert set(re.findall(r"app:(.*?)@peer", output)) == {"***"}, output


def test_a_map_key_has_no_password(work: Path) -> None:
    check_history(work, 1, "token indexes-token", "small.yaml", "large.yaml")
    output = explore(work, 1, f"--replay={work}/replay", "-ojson").stdout
    expect(output, "data.***")
    assert "Xk93mQ7zLp" not in output + (work / "1.html").read_text(), output


def test_a_stale_restart_deletes_a_claim(work: Path) -> None:
    output = replay(work, 1, "trusts-cache", "small.yaml large.yaml", step=2, fault={"type": "stale-restart", "from": 2})
    expect(output, "PersistentVolumeClaim default/db-1 is deleted", "operator: delete persistentvolumeclaims default/db-1")


def test_an_expired_watch_hides_a_deletion(work: Path) -> None:
    output = replay(work, 1, "no-finalizer", "small.yaml delete:small.yaml", step=2, fault={"type": "expired-watch"})
    expect(output, "PersistentVolumeClaim default/db-0 is left behind")


def test_an_exit_is_a_finding(work: Path) -> None:
    expect(replay(work, 1, "exits", "small.yaml", step=1, fault={"type": "internal-error", "write": CREATE_SECRET}), "The operator exits")
    expect((work / "1.log").read_text(), "secrets: 500")


def test_a_lost_leader_election_is_no_finding(work: Path) -> None:
    scenario = {"operator": "./settings.py loses-lease", "steps": ["small.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
    for losses, code, message in [(2, 0, ""), (3, 2, "keeps losing its leader election")]:
        (work / "losses").write_text("x" * losses)
        expect(explore(work, code, f"--replay={work}/replay", "--jobs=1", LEASE_LOSSES=f"{work}/losses").stderr, message)
        assert not (work / "losses").read_text()


def test_a_lost_leader_election_does_not_hide_a_deletion(work: Path) -> None:
    output = inject(work, 1, "wipes-and-loses-lease", {"type": "restart"}, "--data-kind=ConfigMap")
    expect(output, "ConfigMap default/db is deleted")


def test_an_early_recreation_waits_for_the_finalizer(work: Path) -> None:
    expect(replay(work, 0, "", "small.yaml delete:small.yaml small.yaml", step=2, earlyStep=True, fault={"type": "downtime"}), "Tested 1 of 1")


def test_an_operator_that_does_not_start_is_an_error(work: Path) -> None:
    expect(explore(work, 2, "--operator=echo no licence; exit 3", "small.yaml").stderr, "exited while it was starting", "no licence")
    expect(explore(work, 2, "--operator=sleep 600", "--timeout=1s", "small.yaml").stderr, "sent no request")


def test_a_run_that_proves_nothing_is_an_error(work: Path) -> None:
    for arguments, message in [
        (["run:true"], "changed nothing"),
        (["run:echo broken; false"], "broken"),
        (["small.yaml", "--time=1ms"], "no perturbation was tested"),
        (["small.yaml", "--service-account=default/default"], "in any step.\nThe server rejected `list databases` (403 Forbidden)"),
    ]:
        expect(explore(work, 2, "--operator=./databases.py", *arguments).stderr, message)


def test_rejected_work_is_no_result_unless_it_is_accepted(work: Path) -> None:
    [error] = ElementTree.fromstring(inject(work, 2, "rejected", {"type": "restart"}, "-ojunit")).iter("error")
    expect(error.attrib["message"], "`create configmaps` (422", "--accept rejected")
    report = json.loads(inject(work, 0, "rejected", {"type": "restart"}, "-ojson", "--accept=rejected"))
    assert report["verdict"] == "pass" and "422" in report["warnings"][0], report


@long
def test_an_operator_that_talks_to_its_pods_is_explored_with_pending_ones(work: Path) -> None:
    report = json.loads(inject(work, 2, "execs", {"type": "restart"}, "-ojson"))
    expect(" ".join(doubt["message"] for doubt in report["doubts"]), "`create pods/exec`", "pass --pending-pods")
    report = json.loads(inject(work, 0, "execs", {"type": "restart"}, "-ojson", "--pending-pods"))
    expect(" ".join(report["warnings"]), "keeps Pods from starting")
    [finding] = json.loads(inject(work, 1, "execs new-id", {"type": "restart"}, "-ojson", "--pending-pods"))["findings"]
    expect(explore(work, 1, "--replay", finding["replay"]).stdout, "gets a new value for data.id")


def test_a_replay_file_keeps_pods_pending(work: Path) -> None:
    result = explore(work, 1, f"--replay={FIXTURE.with_name('replay-2-pending-pods.yaml')}")
    expect(result.stdout + result.stderr, "gets a new value for data.id", "keeps Pods from starting")


def test_pending_pods_do_not_excuse_a_failure_without_a_workload(work: Path) -> None:
    report = json.loads(inject(work, 2, "external fails", {"type": "restart"}, "-ojson", "--pending-pods"))
    assert [doubt["limit"] for doubt in report["doubts"]] == ["never-ready"], report
    expect(report["doubts"][0]["message"], "never became ready (the account is unknown)")


@long
def test_pending_pods_excuse_only_the_errors_that_may_wait_for_them(work: Path) -> None:
    for bugs, code, message in [
        ("always-fails", 2, '"Reconciler error" for "db" without any fault: no owner'),
        ("always-fails unschedulable", 0, "is assumed to wait for its Pods"),
        ("forgets-account", 2, "needs ServiceAccount default/db"),
    ]:
        expect(" ".join(json.loads(inject(work, code, bugs, {"type": "restart"}, "-ojson", "--pending-pods"))["warnings"]), message)


def test_history_has_no_result_if_a_new_cluster_stays_unready_too(work: Path) -> None:
    check_history(work, 2, "execs leaks", "large.yaml", "small.yaml")
    expect(explore(work, 1, f"--replay={work}/replay", "--accept=never-ready").stdout, "db-peers is left behind")


@long
def test_unfinished_work_of_an_unready_resource_is_a_finding_only_on_request(work: Path) -> None:
    fault = {"type": "deleted-child", "group": "", "kind": "ConfigMap", "object": "default/db"}
    [doubt] = json.loads(inject(work, 2, "execs once", fault, "--pending-pods", "-ojson"))["doubts"]
    expect(doubt["message"], "may only be waiting", "ConfigMap default/db is missing")
    expect(inject(work, 1, "execs once", fault, "--pending-pods", "--accept=never-ready"), "ConfigMap default/db is missing")
    result = explore(work, 2, "--operator=./settings.py execs leaks", "--pending-pods", "--edits=1", "small.yaml")
    expect(result.stderr, "may only be waiting", "db-peers is left behind")


def test_another_state_is_a_warning_without_the_oracle_although_a_new_cluster_stays_unready(work: Path) -> None:
    result = undisturbed(work, 2, "execs leaks", "small.yaml", "large.yaml", "small.yaml")
    expect(result.stderr, "the same manifests lead to another state", "db-peers is left behind")


def test_a_job_finishes_although_pods_are_pending(work: Path) -> None:
    pod = {"restartPolicy": "Never", "containers": [{"name": "init", "image": "init"}]}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "init"}, "spec": {"template": {"spec": pod}}}
    (work / "job.json").write_text(json.dumps(job))
    arguments = ["--operator=./settings.py", "--pending-pods", "--invariant=Job: !has(object.status.succeeded)"]
    expect(explore(work, 1, *arguments, "small.yaml", f"{work}/job.json").stdout, "is violated", "Job default/init")


def test_a_claim_can_grow_only_with_a_new_flag(work: Path) -> None:
    steps = ["small.yaml"]
    for size in ["1Gi", "2Gi"]:
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
        claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec}
        (work / f"{size}.json").write_text(json.dumps(claim))
        steps.append(f"{work}/{size}.json")
    scenario = {"operator": "./settings.py", "steps": steps}
    perturbation = {"step": 1, "fault": {"type": "downtime"}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 1, "scenario": scenario, "perturbation": perturbation}))
    expect(explore(work, 2, f"--replay={work}/replay").stderr, "must support resize")
    invariant = "PersistentVolumeClaim: !has(object.status.capacity) || object.status.capacity.storage == '1Gi'"
    expect(explore(work, 1, f"--replay={work}/replay", f"--invariant={invariant}").stdout, "is violated")


def test_an_error_is_reported_in_every_format(work: Path) -> None:
    arguments = ["--operator=true", "small.yaml", "--invariant=1 +"]
    assert json.loads(explore(work, 2, *arguments, "-ojson").stdout)["verdict"] == "no-result"
    [error] = ElementTree.fromstring(explore(work, 2, *arguments, "-ojunit").stdout).iter("error")
    expect(error.attrib["message"], "--invariant")
    expect(explore(work, 2, "small.yaml").stderr, "PROJECT", "pass --operator")


def test_a_replay_has_no_result_if_the_work_is_gone(work: Path) -> None:
    expect(explore(work, 2, f"--replay={FIXTURE}", "--operator=./settings.py").stderr, "no longer writes secrets")
    result = explore(work, 2, f"--replay={SECOND_FIXTURE}", "--operator=./databases.py", "--upgrade-from=./databases.py")
    expect(result.stderr, "0 objects of kind ConfigMap")


def test_the_second_replay_format_repeats_an_upgrade_after_an_edit(work: Path) -> None:
    output = explore(work, 1, f"--replay={SECOND_FIXTURE}").stdout
    expect(output, "a new value for data.id if the operator is upgraded", "spec.replicas=3", "--ignore ConfigMap:data.id")


def test_harm_is_found_until_the_step_has_settled(work: Path) -> None:
    expect(inject(work, 1, "sweeps", {"type": "restart"}, "--settle=2500ms", "--data-kind=ConfigMap"), "ConfigMap default/db is deleted")


def test_a_failed_read_replaces_a_value_within_its_step(work: Path) -> None:
    read = {"verb": "get", "resource": "configmaps", "object": "default/db", "nth": 2}
    expect(inject(work, 1, "error-is-absence", {"type": "failed-read", "read": read}), "gets a new value for data.id")


def test_an_ignored_conflict_loses_the_status(work: Path) -> None:
    write = {"verb": "update", "resource": "databases/status", "nth": 1}
    expect(inject(work, 1, "once ignores-conflict", {"type": "conflict", "write": write}), "lacks status.phase", "409 Conflict")


def test_a_deleted_child_must_return(work: Path) -> None:
    fault = {"type": "deleted-child", "group": "", "kind": "ConfigMap", "object": "default/db"}
    expect(inject(work, 1, "once", fault), "ConfigMap default/db is missing")


def check_history(work: Path, code: int, bugs: str, *steps: str) -> str:
    return undisturbed(work, code, bugs, *steps, oracles=["history"]).stdout


def test_a_command_that_stops_the_history_oracle_is_no_result(work: Path) -> None:
    steps = ["run:kubectl create configmap license", "small.yaml"]
    expect(undisturbed(work, 2, "", *steps, oracles=["history"]).stderr, "does not check the steps from")


def test_no_oracle_excuses_a_loss_of_data(work: Path) -> None:
    fault = {"type": "deleted-child", "group": "", "kind": "ConfigMap", "object": "default/db"}
    for output in [inject(work, 1, "wipes", fault), check_history(work, 1, "wipes", "small.yaml", "large.yaml")]:
        expect(output, "PersistentVolumeClaim default/db is deleted")


def test_a_claim_must_grow_but_need_not_shrink(work: Path) -> None:
    expect(check_history(work, 1, "fixed-size", "small.yaml", "large.yaml"), 'requests.storage: "1Gi" instead of "2Gi" without any fault')
    expect(check_history(work, 0, "fixed-size", "large.yaml", "small.yaml"), "Hint", '"2Gi" instead of "1Gi"')
    expect(check_history(work, 0, "fixed-size warns", "small.yaml", "large.yaml"), "Hint", '"1Gi" instead of "2Gi"')
    expect(check_history(work, 1, "fixed-size always-warns", "small.yaml", "large.yaml"), '"1Gi" instead of "2Gi" without any fault')


def test_a_restart_must_not_stop_pods(work: Path) -> None:
    expect(inject(work, 1, "kills-pods", {"type": "restart"}), "Pod default/db-* is deleted")


def test_a_write_to_a_derived_object_is_no_result(work: Path) -> None:
    expect(undisturbed(work, 2, "evicts holds-pods", "small.yaml").stderr, "the kind Pod that a built-in controller manages")


def test_a_deletion_excuses_only_its_own_leftovers(work: Path) -> None:
    other = work / "other.yaml"
    other.write_text((HERE / "large.yaml").read_text().replace("name: db", "name: other"))
    output = check_history(work, 1, "leaks shares-peers", str(other), f"delete:{other}", "large.yaml", "small.yaml")
    expect(output, "db-peers is left behind without any fault", "unlike in a new cluster: ConfigMap default/shared-peers")


def test_rejected_work_after_a_generated_edit_is_no_result(work: Path) -> None:
    report = json.loads(explore(work, 2, "--operator=./settings.py rejected-edit", "--edits=1", "small.yaml", "-ojson").stdout)
    assert {doubt["limit"] for doubt in report["doubts"]} == {"rejected", "incomplete"}, report


@long
def test_a_made_up_word_that_a_child_rejects_is_only_inconclusive(work: Path) -> None:
    for field in ["mode", "zone"]:
        crd = with_field(work, f"{field}: {{type: string}}")
        report = json.loads(explore(work, 0, crd, "--operator=./settings.py", "--edits=2", "small.yaml", "-ojson").stdout)
        assert report["fields"] == {f"Database:spec.{field}": "inconclusive", "Database:spec.replicas": "applied"}, report


def test_a_generated_edit_finds_a_setting_that_cannot_be_removed(work: Path) -> None:
    arguments = ["--operator=./settings.py once keeps-settings", "--edits=5", "small.yaml", "-ojson"]
    report = json.loads(explore(work, 1, *arguments).stdout)
    [finding] = report["findings"]
    expect(finding["summary"], "has an extra data.replicas", "without any fault")
    assert report["fields"] == {"Database:spec.replicas": "finding"}, report
    assert len([line for line in finding["history"] if line.startswith("step")]) == 2, finding
    explore(work, 0, "--replay", finding["replay"], "--operator=./settings.py once")


def test_a_generated_edit_reveals_no_password_of_its_sample(work: Path) -> None:
    schema = "env: {type: object, additionalProperties: {type: string}}"
    (work / "crd").write_text((HERE / "crd.yaml").read_text().replace("replicas: {type: integer}", schema))
    (work / "db").write_text("{apiVersion: example.com/v1, kind: Database, metadata: {name: db}, spec: {env: {TOKEN: Zq8kLm3vXw91}}}")
    output = explore(work, 1, f"--setup={work}/crd", "--operator=./settings.py stores-env", "--edits=3", f"{work}/db", "-ojson").stdout
    expect(output, "with spec.env.explore=", "with spec.env.TOKEN=")
    for text in [output, *(path.read_text() for path in work.glob("[0-9]*.*"))]:
        assert "Zq8kLm3vXw9" not in text, text


def test_a_follow_up_edit_reveals_no_password_behind_a_switch(work: Path) -> None:
    fields = "required: [enabled, login], properties: {enabled: {type: boolean}, login: {type: string}}"
    crd = with_field(work, f"backup: {{type: object, {fields}}}")
    (work / "db").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, backup: {enabled: false, login: Xk7pQ2vRw9LmTz4b}"))
    output = explore(work, 1, crd, "--operator=./settings.py ignores-spec stores-backup", "--edits=2", f"{work}/db").stdout
    expect(output, "spec.backup.login=")
    for text in [output, *(path.read_text() for path in work.glob("[0-9]*.*"))]:
        assert "Xk7pQ2vRw9LmTz" not in text, text[:5000]


def test_a_generated_edit_of_a_list_repeats_no_item(work: Path) -> None:
    schema = "words: {type: array, items: {type: string}}"
    (work / "crd").write_text((HERE / "crd.yaml").read_text().replace("replicas: {type: integer}", schema))
    (work / "db").write_text("{apiVersion: example.com/v1, kind: Database, metadata: {name: db}, spec: {words: [swordfish, correct-horse-7]}}")
    output = explore(work, 1, f"--setup={work}/crd", "--operator=./settings.py stores-words", "--edits=3", f"{work}/db").stdout
    expect(output, 'with spec.words.2="explore"')
    for text in [output, *(path.read_text() for path in work.glob("[0-9]*.*"))]:
        assert not re.search("swordfish|correct-horse", text), text[:5000]


def with_switches(work: Path, *names: str) -> str:
    """Returns the flag for a CRD that also has some boolean fields, and requires the replicas."""
    fields = "".join(f"{name}: {{type: boolean}}, " for name in names)
    text = (HERE / "crd.yaml").read_text().replace("properties: {replicas: ", f"required: [replicas], properties: {{{fields}replicas: ")
    (work / "crd.yaml").write_text(text)
    return f"--setup={work}/crd.yaml"


@long
def test_a_resource_whose_crd_is_not_among_the_manifests_cannot_be_edited(work: Path) -> None:
    (work / "empty.yaml").write_text("{apiVersion: v1, kind: Namespace, metadata: {name: empty}}")
    operator = "--operator=kubectl apply -f crd.yaml && kubectl wait --for condition=Established -f crd.yaml && exec ./settings.py"
    result = explore(work, 2, f"--setup={work}/empty.yaml", operator, "--edits=1", "small.yaml")
    expect(result.stderr, "no edit of Database", "pass its CRD with --setup")


def test_an_exit_after_each_edited_field_is_its_own_finding(work: Path) -> None:
    arguments = [with_switches(work, "backup", "tls"), "--operator=./settings.py once exits-on-switch", "--edits=3", "small.yaml", "-ojson"]
    findings = json.loads(explore(work, 1, *arguments).stdout)["findings"]
    edits = sorted(line.split("(with ")[1] for finding in findings for line in finding["history"] if "(with " in line)
    assert edits == ["spec.backup=true)", "spec.tls=true)"], findings


@long
def test_a_switch_that_silently_stops_the_operator_is_no_result(work: Path) -> None:
    for switch, bugs, code in [("tls", "", 2), ("enableTls", "quiet", 2), ("enableTls", "quiet terse", 2), ("tls", "complains", 0), ("unmanaged", "quiet", 0)]:
        arguments = [with_switches(work, switch), f"--operator=./settings.py fails-on-switch {bugs}", "--edits=2", "small.yaml"]
        message = f"no longer reconciles Database default/db after `small.yaml (with spec.{switch}=true)`"
        assert (message in explore(work, code, *arguments).stderr) == (code == 2), bugs


@long
def test_a_switch_that_stalls_the_pods_of_a_ready_resource_is_no_result(work: Path) -> None:
    for bugs, code in [("", 2), ("complains", 0)]:
        arguments = [with_switches(work, "dedicated"), f"--operator=./settings.py stalls-on-switch {bugs}", "--edits=2", "small.yaml"]
        message = "Deployment default/db is left without a ready Pod after `small.yaml (with spec.dedicated=true)`"
        assert (message in explore(work, code, *arguments).stderr) == (code == 2), bugs


@long
def test_an_edit_that_adds_an_object_gets_stale_restarts_although_another_comes_first(work: Path) -> None:
    # With this seed, the switch is the first effective edit.
    arguments = [with_switches(work, "debug"), "--operator=./databases.py trusts-cache", "--edits=2", "--seed=9", "small.yaml", "-ojson"]
    [finding] = json.loads(explore(work, 1, *arguments).stdout)["findings"]
    expect(finding["summary"], "PersistentVolumeClaim default/db-1 is deleted")
    expect(" ".join(finding["history"]), "with spec.replicas=2", "older view")


def with_field(work: Path, field: str) -> str:
    """Returns the flag for a CRD that also has a field, and requires the replicas."""
    flag = with_switches(work)
    (work / "crd.yaml").write_text((work / "crd.yaml").read_text().replace("{replicas: ", f"{{{field}, replicas: "))
    return flag


@long
def test_an_edit_finds_its_resource_among_namesakes(work: Path) -> None:
    crd = with_field(work, "backup: {type: object, required: [keep], properties: {keep: {type: integer}}}")
    first = "{apiVersion: example.com/v1, kind: Database, metadata: {name: db, namespace: kube-public}, spec: {replicas: 1}}"
    (work / "both").write_text(f"{first}\n---\n" + (HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, backup: {keep: 1}"))
    output = explore(work, 1, crd, "--operator=./settings.py once keeps-settings", "--edits=9", f"{work}/both").stdout
    expect(output, "without spec.backup in Database.example.com of default")


@long
def test_an_ignored_switch_is_no_result_although_a_new_cluster_is_not_ready(work: Path) -> None:
    arguments = [with_switches(work, "stopped"), "--oracle=history", "--edits=2", "small.yaml"]
    expect(explore(work, 2, *arguments, "--operator=./rollouts.py keeps-running").stderr, "may ignore", "spec.replicas: 1 instead of 0")
    explore(work, 0, *arguments, "--operator=./rollouts.py")


def test_the_password_of_a_projects_manager_is_masked(work: Path) -> None:
    variable = '{name: manager, env: [{name: DB_PASSWORD, value: Zq8kLm3vXw91}]}'
    deployment = f"{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: manager}}, spec: {{template: {{spec: {{containers: [{variable}]}}}}}}}}"
    kustomize = f'case $2 in */default) echo "{deployment}" ;; *) cat "$2/built.yaml" ;; esac'
    result = explore_project(work, 2, {}, '--operator=echo "login with $DB_PASSWORD"; false', kustomize=kustomize)
    expect(result.stderr, "login with ***")


@long
def test_the_item_that_an_edit_adds_is_edited_by_another(work: Path) -> None:
    crd = with_field(work, "users: {type: array, items: {type: object, properties: {name: {type: string}, admin: {type: boolean}}}}")
    report = json.loads(explore(work, 0, crd, "--operator=./settings.py", "--edits=2", "small.yaml", "-ojson").stdout)
    assert report["fields"] == {f"Database:spec.{field}": "applied" for field in ["replicas", "users", "users.*.admin", "users.*.name"]}, report


@long
def test_an_object_that_an_edit_adds_is_updated_by_another(work: Path) -> None:
    crd = with_field(work, "backup: {type: object, properties: {bucket: {type: string}}}")
    report = json.loads(explore(work, 1, crd, "--operator=./settings.py creates-backup", "--edits=2", "small.yaml", "-ojson").stdout)
    [finding] = report["findings"]
    expect(finding["summary"], "ConfigMap default/backup", "data.bucket", "without any fault")
    assert report["fields"]["Database:spec.backup.bucket"] == "finding", report
    explore(work, 1, crd, "--replay", finding["replay"])


def edit_metrics(work: Path, code: int, bugs: str, metrics: dict[str, Any], *arguments: str) -> dict[str, Any]:
    """Explores a sample whose spec has only the metrics, with a schema that requires each of their fields."""

    def schema(value: Any) -> dict[str, Any]:
        if isinstance(value, dict):
            return {"type": "object", "required": list(value), "properties": {key: schema(inner) for key, inner in value.items()}}
        return {"type": "boolean" if isinstance(value, bool) else "integer"}

    spec = {"metrics": metrics}
    crd = (HERE / "crd.yaml").read_text().replace("{type: object, properties: {replicas: {type: integer}}}", json.dumps(schema(spec)))
    (work / "crd").write_text(crd)
    (work / "db").write_text(json.dumps({"apiVersion": "example.com/v1", "kind": "Database", "metadata": {"name": "db"}, "spec": spec}))
    command = [f"--setup={work}/crd", f"--operator=./settings.py ignores-spec exports {bugs}", "--edits=4", f"{work}/db", "-ojson"]
    report: dict[str, Any] = json.loads(explore(work, code, *command, *arguments).stdout)
    return report


@long
def test_the_objects_behind_a_switch_are_updated(work: Path) -> None:
    report = edit_metrics(work, 1, "keeps-metrics", {"enabled": False, "port": 80})
    [finding] = report["findings"]
    expect(finding["summary"], "ConfigMap default/metrics", "data.port", "without any fault")
    assert report["fields"] == {"Database:spec.metrics.enabled": "applied", "Database:spec.metrics.port": "finding"}, report
    explore(work, 1, f"--setup={work}/crd", "--replay", finding["replay"])
    explore(work, 0, f"--setup={work}/crd", "--replay", finding["replay"], "--operator=./settings.py ignores-spec exports")


@long
def test_the_objects_behind_two_switches_are_updated(work: Path) -> None:
    report = edit_metrics(work, 1, "keeps-alerts", {"enabled": False, "port": 80, "alerts": {"enabled": False, "port": 90}})
    [finding] = report["findings"]
    expect(finding["summary"], "ConfigMap default/alerts", "data.port", "without any fault")
    assert report["fields"]["Database:spec.metrics.port"] == "applied", report


@long
def test_an_edit_that_writes_two_objects_gets_crashes_although_another_comes_first(work: Path) -> None:
    arguments = [with_field(work, "level: {type: string}"), "--operator=./settings.py copies-if-changed", "--edits=2", "small.yaml", "-ojson"]
    [finding] = json.loads(explore(work, 1, *arguments).stdout)["findings"]
    expect(finding["summary"], "ConfigMap default/copy", "data.level", "is killed")


@long
def test_each_edit_gets_a_crash_and_a_failed_write(work: Path) -> None:
    for bug, fault in [("records-first", "is killed"), ("tries-image-once", "fails once")]:
        arguments = [with_field(work, "image: {type: string}"), f"--operator=./rollouts.py {bug}", "--edits=2", "small.yaml", "-ojson"]
        [finding] = json.loads(explore(work, 1, *arguments).stdout)["findings"]
        expect(" ".join([finding["summary"], *finding["alsoIf"]]), "Deployment default/db", "image", fault)


@long
def test_an_ignored_edit_is_no_result_although_it_fails_in_a_new_cluster(work: Path) -> None:
    crd = with_field(work, "nodeSelector: {type: object, additionalProperties: {type: string}}")
    for bug, code in [("keeps-selector", 2), ("", 0)]:
        result = explore(work, code, crd, f"--operator=./rollouts.py {bug}", "--oracle=history", "--edits=2", "small.yaml")
        assert ("get that value only in a new cluster" in result.stderr) == bool(bug), result.stderr


def test_a_replay_has_no_result_if_the_operator_ignores_its_step(work: Path) -> None:
    (work / "next.yaml").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, image: next"))
    crash = {"type": "crash", "write": {"verb": "update", "resource": "deployments", "nth": 1}}
    replay = {"stanchionReplay": 2, "scenario": {"operator": "./rollouts.py keeps-image", "steps": ["small.yaml", f"{work}/next.yaml"]}}
    (work / "replay").write_text(json.dumps(replay | {"children": {"Deployment": 1}, "perturbation": {"step": 2, "fault": crash}}))
    result = explore(work, 2, f"--replay={work}/replay", with_field(work, "image: {type: string}"))
    expect(result.stderr, "no longer writes anything in step 2")


def explore_project(work: Path, code: int, samples: dict[str, str], *arguments: str, **tools: str) -> subprocess.CompletedProcess[str]:
    """Explores a project whose default kustomization leaves out the CRD. Each of `tools` is a shell script."""
    files = {
        "PROJECT": 'version: "3"',
        "main.go": "package main",
        "config/default/kustomization.yaml": "namePrefix: db-",
        "config/default/built.yaml": (HERE / "deployed.yaml").read_text(),
        "config/crd/kustomization.yaml": "namePrefix: db-",
        "config/crd/built.yaml": (HERE / "crd.yaml").read_text(),
        "config/samples/db.yaml": (HERE / "small.yaml").read_text(),
    }
    for name, text in (files | {f"config/samples/{name}": text for name, text in samples.items()}).items():
        (work / name).parent.mkdir(parents=True, exist_ok=True)
        (work / name).write_text(text)
    (work / "bin").mkdir(exist_ok=True)
    for name, script in ({"kustomize": 'cat "$2/built.yaml"'} | tools).items():
        (work / "bin" / name).write_text(f"#!/bin/sh\n{script}")
        (work / "bin" / name).chmod(0o755)
    variables = os.environ | {"PATH": f"{work}/bin:{os.environ['PATH']}"}
    command = [*EXPLORE[:2], "--settle=1s", "--patience=2s", "--jobs=3", *arguments]
    result = subprocess.run(command, cwd=work, env=variables, capture_output=True, text=True, check=False)
    assert result.returncode == code, result
    return result


def test_a_project_gets_its_samples_role_files_and_webhook(work: Path) -> None:
    # The invariant fails only if the webhook has read its label from a mount, and the role has allowed the operator's write.
    invariant = "ConfigMap: !objects.exists(o, o.kind == 'Database' && o.metadata.labels.by == 'webhook')"
    result = explore_project(work, 1, {}, f"--operator='{HERE}/settings.py' injects-ca", f"--invariant={invariant}")
    expect(result.stdout, "is violated by the creation of ConfigMap default/db", "step 1: config/samples/db.yaml")


def test_the_setup_can_use_the_crds_of_a_project(work: Path) -> None:
    (work / "shared.yaml").write_text((HERE / "small.yaml").read_text().replace("name: db", "name: shared"))
    arguments = [f"--operator='{HERE}/settings.py'", "--setup=shared.yaml", "--invariant=ConfigMap: object.metadata.name != 'shared'"]
    expect(explore_project(work, 1, {}, *arguments).stdout, "is violated by the creation of ConfigMap default/shared")


def test_an_unusable_sample_is_left_out_and_prevents_a_pass(work: Path) -> None:
    samples = {"a.yaml": (HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: many"), "b.yaml": "kind: Settings"}
    result = explore_project(work, 2, samples, f"--operator='{HERE}/settings.py'", "--oracle=restart", "--edits=0", "-ojson")
    report = json.loads(result.stdout)
    [first, second] = [doubt["message"] for doubt in report["doubts"] if doubt["limit"] == "rejected"]
    expect(first + second, "config/samples/a.yaml", "config/samples/b.yaml")
    assert report["planned"] > 0, report


@long
def test_a_later_sample_must_not_break_an_earlier_one(work: Path) -> None:
    samples = {"other.yaml": (HERE / "small.yaml").read_text().replace("name: db", "name: other")}
    arguments = [f"--operator='{HERE}/settings.py' fails-in-company", "--edits=0", "--service-account=none", "-ojson"]
    expect(explore_project(work, 2, samples, *arguments).stdout, "Database default/db is no longer ready")


@long
def test_a_paused_resource_keeps_its_objects_beside_another(work: Path) -> None:
    (work / "two").write_text("---\n".join((HERE / "small.yaml").read_text().replace("name: db", f"name: {name}") for name in "ab"))
    arguments = [with_field(work, "paused: {type: boolean}"), "--operator=./settings.py pauses", "--edits=6", f"{work}/two", "-ojson"]
    assert json.loads(explore(work, 0, *arguments).stdout)["fields"]["Database:spec.paused"] == "inconclusive"


@long
def test_each_api_version_is_edited(work: Path) -> None:
    crd = (HERE / "crd.yaml").read_text()
    later = crd[crd.index("  - name: v1") :].replace("v1", "v2").replace("{replicas:", "{level: {type: string}, replicas:")
    (work / "crd").write_text(crd.replace("storage: true", "storage: false") + later)
    (work / "later").write_text((HERE / "small.yaml").read_text().replace("/v1", "/v2"))
    arguments = [f"--setup={work}/crd", "--operator=./settings.py", "--edits=5", "small.yaml", f"{work}/later", "-ojson"]
    expected = {"Database:spec.replicas": "applied", "Database.v2:spec.replicas": "applied", "Database.v2:spec.level": "no-effect"}
    assert json.loads(explore(work, 0, *arguments).stdout)["fields"] == expected


def test_a_rejected_manifest_reveals_no_password(work: Path) -> None:
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: %s}"
    database = "{apiVersion: example.com/v1, kind: Database, metadata: {name: a}, spec: {password: 83749261}}"
    crd = with_field(work, "password: {type: string}")
    for manifest in [database, *(secret % data for data in ["{pin: 83749261}", "{a: {b: x83749261}}", "[x83749261]", "a=83749261"])]:
        (work / "bad").write_text(manifest)
        result = explore(work, 2, crd, f"--setup={work}/bad", "--operator=./settings.py", "small.yaml")
        expect(result.stderr, "was rejected", "expected")
        assert "83749261" not in result.stdout + result.stderr, result


def test_one_run_finds_all_further_rejected_samples(work: Path) -> None:
    invalid = (HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: many")
    samples = {f"{name}.yaml": invalid.replace("name: db", f"name: {name}") for name in ["a", "b", "c", "db"]}
    explore_project(work, 2, samples, f"--operator=echo >>'{work}/starts'; exec '{HERE}/settings.py'")
    # The three undisturbed runs end at the first rejection.
    assert len((work / "starts").read_text().splitlines()) == 4


def test_a_further_sample_replaces_a_rejected_one(work: Path) -> None:
    invalid = (HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: many")
    samples = {f"{name}.yaml": invalid.replace("name: db", f"name: {name}") for name in "abc"}
    result = explore_project(work, 1, samples, f"--operator='{HERE}/settings.py'", "--invariant=ConfigMap: object.metadata.name != 'db'")
    expect(result.stdout, "step 1: config/samples/db.yaml")


@long
def test_each_further_sample_of_a_kind_gets_its_own_sequence(work: Path) -> None:
    small = (HERE / "small.yaml").read_text()
    replicas = {"a": "1", "b": "1", "e": "many", "f": "2"}
    samples = {f"{name}.yaml": small.replace("name: db", f"name: {name}").replace("replicas: 1", f"replicas: {count}") for name, count in replicas.items()}
    invariant = "--invariant=ConfigMap: object.metadata.name != 'f'"
    arguments = [f"--operator='{HERE}/settings.py'", "--oracle=history", "--edits=0", invariant, "-ojson"]
    report = json.loads(explore_project(work, 1, samples, *arguments).stdout)
    [finding] = report["findings"]
    steps = [line.split("/")[-1] for line in finding["history"] if line.startswith("step")]
    assert steps == ["a.yaml", "b.yaml", "db.yaml", "f.yaml"], finding
    expect(" ".join(doubt["message"] for doubt in report["doubts"]), "a sample was left out", "e.yaml")


def test_a_project_gets_the_crd_of_another_product_whose_finalizer_is_removed(work: Path) -> None:
    crd = (HERE / "crd.yaml").read_text()
    (work / "backups.yaml").write_text(crd.replace("example.com", "example.org").replace("Database", "Backup").replace("databases", "backups"))
    scenario = {"operator": f"'{HERE}/settings.py' delegates", "steps": ["config/samples/db.yaml", "delete:config/samples/db.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": {"project": True}}))
    expect(explore_project(work, 0, {}, "--replay=replay").stderr, "backups.example.org is installed from backups.yaml")


def test_an_incomplete_role_names_the_flag_that_grants_every_permission(work: Path) -> None:
    arguments = [f"--operator='{HERE}/settings.py' token", "--invariant=ConfigMap: object.metadata.name != 'db'"]
    expect(explore_project(work, 2, {}, *arguments).stderr, "`create secrets` (403 Forbidden); add", "pass --service-account none")
    expect(explore_project(work, 1, {}, *arguments, "--service-account=none").stdout, "the creation of ConfigMap default/db")


def test_the_only_sample_is_rejected_with_a_remedy(work: Path) -> None:
    samples = {"db.yaml": (HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: many")}
    expect(explore_project(work, 2, samples, f"--operator='{HERE}/settings.py'").stderr, "pass your own manifests as steps")


def test_a_field_that_never_settles_is_named(work: Path) -> None:
    result = explore(work, 2, "--operator=./databases.py counts", "--timeout=4s", "small.yaml")
    expect(result.stderr, "did not settle", "status.attempts of Database default/db")


def test_no_process_survives_a_signal(work: Path) -> None:
    os.mkfifo(work / "pipe")
    for number, code in [(signal.SIGINT, 130), (signal.SIGKILL, -signal.SIGKILL)]:
        command = [*EXPLORE, f"--operator=trap '' INT TERM; sleep 900 >{work}/pipe & wait", "small.yaml"]
        with subprocess.Popen(command, cwd=HERE, env=os.environ | {"TMPDIR": str(work)}) as process, open(work / "pipe") as pipe:
            process.send_signal(number)
            assert process.wait() == code
            # The pipe ends when its last writer has exited.
            subprocess.run(["cat"], stdin=pipe, timeout=300, check=True)


def test_an_invariant_holds_in_a_new_cluster_too(work: Path) -> None:
    # Only a cluster that starts with the second manifest violates it.
    invariant = "Database: operation != 'CREATE' || object.spec.replicas != 2"
    result = explore(work, 1, "--operator=./settings.py", "--oracle=history", f"--invariant={invariant}", "small.yaml", "large.yaml")
    expect(result.stdout, "is violated by the creation of Database default/db", "step 1: large.yaml")
    explore(work, 1, f"--replay={work}/1.yaml")


def test_a_value_that_the_operator_reports_as_unusable_is_no_finding(work: Path) -> None:
    scenario = {"operator": "./settings.py one-replica", "steps": ["small.yaml", "large.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["history"]}}))
    expect(explore(work, 2, f"--replay={work}/replay").stderr, "a new cluster fails with its manifests")


def test_a_declined_change_is_a_finding_with_a_remedy(work: Path) -> None:
    output = check_history(work, 1, "never-shrinks", "large.yaml", "small.yaml")
    expect(output, "reports a problem (cannot shrink); if the operator declines this change on purpose")
    explore(work, 0, f"--replay={work}/replay", "--ignore=ConfigMap:data.replicas", "--ignore=Database:status.conditions.Ready")


def test_a_declined_revert_of_a_generated_edit_is_no_result(work: Path) -> None:
    report = json.loads(explore(work, 2, "--operator=./settings.py never-shrinks", "--edits=1", "small.yaml", "-ojson").stdout)
    [doubt] = [doubt for doubt in report["doubts"] if doubt["limit"] == "unverified"]
    expect(doubt["message"], "declines the last change", "data.replicas")


def test_the_status_of_a_ready_resource_excuses_no_difference(work: Path) -> None:
    expect(check_history(work, 1, "reports-peers leaks", "large.yaml", "small.yaml"), "ConfigMap default/db-peers is left behind")
    expect(check_history(work, 1, "reports-failover keeps-replicas", "small.yaml", "large.yaml"), 'data.first: "1" instead of "2"')
    check_history(work, 0, "reports-peers", "large.yaml", "small.yaml")


def test_a_part_of_a_field_name_excuses_no_difference(work: Path) -> None:
    output = check_history(work, 1, "reports-failover omits-readiness keeps-replicas", "small.yaml", "large.yaml")
    expect(output, 'data.first: "1" instead of "2"')


def test_an_early_unusable_value_excuses_unfinished_work_until_it_is_reverted(work: Path) -> None:
    # As with a webhook that validates only creations, no run can skip the first step.
    checks = {"invariants": ["Database: operation != 'CREATE' || object.spec.replicas != 2"]}
    scenario = {"operator": "./settings.py one-replica", "steps": ["small.yaml", "large.yaml", "small.yaml"]}
    perturbation = {"step": 1, "earlyStep": True, "fault": {"type": "downtime"}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": checks, "perturbation": perturbation}))
    expect(explore(work, 0, f"--replay={work}/replay").stdout, "may stay unfinished")
    result = explore(work, 1, f"--replay={work}/replay", "--operator=./settings.py one-replica forgets-child")
    expect(result.stdout + result.stderr, "ConfigMap default/db-0 is missing", "step 3", "skips or swaps")


def test_a_failing_resource_excuses_no_object_of_another(work: Path) -> None:
    (work / "other.yaml").write_text((HERE / "small.yaml").read_text().replace("name: db", "name: other"))
    scenario = {"operator": "./settings.py one-replica forgets-child", "steps": ["small.yaml", f"{work}/other.yaml", "large.yaml"]}
    fault = {"type": "crash", "write": {"verb": "create", "resource": "configmaps", "object": "default/other", "nth": 1}}
    perturbation = {"step": 2, "earlyStep": True, "fault": fault}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "perturbation": perturbation}))
    expect(explore(work, 1, f"--replay={work}/replay").stdout, "ConfigMap default/other-0 is missing")


def test_a_rejected_deletion_voids_its_oracle(work: Path) -> None:
    rule = {"apiGroups": ["example.com"], "apiVersions": ["*"], "operations": ["DELETE"], "resources": ["databases"]}
    specs = {
        "ValidatingAdmissionPolicy": {"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": "false"}]},
        "ValidatingAdmissionPolicyBinding": {"policyName": "keep", "validationActions": ["Deny"]},
    }
    policy = [{"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": "keep"}, "spec": spec} for kind, spec in specs.items()]
    (work / "setup.yaml").write_text("\n---\n".join([(HERE / "crd.yaml").read_text(), *map(json.dumps, policy)]))
    report = json.loads(explore(work, 2, f"--setup={work}/setup.yaml", "--operator=./settings.py", "--oracle=deletion", "small.yaml", "-ojson").stdout)
    [deletion, probe] = report["doubts"]
    assert deletion["limit"] == "rejected" and "delete:" in deletion["message"] and probe["limit"] == "unverified", report


def test_the_default_kubeconfig_leads_to_the_cluster_of_the_run(work: Path) -> None:
    files = [work / ".kube/config", work / ".kube/other", work / "notes/today"]
    for file in files:
        file.parent.mkdir(exist_ok=True)
        file.write_text("mine")
    check = 'cmp ~/.kube/config "$KUBECONFIG" && cmp ~/.kube/other ~/notes/today && test -z "$HELM_KUBECONTEXT"'
    scenario = {"operator": f"{check} && ./settings.py", "steps": ["small.yaml", f"run:{check}"]}
    perturbation = {"step": 1, "fault": {"type": "restart"}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "perturbation": perturbation}))
    explore(work, 0, f"--replay={work}/replay", HOME=str(work), HELM_KUBECONTEXT="mine")
    assert all(file.read_text() == "mine" for file in files)


def test_a_return_to_an_unusable_sample_may_keep_its_children(work: Path) -> None:
    expect(check_history(work, 0, "one-replica", "large.yaml", "small.yaml", "large.yaml"), "unlike in a new cluster: ConfigMap default/db-0 is left behind")


def test_a_missing_crd_explains_a_stuck_deletion_unless_it_is_optional(work: Path) -> None:
    result = explore(work, 2, "--operator=./settings.py needs-crd", "--oracle=deletion", "--accept=never-ready", "small.yaml")
    expect(result.stderr, "example.com/backup, and the operator failed to find Backup in example.org/v1", "ready; the operator failed to find")
    scenario = {"operator": "./settings.py needs-crd optional", "steps": ["small.yaml", "delete:small.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
    expect(explore(work, 1, f"--replay={work}/replay").stdout, "is stuck")
    expect(explore(work, 2, f"--replay={work}/replay", "--operator=./settings.py needs-crd").stderr, "CRDs with --setup")


def test_a_kind_without_a_reaction_is_no_result_while_a_crd_is_missing(work: Path) -> None:
    for name in ["crd.yaml", "small.yaml"]:
        (work / name).write_text((HERE / name).read_text().replace("Database", "Cache").replace("databases", "caches"))
    scenario = {"setup": ["crd.yaml", f"{work}/crd.yaml"], "steps": ["small.yaml", f"{work}/small.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario | {"operator": "./settings.py"}}))
    arguments = [f"--replay={work}/replay", "--setup=crd.yaml", f"--setup={work}/crd.yaml"]
    explore(work, 0, *arguments)
    result = explore(work, 2, *arguments, "--operator=./settings.py needs-crd optional")
    expect(result.stderr, "no Cache got a reaction, and the operator failed to find Backup in example.org/v1")


def test_a_reconciliation_that_fails_without_a_crd_is_no_result(work: Path) -> None:
    [doubt] = json.loads(inject(work, 2, "fails-without-crd", {"type": "restart"}, "--accept=never-ready", "-ojson"))["doubts"]
    expect(doubt["message"], "a reconciliation failed, and the operator failed to find Backup in example.org/v1")


def test_the_time_limit_ends_an_undisturbed_run_without_a_result(work: Path) -> None:
    # No other limit ends these runs within a day.
    for flags in [[], ["--oracle=history", "--accept=incomplete"]]:
        result = explore(work, 2, "--operator=./settings.py", "--settle=24h", "--time=2s", "-ojson", *flags, "small.yaml")
        [doubt] = json.loads(result.stdout)["doubts"]
        expect(doubt["message"], "the undisturbed runs did not finish; raise --time")


def test_a_stored_default_excuses_no_other_difference(work: Path) -> None:
    crd = work / "crd.yaml"
    crd.write_text((HERE / "crd.yaml").read_text().replace("{replicas: ", "{tier: {type: string}, replicas: "))
    scenario = {"setup": [str(crd)], "operator": "./settings.py defaults", "steps": ["small.yaml", "large.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["history"]}}))
    arguments = [f"--replay={work}/replay", f"--setup={crd}"]
    default = 'spec.tier: "size-1" instead of "size-2"'
    expect(explore(work, 0, *arguments).stdout, "Hint", default)
    output = explore(work, 1, *arguments, "--operator=./settings.py defaults copies-tier").stdout
    expect(output, 'data.tier: "size-1" instead of "size-2" without any fault', default)


def test_a_workload_without_a_ready_pod_is_no_result(work: Path) -> None:
    expect(undisturbed(work, 2, "unschedulable", "small.yaml").stderr, "Deployment default/db is left without a ready Pod")
    undisturbed(work, 0, "unschedulable", "small.yaml", accept=["never-ready"])


def test_a_workload_without_its_service_account_is_no_result(work: Path) -> None:
    expect(undisturbed(work, 2, "forgets-account", "small.yaml").stderr, "needs ServiceAccount default/db, which is absent")
    (work / "account.yaml").write_text("{apiVersion: v1, kind: ServiceAccount, metadata: {name: db}}")
    undisturbed(work, 0, "forgets-account", f"{work}/account.yaml", "small.yaml")


def test_a_resource_that_the_operator_neglects_is_no_result(work: Path) -> None:
    (work / "other.yaml").write_text((HERE / "small.yaml").read_text().replace("name: db", "name: other"))
    steps = ["small.yaml", f"{work}/other.yaml"]
    expect(undisturbed(work, 2, "only-first", *steps).stderr, "did nothing for Database default/other")
    undisturbed(work, 0, "", *steps)
    (work / "both.yaml").write_text("---\n".join((HERE / step).read_text() for step in steps))
    expect(undisturbed(work, 2, "only-first", f"{work}/both.yaml").stderr, "did nothing for Database default/other")
    undisturbed(work, 0, "", f"{work}/both.yaml")


def test_a_reconciliation_that_keeps_failing_is_no_result(work: Path) -> None:
    expect(undisturbed(work, 2, "always-fails", "small.yaml").stderr, 'a recurring "Reconciler error" for "db"')


def test_neither_a_deletion_nor_a_similar_name_ends_a_failure(work: Path) -> None:
    (work / "similar").write_text((HERE / "small.yaml").read_text().replace("name: db", "name: db-ha"))
    for step in ["delete:small.yaml", f"{work}/similar"]:
        expect(undisturbed(work, 2, "fails-alone finalizes", "small.yaml", step).stderr, 'a recurring "Reconciler error" for "db"')
    undisturbed(work, 0, "fails-alone finalizes", "small.yaml", "large.yaml")


@long
def test_an_edit_may_protect_its_resource_from_deletion(work: Path) -> None:
    arguments = [with_field(work, "protected: {type: boolean}"), "--operator=./settings.py finalizes", "--edits=4", "--oracle=deletion"]
    assert json.loads(explore(work, 0, *arguments, "small.yaml", "-ojson").stdout)["fields"]["Database:spec.protected"] == "applied"


@long
def test_an_edit_that_mentions_a_protection_is_followed_by_a_deletion(work: Path) -> None:
    arguments = [with_switches(work, "ddosProtection"), "--operator=./settings.py leaks-firewall", "--edits=2", "--oracle=history,deletion"]
    output = explore(work, 1, *arguments, "--perturbations=1", "small.yaml").stdout
    expect(output, "ConfigMap default/db-firewall is left behind without any fault", "with spec.ddosProtection=true")


@long
def test_a_removed_part_that_stays_is_no_result_although_its_condition_turns_false(work: Path) -> None:
    (work / "db").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, backup: {keep: 1}"))
    crd = with_field(work, "backup: {type: object, required: [keep], properties: {keep: {type: integer}}}")
    result = explore(work, 2, crd, "--operator=./settings.py keeps-backup", "--edits=3", "--perturbations=1", f"{work}/db")
    expect(result.stderr, "may ignore", "(without spec.backup)", "ConfigMap default/backup is left behind")


@long
def test_a_child_that_returns_during_a_foreground_deletion_is_a_warning(work: Path) -> None:
    for bugs, warns in [("blocks-owner", True), ("blocks-owner notices-deletion", False)]:
        output = explore(work, 0, f"--operator=./settings.py {bugs}", "--oracle=deletion", "--perturbations=1", "small.yaml").stderr
        assert ("keeps recreating ConfigMap default/db" in output) == warns, output


@long
def test_a_finalizer_must_not_need_a_child_that_a_foreground_deletion_removes(work: Path) -> None:
    arguments = ["--oracle=deletion", "--perturbations=1", "small.yaml", "delete:small.yaml"]
    expect(explore(work, 1, "--operator=./databases.py deregisters", *arguments).stdout, "is stuck on example.com/claims", "(in the foreground)")
    for file in [work / "1.yaml", FIXTURE.with_name("replay-2-foreground.yaml")]:
        expect(explore(work, 1, f"--replay={file}").stdout, "is stuck on example.com/claims")
    explore(work, 0, "--operator=./databases.py", *arguments)


@long
def test_an_edit_is_followed_by_a_foreground_deletion(work: Path) -> None:
    arguments = [with_switches(work, "backup"), "--edits=2", "--oracle=history,deletion", "--perturbations=1", "small.yaml"]
    output = explore(work, 1, "--operator=./databases.py deregisters-backup", *arguments).stdout
    expect(output, "is stuck on example.com/claims", "with spec.backup=true", "in the foreground")


@long
def test_a_foreground_deletion_must_have_the_result_of_the_background(work: Path) -> None:
    for bug, difference in [("retains-secret", "deletes Secret default/db-"), ("falls-through", "leaves PersistentVolumeClaim default/db-0 behind")]:
        result = explore(work, 2, f"--operator=./databases.py {bug}", "--oracle=deletion", "--perturbations=1", "small.yaml")
        expect(result.stderr, "in the foreground", difference)


@long
def test_no_fault_is_blamed_for_the_order_of_the_garbage_collector(work: Path) -> None:
    invariant = "--invariant=!objects.exists(o, o.metadata.name == 'db-0') || objects.exists(o, o.kind == 'ConfigMap' && o.metadata.name == 'db')"
    result = explore(work, 2, "--operator=./settings.py one-replica", invariant, "small.yaml")
    expect(result.stdout, "cannot serve as a probe", "ConfigMap default/db (which the garbage collector may remove first)")


def test_what_the_operator_adds_to_a_workload_of_the_user_is_no_default(work: Path) -> None:
    template = "{metadata: {labels: {a: b}}, spec: {containers: [{name: shop, image: shop}]}}"
    spec = f"{{selector: {{matchLabels: {{a: b}}}}, template: {template}}}"
    (work / "shop").write_text(f"{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: shop}}, spec: {spec}}}")
    result = undisturbed(work, 1, "injects-once", f"{work}/shop", "small.yaml", "large.yaml", oracles=["history"])
    expect(result.stdout, "Deployment default/shop has spec.template.spec.containers.agent.args")


@long
def test_a_deleted_job_is_not_a_stalled_one(work: Path) -> None:
    explore(work, 0, with_field(work, "debug: {type: boolean}"), "--operator=./settings.py cleans-up-job", "--edits=2", "small.yaml")


def test_a_crash_after_a_large_write_ends(work: Path) -> None:
    inject(work, 0, "large", {"type": "crash", "write": {"verb": "create", "resource": "configmaps", "nth": 1}})


def test_a_random_checksum_that_misses_an_edit_is_no_result(work: Path) -> None:
    result = undisturbed(work, 2, "stale-checksum", "small.yaml", "large.yaml", oracles=["history"])
    expect(result.stderr, "the random spec.template.metadata.annotations.checksum of Deployment default/db does not")
    result = undisturbed(work, 2, "stale-checksum in-variable", "small.yaml", "large.yaml", oracles=["history"])
    expect(result.stderr, "CONFIG_HASH.value of Deployment default/db does not")


def test_a_replay_whose_edit_changes_nothing_is_no_result(work: Path) -> None:
    sample = work / "sample.yaml"
    sample.write_text((HERE / "small.yaml").read_text())
    explore(work, 1, "--operator=./settings.py fixed-size", "--edits=1", str(sample))
    sample.write_text((HERE / "large.yaml").read_text())
    expect(explore(work, 2, f"--replay={work}/1.yaml").stderr, "no longer changes anything")


def test_a_replay_that_starts_with_an_edit_needs_its_effect(work: Path) -> None:
    edit = {"kind": "Database", "name": "db", "field": ["spec", "replicas"], "value": 2}
    for bugs, sample, code in [("", "small.yaml", 0), ("ignores-spec", "small.yaml", 2), ("", "large.yaml", 2)]:
        scenario = {"operator": f"./settings.py {bugs}", "steps": [sample, sample]}
        replay = {"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["history"]}, "edits": [{"step": 1, "edit": edit}]}
        (work / "replay").write_text(json.dumps(replay))
        assert ("no longer changes anything" in explore(work, code, f"--replay={work}/replay").stderr) == (code == 2)


def test_a_recovered_panic_is_a_finding(work: Path) -> None:
    expect(undisturbed(work, 1, "panics", "small.yaml", "large.yaml").stdout, "The operator panics")


def test_a_new_resource_must_not_destroy_the_data_of_another(work: Path) -> None:
    (work / "other.yaml").write_text((HERE / "small.yaml").read_text().replace("name: db", "name: other"))
    result = undisturbed(work, 1, "wipes-others", "small.yaml", f"{work}/other.yaml", oracles=["history"])
    expect(result.stdout, "PersistentVolumeClaim default/db is deleted without any fault")


def test_a_status_alone_does_not_satisfy_the_oracles(work: Path) -> None:
    report = json.loads(explore(work, 2, "--operator=./settings.py external", "--oracle=restart", "small.yaml", "-ojson").stdout)
    [doubt] = [doubt for doubt in report["doubts"] if doubt["limit"] == "missing-work"]
    expect(doubt["message"], "changed only the custom resources")


@long
def test_an_operator_without_children_passes_only_with_a_result(work: Path) -> None:
    restart = {"type": "restart"}
    inject(work, 0, "external", restart)
    for bug, limit, cause in [("silent", "missing-work", "only finalizers"), ("fails", "never-ready", "never became ready")]:
        [doubt] = json.loads(inject(work, 2, f"external {bug}", restart, "-ojson"))["doubts"]
        assert doubt["limit"] == limit and cause in doubt["message"], doubt
    inject(work, 0, "external silent", restart, "--accept=missing-work")
    scenario = {"operator": "./settings.py external silent", "steps": ["small.yaml", "run:true"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
    explore(work, 0, f"--replay={work}/replay")


@long
def test_an_assertion_must_fail_without_the_operator(work: Path) -> None:
    arguments = ["--operator=./settings.py external", "--oracle=history", "small.yaml"]
    expect(explore(work, 2, *arguments, "run:sleep 0.1").stderr, "no run: step fails without it")
    explore(work, 0, *arguments, "run:kubectl wait database/db --for=jsonpath={.status} --timeout=5s")


def derive(work: Path, code: int, bugs: str, fault: dict[str, Any] | None, *arguments: str, steps: str = "small.yaml") -> str:
    """Runs credentials.py with the oracles, and with at most one fault in its first step."""
    scenario = {"operator": f"./credentials.py {bugs}", "steps": steps.split()}
    replay = {"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["history", "restart"]}}
    (work / "replay").write_text(json.dumps(replay | {"perturbation": fault and {"step": 1, "fault": fault}}))
    result = explore(work, code, f"--replay={work}/replay", *arguments)
    return result.stdout + result.stderr


@long
def test_the_copy_of_an_address_must_be_current(work: Path) -> None:
    deletion = {"type": "deleted-child", "group": "", "kind": "Service", "object": "default/db"}
    expect(derive(work, 1, "stale-config", deletion), "<former address of Service default/db>", "<former node port")
    expect(derive(work, 1, "forgets-address", {"type": "restart"}), 'data.url: "db://:5432')
    derive(work, 0, "", deletion)


def test_a_hash_must_be_that_of_the_stored_password(work: Path) -> None:
    crash = {"type": "crash", "write": CREATE_SECRET}
    expect(derive(work, 1, "stale-config hashes-candidate", crash), "disagrees with Secret default/db about data.hash")
    expect(derive(work, 2, "salted", None), "data.hash of ConfigMap default/db", "--accept unverified")


def test_an_edit_that_may_lose_data_is_no_result_unless_it_is_accepted(work: Path) -> None:
    steps = "small.yaml large.yaml"
    expect(derive(work, 2, "rotates", None, steps=steps), "Secret default/db gets a new value for data.settings", "--accept destructive")
    expect(derive(work, 2, "moves-claim", None, steps=steps), "PersistentVolumeClaim default/db-2 takes the place of db-1")
    derive(work, 0, "rotates", None, "--accept=destructive", steps=steps)
    derive(work, 0, "", None, steps=steps)


@long
def test_a_setting_that_is_encoded_with_a_password_is_compared(work: Path) -> None:
    steps = "small.yaml large.yaml"
    for key in ["auth", "config", "nested"]:
        expect(derive(work, 1, f"encodes stale-encoded-{key}", None, steps=steps), f"Secret default/db-encoded has data.{key}")
    derive(work, 0, "encodes", None, steps=steps)


def test_only_the_revision_of_a_secret_that_is_in_use_is_compared(work: Path) -> None:
    steps = "small.yaml large.yaml"
    expect(derive(work, 0, "revisions", None, steps=steps), "Secret default/db-* exists twice instead of once")
    expect(derive(work, 1, "revisions stale-revision", None, steps=steps), "Secret default/db-* has data.settings")


def test_an_id_in_a_status_must_survive_a_restart(work: Path) -> None:
    expect(derive(work, 1, "forgets-id", {"type": "restart"}), "Database default/db gets a new value for status.id")


def test_an_assertion_runs_after_a_repair(work: Path) -> None:
    deletion = {"type": "deleted-child", "group": "", "kind": "Service", "object": "default/db"}
    # The operator creates the Service first, so only a repair makes it newer than the Secret.
    (work / "is-older").write_text(
        "version() { kubectl get $1 db -o jsonpath={.metadata.resourceVersion}; }\n[ $(version service) -lt $(version secret) ]"
    )
    (work / "is-older").chmod(0o755)
    expect(derive(work, 1, "", deletion, steps=f"small.yaml run:{work}/is-older"), "is-older` fails")


@long
def test_an_object_that_an_edit_adds_must_not_outlive_its_resource(work: Path) -> None:
    arguments = ["--operator=./credentials.py backs-up", "--oracle=history,deletion", "--edits=1", "small.yaml"]
    expect(explore(work, 1, *arguments).stdout, "ConfigMap default/db-backup is left behind without any fault")


def delete_after_edit(work: Path, code: int, bugs: str, *steps: str) -> str:
    """Runs settings.py with one edit, which sets two replicas, and with a deletion after it."""
    arguments = [with_switches(work), f"--operator=./settings.py {bugs}", "--oracle=history,deletion", "--edits=1"]
    result = explore(work, code, *arguments, *steps, "small.yaml")
    return result.stdout + result.stderr


@long
def test_a_deletion_after_an_edit_must_keep_the_secret_of_a_user(work: Path) -> None:
    (work / "users.yaml").write_text("{apiVersion: v1, kind: Secret, metadata: {name: users}, stringData: {a: swordfish}}")
    expect(delete_after_edit(work, 1, "adopts-secret", f"{work}/users.yaml"), "Secret default/users is missing")


@long
def test_a_deletion_after_an_edit_may_have_omitted_work(work: Path) -> None:
    expect(delete_after_edit(work, 2, "leaks-role"), "may have omitted work", "peers-5f3a9c1e is left behind")


@long
def test_a_deletion_after_an_edit_may_retain_an_earlier_object(work: Path) -> None:
    expect(delete_after_edit(work, 0, "orphans"), "unlike in a new cluster: ConfigMap default/db-kept is left behind")


def test_the_operator_must_not_delete_the_secret_of_a_user(work: Path) -> None:
    (work / "users.yaml").write_text("{apiVersion: v1, kind: Secret, metadata: {name: users}, stringData: {a: swordfish}}")
    setup = ["--setup=crd.yaml", f"--setup={work}/users.yaml"]
    expect(derive(work, 2, "clears-at-start", None, *setup), "Secret default/users is deleted when the operator starts")
    expect(derive(work, 2, "resets-at-start", None, *setup), "gets a new value for data.a when the operator starts")
    expect(derive(work, 2, "clears-on-edit", None, *setup, steps="small.yaml large.yaml"), "Secret default/users is deleted after")
    (work / "both.yaml").write_text(f"{(work / 'users.yaml').read_text()}\n---\n{(HERE / 'large.yaml').read_text()}")
    expect(derive(work, 2, "clears-on-edit", None, steps=f"{work}/both.yaml"), "Secret default/users is deleted after")


def test_a_password_must_stay_once_its_pods_exist(work: Path) -> None:
    expect(derive(work, 2, "rotates-until-ready", None), "Secret default/db gets a new value for data.settings after `small.yaml`")


def test_a_retained_claim_needs_its_password(work: Path) -> None:
    steps = "small.yaml delete:small.yaml small.yaml"
    expect(derive(work, 2, "retains", None, steps=steps), "Secret default/db gets a new value for data.settings")
    derive(work, 0, "", None, steps=steps)


def test_a_job_is_compared_after_its_deletion(work: Path) -> None:
    expect(derive(work, 2, "migrates-once", None, steps="small.yaml large.yaml"), "may have omitted work", "migrate:2")


def test_a_field_that_varies_without_being_generated_is_no_result(work: Path) -> None:
    expect(derive(work, 2, "races", None), "the undisturbed runs disagree on data.peers")


def test_a_child_must_not_outlive_its_resource(work: Path) -> None:
    expect(derive(work, 1, "no-owner", None, steps="small.yaml delete:small.yaml"), "ConfigMap default/db is left behind without any fault")


def test_the_labels_that_an_operator_sets_on_pods_are_compared(work: Path) -> None:
    crash = {"type": "crash", "write": CREATE_SECRET}
    expect(derive(work, 1, "labels labels-once", crash), "Deployment default/db lacks ~pods.role=primary")


def optional_webhook(work: Path, *rules: dict[str, list[str]]) -> list[str]:
    """Returns the flags for a webhook that ignores failures."""
    webhook = {"name": "a.example.com", "clientConfig": {"service": {"namespace": "default", "name": "a"}}, "rules": rules}
    webhook |= {"failurePolicy": "Ignore", "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    configuration = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration", "metadata": {"name": "a"}}
    (work / "webhook.json").write_text(json.dumps(configuration | {"webhooks": [webhook]}))
    return ["--webhooks", "--setup=crd.yaml", f"--setup={work}/webhook.json"]


def test_a_webhook_that_ignores_failures_must_be_served(work: Path) -> None:
    expect(derive(work, 2, "", None, *optional_webhook(work)), "its webhooks were not tested")


def test_a_webhook_that_ignores_failures_must_answer(work: Path) -> None:
    rule = {"apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["databases"], "operations": ["CREATE"]}
    flags = optional_webhook(work, rule)
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": {"operator": "./settings.py", "steps": ["small.yaml"]}}))
    arguments = [f"--replay={work}/replay", *flags]
    # The handler fails for as long as this file is missing.
    expect(explore(work, 2, *arguments, LABEL_FILE=f"{work}/label").stderr, "a call of the webhook a.example.com has failed")
    (work / "label").write_text("webhook")
    assert "never called" not in explore(work, 0, *arguments, LABEL_FILE=f"{work}/label").stderr
    optional_webhook(work, rule | {"resources": ["database"]})
    expect(explore(work, 0, *arguments, LABEL_FILE=f"{work}/label").stderr, "the webhook a.example.com was never called")


def test_a_webhook_that_ignores_failures_must_answer_each_operation(work: Path) -> None:
    rule = {"apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["databases"], "operations": ["CREATE", "UPDATE"]}
    scenario = {"operator": "./settings.py drops-updates", "steps": ["small.yaml", "large.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
    (work / "label").write_text("webhook")
    result = explore(work, 2, f"--replay={work}/replay", *optional_webhook(work, rule), LABEL_FILE=f"{work}/label")
    expect(result.stderr, "a call of the webhook a.example.com has failed")


@long
def test_a_webhook_that_only_derived_steps_call_must_answer(work: Path) -> None:
    rule = {"apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["databases"], "operations": ["UPDATE"]}
    result = explore(work, 2, *optional_webhook(work, rule), "--operator=./settings.py", "--edits=1", "small.yaml", LABEL_FILE=f"{work}/label")
    expect(result.stderr, "a call of the webhook a.example.com has failed")


def test_the_work_of_a_webhook_on_the_pods_of_a_workload_is_unverified(work: Path) -> None:
    flags = optional_webhook(work, {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]})
    pod = {"metadata": {"labels": {"by": "webhook"}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}
    spec = {"selector": {"matchLabels": {"by": "webhook"}}, "template": pod}
    workload = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "metadata": {"name": "web"}, "spec": spec}
    (work / "label").write_text("webhook")
    for code, manifest in [(2, workload), (0, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": pod["spec"]})]:
        (work / "web.json").write_text(json.dumps(manifest))
        scenario = {"operator": "./settings.py", "steps": ["small.yaml", f"{work}/web.json"]}
        (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
        result = explore(work, code, f"--replay={work}/replay", *flags, LABEL_FILE=f"{work}/label")
        assert ("a.example.com can change the Pods of a workload" in result.stderr) == bool(code), result


def test_an_upgrade_needs_an_earlier_version_that_works(work: Path) -> None:
    replay = {"stanchionReplay": 2, "scenario": {"operator": "./settings.py tidies", "steps": ["small.yaml"]}}
    replay |= {"checks": {"upgradeFrom": "./settings.py"}, "perturbation": {"step": 1, "fault": {"type": "upgrade"}}}
    (work / "replay").write_text(json.dumps(replay))
    explore(work, 0, f"--replay={work}/replay")
    for bugs, cause in [("external", "created no object"), ("always-fails", "Reconciler error"), ("rejected", "`create configmaps`")]:
        result = explore(work, 2, f"--replay={work}/replay", f"--upgrade-from=./settings.py {bugs}")
        expect(result.stderr, "the earlier version did not work", cause)


def test_a_migration_has_to_run_after_an_upgrade(work: Path) -> None:
    replay = {"stanchionReplay": 2, "scenario": {"operator": "./credentials.py schema-2", "steps": ["small.yaml"]}}
    replay |= {"checks": {"upgradeFrom": "./credentials.py schema-1"}, "perturbation": {"step": 1, "fault": {"type": "upgrade"}}}
    (work / "replay").write_text(json.dumps(replay))
    expect(explore(work, 0, f"--replay={work}/replay").stdout, "an upgrade runs Job default/db-2")
    for bug, cause in [("skips-upgrade", "omitted a migration"), ("repeats-first", "repeats a Job"), ("unschedulable-upgrade", "without a ready Pod")]:
        expect(explore(work, 2, f"--replay={work}/replay", f"--operator=./credentials.py schema-2 {bug}").stderr, cause, "Job default/db-2")


def test_a_child_that_may_follow_the_default_of_an_earlier_version_is_no_result(work: Path) -> None:
    replay = {"stanchionReplay": 2, "scenario": {"operator": "./settings.py defaults copies-tier", "steps": ["small.yaml"]}}
    replay |= {"checks": {"upgradeFrom": "./settings.py defaults copies-tier basic-tier"}, "perturbation": {"step": 1, "fault": {"type": "upgrade"}}}
    (work / "replay").write_text(json.dumps(replay))
    arguments = [f"--replay={work}/replay", with_field(work, "tier: {type: string}")]
    expect(explore(work, 2, *arguments).stderr, 'ConfigMap default/db has data.tier: "basic" instead of "size-1"', "--accept unverified")
    explore(work, 0, *arguments, "--accept=unverified")


def test_the_checkout_of_an_earlier_version_is_built_like_the_project(work: Path) -> None:
    (work / "v1/cmd/operator").mkdir(parents=True)
    (work / "v1/cmd/operator/main.go").write_text("package main")
    replay = {"stanchionReplay": 2, "scenario": {"operator": "", "steps": ["config/samples/db.yaml"]}}
    replay |= {"checks": {"project": True, "upgradeFrom": "v1"}, "perturbation": {"step": 1, "fault": {"type": "upgrade"}}}
    (work / "replay").write_text(json.dumps(replay))
    # The last argument of `go build` is the package, which has to exist in the working directory.
    go = f'[ "$1" = build ] || exit 0; cd "$6" && echo "echo $PWD >>{work}/started; exec {HERE}/settings.py" >"$3" && chmod +x "$3"'
    explore_project(work, 0, {}, "--replay=replay", go=go)
    assert set((work / "started").read_text().split()) == {str(work.resolve()), str(work.resolve() / "v1/cmd/operator")}


def test_an_operator_that_keeps_failing_after_an_upgrade_or_a_restart_is_no_result(work: Path) -> None:
    for fault, bugs, cause in [("upgrade", "", "rejected `create configmaps`"), ("restart", "complains", "Reconciler error")]:
        replay = {"stanchionReplay": 2, "scenario": {"operator": f"./settings.py cannot-adopt {bugs}", "steps": ["small.yaml"]}}
        replay |= {"checks": {"upgradeFrom": "./settings.py"}, "perturbation": {"step": 1, "fault": {"type": fault}}}
        (work / "replay").write_text(json.dumps(replay))
        expect(explore(work, 2, f"--replay={work}/replay").stderr, cause, "if the operator")


@long
def test_an_operator_has_to_apply_an_edit_after_each_fault(work: Path) -> None:
    crd = with_switches(work)
    report = json.loads(explore(work, 1, crd, "--operator=./settings.py hangs-after-failure", "--edits=1", "small.yaml", "-ojson").stdout)
    finding = report["findings"][0]
    expect(finding["summary"], "ConfigMap default/db has data.replicas")
    expect(" ".join(finding["history"]), "with spec.replicas=2", "the fault may have stopped it")
    explore(work, 1, crd, "--replay", finding["replay"])
    explore(work, 0, crd, "--replay", finding["replay"], "--operator=./settings.py")


def test_a_resource_without_another_version_is_recreated_after_each_fault(work: Path) -> None:
    [finding] = json.loads(explore(work, 1, "--operator=./settings.py hangs-after-failure", "--fault=conflict", "small.yaml", "-ojson").stdout)["findings"]
    expect(finding["summary"], "ConfigMap default/db is missing", "in step 1")
    expect(" ".join(finding["history"]), "step 2: delete:small.yaml", "step 3: small.yaml")


def test_a_pass_needs_a_change_to_which_the_operator_reacts(work: Path) -> None:
    arguments = ["--operator=./settings.py", "--fault=conflict", "run:kubectl apply -f small.yaml", "-ojson"]
    [doubt] = json.loads(explore(work, 2, *arguments).stdout)["doubts"]
    assert doubt["limit"] == "unverified" and "still reacts to the kind Database" in doubt["message"], doubt


@long
def test_a_pass_needs_a_further_reaction_to_an_updated_config_map(work: Path) -> None:
    for version in "12":
        (work / version).write_text(json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "key"}, "data": {"version": version}}))
    result = explore(work, 2, "--operator=./settings.py rotates-once", "--fault=conflict", "small.yaml", f"{work}/1", f"{work}/2")
    expect(result.stderr, "nothing shows that the operator still reacts to the kind ConfigMap")


def test_a_probe_that_an_invariant_forbids_is_no_finding(work: Path) -> None:
    invariant = "--invariant=Database: oldObject == null || object.spec.replicas >= oldObject.spec.replicas"
    expect(explore(work, 0, "--operator=./settings.py", invariant, "small.yaml", "large.yaml").stdout, "`small.yaml` cannot serve as a probe")


def test_an_operator_that_keeps_failing_after_a_lost_response_is_no_result(work: Path) -> None:
    fault = {"type": "lost-response", "write": {"verb": "create", "resource": "configmaps", "nth": 1}}
    [doubt] = json.loads(inject(work, 2, "complains-after-failure", fault, "-ojson"))["doubts"]
    expect(doubt["message"], 'a recurring "Reconciler error" for "db" if the response')


def test_an_error_that_has_ended_excuses_none_after_a_fault(work: Path) -> None:
    (work / "key").write_text("{apiVersion: v1, kind: ConfigMap, metadata: {name: key}}")
    scenario = {"operator": "./settings.py awaits-key complains-after-failure", "steps": ["small.yaml", f"{work}/key"]}
    perturbation = {"step": 2, "fault": {"type": "lost-response", "write": {"verb": "create", "resource": "configmaps", "nth": 1}}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "perturbation": perturbation}))
    expect(explore(work, 2, f"--replay={work}/replay").stderr, 'a recurring "Reconciler error" for "db" if the response')
    explore(work, 0, f"--replay={work}/replay", "--operator=./settings.py awaits-key")


@long
def test_a_child_that_any_edit_adds_has_to_return(work: Path) -> None:
    arguments = [with_switches(work, "shared"), "--operator=./settings.py shares-once", "--edits=2", "--oracle=repair", "small.yaml"]
    expect(explore(work, 1, *arguments).stdout, "ConfigMap default/share is missing if ConfigMap default/share is deleted")


def test_an_expired_watch_has_to_be_renewed(work: Path) -> None:
    # Commands leave a probe no manifest to change, so only the watch shows the failure.
    scenario = {"operator": "./databases.py", "steps": ["run:kubectl apply -f small.yaml", "run:kubectl annotate database db a=b"]}
    case = {"perturbation": {"step": 2, "fault": {"type": "expired-watch"}}, "checks": {"accept": ["unverified"]}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario} | case))
    explore(work, 0, f"--replay={work}/replay")
    expect(explore(work, 2, f"--replay={work}/replay", "--operator=./databases.py watches-once").stderr, "does not watch databases again")


def test_an_expired_revision_stays_expired(work: Path) -> None:
    output = replay(work, 1, "never-relists", "small.yaml large.yaml", step=2, fault={"type": "expired-watch"})
    expect(output, "PersistentVolumeClaim default/db-1 is missing")


def test_a_restarted_operator_has_to_repair_a_child(work: Path) -> None:
    fault = {"type": "deleted-child", "group": "", "kind": "ConfigMap", "object": "default/db"}
    inject(work, 0, "repairs-own", fault)
    output = explore(work, 1, f"--replay={FIXTURE.with_name('replay-2-after-restart.yaml')}").stdout
    expect(output, "ConfigMap default/db is missing", "after step 1 and a restart")


@long
def test_a_child_is_repaired_in_its_latest_version(work: Path) -> None:
    output = explore(work, 1, "--operator=./settings.py repairs-first", "--oracle=repair", "small.yaml", "large.yaml").stdout
    expect(output, 'data.replicas: "1" instead of "2" if ConfigMap default/db is deleted after step 2')


@long
def test_the_steps_and_the_probe_continue_after_a_repair(work: Path) -> None:
    fault = {"type": "deleted-child", "group": "", "kind": "ConfigMap", "object": "default/db"}
    scenario = {"operator": "./settings.py updates-original", "steps": ["small.yaml", "large.yaml"]}
    for step, last in [(1, "step 2: large.yaml"), (2, "step 3: small.yaml")]:
        (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "perturbation": {"step": step, "fault": fault}}))
        expect(explore(work, 1, f"--replay={work}/replay").stdout, "has data.replicas", last)
    explore(work, 0, f"--replay={work}/replay", "--operator=./settings.py")


@long
def test_a_recreated_resource_has_to_reach_the_state_of_a_new_cluster(work: Path) -> None:
    output = explore(work, 1, "--operator=./settings.py remembers-name", "--oracle=history", "small.yaml", "large.yaml").stdout
    expect(output, "ConfigMap default/db is missing without any fault", "delete:")


def test_a_repair_leaves_the_other_objects_alone(work: Path) -> None:
    fault = {"type": "deleted-child", "group": "", "kind": "ConfigMap", "object": "default/db"}
    expect(inject(work, 1, "reinstalls", fault), "ConfigMap default/other is deleted")
    scenario = {"operator": "./settings.py initializes", "steps": ["small.yaml"]}
    case = {"perturbation": {"step": 1, "fault": fault}, "checks": {"oracles": ["repair"]}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario} | case))
    [doubt, *_] = json.loads(explore(work, 2, f"--replay={work}/replay", "-ojson").stdout)["doubts"]
    expect(doubt["message"], "may be harmful: Job default/init-*")


def test_a_resource_that_a_step_pauses_needs_no_repair(work: Path) -> None:
    (work / "paused").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, suspend: true"))
    arguments = [with_switches(work, "suspend"), "--operator=./settings.py suspends", "--oracle=repair", "small.yaml", f"{work}/paused"]
    expect(explore(work, 0, *arguments).stdout, "the repair oracle skips ConfigMap default/db")


@long
def test_a_deletion_that_is_stuck_in_a_probe_is_a_finding(work: Path) -> None:
    output = explore(work, 1, "--operator=./settings.py finalizes counts-members", "--oracle=deletion", "small.yaml", "large.yaml").stdout
    expect(output, "is stuck on example.com/db without any fault", "step 3: small.yaml")


def test_a_secret_without_a_random_value_has_to_return(work: Path) -> None:
    output = explore(work, 1, "--operator=./settings.py copies-secret-once", "--oracle=repair", "small.yaml").stdout
    expect(output, "Secret default/db is missing if Secret default/db is deleted")


@long
def test_history_checks_the_previous_version_in_a_probe(work: Path) -> None:
    scenario = {"operator": "./settings.py only-grows", "steps": ["small.yaml", "large.yaml"]}
    case = {"perturbation": {"step": 2, "fault": {"type": "restart"}}, "checks": {"oracles": ["history"]}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario} | case))
    expect(explore(work, 1, f"--replay={work}/replay").stdout, 'data.replicas: "2" instead of "1" without any fault')
    explore(work, 0, f"--replay={work}/replay", "--operator=./settings.py never-shrinks")


def test_an_invariant_holds_in_the_recreation_of_the_deletion_oracle(work: Path) -> None:
    invariant = "--invariant=ConfigMap: !('again' in object.data)"
    output = explore(work, 1, "--operator=./settings.py marks-recreation", "--oracle=deletion", invariant, "small.yaml").stdout
    expect(output, "is violated", "without any fault", "step 3: small.yaml")


def test_an_eviction_stops_pods(work: Path) -> None:
    expect(inject(work, 1, "evicts", {"type": "restart"}), "Pod default/db-* is deleted")


@long
def test_an_absent_number_that_stops_every_pod_is_no_result(work: Path) -> None:
    result = explore(work, 2, "--operator=./settings.py zero-by-default", "--edits=3", "small.yaml")
    expect(result.stderr, "Deployment default/db is left without a ready Pod", "(without spec.replicas)")


def test_a_password_that_a_probe_loses_is_no_result(work: Path) -> None:
    scenario = {"operator": "./settings.py rekeys", "steps": ["small.yaml"]}
    case = {"perturbation": {"step": 1, "fault": {"type": "downtime"}}, "checks": {"oracles": ["history"]}}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario} | case))
    expect(explore(work, 2, f"--replay={work}/replay").stderr, "data may be lost: Secret default/db gets a new value")


def test_a_finalizer_may_wait_for_the_next_deletion(work: Path) -> None:
    other = work / "other.yaml"
    other.write_text((HERE / "small.yaml").read_text().replace("name: db", "name: other"))
    steps = [str(other), "small.yaml", "delete:small.yaml", f"delete:{other}"]
    check_history(work, 0, "finalizes awaits-dependent", *steps)


def test_a_replay_ends_with_a_probe(work: Path) -> None:
    fault = {"type": "lost-response", "write": {"verb": "create", "resource": "configmaps", "nth": 1}}
    expect(inject(work, 1, "hangs-after-failure", fault), "ConfigMap default/db is missing", "step 3: small.yaml")


@long
def test_another_deletion_follows_a_fault_in_a_deletion(work: Path) -> None:
    output = explore(work, 1, "--operator=./settings.py finalizes leaks-lock", "--oracle=deletion", "small.yaml").stdout
    expect(output, "is stuck on", "is lost in step 2", "step 4: delete:small.yaml")


@long
def test_a_probe_reaches_an_object_that_no_change_updates(work: Path) -> None:
    output = explore(work, 1, "--operator=./settings.py loses-worker", "--fault=conflict", "small.yaml", "large.yaml").stdout
    expect(output, "ConfigMap default/marker is missing", "step 3: small.yaml", "step 4: delete:large.yaml")


@long
def test_a_removal_that_silently_stops_the_operator_is_no_result(work: Path) -> None:
    (work / "db").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, note: a"))
    arguments = [with_field(work, "note: {type: string}"), "--operator=./settings.py needs-note", "--edits=3", f"{work}/db"]
    expect(explore(work, 2, *arguments).stderr, "no longer reconciles Database default/db", "(without spec.note)")


def test_the_value_of_a_missing_secret_is_masked(work: Path) -> None:
    crash = {"type": "crash", "write": {"verb": "create", "resource": "configmaps", "nth": 1}}
    expect(inject(work, 1, "skips-secret", crash), "Secret default/token is missing")
    expect(next(work.glob("*.log")).read_text(), "storing ***")


def test_a_timer_is_noticed_within_the_patience(work: Path) -> None:
    expect(derive(work, 2, "timer", None, "--patience=9s"), "the operator changed ConfigMap default/db after `small.yaml` had settled")
    expect(derive(work, 1, "sweeps-late", {"type": "restart"}, "--patience=5s"), "Secret default/db is deleted")


def test_a_write_that_does_not_read_back_is_no_result(work: Path) -> None:
    (work / "db.yaml").write_text("{apiVersion: example.com/v2, kind: Database, metadata: {name: db}, spec: {size: 1, tier: gold, debug: false}}")
    scenario = {"operator": "./versions.py", "steps": [f"{work}/db.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
    arguments = [f"--replay={work}/replay", "--setup=versions.yaml", "--webhooks", "-ojson"]
    assert "read back" not in explore(work, 0, *arguments).stdout
    [doubt] = json.loads(explore(work, 2, *arguments, "--operator=./versions.py drops-tier").stdout)["doubts"]
    expect(doubt["message"], "spec.tier of Database default/db does not read back", "written in v2 and stored in v1")
    explore(work, 0, *arguments, "--operator=./versions.py drops-tier", "--accept=destructive")


@long
def test_a_conversion_must_keep_an_explicit_zero(work: Path) -> None:
    (work / "db.yaml").write_text("{apiVersion: example.com/v2, kind: Database, metadata: {name: db}, spec: {size: 0, debug: false}}")
    scenario = {"operator": "./versions.py drops-zeros", "steps": [f"{work}/db.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
    arguments = [f"--replay={work}/replay", "--setup=versions.yaml", "--webhooks", "--ignore=Database:spec.debug"]
    [doubt] = json.loads(explore(work, 2, *arguments, "-ojson").stdout)["doubts"]
    expect(doubt["message"], "spec.size of Database default/db does not read back", "with a pointer")
    explore(work, 0, *arguments, "--ignore=Database:spec.size")


@long
def test_an_update_in_another_version_must_keep_an_explicit_zero(work: Path) -> None:
    crd = (HERE / "versions.yaml").read_text()
    (work / "crd.yaml").write_text(re.sub(r"storage: (true|false)", lambda match: f"storage: {str(match[1] == 'false').lower()}", crd))
    (work / "db.yaml").write_text("{apiVersion: example.com/v2, kind: Database, metadata: {name: db}, spec: {size: 0}}")
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": {"operator": "./versions.py drops-zeros finalizes", "steps": [f"{work}/db.yaml"]}}))
    result = explore(work, 2, f"--replay={work}/replay", f"--setup={work}/crd.yaml", "--webhooks")
    expect(result.stderr, "spec.size of Database default/db does not read back")


def test_a_conversion_must_keep_the_status(work: Path) -> None:
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": {"operator": "./versions.py once ignores-conflict drops-phase", "steps": ["small.yaml"]}}))
    arguments = [f"--replay={work}/replay", "--setup=versions.yaml", "--webhooks"]
    expect(explore(work, 2, *arguments).stderr, "status.phase of Database default/db does not read back when it is converted from v1 to v2")
    explore(work, 0, *arguments, "--ignore=Database:status.phase")
    explore(work, 0, *arguments, "--operator=./versions.py once ignores-conflict")


def test_a_generated_edit_that_does_not_read_back_is_no_result(work: Path) -> None:
    (work / "db.yaml").write_text("{apiVersion: example.com/v2, kind: Database, metadata: {name: db}, spec: {size: 1}}")
    arguments = ["--operator=./versions.py drops-tier ignores-spec", "--setup=versions.yaml", "--webhooks", "--edits=9", f"{work}/db.yaml"]
    expect(explore(work, 2, *arguments).stderr, "spec.tier of Database default/db does not read back", "(with spec.tier=")


def test_the_operator_must_keep_a_declared_value_in_a_new_cluster(work: Path) -> None:
    (work / "kept.yaml").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, purge: false"))
    scenario = {"operator": "./settings.py omits-false ignores-spec", "steps": ["small.yaml", f"{work}/kept.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["history"]}}))
    arguments = [f"--replay={work}/replay", with_field(work, "purge: {type: boolean, default: true}")]
    expect(explore(work, 2, *arguments).stderr, "spec.purge of Database default/db does not read back after the operator")
    explore(work, 0, *arguments, "--ignore=Database:spec.purge")


def test_a_conversion_must_not_fail_on_a_generated_edit(work: Path) -> None:
    (work / "db.yaml").write_text("{apiVersion: example.com/v2, kind: Database, metadata: {name: db}, spec: {size: 1}}")
    arguments = ["--operator=./versions.py fails-on-debug ignores-spec", "--setup=versions.yaml", "--webhooks", "--edits=9", f"{work}/db.yaml"]
    expect(explore(work, 2, *arguments).stderr, "a webhook fails on", "spec.debug=true", "unknown setting")


def test_a_conversion_must_work_although_the_steps_use_the_stored_version(work: Path) -> None:
    (work / "db.yaml").write_text("{apiVersion: example.com/v1, kind: Database, metadata: {name: db}, spec: {replicas: 1, debug: true}}")
    scenario = {"operator": "./versions.py fails-on-debug", "steps": [f"{work}/db.yaml"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario}))
    result = explore(work, 2, f"--replay={work}/replay", "--setup=versions.yaml", "--webhooks")
    expect(result.stderr, "fails when a client lists /apis/example.com/v2/databases")


def test_a_webhook_must_not_fail_on_a_derived_deletion(work: Path) -> None:
    rule = {"apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["databases"], "operations": ["DELETE"]}
    flags = optional_webhook(work, rule)
    (work / "webhook.json").write_text((work / "webhook.json").read_text().replace("Ignore", "Fail"))
    arguments = [*flags, "--operator=./settings.py", "--oracle=deletion", "small.yaml"]
    for failure in [{"LABEL_FILE": f"{work}/label"}, {"DENIAL_CODE": "500"}]:
        expect(explore(work, 2, *arguments, **failure).stderr, "a webhook fails on `small.yaml delete:small.yaml`")


@long
def test_a_removal_must_not_stop_an_operator_without_a_log(work: Path) -> None:
    (work / "db.yaml").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, tier: gold"))
    arguments = [with_field(work, "tier: {type: string, enum: [gold]}"), "--operator=./settings.py needs-tier", "--edits=2"]
    expect(explore(work, 2, *arguments, f"{work}/db.yaml").stderr, "no longer reconciles Database default/db", "without spec.tier")


@long
def test_a_removal_may_leave_a_secret(work: Path) -> None:
    (work / "db.yaml").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, tier: gold"))
    arguments = [with_field(work, "tier: {type: string, enum: [gold]}"), "--operator=./settings.py keeps-secret", "--edits=2"]
    explore(work, 0, *arguments, "--accept=unverified", f"{work}/db.yaml")


def test_an_operator_may_exit_after_an_error_at_its_start_but_not_go_on(work: Path) -> None:
    write = {"type": "internal-error", "write": {"verb": "create", "resource": "configmaps", "nth": 1}}
    read = {"type": "failed-read", "read": {"verb": "get", "resource": "configmaps", "nth": 1}}
    for bug, fault, code, message in [
        ("", write, 0, ""),
        ("starts-anyway", write, 1, "ConfigMap default/shared is missing"),
        ("error-is-absence", read, 1, 'data.mode: "default" instead of "custom"'),
        ("error-is-absence", {"type": "failed-read", "read": {"verb": "get", "resource": "/apis/policy/v1", "nth": 1}}, 1, '"default" instead'),
    ]:
        scenario = {"operator": f"./settings.py installs {bug}", "steps": ["small.yaml"]}
        (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "perturbation": {"step": 0, "fault": fault}}))
        expect(explore(work, code, f"--replay={work}/replay").stdout, message)


def test_a_failed_watch_has_to_be_repeated(work: Path) -> None:
    fault = {"type": "failed-read", "read": {"verb": "watch", "resource": "databases", "nth": 1}}
    expect(replay(work, 1, "gives-up-watch", "small.yaml", step=0, fault=fault), "is missing if `watch databases` fails once")
    replay(work, 0, "", "small.yaml", step=0, fault=fault)


@long
def test_a_child_of_the_start_has_to_be_repaired_once_a_step_writes_it(work: Path) -> None:
    output = explore(work, 1, "--operator=./settings.py installs registers", "--oracle=repair", "small.yaml").stdout
    expect(output, "is missing if ConfigMap default/shared is deleted")


@long
def test_the_requests_of_a_start_get_faults(work: Path) -> None:
    arguments = ["--operator=./settings.py installs starts-anyway", "small.yaml"]
    expect(explore(work, 1, *arguments, "--fault=failed-read").stdout, "default/shared is missing", "fails once in its first start")
    explore(work, 0, *arguments)


def test_the_deletion_of_a_resource_spares_the_other_objects_of_its_file(work: Path) -> None:
    secret = "{apiVersion: v1, kind: Secret, metadata: {name: users}}"
    (work / "db.yaml").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 2") + f"---\n{secret}")
    arguments = ["--operator=./settings.py marks-secret", "--oracle=history", "--oracle=deletion", f"{work}/db.yaml"]
    expect(explore(work, 1, *arguments).stdout, "Secret default/users has an extra metadata.labels.user", "only its custom resources")
    expect(explore(work, 1, f"--replay={work}/1.yaml").stdout, "Secret default/users has an extra")


def test_a_password_in_a_manifest_is_masked(work: Path) -> None:
    for name, password in [("old", "swordfish"), ("new", "battery-staple")]:
        (work / f"{name}.yaml").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", f"replicas: 1, password: {password}"))
    arguments = [with_field(work, "password: {type: string}"), "--operator=./settings.py keeps-settings", "--oracle=history"]
    output = explore(work, 1, *arguments, f"{work}/old.yaml", f"{work}/new.yaml", "small.yaml").stdout
    expect(output, "data.password", "***")
    assert not re.search("swordfish|battery-staple", output + (work / "1.html").read_text()), output


@long
def test_pending_pods_excuse_no_error_that_precedes_them(work: Path) -> None:
    (work / "db.yaml").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, image: db"))
    arguments = [with_field(work, "image: {type: string, enum: [db]}"), "--operator=./settings.py needs-image", "--pending-pods", "--edits=2"]
    expect(explore(work, 2, *arguments, f"{work}/db.yaml").stderr, "no longer reconciles Database default/db", "without spec.image")


@long
def test_a_switch_must_also_work_in_a_new_cluster(work: Path) -> None:
    arguments = [with_switches(work, "shared"), "--operator=./settings.py shares-once reads-too-early", "--edits=2", "small.yaml"]
    expect(explore(work, 2, *arguments).stderr, "spec.shared=true)` works as an edit")


def test_a_claim_in_use_must_not_be_deleted(work: Path) -> None:
    # The second sequence stops the Pod, which lets the deletion finish.
    for steps in [["large.yaml"], ["large.yaml", "small.yaml"]]:
        result = explore(work, 1, "--operator=./volumes.py deletes-used-claim", "--oracle=history", "-ojson", *steps)
        [finding] = json.loads(result.stdout)["findings"]
        assert finding["summary"] == "PersistentVolumeClaim default/data-db-1 is deleted without any fault.", finding
        expect(finding["history"][-1], "still uses the deleted claim")
    explore(work, 1, "--replay", finding["replay"])
    explore(work, 0, "--replay", finding["replay"], "--operator=./volumes.py")


def test_a_claim_may_be_deleted_before_its_pod(work: Path) -> None:
    for behavior in ["", "scales-late"]:
        scenario = {"operator": f"./volumes.py {behavior}", "steps": ["large.yaml", "small.yaml", "delete:small.yaml"]}
        (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["history"]}}))
        expect(explore(work, 0, f"--replay={work}/replay", "--patience=6s", "--accept=incomplete").stdout, "Hint", "data-db-1 is deleted")


def test_a_pause_must_not_delete_a_claim(work: Path) -> None:
    (work / "paused").write_text((HERE / "small.yaml").read_text().replace("replicas: 1", "replicas: 1, suspend: true"))
    scenario = {"operator": "./volumes.py suspends-without-data", "steps": ["small.yaml", f"{work}/paused"]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["history"]}}))
    arguments = [f"--replay={work}/replay", with_switches(work, "suspend")]
    expect(explore(work, 2, *arguments).stderr, "PersistentVolumeClaim default/data-db-0 is deleted", "--accept destructive")
    explore(work, 0, *arguments, "--operator=./volumes.py")


def test_a_name_has_no_password(work: Path) -> None:
    outputs = [check_history(work, 1, "token names-token", "large.yaml", "small.yaml")]
    outputs += [explore(work, 1, f"--replay={work}/replay", format).stdout for format in ["-ojson", "-ojunit"]]
    outputs += [(work / name).read_text() for name in ["1.yaml", "1.html"]]
    outputs += [explore(work, 2, f"--replay={work}/replay", "--operator=./settings.py token names-token random", "-ojson").stdout]
    for output in outputs:
        expect(output, "user-***")
        assert not re.search("user-(swordfish|xk93mq7zlp|[0-9a-f]{16})", output), output[:5000]


def test_a_replay_file_repeats_a_fault_without_the_password_in_its_name(work: Path) -> None:
    write = {"verb": "create", "resource": "configmaps", "object": "default/user-swordfish", "nth": 1}
    (work / "secret").write_text("{apiVersion: v1, kind: Secret, metadata: {name: users}, stringData: {password: swordfish}}")
    setup = ["--setup=crd.yaml", f"--setup={work}/secret"]
    inject(work, 1, "trusts-user", {"type": "crash", "write": write}, *setup)
    saved = (work / "1.yaml").read_text()
    assert "default/user-***" in saved and "swordfish" not in saved, saved
    result = explore(work, 1, f"--replay={work}/1.yaml", *setup)
    expect(result.stdout, "ConfigMap default/grants is missing if the operator is killed after `create configmaps default/user-***`", "Tested 1 of 1")
    assert "no longer occurs" not in result.stderr, result


def test_an_interrupted_exploration_does_not_blame_the_time(work: Path) -> None:
    for name in ["INT", "TERM"]:
        # The three undisturbed runs come first, so the fourth process belongs to a perturbation.
        starts = work / name
        operator = f"echo >>{starts}; [ $(wc -l <{starts}) -lt 4 ] || kill -{name} $(cat {work}/pid); exec ./settings.py"
        command = [*EXPLORE, f"--output-dir={work}", f"--operator={operator}", "small.yaml"]
        result = subprocess.run(["sh", "-c", f'echo $$ >{work}/pid; exec "$@"', "sh", *command], cwd=HERE, capture_output=True, text=True, check=False)
        assert result.returncode == 130 and "time" not in result.stdout + result.stderr, result
        expect(result.stdout, "did not run, because the exploration ended early")
        expect(result.stderr, "the exploration was interrupted")


def test_the_time_limit_ends_a_setup_that_waits_for_a_webhook(work: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["secrets"], "operations": ["CREATE"]}
        webhook: dict[str, Any] = {"name": "a.example.com", "clientConfig": {"url": f"https://127.0.0.1:{silent.getsockname()[1]}"}, "rules": [rule]}
        webhook |= {"timeoutSeconds": 30, "sideEffects": "None", "admissionReviewVersions": ["v1"]}
        configuration = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "a"}}
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}}
        (work / "setup.yaml").write_text(f"{json.dumps(configuration | {'webhooks': [webhook]})}\n---\n{json.dumps(secret)}")
        result = explore(work, 2, "--operator=./settings.py", f"--setup={work}/setup.yaml", "--time=3s", "small.yaml")
    expect(result.stderr, "the undisturbed runs did not finish; raise --time")


def test_a_time_limit_that_ends_before_any_run_is_named(work: Path) -> None:
    expect(explore(work, 2, "--operator=./settings.py", "--time=1ns", "small.yaml").stderr, "--time ended before the first run")


def test_a_build_does_not_count_against_the_time_limit(work: Path) -> None:
    go = '[ "$1" = build ] || exit 0; sleep 1; touch built'
    expect(explore_project(work, 2, {}, "--time=1ns", go=go).stderr, "--time ended before the first run")
    assert (work / "built").exists()


def test_a_signal_ends_a_build_with_its_processes(work: Path) -> None:
    os.mkfifo(work / "pipe")
    for tool in ["kustomize", "go"]:
        # The reader ends when the last process of the build has exited.
        with subprocess.Popen(["timeout", "300", "cat", work / "pipe"], stdout=subprocess.DEVNULL) as reader:
            explore_project(work, 130, {}, **{tool: "exec >pipe; sleep 900 & kill -INT $PPID; wait"})
            assert reader.wait() == 0, tool


@long
def test_a_pass_requires_exactly_the_selected_perturbations(work: Path) -> None:
    arguments = ["--operator=./databases.py", "--perturbations=3", "small.yaml", "-ojson"]
    first, second = (json.loads(explore(work, 0, *arguments, jobs).stdout) for jobs in ["--jobs=1", "--jobs=3"])
    assert first["tested"] == first["planned"] == 3 and first["unselected"] == second["unselected"] != [], (first, second)


def test_only_the_text_omits_hints(work: Path) -> None:
    # Each further name of the file is a step without an effect.
    scenario = {"operator": "./settings.py", "steps": ["./" * number + "small.yaml" for number in range(13)]}
    (work / "replay").write_text(json.dumps({"stanchionReplay": 2, "scenario": scenario, "checks": {"oracles": ["restart"]}}))
    text, report, junit = (explore(work, 0, f"--replay={work}/replay", f"-o{format}").stdout for format in ["text", "json", "junit"])
    count = len(json.loads(report)["hints"])
    assert text.count("Hint: ") == 10 and junit.count("Hint: ") == count > 11, text
    expect(text, f"({count - 10} more hints, which -o json lists)")


def passes(test: Callable[[Path], None]) -> bool:
    with tempfile.TemporaryDirectory() as work:
        try:
            test(Path(work))
        except (AssertionError, ValueError):
            print(f"not ok {test.__name__}\n{traceback.format_exc()}")
            return False
    print(f"ok {test.__name__}")
    return True


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("words", nargs="*", default=[""], help="run the tests whose names contain one of these")
    parser.add_argument("--part", nargs=2, type=int, default=[1, 1], metavar=("NUMBER", "COUNT"), help="run one of COUNT parts of those tests")
    parser.add_argument("--only", choices=["short", "long"], help="run only the tests with or without the mark `long`")
    options = parser.parse_args()
    number, count = options.part
    # The tests start thousands of operators, whose imports would otherwise take a fifth of the time.
    os.environ["PYTHON_LAZY_IMPORTS"] = "all"
    tests = [test for name, test in list(globals().items()) if name.startswith("test_") and any(word in name for word in options.words)]
    tests = [test for test in tests if options.only in (None, "long" if test in long_tests else "short")]
    results = list(ThreadPoolExecutor(2).map(passes, tests[number - 1 :: count]))
    print(f"# {sum(results)} passed, {results.count(False)} failed")
    sys.exit(not all(results))
