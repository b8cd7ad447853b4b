#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The Python package: what it gives is what the program prints, and what it writes the program
reads.

    test_varve.py VARVE DIRECTORY-OF-THE-WHEEL SHARED [unittest arguments]

VARVE_PYTHON_OPENS is the number of opens that may not leak (200)."""
import ast
import datetime
import gc
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import unittest
import zipfile

VARVE, WHEELS, SHARED = sys.argv[1:4]
(WHEEL,) = pathlib.Path(WHEELS).glob("*.whl")
UNPACKED = tempfile.TemporaryDirectory()
with zipfile.ZipFile(WHEEL) as archive:
    archive.extractall(UNPACKED.name)
sys.path.insert(0, UNPACKED.name)
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "oracle"))
import kladde_format  # noqa: E402
import varve  # noqa: E402

F64_FINGERPRINT = "2b4c342f5433ebe591a1da77e013d1b7"
FIXTURE_STEP = 1 if os.environ.get("VARVE_TEST_FULL", "0") != "0" else 3
LINES = {  # a record of each format, with a number in it
    "arena": '{"payload":{"mutations":[{"Atom":{"id":"a%d","vector":{"dim":4096,'
             '"indices":[1]}}}]}}',
    "kladde": '{"op":"write","id":%d,"offset":0,"bytes":{"$bytes":"aGVsbG8"}}',
    "tay": '{"type":"inserted","schema":1,"event":{"at":1000,"definition":{"args":{},'
           '"definition_version":1,"max_attempts":1,"queue_key":"q","retry_policy":{"base_ms":1000,'
           '"cap_ms":60000,"jitter_divisor":4,"version":1},"scheduled_at":null,"timeout_ms":30000,'
           '"worker_key":"w"},"eligible_at":1000,"expected_revision":0,"job_id":"%032d"}}',
    "jss": '{"kind":"create","did":"did:plc:a%d","collection":"c.d","rkey":"k",'
           '"record":{"text":"hello"}}',
}


def printed(verb, store):
    done = subprocess.run([VARVE, verb, store], capture_output=True, check=False)
    return done.returncode, done.stdout.decode().splitlines()


def open_or_none(path):
    try:
        return varve.open(path)
    except varve.Error:
        return None


def read(scan):
    """The lines of a scan, and whether it ended without an error."""
    lines = []
    try:
        for line in scan.lines():
            lines.append(line)
    except varve.Error:
        return lines, False
    return lines, True


class Scratch(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = pathlib.Path(scratch.name)

    def filled(self, name, records=5):
        path = self.scratch / f"store.{name}"
        varve.create(path, name)
        with varve.writer(path) as writer:
            for number in range(1, records + 1):
                writer.append(LINES[name] % number)
        return path


@unittest.skipUnless(os.path.isdir(f"{SHARED}/fixtures"), "the shared fixtures are absent")
class Fixtures(unittest.TestCase):
    def test_rows_are_those_of_the_program(self):
        rows = {name: 0 for name in varve.formats()}
        for path in sorted(pathlib.Path(SHARED, "fixtures").rglob("*"))[::FIXTURE_STEP]:
            store = open_or_none(path)
            if store is None:
                continue
            for verb, scan in (("cat", store.log(partial=True)), ("state", store.state())):
                with self.subTest(store=str(path), verb=verb):
                    code, expected = printed(verb, path)
                    lines, whole = read(scan)
                    self.assertEqual(lines, expected)
                    self.assertTrue(whole or code != 0)
                    self.assertTrue(code <= 1 or not whole or scan.findings)
                    rows[store.format] += len(lines)
            store.close()
        self.assertGreater(min(rows.values()), 0, rows)

    def test_verify_and_plan(self):
        for path in sorted(pathlib.Path(SHARED, "fixtures", "jss").glob("*.jss")):
            with varve.open(path) as store:
                text = subprocess.run([VARVE, "verify", "--json", path], capture_output=True,
                                      check=False).stdout
                expected, document = json.loads(text), store.verify().document
                for timed in ("elapsed_s", "bytes_per_s"):
                    expected.pop(timed), document.pop(timed)
                self.assertEqual(document, expected)


class Writing(Scratch):
    def test_every_format(self):
        for name in varve.formats():
            with self.subTest(name):
                path = self.filled(name)
                state = list(varve.open(path).state())
                self.assertEqual(len(state), 5)
                self.assertEqual(printed("state", path)[1],
                                 list(varve.open(path).state().lines()))
                self.assertTrue(varve.recover(path, dry_run=True)["dry_run"])
                copy = self.scratch / f"copy-{name}"
                self.assertEqual(varve.backup(path, copy)["verb"], "backup")
                with varve.open(copy) as store:
                    self.assertTrue(store.verify().clean)
                    self.assertEqual(len(list(store.state())), 5)
                    self.assertEqual(store.info()["format"], name)

    def test_a_backup_reuses_a_compacted_segment(self):
        def append(kind, rkey, **more):
            with varve.writer(feed) as writer:
                writer.append({"kind": kind, "did": "did:plc:a", "collection": "org.example.note",
                               "rkey": rkey, **more})

        feed, first, second = (self.scratch / name for name in ("feed", "first", "second"))
        feed.mkdir()
        varve.create(feed, "jss")
        append("create", "1", record={"n": 1})
        append("create", "2", record={"n": 2})
        varve.compact(feed)
        varve.backup(feed, first)
        append("delete", "1")
        varve.compact(feed)
        report = varve.backup(feed, second, since=first, reuse_compacted="7d")
        self.assertEqual([one["file"] for one in report["actions"] if one["what"] == "reuse"],
                         ["feed/seg_0000000000.jss"])
        self.assertEqual([row["rkey"] for row in varve.open(second).state()], ["2"])
        queue = self.filled("tay")
        varve.backup(queue, self.scratch / "queue")
        varve.backup(queue, self.scratch / "again", since=self.scratch / "queue")
        with self.assertRaisesRegex((TypeError, varve.Error), "reuse.compacted"):
            varve.backup(queue, self.scratch / "never", reuse_compacted="7d")

    def test_nothing_is_put_into_a_store_that_it_would_hurt(self):
        path = self.filled("tay")
        for write, code in ((varve.backup, "invalid_argument"), (varve.salvage, "invalid_argument"),
                            (lambda _, inside: varve.create(inside, "jss"), "io")):
            with self.assertRaises(varve.Error) as failed:
                write(path, path / "inside")
            self.assertEqual(failed.exception.code, code)
        self.assertTrue(varve.open(path).verify().clean)

    def test_sync_tells_what_is_durable(self):
        path = self.filled("jss")
        with varve.writer(path) as writer:
            self.assertEqual(writer.sync(), 0)
            writer.append({"kind": "sync", "did": "did:plc:dict"})
            self.assertEqual(writer.sync(), 1)
            with self.assertRaises(varve.Error) as refused:
                varve.writer(path)
            self.assertEqual((refused.exception.code, refused.exception.exit_code), ("locked", 75))
        with self.assertRaises(varve.Error):
            writer.append("{}")
        with self.assertRaises(varve.Error):
            with varve.writer(path) as writer:
                writer.append("{")
        varve.writer(path).close()  # the lock was let go of

    def test_a_refused_log_is_no_empty_state(self):
        path = self.filled("tay")
        (segment,) = (path / "segments").iterdir()
        os.truncate(segment, segment.stat().st_size - 1)
        with varve.open(path) as store:
            self.assertEqual(len(list(store.log())), 4)
            with self.assertRaises(varve.Error) as refused:
                list(store.state())
            self.assertEqual((refused.exception.code, refused.exception.exit_code), ("damaged", 2))
            self.assertEqual(len(list(store.state(partial=True))), 4)

    def test_salvage(self):
        path = self.filled("jss")
        with path.open("ab") as file:
            file.write(b"torn!")
        with varve.open(path) as store:
            report = store.verify()
            self.assertEqual((report.verdict, report.clean), ("torn", False))
            rows = store.log()
            self.assertEqual(len(list(rows)), 5)
            self.assertTrue(rows.findings)
            self.assertEqual(store.salvage()["kept"]["records"], 5)
            target = self.scratch / "saved.jss"
            store.salvage(target)
        self.assertTrue(varve.open(target).verify().clean)


class Reading(Scratch):
    def test_filters_bounds_and_keys(self):
        utc = datetime.timezone.utc
        with varve.open(self.filled("jss")) as store:
            numbers = lambda **more: [row["seq"] for row in store.log(**more)]  # noqa: E731
            self.assertEqual(numbers(), [1, 2, 3, 4, 5])
            self.assertEqual(numbers(did=["did:plc:a2", "did:plc:a4"]), [2, 4])
            self.assertEqual(numbers(seq=(2, 3)), [2, 3])
            self.assertEqual(numbers(reverse=True, limit=2), [5, 4])
            self.assertEqual(numbers(since=datetime.datetime(2100, 1, 1, tzinfo=utc)), [])
            self.assertEqual(numbers(since="2100-01-01 00:00+00"), [])
            self.assertRaisesRegex(ValueError, "for seconds", store.log, since=1790000000)
            self.assertRaises(ValueError, store.log, since="some day")
            self.assertEqual(numbers(until=datetime.datetime(2100, 1, 1, tzinfo=utc)),
                             [1, 2, 3, 4, 5])
            with self.assertRaises(ValueError):
                store.log(since=datetime.datetime(2100, 1, 1))
            with self.assertRaises(TypeError):
                store.log(limit="many")
            with self.assertRaises(varve.Error) as unknown:
                numbers(no_such_filter="x")
            self.assertEqual(unknown.exception.reason, "no-such-filter")
            self.assertEqual(store.get(4)["did"], "did:plc:a4")
            self.assertEqual(store.plan(did="did:plc:a1")["schema"], "varve.plan/1")
            self.assertNotIn("hello", "".join(store.log(payload="none").lines()))
        with self.assertRaises(varve.Error):
            store.info()
        with varve.open(self.filled("kladde")) as store:
            self.assertEqual(store.get_bytes(3), b"hello")

    def test_a_value_of_a_later_release_is_not_called_damaged(self):
        # The root is an f64, and the journal has a record with the reserved tag 7.
        record = b"\x02\x07\x01"
        epoch = (1).to_bytes(8, "little")
        journal = record + kladde_format.crc32c(epoch + record).to_bytes(4, "little")
        for version, expected in (0, ("damaged", 2)), (1, ("unsupported", 3)):
            slot = kladde_format.pack_slot(
                0, bytes.fromhex("00 010606f07f 0106000109"), 2, root=1, schema=2,
                fingerprint=bytes.fromhex(F64_FINGERPRINT), version=version)
            path = self.scratch / f"{version}.kladde"
            path.write_bytes(slot + bytes(len(slot)) + journal.ljust(len(slot), b"\0"))
            with varve.open(path) as store, self.assertRaises(varve.Error) as raised:
                store.value()
            self.assertEqual((raised.exception.code, raised.exception.exit_code), expected)

    def test_a_value_keeps_infinities_and_nan(self):
        header = {"root_allocation": 1, "schema_table": 2, "consolidator_state": 0,
                  "root_fingerprint": F64_FINGERPRINT}
        for name, top_bytes in (("inf", "f07f"), ("-inf", "f0ff"), ("nan", "f87f")):
            path = self.scratch / f"{name}.kladde"
            varve.create(path, "kladde")
            with varve.writer(path) as writer:  # a root of the type f64
                writer.append({"op": "write", "id": 1, "offset": 6, "hex": top_bytes})
                writer.append({"op": "write", "id": 2, "offset": 0, "hex": "0109"})
                writer.append({"header": header})
            with varve.open(path) as store:
                self.assertEqual(repr(store.value()), name)

    def test_typed_value(self):
        sample = pathlib.Path(SHARED) / "samples/kladde/derived-old-notes.kladde"
        if not sample.exists():
            self.skipTest("the samples are absent")
        with varve.open(sample) as store:
            self.assertEqual(store.value(), {"title": "today", "lines": ["wrote a doc"]})
            self.assertEqual(store.value("lines/0"), "wrote a doc")
        copy = self.scratch / "dangling.kladde"
        copy.write_bytes(sample.read_bytes())
        with varve.writer(copy) as writer:
            writer.append({"op": "write", "id": 1, "offset": 0, "hex": "63000000"})
        with varve.open(copy) as store, self.assertRaises(varve.Error) as raised:
            store.value()
        self.assertEqual(raised.exception.reason, "dangling-pointer")

    def test_scans_are_independent(self):
        with varve.open(self.filled("jss", 3)) as store:
            one, two = iter(store.log()), iter(store.log())
            self.assertEqual([next(one)["seq"], next(two)["seq"], next(one)["seq"]], [1, 1, 2])
        self.assertEqual(next(one)["seq"], 3)

    def test_each_call_sees_what_was_written_before_it(self):
        for name, second in (("jss", 2), ("arena", "a2")):
            with self.subTest(name), varve.open(self.filled(name, 1)) as store:
                with varve.writer(store.path) as writer:
                    writer.append(LINES[name] % 2)
                self.assertEqual(len(list(store.log())), 2)
                self.assertTrue(store.get(second))
                varve.compact(store.path)
                self.assertTrue(store.info())
                self.assertTrue(store.verify().clean)
                self.assertEqual(len(list(store.state())), 2)

    def test_a_record_in_a_hurt_block_is_not_called_missing(self):
        path = self.filled("jss", 1)
        with varve.writer(path) as writer:
            writer.append(LINES["jss"] % 2)
        hurt = bytearray(path.read_bytes())
        hurt[300] ^= 0xFF  # in the first of two blocks
        path.write_bytes(hurt)
        store = varve.open(path)
        self.assertEqual(store.findings, [])
        with self.assertRaises(varve.Error) as failed:
            store.get(1)
        self.assertEqual((failed.exception.code, failed.exception.exit_code), ("damaged", 2))
        self.assertEqual(store.findings[0]["verdict"], "damaged")
        self.assertEqual(store.get(2)["did"], "did:plc:a2")

    def test_findings_are_those_of_the_thread(self):
        path = self.filled("jss", 1)
        hurt = bytearray(path.read_bytes())
        hurt[300] ^= 0xFF
        path.write_bytes(hurt)
        store = varve.open(path)
        with self.assertRaises(varve.Error):
            store.get(1)
        seen = []
        other = threading.Thread(target=lambda: seen.append(store.findings))
        other.start()
        other.join()
        self.assertEqual(seen, [[]])
        self.assertTrue(store.findings)

    def test_a_store_stays_open_wherever_the_program_goes(self):
        path = self.filled("jss", 1)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(path.parent)
        store = varve.open(path.name)
        os.chdir("/")
        self.assertTrue(store.info())
        self.assertEqual(store.get(1)["did"], "did:plc:a1")

    def test_what_is_not_there(self):
        with self.assertRaises(varve.Error) as failed:
            varve.open("/no/such/store")
        self.assertEqual(failed.exception.code, "io")
        self.assertEqual(failed.exception.path, "/no/such/store")
        self.assertNotEqual(failed.exception.errno, 0)

    def test_other_threads_run(self):
        """Nothing takes the interpreter's lock from a thread that does not let go of it."""
        store = varve.open(self.filled("jss"))
        ran = threading.Event()
        interval = sys.getswitchinterval()
        sys.setswitchinterval(1000)
        self.addCleanup(sys.setswitchinterval, interval)
        threading.Thread(target=ran.set).start()
        for _ in range(1000):
            if ran.is_set():
                break
            store.verify()
        self.assertTrue(ran.is_set())

    def test_opens_do_not_leak(self):
        path = self.filled("jss")

        def use(times):
            for _ in range(times):
                with varve.open(path) as store:
                    next(iter(store.log()))
                    store.log().__arrow_c_stream__()
            gc.collect()
            pages = int(pathlib.Path("/proc/self/statm").read_text().split()[1])
            return len(os.listdir("/proc/self/fd")), pages * os.sysconf("SC_PAGE_SIZE")

        files, memory = use(50)
        files_after, memory_after = use(int(os.environ.get("VARVE_PYTHON_OPENS", "200")))
        self.assertEqual(files_after, files)
        self.assertLess(memory_after - memory, 8 << 20)
        print(f"resident: {memory >> 10} KiB, then {memory_after >> 10} KiB", file=sys.stderr)


