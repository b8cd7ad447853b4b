# SPDX-License-Identifier: MIT OR Apache-2.0
"""`.ci/run` and `scripts/slow-checks` in a small repository, with a catalogue of trivial steps."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Appended to the real catalogue. A step fails if the variable FAILING names it, and hangs if
# HANGING does.
STEPS = """
def trivial(name, *needs, minutes=0):
    command = f'echo {name} >> build/ran; [ "${{FAILING:-}}" != {name} ]'
    command += f'; [ "${{HANGING:-}}" != {name} ] || sleep 600'
    return part(name, command, *needs, minutes=minutes)

SUITE, CLANG, FRESH_LIVES, TIDY = map(trivial, ("suite", "clang", "fresh-lives", "tidy"))
FIXED, GUARD, AARCH64 = [SUITE, CLANG], [trivial("released:manual")], trivial("install:aarch64")

def sanitizers():
    tool = Need('[ "${FAILING:-}" != tool ]')
    return [trivial("sanitizers:small", tool), trivial("sanitizers:huge", minutes=10_000)]

def install():
    return [trivial("install:page")]

def release():
    return [*FIXED, *GUARD, *sanitizers(), trivial("fuzz"), *install()]

def all_parts():
    tiers = [trivial(f"{check}:{name}") for check in ("mutants", "lives") for name in PRODUCTS]
    return [TIDY, *release(), *tiers, AARCH64]
"""
TIERS = """
def tier_of(name):
    return [f"mutants:{name}", f"lives:{name}"]
