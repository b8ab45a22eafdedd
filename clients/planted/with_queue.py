"""Runs the operator with a watch, a cache and a work queue, which retries with exponential backoff."""

import queue
import threading

from kubernetes import client, watch  # type: ignore

from . import sites

cache: dict[str, sites.Object] = {}
delays: dict[str, float] = {}
work: queue.Queue[str] = queue.Queue()


def follow() -> None:
    for event in watch.Watch().stream(sites.custom.list_cluster_custom_object, sites.GROUP, "v1", "sites"):
        uid = event["object"]["metadata"]["uid"]
        cache[uid] = {} if event["type"] == "DELETED" else event["object"]
        work.put(uid)


def process(site: sites.Object) -> None:
    if "deletionTimestamp" in site["metadata"]:
        sites.finalize(site)
    elif (status := sites.reconcile(site)) and status != site.get("status"):
        sites.custom.patch_namespaced_custom_object_status(*sites.address(site), {"status": status})


threading.Thread(target=follow, daemon=True).start()
while True:
    key = work.get()
    try:
        if latest := cache[key]:
            process(latest)
        delays.pop(key, None)
    except client.ApiException:
        delays[key] = min(delays.get(key, 0.005) * 2, 1)
        threading.Timer(delays[key], work.put, [key]).start()
