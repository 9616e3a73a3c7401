# A thin front to CMake: what a newcomer types. Everything else is CMake's (see docs/install.md).
#
#   make            builds into build/
#   make demo       installs what is missing, builds, and settles the orders of examples/settlement
#                   (STORE=redis://localhost: with its locks there, instead of in a file of its own;
#                   STORE=mysql://user@host/database or postgresql://...: locks and orders there)
#   make test       installs what the tests need, builds, and runs the tests
#   make test-all   the same, with the tests that have the labels long and repetition
#   make test-kubernetes   the tests of the Kubernetes store, on a kube-apiserver that it fetches with micromamba
#   make check T=redis/pubsub   builds, and runs the tests that guard one source folder (CASE=text: only these cases)
#   make coverage   runs most tests, and prints by folder which share of the lines they reach (COVERAGE='-L sqlite': these)
#   make bench      runs `holdfast bench` on a new SQLite store (BENCH=--full: for two minutes; BENCH=handoff: one scenario)
#   make bench-redis  the same on a Redis server that it starts (BENCH=--help lists the names)
#   make bench-peers  Holdfast beside other lock libraries, fetched by their ordinary clients (BENCH=--quick)
#   make bench-service, make bench-sale  only its two parts on distant servers: a new name for each order, and
#                   200 threads on a few names (BENCH=--help)
#   make bench-clients  only its part on the clients for Go, Node and Java (BENCH=--help)
#   make bench-settle  hf_transact() beside an unguarded settlement by hand, on distant servers
#   make bench-marks  the views of each store with a million marks against a thousand (BENCH='--marks 100000 --on redis')
#   make bench-python the Python package beside redis-py
#   make torture    injects faults into the processes and servers of every store, for a minute each
#                   (TORTURE='--seconds 600': for longer; '--on redis': that store alone; '--help': all options)
#   make matrix     crosses the command's options with all stores, URL options, distances and an outage, in 15 minutes
#                   (MATRIX='--on etcd': that store alone; '--help': all options)
#   make sweep      cuts, delays and refuses each message of each operation on every server store: over 30,000 trials
#                   (SWEEP='--on etcd --share 0.1': a tenth, on that store alone; '--help': all options)
#   make neighbours runs the command under real shells, systemd, cron and sudo; needs root (NEIGHBOURS='--quick etcd')
#   make mutants    puts faults into the library, one at a time; the short tortures must catch each
#   make model      checks the model of the guards with spin
#   make year       runs a daily job through a simulated year
#   make month      runs 50 jobs through a simulated month, and checks `holdfast jobs` against their log; then does the
#                   same for `holdfast jobs --check --schedule`
#   make cron-times compares the times of 10,000 random schedules with those of cronsim
#   make bench-jobs measures `holdfast wait` and `holdfast jobs`
#   make bank       stops holders in the middle of a deposit, on all stores and resources (BANK=--help: the options)
#   make bank-kills kills 1,000 jobs on each database, and counts their effects
#   make bank-web   stops workers of FastAPI and Django in the middle of a deposit
#   make bank-cancel cancels 1,000 async transactions, and checks their locks
#   make bench-guards measures the cost of a guard
#   make bench-protection measures what a protected table costs the server
#   make bench-once measures once_in() beside a hand-written table
#   make spring     tests examples/spring beside the C workers, and prints its figures (needs Maven's packages)
#   make test-clients tests the clients for Go, Node and Java (CLIENTS=--quick: the part that the gate runs)
#   make test-transactions  runs each database library against each mistake, on three servers (TRANSACTIONS=--help)
#   make install    [PREFIX=/usr/local] [DESTDIR=...]
#   make static     builds the command as one file that runs on any Linux (ARCH=aarch64 or x86_64: for that processor)
#   make self-contained  builds a libholdfast.so.0 that needs only libc and SQLite into build/self-contained/
#   make deb        builds Debian packages into build/deb/
#   make wheel      builds the Python package, with the library and the command inside, into build/wheel/
#   make portable-wheels  builds the wheels for Alpine and older Linuxes into build/portable/wheels/
#   make laptop-agents  builds the agent of the clients for Windows and macOS into build/laptops/
#   make laptop-wheels  builds the wheels for Windows and macOS into build/portable/wheels/
#   make dist       builds all of these into build/dist/, with checksums, licence notices and sources
#   make clean      removes build/
#
# BUILD=<folder>, JOBS=<n>, TEST_JOBS=<n> and CONFIGURE=<options for cmake> override the defaults.
BUILD     ?= build
JOBS      ?= $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
TEST_JOBS ?=
PREFIX    ?= /usr/local
CONFIGURE ?=
STORE     ?=
TORTURE   ?=
MATRIX    ?=
MUSL      ?=
ARCH       = $(shell uname -m)

