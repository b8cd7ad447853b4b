# SPDX-License-Identifier: MIT OR Apache-2.0
"""The stored fields that a typed task's classes lack, and that pydantic therefore drops.

They are found by comparing the stored JSON with the value that was made of it, which also shows the
member of a union that was chosen."""
from __future__ import annotations

import collections
import dataclasses
import hashlib
import mmap
from collections.abc import Iterator, Mapping
from typing import Any

import pydantic

from ._log import log

_MAX_REPORTS = 4096
_DIGEST_BYTES = 16
_MAX_PATH_LENGTH = 200
# The digests of what was reported, and then zeros. The forked processes of a worker share them.
_reported = mmap.mmap(-1, _MAX_REPORTS * _DIGEST_BYTES)


def _alias_paths(field: Any) -> Iterator[list[Any]]:
    """Where pydantic looks for a field's value, apart from its name."""
    alias = getattr(field, "validation_alias", None) or getattr(field, "alias", None)
    for choice in getattr(alias, "choices", [alias]):
        if choice is not None:
            yield getattr(choice, "path", [choice])


def _in_fields(stored: Mapping[str, Any], value: Any, fields: Mapping[str, Any],
               path: str) -> Iterator[str]:
    parts: dict[str, Any] = {}  # by stored key
    for name, field in fields.items():
        for key, *deeper in [name], *_alias_paths(field):
            parts[key] = None if deeper else getattr(value, name, None)
    extra = getattr(value, "__pydantic_extra__", None) or getattr(value, "__dict__", {})
    for key, part in stored.items():
        if key in parts:
            yield from _dropped(part, parts[key], f"{path}.{key}")
        elif key not in extra:
            yield f"{path}.{key}"


def _in_mapping(stored: Mapping[str, Any], value: Mapping[Any, Any], path: str) -> Iterator[str]:
    """Only a TypedDict drops keys. Those of any other mapping are data, which no path shows."""
    if value.keys() <= stored.keys():
        yield from (f"{path}.{key}" for key in stored if key not in value)
        pairs = [(stored[key], part) for key, part in value.items()]
    else:  # the keys were converted, in sorted order
        pairs = list(zip((stored[key] for key in sorted(stored)), value.values()))
    for stored_part, part in pairs:
        yield from _dropped(stored_part, part, f"{path}[]")


def _dropped(stored: Any, value: Any, path: str) -> Iterator[str]:
    if isinstance(value, pydantic.RootModel):
        yield from _dropped(stored, value.root, path)
    elif isinstance(stored, list) and isinstance(value, (list, tuple, collections.deque)):
        for stored_item, item in zip(stored, value):
            yield from _dropped(stored_item, item, f"{path}[]")
    elif isinstance(stored, list) and isinstance(value, (set, frozenset)):
        if len(set(map(type, value))) == 1:  # their order is lost, so one stands for all
            yield from _dropped(stored, [next(iter(value))] * len(stored), path)
    elif not isinstance(stored, dict):
        return
    elif isinstance(value, pydantic.BaseModel):
        yield from _in_fields(stored, value, type(value).model_fields, path)
    elif dataclasses.is_dataclass(value):
        # In a plain dataclass, pydantic.Field is the default.
        fields = {name: field.default for name, field in value.__dataclass_fields__.items()}
        yield from _in_fields(stored, value,
                              {**fields, **getattr(value, "__pydantic_fields__", {})}, path)
    elif isinstance(value, Mapping):
        yield from _in_mapping(stored, value, path)


def _is_first_report(task: str, path: str) -> bool:
    digest = hashlib.blake2b(ascii((task, path)).encode(), digest_size=_DIGEST_BYTES).digest()
    for offset in range(0, len(_reported), _DIGEST_BYTES):
        if (found := _reported[offset:offset + _DIGEST_BYTES]) == digest:
            break
        if not any(found):
            _reported[offset:offset + _DIGEST_BYTES] = digest
            return True
    return False


def report_dropped_fields(task: str, name: str, stored: Any, value: Any) -> None:
    """Logs each once. It names no value, which may be a secret."""
    for path in dict.fromkeys(_dropped(stored, value, name)):
        if _is_first_report(task, path):
            log.warning("a job of %s has the field %s, which this process's type lacks and "
                        "ignores; if the field is new, restart this process with the new code",
                        task, path[:_MAX_PATH_LENGTH])
