name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    container:
      # The oldest supported Node. `.ci/run` installs newer ones for the tests that need them.
      image: node:20-bookworm
      # Some tests create network namespaces and mount small file systems.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      # Axon Framework 5 needs Java 21, which Debian 12 does not ship.
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 21

      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0

      - name: Fetch the conformance scenarios of etcd's Raft library
        env:
          ETCD_RAFT_COMMIT: cdfbeed3
        run: |
          git clone --quiet "$GITHUB_SERVER_URL/etcd-io/raft" /tmp/etcd-raft
          git -C /tmp/etcd-raft checkout --quiet "$ETCD_RAFT_COMMIT"
          mkdir /tmp/raft-scenarios
          cp -r /tmp/etcd-raft/testdata /tmp/raft-scenarios/interaction
          cp -r /tmp/etcd-raft/quorum/testdata /tmp/raft-scenarios/quorum
          cp -r /tmp/etcd-raft/confchange/testdata /tmp/raft-scenarios/confchange

      - run: .ci/run
        env:
          MYELIN_RAFT_TESTDATA: /tmp/raft-scenarios

      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: .ci/*.log
          include-hidden-files: true
