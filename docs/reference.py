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
from typing import NamedTuple

FLAGS = """# Commands and flags

This page is generated from `stanchion help`. The flags of a command also apply to its subcommands, and [shared flags](#shared-flags) are listed once.
Every command accepts `--help`. The output formats `json`, `yaml`, `wide` and `name` are those of kubectl, and `text` is human-readable.

Where a flag has an environment variable, its name is built as in `STANCHION_DATA_DIR` for `--data-dir`.
"""

# A group has the flags that its commands have in common, apart from those of earlier groups.
GROUPS = {
    "connection": ["manager", "console"],
    "server and manager": ["server", "manager"],
    "Application": ["app", "app up"],
    "waiting": ["app up", "app delete"],
    "precondition": ["app rollback", "app prune"],
    "input": ["check", "charts pull"],
    "storage": ["export", "import"],
}

# The introduction of the page explains these values of `--output`.
FORMATS = {"text", "json", "yaml", "wide", "name"}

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


class Flag(NamedTuple):
    """A flag or a positional argument. `text` is Markdown, and includes the default and the values."""

    syntax: str
    text: str
    has_variable: bool


class Command(NamedTuple):
    """The parts of a command's help. `prose` has the description and any closing paragraphs."""

    prose: list[str]
    usage: str
    subcommands: dict[str, str]
    flags: list[Flag]


def markdown(text: str) -> str:
    """Returns help text as a Markdown sentence, with flags and other literal words as code."""
    literal = r"`[^`]*`|(?<![^\s(])(?:--[a-z][\w=-]*(?: real| simulated| \d\.\d)?|[^\s`]*[*<$_\[][^\s`]*?(?=[,;.:)]?(?:\s|$)))"
    text = re.sub(literal, lambda found: f"`{found[0].strip('`')}`", " ".join(text.split()))
    return text if text.endswith((".", ":")) else f"{text}."


def parse_flag(entry: str) -> Flag:
    """Parses one entry under `Options:` or `Arguments:`, in either of clap's layouts."""
    syntax, _, text = re.sub(r" {2,}|\n", "\n", entry.strip(), count=1).partition("\n")
    notes = dict(re.findall(r"\[(env|default|possible values|alias|aliases): (.*?)\](?=\s|$)", text))
    text = re.sub(r"\[(env|default|possible values|alias|aliases): (.*?)\](?=\s|$)", "", text)
    text, _, values = text.partition("Possible values:")
    parts = [markdown(text)]
    if variable := notes.pop("env", None):
        name = re.findall(r"--([\w-]+)", syntax)[0]
        if variable != f"STANCHION_{name.upper().replace('-', '_')}=":
            raise ValueError(f"the variable of --{name} does not follow the rule that the page states: {variable}")
    if "<BOOL>" in syntax:
        notes.pop("possible values", None)
    for title, value in notes.items():
        parts.append(f"{title.capitalize()}: {markdown(value if value[0].isalnum() or ' ' in value else f'`{value}`')}")
    meanings = dict(re.findall(r"- ([\w-]+):? *(.*)", values))
    if meanings and (set(meanings) <= FORMATS and "--output" in syntax or not any(meanings.values())):
        parts.append(f"Possible values: {', '.join(meanings)}.")
        meanings = {}
    lines = [" ".join(parts), *(f"  - `{value}`: {markdown(meaning)}" for value, meaning in meanings.items())]
    return Flag(syntax, "\n".join(lines), variable is not None)


def parse_command(text: str) -> Command:
    """Splits the output of `--help` into its parts."""
    command = Command([], "", {}, [])
    for section in re.split(r"\n\s*\n(?=\S)", text):
        title, _, body = section.partition("\n")
        if title.startswith("Usage: "):
            command = command._replace(usage=" ".join(section.split()[1:]))
        elif title == "Commands:":
            command.subcommands.update(re.findall(r"(?m)^  (?!help )([\w-]+) *(.*)", body))
        elif title in ("Arguments:", "Options:"):
            entries = [parse_flag(entry) for entry in re.split(r"\n(?= {2,6}[-<\[])", body)]
            command.flags.extend(flag for flag in entries if flag.syntax not in ("-h, --help", "-V, --version"))
        else:
            command.prose.append(section)
    return command


