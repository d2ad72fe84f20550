# The parts of CI, for the Makefile. .ci/run has their order, and CONTRIBUTING.md what they cover.
SUBJECTS := $(patsubst test/scenario/%/main_test.go,%,$(sort $(wildcard test/scenario/*/main_test.go)))
SCENARIO_PARTS := $(addprefix test-scenarios-,$(SUBJECTS))
CI_PARTS := test check test-race test-units test-election $(SCENARIO_PARTS) test-releases test-install test-switch test-ansible test-lintian \
	test-ordinary-gate test-ordinary-sample test-scorecard-sample test-node-status test-nftables test-new-kernel test-servers test-browser
.PHONY: $(CI_PARTS)
# The compiler, the linters and the election's simulator spend less time on garbage.
build $(CI_PARTS): export GOGC ?= 400

BEGAN := $(shell date +%s)
TOOK = @echo "make $@: $$(($$(date +%s) - $(BEGAN))) s"
# make check runs vet.
GOTEST := $(GO) test -vet=off -count=1 -timeout 30m
# $(call except,PACKAGES,OTHERS) lists the packages that are not among the others.
except = $$($(GO) list $(1) | grep -vxF "$$($(GO) list $(2))")

PROGRAM := ./checker/... ./cluster/... ./cmd/... ./director/... ./docs/... ./realserver/...
# Their unit tests need the lab.
IN_THE_LAB := ./director/kernel/ipvs ./director/connsync/udpsockets

# The unit tests of the program, and in the lab some scenarios of the main job and the cluster.
test: deps-test
	$(GO) test -vet=off -p 4 $(call except,$(PROGRAM),$(IN_THE_LAB))
	cd test/scenario && $(GOTEST)
	$(GOTEST) -p 1 $(IN_THE_LAB)
	$(TOOK)

check: lint
	$(TOOK)

# These share no state between goroutines, or their tests run in the lab kernel, where the race detector can't.
NO_RACE := $(addsuffix /...,./cluster/core ./director/config ./director/convert ./director/kernel/ipvs/ipvstest \
	./director/round/decide ./director/round/pool ./docs) $(IN_THE_LAB)
# With several CPUs, the race detector crashes when two timers of synctest fire at once (golang/go#78156).
# Some unit tests need namespaces. With REQUIRE_KERNEL, they fail instead of being skipped.
test-race: export REQUIRE_KERNEL ?= $(if $(filter 0,$(shell id -u)),1)
test-race: deps-programs
	@hash promtool # its tests are skipped without it
	CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GOTEST) -run . -race -cpu 1 -p 3 $(call except,$(PROGRAM) ./test/demo,$(NO_RACE))
	$(TOOK)

SHORTENED = $(sort $(dir $(shell grep -rlF 'testing.Short()' $(NO_RACE:/...=))))
SUITES := $(addprefix ./test/scenario/,$(SUBJECTS)) ./test/ordinary ./test/scorecard ./test/packages/... ./test/releases ./test/ansible ./test/demo/...
# The packages that no other part runs in full length, and the importer beside ldirectord's own parser.
test-units: deps-programs test-demo
	$(GOTEST) -run . $(SHORTENED) $(call except,./...,$(PROGRAM) $(SUITES))
	LDIRECTORD_FILES=15 SEED=$${SEED:-1} $(GOTEST) -tags oracle -run '^TestOracle$$' ./director/convert/ldirectord
	$(TOOK)

# ipvsd demo as a user starts it, also with a planted fault.
.PHONY: test-demo
test-demo: deps-run
	$(GOTEST) -run . ./test/demo/outside

test-election: need-go
	$(GOTEST) ./cluster/core -sim.full -plant
	$(TOOK)

.PHONY: test-scenarios
test-scenarios: $(SCENARIO_PARTS)
	cd test/scenario && $(GOTEST) -run .

$(SCENARIO_PARTS): test-scenarios-%: deps-long
	cd test/scenario/$* && $(GOTEST) -run .
	$(TOOK)

# A cell of make test-ordinary for each set-up that needs nftables.
test-ordinary-gate: deps-programs
	cd test/ordinary && $(GOTEST) -cells '^(snat|snat-true|marked-persistence|nftables-conf)/reboot$$'
	$(TOOK)

# A sample of the cells of make test-ordinary.
test-ordinary-sample: deps-programs
	cd test/ordinary && $(GOTEST) -cells sample
	$(TOOK)

# A sample of the cells of make scorecard.
test-scorecard-sample: deps-programs
	cd test/scorecard && $(GOTEST) -cells sample
	$(TOOK)

# realserver status beside the kernel's verdict on NODES random real servers, from SEED on.
NODES ?= 200
test-node-status: deps-programs
	cd test/scenario/realserver && $(GOTEST) -v -run '^TestNodeProperty$$' -nodes.count=$(NODES)
	$(TOOK)

test-releases: deps-programs
	cd test/releases && $(GOTEST) -run .
	$(TOOK)

test-install: deps-programs
	cd test/packages/install && $(GOTEST) -run .
	$(TOOK)

# docs/switch.md under systemd. CI has each old program once, a single director, and the reboots with keepalived.
.PHONY: test-switch-all
test-switch: SWITCHES = ^Test(KeepalivedNAT|KeepalivedSingle|HeartbeatDropIn|Pacemaker|RebootsWithKeepalived)$$
test-switch-all: SWITCHES = .
test-switch test-switch-all: deps-programs
	cd test/packages/inplace && $(GOTEST) -timeout 60m -run '$(SWITCHES)'
	$(TOOK)

test-ansible: deps-long
	cd test/ansible && $(GOTEST) -run .
	$(TOOK)

test-lintian: deps-programs
	$(GOTEST) -run . ./test/packages
	$(TOOK)

# With these two features, Linux copies memory by an instruction that qemu emulates byte by byte.
test-nftables test-new-kernel: export GUEST_MODEL = max,-erms,-fsrm

# On Debian's own kernel: one scenario each for source NAT, marks and firewalls, and those that the lab's kernel can't run.
# Two machines share the work, because a boot takes 20 s. A third has the test that unloads ip_vs.
# Then a scenario takes the lab's way to qemu, for which no version of Linux is offered.
test-nftables: deps-programs
	GUEST_SHARED=1 test/lab/debian-kernel 'TestSNAT|TestOneServiceKeepsUsers|TestNftablesFirewall TestDebianHashTableSize TestDebian.*'
	cd test/scenario/forwarding && LAB_LINUX_SOURCE=0 $(GOTEST) -run '^TestOneServiceShadow$$'
	$(TOOK)

# Three scenarios of make test-kernels, in one machine. Its limit includes the time that it waits for the parts beside it.
test-new-kernel: deps-nftables
	GUEST_SUITE=trixie-backports GUEST_CPUS=2 GUEST_MINUTES=20 GUEST_SHARED=1 \
		test/lab/debian-kernel 'TestHashReorder|TestLdirectordBorrowsSysctls|TestShieldKeepsSessions'
	$(TOOK)

# Every check against Debian's own servers: healthy, wrong, stopped, gone.
test-servers: deps-servers
	$(GOTEST) -tags servers ./test/servers
	$(TOOK)

# The dashboard in Debian's chromium, driven by playwright-core.
BROWSER = $(GO) build -o test/browser/node_modules/.director ./test/browser/director && \
	cd test/browser && DIRECTOR="$$PWD/node_modules/.director" node
test-browser: export IPVSD = $(CURDIR)/test/browser/node_modules/.ipvsd
test-browser: export GUEST = $(CURDIR)/test/browser/node_modules/.guest
test-browser: deps-browser deps-kernel
	$(GO) build -o "$(IPVSD)" ./cmd/ipvsd
	$(GO) build -o "$(GUEST)" ./test/browser/guest
	$(BROWSER) --test --test-reporter=spec --test-concurrency=1 words.test.mjs dashboard.test.mjs daemon.test.mjs farm.test.mjs
	$(TOOK)
