name: Long checks

on:
  schedule:
    - cron: '17 2 * * 6' # Saturdays
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - id: list
        shell: bash # With pipefail.
        run: .ci/long --list | jq --raw-input --null-input --raw-output '"parts=\([inputs])"' >>"$GITHUB_OUTPUT"

  long:
    name: ${{ matrix.part }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-latest
    timeout-minutes: 360 # GitHub's limit.
    # The script installs packages of Debian. Tests create network namespaces and mount small disks.
    # Chromium needs more shared memory than Docker's default.
    container:
      image: rust:1.100-bookworm
      options: --init --privileged --shm-size=1g
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The releases are built from the history.
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: rustup component add clippy llvm-tools rustfmt
      - run: rustup target add wasm32-unknown-unknown x86_64-pc-windows-gnu aarch64-apple-darwin thumbv7em-none-eabihf
      - run: .ci/long ${{ matrix.part }}
