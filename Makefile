# meshnode. All a clone needs is Go, and for most of the tests Node.js. See README.md and docs/development.md.

GO       ?= go
TIMEOUT  ?= 30m
FUZZTIME ?= 30s
BIN      := bin/meshnode

.PHONY: build build-macos help install uninstall packages demo test test-all test-packages check format lint fuzz fuzz-short sim clean
.PHONY: bench bench-proxies bench-restarts bench-logs bench-services

# What the compiler asks of git becomes the version that the program prints; where git does not answer, there is none to ask for.
COMPILE = CGO_ENABLED=0 $(GO) build -trimpath -ldflags='-s -w' -buildvcs=$$(git rev-parse -q --verify HEAD >/dev/null 2>&1 && echo auto || echo false)

build: ## one static binary, bin/meshnode
	$(COMPILE) -o $(BIN) ./cmd/meshnode

build-macos:
	for arch in arm64 amd64; do GOOS=darwin GOARCH=$$arch $(COMPILE) -o $(BIN)-darwin-$$arch ./cmd/meshnode || exit; done

help: ## this list
	@sed -n 's/^\([a-z%-]*\):.*## /\1\t/p' Makefile | sed 's/%/NAME/' | awk -F '\t' '{ printf "%-11s %s\n", $$1, $$2 }'

demo: ## three nodes on this machine with a small app, until Ctrl-C
	@$(GO) build -o bin/demo ./e2e/demo && exec bin/demo

# Vet, fuzzing and the end-to-end tests share one build without cgo; only the race detector needs a second one.
PLAIN := CGO_ENABLED=0 $(GO)
# Node.js would read this bundle of certificates at each start of a worker.
TEST  := NODE_EXTRA_CA_CERTS= $(PLAIN) test -trimpath -vet=off

# A folder of e2e with a suite_test.go is a suite. Those below e2e/long are not part of ./...: see go.mod.
SUITES := $(patsubst %/suite_test.go,./%,$(wildcard e2e/*/suite_test.go))
LONG   := $(patsubst %/suite_test.go,./%,$(wildcard e2e/long/*/suite_test.go))

# packagesBut lists all packages but the given ones. Without -e, one package with an error would empty the list.
packagesBut = $$($(GO) list -e ./... | grep -v $(foreach p,$(1),-e '^meshnode/$(p:./%=%)$$'))

# The slowest packages come first, so that none runs alone at the end. They mostly wait, so those that compute are next.
# The suites have no short tests to link.
test: ## the short tests; needs no root and installs nothing
	@$(TEST) -short -p 4 ./node/supervisor ./e2e/smoke ./balancer/proxy/web ./cmd/meshnode/cli ./node/supervisor/nodeipc \
	  ./e2e/arch ./mesh/... ./store/... $(call packagesBut,$(SUITES)); status=$$?; \
	echo "skipped: slow tests, the race detector, ACME, and the suites of ./e2e$$(command -v node >/dev/null || \
	  echo ', and tests of Node.js apps, as there is no node'); make test-all runs them"; \
	exit $$status

# These have no goroutines for the race detector to watch, and their simulations take minutes with it.
SERIAL := ./balancer/sim ./e2e/arch ./node/cluster/deployment ./node/telemetry/slowness

test-all: format ## all package tests and the suites of CI; as root, and installs what they need
	@status=0; left="$$(.ci/setup)" || status=1; \
	race="-race"; cgo=1; case "$$left" in *"race detector"*) race=""; cgo=0;; esac; \
	mkdir -p bin; rm -f bin/units.passed bin/suites.passed; set -x; \
	{ NODE_EXTRA_CA_CERTS= CGO_ENABLED=$$cgo $(GO) test $$race -trimpath -p 4 -vet=off -shuffle=on -timeout=$(TIMEOUT) \
	  ./node/supervisor ./node/dataplane/certs $(call packagesBut,$(SUITES) ./e2e/smoke $(SERIAL)) && touch bin/units.passed; } | tee bin/units.log; \
	$(TEST) -shuffle=on -timeout=$(TIMEOUT) $(SERIAL) || status=1; \
	{ $(TEST) -shuffle=on -timeout=$(TIMEOUT) -parallel=4 -p 1 -v ./e2e/smoke $(SUITES) && touch bin/suites.passed; } | tee bin/suites.log; \
	{ set +x; } 2>/dev/null; .ci/skips bin/suites.log; [ -e bin/suites.passed ] || { status=1; .ci/failures bin/suites.log; }; \
	[ -e bin/units.passed ] || { status=1; grep -E -A8 '^(--- FAIL|panic:|WARNING: DATA RACE)' bin/units.log; grep '^FAIL' bin/units.log; }; \
	if [ -n "$$left" ]; then echo "left out here:"; echo "$$left" | sed 's/^/  /'; fi; \
	exit $$status

