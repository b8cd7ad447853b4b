# SPDX-License-Identifier: MIT OR Apache-2.0
"""varve.open_log, and a log's records as text in the shell."""

import base64
import csv
import glob
import gzip
import itertools
import json
import os
import pty
import subprocess
import unittest

import varve
from query_support import scratch

VARVE = os.environ["VARVE"]


def program(*words, given=b"", code=0):
    done = subprocess.run([VARVE, *map(str, words)], input=given, capture_output=True, check=False)
    assert done.returncode == code, done
    return done


class WithLog(unittest.TestCase):
    def setUp(self):
        self.path = scratch() / self.id()
        varve.open_log(self.path).close()

    def stored(self):
        with varve.open_log(self.path) as log:
            return [record.payload for record in log.records()]

    def assert_reason(self, reason, call, *arguments, **keywords):
        with self.assertRaises(varve.Error) as caught:
            call(*arguments, **keywords)
        self.assertEqual(caught.exception.reason, reason)


class OpenLog(WithLog):
    def test_a_missing_pointer_is_named(self):
        with varve.open_log(self.path) as log:
            log.append_batch([b"a", b"b"])
            log.truncate_from(1)
        (self.path / "CURRENT").unlink()
        self.assertRaisesRegex(varve.Error, "CURRENT is missing", varve.open_log, self.path)

    def test_a_replay_does_not_mix_two_histories(self):
        with varve.open_log(self.path) as log:
            log.append_batch([b"o" * (1 << 20)] * 5)
            replay = log.records()
            seen = [next(replay), next(replay)]
            log.truncate_from(1)
            log.append_batch([b"n"] * 5)
            with self.assertRaises(varve.Error) as caught:
                seen.extend(replay)
        self.assertEqual((caught.exception.reason, os.fspath(caught.exception.path)),
                         ("truncated", str(self.path)))
        self.assertEqual([one.payload[:1] for one in seen], [b"o"] * 2)

    def test_a_refused_truncation_ends_no_replay(self):
        with varve.open_log(self.path) as log:
            log.append_batch([b"a", b"b", b"c"])
            log.drop_before(1)
            replay = log.records()
            next(replay)
            self.assert_reason("number-dropped", log.truncate_from, 0)
            self.assertEqual(list(replay), [(2, b"c")])

    def test_every_call(self):
        self.assertTrue((self.path / "varve-standalone").exists())
        with varve.open_log(self.path) as log:
            self.assertEqual(list(log.records()), [])
            self.assertEqual(log.append(b"a"), 0)
            self.assertEqual(log.append_batch([b"b", bytearray(b"c")], expected=1), range(1, 3))
            self.assert_reason("unexpected-number", log.append, b"x", expected=2)
            self.assertRaises(TypeError, log.append, "text")
            self.assertRaises(TypeError, log.append_batch, b"bytes")
            log.truncate_from(2)
            log.drop_before(1)
            self.assertEqual((log.numbers(), log.read(1)), (range(1, 2), b"b"))
            self.assertEqual(list(log.records()), [(1, b"b")])
            with varve.Consumer(self.path, "mailer") as mailer:
                mailer.read_batch()
                mailer.commit()
            self.assertEqual(log.drop_consumed(), 1)
            self.assert_reason("number-dropped", list, log.records(1))
            log.restart_at(7)
            self.assertEqual(log.append(b"d"), 7)
        self.assert_reason("poisoned", log.append, b"late")

    def test_unsynced_appends_are_read_at_once(self):
        with varve.open_log(self.path) as log:
            self.assertEqual(log.append_unsynced(bytearray(b"a")), 0)
            self.assert_reason("unexpected-number", log.append_unsynced, b"x", expected=0)
            self.assertRaises(TypeError, log.append_unsynced, "text")
            self.assertEqual((log.numbers(), log.read(0)), (range(1), b"a"))
            log.sync()
            log.append_unsynced(b"b", expected=1)
        self.assert_reason("poisoned", log.sync)
        self.assertEqual(self.stored(), [b"a", b"b"])

    @unittest.skipUnless(os.path.exists("/proc/self/io"), "the system does not count reads")
    def test_a_loop_that_ends_early_reads_about_its_own_records(self):
        def bytes_read():
            with open("/proc/self/io", encoding="ascii") as counts:
                return int(counts.readline().split()[1])

        with varve.open_log(self.path) as log:
            for end in 1000, 10_000:
                log.append_batch(os.urandom(256) for _ in range(log.numbers().stop, end))
                log.append_batch([bytes(4096)] * 1024)  # displaces them from the writer's memory
                log.truncate_from(end)
                for start in range(0, end, end // 7 + 1):
                    before = bytes_read()
                    page = [one.number for one in itertools.islice(log.records(start), 20)]
                    self.assertLess(bytes_read() - before, 64_000)
                    self.assertEqual(page, list(range(start, start + 20)))

    def test_a_replay_yields_every_record_before_a_damaged_one(self):
        with varve.open_log(self.path) as log:
            log.append_batch([b"first", b"second", b"third"])
        with varve.open_log(self.path) as log:  # which has none of them in memory
            with open(self.path / "seg_0.bin", "r+b") as segment:
                segment.seek(segment.read(100).index(b"second"))
                segment.write(b"rot")
            seen = []
            self.assertRaises(varve.Error, seen.extend, log.records())
        self.assertEqual(seen, [(0, b"first")])

    def test_a_long_replay_ends_where_the_log_ended(self):
        records = [b"%d" % number * 50_000 for number in range(30)]
        with varve.open_log(self.path) as log:
            log.append_batch(records)
            for _, payload in log.records():
                log.append(payload)
        self.assertEqual(self.stored(), records * 2)

    def test_a_drop_frees_segments_that_were_read(self):
        with varve.open_log(self.path) as log:
            for _ in range(9):
                log.append(os.urandom(1 << 20))
            log.read(0)
            log.drop_before(9)
            files = [os.path.realpath(link) for link in glob.glob("/proc/self/fd/*")]
        self.assertEqual([name for name in files if name.endswith(".bin (deleted)")], [])

    def test_an_existing_log_keeps_its_settings(self):
        plain = self.path.with_suffix(".plain")
        varve.create(plain, "arena", bare=True)
        with self.assertWarnsRegex(UserWarning, "is not standalone"):
            varve.open_log(plain).close()
        self.assertFalse((plain / "varve-standalone").exists())


class Shell(WithLog):
    def test_lines_are_stored_as_they_are(self):
        lines = [b"\xef\xbb\xbfmark", b'{"payload":', b"[1,", b" \t", b"dos\r", b"\r", b"\xff\0",
                 b"long" * 50_000, b"last"]
        program("append", "--lines", self.path, given=b"\n".join(lines))
        program("append", "--lines", self.path, given=gzip.compress(b"\xff\xfea\n"))
        program("append", "--lines", self.path, given=b"")
        self.assertEqual(self.stored(), [*lines, b"\xff\xfea"])

    def test_carriage_returns_get_one_warning(self):
        done = program("append", "--lines", self.path, given=b"a\nb\r\nc\r\n")
        self.assertEqual(done.stderr.count(b"carriage return"), 1, done.stderr)
        self.assertIn(b"line 2", done.stderr)

    def test_lines_stop_at_an_empty_one(self):
        for given, line in ((b"\na\n", 1), (b"a\nb\n\nc\n", 3), (b"c\n\n\nd", 2)):
            done = program("append", "--lines", "--json", self.path, given=given, code=64)
            self.assertIn(b"line %d: the line is empty" % line, done.stderr)
            self.assertIn(b"correct the input, and resume from there", done.stderr)
            detail = json.loads(done.stdout)["written"]["detail"]
            self.assertEqual((detail["durable"], detail["first_not_kept"]["line"]),
                             (line - 1, line))
        self.assertEqual(self.stored(), [b"a", b"b", b"c"])

    def test_empty_lines_at_the_end_are_ignored(self):
        for given in b"a\n\n", b"\n", b"b\nc\n\n\n\n":
            program("append", "--lines", self.path, given=given)
        self.assertEqual(self.stored(), [b"a", b"b", b"c"])
        program("append", "--lines", self.path, given=b"\n" * 200_000, code=64)

    def test_a_csv_has_the_payloads_as_text_on_request(self):
        texts = ["debit 5", 'a, "b"\nc', "für Zoë" * 20, "=1+1"]
        with varve.open_log(self.path) as log:
            log.append_batch([*(text.encode() for text in texts), b"\xff"])

        def payloads(*words):
            done = program("export", self.path, "--to", "csv", *words)
            rows = csv.DictReader(done.stdout.decode().splitlines(keepends=True))
            return [row.get("payload") for row in rows], done.stderr

        found, said = payloads("--payload", "text", "--verbatim")
        self.assertEqual((found, said), ([*texts, '{"$bytes":"/w"}'], b""))
        found, said = payloads("--payload", "text")
        self.assertEqual(found[3], "'=1+1")
        self.assertIn(b"1 cell has an apostrophe", said)
        self.assertEqual(payloads("--payload", "base64"), payloads())
        self.assertEqual(payloads()[0][0], "ZGViaXQgNQ")
        self.assertIn(b"no effect", payloads("--payload", "text", "--columns", "seq")[1])
        program("export", self.path, "--to", "csv", "--payload", "hex", code=64)

    def test_a_csv_distinguishes_bytes_from_text_that_looks_like_them(self):
        records = [b"\xff", b'{"$bytes":"/w"}']
        with varve.open_log(self.path) as log:
            log.append_batch(records)
        done = program("export", self.path, "--to", "csv", "--payload", "text")
        rows = csv.DictReader(done.stdout.decode().splitlines())
        found = [base64.b64decode(json.loads(row["payload"])["$bytes"] + "==") for row in rows]
        self.assertEqual(found, records)

    def test_a_json_payload_is_stored_as_written(self):
        payloads = [b'{"event": "paid", "txn":5.0}', b'["paid",5]', b"1e3", b"true", b"{}"]
        program("append", self.path, given=b"".join(b'{"payload": %s }\n' % p for p in payloads))
        self.assertEqual(self.stored(), payloads)
        program("append", self.path, given=program("cat", self.path).stdout)
        self.assertEqual(self.stored(), payloads * 2)

    def test_a_refusal_names_its_cause(self):
        warm = self.path.with_suffix(".warm")
        program("init", "--format", "arena", warm)
        deep = b"[" * 129 + b"]" * 129
        for words, line, cause in (
                ([self.path], b"debit 5", b"--lines stores each line"),
                ([self.path], b'{"event":"paid"}', b"--lines stores each line"),
                ([self.path], b'{"payload":null}', b"the payload is null"),
                ([self.path], b'{"payload":{"$bytes":"eA","n":1}}', b'"mutations" is decoded'),
                ([self.path], b'{"payload":%s}' % deep, b"nested too deeply at byte 139"),
                ([warm], b'{"payload":{"mutations":%s}}' % deep, b"nested too deeply"),
                ([self.path], b'{"payload":""}', b"cannot store an empty record"),
                ([warm], b'{"payload":[1]}', b"the payload must be an object"),
                ([warm, "--lines"], b"a", b"--lines applies only to a log")):
            self.assertIn(cause, program("append", *words, given=line, code=64).stderr)
        self.assertEqual(self.stored(), [])

    def test_get_prints_only_harmless_text_at_a_terminal(self):
        shown = {"für\tZoë".encode(): "für\tZoë\n".encode(), b"a\r\nb\n": b"a\nb\n",
                 b"\x1b]0;title\x07": b"", b"over\rwritten": b"", b"\xff": b"",
                 "\u009b2J".encode(): b"", "\u202eevil".encode(): b""}
        with varve.open_log(self.path) as log:
            log.append_batch(shown)
        for number, (record, expected) in enumerate(shown.items()):
            words = ["get", self.path, "--number", str(number), "-o", "-"]
            self.assertEqual(program(*words).stdout, record)
            ours, theirs = pty.openpty()
            done = subprocess.run([VARVE, *words], stdout=theirs, stderr=subprocess.DEVNULL,
                                  check=False)
            os.write(theirs, b"$")
            screen = b""
            while not screen.endswith(b"$"):
                screen += os.read(ours, 4096).replace(b"\r", b"")
            os.close(theirs)
            os.close(ours)
            self.assertEqual((done.returncode, screen[:-1]), (0 if expected else 64, expected))


if __name__ == "__main__":
    unittest.main()
