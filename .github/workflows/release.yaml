# A tag vVERSION builds, tests and publishes a release. A manual run does the same, but publishes nothing.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    container: rust:1.100-bookworm
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
    - run: git config --global --add safe.directory "$PWD"
    - run: scripts/setup system
    - run: scripts/setup lint
    - run: scripts/test --lint --long

  linux:
    strategy:
      matrix:
        include:
        - {arch: amd64, runner: ubuntu-24.04}
        - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    container: rust:1.100-bookworm
    env:
      ARCH: ${{ matrix.arch }}
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
    - name: Install Valgrind and kubectl
      run: |
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends valgrind
        micromamba create -y -q -p "$RUNNER_TEMP/kubectl" --override-channels -c conda-forge kubernetes-client=1.33.4
    # conda-forge can be a version of LLVM behind Rust.
    - run: rustup toolchain install --profile minimal --component llvm-tools
    - run: packaging/build --arch "$ARCH" dist
    - run: KUBECTL=$RUNNER_TEMP/kubectl/bin/kubectl packaging/try dist/stanchion-*-linux-"$ARCH".tar.gz
    - name: Install the Debian package
      run: apt-get install -y ./dist/*.deb && stanchion version
    - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
      with:
        name: packages-linux-${{ matrix.arch }}
        path: dist/stanchion*
        if-no-files-found: error

  macos:
    runs-on: macos-15
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
    - name: Install Rust, GNU's tools and kubectl
      run: |
        rustup toolchain install --profile minimal
        brew install bash coreutils gnu-tar
        printf '%s/libexec/gnubin\n' "$(brew --prefix coreutils)" "$(brew --prefix gnu-tar)" >>"$GITHUB_PATH"
        micromamba create -y -q -p "$RUNNER_TEMP/kubectl" --override-channels -c conda-forge kubernetes-client=1.33.4
    - run: packaging/build dist
    - run: KUBECTL=$RUNNER_TEMP/kubectl/bin/kubectl packaging/try dist/stanchion-*-darwin-arm64.tar.gz
    - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
      with:
        name: packages-darwin-arm64
        path: dist/stanchion*
        if-no-files-found: error

  assemble:
    needs: [linux, macos]
    runs-on: ubuntu-24.04
    # The image's C library comes from this system's package sources.
    container: rust:1.100-bookworm
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        persist-credentials: false
    - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with:
        pattern: packages-*
        merge-multiple: true
        path: dist
    - run: scripts/setup python
    - run: source scripts/lib/needs.sh && packaging/assemble --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/releases/download/$GITHUB_REF_NAME" dist
    - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
      with:
        name: release
        path: dist
        compression-level: 0

  image:
    needs: assemble
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    steps:
    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with:
        name: release
    - name: Run the image
      run: |
        sudo apt-get update -qq
        sudo apt-get install -y -qq skopeo
        skopeo copy "oci-archive:$(echo stanchion-*-image.tar)" docker-archive:docker.tar:stanchion:test
        docker load --input docker.tar
        docker run --rm --entrypoint helm stanchion:test version
        docker run --detach --name server --publish 127.0.0.1:6443:6443 stanchion:test
        curl --fail --insecure --retry 30 --retry-all-errors --retry-delay 1 https://127.0.0.1:6443/readyz

  publish:
    if: github.event_name == 'push'
    needs: [test, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
    - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
      with:
        name: release
    - run: sha256sum --check SHA256SUMS
    # The file exists only if the tag matches the binary's version.
    - name: Push the image
      run: |
        version=${GITHUB_REF_NAME#v}
        skopeo login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
        skopeo copy --all --preserve-digests "oci-archive:stanchion-$version-image.tar" "docker://ghcr.io/${GH_REPO,,}:$version"
    - name: Create the release
      run: |
        notes="See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)."
        gh release create "$GITHUB_REF_NAME" --verify-tag --title "Stanchion ${GITHUB_REF_NAME#v}" --notes "$notes" ./*
