# SPDX-License-Identifier: MIT OR Apache-2.0
"""Warm's server and Varve take turns on a tenant, whose content must then equal a model's.

VARVE_ENGINE_TURNS sets the number of turns, and VARVE_SEED the schedule.
"""

import collections
import io
import itertools
import json
import math
import os
import random
import shutil
import subprocess
import tarfile
import time

from engines import (
    EMBEDDING_DIMENSIONS,
    ENCRYPTING_SERVER,
    TENANT,
    VARVE,
    WARM,
    EngineTest,
    document,
    engine_report,
    flip,
    init_tenant,
    main_with_warm,
    record,
    rows,
    scaled,
    varve,
)

NAMES = [f"d{n}" for n in range(24)]
# How often a kind of turn occurs in one round of its player. The rare ones copy a whole segment.
ENGINE_TURNS = {"writes": 14, "is_killed": 7, "compacts": 7, "restores_a_backup": 1}
VARVE_TURNS = {"writes": 2, "replaces": 2, "compacts": 2, "is_killed_writing": 2,
               "is_killed_compacting": 2, "backs_up": 1, "restores": 1, "salvages": 1}


def changed(model, change):
    """The model after a change, which is a name and its (word, embedding), or None to delete."""
    name, value = change
    return {key: item for key, item in {**model, name: value}.items() if item}


def line_of(change):
    name, value = change
    return record(document(name, *value) if value else {"DeleteDocument": {"id": name}})


def cosine(a, b):
    return sum(x * y for x, y in zip(a, b, strict=True)) / math.hypot(*a) / math.hypot(*b)


class Turns:
    """Varve's turns. Each returns the models that the store may equal afterwards."""

    key = ()

    def rounds(self, player, counts):
        turns = [getattr(self, f"turn_{player}_{kind}")
                 for kind in collections.Counter(counts).elements()]
        while True:
            yield from self.dice.sample(turns, len(turns))

    def play(self):
        self.dice = random.Random(int(os.environ.get("VARVE_SEED", "1")))
        self.words = 0
        self.model = {}
        self.saved = None
        self.model = self.agree(self.turn_engine_writes(), "the first turn")
        played = collections.Counter()
        players = itertools.cycle([self.rounds("varve", VARVE_TURNS),
                                   self.rounds("engine", ENGINE_TURNS)])
        # Even a small run needs enough documents for the engine to build its graph index.
        for number in range(scaled("VARVE_ENGINE_TURNS", 200, divisor=5)):
            turn = next(next(players))
            played[turn.__name__] += 1
            self.model = self.agree(turn(), f"turn {number}, {turn.__name__}")
            if number % 500 == 499:
                print(f"{type(self).__name__}: {number + 1} turns", flush=True)
        print(dict(played))

    def agree(self, candidates, when):
        seen = self.engine_content()
        for model in candidates:
            if seen == {name: word for name, (word, _) in model.items()}:
                self.check_searches(model, when)
                return model
        self.fail(f"after {when} the engine has {seen}, not one of {candidates}")

    def change(self, may_delete=True):
        if may_delete and self.model and self.dice.random() < 0.3:
            return self.dice.choice(sorted(self.model)), None
        self.words += 1
        return self.dice.choice(NAMES), (f"w{self.words}", self.embedding())

    def embedding(self):
        values = [self.dice.randint(1, 64) * self.dice.choice((-1, 1)) / 64
                  for _ in range(EMBEDDING_DIMENSIONS)]
        # The server normalises what it is sent, but takes what it finds in the log as normalised.
        return [value / math.hypot(*values) for value in values]

    def history(self, changes):
        models = [self.model]
        for change in changes:
            models.append(changed(models[-1], change))
        return models

    def append(self, changes):
        varve("append", self.store, *self.key, feed="".join(map(line_of, changes)))
        return self.history(changes)[-1:]

    def start_varve(self, *words):
        return subprocess.Popen([VARVE, *words, self.store, *self.key], text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                stderr=subprocess.DEVNULL)

    def remove_originals(self):
        for path in self.store.parent.glob(self.store.name + ".*"):
            shutil.rmtree(path)

    def turn_varve_writes(self):
        self.release()
        return self.append([self.change() for _ in range(self.dice.randint(1, 5))])

    def turn_varve_replaces(self):
        """Keeps the number of embeddings, which is all that the server compares its index with."""
        self.release()
        name, value = self.change(may_delete=False)
        return self.append([(self.dice.choice(sorted(self.model) or [name]), value)])

    def turn_varve_compacts(self):
        self.release()
        varve("compact", self.store, *self.key)
        return [self.model]

    def turn_varve_is_killed_writing(self):
        self.release()
        changes = [self.change() for _ in range(8)]
        acknowledged = self.dice.randint(1, 4)
        with self.start_varve("append", "--sync", "each", "--ack") as writer:
            writer.stdin.write("".join(map(line_of, changes)))
            writer.stdin.flush()
            while json.loads(writer.stdout.readline())["acknowledged"] < acknowledged:
                pass
            writer.kill()
        return self.history(changes)[acknowledged:]

    def turn_varve_is_killed_compacting(self):
        self.release()
        generations = self.store / "vectors_data.bin"
        before, delay = set(generations.glob("gen-*")), self.dice.random() / 500
        with self.start_varve("compact") as compactor:
            while compactor.poll() is None and set(generations.glob("gen-*")) <= before:
                time.sleep(0.001)
            time.sleep(delay)
            compactor.kill()
        return [self.model]

    def turn_varve_backs_up(self):
        if self.dice.random() < 0.5:
            self.release()
        shutil.rmtree(self.work / "backup", ignore_errors=True)
        varve("backup", self.store, "-o", self.work / "backup")
        self.saved = self.model
        return [self.model]

    def turn_varve_restores(self):
        if self.saved is None:
            return self.turn_varve_backs_up()
        self.release()
        varve("repair", self.store, "--restore", self.work / "backup", "--yes", expect=(1,))
        self.remove_originals()
        return [self.saved]

    def turn_varve_salvages(self):
        """Loses an update that the engine has already indexed."""
        self.release()
        lost, kept = self.change(may_delete=False), self.change(may_delete=False)
        self.agree(self.append([lost, kept]), "the append before a salvage")
        self.release()
        at = rows("cat", self.store, "--payload", "none")[-2]["at"]
        pointer = self.store / "vectors_data.bin/CURRENT"
        live = pointer.parent / (pointer.read_text() if pointer.exists() else "")
        flip(live / "seg_0.bin", at["offset"] + 30)
        varve("salvage", self.store, "--replace", expect=(0, 2))
        self.remove_originals()
        return [changed(self.model, kept)]


