# SPDX-License-Identifier: MIT
define help
make                builds the library, the command and the examples into build/
make demo           installs missing packages, builds, and runs the demo (STORE=URL: on that store)
make install        installs (PREFIX=/usr/local, DESTDIR=)
make docs           builds the manual as a site with a search, into build/docs/site/
make clean          removes build/

make test           runs the short tests, on a real server of each store
make test-all       runs all tests of the library and the command
make check T=NAME   runs any suite: go, spring, tsan, or a source folder such as redis/pubsub
make faults T=NAME  runs a long trial with faults: torture, sweep, bank
make bench T=NAME   runs a benchmark: sqlite, redis, features
make lint           checks the format, the layers and the man pages, and runs the linters
make coverage       prints which share of each folder's lines the tests reach

make static         builds the command as one file for any Linux (ARCH=aarch64 or x86_64)
make deb            builds Debian packages into build/deb/
make wheel          builds the Python package into build/wheel/
make dist           builds a release into build/dist/. Besides these three, it runs the targets
                    self-contained, portable-wheels, laptop-agents and laptop-wheels

T=list lists the suites. ARGS='...' passes options to one, and CASE=text selects cases of ctest.
BUILD=folder, JOBS=n, TEST_JOBS=n and CONFIGURE='options of cmake' override the defaults.
endef

BUILD     ?= build
JOBS      ?= $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
TEST_JOBS ?=
TEST_LABELS = short
PREFIX    ?= /usr/local
CONFIGURE ?=
STORE     ?=
MUSL      ?=
ARCH       = $(shell uname -m)

# CMake runs its own make, which must not inherit the flags of this one.
run_build = env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL cmake --build $(or $(1),$(BUILD)) -j $(JOBS)
# Paths are quoted, so the shell does not expand a tilde.
from_home = $(if $(filter ~ ~/%,$(firstword $(1))),$(HOME)$(subst ^~,,^$(1)),$(1))
configure = cmake -S . -B $(BUILD) -DCMAKE_INSTALL_PREFIX="$(PREFIX)" $(CONFIGURE)
quoted    = '$(subst ','\'',$(1))'
run_suite = BUILD=$(BUILD) JOBS=$(JOBS) TEST_JOBS=$(TEST_JOBS) CONFIGURE=$(call quoted,$(CONFIGURE)) scripts/run-suite
step      = @printf '\n==> %s\n'

.PHONY: all help demo test-build test test-all check faults bench lint coverage
.PHONY: docs install static self-contained deb wheel portable-wheels laptop-agents laptop-wheels dist clean

all:
	$(step) "configure $(BUILD)/"
	@$(configure) -DHF_TESTS=OFF -DHF_BENCH=OFF
	$(step) "build"
	@$(run_build)

help:
	@: $(info $(help))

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
	@JOBS=$(TEST_JOBS) scripts/run-tests $(BUILD) -L '^($(TEST_LABELS))$$'
	@echo "Left out: most tests with faults, and the long tests. make test-all runs them too."
	@$(other_suites)

test-all: test-build
	$(step) "test, with the long sweeps"
	@JOBS=$(TEST_JOBS) scripts/run-tests $(BUILD)
	@$(other_suites)

other_suites = echo "Left out: Kubernetes, Go, Node, Java, Spring and most of Python. make check T=list names their suites."

check:
	@CASE='$(CASE)' $(run_suite) check '$(T)' $(ARGS)

faults:
	@$(run_suite) faults '$(T)' $(ARGS)

bench:
	@$(run_suite) bench '$(or $(T),sqlite)' $(ARGS)

lint:
	@for suite in format layers lint man headers; do $(run_suite) check $$suite || exit; done

coverage:
	$(step) "packages"
	@scripts/install-packages coverage
	$(step) "coverage"
	@env -u MAKEFLAGS -u MFLAGS -u MAKELEVEL JOBS=$(TEST_JOBS) scripts/coverage $(COVERAGE)

