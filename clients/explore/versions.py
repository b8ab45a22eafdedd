#!/usr/bin/env python3
"""The second operator with a conversion webhook. Version 2 of a Database has `size` in the place of `replicas`.

It is correct unless its arguments have `drops-tier` or `fails-on-debug`.
"""

import http.server
import json

import settings  # type: ignore[import-not-found]
from databases import BUGS, Json  # type: ignore[import-not-found]


def convert(database: Json, version: str) -> Json:
    names = {"size": "replicas"} if version.endswith("v1") else {"replicas": "size"}
    # Go leaves out the zero values.
    spec = {names.get(key, key): value for key, value in database.get("spec", {}).items() if value}
    if "drops-tier" in BUGS:
        spec.pop("tier", None)
    return database | {"apiVersion": version, "spec": spec}


class Converter(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        converted = [convert(database, request["desiredAPIVersion"]) for database in request["objects"]]
        response = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": converted}
        if "fails-on-debug" in BUGS and any(database["spec"].get("debug") for database in converted):
            response["result"] = {"status": "Failure", "message": "unknown setting"}
        body = json.dumps(review | {"response": response}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    settings.main(Converter)
