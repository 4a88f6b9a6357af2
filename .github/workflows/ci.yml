name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { job: checks, shard: 1/1 }
          - { job: nemesis, shard: 1/1 }
          - { job: simulation, shard: 1/1 }
          - { job: tests, shard: 1/4 }
          - { job: tests, shard: 2/4 }
          - { job: tests, shard: 3/4 }
          - { job: tests, shard: 4/4 }
    uses: ./.github/workflows/job.yml
    with:
      job: ${{ matrix.job }}
      shard: ${{ matrix.shard }}

  connector:
    uses: ./.github/workflows/connector.yml
