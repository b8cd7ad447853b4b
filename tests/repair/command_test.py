# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve repair` as an operator uses it."""

import base64
import itertools
import json
import os
import pty
import re
import shlex
import shutil
import subprocess
import unittest

from stores import INIT, RECORDS, Extent, StoreTest, copy

LOGS = ("arena", "jss", "tay1", "tay2")
ALL = set(range(RECORDS))


def contents(path):
    """Of a log, whose segment is mostly a hole, only the start."""
    found = {}
    for one in [path, *path.rglob("*")]:
        if one.is_file():
            with one.open("rb") as file:
                found[one] = file.read(1 << 16)
    return found


def remove(*paths):
    subprocess.run(["rm", "-r", *paths], check=True)


class Repair(StoreTest):
    def backed_up(self, kind):
        store = self.work / kind
        extents = self.make(kind, store)
        self.varve("backup", store, "--into", "backups")
        return store, extents

    def damage(self, store, extent):
        with open(store / extent.file if store.is_dir() else store, "r+b") as file:
            os.pwrite(file.fileno(), b"damaged!", extent.begin + 100)

    def damage_record(self, kind, store, number):
        """In a store with one segment."""
        pattern = {"arena": "seg_0.bin", "jss": "*.jss"}.get(kind, "*.tay")
        segment = max(store.rglob(pattern))
        start = b"\x28\xb5\x2f\xfd" if kind == "jss" else b"record-"  # of a zstd frame
        at = list(re.finditer(re.escape(start), contents(segment)[segment]))[number].start()
        self.damage(store, Extent(segment, at, at))

    def repair(self, store, *words, expect):
        lines = self.varve("repair", store, *words, expect=expect).stdout.splitlines()
        self.assertLessEqual(len(lines), 15, lines)
        return lines

    def plan(self, store, *words):
        return json.loads(self.varve("repair", store, "--json", "--dry-run", *words,
                                     expect=None).stdout)

    def consent(self, lines):
        """Runs the command of the last line."""
        return self.repair(*shlex.split(lines[-1].split("run: varve repair ")[1]), expect=1)

    def assert_left_alone(self, store, *words):
        before = contents(self.work)
        self.assertIn("is healthy", self.repair(store, *words, expect=0)[-1])
        self.assertEqual(contents(self.work), before)

    def held(self, store):
        return self.varve("job", "list", store, "--held").stdout.count("available")

    def test_what_a_backup_has_comes_back_at_once(self):
        for kind in (*LOGS, "kladde"):
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                self.add(kind, store, RECORDS)
                self.damage(store, extents[1])
                self.assertIn("varve repair", self.varve("verify", store, expect=2).stdout)
                before = contents(self.work)
                self.repair(store, "--backups", "backups", "--dry-run", expect=2)
                self.assertEqual(contents(self.work), before)
                self.assertIn("Nothing was lost",
                              self.repair(store, "--backups", "backups", expect=0)[-1])
                self.assertEqual(self.records_in(kind, store), ALL | {RECORDS})
                self.assertEqual(len(list(self.work.glob(kind + ".before-*Z"))), 1)
                self.assert_left_alone(store, "--backups", "backups")

    def test_a_loss_needs_consent(self):
        for kind in LOGS:
            with self.subTest(kind):
                store = self.work / kind
                self.damage(store, self.make(kind, store)[4])
                before = contents(self.work)
                lines = self.repair(store, expect=2)
                self.assertIn("A backup may avoid", lines[0])
                self.assertEqual(contents(self.work), before)
                self.assertRegex(self.consent(lines)[-1], r"Lost: .*1 (record|unlisted job)")
                self.assertEqual(self.records_in(kind, store), ALL - {4})
                self.assert_left_alone(store)

    def test_a_deleted_last_segment_is_found_and_needs_more_than_yes(self):
        for kind in ("jss", "tay2"):
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                (store / extents[-1].file).unlink()
                self.varve("verify", store)
                lines = self.repair(store, "--backups", "backups", "--yes", expect=2)
                self.assertTrue(lines[-1].endswith("--yes --accept-unproven"), lines)
                self.assertEqual("records, if any" in self.consent(lines)[-1], kind == "jss")
                self.assertEqual(self.records_in(kind, store), ALL)
                self.assert_left_alone(store, "--backups", "backups")
        self.assertEqual(self.held(store), RECORDS)

    def test_a_store_that_was_restored_on_purpose_is_healthy(self):
        store, _ = self.backed_up("jss")
        older = next((self.work / "backups").iterdir())
        self.add("jss", store, RECORDS)
        self.varve("backup", store, "--into", "backups")
        self.varve("restore", older, "-o", store, "--replace")
        self.assert_left_alone(store, "--backups", "backups")

    def test_damage_does_not_undo_a_restore(self):
        for kind in LOGS:
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                older = next((self.work / "backups").glob(kind + "-*"))
                self.add(kind, store, RECORDS)
                self.varve("backup", store, "--into", "backups")
                self.varve("restore", older, "-o", store, "--replace")
                self.damage(store, extents[1])
                self.repair(store, "--backups", "backups", expect=0)
                self.assertEqual(self.records_in(kind, store), ALL)
                self.assert_left_alone(store, "--backups", "backups")

    def test_a_warning_does_not_undo_a_restore(self):
        store, _ = self.backed_up("tay2")
        older = next((self.work / "backups").iterdir())
        self.add("tay2", store, RECORDS)
        self.varve("backup", store, "--into", "backups")
        self.varve("restore", older, "-o", store, "--replace")
        self.make("tay2", self.work / "other")
        shutil.copytree(self.work / "other/epochs", store / "epochs", dirs_exist_ok=True)
        self.assertIn("orphan-epoch", self.varve("verify", store).stdout)
        self.assertEqual(self.plan(store, "--backups", "backups")["method"], "none")

    def sealed_and_backed_up(self, kind):
        store = self.work / kind
        self.make(kind, store)
        self.varve("seal", store)
        self.varve("backup", store, "--into", "backups")
        return store

    def test_a_segment_that_was_empty_in_the_backup_is_missed(self):
        for kind in ("tay1", "tay2"):
            with self.subTest(kind):
                store = self.sealed_and_backed_up(kind)
                self.add(kind, store, RECORDS)
                max(store.rglob("*.tay")).unlink()
                lines = self.consent(self.repair(store, "--backups", "backups", expect=2))
                self.assertIn("Lost: an unknown number", lines[-1])
                self.assertEqual(self.held(store), RECORDS)
                self.assert_left_alone(store, "--backups", "backups")

    def test_a_backup_that_has_parted_gives_no_later_segment(self):
        def add_segment(*numbers):
            for number in numbers:
                self.add("tay2", store, RECORDS + number)
            self.varve("seal", store)

        store = self.sealed_and_backed_up("tay2")
        older = next((self.work / "backups").iterdir())
        add_segment(0, 1)
        add_segment(2, 3, 4)
        self.varve("backup", store, "--into", "backups")
        self.varve("restore", older, "-o", store, "--replace")
        add_segment(5, 6)
        self.damage(store, Extent(sorted(store.rglob("*.tay"))[-2], 0, 0))
        self.repair(store, "--backups", "backups", "--yes", expect=1)
        self.assertEqual(self.records_in("tay2", store), ALL | {RECORDS + 6})

    def without_current_beside_old_epoch(self, continues_old):
        """A queue whose compaction has left its source behind, and that has a newer job."""
        store, old = self.work / "queue", self.work / "old"
        self.make("tay2", store)
        copy(store, old)
        self.varve("compact", store)
        self.add("tay2", store, RECORDS)
        if continues_old:
            self.add("tay2", old, RECORDS + 1)
        shutil.copytree(old / "epochs", store / "epochs", dirs_exist_ok=True)
        (store / "CURRENT").unlink()
        return store

    def test_the_source_of_a_compaction_is_not_taken_for_the_queue(self):
        store = self.without_current_beside_old_epoch(continues_old=False)
        self.repair(store, expect=0)
        self.assertEqual(self.records_in("tay2", store), ALL | {RECORDS})

    def test_the_remains_of_a_compacted_epoch_are_not_taken_for_the_queue(self):
        store = self.work / "queue"
        self.make("tay2", store)
        first = min(store.rglob("*.tay"))
        content = first.read_bytes()
        self.varve("compact", store)
        first.parent.mkdir(parents=True)
        first.write_bytes(content)
        (store / "CURRENT").unlink()
        self.repair(store, expect=0)
        self.assertEqual(self.records_in("tay2", store), ALL)

    def test_neither_of_two_epochs_with_their_own_jobs_is_chosen(self):
        store = self.without_current_beside_old_epoch(continues_old=True)
        before = contents(self.work)
        self.repair(store, "--yes", expect=2)
        self.assertEqual(contents(self.work), before)

    def test_a_plan_says_how_to_list_what_it_affects(self):
        store = self.work / "queue"
        self.damage(store, self.make("tay2", store)[4])
        self.assertIn("--list", "".join(self.repair(store, expect=2)))
        self.assertNotIn("--list", "".join(self.repair(store, "--list", expect=2)[:-1]))

    def test_a_cut_end_proves_nothing(self):
        for kind, method in (("jss", "recover"), ("tay2", "salvage")):
            with self.subTest(kind):
                store = self.work / kind
                last = self.make(kind, store)[-1]
                os.truncate(store / last.file, last.end - 20)
                self.assertEqual(self.plan(store)["method"], method)
                self.consent(self.repair(store, expect=2))
                self.assertEqual(self.records_in(kind, store), ALL - {RECORDS - 1})
                self.assert_left_alone(store)
        self.assertEqual(self.held(store), RECORDS - 1)

    def test_a_restored_queue_holds_its_jobs_and_keeps_its_settings(self):
        store, _ = self.backed_up("tay2")
        self.varve("job", "pause", store, "default")
        self.varve("compact", store, "--retention", "5h")
        for segment in store.rglob("*.tay"):
            segment.unlink()
        self.repair(store, "--backups", "backups", "--yes", "--discard-newer", "--accept-unproven",
                    expect=1)
        self.assertEqual((self.records_in("tay2", store), self.held(store)), (ALL, RECORDS))
        self.assertIn('"paused":true', self.varve("job", "policy", store, "--json").stdout)
        self.assertIn('"5h"', self.varve("compact", store, "--dry-run", "--json").stdout)
        self.assert_left_alone(store, "--backups", "backups")

    def test_a_restore_that_discards_intact_data_needs_more_than_yes(self):
        store, _ = self.backed_up("kladde")
        for number in range(RECORDS, RECORDS + 3):
            self.add("kladde", store, number)
        at = store.read_bytes().index(b"record-%d-" % RECORDS)
        with store.open("r+b") as file:
            os.pwrite(file.fileno(), b"damaged!", at)
        lines = self.repair(store, "--backups", "backups", "--yes", expect=2)
        self.assertRegex(" ".join(lines), r"discards intact data: .* backup of +20")
        self.assertTrue(lines[-1].endswith("--yes --discard-newer"), lines)
        self.consent(lines)
        self.assertEqual(self.records_in("kladde", store), ALL)

    def test_an_emptied_document_has_nothing_to_discard(self):
        store, _ = self.backed_up("kladde")
        store.write_bytes(b"")
        self.repair(store, "--backups", "backups", "--yes", expect=1)
        self.assertEqual(self.records_in("kladde", store), ALL)

    def test_damaged_policies_without_a_backup_are_given_up(self):
        store = self.work / "jobs"
        self.make("tay2", store, 2)
        self.varve("job", "pause", store, "default")
        (store / ".varve-policies").write_bytes(b"damaged")
        self.assertIn("its policies", self.consent(self.repair(store, expect=2))[-1])
        self.assert_left_alone(store)

    def test_backups_that_are_missing_or_another_stores_are_refused(self):
        (self.work / "empty").mkdir()
        for kind in ("jss", "tay2", "kladde"):
            with self.subTest(kind):
                other = self.work / "elsewhere" / kind
                other.parent.mkdir(exist_ok=True)
                self.make(kind, other, 1)
                for number in range(50, 53):
                    self.add(kind, other, number)
                self.varve("backup", other, "--into", "theirs")
                store = self.work / kind
                self.damage(store, self.make(kind, store, 3)[1])
                before = contents(store)
                for backups in ("theirs", "empty", "absent"):
                    self.repair(store, "--backups", backups, "--yes", "--discard-newer",
                                "--accept-unproven", expect=66)
                self.assertEqual(contents(store), before)

    def test_an_emptied_store_has_lost_an_unknown_amount(self):
        for kind in ("arena", "jss", "tay2"):
            with self.subTest(kind):
                store, _ = self.backed_up(kind)
                shutil.rmtree(store)
                store.mkdir()
                self.assertNotIn("Nothing was lost",
                                 self.consent(self.repair(store, "--backups", "backups",
                                                          expect=2))[-1])
                self.assertEqual(self.records_in(kind, store), ALL)
        self.assertEqual(self.held(store), RECORDS)

    def test_an_emptied_list_of_gaps_returns_unless_its_rows_have(self):
        for name, gap, is_lost in (("own", {"first": 900, "last": 909}, True),
                                   ("source", {"first": 2, "last": 3, "source": "x"}, True),
                                   ("filled", {"first": 2, "last": 3}, False),
                                   ("end", {"first": 4}, False)):
            with self.subTest(name):
                gaps = self.work / name / "varve-gaps.jsonl"
                self.make("jss", gaps.parent, 3)
                for text in (json.dumps(gap) + "\n", ""):
                    gaps.write_text(text)
                    self.varve("backup", name, "--into", "backups", "--keep-last", 1)
                self.assertEqual(len(list(self.work.glob(f"backups/{name}-*"))), 1 + is_lost)
                self.repair(name, "--backups", "backups", expect=0)
                self.assertEqual(gaps.read_text(), json.dumps(gap) + "\n" if is_lost else "")

    def test_a_cut_list_of_gaps_keeps_those_that_are_newer_than_the_backup(self):
        gaps = self.work / "feed/varve-gaps.jsonl"
        self.make("jss", gaps.parent, 3)
        gaps.write_text('{"first":900,"last":909}\n')
        self.varve("backup", "feed", "--into", "backups")
        gaps.write_text('{"fir\n{"first":950,"last":959}\n')
        # The first gap may also have been removed by hand.
        self.assertIn("list of gaps", self.repair("feed", "--backups", "backups", "--yes",
                                                  expect=1)[-1])
        self.assertEqual([json.loads(line)["first"] for line in gaps.read_text().splitlines()],
                         [900, None, 950])
        self.assert_left_alone("feed", "--backups", "backups")

    def test_damage_beyond_the_backups_list_of_gaps_loses_bounds(self):
        gaps = self.work / "feed/varve-gaps.jsonl"
        self.make("jss", gaps.parent, 3)
        saved = '{"first":900,"last":909}\n'
        for text in ('{"first":800,"last":809}\n', saved):
            gaps.write_text(text)
            self.varve("backup", "feed", "--into", "backups")
        gaps.write_text(saved[:12] + "\0" * 30 + '\n{"first":950,"last":959}\n')
        done = self.consent(self.repair("feed", "--backups", "backups", expect=2))
        self.assertIn("Lost: the bounds of a gap.", done[-1])
        self.assertEqual([json.loads(line)["first"] for line in gaps.read_text().splitlines()],
                         [900, None, 950])
        self.assert_left_alone("feed", "--backups", "backups")

    def test_a_gap_whose_rows_are_back_stays_off_the_list(self):
        closed, kept = '{"first":2,"last":3}\n', '{"first":900,"last":909}\n'
        for name, copied, own, firsts in (("edited", closed + kept, kept + "{oops\n", [900, None]),
                                          ("emptied", closed + kept, "", [900]),
                                          ("deleted", closed, None, [])):
            with self.subTest(name):
                gaps = self.work / name / "varve-gaps.jsonl"
                self.make("jss", gaps.parent, 3)
                gaps.write_text(copied)
                self.varve("backup", name, "--into", "backups")
                gaps.unlink()
                if own is not None:
                    gaps.write_text(own)
                self.repair(name, "--backups", "backups", "--yes", expect=int(None in firsts))
                lines = gaps.read_text().splitlines()
                self.assertEqual([json.loads(line)["first"] for line in lines], firsts)
                self.assert_left_alone(name, "--backups", "backups")

    def test_a_queue_that_was_created_again_is_not_healthy(self):
        store, _ = self.backed_up("tay2")
        shutil.rmtree(store)
        self.make("tay2", store, 0)
        self.assertIn("varve restore",
                      self.varve("repair", store, "--backups", "backups", expect=2).stderr)

    def with_two_backups(self, kind):
        """Returns a store with the records 0 to 2, and its older backup, which lacks the last."""
        store = self.work / kind
        self.make(kind, store, 2)
        self.varve("backup", store, "--into", "backups")
        older = next(self.work.glob(f"backups/{kind}-*")) / kind
        self.add(kind, store, 2)
        self.varve("backup", store, "--into", "backups")
        return store, older

    def refusal(self, store):
        """Returns the words of the command that the refusal advises."""
        before = contents(self.work)
        done = self.varve("repair", store, "--backups", "backups", "--yes", expect=2)
        self.assertEqual(contents(self.work), before)
        self.assertIn("take its next backup", done.stderr)
        return shlex.split(done.stderr.split("`")[1])[1:]

    def test_an_older_copy_is_not_healthy_until_it_is_restored_or_accepted(self):
        for kind in ("arena", "jss", "tay2", "kladde"):
            with self.subTest(kind):
                store, older = self.with_two_backups(kind)
                remove(store)
                copy(older, store)
                self.varve(*self.refusal(store))
                self.assertEqual(self.records_in(kind, store), {0, 1, 2})
                self.assert_left_alone(store, "--backups", "backups")
                remove(store)  # the original of that restore does not excuse this
                copy(older, store)
                self.refusal(store)
                self.varve("backup", store, "--into", "backups")
                self.assertIn("healthy, apart from 1 warning",
                              self.repair(store, "--backups", "backups", expect=0)[-1])

    def test_a_store_that_was_created_again_and_written_to_is_not_healthy(self):
        for kind in ("arena", "jss", "tay2", "kladde"):
            with self.subTest(kind):
                store, _ = self.with_two_backups(kind)
                remove(store)
                self.varve("init", "--format", *INIT[kind], store)
                self.add(kind, store, 50)
                self.refusal(store)
                self.varve("backup", store, "--into", "backups")
                self.assert_left_alone(store, "--backups", "backups")

    def test_an_empty_successor_is_restored_over_unless_it_is_accepted(self):
        for kind in ("arena", "jss"):
            with self.subTest(kind):
                store, _ = self.with_two_backups(kind)
                remove(store)
                self.varve("init", "--format", kind, store)
                lines = self.repair(store, "--backups", "backups", "--yes", "--accept-unproven",
                                    expect=2)
                self.assertIn("Lost: whatever is newer than the backup", self.consent(lines)[-1])
                self.assertEqual(self.records_in(kind, store), {0, 1, 2})
                remove(store)
                self.varve("init", "--format", kind, store)
                self.varve("backup", store, "--into", "backups")
                self.assert_left_alone(store, "--backups", "backups")

    def test_a_deliberate_restore_is_healthy_without_an_original(self):
        for kind in ("arena", "jss", "tay2", "kladde"):
            with self.subTest(kind):
                store, older = self.with_two_backups(kind)
                remove(store)
                self.varve("restore", older, "-o", store)
                self.assert_left_alone(store, "--backups", "backups")
                self.add(kind, store, 50)
                self.assert_left_alone(store, "--backups", "backups")

    def test_an_accepted_loss_is_healthy_without_its_original(self):
        store, extents = self.backed_up("arena")
        self.damage(store, extents[4])
        self.repair(store, "--yes", expect=1)
        remove(*self.work.glob("arena.before-*"))
        self.assert_left_alone(store, "--backups", "backups")

    def test_the_plan_for_a_damaged_older_copy_states_what_it_lacks(self):
        store, extents = self.backed_up("jss")
        older = next(self.work.glob("backups/*/jss"))
        self.add("jss", store, RECORDS)
        self.varve("backup", store, "--into", "backups")
        remove(store)
        copy(older, store)
        self.add("jss", store, 50)
        self.damage(store, extents[1])
        lines = self.repair(store, "--backups", "backups", expect=2)
        self.assertIn("records that only a backup has", self.consent(lines)[-1])
        self.assert_left_alone(store, "--backups", "backups")

    def test_a_missing_store_is_restored_with_more_than_yes(self):
        for kind in ("kladde", *LOGS):
            with self.subTest(kind):
                store, _ = self.backed_up(kind)
                store.rename(self.work / f"gone-{kind}")
                lines = self.repair(store, "--backups", "backups", "--yes", expect=2)
                self.assertRegex(" ".join(lines), "is +missing.*not mounted")
                self.assertFalse(store.exists())
                self.assertIn("newer than the backup", self.consent(lines)[-1])
                self.assertEqual(self.records_in(kind, store), ALL)
                self.assert_left_alone(store, "--backups", "backups")
        self.assertEqual(self.held(store), RECORDS)

    def test_a_bad_sector_in_the_backup_of_a_missing_store_costs_at_most_its_record(self):
        for kind, number in itertools.product(LOGS, (1, 4)):
            with self.subTest(kind=kind, number=number):
                store = self.work / f"{kind}-{number}"
                self.make(kind, store, 3)
                self.varve("backup", store, "--into", "backups")
                for newer in range(3, RECORDS):
                    self.add(kind, store, newer)
                self.varve("backup", store, "--into", "backups")
                newest = max(self.work.glob(f"backups/{store.name}-*")) / store.name
                self.damage_record(kind, newest, number)
                before = contents(self.work / "backups")
                remove(store)
                if kind != "tay1":
                    store.mkdir()
                lines = self.consent(self.repair(store, "--backups", "backups", "--yes", expect=2))
                kept = ALL if number < 3 else ALL - {number}
                self.assertEqual(self.records_in(kind, store), kept)
                self.assertEqual("intact" in " ".join(lines), kept != ALL, lines)
                if kind.startswith("tay"):
                    self.assertIn(f"Held: {len(kept)} jobs", lines[-1])
                    self.assertEqual(self.held(store), len(kept))
                self.assertEqual(contents(self.work / "backups"), before)
                self.assert_left_alone(store, "--backups", "backups")
                self.add(kind, store, 50)

    def test_a_lossless_repair_does_not_excuse_an_older_copy(self):
        for kind in ("arena", "jss", "tay2"):
            with self.subTest(kind):
                store, older = self.with_two_backups(kind)
                remove(store)
                copy(older, store)
                self.damage_record(kind, store, 0)
                self.repair(store, "--backups", older, expect=0)
                self.varve(*self.refusal(store))
                self.assertEqual(self.records_in(kind, store), {0, 1, 2})

    def test_a_salvage_without_its_original_is_questioned_until_the_next_backup(self):
        store, extents = self.backed_up("tay2")
        self.damage(store, extents[4])
        self.varve("salvage", store, "--replace", "--renumber", expect=2)
        remove(*self.work.glob("tay2.before-*"))
        self.refusal(store)
        self.varve("backup", store, "--into", "backups")
        self.assert_left_alone(store, "--backups", "backups")

    def test_completing_a_killed_swap_is_no_clean_bill(self):
        store = self.work / "archive"
        self.make("jss", store, 3)
        work = store / "varve-repair"
        self.make("jss", self.work / "new", 2)
        (work / "old").mkdir(parents=True)
        (self.work / "new").rename(work / "new")
        (work / "plan").write_text("varve.before-salvage-20260101T000000Z")
        self.assertIn("interrupted repair", self.repair(store, expect=1)[-1])
        self.assertEqual(self.records_in("jss", store), {0, 1})
        self.assert_left_alone(store)

    def test_backups_that_are_named_too_late_are_pointed_out(self):
        for kind in ("jss", "tay2"):
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                self.damage(store, extents[4])
                original = json.loads(self.varve("repair", store, "--yes", "--json",
                                                 expect=1).stdout)["original"]
                plan = self.plan(store, "--backups", "backups")
                self.assertIn("earlier_loss", [one["code"] for one in plan["consequences"]])
                remove(store)
                os.rename(original, store)
                self.repair(store, "--backups", "backups", expect=0)
                self.assertEqual(self.records_in(kind, store), ALL)

    def test_a_document_that_its_older_state_repairs_keeps_no_backup(self):
        store = self.work / "kladde"
        self.make("kladde", store, 0)
        for day in range(1, 5):
            self.varve("backup", store, "--into", "backups")
            value = {"$bytes": base64.b64encode(b"day%d-%0598d" % (day, 0)).decode()}
            self.varve("append", store, feed="\n".join(
                json.dumps({"op": "write", "id": 20 * day + i, "offset": 0, "bytes": value})
                for i in range(20)))
        at = store.read_bytes().rindex(b"day4-")
        self.damage(store, Extent(".", at, at))
        self.assertIn("Nothing was lost", self.repair(store, "--backups", "backups", expect=0)[-1])
        self.varve("backup", store, "--into", "backups", "--keep-last", 1)
        self.assertEqual(len(list(self.work.glob("backups/*"))), 1)

    def test_a_restored_note_that_is_damaged_needs_no_second_repair(self):
        store = self.work / "archive"
        self.make("jss", store, 3)
        for text in ('{"first":900,"last":909}\n', "\0" * 25):
            (store / "varve-gaps.jsonl").write_text(text)
            self.varve("backup", store, "--into", "backups")
        remove(store)
        self.consent(self.repair(store, "--backups", "backups", expect=2))
        self.assertIn("900", (store / "varve-gaps.jsonl").read_text())
        self.assert_left_alone(store, "--backups", "backups")

    def test_a_queue_that_is_cut_in_its_first_job_is_not_noted_as_lossless(self):
        commands = ["repair", "--yes"], ["salvage", "--replace"], ["salvage", "--replace", "--hold"]
        for kind, words in itertools.product(("tay1", "tay2"), commands):
            with self.subTest(kind, words=words):
                store = self.work / (kind + words[-1])
                first = self.make(kind, store, 1)[0]
                os.truncate(store / first.file, first.end - 20)
                self.varve(*words, store, expect=1)
                self.assertFalse((self.work / f".{store.name}.varve-history").exists())

    def test_a_failed_restore_advises_no_command_that_refuses_its_operand(self):
        _, extents = self.backed_up("jss")
        (backup,) = self.work.glob("backups/jss-*")
        self.damage(backup / "jss", extents[1])
        for words in [backup], ["backups", "--latest"]:
            said = self.varve("restore", *words, "-o", "new", expect=2).stderr
            self.assertNotRegex(said, "varve repair|varve verify backups`")

    def test_a_standalone_log_is_not_called_a_trimmed_copy(self):
        self.varve("init", "--as", "log", "outbox")
        self.varve("append", "outbox", feed='{"payload": "invoice"}')
        self.assertNotIn("trimmed-copy", self.varve("verify", "outbox", "--json").stdout)

    def test_a_plain_copy_is_named_because_it_has_no_time(self):
        store = self.work / "archive"
        extents = self.make("jss", store, 3)
        copy(store, self.work / "spare")
        self.damage(store, extents[1])
        self.assertIn("the copy spare", self.repair("archive", "--backups", "spare", expect=0)[0])

    def test_a_repair_says_if_it_cannot_leave_its_note(self):
        store, extents = self.backed_up("jss")
        (self.work / ".jss.varve-history").mkdir()
        self.damage(store, extents[1])
        self.assertIn("could not be noted",
                      " ".join(self.repair(store, "--backups", "backups", expect=0)))

    def test_a_mistyped_path_or_a_missing_volume_gets_no_store(self):
        store = self.work / "volume/app"
        store.parent.mkdir()
        self.make("kladde", store, 1)
        self.varve("backup", store, "--into", "backups")
        shutil.rmtree(store.parent)
        before = contents(self.work)
        for path, advice in ((store, "mounted"), ("app", "spelling"), ("ap", "spelling")):
            self.assertIn(advice, self.varve("repair", path, "--backups", "backups", "--yes",
                                             "--discard-newer", expect=66).stderr)
        self.assertEqual(contents(self.work), before)

    def test_a_backup_that_ends_as_after_a_crash_needs_no_second_repair(self):
        for kind in ("jss", "tay2"):
            with self.subTest(kind):
                store = self.work / kind
                last = self.make(kind, store)[-1]
                os.truncate(store / last.file, last.end - 20)
                self.varve("backup", store, "--into", "backups")
                shutil.rmtree(store)
                self.consent(self.repair(store, "--backups", "backups", expect=2))
                self.assertEqual(self.records_in(kind, store), ALL - {RECORDS - 1})
                self.assert_left_alone(store, "--backups", "backups")

    def test_a_moved_store_takes_one_backup(self):
        store, extents = self.backed_up("jss")
        moved = shutil.move(store, self.work / "moved")
        self.damage(moved, extents[1])
        backup = next((self.work / "backups").iterdir())
        (self.work / "link").symlink_to(backup / "jss")
        for name in (backup, "link"):
            self.repair(name, expect=64)
        self.repair(moved, "--backups", backup, expect=0)
        self.assertEqual(self.records_in("jss", moved), ALL)

    def test_a_data_directory_is_repaired_tenant_by_tenant(self):
        tenants = [self.work / "data/tenants" / name for name in ("61", "62", "63")]
        tenants[0].parent.mkdir(parents=True)
        for tenant in tenants:
            extents = self.make("arena", tenant, 3)
        self.varve("backup", "data", "--into", "backups")
        for tenant in tenants[1:]:
            self.damage(tenant, extents[1])
        self.assertIn("other tenants", self.repair("data", "--backups", "backups", expect=2)[-1])
        self.repair("data", "--backups", "backups", expect=0)
        self.assert_left_alone("data", "--backups", "backups")
        self.assertEqual([self.records_in("arena", one) for one in tenants], [{0, 1, 2}] * 3)
        shutil.rmtree(tenants[0])
        self.repair("data", "--backups", "backups", expect=2)

    def test_a_wrecked_backup_is_passed_over_and_a_known_loss_is_never_healthy(self):
        store, extents = self.backed_up("jss")
        oldest = next((self.work / "backups").iterdir())
        self.varve("backup", store, "--into", "backups")
        for segment in oldest.rglob("*.jss"):
            segment.unlink()
        self.assert_left_alone(store, "--backups", "backups")
        (store / extents[-1].file).unlink()
        self.add("jss", store, RECORDS)
        self.assertIn("has lost records",
                      self.varve("repair", store, "--backups", "backups", expect=2).stderr)

    def test_a_live_writer_is_refused(self):
        store = self.work / "archive"
        self.make("jss", store, 1)
        line = self.varve("cat", store).stdout.replace('"seq":1,', "")
        with subprocess.Popen([self.program, "append", store, "--ack", "--sync", "each"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
            print(line, end="", file=writer.stdin, flush=True)
            writer.stdout.readline()
            self.repair(store, "--yes", expect=75)
            writer.communicate()

    def test_a_terminal_is_asked(self):
        store = self.work / "archive"
        self.damage(store, self.make("jss", store, 3)[1])
        for answer, code in ((b"\n", 2), (b"y\n", 1)):
            ours, theirs = pty.openpty()
            with subprocess.Popen([self.program, "repair", store], stdin=theirs, stdout=theirs,
                                  stderr=subprocess.PIPE) as asking:
                self.assertEqual(asking.stderr.read(17), b"Repair it? [y/N] ")
                with self.assertRaises(subprocess.TimeoutExpired):  # a person takes a while
                    asking.wait(1.5)
                os.write(ours, answer)
            os.close(theirs)
            os.close(ours)
            self.assertEqual(asking.returncode, code)
        self.assertEqual(self.records_in("jss", store), {0, 2})


if __name__ == "__main__":
    unittest.main()
