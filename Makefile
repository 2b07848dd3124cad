# Every target does its own set-up: a virtual environment in .venv, the Python tools, the Rust build.
# The two that matter to a newcomer: `make demo` and `make test`. `make help` lists the rest.

PYTHON ?= python3
VENV   := .venv
BIN    := $(VENV)/bin
# Of the long campaigns: `make metamorphic CHECKS=20000 JOBS=1`, `make fuzz MINUTES=5`.
CHECKS  ?= 1000000
SECONDS ?=
MINUTES ?= 60
SEED    ?= 1
JOBS    ?= 2
# The engine, its tests and the lints name the same crates and features, so that cargo builds each dependency once.
FEATURES := --features pyo3/extension-module,tokio/test-util
CRATES   := $(patsubst crates/%/Cargo.toml,-p samyama-%,$(wildcard crates/*/Cargo.toml)) $(FEATURES)
# Most tests wait for processes more than they compute: two workers for each processor.
WORKERS ?= $(shell echo $$(( 2 * $$(getconf _NPROCESSORS_ONLN) )))
export PATH := $(HOME)/.cargo/bin:$(PATH)
export PYTHONUNBUFFERED := 1
# Tests start hundreds of Python processes. Each takes a third less time when the modules are compiled already.
export PYTHONPYCACHEPREFIX := $(CURDIR)/target/pycache
unexport PYTHONDONTWRITEBYTECODE

# Every target is a command; none makes a file of its name.
.PHONY: $(shell grep -oE '^[a-z0-9-]+:' $(firstword $(MAKEFILE_LIST)) | tr -d :)

help: ## this list
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## /  make \1\t/' | expand -t 22

# The first demo gets an engine without optimisation, which compiles in half the time. It never replaces an optimised one.
demo-engine: $(VENV)/.demo
	@$(MAKE) --no-print-directory engine PROFILE=$(if $(wildcard $(or $(CARGO_TARGET_DIR),target)/release/lib_core.*),release,demo)

demo: demo-engine ## a real three-process cluster on this machine: writes, a killed leader, a partition; cleans up after itself
	@$(BIN)/samyama demo

test: build ## build everything and run every test except the long campaigns
	@$(STEP) $(TESTS)

verify: build ## the gate, read-only: lints, types, import arrows, tests; what CI runs
	@$(STEP) --show "Lints" $(SUBMAKE) run-lints --and $(TESTS)

rust-test: setup run-rust-tests

python-test: build run-python-tests

lint: build run-lints

# The steps run in parallel. Cargo waits for its own lock, so lints and Rust tests take turns.
# Compilers run with `nice`, because they have no time limits and the tests of clusters do.
SUBMAKE := $(MAKE) --no-print-directory
TESTS   := "Rust tests" $(SUBMAKE) run-rust-tests --and --show "Python tests" $(SUBMAKE) run-python-tests

run-rust-tests:
	@nice cargo test --release --tests --no-run $(CRATES)
	@cargo test --release --quiet --tests --no-fail-fast $(CRATES)

run-python-tests:
	@$(BIN)/python -m pytest -m "not long" -n $(WORKERS) --dist loadfile --no-loadscope-reorder

# Maturin's description of the Python interpreter. Without it, cargo would compile pyo3 anew after each change between
# lints and builds.
PYO3 = $(addprefix PYO3_CONFIG_FILE=,$(firstword $(wildcard $(CURDIR)/target/maturin/pyo3-config-*.txt)))

run-lints:
	@cargo fmt --all --check
	@$(BIN)/ruff format --quiet --check python tests tools examples
	@$(BIN)/ruff check --quiet python tests tools examples
	@$(BIN)/mypy
	@$(BIN)/lint-imports --no-cache >/dev/null || $(BIN)/lint-imports --no-cache
	@$(BIN)/python tools/console.py check
	@$(PYO3) nice cargo clippy --release --quiet --all-targets $(CRATES) -- -D warnings

# Tests that compare with a file of the repository, and write it with --update.
GOLDEN := $(addprefix tests/language/,semantic features planner seam) tests/house/test_house_rules.py \
	tests/cluster/log/test_stories.py tests/cluster/transactions/test_conflicts.py

fix: $(VENV)/.dev ## rewrite what a tool can rewrite: formats, lints, golden files, generated references
	@cargo fmt --all
	@$(BIN)/ruff format --quiet python tests tools examples
	@$(BIN)/ruff check --fix python tests tools examples
	@$(BIN)/python tools/console.py fix
	@$(BIN)/python tools/reference_pages.py
	@$(BIN)/python -m pytest $(GOLDEN) --update

BENCH_JSON ?= target/bench.json

# The engine that is shipped answers half as many reads again as the one for tests, and takes longer to build.
SHIPPED := $(CURDIR)/target/shipped

# Installs the engine that is shipped, beside the one for tests.
shipped: $(VENV)/.dev wheel
	@rm -rf $(SHIPPED)
	@$(PIP) --quiet --no-deps --target $(SHIPPED) "$$(ls -t dist/*.whl | head -1)"

SIZES ?= 1M 10M

bench-neo4j: shipped ## long: the same social network and queries in Samyama and in Neo4j (needs mvn and a JDK); SIZES, ONLY='hops|top'
	@for size in $(SIZES); do PYTHONPATH=$(SHIPPED) $(BIN)/python -m tools.bench_neo4j \
		--size $$size --warm-up-s 3.5 --measure-s 0.9 --only '$(ONLY)' --report target/bench-neo4j/report-$$size || exit; done

bench-live: shipped ## long: application transactions and maintenance jobs under live traffic, on one node, three and Neo4j (needs mvn, Java 21)
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m tools.bench_live

chart: ## draw the README's chart from docs/against_neo4j.md; REPORTS='target/bench-neo4j/report-*.json' puts a new run there first
	@$(PYTHON) -m tools.bench_neo4j.chart $(REPORTS)

bench-arrow: shipped ## a million rows as an Arrow table, here and from Ladybug
	@$(PIP) --quiet --upgrade --target target/ladybug ladybug==0.22.0
	@PYTHONPATH=$(SHIPPED):target/ladybug $(BIN)/python tools/bench_arrow.py

bench-import: shipped ## long: 10 M relationships are imported into three nodes: time, memory, and the copies
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m tools.bench_neo4j.importing

bench-migrate: shipped ## long: 10 M relationships with values of all types are migrated from Neo4j: time, and the comparison (needs mvn, Java 21)
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m tools.bench_neo4j.migrating

migration: build ## long: every type of value and index goes from Neo4j 5.26 and 2026 into Samyama, and back (needs mvn, Java 21)
	@$(BIN)/python -m pytest -m long tests/cluster/migration

spark: build ## long: a real Spark reads and writes while members and tasks are killed; GraphFrames, Dask and DuckDB (needs mvn, Java 17)
	@$(BIN)/python -m tests.cluster.tables.spark

bench-restore: shipped ## long: 10 M relationships are backed up and restored, as a cluster backup and as a logical one
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m tools.bench_neo4j.restoring

bench-history: shipped ## long: the rate of writes without a history, with an archive and with the full change feed; the lag of the archive
	@PYTHONPATH=$(SHIPPED) $(BIN)/python tools/bench_history.py

bench-tenants: shipped ## long: the rate that one tenant keeps while another one, or a stranger, abuses the node
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m tests.cluster.security.abuses

bench-etcd: shipped ## long: the same loads against three nodes of Samyama and three of etcd, and the first design's promises; needs Go
	@PYTHONPATH=$(SHIPPED) $(BIN)/python tools/bench_etcd.py

bench: shipped ## long: the benchmark set with the engine that is shipped: fsync on, every time as a ratio to a yardstick of the same run; what security costs; BENCH_JSON
	@cargo run --release --quiet -p samyama-graph --example load -- 1000000 10 > target/bench-store.txt
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m samyama bench suite --store-report target/bench-store.txt --json $(BENCH_JSON)
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m samyama bench security

tck: build ## the openCypher TCK, embedded and over Bolt on three nodes: counts per folder, failing names, JSON reports
	@$(BIN)/python -m tests.language.tck --adapter embedded
	@$(BIN)/python -m tests.language.tck --adapter bolt

metamorphic: build ## long: a million checks of the language, against relations and the reference interpreter; CHECKS, SECONDS, SEED, JOBS
	@$(BIN)/python -m tests.language.metamorphic --checks $(CHECKS) --seed $(SEED) --jobs $(JOBS) --cluster $(if $(SECONDS),--seconds $(SECONDS))

every-path: build ## long: feature pages and generated scripts give the same results embedded and along every path into a cluster; SEED, SAMPLE=paths for each script
	@$(BIN)/python -m tests.cluster.equivalence --seed $(SEED) $(if $(SAMPLE),--sample $(SAMPLE))

QUERIES ?= 5000

cliffs: build ## long: generated queries whose work grows faster than that of a twin, or that Neo4j answers far sooner (needs mvn, Java 21); QUERIES, SEED
	@$(BIN)/python -m tests.language.cliffs --queries $(QUERIES) --seed $(SEED)

searches: build ## long: 1,000 generated full-text searches, here and in Neo4j (needs mvn, Java 21); SEED
	@$(BIN)/python -m tests.language.fulltext --seed $(SEED)

estimates: build ## where the planner misjudges numbers of rows by more than ten times: feature pages, an example set, random queries
	@$(BIN)/python -m tests.language.estimates --seed $(SEED)

fuzz: build ## long: an hour of texts for the Cypher front end; MINUTES, SEED
	@$(BIN)/python -m tests.language.fuzz --minutes $(MINUTES) --seed $(SEED)

large-arguments: build ## long: calls that need far more memory or time than their limits allow (Linux); ONLY='words json'
	@$(BIN)/python -m tests.language.hostile.large_arguments $(ONLY)

resource-attacks: build ## long: composed attacks on memory, stack and time against three nodes of 512 MB (Linux); MINUTES, SEED
	@$(BIN)/python -m pytest -m long tests/language/hostile/test_interpreter.py tests/python/embedded/test_host.py
	@$(BIN)/python -m tests.cluster.resource_attacks --minutes $(MINUTES) --seed $(SEED)

fuzz-parsers: setup ## long: every Rust parser of foreign bytes under libFuzzer, on a small stack; MINUTES for each, ONLY='json csv' (needs a C++ compiler)
	@$(BIN)/python tools/fuzz_parsers.py --minutes $(MINUTES) $(ONLY)

against-neo4j: build ## long: every function and operator with values of all types, here and in a real Neo4j (needs mvn and a JDK); ONLY='abs*'
	@$(BIN)/python -m tests.language.against_neo4j $(if $(ONLY),--only '$(ONLY)') $(if $(KEEP),--keep)

against-gds: build ## long: the graph algorithms on generated graphs, here and in a real GDS (needs mvn and a JDK); KEEP=1 keeps its answers
	@$(BIN)/python -m tests.language.algorithms compare $(if $(KEEP),--keep)

bench-gds: shipped ## long: the times of the graph algorithms with their projections, here, in GDS and in NetworKit (needs mvn and a JDK); RELATIONSHIPS
	@PYTHONPATH=$(SHIPPED) $(BIN)/python -m tests.language.algorithms bench $(if $(RELATIONSHIPS),--relationships $(RELATIONSHIPS))

gds-client: build ## long: Neo4j's client graphdatascience, versions 1 and 2, fetched, against one node and three
	@SAMYAMA_DRIVERS=required $(BIN)/python -m pytest tests/python/drivers/test_gds_client.py

unseen: build ## long: random reads of open transactions against random writes of others; CHECKS, SEED
	@$(BIN)/python -m tests.cluster.transactions.unseen --checks $(CHECKS) --seed $(SEED)

campaign: MINUTES = 10
campaign: build ## long: the whole product against a small model, with real processes and drawn settings, operations and faults; MINUTES, SEED, JOBS, ALWAYS
	@$(BIN)/python -m tests.campaign --minutes $(MINUTES) --seed $(SEED) --jobs $(JOBS) --always $(ALWAYS)

HISTORIES ?= 100
CHAOS     := target/chaos
LOGS      := target/log

chaos: build ## long: HISTORIES=100 judged histories under faults, partitions, cycle checks, noisy neighbours
	@$(BIN)/python -m tests.cluster.chaos.histories --histories $(HISTORIES) --json $(CHAOS)/histories-3.json
	@$(BIN)/python -m tests.cluster.chaos.histories --histories $$(( $(HISTORIES) / 4 )) --nodes 5 --json $(CHAOS)/histories-5.json
	@$(BIN)/python -m tests.cluster.transactions.cycles --count $$(( $(HISTORIES) / 4 ))
	@$(BIN)/python -m pytest tests/cluster/transactions tests/cluster/basics/test_sizes.py tests/cluster/chaos/test_many_databases.py \
		tests/cluster/chaos/test_partitions.py tests/cluster/databases/test_failed_handover.py -m long
	@$(BIN)/python -m tests.cluster.chaos.partitions --count 20 --json $(CHAOS)/partitions.json
	@$(BIN)/python -m tests.cluster.chaos.neighbours --json $(CHAOS)/neighbours.json

failover: build ## long: fifty times kill -9 of the leader under load, on 3 and on 5 nodes, and twenty planned stops
	@$(BIN)/python -m tests.cluster.chaos.failover --nodes 3 --kills 50 --stops 20 --json $(CHAOS)/failover-3.json
	@$(BIN)/python -m tests.cluster.chaos.failover --nodes 5 --kills 50 --stops 20 --json $(CHAOS)/failover-5.json
	@$(BIN)/python -m tests.cluster.chaos.elections

interleavings: setup ## long: the threads of the log and of the snapshots in 20,000 interleavings each; INTERLEAVINGS=FIRST..END gives other seeds
	@SAMYAMA_INTERLEAVINGS=$(or $(INTERLEAVINGS),0..20000) cargo test --release --quiet $(CRATES) --lib interleaving_tests

log: build ## long: every crash state, flipped bits, torn tails; 200 kills of a node; snapshots of a million nodes under writes
	@cargo test --release --quiet $(CRATES) --lib log:: -- --nocapture
	@$(BIN)/python -m tests.cluster.log.kills --kills 200 --json $(LOGS)/kills.json
	@$(BIN)/python -m tests.cluster.log.snapshots --json $(LOGS)/snapshots.json

churn: build ## long: memory, snapshot, start and scans after 50 million entities were created and deleted, against a new database
	@$(BIN)/python -m tests.cluster.log.churn

changes: build ## long: the archive in a real S3, the change feed into Kafka and @neo4j/graphql (needs micromamba or weed, mvn, Java 17, npm)
	@$(BIN)/python -m pytest tests/python/history -m long

rebuild: build ## long: a wiped follower of a million nodes and three million relationships is rebuilt under a new id, under writes
	@$(BIN)/python -m tests.cluster.members.rebuild --json $(CHAOS)/rebuild.json

privileges: build ## long: every command, procedure and HTTP route with and without its privileges, by every name and on every path
	@$(BIN)/python -m pytest tests/cluster/security/test_privilege_matrix.py -m long

floods: build ## long: what strangers at every port cost the clients of one node and of three
	@$(BIN)/python -m tests.cluster.security.floods

upgrade: build ## long: a rolling upgrade under load, then security is switched on; OLD=/path/to/python of the old version
	@$(BIN)/python -m tests.cluster.operations.upgrade $(OLD)

libraries: build ## long: ten real applications, fetched, against Neo4j, one node and three; ONLY="jdbc graphql" selects
	@$(BIN)/python -m tests.python.libraries $(ONLY)

drivers: build ## the official Python (6 and 5) and JavaScript drivers, fetched, against three nodes
	@SAMYAMA_DRIVERS=required $(BIN)/python -m pytest tests/python/drivers -m "not long"

drivers-all: build ## the same with one node, Java, Go and cypher-shell as well (needs mvn, java and go)
	@SAMYAMA_DRIVERS=required $(BIN)/python -m pytest tests/python/drivers -m "long or not long"

sim: setup ## 200 whole clusters in virtual time, each under a seed, broken in every way; some twice, to compare the traces
	@cargo build --release --quiet $(CRATES) --bin samyama-sim
	@$(or $(CARGO_TARGET_DIR),target)/release/samyama-sim --seeds 200

docs: build ## the documents for users: every block is run, every generated page is compared with its source
	@$(BIN)/python -m pytest tests/house

site: $(VENV)/.site ## the documentation site, in target/site/html; a dead link fails; needs no Rust
	@$(BIN)/python tools/build_site.py
	@echo "To read it: $(PYTHON) -m http.server --bind 127.0.0.1 --directory target/site/html"

licences: ## check the licences and sources of all crates against deny.toml (needs cargo-deny)
	@cargo deny --locked check licenses sources

pictures: build ## the pictures of the console and of a notebook in docs, and others to look at in target/pictures (needs Chromium)
	@$(BIN)/python -m tests.cluster.console.pictures
	@$(BIN)/python -m tests.python.examples.communities_picture

bench-console: build ## the console: time and size of a first visit; 5,000 nodes until they stand, and while they are dragged (needs Chromium)
	@$(BIN)/python -m tests.cluster.console.measure

# Debian: apt-get install librocksdb-dev libclang-dev. The engine in .venv has RocksDB afterwards, until the next `make build`.
lint-rocksdb test-rocksdb wheel-rocksdb: export ROCKSDB_LIB_DIR ?= $(dir $(firstword $(shell find /usr/lib /usr/local/lib -name librocksdb.so)))

lint-rocksdb: setup ## compile and lint the code and the tests of the feature `rocksdb`, without linking; needs librocksdb-dev and libclang-dev
	@$(PYO3) nice cargo clippy --release --quiet --all-targets $(CRATES),samyama-py/rocksdb -- -D warnings

test-rocksdb: $(VENV)/.dev ## long: the log in RocksDB: openraft's suite, torn tails, flipped bits, a full disk, 200 kills, its package; needs librocksdb-dev and libclang-dev
	@cargo test --release --quiet -p samyama-raft --features rocksdb --lib -- rocks
	@VIRTUAL_ENV=$(VENV) $(BIN)/maturin develop --release $(FEATURES),samyama-py/rocksdb
	@$(BIN)/python -m pytest tests/cluster/log/test_rocksdb.py tests/python/packages/test_wheel.py

wheel-rocksdb: setup console ## the wheel with RocksDB, in dist/rocksdb; it uses the library of the system
	@$(STEP) "Building the engine as one unit" \
		$(BIN)/maturin build --profile wheel --features pyo3/extension-module,rocksdb --auditwheel skip --out dist/rocksdb

wheel: setup console ## the wheel that is shipped, in dist/
	@$(STEP) "Building the engine as one unit" $(BIN)/maturin build --profile wheel --out dist

# Prints what is done and how far it is. Shows the output of pip, maturin and cargo only if they fail.
STEP := $(PYTHON) tools/step.py
PIP  := $(BIN)/python -m pip install --disable-pip-version-check

# Prints one list of packages of pyproject.toml, as pip wants it.
PACKAGES = $(BIN)/python -c 'import sys, tomllib; \
	print(*tomllib.load(open("pyproject.toml", "rb"))["project"]["optional-dependencies"][sys.argv[1]], sep="\n")'

setup: $(VENV)/.demo

extras: $(VENV)/.dev ## the Python packages of the examples and tests, without building the engine again

# Each stamp stands for one list of packages in pyproject.toml.
$(VENV)/.demo: pyproject.toml
	@command -v cargo >/dev/null || { echo "A Rust toolchain is needed: https://rustup.rs"; exit 1; }
	@$(PYTHON) -c 'import sys; assert sys.version_info >= (3, 11), "Python 3.11 or newer is needed"'
	@test -x $(BIN)/python || $(PYTHON) -m venv $(VENV)
	@$(PACKAGES) demo > $(VENV)/demo.txt
	@$(STEP) "Installing Python packages into $(VENV)" $(PIP) -r $(VENV)/demo.txt
	@$(STEP) "Checking the Rust toolchain" cargo --version
	@touch $@

$(VENV)/.dev: $(VENV)/.demo
	@$(PACKAGES) dev > $(VENV)/dev.txt
	@$(STEP) "Installing the packages of tests and lints" $(PIP) -r $(VENV)/demo.txt -r $(VENV)/dev.txt
	@touch $@

$(VENV)/.site: pyproject.toml
	@test -x $(BIN)/python || $(PYTHON) -m venv $(VENV)
	@$(PACKAGES) site > $(VENV)/site.txt
	@$(STEP) "Installing the packages of the site" $(PIP) -r $(VENV)/site.txt
	@touch $@

build: $(VENV)/.dev engine ## the engine, and the Python packages of tests and lints

# Does nothing if its sources in console/ have not changed. Goes on without a console if npm cannot be reached.
CONSOLE := --show "Building the console" $(BIN)/python tools/console.py

console: $(VENV)/.demo ## the page that every node serves at port 7474
	@$(STEP) $(CONSOLE)

PROFILE := release

engine: $(VENV)/.demo ## the optimised engine and the console, installed into .venv
	@$(STEP) $(CONSOLE) --and --estimate "Building the engine" \
		env VIRTUAL_ENV=$(CURDIR)/$(VENV) $(BIN)/maturin develop --profile $(PROFILE) $(FEATURES)

clean: ## remove everything that was built
	@rm -rf $(VENV) target dist python/samyama/*.so python/samyama/console console/node_modules
