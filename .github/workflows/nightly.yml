# Each night, the checks of which CI runs only a quick part.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  part:
    runs-on: ubuntu-24.04
    # The scripts install Debian 12's packages, and set up containers and mounts.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --shm-size 4g
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        part: [ci, changes, controls, corpus, published, release, release-main, requests, search, slurm, stores]
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: ./.github/actions/toolchains
      - run: git config --global --add safe.directory "$PWD" && rustup component add clippy rustfmt
      - run: .ci/nightly ${{ matrix.part }}
