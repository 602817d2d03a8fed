name: Weekly
# The slow tests at their usual scale, in one job of about 100 minutes. slow-tests.yml takes far more.
on:
  schedule:
    - cron: "43 2 * * 0"
  workflow_dispatch:

permissions: { contents: read }

jobs:
  slow-tests:
    runs-on: ubuntu-26.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false, fetch-depth: 0 } # to test upgrades from the previous release
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, package-manager-cache: false }
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        with: { go-version: "1.27", cache: false }
      # As root, because the setup installs packages and some tests mount file systems.
      - name: Run the slow tests
        run: |
          sudo env "PATH=$PATH" .ci/setup
          sudo env "PATH=$PATH" npm ci
          sudo env "PATH=$PATH" CI=true npm run test:slow
