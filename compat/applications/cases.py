"""Edit sequences, their results, and the file format of recorded cases."""

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Literal

from compat.differential.servers import Json


@dataclass
class Result:
    """The state after an edit. Objects are keyed by `CLUSTER/NAMESPACE/KIND/NAME`."""

    phase: str
    objects: dict[str, Json]
    message: str = field(default="", compare=False)


@dataclass
class Edit:
    about: str
    action: Literal["apply", "resume", "delete"]
    application: Json | None = None
    # A cluster that loses the sequence's label before the Application changes.
    deselect: str = ""
    # What vela-core did.
    expected: Result | None = None


@dataclass
class Sequence:
    """The life of one Application. Its name is the prefix of the names of its objects."""

    name: str
    edits: list[Edit]
    # Objects that exist before the Application, by cluster.
    existing: dict[str, list[Json]] = field(default_factory=dict)


def encode(sequence: Sequence) -> str:
    """Return one line of a case file. Each result lists only the objects that changed, with null for a deleted one."""
    case = asdict(sequence)
    previous: Json = {}
    for expected in (edit["expected"] for edit in case["edits"]):
        objects = expected["objects"]
        changed = {key: item for key, item in objects.items() if previous.get(key) != item}
        expected["objects"] = dict.fromkeys(previous.keys() - objects.keys()) | changed
        previous = objects
    return json.dumps(case, separators=(",", ":"), sort_keys=True) + "\n"


def decode(line: str) -> Sequence:
    case = json.loads(line)
    objects: Json = {}
    for edit in case["edits"]:
        objects = {key: item for key, item in (objects | edit["expected"]["objects"]).items() if item}
        edit["expected"] = Result(**edit["expected"] | {"objects": objects})
    return Sequence(case["name"], [Edit(**edit) for edit in case["edits"]], case["existing"])


def read(file: Path) -> list[Sequence]:
    return [decode(line) for line in file.read_text().splitlines()]
