#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The wheel without compiled code, built and installed as docs/reference/installation.md says."""
import pathlib
import shutil
import subprocess
import sys
import unittest
import zipfile

from served import PATIENCE_S, Served

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "docs"))
import pages

ROOT = pathlib.Path(__file__).resolve().parents[2]
APPLICATION = """
from varve.tasks import App

app = App("jobs", socket="jobs.sock", start_server=False)

@app.task
def add(a, b):
    return a + b
"""
IMPORT_ALL = """
import importlib, pkgutil, varve.tasks
for module in pkgutil.iter_modules(varve.tasks.__path__, "varve.tasks."):
    try:
        importlib.import_module(module.name)
    except ImportError as error:
        missing = (error.__cause__ or error).name
        assert missing.startswith(("django", "pydantic", "sqlalchemy")), error
"""


class Wheel(Served):
    def python(self, *arguments, code=0):
        done = subprocess.run(["python3", *arguments], cwd=self.directory, env=self.environment,
                              capture_output=True, text=True, check=False, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout if code == 0 else done.stderr

    def install(self):
        """With nothing on the PATH but the new environment, so without a compiler."""
        clone, venv = self.directory / "clone", self.directory / "venv"
        shutil.copytree(ROOT / "bindings/python", clone / "bindings/python")
        for name in "pyproject.toml", "LICENSE-MIT", "LICENSE-APACHE":
            shutil.copy(ROOT / name, clone)
        subprocess.run([sys.executable, "-m", "venv", venv], check=True)
        self.environment = {"PATH": str(venv / "bin"), "PIP_NO_INDEX": "1", "PIP_NO_CACHE_DIR": "1"}
        commands = pages.block("docs/reference/installation.md",
                               "A wheel for producers and workers", "sh")
        subprocess.run(["/bin/sh", "-ec", commands], cwd=clone, env=self.environment, check=True,
                       stdout=subprocess.DEVNULL)
        (wheel,) = (clone / "build/tasks-wheel").iterdir()
        return wheel

    def test_it_enqueues_and_works_and_names_the_full_wheel(self):
        wheel = self.install()
        version = self.python("-c", "import varve; print(varve.version())").strip()
        self.assertIn(f" {version}", self.varve("--version"))
        self.assertEqual(wheel.name, f"varve-{version}+stores-py3-none-any.whl")
        with zipfile.ZipFile(wheel) as archive:
            self.assertIn("varve/tasks/django/management/commands/varve_worker.py",
                          archive.namelist())
        self.python("-c", IMPORT_ALL)

        (self.directory / "shop.py").write_text(APPLICATION)
        worker = self.start("python3", "-m", "varve.tasks", "shop", "--processes", "1",
                            cwd=self.directory, env=self.environment)
        self.assertEqual(
            self.python("-c", "import shop; print(shop.add.enqueue(20, 22).result(timeout=60))"),
            "42\n")
        worker.terminate()
        self.assertEqual(worker.wait(PATIENCE_S), 0)

        for program in ("import varve; varve.open('jobs')", "from varve import JobClient",
                        "from varve import Consumer", "import varve.spark",
                        "from varve.tasks import App; App('new').task(abs).enqueue(1)"):
            self.assertIn("full wheel", self.python("-c", program, code=1), program)
        self.assertIn("full wheel", self.python("-m", "varve", "info", "jobs", code=1))
        self.python("-c", "import varve; from varve import tasks; assert not hasattr(varve, 'x')")


if __name__ == "__main__":
    unittest.main()
