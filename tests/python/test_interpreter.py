# SPDX-License-Identifier: MIT OR Apache-2.0
"""How the package meets the interpreter: importing it, and inspecting its functions."""

import importlib
import inspect
import pathlib
import pkgutil
import shutil
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

import varve
import varve.tasks

# The modules that cannot be imported without an optional library.
OPTIONAL = {"_dask", "_fold", "_pandas", "_polars", "spark"}
OPTIONAL |= {"_declared", "_dropped", "_rivals", "_sqlalchemy", "_typed", "django"}


def python(program, directory):
    return subprocess.run([sys.executable, "-B", "-c", program], cwd=directory, capture_output=True,
                          text=True, check=False, timeout=120)


def functions_of(owner, module):
    for member in vars(owner).values():
        member = member.fget if isinstance(member, property) else member
        member = getattr(member, "__func__", member)
        if getattr(member, "__module__", None) == module.__name__:
            if inspect.isclass(member):
                inspect.get_annotations(member)
                yield from functions_of(member, module)
            elif inspect.isfunction(member):
                yield member


class Interpreter(unittest.TestCase):
    def setUp(self):
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_every_signature_can_be_inspected(self):
        """Mocks, documentation tools and dependency injection evaluate the annotations."""
        modules = [varve] + [
            importlib.import_module(f"{package.__name__}.{found.name}")
            for package in (varve, varve.tasks) for found in pkgutil.iter_modules(package.__path__)
            if found.name not in OPTIONAL | {"__main__", "_varve"}]
        functions = [function for module in modules for function in functions_of(module, module)]
        self.assertIn(varve.Scan.to_pandas, functions)
        self.assertIn(varve.tasks.MemoryQueue.__init__, functions)
        for function in functions:
            with self.subTest(f"{function.__module__}.{function.__qualname__}"):
                inspect.signature(function)
        with self.assertRaises(TypeError):
            unittest.mock.create_autospec(varve.LogReader)("path", no_such_option=1)

    def test_a_local_queue_needs_neither_ssl_nor_pydantic(self):
        done = python("""
import sys
sys.modules.update(ssl=None, pydantic=None)
import varve.tasks._worker
app = varve.tasks.App("jobs")
print(app.task(name="plain")(lambda: None).name)
app.task(name="typed", typed=True)(lambda: None)
""", self.scratch)
        self.assertEqual(done.stdout, "plain\n", done.stderr)
        self.assertIn("ImportError: typed=True needs pydantic", done.stderr)

    def test_a_producer_loads_neither_the_native_module_nor_what_only_workers_need(self):
        done = python("""
import sys
from varve.tasks import App, GiveUp, current_job
App("jobs").task(name="plain")(lambda: None)
print({"asyncio", "varve._varve"} & sys.modules.keys())
import varve
print(varve.Error("made here").exit_code, varve.__version__ == varve.version())
""", self.scratch)
        self.assertEqual(done.stdout, "set()\n70 True\n", done.stderr)

    def test_a_package_that_was_built_for_another_python_says_so(self):
        copy = self.scratch / "varve"
        shutil.copytree(pathlib.Path(varve.__file__).parent, copy,
                        ignore=shutil.ignore_patterns("*.so", "bin", "lib"))
        (copy / "_varve.cpython-399-x86_64-linux-gnu.so").touch()
        last = python("import varve", self.scratch).stderr.splitlines()[-1]
        self.assertIn(f"was not built for {sys.executable}", last)
        self.assertIn("scripts/activate", last)


if __name__ == "__main__":
    unittest.main()
