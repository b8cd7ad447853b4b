# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs a life on a private PostgreSQL server.

Its arguments are the program test_life, and a filter unless the life is the archive's."""

import os
import pathlib
import runpy
import subprocess
import sys

DATABASES = runpy.run_path(
    str(pathlib.Path(__file__).parents[1] / "exports/databases.py")
)


def main() -> int:
    if not DATABASES["INITDB"]:
        print("PostgreSQL is not installed, so it is not tested")
        return 0
    server = DATABASES["Server"]("-c fsync=off -c wal_level=logical")
    try:
        database = server.database()
        database.run("create publication everything for all tables")
        tests = sys.argv[2] if len(sys.argv) > 2 else "ArchiveLife.*Postgres"
        command = [sys.argv[1], f"--gtest_filter={tests}"]
        return subprocess.call(
            command, env=os.environ | {"VARVE_LIFE_POSTGRES": database.url}
        )
    finally:
        server.close()


if __name__ == "__main__":
    sys.exit(main())