# CMake runs its own make, which must not inherit the flags of this one.
run_build = env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL cmake --build $(or $(1),$(BUILD)) -j $(JOBS)
# Paths are quoted, so the shell does not expand a tilde.
from_home = $(if $(filter ~ ~/%,$(firstword $(1))),$(HOME)$(subst ^~,,^$(1)),$(1))
configure = cmake -S . -B $(BUILD) -DCMAKE_INSTALL_PREFIX="$(PREFIX)" $(CONFIGURE)
# Options that name no store are for all of them.
one_run   = $(filter --on --on=% --store --store=% --list --help,$(TORTURE))
with_kube = $(if $(if $(one_run),$(findstring kubernetes,$(TORTURE)),all),HF_KUBE_APISERVER=$$("$(CURDIR)"/scripts/kube-apiserver))
step      = @printf '\n==> %s\n'

.PHONY: all demo test test-all test-kubernetes check test-build torture matrix mutants model year bank bank-kills
.PHONY: bench bench-guards bench-marks bench-redis bench-peers bench-sale bench-service bench-python spring
.PHONY: bank-web bank-cancel bench-once coverage neighbours sweep test-clients test-transactions bench-clients month bench-jobs
.PHONY: cron-times bench-protection bench-settle
.PHONY: install static self-contained deb wheel portable-wheels laptop-agents laptop-wheels dist clean

all:
	$(step) "configure $(BUILD)/"
	@$(configure) -DHF_TESTS=OFF -DHF_BENCH=OFF
	$(step) "build"
	@$(run_build)

demo:
	@scripts/need-linux
	$(step) "packages"
	@scripts/install-packages build
	@$(MAKE) --no-print-directory all
	$(step) "demo: order settlement, locks $(if $(STORE),in the store of STORE,in the embedded store)"
	@$(BUILD)/examples/settlement/settlement demo $(if $(STORE),--store '$(STORE)')

test-build:
	@scripts/need-linux
	$(step) "packages"
	@scripts/install-packages test
	$(step) "configure $(BUILD)/"
	@$(configure) -DHF_TESTS=ON -DHF_BENCH=ON
	$(step) "build"
	@$(run_build)

test: test-build
	$(step) "test"
	@JOBS=$(TEST_JOBS) scripts/run-tests $(BUILD) -LE '^(long|repetition)$$'
	@echo "The Kubernetes store is left out, because it needs a kube-apiserver: make test-kubernetes"

test-all: test-build
	$(step) "test, with the long sweeps"
	@JOBS=$(TEST_JOBS) scripts/run-tests $(BUILD)
	@echo "The Kubernetes store is left out, because it needs a kube-apiserver: make test-kubernetes"

test-kubernetes: test-build
	$(step) "test the Kubernetes store"
	@JOBS=$(TEST_JOBS) scripts/check-kubernetes $(BUILD)

test-clients: test-build wheel
	$(step) "test the clients for Go, Node and Java"
	@scripts/install-packages spring
	@tests/clients/run $(BUILD) $(CLIENTS)

test-transactions: test-build wheel
	$(step) "test the transactions of all languages"
	@scripts/install-packages spring
	@tests/transactions/run $(BUILD) $(TRANSACTIONS)

check: test-build
	$(step) "test $(T)"
	@JOBS=$(TEST_JOBS) scripts/select-tests $(BUILD) '$(T)' '$(CASE)'

