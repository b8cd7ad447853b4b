# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve repair` of an archive's list of gaps."""

import itertools
import json
import unittest

from repair_user import ALL, RepairTest, remove


class ListOfGaps(RepairTest):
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
                # The source's gap is also marked, because the archive has rows with its seqs.
                lines = map(json.loads, gaps.read_text().splitlines())
                self.assertEqual([{key: line[key] for key in gap} for line in lines],
                                 [gap] * is_lost)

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

    def test_a_restore_also_mends_the_backups_list(self):
        gaps = self.work / "feed/varve-gaps.jsonl"
        self.make("jss", gaps.parent, 3)
        saved = '{"first":900,"last":909}\n'
        for text in (saved, saved[:12] + "\0" * 12 + "\n"):
            gaps.write_text(text)
            self.varve("backup", "feed", "--into", "backups")
        remove(gaps.parent)
        self.consent(self.repair("feed", "--backups", "backups", expect=2))
        self.assertEqual(gaps.read_text(), saved)
        self.assert_left_alone("feed", "--backups", "backups")

    def test_a_deleted_list_may_have_had_newer_gaps(self):
        gaps = self.work / "feed/varve-gaps.jsonl"
        self.make("jss", gaps.parent, 3)
        gaps.write_text('{"first":900,"last":909}\n')
        self.varve("backup", "feed", "--into", "backups")
        self.add("jss", gaps.parent, 3)
        gaps.unlink()
        done = self.consent(self.repair("feed", "--backups", "backups", expect=2))
        self.assertIn("Lost: any gap that was listed after the backup.", done[-1])
        self.assertIn("900", gaps.read_text())

    def test_a_salvaged_segment_does_not_replace_a_restored_one(self):
        for number, listed in itertools.product((3, 4, 5), ("", '{"first":900,"last":909}\n')):
            with self.subTest(number=number, listed=listed):
                store = self.work / f"feed{number}{len(listed)}"
                extent = self.make("jss", store)[number]
                if listed:
                    (store / "varve-gaps.jsonl").write_text(listed)
                self.varve("backup", store, "--into", "backups")
                whole = next(self.work.glob(f"backups/{store.name}-*"))
                self.damage(store, extent)
                self.repair(store, "--yes", expect=1)
                self.varve("backup", store, "--into", "backups")
                self.varve("repair", store, "--restore", whole, "--yes", expect=1)
                (store / extent.file).unlink()
                self.repair(store, "--backups", "backups", "--yes", expect=None)
                self.assertEqual(self.records_in("jss", store), ALL)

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


if __name__ == "__main__":
    unittest.main()
