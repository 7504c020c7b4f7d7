# meshnode. All a clone needs is Go, and for most of the tests Node.js. See README.md and docs/development.md.

GO       ?= go
TIMEOUT  ?= 30m
FUZZTIME ?= 30s
BIN      := bin/meshnode

.PHONY: build build-servers build-macos help install uninstall packages demo check format lint fuzz fuzz-short sim clean
.PHONY: test test-all test-timed test-plain test-race test-slow test-brief test-models test-promises test-suites test-long test-packages
.PHONY: bench bench-traffic bench-proxies bench-restarts bench-logs bench-services

# What the compiler asks of git becomes the version that the program prints; where git does not answer, there is none to ask for.
COMPILE = CGO_ENABLED=0 $(GO) build -trimpath -ldflags='-s -w' -buildvcs=$$(git rev-parse -q --verify HEAD >/dev/null 2>&1 && echo auto || echo false)

build: ## one static binary, bin/meshnode
	$(COMPILE) -o $(BIN) ./cmd/meshnode

# "meshnode server add" sends these. On Linux the program itself serves for its own kind of CPU.
SERVERS ?= $(filter-out $(subst x86_64,amd64,$(subst aarch64,arm64,$(patsubst Linux-%,%,$(shell uname -sm | tr ' ' -)))),amd64 arm64)

build-servers:
	for arch in $(SERVERS); do GOOS=linux GOARCH=$$arch $(COMPILE) -o $(BIN)-linux-$$arch ./cmd/meshnode || exit; done

MACS ?= arm64 amd64

build-macos:
	for arch in $(MACS); do GOOS=darwin GOARCH=$$arch $(COMPILE) -o $(BIN)-darwin-$$arch ./cmd/meshnode || exit; done

help: ## this list
	@sed -n 's/^\([a-z%-]*\):.*## /\1\t/p' Makefile | sed 's/%/NAME/' | awk -F '\t' '{ printf "%-14s %s\n", $$1, $$2 }'

demo: ## three simulated servers on this machine with a shop and the dashboard, until Ctrl-C
	@$(GO) build -o bin/demo ./e2e/cmd/demo && exec bin/demo

# Vet, fuzzing and the end-to-end tests share one build without cgo; only the race detector needs a second one.
PLAIN := CGO_ENABLED=0 $(GO)
TEST  := $(PLAIN) test -trimpath -vet=off
ISOLATE := $(CURDIR)/.ci/isolate

# A folder of e2e with a suite_test.go is a suite. Those below e2e/long are not part of ./...: see go.mod.
SUITES := $(patsubst %/suite_test.go,./%,$(wildcard e2e/suites/*/*/suite_test.go e2e/cmd/*/suite_test.go))
LONG   := $(patsubst %/suite_test.go,./%,$(wildcard e2e/long/*/suite_test.go))

# foldersWith lists the folders outside the suites that have a Go file which matches a pattern.
foldersWith = $(filter-out $(SUITES) ./e2e/long/%,$(sort $(patsubst %/,./%,$(dir $(shell \
  grep -rlE '$(1)' --include='*.go' --exclude-dir=node_modules --exclude-dir=testdata cmd node mesh balancer store e2e)))))
TESTED = $(call foldersWith,^func (Test|Fuzz)[A-Z]|^func Example)

# slowestFirst keeps a slow package from running alone at the end. They mostly wait, so those that compute are next.
SLOWEST := ./node/databases ./node/workers/supervisor ./e2e/suites/usage/smoke ./balancer/web ./node/traffic/dataplane/certs ./balancer/tcp ./mesh ./cmd/meshnode/cli
slowestFirst = $(filter $(1),$(SLOWEST)) $(filter-out $(SLOWEST),$(1))

# Tests cannot fetch modules from their namespaces, and what they share is built only once.
PREPARE = $(GO) mod download && $(PLAIN) build -trimpath ./...

