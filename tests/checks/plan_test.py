# SPDX-License-Identifier: MIT OR Apache-2.0
"""What each of the three tiers chooses from the real catalogue."""

import contextlib
import io
import pathlib
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))
from checks import catalogue, ci, mutations, products, release, sanitized  # noqa: E402
from checks.part import minutes_of, named  # noqa: E402

PARTS = catalogue.all_parts()
TIERS = {name: set(products.tier_of(name)) for name in products.PRODUCTS}
IN_A_TIER = set().union(*TIERS.values())
# Two cores have 180 processor minutes in 90 minutes. The rest is for installing and for waiting.
MAX_CI_MINUTES = 150


def names(parts):
    return {part.name for part in parts}


class Ci(unittest.TestCase):
    def test_the_budget_holds_whatever_is_left_to_tidy(self):
        for share in (0, 0.01, 0.2, 1):
            fixed = ci.fixed_steps(share)
            limit = max(ci.BUDGET_MINUTES, minutes_of(fixed))
            self.assertLessEqual(limit, MAX_CI_MINUTES)
            for commit in range(20):
                self.assertLessEqual(minutes_of(fixed + ci.choose(fixed, str(commit))), limit)

    def test_every_sanitized_part_has_its_turn(self):
        fixed = ci.fixed_steps(0)
        chosen = names(part for commit in range(300) for part in ci.choose(fixed, str(commit)))
        self.assertEqual(chosen, names(catalogue.sanitizers()))


class Products(unittest.TestCase):
    def test_each_tier_fits_its_budget(self):
        for name, tier in TIERS.items():
            self.assertLessEqual(minutes_of(named(PARTS, tier)), products.BUDGET_MINUTES, name)

    def test_every_sanitized_folder_and_every_life_belongs_to_a_product(self):
        parts = catalogue.sanitizers() + catalogue.lives(is_long=False)
        self.assertEqual(names(parts) - IN_A_TIER, {"sanitizers:threads"})

    def test_every_mutant_belongs_to_one_product(self):
        for mutant in mutations.mutants_of(*mutations.CATALOGUE):
            owners = [one for one in products.PRODUCTS.values() if one.has_mutants_of(mutant.file)]
            self.assertEqual(len(owners), 1, mutant.file)
            self.assertNotIn(mutant.name, products.PRODUCTS)

    def test_every_source_exists(self):
        for product in products.PRODUCTS.values():
            for start in product.sources + product.shared_mutants:
                self.assertTrue(any(ROOT.glob(f"{start}*")), start)


class Release(unittest.TestCase):
    def test_every_part_is_in_a_tier(self):
        others = names(PARTS) - IN_A_TIER - names(catalogue.release())
        self.assertEqual(others, {"tidy", "install:aarch64"})
        self.assertEqual(len(names(PARTS)), len(PARTS))

    def test_a_fix_repeats_ci_the_guard_and_only_what_it_affects(self):
        always = names(catalogue.FIXED + catalogue.GUARD)
        for file, more in {
            "docs/guide/logs.md": set(),
            "src/tay/README.md": set(),
            "tools/varve/main.cpp": set(),
            "src/tay/queue/engine/compactor.cpp": TIERS["queue"],
            "include/varve/log.h": TIERS["log"],
            "src/store/new.cpp": IN_A_TIER,
            "src/io/new.cpp": IN_A_TIER | {"install:aarch64"},
            "Dockerfile": names(catalogue.install()),
            "bindings/python/pyproject.toml": names(catalogue.install()),
        }.items():
            self.assertEqual(release.due_after_fix({file}), always | more, file)

    def test_every_file_of_packaging_exists(self):
        for start in release.PACKAGING:
            self.assertTrue(any(ROOT.glob(f"{start}*")), start)


class Catalogue(unittest.TestCase):
    def test_an_unknown_name_is_refused(self):
        with contextlib.redirect_stderr(io.StringIO()), self.assertRaises(SystemExit) as refusal:
            named(PARTS, ["lives:unknown"])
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
