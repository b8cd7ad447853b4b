# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the jobs of a varve.tasks.App until SIGTERM or Ctrl-C."""
import argparse
import importlib

from ._discovery import find_apps
from ._worker import Worker, add_arguments


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m varve.tasks", description=__doc__)
    parser.add_argument("module", metavar="MODULE[:APP]",
                        help="the module that has the App and imports all its tasks")
    add_arguments(parser)
    options = parser.parse_args()
    path, _, wanted = options.module.partition(":")
    path = path.removesuffix(".py").replace("/", ".").lstrip(".")
    try:
        module = importlib.import_module(path)
    except ModuleNotFoundError as error:
        if not f"{path}.".startswith(f"{error.name}."):
            raise
        parser.error(f"there is no module {path} in this directory or on the PYTHONPATH")
    apps = find_apps(module, wanted)
    if len(apps) != 1:
        parser.error(f"{options.module} has {len(apps) or 'no'} Apps; name one as MODULE:APP")
    if not (app := apps.pop())._tasks:
        parser.error(f"the App has no tasks; import their modules in {path}")
    Worker(app, options).run()


if __name__ == "__main__":
    main()
