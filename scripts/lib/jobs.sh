# shellcheck shell=bash
# Runs test jobs in parallel, and reports what passed, failed and was skipped. Source it from the repository's root.
#
# A job ends its output with `# N passed, N failed`. It reports a test that it cannot run as `# skipped NAME: REASON`.
# STANCHION_JOBS sets the number of concurrent jobs. With STANCHION_STRICT=1, a skipped test counts as a failure.

# shellcheck source=needs.sh
source scripts/lib/needs.sh

# One more than there are cores, because the jobs often wait.
job_limit=${STANCHION_JOBS:-$(($(getconf _NPROCESSORS_ONLN) + 1))}
job_logs=$(mktemp -d)
job_count=0
job_filters=()
trap 'rm -rf "$job_logs"' EXIT
trap 'kill $(jobs -p) 2>/dev/null; exit 130' INT TERM

# Returns whether a name contains one of job_filters. Without filters, every name does.
is_selected() {
    local filter
    [ ${#job_filters[@]} != 0 ] || return 0
    for filter in "${job_filters[@]}"; do
        [[ $1 != *"$filter"* ]] || return 0
    done
    return 1
}

# job NAME NEEDS COMMAND...: starts a job when a slot is free. NEEDS is a list of the prerequisites in needs.sh.
job() {
    local name=$1 missing log
    is_selected "$name" || return 0
    # shellcheck disable=SC2086 # The list is split on purpose.
    missing=$(missing_of $2)
    log=$job_logs/$((job_count += 1)).log
    shift 2
    if [ -n "$missing" ]; then
        echo "# skipped $name: needs $missing" >"$log"
        return 0
    fi
    while [ "$(jobs -pr | wc -l)" -ge "$job_limit" ]; do sleep 0.1; done
    run_job "$name" "$log" "$@" &
}

# exclusive_job NAME NEEDS COMMAND...: like job, but no other job runs at the same time.
exclusive_job() {
    wait
    job "$@"
    wait
}

run_job() {
    local name=$1 log=$2 start=$SECONDS status=0 passed failed limit=()
    shift 2
    ! has timeout || limit=(timeout 1800)
    ${limit[@]+"${limit[@]}"} "$@" >"$log" 2>&1 </dev/null || status=$?
    read -r passed failed < <(sed -n 's/^# \([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$log" | tail -n 1) || failed=1
    # A job that crashes counts as one failure.
    [ "$status" = 0 ] || [ "$failed" != 0 ] || failed=1
    echo "${passed:-0} $failed" >"$log.count"
    if [ "$failed" = 0 ]; then
        printf 'ok      %-44s %4d tests %4d s\n' "$name" "$passed" $((SECONDS - start))
    else
        { echo "failed  $name" && grep -m 3 -A 12 -E '^ *not ok|panicked at' "$log" | cut -c 1-200; } >"$log.failed" || true
        printf 'FAILED  %s\n%s\n' "$name" "$(grep -vE '^ok - |^test .* \.\.\. ok$' "$log" | sed 's/^/    /')"
    fi
}

# finish_jobs: waits, lists what was skipped, and prints the total as the last line. Fails if a test failed.
finish_jobs() {
    local passed failed skipped
    wait
    [ "$job_count" != 0 ] || { echo "no job matches: ${job_filters[*]}" >&2 && return 2; }
    cat "$job_logs"/*.log | sed -n 's/^# skipped /skipped /p' | tee "$job_logs/skipped"
    skipped=$(($(wc -l <"$job_logs/skipped")))
    # A long log is often cut to its end, so the failures are repeated here.
    find "$job_logs" -name '*.failed' -exec cat {} +
    echo 0 0 >"$job_logs/none.count"
    read -r passed failed < <(awk '{ passed += $1; failed += $2 } END { print passed, failed }' "$job_logs"/*.count)
    if [ "$skipped" != 0 ] && [ "${STANCHION_STRICT:-}" = 1 ]; then
        echo "STANCHION_STRICT=1 counts each skip as a failure"
        failed=$((failed + skipped)) skipped=0
    fi
    echo "$passed passed, $failed failed, $skipped skipped"
    [ "$failed" = 0 ]
}
