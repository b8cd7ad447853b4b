# SPDX-License-Identifier: MIT OR Apache-2.0
# An application's records in PostgreSQL. VARVE_SOURCE is a clone of Varve, or its git address.
x-client: &client
  init: true
  restart: unless-stopped
  logging: {driver: local}
  environment: {PGHOST: db, PGUSER: app, PGPASSWORD: "${DB_PASSWORD:-app}"}
  depends_on: {db: {condition: service_healthy}}

services:
  db:
    image: docker.io/library/postgres:19
    restart: unless-stopped
    environment: {POSTGRES_USER: app, POSTGRES_PASSWORD: "${DB_PASSWORD:-app}"}
    # A dump shows that there has been a database. An empty one would lack its rows, and within a week
    # its dumps would replace the good ones.
    command:
      - sh
      - -ec
      - |
        if [ ! -e "$$PGDATA/PG_VERSION" ] && [ "${NEW_DATABASE:-}" != yes ] && ls /backups/*.dump 2>/dev/null; then
          echo "There are dumps, but no database of this version. Upgrade the old one as upgrade.yaml says."
          echo "If it is lost, start db and backup with NEW_DATABASE=yes, and restore one of these dumps."
          exit 1
        fi
        exec docker-entrypoint.sh postgres
    volumes: [database:/var/lib/postgresql, "backups:/backups:ro"]
    healthcheck: {test: pg_isready --host 127.0.0.1, interval: 5s, start_period: 5m}
  feed:
    <<: *client
    build: {context: "${VARVE_SOURCE:-../..}", args: {PRODUCTS: feed}}
    command: >-
      varve feed ${JETSTREAM:-https://jetstream.us-east.bsky.network https://jetstream.us-west.bsky.network}
      --plc ${PLC:-https://plc.directory} --relay ${RELAY:-https://relay1.us-east.bsky.network}
      --handle-resolver ${HANDLE_RESOLVER:-https://public.api.bsky.app} ${FEED_OPTIONS:-}
      --app /app/lexicons -o postgresql:///app --archive /data/archive --metrics 0.0.0.0:9482
    stop_grace_period: 1m
    volumes: [archive:/data, "./lexicons:/app/lexicons:ro"]
    healthcheck:
      test: python -c "import urllib.request as u; u.urlopen('http://127.0.0.1:9482/healthz')"
  backup:
    <<: *client
    image: docker.io/library/postgres:19
    # A dump at each start and each day, kept for a week. It waits until the feed has made its tables.
    command: >-
      sh -c 'umask 077; cd /backups && while :; do psql -Atc "table varve_gaps limit 0" && pg_dump -Fc -f new
      && mv new app-$$(date +%FT%H%M%S).dump && find . -name "*.dump" -mtime +7 -delete && sleep 1d || sleep 10; done'
    stop_signal: SIGTERM
    volumes: [backups:/backups]
    healthcheck: {test: "find /backups -name '*.dump' -mtime -2 | grep -q .", start_period: 5m}

volumes:
  database:
  archive:
  backups:  # put this one on another disk
