name: Release
# Publishes the version that `npm version` has tagged. CONTRIBUTING.md has the steps and the one-time setup.
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]

permissions: {}
concurrency: release

jobs:
  # Nothing is published until this job and the slow tests have passed.
  build:
    runs-on: ubuntu-26.04
    timeout-minutes: 20
    permissions: { contents: read }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, package-manager-cache: false }
      - name: Check that package.json and the changelog have this version
        run: |
          version=$(node -p 'require("./package.json").version')
          if [ "v$version" != "$GITHUB_REF_NAME" ] || ! grep "^## $version " CHANGELOG.md; then
            echo "::error::Delete this tag, and make it with: npm version ${GITHUB_REF_NAME#v}"
            exit 1
          fi
      - name: Install what compiles Redis
        run: sudo apt-get update -qq && sudo apt-get install -y -qq clang lld wasi-libc libclang-rt-dev-wasm32
      # npm refuses a package that does not name the repository of its provenance.
      - name: Make the packages
        run: |
          npm pkg set "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          npm ci && npm run packages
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

  # One job for each package, so that only those that failed are repeated.
  npm:
    needs: slow-tests
    runs-on: ubuntu-26.04
    timeout-minutes: 10
    permissions: { contents: read, id-token: write }
    # The owner can limit it to release tags, so that a changed copy of this workflow on a branch cannot publish.
    environment: npm
    strategy:
      fail-fast: false
      matrix: { package: [raft-chaos, raft-chaos-raft, raft-chaos-checker] }
    steps:
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, registry-url: "https://registry.npmjs.org", package-manager-cache: false }
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: packages, path: packages }
      # Only the first release needs the token. After it, npm trusts this workflow.
      - name: Stage a package, for a maintainer to approve
        env:
          PACKAGE: ${{ matrix.package }}
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
          # npm refuses provenance from a private repository.
          NPM_CONFIG_PROVENANCE: ${{ !github.event.repository.private }}
        run: npm stage publish "./packages/$PACKAGE-${GITHUB_REF_NAME#v}.tgz" --access public

  image:
    needs: slow-tests
    runs-on: ubuntu-26.04
    timeout-minutes: 15
    permissions: { contents: read, packages: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 26, package-manager-cache: false }
      - name: Build the agent
        run: npm ci
      - name: Log in to the container registry
        env: { TOKEN: "${{ github.token }}" }
        run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$TOKEN"
      # GitHub allows capitals in the names of repositories, and Docker does not.
      - name: Publish the agent's image
        env: { REGISTRY: ghcr.io }
        run: |
          image="$REGISTRY/${GITHUB_REPOSITORY,,}/agent:${GITHUB_REF_NAME#v}"
          node scripts/build-image.mjs agent "$image"
          docker push "$image"
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with: { name: packages, path: packages }
      - name: Publish the base of runner images
        env: { REGISTRY: ghcr.io }
        run: |
          image="$REGISTRY/${GITHUB_REPOSITORY,,}/runner:${GITHUB_REF_NAME#v}"
          node scripts/build-image.mjs runner "$image" "packages/raft-chaos-${GITHUB_REF_NAME#v}.tgz"
          docker push "$image"

  # Nothing waits for this job, because it fails until the owner has turned on Pages.
  site:
    needs: [npm, image]
    runs-on: ubuntu-26.04
    timeout-minutes: 15
    permissions: { pages: write, id-token: write }
    environment: { name: github-pages, url: "${{ steps.deploy.outputs.page_url }}" }
    steps:
      - uses: actions/deploy-pages@cd2ce8fcbc39b97be8ca5fce6e763baed58fa128 # v5.0.0
        id: deploy

  github:
    needs: [npm, image]
    runs-on: ubuntu-26.04
    timeout-minutes: 5
    permissions: { contents: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - name: Move the action's major tag, and create the release
        env: { GH_TOKEN: "${{ github.token }}" }
        run: |
          git push --force origin "HEAD:refs/tags/${GITHUB_REF_NAME%%.*}"
          changelog="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md"
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See [the changelog]($changelog)."
