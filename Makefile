# meshnode. All a clone needs is Go, and for most of the tests Node.js. See README.md and docs/development.md.

GO       ?= go
TIMEOUT  ?= 30m
FUZZTIME ?= 30s
BIN      := bin/meshnode

.PHONY: build install uninstall packages test-packages test test-all test-programs test-import test-address test-cloud test-http2 test-random test-frameworks test-faults test-deploy cluster50 check format lint demo sim bench bench-proxies bench-restarts bench-logs bench-scale fuzz fuzz-short clean

# What the compiler asks of git becomes the version that the program prints; where git does not answer, there is none to ask for.
build: ## one static binary, bin/meshnode
	CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=$$(git rev-parse -q --verify HEAD >/dev/null 2>&1 && echo auto || echo false) -o $(BIN) ./cmd/meshnode

demo: ## three nodes on 127.0.0.1-3 with a small app, until Ctrl-C
	@$(GO) build -o bin/demo ./e2e/demo && exec bin/demo

# This file's other targets, for recipes. A line that names MAKE itself is carried out by make -n too, as a whole.
AGAIN := $(MAKE) --no-print-directory

# PM2, which the benchmark runs beside meshnode.
e2e/bench/node_modules/.package-lock.json: e2e/bench/package-lock.json
	@command -v npm >/dev/null && command -v node >/dev/null || { echo "there is no npm: install Node.js 18 or newer, with npm, to compare with PM2" >&2; exit 1; }
	cd e2e/bench && npm ci --no-audit --no-fund --loglevel=error && touch node_modules/.package-lock.json

ROUNDS ?= 2

bench: e2e/bench/node_modules/.package-lock.json ## meshnode beside PM2: requests lost, times, cost; 25 minutes a round (ROUNDS), into e2e/bench/RESULTS.md; ONLY=name,name prints those
	$(GO) build -o bin/bench ./e2e/bench && exec bin/bench -rounds $(ROUNDS) -only "$(ONLY)"

bench-proxies: e2e/bench/node_modules/.package-lock.json ## beside NGINX, HAProxy, Caddy, PM2 and Node's cluster (apt-get install nginx libnginx-mod-stream haproxy caddy wrk nghttp2-client): 40 minutes a round, into the same file
	$(GO) build -o bin/bench ./e2e/bench && exec bin/bench -rounds $(ROUNDS) -only "$(ONLY)" -before "$(abspath $(BEFORE))" proxies

sim: ## the policy in simulation, 4 to 1,000 nodes, into balancer/SIMULATION.md; some minutes
	$(GO) test ./balancer/sim -count=1 -timeout=60m -v -run '^TestWhole$$' -args -whole $(CURDIR)/balancer/SIMULATION.md

bench-restarts: ## memory after 10,000 restarts of workers and 1,000 reloads (RESTARTS, RELOADS), into the same file
	$(GO) build -o bin/bench ./e2e/bench && exec bin/bench -rounds 1 -count $(or $(RESTARTS),10000) -reloads $(or $(RELOADS),1000) restarts

bench-logs: e2e/bench/node_modules/.package-lock.json ## 1,000,000 lines from each of two workers (LINES), into the same file
	$(GO) build -o bin/bench ./e2e/bench && exec bin/bench -rounds $(or $(LOG_ROUNDS),3) -count $(or $(LINES),1000000) logs

bench-scale: ## 1,000 apps, 2 GB of logs, deploys of 1 GB; 20 minutes, as root, with 8 GB of disk and xfsprogs; ONLY=Logs prints one part
	NODE_EXTRA_CA_CERTS= MESHNODE_E2E_SCALE=1 $(PLAIN) test -trimpath -vet=off -count=1 -timeout=60m -v -run '^TestAtScale$(ONLY)' ./e2e

