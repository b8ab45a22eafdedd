"""Plays edit sequences on a fleet, several at a time, and captures the result of each edit."""

import time
from collections.abc import Iterator

from compat.differential.servers import Json

from .cases import Edit, Result, Sequence
from .compare import UNEXPLAINED, Comparison
from .definitions import OAM
from .fleet import CLUSTERS, NAMESPACES, Fleet, Rejected, path, path_of
from .observe import content, snapshot

DELETED = "deleted"
SETTLED = (DELETED, "running", "workflowSuspending", "workflowFailed")
TIMEOUT_SECONDS = 180
# How long a result must stay the same, unless it is the expected one.
QUIET_SECONDS = 1.5


class Player:
    """The progress of one sequence."""

    def __init__(self, fleet: Fleet, sequence: Sequence) -> None:
        self.fleet, self.hub, self.sequence = fleet, fleet["local"], sequence
        self.path = path(OAM, "Application", NAMESPACES[0], sequence.name)
        self.results: list[Result] = []
        self.created: dict[str, int] = {}
        self.candidate: Result | None = None
        self.started = self.changed = time.monotonic()
        self.rejection = ""
        for cluster, items in sequence.existing.items():
            for item in items:
                self.created[
                    fleet[cluster].send("POST", path_of(item).rpartition("/")[0], item)["metadata"]["uid"]
                ] = -1
        is_selecting = any(f"'{sequence.name}': 'true'" in str(edit.application) for edit in sequence.edits)
        if is_selecting:
            self.label(CLUSTERS[1:], "true")
        self.perform(sequence.edits[0])

    def label(self, clusters: list[str], value: str | None) -> None:
        patch = {"metadata": {"labels": {self.sequence.name: value}}}
        for cluster in clusters:
            self.hub.send("PATCH", path("v1", "Secret", "vela-system", cluster), patch, "merge")
        # Give a controller's cache of the Secrets time to catch up.
        time.sleep(0.3)

    def perform(self, edit: Edit) -> None:
        if edit.deselect:
            self.label([edit.deselect], None)
        self.started, self.candidate = time.monotonic(), None
        try:
            if edit.application:
                self.hub.apply(self.path, edit.application)
            elif edit.action == "delete":
                self.hub.send("DELETE", self.path)
            else:
                self.resume()
        except Rejected as error:
            self.rejection = str(error)

    def resume(self) -> None:
        """Change the status as `vela workflow resume` does."""
        steps = self.hub.send("GET", self.path)["status"]["workflow"]["steps"]
        steps = [step | {"phase": "running"} if step.get("phase") == "suspending" else step for step in steps]
        self.hub.send(
            "PATCH", self.path + "/status", {"status": {"workflow": {"suspend": False, "steps": steps}}}, "merge"
        )

    def is_expected(self, result: Result) -> bool:
        """Return whether the current edit has a recorded result, from which this one differs only intentionally."""
        index = len(self.results)
        expected = self.sequence.edits[index].expected
        if not expected or expected.phase != result.phase:
            return False
        differences = Comparison(self.sequence, [*self.results, result]).differences()
        return not any(name == UNEXPLAINED and difference.edit == index for name, difference in differences)

    def advance(self, phase: str, message: str, objects: dict[str, Json]) -> bool:
        """Take the result of the current edit if it is final, and start the next one. Return whether the sequence ended."""
        index, now = len(self.results), time.monotonic()
        if any("deletionTimestamp" in item["metadata"] for item in objects.values()):
            phase = "collecting"
        # `createdBy` is the index of the edit that created an object. It reveals one that was deleted and created again.
        edits = {key: self.created.setdefault(item["metadata"]["uid"], index) for key, item in objects.items()}
        result = Result(
            phase, {key: content(item) | {"createdBy": edits[key]} for key, item in objects.items()}, message
        )
        if self.rejection:
            result.phase, result.message = "rejected", self.rejection
        if result != self.candidate:
            self.candidate, self.changed = result, now
        is_final = result.phase in SETTLED and (self.is_expected(result) or now - self.changed > QUIET_SECONDS)
        if not (is_final or self.rejection or now - self.started > TIMEOUT_SECONDS):
            return False
        self.results.append(result)
        if is_final and index + 1 < len(self.sequence.edits):
            self.perform(self.sequence.edits[index + 1])
            return False
        self.hub.send("DELETE", self.path)
        for key, item in objects.items():
            self.fleet[key.partition("/")[0]].send("DELETE", path_of(item))
        return True


def state(application: Json | None, is_collecting: bool) -> tuple[str, str]:
    """Return the phase of an Application's current spec, and the messages in its status."""
    if not application:
        return DELETED, ""
    status = application.get("status", {})
    workflow, phase = status.get("workflow", {}), status.get("status", "starting")
    parts = [*status.get("conditions", []), *workflow.get("steps", [])]
    message = "; ".join(part["message"] for part in parts if part.get("message"))
    if is_collecting or "deletionTimestamp" in application["metadata"]:
        return "collecting", message
    is_resumed = phase == "workflowSuspending" and not workflow.get("suspend")
    is_outdated = is_resumed or status.get("observedGeneration") != application["metadata"]["generation"]
    return "starting" if is_outdated else phase, message


def play(fleet: Fleet, sequences: list[Sequence], parallel: int) -> Iterator[tuple[Sequence, list[Result]]]:
    """Yield each sequence with its results. A sequence ends early at an edit that is rejected or does not settle."""
    hub, waiting = fleet["local"], sequences[::-1]
    players: list[Player] = []
    while waiting or players:
        while waiting and len(players) < parallel:
            players.append(Player(fleet, waiting.pop()))
        started = time.monotonic()
        applications = {item["metadata"]["name"]: item for item in hub.items(OAM, "Application")}
        trackers = [item["metadata"] for item in hub.items(OAM, "ResourceTracker")]
        collecting = {tracker["labels"]["app.oam.dev/name"] for tracker in trackers if "deletionTimestamp" in tracker}
        objects = snapshot(fleet)
        # Leave most of the CPU time to the controller.
        pause = min(5, 0.1 + 6 * (time.monotonic() - started))
        for player in list(players):
            name = player.sequence.name
            if player.advance(*state(applications.get(name), name in collecting), objects[name]):
                players.remove(player)
                yield player.sequence, player.results
        time.sleep(pause)
