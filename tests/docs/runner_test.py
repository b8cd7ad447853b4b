#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Tests that the checks of the manual notice what they are meant to notice.

    runner_test.py VARVE"""
import argparse
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

import check_pages
import examples
import output
import pages
import reference
import reference_columns
import terminal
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
                                     allow_hidden=False,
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


class AtATerminal(WithRoot):
    ASK = "read -p 'Repair it? [y/N] ' answer"

    def problems(self, *lines):
        return self.run_page("\n".join(["```console", *lines, "```"])).problems

    def test_example_has_a_controlling_terminal_of_a_fixed_kind(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, TERM="dumb", NO_COLOR="1"))
        self.assertEqual(self.problems(
            "$ test -t 0 && test -t 1 && test -t 2",
            "$ stty size </dev/tty", "50 100",
            "$ echo $TERM $NO_COLOR", "xterm-256color",
            "$ python3 -c 'import os; print(os.tcgetpgrp(0) == os.getpgrp())'", "True"), [])

    def test_colours_and_erased_progress_are_not_shown(self):
        written = b"\r10 %\x1b[K\r5\x1b[K\r\x1b[K\x1b[1;32mclean\x1b[0m\r\nabc\rX"
        self.assertEqual(terminal.rendered(written), "clean\nXbc")
        self.assertIn("\x1b[2J", terminal.rendered(b"\x1b[2J"))

    def test_answers_that_the_page_shows_are_typed(self):
        self.assertEqual(self.problems(
            f"$ for _ in 1 2; do {self.ASK}; echo got $answer; done",
            "Repair it? [y/N] n", "got n", "Repair it? [y/N] y", "got y"), [])

    def test_question_that_is_not_asked_fails(self):
        (problem,) = self.problems("$ true", "Repair it? [y/N] y")
        self.assertIn("the page shows", problem)

    def test_question_that_the_page_lacks_fails_and_is_shown(self):
        (problem,) = self.problems(f"$ {self.ASK}")
        self.assertRegex(problem, r"^page.md:2: the command waits for input.*\nRepair it\?")

    def test_second_question_that_the_page_lacks_fails(self):
        (problem,) = self.problems(f"$ {self.ASK}; {self.ASK}", "Repair it? [y/N] y")
        self.assertIn("waits for input", problem)

    def test_silent_wait_for_input_fails_even_if_the_command_persists(self):
        (problem,) = self.problems("$ while true; do cat /dev/tty; done")
        self.assertIn("waits for input", problem)

    def test_job_that_waits_for_input_fails(self):
        (problem,) = self.problems("$ cat &", "ready")
        self.assertIn("waits for input in the background", problem)

    def test_job_sees_a_terminal_and_ends_with_the_page(self):
        self.assertEqual(self.problems(
            "$ (test -t 0 && test -t 1 && test -t 2 && echo ready && exec sleep 600) &", "ready",
            "$ (sleep 600 & echo $! >orphan); echo $! >job"), [])
        for name in ("job", "orphan"):
            pid = int((self.root / "home/work" / name).read_text())
            self.assertIsNone(terminal.process_state(pid))

    def test_command_that_ends_the_shell_fails(self):
        (problem,) = self.problems("$ exit")
        self.assertIn("ended the shell", problem)

    def test_command_that_hangs_fails_at_the_timeout(self):
        session = terminal.Session(self.root, os.environ)
        self.addCleanup(session.close)
        with self.assertRaisesRegex(terminal.Failure, "no result after"):
            session.run("sleep 600", timeout_s=0.1)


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
