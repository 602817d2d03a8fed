name: Nightly
# Together with weekly.yml, it leaves a private repository of a free account minutes for CI, which
# test/ci/workflows.test.ts checks. The longer suites are started by hand: suites.yml and slow-tests.yml.
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
    inputs:
      system:
        description: Another system, such as etcd, or the path of its module

permissions: { contents: read, issues: write }
# Two runs at once would overwrite each other's ledger.
concurrency: nightly-${{ inputs.system }}

jobs:
  nightly:
    runs-on: ubuntu-latest
    timeout-minutes: 28
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 0 } # to list a new failure's commits
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, package-manager-cache: false }
      - uses: ./
        with:
          # Each system has its own ledger and issues.
          name: nightly${{ inputs.system && '-' }}${{ inputs.system }}
          system: ${{ inputs.system }}
          budget: 18m
      - name: Audit the runtime dependencies
        if: ${{ !cancelled() }}
        run: npm audit --omit=dev
