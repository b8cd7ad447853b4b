# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve append` on the files of a collector: overlapping, repeated, out of order and cut."""

import gzip
import json
import random
import subprocess
import unittest

from history_test import did, log, resync, row, tid, time_us, write
from recording import VARVE, RecordTest, rows, varve
from unattended_test import POST


def line(second, key=None, operation="create", late_us=0, **more):
    """As a legacy server sends it, without a seq."""
    key = second if key is None else key
    body = {"rev": tid(second), "operation": operation, "collection": POST, "rkey": f"k{key}"}
    body |= {} if operation == "delete" else {"record": {"text": str(second)}}
    return json.dumps({"did": did(key % 50), "time_us": time_us(second) + late_us, "kind": "commit",
                       "commit": body} | more)


def status(second, account, **body):
    return json.dumps({"did": did(account), "time_us": time_us(second), "kind": "account",
                       "account": body})


def stream(count, late_us=0):
    changes = {3: "delete", 7: "update"}
    return [line(n, n // 2, changes[n % 10], late_us) if n % 10 in changes
            else line(n, late_us=late_us) for n in range(count)]


class Imports(RecordTest):
    def load(self, *parts, archive=None, options=(), code=0):
        """Appends a file for each part. Returns the report's detail, with the messages."""
        archive = archive or self.copy
        write(archive, [])
        files = [self.directory / f"{n}.jsonl" for n in range(len(parts))]
        for file, lines in zip(files, parts, strict=True):
            file.write_text("".join(one + "\n" for one in lines))
        run = varve("append", "--json", archive, *files, *options, code=code)
        return json.loads(run.stdout).get("detail", {}) | {"log": run.stderr}

    def test_overlapping_and_repeated_files_give_the_log_of_one_import(self):
        lines, dice = stream(3000), random.Random(1)
        self.load(lines, archive=self.source)
        for threads in (1, 3):
            parts = []
            for end in range(500, 3001, 500):
                parts.append(lines[max(0, end - 500 - dice.randrange(300)):end])
                parts.append(dice.choice(parts))
            archive = self.directory / f"copy{threads}"
            how = {"archive": archive, "options": ("--threads", threads, "--batch", 100)}
            reports = [self.load(*parts[:3], **how), self.load(sum(parts[3:], []), **how)]
            self.assertEqual(sum(one["skipped"] for one in reports), sum(map(len, parts)) - 3000)
            self.assertEqual([one["log"] for one in reports], ["", ""])
            self.assertEqual(rows(archive), rows(self.source))

    def test_finds_repeats_beyond_the_rows_that_it_keeps_in_memory(self):
        lines = stream(67_000)
        report = self.load(lines, lines[32_000:33_000], lines[:100], options=("--batch", 10**6))
        self.assertEqual((report["appended"], report["skipped"], report["log"]), (67_000, 1100, ""))

    def test_a_repeat_may_have_the_time_of_another_server(self):
        self.load(stream(50))
        self.assertEqual(self.load(stream(60, late_us=900 * 10**6)[45:])["appended"], 10)

    def test_the_same_statement_at_another_time_is_no_repeat(self):
        lines = [status(n, 1, active=n != 1) for n in range(3)]
        self.assertEqual(self.load(lines, lines)["appended"], 3)

    def test_an_old_file_undoes_nothing(self):
        old = [line(1), line(2), line(3), line(4, 5, "delete"), line(6)]
        self.load([line(901, 1, "delete"), line(902, 2, "update"), line(903, 5),
                   status(904, 3, active=False, status="deleted")])
        report = self.load(old)
        self.assertEqual((report["appended"], report["out_of_order"]), (1, 4))
        self.assertEqual(report["log"].count("warning"), 1)
        state = map(json.loads, varve("state", self.copy).stdout.splitlines())
        self.assertEqual([one["record"]["text"] for one in state], ["902", "903", "6"])

    def test_takes_files_in_the_order_of_their_first_events(self):
        for name, lines in (("times", stream(30)),
                            ("seqs", [line(n, cursor=n + 1) for n in range(30)])):
            self.load(lines, archive=self.directory / name)
            parts = [lines[:12], lines[20:], [], ["cut", *lines[8:22]]]
            self.load(*parts, archive=self.directory / f"sorted-{name}",
                      options=("--set-aside", self.directory / f"{name}.bad"))
            self.assertEqual(rows(self.directory / f"sorted-{name}"), rows(self.directory / name))

    def test_takes_the_files_of_cat_in_order_too(self):
        self.load(stream(30), archive=self.source)
        lines = varve("cat", self.source).stdout.splitlines()
        self.load(lines[20:], lines[:10], lines[10:20])
        self.assertEqual(rows(self.copy), rows(self.source))
        self.assertNotIn("resume from there", self.load(lines[:10], code=64)["log"])

    def test_fails_at_an_event_that_its_seq_excludes(self):
        lines = [line(n, cursor=n) for n in range(1, 5)]
        self.load(lines[2:])
        said = self.load(lines, code=64)["log"]
        self.assertRegex(said, "(?s)line 1: the store lacks this event.*after a higher seq")
        report = self.load(lines, options=("--set-aside", self.directory / "late.jsonl"))
        self.assertEqual((report["skipped"], report["set_aside"]), (2, 2))

    def test_a_repeat_is_harmless_after_a_compaction(self):
        # The second record is created and deleted in one commit.
        lines = [line(1, cursor=1), line(2, cursor=2), line(2, 2, "delete", cursor=3),
                 line(4, 1, "update", cursor=4)]
        self.load(lines)
        varve("compact", self.copy)
        report = self.load(lines)
        self.assertEqual((report["appended"], report["out_of_order"]), (0, 2))

    def test_new_seqs_hide_neither_an_overlap_nor_a_revival(self):
        first = [line(3), line(4, 2, "delete")]
        report = self.load(first, [line(3, cursor=50), line(5, cursor=51)])
        self.assertEqual((report["appended"], report["log"]), (3, ""))
        self.assertIn("undoes", self.load([line(1, cursor=60), line(2, cursor=61)])["log"])

    def test_a_resync_keeps_its_kind_across_groups_and_runs(self):
        write(self.source, [*(row(0, n) for n in range(250)), *resync(1, 300, *range(-700, 0)),
                            row(1, 301)])
        lines = varve("cat", "--as", "v2", self.source).stdout.splitlines()
        for part in (lines[:600], lines[500:]):
            self.assertEqual(self.load(part, options=("--threads", 3, "--batch", 100))["log"], "")
        self.assertEqual(rows(self.copy), rows(self.source))

    def test_sets_aside_a_line_that_is_cut_anywhere(self):
        whole = line(0, extra=[{"a": [1]}])
        lines = [line(0, host="a")]
        for at in range(1, len(whole)):
            lines += [whole[:at], whole[at:], line(at)]
        self.assertIn("--set-aside", self.load(lines, code=64)["log"])
        file = self.directory / "bad.jsonl"
        self.assertEqual(self.load(lines, options=("--set-aside", file))["appended"], len(whole))
        saved = [json.loads(one) for one in file.read_text().splitlines()]
        self.assertEqual([(one["line"], one["text"]) for one in saved],
                         [(n + 1, text.lstrip()) for n, text in enumerate(lines) if n % 3])
        before = (self.directory / "0.jsonl").read_bytes()
        varve("append", self.copy, "--set-aside", self.directory / "0.jsonl", text="{", code=73)
        self.assertEqual((self.directory / "0.jsonl").read_bytes(), before)

    def test_a_cut_first_line_costs_no_other(self):
        whole = line(0, extra=[{"a": [1]}])
        starts = [whole[:at + 1] for at, sign in enumerate(whole) if sign in ":["]
        ends = [whole[at:] for at, sign in enumerate(whole) if sign == "["]
        firsts = [*starts, *ends, "[INFO] connected", '[{"a":']
        parts = [[first, line(2 * n + 1), line(2 * n + 2)] for n, first in enumerate(firsts)]
        report = self.load(*parts, options=("--set-aside", self.directory / "bad.jsonl"))
        self.assertEqual(report["appended"], 2 * len(firsts))

    def test_does_not_read_its_own_set_aside_file(self):
        bad = self.directory / "bad.jsonl"
        self.load(["{}"], options=("--set-aside", bad))
        with bad.open() as lines:
            run = subprocess.run([VARVE, "append", self.copy, "--set-aside", bad], stdin=lines,
                                 capture_output=True, timeout=60, check=False)
        self.assertEqual((run.returncode, len(bad.read_text().splitlines())), (64, 1))

    def test_a_null_member_is_an_absent_one(self):
        lines = [line(1), status(2, 1, active=True), line(3, 1, "delete")]
        self.load(lines, archive=self.source)
        absent = dict.fromkeys(["$type", "commit", "identity", "account", "sync", "cursor"])
        self.load([json.dumps(absent | json.loads(one)) for one in lines])
        self.assertEqual(rows(self.copy), rows(self.source))
        own = {"kind": "identity", "did": did(1), "collection": None, "rkey": None, "rev": None}
        self.assertEqual(self.load([json.dumps(own)])["appended"], 1)

    def test_warns_of_printed_rows_whose_times_pandas_has_saved_in_milliseconds(self):
        self.load([line(1)], archive=self.source)
        printed = json.loads(varve("cat", self.source).stdout)
        printed["witnessed_at"] //= 1000
        self.assertIn("convert_dates=False", self.load([json.dumps(printed)])["log"])

    def test_passes_a_compressed_file_that_is_cut(self):
        write(self.copy, [])
        cut = self.directory / "cut.gz"
        cut.write_bytes(gzip.compress("\n".join(stream(300)).encode())[:-500])
        run = varve("append", self.copy, cut, "-", "--set-aside", self.directory / "bad",
                    text=line(999))
        self.assertIn("the rest of this input is skipped", run.stderr)
        keys = [one["rkey"] for one in log(self.copy)]
        self.assertEqual((keys[0], keys[-1]), ("k0", "k999"))

    def test_ordinary_mistakes_warn_once_and_leave_the_tables_readable(self):
        for change, words in (({"rkey": ""}, '"rkey"'), ({"collection": ""}, '"collection"'),
                              *(({"witnessed_at": time_us(0) * 1000 // unit}, "microseconds")
                                for unit in (1, 10**6, 10**9))):
            said = self.load([json.dumps(row(0, 1) | change)] * 2)["log"]
            self.assertEqual((said.count("warning"), words in said), (1, True), said)
        self.assertEqual(len(log(self.copy)), 10)
        for table, count in (("posts", 2), ("likes", 0)):
            run = varve("sql", "--json", self.copy, f"select count(*) as n from {table}")
            self.assertEqual(json.loads(run.stdout), {"n": count})


if __name__ == "__main__":
    unittest.main()
