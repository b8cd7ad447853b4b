#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Each product alone, as tests.cmake has linked it: it does its own job, and names the product to
add for any other. VARVE is the program with all products."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
WHOLE = pathlib.Path(os.environ["VARVE"]).resolve()
BUILD = WHOLE.parents[2]
FORMATS = {"log": "arena", "documents": "kladde", "queue": "tay", "feed": "jss"}
COMMANDS = {
    "log": "",
    "documents": "",
    "queue": "job serve",
    "feed": "feed record sql export index mirror gaps serve",
}
UNKNOWN = 3


def contents(directory):
    return {path: path.is_file() and path.read_bytes() for path in directory.rglob("*")}


def pairs():
    return [(own, other) for own in FORMATS for other in FORMATS if own != other]


class Products(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        self.work = self.directory / "work"
        self.work.mkdir()

    def installed(self, product):
        """The environment of a user who has this product's program and Python package."""
        package = self.directory / product / "varve"
        if not package.exists():
            shutil.copytree(ROOT / "bindings/python/varve", package)
            (package / "bin").mkdir()
            for built in (BUILD / "tests/products" / product).iterdir():
                (package / ("bin" if built.name == "varve" else "") / built.name).symlink_to(built)
        return os.environ | {
            "PATH": f"{package}/bin:{os.environ['PATH']}",
            "PYTHONPATH": str(package.parent),
            "PKG_CONFIG_PATH": str(BUILD),
            "XDG_RUNTIME_DIR": str(self.directory),
        }

    def run_in(self, product, *command):
        environment = self.installed(product)
        return subprocess.run(
            command, env=environment, cwd=self.work, text=True, capture_output=True, check=False
        )

    def make_stores(self):
        """One store of each product, under the product's name, and their backups."""
        for product, name in FORMATS.items():
            for command in (["init", "--format", name], ["backup", "--into", f"{product}.backups"]):
                done = self.run_in(product, WHOLE, *command, product)
                self.assertEqual(done.returncode, 0, done.stderr)

    def assert_asks_for(self, product, done):
        said = done.stdout + done.stderr
        self.assertEqual(done.returncode, UNKNOWN, said)
        self.assertIn(f"needs the product `{product}`", " ".join(said.split()))
        self.assertIn("--force-reinstall --no-cache-dir", " ".join(said.split()))
        self.assertNotIn("damaged", said)

    def demonstrate(self, product):
        done = self.run_in(product, ROOT / "scripts/demonstrate", ".", product)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("Nothing was lost", done.stdout)
        return done.stdout

    def test_the_log_appends_reads_and_repairs(self):
        self.assertIn("2 b'debit 7'", self.demonstrate("log"))

    def test_documents_are_shown_and_repaired(self):
        self.assertIn("page-500 -o - && echo\n3\n", self.demonstrate("documents"))

    def test_the_queue_runs_a_task_and_repairs(self):
        self.assertIn("Hello, Ada\n", self.demonstrate("queue"))

    def test_the_feed_fills_a_database_and_repairs(self):
        self.assertIn("sunny\n", self.demonstrate("feed"))
        self.assertTrue((self.work / "demo.db").exists())

    def test_another_products_store_is_refused_and_left_alone(self):
        self.make_stores()
        before = contents(self.work)
        for own, other in pairs():
            (backup,) = (self.work / f"{other}.backups").glob("[!.]*/")
            for command in (
                ["info", other],
                ["verify", other],
                ["cat", other],
                ["explain", other],
                ["append", other],
                ["salvage", other, "--replace"],
                ["backup", other, "--into", f"{other}.backups", "--keep-last", "1"],
                ["repair", other, "--yes"],
                ["repair", other, "--backups", f"{other}.backups", "--yes"],
                ["repair", "lost", "--restore", backup, "--yes"],
                ["restore", backup, "-o", "restored"],
                ["restore", f"{other}.backups", "--latest", "-o", "restored"],
                ["verify", backup],
                ["verify", f"{other}.backups", "--max-age", "1d"],
                ["init", "--format", FORMATS[other], "new"],
                ["torture", "--format", FORMATS[other], "."],
            ):
                with self.subTest(own=own, command=command):
                    self.assert_asks_for(other, self.run_in(own, "varve", *command))
                    self.assertEqual(contents(self.work), before)

    def test_a_lost_store_of_another_product_is_not_taken_for_a_typing_error(self):
        self.make_stores()
        shutil.rmtree(self.work / "queue")
        done = self.run_in("log", "varve", "repair", "queue", "--backups", "queue.backups", "--yes")
        self.assert_asks_for("queue", done)

    def test_the_monitor_checks_its_own_backups_beside_another_products(self):
        self.make_stores()
        for product in ("feed", "log"):
            self.run_in(product, WHOLE, "backup", product, "--into", "all")
        monitor = ["varve", "verify", "all", "--max-age", "1d"]
        self.assert_asks_for("feed", self.run_in("log", *monitor))
        next((self.work / "all").glob("log-*/**/format.json")).write_text("{}")
        self.assertEqual(self.run_in("log", *monitor).returncode, 2)

    def test_nothing_is_written_over_or_into_another_products_store(self):
        self.make_stores()
        before = contents(self.work)
        (backup,) = (self.work / "log.backups").glob("[!.]*/")
        for command in (
            ["init", "--as", "log", "queue/inner"],
            ["init", "--as", "log", "feed"],
            ["backup", "log", "-o", "queue/inner"],
            ["restore", backup, "-o", "queue"],
            ["repair", "queue", "--restore", backup, "--yes"],
            ["map", "log", "--html", "documents", "--force"],
        ):
            with self.subTest(command=command):
                self.assertNotEqual(self.run_in("log", "varve", *command).returncode, 0)
                self.assertEqual(contents(self.work), before)

    def test_every_command_is_there_or_names_its_product(self):
        script = subprocess.check_output([WHOLE, "completions", "fish"], text=True)
        lines = [line for line in script.splitlines() if "__fish_use_subcommand" in line]
        verbs = {line.split(" -a ")[1].split()[0].strip("'") for line in lines if " -a " in line}
        self.assertLess({"info", "verify", "backup", "restore", "repair", "job", "sql"}, verbs)
        optional = set(" ".join(COMMANDS.values()).split())
        for product, own in COMMANDS.items():
            for verb in verbs:
                with self.subTest(product=product, verb=verb):
                    done = self.run_in(product, "varve", verb, "--help")
                    if verb in optional and verb not in own.split():
                        self.assert_asks_for("queue" if verb == "job" else "feed", done)
                    else:
                        self.assertEqual(done.returncode, 0, done.stderr)

    def test_an_address_needs_the_feed_and_keeps_its_secret(self):
        done = self.run_in("queue", "varve", "info", "--json", "http://127.0.0.1:9/a?secret")
        self.assertEqual(json.loads(done.stdout)["reason"], "missing-product")
        self.assertNotIn("secret", done.stdout + done.stderr)

    def test_help_and_version_show_what_is_built(self):
        self.assertIn("formats: tay\n", self.run_in("queue", "varve", "--version").stdout)
        text = self.run_in("queue", "varve", "--help").stdout
        self.assertIn("lacks the products log, documents, feed", " ".join(text.split()))
        self.assertNotIn("varve feed URL", text)
        refusal = self.run_in("queue", "varve", "cat", "x", "--did", "y").stderr
        self.assertIn("lacks the products log, documents, feed", refusal)

    def test_a_commands_examples_name_no_other_products_store(self):
        names = {
            "log": r"\boutbox\b| log/",
            "documents": "kladde",
            "queue": r"\bjobs\b|\btay\b",
            "feed": r"\bjss\b|\barchive\b",
        }
        for own in FORMATS:
            foreign = "|".join(names[other] for other in FORMATS if other != own)
            for verb in ("init", "append", "cat", "get", "verify", "backup", "repair", "salvage"):
                text = self.run_in(own, "varve", verb, "--help").stdout
                examples = text[: text.index(f"varve {verb} [OPTIONS]")]
                with self.subTest(own=own, verb=verb):
                    self.assertNotRegex(examples, foreign)
                    self.assertTrue(examples or verb == "get")

    def test_a_queue_names_the_store_that_is_in_its_way(self):
        self.make_stores()
        before = contents(self.work)
        for other in ("log", "feed"):
            done = self.run_in("queue", "varve", "job", "serve", other, "--create")
            self.assertIn(f"a store of the product `{other}`", done.stderr)
        self.assertEqual(contents(self.work), before)

    def test_the_python_module_names_the_store_that_is_in_its_way(self):
        self.make_stores()
        # These two have a file CURRENT, which each of the products could take for its own.
        self.run_in("queue", WHOLE, "init", "--as", "queue", "queue.2")
        script = "log = varve.open_log('log.2'); log.append(b'a'); log.truncate_from(0)"
        self.run_in("log", sys.executable, "-B", "-c", f"import varve; {script}")
        self.assertEqual(len(list(self.work.glob("*.2/CURRENT"))), 2)
        before = contents(self.work)
        calls = {
            "log": ["open_log"],
            "queue": ["JobStore.open_or_create", "JobStore"],
        }
        for own, names in calls.items():
            paths = [path for path in [*FORMATS, "log.2", "queue.2"] if not path.startswith(own)]
            cases = [(name, path) for name in names for path in paths]
            script = "import varve\n" + "".join(
                f"try: varve.{name}('{path}')\nexcept varve.Error as error: print(error)\n"
                for name, path in cases
            )
            done = self.run_in(own, sys.executable, "-B", "-c", script)
            self.assertEqual(done.returncode, 0, done.stderr)
            for (name, path), line in zip(cases, done.stdout.splitlines(), strict=True):
                product = path.removesuffix(".2")
                self.assertIn(f"{path}: this is a store of the product `{product}`", line, name)
        self.assertEqual(contents(self.work), before)

    def test_the_python_module_names_the_product_to_add(self):
        self.make_stores()
        calls = {
            "log": ["open_log('new')", "LogReader('log')", "Consumer('log', 'a')"],
            "documents": [],
            "queue": ["JobStore('queue')"],
            "feed": [],
        }
        for own, other in pairs():
            own_calls = [f"backup('{other}', 'b')", f"repair('{other}')", f"writer('{other}')"]
            own_calls += [f"create('new', '{FORMATS[other]}')"]
            own_calls += [f"open('{own}')"] if other == "feed" else []
            script = f"import varve\nassert varve.formats() == ['{FORMATS[own]}']\n" + "".join(
                f"try: varve.{call}\nexcept varve.Error as error: print(error.reason, error)\n"
                for call in calls[other] + own_calls
            )
            with self.subTest(own=own, other=other):
                done = self.run_in(own, sys.executable, "-B", "-c", script)
                lines = done.stdout.splitlines()
                self.assertEqual(len(lines), len(calls[other] + own_calls), done.stderr)
                for line in lines:
                    self.assertRegex(line, f"^missing-product .*needs the product `{other}`")


if __name__ == "__main__":
    unittest.main()
