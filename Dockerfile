# SPDX-License-Identifier: MIT OR Apache-2.0
# An image with the program and the Python package, or with `--target wheel` only the wheel.
#   BASE       a Debian image with Python 3.15, such as that of your application
#   GCC, NODE  images with GCC 16 and Node.js 26 in /usr/local, whose glibc is not newer than BASE's
#   PRODUCTS   such as `queue` or `queue,log`; by default, all four
ARG BASE=docker.io/library/python:3.15-slim-trixie
ARG GCC=docker.io/library/gcc:16-trixie
ARG NODE=docker.io/library/node:26-trixie-slim

FROM ${GCC} AS gcc
FROM ${NODE} AS node

FROM ${BASE} AS build
WORKDIR /src
COPY scripts/packages scripts/require scripts/
COPY .python-version .
# Node.js needs libatomic.
RUN scripts/packages build && apt-get install -y -qq --no-install-recommends libatomic1
COPY --from=gcc /usr/local /usr/local
COPY --from=node /usr/local /usr/local
RUN scripts/require c++ python node \
    || { echo "BASE needs Python, and a glibc as new as that of the images GCC and NODE." >&2; exit 69; }
COPY . .
ARG PRODUCTS=log,documents,queue,feed
# pip gets CMake from PyPI, with the other requirements of the build.
RUN --mount=type=cache,target=/root/.cache/ccache \
    VARVE_COMPONENTS="$PRODUCTS" python3 -m pip wheel . --wheel-dir /wheel

FROM scratch AS wheel
COPY --from=build /wheel /

FROM ${BASE}
ARG PRODUCTS=log,documents,queue,feed
# The wheel has its C++ runtime and its other libraries. It loads libcurl and libpq on demand.
RUN packages="ca-certificates tzdata" \
    && case "$PRODUCTS" in *feed*) packages="$packages libcurl4 libpq5" ;; esac \
    && apt-get update -qq \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $packages \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb
# A new volume takes its owner from these directories. An application can add its own packages to
# the environment without becoming root.
RUN useradd --uid 1000 --no-create-home --home-dir /app varve \
    && install -d -o varve -g varve /app /data /backups /opt/venv
USER 1000:1000
ENV PATH=/opt/venv/bin:$PATH
RUN --mount=type=bind,from=build,source=/wheel,target=/wheel \
    python3 -m venv /opt/venv \
    && /opt/venv/bin/pip install --no-cache-dir --no-index --find-links /wheel varve
WORKDIR /app
CMD ["varve", "--help"]
