# SPDX-License-Identifier: MIT OR Apache-2.0
"""What `verify` counts and `salvage` lists when an archive loses its end or a whole segment."""

import json
import os
import pathlib
import time
import unittest
from collections.abc import Callable
from typing import Any

from history_test import IDLE
from recording import RecordTest, append, event, last_seq, rows, segments, varve


def overwrite(file: pathlib.Path, offset: int, data: bytes) -> None:
    with file.open("r+b") as opened:
        opened.seek(offset, 0 if offset >= 0 else 2)
        opened.write(data)


def gaps(archive: pathlib.Path) -> list[tuple[int, int | None]]:
    file = archive / "varve-gaps.jsonl"
    listed = map(json.loads, file.read_text().splitlines() if file.exists() else [])
    return [(gap["first"], gap["last"]) for gap in listed]


class Salvaged(RecordTest):
    def make(self, active: int) -> list[pathlib.Path]:
        """Three sealed segments of ten rows, and an active one with this many blocks of ten."""
        self.setUp()
        for part in range(3 + active):
            append(self.copy, 10 * part + 1, 10 * part + 10)
            if part < 3:
                varve("seal", self.copy)
        return segments(self.copy)

    def salvage(self) -> dict[str, Any]:
        """The consequences by their codes. The dry run must have announced them."""
        said = [json.loads(varve("salvage", "--json", self.copy, *how, code=2).stdout)
                for how in ([], ["--replace"])]
        found = [one["detail"].get("consequences", []) for one in said]
        self.assertEqual(found[0], found[1])
        self.assertNotIn("active-not-last", varve("verify", self.copy).stdout)
        return {one["code"]: one for one in found[0]}

    def test_a_footer_that_a_power_cut_tore_is_recovered_but_no_other_bytes(self) -> None:
        last = self.make(12)[-1]
        active = last.read_bytes()
        varve("seal", self.copy)
        footer = last.read_bytes()[len(active):]
        torn = footer[:100] + bytes(512) + footer[612:]
        for tail, code in (torn[:-1] + bytes([footer[-1] ^ 255 or 1]), 2), (torn, 0):
            last.write_bytes(active + tail)
            varve("recover", self.copy, code=code)
        self.assertEqual(last.read_bytes(), active)

    def test_a_copy_that_was_sealed_elsewhere_hides_no_lost_row(self) -> None:
        self.make(0)[1].unlink()
        cases = (11, 20, [], 30), (15, 20, [(11, 20)], 20), (11, 16, [(17, 20)], 26)
        for first, last, lost, kept in cases:
            other = self.directory / f"{first}-{last}"
            for bounds in (1, first - 1), (first, last):
                append(other, *bounds)
                varve("seal", other)
            append(other, last + 1, 30)
            for consent in [], ["--fill-unproven"]:
                out = other.with_suffix(f".{len(consent)}")
                varve("salvage", self.copy, "--fill-from", other, "-o", out, *consent, code=2)
                self.assertEqual((gaps(out), len(rows(out))), (lost, kept))

    def test_an_outdated_note_lets_no_second_fill_revive_a_record(self) -> None:
        self.make(0)
        backups = self.directory / "backups"
        varve("compact", self.copy)
        varve("backup", self.copy, "--into", backups)
        for first in 31, 51:  # row 42 deletes the record of row 12
            append(self.copy, first, first + 19)
            varve("seal", self.copy)
        varve("compact", self.copy)
        for lost in segments(self.copy)[1:4:2]:
            lost.unlink()
        (self.copy / "varve-compaction.json").write_text("{")
        for code in 2, 0:
            varve("salvage", self.copy, "--fill-from", backups, "--replace", code=code)
            self.assertFalse((self.copy / "seg_0000000001.jss").exists())

    def test_pruning_spares_the_rows_that_a_recorder_could_not_fetch_again(self) -> None:
        self.make(0)
        backups = self.directory / "backups"
        varve("backup", self.copy, "--into", backups)
        (first,) = backups.iterdir()
        segments(self.copy)[2].unlink()
        append(self.copy, 26, 31)
        gap = {"first": 21, "last": 25, "since_us": event(20)["witnessed_at"],
               "until_us": event(26)["witnessed_at"], "source": "http://a.example.org"}
        (self.copy / "varve-gaps.jsonl").write_text(json.dumps(gap))
        varve("backup", self.copy, "--into", backups, "--keep-last", 1)
        self.assertTrue(first.exists())

    def test_no_loss_is_counted_as_none(self) -> None:
        damages: list[tuple[Callable[[list[pathlib.Path]], object], int]] = [
            (lambda files: files[1].unlink(), 11),
            (lambda files: files[1].write_bytes(b""), 11),
            (lambda files: files[1].write_bytes(bytes(files[1].stat().st_size)), 11),
            (lambda files: files[0].write_bytes(b""), 1),
            (lambda files: overwrite(files[3], -20, b"rot"), 41),
            (lambda files: [overwrite(files[3], at, b"rot") for at in (300, -20)], 31),
        ]
        for number, (damage, first) in enumerate(damages):
            with self.subTest(number):
                damage(self.make(2))
                said = varve("verify", self.copy, code=2).stdout
                self.assertRegex(said, r"[1-9]\d* lost|unknown")
                consequences = self.salvage()
                self.assertIn("records_lost", consequences)
                self.assertEqual(consequences["gaps"]["count"], 1)
                ((begin, end),) = gaps(self.copy)
                self.assertEqual(begin, first)
                self.assertGreaterEqual(end, first + 9)

    def test_a_lost_end_stops_readers_and_keeps_its_numbers(self) -> None:
        def emptied_before_an_empty_segment(files: list[pathlib.Path]) -> None:
            files[3].write_bytes(files[3].read_bytes()[:256])
            files[2].write_bytes(b"")

        for damage, last, highest in (
            (lambda files: overwrite(files[3], -20, b"rot"), 40, 50),
            (emptied_before_an_empty_segment, 20, 30),
        ):
            damage(self.make(2))
            self.salvage()
            varve("append", self.copy, text='{"kind":"identity","did":"did:plc:a"}\n')
            self.assertGreater(last_seq(self.copy), highest)
            said = varve("follow", self.copy, "--from", last, "--idle-exit", 0, code=2).stderr
            self.assertIn(f"records {last + 1} to", said)

    def test_a_lost_header_is_no_gap_and_leaves_a_sealed_segment(self) -> None:
        for at in (1, 2):
            for filling in (b"\0", b"Z"):
                with self.subTest(at=at, filling=filling):
                    file = self.make(0)[at]
                    before = rows(self.copy)
                    overwrite(file, 0, filling * 256)
                    self.assertEqual(self.salvage(), {})
                    self.assertEqual((rows(self.copy), gaps(self.copy)), (before, []))

    def test_a_torn_tail_is_no_gap(self) -> None:
        file = self.make(2)[3]
        file.write_bytes(file.read_bytes()[:-20])
        varve("salvage", self.copy, "-o", self.source, code=1)
        self.assertEqual(gaps(self.source), [])

    def test_a_recorder_fetches_its_lost_end_again(self) -> None:
        append(self.source, 1, 30, start_us=int(time.time() - 60) * 10**6)
        varve("seal", self.source)
        url = self.serve(self.source).url
        for _ in range(2):
            self.record(url, "--from", 1, "--limit", 10)
        overwrite(segments(self.copy)[-1], -20, b"rot")
        self.assertIn("varve record", self.salvage()["end_lost"]["message"])
        self.assertEqual(gaps(self.copy), [(last_seq(self.copy) + 1, None)])
        self.record(url, "--limit", 30 - last_seq(self.copy))
        self.assertEqual((rows(self.copy), gaps(self.copy)), (rows(self.source), []))

    def make_recording(self) -> tuple[str, list[pathlib.Path]]:
        """Three sealed segments and an active one. A backup has the first 50 of 55 rows."""
        self.setUp()
        append(self.source, 1, 60, start_us=int(time.time() - 60) * 10**6)
        varve("seal", self.source)
        url = self.serve(self.source).url
        for part in range(5):
            self.record(url, "--from", 1, "--limit", 10)
            if part < 3:
                varve("seal", self.copy)
        varve("backup", self.copy, "--into", self.directory / "nights")
        self.record(url, "--limit", 5)
        self.follow()
        return url, segments(self.copy)

    def follow(self, code: int = 0) -> None:
        varve("follow", self.copy, "--table", "posts", "--cursor-file", self.directory / "cursor",
              "--idle-exit", 0, code=code)

    def fill(self, code: int = 2) -> str:
        said = varve("salvage", self.copy, "--replace", "--fill-from", self.directory / "nights",
                     code=code).stdout
        return " ".join(said.split())

    def test_verify_warns_of_each_damaged_note_but_of_no_other_file(self) -> None:
        self.make_recording()
        (self.copy / "varve-lines.json").write_text("{}\n{}\n")
        self.assertNotIn("damaged-note", varve("verify", self.copy).stdout)
        for name in "record", "record-scope", "retention", "compaction":
            for text in "", 'oops"schema": 1}', "[]":
                note = self.copy / f"varve-{name}.json"
                note.write_text(text)
                self.assertRegex(varve("verify", self.copy).stdout, f"{note.name}.*damaged-note")
                note.unlink()

    def test_the_recorder_warns_before_it_replaces_a_damaged_note(self) -> None:
        url, _ = self.make_recording()
        (self.copy / "varve-record.json").write_text("oops")
        self.assertIn("varve-record.json is damaged", self.record(url, "--limit", 1)["log"])
        self.assertNotIn("damaged", self.record(url, "--limit", 1)["log"])

    def test_a_recording_gets_its_first_segments_back(self) -> None:
        _, files = self.make_recording()
        before = rows(self.copy)
        for file in files[:2]:
            file.unlink()
        self.assertIn("missing-start", varve("verify", self.copy).stdout)
        for _ in range(3):
            night = varve("backup", self.copy, "--into", self.directory / "nights",
                          "--keep-last", 1)
            self.assertIn("it has the last intact start of the archive", night.stderr)
        self.assertIn("stay missing", varve("salvage", self.copy, "--replace").stdout)
        varve("backup", self.copy, "--into", self.directory / "nights")
        self.assertIn("Nothing is lost", self.fill())
        self.assertEqual((rows(self.copy), gaps(self.copy)), (before, []))
        self.follow()

    def test_a_second_loss_of_the_start_keeps_a_second_backup(self) -> None:
        _, files = self.make_recording()
        nights = self.directory / "nights"
        for file in files[:2]:
            file.unlink()
            for _ in range(2):
                varve("backup", self.copy, "--into", nights, "--keep-last", 1)
        self.assertEqual(sorted(len(list(night.rglob("*.jss"))) for night in nights.iterdir()),
                         [2, 3, 4])

    def refetch(self, url: str, *options: str) -> str:
        """A later event shows the end of the fetched time, for which a recorder would wait."""
        if last_seq(self.source) == 60:
            append(self.source, 61, 61, start_us=int(time.time() + 120) * 10**6)
        return str(self.record(url, "--refetch", "gaps", *options, *IDLE)["log"])

    def states(self) -> list[str]:
        listed = json.loads(varve("gaps", self.copy, "--json").stdout)["gaps"]
        return [gap["state"] for gap in listed]

    def test_rows_that_returned_to_a_gap_keep_their_backup_if_they_are_lost_again(self) -> None:
        file, nights = self.make(1)[1], self.directory / "nights"
        varve("backup", self.copy, "--into", nights)
        file.unlink()
        varve("repair", self.copy, "--yes", code=1)
        varve("repair", self.copy, "--backups", nights)
        self.assertEqual(gaps(self.copy), [])
        varve("backup", self.copy, "--into", nights, "--keep-last", 1)
        file.unlink()
        varve("verify", self.copy, code=2)
        for _ in range(2):
            varve("backup", self.copy, "--into", nights, "--keep-last", 1, code=2)
        self.assertTrue(list(nights.rglob(file.name)))

    def test_a_gap_that_has_regained_sparse_rows_hides_no_second_loss(self) -> None:
        for first in 1, 21, 41, 61:
            append(self.copy, first, first + 9)
            varve("seal", self.copy)
        file, nights = segments(self.copy)[1], self.directory / "nights"
        varve("backup", self.copy, "--into", nights)
        for _ in range(2):
            file.unlink()
            varve("verify", self.copy, code=2)
            varve("repair", self.copy, "--yes", code=1)
            self.assertEqual((gaps(self.copy), self.states()), ([(11, 40)], ["open"]))
            self.assertIn("gaps --accept", varve("repair", self.copy, "--backups", nights).stdout)
            (gap,) = json.loads(varve("gaps", self.copy, "--json").stdout)["gaps"]
            varve("gaps", self.copy, "--accept", gap["id"])
            self.assertIn("no problems", varve("verify", self.copy).stdout)

    def test_only_a_repair_passes_an_emptied_last_segment(self) -> None:
        for content in b"", bytes(256):
            last = self.make(0)[-1]
            last.write_bytes(content)
            for verb in "append", "seal", "compact", "recover":
                said = varve(verb, self.copy, text="", code=2).stderr
                self.assertRegex(said, "(?s)has been emptied.*varve repair")
            self.assertEqual(last.read_bytes(), content)
            varve("repair", self.copy, "--yes", code=1)
            self.assertEqual(gaps(self.copy)[0][0], 21)
            varve("append", self.copy, text='{"kind":"identity","did":"did:plc:a"}')
            self.assertGreater(last_seq(self.copy), 30)

    def test_a_refetch_closes_the_gaps_inside_a_missing_segment(self) -> None:
        url, files = self.make_recording()
        (self.copy / "varve-gaps.jsonl").write_text('{"first":12,"last":14}\n')
        files[1].unlink()
        varve("repair", self.copy, "--yes", code=1)
        self.refetch(url)
        self.assertEqual(self.states(), ["refetched"] * 2)

    def test_a_refetch_of_one_account_leaves_a_gap_of_all_open(self) -> None:
        url, files = self.make_recording()
        files[1].unlink()
        varve("repair", self.copy, "--yes", code=1)
        said = self.refetch(url, "--did", "did:plc:u1")
        self.assertIn("the gaps stay open", said)
        self.assertEqual(self.states(), ["open"])
        self.refetch(url)
        self.assertEqual(self.states(), ["refetched"])

    def test_a_refetch_does_not_depend_on_an_earlier_gap_that_is_accepted(self) -> None:
        url, files = self.make_recording()
        line = '{"since_us":1000,"until_us":2000,"source":"x"}\n'
        (self.copy / "varve-gaps.jsonl").write_text(line)
        varve("gaps", self.copy, "--accept", varve("gaps", self.copy).stdout[:16])
        files[2].unlink()
        varve("repair", self.copy, "--yes", code=1)
        self.refetch(url)
        self.assertEqual(self.states(), ["accepted", "refetched"])

    def test_a_lost_start_is_no_reason_to_rewrite_the_other_segments(self) -> None:
        _, files = self.make_recording()
        varve("compact", self.copy)  # it keeps bounds that a rewrite would narrow
        files[0].unlink()
        varve("backup", self.copy, "--into", self.directory / "later")
        before = [(file.read_bytes(), file.name) for file in segments(self.copy)]
        overwrite(files[1], 300, b"rot")
        said = json.loads(varve("salvage", self.copy, "--replace", "--json", "--fill-from",
                                self.directory / "later", code=2).stdout)["detail"]
        self.assertEqual([one["code"] for one in said["consequences"]], ["start_lost"])
        self.assertFalse(said["fill"]["complete"])
        self.assertEqual([(file.read_bytes(), file.name) for file in segments(self.copy)], before)

    def test_a_gap_does_not_account_for_the_segment_before_it(self) -> None:
        _, files = self.make_recording()
        files[1].unlink()
        varve("repair", self.copy, "--yes", code=1)
        files[0].unlink()
        self.assertIn("missing-start", varve("verify", self.copy).stdout)

    def test_gaps_account_for_the_segments_after_those_that_retention_removed(self) -> None:
        _, files = self.make_recording()
        files[1].unlink()
        varve("repair", self.copy, "--yes", code=1)
        os.truncate(files[2], 0)
        varve("repair", self.copy, "--yes", code=1)
        self.assertEqual(gaps(self.copy), [(11, 20), (21, 30), (11, 30)])
        # Retention does not note an emptied segment that follows a missing one.
        files[0].unlink()
        files[2].unlink()
        (self.copy / "varve-retention.json").write_text(
            '{"schema":"varve.retention/1","segment":0,"max_seq":10}\n')
        self.assertNotIn("missing-start", varve("verify", self.copy).stdout)

    def test_what_retention_removed_stays_away(self) -> None:
        url, _ = self.make_recording()
        self.record(url, "--limit", 1, "--keep", "2K")
        kept = rows(self.copy)
        self.assertLess(len(kept), 56)
        self.assertNotIn("missing-start", varve("verify", self.copy).stdout)
        self.assertIn("Nothing is taken", self.fill(code=0))
        self.assertEqual(rows(self.copy), kept)

    def test_a_recording_gets_its_end_back_and_lists_the_rest_as_a_gap(self) -> None:
        for length in (None, 0, 256, 400):
            with self.subTest(length):
                url, files = self.make_recording()
                os.truncate(files[3], length) if length is not None else files[3].unlink()
                said = self.fill()
                self.assertIn("exit code 66", said)
                self.assertNotIn("Nothing is lost", said)
                self.assertEqual((last_seq(self.copy), gaps(self.copy)), (50, [(51, None)]))
                self.follow(code=66)
                self.record(url, "--limit", 10)
                self.assertEqual((rows(self.copy), gaps(self.copy)), (rows(self.source), []))
                self.follow()

    def test_the_end_of_a_copy_that_was_recorded_otherwise_is_not_taken(self) -> None:
        _, files = self.make_recording()
        files[3].unlink()
        note = self.copy / "varve-record.json"
        note.write_text(json.dumps(json.loads(note.read_text()) | {"seq_offset": 7}))
        self.assertIn("--fill-unproven", self.fill())
        self.assertEqual((last_seq(self.copy), gaps(self.copy)), (30, [(31, None)]))

    def test_a_copy_or_a_compaction_shows_that_the_end_is_lost(self) -> None:
        for by_copy in (True, False):
            files = self.make(0)
            if by_copy:
                varve("backup", self.copy, "--into", self.directory / "nights")
            else:
                varve("compact", self.copy)
            files[2].unlink()
            self.assertEqual("missing-end" in varve("verify", self.copy).stdout, not by_copy)
            self.fill() if by_copy else self.salvage()
            ((first, last),) = gaps(self.copy)
            self.assertEqual(first, 21)
            self.assertGreaterEqual(last, 30)
            self.assertNotIn("missing-end", varve("verify", self.copy).stdout)

    def test_a_repair_says_what_it_cannot_know(self) -> None:
        files = self.make(2)
        os.truncate(files[3], 300)
        for words, code in ((["salvage"], 1), (["recover", "--dry-run"], 0), (["recover"], 0)):
            self.assertIn("as after a crash", varve(*words, self.copy, code=code).stdout)
        self.assertIn("cannot always show", varve("salvage", self.copy, "--replace").stdout)

    def test_a_first_recorder_numbers_its_rows_after_a_lost_end(self) -> None:
        overwrite(self.make(2)[3], -20, b"rot")
        self.salvage()
        ((_, end),) = gaps(self.copy)
        append(self.source, 1, 60)
        varve("seal", self.source)
        url = self.serve(self.source).url
        for _ in range(2):
            self.record(url, "--limit", 10)
        self.assertEqual(len(rows(self.copy, "--seq", f"{(end or 0) + 1}..")), 20)
        varve("diff", "--content", self.copy, self.source)


if __name__ == "__main__":
    unittest.main()
