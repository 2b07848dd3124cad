name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  matrix:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      jobs: ${{ steps.list.outputs.jobs }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - id: list
        run: echo "jobs=$(python3 tools/suites.py nightly "$GITHUB_RUN_NUMBER")" >> "$GITHUB_OUTPUT"

  suite:
    needs: matrix
    name: make ${{ matrix.make }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        make: ${{ fromJSON(needs.matrix.outputs.jobs) }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - uses: mamba-org/setup-micromamba@v2
      # For the suites applications, platforms and chart.
      - run: sudo apt-get install --yes redis-server nats-server qemu-user libc6-arm64-cross
      - run: |
          micromamba create --yes --prefix "$RUNNER_TEMP/kubernetes" --channel conda-forge kubernetes-server etcd
          echo "$RUNNER_TEMP/kubernetes/bin" >> "$GITHUB_PATH"
      - run: make ${{ matrix.make }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.make }}
          path: |
            reports
            target/campaign
            target/chaos
            target/fuzz/*-crash-*
            target/fuzz/*.log
            target/log

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny@0.19.0
      - run: rustup toolchain install
      - run: cargo deny --locked check advisories
