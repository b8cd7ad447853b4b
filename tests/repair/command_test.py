# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve repair` as an operator uses it."""

import base64
import itertools
import json
import os
import pty
import shutil
import subprocess
import unittest

from repair_user import ALL, LOGS, RepairTest, contents, remove
from stores import PAGE, RECORDS, Extent, copy, formats, text_of


class Repair(RepairTest):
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

    def test_a_restore_that_undoes_a_cancellation_does_not_claim_to_keep_every_record(self):
        self.varve("init", "--as", "queue", "jobs")
        job = self.varve("job", "add", "jobs", "--worker", "w").stdout.strip()
        self.varve("backup", "jobs", "-o", "saved")
        self.varve("job", "cancel", "jobs", job)
        lines = self.repair("jobs", "--restore", "saved", "--yes", expect=1)
        self.assertIn("No job was lost. Held: 1 job.", lines[-1])

    def test_a_backup_from_before_a_salvage_does_not_make_later_segments_foreign(self):
        for kind, marker in ("tay1", "STORE"), ("tay2", "STORE-V2"):
            with self.subTest(kind):
                store = self.work / kind
                self.damage(store, self.make(kind, store, 3)[1])
                self.varve("backup", store, "--into", "backups", expect=2)
                self.repair(store, "--yes", expect=1)
                self.varve("seal", store)
                self.add(kind, store, 3)
                for file in store / marker, min(store.rglob("*.tay")):
                    with file.open("r+b") as opened:
                        opened.write(bytes(20))
                self.varve("repair", store, "--backups", "backups", "--yes", expect=None)
                self.assertEqual(self.records_in(kind, store), {0, 2, 3})

    def test_a_damaged_header_does_not_hide_the_loss_of_the_segment_before_it(self):
        for kind in "tay1", "tay2":
            with self.subTest(kind):
                store = self.work / kind
                extents = self.make(kind, store, 6)
                self.varve("seal", store)
                (store / extents[3].file).unlink()
                max(store.rglob("*.tay")).write_bytes(b"x" * 44)
                lines = self.repair(store, expect=2)
                self.assertIn("Lost: an unknown number of unlisted jobs", self.consent(lines)[-1])
                self.assertEqual(self.held(store), 3)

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
                self.varve("verify", store, expect=0 if kind == "jss" else 2)
                lines = self.repair(store, "--backups", "backups", "--yes", expect=2)
                self.assertTrue(lines[-1].endswith("--yes --accept-unproven"), lines)
                self.assertIn("3 records from the backup may be", " ".join(lines))
                self.assertEqual("records, if any" in self.consent(lines)[-1], kind == "jss")
                self.assertEqual(self.records_in(kind, store), ALL)
                self.assert_left_alone(store, "--backups", "backups")
        self.assertEqual(self.held(store), RECORDS)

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
        self.varve("repair", store, "--restore", older, "--yes", expect=1)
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

    def test_the_bounds_of_a_gap_limit_the_loss(self):
        store = self.work / "jss"
        (store / self.make("jss", store)[4].file).unlink()
        lines = self.repair(store, expect=2)
        self.assertIn("up to 3 rows", " ".join(lines))
        self.assertIn("Lost: up to 3 records.", self.consent(lines)[-1])

    def test_a_cut_end_proves_nothing(self):
        for kind, method in (("jss", "recover"), ("tay2", "salvage")):
            with self.subTest(kind):
                store = self.work / kind
                last = self.make(kind, store)[-1]
                os.truncate(store / last.file, last.end - 20)
                (store / ".varve-end").unlink(missing_ok=True)  # with it, a cut queue is damaged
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
        self.assertRegex(" ".join(lines), r"discards any +intact data .* backup of +20")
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

    def test_a_lost_file_ends_no_policy_and_no_hold(self):
        store, _ = self.backed_up("tay2")
        remove(store)
        self.consent(self.repair(store, "--backups", "backups", expect=2))
        self.varve("job", "pause", store, "first")
        self.varve("backup", store, "--into", "backups")
        self.varve("job", "pause", store, "second")
        remove(store / ".varve-policies", store / ".varve-held")
        self.assertEqual(self.held(store), RECORDS)
        self.repair(store, "--backups", "backups", expect=0)
        policies = self.varve("job", "policy", store, "--json").stdout
        self.assertEqual(policies.count('"paused":true'), 2)
        self.varve("job", "pause", store, "third")
        self.assertTrue((store / ".varve-held").exists())

    def test_a_running_document_gets_its_journal_and_header_from_the_backup(self):
        store = self.work / "book"
        self.make("kladde", store, 2)
        with subprocess.Popen([self.program, "append", store, "--ack", "--sync", "each"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
            for number in range(2, RECORDS):
                data = {"$bytes": base64.b64encode(text_of(number, 3000).encode()).decode()}
                print(json.dumps({"op": "write", "id": number + 1, "offset": 0, "bytes": data}),
                      file=writer.stdin, flush=True)
                writer.stdout.readline()
            self.varve("backup", store, "--into", "backups")
            writer.kill()
        intact = store.read_bytes()
        detail = json.loads(self.varve("info", store, "--json").stdout)["detail"]
        for page in detail["governing_slot"], *detail["journal_pages"][:2]:
            with self.subTest(page=page):
                store.write_bytes(intact[:page * PAGE] + bytes(PAGE) + intact[(page + 1) * PAGE:])
                self.repair(store, "--backups", "backups", expect=0)
                self.assertEqual(self.records_in("kladde", store), ALL)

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
        for kind in formats("arena", "jss", "tay2"):
            with self.subTest(kind):
                store, _ = self.backed_up(kind)
                shutil.rmtree(store)
                store.mkdir()
                self.assertNotIn("Nothing was lost",
                                 self.consent(self.repair(store, "--backups", "backups",
                                                          expect=2))[-1])
                self.assertEqual(self.records_in(kind, store), ALL)
        self.assertEqual(self.held(store), RECORDS)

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

    def test_a_queue_that_is_cut_in_its_first_job_is_not_noted_as_lossless(self):
        commands = ["repair", "--yes"], ["salvage", "--replace"], ["salvage", "--replace", "--hold"]
        for kind, words in itertools.product(("tay1", "tay2"), commands):
            with self.subTest(kind, words=words):
                store = self.work / (kind + words[-1])
                first = self.make(kind, store, 1)[0]
                os.truncate(store / first.file, first.end - 20)
                (store / ".varve-end").unlink()
                self.varve(*words, store, expect=1)
                event = json.loads((store / "varve-events.jsonl").read_text())
                self.assertEqual(event["loss"], "unknown")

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
                (store / ".varve-end").unlink(missing_ok=True)  # with it, a cut queue is damaged
                self.varve("backup", store, "--into", "backups")
                shutil.rmtree(store)
                # An archive's backup leaves that write out.
                self.assertEqual(self.plan(store, "--backups", "backups")["steps"],
                                 ["restore", "finish_restored"][:1 if kind == "jss" else 2])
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
