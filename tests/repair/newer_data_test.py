# SPDX-License-Identifier: MIT OR Apache-2.0
"""Stores with an intact unit of a later release, in each format: no command drops that unit."""
import json
import os
import random
import struct
import sys
import unittest
import zlib
from compression import zstd
from pathlib import Path

from repair_user import RepairTest, contents, remove
from stores import PAGE, text_of

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "oracle"))
from checksums import crc32c
from kladde_format import pack_slot
from kladde_state import encode_record
from kladde_writer import Writer

KINDS = ("arena", "jss", "tay2", "kladde")
KEEP = ("--into", "backups", "--keep-last", 1)
COUNT = 3  # of the records that this release understands
JSS_HEADER_BYTES = 256
ARENA_END = struct.pack("<4I", 0, 0, 0, 0x454E444C)


def write_at(file, offset, data):
    with file.open("r+b") as out:
        out.seek(offset)
        out.write(data)


def jss_block(seq, kind, has_checksum=True):
    body = struct.pack("<IQqqBBHBBI", 1, seq, 1, 0, kind, 0, 9, 0, 0, 0) + b"did:plc:a"
    frame = zstd.compress(body, options={zstd.CompressionParameter.checksum_flag: has_checksum})
    return struct.pack("<Q", len(frame)) + frame


