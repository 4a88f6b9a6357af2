# `.ci/run all` with the long forms of the tests, all mutants, and simulator seeds that change with the date. Releases require this
# workflow too.
name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { job: checks, shard: 1/1 }
          - { job: nemesis, shard: 1/1 }
          - { job: openssl, shard: 1/1 }
          - { job: simulation, shard: 1/1 }
          - { job: tests, shard: 1/4 }
          - { job: tests, shard: 2/4 }
          - { job: tests, shard: 3/4 }
          - { job: tests, shard: 4/4 }
          - { job: mutants, shard: 1/1 }
          - { job: seeds, shard: 1/4 }
          - { job: seeds, shard: 2/4 }
          - { job: seeds, shard: 3/4 }
          - { job: seeds, shard: 4/4 }
    uses: ./.github/workflows/job.yml
    with:
      job: ${{ matrix.job }}
      shard: ${{ matrix.shard }}
      full: true

  connector:
    uses: ./.github/workflows/connector.yml
