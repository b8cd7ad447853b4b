# SPDX-License-Identifier: MIT OR Apache-2.0
# Copies the databases of PostgreSQL 15 into a new cluster, for the version that compose.yaml runs:
#   docker compose down
#   docker compose -f upgrade.yaml run --rm upgrade
#   docker compose up --build --wait
# The old files stay in the volume. The new cluster gets its name only when it is complete, and until
# then compose.yaml starts no database. After a failure, run the commands again.
services:
  db:
    # Without POSTGRES_PASSWORD, this image refuses to create a database in an empty volume.
    image: docker.io/library/postgres:15
    command: postgres -c default_transaction_read_only=on
    volumes: [database:/var/lib/postgresql/data]
    healthcheck: {test: pg_isready --host 127.0.0.1, interval: 5s, start_period: 5m}
  upgrade:
    image: docker.io/library/postgres:19
    init: true
    environment: {PGUSER: app, PGPASSWORD: "${DB_PASSWORD:-app}"}
    volumes: [database:/var/lib/postgresql]
    depends_on: {db: {condition: service_healthy}}
    command:
      - bash
      - -ec
      - |
        set -o pipefail
        [ ! -e "$$PGDATA/PG_VERSION" ] || { echo "The database is already upgraded."; exit; }
        new=$$PGDATA.incomplete
        rm -rf "$$new"
        install -d -o postgres -g postgres "$$new"
        cd "$$new"
        runuser -u postgres -- initdb --pgdata "$$new" --username app --auth trust
        runuser -u postgres -- pg_ctl start --pgdata "$$new" -o '-h "" -k /tmp'
        # initdb has already created this role.
        pg_dumpall --host db | sed '0,/^CREATE ROLE app;$$/{//d}' |
          psql --host /tmp --dbname postgres --quiet --set ON_ERROR_STOP=1 --output /dev/null
        vacuumdb --host /tmp --all --analyze-only
        runuser -u postgres -- pg_ctl stop --pgdata "$$new"
        cp /var/lib/postgresql/pg_{hba,ident}.conf .
        sync --file-system .
        mv --no-target-directory "$$new" "$$PGDATA"
        sync --file-system .
        echo "The database is upgraded."

volumes:
  database:
