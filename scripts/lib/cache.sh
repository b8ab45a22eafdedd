# shellcheck shell=bash
# Names the directory for tools, other projects' builds and the record of passed jobs. All checkouts share it.
# Source this file before changing HOME.

export STANCHION_DEV_CACHE=${STANCHION_DEV_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/stanchion-dev}
[[ $STANCHION_DEV_CACHE == /* ]] || STANCHION_DEV_CACHE=$PWD/$STANCHION_DEV_CACHE

# cached_venv NAME REQUIREMENTS: prints the path of a Python environment with those packages, and creates it if they or Python have changed.
cached_venv() {
    local venv=$STANCHION_DEV_CACHE/python/$1
    mkdir -p "${venv%/*}"
    (
        flock 9
        wanted=$(python3 --version && cat "$2") || exit
        [ "$wanted" != "$(cat "$venv/installed" 2>/dev/null)" ] || exit 0
        python3 -m venv --clear "$venv" && "$venv/bin/pip" install --quiet --disable-pip-version-check -r "$2" && echo "$wanted" >"$venv/installed"
    ) 9>"$venv.lock" >&2 || return
    echo "$venv"
}

# cached_npm NAME PACKAGE_JSON: prints the path of a directory with those packages, and installs them if they have changed.
cached_npm() {
    local place=$STANCHION_DEV_CACHE/npm/$1
    mkdir -p "$place"
    (
        flock 9
        ! cmp -s "$2" "$place/installed.json" || exit 0
        cp "$2" "$place/package.json" && cd "$place" && npm install --silent --no-audit --no-fund --ignore-scripts && cp package.json installed.json
    ) 9>"$place.lock" >&2 || return
    echo "$place"
}
