# Tests each push. For a tag, it also builds the packages and the image, and attaches them to a draft of a release.
# The work is in scripts that run on any machine, and that the tests run too.
name: CI

on: [push, pull_request]

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: swift:6.3-bookworm
      # The tests make network namespaces, boot systemd, and start Docker. Overlay file systems need a /tmp that is none itself.
      options: --privileged --init --cgroupns host --volume /tmp --volume /var/tmp
    steps:
      - uses: actions/checkout@v4
      # The checkout belongs to another user than the container's root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

  build:
    if: github.ref_type == 'tag'
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
        artifact: [image, bookworm, jammy, noble, rhel-ubi9]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: Packaging/scripts/artifacts ${{ matrix.artifact }} "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.artifact }}-${{ matrix.runner }}
          path: ${{ runner.temp }}/release

  release:
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: ${{ runner.temp }}/release
          merge-multiple: true
      - run: Packaging/scripts/artifacts checksums "$RUNNER_TEMP/release"
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes "$RUNNER_TEMP"/release/*
        env:
          GH_TOKEN: ${{ github.token }}