class PlainTenant(Turns, EngineTest):
    program = WARM / "warm-server"
    server = None

    def create(self):
        init_tenant(self.store)

    def test_turns(self):
        self.store = self.work / "data" / TENANT
        self.create()
        self.graphs = 0
        self.play()
        self.assertGreater(self.graphs, 0, "no query used the graph index")
        state = [row for row in rows("state", self.store, *self.key) if row["kind"] == "document"]
        self.assertEqual({row["id"]: row["chunks"][0]["text"] for row in state},
                         self.engine_content())

    def ask(self, *request):
        self.server = self.server or self.start_server(self.work / "data", self.program)
        return self.server.ask(*request)

    def release(self, kill=False):
        if self.server:
            self.server.stop(kill)
        self.server = None

    def engine_content(self):
        listed = self.ask("GET", "documents")["documents"]
        matches = self.ask("POST", "query", {"query_vector": [1] * EMBEDDING_DIMENSIONS,
                                             "top_k": 100, "index": "exact"})["matches"]
        self.assertEqual(sorted(item["id"] for item in listed), sorted(m["id"] for m in matches))
        return {match["id"]: match["text"] for match in matches}

    def check_searches(self, model, when):
        self.graphs += self.ask("POST", "index/maintain")["vectorIndex"]["graph"]
        wanted = self.embedding()
        matches = self.ask("POST", "query", {"query_vector": wanted, "top_k": 100})["matches"]
        self.assertEqual(sorted(match["id"] for match in matches), sorted(model), when)
        best = sorted((cosine(wanted, vector) for _, vector in model.values()), reverse=True)
        for match, score in zip(matches, best, strict=True):
            self.assertAlmostEqual(match["score"], score, 4, when)
            self.assertAlmostEqual(cosine(wanted, model[match["id"]][1]), score, 4, when)
        for name in self.dice.sample(sorted(model), min(len(model), 2)):
            word, vector = model[name]
            hits = self.ask("POST", "search", {"query": word})["hits"]
            self.assertEqual([hit["id"] for hit in hits], [name], when)
            nearest = self.ask("POST", "query", {"query_vector": vector, "top_k": 1})["matches"]
            self.assertAlmostEqual(nearest[0]["score"], 1, 4, when)

    @staticmethod
    def request_of(change):
        name, value = change
        if value is None:
            return "DELETE", "documents/" + name
        return "POST", "documents", {"id": name, "text": value[0], "vector": value[1]}

    def turn_engine_writes(self):
        for _ in range(8):
            change = self.change()
            self.ask(*self.request_of(change))
            self.model = changed(self.model, change)
        return [self.model]

    def turn_engine_compacts(self):
        self.ask("POST", "compaction")
        return [self.model]

    def turn_engine_is_killed(self):
        change = self.change()
        request = self.dice.choice([self.request_of(change), ("POST", "compaction")])
        self.server.send(*request)
        time.sleep(self.dice.random() / 200)
        self.release(kill=True)
        # Half of the time Varve is the first to open what the server left.
        if self.dice.random() < 0.5:
            varve("recover", self.store)
        return self.history([change])

    def turn_engine_restores_a_backup(self):
        if self.saved is None:
            return self.turn_engine_writes()
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as tar:
            for path in (self.work / "backup" / self.store.name).iterdir():
                tar.add(path, path.name)
        self.ask("PUT", "restore", packed.getvalue())
        shutil.rmtree(self.work / "data/snapshots", ignore_errors=True)
        return [self.saved]


class EncryptedTenant(PlainTenant):
    program = ENCRYPTING_SERVER

    def create(self):
        """Leaves the tenant to the server, which creates it at the first write."""
        if not self.program.exists():
            self.skipTest("the encrypting server is not installed; run scripts/warm")
        self.key = ("--passphrase-file", self.passphrase)

    def turn_engine_restores_a_backup(self):
        """The server verifies an upload without the passphrase, so it refuses this one."""
        return self.turn_engine_writes()

    def test_turns(self):
        super().test_turns()
        self.assertTrue(all(row["payload"]["encrypted"] for row in rows("cat", self.store)))
        self.release()
        report = engine_report(self.store, "--deep")
        self.assertEqual((report["exitCode"], report["payloadsAuthenticated"]), (0, True))
        # The reason for the second build of the server.
        with self.assertRaisesRegex(AssertionError, "documents', 500"):
            self.start_server(self.work / "data").ask("GET", "documents")


if __name__ == "__main__":
    main_with_warm()
