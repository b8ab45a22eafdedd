#!/usr/bin/env python3
"""Sends the binary in $STANCHION one huge request for each list and map of each kind, under caps on memory and CPU time."""

import argparse
import contextlib
import http.client
import os
import pathlib
import random
import re
import resource
import sys
from typing import NamedTuple

sys.path.append(str(pathlib.Path(__file__).parent.parent / "tenancy"))

import bodies
from cluster import Cluster, eventually

MIB = 1 << 20
# A request may take this much memory, plus a multiple of its size.
MEMORY, MEMORY_PER_BYTE = 192 * MIB, 64
# A request may take this multiple of the CPU time of a valid ConfigMap of the same size, so that debug builds pass too.
CPU_FACTOR = 30
MAX_RESPONSE = 32 * MIB
# Every sample includes these.
ALWAYS = r"^Pod\.metadata\.finalizers invalid|^Pod\.spec\.containers invalid|several controllers|errors below a long key"


class Cost(NamedTuple):
    code: int
    response: int
    seconds: float
    memory: int


class Server(Cluster):
    """A server that is killed before it can exhaust the machine."""

    def __init__(self, flags: list[str]) -> None:
        super().__init__()
        self.start_server("--in-memory", "--controllers=-*", "--disable-admission-plugins=ServiceAccount", *flags)
        self.pid = self.processes["server"].pid
        resource.prlimit(self.pid, resource.RLIMIT_DATA, (2048 * MIB, 2048 * MIB))
        assert self.send("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", bodies.WIDGETS).ok
        eventually(lambda: self.send("GET", "/apis/example.com/v1/widgets").ok)

    def cpu_seconds(self) -> float:
        fields = pathlib.Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def peak_memory(self) -> int:
        return int(pathlib.Path(f"/proc/{self.pid}/status").read_text().split("VmHWM:")[1].split()[0]) * 1024

    def measure(self, case: bodies.Case, size: int, cpu_cap: float) -> Cost:
        """Sends a dry run. A status is patched into the kind's valid object, because a create ignores it."""
        method, target, media = "POST", case.collection, "application/json"
        if case.steps[0] == "status" and self.send("POST", target, case.base).code in (201, 409):
            method, target, media = "PATCH", f"{target}/{case.base['metadata']['name']}/status", "application/merge-patch+json"
        self.send("GET", "/readyz")
        connection = self.connections.idle
        connection.sock.settimeout(None)
        pathlib.Path(f"/proc/{self.pid}/clear_refs").write_text("5")
        seconds, memory = self.cpu_seconds(), self.peak_memory()
        resource.prlimit(self.pid, resource.RLIMIT_CPU, (int(seconds + cpu_cap) + 2, resource.RLIM_INFINITY))
        headers = {"Authorization": f"Bearer {self.tokens['admin']}", "Content-Type": media}
        connection.request(method, f"{target}?dryRun=All&timeout=1h", case.body(size), headers)
        response = connection.getresponse()
        length = len(response.read())
        resource.prlimit(self.pid, resource.RLIMIT_CPU, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
        return Cost(response.status, length, self.cpu_seconds() - seconds, self.peak_memory() - memory)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="run only the cases whose name matches this regular expression")
    parser.add_argument("--bytes", type=int, default=3 * MIB, help="the size of each request (default: the server's limit)")
    parser.add_argument("--sample", type=int, help="run a few fixed cases and this many others, chosen by $STANCHION_SEED")
    parser.add_argument("--server-flag", action="append", default=[], help="pass a flag to the server")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    # The test reads every warning header.
    vars(http.client)["_MAXHEADERS"] = 10_000
    passed = failed = 0
    with contextlib.ExitStack() as servers:
        server = servers.enter_context(Server(options.server_flag))
        cases = list(bodies.cases(server.send("GET", "/openapi/v2").body))
        valid = next(case for case in cases if case.name == "ConfigMap.data distinct")
        cpu_cap = max(10, CPU_FACTOR * server.measure(valid, options.bytes, 600).seconds)
        memory_cap = MEMORY + MEMORY_PER_BYTE * options.bytes
        cases = [case for case in cases if re.search(options.pattern, case.name)]
        if options.sample is not None:
            sample = random.Random(os.environ.get("STANCHION_SEED", "1")).sample(cases, options.sample)
            cases = [case for case in cases if case in sample or re.search(ALWAYS, case.name)]
        print(f"# {len(cases)} requests of {options.bytes} bytes; caps: {cpu_cap:.1f} CPU s, {memory_cap // MIB} MiB", flush=True)
        for case in cases:
            try:
                cost = server.measure(case, options.bytes, cpu_cap)
                ok = cost.code < 500 and cost.response <= MAX_RESPONSE and cost.seconds <= cpu_cap and cost.memory <= memory_cap
                result = f"{cost.code}, {cost.response // 1024} KiB, {cost.seconds:.2f} CPU s, {cost.memory // MIB} MiB"
                # Memory that the allocator retains would hide the cost of the next request.
                is_spent = server.peak_memory() > memory_cap // 2
            except (OSError, http.client.HTTPException):
                ok, result, is_spent = False, f"the server ended with status {server.processes['server'].wait()}", True
            passed, failed = passed + ok, failed + (not ok)
            print(f"{'ok' if ok else 'not ok'} - {case.name}: {result}", flush=True)
            if is_spent:
                servers.close()
                server = servers.enter_context(Server(options.server_flag))
    print(f"# {passed} passed, {failed} failed")
    return int(failed > 0 or passed == 0)


if __name__ == "__main__":
    sys.exit(main())
