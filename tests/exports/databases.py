# SPDX-License-Identifier: MIT OR Apache-2.0
"""A SQLite file and a private PostgreSQL server behind one interface, for tests and benchmarks."""

import contextlib
import json
import os
import pathlib
import shutil
import sqlite3
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

MIN_POSTGRES = 12  # the oldest that the feed can use through a pooler


def newest_initdb(home: pathlib.Path) -> pathlib.Path | None:
    """An upgraded system keeps its earlier servers, and "9.6" sorts after "15"."""
    found = {
        int(version): path
        for path in home.glob("*/bin/initdb")
        if (version := path.parts[-3]).isdecimal() and int(version) >= MIN_POSTGRES
    }
    return found[max(found)] if found else None


INITDB = newest_initdb(pathlib.Path("/usr/lib/postgresql"))
PGBOUNCER = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin")
for _name in [name for name in os.environ if name.startswith("PG")]:
    del os.environ[_name]  # they could name another server


class Sqlite:
    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.target = ["-o", str(path)]
        self.shell = ["sqlite3", "-bail", str(path)]

    def connect(self) -> contextlib.closing[sqlite3.Connection]:
        return contextlib.closing(sqlite3.connect(self.path, timeout=120))

    def run(self, script: str) -> None:
        with self.connect() as connection:
            connection.executescript(script)

    def rows(self, query: str) -> list[tuple[Any, ...]]:
        with self.connect() as connection:
            return connection.execute(query).fetchall()

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        with self.connect() as connection:
            connection.execute("begin immediate")
            yield


class Server:
    """Listens only on a socket in its own directory."""

    def __init__(self, settings: str = "-c fsync=off") -> None:
        self.home = tempfile.mkdtemp(prefix="varve-pg-")
        self.user = "nobody" if os.geteuid() == 0 else None  # the server refuses root
        self.settings = f"-c listen_addresses= -k {self.home} {settings}"
        self.databases = 0
        if self.user:
            shutil.chown(self.home, self.user)
        self.call("initdb", "--no-sync", "--auth=trust", "-Uvarve", "-EUTF8", "--no-locale")
        self.start()

    def call(self, program: str, *words: str) -> None:
        assert INITDB
        command = [str(INITDB.with_name(program)), "-D", f"{self.home}/data", *words]
        subprocess.run(command, user=self.user, cwd=self.home, check=True, capture_output=True)

    def start(self) -> None:
        self.call("pg_ctl", "start", "-t300", "-l", f"{self.home}/log", "-o", self.settings)

    def crash(self) -> None:
        self.call("pg_ctl", "stop", "-t300", "-m", "immediate")

    def close(self) -> None:
        self.crash()
        shutil.rmtree(self.home)

    @contextlib.contextmanager
    def pooler(self) -> Iterator[int]:
        """Yields the port number of a pgbouncer in transaction mode, in the server's directory."""
        home, port = pathlib.Path(self.home), 6432
        (home / "users").write_text('"varve" ""\n')
        (home / "pooler.ini").write_text(
            f"[databases]\n* = host={home}\n[pgbouncer]\nunix_socket_dir = {home}\n"
            f"listen_port = {port}\nauth_type = trust\nauth_file = users\n"
            "admin_users = varve\npool_mode = transaction\nserver_round_robin = 1\n"
        )
        command = [str(PGBOUNCER), "-q", "pooler.ini"]
        with subprocess.Popen(command, user=self.user, cwd=home) as child:
            try:
                while child.poll() is None and not (home / f".s.PGSQL.{port}").exists():
                    time.sleep(0.05)
                yield port
            finally:
                child.kill()

    def tell_pooler(self, port: int, command: str) -> None:
        """Runs a command of its console, such as PAUSE, and returns once that has ended."""
        console = Postgres(self, "pgbouncer")
        subprocess.run(
            [*console.shell[:-1], f"{console.url}&port={port}", "-c", command],
            check=True,
            timeout=180,
        )

    def database(self) -> Postgres:
        self.databases += 1
        Postgres(self, "postgres").run(f"create database app{self.databases}")
        return Postgres(self, f"app{self.databases}")


class Postgres:
    def __init__(self, server: Server, name: str) -> None:
        assert INITDB
        self.server = server
        self.url = f"postgresql://varve@/{name}?host={server.home}"
        self.target = ["-o", self.url]
        self.shell = [str(INITDB.with_name("psql")), "-XAtq", "-vON_ERROR_STOP=1", self.url]

    def run(self, script: str) -> str:
        done = subprocess.run(
            self.shell, input=script, capture_output=True, encoding="utf-8", check=False
        )
        if done.returncode != 0:
            raise RuntimeError(done.stderr)
        return done.stdout

    def rows(self, query: str) -> list[tuple[Any, ...]]:
        found = self.run(f"select coalesce(json_agg(q), '[]') from ({query}) q")
        return [tuple(row.values()) for row in json.loads(found)]

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        self.server.crash()
        try:
            yield
        finally:
            self.server.start()
