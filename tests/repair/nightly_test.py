# SPDX-License-Identifier: MIT OR Apache-2.0
"""An operator's routine with a log in use: backups, following, repairs, odd file systems."""
import json
import os
import random
import runpy
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import varve

runpy.run_path(str(Path(__file__).resolve().parents[1] / "in_memory.py"))

VARVE = os.path.abspath(os.environ["VARVE"])
FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"


def rot(path, offset=100):
    """Flips a bit as a disk does, without changing the file's times."""
    before = path.stat()
    with path.open("r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1]), offset)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


class Routine(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(scratch.name)
        self.log = self.filled("wal")

    def filled(self, path):
        log = varve.Log.open_or_create(path, segment_bytes=10200, lazy_drop=True,
                                       without_holes=True)
        self.addCleanup(log.close)
        log.append_numbered(random.Random(n).randbytes(1000) for n in range(55))
        return log

    def varve(self, *words, code=0, given=None):
        done = subprocess.run([VARVE, *map(str, words)], input=given, capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def night(self, *more, store="wal"):
        report = json.loads(self.varve("backup", store, "--into", "b", "--json", *more))
        return Path(report["detail"]["target"])

    def numbers(self, *words):
        return [json.loads(line)["number"] for line in self.varve(*words, "--numbers").splitlines()]

    def test_a_backup_shares_renamed_segments_but_not_a_rotten_one(self):
        def links(backup):
            return [path.stat().st_nlink for path in sorted(backup.rglob("seg_*"))]
        rot(self.night() / "wal/seg_2.bin")
        self.assertEqual(links(self.night()), [2, 2, 1, 2, 2, 1])
        self.log.drop_before_number(23)
        last = self.night()
        self.assertEqual(links(last), [2, 3, 3, 1])
        self.varve("restore", last, "-o", "back")
        self.varve("salvage", "wal", "-o", "salvaged")
        for copy in ("back", "salvaged"):
            self.varve("diff", "wal", copy)
            self.assertEqual(self.numbers("cat", copy), list(range(23, 55)))

    def test_a_repair_rewinds_a_consumer_that_has_lost_its_place(self):
        varve.Consumer("wal", "mailer").close()
        self.log.close()
        Path("wal/consumers/mailer.place").write_bytes(b"damaged")
        self.assertRaisesRegex(ValueError, "empty path", varve.repair, "wal", "", yes=True)
        self.assertEqual(varve.repair("wal")["outcome"], "needs_consent")
        self.assertIn("a consumer's place", varve.repair("wal", yes=True)["summary"])
        report = varve.repair("wal")
        self.assertEqual((report["outcome"], report["consequences"]), ("healthy", []))
        varve.Consumer("wal", "mailer").close()

    def test_a_repair_registers_the_consumers_of_a_deleted_directory_again(self):
        varve.Consumer("wal", "mailer").close()
        self.night()
        self.log.close()
        for method in ("recover", "fill"):
            subprocess.run(["rm", "-r", "wal/consumers"], check=True)
            if method == "fill":
                rot(Path("wal/seg_1.bin"))
            self.assertEqual(varve.repair("wal", "b")["outcome"], "needs_consent")
            self.assertEqual(varve.repair("wal", "b", yes=True)["method"], method)
            self.assertEqual(json.loads(self.varve("info", "wal", "--json"))["detail"]["consumers"],
                             {"mailer": {"place": 0, "lag": 55}})
            self.assertEqual(varve.repair("wal", "b")["consequences"], [])

    def take(self, name, count):
        with varve.Consumer("wal", name) as consumer:
            self.assertEqual(len(consumer.read_batch(limit=count)), count)
            consumer.commit()

    def places(self):
        consumers = json.loads(self.varve("info", "wal", "--json"))["detail"]["consumers"]
        return {name: one["place"] for name, one in consumers.items()}

    def register_again(self):
        """Returns the plan's sentences."""
        self.log.close()
        self.assertEqual(varve.repair("wal", "b")["outcome"], "needs_consent")
        report = varve.repair("wal", "b", yes=True)
        return " ".join(one["message"] for one in report["consequences"])

    def test_a_consumer_of_a_deleted_directory_continues_at_its_place_in_the_backup(self):
        self.take("audit", 1)
        self.take("mailer", 30)
        self.night()
        self.take("mailer", 5)
        shutil.rmtree("wal/consumers")
        self.assertIn("again at record 30", self.register_again())
        self.assertEqual(self.places(), {"audit": 1, "mailer": 30})
        self.take("mailer", 9)
        self.take("audit", 20)
        with varve.open_log("wal") as log:
            log.drop_consumed()
        self.assertEqual(varve.repair("wal", "b")["consequences"], [])
        self.assertNotIn("missed", self.varve("backup", "wal", "--into", "b", "--json"))

    def test_truncations_since_the_backup_lower_such_a_place(self):
        for cuts, place in (([20], 20), ([20, 25], 0)):
            with self.subTest(cuts):
                self.log.close()
                subprocess.run(["rm", "-rf", "wal", "b"], check=True)
                with varve.open_log("wal") as log:
                    log.append_batch([b"same"] * 40)
                    self.take("mailer", 30)
                    self.night()
                    for cut in cuts:
                        log.truncate_from(cut)
                        log.append_batch([b"same"] * 20)
                shutil.rmtree("wal/consumers")
                self.register_again()
                self.assertEqual(self.places(), {"mailer": place})

    def test_a_repair_names_the_records_that_such_a_consumer_may_have_missed(self):
        self.take("audit", 10)
        backup = self.night()
        shutil.rmtree("wal/consumers")
        self.log.drop_before_number(30)
        self.assertRegex(self.register_again(), f"records 10 to 29, so keep .*{backup.name}")
        self.assertEqual(self.places(), {"audit": 30})

    def test_a_directory_that_another_consumer_has_created_again_still_counts_as_deleted(self):
        def birth(path):
            return float(subprocess.check_output(["stat", "-c", "%.9W", path]).replace(b",", b"."))
        if not birth("wal"):
            self.skipTest("the file system has no creation times")
        for name in "audit", "mailer", "retired":
            self.take(name, 10)
        self.night()
        self.varve("recover", "--remove-consumer=retired", "wal")
        self.log.close()
        self.assertEqual(varve.repair("wal", "b")["outcome"], "healthy")
        saved = birth(self.night() / "wal/consumers")
        while birth("wal/consumers") <= saved:  # the file system's clock is coarse
            shutil.rmtree("wal/consumers")
            self.take("mailer", 20)
        self.register_again()
        self.assertEqual(self.places(), {"audit": 10, "mailer": 20})

    def test_a_repair_that_renumbers_asks_for_a_new_backup(self):
        self.log.close()
        rot(Path("wal/seg_1.bin"))
        self.assertIn("take a new backup", varve.repair("wal", yes=True)["summary"])

    def test_verify_does_not_send_its_reader_to_verify(self):
        varve.Consumer("wal", "mailer").close()
        self.log.close()
        Path("wal/consumers/mailer.place").write_bytes(b"damaged")
        said = self.varve("verify", "wal", "--json")
        self.assertIn("--rewind-consumer=mailer", said)
        self.assertNotIn("varve verify", said)

    def test_a_log_without_its_pointer_names_the_repair(self):
        with varve.open_log("outbox") as log:
            log.append_batch([b"one", b"two"])
            log.truncate_from(1)
        Path("outbox/CURRENT").unlink()
        self.assertRaisesRegex(varve.Error, "run `varve repair`", varve.open_log, "outbox")

    def test_a_backup_names_each_missing_consumer_once(self):
        def warning():
            report = json.loads(self.varve("backup", "wal", "--into", "b", "--json"))
            return report["detail"].get("warning")
        for name in "audit", "mailer":
            varve.Consumer("wal", name).close()
        self.assertIsNone(warning())
        self.varve("recover", "--remove-consumer=audit", "wal")
        self.assertIn("consumer audit since its last backup; unless you removed it", warning())
        self.assertIsNone(warning())
        shutil.rmtree("wal/consumers")
        self.assertIn("lost the consumer mailer", warning())

    def test_a_consumer_that_has_registered_again_after_a_drop_is_named(self):
        for name in "audit", "mailer":
            varve.Consumer("wal", name).close()
        self.night()
        for path in Path("wal/consumers").glob("audit.*"):
            path.unlink()
        with varve.Consumer("wal", "mailer") as mailer:
            mailer.read_batch()
            mailer.commit()
        self.log.drop_consumed()
        varve.Consumer("wal", "audit").close()
        self.log.close()
        for words in ("repair", "wal", "--backups", "b"), ("backup", "wal", "--into", "b"):
            said = self.varve(*words, "--json")
            self.assertIn("consumer audit since its last backup; it has registered again", said)
            self.assertNotIn("consumer mailer", said)

    def test_it_is_named_without_a_drop_if_it_has_started_at_the_end(self):
        varve.Consumer("wal", "audit", start="end").close()
        self.night()
        self.log.append(b"skipped")
        shutil.rmtree("wal/consumers")
        varve.Consumer("wal", "audit", start="end").close()
        os.utime("wal/consumers/audit.registered", (2**32, 2**32))  # the clock is coarse
        self.assertIn("may have missed", self.varve("backup", "wal", "--into", "b", "--json"))

    def test_the_count_of_a_lost_end_omits_the_dropped_records(self):
        self.log.drop_before_number(52)
        self.night()
        self.log.close()
        os.truncate(max(Path("wal").rglob("seg_*")), 500)
        said = self.varve("repair", "wal", "--backups", "b", "--json", code=2)
        self.assertIn("3 records from the backup", said)
        varve.repair("wal", "b", yes=True, accept_unproven=True)
        self.assertEqual(self.numbers("cat", "wal"), [52, 53, 54])

    def test_frequent_backups_do_not_warn_of_what_a_restore_has_given_up(self):
        older = self.night("--keep-daily", 7, "--keep-last", 2)
        self.log.append(b"unwanted")
        self.log.close()
        newer = self.night("--keep-daily", 7, "--keep-last", 2)
        self.varve("repair", "wal", "--restore", older, "--yes", code=1)
        for more in ["--dry-run"], [], [], []:
            self.assertNotIn("is kept", self.varve("backup", "wal", "--into", "b", "--json",
                                                   "--keep-daily", 7, "--keep-last", 2, *more))
        self.assertTrue(newer.exists())

    def test_the_repair_of_a_missing_log_names_the_consumers_that_may_repeat(self):
        varve.Consumer("wal", "mailer").close()
        self.night()
        self.log.close()
        shutil.rmtree("wal")
        plan = {one["code"]: one["message"] for one in varve.repair("wal", "b")["consequences"]}
        self.assertIn("consumer mailer ", plan["records_repeat"])
        report = varve.repair("wal", "b", yes=True, discard_newer=True)
        self.assertIn("expect consumers to repeat records", report["summary"])

    def test_a_repair_does_not_bring_back_a_consumer_that_was_removed(self):
        varve.Consumer("wal", "mailer").close()
        self.night()
        self.log.close()
        self.varve("recover", "--remove-consumer=mailer", "wal")
        rot(Path("wal/seg_1.bin"))
        self.varve("repair", "wal", "--backups", "b")
        self.assertEqual(varve.repair("wal", "b")["outcome"], "healthy")

    def test_a_writer_names_an_interrupted_replacement(self):
        Path("volume/varve-repair").mkdir(parents=True)
        Path("volume/varve-repair/plan").touch()
        for writer in (varve.Log, varve.JobStore):
            with self.assertRaisesRegex(varve.Error, "has not finished"):
                writer.open_or_create("volume")

    def test_a_repair_offers_the_backups_note_of_a_drop(self):
        self.log.drop_before_number(3)
        self.night()
        self.log.close()
        Path("wal/first_record").unlink()
        self.assertIn("records dropped since then come back",
                      self.varve("repair", "wal", "--backups", "b", code=2))
        self.assertEqual(varve.repair("wal", "b", yes=True, accept_unproven=True)["method"], "fill")
        self.assertEqual(self.numbers("cat", "wal"), list(range(3, 55)))

    def test_a_log_that_was_emptied_and_created_again_gets_its_start_and_consumers_back(self):
        self.log.drop_before_number(3)
        varve.Consumer("wal", "mailer").close()
        self.night()
        self.log.close()
        subprocess.run(["find", "wal", "-mindepth", "1", "-delete"], check=True)
        varve.Log.open_or_create("wal", segment_bytes=10200).close()
        self.varve("repair", "wal", "--backups", "b", "--yes", "--discard-newer", code=1)
        self.assertEqual(self.numbers("cat", "wal"), list(range(3, 55)))
        self.assertTrue(Path("wal/consumers/mailer.place").exists())

    def test_the_latest_backup_of_another_store_replaces_nothing(self):
        self.night()
        self.filled("other").close()
        self.varve("restore", "b", "--latest", "-o", "other", "--replace", code=64)
        self.varve("restore", "b", "--latest", "-o", "copy")

    def test_a_queue_filled_without_proof_still_holds_its_jobs(self):
        for way in ("empty", "remove"):
            with varve.JobStore.open_or_create(way) as queue:
                for n in range(5):
                    queue.insert("charge", {"order": n})
            self.night(store=way)
            with varve.JobStore.open_or_create(way) as queue:
                queue.finish(queue.start_next())
            last = max(Path(way).rglob("segments/*.tay"))
            last.write_bytes(b"") if way == "empty" else last.unlink()
            self.varve("salvage", way, "--replace", "--hold", "--fill-from", "b", "--fill-unproven",
                       code=2)
            with varve.JobStore.open_or_create(way) as queue:
                self.assertIsNone(queue.start_next())

    def test_the_advice_names_the_ways_that_only_the_operator_can_choose(self):
        with varve.JobStore.open_or_create("jobs") as queue:
            queue.insert("charge", {})
        self.night(store="jobs")
        with varve.JobStore.open_or_create("jobs") as queue:
            queue.finish(queue.start_next())
        last = max(Path("jobs").rglob("segments/*.tay"))
        os.truncate(last, last.stat().st_size - 9)
        self.assertIn("--replace --hold jobs\n", self.varve("salvage", "jobs", code=1))
        said = self.varve("salvage", "--replace", "jobs", code=1)
        self.assertIn("salvage --hold jobs.before", said)
        max(Path("jobs").rglob("segments/*.tay")).write_bytes(b"")
        said = self.varve("salvage", "jobs", "--fill-from", "b", code=2)
        self.assertIn("--fill-from b --fill-unproven --hold jobs  # recommended\n", said)
        self.assertNotIn("more than a fill can", said)

    def test_corrupt_policies_are_put_back(self):
        self.varve("init", "--format", "tay", "jobs")
        self.varve("job", "add", "jobs", "--worker", "w")
        self.varve("job", "pause", "jobs", "default")
        self.night(store="jobs")
        policies = Path("jobs/.varve-policies")
        good = policies.read_bytes()
        policies.write_bytes(good[:-9])
        self.assertIn("varve repair jobs", self.varve("verify", "jobs", code=2))
        said = self.varve("salvage", "--replace", "--fill-from", "b", "jobs", code=2)
        self.assertIn("the policies are those of the copy", said)
        self.assertEqual(policies.read_bytes(), good)

    def test_a_fill_takes_the_newest_backup_whatever_its_name(self) -> None:
        self.varve("init", "--format", "tay", "jobs")
        self.varve("job", "add", "jobs", "--worker", "w")
        os.mkdir("week")
        for day in ("thursday", "friday"):
            self.varve("job", "pause", "jobs", day)
            self.varve("backup", "jobs", "-o", f"week/{day}")
        policies = Path("jobs/.varve-policies")
        good = policies.read_bytes()
        policies.write_bytes(good[:-9])
        self.varve("salvage", "--replace", "--fill-from", "week", "jobs", code=2)
        self.assertEqual(policies.read_bytes(), good)

    def test_the_restore_beside_a_fill_is_of_the_newest_verified_backup(self) -> None:
        def advised(directory: str) -> str:
            said = self.varve("salvage", "wal", "--fill-from", directory, "--json", code=2)
            return json.loads(said)["detail"]["fill"]["restore"]["from"]
        nights = [self.night().name for _ in range(3)]
        self.log.restart_at(0)
        self.log.append_numbered([b"first" * 50, b"second"])
        self.log.close()
        rot(next(Path("wal").glob("gen-*/seg_0.bin")), 20)
        os.rename("b", "old.unverified")
        self.assertEqual(advised("old.unverified"), f"old.unverified/{nights[2]}/wal")
        os.rename("old.unverified", "b")
        os.rename(f"b/{nights[2]}", f"b/{nights[2]}.unverified")
        self.assertEqual(advised("b"), f"b/{nights[1]}/wal")
        for name in nights[:2]:
            os.rename(f"b/{name}", f"b/{name}.unverified")
        self.assertEqual(advised("b"), f"b/{nights[2]}.unverified/wal")

    def test_no_restore_of_dropped_records_is_advised(self) -> None:
        self.night()
        numbers = self.log.append_numbered([b"dropped", b"first" * 50, b"second"])
        self.log.drop_before_number(numbers[1])
        self.log.close()
        rot(next(Path("wal").glob("gen-*/seg_0.bin")), 20)
        said = self.varve("salvage", "wal", "--fill-from", "b", "--json", code=2)
        self.assertIsNone(json.loads(said)["detail"]["fill"]["restore"])

    def test_frames_in_the_middle_of_a_log_are_recommended(self):
        self.log.close()
        for number, is_inside in (5, False), (4, True):
            with Path(f"wal/seg_{number}.bin").open("r+b") as file:
                before = file.read(512)
                os.pwrite(file.fileno(), bytes(512), 0)
                said = subprocess.run([VARVE, "salvage", "wal"], capture_output=True, text=True,
                                      check=False).stdout
                self.assertEqual("recommended, because" in said, is_inside, said)
                os.pwrite(file.fileno(), before, 0)

    def test_a_rewind_counts_what_it_repeats(self):
        self.log.drop_before_number(5)
        os.mkdir("wal/consumers")
        Path("wal/consumers/c.registered").touch()
        self.assertIn("up to 50 records", self.varve("recover", "--rewind-consumer=c", "wal"))

    def test_an_older_segment_is_unproven_where_later_deletes_are_lost(self):
        def seal(kind, keys):
            rows = [{"kind": kind, "did": "did:plc:a", "collection": "a.b.c", "rkey": str(key)}
                    | ({"record": {}} if kind == "create" else {}) for key in keys]
            self.varve("append", "feed", given="\n".join(map(json.dumps, rows)))
            self.varve("seal", "feed")
        self.varve("init", "--format", "jss", "feed")
        seal("create", range(9))
        seal("create", [20])
        self.night(store="feed")
        seal("delete", [1, 2])
        seal("create", [21])
        self.varve("compact", "feed")
        for lost in ([2], [2, 3]):
            copy = Path(shutil.copytree("feed", f"{len(lost)}/feed"))
            rot(copy / "seg_0000000000.jss", 280)
            for number in lost:
                (copy / f"seg_000000000{number}.jss").unlink()
            fill = json.loads(self.varve("salvage", copy, "--fill-from", "b", "--json", code=2))
            self.assertIn("could revive", str(fill["detail"]["fill"]["unfilled"]))

    def test_a_restore_says_that_the_index_is_gone(self) -> None:
        self.varve("init", "--format", "jss", "feed")
        row = {"kind": "create", "did": "did:plc:a", "collection": "a.b.c", "rkey": "1",
               "record": {}}
        self.varve("append", "feed", given=json.dumps(row))
        self.varve("seal", "feed")
        self.varve("index", "feed")
        restore = ("restore", self.night(store="feed"), "-o", "feed", "--replace", "--json")
        self.assertIn("`varve index`", self.varve(*restore))
        self.assertNotIn("`varve index`", self.varve(*restore))

    def test_pruning_takes_only_unused_backups_of_this_store(self):
        self.filled("other/wal")
        Path("b/lost+found").mkdir(parents=True)
        self.varve("backup", "wal", "-o", "b/by-hand")
        foreign = self.night(store="other/wal")
        used, old, recent = (self.night() for _ in range(3))
        with varve.Log(used) as log:
            log.append(b"only here")
        self.night("--keep-last", 1, "--dry-run")
        self.assertTrue(old.exists())
        new = self.night("--keep-last", 2)
        self.assertCountEqual(Path("b").iterdir(),
                              [Path("b/lost+found"), Path("b/by-hand"), foreign, used, recent, new])
        for words in (["--into", "b", "--keep-last", 0], ["-o", "x", "--keep-last", 1],
                      ["--into", "wal/b"]):
            self.varve("backup", "wal", *words, code=64)

    def test_another_queue_at_the_same_path_is_another_store(self):
        for _ in range(2):
            self.varve("init", "--format", "tay", "jobs")
            self.night("--keep-last", 1, store="jobs")
            shutil.rmtree("jobs")
        self.assertEqual(len(os.listdir("b")), 2)

    def test_a_damaged_backup_neither_prunes_nor_counts(self):
        good = self.night()
        rot(Path("wal/seg_5.bin"))
        self.varve("backup", "wal", "--into", "b", "--keep-last", 1, code=2)
        rot(Path("wal/seg_5.bin"))
        (bad,) = Path("b").glob("*.unverified")
        self.assertIn("did not pass", self.varve("restore", f"{bad}/", "-o", "bad", "--json"))
        self.assertNotIn("warning", self.varve("restore", good, "-o", "good", "--json"))
        self.night("--keep-last", 2)
        self.assertTrue(good.exists())
        last = self.night("--keep-last", 1)
        self.assertEqual(list(Path("b").iterdir()), [last])

    def test_a_backup_stays_if_the_store_has_lost_its_last_records(self):
        self.log.close()
        self.varve("init", "--format", "tay", "jobs")
        for _ in range(5):
            self.varve("job", "add", "jobs", "--worker", "w")
        (segment,) = Path("jobs/segments").iterdir()
        for store, harm in (("wal", Path("wal/seg_5.bin").unlink),
                            ("jobs", lambda: os.truncate(segment, 700))):
            older, good = self.night(store=store), self.night(store=store)
            harm()
            for keep in 7, 2, 1, 1:
                said = self.varve("backup", store, "--into", "b", "--json", "--keep-last", keep)
                self.assertIn(f"{good.name} is kept: it has records", said)
            self.assertEqual((older.exists(), good.exists()), (False, True))

    def test_a_truncation_excuses_only_the_records_that_it_removed(self):
        histories = [56], [53], [58, 57, 52], range(55, 61)
        for cuts in histories if FULL else histories[2:3]:
            name = f"cut-{len(cuts)}-{cuts[0]}"
            with self.filled(name) as log:
                good = self.night(store=name)
                for number in cuts:
                    log.append_numbered([b"later"] * 5)
                    log.truncate_after(number)
            max(Path(name).rglob("seg_*")).unlink()
            subprocess.run([VARVE, "recover", name], capture_output=True, check=False)
            self.night("--keep-last", 1, store=name)
            self.assertTrue(good.exists(), cuts)

    def test_a_kept_backup_outlasts_the_drop_that_hides_the_loss(self):
        self.log.close()
        old = self.night()
        with varve.Log("wal") as log:
            log.append(b"only in the last backup")
        good = self.night()
        self.varve("restore", old, "-o", "wal", "--replace")
        shutil.rmtree(next(Path().glob("wal.before-restore-*")))
        for _ in range(2):
            with varve.Log("wal") as log:
                log.drop_before_number(log.append_numbered([b"a", b"b", b"c"])[-1])
            self.night("--keep-last", 1)
        self.assertEqual((old.exists(), good.exists(), len(os.listdir("b"))), (False, True, 2))
        said = self.varve("restore", "b", "--latest", "-o", "new", "--json")
        self.assertIn(f"{good.name} may have records", said)

    def test_a_kept_backup_goes_when_the_store_has_its_records_again(self):
        self.log.close()
        good = self.night()
        os.rename("wal/seg_5.bin", "away")
        self.night("--keep-last", 1)
        self.assertTrue(good.exists())
        os.rename("away", "wal/seg_5.bin")
        self.night("--keep-last", 1)
        self.assertFalse(good.exists())

    def test_records_that_were_removed_on_purpose_keep_no_backup(self):
        for change, number in ((self.log.truncate_after, 52), (self.log.drop_before_number, 54),
                               (self.log.restart_at, 3), (self.log.restart_at, 900)):
            before = self.night()
            change(number)
            self.log.append(b"another")
            self.night("--keep-last", 1)
            self.assertFalse(before.exists(), number)
        (self.night() / "NOTES").touch()
        self.night("--keep-last", 1)
        self.assertEqual(len(list(Path("b").glob("*/NOTES"))), 1)

    def test_a_log_that_lost_durable_records_prunes_nothing_and_says_so(self):
        for size, live in (2032, False), (2500, False), (2032, True), (2500, True):
            name = f"cut-{size}-{live}"
            with varve.Log.open_or_create(name, keep_valid_prefix=True, without_holes=True) as log:
                log.append_numbered(random.Random(n).randbytes(1000) for n in range(5))
                good = self.night(store=name)
                os.truncate(f"{name}/seg_0.bin", size)
                if not live:
                    log.close()
                self.varve("backup", name, "--into", "b", "--keep-last", 1, code=2)
            self.assertEqual(len(self.numbers("cat", good)), 5)
            self.assertIn("committed-end-ahead", self.varve("verify", name, code=1))
            followed = subprocess.run([VARVE, "follow", name, "--idle-exit=0"], capture_output=True)
            self.assertIn(b"committed-end-ahead", followed.stderr)
            for words in ["--json", "--dry-run"], ["--json"]:
                self.assertIn("durable records were lost", self.varve("recover", name, *words))

    def test_a_consumer_can_pass_damaged_records(self):
        for offset in 1100, 2100:
            rot(Path("wal/seg_1.bin"), offset)
        with varve.LogReader("wal") as reader:
            self.assertRaises(varve.Error, reader.read_batch, 11)
            self.assertEqual([reader.skip_damage(n) for n in range(10, 15)], [10, 13, 13, 13, 14])
            self.assertEqual(reader.read_number(13).payload, random.Random(13).randbytes(1000))

    def test_a_consumer_continues_across_lazy_drops(self):
        follow = ("follow", "wal", "--durable", "--cursor-file", "cursor", "--limit", 4)
        with varve.LogReader("wal", durable=True) as reader:
            for first in range(0, 20, 4):
                self.log.drop_before_number(first - 1 if first % 8 else first)
                self.assertEqual(self.numbers(*follow), list(range(first, first + 4)))
                self.assertEqual([record.payload for record in reader.read_batch(first, 2)],
                                 [random.Random(first + n).randbytes(1000) for n in range(2)])

    def test_a_lazy_drop_leaves_the_store_of_an_engine_alone(self):
        self.varve("init", "--format", "arena", "warm")
        with self.assertRaises(varve.Error) as caught:
            varve.Log("warm", lazy_drop=True)
        self.assertEqual(caught.exception.reason, "not-bare")

    def test_a_repair_shares_only_intact_sealed_segments(self):
        os.mkdir("feed")
        self.varve("init", "--format", "jss", "feed")
        for n in range(4):
            self.varve("seal", "feed")
            self.varve("append", "feed", given=json.dumps(
                {"kind": "create", "did": "did:plc:a", "collection": "a.b.c", "rkey": str(n),
                 "record": {}}))
        rot(sorted(Path("feed").glob("*.jss"))[-3], 290)
        subprocess.run([VARVE, "salvage", "--replace", "feed"], capture_output=True, check=False)
        self.varve("verify", "feed")
        self.assertEqual([path.stat().st_nlink for path in sorted(Path("feed").glob("*.jss"))][-4:],
                         [2, 1, 2, 1])

    def test_a_repair_keeps_the_numbers_if_only_dropped_records_are_lost(self):
        self.log.drop_before_number(52)
        self.log.close()
        for offset, keeps in ((100, True), (3300, False)):
            rot(next(Path("wal").rglob("seg_0.bin")), offset)
            self.varve("salvage", "wal", "-o", offset, code=2)
            self.assertEqual(self.numbers("cat", offset)[0] == 52, keeps)

    def zeroed(self, name, first, offset, length):
        with self.filled(name) as log:
            log.drop_before_number(first)
        with next(Path(name).rglob("seg_0.bin")).open("r+b") as file:
            os.pwrite(file.fileno(), bytes(length), offset)

    def test_a_foreign_manifest_costs_a_queue_no_job(self):
        for name in "young", "compacted", "other":
            with varve.JobStore(name, create=True, format_version=2) as queue:
                for number in range(3):
                    queue.insert("mail", {"number": number})
        earlier = next(Path("compacted").rglob("MANIFEST")).read_bytes()
        self.varve("compact", "compacted")
        foreign = next(Path("other").rglob("MANIFEST")).read_bytes()
        for name, manifest in ("young", foreign), ("compacted", earlier):
            before = self.varve("job", "list", name, "--json")
            next(Path(name).rglob("MANIFEST")).write_bytes(manifest)
            self.assertIn("manifest_ids", self.varve("verify", name, "--json", code=2))
            self.varve("salvage", name, "--replace", code=2)
            after = self.varve("job", "list", name, "--json")
            self.assertEqual(*([json.loads(line)["job_id"] for line in text.splitlines()]
                               for text in (before, after)))

    def test_zeros_among_dropped_records_hide_no_live_one(self):
        for first, offset, length in (53, 0, 16), (53, 1016, 2032), (43, 1016, 16), (55, 0, 4096):
            name, live = f"zeroed-{first}-{offset}", list(range(first, 56))
            self.zeroed(name, first, offset, length)
            with varve.Log(name, lazy_drop=True) as log:
                self.assertEqual(list(log.append_numbered([b"new"])), [55])
            self.assertEqual(self.numbers("cat", name), live)
            self.assertEqual(int(json.loads(self.varve("info", name, "--json"))["records"]),
                             len(live))
            self.assertIn("already dropped", self.varve("verify", name, "--json", code=2))
            self.varve("salvage", name, "--replace", code=2)
            self.assertEqual(self.numbers("cat", name), live)

    def test_lost_records_of_a_closed_segment_shift_no_number(self):
        losses = (3, 3048, 7200, 10), (3, 0, 10200, 10), (0, 0, 10200, 10), (3, 3500, 2000, 6)
        for first, offset, length, intact in losses if FULL else losses[::3]:
            name = f"closed-{first}-{offset}"
            self.zeroed(name, first, offset, length)
            with varve.LogReader(name) as reader:
                self.assertRaises(varve.Error, reader.read_batch, first)
                self.assertEqual(reader.skip_damage(first), intact)
            rows = map(json.loads, self.varve("cat", name, "--numbers", code=2).splitlines())
            self.assertEqual([row["number"] for row in rows], list(range(intact, 55)))
            if intact == 10:
                self.assertIn("has lost its last", self.varve("recover", name, "--json"))
            self.varve("verify", name, code=2)
            self.varve("backup", name, "--into", "b", code=2)
            self.varve("salvage", name, "--replace", code=2)
            numbers = self.numbers("cat", name)
            self.assertEqual(len(numbers), 55 - intact)
            self.assertGreater(numbers[0], 55)

    def test_a_log_that_ends_among_dropped_records_has_lost_durable_ones(self):
        self.zeroed("short", 53, 1016, 4100)
        self.assertIn("committed-end-ahead", self.varve("verify", "short", code=1))
        self.varve("backup", "short", "--into", "b", code=2)
        with self.assertWarnsRegex(UserWarning, "durable records were lost"):
            varve.Log("short", lazy_drop=True).close()
        self.assertNotIn("first-record", self.varve("verify", "short", "--json"))

    def test_the_loss_of_a_lazy_drop_is_reported_until_it_is_repeated(self):
        for number, harm in (3, Path.unlink), (25, lambda path: path.write_bytes(bytes(544))):
            self.log.drop_before_number(number)
            self.log.close()
            harm(Path("wal/first_record"))
            self.assertIn("first-record-lost", self.varve("verify", "wal", "--json"))
            with self.assertWarnsRegex(UserWarning, f"starts at record {number // 10 * 10} again"):
                self.log = varve.Log("wal", lazy_drop=True)
            self.log.drop_before_number(number)
            self.assertNotIn("first-record", self.varve("verify", "wal", "--json"))

    def test_a_repair_of_a_queue_takes_over_its_sealed_segments(self):
        for version in "1", "2":
            self.varve("init", "--format", "tay", "--format-version", version, version)
            for n in range(4):
                self.varve("compact" if (version, n) == ("2", 1) else "seal", version)
                self.varve("job", "add", version, "--worker", "w")
            state = self.varve("state", version)
            before = {path: path.read_bytes() for path in Path(version).rglob("*.tay")}
            max(before).write_bytes(before[max(before)] + b"TAY")
            subprocess.run([VARVE, "salvage", "--replace", version], capture_output=True,
                           check=False)
            self.varve("verify", version)
            self.assertEqual(self.varve("state", version), state)
            self.assertEqual({path: path.read_bytes() for path in before}, before)

    def test_removed_files_that_fuse_keeps_are_not_copied(self):
        for name in (".fuse_hidden0000000400000001", ".nfs-notes"):
            Path("wal", name).write_text("x")
        self.assertEqual([path.name for path in self.night().glob("wal/.*")], [".nfs-notes"])

    def test_on_an_overlay_a_lock_is_seen_and_a_lower_directory_is_replaced(self):
        backup = self.night()
        self.log.close()
        os.mkdir("lower")
        os.rename("wal", "lower/wal")
        mount = ("mkdir -p top all && mount -t tmpfs none top && mkdir top/up top/work"
                 " && mount -t overlay"
                 " -o lowerdir=lower,upperdir=top/up,workdir=top/work,userxattr,xino=off none all")

        def on_overlay(script):
            command = ["env", "unshare", "-rm", "sh", "-c", f"{mount} && {script}", VARVE]
            return subprocess.run(command, capture_output=True, text=True, check=False)
        if on_overlay("flock all true").returncode:
            self.skipTest("overlayfs cannot be mounted here")
        done = on_overlay(f'"$0" restore {backup} -o all/wal --replace'
                          f' && "$0" diff {backup} all/wal'
                          ' && flock all/wal/.hms.lock "$0" backup all/wal -o live')
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(json.loads(Path("live/backup.json").read_text())["detail"]["lock"], "busy")


if __name__ == "__main__":
    unittest.main()
