# Shortcuts for Meson and Ninja. `make help` prints the text after each ##.
BUILD ?= build
FUZZ_SECONDS ?= 60
MINUTES ?= 60
SIM_LTO ?= true

all: configure-release ## Build the programs in build/bin
	ninja -C $(BUILD)

# Debian's loader and pkg-config search this directory. Without dpkg-dev, Meson would choose lib64.
LIBDIR = $(addprefix --libdir=lib/,$(shell test -e /etc/debian_version && gcc -print-multiarch 2>/dev/null))

# Meson adds ccache by itself only to the compiler that it chooses.
CCACHE = $$(command -v ccache >/dev/null && echo ccache)
SETUP = CC="$${CC:-$(CCACHE) $$(packaging/compiler)}" meson setup

$(BUILD)/build.ninja:
	$(SETUP) $(BUILD) -Dtests=false $(LIBDIR)

# $(call configure,DIRECTORY,OPTIONS). The file test-options saves reconfiguring a directory that has these options.
configure = if [ ! -e $1/build.ninja ]; then $(SETUP) $1 $2; \
	elif [ "$$(cat $1/test-options 2>/dev/null)" != "$2" ]; then ninja -C $1 build.ninja && meson configure $1 $2; fi && \
	echo "$2" >$1/test-options && ninja -C $1 build.ninja

# The tests use a build that compiles in half the time, and in which warnings are errors.
configure-tests:
	@$(call configure,$(BUILD),-Dtests=true -Dwerror=true -Doptimization=g -Ddebug=false -Dsim-lto=$(SIM_LTO) $(LIBDIR))

# Undoes configure-tests.
configure-release: $(BUILD)/build.ninja
	@if [ -e $(BUILD)/test-options ]; then \
		meson configure $(BUILD) -Dtests=false -Dwerror=false -Doptimization=2 -Ddebug=true && rm $(BUILD)/test-options; fi

with-tests: deps-check
	$(MAKE) configure-tests
	ninja -C $(BUILD)

# The network is not used if no package is missing.
deps: ## Install the missing build dependencies with apt; without apt, list them
	packaging/install-dependencies build run

deps-demo: ## Also install the packages for the demo
	packaging/install-dependencies build run demo

deps-check: ## Also install the packages for 'make check'
	packaging/install-dependencies build check

deps-lint:
	packaging/install-dependencies build check lint

deps-test: ## Also install the packages for 'make test'
	packaging/install-dependencies build run demo test

deps-test-full: ## Also install the packages for 'make test-full'
	packaging/install-dependencies build run demo test full

check: deps-check ## Run the unit tests and the simulator, without root and without servers
	tests/all --check

test: deps-test ## Run linters, unit tests, simulator, sanitizers and a failover of each feature (as root)
	tests/all

SELECTION = $(if $(PART),--part $(PART)) $(if $(COMMIT),--commit $(COMMIT))

test-full: deps-test-full ## Run PART, or all parts that HEAD or COMMIT has not passed (as root)
	tests/all --full $(SELECTION)

test-platforms: deps-test-full ## The same for the parts on fresh Debian roots and other architectures (as root)
	tests/all --platforms $(SELECTION)

test-status: ## List the parts with their results for HEAD or COMMIT
	@tests/all --status $(if $(COMMIT),--commit $(COMMIT))

test-unit: with-tests ## Run the unit tests and all seeds of the simulator
	tests/reachable meson test -C $(BUILD)

test-lab: deps-test-full ## Run only the lab and guest tests of 'make test-full' (as root)
	tests/all --full lab guest

nightly: with-tests ## Simulate random faults until Ctrl-C, then print a summary
	$(BUILD)/sim/haven-sim --forever --arbiter all --jobs $$(nproc)

