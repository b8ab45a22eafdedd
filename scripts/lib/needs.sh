# shellcheck shell=bash
# Finds the prerequisites of tests. Source it from the repository's root.

# shellcheck source=cache.sh
source scripts/lib/cache.sh

# Where scripts/setup installs programs.
tools=$STANCHION_DEV_CACHE/tools
export PATH=$tools/runtimes/bin:$tools/test/bin:$tools/debian/bin:$PATH

# The oldest version of glibc that the portable binaries run on.
export OLDEST_GLIBC=2.17

# machine_of ARCH: prints the name that Rust and QEMU use for amd64 or arm64.
machine_of() { if [ "$1" = amd64 ]; then echo x86_64; else echo aarch64; fi; }

# has NEED: returns whether a prerequisite is available. Any name that is not listed here is a program.
has() {
    case $1 in
    "permission to mount a tmpfs") can_mount ;;
    "the corpus in STANCHION_SHARED") [ -d "${STANCHION_SHARED:-../shared}/conformance" ] ;;
    linux-x86_64) [ "$(uname -sm)" = "Linux x86_64" ] ;;
    emulated-node) [ -z "$(missing_of root linux-x86_64 tap-devices qemu-system-x86_64 mmdebstrap mke2fs python3 kubeadm)" ] ;;
    root) [ "$(id -u)" = 0 ] ;;
    tap-devices) unshare --net ip tuntap add tap0 mode tap 2>/dev/null ;;
    python3) python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null ;;
    python3-venv) has python3 && python3 -c 'import ensurepip' 2>/dev/null ;;
    node) reports_release 26 node --version ;;
    javac) reports_release 25 javac -version ;;
    mvn) has javac && command -v mvn >/dev/null ;;
    *" "*) echo "scripts/lib/needs.sh does not know the prerequisite \"$1\"" >&2 && return 1 ;;
    *) command -v "$1" >/dev/null ;;
    esac
}

# reports_release OLDEST COMMAND...: returns whether the first number that the command prints is at least OLDEST.
reports_release() { [[ $("${@:2}" 2>/dev/null) =~ [0-9]+ ]] && ((BASH_REMATCH[0] >= $1)); }

can_mount() {
    local directory status=0
    directory=$(mktemp -d)
    { mount -t tmpfs -o size=1m tmpfs "$directory" && umount "$directory"; } 2>/dev/null || status=1
    rmdir "$directory"
    return "$status"
}

# missing_of NEED...: prints those that are not available, separated by commas.
missing_of() {
    local need missing=
    for need in "$@"; do
        has "$need" || missing+=${missing:+, }$need
    done
    echo "$missing"
}