suiteFolders = $(or $(filter %/$(1),$(SUITES) $(LONG)),$(error there is no suite $(1); \
  run make test, make test-all, or one of: $(addprefix test-,$(sort packages $(notdir $(SUITES) $(LONG))))))

test-%: ## one suite at full size, as root; see docs/development.md
	@only='$(value ONLY)'; sed -n 's/^func \(Test[A-Za-z0-9]*\)(t .*/\1/p' $(addsuffix /*_test.go,$(call suiteFolders,$*)) | \
	  grep -qE "$${only%%/*}" || { echo "no test of the suite $* matches ONLY=$$only" >&2; exit 1; }
	-@.ci/setup
	@mkdir -p bin; rm -f bin/$@.passed
	{ $(TEST) -count=1 -timeout=0 -p 1 -v -run '$(value ONLY)' $(call suiteFolders,$*) -long -update $(ARGS) && touch bin/$@.passed; } | tee bin/$@.log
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

# A count and not a time: a worker that is busy when the time is over is a failure to Go before 1.27. Only this module's packages are instrumented, so that
# what they import is not compiled once more.
FUZZCOUNT ?= 10000

fuzz-short:
	@set -e; dir=$$(mktemp -d); trap 'rm -rf "$$dir"' EXIT; \
	for pkg in $$(grep -rl '^func Fuzz' --include='*_test.go' cmd node mesh balancer store | xargs -n1 dirname | sort -u); do \
	  $(PLAIN) test -c -trimpath -vet=off -gcflags='meshnode/...=-d=libfuzzer' -o "$$dir/fuzz" "./$$pkg"; \
	  for target in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\)(.*/\1/p' $$pkg/*_test.go); do \
	    (cd $$pkg && "$$dir/fuzz" -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $(FUZZCOUNT)x -test.fuzzminimizetime 100x -test.fuzzcachedir "$$dir/$$pkg") \
	      >"$$dir/said" 2>&1 || { cat "$$dir/said"; exit 1; }; \
	    if grep 'without coverage' "$$dir/said"; then exit 1; fi; \
	    echo "$$pkg $$target: $$(grep execs: "$$dir/said" | tail -n 1)"; \
	  done; \
	done

# PM2, which the benchmark runs beside meshnode.
e2e/bench/node_modules/.package-lock.json: e2e/bench/package-lock.json
	@command -v npm >/dev/null && command -v node >/dev/null || { echo "there is no npm: install Node.js 18 or newer, with npm, to compare with PM2" >&2; exit 1; }
	cd e2e/bench && npm ci --no-audit --no-fund --loglevel=error && touch node_modules/.package-lock.json

ROUNDS ?= 2

RUN_BENCH = $(GO) build -o bin/bench ./e2e/bench && exec bin/bench

bench: e2e/bench/node_modules/.package-lock.json ## beside PM2; docs/measurements.md has further benchmarks
	$(RUN_BENCH) -rounds $(ROUNDS) -only "$(ONLY)" $(ARGS)

bench-proxies: e2e/bench/node_modules/.package-lock.json
	$(RUN_BENCH) -rounds $(ROUNDS) -only "$(ONLY)" -before "$(abspath $(BEFORE))" $(ARGS) proxies

bench-restarts:
	$(RUN_BENCH) -rounds 1 -count 10000 -reloads 1000 $(ARGS) restarts

bench-logs: e2e/bench/node_modules/.package-lock.json
	$(RUN_BENCH) -rounds 3 -count 1000000 $(ARGS) logs

bench-services:
	$(TEST) -count=1 -timeout=$(TIMEOUT) -v -run '^$$' -bench '^BenchmarkPostgres$$' -benchtime 15x ./e2e/services

sim: ## the balancing policy in simulation, into balancer/SIMULATION.md
	$(GO) test ./balancer/sim -count=1 -timeout=60m -v -run '^TestWhole$$' -args -whole $(CURDIR)/balancer/SIMULATION.md

PREFIX ?= /usr/local

install: ## the binary, man page and completions below PREFIX (/usr/local)
	@if [ ! -x $(BIN) ] || [ -n "$$(find go.mod cmd node mesh balancer store -newer $(BIN) | head -n 1)" ]; then \
	  command -v $(GO) >/dev/null || { echo "there is no $(GO) in PATH; with sudo, first run as yourself: make build" >&2; exit 1; }; \
	  echo "building $(BIN)"; $(COMPILE) -o $(BIN) ./cmd/meshnode; fi
	deploy/packages/install.sh $(BIN) "$(DESTDIR)$(PREFIX)"

uninstall: ## removes what install has put there
	cd "$(DESTDIR)$(PREFIX)" && rm -f bin/meshnode share/man/man1/meshnode.1.gz share/bash-completion/completions/meshnode \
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