class NewerData(RepairTest):
    def begin(self, kind):
        """Makes a store that this release understands, alone in the working directory."""
        for entry in self.work.iterdir():
            remove(entry)
        self.kind, self.store, self.records = kind, self.work / kind, COUNT
        if kind != "kladde":
            self.make(kind, self.store, COUNT)
            self.file = self.segment_of(kind, self.store)
            return
        self.file = self.store
        self.writer = Writer(random.Random(1))
        self.writer.fields = {"version": 1}
        self.writer.pages[0][:] = pack_slot(0, b"\0", 2, version=1)
        for number in range(COUNT):
            self.writer.transact([encode_record("write", number + 1, 0, text_of(number).encode())])
        self.writer.flush()
        self.store.write_bytes(b"".join(self.writer.pages))

    def end(self):
        if self.kind != "arena":
            return self.file.stat().st_size
        return contents(self.file)[self.file].rindex(ARENA_END)

    def add_newer(self, is_torn=False):
        """Appends a unit of a later release, and returns bytes that only it has."""
        mark = b"newer-%d" % self.records
        self.records += 1
        if self.kind == "kladde":
            self.writer.journal.append(b"\x07" + mark, 4 if is_torn else None)
            write_at(self.file, 0, b"".join(self.writer.pages))
            return mark
        if self.kind == "jss":
            unit = mark = jss_block(self.records, 8)
        elif self.kind == "arena":
            payload = b"HMS-TXN-3\0\1\0\x09" + bytes([len(mark)]) + mark
            unit = struct.pack("<4I", zlib.crc32(payload), len(payload), len(payload),
                               self.records - 1) + payload + ARENA_END
        else:
            head = b"TAY\0\1" + struct.pack(">BBBQI", 40, 0, 2, self.records, len(mark))
            unit = (head + struct.pack(">I", crc32c(head)) + mark
                    + struct.pack(">I", crc32c(head + mark)))
        write_at(self.file, self.end(), unit[:20] if is_torn else unit)
        return mark

    def damage_first_record(self):
        if self.kind == "jss":
            offset = JSS_HEADER_BYTES + 100
        else:
            offset = contents(self.file)[self.file].rindex(b"record-0-") + 100
        write_at(self.file, offset, b"damaged!" * (PAGE // 256))

    def has(self, store, mark):
        return any(mark in content for content in contents(store).values())

    def backups(self):
        return sorted(self.work.glob("backups/*"))

    def newer_findings(self, expect):
        report = json.loads(self.varve("verify", "--json", self.store, expect=expect).stdout)
        return [one for one in report["findings"] if one.get("is_newer")]

    def assert_no_repair(self, *backups):
        before = contents(self.work)
        consent = ("--yes", "--discard-newer", "--accept-unproven")
        refusal = self.varve("repair", self.store, *consent, *backups, expect=3).stderr
        self.assertIn("a newer Varve, or the engine", refusal)
        self.assertIn("--restore", refusal)
        fill = ("--fill-from", "backups") if backups else ()
        self.varve("salvage", "--replace", self.store, *fill, expect=3)
        self.assertEqual(contents(self.work), before)

    def test_it_is_not_understood_and_not_repaired(self):
        for kind in KINDS:
            with self.subTest(kind):
                self.begin(kind)
                self.add_newer()
                self.assertEqual([one["verdict"] for one in self.newer_findings(3)], ["unknown"])
                advice = " ".join(self.varve("verify", self.store, expect=3).stdout.split())
                self.assertIn("a newer Varve, or the engine", advice)
                self.assert_no_repair()

    def test_a_torn_queue_loses_only_its_unfinished_write(self):
        for words in ("repair", "--yes"), ("repair", "--yes", "--backups", "backups"), (
                "salvage", "--replace"):
            with self.subTest(words):
                self.begin("tay2")
                self.add_newer()
                self.varve("backup", self.store, *KEEP)
                whole = self.file.read_bytes()
                self.add_newer(is_torn=True)
                self.assertTrue(self.newer_findings(1))
                self.varve(*words, self.store, expect=1)
                self.assertEqual(self.file.read_bytes(), whole)
                self.assertTrue(self.newer_findings(3))

    def test_a_queue_names_its_remedy(self):
        self.begin("tay2")
        self.add_newer()
        for words in (("job", "add", self.store, "--worker", "w"), ("compact", self.store),
                      ("job", "serve", self.store, "--socket", "jobs.sock")):
            self.assertEqual(self.varve(*words, expect=3).stderr.count("a newer Varve"), 1)
        self.add_newer(is_torn=True)
        self.assertIn("varve repair", self.varve("verify", self.store, expect=1).stdout)

    def test_a_queue_that_was_cut_does_not_pass_for_a_torn_one(self):
        self.begin("tay2")
        self.add_newer()
        self.add_newer()
        self.varve("backup", self.store, *KEEP)
        self.file.write_bytes(self.file.read_bytes()[:-5])
        self.assert_no_repair("--backups", "backups")

    def test_a_crash_does_not_cost_it(self):
        for kind in "arena", "jss", "kladde":
            with self.subTest(kind):
                self.begin(kind)
                mark = self.add_newer()
                self.add_newer(is_torn=True)
                self.assertTrue(self.newer_findings(3))
                self.assert_no_repair()
                self.varve("recover", self.store, expect=None)
                self.assertTrue(self.has(self.store, mark))

    def test_damage_elsewhere_does_not_cost_it_even_with_an_older_backup(self):
        for kind in KINDS:
            with self.subTest(kind):
                self.begin(kind)
                self.varve("backup", self.store, *KEEP)
                self.add_newer()
                self.damage_first_record()
                self.assertTrue(self.newer_findings(2))
                self.assertNotIn("# the least harmful repair",
                                 self.varve("verify", self.store, expect=2).stdout)
                self.assert_no_repair()
                self.assert_no_repair("--backups", "backups")
                said = (self.varve("backup", self.store, *KEEP, expect=2).stderr,
                        self.varve("verify", "--max-age", "1h", "backups", expect=2).stdout)
                for advice in said:
                    self.assertIn("--restore", advice)
                    self.assertNotIn("--backups", advice)

    def lose_only_newer_unit(self, kind):
        """Damages it after a backup, and returns bytes that only it had."""
        self.begin(kind)
        mark = self.add_newer()
        self.varve("backup", self.store, *KEEP)
        if kind == "jss":  # so that the archive does not shrink
            write_at(self.file, self.end(),
                     jss_block(self.records + 1, 1) + jss_block(self.records + 2, 1))
        offset = contents(self.file)[self.file].rindex(mark)
        write_at(self.file, offset + len(mark) - 7, b"#######")
        return mark

    def test_no_repair_drops_a_damaged_one_that_the_backup_has(self):
        for kind in KINDS:
            with self.subTest(kind):
                mark = self.lose_only_newer_unit(kind)
                before = contents(self.work)
                done = self.varve("repair", self.store, "--backups", "backups", "--yes",
                                  "--discard-newer", "--accept-unproven", expect=None)
                if done.returncode == 3:
                    self.assertEqual(contents(self.work), before)
                    self.assertIn(f"--restore backups/{self.backups()[0].name}", done.stderr)
                else:
                    self.assertTrue(self.has(self.store, mark), done)

    def test_the_last_backup_with_one_stays(self):
        for kind in KINDS:
            with self.subTest(kind):
                mark = self.lose_only_newer_unit(kind)
                self.varve("repair", self.store, "--yes", expect=None)
                for _ in range(3):
                    self.assertIn("is kept", self.varve("backup", self.store, *KEEP).stderr)
                self.assertTrue(self.has(self.work / "backups", mark))
                self.varve("verify", "--max-age", "1h", "backups", expect=2)

    def test_an_upgrade_that_understands_the_data_raises_no_alarm(self):
        for kind in KINDS:
            with self.subTest(kind):
                self.begin(kind)
                self.varve("backup", self.store, *KEEP)
                (earlier,) = self.backups()
                (earlier / "varve-newer").write_text("An earlier release wrote this note.\n")
                self.assertNotIn("is kept", self.varve("backup", self.store, *KEEP).stderr)
                self.assertFalse(earlier.exists())
                self.varve("verify", "backups", "--max-age", "1h")

    def test_an_archive_that_has_lost_its_newer_end_is_not_healthy(self):
        self.begin("jss")
        end = self.end()
        self.add_newer()
        self.varve("backup", self.store, *KEEP)
        os.truncate(self.file, end)
        self.varve("repair", self.store, "--backups", "backups", expect=3)

    def test_its_backups_are_pruned_except_for_the_last_that_is_understood(self):
        for kind in KINDS:
            with self.subTest(kind):
                self.begin(kind)
                self.varve("backup", self.store, *KEEP)
                (understood,) = self.backups()
                for number in range(4):
                    self.add_newer()
                    warning = self.varve("backup", self.store, *KEEP).stderr
                    self.assertEqual(bool(warning), number == 0, warning)
                    self.assertEqual(self.backups()[:-1], [understood])
                    self.varve("verify", "--max-age", "1h", "backups")
                plan = self.varve("backup", self.store, *KEEP, "--dry-run", "--json").stdout
                removed = [one["file"] for one in json.loads(plan)["actions"]
                           if one["what"] == "remove"]
                self.assertNotIn(f"backups/{understood.name}", removed)

    def test_a_backup_stays_if_the_store_loses_its_newer_end(self):
        for kind in ("jss", "tay2"):
            with self.subTest(kind):
                self.begin(kind)
                self.add_newer()
                end = self.end()
                mark = self.add_newer()
                self.varve("backup", self.store, *KEEP)
                with self.file.open("r+b") as file:
                    file.truncate(end)
                (self.store / ".varve-end").unlink(missing_ok=True)  # so that its backups verify
                for _ in range(3):
                    self.varve("backup", self.store, *KEEP)
                self.assertTrue(self.has(self.work / "backups", mark))
                self.varve("verify", "--max-age", "1h", "backups", expect=2)

    def test_its_backup_is_restored(self):
        for kind in KINDS:
            with self.subTest(kind):
                self.begin(kind)
                self.varve("backup", self.store, *KEEP)
                mark = self.add_newer()
                self.varve("backup", self.store, *KEEP)
                understood, newest = self.backups()
                self.varve("restore", "backups", "--latest", "-o", "copy")
                self.assertTrue(self.has(self.work / "copy", mark))
                self.repair(self.store, "--restore", understood, "--yes", expect=1)
                self.varve("verify", self.store)
                for words in ("--restore", newest), ("--backups", newest, "--discard-newer"):
                    said = " ".join(" ".join(self.repair(self.store, *words, "--yes",
                                                         expect=1)).split())
                    self.assertTrue(self.has(self.store, mark))
                    self.assertEqual("its jobs cannot be held" in said, kind == "tay2", said)
                    self.assertNotIn("a fault remains", said)
                    self.assertIn("data of a later release", said)
                    remove(self.store)

    def test_a_backup_that_an_earlier_release_has_not_verified_gets_its_name(self):
        self.begin("tay2")
        self.varve("backup", self.store, *KEEP)
        self.add_newer()
        self.varve("backup", self.store, *KEEP)
        understood, newest = self.backups()
        (newest / "varve-newer").unlink()
        newest.rename(f"{newest}.unverified")
        self.varve("backup", self.store, *KEEP)
        self.assertEqual(self.backups()[:-1], [understood])

    def test_an_archive_refuses_its_writers_and_its_compaction(self):
        self.begin("jss")
        mark = self.add_newer()
        before = contents(self.work)
        line = json.dumps({"kind": "delete", "did": "did:plc:a", "collection": "a.b.c",
                           "rkey": "k0"})
        self.varve("append", self.store, feed=line, expect=3)
        for verb in "seal", "recover", "state":
            self.varve(verb, self.store, expect=3)
        self.assertEqual(len(self.varve("cat", self.store, expect=3).stdout.splitlines()), COUNT)
        self.assertEqual(contents(self.work), before)
        self.assertIn(mark, self.file.read_bytes())

    def test_an_archive_of_only_newer_blocks_is_not_called_empty(self):
        self.varve("init", "--format", "jss", "jss")
        with self.segment_of("jss", self.work / "jss").open("ab") as segment:
            segment.write(jss_block(1, 8))
        self.varve("backup", "jss", *KEEP)
        said = " ".join(self.repair("new", "--restore", "backups", "--yes", expect=1))
        self.assertNotIn("empty", said)

    def test_a_search_past_damage_finds_a_newer_block(self):
        self.begin("jss")
        write_at(self.file, self.end(), b"\xff" * 40)
        self.add_newer()
        self.assertTrue(self.newer_findings(2))
        self.assert_no_repair()

    def test_a_zero_kind_and_a_kind_without_a_checksum_are_damage(self):
        for block in jss_block(9, 0), jss_block(9, 8, has_checksum=False):
            self.begin("jss")
            write_at(self.file, self.end(), block)
            self.assertEqual(self.newer_findings(2), [])
            self.repair(self.store, "--yes", expect=1)


if __name__ == "__main__":
    unittest.main()
