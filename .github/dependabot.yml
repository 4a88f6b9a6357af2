version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      development:
        dependency-type: development
        update-types: [minor, patch]
        # The storage engines ship in the package and hold users' data, so each update gets its own review.
        exclude-patterns: [rocksdb, classic-level]
    ignore:
      # Follows the oldest supported version of Node.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]
      # A newer RocksDB would keep the previous release from opening the state store during a rolling upgrade (ADR 2).
      - dependency-name: "@harperfast/rocksdb-js"
      # dependency-cruiser and our scripts need the compiler API, which TypeScript 7 lacks. The compiler itself is @typescript/native.
      - dependency-name: typescript
        update-types: ["version-update:semver-major"]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
