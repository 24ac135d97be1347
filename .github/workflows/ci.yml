# Tests each push, and builds its packages and its image. For a tag such as v1.2.3, it attaches them to a draft of a release.
# The work is in scripts that run on any machine, and that the tests run too.
name: CI

on: [push, pull_request]

permissions:
  contents: read

env:
  VIPD_TAG: ${{ github.ref_type == 'tag' && github.ref_name || '' }}
  VIPD_HOMEPAGE: ${{ github.server_url }}/${{ github.repository }}
  VIPD_MAINTAINER: ${{ github.repository_owner }}@users.noreply.github.com
  VIPD_IMAGE: ghcr.io/${{ github.repository }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # The tests make network namespaces, boot systemd, and start Docker. Overlay file systems need a /tmp that is none itself.
      options: --privileged --init --cgroupns host --volume /tmp --volume /var/tmp
    steps:
      - uses: actions/checkout@v5
      # The checkout belongs to another user than the container's root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # The first tutorial's test needs Traefik, which Debian does not have. The tests install it with micromamba.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # The runner's AppArmor forbids user namespaces, also in this container. The test of a rehearsal without root needs them.
      - run: echo 0 >/proc/sys/kernel/apparmor_restrict_unprivileged_userns
      - run: .ci/run

  # Package.swift claims this version, and all other jobs use a newer one.
  oldest-swift:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: swift:6.2-bookworm
    steps:
      - uses: actions/checkout@v5
      - run: Packaging/scripts/dependencies build
      - run: Packaging/scripts/swift-build --product vipd

  # An early warning about a new compiler. A release does not wait for it.
  latest-swift:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    continue-on-error: true
    container:
      image: swift:latest
      options: --privileged --init --cgroupns host --volume /tmp --volume /var/tmp
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: Packaging/rehearse
      - run: Tests/run

  build:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        artifact: [deb, image, rpm]
    # A release is made without the RPM if that fails.
    continue-on-error: ${{ matrix.artifact == 'rpm' }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: Packaging/scripts/artifacts ${{ matrix.artifact }} "$RUNNER_TEMP/release"
      # The tests boot a package of their own build. This is the one that users get.
      - name: Install the package on Debian 12 and 13
        if: matrix.artifact == 'deb'
        run: |
          for version in 12 13; do
            docker run --rm --volume "$RUNNER_TEMP/release:/release:ro" "debian:$version" sh -ec '
              apt-get update
              apt-get install --yes /release/*.deb
              vipctl init 192.0.2.10/24 --nodes 192.0.2.11,192.0.2.12'
          done
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.artifact }}-${{ matrix.runner }}
          path: ${{ runner.temp }}/release

  release:
    if: github.ref_type == 'tag'
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          path: ${{ runner.temp }}/release
          merge-multiple: true
      - run: Packaging/scripts/artifacts checksums "$RUNNER_TEMP/release"
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes "$RUNNER_TEMP"/release/*
        env:
          GH_TOKEN: ${{ github.token }}
