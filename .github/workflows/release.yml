name: Release
# The logic is in scripts/release.mjs, and CONTRIBUTING.md has the one-time setup.
run-name: Release ${{ inputs.version }}
on:
  workflow_dispatch:
    inputs:
      version: { description: "The version to release, such as 1.2.3", required: true }

permissions: {}
concurrency: release

jobs:
  # Nothing is pushed or published until this job and the slow tests have passed.
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Set the version
        env: { VERSION: "${{ inputs.version }}" }
        run: node scripts/release.mjs prepare "$VERSION"
      - name: Install what compiles Redis
        run: sudo apt-get update -qq && sudo apt-get install -y -qq clang lld wasi-libc libclang-rt-dev-wasm32
      - name: Make the packages
        run: node scripts/release.mjs pack
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with: { name: packages, path: packages/*.tgz, retention-days: 30 }
      - name: Build the site
        run: DOCS_BASE="/${GITHUB_REPOSITORY#*/}/" npm run docs
      - uses: actions/upload-pages-artifact@fc324d3547104276b827a68afc52ff2a11cc49c9 # v5.0.0
        with: { path: docs/.vitepress/dist, retention-days: 30 }

  slow-tests:
    needs: build
    uses: ./.github/workflows/slow-tests.yml
    permissions: { contents: read }

  # This job makes the commit itself, so that no dependency ever runs with write access to the repository.
  push:
    needs: slow-tests
    runs-on: ubuntu-latest
    timeout-minutes: 5
    permissions: { contents: write }
    outputs: { commit: "${{ steps.push.outputs.commit }}" }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { fetch-depth: 0 }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Push the release commit
        id: push
        env: { VERSION: "${{ inputs.version }}" }
        run: node scripts/release.mjs prepare "$VERSION" && node scripts/release.mjs push

  npm:
    needs: push
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions: { contents: read, id-token: write }
    # Limited to the default branch, so that a changed copy of this workflow on another branch cannot publish.
    environment: npm
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { ref: "${{ needs.push.outputs.commit }}", persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, registry-url: "https://registry.npmjs.org", package-manager-cache: false }
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: packages, path: packages }
      # Only the first release needs the token. After it, npm trusts this workflow.
      - name: Publish the packages
        env: { NPM_CONFIG_PROVENANCE: "true", NODE_AUTH_TOKEN: "${{ secrets.NPM_TOKEN }}" }
        run: node scripts/release.mjs npm

  image:
    needs: push
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { ref: "${{ needs.push.outputs.commit }}", persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Build the agent
        run: npm ci && npm run build
      - name: Log in to the container registry
        env: { TOKEN: "${{ github.token }}" }
        run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
      - name: Publish the agent's image
        env: { REGISTRY: ghcr.io }
        run: node scripts/release.mjs image "$REGISTRY/$GITHUB_REPOSITORY/agent"
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: packages, path: packages }
      - name: Publish the base of runner images
        env: { REGISTRY: ghcr.io }
        run: node scripts/release.mjs runner "$REGISTRY/$GITHUB_REPOSITORY/runner"

  site:
    needs: [npm, image]
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { pages: write, id-token: write }
    environment: { name: github-pages, url: "${{ steps.deploy.outputs.page_url }}" }
    steps:
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
        id: deploy

  github:
    needs: [push, site]
    runs-on: ubuntu-latest
    timeout-minutes: 5
    permissions: { contents: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { ref: "${{ needs.push.outputs.commit }}" }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, package-manager-cache: false }
      - name: Create the tags and the release
        env: { GITHUB_TOKEN: "${{ github.token }}" }
        run: node scripts/release.mjs github
