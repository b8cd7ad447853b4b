# SPDX-License-Identifier: MIT OR Apache-2.0
"""A job's lock, expiry and timeout, as the options of a request."""
import contextlib
import datetime
import inspect
import re
import string
from collections.abc import Mapping, Sequence
from typing import Any

from ._values import Duration, Message, milliseconds

_MAX_LOCK_BYTES = 255
_MAX_TIMEOUT_MS = 86_400_000
_TIMESTAMP_LIKE_MS = 30 * 365 * 86_400_000


def timeout_ms(timeout: Duration) -> int:
    if not 1 <= (ms := milliseconds("timeout", timeout)) <= _MAX_TIMEOUT_MS:
        raise ValueError("timeout must be from 1 ms to 24 hours")
    return ms


def checked_lock(key: str) -> str:
    if not isinstance(key, str):
        raise TypeError(f"lock must be a key as text, not {key!r}")
    if not 0 < len(key.encode()) <= _MAX_LOCK_BYTES or "\0" in key:
        raise ValueError(f"a lock has 1 to {_MAX_LOCK_BYTES} bytes, unlike {key[:300]!r}")
    return key


def expiry_ms(expires: Duration) -> int:
    """Seconds since 1970 would pass for a duration, and the job would never expire."""
    with contextlib.suppress(ValueError):  # its message has the limit of other durations
        if (ms := milliseconds("expires", expires)) < _TIMESTAMP_LIKE_MS:
            return ms
    raise ValueError(f"expires as a duration must be at least 0 and below 30 years, not "
                     f"{expires!r}; for a point in time, pass a datetime to `using`")


def expiry_options(expires: Duration | datetime.datetime) -> Message:
    if isinstance(expires, datetime.datetime):
        return {"expires_ms": None, "expires_at": max(round(expires.timestamp() * 1000), 0)}
    return {"expires_ms": expiry_ms(expires), "expires_at": None}


class LockPattern:
    """Makes a key such as "user-7" from "user-{user_id}" and the arguments of a call."""

    def __init__(self, pattern: str, task: str, signature: inspect.Signature) -> None:
        self._pattern, self._task, self._signature = checked_lock(pattern), task, signature
        parameters = signature.parameters
        self._keywords = next((name for name, one in parameters.items()
                               if one.kind is one.VAR_KEYWORD), None)
        try:
            fields = [field for _, field, _, _ in string.Formatter().parse(pattern)]
        except ValueError as error:
            raise ValueError(f"the lock {pattern!r} of {task} is malformed: {error}") from None
        for field in fields:
            name = re.split(r"[.[]", field or "")[0]
            if field is not None and name not in parameters and not (
                    self._keywords and name.isidentifier()):
                raise ValueError(f"the lock {pattern!r} names {{{field}}}, which is not a "
                                 f"parameter of {task}")

    def key(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> str:
        try:
            bound = self._signature.bind(*args, **kwargs)
            bound.apply_defaults()
            named = bound.arguments
            key = self._pattern.format_map({**named.get(self._keywords or "", {}), **named})
        except (AttributeError, LookupError, TypeError, ValueError) as error:
            raise TypeError(f"the arguments of {self._task} do not fit its lock "
                            f"{self._pattern!r} ({type(error).__name__}: {error})") from None
        return checked_lock(key)