# Two builds of everything: one with the race detector for the tests, and one with these flags for vet, fuzzing, the binaries that ./e2e watches, and what the
# detector has nothing to say about: balancer/sim and e2e/arch have no goroutines, and one is thirty times slower with it; ./e2e looks at other processes.
# What takes longest comes first, so that nobody waits for it alone at the end; it waits more than it works, and so others run beside it. Node.js would read a
# system's whole bundle of certificates at each start, where it is told to.
PLAIN := CGO_ENABLED=0 $(GO)
ALONE := ./balancer/sim ./e2e/arch

PACKAGES = $$($(GO) list ./... | grep -v /node_modules/)

test: ## the short tests, from Go's test cache where nothing has changed; needs no root and installs nothing
	@NODE_EXTRA_CA_CERTS= $(PLAIN) test -short -trimpath -vet=off -p 4 ./node/supervisor ./e2e/smoke $(PACKAGES); status=$$?; \
	echo "skipped: slow tests, the race detector, ACME, and all of ./e2e but smoke$$(command -v node >/dev/null || echo ', and tests of Node.js apps, as there is no node'); make test-all runs them"; \
	exit $$status

test-all: format ## formatting, vet, and all tests of CI with the race detector; 20 minutes, as root. It installs what they need
	@status=0; left="$$(.ci/setup)" || status=1; \
	race="-race"; cgo=1; case "$$left" in *"race detector"*) race=""; cgo=0;; esac; export NODE_EXTRA_CA_CERTS=; set -x; \
	CGO_ENABLED=$$cgo $(GO) test $$race -trimpath -p 4 -vet=off -shuffle=on -timeout=$(TIMEOUT) ./node/supervisor ./node/certs $$($(GO) list ./... | grep -v '/node_modules/\|/e2e$$\|/e2e/smoke$$\|/balancer/sim$$\|/e2e/arch$$') || status=1; \
	$(PLAIN) test -trimpath -vet=off -shuffle=on -timeout=$(TIMEOUT) $(ALONE) || status=1; \
	$(PLAIN) test -trimpath -vet=off -shuffle=on -timeout=$(TIMEOUT) -parallel=4 -p 1 -v ./e2e/smoke ./e2e || status=1; \
	{ set +x; } 2>/dev/null; if [ -n "$$left" ]; then echo "left out here:"; echo "$$left" | sed 's/^/  /'; fi; \
	exit $$status

test-programs: ## gunicorn, uvicorn, puma and PHP under meshnode; those that are not installed are skipped, and their Debian packages named
	$(GO) test -count=1 -timeout=$(TIMEOUT) -v -run '^(TestPrograms|TestGoProgram)$$' ./e2e

.PHONY: test-services bench-services

test-services: ## the examples of docs/services.md and docs/scaling.md with PostgreSQL, Redis and Patroni; as root; tests that lack a package name it
	-@.ci/setup
	MESHNODE_E2E_SERVICES=1 $(PLAIN) test -trimpath -vet=off -count=1 -timeout=$(TIMEOUT) -v -run '^TestServiceExamples$$' ./e2e

bench-services: ## pgbench directly, through HAProxy and through the local address; 2 minutes, as root, with postgresql-15 and haproxy
	$(PLAIN) test -trimpath -vet=off -count=1 -timeout=$(TIMEOUT) -v -run '^$$' -bench '^BenchmarkPostgres$$' -benchtime 15x ./e2e

TIME ?= 1h
TRIES ?= 25

test-random: ## operations and faults drawn at random, with every feature in use, for TIME=2h; SEED=7 has one sequence again, STEPS=file the steps in a file; as root
	MESHNODE_E2E_RANDOM=$(TIME) MESHNODE_E2E_SEED=$(SEED) MESHNODE_E2E_STEPS=$(abspath $(STEPS)) MESHNODE_E2E_TRIES=$(TRIES) $(PLAIN) test -trimpath -vet=off -count=1 -timeout=0 -v -run '^TestFeaturesTogether$$' ./e2e

