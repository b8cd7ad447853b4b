# SPDX-License-Identifier: MIT OR Apache-2.0
"""The four stores, each used as its guide says, together with a model of what it must contain.

`create(path, env)` makes the store. `with work(path, day, hours_ago):` starts its writer, does one
day's work, brings the model up to date, and keeps the writer running until the block ends. A model
never learns from Varve's readers. What an application cannot know, such as a queue's events or a
document's allocations, `observe(path)` takes from the readers in tests/oracle."""

import atexit
import compileall
import contextlib
import functools
import json
import pathlib
import random
import re
import shutil
import sys
import tempfile
import time
import urllib.request

from programs import (
    FULL,
    HERE,
    TESTS,
    VARVE,
    Service,
    clock,
    embedder,
    lines,
    oracle,
    run,
    serving,
    varve,
)
from recording import Proxy, dictionary

# When each day's work is done. Day 0 expired 30 hours ago, and nothing else does for 12 hours.
HOURS_AGO = (198, 156, 132, 108, 84, 60, 36, 12, 0)
TODAY = len(HOURS_AGO) - 1
RETENTION_HOURS = 7 * 24
WORDS = ("tea", "crème brûlée", "緑茶", 'a "quoted", word', "two\nlines", "🍋", "rye")
TID_DIGITS = "234567abcdefghijklmnopqrstuvwxyz"


def has_expired(day, today):
    return HOURS_AGO[day] - HOURS_AGO[min(today, TODAY)] > RETENTION_HOURS


class Log:
    """An outbox with a prompt consumer and a slow one. `records` maps numbers to payloads."""

    kind, name, format = "log", "outbox", "arena"

    def __init__(self):
        self.records, self.places, self.end = {}, {"mailer": 0, "auditor": 0}, 0

    def create(self, path, env):
        varve("init", "--as", "log", path, env=env)

    def observe(self, path):
        pass

    @staticmethod
    def payload(number, day):
        """The attachments of the first days fill segments, so that drops remove and cut one."""
        chance = random.Random(number)
        if day < 4 and number % 9 == 0:
            return chance.randbytes(57_001)
        if number % 401 == 0:
            return chance.randbytes(61_003)
        if number % 5 == 0:
            return chance.randbytes(1 + number % 89)
        if number % 5 == 1:
            return json.dumps({"invoice": number, "item": chance.choice(WORDS)}).encode()
        return f"invoice {number}: {chance.choice(WORDS) * (number % 23)}".encode()

    @contextlib.contextmanager
    def work(self, path, day, hours_ago):
        with embedder("log", path, clock(hours_ago)) as obey:
            for count in (211, 1, 97 + 2 * day):
                batch = {n: self.payload(n, day) for n in range(self.end, self.end + count)}
                obey("append", count, *batch.values())
                self.records |= batch
                self.end += count
            self.places = {"mailer": self.end - 13, "auditor": max(self.end - 1237, 0)}
            for name, place in self.places.items():
                obey("consume", name, place)
            obey("drop")
            self.records = {n: self.records[n] for n in range(self.places["auditor"], self.end)}
            yield


