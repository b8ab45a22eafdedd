#!/usr/bin/env python3
"""The second operator with a conversion webhook. Version 2 of a Database has `size` in the place of `replicas`.

It is correct unless its arguments have `drops-phase`, `drops-tier`, `drops-zeros` or `fails-on-debug`.
"""

import settings  # type: ignore[import-not-found]
from databases import BUGS, Json  # type: ignore[import-not-found]


def convert(database: Json, version: str) -> Json:
    names = {"size": "replicas"} if version.endswith("v1") else {"replicas": "size"}
    spec = {names.get(key, key): value for key, value in database.get("spec", {}).items() if value or "drops-zeros" not in BUGS}
    if "drops-tier" in BUGS:
        spec.pop("tier", None)
    if "drops-phase" in BUGS:
        database.get("status", {}).pop("phase", None)
    return database | {"apiVersion": version, "spec": spec}


def convert_all(request: Json) -> Json:
    converted = [convert(database, request["desiredAPIVersion"]) for database in request["objects"]]
    fails = "fails-on-debug" in BUGS and any(database["spec"].get("debug") for database in converted)
    result = {"status": "Failure", "message": "unknown setting"} if fails else {"status": "Success"}
    return {"result": result, "convertedObjects": converted}


if __name__ == "__main__":
    settings.main(convert_all)