test-import: ## 35 configurations of NGINX, and each request to it and to what the import makes of them; 5 minutes, as root, with nginx
	MESHNODE_E2E_IMPORTS=1 $(PLAIN) test -trimpath -vet=off -count=1 -timeout=$(TIMEOUT) -v -run '^TestImportedSites$$' ./e2e

test-address: ## floating addresses: each fault 20 times (TIMES), beside keepalived and with systemd-networkd where they are installed; 35 minutes, as root
	MESHNODE_E2E_ADDRESS=$(or $(TIMES),20) $(PLAIN) test -trimpath -vet=off -count=1 -timeout=90m -v -run '^TestAddress' ./e2e

test-cloud: ## deploy/examples/cloud against mocks of the providers (AWS needs its CLI), and a wildcard certificate through the DNS hook; 8 minutes, as root
	MESHNODE_E2E_CLOUD=1 $(PLAIN) test -trimpath -vet=off -count=1 -timeout=$(TIMEOUT) -v -run '^(TestCloud|TestWildcard)' ./e2e

FAULTS := ^(TestBadLinks|TestHundredTimesOfAJob|TestRunsAloneThroughEverything|TestServersRestartedInTurn|TestStoppedAndKilledServer|TestPartitions|TestServersOfDoubtfulIdentity|TestDisks|TestRestartsInTurn|TestDeathIsAgreedOn|TestHostileTraffic|TestHostileRaft|TestHalfOpenClients|TestPortsRunOut|TestSlowClients|TestOtherReleases|TestDescriptorsRunOut|TestKilledWorkerCostsOnlyWhatWasOnIt|TestKilledLeaderAndLostQuorum|TestEndlessLoop|TestMemoryAndCronRestart|TestReleaseThatBreaksOnTheSecondNode|TestLeaderKilledInTheMiddleOfARollout|TestUpgradeLosesNothing|TestBrokenBinariesAreRefused|TestKilledNodeProcessCostsNothing|TestStartMistakes|TestServersWithoutTheKey|TestPowerCut|TestClockJumps|TestNamesAreGone|TestDiskFullOfLogs|TestMemoryRunsOut|TestNoFalseDeath|TestLargeClusters|TestKilledInADeploy|TestCertificatesByACME|TestWorkersThatMisbehave|TestTyposChangeNothing|TestMalformedBodies|TestNobodyIsSentToAWorkerThatIsGone|TestStartOrder|TestCallsThatTheKernelLacks|TestKeyRotationInterrupted|TestIdleConnections|TestIdleWebSockets|TestOverloadIsOverSoon|TestWorkersAreNotBuried|TestPausesCostNoRequest)$$

test-faults: ## every fault of the matrix, for longer than in make test-all, into e2e/FAULTS.md: an hour, as root, with strace; ONLY=regexp measures some rows again
	NODE_EXTRA_CA_CERTS= MESHNODE_E2E_FAULTS=1 MESHNODE_E2E_FAULTS_FILE=FAULTS.md MESHNODE_E2E_CLUSTER=50 $(GO) test -count=1 -parallel=1 -timeout=90m -v -run '$(or $(ONLY),$(FAULTS))' ./e2e

cluster50: ## fifty servers on this machine, and twenty: bandwidth, processor time, memory, times; 3 minutes, as root, into e2e/CLUSTER50.md
	MESHNODE_E2E_CLUSTER=50,20 MESHNODE_E2E_CLUSTER_FILE=CLUSTER50.md $(GO) test -count=1 -timeout=$(TIMEOUT) -v -run '^TestLargeClusters$$' ./e2e

test-frameworks: ## projects of Next.js, Nuxt, Remix and SvelteKit from one server to four, changed, broken, rolled back; 10 minutes, as root, with npm's registry
	MESHNODE_E2E_FRAMEWORKS=1 $(GO) test -count=1 -timeout=$(TIMEOUT) -v -run '^TestFrameworks$$' ./e2e

