# SPDX-License-Identifier: MIT OR Apache-2.0
"""What CI chooses from the real catalogue, for invented changes."""

import contextlib
import io
import pathlib
import re
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))
from checks import catalogue, ci, mutations, plan, sanitized  # noqa: E402
from checks.changes import MAX_AGE, Change  # noqa: E402
from checks.passes import Pass  # noqa: E402

PARTS = catalogue.recorded_parts()
OPTIONAL = ci.optional_steps(PARTS)


def choose(file=None, others_are_stale=False, commit="0"):
    """The last commit has changed one line of `file`."""
    changes = {}
    for part in PARTS:
        lines = {"older": 100} if others_are_stale and part != catalogue.TIDY else {}
        sizes = {"older": 100_000}
        age = MAX_AGE
        if file and part.covers(file):
            lines[file], sizes[file], age = 1, 300, 1
        changes[part.name] = Change(lines, sizes, age, Pass("0", "2027-01-01", 1))
    fixed = ci.fixed_steps(changes)
    return fixed, plan.choose(fixed, OPTIONAL, changes, commit, ci.BUDGET_MINUTES)


def names(parts):
    return {part.name for part in parts}


class Choice(unittest.TestCase):
    def test_a_change_chooses_the_steps_that_cover_it(self):
        for file, wanted in {
            "src/feed/gap_keeper.cpp": {"sanitizers:feed", "sanitizers:threads"},
            "src/record/recorder.cpp": {"sanitizers:record", "sanitizers:threads"},
            "src/arena/codec/codec.cpp": {"sanitizers:arena"},
            "src/explorer/page/index.html": {"tools:browser"},
            "tests/mutants/queue.toml": {"mutants:queue"},
            "cmake/VarveInstall.cmake": {"tools:install"},
        }.items():
            for others_are_stale in (False, True):
                with self.subTest(file=file, others_are_stale=others_are_stale):
                    _, chosen = choose(file, others_are_stale)
                    self.assertLessEqual(wanted, names(chosen.changed))

    def test_every_step_is_chosen_or_deferred_and_the_budget_holds(self):
        fixed, chosen = choose("src/io/file_system.cpp", others_are_stale=True)
        self.assertCountEqual(chosen.chosen + chosen.deferred, OPTIONAL)
        self.assertLessEqual(plan.minutes_of(fixed + chosen.chosen), ci.BUDGET_MINUTES)

    def test_the_fixed_steps_leave_time_even_if_all_files_are_linted(self):
        self.assertLess(plan.minutes_of([*catalogue.FIXED, catalogue.TIDY]), ci.BUDGET_MINUTES)

    def test_rotation_reaches_every_step(self):
        turns = [choose(commit=str(commit))[1] for commit in range(100)]
        self.assertEqual([turn.changed for turn in turns], [[]] * len(turns))
        self.assertEqual(names(part for turn in turns for part in turn.rotated), names(OPTIONAL))


class Catalogue(unittest.TestCase):
    def test_every_path_exists(self):
        missing = {path for part in PARTS for path in part.paths if not (ROOT / path).exists()}
        self.assertEqual(missing, set())

    def test_every_folder_of_the_product_has_sanitized_tests(self):
        parts = [part for part in OPTIONAL if part.name.split(":")[-1] != "threads"]
        parts = [part for part in parts if part.check == "sanitizers"]
        for folder in (path for path in (ROOT / "src").iterdir() if path.is_dir()):
            file = f"src/{folder.name}/new.cpp"
            self.assertTrue(any(part.covers(file) for part in parts), file)

    def test_thread_sanitizer_covers_every_file_that_starts_a_thread(self):
        (threads,) = catalogue.named(PARTS, ["sanitizers:threads"])
        for path in (*ROOT.glob("src/**/*.?pp"), *ROOT.glob("tools/**/*.?pp")):
            if re.search(r"std::(j?thread\b[^:]|async)", path.read_text(encoding="utf-8")):
                file = path.relative_to(ROOT).as_posix()
                self.assertTrue(threads.covers(file), file)

    def test_the_earlier_names_of_the_checks_work(self):
        earlier = (
            "mutants races prove record feed accounts fuzz queue life repair databases consumer "
            "bucket engines sanitizers released tasks packaging platforms"
        )
        for name in earlier.split():
            self.assertTrue(catalogue.named(PARTS, [name]), name)
        with contextlib.redirect_stderr(io.StringIO()), self.assertRaises(SystemExit) as refusal:
            catalogue.named(PARTS, ["lives:unknown"])
        self.assertEqual(refusal.exception.code, 64)

    def test_a_fault_in_the_catalogue_of_mutants_names_its_file(self):
        first = mutations.CATALOGUE[0]
        for text in ("[broken", "[incomplete]", first.read_text()):
            with tempfile.TemporaryDirectory() as folder:
                second = pathlib.Path(folder) / "second.toml"
                second.write_text(text)
                with self.assertRaisesRegex(SystemExit, "second.toml: "):
                    mutations.mutants_of(first, second)

    def test_a_sanitized_test_belongs_to_the_folder_of_its_source(self):
        by_suite = {"FeedThreads": {"feed"}, "Hosted": {"process"}}
        for name, argument, folders in (
            ("serve.FeedThreads.Ends", "--gtest_filter=FeedThreads.Ends", {"feed"}),
            ("store.All/Hosted.Stays/csv", "--gtest_filter=All/Hosted.Stays/0", {"process"}),
            ("record.history.fails_over", "history_test.py", {"record"}),
            ("lint.tree", "check_tree.py", set()),
        ):
            self.assertEqual(sanitized.folders_of(name, ["program", argument], by_suite), folders)


if __name__ == "__main__":
    unittest.main()