ifdef RACE
# No test runs twice. The targets in BESIDE only compute, so they use the time in which the tests of packages wait.
test:
	@$(PREPARE)
	@status=0; .ci/stage "test: test-timed" make --no-print-directory test-timed || status=1; \
	.ci/beside $(BESIDE) >bin/beside.log 2>&1 & beside=$$!; \
	for target in test-plain test-race; do .ci/stage "test: $$target" make --no-print-directory $$target || status=1; done; \
	wait $$beside || status=1; cat bin/beside.log; \
	exit $$status
else
# A go command for each package, because "go test -exec" would switch the cache of results off.
test: ## the short tests; needs no root and installs nothing. RACE=1 adds the slow ones and the race detector
	@$(PREPARE)
	@mkdir -p bin; { echo $(call slowestFirst,$(TESTED)) | CGO_ENABLED=0 xargs -n 1 -P 4 \
	  "$(ISOLATE)" $(GO) test -trimpath -vet=off -short -skip '$(call matching,$(TIMED))' $(ARGS); \
	echo $$? >bin/$@.status; } 2>&1 | tee bin/$@.log; status=$$(cat bin/$@.status); \
	echo "skipped: slow and timed tests, the race detector, ACME, and the suites of ./e2e$$(command -v node >/dev/null || \
	  echo ', and tests of Node.js apps, as there is no node'); make test-all runs them"; \
	exit $$status
endif

ALL_LOGS = $(patsubst %,bin/test-%.log,timed plain race slow models suites)

test-all: ## all of .ci/run, fuzzing, the simulations and every suite; as root. It records the results in e2e/results.txt
	@status=0; mkdir -p bin; rm -f bin/stages.txt $(ALL_LOGS); left="$$(.ci/setup)" || status=1; \
	run() { .ci/stage $$1 make --no-print-directory "$$@" || { status=1; failed="$$failed $$1"; }; }; \
	run fuzz-short; \
	run test RACE=1 BESIDE='check build-macos test-slow test-models' MACS=arm64; \
	run test-suites; \
	if [ -n "$$left" ]; then echo "left out here:"; echo "$$left" | sed 's/^/  /'; \
	else .ci/check-skips .ci/allowed-skips $(ALL_LOGS) || status=1; fi; \
	$(PLAIN) run -trimpath ./e2e/cmd/pool -record $$(ls $(ALL_LOGS)) || status=1; \
	echo "times of the stages:"; cat bin/stages.txt; \
	[ -z "$$failed" ] || { echo "failed:$$failed"; .ci/failures $$(ls $(ALL_LOGS)) | head -n 40; }; \
	exit $$status

# These put a limit on a time of the real clock, so test-timed runs them one by one. e2e/arch finds any that is missing here.
TIMED := TestLastingConnectionsAreKeptAlive TestLargestClientDoesNotWaitForARelayAfterAnEviction TestSilentPeerIsEjected \
  TestNobodyServesMeansReset TestSplitHeadIsReadAtOnce TestSilentClientsStallNobody TestPipeThatIsNotEmptied

# matching returns the pattern for a list of names.
matching = ^($(subst $() ,|,$(strip $(1))))\b

# These have no goroutines for the race detector to watch, and their simulations would take minutes with it.
SIMULATIONS := ./balancer/sim ./balancer/sim/traffic ./node/cluster/deployment ./node/monitor/slowness ./e2e/suites/apps/tenants

# These models live among concurrent tests. They take many minutes with the race detector, so test-models runs them instead.
MODELS := ^Test(BackupsSurviveFourHundredDays|AWeekOfVersionsStays|OnlyChangesTravel|ChangedInputIsNeverCurrent|MillionPathsFit|OptionsPersist)
MODELLED := ./node/databases ./node/copies/hourly ./cmd/meshnode/deploy/release ./balancer/stats ./cmd/meshnode/cli

