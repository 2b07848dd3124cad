name: Set up
description: Installs Python, the Rust toolchain of rust-toolchain.toml, and the programs that the tests need.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v7
      with:
        python-version: "3.11"
    # The runner has Chromium, npm, Maven, Go, Helm and systemd already.
    - shell: bash
      run: |
        rustup toolchain install
        sudo apt-get update
        sudo apt-get install --yes librocksdb-dev libclang-dev prometheus
    - uses: Swatinem/rust-cache@v2
