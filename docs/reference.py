"""The pages of reference, made from what the program itself says: its help, and the metrics of a running server."""

import json
import os
import pathlib
import re
import ssl
import subprocess
import tempfile
import urllib.error
import urllib.request

FLAGS = """# Commands and flags

This page is generated from `stanchion help`.
"""

METRICS = """# Metrics

The server exposes these Prometheus metrics at `/metrics`. Where kube-apiserver has an equivalent metric, the name is the same.
This page is generated from a running server.

| metric | type | labels | meaning |
|---|---|---|---|
"""


# What only some servers have: name, type, labels, meaning.
ELSEWHERE = [
    ("etcd_request_duration_seconds", "histogram", "`operation`, `type`", "Latency of etcd requests (with `--storage etcd://…`)."),
    ("controller_runtime_reconcile_errors_total", "counter", "`controller`", "Failed reconciles; absent until one fails."),
    ("stanchion_watch_errors_total", "counter", "`resource`", "Failed lists and watches; absent until one fails."),
    ("stanchion_application_held_objects", "gauge", "`namespace`, `name`", "Objects whose deletion awaits a decision; absent without any."),
    ("stanchion_replication_held_objects", "gauge", "`namespace`, `name`", "The same for TenantResources and GlobalTenantResources."),
    ("capsule_pool_condition", "gauge", "`condition`, `pool`", "Conditions of ResourcePools."),
    ("capsule_pool_resource", "gauge", "`pool`, `resource`", "1 for each resource that a pool offers."),
    ("capsule_pool_limit", "gauge", "`pool`, `resource`", "Capacity of a pool."),
    ("capsule_pool_usage", "gauge", "`pool`, `resource`", "Sum of the granted claims."),
    ("capsule_pool_usage_percentage", "gauge", "`pool`, `resource`", "Granted share of the capacity."),
    ("capsule_pool_available", "gauge", "`pool`, `resource`", "Capacity that is not granted."),
    ("capsule_pool_exhaustion", "gauge", "`pool`, `resource`", "Sum of the claims that do not fit."),
    ("capsule_pool_exhaustion_percentage", "gauge", "`pool`, `resource`", "By how much those claims exceed the available capacity."),
    ("capsule_pool_namespace_usage", "gauge", "`pool`, `resource`, `target_namespace`", "Sum of the granted claims of a namespace."),
    ("capsule_pool_namespace_usage_percentage", "gauge", "`pool`, `resource`, `target_namespace`", "Share of the capacity that is granted to a namespace."),
    ("capsule_claim_condition", "gauge", "`condition`, `name`, `target_namespace`", "Conditions of ResourcePoolClaims."),
    ("capsule_claim_pool", "gauge", "`name`, `pool`, `target_namespace`", "Maps each claim to its pool."),
    ("capsule_claim_resource", "gauge", "`name`, `resource`, `target_namespace`", "Amounts that each claim requests."),
    ("capsule_custom_quota_condition", "gauge", "`condition`, `custom_quota`, `target_namespace`", "Conditions of CustomQuotas."),
    ("capsule_custom_quota_resource_limit", "gauge", "`custom_quota`, `target_namespace`", "Limit of a CustomQuota."),
    ("capsule_custom_quota_resource_usage", "gauge", "`custom_quota`, `target_namespace`", "Usage of a CustomQuota."),
    ("capsule_custom_quota_resource_usage_percentage", "gauge", "`custom_quota`, `target_namespace`", "Usage in percent of a CustomQuota."),
    ("capsule_custom_quota_resource_available", "gauge", "`custom_quota`, `target_namespace`", "Remaining amount of a CustomQuota."),
    ("capsule_custom_quota_resource_item_usage", "gauge", "`custom_quota`, `group`, `kind`, `name`, `target_namespace`", "Amount of each claim, with `emitMetricPerClaimUsage`."),
    ("capsule_global_custom_quota_condition", "gauge", "`condition`, `custom_quota`", "Conditions of GlobalCustomQuotas."),
    ("capsule_global_custom_quota_resource_limit", "gauge", "`custom_quota`", "Limit of a GlobalCustomQuota."),
    ("capsule_global_custom_quota_resource_usage", "gauge", "`custom_quota`", "Usage of a GlobalCustomQuota."),
    ("capsule_global_custom_quota_resource_usage_percentage", "gauge", "`custom_quota`", "Usage in percent of a GlobalCustomQuota."),
    ("capsule_global_custom_quota_resource_available", "gauge", "`custom_quota`", "Remaining amount of a GlobalCustomQuota."),
    ("capsule_global_custom_quota_resource_item_usage", "gauge", "`custom_quota`, `group`, `kind`, `name`, `target_namespace`", "Amount of each claim, with `emitMetricPerClaimUsage`."),
    ("stanchion_flag_enabled", "gauge", "`name`", "0 for each kube-apiserver flag that is set but has no effect."),
    ("stanchion_program_restarts_total", "counter", "`program`", "Restarts of kube-scheduler and kube-controller-manager, with `--workloads real`."),
]


