# Runs one job of .ci/run, for the CI and Nightly workflows.
name: Job

on:
  workflow_call:
    inputs:
      job: { type: string, required: true }
      shard: { type: string, required: true }
      full: { type: boolean, default: false }

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.full && 350 || 40 }}
    container:
      image: node:26-bookworm
      # Some tests create network namespaces and mount small file systems.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0

      # .ci/setup installs Java 25, Go 1.27, Python 3.15 and SeaweedFS with it.
      - uses: mamba-org/setup-micromamba@v2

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

      - run: .ci/run ${CI_FULL:+all} "$JOB"
        env:
          JOB: ${{ inputs.job }}
          SHARD: ${{ inputs.shard }}
          CI_FULL: ${{ inputs.full && '1' || '' }}
          MYELIN_RAFT_TESTDATA: /tmp/raft-scenarios

      # The logs include the duration of each test file.
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ inputs.job }}-${{ job.check_run_id }}
          path: .ci/*.log
          include-hidden-files: true

      # A history that Porcupine has rejected, and its visualization.
      - if: ${{ failure() }}
        uses: actions/upload-artifact@v4
        with:
          name: histories-${{ inputs.job }}-${{ job.check_run_id }}
          path: /tmp/myelin-history-*
          if-no-files-found: ignore
