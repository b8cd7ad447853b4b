# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve index`, the recorder's indexing, and what the other commands do with an index."""

import json
import os
import pathlib
import shutil
import unittest

from index_from_spec import index_of
from recording import RecordTest, append, segments, varve, wait_until

SMALL = ("--block-rows", "50", "--rotation-bytes", "3000")


def index(archive: pathlib.Path, *options: str) -> dict:
    return json.loads(varve("index", "--json", archive, *options).stdout)["detail"]


def index_files(archive: pathlib.Path) -> list[pathlib.Path]:
    return sorted(archive.glob("varve-index/*"))


def findings(archive: pathlib.Path) -> list[str]:
    report = json.loads(varve("verify", "--json", archive).stdout)
    return [finding["code"] for finding in report["findings"]] + report.get("not_checked", [])


class Index(RecordTest):
    def setUp(self) -> None:
        super().setUp()
        append(self.source, 1, 1000, *SMALL)
        varve("seal", self.source)

    def assert_current(self, archive: pathlib.Path) -> None:
        report = index(archive, "--dry-run")
        self.assertEqual((report["built"], report["removed"]), (0, 0))
        self.assertGreater(report["current"], 0)

    def test_builds_what_is_missing_or_damaged_and_changes_no_segment(self) -> None:
        before = {path: path.read_bytes() for path in self.source.iterdir()}
        self.assertEqual(index(self.source)["built"], len(index_files(self.source)))
        self.assertEqual(findings(self.source), [])
        first, second, *_ = index_files(self.source)
        first.unlink()
        second.write_bytes(second.read_bytes()[:-1])
        self.assertEqual(findings(self.source), ["index-damaged"])
        info = json.loads(varve("info", "--json", self.source).stdout)["detail"]["index"]
        self.assertEqual(info["indexed"], len(index_files(self.source)) - 1)
        self.assertEqual(info["unindexed"], 2)
        self.assertEqual(index(self.source)["built"], 2)
        self.assert_current(self.source)
        index(self.source, "--remove")
        self.assertEqual({path: path.read_bytes() for path in self.source.iterdir()}, before)
        varve("index", segments(self.source)[0], code=64)

    def test_the_bytes_are_those_of_the_specification(self) -> None:
        append(self.copy, 1, 2000, "--block-rows", "300")
        varve("seal", self.copy)
        real = pathlib.Path(os.environ.get("VARVE_SHARED_DIR", "")) / "samples/jss/relay_window.jss"
        if real.exists():
            shutil.copy(real, self.copy / "seg_0000000001.jss")
        index(self.copy)
        for segment, built in zip(segments(self.copy), index_files(self.copy), strict=True):
            rows = [json.loads(line) for line in varve("cat", segment).stdout.splitlines()]
            self.assertEqual(built.read_bytes(), index_of(segment, rows))

    def test_a_damaged_segment_is_an_error_and_the_others_are_indexed(self) -> None:
        first = segments(self.source)[0]
        with first.open("r+b") as file:
            file.seek(300)
            file.write(b"damage")
        self.assertIn(first.name, varve("index", self.source, code=2).stderr)
        self.assertEqual(index_files(self.source)[0].stem, segments(self.source)[1].stem)

    def test_an_index_that_cannot_be_replaced_names_its_remedy(self) -> None:
        index(self.source)
        first = index_files(self.source)[0]
        first.unlink()
        first.mkdir()
        for command in ("index", "compact"):
            self.assertIn("Remove varve-index by hand", varve(command, self.source, code=74).stderr)
        shutil.rmtree(first.parent)
        index(self.source)
        self.assert_current(self.source)

    def test_a_recorder_keeps_it_current_through_retention_and_compaction(self) -> None:
        url = self.serve(self.source).url
        options = ("--seal-size", "2K", "--keep", "12K", "--compact-every", "1s")
        report = self.record(url, "--from", 1, "--limit", 1000, *options)
        self.assertNotIn("warning", report["log"])
        self.assert_current(self.copy)
        recorder = self.start("record", url, self.copy, "--index", "--seal-age", "1s")
        before = len(index_files(self.copy))
        append(self.source, 1001, 1200)
        wait_until(lambda: len(index_files(self.copy)) > before or recorder.check_running())
        index(self.copy)
        self.assertEqual(recorder.stop(), 0)
        # With --no-index, retention still takes each index with its segment.
        append(self.source, 1201, 1300)
        report = self.record(url, "--limit", 100, "--keep", "6K", "--no-index")
        self.assertGreater(report["segments_removed"], 0)
        self.assertEqual(index(self.copy, "--dry-run")["removed"], 0)
        index(self.copy, "--remove")
        append(self.source, 1301, 1310)
        self.record(url, "--limit", 10, "--no-index")
        self.assertEqual(index_files(self.copy), [])

    def test_backups_and_salvages_leave_it_out(self) -> None:
        index(self.source)
        varve("backup", self.source, "-o", self.directory / "backup")
        varve("salvage", self.source, "-o", self.directory / "salvaged")
        self.assertEqual([*self.directory.rglob("varve-index")], [self.source / "varve-index"])
        varve("diff", self.source, self.directory / "salvaged")

    def test_a_mirror_removes_the_index_of_each_segment_that_it_replaces_or_prunes(self) -> None:
        server = self.serve(self.source)
        varve("mirror", server.url, self.copy)
        server.stop()
        built = index(self.copy)["built"]
        varve("compact", self.source)
        segments(self.source)[0].unlink()
        self.start("serve", "--listen", f"127.0.0.1:{server.port}", self.source).wait_for("http://")
        varve("mirror", "--prune", server.url, self.copy)
        self.assertLess(len(index_files(self.copy)), built - 1)
        self.assertEqual(findings(self.copy).count("index-stale"), 0)
        self.assertEqual(index(self.copy, "--dry-run")["removed"], 0)


if __name__ == "__main__":
    unittest.main()
