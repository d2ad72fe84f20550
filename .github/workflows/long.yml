# The tests outside of CI's gate; see docs/inside/testing.md.
name: Long tests
on:
  schedule:
    - cron: "17 2 * * 0" # each Sunday
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  test:
    name: ${{ matrix.command }} on Debian ${{ matrix.debian || 12 }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - command: make test-all
            node: true
          - command: make test-all
            node: true
            debian: 13
          - command: make test-image
          - command: make test-arm64
          - command: make test-without-uml
          - command: make test-planted-faults
          - command: make test-nodes
          - command: make test-switch-all
          - command: make test-recipes
          - command: make test-kernels
          - command: make test-swarm
          - command: make test-million GUEST_JOBS=1 # each virtual machine takes 6 GB
          - command: make test-ordinary
          - command: make scorecard
          - command: make soak SEED=${{ github.run_number }}
          - command: make soak-loss
          - command: make soak-election
          - command: make fuzz
          - command: make test-stress
          - command: make deps-long && SEED=2 go test -timeout 3h ./test/scenario/reload -run TestAnyValue -values.rounds=100
          - command: make deps-long && SEED=2 go test -timeout 3h ./test/scenario/sync -run TestStreamFaults -stream.rounds=50
          - command: make test-kubernetes
            conda: kubernetes-server kubernetes-client etcd
          - command: make deps-test test-hashicorp
            conda: consul nomad
    runs-on: ubuntu-24.04
    # The tests need Debian's own programs and kernels, and root. Their virtual machines need no KVM.
    container:
      image: debian:${{ matrix.debian || 12 }}
      options: --privileged
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade tests build the previous release
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - if: matrix.node
        uses: actions/setup-node@v6
        with:
          node-version-file: test/browser/package.json
      - if: matrix.conda
        id: conda
        uses: mamba-org/setup-micromamba@v3
        with:
          environment-name: programs
          create-args: ${{ matrix.conda }}
      - if: matrix.conda
        run: echo "${{ steps.conda.outputs.environment-path }}/bin" >>"$GITHUB_PATH"
      # The folder belongs to the runner's user, and git refuses other users' repositories.
      - run: git config --global --add safe.directory "$PWD"
      - run: ${{ matrix.command }}
