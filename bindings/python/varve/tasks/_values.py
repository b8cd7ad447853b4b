# SPDX-License-Identifier: MIT OR Apache-2.0
"""The values that a job can store, checked where the caller can still see the mistake."""
import annotationlib
import datetime
import inspect
import json
import math
from collections.abc import Callable
from typing import Any

Message = dict[str, Any]
Duration = float | datetime.timedelta  # a number counts seconds

_MAX_DEPTH = 30  # the server's limit for arguments
_MAX_ARGUMENT_JSON_BYTES = 512 << 10
_ALWAYS_STORED_BYTES = 256 << 10  # arguments of this size in the store may have more JSON
REFERENCE_ADVICE = "store the data elsewhere, and pass a reference to it"
_MAX_SECONDS = 100 * 365 * 86_400
_TYPED_ADVICE = "annotate its type and set typed=True in the task or the App"
_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def milliseconds(name: str, duration: Duration) -> int:
    seconds = duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration
    if not isinstance(seconds, (int, float)):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {duration!r}")
    if not 0 <= seconds <= _MAX_SECONDS:
        raise ValueError(f"{name} must be from 0 to 100 years, not {duration!r}")
    return round(seconds * 1000)


def signature_of(function: Callable[..., Any], follow_wrapped: bool = False) -> inspect.Signature:
    """Evaluates no annotation, which may name something that only a type checker imports."""
    return inspect.signature(function, follow_wrapped=follow_wrapped,
                             annotation_format=annotationlib.Format.STRING)


def check_json(name: str, value: Any, depth: int = 1) -> int:
    """Refuses what JSON cannot represent, and the keys that it would silently turn into text.
    Returns the value's size in the store: a tag, and a number or a length of 4 bytes."""
    if depth > _MAX_DEPTH:
        raise ValueError(f"{name} is nested more than {_MAX_DEPTH} levels deep")
    if isinstance(value, str):
        return 5 + len(value.encode())
    if value is None or isinstance(value, bool):
        return 1
    if isinstance(value, (int, float)):
        if not (-2**63 <= value < 2**64 if isinstance(value, int) else math.isfinite(value)):
            raise ValueError(f"{name} has a number that is not finite or does not fit in 64 bits")
        return 9
    if isinstance(value, (dict, frozendict)):
        for key in value:
            if not isinstance(key, str):
                raise TypeError(f"{name} has the key {key!r}, but the keys of JSON are text; "
                                f"for other keys, {_TYPED_ADVICE}")
        value = [*value, *value.values()]
    if not isinstance(value, (list, tuple)):
        raise TypeError(f"{name} has a value of type {type(value).__name__}, which is not JSON; "
                        f"use text, numbers, booleans, None, lists and dicts, or {_TYPED_ADVICE}")
    return 5 + sum(check_json(name, item, depth + 1) for item in value)


def check_arguments(task: str, named: Message) -> None:
    size = 5
    for name, value in named.items():
        size += 5 + len(name.encode()) + check_json(f"{name} of {task}", value, 2)
    if size > _ALWAYS_STORED_BYTES and len(encode(named)) > _MAX_ARGUMENT_JSON_BYTES:
        raise ValueError(f"the arguments of {task} exceed 512 KiB of JSON; {REFERENCE_ADVICE}")


def encode(value: Any) -> bytes:
    return _ENCODER.encode(value).encode()