test-http2: ## HTTP/2 with eight clients, floods and a slow link, and gRPC's own cases; 5 minutes, as root (apt-get install curl nghttp2-client python3-httpx python3-h2 chromium default-jdk-headless)
	MESHNODE_E2E_HTTP2=1 $(PLAIN) test -trimpath -vet=off -count=1 -timeout=$(TIMEOUT) -v -run '$(or $(ONLY),^Test(HTTP2|GRPC))' ./e2e

test-deploy: ## apps with packages of npm on servers with an empty disk, one and twenty at once; 10 minutes, as root, with npm's registry
	MESHNODE_E2E_DEPLOY=1 $(GO) test -count=1 -timeout=$(TIMEOUT) -v -run '^TestFreshServers$$' ./e2e

check: format lint ## formatting, vet, and golangci-lint on what is new

format:
	@unformatted="$$(gofmt -l cmd node mesh balancer store e2e)"; if [ -n "$$unformatted" ]; then \
	  echo "not formatted, run gofmt -w on:"; echo "$$unformatted"; exit 1; fi
	$(PLAIN) vet -trimpath ./...

# The first release. Lines that are older get no lint pass.
FIRST := efb9603af52148ac24c38426fedb444b476dc549

# It is built from a module of its own, so that nothing of it enters go.mod: some minutes the first time, and seconds from then on.
bin/golangci-lint: .ci/lint/go.mod .ci/lint/go.sum
	@echo "building golangci-lint, which takes some minutes the first time"
	@cd .ci/lint && CGO_ENABLED=0 $(GO) build -trimpath -o $(CURDIR)/$@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint && touch $(CURDIR)/$@

lint: ## faults that golangci-lint finds in lines that are newer than the first release, in tests too
	@if git cat-file -e $(FIRST)^{commit} 2>/dev/null; \
	then $(AGAIN) -s bin/golangci-lint && bin/golangci-lint run --new-from-rev=$(FIRST); \
	else echo "golangci-lint is left out: which lines are new can only be told in a clone with the history since $(FIRST)"; fi

PREFIX ?= /usr/local

install: ## bin/meshnode, which make build has made, with its man page and completions below PREFIX (/usr/local); DESTDIR stands before it
	@[ -x $(BIN) ] || { echo "there is no $(BIN) yet; first run: make build" >&2; exit 1; }
	deploy/packages/install.sh $(BIN) "$(DESTDIR)$(PREFIX)"

uninstall: ## removes what install has put there
	cd "$(DESTDIR)$(PREFIX)" && rm -f bin/meshnode share/man/man1/meshnode.1.gz share/bash-completion/completions/meshnode \
	  share/zsh/site-functions/_meshnode share/fish/vendor_completions.d/meshnode.fish

# As the linter, the packagers have a module of their own.
bin/packagers: .ci/packages/go.mod .ci/packages/go.sum
	@echo "building the packagers, which takes some minutes the first time"
	@mkdir -p $@ && cd .ci/packages && CGO_ENABLED=0 $(GO) build -trimpath -o $(CURDIR)/$@/ tool && touch $(CURDIR)/$@

packages: bin/packagers ## of the last commit, for amd64 and arm64, into bin/packages: .deb, .rpm, npm, tarball, with SBOM and checksums
	GO="$(GO)" deploy/packages/build.sh bin/packages bin/packagers

test-packages: packages ## builds them a second time, installs and removes them, on a fresh Debian too; some minutes, as root, with debootstrap
	.ci/packages/test

fuzz: ## every fuzz target in turn, FUZZTIME each; little of it is spent on making inputs smaller
	@set -e; for pkg in $$($(GO) list ./...); do \
	  for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "== $$pkg $$target"; $(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 1s $$pkg; \
	  done; \
	done

# A count and not a time: a worker that is busy when the time is over is a failure to Go before 1.27. Only this module's packages are instrumented, so that
# what they import is not compiled once more.
FUZZCOUNT ?= 10000

fuzz-short: ## FUZZCOUNT inputs for every fuzz target, as .ci/run has it; half a minute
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

clean:
	rm -rf bin
