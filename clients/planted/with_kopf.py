"""Runs the operator with kopf, which retries a handler only after a minute."""

from typing import Any

import kopf  # type: ignore

from . import sites


@kopf.on.create(sites.GROUP, "sites")
@kopf.on.update(sites.GROUP, "sites")
def reconcile(body: Any, patch: Any, **_: Any) -> None:
    patch.status.update(sites.reconcile(dict(body)))


@kopf.on.delete(sites.GROUP, "sites")
def finalize(body: Any, **_: Any) -> None:
    sites.finalize(dict(body))


@kopf.on.event(sites.GROUP, "sites")
def observe(body: Any, patch: Any, **_: Any) -> None:
    patch.status.update(sites.timestamp(dict(body)))


kopf.configure()
kopf.run(standalone=True, clusterwide=True)
