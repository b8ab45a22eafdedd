"""Compare the objects that Stanchion and KubeVela deliver for generated Applications and edits.

All clusters are temporary Stanchion servers on 127.0.0.1. Set STANCHION to test an existing binary.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

from compat.differential.servers import built

from . import cases, fleet, generate
from .cases import Sequence
from .compare import PHASE, UNEXPLAINED, Comparison
from .play import SETTLED, play

RECORDED = Path(__file__).with_name("recorded.jsonl")


def record(args: argparse.Namespace, binary: str, directory: Path, file: Path) -> int:
    """Write the sequences with vela-core's results. Return the number that it did not finish."""
    sequences = [generate.sequence(args.seed, index) for index in range(args.sequences)]
    unfinished = 0
    with ExitStack() as stack, file.open("w", buffering=1) as output:
        clusters = fleet.with_vela_core(stack, directory / "kubevela", binary, args.vela_core, args.chart)
        for sequence, results in play(clusters, selected(args, sequences), args.parallel):
            if results[-1].phase not in SETTLED:
                unfinished += 1
                print(f"{sequence.name}: vela-core is still {results[-1].phase}: {results[-1].message}", flush=True)
                continue
            for edit, result in zip(sequence.edits, results):
                edit.expected = result
            output.write(cases.encode(sequence))
    return unfinished


def replay(args: argparse.Namespace, binary: str, directory: Path, file: Path) -> int:
    """Compare Stanchion with the recorded results. Return the number of sequences with unexplained differences."""
    sequences = selected(args, cases.read(file))
    classes: Counter[str] = Counter()
    totals: Counter[str] = Counter()
    with ExitStack() as stack:
        for sequence, results in play(
            fleet.with_stanchion(stack, directory / "stanchion", binary), sequences, args.parallel
        ):
            found = list(Comparison(sequence, results).differences())
            classes.update({name for name, _ in found})
            totals.update(edits=len(results), objects=sum(len(result.objects) for result in results))
            totals.update(placed=all(d.field or d.place == PHASE for _, d in found), equal=not found)
            for _, d in [pair for pair in found if pair[0] == UNEXPLAINED][: args.show]:
                print(f"{sequence.name}, edit {d.edit} ({sequence.edits[d.edit].about}): {d.place} {'.'.join(d.field)}")
                print(
                    f"  kubevela:  {json.dumps(d.kubevela)[:300]}\n  stanchion: {json.dumps(d.stanchion)[:300]}",
                    flush=True,
                )
    print(f"compared {totals['objects']} objects after {totals['edits']} edits")
    print(
        f"of {len(sequences)} sequences, {totals['placed']} have equal places, and {totals['equal']} equal content too"
    )
    for name, count in sorted(classes.items()):
        print(f"{count} with differences of the class {name}")
    print(f"# {len(sequences) - classes[UNEXPLAINED]} passed, {classes[UNEXPLAINED]} failed")
    return classes[UNEXPLAINED]


def selected(args: argparse.Namespace, sequences: list[Sequence]) -> list[Sequence]:
    if found := [sequence for sequence in sequences if re.search(args.only, sequence.name)]:
        return found
    raise ValueError("no sequence is selected")


def arguments() -> argparse.Namespace:
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument("--only", default="", help="play only the sequences whose name matches this regular expression")
    common.add_argument("--parallel", type=int, default=24, help="sequences to play at a time (default: 24)")
    common.add_argument("--show", type=int, default=3, help="differences to print per sequence (default: 3)")
    live = argparse.ArgumentParser(add_help=False, parents=[common])
    live.add_argument("--vela-core", required=True, help="KubeVela's controller binary")
    live.add_argument("--chart", required=True, type=Path, help="directory of the vela-core chart")
    live.add_argument("--seed", type=int, default=1, help="seed of the sequences (default: 1)")
    live.add_argument("--sequences", type=int, default=50, help="number of sequences (default: 50)")
    parser = argparse.ArgumentParser(prog="compat/kubevela", description=__doc__)
    commands = parser.add_subparsers(required=True)
    sub = commands.add_parser("diff", parents=[live], help="play generated sequences with both controllers")
    sub.set_defaults(stages=[record, replay], file=None)
    sub = commands.add_parser("record", parents=[live], help="save generated sequences with vela-core's results")
    sub.set_defaults(stages=[record])
    sub.add_argument("file", type=Path, help="the case file to write")
    sub = commands.add_parser("replay", parents=[common], help="compare Stanchion with saved results")
    sub.set_defaults(stages=[replay])
    sub.add_argument("file", type=Path, nargs="?", default=RECORDED, help="a case file (default: the recorded cases)")
    return parser.parse_args()


def main() -> int:
    args = arguments()
    try:
        binary = built("STANCHION", "-p", "stanchion")
        with tempfile.TemporaryDirectory() as name:
            file = args.file or Path(name, "cases.jsonl")
            return int(sum(stage(args, binary, Path(name), file) for stage in args.stages) > 0)
    except (OSError, ValueError, subprocess.CalledProcessError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2


if __name__ == "__main__":
    sys.exit(main())
