# SPDX-License-Identifier: MIT OR Apache-2.0
"""The stored fields that a typed task's classes lack, and that pydantic therefore drops.

They are found by comparing the stored JSON with the value that was made of it, which also shows the
member of a union that was chosen. The same walk finds a value that two members fit."""
import collections
import dataclasses
import hashlib
import mmap
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import pydantic

from ._log import log
from ._rivals import Rivals, qualified_name

_SCHEMAS_WITH_FIELDS = ("model-fields", "dataclass-args", "typed-dict")
_MAX_REPORTS = 4096
_DIGEST_BYTES = 16
_MAX_PATH_LENGTH = 200
# The digests of what was reported, and then zeros. The forked processes of a worker share them.
_reported = mmap.mmap(-1, _MAX_REPORTS * _DIGEST_BYTES)


def _is_first_report(task: str, path: str) -> bool:
    digest = hashlib.blake2b(ascii((task, path)).encode(), digest_size=_DIGEST_BYTES).digest()
    for offset in range(0, len(_reported), _DIGEST_BYTES):
        if (found := _reported[offset:offset + _DIGEST_BYTES]) == digest:
            break
        if not any(found):
            _reported[offset:offset + _DIGEST_BYTES] = digest
            return True
    return False


def _aliases(schemas: Iterable[Any]) -> dict[str, list[list[Any]]]:
    """Where else pydantic looks for the value of a field with each name. Only the schema knows,
    since a plain dataclass inherits the alias generator of the model around it."""
    found = collections.defaultdict(list)
    for schema in schemas:
        if not isinstance(schema, Mapping) or schema.get("type") not in _SCHEMAS_WITH_FIELDS:
            continue
        fields = schema["fields"]
        for name, field in fields.items() if isinstance(fields, dict) else (
                (field["name"], field) for field in fields):
            if isinstance(alias := field.get("validation_alias"), str):
                found[name].append([alias])
            elif alias:  # a path, or a choice of paths
                found[name] += alias if isinstance(alias[0], list) else [alias]
    return dict(found)


class _Ambiguity(NamedTuple):
    path: str
    chosen: type
    other: type


_Finding = str | _Ambiguity  # the first is the path of a dropped field


class DroppedFields:
    """For one annotation, whose schema consists of `schemas`."""

    def __init__(self, schemas: list[Any]) -> None:
        self._aliases = _aliases(schemas)
        self._rivals = Rivals(schemas)

    def _by_stored_key(self, parts: Mapping[Any, Any]) -> dict[Any, Any]:
        """The parts under every key that may have supplied them."""
        aliased = {key: None if deeper else part for name, part in parts.items()
                   for key, *deeper in self._aliases.get(name, ())}
        return {**aliased, **parts}

    def _in_fields(self, stored: Mapping[str, Any], value: Any, names: Iterable[str],
                   path: str) -> Iterator[_Finding]:
        parts = self._by_stored_key({name: getattr(value, name, None) for name in names})
        extra = getattr(value, "__pydantic_extra__", None) or getattr(value, "__dict__", {})
        for key, part in stored.items():
            if key in parts:
                yield from self._find(part, parts[key], f"{path}.{key}")
            elif key not in extra:
                yield f"{path}.{key}"

    def _in_mapping(self, stored: Mapping[str, Any], value: Mapping[Any, Any],
                    path: str) -> Iterator[_Finding]:
        """Only a TypedDict drops keys. Those of other mappings are data, which no path shows."""
        if all(key in stored or key in self._aliases for key in value):
            parts = self._by_stored_key(value)
            yield from (f"{path}.{key}" for key in stored if key not in parts)
            pairs = [(part, parts[key]) for key, part in stored.items() if key in parts]
        else:  # the keys were converted, in sorted order
            pairs = list(zip(map(stored.get, sorted(stored)), value.values(), strict=False))
        for stored_part, part in pairs:
            yield from self._find(stored_part, part, f"{path}[]")

    def _in_items(self, stored: list[Any], value: Any, path: str) -> Iterator[_Finding]:
        if isinstance(value, (set, frozenset)) and len(set(map(type, value))) == 1:
            value = [next(iter(value))] * len(stored)  # their order is lost, so one stands for all
        if isinstance(value, (list, tuple, collections.deque)):
            for stored_item, item in zip(stored, value, strict=False):
                yield from self._find(stored_item, item, f"{path}[]")

    def _find(self, stored: Any, value: Any, path: str) -> Iterator[_Finding]:
        for other in self._rivals.other_readings(stored, value):
            if not any(isinstance(found, str) for found in self._in_value(stored, other, path)):
                yield _Ambiguity(path, type(value), type(other))
        yield from self._in_value(stored, value, path)

    def _in_value(self, stored: Any, value: Any, path: str) -> Iterator[_Finding]:
        if not isinstance(stored, (list, dict)):
            return
        if isinstance(value, pydantic.RootModel):
            yield from self._find(stored, value.root, path)
        elif isinstance(stored, list):
            yield from self._in_items(stored, value, path)
        elif isinstance(value, pydantic.BaseModel):
            yield from self._in_fields(stored, value, type(value).model_fields, path)
        elif dataclasses.is_dataclass(value):  # `fields` would leave out an InitVar
            yield from self._in_fields(stored, value, value.__dataclass_fields__, path)
        elif isinstance(value, Mapping):
            yield from self._in_mapping(stored, value, path)

    def report(self, task: str, name: str, stored: Any, value: Any) -> None:
        """Logs each once. It names no value, which may be a secret."""
        for found in dict.fromkeys(self._find(stored, value, name)):
            if not _is_first_report(task, str(found)):
                continue
            if isinstance(found, _Ambiguity):
                log.warning("%s of a job of %s is read as %s, but also fits %s, and the job does "
                            "not say which was meant; give each class a Literal field as a tag",
                            found.path[:_MAX_PATH_LENGTH], task, qualified_name(found.chosen),
                            qualified_name(found.other))
            else:
                log.warning("a job of %s has the field %s, which this process's type lacks and "
                            "ignores; if the field is new, restart this process with the new code",
                            task, found[:_MAX_PATH_LENGTH])
