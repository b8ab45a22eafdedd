"""Seeded one-line mistakes in the bases, patches and values of the sample repository."""

import random
import re
from pathlib import Path
from typing import NamedTuple

REPOSITORY = Path(__file__).parent / "repository"
SOURCES = {"base": "kustomize/base/*.yaml", "patch": "kustomize/production/*.yaml", "values": "chart/values.yaml"}
LINE = re.compile(r"(?P<lead> *(?:- )?)(?P<key>[\w./-]+):(?: (?P<value>[^|>].*))?")
# The server would reject a namespace that it lacks, and `check` assumes that it exists.
UNTOUCHED = {"namespace"}


class Mistake(NamedTuple):
    source: str
    file: str
    line: int
    before: str
    after: str

    @property
    def directory(self) -> str:
        """The kustomizations or the chart that the mistake is in."""
        return self.file.partition("/")[0]

    def apply(self, root: Path) -> None:
        lines = (root / self.file).read_text().splitlines()
        lines[self.line - 1] = self.after
        (root / self.file).write_text("\n".join(lines) + "\n")


def wrong_values(value: str) -> list[str]:
    """Return values that a person might write instead."""
    if re.fullmatch(r"\d+", value):
        return ["-1", "0", "70000", "1.5", f'"{value}"', "many"]
    if value in ("true", "false"):
        return ["enabled", f'"{value}"', "1"]
    if amount := re.fullmatch(r"(\d+)(m|Mi|Gi)", value):
        return [f"{amount[1]}GB", f"{amount[1]} {amount[2]}", f"-{value}", f"{amount[1]}000{amount[2]}"]
    if value.startswith('"'):
        return [value.strip('"'), '""', value[:-1] + ' x"']
    return [value.swapcase(), f"{value}_", f"{value} x", '""', "8080", "true", f"[{value}]"]


def edits(line: str, choose: random.Random) -> list[str]:
    """Return the mistaken forms of a line."""
    parts = LINE.fullmatch(line)
    if not parts or parts["key"] in UNTOUCHED:
        return []
    lead, key, value = parts["lead"], parts["key"], parts["value"]
    at = choose.randrange(len(key))
    misspelt = line.replace(key, key[:at] + key[at + 1 :] or "x", 1)
    if value is None:
        return [misspelt]
    moved = [] if "-" in lead else ["", line.removeprefix("  ")]
    return [misspelt, *moved, *(f"{lead}{key}: {wrong}" for wrong in wrong_values(value))]


def plant(seed: int) -> list[Mistake]:
    """Return distinct mistakes, taken from each kind of source in turn."""
    choose = random.Random(seed)
    pools = []
    for source, pattern in SOURCES.items():
        pool = [
            Mistake(source, str(file.relative_to(REPOSITORY)), number, line, after)
            for file in sorted(REPOSITORY.glob(pattern))
            for number, line in enumerate(file.read_text().splitlines(), 1)
            for after in dict.fromkeys(edits(line, choose))
            if after != line
        ]
        choose.shuffle(pool)
        pools.append(pool)
    return [mistake for turn in zip(*pools) for mistake in turn]
