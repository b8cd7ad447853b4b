# SPDX-License-Identifier: MIT OR Apache-2.0
# A web application with its job queue. VARVE_SOURCE is a clone of Varve, or its git address.
x-varve: &varve
  build: {context: "${VARVE_SOURCE:-../..}", args: {PRODUCTS: queue}}
  init: true
  restart: unless-stopped
  logging: {driver: local}
  volumes: [queue:/data]
x-application: &application
  <<: *varve
  build: {context: ., additional_contexts: {varve: "service:jobs"}}
  depends_on: {jobs: {condition: service_healthy}}

services:
  jobs:
    <<: *varve
    command: varve job serve /data/jobs --create --socket /data/jobs.sock --metrics 0.0.0.0:9481
    stop_grace_period: 1m
    healthcheck:
      test: python -c "import urllib.request as u; u.urlopen('http://127.0.0.1:9481/healthz')"
      interval: 5s
      start_period: 5m
  worker:
    <<: *application
    command: python -m varve.tasks shop --processes 4 --status-file /tmp/status
    init: true  # or the programs of killed jobs stay as zombies
    stop_grace_period: 10m  # longer than your longest job
    healthcheck: {test: grep -qx ok /tmp/status}
  web:
    <<: *application
    command: gunicorn --workers 2 --bind 0.0.0.0:8000 shop:web
    stop_grace_period: 1m
    ports: ["127.0.0.1:8000:8000"]
    healthcheck:
      test: python -c "import urllib.request as u; u.urlopen('http://127.0.0.1:8000/healthz')"
  backup:
    <<: *varve
    command: varve backup /data/jobs --into /backups --follow --keep-last 12 --keep-daily 7
    volumes: [queue:/data, backups:/backups]
    depends_on: {jobs: {condition: service_healthy}}
    healthcheck:
      test: varve verify --quiet --max-age 1h /backups
      interval: 10m
      timeout: 10m
      retries: 1
      start_period: 10m

volumes:
  queue:
  backups:  # put this one on another disk, in a directory that the user 1000 owns
