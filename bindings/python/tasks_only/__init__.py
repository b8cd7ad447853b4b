# SPDX-License-Identifier: MIT OR Apache-2.0
"""Varve without compiled code. It has only `varve.tasks`, for machines that enqueue or run the
jobs of a server elsewhere."""

# The build fills in both.
__version__ = "@VERSION@"
_FULL_WHEEL_NAMES = "@NAMES@"


def version() -> str:
    """The version of the package, as MAJOR.MINOR.PATCH."""
    return __version__


def _needs_full_wheel(what: str) -> ImportError:
    return ImportError(
        f"{what} needs Varve's full wheel, and the installed one has only varve.tasks; build the "
        "full wheel with `pip wheel .` in the root of Varve's source, and install it with "
        "--force-reinstall", name=__name__)


def __getattr__(name: str) -> object:
    # `from varve import Log` would replace the message of an AttributeError.
    if name in _FULL_WHEEL_NAMES.split():
        raise _needs_full_wheel(f"varve.{name}")
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
