name: Release
on:
  release: { types: [published] }

permissions: {}

jobs:
  long-tests:
    uses: ./.github/workflows/long-tests.yml
    permissions: { contents: read }

  # npm knows this workflow as the trusted publisher of each package, so there is no token to keep.
  npm:
    needs: long-tests
    runs-on: ubuntu-latest
    timeout-minutes: 15
    permissions: { contents: read, id-token: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with: { persist-credentials: false }
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with: { node-version: 24, registry-url: "https://registry.npmjs.org", package-manager-cache: false }
      - name: Compare the tag with the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      # npm refuses a package that does not name the repository of its provenance.
      - name: Name the repository
        run: npm pkg set "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - name: Install what compiles Redis
        run: sudo apt-get update -qq && sudo apt-get install -y -qq clang lld wasi-libc libclang-rt-dev-wasm32
      - name: Make the packages
        run: npm ci && npm run packages
      # A release that stopped halfway can go on: what is published already is left out.
      - name: Publish
        run: |
          for tarball in ./packages/*.tgz; do
            package=$(tar -xOf "$tarball" package/package.json | jq -r '"\(.name)@\(.version)"')
            if [ -z "$(npm view "$package" version 2>/dev/null)" ]; then
              npm publish "$tarball" --provenance --access public
            fi
          done

  # `uses: owner/raft-chaos@v0` means the newest release of version 0.
  tag:
    needs: npm
    runs-on: ubuntu-latest
    timeout-minutes: 5
    permissions: { contents: write }
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - name: Move the tag of the major version
        run: git push --force origin "HEAD:refs/tags/${GITHUB_REF_NAME%%.*}"
