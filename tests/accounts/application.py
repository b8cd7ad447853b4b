# SPDX-License-Identifier: MIT OR Apache-2.0
"""An application with one record type, whose feed follows a mock network."""

import contextlib
import json
import sqlite3
import threading

from mock_network import Network
from mock_stream import Stream
from recording import PATIENCE_S, RecordTest, varve, wait_until

NOTE = "org.example.note"


class ApplicationTest(RecordTest):
    def setUp(self):
        super().setUp()
        self.network = self.enterContext(Network())
        self.server = self.network.add_server()
        self.stream = self.listen(Stream(self.network))
        self.lexicons = self.directory / "lexicons"
        self.lexicons.mkdir()
        self.define(NOTE)
        self.database = self.directory / "app.db"
        self.archive = self.directory / "app.db.archive"
        self.release = threading.Event()
        self.addCleanup(self.release.set)

    def hold(self, _):
        self.release.wait(PATIENCE_S)

    def define(self, nsid):
        record = {"type": "object", "properties": {"text": {"type": "string"}}}
        (self.lexicons / f"{nsid}.json").write_text(json.dumps({
            "lexicon": 1, "id": nsid,
            "defs": {"main": {"type": "record", "key": "any", "record": record}}}))

    def account(self, *keys, server=None):
        """Its notes are older than the stream, and each has its key as its text."""
        account = self.network.add_account(server or self.server)
        with self.network.unseen():
            for key in keys:
                account.put(NOTE, key, {"text": key})
        return account

    def words(self):
        return ["--app", self.lexicons, "--history", *self.network.options()]

    def deliver(self):
        wait_until(lambda: self.stream.taken == len(self.network.events))
        sent = len(self.stream.messages)
        wait_until(lambda: len(self.stream.messages) > sent + 1)

    def feed(self, *options, code=0):
        self.deliver()
        return varve("feed", self.stream.url, "-o", self.database, "--catch-up", *self.words(),
                     *options, code=code).stderr

    def follow(self):
        return self.start("feed", self.stream.url, "-o", self.database, *self.words())

    def outage(self):
        """The stream no longer reaches back to the last run."""
        self.deliver()
        self.stream.oldest = len(self.stream.messages)

    def sql(self, text):
        database = sqlite3.connect(self.database, timeout=PATIENCE_S)
        with contextlib.closing(database), database:
            return [row if len(row) > 1 else row[0] for row in database.execute(text)]

    def shown(self):
        return self.sql("select text from active_note order by 1")