def flag_list(entries: list[Flag]) -> list[str]:
    """Returns the paragraphs that list some flags, and say which have an environment variable."""
    all_have_one = len(entries) > 1 and all(flag.has_variable for flag in entries)
    lines = [f"- `{flag.syntax}`{' (has a variable)' if flag.has_variable and not all_have_one else ''}: {flag.text}" for flag in entries]
    return ["Each flag in this list has an environment variable."] * all_have_one + ["\n".join(lines)] * bool(lines)


def shared_flags(commands: dict[str, Command]) -> dict[str, list[Flag]]:
    """Returns the flags of each of `GROUPS`."""
    groups: dict[str, list[Flag]] = {}
    for title, members in GROUPS.items():
        first, *others = (commands[f"stanchion {member}"].flags for member in members)
        taken = [flag for group in groups.values() for flag in group]
        groups[title] = [flag for flag in first if flag.syntax.startswith("-") and flag not in taken and all(flag in other for other in others)]
        if not groups[title]:
            raise ValueError(f"the commands of the group {title} have no flags in common")
    return groups


def without_server_flags(stand_in: Command, server: Command) -> Command:
    """Returns the help of the stand-in for kube-apiserver, which is a list of names, without the names that `server` has."""
    known = {name for flag in server.flags for name in re.findall(r"--[\w-]+", flag.syntax)}
    description, _, names = stand_in.prose[0].partition("Flags:")
    further = ", ".join(name for name in names.split() if name not in known)
    text = f"{description} It accepts the flags of `stanchion server`, and {further}"
    return stand_in._replace(prose=[text, *stand_in.prose[1:]])


def is_plain_name(flag: Flag) -> bool:
    """Returns whether this is an argument such as "<NAME>: Name of the permit", which the usage line already shows."""
    return flag.syntax.startswith("<NAME") and re.fullmatch(r"Names? of (the )?\w+\.", flag.text) is not None


def anchor(heading: str) -> str:
    """Returns the link target of a heading on the same page."""
    return "#" + heading.lower().replace(" ", "-")


def flags(stanchion: str) -> str:
    """Returns the page of all commands and flags."""
    commands = {name: parse_command(text) for name, text in help_of(stanchion, [])}
    groups = shared_flags(commands)
    commands["stanchion envtest kube-apiserver"] = without_server_flags(commands["stanchion envtest kube-apiserver"], commands["stanchion server"])
    parts = [FLAGS.rstrip()]
    for name, command in commands.items():
        parent_name, _, last = name.rpartition(" ")
        parent = commands.get(parent_name)
        description, *closing = map(markdown, command.prose)
        if parent and (alias := re.search(r"\[alias\w*: (.*)\]", parent.subcommands[last])):
            description += f" Alias: `{alias[1]}`."
        parts += [f"{'###' if name.count(' ') > 1 else '##'} {name}", description]
        if command.subcommands:
            parts.append("Commands: " + ", ".join(f"[`{below}`]({anchor(f'{name} {below}')})" for below in command.subcommands) + ".")
        elif (usage := command.usage.replace(" [OPTIONS]", "")) not in ("", name):
            parts.append(f"Usage: `{usage}`")
        inherited = parent.flags if parent else []
        if not all(flag in command.flags for flag in inherited):
            raise ValueError(f"{name} lacks a flag of {parent_name}, which the page says that it has")
        own = [flag for flag in command.flags if flag not in inherited and not is_plain_name(flag)]
        used = [title for title, group in groups.items() if all(flag in own for flag in group)]
        if used:
            parts.append("Shared flags: " + ", ".join(f"[{title}]({anchor(f'{title} flags')})" for title in used) + ".")
        parts += flag_list([flag for flag in own if not any(flag in groups[title] for title in used)])
        parts += closing
    parts.append("## Shared flags")
    for title, group in groups.items():
        parts += [f"### {title[0].upper()}{title[1:]} flags", *flag_list(group)]
    return "\n\n".join(parts) + "\n"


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
