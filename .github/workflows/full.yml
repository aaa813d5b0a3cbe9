# Runs every part of `.ci/full` each night, and before a release. The part `stranger` installs the newest stable Rust.
name: Full
on:
  schedule:
    - cron: '17 3 * * *'
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/ci.yml
  part:
    strategy:
      fail-fast: false
      matrix:
        part: [slow, combinations, clients, surfpool, searches, mutants, deny, macos, arm, kubernetes, stranger]
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v6
        with: { fetch-depth: 0 } # The slow tests upgrade from an earlier commit.
      - uses: actions/setup-node@v6
        with: { node-version: 26 }
      - run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt && rustup default 1.100
      - if: matrix.part == 'deny'
        run: cargo install --locked cargo-deny@^0.19
      # This part runs its localnet in a user namespace, which Ubuntu restricts by default.
      - if: matrix.part == 'arm'
        run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      # The runner has Docker, kubectl and Helm. The part creates its own cluster.
      - if: matrix.part == 'kubernetes'
        uses: helm/kind-action@v1
        with: { install_only: true }
      - run: .ci/full ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: failed-${{ matrix.part }}
          path: |
            target/full
            target/shrunk.toml
            target/failed-combinations