# The race detector has nothing to watch in a package without goroutines and locks, nor in e2e/suites/usage/smoke and e2e/arch.
CONCURRENT = $(filter-out $(SIMULATIONS) ./e2e/suites/usage/smoke ./e2e/arch,$(filter $(TESTED), \
  $(call foldersWith,^[[:space:]]*go |[.]Go[^A-Za-z]|"sync|synctest|AfterFunc|Parallel|testing[.]Short)))

# runPackages keeps the output with the time of each test in a log, and prints the verdicts.
runPackages = mkdir -p bin; $(1) -trimpath -vet=off -shuffle=on -timeout=$(TIMEOUT) -exec "'$(ISOLATE)'" -v $(2) >bin/$@.log 2>&1; status=$$?; \
	grep -E '^(ok|FAIL)[[:space:]]' bin/$@.log; [ $$status = 0 ] || { .ci/failures bin/$@.log; \
	grep -E -A40 '^(panic:|WARNING: DATA RACE|\# |goleak)' bin/$@.log; grep -h '^-test.shuffle' bin/$@.log; echo "all output: bin/$@.log"; }; exit $$status

test-plain:
	@$(call runPackages,$(PLAIN) test -p 4 -skip '$(call matching,$(TIMED))',$(call slowestFirst,$(filter-out $(CONCURRENT) $(SIMULATIONS),$(TESTED))))

# The race detector needs cgo. The tags keep libc out of the look-up of users and names, as in the binary that users get.
RACE_TEST = CGO_ENABLED=1 $(GO) test -race -tags 'osusergo netgo'

test-race:
	@$(call runPackages,$(RACE_TEST) -p 4 -skip '$(MODELS)|$(call matching,$(TIMED))',$(call slowestFirst,$(CONCURRENT)))

test-timed:
	@$(call runPackages,$(RACE_TEST) -p 1 -parallel 1 -run '$(call matching,$(TIMED))',$(call foldersWith,^func $(subst ^,,$(call matching,$(TIMED)))))

test-slow:
	@$(call runPackages,$(PLAIN) test,$(SIMULATIONS))

# The short tests of those packages, for the gate. Of the balancer's simulations, test-promises runs the goals.
test-brief:
	@$(call runPackages,$(PLAIN) test -short,$(filter-out ./balancer/sim%,$(SIMULATIONS)))

test-models:
	@$(call runPackages,$(PLAIN) test -run '$(MODELS)',$(MODELLED))

test-suites: ## the suites at their usual size; ONLY=PATTERN selects tests by name
	@$(PLAIN) build -trimpath -o bin/pool ./e2e/cmd/pool || exit; rm -f bin/$@.passed; \
	{ bin/pool -run '$(or $(value ONLY),.)' $(ARGS) $(SUITES) && touch bin/$@.passed; } | tee bin/$@.log; \
	.ci/skips bin/$@.log; [ -e bin/$@.passed ] || { .ci/failures bin/$@.log; grep '^FAIL.' bin/$@.log; exit 1; }

# The pool builds only those of the folders that have such a test.
test-promises: ## the tests that docs/guarantees.md names for every change; as root
	-@.ci/setup
	@$(PLAIN) build -trimpath -o bin/pool ./e2e/cmd/pool || exit; rm -f bin/$@.passed; \
	{ bin/pool -promises $(ARGS) $(SUITES) $(TESTED) && touch bin/$@.passed; } | tee bin/$@.log; \
	.ci/check-skips .ci/allowed-skips bin/$@.log && [ -e bin/$@.passed ] || { .ci/failures bin/$@.log; grep '^FAIL.' bin/$@.log; exit 1; }

suiteFolders = $(or $(filter %/$(1),$(LONG) $(SUITES)),$(error there is no suite $(1); \
  run make test, make test-all, or one of: $(addprefix test-,$(sort long packages promises $(notdir $(SUITES) $(LONG))))))

# The pool leaves out their tests that only repeat make test-all.
ROTATED = $(FIRST) $(filter-out $(FIRST),$(sort $(notdir $(LONG) $(SUITES))))
TIME ?= 3h

test-long: ## the suites at full size for TIME (3h), unproven promises and the oldest passes first; as root
	-@.ci/setup
	@$(PLAIN) build -trimpath -o bin/pool ./e2e/cmd/pool || exit; rm -f bin/$@.passed; \
	{ bin/pool -rotate $(TIME) -run '$(or $(value ONLY),.)' $(foreach suite,$(ROTATED),$(call suiteFolders,$(suite))) && \
	  touch bin/$@.passed; } | tee bin/$@.log; \
	.ci/skips bin/$@.log; [ -e bin/$@.passed ] || { .ci/failures bin/$@.log; exit 1; }

# ARGS can make a test smaller, and a slash in ONLY selects subtests. Neither run is a pass at full size.
IS_PARTIAL = $(ARGS)$(findstring /,$(value ONLY))

test-%: ## the suite NAME at full size, as root; see docs/development.md
	@only='$(value ONLY)'; sed -n 's/^func \(Test[A-Za-z0-9]*\)(t .*/\1/p' $(addsuffix /*_test.go,$(call suiteFolders,$*)) | \
	  grep -qE "$${only%%/*}" || { echo "no test of the suite $* matches ONLY=$$only" >&2; exit 1; }
	-@.ci/setup
	@mkdir -p bin; rm -f bin/$@.passed
	{ $(TEST) -exec "'$(ISOLATE)' -online" -count=1 -timeout=0 -p 1 -v -run '$(value ONLY)' $(call suiteFolders,$*) -long -update $(ARGS) && touch bin/$@.passed; } | tee bin/$@.log
	@$(if $(IS_PARTIAL),echo "no result is recorded with ARGS or for subtests",$(PLAIN) run -trimpath ./e2e/cmd/pool -record -long bin/$@.log)
	@.ci/skips bin/$@.log && [ -e bin/$@.passed ] || { .ci/failures bin/$@.log; exit 1; }

check: format lint ## formatting, vet and the linter

format:
	@unformatted="$$(gofmt -l cmd node mesh balancer store e2e)"; if [ -n "$$unformatted" ]; then \
	  echo "not formatted, run gofmt -w on:"; echo "$$unformatted"; exit 1; fi
	$(PLAIN) vet -trimpath ./... $(LONG)

# It is built from a module of its own, so that nothing of it enters go.mod: some minutes the first time, and seconds from then on.
bin/golangci-lint: .ci/lint/go.mod .ci/lint/go.sum
	@echo "building golangci-lint, which takes some minutes the first time"
	@cd .ci/lint && CGO_ENABLED=0 $(GO) build -trimpath -o $(CURDIR)/$@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint && touch $(CURDIR)/$@

lint: bin/golangci-lint
	.ci/lint/run ./... $(LONG)

fuzz: ## every fuzz target in turn, for FUZZTIME each
	@set -e; for pkg in $$($(GO) list -e ./...); do \
	  targets=$$($(GO) test -list '^Fuzz' $$pkg); \
	  for target in $$(echo "$$targets" | grep '^Fuzz'); do \
	    echo "== $$pkg $$target"; $(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s $$pkg; \
	  done; \
	done

# A count and not a time, so that a busy machine tries as much as an idle one. Only this module's packages are instrumented, so that
# what they import is not compiled once more.
FUZZCOUNT ?= 10000

FUZZED = $(call foldersWith,^func Fuzz)

# One command builds all, so that it compiles and links on every core.
fuzz-short:
	@set -e; dir=$$(mktemp -d); trap 'rm -rf "$$dir"' EXIT; \
	$(PLAIN) test -c -trimpath -vet=off -gcflags='meshnode/...=-d=libfuzzer' -o "$$dir/" $(FUZZED); \
	for pkg in $(FUZZED); do \
	  for target in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\)(.*/\1/p' $$pkg/*_test.go); do \
	    (cd $$pkg && "$$dir/$${pkg##*/}.test" -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $(FUZZCOUNT)x \
	      -test.fuzzminimizetime 100x -test.fuzzcachedir "$$dir/$$pkg") >"$$dir/said" 2>&1 || { cat "$$dir/said"; exit 1; }; \
	    if grep 'without coverage' "$$dir/said"; then exit 1; fi; \
	    echo "$$pkg $$target: $$(grep execs: "$$dir/said" | tail -n 1)"; \
	  done; \
	done

# PM2, which the benchmark runs beside meshnode.
e2e/bench/node_modules/.package-lock.json: e2e/bench/package-lock.json
	@command -v npm >/dev/null && command -v node >/dev/null || { echo "there is no npm: install Node.js 26, with npm, to compare with PM2" >&2; exit 1; }
	cd e2e/bench && npm ci --no-audit --no-fund --loglevel=error && touch node_modules/.package-lock.json

ROUNDS ?= 2

RUN_BENCH = $(GO) build -o bin/bench ./e2e/bench && exec bin/bench

bench: e2e/bench/node_modules/.package-lock.json ## beside PM2; docs/measurements.md has further benchmarks
	$(RUN_BENCH) -rounds $(ROUNDS) -only "$(ONLY)" $(ARGS)

bench-proxies: e2e/bench/node_modules/.package-lock.json
	$(RUN_BENCH) -rounds $(ROUNDS) -only "$(ONLY)" -before "$(abspath $(BEFORE))" $(ARGS) proxies

bench-traffic: ## good answers under failures and overload, beside NGINX and HAProxy
	$(TEST) -exec "'$(ISOLATE)' -online" -timeout=0 -v -run '^$$' -bench '$(or $(value ONLY),.)' -benchtime 1x ./e2e/bench/scenarios $(ARGS)

bench-restarts:
	$(RUN_BENCH) -rounds 1 -count 10000 -reloads 1000 $(ARGS) restarts

bench-logs: e2e/bench/node_modules/.package-lock.json
	$(RUN_BENCH) -rounds 3 -count 1000000 $(ARGS) logs

bench-services:
	$(TEST) -exec "'$(ISOLATE)' -online" -count=1 -timeout=$(TIMEOUT) -v -run '^$$' -bench '^BenchmarkPostgres$$' -benchtime 15x ./e2e/suites/apps/services

sim: ## the balancing policy in simulation, into balancer/SIMULATION.md
	$(GO) test ./balancer/sim -count=1 -timeout=60m -v -run '^TestWhole$$' -args -whole $(CURDIR)/balancer/SIMULATION.md

PREFIX ?= /usr/local

install: ## the binary, those for servers, man page and completions below PREFIX (/usr/local)
	@if command -v $(GO) >/dev/null; then echo "building $(BIN), also for servers"; $(MAKE) -s build build-servers; \
	else for file in $(BIN) $(SERVERS:%=$(BIN)-linux-%); do \
	  [ -x $$file ] && [ -z "$$(find go.mod cmd node mesh balancer store -newer $$file | head -n 1)" ] || { \
	  echo "there is no $(GO) in PATH; with sudo, first run as yourself: make build build-servers" >&2; exit 1; }; done; fi
	deploy/packages/install.sh $(BIN) "$(DESTDIR)$(PREFIX)"

uninstall: ## removes what install has put there
	cd "$(DESTDIR)$(PREFIX)" && rm -f bin/meshnode lib/meshnode/meshnode-linux-* share/man/man1/meshnode.1.gz share/bash-completion/completions/meshnode \
	  share/zsh/site-functions/_meshnode share/fish/vendor_completions.d/meshnode.fish

# As the linter, the packagers have a module of their own.
bin/packagers: .ci/packages/go.mod .ci/packages/go.sum
	@echo "building the packagers, which takes some minutes the first time"
	@mkdir -p $@ && cd .ci/packages && CGO_ENABLED=0 $(GO) build -trimpath -o $(CURDIR)/$@/ tool && touch $(CURDIR)/$@

packages: bin/packagers ## .deb, .rpm, npm and tarballs of the last commit, into bin/packages
	GO="$(GO)" deploy/packages/build.sh bin/packages bin/packagers

test-packages: packages
	.ci/packages/test

clean: ## removes bin
	rm -rf bin
