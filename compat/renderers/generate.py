#!/usr/bin/env python3
"""Prints small repositories as JSON lines. Each has a `deployer` for the directory `app`, and its other `files`.

recorded.jsonl has the first 120 cases of seed 1, and cases 35, 218, 223 and 354 of seed 7.
Each has the `objects` that the original renders, or `"fails": true`.
An Application went to `GenerateManifests` of Argo CD's repository server at commit 3fbdf000, with kustomize 5.8.1 and Helm 4.
An ApplicationSet went to `GenerateApplications` there, and has the objects of its only Application, or the `destinations` of all.
A Kustomization went to the generator, the build and the substitution in github.com/fluxcd/pkg at commit 2af20814.
A HelmRelease went to `ChartValuesFromReferences` there, and then to `helm template`.
An invalid or repeated name of an Application is a failure, and so is an object without a kind.
"""

import argparse
import json
import random
from typing import Any

type Json = dict[str, Any]

POD = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "a", "image": "web:1"}, {"name": "b", "image": "cache"}]}}
DEPLOYMENT = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": POD},
}
URL = "https://git.example/us/fleet"
DIGEST = "sha256:" + "0" * 64
IMAGES = [
    {"name": "web", "newTag": "2"},
    {"name": "web", "newName": "cache"},
    {"name": "web", "newName": "example.com:5000/web", "newTag": "3"},
    {"name": "web", "digest": DIGEST},
    {"name": "cache", "newName": "store"},
    {"name": "cache", "newName": "web", "newTag": "4"},
    {"name": "store", "newTag": "5"},
]
ARGO_IMAGES = ["web:6", "web=cache", "web=*:7", "web=store:*", f"web@{DIGEST}", f"web=*:8@{DIGEST}", "cache=web:9", "store:$UNSET-a", "cache=a:1/b"]
TEXTS = ["a", "b", "1", "true", "null", "", "a,b", "a\\,b", "{a,b}", "$$a", "a$b", "a$", "$1a", "$ARGOCD_APP_NAME", "$ARGOCD_APP_NAMESPACE-a", "a=b"]
VALUES = [{"a": "x"}, {"a": None}, {"b": {"c": 1}}, {"b": {"d": [1, 2]}}, {"b": None}, {"b": "y", "e": []}, {}]
TEMPLATE = """apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
data: {values: {{ toJson .Values | quote }}, namespace: {{ .Release.Namespace }}, version: '{{ .Capabilities.APIVersions.Has "a.io/v1" }}'}
"""
CHART = {"app/Chart.yaml": "{apiVersion: v2, name: app, version: 1.0.0}", "app/values.yaml": "{a: own, b: {c: 0}}", "app/templates/a.yaml": TEMPLATE}
FILE_NAMES = ["a.yaml", "b.yml", "c.json", "d.YAML", ".e.yaml", "f.txt", "sub/g.yaml", "sub/deep/h.yaml", ".hidden/i.yaml", "other/a.yaml"]
PATTERNS = ["*.yaml", "a.yaml", "sub/*", "*/a.yaml", "{a.yaml,sub/g.yaml}", "**/*.yaml", "[a-c].*", "?.y*ml", "sub", "./a.yaml", ""]


def config_map(name: str, value: str = "a") -> str:
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\ndata:\n  key: {value}\n"


def some(rng: random.Random, choices: dict[str, list[Any]], share: float) -> Json:
    return {key: rng.choice(values) for key, values in choices.items() if rng.random() < share}


def lists(rng: random.Random, items: list[Any]) -> list[Any]:
    """Returns some lists of distinct items, and the two forms of an empty one."""
    return [*(rng.sample(items, rng.randint(1, min(3, len(items)))) for _ in range(8)), [], None]


def patches(rng: random.Random, owner: str) -> list[Any]:
    operation = {"op": "add", "path": "/spec/minReadySeconds", "value": len(owner)}
    merge = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "annotations": {"patched": owner}}}
    deletion = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}, "$patch": "delete"}
    targeted = [{"target": target, "patch": json.dumps([operation])} for target in [{"kind": "Deployment"}, {"name": "w.*"}, {"labelSelector": "a=b"}]]
    return lists(rng, [*targeted, {"patch": json.dumps(merge)}, {"patch": json.dumps(deletion)}])


def shared_options(rng: random.Random, owner: str) -> dict[str, list[Any]]:
    return {
        "namePrefix": [f"{owner}-", f"{owner}-", "", None],
        "nameSuffix": [f"-{owner}", f"-{owner}", "", None],
        "patches": patches(rng, owner),
        "components": lists(rng, ["../one", "../two", "../one/", "../missing"] if rng.random() < 0.2 else ["../one", "../two"]),
    }


