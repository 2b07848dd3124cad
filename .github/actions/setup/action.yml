name: Set up
description: Installs Python, Node.js, the Rust toolchain of rust-toolchain.toml, and the programs that the tests need.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v7
      with:
        python-version-file: .python-version
    - uses: actions/setup-node@v6
      with:
        node-version: 26
    # The runner has Chromium, Maven, Go, Helm and systemd already.
    - shell: bash
      run: |
        rustup toolchain install
        sudo apt-get update
        sudo apt-get install --yes librocksdb-dev libclang-dev prometheus
    - uses: Swatinem/rust-cache@v2
