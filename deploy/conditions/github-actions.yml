# Runs an app's tests under faults on eight machines. Copy it to .github/workflows/, and set the repository variable
# SUNDOG_GIT to Sundog's Git URL.
name: Production conditions
on: [push, pull_request]
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-24.04
    steps:
      - id: sundog
        run: echo "commit=$(git ls-remote "$SUNDOG_GIT" HEAD | cut -f1)" >>"$GITHUB_OUTPUT"
        env: {SUNDOG_GIT: "${{ vars.SUNDOG_GIT }}"}
      - id: cache
        uses: actions/cache@v5
        with: {path: bin/sundog, key: "sundog-${{ steps.sundog.outputs.commit }}"}
      - if: steps.cache.outputs.cache-hit != 'true'
        run: rustup install 1.100 && cargo +1.100 install --locked --root . --git "$SUNDOG_GIT" --rev "$COMMIT" sundog-validator
        env: {SUNDOG_GIT: "${{ vars.SUNDOG_GIT }}", COMMIT: "${{ steps.sundog.outputs.commit }}"}
      - uses: actions/upload-artifact@v7
        with: {name: sundog, path: bin/sundog}

  test:
    needs: build
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with: {node-version: 26}
      - uses: actions/download-artifact@v8
        with: {name: sundog, path: "${{ runner.temp }}"}
      - run: sudo install "$RUNNER_TEMP/sundog" /usr/local/bin/ && npm ci
      - run: sundog test --budget 600 --shard ${{ matrix.shard }}/${{ strategy.job-total }} --report reports -- npm test
      - if: always()
        uses: actions/upload-artifact@v7
        with: {name: "shard-${{ matrix.shard }}", path: reports}

  merge:
    needs: [build, test]
    if: ${{ !cancelled() && needs.build.result == 'success' }}
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/download-artifact@v8
        with: {path: artifacts}
      - run: chmod +x artifacts/sundog/sundog && artifacts/sundog/sundog merge artifacts
      - if: always()
        uses: actions/upload-artifact@v7
        with: {name: report, path: artifacts/report.*}
