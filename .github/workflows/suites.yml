name: Suites
# The suites that take up to hours, started by hand. test/verdicts/README.md describes the first five.
run-name: ${{ inputs.suite }}
on:
  workflow_dispatch:
    inputs:
      suite:
        description: The suite
        type: choice
        options: [short, accuracy, recovery, packages, found, mutants, benchmarks, kubernetes, site]

permissions: { contents: read }

jobs:
  suite:
    runs-on: ubuntu-26.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        shard: ${{ fromJSON(inputs.suite == 'accuracy' && '[1, 2, 3, 4, 5]' || '[1]') }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 0 } # the benchmarks build their baseline's commit
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, package-manager-cache: false }
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with: { go-version: "1.27", cache: false }
      # micromamba installs Kubernetes and old versions of databases.
      - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
        with: { init-shell: none, generate-run-shell: false }
      # The runner has Rust and Chrome.
      - name: Install the tools of the suites
        run: |
          sudo apt-get update
          sudo apt-get install -y postgresql redis-server etcd-server clang lld wasi-libc libclang-rt-dev-wasm32
          sudo systemctl stop etcd redis-server
          npm ci && npm run redis
      - name: Run the suite
        env:
          SUITE: ${{ inputs.suite }}
          SHARD: ${{ matrix.shard }}/${{ strategy.job-total }}
          RAFT_CHAOS_CHROMIUM: /usr/bin/google-chrome
        run: |
          case $SUITE in
            mutants) npm run mutants ;;
            # A regression counts only if it shows twice in a row.
            benchmarks) for _ in 1 2; do npm run bench -- --nightly runs/worse-ratios.json; done ;;
            kubernetes) sudo env "PATH=$PATH" test/kubernetes/run.sh ;;
            site) npm run docs ;;
            *) npm run verdicts -- "$SUITE" --shard "$SHARD" ;;
          esac
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ !cancelled() }}
        with:
          name: ${{ inputs.suite }}-${{ matrix.shard }}
          path: |
            runs
            bench/results.json
            docs/evidence.md
          retention-days: 14
