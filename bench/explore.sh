#!/usr/bin/env bash
# Times `stanchion explore` with its defaults on three steps of the correct operator in clients/explore. $STANCHION is the binary.
set -euo pipefail

stanchion=$(realpath "${STANCHION:-target/packaged/stanchion}")
cd "$(dirname "$0")/../clients/explore"
TIMEFORMAT='%0R s elapsed; CPU time of all processes: %0U s user, %0S s system'
time "$stanchion" explore --setup crd.yaml --operator 'exec ./databases.py' small.yaml large.yaml delete:large.yaml
