"""Selects and runs the jobs of scripts/check, scripts/test, clients/run and .ci/run.

`catalog` lists the jobs, `selection` decides which are due, and `scheduler` runs them. CONTRIBUTING.md describes their use.
"""
