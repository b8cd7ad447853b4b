# SPDX-License-Identifier: MIT OR Apache-2.0
"""The manual's examples of backup and repair, with an aged store in place of the sample."""

import contextlib
import os
import pathlib
import re
import shlex
import sys
import tempfile
import unittest

import contents
from programs import PATIENCE_S, TESTS, VARVE, lines, report

sys.path += [str(TESTS / "docs"), str(TESTS / "repair")]

import pages
from single_damage_test import Damage, Trials
from terminal import Session

GUIDE, REFERENCE = "docs/guide/backup.md", "docs/reference/repair.md"
SAMPLE = re.compile(r"(?<= )(archive|damaged|unlucky|notes)(?= |$)")
SAMPLE_BACKUPS = re.compile(r"(?<= )(nightly|nights)(?= |$)")
ENVIRONMENT = os.environ | {"PATH": f"{os.path.dirname(VARVE)}:{os.environ['PATH']}"}


def commands(page, heading):
    """The commands that a reader sees under a heading."""
    found = [line.removeprefix("$ ") for block in pages.Page(page).blocks for line in block.lines
             if block.heading == heading and (block.language == "sh" or line.startswith("$ "))]
    assert found, f"{page} has no commands under {heading}"
    return found


class Examples:
    """For the store `kind`. `guide` is the page and heading that teach its backup and repair."""

    def setUp(self):
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.trials = Trials(self.kind, home, missed_nights=0)
        self.trials.adopt_backups()
        self.store = self.trials.store

    def follow(self, *steps, answers=()):
        """Runs the commands in one shell at a terminal, and returns the words that they print."""
        script = "\n".join(SAMPLE_BACKUPS.sub("backups", SAMPLE.sub(self.store.path.name, step))
                           for step in steps)
        with contextlib.closing(Session(self.store.home, ENVIRONMENT)) as session:
            code, printed = session.run(f"sh -ec {shlex.quote(script)}", PATIENCE_S, answers)
        stated = re.search(r"# exit (\d+)$", script)
        self.assertEqual(code, int(stated[1]) if stated else 0, script + printed)
        return " ".join(printed.split())

    def back_up(self):
        self.assertNotIn("warning", self.follow(*commands(GUIDE, "Back up a store")))
        self.assertEqual(len(list(self.store.backups.glob("[!.]*"))), 7)

    def damage(self):
        for file, offset in self.live_places():
            Damage(file, "overwritten sector", offset, b"oops" * 128).apply(self.store.home)

    def live_places(self):
        file = max(self.trials.data_files, key=self.trials.used_bytes.get)
        yield file.relative_to(self.trials.original.home), self.trials.used_bytes[file] // 2

    def test_a_restore_returns_to_last_night(self):
        self.follow(*commands(REFERENCE, "Restore"))
        contents.check(self.store.home / "unpacked", self.store.last_night()[1])

    def test_a_repair_with_backups_loses_nothing(self):
        self.back_up()
        self.damage()
        first, again = commands(GUIDE, "Repair a store")
        self.assertIn("is repaired. Nothing was lost.", self.follow(first))
        self.assertIn("is healthy. Nothing was changed.", self.follow(again))
        contents.check(self.store.path, self.store.model)
        with self.store.running():
            self.back_up()

    def test_a_repair_without_backups_needs_consent(self):
        self.damage()
        plan, consent = commands(GUIDE, "If something is lost")
        self.assertIn("Nothing was changed.", self.follow(plan, answers=["n"]))
        self.assertIn("is repaired.", self.follow(consent))
        self.assertEqual(report("verify", self.store.path)["verdict"], "clean")

    def test_the_first_guide_suffices(self):
        backup, *_, repair = commands(*self.guide)
        self.follow(backup)
        self.damage()
        self.assertIn("is repaired. Nothing was lost.", self.follow(repair))
        contents.check(self.store.path, self.store.model)


class Log(Examples, unittest.TestCase):
    kind, guide = "log", ("docs/guide/logs.md", "Back up and repair")

    def live_places(self):
        """Most of the files' records have been dropped."""
        place = lines("cat", "--payload", "none", self.store.path)[-10]["at"]
        (file,) = self.store.path.rglob(f"seg_{place['segment']}.bin")
        yield file, place["offset"]


class Queue(Examples, unittest.TestCase):
    kind, guide = "queue", ("docs/guide/queue.md", "Back up and repair")


class Recording(Examples, unittest.TestCase):
    kind, guide = "recording", ("README.md", "Check and repair")

    def test_a_backup_reuses_compacted_segments(self):
        reusing = commands("docs/reference/backups.md", "Archives that are compacted")
        self.assertIn("reuse", self.follow(*reusing))
        self.follow(*commands(REFERENCE, "Restore"))
        contents.same_lines(self.store.model, "state", lines("state", self.store.home / "unpacked"))


class Document(Examples, unittest.TestCase):
    kind, guide = "document", ("docs/guide/documents.md", "Back up and repair")

    def live_places(self):
        """Every copy of one key, since free pages can have it too."""
        key = max(self.store.model.value["stock"], key=len).encode()
        for found in re.finditer(re.escape(key), self.store.path.read_bytes()):
            yield self.store.path, found.start()


if __name__ == "__main__":
    unittest.main()
