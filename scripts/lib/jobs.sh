# shellcheck shell=bash
# Starts the runner in scripts/jobs. Source it from the repository's root.

# shellcheck source=needs.sh
source scripts/lib/needs.sh

# run_jobs COMMAND ARGUMENT...: replaces the shell with the runner.
run_jobs() {
    has python3 || { echo "install Python 3.15 first, or run scripts/setup python" >&2 && exit 2; }
    PYTHONPATH=$PWD/scripts PYTHONDONTWRITEBYTECODE=1 exec python3 -m jobs "$@"
}

# set_up TASK ARGUMENT...: installs the prerequisites of a task, unless the arguments only request information.
set_up() {
    [[ " ${*:2} " =~ \ (-h|--help|--list)\  ]] || scripts/setup "$1"
}
