# Thin: Meson and Ninja do the work.
BUILD ?= build
FUZZ_SECONDS ?= 60

# The programs. `make test` and its parts add the tests to the same directory, and make warnings errors there.
all: $(BUILD)/build.ninja
	ninja -C $(BUILD)

# Where Debian's loader and pkg-config look for libhaven: without dpkg-dev meson does not know, and takes lib64.
LIBDIR = $(addprefix --libdir=lib/,$(shell test -e /etc/debian_version && gcc -print-multiarch 2>/dev/null))

$(BUILD)/build.ninja:
	meson setup $(BUILD) -Dtests=false $(LIBDIR)

with-tests: deps-test $(BUILD)/build.ninja
	meson configure $(BUILD) -Dtests=true -Dwerror=true
	ninja -C $(BUILD)

# Installs the missing packages with apt; the network is not used if none is missing. Without apt, only names them.
deps:
	packaging/install-dependencies build run

deps-demo:
	packaging/install-dependencies build run demo

deps-test:
	packaging/install-dependencies build run demo test

deps-test-full:
	packaging/install-dependencies build run demo test full

# Linters, unit tests, simulator, sanitizers, and a real failover of every feature (as root), with fixed seeds.
test: deps-test
	tests/all

# All tests: also the rest of the lab, storms with random seeds, guests, fresh roots, other architectures, newer servers.
test-full: deps-test-full
	tests/all --full

test-unit: with-tests
	tests/reachable meson test -C $(BUILD) --no-suite lab

test-lab: with-tests
	tests/reachable meson test -C $(BUILD) --suite lab --no-suite quick --verbose

# Random schedules of every size and every arbiter until told to stop: Ctrl-C prints what they came to.
nightly: with-tests
	$(BUILD)/sim/haven-sim --forever --arbiter all --jobs $$(nproc)

# What Debian's ldirectord makes of our files, written down anew. It wants libdbi-perl, libdbd-mysql-perl, libdbd-pg-perl
# and libnet-inet6glue-perl besides.
ldirectord-record: deps-test
	tests/guest/ldirectord/record

# Takes each rule out of the brain and shows what catches that.
rules: deps-test
	tests/rules/run

# The clang build: sanitizers, fuzzers, and what the linters read the flags from.
CLANG_OPTIONS = -Dwerror=true -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false -Doptimization=0 -Dc_args=-gline-tables-only \
	-Dc_link_args=-fuse-ld=lld

$(BUILD)/clang/build.ninja:
	CC=clang meson setup $(BUILD)/clang $(CLANG_OPTIONS)

clang-options:
	@echo $(CLANG_OPTIONS)

clang: deps-test $(BUILD)/clang/build.ninja
	ninja -C $(BUILD)/clang

fuzz: clang
	tests/fuzz/run $(BUILD)/clang $(FUZZ_SECONDS)

lint: clang
	tests/format || [ $$? = 77 ]
	tests/lint $(BUILD)/clang

# A web server survives the loss of its machine under ten thousand fetches; as root.
demo: demo-built
	HAVEN_BUILD=$(BUILD) demo/run

# The same, left running to play with.
demo-up: demo-built
	HAVEN_BUILD=$(BUILD) demo/run up

demo-down:
	HAVEN_BUILD=$(BUILD) demo/run down

demo-built: deps-demo all
	ninja -C $(BUILD) lab-tools

# Below PREFIX (/usr/local); DESTDIR is put before it. A warning never stops an installation, not even after `make test`.
install: deps $(BUILD)/build.ninja
	meson configure $(BUILD) -Dtests=false -Dwerror=false $(if $(PREFIX),--prefix=$(PREFIX))
	ninja -C $(BUILD)
	meson install -C $(BUILD) --no-rebuild

# What `make install` put there; the configuration, the key and what the node remembers stay.
uninstall: $(BUILD)/build.ninja
	packaging/uninstall $(BUILD)

# Debian packages, in build/deb.
deb: deps
	packaging/make-deb $(BUILD)/deb

.PHONY: all with-tests deps deps-demo deps-test deps-test-full ldirectord-record nightly rules test test-full test-unit test-lab clang \
	clang-options fuzz lint demo demo-up demo-down demo-built install uninstall deb