def kustomize_options(rng: random.Random, owner: str) -> dict[str, list[Any]]:
    pairs = [{"a": "b"}, {"tier": owner}, {owner: "$ARGOCD_APP_NAME" if owner == "argo" else "c"}, {}, None]
    replicas = lists(rng, [{"name": "web", "count": len(owner)}])
    return shared_options(rng, owner) | {"namespace": [owner, owner, "", None], "commonLabels": pairs, "commonAnnotations": pairs, "replicas": replicas}


def kustomization(rng: random.Random, value: str) -> dict[str, str]:
    labels = [[{"pairs": {"tier": "listed"}} | some(rng, {"includeSelectors": [True], "includeTemplates": [True]}, 0.3)]]
    fields = some(rng, kustomize_options(rng, "own") | {"images": lists(rng, IMAGES), "labels": labels}, 0.3)
    fields = {key.lower() if rng.random() < 0.05 else key: field for key, field in fields.items()}
    files = {
        "app/kustomization.yaml": json.dumps({"resources": ["web.yaml", "settings.yaml"]} | fields),
        "app/web.yaml": json.dumps(DEPLOYMENT),
        "app/settings.yaml": config_map("settings", value),
    }
    for name in ["one", "two"]:
        component = {"apiVersion": "kustomize.config.k8s.io/v1alpha1", "kind": "Component", "commonAnnotations": {"part": name}}
        files[f"{name}/kustomization.yaml"] = json.dumps(component | {"configMapGenerator": [{"name": name, "literals": ["a=b"]}]})
    return files


