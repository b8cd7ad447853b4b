# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the archive's life on a private PostgreSQL server. Its argument is the program test_life."""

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
        command = [sys.argv[1], "--gtest_filter=ArchiveLife.*Postgres"]
        return subprocess.call(
            command, env=os.environ | {"VARVE_LIFE_POSTGRES": database.url}
        )
    finally:
        server.close()


if __name__ == "__main__":
    sys.exit(main())
