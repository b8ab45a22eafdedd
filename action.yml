name: stanchion check
description: Validate Kubernetes manifests, kustomizations and charts as the API server would, without a cluster.
branding: {icon: check-circle, color: blue}

inputs:
  paths:
    description: Files and directories, one per line. If empty, the paths of the configuration file.
    default: .
  args:
    description: Further flags of `stanchion check`, separated by white space.
  base:
    description: A Git revision to compare with, such as the base commit of a pull request. Only new findings then fail, and the job summary lists the changes.
  pull-charts:
    description: Whether to download the remote Helm charts first, so that their releases are validated.
    default: "false"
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
        digest=$(cd "$GITHUB_ACTION_PATH" && find Cargo.* rust-toolchain.toml crates -type f -print0 | sort -z | xargs -0 cat | { sha256sum 2>/dev/null || shasum -a 256; } | cut -c1-40)
        echo "digest=$digest" >>"$GITHUB_OUTPUT"
        echo "rust=$(sed -n 's/^channel = "\(.*\)"/\1/p' "$GITHUB_ACTION_PATH/rust-toolchain.toml")" >>"$GITHUB_OUTPUT"
        echo "rustup=$(command -v rustup)" >>"$GITHUB_OUTPUT"
        echo "$RUNNER_TEMP/stanchion/bin" >>"$GITHUB_PATH"
      fi
  - id: cache
    if: steps.source.outputs.digest
    uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
    with:
      path: ${{ runner.temp }}/stanchion
      key: stanchion-${{ runner.os }}-${{ runner.arch }}-${{ steps.source.outputs.digest }}
  # This changes the default toolchain, so it runs only where there is none.
  - if: steps.source.outputs.digest && steps.cache.outputs.cache-hit != 'true' && !steps.source.outputs.rustup
    uses: dtolnay/rust-toolchain@3c5f7ea28cd621ae0bf5283f0e981fb97b8a7af9 # master, 2026-03-27
    with:
      toolchain: ${{ steps.source.outputs.rust }}
  - name: Build stanchion
    if: steps.source.outputs.digest && steps.cache.outputs.cache-hit != 'true'
    shell: bash
    env:
      RUST: ${{ steps.source.outputs.rust }}
    run: |
      for program in cc make; do
        command -v "$program" >/dev/null || { echo "::error::building stanchion needs $program on the runner"; exit 1; }
      done
      rustup toolchain install "$RUST" --profile minimal --no-self-update
      cd "$GITHUB_ACTION_PATH"
      rustup run "$RUST" cargo install --locked --path crates/stanchion --root "$RUNNER_TEMP/stanchion"
  # Saved before the check, so that a failing check does not lose the build.
  - if: steps.source.outputs.digest && steps.cache.outputs.cache-hit != 'true'
    uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
    with:
      path: ${{ runner.temp }}/stanchion
      key: ${{ steps.cache.outputs.cache-primary-key }}
  - name: Check
    shell: bash
    working-directory: ${{ inputs.working-directory }}
    env:
      CHECK_PATHS: ${{ inputs.paths }}
      CHECK_ARGS: ${{ inputs.args }}
      CHECK_BASE: ${{ inputs.base }}
      CHECK_PULL: ${{ inputs.pull-charts }}
    run: |
      paths=()
      while IFS= read -r path; do
        if [ -n "$path" ]; then paths+=("$path"); fi
      done <<<"$CHECK_PATHS"
      read -r -d '' -a flags <<<"$CHECK_ARGS" || true
      base=()
      if [ -n "$CHECK_BASE" ]; then
        if ! git rev-parse --quiet --verify --end-of-options "$CHECK_BASE^{commit}" >/dev/null; then
          depth=()
          if [ "$(git rev-parse --is-shallow-repository)" = true ]; then depth=(--depth=1); fi
          git fetch --quiet --no-tags "${depth[@]}" -- origin "${CHECK_BASE#origin/}"
          CHECK_BASE=FETCH_HEAD
        fi
        base=("--base=$CHECK_BASE")
        flags+=("--summary=$GITHUB_STEP_SUMMARY")
      fi
      # The flags that select and build the input also decide which charts are needed.
      shared=()
      for ((index = 0; index < ${#flags[@]}; index++)); do
        case ${flags[index]%%=*} in
        --remote-bases | --no-build-cache) shared+=("${flags[index]}") ;;
        -f | --filename | --config | --exclude | --skip-kinds | --variable | --values | --build-timeout | --cache-dir)
          shared+=("${flags[index]}")
          if [[ ${flags[index]} != *=* ]]; then shared+=("${flags[++index]}"); fi
          ;;
        esac
      done
      pull() { stanchion charts pull "$@" "${shared[@]}" -- "${paths[@]}"; }
      status=0
      # A change can repair a chart that only the base needs, and the review then reports that it was not compared.
      if [ "$CHECK_PULL" = true ]; then pull "${base[@]}" || { [ -n "$CHECK_BASE" ] && pull; } || status=1; fi
      stanchion check --output github "${base[@]}" "${flags[@]}" -- "${paths[@]}"
      exit "$status"
