# Every target sets up what it needs: a virtual environment in .venv, the Python packages and the Rust build.

PYTHON  ?= python3
# Many tests wait for other processes, so there are three workers for two cores. More would starve the Rust builds.
WORKERS ?= $(shell echo $$(( (3 * $$(getconf _NPROCESSORS_ONLN) + 1) / 2 )))
PROFILE := release
VENV    := .venv
BIN     := $(VENV)/bin
SOURCES := python tests tools benchmarks examples
SUBMAKE := $(MAKE) --no-print-directory
# Reports progress, and shows a command's output only if it fails.
STEP    := $(BIN)/python tools/step.py
PIP     := $(BIN)/python -m pip install --disable-pip-version-check
PYTEST  := $(BIN)/python -m pytest -m "not long" -n $(WORKERS) --dist loadfile --no-loadscope-reorder
# ROCKSDB=1 adds the RocksDB log store to the development engine. On Debian, it needs librocksdb-dev and libclang-dev.
$(if $(filter-out 1,$(ROCKSDB)),$(error ROCKSDB must be 1 or empty))
export ROCKSDB_LIB_DIR ?= \
	$(dir $(firstword $(wildcard /usr/lib*/librocksdb.so /usr/lib/*/librocksdb.so /usr/local/lib/librocksdb.so)))
DEFAULT_FEATURES := --features pyo3/extension-module,tokio/test-util
# Builds, tests and lints select the same crates and features, so that cargo compiles each dependency once.
export FEATURES := $(DEFAULT_FEATURES)$(ROCKSDB:1=,samyama-py/rocksdb)
export CRATES   := $(patsubst crates/%/Cargo.toml,-p samyama-%,$(wildcard crates/*/Cargo.toml)) $(FEATURES)
export PATH := $(HOME)/.cargo/bin:$(PATH)
export PYTHONUNBUFFERED := 1
# Tests start hundreds of Python processes, which start a third faster with cached bytecode.
export PYTHONPYCACHEPREFIX := $(CURDIR)/target/pycache
unexport PYTHONDONTWRITEBYTECODE

.PHONY: $(shell grep -oE '^[a-z0-9-]+:' $(firstword $(MAKEFILE_LIST)) | tr -d :)

help:
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## /  make \1\t/' | expand -t 22

demo: demo-engine ## Start a three-node cluster, kill its leader, partition it
	@$(BIN)/samyama demo

# ---- Tests

# These need no optional program. `make test-rest` runs all others.
MAIN_TESTS := tests/unit tests/embedded tests/cluster/basics/test_lifecycle.py tests/cluster/commands/test_demo.py

check: build ## Run the linters and the unit tests
	@$(STEP) "Lints" $(SUBMAKE) run-lints --and --show "Unit tests" $(PYTEST) tests/unit

test: build ## Run unit and embedded tests, the TCK and a real failover
	@$(STEP) --show "Python tests" $(PYTEST) $(MAIN_TESTS)

# Cargo has its own lock, so the lints and the Rust tests take turns.
test-rest: build ## Run the Rust tests, all cluster tests and the linters
	@$(STEP) --show "Lints" $(SUBMAKE) run-lints --and "Rust tests" $(SUBMAKE) rust-test \
		--and --show "Python tests" $(PYTEST) $(addprefix --ignore=,$(MAIN_TESTS))

verify: test test-rest ## Run test and test-rest

# `make build` restores the default engine.
test-rocksdb: ## Rebuild the engine with RocksDB, and run a failover on it
	@$(SUBMAKE) build ROCKSDB=1
	@$(BIN)/python -c 'from samyama._core import log_stores; assert "rocksdb" in log_stores()'
	@$(STEP) --show "RocksDB tests" $(PYTEST) tests/cluster/log/test_rocksdb.py

# Compilers run with `nice`, because cluster tests have timeouts.
rust-test: export RUSTC_WRAPPER := $(CURDIR)/tools/rustc_for_tests.sh
rust-test: $(VENV)/.demo ## Run the Rust tests
	@nice cargo test --release --tests --no-run $(CRATES)
	@cargo test --release --quiet --tests --no-fail-fast $(CRATES)

# The variables on the command line, quoted for the shell.
GIVEN = $(foreach name,$(filter-out PYTHON WORKERS,$(.VARIABLES)),$(if \
	$(findstring command line,$(origin $(name))),'$(name)=$(subst ','\'',$($(name)))'))
SUITE = $(BIN)/python tools/suites.py $@ $(GIVEN)
IN_VENV := VIRTUAL_ENV="$(CURDIR)/$(VENV)" PATH="$(CURDIR)/$(BIN):$(PATH)"
SHIPPED := $(CURDIR)/target/shipped

long: $(VENV)/.python ## List the long test suites, or run one: NAME=campaign
	@$(SUITE) --check
	@$(if $(NAME),$(SUBMAKE) build && $(IN_VENV) $(SUITE))

bench: $(VENV)/.python ## List the benchmarks, or run one: NAME=neo4j
	@$(SUITE) --check
	@$(if $(NAME),$(SUBMAKE) shipped && $(IN_VENV) PYTHONPATH="$(SHIPPED)" $(SUITE))

# ---- Lints

# Without maturin's description of the interpreter, cargo would recompile pyo3 between a build and a lint.
CLIPPY = $(addprefix PYO3_CONFIG_FILE=,$(firstword $(wildcard $(CURDIR)/target/maturin/pyo3-config-*.txt))) \
	nice cargo clippy --release --quiet

run-lints:
	@cargo fmt --all --check
	@$(BIN)/ruff format --quiet --check $(SOURCES)
	@$(BIN)/ruff check --quiet $(SOURCES)
	@$(BIN)/mypy
	@$(BIN)/lint-imports --no-cache >/dev/null || $(BIN)/lint-imports --no-cache
	@$(BIN)/python tools/console.py check
	@$(CLIPPY) --all-targets $(CRATES) -- -D warnings
ifdef ROCKSDB
	@$(CLIPPY) -p samyama-py $(DEFAULT_FEATURES) -- -D warnings
endif

licences:
	@cargo deny --locked check licenses sources

# Tests that regenerate their golden files with --update.
GOLDEN := tests/unit/semantic tests/unit/plan_format tests/embedded/features tests/embedded/planner \
	tests/cluster/log/test_scenarios.py tests/cluster/transactions/test_conflicts.py

fix: $(VENV)/.test ## Format code; regenerate golden files and reference pages
	@cargo fmt --all
	@$(BIN)/ruff format --quiet $(SOURCES)
	@$(BIN)/ruff check --fix $(SOURCES)
	@$(BIN)/python tools/console.py fix
	@$(BIN)/python tools/reference_pages.py
	@$(BIN)/python -m pytest $(GOLDEN) --update

# ---- Documentation

docs: build ## Run the examples in the documentation
	@$(PYTEST) tests/unit/repository tests/cluster/docs

site: $(VENV)/.site ## Build the documentation site in target/site/html
	@$(BIN)/python tools/build_site.py
	@echo "To read it: $(PYTHON) -m http.server --bind 127.0.0.1 --directory target/site/html"

screenshots: build ## Regenerate the screenshots (needs Chromium)
	@$(BIN)/python -m tests.cluster.console.screenshots
	@$(BIN)/python -m tests.cluster.examples.communities_screenshot

# ---- Builds

build: $(VENV)/.test engine ## Build the engine and install the development packages

# Continues without the web console if Node.js is missing or the npm registry is unreachable.
CONSOLE := --show "Building the console" $(BIN)/python tools/console.py

console: $(VENV)/.demo
	@$(STEP) $(CONSOLE)

engine: $(VENV)/.demo
	@$(STEP) $(CONSOLE) --and --estimate "Building the engine" \
		env VIRTUAL_ENV=$(CURDIR)/$(VENV) $(BIN)/maturin develop --profile $(PROFILE) $(FEATURES)

# The first demo uses an unoptimized engine, which compiles in half the time. It never replaces an optimized one.
demo-engine: $(VENV)/.demo
	@$(SUBMAKE) engine PROFILE=$(if $(wildcard $(or $(CARGO_TARGET_DIR),target)/release/lib_core.*),release,demo)

licence-texts: $(VENV)/.python
	@$(BIN)/python tools/crate_licences.py

wheel: console licence-texts ## Build the release wheel in dist/
	@$(STEP) "Building the wheel" $(BIN)/maturin build --profile wheel --out dist

wheel-rocksdb: console licence-texts ## Build the wheel with the system's RocksDB
	@$(STEP) "Building the wheel" \
		$(BIN)/maturin build --profile wheel --features pyo3/extension-module,rocksdb --auditwheel skip --out dist/rocksdb

# Benchmarks use the release wheel, which serves about 50 % more reads than the development build.
shipped: $(VENV)/.test wheel
	@rm -rf $(SHIPPED)
	@$(PIP) --quiet --no-deps --target $(SHIPPED) "$$(ls -t dist/*.whl | head -1)"

# ---- Python packages

PYTHON_VERSION := $(shell cat .python-version)
UV := target/uv/bin/uv

$(UV):
	@$(PYTHON) -m venv target/uv
	@target/uv/bin/pip install --quiet --disable-pip-version-check uv==0.14.0

# If $(PYTHON) is older than .python-version, uv finds or downloads that version, as rustup does for Rust.
$(VENV)/.python: .python-version
	@if $(PYTHON) -c 'import sys; sys.exit(sys.version_info < tuple(map(int, "$(PYTHON_VERSION)".split("."))))'; \
	then $(PYTHON) -m venv --clear $(VENV); \
	else $(SUBMAKE) --silent $(UV) && $(UV) run --no-project --isolated python -m venv --clear $(VENV); fi
	@touch $@

# Installs a dependency group of pyproject.toml.
define install
	@$(STEP) "Installing the $(1) packages into $(VENV)" $(PIP) --group $(1) --constraint constraints.txt
	@touch $@
endef

$(VENV)/.demo: $(VENV)/.python pyproject.toml constraints.txt
	@command -v cargo >/dev/null || { echo "A Rust toolchain is required: https://rustup.rs"; exit 1; }
	$(call install,demo)
	@$(STEP) "Checking the Rust toolchain" cargo --version

$(VENV)/.test: $(VENV)/.demo
	$(call install,test)

$(VENV)/.site: $(VENV)/.python pyproject.toml constraints.txt
	$(call install,site)

extras: $(VENV)/.test

lock: $(UV) ## Update constraints.txt from pyproject.toml
	@$(UV) pip compile --quiet --upgrade --universal --python-version $(PYTHON_VERSION) --no-annotate \
		--custom-compile-command "make lock" $(addprefix --group ,demo test site) --output-file constraints.txt

clean: ## Remove all build output
	@rm -rf $(VENV) target dist python/samyama/*.so python/samyama/_engine/console console/node_modules