def application(source: Json) -> Json:
    spec = {
        "project": "main",
        "destination": {"name": "prod", "namespace": "shop"},
        "source": {"repoURL": URL, "path": "app"} | source,
        "syncPolicy": {"automated": {"prune": True}},
    }
    return {"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "shop", "namespace": "argocd"}, "spec": spec}


def overrides(rng: random.Random, source: Json) -> dict[str, str]:
    names = [".argocd-source.yaml", ".argocd-source-shop.yaml", ".argocd-source-other.yaml"]
    return {f"app/{rng.choice(names)}": json.dumps(source)} if rng.random() < 0.2 else {}


def argo_kustomize(rng: random.Random) -> Json:
    def source() -> Json:
        switches = "forceCommonLabels forceCommonAnnotations commonAnnotationsEnvsubst labelWithoutSelector labelIncludeTemplates ignoreMissingComponents"
        options = kustomize_options(rng, "argo") | {"images": lists(rng, ARGO_IMAGES)} | {key: [True] for key in switches.split()}
        return {"kustomize": some(rng, options, 0.3)}

    return {"deployer": application(source()), "files": kustomization(rng, "a") | overrides(rng, source())}


def argo_helm(rng: random.Random) -> Json:
    def source() -> Json:
        # Argo CD passes its parameters in a random order, so none may lie within another.
        names = ["a", "b.c", "e[0]", "f\\.g"]
        parameters = [{"name": rng.choice(names), "value": rng.choice(TEXTS)} | some(rng, {"forceString": [True]}, 0.3) for _ in range(4)]
        files = ["one.yaml", "two.yaml", "../shared.yaml", "/shared.yaml", "values.yaml", "t*.yaml", "$ARGOCD_APP_NAME.yaml", "./one.yaml"]
        options: dict[str, list[Any]] = {
            "valueFiles": lists(rng, files + ["missing.yaml"] * (rng.random() < 0.3)),
            "ignoreMissingValueFiles": [True],
            "values": [*map(json.dumps, VALUES), "", "# nothing"],
            "valuesObject": [*VALUES, None],
            "parameters": lists(rng, parameters),
            "fileParameters": lists(rng, [{"name": "a", "path": "one.yaml"}, {"name": "g.h", "path": "/shared.yaml"}]),
            "releaseName": ["other", "", None],
            "namespace": ["other", ""],
            "apiVersions": [["a.io/v1"], []],
        }
        return {"helm": some(rng, options, 0.35)}

    files = {name: json.dumps(rng.choice(VALUES)) for name in ["app/one.yaml", "app/two.yaml", "app/shop.yaml", "shared.yaml"]}
    return {"deployer": application(source()), "files": files | CHART | overrides(rng, source())}


def generated_application(rng: random.Random) -> Json:
    """Returns a set that generates one Application."""
    case = rng.choice([argo_helm, argo_helm, argo_kustomize])(rng)
    spec: Json = {"generators": [{"list": {"elements": [{"a": "b"}]}}], "template": {key: case["deployer"][key] for key in ["metadata", "spec"]}}
    if "helm" in case["deployer"]["spec"]["source"] and rng.random() < 0.5:
        patch = some(rng, {"valuesObject": [*VALUES, None], "valueFiles": [["two.yaml"], [], None], "parameters": [[{"name": "h", "value": "{{.a}}"}]]}, 0.5)
        spec |= {"goTemplate": True, "templatePatch": json.dumps({"spec": {"source": {"helm": patch}}})}
    return case | {"deployer": case["deployer"] | {"kind": "ApplicationSet", "spec": spec}}


def flux_release(rng: random.Random) -> Json:
    def reference() -> Json:
        target = {"valuesKey": "text", "targetPath": rng.choice(["a", "b.c", "b", "e[1]", "f\\.g", "h.i"])} | some(rng, {"literal": [True]}, 0.2)
        layer = some(rng, {"valuesKey": ["other"] * 5 + ["missing"]}, 0.5)
        return {"kind": "ConfigMap", "name": "inputs"} | rng.choice([target, layer]) | some(rng, {"optional": [True]}, 0.2)

    text = rng.choice([*(text for text in TEXTS if "$" not in text), "'1'", '"a,b"', "a\n", "1.5", "010", "'a"])
    data = {"values.yaml": json.dumps(rng.choice(VALUES)), "other": json.dumps(rng.choice(VALUES)), "text": text}
    inputs = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "inputs", "namespace": "shop"}, "data": data}
    chart = {"spec": {"chart": "app", "reconcileStrategy": "Revision", "sourceRef": {"kind": "GitRepository", "name": "flux-system", "namespace": "flux-system"}}}
    spec = {"interval": "1h", "chart": chart, "values": rng.choice(VALUES), "valuesFrom": [reference() for _ in range(rng.randint(1, 3))]}
    deployer = {"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "shop", "namespace": "shop"}, "spec": spec}
    return {"deployer": deployer, "files": CHART | {"inputs.yaml": json.dumps(inputs)}}


def plain_files(rng: random.Random) -> dict[str, str]:
    files = {}
    for number, name in enumerate(rng.sample(FILE_NAMES, 5)):
        value = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"item-{number}"}}
        forms = [json.dumps(value), json.dumps({"apiVersion": "v1", "kind": "List", "items": [value]})]
        if not name.endswith("json"):
            forms += [config_map(f"file-{number}"), f"---\n{config_map(f'first-{number}')}---\n# nothing\n---\n{config_map(f'last-{number}')}"]
        files[f"app/{name}"] = rng.choice(forms * 8 + ["", "{}", '{"a": "b"}', f"# +argocd:skip-file-rendering\n{config_map('skipped')}"])
    return files


def argo_directory(rng: random.Random) -> Json:
    def source() -> Json:
        return {"directory": some(rng, {"recurse": [True, True, False], "include": PATTERNS, "exclude": PATTERNS}, 0.55)}

    return {"deployer": application(source()), "files": plain_files(rng) | overrides(rng, source())}


def flux(rng: random.Random) -> Json:
    options = shared_options(rng, "flux") | {"images": lists(rng, IMAGES), "ignoreMissingComponents": [True]}
    options = {key: [choice for choice in choices if choice not in (None, "")] for key, choices in options.items()}
    spec = {"interval": "1h", "prune": True, "path": "./app", "sourceRef": {"kind": "GitRepository", "name": "flux-system"}, "targetNamespace": "shop"}
    spec |= some(rng, options, 0.3)
    value = "a"
    if rng.random() < 0.4:
        spec["postBuild"] = {"substitute": {"A": rng.choice(["x", "x y", "a: b", "a\nb", "'1'", "$B"]), "B": ""}}
        value = rng.choice(["${A}", "'${A}'", "a-${B:=c}", "$${A}", "$A", "|\n    ${A}"])
    files = kustomization(rng, value)
    if rng.random() < 0.3:
        # Flux then lists the files itself, and stops at a directory with a kustomization.
        nested = {"app/sub/kustomization.yaml": "resources: []"} if rng.random() < 0.3 else {}
        files = {name: text for name, text in files.items() if name != "app/kustomization.yaml"} | plain_files(rng) | nested
    deployer = {"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": "shop", "namespace": "flux-system"}}
    return {"deployer": deployer | {"spec": spec}, "files": files}


