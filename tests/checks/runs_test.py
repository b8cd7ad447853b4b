# SPDX-License-Identifier: MIT OR Apache-2.0
"""`.ci/run` and `scripts/slow-checks` in a small repository, with a catalogue of trivial steps."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Appended to the real catalogue. A step fails if the variable FAILING names it.
STEPS = """
def trivial(name, paths="", minutes=0, *needs):
    return part(name, f'echo ran {name}; [ "${{FAILING:-}}" != {name} ]', paths, minutes, *needs)

SUITE, CLANG, FRESH_LIVES = trivial("suite"), trivial("clang"), trivial("fresh-lives")
FIXED = [SUITE, CLANG, FRESH_LIVES]
TIDY = trivial("tidy", "one two")

def recorded_parts():
    return [
        trivial("tools:one", "one", 1, Need('[ "${FAILING:-}" != tool ]')),
        trivial("sanitizers:two", "two", 1),
        trivial("tools:huge", "one", 10_000),
        TIDY,
    ]
"""


class Repository(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.record = self.root / ".ci/last-passed.tsv"
        shutil.copytree(ROOT / "scripts", self.root / "scripts")
        (self.root / ".ci").mkdir()
        shutil.copy(ROOT / ".ci/run", self.root / ".ci")
        (self.root / "scripts/packages").write_text("#!/bin/sh\n")
        with (self.root / "scripts/checks/catalogue.py").open("a") as catalogue:
            catalogue.write(STEPS)
        (self.root / ".gitignore").write_text("/build/\n__pycache__/\n")
        for name in ("one", "two"):
            (self.root / name).write_text("line\n" * 10)
        self.command("git", "init", "-q")
        self.commit()

    def command(self, *words, code=0, **variables):
        inherited = {k: v for k, v in os.environ.items() if k != "CI" and not k.startswith("GIT_")}
        done = subprocess.run(
            words, cwd=self.root, env=inherited | variables, text=True, capture_output=True
        )
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def commit(self):
        self.command("git", "add", "-A")
        self.command("git", "-c", "user.name=-", "-c", "user.email=-", "commit", "-qm", "Change")

    def status(self, name):
        """Whether the part is current, whether it has a pass, and its changed lines."""
        row = self.command("scripts/slow-checks", "--status", name).splitlines()[1].split()
        return row[1] == "1", row[4] == "0", " ".join(row[-3:])


class SlowChecks(Repository):
    def test_a_pass_stays_current_until_its_files_change(self):
        self.assertEqual(self.status("tools:one"), (False, False, "10 of 10"))
        self.command("scripts/slow-checks", "tools:one", "sanitizers")
        self.assertEqual(self.status("tools:one"), (True, True, "0 of 10"))
        (self.root / "one").write_text("line\n" * 12)
        self.commit()
        self.assertEqual(self.status("tools:one"), (False, True, "2 of 12"))
        self.assertEqual(self.status("sanitizers"), (True, True, "0 of 10"))
        output = self.command("scripts/slow-checks", "--stale", "tools:one", "sanitizers")
        self.assertIn("ran tools:one", output)
        self.assertNotIn("ran sanitizers:two", output)

    def test_an_unknown_commit_counts_as_all_changed(self):
        self.record.write_text("tools:one\t0123456789ab\t2027-01-01\t1\n")
        self.assertEqual(self.status("tools:one"), (False, False, "10 of 10"))

    def test_a_failure_withdraws_a_pass(self):
        self.command("scripts/slow-checks", "tools:one")
        self.command("scripts/slow-checks", "tools:one", code=1, FAILING="tools:one")
        self.assertEqual(self.status("tools:one"), (False, False, "10 of 10"))

    def test_uncommitted_code_and_ci_record_nothing(self):
        self.command("scripts/slow-checks", "tools:one", CI="true")
        (self.root / "one").write_text("edited\n")
        self.assertIn("is not recorded", self.command("scripts/slow-checks", "tools:one"))
        self.assertFalse(self.record.exists())


class Ci(Repository):
    def test_it_lists_what_it_defers_writes_nothing_and_ends_with_the_table(self):
        output = self.command(".ci/run")
        for name in ("suite", "clang", "fresh-lives", "tidy", "tools:one", "sanitizers:two"):
            self.assertIn(f"ran {name}\n", output)
        self.assertNotIn("ran tools:huge", output)
        self.assertIn("Deferred: tools:huge\n", output)
        self.assertTrue(output.endswith(self.command("scripts/slow-checks", "--status")))
        self.assertEqual(self.command("git", "status", "--porcelain"), "")
        self.assertIn("ran tools:huge", self.command(".ci/run", "--all"))

    def test_each_step_fails_the_run_alone_and_stops_no_other(self):
        for name in ("suite", "clang", "tidy", "tools:one", "sanitizers:two"):
            output = self.command(".ci/run", code=1, FAILING=name)
            self.assertIn(f"FAILED: {name}\n", output)
            self.assertEqual(output.count(" passed\n"), 5, output)

    def test_a_step_without_its_tool_fails(self):
        output = self.command(".ci/run", code=1, FAILING="tool")
        self.assertIn("FAILED: tools:one\n", output)
        self.assertNotIn("ran tools:one", output)

    def test_a_fresh_life_is_reported_and_does_not_block(self):
        self.assertIn("A life failed", self.command(".ci/run", FAILING="fresh-lives"))


if __name__ == "__main__":
    unittest.main()