explore: deps-test with-tests ## Run random clusters under random faults for MINUTES, then the storms with random seeds (as root)
	HAVEN_BUILD=$(BUILD) tests/reachable tests/lab/explore/run --minutes $(MINUTES)
	for suite in lab guest; do HAVEN_BUILD=$(BUILD) HAVEN_SEED=random tests/$$suite/run \
		$$(grep -rl --include='test_*.py' --exclude-dir=explore lab.seed tests/$$suite) || exit; done

# Also requires libdbi-perl, libdbd-mysql-perl, libdbd-pg-perl and libnet-inet6glue-perl.
ldirectord-record: deps-test ## Record again how Debian's ldirectord interprets the test files
	tests/guest/ldirectord/record

rules: deps-check ## Remove each safety rule in turn, and show which test detects the removal
	tests/rules/run

# The linters read their compiler flags from the clang build.
CLANG_OPTIONS = -Dwerror=true -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false -Doptimization=0 -Dc_args=-gline-tables-only \
	-Dc_link_args=-fuse-ld=lld

configure-clang:
	@export CC="$(CCACHE) clang-22"; $(call configure,$(BUILD)/clang,$(CLANG_OPTIONS))

clang: deps-lint ## Build with clang, sanitizers and fuzzers
	$(MAKE) configure-clang
	ninja -C $(BUILD)/clang

fuzz: clang ## Run each fuzzer for FUZZ_SECONDS
	tests/fuzz/run $(BUILD)/clang $(FUZZ_SECONDS)

lint: clang ## Check the formatting and run the linters
	tests/format
	tests/lint $(BUILD)/clang

# Unless a regular build exists, the demo gets one without optimization, which compiles in less than half the time.
DEMO_BUILD = $(if $(wildcard $(BUILD)/build.ninja),$(BUILD),$(BUILD)/demo)

$(BUILD)/demo/build.ninja:
	$(SETUP) $(BUILD)/demo -Dtests=false -Doptimization=0 -Ddebug=false

demo: deps-demo $(DEMO_BUILD)/build.ninja ## Cut the power of a web server during ten thousand requests (as root)
	ninja -C $(DEMO_BUILD) demo-programs lab-tools
	HAVEN_BUILD=$(DEMO_BUILD) demo/run

# The user may try any command on this cluster, so all programs are built.
demo-up: deps-demo all ## Start the demo cluster and leave it running
	ninja -C $(BUILD) lab-tools
	HAVEN_BUILD=$(BUILD) demo/run up

demo-down: ## Remove the demo cluster
	HAVEN_BUILD=$(BUILD) demo/run down

# Warnings do not stop an installation, even in a build directory that `make test` has configured.
install: deps configure-release ## Install below DESTDIR and PREFIX (default: /usr/local)
	meson configure $(BUILD) -Dtests=false -Dwerror=false $(if $(PREFIX),--prefix=$(PREFIX))
	ninja -C $(BUILD)
	meson install -C $(BUILD) --no-rebuild

uninstall: configure-release ## Remove the installed files, but keep the configuration, key and state
	packaging/uninstall $(BUILD)

deb: deps ## Build Debian packages in build/deb
	packaging/make-deb $(BUILD)/deb

docs: ## Build the manual as a searchable site in build/site
	packaging/install-dependencies docs
	packaging/make-site $(BUILD)/site
	@echo "Open $(abspath $(BUILD))/site/index.html in a browser."

settings-index: $(BUILD)/build.ninja ## Regenerate docs/settings.md from the source
	meson configure $(BUILD) -Dtests=true
	ninja -C $(BUILD) update-settings-index

reference: ## Regenerate the tables of problems, events, metrics and ports from the source
	packaging/make-reference

help: ## List the targets
	@awk -F ':.* ## ' '/^[a-z-]+:.* ## / {printf "  %-18s %s\n", $$1, $$2}' Makefile

.PHONY: all with-tests deps deps-demo deps-test deps-test-full ldirectord-record nightly explore rules test test-full test-unit test-lab \
	configure-tests configure-release configure-clang deps-check deps-lint check test-status test-platforms \
	clang fuzz lint demo demo-up demo-down install uninstall deb docs settings-index reference help
