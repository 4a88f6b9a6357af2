# Tests the connector on the newest release of each line of Axon Framework, for the CI and Nightly workflows. .ci/run tests it on 5.0.1.
name: Connector

on:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        axon: [5.0.5, 5.1.2, 5.2.3, 5.3.1]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - uses: actions/setup-node@v5
        with:
          node-version: 26

      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25

      - run: .ci/install-maven >> "$GITHUB_PATH"

      - run: npm ci && npm run build

      - name: Test the class files that a release ships
        working-directory: connectors/axon-framework
        env:
          AXON_VERSION: ${{ matrix.axon }}
          PROFILE: ${{ startsWith(matrix.axon, '5.0.') && '!since-5.1' || 'since-5.1' }}
        run: |
          mvn --batch-mode compile
          mvn --batch-mode test -P"$PROFILE" -Daxon.version="$AXON_VERSION" -Dmaven.main.skip
