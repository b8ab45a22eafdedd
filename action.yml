name: stanchion check
description: Validate Kubernetes manifests, kustomizations and charts as the API server would, without a cluster.
branding: {icon: check-circle, color: blue}

inputs:
  paths:
    description: Files and directories, one per line. If empty, the paths of the configuration file.
    default: .
  args:
    description: Further flags of `stanchion check`, separated by white space.
  working-directory:
    description: The directory to run in. Annotations are attached to files only if it is the root of the repository.
    default: .

runs:
  using: composite
  steps:
  - id: source
    name: Look for stanchion
    shell: bash
    run: |
      if ! command -v stanchion >/dev/null; then
        digest=$(cd "$GITHUB_ACTION_PATH" && find Cargo.* crates -type f -print0 | sort -z | xargs -0 cat | git hash-object --stdin)
        echo "digest=$digest" >>"$GITHUB_OUTPUT"
        echo "$RUNNER_TEMP/stanchion/bin" >>"$GITHUB_PATH"
      fi
  - id: cache
    if: steps.source.outputs.digest
    uses: actions/cache/restore@v4
    with:
      path: ${{ runner.temp }}/stanchion
      key: stanchion-${{ runner.os }}-${{ runner.arch }}-${{ steps.source.outputs.digest }}
  - name: Build stanchion
    if: steps.source.outputs.digest && steps.cache.outputs.cache-hit != 'true'
    shell: bash
    run: cd "$GITHUB_ACTION_PATH" && cargo install --locked --path crates/stanchion --root "$RUNNER_TEMP/stanchion"
  # Saved before the check, so that a failing check does not lose the build.
  - if: steps.source.outputs.digest && steps.cache.outputs.cache-hit != 'true'
    uses: actions/cache/save@v4
    with:
      path: ${{ runner.temp }}/stanchion
      key: ${{ steps.cache.outputs.cache-primary-key }}
  - name: Check
    shell: bash
    working-directory: ${{ inputs.working-directory }}
    env:
      CHECK_PATHS: ${{ inputs.paths }}
      CHECK_ARGS: ${{ inputs.args }}
    run: |
      paths=()
      while IFS= read -r path; do
        if [ -n "$path" ]; then paths+=("$path"); fi
      done <<<"$CHECK_PATHS"
      read -r -d '' -a flags <<<"$CHECK_ARGS" || true
      exec stanchion check --output github "${flags[@]}" -- "${paths[@]}"
