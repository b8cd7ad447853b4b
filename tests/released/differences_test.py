# SPDX-License-Identifier: MIT OR Apache-2.0
"""The guard of the last release overlooks no difference, and accepts none without its step."""

import pathlib
import tempfile
import unittest
from types import SimpleNamespace

from differences import follow_upgrade_steps, in_output, untested, without_upgrade_step

END = "2 pages: 9 examples ran, 1 failed, 1 skipped\n"
UPGRADING = "# Upgrading\n\n## From 2\n\n- Use the\n  new one.\n\n## From 1\n\n- Restart.\n"


def page(*blocks):
    made = [SimpleNamespace(start=at, text=text, tested_by=test) for at, text, test in blocks]
    return SimpleNamespace(name="a.md", blocks=made)


class Differences(unittest.TestCase):
    def test_a_failure_is_a_difference_and_a_skipped_block_is_not(self):
        text = "docs/a.md:3: exit code 1\ndocs/a.md:9: skipped, needs rclone\n" + END
        self.assertEqual(in_output(text, 1), {"docs/a.md:3"})

    def test_a_run_that_does_not_end_or_runs_nothing_is_a_difference(self):
        self.assertEqual(in_output("a.md:3: exit code 1\n", 1), {"a.md:3", "ended early with 1"})
        self.assertEqual(in_output("1 pages: 0 examples ran", 0), {"ended early with 0"})
        self.assertEqual(in_output(END, 1), {"ended early with 1"})

    def test_a_block_that_only_the_releases_tests_covered_must_be_unchanged(self):
        released = page((1, "kept", "test"), (5, "changed", "test"), (9, "runs", ""))
        self.assertEqual(untested([released], [page((2, "kept\nmore", ""))]), {"a.md:5 untested"})

    def test_the_step_must_be_in_the_newest_section(self):
        accepted = [
            {"change": "named", "step": "the new one"},
            {"change": "earlier", "step": "Restart"},
            {"change": "absent"},
            {"change": "reworded", "no_step": "Only people read it."},
            {"change": "edited", "no_step": "It is small.", "edits": []},
        ]
        self.assertEqual(
            list(without_upgrade_step(accepted, UPGRADING)),
            [f"no upgrade step: {change}" for change in ("earlier", "absent", "edited")],
        )

    def test_an_edit_is_applied_and_must_occur(self):
        tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (tree / "a.md").write_text("old, old")
        accepted = [{"edits": [["a.md", "old", "new"]]}]
        self.assertEqual(follow_upgrade_steps(accepted, tree), [])
        self.assertEqual((tree / "a.md").read_text(), "new, new")
        self.assertEqual(len(follow_upgrade_steps(accepted, tree)), 1)


if __name__ == "__main__":
    unittest.main()
