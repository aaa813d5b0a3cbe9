# Builds and tests the archive, the wheel and the npm package of each platform. They are kept as artifacts, not published.
name: Release
on:
  push:
    tags: ['v*']
  workflow_dispatch:
permissions:
  contents: read
jobs:
  full:
    uses: ./.github/workflows/full.yml
  packages:
    needs: full
    strategy:
      fail-fast: false
      matrix:
        # A binary may need the glibc that it was built with, and Debian 12's is older than the runner's.
        include:
          - { platform: linux-x64, runner: ubuntu-24.04, container: 'rust:1.100-bookworm' }
          - { platform: linux-arm64, runner: ubuntu-24.04-arm, container: 'rust:1.100-bookworm' }
          - { platform: darwin-arm64, runner: macos-15, container: '' }
    runs-on: ${{ matrix.runner }}
    container: ${{ matrix.container }}
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with: { node-version: 26 }
      - if: runner.os == 'Linux'
        run: apt-get update -qq && apt-get install -qq --yes --no-install-recommends python3-pip python3-venv
      - if: runner.os == 'macOS'
        run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - run: deploy/release
      - run: SUNDOG_PROGRAM=$PWD/target/shipped/sundog SUNDOG_RELEASE=$PWD/target/dist tests/clients/run release
      - uses: actions/upload-artifact@v7
        with:
          name: sundog-${{ matrix.platform }}
          path: target/dist
          if-no-files-found: error
