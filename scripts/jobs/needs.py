"""The prerequisites of jobs."""

import subprocess
from functools import cache


@cache
def has(need: str) -> bool:
    """Returns whether a prerequisite of scripts/lib/needs.sh is available."""
    return subprocess.run(["bash", "-c", 'source scripts/lib/needs.sh && has "$0"', need], check=False).returncode == 0
