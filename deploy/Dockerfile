# The image of a Samyama node. Build it from the root of the repository:
#
#     docker build --file deploy/Dockerfile --tag samyama:0.1.0 .
#
# docs/operations/containers.md explains how to run it, and how to build the variant with RocksDB.

ARG DEBIAN=trixie
# The RocksDB library package. Leave empty to build without RocksDB.
ARG ROCKSDB=""

FROM rust:1.100.1-slim-${DEBIAN} AS rust
FROM node:26-${DEBIAN}-slim AS node

# Builds the console and compiles the wheel.
FROM python:3.15-${DEBIAN} AS build
ARG ROCKSDB
RUN apt-get update \
    && apt-get install --yes --no-install-recommends g++ ${ROCKSDB:+librocksdb-dev libclang-dev} \
    && rm -rf /var/lib/apt/lists/*
COPY --from=rust /usr/local/cargo /usr/local/cargo
COPY --from=rust /usr/local/rustup /usr/local/rustup
COPY --from=node /usr/local /opt/node
ENV CARGO_HOME=/usr/local/cargo RUSTUP_HOME=/usr/local/rustup PATH=/usr/local/cargo/bin:/opt/node/bin:$PATH
RUN python3 -m venv /tools && /tools/bin/pip install --no-cache-dir maturin==1.17.3
WORKDIR /source
COPY . .
# Without the npm registry, tools/console.py only warns. An image must include the console.
RUN /tools/bin/python tools/console.py && test -f python/samyama/_engine/console/index.html
RUN /tools/bin/python tools/crate_licences.py
RUN ROCKSDB_LIB_DIR=/usr/lib /tools/bin/maturin build --profile wheel --out /dist \
    ${ROCKSDB:+--features pyo3/extension-module,rocksdb --auditwheel skip}

# Contains only the wheel. If you have the wheel already, this stage can be replaced, and nothing is compiled:
#     docker build --file deploy/Dockerfile --build-context wheel=dist .
FROM scratch AS wheel
COPY --from=build /dist/ /

# Installs the wheel and its dependencies.
FROM python:3.15-slim-${DEBIAN} AS install
RUN python3 -m venv /opt/samyama
COPY --from=wheel / /wheels/
RUN /opt/samyama/bin/pip install --no-cache-dir --no-compile "$(ls /wheels/samyama_db-*.whl)[arrow,s3]" \
    && /opt/samyama/bin/pip uninstall --yes pip

FROM python:3.15-slim-${DEBIAN}
ARG ROCKSDB
RUN apt-get update \
    && apt-get install --yes --no-install-recommends ca-certificates ${ROCKSDB} \
    && rm -rf /var/lib/apt/lists/* \
    && groupadd --gid 10001 samyama \
    && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /data --shell /usr/sbin/nologin samyama \
    && install --directory --owner=samyama --group=samyama --mode=0700 /data
COPY --from=install /opt/samyama /opt/samyama
COPY deploy/healthcheck.py /opt/samyama/healthcheck.py
ENV PATH=/opt/samyama/bin:$PATH \
    PYTHONDONTWRITEBYTECODE=1 \
    SAMYAMA_LISTEN__BOLT=0.0.0.0:7687 \
    SAMYAMA_LISTEN__HTTP=0.0.0.0:7474
USER 10001:10001
WORKDIR /data
VOLUME /data
EXPOSE 7687 7688 7474
# The node replays its log before it responds, which takes a while if the graph is large.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10m --retries=3 \
    CMD ["python3", "/opt/samyama/healthcheck.py"]
ENTRYPOINT ["samyama"]
CMD ["server"]
