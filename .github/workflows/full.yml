# The tiers of `scripts/test full` that test.yml leaves out, among them new seeds. Each is a job of its own, since
# together they take longer than a job may.
name: full
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  tier:
    strategy:
      fail-fast: false
      matrix:
        tier: [foreign, links, coverage, sanitizers, mutants, fuzz, seeds]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: debian:12
      options: --privileged --init --shm-size=8g
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: ./.github/actions/toolchain
      - run: scripts/test ${{ matrix.tier }}
