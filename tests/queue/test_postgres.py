# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs whose transaction PostgreSQL rolls back at its commit, without an error. See `web`."""
import asyncio
import contextlib
import importlib
import sys
import unittest

from application import ROOT, Application
from sqlalchemy import create_engine, exc, orm, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

sys.path.append(str(ROOT / "tests/exports"))
databases = importlib.import_module("databases")

SHOP = """
from varve.tasks import App
app = App("jobs", timeout=120, start_server=False)

@app.task
def send(to):
    return to
"""
SITE = """
import contextlib, django, sys
from django.conf import settings
settings.configure(
    INSTALLED_APPS=["varve.tasks.django"],
    DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres",
                           "USER": "varve", "HOST": sys.argv[1]}},
    TASKS={"default": {"BACKEND": "varve.tasks.django.Backend", "OPTIONS": {"path": "jobs"}}})
django.setup()
from django.db import DataError, connection, transaction
from django.tasks import task

@task
def send(to):
    return to

for divisor in 0, 1:
    with transaction.atomic():
        send.enqueue(divisor)
        with contextlib.suppress(DataError):
            connection.cursor().execute(f"select 1 / {divisor}")
"""


@unittest.skipUnless(databases.INITDB, "needs PostgreSQL")
class Aborted(Application):
    @classmethod
    def setUpClass(cls):
        cls.postgres = databases.Server()
        cls.addClassCleanup(cls.postgres.close)

    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.serve("--create")

    def url(self, driver):
        return f"postgresql+{driver}://varve@/postgres?host={self.postgres.home}"

    def order(self, session, name, divisor):
        self.shop.send.using(on_commit=session).enqueue(f"{name} {divisor}")
        with contextlib.suppress(exc.DBAPIError):
            session.execute(text(f"select 1 / {divisor}"))

    def stored(self):
        return {job.args["to"] for job in self.shop.app.jobs()}

    def test_psycopg(self):
        engine = create_engine(self.url("psycopg"))
        self.addCleanup(engine.dispose)
        with self.assertLogs("varve.tasks") as logged, orm.Session(engine) as session:
            for divisor in 0, 1:
                self.order(session, "own", divisor)
                session.commit()
                with engine.begin() as connection, orm.Session(connection) as joined:
                    self.order(joined, f"joined {divisor}", 1)
                    joined.commit()
                    with contextlib.suppress(exc.DBAPIError):
                        connection.execute(text(f"select 1 / {divisor}"))
        self.assertEqual(self.stored(), {"own 1", "joined 1 1"})
        self.assertEqual(["is dropped" in line for line in logged.output], [True, True])

    def test_asyncpg(self):
        async def main():
            engine = create_async_engine(self.url("asyncpg"))
            for divisor in 0, 1:
                async with AsyncSession(engine) as session, session.begin():
                    await self.shop.send.using(on_commit=session).aenqueue(divisor)
                    with contextlib.suppress(exc.DBAPIError):
                        await session.execute(text(f"select 1 / {divisor}"))
            await engine.dispose()

        asyncio.run(main())
        self.assertEqual(self.stored(), {1})

    def test_django(self):
        self.write("orders.py", SITE)
        self.script("-c", "import orders", self.postgres.home)
        self.assertEqual([job.args["args"] for job in self.shop.app.jobs()], [[1]])


if __name__ == "__main__":
    unittest.main()
