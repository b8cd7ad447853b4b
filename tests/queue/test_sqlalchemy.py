# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that wait for the commit of a SQLAlchemy session. See `web`."""
import asyncio
import contextlib
import datetime
import itertools
import os
import shlex
import signal
import threading
import time
import unittest
from unittest import mock

from application import NOTE, Application
from served import until
from sqlalchemy import create_engine, event, orm, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

# isort: split
import pages
from varve.tasks import JobFailed, QueueError

SHOP = """
import time
from varve.tasks import App
app = App("jobs", timeout=120, start_server=False)

@app.task(retries=2, timeout=5)
def send(to):
    return to

@app.task
def nap():
    time.sleep(20)
"""


class Sessions(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.engine = create_engine("sqlite://")
        self.addCleanup(self.engine.dispose)
        self.session = self.enterContext(orm.Session(self.engine))
        self.send = self.shop.send.using(on_commit=self.session)

    def stored(self):
        return {job.args["to"] for job in self.shop.app.jobs()}

    def away(self, error=None):
        """Within the block, the jobs of commits find no server."""
        return mock.patch.object(self.shop.app._backlog(), "_exchange",
                                 side_effect=error or QueueError("away", "no_listener"))

    def commit_and_exit_without_a_server(self):
        """Returns the commands that are logged."""
        with self.away(), self.assertLogs("varve.tasks", "ERROR") as logged:
            self.session.commit()
            self.assertEqual(logged.output, [])
            self.shop.app._backlog()._give_up()
        return [shlex.split(line.partition("run: varve ")[2]) for line in logged.output]

    def test_the_example_of_the_guide(self):
        program, shown = (one.text for one in pages.Page("docs/guide/web.md").blocks
                          if one.heading == "SQLAlchemy")
        self.assertEqual(self.script("-c", program), shown)

    def test_only_the_jobs_of_committed_work_are_stored(self):
        self.serve("--create")
        session, send = self.session, self.send
        for end in session.rollback, session.close:
            with session.begin_nested():
                send.enqueue("rolled back")
            end()
        handle = send.enqueue("outer")
        with session.begin_nested():
            send.enqueue_many([("released",)])
        with self.assertRaises(KeyError), session.begin_nested():
            with session.begin_nested():
                send.enqueue("inside a failed savepoint")
            raise KeyError
        session.begin_nested()
        send.enqueue("still open")
        self.assertEqual(self.stored(), set())
        session.commit()
        session.commit()
        self.assertEqual(self.stored(), {"outer", "released", "still open"})
        self.assertEqual(handle.info().args, {"to": "outer"})

    def place(self, connection, name, **options):
        with orm.Session(connection, **options) as session:
            if "unused" not in name:
                session.execute(text("select 1"))
            self.shop.send.using(on_commit=session).enqueue(name)
            session.commit()

    def test_a_session_that_has_joined_a_transaction_waits_for_its_commit(self):
        self.serve("--create")
        with self.engine.connect() as connection:
            for end in connection.rollback, connection.commit:
                connection.begin()
                for name, mode in ("plain", "rollback_only"), ("nested", "create_savepoint"):
                    self.place(connection, f"{end.__name__} {name}", join_transaction_mode=mode)
                self.place(connection, f"{end.__name__} unused")
                with self.assertRaises(KeyError), connection.begin_nested():
                    with connection.begin_nested():
                        self.place(connection, "in a failed savepoint")
                    raise KeyError
                self.assertEqual(self.stored(), set())
                end()
            self.assertEqual(self.stored(), {"commit plain", "commit nested", "commit unused"})
            connection.begin()
            self.place(connection, "the commit fails")
            with mock.patch.object(self.engine.dialect, "do_commit", side_effect=KeyError):
                self.assertRaises(KeyError, connection.commit)
            connection.rollback()
            self.place(connection, "its own transaction")
        self.assertEqual(len(self.stored()), 4)
        self.assertIn("its own transaction", self.stored())

    def test_a_joined_session_does_not_wait_for_a_commit_that_never_comes(self):
        self.serve("--create")
        with self.engine.connect() as connection, self.shop.app.testing() as queue:
            connection.begin()
            self.place(connection, "fixture")
            self.assertEqual(len(queue.jobs), 1)
        with self.engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.execute(text("select 1"))
            self.place(connection, "autocommit")
        self.assertEqual(self.stored(), {"autocommit"})

    def test_async_and_scoped_sessions(self):
        async def order():
            engine = create_async_engine("sqlite+aiosqlite://")
            async with AsyncSession(engine) as session, session.begin():
                await self.shop.send.using(on_commit=session).aenqueue("async")
                self.assertEqual(self.stored(), set())
            async with engine.begin() as connection, AsyncSession(connection) as session:
                await self.shop.send.using(on_commit=session).aenqueue("joined")
                await session.commit()
                self.assertEqual(self.stored(), {"async"})
            await engine.dispose()

        self.serve("--create")
        asyncio.run(order())
        scoped = orm.scoped_session(orm.sessionmaker(self.engine))
        self.shop.send.using(on_commit=scoped).enqueue("scoped")
        self.assertEqual(self.stored(), {"async", "joined"})
        scoped.commit()
        self.assertEqual(self.stored(), {"async", "joined", "scoped"})

    def test_the_jobs_of_a_commit_share_their_requests(self):
        self.serve("--create")
        sizes, exchange = [], self.shop.app._exchange
        self.shop.app._backlog()._exchange = lambda frames: (
            sizes.append(len(frames)) or exchange(frames))
        for count, expected in (20, [1, 20]), (600, [1, 500, 100]):  # 1 asks for a server
            sizes.clear()
            for number in range(count):
                self.send.using(lock="k").enqueue(f"{count}-{number}")
            self.session.commit()
            self.assertEqual(sizes, expected)
        self.assertEqual(len(self.shop.app.jobs(limit=None)), 620)

    def test_a_job_without_space_is_kept_and_delays_only_the_later_ones_of_its_lock(self):
        server = self.serve("--create", "--backlog-bytes", "20000")
        self.send.enqueue("Ada")
        large = self.send.using(lock="k").enqueue("x" * 50_000)
        self.send.enqueue("Bob")
        with self.assertLogs("varve.tasks", "WARNING") as logged:
            self.session.commit()
        (line,) = logged.output
        self.assertRegex(line, f"keeps trying.*--id {large.id}")
        self.assertEqual(self.stored(), {"Ada", "Bob"})
        self.assertRaisesRegex(QueueError, "could not be stored yet", large.state)
        self.send.using(lock="k").enqueue("locked"), self.send.enqueue("free")
        self.session.commit()
        self.assertEqual(until(lambda: self.stored() - {"Ada", "Bob"}), {"free"})
        self.stop(server)
        self.serve()
        until(lambda: {"x" * 50_000, "locked"} < self.stored())

    def test_the_first_job_of_a_transaction_asks_for_a_server(self):
        async def order():
            async with AsyncSession() as session:
                await self.shop.send.using(on_commit=session).aenqueue("async")

        self.serve("--create")
        with self.away():
            self.assertRaises(QueueError, self.send.enqueue, "refused")
            self.assertRaises(QueueError, asyncio.run, order())
        self.send.enqueue("first")
        with self.away(), self.session.begin_nested():
            handle = self.send.enqueue("second")
        self.assertRaisesRegex(QueueError, "wait for it after the commit", handle.result)
        self.session.commit()
        self.assertEqual(self.stored(), {"first", "second"})

    def test_a_job_waits_for_a_server_only_after_its_commit(self):
        self.write("shop.py", SHOP + NOTE + """
import os
from sqlalchemy import create_engine, event, orm
@app.task
def order():
    note("began")
    while not os.path.exists("gate"):
        time.sleep(0.02)
    with orm.Session(create_engine("sqlite://")) as session, session.begin():
        event.listen(session.connection(), "commit", lambda _: note("committing"))
        send.using(on_commit=session).enqueue("Ada")
""")
        server = self.serve("--create")
        self.job("add", "--worker", "shop.order")
        self.worker()
        until(self.notes)
        server.send_signal(signal.SIGSTOP)
        self.addCleanup(server.send_signal, signal.SIGCONT)
        os.waitid(os.P_PID, server.pid, os.WSTOPPED)
        self.write("gate", "")
        until(lambda: self.notes()["committing"])
        server.send_signal(signal.SIGCONT)
        until(lambda: len(self.shop.app.jobs(state="completed")) == 2)

    def test_an_unknown_outcome_stays_unknown(self):
        self.serve("--create")
        refused = QueueError("away; nothing was changed", "no_listener")
        for first, outcome in ((refused, "could not be"),
                               (QueueError("silent", "unknown_outcome"), "may or may not be")):
            self.send.enqueue("Ada")
            with (self.away(itertools.chain([first], itertools.repeat(refused))),
                  self.assertLogs("varve.tasks", "WARNING") as logged):
                self.session.commit()
                self.shop.app._backlog()._give_up()
            self.assertEqual([(f"{outcome} stored" in line, "nothing was changed" in line)
                              for line in logged.output], [(True, False)] * 2)

    def test_later_commits_queue_behind_one_that_found_no_server(self):
        self.serve("--create")
        sent = []

        def answer_only_questions(frames):
            if b'"enqueue"' in frames[0]:
                sent.append(threading.current_thread())
                raise QueueError("away", "no_listener")

        with self.away(answer_only_questions):
            for number in range(5):
                self.send.using(lock="k").enqueue(number)
                self.session.commit()
        self.assertEqual(sent.count(threading.current_thread()), 1)
        until(lambda: len(self.stored()) == 5)
        times = {job.args["to"]: job.inserted_at for job in self.shop.app.jobs()}
        self.assertEqual([times[number] for number in range(5)], sorted(times.values()))

    def test_other_listeners_lose_no_job(self):
        self.serve("--create")

        def fail(*_):
            raise ConnectionError("the cache is down")

        for name in "after_commit", "after_transaction_end":
            def enqueue(session, *_, name=name):
                self.shop.send.using(on_commit=session).enqueue(f"in {name}")

            maker = orm.sessionmaker(self.engine)
            event.listen(maker, name, fail, insert=True)
            session = maker()
            self.shop.send.using(on_commit=session).enqueue(f"before {name}")
            self.assertRaises(ConnectionError, session.commit)
            with orm.Session(self.engine) as session:
                event.listen(session, name, enqueue)
                session.connection()
                session.commit()
            self.assertLessEqual({f"before {name}", f"in {name}"}, self.stored())
        event.listen(self.session, "after_transaction_end",
                     lambda *_: self.send.enqueue("rolled back"), once=True)
        self.session.connection()
        self.session.rollback()
        self.session.close()
        self.assertNotIn("rolled back", self.stored())

    def test_what_the_server_would_refuse_is_refused_at_once(self):
        self.serve("--create")
        most = [0] * 99_063
        self.assertRaises(QueueError, self.shop.send.enqueue, [*most, 0])
        self.assertRaisesRegex(ValueError, "99,000", self.send.enqueue, [*most, 0])
        self.assertRaisesRegex(ValueError, "255", self.send.using(queue="").enqueue, 1)
        self.assertRaises(TypeError, self.send.enqueue, object())
        self.assertRaises(TypeError, self.shop.send.using(on_commit=True).enqueue, 1)
        handle = self.send.enqueue(most)
        self.session.commit()
        self.assertEqual(handle.state(), "available")

    def test_a_predecessor_is_stored_or_waits_for_the_same_commit(self):
        self.serve("--create")
        stored = self.shop.send.enqueue("stored")
        savepoint = self.session.begin_nested()
        dropped = self.send.enqueue("dropped")
        savepoint.rollback()
        with orm.Session(self.engine) as other:
            elsewhere = self.shop.send.using(on_commit=other).enqueue("elsewhere")
            for unknown in dropped, elsewhere, "1" * 32:
                self.assertRaises(QueueError, self.send.using(after=unknown).enqueue, "never")
        first = self.send.enqueue("first")
        self.assertRaisesRegex(QueueError, "rolled back, or waits for a commit",
                               self.shop.send.using(after=first).enqueue, "too early")
        with self.session.begin_nested():
            second = self.send.using(after=[stored, first]).enqueue("second")
        self.session.commit()
        self.assertEqual(second.info().after, {stored.id: "available", first.id: "available"})
        self.assertEqual(self.stored(), {"stored", "first", "second"})

    def test_an_async_session_checks_its_predecessors_too(self):
        async def order():
            engine = create_async_engine("sqlite+aiosqlite://")
            async with AsyncSession(engine) as session, session.begin():
                send = self.shop.send.using(on_commit=session)
                first = await send.using(unique="k").aenqueue("first")
                with self.assertRaisesRegex(QueueError, "never stored"):
                    await send.using(after=[first, "1" * 32]).aenqueue("never")
                second = await send.using(after=first).aenqueue("second")
                self.assertEqual(self.stored(), set())
            await engine.dispose()
            self.assertEqual((await second.ainfo()).after, {first.id: "available"})

        self.serve("--create")
        asyncio.run(order())
        self.assertEqual(self.stored(), {"first", "second"})

    def test_a_job_with_a_key_merges_at_the_commit(self):
        self.serve("--create")
        for queue in contextlib.nullcontext(), self.shop.app.testing():
            with queue:
                waiting = self.shop.send.using(unique="k").enqueue("same")
                merged = self.send.using(unique="k").enqueue("same")
                added = self.send.using(unique="k").enqueue("other")
                self.assertRaisesRegex(QueueError, "only when it is stored", getattr, merged, "id")
                last = self.send.using(after=[merged, added]).enqueue("last")
                self.session.commit()
                self.assertEqual((merged.id, set(last.info().after)),
                                 (waiting.id, {waiting.id, added.id}))

    def test_the_logged_commands_keep_a_key_and_the_predecessors(self):
        self.serve("--create")
        first = self.send.using(unique="k").enqueue("first")
        second = self.send.using(after=first, always=True).enqueue("second")
        for command in self.commit_and_exit_without_a_server():
            self.varve(*command)
        self.assertEqual(list(second.info().after),
                         [self.shop.send.using(unique="k").enqueue("first").id])
        self.assertTrue(self.listed("show", second.id)[0]["always"])

    def test_a_job_that_cannot_be_stored_is_logged_with_its_command(self):
        self.serve("--create")
        send, called = self.send, []
        event.listen(self.session, "after_commit", called.append)
        at = datetime.datetime(2999, 1, 1, 0, 0, 0, 7000, datetime.UTC)
        timed = send.using(at=at, queue="mail").enqueue("it's \x1b é")
        delayed = send.using(delay=3600).enqueue("later")
        commands = self.commit_and_exit_without_a_server()
        self.assertEqual(called, [self.session])
        for command in commands + commands[:1]:
            self.varve(*command)
        self.assertEqual(len(self.shop.app.jobs(state="scheduled")), 2)
        info = self.shop.app.job(timed.id).info()
        self.assertEqual((info.args, info.queue, info.max_attempts, info.eligible_at),
                         ({"to": "it's \x1b é"}, "mail", 3, round(at.timestamp() * 1000)))
        self.assertEqual(self.shop.app.job(delayed.id).info().args, {"to": "later"})

    def test_the_logged_command_keeps_the_timeout_and_the_expiry(self):
        server = self.serve("--create")
        app, nap = self.shop.app, self.shop.nap.using(on_commit=self.session)
        jobs = [nap.using(timeout=0.2).enqueue() for _ in range(2)]
        late = nap.using(expires=600).enqueue()
        direct, *served = self.commit_and_exit_without_a_server()
        latest_expiry = time.time() * 1000 + 600_001
        self.assertEqual(["--timeout-ms" in command for command in served], [True, False])
        self.stop(server)
        self.varve(*direct)
        self.serve()
        for command in served:
            self.varve(*command)
        self.assertLessEqual(app.job(late.id).info().expires_at, latest_expiry)
        self.assertTrue(app.job(late.id).cancel())
        self.worker("--processes", "1")
        for job in jobs:
            self.assertRaisesRegex(JobFailed, "timeout", app.job(job.id).result, 120)

    def test_an_exit_while_jobs_are_stored_loses_none_of_them(self):
        self.serve("--create")
        jobs = [self.send.enqueue(name) for name in ("Ada", "Bob")]
        interruption = itertools.chain([SystemExit(1)], itertools.repeat(QueueError("away")))
        with (self.away(interruption), self.assertLogs("varve.tasks", "WARNING") as logged,
              self.assertRaises(SystemExit)):
            self.session.commit()
        until(lambda: self.stored() == {"Ada", "Bob"})
        for job, line in zip(jobs, logged.output, strict=True):
            self.assertIn(f"--id {job.id}", line)

    def test_a_job_of_a_test_stays_in_memory_after_the_block(self):
        with self.shop.app.testing() as queue:
            self.send.enqueue("test")
        self.session.commit()
        self.assertEqual([job.args for job in queue.jobs], [{"to": "test"}])


if __name__ == "__main__":
    unittest.main()
