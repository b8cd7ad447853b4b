# SPDX-License-Identifier: MIT OR Apache-2.0
"""Finding the App and its tasks in an application that imports them with `lazy`.

A task is declared by the import of its module, which a worker would otherwise never cause. So it
carries out the lazy imports of the application's own modules. Those of libraries stay lazy."""
import contextlib
import functools
import importlib
import importlib.util
import pathlib
import sys
import types
from collections.abc import Callable

from ._app import App
from ._log import log

_LIBRARY_DIRECTORIES = {"site-packages", "dist-packages"}


@functools.cache
def _is_library(package: str) -> bool:
    """Also true for one that is missing."""
    if package in sys.stdlib_module_names or package == __name__.partition(".")[0]:
        return True
    try:
        spec = importlib.util.find_spec(package)
    except ValueError:  # a program has made that module itself
        return True
    return spec is None or any(_LIBRARY_DIRECTORIES.intersection(pathlib.Path(place).parts)
                               for place in spec.submodule_search_locations or [spec.origin or ""])


def _is_own(name: str, packages: set[str]) -> bool:
    """`packages` count as the application's even if they are installed like libraries."""
    package = name.partition(".")[0]
    return package in packages or not _is_library(package)


def _import_lazy_modules(packages: set[str], tried: set[str]) -> None:
    # Each import may add further names.
    while name := min((one for one in sys.lazy_modules - tried if _is_own(one, packages)),
                      default=""):
        tried.add(name)
        parent = name.rpartition(".")[0]
        try:
            # `lazy from a import b` lists a.b, whether or not that is a module.
            if name not in sys.modules and (not parent or (
                    hasattr(importlib.import_module(parent), "__path__")
                    and importlib.util.find_spec(name))):
                importlib.import_module(name)
        except Exception:
            tried.update(one for one in sys.lazy_modules.copy() if one.startswith(f"{name}."))
            log.warning("the lazy import of %s has failed, so this worker lacks any task of that "
                        "module", name, exc_info=True)


def _resolve(module: types.ModuleType, is_needed: Callable[[str], bool]) -> None:
    """Binds the module's lazy names. `is_needed` gets the dotted path that each stands for."""
    for name, value in list(vars(module).items()):
        if isinstance(value, types.LazyImportType) and is_needed(repr(value).split("'")[1]):
            with contextlib.suppress(Exception):  # the application gets it when it uses the name
                getattr(module, name)


def find_apps(module: types.ModuleType, wanted: str) -> set[App]:
    """Those with the name `wanted`, or all if that is empty, each with its tasks."""
    def apps() -> set[App]:
        values = [getattr(module, wanted, None)] if wanted else list(vars(module).values())
        return {value for value in values if isinstance(value, App)}

    packages, tried = {module.__name__.partition(".")[0]}, set[str]()
    _import_lazy_modules(packages, tried)
    if not apps():
        _resolve(module, lambda path: _is_own(path, packages))
    if not any(app._tasks for app in apps()):  # they may be in an installed package
        _resolve(module, lambda _: True)
    packages.update(task._function.__module__.partition(".")[0]
                    for app in apps() for task in app._tasks.values())
    _import_lazy_modules(packages, tried)
    return apps()
