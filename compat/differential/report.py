"""Collects and prints the results of a run."""

import json
import os
import re
from collections import Counter
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from .compare import CAUSES, SEVERE, Difference
from .servers import Json

# The upstream bugs listed in docs/compatibility.md: the kind, and patterns for kube-apiserver's and Stanchion's side.
DOCUMENTED = [
    ("Service", r"^20[01] ", r"provided port is not in the valid range"),
    ("Service", r"^500 .*duplicate nodePort", r"^422 "),
    ("TokenReview", r"kubernetes\.default\.svc", r"<absent>"),
    ("ControllerRevision", r"^422 data: .*field is immutable$", r"^(200|422) "),
    ("Pod", r"^500 .*invalid resource name", r"^403 .*RuntimeClass"),
    ("Pod", r"^500 : resource name may not be empty$", r"^422 spec\.runtimeClassName"),
    ("Pod", r"overlapping paths: (\S+ \(\w+\)) with \1", r""),
]
# The kinds and maps for which kube-apiserver rejects `{}` in place of an absent map, which is listed there too.
EMPTY_MAPS = r"(StorageClass \S+: .* parameters|(ConfigMap|Secret) \S+: .* (data|binaryData)) = \{\}"


class Finding(NamedTuple):
    kind: str
    about: str
    difference: Difference
    steps: list[Json]

    def is_documented(self) -> bool:
        _, _, reference, candidate = self.difference
        if re.fullmatch(EMPTY_MAPS, self.about) and reference.startswith("422 ") and candidate == "200 ":
            return True
        return any(k == self.kind and re.search(a, reference) and re.search(b, candidate) for k, a, b in DOCUMENTED)

    def group(self) -> tuple[int, str, str]:
        return CAUSES.index(self.difference.cause), self.kind, self.difference.place


class Report:
    def __init__(self) -> None:
        self.compared: Counter[str] = Counter()
        self.skipped: Counter[str] = Counter()
        self.findings: list[Finding] = []

    def agreement(self) -> float:
        """Return the percentage of identical responses. Documented differences count against it."""
        return 100 * (self.compared.total() - len(self.findings)) / max(1, self.compared.total())

    def passes(self, threshold: float) -> bool:
        severe = any(f.difference.cause in SEVERE and not f.is_documented() for f in self.findings)
        return not severe and self.agreement() >= threshold

    def show(self, examples: int) -> None:
        new = sorted((f for f in self.findings if not f.is_documented()), key=Finding.group)
        for (cause, kind, place), group in groupby(new, Finding.group):
            findings = list(group)
            print(f"{CAUSES[cause]}, {kind}, {place or '-'}: {len(findings)}")
            for finding in findings[:examples]:
                _, _, a, b = finding.difference
                start = max(0, len(os.path.commonprefix([a, b])) - 80)
                print(
                    f"  {finding.about}\n    kube-apiserver: {a[start:][:260]}\n    stanchion:      {b[start:][:260]}"
                )
        causes = Counter("documented" if f.is_documented() else f.difference.cause for f in self.findings)
        for title, counts in ("compared", self.compared), ("not compared", self.skipped), ("differences", causes):
            print(f"{title}:", ", ".join(f"{name} {count}" for name, count in sorted(counts.items())) or "none")
        total = self.compared.total()
        print(f"{total - len(self.findings)} of {total} agree ({self.agreement():.2f}%)")

    def save(self, path: Path) -> None:
        cases = [
            json.dumps({"id": f"{f.kind.lower()}-{f.difference.cause}-{i}", "about": f.about, "steps": f.steps})
            for i, f in enumerate(self.findings)
            if f.steps[-1].get("type") != "protobuf"
        ]
        path.write_text(f'{{"theme":{json.dumps(path.stem)},"cases":[\n' + ",\n".join(cases) + "\n]}\n")
