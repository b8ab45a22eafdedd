"""Reads the structs, named types and constants of a Go API package. It understands gofmt's layout only."""

import re
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path


@dataclass
class Member:
    """A field of a struct."""

    type: str
    json: str
    """The name in JSON. It is empty if the fields of `type` are inlined."""
    options: list[str]
    number: int | None
    """The protobuf field number."""
    markers: list[str]
    """The comment lines that start with `+`, without it."""


@dataclass
class Package:
    """The declarations of a package."""

    structs: dict[str, list[Member]] = field(default_factory=dict)
    underlying: dict[str, str] = field(default_factory=dict)
    aliases: dict[str, str] = field(default_factory=dict)
    imports: dict[str, str] = field(default_factory=dict)
    enums: set[str] = field(default_factory=set)
    constants: dict[str, tuple[str, str]] = field(default_factory=dict)
    """The type and the expression of each constant."""


IMPORT = re.compile(r'^(?:import |\t)(?:(\w+) )?"(k8s\.io/[^"]+)"$', re.MULTILINE)
TYPE = re.compile(r"type (\w+) (= )?(\S+)")
MEMBER = re.compile(r"\t(?:\w+ +)?(\S+) +`([^`]*)`")
CONSTANT = re.compile(r'(?:const |\t)(\w+) +(?:(\w+) +)?= +(?:(\w+)\()?("[^"]*"|[\w.]+)')


@cache
def read(directory: Path) -> Package:
    """Returns the declarations of the package in `directory`."""
    package = Package()
    for path in sorted(directory.glob("*.go")):
        if not path.name.endswith(("_test.go", ".pb.go")) and "generated" not in path.name:
            read_file(path.read_text(), package)
    return package


def read_file(text: str, package: Package) -> None:
    """Adds the declarations of one file to `package`."""
    package.imports |= {alias or path.rsplit("/", 1)[1]: path for alias, path in IMPORT.findall(text)}
    markers: list[str] = []
    members: list[Member] | None = None
    for line in text.splitlines():
        comment = line.strip()
        if comment.startswith("//"):
            if comment[2:].strip().startswith("+"):
                markers.append(comment[2:].strip()[1:])
            continue
        if members is not None:
            if line == "}":
                members = None
            elif match := MEMBER.match(line):
                members.append(member(match[1], match[2], markers))
        elif match := TYPE.match(line):
            name, is_alias, underlying = match.groups()
            if underlying.startswith("struct"):
                package.structs[name] = []
                members = None if line.endswith("}") else package.structs[name]
            else:
                (package.aliases if is_alias else package.underlying)[name] = underlying
            if "enum" in markers or "k8s:enum" in markers:
                package.enums.add(name)
        elif match := CONSTANT.match(line):
            package.constants[match[1]] = (match[2] or match[3] or "", match[4])
        if line:
            markers = []


def member(go_type: str, tag: str, markers: list[str]) -> Member:
    """Returns the field with this type and struct tag."""
    tags = dict(re.findall(r'(\w+):"([^"]*)"', tag))
    name, *options = tags.get("json", "-").split(",")
    numbers = [int(part) for part in tags.get("protobuf", "").split(",") if part.isdigit()]
    return Member(go_type, name, options, numbers[0] if numbers else None, markers)
