name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  campaign:
    name: make ${{ matrix.make }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        make:
          - campaign MINUTES=60
          - chaos
          - drivers-all
          - every-path
          - failover
          - fuzz MINUTES=30
          - fuzz-parsers MINUTES=3
          - interleavings
          - log
          - metamorphic SECONDS=3600
          - rebuild
          - resource-attacks
          - sim
          - tck
          - test-rocksdb
          - unseen CHECKS=100000
          - upgrade
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      # A campaign counts up from its seed, so the seeds of two nights are far apart.
      - run: make ${{ matrix.make }} SEED=${{ github.run_number }}000000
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
