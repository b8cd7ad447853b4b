# SPDX-License-Identifier: MIT OR Apache-2.0
"""The unit in which checks are chosen, run and recorded."""

import dataclasses
import os
import pathlib

from baseline import ROOT

SHARED = pathlib.Path(os.environ.get("VARVE_SHARED_DIR") or ROOT.parent / "shared").absolute()


@dataclasses.dataclass(frozen=True)
class Need:
    """A build or an installation that several parts share. A run makes it once."""

    command: str
    minutes: float = 0


@dataclasses.dataclass(frozen=True)
class Part:
    """A shell command, run in the repository's root, that passes if it exits with 0."""

    name: str  # CHECK or CHECK:PART
    command: str
    # The files and folders under the check, with its own tests.
    paths: tuple[str, ...] = ()
    # Processor minutes on a slow machine, without the needs. CI never chooses a part with None.
    minutes: float | None = None
    needs: tuple[Need, ...] = ()
    needs_shared: bool = False  # it has nothing to check without the optional fixtures

    @property
    def check(self) -> str:
        return self.name.partition(":")[0]

    @property
    def lacks_shared(self) -> bool:
        return self.needs_shared and not SHARED.is_dir()

    def covers(self, file: str) -> bool:
        return any(file == path or file.startswith(f"{path}/") for path in self.paths)
