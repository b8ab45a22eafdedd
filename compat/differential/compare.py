"""Normalizes two responses and classifies their difference."""

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from .manifests import at
from .servers import Json, Response

# Worst first. The first four change what a client does or what is stored.
SEVERE = ["verdict", "code", "object", "ownership"]
CAUSES = [*SEVERE, "errors", "table", "warnings", "wording", "doubled"]
VOLATILE = [
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uid>"),
    (r"selfType\d+", "selfType"),
    # Mutations use times in 2001, which must survive.
    (r"20[2-9]\d-\d\d-\d\dT[\d:.]+Z|time\.Date\([^)]*\)", "<time>"),
    (r"0xc[0-9a-f]{6,}", "<pointer>"),
    (r'(esourceVersion[\\": ]+)\d+', r"\1<version>"),
    (r"\\u00a0", " "),
]
ALLOCATED = [(r"\b10\.0\.0\.\d+", "<ip>"), (r"\b3[0-2]\d{3}\b", "30000")]
Leaf = tuple[str, str, str]


class Difference(NamedTuple):
    cause: str
    place: str
    reference: str
    candidate: str


def normalize(response: Response, request: str) -> Json:
    """Return a response without what each server chooses for itself."""
    body = response.body
    for column in body.get("columnDefinitions") or []:
        column.pop("description", None)
    for rules in ("status.resourceRules", "status.nonResourceRules"):
        (at(body, rules) or []).sort(key=lambda rule: sorted(rule.items()))
    if entries := at(body, "metadata.managedFields"):
        entries.sort(key=lambda e: [e.get(k, "") for k in ("manager", "operation", "apiVersion", "subresource")])
        for entry in entries:
            entry.pop("time", None)
    if len(causes := at(body, "details.causes") or []) > 1:
        # The message repeats the causes, in an order that varies.
        causes.sort(key=lambda cause: sorted(cause.items()))
        body["message"] = body["message"].split(": ")[0]
    text = json.dumps({"code": response.code, "body": body, "warnings": sorted(response.warnings)})
    ages = [(r'"\d+s"', '"<age>"')] if body.get("kind") == "Table" else []
    for pattern, replacement in VOLATILE + ages + (ALLOCATED if "/services" in request else []):
        text = re.sub(pattern, replacement, text)
    return dict(json.loads(text))


def leaves(a: Any, b: Any, path: str = "") -> Iterator[Leaf]:
    """Yield the path and both values of each place where two documents differ."""
    if isinstance(a, dict) and isinstance(b, dict):
        for key in sorted({*a, *b}):
            yield from leaves(a.get(key, "<absent>"), b.get(key, "<absent>"), f"{path}.{key}")
    elif isinstance(a, list) and isinstance(b, list) and len(a) == len(b):
        for x, y in zip(a, b, strict=True):
            yield from leaves(x, y, f"{path}[]")
    elif a != b or type(a) is not type(b):
        yield path, json.dumps(a), json.dumps(b)


def errors(response: Json) -> list[Leaf]:
    if response["code"] < 300:
        return []
    causes = at(response, "body.details.causes") or [response["body"]]
    return [(c.get("field", ""), c.get("reason", ""), c.get("message", "")) for c in causes]


def classify(want: Json, got: Json) -> Difference | None:
    """Return the worst difference between two normalized responses."""
    wanted, found = errors(want), errors(got)
    missing, extra = sorted(set(wanted) - set(found)), sorted(set(found) - set(wanted))
    if missing or extra or want["code"] != got["code"]:
        if bool(wanted) != bool(found):
            cause = "verdict"
        elif want["code"] != got["code"]:
            cause = "code"
        else:
            cause = "wording" if [e[:2] for e in missing] == [e[:2] for e in extra] else "errors"
        place = re.sub(r"\[[^]]*\]", "[]", next((error[0] for error in missing + extra), ""))
        a, b = ("; ".join(f"{field}: {message}" for field, _, message in side) for side in (missing, extra))
        return Difference(cause, place, f"{want['code']} {a}", f"{got['code']} {b}")
    if len(wanted) != len(found):
        return Difference("doubled", "", f"{len(wanted)} causes", f"{len(found)} causes")

    def cause_at(path: str) -> str:
        if path.startswith(".warnings"):
            return "warnings"
        if ".managedFields" in path:
            return "ownership"
        return "wording" if wanted else "table" if at(want, "body.kind") == "Table" else "object"

    differences = (Difference(cause_at(path), path, a, b) for path, a, b in leaves(want, got))
    return min(differences, key=lambda d: CAUSES.index(d.cause), default=None)