"""
AFTER_A_FIX = {"tidy", "suite", "clang", "released:manual"}
RELEASE = AFTER_A_FIX | {"sanitizers:small", "sanitizers:huge", "fuzz", "install:page"}


class Repository(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.record = self.root / ".ci/release-run.txt"
        shutil.copytree(ROOT / "scripts", self.root / "scripts")
        for folder in (".ci", "build"):
            (self.root / folder).mkdir()
        shutil.copy(ROOT / ".ci/run", self.root / ".ci")
        self.write("scripts/packages", "#!/bin/sh\n")
        self.write("scripts/venv", f'#!/bin/sh\nshift 2\nexec {sys.executable} "$@"\n')
        for name, more in (("catalogue", STEPS), ("products", TIERS)):
            with (self.root / f"scripts/checks/{name}.py").open("a") as module:
                module.write(more)
        self.write(".gitignore", "/build/\n__pycache__/\n")
        self.command("git", "init", "-q")
        first = self.commit("src/io/file.cpp")
        self.record.write_text(f"commit {first}\n")
        self.publish()

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def command(self, *words, code=0, **variables):
        inherited = {k: v for k, v in os.environ.items() if not k.startswith("GIT_")}
        done = subprocess.run(
            words, cwd=self.root, env=inherited | variables, text=True, capture_output=True
        )
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.output = done.stdout + done.stderr
        return done.stdout.strip()

    def commit(self, *changed):
        for name in changed:
            self.write(name, os.urandom(8).hex())
        self.command("git", "add", "-A")
        self.command("git", "-c", "user.name=-", "-c", "user.email=-", "commit", "-qm", "Change")
        return self.command("git", "rev-parse", "--short=12", "HEAD")

    def publish(self):
        self.write("tests/released/commit.txt", self.command("git", "rev-parse", "HEAD"))
        self.commit()

    def ran(self, *words, **options):
        self.write("build/ran", "")
        self.command(*words, **options)
        return set((self.root / "build/ran").read_text().split())

    def release(self, *words, **options):
        return self.ran("scripts/slow-checks", "release", *words, **options)


class SlowChecks(Repository):
    def test_a_product_runs_its_tier_and_records_nothing(self):
        tier = {"mutants:log", "lives:log"}
        self.assertEqual(self.ran("scripts/slow-checks", "log"), tier)
        self.assertEqual(self.ran("scripts/slow-checks", "log", code=1, FAILING="lives:log"), tier)
        self.assertEqual(self.command("git", "status", "--porcelain"), "")

    def test_the_release_run_resumes(self):
        self.assertEqual(self.release("--plan"), set())
        self.assertEqual(self.release("sanitizers:huge"), {"tidy", "sanitizers:huge"})
        self.commit()
        left = RELEASE - {"tidy", "sanitizers:huge"}
        self.assertEqual(self.release(code=1, FAILING="fuzz"), left)
        self.assertEqual(self.release(), {"fuzz"})
        self.assertEqual(self.release(), set())
        self.assertIn("Left of the release run: none", self.output)

    def test_what_a_fix_repeats_stays_due_until_it_passes(self):
        self.release()
        self.commit("src/tay/queue.cpp")
        repeated = AFTER_A_FIX | {"mutants:queue", "lives:queue"}
        self.assertEqual(self.release(code=1, FAILING="mutants:queue"), repeated)
        self.commit("README.md")
        self.assertEqual(self.release(), AFTER_A_FIX | {"mutants:queue"})

    def test_the_commit_moves_only_once_tidy_has_passed(self):
        before = self.record.read_text()
        self.assertEqual(self.release(code=1, FAILING="tidy"), {"tidy"})
        self.assertEqual(self.record.read_text(), before)
        head = self.commit("README.md")
        self.assertEqual(self.release("tidy"), {"tidy"})
        self.assertIn(f"commit {head}\n", self.record.read_text())

    def test_the_passes_of_a_published_release_or_an_unknown_commit_do_not_count(self):
        self.release()
        self.publish()
        self.assertEqual(self.release(), RELEASE)
        self.record.write_text(re.sub(r"(?m)^commit \w+", "commit 0123", self.record.read_text()))
        self.commit("src/io/file.cpp")
        self.assertEqual(self.release(), RELEASE | {"install:aarch64"})

    def test_uncommitted_code_and_a_conflict_in_the_file_are_refused(self):
        self.write("new.cpp", "")
        self.assertEqual(self.release(code=1), set())
        self.assertIn("new.cpp", self.output)
        self.commit()
        self.record.write_text("<<<<<<< HEAD\n" + self.record.read_text())
        self.assertEqual(self.release(code=1), set())
        self.assertIn("unknown line", self.output)


class Ci(Repository):
    STEPS = {"suite", "clang", "fresh-lives", "tidy", "sanitizers:small"}

    def test_it_runs_what_fits_and_writes_nothing(self):
        self.assertEqual(self.ran(".ci/run"), self.STEPS)
        self.assertEqual(self.command("git", "status", "--porcelain"), "")
        self.assertEqual(self.ran(".ci/run", "sanitizers:huge"), {"sanitizers:huge"})

    def test_each_step_fails_the_run_alone_and_stops_no_other(self):
        for name in self.STEPS - {"fresh-lives"}:
            self.assertEqual(self.ran(".ci/run", code=1, FAILING=name), self.STEPS)
            self.assertIn(f"FAILED: {name}\n", self.output)

    def test_a_step_without_its_tool_fails(self):
        ran = self.ran(".ci/run", code=1, FAILING="tool")
        self.assertEqual(ran, self.STEPS - {"sanitizers:small"})
        self.assertIn("FAILED: sanitizers:small\n", self.output)

    def test_only_the_sanitized_steps_are_stopped_at_the_deadline(self):
        script = self.root / "scripts/checks/ci.py"
        original = script.read_text()
        left_out = "Left out for lack of time: clang sanitizers:small\n"
        script.write_text(re.sub(r"(?m)^STOP_MINUTES = .*", "STOP_MINUTES = 0", original))
        ran = self.ran(".ci/run", code=1, FAILING="suite")
        self.assertEqual(ran, {"suite", "fresh-lives", "tidy"})
        self.assertIn(left_out, self.output)
        self.assertIn("FAILED: suite\n", self.output)
        script.write_text(re.sub(r"(?m)^STOP_MINUTES = .*", "STOP_MINUTES = 0.1", original))
        self.command(".ci/run", HANGING="clang")
        self.assertIn(left_out, self.output)

    def test_a_fresh_life_is_reported_and_does_not_block(self):
        self.assertIn("A life failed", self.command(".ci/run", FAILING="fresh-lives"))


if __name__ == "__main__":
    unittest.main()