coverage:
	$(step) "packages"
	@scripts/install-packages coverage
	$(step) "coverage"
	@env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL JOBS=$(TEST_JOBS) scripts/coverage $(COVERAGE)

torture:
	$(step) "packages"
	@scripts/install-packages test
	$(step) "configure $(BUILD)/"
	@$(configure) -DHF_TESTS=ON
	$(step) "build"
	@$(run_build) --target torture test_skew
	$(step) "torture"
	@cd $(BUILD) && $(with_kube) $(if $(one_run),,"$(CURDIR)"/tests/torture/all) tests/torture/torture \
	    --skew "$$PWD/tests/lib/libtest_skew.so" $(TORTURE)

matrix: test-build
	$(step) "matrix"
	@$(if $(if $(filter --on --on=% --cell --cell=% --list --help,$(MATRIX)),$(findstring kubernetes,$(MATRIX)),all),\
	    HF_KUBE_APISERVER=$$(scripts/kube-apiserver)) tests/matrix/matrix.py $(BUILD) $(MATRIX)

sweep: test-build
	$(step) "sweep"
	@$(if $(if $(filter --on --on=% --help,$(SWEEP)),$(findstring kubernetes,$(SWEEP)),all),\
	    HF_KUBE_APISERVER=$$(scripts/kube-apiserver)) tests/sweep/sweep.py $(BUILD) $(SWEEP)

neighbours: test-build
	$(step) "neighbours"
	@scripts/install-packages neighbours
	@tests/neighbours/run $(BUILD) $(NEIGHBOURS)

mutants: test-build
	$(step) "mutants"
	@tests/torture/mutants $(BUILD)

model:
	$(step) "packages"
	@scripts/install-packages test
	$(step) "model"
	@scripts/check-model

month: test-build
	$(step) "a simulated month"
	@python3 -B tests/jobs/month.py $(BUILD) "$$(scripts/build-release 631dbfbf)/build/cli/holdfast"
	$(step) "a simulated month with a schedule file"
	@python3 -B tests/jobs/alarms.py $(BUILD) "$$(scripts/build-release 631dbfbf)/build/cli/holdfast"

cron-times: all
	$(step) "10,000 random schedules beside cronsim"
	@"$$(scripts/python-tools)/python" -B tests/jobs/cron_times.py $(BUILD)

bench-jobs: test-build
	@cd $(BUILD) && rm -f jobs.db* && python3 -B "$(CURDIR)"/tests/jobs/times.py . sqlite:jobs.db
	@cd $(BUILD) && for store in redis postgresql mysql etcd zookeeper; do \
		tests/lib/with_store $$store python3 -B "$(CURDIR)"/tests/jobs/times.py . @URL@ || exit; done

year: test-build
	$(step) "a simulated year"
	@$(BUILD)/tests/core/test_unit-year
	@ctest --test-dir $(BUILD) -V -R '^guide-scheduled-year$$' | grep -E 'missed|Passed|Failed' | tee /dev/stderr | grep -q Passed

bank: script = stops
bank-kills: script = kills
bank-web: script = web
bank-cancel: script = cancel
bench-guards: script = cost
bench-once: script = once_cost
bench-protection: script = protection_cost
bank bank-kills bank-web bank-cancel bench-guards bench-once bench-protection: test-build wheel
	$(step) "$@"
	@HF_BUILD="$(abspath $(BUILD))" scripts/with-wheel $(BUILD) python -B tests/bank/$(script).py $(BANK)

spring:
	$(step) "packages"
	@scripts/install-packages spring
	$(step) "configure $(BUILD)/"
	@$(configure) -DHF_TESTS=ON
	$(step) "build"
	@$(run_build) --target holdfast_cli with_store spring_c_worker
	$(step) "spring"
	@tests/spring/run $(BUILD)
	@tests/spring/starter/run $(BUILD)

bench:
	@scripts/need-linux
	$(step) "packages"
	@scripts/install-packages build
	@$(MAKE) --no-print-directory all
	$(step) "$@"
	@bench/run $(BUILD) sqlite $(BENCH)

