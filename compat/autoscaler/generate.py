"""Generates the cases. No decision depends on how long the recording takes."""

import random
from datetime import UTC, datetime, timedelta

from compat.differential.servers import Json

# The times of a case are relative to this one.
START = datetime(2030, 1, 1, tzinfo=UTC)
FORMAT = "%Y-%m-%dT%H:%M:%SZ"
CONTAINERS = ("app", "proxy")


def at(seconds: int) -> str:
    return (START + timedelta(seconds=seconds)).strftime(FORMAT)


def pod(rng: random.Random, name: str, is_healthy: bool) -> Json:
    """Return a Pod. One that starts in the future stays within its initialization period."""
    start = -5000 if is_healthy else rng.choice([-5000, -5000, 5000])
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": at(start + 10)}
    status: Json = {"phase": "Running", "startTime": at(start), "conditions": [ready]}
    containers: list[Json] = [
        {"name": name, "image": "app", "resources": {"requests": {"cpu": f"{rng.choice([100, 250])}m", "memory": "64Mi"}}} for name in CONTAINERS
    ]
    if not is_healthy:
        status["phase"] = rng.choice(["Running"] * 4 + ["Pending", "Failed"])
        ready |= {"status": rng.choice(["True", "False"]), "lastTransitionTime": at(rng.choice([-4990, -1000, 5010]))}
        if rng.random() < 0.05:
            del containers[1]["resources"]
    return {"metadata": {"name": name, "labels": {"app": "web"}}, "spec": {"containers": containers}, "status": status}


def rules(rng: random.Random) -> Json:
    policies = [{"type": "Pods", "value": rng.randint(1, 4)}, {"type": "Percent", "value": rng.choice([10, 50, 100])}]
    return {
        "stabilizationWindowSeconds": rng.choice([0, 0, 0, 3600]),
        "selectPolicy": rng.choice(["Max", "Max", "Min", "Min", "Disabled"]),
        "policies": [policy | {"periodSeconds": 1800} for policy in rng.sample(policies, rng.randint(1, 2))],
    }


def metric(rng: random.Random, index: int, measured: list[str], usage: Json, load: float) -> tuple[Json, Json]:
    """Return the spec of a metric, and the response of its API."""
    kind, identity = rng.choice(["Resource"] * 4 + ["ContainerResource", "Pods", "Object", "External"]), {"name": f"m{index}"}
    if kind.endswith("Resource"):
        name = rng.choice(["cpu", "cpu", "memory"])
        utilization = {"type": "Utilization", "averageUtilization": rng.choice([50, 80, 150])}
        target = rng.choice([utilization, utilization, {"type": "AverageValue", "averageValue": "200m" if name == "cpu" else "64Mi"}])
        source: Json = {"name": name, "target": target} | ({} if kind == "Resource" else {"container": rng.choice(CONTAINERS)})
        return {"type": kind, kind[0].lower() + kind[1:]: source}, usage
    average = {"type": "AverageValue", "averageValue": "10"}
    source = {"metric": identity, "target": average if kind == "Pods" else rng.choice([average, {"type": "Value", "value": "30"}])}
    if kind == "Object":
        source["describedObject"] = {"apiVersion": "v1", "kind": "Service", "name": "web"}
    names = {"Pods": measured, "Object": ["web"], "External": ["a", "b"]}[kind]
    base = 10_000 if kind == "Pods" else 30_000 / len(names)
    items = [{"describedObject": {"name": name}, "value": f"{int(base * load * rng.uniform(0.9, 1.1))}m"} for name in names]
    return {"type": kind, kind.lower(): source}, {"items": items}


def case(seed: int) -> Json:
    rng = random.Random(seed)
    replicas, load = rng.choice([0, 1, 2, 3, 3, 4, 4, 5, 6, 6]), rng.choice([0, 0.2, 0.5, 0.8, 1, 1.2, 2, 5])
    health, coverage = rng.choice([1, 0.6, 0.6]), rng.choice([1, 1, 0.7])
    pods = [pod(rng, f"web-{number}", rng.random() < health) for number in range(max(0, replicas + rng.choice([-1, 0, 0, 0, 1])))]
    measured = [each["metadata"]["name"] for each in pods if rng.random() < coverage]

    def container(name: str) -> Json:
        share = load * rng.uniform(0.8, 1.2)
        return {"name": name, "usage": {"cpu": f"{int(120 * share)}m", "memory": f"{int(40_000 * share)}Ki"}}

    items = [{"metadata": {"name": name}, "timestamp": at(0), "window": "30s", "containers": list(map(container, CONTAINERS))} for name in measured]
    metrics = [metric(rng, index, measured, {"items": items}, load) for index in range(rng.choice([1, 1, 2, 3]))]
    fewest = rng.choice([1, 1, 1, 2, 3])
    spec: Json = {
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "minReplicas": fewest,
        "maxReplicas": fewest + rng.choice([2, 8, 30]),
        "metrics": [each for each, _ in metrics],
    }
    if rng.random() < 0.5:
        spec["behavior"] = {"scaleUp": rules(rng), "scaleDown": rules(rng)}
    scale = {"spec": {"replicas": replicas}, "status": {"replicas": max(1, len(pods)), "selector": "app=web"}}
    return {"seed": seed, "spec": spec, "scale": scale, "pods": pods, "responses": [response for _, response in metrics]}
