# SPDX-License-Identifier: MIT OR Apache-2.0
# An image with the program and the Python package, or with `--target wheel` only the wheel.
#   BASE      a Debian image; if it has a python3, the wheel is built for that one
#   PRODUCTS  such as `queue` or `queue,log`; by default, all four
ARG BASE=docker.io/library/debian:12-slim

FROM ${BASE} AS build
ARG PRODUCTS=log,documents,queue,feed
WORKDIR /src
COPY scripts/packages scripts/
RUN scripts/packages build && scripts/packages venv && python3 -m venv /opt/build \
    && case "$PRODUCTS" in *feed*) scripts/packages npm ;; esac
COPY . .
RUN --mount=type=cache,target=/root/.cache/ccache \
    VARVE_COMPONENTS="$PRODUCTS" /opt/build/bin/pip wheel . --wheel-dir /wheel

FROM scratch AS wheel
COPY --from=build /wheel /

FROM ${BASE}
ARG PRODUCTS=log,documents,queue,feed
# The wheel has its other libraries. It loads libcurl and libpq when it needs them.
RUN packages="ca-certificates tzdata" \
    && { python3 -c 'import ensurepip' 2>/dev/null || packages="$packages python3-venv"; } \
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
