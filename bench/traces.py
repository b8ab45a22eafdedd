#!/usr/bin/env python3
"""Times `stanchion trace` on generated traces, and measures its peak memory."""

import argparse
import json
import os
import random
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Record = dict[str, Any]

AGENT = "manager/v0.0.0 (linux/amd64) kubernetes/$Format"
CACHES = {"group": "example.com", "resource": "caches"}
CONFIG_MAPS = {"resource": "configmaps"}


def request(verb: str, resource: Record, name: str) -> Record:
    return {"user": "admin", "agent": AGENT, "verb": verb, "version": "v1", "namespace": "default", "name": name, "code": 200, **resource}


def write(resource: Record, index: int, revision: int, changes: dict[str, tuple[object, object]]) -> Record:
    """Returns a patch of an object, which is a no-op if there are no changes."""
    name = f"cache-{index}"
    effect = {
        "action": "updated" if changes else "unchanged",
        "kind": "Cache" if resource is CACHES else "ConfigMap",
        "namespace": "default",
        "name": name,
        "uid": f"{index:08x}-0000-4000-8000-{int(resource is CACHES):012x}",
        "before": revision - 1,
        "after": revision,
        "changes": [{"path": path, "old": json.dumps(old), "new": json.dumps(new)} for path, (old, new) in changes.items()],
        **resource,
    }
    return {**request("patch", resource, name), "patch": "merge", "effects": [effect]}


def requests(objects: int) -> Iterator[Record]:
    """Yields edits and their reconciliations: two reads, three changes and a no-op write each."""
    choose = random.Random(1)
    yield request("watch", CACHES, "")
    yield request("watch", CONFIG_MAPS, "")
    revision = 1
    while True:
        index, revision = choose.randrange(objects // 2), revision + 3
        value = (revision - 3, revision)
        stamp = ("2026-01-02T03:04:05Z", "2026-01-02T03:04:06Z")
        yield request("get", CACHES, f"cache-{index}")
        yield write(CACHES, index, revision, {"spec.entries": value})
        yield write(CONFIG_MAPS, index, revision + 1, {"data.entries": value})
        yield write(CACHES, index, revision + 2, {"status.observedGeneration": value, "status.conditions[type=Ready].lastTransitionTime": stamp})
        yield write(CONFIG_MAPS, index, revision + 1, {})
        yield request("get", CONFIG_MAPS, f"cache-{index}")


def generate(file: Path, count: int, objects: int) -> None:
    with file.open("w") as out:
        print(json.dumps({"stanchionTrace": 1, "run": {"id": "run", "store": "store"}}), file=out)
        for seq, record in zip(range(1, count + 1), requests(objects)):
            timed = {"seq": seq, "time": 1_767_000_000_000_000 + seq * 200, "micros": 150, **record}
            print(json.dumps(timed, separators=(",", ":")), file=out)


def measure(command: list[str]) -> tuple[float, float, float]:
    """Returns the elapsed seconds, the CPU seconds and the peak resident MB of a command, which must succeed."""
    start = time.perf_counter()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise SystemExit(f"{' '.join(command)} failed")
    return time.perf_counter() - start, usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--stanchion", default=os.environ.get("STANCHION", "target/packaged/stanchion"))
    parser.add_argument("--requests", type=int, default=1_000_000)
    parser.add_argument("--runs", type=int, default=3, help="the fastest run is reported")
    args = parser.parse_args()
    commands = [["report"], ["show", "caches/cache-1?"], ["rbac"]]
    print(f"{'requests':>9} {'objects':>8} {'trace MB':>9}  {'command':<7} {'seconds':>8} {'CPU':>6} {'peak MB':>8}")
    for count, objects in [(args.requests // 10, 1000), (args.requests, 1000), (args.requests, 100_000)]:
        with tempfile.TemporaryDirectory() as work:
            file = Path(work, "run.000001.trace.jsonl")
            generate(file, count, objects)
            for name, *rest in commands:
                seconds, cpu, memory = min(measure([args.stanchion, "trace", name, work, *rest]) for _ in range(args.runs))
                size = file.stat().st_size / 1e6
                print(f"{count:>9} {objects:>8} {size:>9.0f}  {name:<7} {seconds:>8.2f} {cpu:>6.2f} {memory:>8.0f}", flush=True)


if __name__ == "__main__":
    main()