run_bench-redis   = bench/run $(BUILD) redis
run_bench-peers   = bench/peers/run $(BUILD) --json $(BUILD)/peers.json
run_bench-service = bench/peers/service.py $(BUILD) --json $(BUILD)/service.json
run_bench-sale    = bench/peers/sale.py $(BUILD)
run_bench-settle  = python3 -B bench/peers/settle.py $(BUILD)
run_bench-clients = bench/peers/clients/run $(BUILD)
run_bench-marks   = python3 -B tests/cli/measure_marks.py $(BUILD)
run_bench-python  = scripts/with-wheel $(BUILD) $(BUILD)/tests/lib/with_store redis python bindings/python/bench/bench.py @URL@
bench-python: test-build wheel
bench-redis bench-peers bench-service bench-sale bench-settle bench-clients bench-marks bench-python: test-build
	$(step) "$@"
	@$(run_$@) $(BENCH)
	@$(if $(filter bench-peers,$@),$(if $(BENCH),,$(run_bench-service) && $(run_bench-sale) && $(run_bench-clients)))

install: all
	$(step) "install"
	@DESTDIR="$(call from_home,$(DESTDIR))" cmake --install $(BUILD)
	@[ -n "$(DESTDIR)" ] || scripts/finish-install $(BUILD)

static: static_file = $(BUILD)/holdfast-static$(addprefix -,$(filter-out $(shell uname -m),$(ARCH)))
static:
	$(step) "packages"
	@scripts/install-packages static
	$(step) "build the static command for $(ARCH)"
	@file=$$(JOBS=$(JOBS) LIBRARIES=$(MUSL) scripts/build-portable $(BUILD) command $(ARCH)-linux-musl $(CONFIGURE)) && \
	    install "$$file" $(static_file)
	@printf '\n%s: %s bytes, needs no other file\n' $(static_file) "$$(stat -c %s $(static_file))"

self-contained:
	$(step) "packages"
	@scripts/install-packages static
	$(step) "build the self-contained library in $(BUILD)/self-contained/"
	@file=$$(JOBS=$(JOBS) scripts/build-portable $(BUILD) library $$(uname -m)-linux-gnu.2.28 $(CONFIGURE)) && \
	    install -D "$$file" $(BUILD)/self-contained/libholdfast.so.0
	@ln -sf libholdfast.so.0 $(BUILD)/self-contained/libholdfast.so

deb:
	$(step) "packages"
	@scripts/install-packages deb
	$(step) "build the Debian packages in $(BUILD)/deb/"
	@JOBS=$(JOBS) scripts/make-deb $(BUILD)

wheel:
	$(step) "packages"
	@scripts/install-packages wheel
	$(step) "build the wheel in $(BUILD)/wheel/"
	@JOBS=$(JOBS) scripts/make-wheel $(BUILD)

portable-wheels:
	$(step) "packages"
	@scripts/install-packages static && scripts/install-packages wheel
	$(step) "build the portable wheels in $(BUILD)/portable/wheels/"
	@JOBS=$(JOBS) scripts/make-portable-wheels $(BUILD)

laptop-agents:
	$(step) "packages"
	@scripts/install-packages static
	$(step) "build the agents for Windows and macOS in $(BUILD)/laptops/"
	@JOBS=$(JOBS) scripts/make-laptop-agents $(BUILD)

laptop-wheels:
	$(step) "packages"
	@scripts/install-packages static && scripts/install-packages wheel
	$(step) "build the wheels for Windows and macOS in $(BUILD)/portable/wheels/"
	@JOBS=$(JOBS) scripts/make-portable-wheels $(BUILD) x86_64-windows-gnu aarch64-macos x86_64-macos || \
	    { [ $$? -eq 77 ] && echo "LEFT OUT: the wheels for Windows and macOS, which need micromamba and conda-forge"; }

dist:
	@$(MAKE) --no-print-directory static ARCH=x86_64
	@$(MAKE) --no-print-directory static ARCH=aarch64
	@$(MAKE) --no-print-directory -j 1 self-contained laptop-agents portable-wheels laptop-wheels wheel deb
	$(step) "gather the files in $(BUILD)/dist/"
	@scripts/make-dist $(BUILD)

clean:
	rm -rf $(BUILD)
