# SPDX-License-Identifier: MIT OR Apache-2.0
"""A directory with an application of varve.tasks, and its processes, for a test.

varve.tasks is pure Python, so these tests import it from the sources without the native module.
That lets them run on the Python that each version of Django needs."""
import atexit
import collections
import compileall
import importlib
import importlib.util
import json
import logging
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import types
import unittest

from served import PATIENCE_S, VARVE, Served

ROOT = pathlib.Path(__file__).resolve().parents[2]
FULL_SIZE = "VARVE_TASKS_FULL" in os.environ

_library = tempfile.TemporaryDirectory()
atexit.register(_library.cleanup)
_package = pathlib.Path(_library.name, "varve")
_package.mkdir()
(_package / "__init__.py").touch()
(_package / "py.typed").touch()
shutil.copytree(ROOT / "bindings/python/varve/tasks", _package / "tasks")
compileall.compile_dir(_package, quiet=1)  # or each process of a test would compile it again
(_package / "bin").symlink_to(pathlib.Path(VARVE).resolve().parent)
sys.path[:0] = [_library.name, str(ROOT / "tests/docs")]
os.environ.update(PYTHONPATH=_library.name, PYTHONDONTWRITEBYTECODE="1")
JobFailed = importlib.import_module("varve.tasks").JobFailed

logging.getLogger("varve.tasks").addHandler(logging.NullHandler())  # or warnings go to stderr

NOTE = """
def note(text):
    with open("notes", "a") as notes:
        notes.write(f"{text}\\n")
"""


def is_installed(module):
    try:
        return importlib.util.find_spec(module) is not None
    except ModuleNotFoundError:  # its package is absent too
        return False


def needs(*modules):
    """Each is a name, or alternatives such as "a or b"."""
    missing = [names for names in modules if not any(map(is_installed, names.split(" or ")))]
    return unittest.skipIf(missing, f"needs {', '.join(missing)}; tests/queue/web installs them")


class Application(Served):
    def load(self, text):
        """Saves the module `shop`, and returns it."""
        self.write("shop.py", text)
        sys.modules["shop"] = shop = types.ModuleType("shop")
        exec(compile(text, "shop.py", "exec"), vars(shop))
        self.addCleanup(lambda: [one.stop_servers() for one in shop.app._clients.values()])
        return shop

    def failure(self, handle):
        with self.assertRaises(JobFailed) as raised:
            handle.result(PATIENCE_S)
        return raised.exception

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.directory = pathlib.Path(scratch.name)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.directory)
        self.store, self.socket = str(self.directory / "jobs"), str(self.directory / "own.sock")
        self.log = self.directory / "log"
        self.log.touch()
        self.write("notes", "")

    def write(self, name, text):
        (self.directory / name).parent.mkdir(exist_ok=True)
        (self.directory / name).write_text(text)

    def notes(self):
        return collections.Counter((self.directory / "notes").read_text().splitlines())

    def status(self):
        """Of a worker with `--status-file status`."""
        path = self.directory / "status"
        return path.read_text().strip() if path.exists() else ""

    def python(self, *arguments, **options):
        process = self.start(sys.executable, *arguments, **options)
        self.addCleanup(process.wait, PATIENCE_S)
        self.addCleanup(process.terminate)
        return process

    def worker(self, *options, **more):
        return self.python("-m", "varve.tasks", "shop", *options, **more)

    def stop(self, process):
        process.terminate()
        self.assertEqual(process.wait(PATIENCE_S), 0, self.log.read_text())

    def script(self, *arguments, code=0):
        done = subprocess.run([sys.executable, *arguments], capture_output=True, text=True,
                              check=False, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, code, done.stderr + self.log.read_text())
        return done.stdout if code == 0 else done.stderr

    def job(self, action, *arguments, code=0):
        return self.varve("job", action, self.store, *arguments, code=code)

    def listed(self, action, *arguments):
        return [json.loads(line) for line in self.job(action, "--json", *arguments).splitlines()]
