# SPDX-License-Identifier: MIT OR Apache-2.0
"""The build backend (PEP 517) of the wheel without compiled code: varve.tasks as it is, under the
modules of tasks_only/. It needs only the standard library, so that pip downloads nothing."""
import ast
import pathlib
import re
import tomllib

import make_wheel

_HERE = pathlib.Path(__file__).resolve().parent
_ROOT = _HERE.parents[1]


class UnsupportedOperation(Exception):
    """Tells a frontend to build the wheel directly."""


def _public_names() -> list[str]:
    """The `__all__` of the full package, which cannot be imported here."""
    source = (_HERE / "varve/__init__.py").read_text(encoding="utf-8")
    lists = re.findall(r"^__all__ \+?= (\[[^]]*\])", source, re.MULTILINE)
    return [name for text in lists for name in ast.literal_eval(text)]


def build_wheel(wheel_directory: str, config_settings: object = None,
                metadata_directory: str | None = None) -> str:
    project = tomllib.loads((_ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    version = project["version"]
    sources = [*sorted((_HERE / "varve/tasks").rglob("*.py")), _HERE / "varve/py.typed"]
    files = {path.relative_to(_HERE).as_posix(): path.read_bytes() for path in sources}
    for path in sorted((_HERE / "tasks_only").glob("*.py")):
        text = path.read_text(encoding="utf-8").replace("@VERSION@", version.partition("+")[0])
        files[f"varve/{path.name}"] = text.replace("@NAMES@", " ".join(_public_names())).encode()
    metadata = f"""Metadata-Version: 2.1
Name: varve
Version: {version}
Summary: varve.tasks alone, for machines that only enqueue or run jobs
License: {project["license"]}
Requires-Python: {project["requires-python"]}
Provides-Extra: pydantic
Requires-Dist: {project["optional-dependencies"]["pydantic"][0]}; extra == "pydantic"
"""
    return make_wheel.pack(files, metadata, version, make_wheel.PURE_TAG, _ROOT,
                           pathlib.Path(wheel_directory)).name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("this directory builds only a wheel; the source is the whole clone")