class Package(unittest.TestCase):
    def test_the_stubs_name_what_there_is(self):
        tree = ast.parse(pathlib.Path(UNPACKED.name, "varve", "__init__.pyi").read_text())
        for node in tree.body:
            if isinstance(node, (ast.ClassDef, ast.FunctionDef)):
                self.assertIn(node.name, varve.__all__)
                real = getattr(varve, node.name)
                for member in node.body if isinstance(node, ast.ClassDef) else []:
                    if isinstance(member, ast.FunctionDef):
                        self.assertTrue(hasattr(real, member.name), f"{node.name}.{member.name}")
        stubbed = {node.name for node in tree.body if hasattr(node, "name")}
        stubbed |= {name.asname for node in tree.body if isinstance(node, ast.ImportFrom)
                    for name in node.names if name.asname}
        self.assertEqual(stubbed, set(varve.__all__))


class WriteAheadLog(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.path = pathlib.Path(scratch.name, "log")

    def test_a_position_names_a_record_until_its_generation_is_replaced(self):
        with varve.open_log(self.path) as log, varve.LogReader(self.path, durable=True) as reader:
            log.append_batch([b"\0\xff", bytearray(b"two"), b"three"])
            first, second, _ = reader.numbered_records()
            self.assertEqual((first.payload, second.payload), (b"\0\xff", b"two"))

            def numbers_from_second():
                start = {"from": str(second.position)}
                return [row["number"] for row in varve.open(self.path).log(columns=["number"],
                                                                           **start)]

            self.assertEqual(numbers_from_second(), [1, 2])
            log.truncate_from(2)
            with self.assertRaises(varve.Error) as caught:
                numbers_from_second()
            self.assertEqual(caught.exception.reason, "stale-position")

    def test_numbers_survive_drops_and_a_truncation_reuses_them(self):
        path = f"{self.path}-new"
        with varve.open_log(path) as log:
            self.assertEqual(log.append_batch([b"a", b"b", b"c", b"d"]), range(4))
        with varve.open_log(path) as log, varve.LogReader(path) as reader:
            records = reader.numbered_records()
            self.assertEqual(next(records).payload, b"a")
            log.drop_before(1)
            self.assertEqual([(one.number, one.payload) for one in records],
                             [(1, b"b"), (2, b"c"), (3, b"d")])
            log.truncate_from(2)
            self.assertEqual((log.numbers(), reader.first_number()), (range(1, 2), 1))
            for number, reason in ((4, "truncated"), (3, "number-ahead"), (0, "number-dropped")):
                with self.assertRaises(varve.Error) as caught:
                    reader.read_number(number)
                self.assertEqual(caught.exception.reason, reason)
            self.assertIsNone(reader.read_number(2, wait=0.01))
            self.assertRaisesRegex(ValueError, "record number", log.truncate_from, -1)
        varve.backup(path, f"{path}-backup")
        with varve.LogReader(f"{path}-backup") as reader:
            self.assertEqual(reader.read_number(1).payload, b"b")

    def test_a_log_restarts_after_a_power_cut_and_at_a_number(self):
        for by_recover in (False, True):
            path = f"{self.path}-{by_recover}"
            varve.create(path, "arena", bare=True)
            with varve.open_log(path) as log:
                log.append_batch([b"a", os.urandom(9000), b"c"])
            with open(f"{path}/seg_0.bin", "r+b") as segment:
                os.pwrite(segment.fileno(), bytes(4096), 4096)
            self.assertRaises(varve.Error, varve.open_log, path)
            if by_recover:
                varve.recover(path, keep_valid_prefix=True)
            else:
                pathlib.Path(path, "varve-standalone").touch()
            with varve.NumberedLog(varve._varve.NumberedLog(path.encode(), segment_bytes=1)) as log:
                self.assertEqual(log.append_batch([b"b"]), range(1, 2))
                self.assertIn("seg_1.bin", os.listdir(path))
                log.restart_at(70)
                self.assertEqual(log.append_batch([b"d"]), range(70, 71))

    def test_a_consumer_starts_at_the_end_retries_its_batch_and_is_removed(self):
        path = f"{self.path}-outbox"
        with varve.open_log(path) as log:
            log.append_batch([b"old"])
            self.assertRaises(ValueError, varve.Consumer, path, "late", start="last")
            varve.Consumer(path, "late", start="end").close()
            messages = [os.urandom(20_000) for _ in range(30)]
            log.append_batch(messages)
            with varve.Consumer(path, "late", start="end") as late:
                for _ in range(2):
                    self.assertEqual([one.payload for one in late.read_batch(100)], messages)
                    log.append_batch([b"new"])
                self.assertRaises(varve.Error, varve.recover, path, remove_consumer="late")
            varve.recover(path, remove_consumer="late")
            self.assertEqual(os.listdir(f"{path}/consumers"), [])

    def test_a_consumer_keeps_its_place_and_names_the_command_that_frees_it(self):
        path = f"{self.path}-outbox"
        with varve.open_log(path) as log, varve.Consumer(path, "mailer") as mailer:
            threading.Timer(0.05, log.append_batch, [[b"a", b"b", b"c"]]).start()
            self.assertEqual(mailer.read_batch(2, wait=None)[0][::2], (0, b"a"))
            mailer.commit(0)
            self.assertEqual((mailer.place(), mailer.skip_damage()), (1, range(1, 1)))
            self.assertEqual((log.drop_consumed(), log.numbers()), (1, range(1, 3)))
            log.drop_before(2)
            self.assertRaisesRegex(varve.Error, "--rewind-consumer=mailer", mailer.read_batch)
            self.assertRaisesRegex(varve.Error, "--rewind-consumer=mailer", log.drop_consumed)
            self.assertEqual(log.numbers(), range(2, 3))
            varve.recover(path, rewind_consumer="mailer")
            self.assertEqual([one.payload for one in mailer.read_batch()], [b"c"])
            mailer.commit()
            self.assertEqual(mailer.read_batch(), [])
            mailer.remove()
        self.assertRaisesRegex(varve.Error, "closed", mailer.read_batch)
        self.assertEqual(os.listdir(f"{path}/consumers"), [])
        self.assertIn("varve-standalone", os.listdir(path))

    def test_a_key_file_is_passed_on(self):
        store = f"{self.path}-plain"
        varve.create(store, "arena")
        for opener in (varve.writer, varve.LogReader):
            with self.assertRaises(varve.Error) as caught:
                opener(store, key_file="master.key")
            self.assertEqual(caught.exception.reason, "key-file")

    def test_iteration_waits_for_a_new_record(self):
        with varve.open_log(self.path) as log, varve.LogReader(self.path) as reader:
            records = reader.numbered_records(log.numbers().stop, wait=None)
            later = threading.Timer(0.05, log.append, [b"late"])
            later.start()
            self.assertEqual(next(records).payload, b"late")
            later.join()


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[4:], warnings="ignore")