docs:
	$(step) "packages"
	@scripts/install-packages docs
	$(step) "build the site in $(BUILD)/docs/site/"
	@scripts/site/build $(BUILD)

install: all
	$(step) "install"
	@DESTDIR="$(call from_home,$(DESTDIR))" cmake --install $(BUILD)
	@[ -n "$(DESTDIR)" ] || scripts/finish-install $(BUILD)

static: static_file = $(BUILD)/holdfast-static$(addprefix -,$(filter-out $(shell uname -m),$(ARCH)))
static:
	$(step) "packages"
	@scripts/install-packages static
	$(step) "build the static command for $(ARCH)"
	@file=$$(JOBS=$(JOBS) LIBRARIES=$(MUSL) scripts/release/build-portable $(BUILD) command $(ARCH)-linux-musl $(CONFIGURE)) && \
	    install "$$file" $(static_file)
	@printf '\n%s: %s bytes, needs no other file\n' $(static_file) "$$(stat -c %s $(static_file))"

self-contained:
	$(step) "packages"
	@scripts/install-packages static
	$(step) "build the self-contained library in $(BUILD)/self-contained/"
	@file=$$(JOBS=$(JOBS) scripts/release/build-portable $(BUILD) library $$(uname -m)-linux-gnu.2.28 $(CONFIGURE)) && \
	    install -D "$$file" $(BUILD)/self-contained/libholdfast.so.0
	@ln -sf libholdfast.so.0 $(BUILD)/self-contained/libholdfast.so

deb:
	$(step) "packages"
	@scripts/install-packages deb
	$(step) "build the Debian packages in $(BUILD)/deb/"
	@JOBS=$(JOBS) scripts/release/make-deb $(BUILD)

wheel:
	$(step) "packages"
	@scripts/install-packages wheel
	$(step) "build the wheel in $(BUILD)/wheel/"
	@JOBS=$(JOBS) scripts/release/make-wheel $(BUILD)

portable-wheels:
	$(step) "packages"
	@scripts/install-packages static && scripts/install-packages wheel
	$(step) "build the portable wheels for $(ARCH) in $(BUILD)/portable/wheels/"
	@JOBS=$(JOBS) scripts/release/make-portable-wheels $(BUILD) $(ARCH)-linux

laptop-agents:
	$(step) "packages"
	@scripts/install-packages static
	$(step) "build the agents for Windows and macOS in $(BUILD)/laptops/"
	@JOBS=$(JOBS) scripts/release/make-laptop-agents $(BUILD)

laptop-wheels:
	$(step) "packages"
	@scripts/install-packages static && scripts/install-packages wheel
	$(step) "build the wheels for Windows and macOS in $(BUILD)/portable/wheels/"
	@JOBS=$(JOBS) scripts/release/make-portable-wheels $(BUILD) x86_64-windows-gnu aarch64-macos x86_64-macos || \
	    { [ $$? -eq 77 ] && echo "LEFT OUT: the wheels for Windows and macOS, which need micromamba and conda-forge"; }

dist: other_arch = $(filter-out $(ARCH),x86_64 aarch64)
dist:
	@$(MAKE) --no-print-directory static ARCH=x86_64
	@$(MAKE) --no-print-directory static ARCH=aarch64
	@$(MAKE) --no-print-directory -j 1 self-contained laptop-agents portable-wheels laptop-wheels wheel deb
	$(step) "build the portable wheels for $(other_arch)"
	@JOBS=$(JOBS) scripts/release/make-portable-wheels $(BUILD) $(other_arch)-linux || \
	    { [ $$? -eq 77 ] && echo "LEFT OUT: the wheels for Linux on $(other_arch), which need micromamba and conda-forge"; }
	$(step) "gather the files in $(BUILD)/dist/"
	@scripts/release/make-dist $(BUILD)

clean:
	rm -rf $(BUILD)
