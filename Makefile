# Thin: Meson and Ninja do the work.
BUILD ?= build
FUZZ_SECONDS ?= 60

# The programs; `make test` and its parts add the tests to the same directory.
all: $(BUILD)/build.ninja
	ninja -C $(BUILD)

# Where Debian's loader and pkg-config look for libhaven: without dpkg-dev meson does not know, and takes lib64.
LIBDIR = $(addprefix --libdir=lib/,$(shell gcc -print-multiarch 2>/dev/null))

$(BUILD)/build.ninja:
	meson setup $(BUILD) -Dtests=false $(LIBDIR)

with-tests: deps-test $(BUILD)/build.ninja
	meson configure $(BUILD) -Dtests=true
	ninja -C $(BUILD)

# Debian packages that building and running want; nothing is asked of the network when all are there.
deps:
	packaging/install-dependencies build run

deps-demo:
	packaging/install-dependencies build run demo

deps-test:
	packaging/install-dependencies build run demo test

# Everything: unit, sim, lab (root), sanitizers, a short fuzz, both compilers, lint.
test: deps-test
	tests/all

test-unit: with-tests
	meson test -C $(BUILD) --no-suite lab

test-lab: with-tests
	meson test -C $(BUILD) --suite lab --verbose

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
CLANG_OPTIONS = -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false -Doptimization=0 -Dc_args=-gline-tables-only \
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

# Below PREFIX (/usr/local); DESTDIR is put before it.
install: deps $(BUILD)/build.ninja
	$(if $(PREFIX),meson configure $(BUILD) --prefix=$(PREFIX))
	ninja -C $(BUILD)
	meson install -C $(BUILD) --no-rebuild

# What `make install` put there; the configuration, the key and what the node remembers stay.
uninstall: $(BUILD)/build.ninja
	packaging/uninstall $(BUILD)

# Debian packages, in build/deb.
deb: deps
	packaging/make-deb $(BUILD)/deb

.PHONY: all with-tests deps deps-demo deps-test ldirectord-record nightly rules test test-unit test-lab clang clang-options fuzz lint demo \
	demo-up demo-down demo-built install uninstall deb
