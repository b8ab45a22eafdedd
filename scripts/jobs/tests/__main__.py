"""Runs the runner's own tests as a job."""

import sys
import unittest

result = unittest.TextTestRunner(sys.stdout).run(unittest.defaultTestLoader.discover("scripts/jobs/tests", top_level_dir="scripts"))
failed = len(result.failures) + len(result.errors)
print(f"# {max(0, result.testsRun - failed)} passed, {failed} failed")
sys.exit(failed > 0 or result.testsRun == 0)
