# SPDX-License-Identifier: MIT OR Apache-2.0
"""Turns the findings of a scan into a warning or an exception."""

import os
import sys
import warnings
from collections.abc import Iterable
from types import FrameType
from typing import Any

from . import _varve
from ._native import Error


class DamageWarning(UserWarning):
    """A read with `partial` or `allow_gap` skipped damaged or missing data, so it may lack rows."""


# Python shows a warning once per source line by default, but each incomplete result deserves one.
warnings.filterwarnings("always", category=DamageWarning, append=True)


def first_loss(path: str | bytes, findings: Iterable[dict[str, Any]]) -> _varve.Error | None:
    """The first finding that can cost rows. A torn tail does not: every live store has one."""
    for finding in findings:
        damaged = finding["severity"] == "error" and finding["verdict"] != "torn"
        if not damaged and finding["code"] != "segment-gap":
            continue
        place = os.fsdecode(path)
        if "://" in place:
            place = place.partition("?")[0]  # a presigned query is a secret
        if isinstance(finding["file"], str) and finding["file"]:
            place = os.path.join(place, finding["file"])
        unknown = finding["verdict"] == "unknown"
        advice = b"see `varve verify`" if unknown else _varve.damage_advice(os.fsencode(path))
        error = Error(
            f"{place}: offset {finding['offset']}: {finding['code']}: {finding['message']}; "
            f"rows may be missing; {os.fsdecode(advice)}"
        )
        error.code, error.exit_code = ("unsupported", 3) if unknown else ("damaged", 2)
        error.path, error.offset, error.reason = place, finding["offset"], finding["code"]
        return error
    return None


def refuse_damage(path: str | bytes, findings: list[dict[str, Any]], option: str) -> None:
    """Raises the first damage, where the native module does not. `option` lets the read pass it."""
    if error := first_loss(path, (one for one in findings if one["severity"] == "error")):
        error.args = (f"{error}; {option}=True reads the intact rows",)
        raise error


def refuse_open_gap(path: str, findings: list[dict[str, Any]]) -> None:
    """Likewise for the first open gap."""
    for finding in findings:
        if finding.get("kind") == "open-gap":
            error = Error(
                f"{path}: the answer depends on an open gap, which `varve gaps` lists: "
                f"{finding['message']}; allow_gap=True answers without those records"
            )
            error.code, error.exit_code = "damaged", 2
            error.path, error.reason = path, finding["code"]
            raise error


def _warn_caller(text: str, category: type[Warning]) -> None:
    level = 1
    frame: FrameType | None = sys._getframe()
    while frame is not None and frame.f_globals.get("__package__") == __package__:
        level, frame = level + 1, frame.f_back
    warnings.warn(text, category, stacklevel=level)


def advise(findings: list[dict[str, Any]]) -> None:
    """Warns of an option that had no effect, and of a lookup that was slow or may be mistaken."""
    for finding in findings:
        if finding["code"] in ("unused-option", "no-index", "key-is-frame", "number-dropped"):
            _warn_caller(finding["message"], UserWarning)


def warn_of_early_end(findings: list[dict[str, Any]]) -> None:
    """For a strict statement or export, which ends at its first fault, even at a torn tail."""
    if any(finding["verdict"] == "torn" for finding in findings):
        _warn_caller(
            "with strict=True, reading ended at a torn tail, so intact rows may be missing; try "
            "again if the store is being written, and otherwise run `varve repair`",
            UserWarning,
        )


def report(path: str | bytes, findings: list[dict[str, Any]], strict: bool) -> bool:
    """Raises the first loss if `strict`, else warns about it. Returns whether there was one."""
    advise(findings)
    error = first_loss(path, findings)
    if error is None:
        return False
    if strict:
        raise error
    _warn_caller(str(error), DamageWarning)
    return True
