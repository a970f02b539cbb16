name: Set up
description: Installs the Rust that Cargo.toml names and micromamba, and restores the compiled dependencies.

inputs:
  cache:
    description: Whether the job builds the tests. Any other would save a cache without their dependencies.
    default: "true"

runs:
  using: composite
  steps:
    # There is no rust-toolchain.toml: with one, rustup downloads that version even where `stable` is the very same.
    - name: Install Rust
      shell: bash
      run: |
        version=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
        rustup toolchain install "$version" --profile minimal --component clippy,rustfmt
        rustup default "$version"

    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version

    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none

    - uses: Swatinem/rust-cache@v2
      if: inputs.cache == 'true'
      with:
        shared-key: dev
        save-if: ${{ github.ref == 'refs/heads/main' }}

    # Sandboxes and the tests of stored data need user namespaces, which Ubuntu restricts.
    - name: Allow user namespaces
      if: runner.os == 'Linux'
      shell: bash
      run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