def set_generator(rng: random.Random, depth: int) -> Json:
    def elements() -> list[Json]:
        extras: dict[str, list[Any]] = {"tier": ["a", "b", "a", "b", "", "{{.env}}", "{{env}}"], "size": ["1", "2", "1", "2", 3, None], "values": [{"x": "y"}]}
        return [{"env": env} | some(rng, extras, 0.3) for env in rng.sample(["dev", "prod", "test"], rng.choice([0, 1, 1, 2, 2, 2, 3, 3]))]

    def paths(patterns: list[str]) -> list[Json]:
        return [{"path": path} | ({"exclude": True} if index and rng.random() < 0.6 else {}) for index, path in enumerate(rng.sample(patterns, rng.randint(1, 2)))]

    kind = rng.choice(["list", "directories", "files"] + ["matrix", "merge"] * (2 - depth))
    git = {"repoURL": URL, "revision": "HEAD"} | some(rng, {"pathParamPrefix": ["p"], "values": [{"x": "{{path.basename}}"}, {"x": "{{.path.basename}}"}, {"x": "z"}]}, 0.15)
    if kind == "list":
        result: Json = {"list": {"elements": elements()} | some(rng, {"elementsYaml": [json.dumps(elements())]}, 0.15)}
    elif kind == "directories":
        result = {"git": git | {kind: paths(["envs/*"] * 8 + ["envs/*/*", "envs/**", "envs/dev", "envs/dev/", "./envs/*", "envs/[dp]*", "envs/{{env}}", "envs/{{.env}}"])}}
    elif kind == "files":
        result = {"git": git | {kind: paths(["envs/*/config.json"] * 4 + ["envs/**/config.json", "envs/*.json", "envs/dev/*", "**/config.json", "envs/{{env}}/config.json", "envs/{{.env}}/config.json"])}}
    else:
        result = {kind: {"generators": [set_generator(rng, depth + 1) for _ in range(2)]} | ({"mergeKeys": ["env"]} if kind == "merge" else {})}
    requirements = [{"key": "tier", "operator": "DoesNotExist"}, {"key": "env", "operator": "NotIn", "values": ["dev"]}, {"key": "path.basename", "operator": "In", "values": ["dev"]}]
    selectors = [{"matchLabels": {"env": "prod"}}, {"matchLabels": {"db.on": "true"}}, *({"matchExpressions": [requirement]} for requirement in requirements)]
    return result | some(rng, {"selector": selectors}, 0.15)


def application_set(rng: random.Random) -> Json:
    """Returns a set whose Applications have all of their parameters in the name of their destination."""
    keys = "env tier size values.x db.on db.hosts.0 path path[1] path.basename path.basenameNormalized path.filename p.path p.path.basename".split()
    is_go = rng.random() < 0.5
    name = "a{{ toJson . | sha256sum | trunc 8 }}" if is_go else rng.choice(["a-{{env}}", "a-{{path.basenameNormalized}}"])
    template = application({})["spec"] | {"destination": {"namespace": "shop", "name": "{{ toJson . }}" if is_go else "|".join(f"{{{{{key}}}}}" for key in keys)}}
    spec = {"goTemplate": is_go, "generators": [set_generator(rng, 0)], "template": {"metadata": {"name": name}, "spec": template}}
    files = {"app/a.yaml": config_map("settings")}
    for directory in rng.sample(["dev", "prod", "dev/eu", "My_Test", ".old"], 4):
        content = {"env": directory.replace("/", "-").strip(".").removeprefix("My_").lower()} | some(rng, {"tier": ["a", "c"], "size": [1, 1.5, 1000000, None], "db": [{"on": True, "hosts": ["a"]}, {}]}, 0.4)
        files[f"envs/{directory}/config.json"] = json.dumps(rng.choice([content] * 6 + [[content, {"env": "more"}], {}, []]))
    deployer = {"apiVersion": "argoproj.io/v1alpha1", "kind": "ApplicationSet", "metadata": {"name": "shop", "namespace": "argocd"}}
    return {"deployer": deployer | {"spec": spec}, "files": files}


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=120)
    arguments = parser.parse_args()
    generator = random.Random(arguments.seed)
    for _ in range(arguments.count):
        make = generator.choice([argo_kustomize, argo_kustomize, argo_helm, argo_helm, argo_directory, flux, flux, flux_release, application_set, generated_application])
        print(json.dumps(make(generator), separators=(",", ":")))