def guard(resources):
    """The rules of a webhook or policy for new objects of some resources."""
    return [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": resources}]


def hook(name, resource, failure):
    """A webhook that nobody answers."""
    config = {"name": name, "sideEffects": "None", "admissionReviewVersions": ["v1"], "failurePolicy": failure}
    return {**config, "clientConfig": {"url": "https://127.0.0.1:1/"}, "rules": guard([resource])}


# Webhooks and a policy that refuse something: path, kind, name, the rest.
GUARDS = [
    (
        "validatingwebhookconfigurations",
        "ValidatingWebhookConfiguration",
        "a",
        {"webhooks": [hook("fail.example.com", "services", "Fail"), hook("ignore.example.com", "endpoints", "Ignore")]},
    ),
    (
        "validatingadmissionpolicies",
        "ValidatingAdmissionPolicy",
        "a",
        {"spec": {"matchConstraints": {"resourceRules": guard(["secrets"])}, "validations": [{"expression": "false"}]}},
    ),
    (
        "validatingadmissionpolicybindings",
        "ValidatingAdmissionPolicyBinding",
        "a",
        {"spec": {"policyName": "a", "validationActions": ["Deny"]}},
    ),
]


def help_of(stanchion, path):
    """The help of a command, and of all below it: (command, text)."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("STANCHION_")}
    command = [stanchion, *path, "--help"]
    text = subprocess.run(command, check=True, capture_output=True, text=True, env=environment).stdout
    yield " ".join(["stanchion", *path]), text.rstrip()
    below = re.search(r"^Commands:\n((?:  .*\n)+)", text, re.MULTILINE)
    for name in re.findall(r"^  (\w[\w-]*)", below[1], re.MULTILINE) if below else []:
        if name != "help":
            yield from help_of(stanchion, [*path, name])


def flags(stanchion):
    """The page of all commands and flags."""
    parts = [FLAGS]
    for command, text in help_of(stanchion, []):
        lines = "\n".join(line.rstrip() for line in text.splitlines())
        parts.append(f"## {command}\n\n```text\n{lines}\n```\n")
    return "\n".join(parts)


def scrape(stanchion):
    """The metrics of a server that has everything on and did a little work."""
    with tempfile.TemporaryDirectory() as folder:
        token = pathlib.Path(folder) / "tokens"
        token.write_text('secret,admin,1,"system:masters"\n')
        policy = pathlib.Path(folder) / "audit.yaml"
        policy.write_text("{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
        audit = ["--audit-policy-file", str(policy), "--audit-log-path", str(pathlib.Path(folder) / "audit.log")]
        command = [stanchion, "server", *audit, "--data-dir", folder, "--listen", "127.0.0.1:0", "--token-auth-file", str(token), "--manager"]
        process = subprocess.Popen(
            [*command, "--workloads", "simulated"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
        )
        try:
            address = re.search(r"https://\S+", process.stdout.readline())[0]
            context = ssl.create_default_context()
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

            def ask(path, body=None):
                headers = {"Authorization": "Bearer secret", "Content-Type": "application/json"}
                request = urllib.request.Request(address + path, body and json.dumps(body).encode(), headers)
                try:
                    with urllib.request.urlopen(request, context=context, timeout=20) as answer:
                        return answer.read().decode()
                except urllib.error.HTTPError as refused:
                    return refused.read().decode()

            ask("/api/v1/namespaces/default/configmaps", {"metadata": {"name": "a"}})
            ask("/api/v1/componentstatuses")
            ask("/healthz")
            ask("/api/v1/namespaces/default/pods", {"metadata": {"name": "a"}, "spec": {"containers": [{"name": "a", "image": "a"}]}})
            for path, kind, name, more in GUARDS:
                api = "admissionregistration.k8s.io/v1"
                ask(f"/apis/{api}/{path}", {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **more})
            ask("/api/v1/namespaces/default/secrets", {"metadata": {"name": "a"}})
            ask("/api/v1/namespaces/default/services", {"metadata": {"name": "a"}, "spec": {"ports": [{"port": 80}]}})
            ask("/api/v1/namespaces/default/endpoints", {"metadata": {"name": "x"}})
            ask("/api/v1/namespaces/default/configmaps?limit=1")
            ask("/api/v1/namespaces/default/configmaps?watch=true&timeoutSeconds=1&resourceVersion=1")
            return ask("/metrics")
        finally:
            process.terminate()
            process.wait(20)


def metrics(stanchion):
    """The page of all metrics."""
    text = scrape(stanchion)
    kinds, labels = {}, {}
    meanings = dict(re.findall(r"^# HELP (\S+) (.*)$", text, re.MULTILINE))
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)$", text, re.MULTILINE):
        kinds[name] = kind
    for name, inside in re.findall(r"^([a-zA-Z_:][\w:]*)(?:\{(.*)\})? ", text, re.MULTILINE):
        base = name if name in kinds else re.sub(r"_(bucket|sum|count)$", "", name)
        names = labels.setdefault(base, set())
        names.update(label for label in re.findall(r'(\w+)="', inside) if label != "le")
    rows = [
        f"| `{name}` | {kinds[name]} | {', '.join(f'`{label}`' for label in sorted(labels.get(name, ())))} | {meanings.get(name, '')} |"
        for name in kinds
        if name not in (row[0] for row in ELSEWHERE)
    ]
    rows += [f"| `{name}` | {kind} | {labels} | {meaning} |" for name, kind, labels, meaning in ELSEWHERE]
    return METRICS + "\n".join(sorted(rows)) + "\n"


def pages(stanchion):
    """The names and texts of the pages."""
    return [("flags.md", flags(stanchion)), ("metrics.md", metrics(stanchion))]
