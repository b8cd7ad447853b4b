# SPDX-License-Identifier: MIT OR Apache-2.0
"""What backups and repairs do with a log's consumers, and what they report about them."""
import json
import os
import random
import shutil
import subprocess
import unittest
from pathlib import Path

import varve
from routine import Routine, rot


class Consumers(Routine):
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

    def test_later_backups_do_not_forget_the_consumers_of_a_deleted_directory(self):
        monitor = ("verify", "--max-age", "1h", "b")
        self.take("audit", 10)
        kept = self.night()
        shutil.rmtree("wal/consumers")
        for _ in range(3):
            self.night("--keep-last", 1)
        self.assertIn(kept.name, self.varve(*monitor, code=2))
        plan = self.register_again()
        self.assertIn("again at record 10", plan)
        self.assertNotIn("--restore", plan)
        self.night("--keep-last", 1)
        self.varve(*monitor)

    def test_the_backup_with_records_that_such_a_consumer_has_missed_stays(self):
        self.take("audit", 10)
        kept = self.night()
        shutil.rmtree("wal/consumers")
        self.night("--keep-last", 1)
        self.log.drop_before(30)
        varve.Consumer("wal", "audit").close()
        os.utime("wal/consumers/audit.registered", (2**32, 2**32))  # the clock is coarse
        for _ in range(2):
            self.night("--keep-last", 1)
        self.assertIn(kept.name, self.varve("verify", "--max-age", "1h", "b", code=2))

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
        self.log.drop_before(30)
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

    def test_verify_does_not_send_its_reader_to_verify(self):
        varve.Consumer("wal", "mailer").close()
        self.log.close()
        Path("wal/consumers/mailer.place").write_bytes(b"damaged")
        said = self.varve("verify", "wal", "--json")
        self.assertIn("--rewind-consumer=mailer", said)
        self.assertNotIn("varve verify", said)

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

    def test_a_log_that_was_emptied_and_created_again_gets_its_start_and_consumers_back(self):
        self.log.drop_before(3)
        varve.Consumer("wal", "mailer").close()
        self.night()
        self.log.close()
        subprocess.run(["find", "wal", "-mindepth", "1", "-delete"], check=True)
        varve.open_log("wal").close()
        self.varve("repair", "wal", "--backups", "b", "--yes", "--discard-newer", code=1)
        self.assertEqual(self.numbers("cat", "wal"), list(range(3, 55)))
        self.assertTrue(Path("wal/consumers/mailer.place").exists())

    def test_a_rewind_counts_what_it_repeats(self):
        self.log.drop_before(5)
        os.mkdir("wal/consumers")
        Path("wal/consumers/c.registered").touch()
        self.assertIn("up to 50 records", self.varve("recover", "--rewind-consumer=c", "wal"))

    def test_a_consumer_can_pass_damaged_records(self):
        for offset in 1100, 2100:
            rot(Path("wal/seg_1.bin"), offset)
        with varve.LogReader("wal") as reader:
            self.assertRaises(varve.Error, reader.read_batch, 11)
            self.assertEqual([reader.skip_damage(n) for n in range(10, 15)], [10, 13, 13, 13, 14])
            self.assertEqual(reader.read_number(13).payload, random.Random(13).randbytes(1000))


if __name__ == "__main__":
    unittest.main()
