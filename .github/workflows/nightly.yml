name: Nightly
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      budget:
        description: How long each part of the night may take
        default: 30m
      system:
        description: The module of another system, such as systems/etcd.ts

permissions: {}

jobs:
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
          system: ${{ inputs.system }}
          budget: ${{ inputs.budget }}
          shard: ${{ matrix.shard }}

  page:
    needs: runs
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { contents: read, issues: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: ./
        with: { merge: true }

  # A mistake in the Raft library that the swarm does not find fails the night.
  mutants:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Plant mistakes
        run: npm ci && npm run build && npm run mutants
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        if: ${{ !cancelled() }}
        with:
          name: mutants
          path: docs/mistakes.md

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
        run: npm ci && npm run build && npm run redis && node bench/packages/run.mjs
