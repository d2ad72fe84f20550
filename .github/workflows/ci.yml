name: CI
on: [push, pull_request]
permissions:
  contents: read
jobs:
  gate:
    name: the gate on Debian ${{ matrix.debian }}
    strategy:
      fail-fast: false
      matrix:
        debian: [12, 13]
    runs-on: ubuntu-24.04
    # The tests compare with Debian's own programs. They need root, network namespaces and sysctls.
    container:
      image: debian:${{ matrix.debian }}
      options: --privileged
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the upgrade test builds an earlier release
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      # The folder belongs to the runner's user, and git refuses other users' repositories.
      - run: git config --global --add safe.directory "$PWD"
      - run: .ci/run
  ubuntu:
    name: make ${{ matrix.target }} on ${{ matrix.system }}
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, ubuntu-24.04-arm]
        target: [demo, test]
    # No container: Ubuntu's own kernel and programs, as a user with sudo.
    runs-on: ${{ matrix.system }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make ${{ matrix.target }}
  ubuntu-package:
    name: the package with traffic on Ubuntu
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make package PACKAGE_ARCHS=amd64
      - run: deploy/deps curl nginx-light
      - run: sudo test/without-uml/package --disposable-machine dist/ipvsd_*_amd64.deb
  vulnerabilities:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod # its Go is what users build with
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./cmd/ipvsd
  packages:
    if: startsWith(github.ref, 'refs/tags/v')
    needs: [gate, ubuntu, ubuntu-package, vulnerabilities]
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # with the tags
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make release
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: dist
          if-no-files-found: error
