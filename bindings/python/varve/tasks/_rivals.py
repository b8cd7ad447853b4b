# SPDX-License-Identifier: MIT OR Apache-2.0
"""The classes that share a union without a tag. A job's JSON does not name its class, so after such
a union has changed, pydantic may choose another class than the one that was enqueued."""
import collections
import functools
import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import pydantic

_SCHEMAS_OF_CLASSES = ("model", "dataclass")


def qualified_name(cls: type) -> str:
    return f"{cls.__module__}.{cls.__qualname__}"


def _class_of(choice: Any, by_reference: Mapping[str, Any]) -> type | None:
    schema = choice[0] if isinstance(choice, tuple) else choice  # it may have a label
    if schema.get("type") == "definition-ref":
        schema = by_reference.get(schema["schema_ref"], {})
    while schema.get("type") not in _SCHEMAS_OF_CLASSES:
        if not str(schema.get("type")).startswith("function-") or "schema" not in schema:
            return None
        schema = schema["schema"]  # inside a validator
    cls: type = schema["cls"]
    return cls


@functools.cache
def _adapter(cls: type) -> pydantic.TypeAdapter[Any]:
    return pydantic.TypeAdapter(cls)


class Rivals:
    """For one annotation, whose schema consists of `schemas`."""

    def __init__(self, schemas: Iterable[Any]) -> None:
        mappings = [schema for schema in schemas if isinstance(schema, Mapping)]
        by_reference = {schema["ref"]: schema for schema in mappings
                        if isinstance(schema.get("ref"), str)}
        self._rivals: dict[type, dict[type, None]] = collections.defaultdict(dict)
        for union in (schema for schema in mappings if schema.get("type") == "union"):
            classes = [cls for choice in union.get("choices", ())
                       if (cls := _class_of(choice, by_reference))]
            for cls in classes:
                self._rivals[cls].update(dict.fromkeys(one for one in classes if one is not cls))

    def other_readings(self, stored: Any, value: Any) -> Iterator[Any]:
        """What the rivals of the value's class make of the same JSON."""
        for rival in self._rivals.get(type(value), ()):
            try:
                reading = _adapter(rival).validate_json(json.dumps(stored))
            except Exception:  # a validator may raise anything, and the job does not need this one
                continue
            yield reading
