# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve repair` of a store that was restored, replaced or removed as a whole."""

import itertools
import json
import os
import shlex
import shutil
import unittest

from repair_user import ALL, LOGS, RepairTest, contents, remove
from stores import INIT, PAGE, RECORDS, copy, formats


class ReplacedStore(RepairTest):
    def test_a_store_that_was_restored_on_purpose_is_healthy(self):
        store, _ = self.backed_up("jss")
        older = next((self.work / "backups").iterdir())
        self.add("jss", store, RECORDS)
        self.varve("backup", store, "--into", "backups")
        self.varve("repair", store, "--restore", older, "--yes", expect=1)
        self.assert_left_alone(store, "--backups", "backups")

    def test_damage_does_not_undo_a_restore(self):
        for kind in formats(*LOGS):
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                older = next((self.work / "backups").glob(kind + "-*"))
                self.add(kind, store, RECORDS)
                self.varve("backup", store, "--into", "backups")
                self.varve("repair", store, "--restore", older, "--yes", expect=1)
                self.damage(store, extents[1])
                self.repair(store, "--backups", "backups", expect=0)
                self.assertEqual(self.records_in(kind, store), ALL)
                self.assert_left_alone(store, "--backups", "backups")

    def test_a_warning_does_not_undo_a_restore(self):
        store, _ = self.backed_up("tay2")
        older = next((self.work / "backups").iterdir())
        self.add("tay2", store, RECORDS)
        self.varve("backup", store, "--into", "backups")
        self.varve("repair", store, "--restore", older, "--yes", expect=1)
        self.make("tay2", self.work / "other")
        shutil.copytree(self.work / "other/epochs", store / "epochs", dirs_exist_ok=True)
        self.assertIn("orphan-epoch", self.varve("verify", store).stdout)
        self.assertEqual(self.plan(store, "--backups", "backups")["method"], "none")

    def test_a_queue_that_was_created_again_is_not_healthy(self):
        store, _ = self.backed_up("tay2")
        shutil.rmtree(store)
        self.make("tay2", store, 0)
        copy(next(self.work.glob("backups/*/tay2")), self.work / "tay2.before-v2")  # no original
        self.varve(*self.refusal(store), expect=1)
        self.assertEqual(self.held(store), RECORDS)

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
        done = self.varve("repair", store, "--backups", "backups", "--yes", "--discard-newer",
                          expect=2)
        self.assertEqual(contents(self.work), before)
        self.assertIn("`varve repair ", done.stderr)
        self.assertIn("take its next backup", done.stderr)
        return shlex.split(done.stderr.split("`")[1])[1:]

    def test_an_older_copy_is_not_healthy_until_it_is_restored_or_accepted(self):
        for kind in formats("arena", "jss", "tay2", "kladde"):
            with self.subTest(kind):
                store, older = self.with_two_backups(kind)
                remove(store)
                copy(older, store)
                self.varve(*self.refusal(store), expect=1)
                self.assertEqual(self.records_in(kind, store), {0, 1, 2})
                self.assert_left_alone(store, "--backups", "backups")
                remove(store)  # the original of that restore does not excuse this
                copy(older, store)
                self.refusal(store)
                self.varve("backup", store, "--into", "backups")
                lines = self.repair(store, "--backups", "backups", expect=0)
                self.assertIn("healthy, apart from 1 warning", lines[-1])
                self.varve(*shlex.split(" ".join(lines).split("`")[1])[1:], expect=1)
                self.assertEqual(self.records_in(kind, store), {0, 1, 2})

    def test_a_store_that_was_created_again_and_written_to_is_not_healthy(self):
        for kind in formats("arena", "jss", "tay2", "kladde"):
            with self.subTest(kind):
                store, _ = self.with_two_backups(kind)
                remove(store)
                self.varve("init", "--format", *INIT[kind], store)
                self.add(kind, store, 50)
                self.refusal(store)
                self.varve("backup", store, "--into", "backups")
                self.assert_left_alone(store, "--backups", "backups")

    def test_an_empty_successor_is_restored_over_unless_it_is_accepted(self):
        for kind in formats("arena", "jss"):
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
        for kind in formats("arena", "jss", "tay2", "kladde"):
            with self.subTest(kind):
                store, older = self.with_two_backups(kind)
                remove(store)
                self.varve("restore", older, "-o", store)
                self.assert_left_alone(store, "--backups", "backups")
                self.add(kind, store, 50)
                self.assert_left_alone(store, "--backups", "backups")

    def warning(self, store):
        plan = self.plan(store, "--backups", "backups")
        self.assertEqual(plan["outcome"], "healthy")
        (only,) = [one for one in plan["consequences"] if one["code"] != "warning"]
        return only["message"]

    def way_back(self, store, reason):
        """Returns the words of the command that the warning of a healthy store advises."""
        message = self.warning(store)
        self.assertIn(reason, message)
        return shlex.split(message.split("`")[1])[1:]

    def test_a_lost_header_is_reported_after_the_writer_has_gone_on(self):
        store, _ = self.backed_up("kladde")
        with store.open("r+b") as file:
            os.pwrite(file.fileno(), bytes(PAGE), RECORDS % 2 * PAGE)
        for number in (50, 51):
            self.add("kladde", store, number)
        self.varve(*self.way_back(store, "kladde.lost-header-"), expect=1)
        self.assertEqual(self.records_in("kladde", store), ALL)
        self.assertEqual(self.plan(store, "--backups", "backups")["consequences"], [])

    def test_only_an_original_that_exists_is_to_be_put_back(self):
        for kind in ("arena", "jss"):
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                self.damage(store, extents[4])
                self.repair(store, "--yes", expect=1)
                self.assertIn("original back", self.warning(store))
                remove(*self.work.glob(kind + ".before-*"))
                self.assertNotIn("original back", self.warning(store))

    def test_the_backups_of_two_hosts_with_one_path_are_kept_and_told_apart(self):
        store, ours, theirs = (self.work / name for name in ("book", "ours", "theirs"))
        for host, number in ((ours, 1), (theirs, 2)):
            self.make("kladde", host, 0)
            self.add("kladde", host, number)
        for host in (ours, theirs):
            host.rename(store)
            self.varve("backup", store, "--into", "backups", "--keep-last", 1)
            store.rename(host)
        own, _ = sorted(self.work.glob("backups/*"))
        other_store = f"the other store's newest is (backups/)?{own.name}"
        self.assertRegex(json.dumps(self.plan(store, "--backups", "backups")), other_store)
        restored = self.varve("restore", "backups", "--latest", "-o", store, "--dry-run", "--json")
        self.assertRegex(restored.stdout, other_store)
        ours.rename(store)
        store.write_bytes(b"")
        self.assertRegex(json.dumps(self.plan(store, "--backups", "backups")), other_store)

    def test_a_restore_warns_of_records_that_release_0_6_may_have_given_up(self):
        store, _ = self.with_two_backups("jss")
        (self.work / "jss.before-restore-29990101T000000Z").mkdir()
        remove(store)
        self.assertIn("given up may return", json.dumps(self.plan(store, "--backups", "backups")))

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

    def recording_backed_up_after_a_lost_end(self):
        store = self.work / "feed"
        extents = self.make("jss", store)
        note = {"schema": "varve.record-note/1", "source": "http://127.0.0.1", "filters": "",
                "source_seqs": True, "exact_from_seq": 0, "seq_offset": 0}
        (store / "varve-record.json").write_text(json.dumps(note))
        self.varve("backup", store, "--into", "backups")
        max(store.glob("*.jss")).unlink()
        self.varve("backup", store, "--into", "backups", "--keep-last", 1)
        return store, extents

    def test_a_missing_recording_gets_the_end_of_an_older_backup(self):
        store, _ = self.recording_backed_up_after_a_lost_end()
        remove(store)
        self.consent(self.repair(store, "--backups", "backups", expect=2))
        self.assertEqual(self.records_in("jss", store), ALL)

    def test_a_repair_names_the_backup_that_is_kept_for_an_earlier_loss(self):
        store, extents = self.recording_backed_up_after_a_lost_end()
        self.add("jss", store, RECORDS)
        self.damage(store, extents[0])
        self.assertIn("a backup may have more",
                      self.repair(store, "--backups", "backups", expect=0)[-1])

    def test_a_missing_store_is_restored_with_more_than_yes(self):
        for kind in formats("kladde", *LOGS):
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

    def test_a_missing_store_gets_the_newer_records_of_a_backup_that_did_not_verify(self):
        for kind in formats(*LOGS):
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                self.add(kind, store, RECORDS)
                self.damage(store, extents[1])
                self.varve("backup", store, "--into", "backups", expect=2)
                remove(store)
                self.repair(store, "--backups", "backups", "--yes", "--discard-newer", expect=1)
                self.assertEqual(self.records_in(kind, store), set(range(RECORDS + 1)))
                self.varve("verify", store)

    def test_a_bad_sector_in_the_backup_of_a_missing_store_costs_at_most_its_record(self):
        for kind, number in itertools.product(formats(*LOGS), (1, 4)):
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
        for kind in formats("arena", "jss", "tay2"):
            with self.subTest(kind):
                store, older = self.with_two_backups(kind)
                remove(store)
                copy(older, store)
                self.damage_record(kind, store, 0)
                self.repair(store, "--backups", older, expect=0)
                self.varve(*self.refusal(store), expect=1)
                self.assertEqual(self.records_in(kind, store), {0, 1, 2})

    def test_a_salvage_without_its_original_is_still_known(self):
        store, extents = self.backed_up("tay2")
        self.damage(store, extents[4])
        self.varve("salvage", store, "--replace", "--renumber", expect=2)
        remove(*self.work.glob("tay2.before-*"))
        plan = self.plan(store, "--backups", "backups")
        self.assertEqual([one["code"] for one in plan["consequences"]], ["earlier_loss"])

    def test_no_repair_returns_to_the_history_that_a_restore_has_abandoned(self):
        def wreck(store):
            for file in [store] if store.is_file() else store.rglob("*[0-9].[bjt][isa][nsy]"):
                file.write_bytes(b"wrecked" * 1000)

        kinds = formats("arena", "jss", "tay2", "kladde")
        for kind, incident in itertools.product(kinds, (wreck, remove)):
            with self.subTest(kind, incident=incident.__name__):
                store, older = self.with_two_backups(kind)
                self.varve("repair", store, "--restore", older, "--yes", expect=1)
                remove(*self.work.glob(kind + ".before-*"))
                incident(store)
                plan = self.plan(store, "--backups", "backups")
                self.assertEqual([self.work / path for path in plan["backups_used"]], [older])
                self.varve(*shlex.split(plan["command"])[1:], expect=1)
                self.assertEqual(self.records_in(kind, store), {0, 1})
            remove(*self.work.iterdir())

    def test_a_missing_store_returns_behind_its_link(self):
        (self.work / "disk").mkdir()
        for kind in formats("arena", "kladde"):
            with self.subTest(kind):
                self.make(kind, self.work / "disk" / kind, 2)
                (self.work / kind).symlink_to(f"disk/{kind}")
                self.varve("backup", kind, "--into", "backups")
                remove(self.work / "disk" / kind)
                said = self.varve("repair", kind, "--backups", "backups", "--yes",
                                  "--discard-newer", expect=66).stderr
                self.varve(*shlex.split(said.split("`")[1])[1:], expect=1)
                self.assertTrue((self.work / kind).is_symlink())
                self.assertEqual(self.records_in(kind, self.work / kind), {0, 1})

    def test_a_moved_store_is_offered_only_a_backup_of_its_name(self):
        store, _ = self.backed_up("tay2")
        remove(store)
        (self.work / "new").mkdir()
        self.assertNotIn("`", self.varve("repair", "new/jobs", "--backups", "backups",
                                         expect=66).stderr)
        said = self.varve("repair", "new/tay2", "--backups", "backups", "--yes", "--discard-newer",
                          expect=66).stderr
        words = shlex.split(said.split("`")[1])[1:]
        self.varve(*words[:-1], expect=2)  # without --yes
        self.varve(*words, expect=1)
        self.assertEqual(self.held(self.work / "new/tay2"), RECORDS)
        self.assert_left_alone("new/tay2", "--backups", "backups")

    def test_a_backup_that_a_repair_has_taken_whole_expires(self):
        for kind in ("jss", "tay2"):
            with self.subTest(kind):
                store, extents = self.backed_up(kind)
                (store / extents[-1].file).unlink()
                self.consent(self.repair(store, "--backups", "backups", expect=2))
                (event,) = map(json.loads, (store / "varve-events.jsonl").read_text().splitlines())
                self.assertEqual(event["loss"], "after_base")
                self.add(kind, store, RECORDS)
                self.varve("compact", store)
                self.varve("backup", store, "--into", "backups", "--keep-last", 1)
                self.assertEqual(len(list(self.work.glob(f"backups/{kind}-*"))), 1)


if __name__ == "__main__":
    unittest.main()
