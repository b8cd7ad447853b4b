#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Tests that the checks of the manual notice what they are meant to notice.

    runner_test.py VARVE"""
import argparse
import pathlib
import subprocess
import sys
import tempfile
import unittest

import check_pages
import examples
import output
import pages
import reference
import reference_columns
from shell import Shell

VARVE = pathlib.Path(sys.argv.pop(1)).resolve()


class WithRoot(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()

    def page(self, text, name="page.md"):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text, encoding="utf-8")
        return pages.Page(name, self.root)

    def run_page(self, text, update=False):
        options = argparse.Namespace(varve=VARVE, root=self.root, update=update, guide=None,
                                     path=[self.root / "modules"], python=sys.executable)
        self.page("", "modules/varve.py")
        (self.root / "sample").mkdir()
        shell = Shell(self.root / "home", self.root / "sample",
                      examples.environment(options, self.root))
        run = examples.PageRun(self.page(text), options, shell)
        try:
            run.run()
        finally:
            shell.close()
        return run


class Output(unittest.TestCase):
    def agree(self, shown, printed):
        return output.matches(shown.splitlines(), printed.splitlines(), output.masked)

    def test_durations_and_rates_may_differ(self):
        self.assertTrue(self.agree("999 bytes; 0.06 s, 7.3 MB/s", "999 bytes; 1 s, 142 kB/s"))

    def test_sizes_may_not_differ(self):
        self.assertFalse(self.agree("kept 5 records in 1 bytes", "kept 5 records in 95 bytes"))
        self.assertFalse(self.agree("1.1 MB", "1.2 MB"))

    def test_marked_size_may_differ_by_a_tenth(self):
        shown = "kept 500 records in ~1,000 bytes"
        for size, close in (("900", True), ("1,100", True), ("899", False), ("1,101", False)):
            self.assertEqual(self.agree(shown, f"kept 500 records in {size} bytes"), close)
        self.assertFalse(self.agree(shown, "kept 501 records in 1,000 bytes"))
        self.assertFalse(self.agree("...~100...", "5,100 and 100,000"))

    def test_counts_may_not_differ(self):
        self.assertFalse(self.agree("6,000 intact, 0 lost", "6,000 intact, 5 lost"))
        self.assertFalse(self.agree("5488", "6000"))

    def test_gaps_stand_for_lines_and_for_text(self):
        self.assertTrue(self.agree("a ... d\n...\nz", "a b c d\nx\ny\nz"))
        self.assertFalse(self.agree("a\n...\nz", "a\nz\nmore"))

    def test_rewriting_keeps_gaps(self):
        printed = ["new verdict", "x", "the checksum does not match", "y"]
        shown = ["old verdict", "...", "the checksum does not hold", "..."]
        self.assertEqual(output.rewritten(shown, printed, output.masked),
                         ["new verdict", "...", "the checksum does not match", "..."])


class Examples(WithRoot):
    def test_commands_share_a_shell_and_may_span_lines(self):
        run = self.run_page("<!-- setup: x=1 -->\n```console\n$ cat <<E\n$x\nE\n1\n```\n")
        self.assertEqual((run.problems, run.ran), ([], 2))

    def test_other_output_fails(self):
        run = self.run_page("```console\n$ echo yes\nno\n```\n")
        self.assertRegex(run.problems[0], "^page.md:3: the page shows")

    def test_exit_code_must_be_the_stated_one(self):
        run = self.run_page("```sh\nfalse  # exit 1\nfalse\ntrue  # exit 2\n```\n")
        self.assertEqual([one[:22] for one in run.problems],
                         ["page.md:3: exit code 1", "page.md:4: exit code 0"])

    def test_other_host_is_refused_before_the_command_runs(self):
        run = self.run_page("```sh\necho https://host.invalid/ > made\n```\n")
        self.assertIn("not on loopback", run.problems[0])
        self.assertFalse((self.root / "home/work/made").exists())

    def test_update_rewrites_commands_and_programs(self):
        text = "```console\n$ echo a\n{}\n```\n```python\nprint('b')\n```\n```text\n{}\n```\n"
        self.run_page(text.format("old\nlines", "old"), update=True).update_page()
        self.assertEqual((self.root / "page.md").read_text(), text.format("a", "b"))

    def test_missing_need_skips_the_block(self):
        run = self.run_page("<!-- needs: no_such_program -->\n```sh\nfalse\n```\n")
        self.assertEqual((run.problems, len(run.skipped)), ([], 1))

    def test_blocks_without_a_test_fail(self):
        for text in ("```\nx\n```", "```sql\nx\n```", "```text\nx\n```", "Run:\n\n    varve info x",
                     "```text figure\nvarve info x\n```",
                     "<!-- tested by t.py -->\n```sql\nx\n```"):
            with self.subTest(text):
                self.assertEqual(len(list(examples.uncovered(self.page(text), self.root))), 1)


class Pages(WithRoot):
    def test_missing_file_and_heading_are_broken_links(self):
        page = self.page("# A `b`, c\n[1](#a-b-c) [2](page.md#d) [3](gone.md) [4](../x)")
        self.assertEqual(len(list(check_pages.broken_links(page, self.root))), 3)

    def test_missing_and_outside_paths_are_found(self):
        page = self.page("`src/gone.cpp` and ../shared")
        self.assertEqual(len(list(check_pages.wrong_paths(page, self.root))), 2)

    def test_unknown_command_and_option_are_found(self):
        page = self.page("`varve verify --quick S`, `varve verify --slow S`, `varve mend S`")
        self.assertEqual(list(check_pages.wrong_commands(page, reference.Program(VARVE))),
                         ["`varve verify` has no option --slow", "varve has no command `mend`"])

    def test_message_that_the_program_lacks_is_found(self):
        self.page("| `no such ... table`, `out of tea` | `remedy` |", check_pages.MESSAGES)
        self.page('"no "\n  "such {} table"', "src/a.cpp")
        (problem,) = check_pages.unknown_messages(self.root)
        self.assertIn("out of tea", problem)

    def test_column_without_a_meaning_is_found(self):
        store = str(self.root / "store")
        subprocess.run([VARVE, "init", "--format", "kladde", store], capture_output=True)
        with self.assertRaisesRegex(SystemExit, "'gone', 'size'"):
            reference_columns.rows(VARVE, store, "state", {"id": "", "gone": ""}, ["bytes", "line"])

    def test_citation_without_a_section_is_found(self):
        self.page("## 1. One\n### 1.2 Two\n## C3. New\n", "docs/spec/tay.md")
        self.page("// Sections 1, 1.2,\n// C3 and 4.\n", "src/tay/a.cpp")
        self.assertEqual(list(check_pages.unresolved_citations(self.root)),
                         ["src/tay/a.cpp: docs/spec/tay.md has no section 4"])


if __name__ == "__main__":
    unittest.main()
