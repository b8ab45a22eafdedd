#!/usr/bin/env python3
"""Measures how many operations of users each build of the simulator runs per second of CPU time."""

import argparse
import re
import resource
import subprocess


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", help="builds of simulate, such as target/simulation/simulate")
    parser.add_argument("--seeds", type=int, default=92)
    options = parser.parse_args()
    for program in options.programs:
        start = cpu_seconds()
        output = subprocess.check_output([program, "run", f"--seeds={options.seeds}", "--jobs=1", "--no-shrink"], text=True)
        seconds = cpu_seconds() - start
        # The server may reject an operation. The objects of a restore and of the fresh installation are no operations.
        operations = sum(int(count) for count in re.findall(r"^ *(\d+) (?:operation|rejected) (?!Restore)", output, re.MULTILINE))
        print(f"{program}: {operations / seconds:.0f} operations per second, {seconds / options.seeds:.2f} s per seed")


if __name__ == "__main__":
    main()
