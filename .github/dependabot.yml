# Monthly updates, of releases that are at least a week old.
#
# Manifests that are not listed pin their versions on purpose. Those in test/ and most examples
# reproduce bugs of those versions (docs/found.md). The others in examples/, bench/ and systems/
# are the versions that the docs describe and measure.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
    # Other runtime dependencies come one by one, because they can change simulated histories.
    groups:
      testcontainers:
        patterns: [testcontainers, "@testcontainers/*"]
      development:
        dependency-type: development
        exclude-patterns: ["@testcontainers/*"]
        update-types: [minor, patch]
    ignore:
      # Later drivers refuse MongoDB 4.2, on which we reproduce Jepsen's findings.
      - { dependency-name: mongodb, versions: [">=7"] }
      # The types must offer nothing that the oldest supported Node.js lacks.
      - { dependency-name: "@types/node", update-types: ["version-update:semver-major"] }
      # Tested programs are compiled through the JavaScript API of TypeScript 6.
      - { dependency-name: typescript, versions: [">=7"] }

  - package-ecosystem: npm
    directories:
      - /docs
      - /examples/services/counts
      - /examples/services/orders
      - /examples/services/seats
      - /examples/services/shop/app
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
    groups:
      docs-and-examples:
        patterns: ["*"]
        update-types: [minor, patch]
    ignore:
      - { dependency-name: "@types/node", update-types: ["version-update:semver-major"] }

  # The workflows and action.yml.
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
    groups:
      actions:
        patterns: ["*"]
