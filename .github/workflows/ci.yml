name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.arguments }}
    strategy:
      fail-fast: false
      matrix:
        # Together, these jobs run the same specs as `.ci/run all`.
        arguments: [core, extended --shard=1/3, extended --shard=2/3, extended --shard=3/3]
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages as root. The image has the oldest supported major version of Node.js.
    container:
      image: node:20-bookworm
      # The tests kill process trees, so the container needs an init process to reap orphans.
      options: --init
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
        with:
          # One test installs the package by cloning this checkout.
          fetch-depth: 0
          persist-credentials: false
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --system --add safe.directory '*'
      # .ci/install-programs uses micromamba to install Helm, Kubernetes, LiteLLM and other Node.js versions.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ matrix.arguments }}
