name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * 0'
  workflow_dispatch:
  # The release workflow runs these jobs for its commit.
  workflow_call:
    inputs:
      skip-scheduled:
        description: Omit the job `scheduled`, even if the calling workflow was started manually.
        type: boolean
        default: false
      skip-untested-systems:
        description: Omit macOS and Windows, which must not block a release while the README calls them untested.
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.arguments }}
    strategy:
      fail-fast: false
      matrix:
        # Together with `images`, these jobs run every spec of `.ci/run all`. The first also runs lint and the type check.
        # tools/testing/sequencer.cjs balances the shards by the specs' stored CPU times.
        arguments:
          - all --shard=1/10
          - all --shard=2/10
          - all --shard=3/10
          - all --shard=4/10
          - all --shard=5/10
          - all --shard=6/10
          - all --shard=7/10
          - all --shard=8/10
          - all --shard=9/10
          - all --shard=10/10
    runs-on: ubuntu-latest
    # .ci/run installs Debian packages as root. It also tests the other versions of Node.js.
    container:
      image: node:26-bookworm
      # The tests kill process trees, so the container needs an init process to reap orphans.
      options: --init
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          # One test installs the package by cloning this checkout.
          fetch-depth: 0
          persist-credentials: false
      # The checkout belongs to the runner's user, and the container runs as root.
      - run: git config --system --add safe.directory '*'
      # .ci/install-programs uses micromamba to install Helm, Kubernetes, LiteLLM and other Node.js versions.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ matrix.arguments }}

  # This spec needs mounts and network namespaces, so it skips itself in the unprivileged containers above.
  images:
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      options: --init --privileged
      # Buildah stores its images here. Its overlay driver does not work on the container's own overlay file system.
      volumes: ['buildah:/var/tmp']
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - run: apt-get update && apt-get install --yes --no-install-recommends buildah debootstrap iproute2 procps
      - run: npm test -- tools/testing/deploy/test/images.full.spec.ts
        env:
          # Makes the spec fail if it would otherwise skip itself.
          TEST_REQUIRE_IMAGES: 'true'

  # This spec uses the runner's Docker engine and the real base image, so it cannot run in a container.
  docker:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends nginx
      - run: sudo git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The gateway's container runs LiteLLM from root's home directory.
      - run: sudo env "PATH=$PATH" .ci/install-programs gate
      # The operator's recipe needs root.
      - run: sudo --preserve-env=TEST_REQUIRE_DOCKER env "PATH=$PATH" npm test -- docker.scheduled
        env:
          # Makes the spec fail if it would otherwise skip itself.
          TEST_REQUIRE_DOCKER: 'true'

  scheduled:
    if: github.event_name == 'schedule' || (github.event_name == 'workflow_dispatch' && !inputs.skip-scheduled)
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      options: --init
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run scheduled
      - run: npm run soak
        if: ${{ !cancelled() }}

  # These specs boot machines with systemd, so they skip themselves in the unprivileged container above. A release
  # also runs them, because the other specs replace systemd with a double.
  systemd:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-latest
    container:
      image: node:26-bookworm
      options: --init --privileged
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - run: apt-get update && apt-get install --yes --no-install-recommends debootstrap iproute2 procps systemd-container
      - run: npm test -- systemd.scheduled systemd-upgrade.scheduled certbot.scheduled
        env:
          # Makes the specs fail if they would otherwise skip themselves.
          TEST_REQUIRE_SYSTEMD: 'true'

  # Runs the README's commands as a new user would, without installing anything first.
  laptop:
    name: README on ${{ matrix.os }}
    if: ${{ !inputs.skip-untested-systems }}
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          path: secagg-main (1)
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
          package-manager-cache: false
      - run: npm run demo
        working-directory: secagg-main (1)
      - run: npm test
        working-directory: secagg-main (1)
      - run: npm run pack
        working-directory: secagg-main (1)
      - name: Install the package, start a fleet and publish a round
        shell: bash
        run: |
          mkdir trial && cd trial
          npm install ../secagg-main*/dist/tarballs/*.tgz
          npx secagg fleet up trial --local --models small,large,reasoning >up.log 2>&1 &
          for _ in $(seq 120); do grep -qs 'is up at' up.log && break; sleep 1; done
          cat up.log
          node node_modules/secagg/examples/traffic.mjs --local
          npx secagg round start --wait
          npx secagg backup fleet/parties/coordinator/data coordinator.backup
