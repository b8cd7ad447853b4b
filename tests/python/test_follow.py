# SPDX-License-Identifier: MIT OR Apache-2.0
"""Store.follow: where it starts, where it continues, and what that reads."""

import pathlib
import random
import unittest

import varve
from archives import ARCHIVE, EVENTS, ArchiveTest

POST = {"kind": "create", "did": "did:plc:a", "collection": "app.bsky.feed.post", "rkey": "1"}


def append(path, *events):
    if not path.exists():
        varve.create(path, "jss")
    with varve.writer(path) as writer:
        for event in events:
            writer.append(POST | ({} if "kind" in event else {"record": {}}) | event)


def drain(path, table="log", cursor=None, **options):
    """The seqs up to the end of the log, and the cursor there."""
    batches = list(varve.open(path).follow(table, cursor=cursor, idle_exit=0, **options))
    seqs = [row["seq"] for batch in batches for row in batch]
    return seqs, batches[-1].cursor if batches else cursor


def bytes_read():
    return int(pathlib.Path("/proc/self/io").read_text().split()[1])


class Follow(ArchiveTest):
    def setUp(self):
        super().setUp()
        self.path = self.scratch / "feed"

    def test_a_consumer_that_restarts_after_each_batch_keeps_a_table_current(self):
        store, likes, cursor = varve.open(ARCHIVE), {}, None
        while (batch := next(store.follow("likes", cursor=cursor, idle_exit=0), None)) is not None:
            for row in batch:
                if row["kind"] in ("sync", "account"):
                    likes = {uri: did for uri, did in likes.items() if did != row["did"]}
                elif row["kind"] == "delete":
                    likes.pop(row["uri"], None)
                else:
                    likes[row["uri"]] = row["did"]
            cursor = batch.cursor
        live = store.table("likes", include_hidden=True)
        self.assertEqual(likes, {row["uri"]: row["did"] for row in live})

    def test_a_cursor_may_be_at_a_deletion(self):
        append(self.path, {}, {"kind": "delete"})
        seqs, cursor = drain(self.path, "posts", start="now")
        append(self.path, {})
        self.assertEqual((seqs, drain(self.path, "posts", cursor)[0]), ([], [3]))

    def test_a_start_past_the_end_gives_no_cursor(self):
        with self.assertWarnsRegex(UserWarning, "add its unit"):
            self.assertEqual(drain(ARCHIVE, start=1_800_000_000), ([], None))

    def test_now_is_the_time_of_the_call(self):
        append(self.path, {})
        batches = varve.open(self.path).follow(start="now")
        append(self.path, {})
        self.assertEqual(next(row["seq"] for batch in batches for row in batch), 2)

    def test_a_time_selects_the_start_and_filters_nothing(self):
        append(self.path, *({"witnessed_at": second * 10**6} for second in (10, 30, 5, 40)))
        for start, wanted in (("@20", [2, 3, 4]), ("@50", []), ("tomorrow", []), (4, [4])):
            self.assertEqual(drain(self.path, start=start)[0], wanted)

    def test_starting_and_continuing_at_the_end_read_no_old_block(self):
        chance, costs = random.Random(1), []
        for blocks in (4, 36):
            for _ in range(blocks):
                append(self.path, {"record": {"text": chance.randbytes(20_000).hex()}})
            varve.seal(self.path)
            before = bytes_read()
            drain(self.path, cursor=drain(self.path, start="now")[1])
            costs.append(bytes_read() - before)
        self.assertLess(costs[1], 2 * costs[0])

    def test_a_quiet_filter_moves_its_cursor_past_segments_that_expire(self):
        append(self.path, {})
        batches = varve.open(self.path).follow(did=POST["did"])
        next(batches)
        for _ in range(2):
            append(self.path, {"did": "did:plc:other"})
            varve.seal(self.path)
        cursor = next(batch.cursor for batch in batches if batch.cursor.startswith("3-"))
        batches.close()
        append(self.path, {})
        (self.path / "seg_0000000000.jss").unlink()
        self.assertEqual(drain(self.path, cursor=cursor, did=POST["did"])[0], [4])

    def test_gaps_and_damage_are_never_silent(self):
        path = self.copy()
        cursor = drain(path, limit=10)[1]
        (path / "seg_0000000000.jss").unlink()
        self.assertRaisesRegex(varve.Error, "records 11 to", drain, path, cursor=cursor)
        with self.assertWarnsRegex(varve.DamageWarning, "records 11 to"):
            self.assertEqual(drain(path, cursor=cursor, allow_gap=True)[0][-1], EVENTS)
        damaged = self.damaged()
        self.assertWarns(varve.DamageWarning, drain, damaged, allow_gap=True)
        self.assertRaisesRegex(varve.Error, "allow_gap=True", drain, damaged)

    def test_an_equal_commit_marker_does_not_hide_another_history(self):
        def log(name, *payloads):
            varve.create(self.scratch / name, "arena", bare=True)
            with varve.writer(self.scratch / name) as writer:
                for payload in payloads:
                    writer.append({"payload": {"$bytes": payload}})
            return varve.open(self.scratch / name)

        first = log("first", "AAAA", "CCCC", "BBBB", "CCCC")
        cursor = list(first.follow(idle_exit=0))[-1].cursor
        self.assertEqual(list(first.follow(cursor=cursor, idle_exit=0)), [])
        other = log("other", "AAAA", "CCCC", "DDDD", "CCCC")
        with self.assertRaisesRegex(varve.Error, "went back"):
            list(other.follow(cursor=cursor, idle_exit=0))

    def test_what_cannot_apply_is_refused(self):
        self.assertRaisesRegex(varve.Error, "not a cursor", drain, ARCHIVE, cursor="17")
        for options in ({"table": "state"}, {"reverse": True}, {"active_only": True}):
            self.assertRaises(ValueError, drain, ARCHIVE, **options)


if __name__ == "__main__":
    unittest.main()