class Queue:
    """shop.py with a permanent server. `jobs` maps ids to the orders that made them."""

    kind, name, format = "queue", "jobs", "tay"
    TASK_OF_STATE = {"discarded": "charge", "retryable": "notify", "available": "report",
                     "executing": "hold", "scheduled": "report", "cancelled": "report"}

    def __init__(self):
        self.jobs, self.events, self.paused, self.tidies = {}, [], {"bulk": True}, True

    def create(self, path, env):
        varve("init", "--as", "queue", path, env=env)
        varve("job", "pause", path, "bulk", env=env, says="no job in this queue")

    def observe(self, path):
        self.events = oracle("tay", path, "--log")

    def orders(self, day):
        for number in range(1000 * day, 1000 * day + 23):
            name = f"{WORDS[number % len(WORDS)]} {number}"
            yield {"task": "shop.greet", "queue": "default", "args": {"name": name},
                   "state": "completed", "result": f"Hello, {name}"}
        for state, task in self.TASK_OF_STATE.items():
            if state != "executing" or day > TODAY:
                yield {"task": f"shop.{task}", "queue": "bulk" if task == "report" else "default",
                       "args": {"order": day}, "state": state}

    @staticmethod
    @functools.cache
    def pure_package():
        """varve.tasks needs no native module, which a build with sanitizers lacks."""
        directory = pathlib.Path(tempfile.mkdtemp())
        atexit.register(shutil.rmtree, directory)
        (directory / "varve").mkdir()
        (directory / "varve/__init__.py").touch()
        shutil.copytree(TESTS.parent / "bindings/python/varve/tasks", directory / "varve/tasks")
        compileall.compile_dir(directory, quiet=1)
        return f"{directory}:{HERE}"

    @contextlib.contextmanager
    def work(self, path, day, hours_ago):
        with contextlib.ExitStack() as stack:
            scratch = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            env = clock(hours_ago) | {"AGED_JOBS": str(path), "PYTHONPATH": self.pure_package()}
            server = stack.enter_context(Service(
                VARVE, "job", "serve", path, "--socket", scratch / "jobs.sock", "--drain", "60s",
                "--fair-queues", "--isolate-crashes", "--backlog-bytes", "4G", env=env))
            server.until((scratch / "jobs.sock").exists, "the job server")
            self.await_expiry(server, path, day)
            worker = stack.enter_context(Service(sys.executable, "-B", "-m", "varve.tasks", "shop",
                                                 "--quiet", env=env))
            if day > TODAY:  # its running job never ends
                stack.callback(worker.child.kill)
            orders = list(self.orders(day))
            ids = json.loads(run(sys.executable, "-B", HERE / "shop.py", given=json.dumps(orders),
                                 env=env))
            if 0 < day <= TODAY:
                ids.append(worker.wait_for(r"(?m)^[0-9a-f]{32}$")[0])
                orders.append({"task": "shop.tidy", "queue": "default", "args": {},
                               "state": "completed", "result": None})
            self.jobs |= {id_: order | {"day": day} for id_, order in zip(ids, orders, strict=True)}
            yield

    def await_expiry(self, server, path, day):
        """The server compacts by itself when it finds that jobs have expired."""
        expired = {id_ for id_, job in self.jobs.items() if has_expired(job["day"], day)
                   and job["state"] in ("completed", "discarded", "cancelled")}
        if expired:
            server.until(lambda: not expired & {job["job_id"] for job in lines("state", path)},
                         "a compaction")
        self.jobs = {id_: job for id_, job in self.jobs.items() if id_ not in expired}


