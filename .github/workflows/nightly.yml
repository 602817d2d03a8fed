name: Nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      budget:
        description: The time budget of each shard
        default: 30m
      system:
        description: The module of another system, such as systems/etcd.ts

permissions: {}

jobs:
  slow-tests:
    uses: ./.github/workflows/slow-tests.yml
    permissions: { contents: read }

  runs:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    permissions: { contents: read }
    strategy:
      fail-fast: false
      matrix: { shard: [1/2, 2/2] }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./
        with:
          # Each system has its own ledger and issues.
          name: nightly${{ inputs.system && '-' }}${{ inputs.system }}
          system: ${{ inputs.system }}
          budget: ${{ inputs.budget }}
          shard: ${{ matrix.shard }}

  page:
    needs: runs
    if: ${{ always() }}
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { contents: read, issues: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 0 } # to list a new failure's commits
      - uses: ./
        with:
          name: nightly${{ inputs.system && '-' }}${{ inputs.system }}
          merge: true

  # Fails if a package that users install has a known vulnerability.
  audit:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Audit the runtime dependencies
        run: npm audit --omit=dev

  # Fails if the swarm does not kill a mutant of the Raft library.
  mutants:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Run mutation tests
        run: npm ci && npm run mutants

  # Fails if a peer is missing, or a ratio is worse by half than in bench/results.json on two nights in a row.
  benchmarks:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions: { contents: read }
    steps:
      # With the history, to build the simulator of the baseline's commit.
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 0 }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      # The ratios that were worse last night. If the cache loses them, a regression fails one night later.
      - uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: runs/worse-ratios.json
          key: benchmarks/${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: benchmarks/
      # The runner has Go, Rust and Chrome.
      - name: Run the benchmarks beside their peers
        run: |
          sudo apt-get update && sudo apt-get install -y --no-install-recommends etcd-server
          npm ci
          npm run bench -- --nightly runs/worse-ratios.json
        env: { RAFT_CHAOS_CHROMIUM: /usr/bin/google-chrome }
      - uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        if: ${{ !cancelled() }}
        with:
          path: runs/worse-ratios.json
          key: benchmarks/${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ !cancelled() }}
        with:
          name: benchmarks
          path: |
            docs/evidence.md
            bench/results.json

  # Fails if a known bug is no longer found, or a control is not valid.
  found:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Install the compiler for the simulated Redis, and micromamba for old versions of databases
        run: |
          sudo apt-get update && sudo apt-get install -y clang lld wasi-libc libclang-rt-dev-wasm32
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      - name: Reproduce known bugs
        run: npm ci && npm run redis && npm run verdicts -- found
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ !cancelled() }}
        with:
          name: found
          path: runs/found

  # Fails if a correct system is not valid, or a broken one is not invalid.
  accuracy:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    permissions: { contents: read }
    strategy:
      fail-fast: false
      matrix:
        include:
          - { suite: accuracy, shard: 1/5 }
          - { suite: accuracy, shard: 2/5 }
          - { suite: accuracy, shard: 3/5 }
          - { suite: accuracy, shard: 4/5 }
          - { suite: accuracy, shard: 5/5 }
          - { suite: recovery, shard: 1/1 }
          - { suite: short, shard: 1/1 }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Install PostgreSQL, and the compiler for the simulated Redis
        run: sudo apt-get update && sudo apt-get install -y postgresql clang lld wasi-libc libclang-rt-dev-wasm32
      - name: Check the verdicts of correct and broken systems
        env: { SUITE: "${{ matrix.suite }}", SHARD: "${{ matrix.shard }}" }
        run: npm ci && npm run redis && npm run verdicts -- "$SUITE" --shard "$SHARD"
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ failure() }}
        with:
          name: ${{ matrix.suite }}-${{ strategy.job-index }}
          path: runs/${{ matrix.suite }}

  # Simulated programs that use popular packages print what Node.js itself prints.
  packages:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions: { contents: read }
    strategy:
      fail-fast: false
      matrix: { node: [20, 22, 24, 26] }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: "${{ matrix.node }}", package-manager-cache: false }
      - name: Install the real databases, and the compiler for the simulated Redis
        run: sudo apt-get update && sudo apt-get install -y postgresql redis-server clang lld wasi-libc libclang-rt-dev-wasm32
      - name: Compare programs with simulated ones
        run: npm ci && npm run redis && npm run verdicts -- packages

  # Jobs, and faults in pods, on a real cluster of two nodes.
  kubernetes:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Install micromamba, which installs Kubernetes
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/
      - name: Test on Kubernetes
        run: npm ci && sudo env "PATH=$PATH" test/kubernetes/run.sh
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ failure() }}
        with:
          name: kubernetes
          path: runs/kubernetes