class Recording:
    """The recorder of docs/guide/archive.md. `events` has the rows of its log."""

    kind, name, format = "recording", "feed", "jss"
    COLLECTIONS = ("app.bsky.feed.post", "app.bsky.feed.like", "app.bsky.graph.follow")

    def __init__(self):
        self.events, self.end, self.sealed_end, self.day_of = [], 1, 1, {}
        self.accounts = [f"did:web:u{number}.example.org" for number in range(37)]

    def create(self, path, env):
        varve("init", "--format", "jss", path.with_name("upstream"), env=env)

    def observe(self, path):
        pass

    def live(self):
        """The events whose records are current, by URI."""
        records = {}
        for event in self.events:
            if event["kind"] == "sync" or event.get("record", {}).get("status") == "deleted":
                records = {key: old for key, old in records.items() if old["did"] != event["did"]}
            elif event["collection"]:
                records.pop(uri_of(event), None)
                if event["kind"] != "delete":
                    records[uri_of(event)] = event
        return records

    def shown(self):
        """The events of the live records whose accounts are not taken down."""
        statuses = {event["did"]: event["record"]["status"] for event in self.events
                    if event["kind"] == "account"}
        return [event for event in self.live().values()
                if statuses.get(event["did"]) != "takendown"]

    def invent(self, seq, time_us, older):
        """An event that may edit, delete or answer one of the `older` records."""
        chance = random.Random(seq)
        did = chance.choice(self.accounts)
        rev = "".join(TID_DIGITS[time_us << 10 >> shift & 31] for shift in range(60, -1, -5))
        body = {"did": did, "seq": seq, "time": "2026-07-02T10:00:00Z"}
        marker = {"did": did, "collection": "", "rkey": "", "rev": ""}
        if seq % 83 == 0:
            return marker | {"kind": "identity", "record": body | {"handle": f"h{seq}.example.org"}}
        if seq % 211 == 0:
            status = "takendown" if seq % 2 else "deleted"
            return marker | {"kind": "account",
                             "record": body | {"active": False, "status": status}}
        old = chance.choice(older) if older else None
        kind = chance.choice(["create"] * 9 + ["update", "delete"]) if old else "create"
        event = {"kind": kind, "did": did, "collection": chance.choice(self.COLLECTIONS),
                 "rkey": f"k{seq}", "rev": rev}
        if kind != "create":
            event |= {key: old[key] for key in ("did", "collection", "rkey")}
        subject = {"uri": uri_of(old or event)}
        post = {"text": f"{chance.choice(WORDS)} {seq}", "langs": ["en"]}
        if old and seq % 3 == 0:
            post["reply"] = {"root": subject, "parent": subject}
        fields = (post, {"subject": subject}, {"subject": "did:web:u1.example.org"})
        if kind != "delete":
            event["record"] = fields[self.COLLECTIONS.index(event["collection"])] | {
                "$type": event["collection"], "createdAt": "2026-07-02T10:00:00.000Z"}
        return event

    def publish(self, upstream, day, hours_ago):
        count = 4_303 if day == 3 and FULL else 131 + 2 * day  # more than a block
        older = list(self.live().values())
        start_us = time.time_ns() // 1000 - hours_ago * 3600 * 10**6 - count
        events = []
        for n in range(count):
            event = self.invent(self.end + n, start_us + n, older)
            events.append(event | {"seq": self.end + n, "witnessed_at": start_us + n})
            if event["kind"] == "delete":
                older = [old for old in older if old["rkey"] != event["rkey"]]
            elif event["record"].get("status") == "deleted":
                older = [old for old in older if old["did"] != event["did"]]
                self.accounts.remove(event["did"])
        varve("append", upstream, given="".join(json.dumps(event) + "\n" for event in events),
              env=clock(hours_ago), says="appended")
        self.events += events
        self.day_of |= {event["seq"]: day for event in events}
        self.end += count

    def apply_upkeep(self, day):
        """Each morning the recorder removes expired segments, seals, and compacts."""
        current = {event["seq"] for event in self.live().values()}
        self.events = [event for event in self.events
                       if not has_expired(self.day_of[event["seq"]], day)
                       and (event["seq"] in current or event["kind"] not in ("create", "update"))]
        self.sealed_end = self.end

    @contextlib.contextmanager
    def work(self, path, day, hours_ago):
        upstream, env = path.with_name("upstream"), clock(hours_ago)
        with contextlib.ExitStack() as stack:
            words = stack.enter_context(tempfile.NamedTemporaryFile())
            pathlib.Path(words.name).write_bytes(dictionary(1))
            url = stack.enter_context(serving(upstream, "--zstd-dictionary", words.name, env=env))
            # One process keeps the upstream's address, and another continues from a new one.
            _UPSTREAM.target = int(url.rsplit(":", 1)[1])
            start = ["--from", "1"] if day == 0 else ["--switch-source"] if day > TODAY else []
            recorder = stack.enter_context(Service(
                VARVE, "record", "--keep", "7d", "--compact-every", "6h", "--index",
                "--allow-gap", "--metrics", "127.0.0.1:0", *start, _UPSTREAM.url, path, env=env))
            metrics = recorder.wait_for(r"http://127\.0\.0\.1:\d+/metrics")[0]

            def await_metric(name, value):
                def reached():
                    with urllib.request.urlopen(metrics) as reply:
                        found = re.search(rf"(?m)^varve_record_{name} (\d+)", reply.read().decode())
                    return int(found[1]) >= value

                recorder.until(reached, f"{name} {value}")

            await_metric("healthy", 1)
            # A new recording is compacted at once too, which would seal part of the first day.
            if day <= TODAY:
                await_metric("compactions_total", 1)
                if any(has_expired(self.day_of[event["seq"]], day) for event in self.events):
                    await_metric("segments_removed_total", 1)
                self.apply_upkeep(day)
            self.publish(upstream, day, hours_ago)
            await_metric("durable_total", sum(one == day for one in self.day_of.values()))
            yield


_UPSTREAM = Proxy(0)


def uri_of(event):
    return f"at://{event['did']}/{event['collection']}/{event['rkey']}"


class Document:
    """The pantry, which gains a field on day 4. `value` is its root as JSON."""

    kind, name, format = "document", "pantry.kladde", "kladde"
    MIGRATION_DAY = 4

    def __init__(self):
        self.value = {"season": "summer", "shopping": [], "stock": {}}
        self.allocations, self.journal = [], []
        self.ever_wanted, self.ever_stocked = set(), {}

    def create(self, path, env):
        pass  # its program creates it

    def observe(self, path):
        self.allocations = oracle("kladde", path, "--state")
        self.journal = oracle("kladde", path, "--log")

    @contextlib.contextmanager
    def work(self, path, day, hours_ago):
        shopping, stock = self.value["shopping"], self.value["stock"]
        dated = day >= self.MIGRATION_DAY
        with embedder("dated-pantry" if dated else "pantry", path, clock(hours_ago)) as obey:
            if dated:
                self.value["year"] = 2026
            if day == 2:
                obey("winter")
                self.value["season"] = "winter"
            for number in range(1000 * day, 1000 * day + 61):
                shopping.append(f"{WORDS[number % len(WORDS)] * (1 + number % 11)} {number}")
                obey("want", shopping[-1].encode())
            self.ever_wanted.update(shopping)
            for count in range(53):
                stock[shopping.pop(0)] = count
                obey("buy", count)
            self.ever_stocked |= stock
            for name in list(stock)[day::13]:
                del stock[name]
                obey("use", name.encode())
            if day == 6:
                obey("compact")
            yield


LIVES = {life.kind: life for life in (Log, Queue, Recording, Document)}
