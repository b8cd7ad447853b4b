# SPDX-License-Identifier: MIT OR Apache-2.0
"""What an annotation declares for each part of a value.

A part may arrive as another class only if its own annotation asks for no more: an enum's member as
the `str` that it is, or a tuple as a list for a `Sequence`. Under `Any`, or in a union that names
the part's class, the same change would lose something."""
import collections.abc
import enum
import typing
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import pydantic

_ABSTRACT = (collections.abc.Sequence, collections.abc.MutableSequence, collections.abc.Set,
             collections.abc.MutableSet, collections.abc.Mapping, collections.abc.MutableMapping)


def _alternatives(annotation: Any) -> Iterator[Any]:
    """The members of a union, without what only names or constrains them."""
    origin, arguments = typing.get_origin(annotation), typing.get_args(annotation)
    if origin is typing.Annotated:
        yield from _alternatives(arguments[0])
    elif origin is typing.Union:
        for member in arguments:
            yield from _alternatives(member)
    elif origin is typing.Literal:
        yield from map(type, arguments)
    elif hasattr(annotation, "__supertype__"):  # a NewType
        yield from _alternatives(annotation.__supertype__)
    elif hasattr(annotation, "__value__"):  # from a `type` statement
        yield from _alternatives(annotation.__value__)
    else:
        yield annotation


def _field_annotation(owner: Any, name: Any) -> Any:
    """Of a model, a dataclass, a NamedTuple or a TypedDict; Any if it is not known."""
    if issubclass(owner, pydantic.BaseModel):
        return owner.model_fields[name].annotation if name in owner.model_fields else Any
    try:
        return typing.get_type_hints(owner).get(
            owner._fields[name] if hasattr(owner, "_fields") else name, Any)
    except (NameError, TypeError):
        return Any


def _part_annotations(annotation: Any, whole: Any, key: Any, is_key: bool) -> Iterator[Any]:
    """Nothing if `whole` belongs to another member of a union."""
    kind, arguments = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if kind is Any or not isinstance(kind, type):
        yield Any
    elif issubclass(kind, dict) and hasattr(kind, "__total__"):  # a TypedDict
        yield str if is_key else _field_annotation(kind, key)
    elif not isinstance(whole, (dict, frozendict) if kind is dict else kind):
        return
    elif kind.__module__ not in ("builtins", "collections", "collections.abc"):
        yield _field_annotation(type(whole), key)
    elif kind is tuple and arguments and arguments[-1] is not Ellipsis:
        yield from arguments[key:key + 1]
    elif arguments:
        yield arguments[-1 if isinstance(whole, Mapping) and not is_key else 0]
    else:
        yield Any


class Declared:
    """The annotations of one part of a value. Few parts need them, so they are found on demand."""

    def __init__(self, find: Callable[[], Iterable[Any]]) -> None:
        self._find = find

    def _members(self) -> list[Any]:
        return [member for annotation in self._find() for member in _alternatives(annotation)]

    def part(self, whole: Any, key: Any, is_key: bool = False) -> Declared:
        """For the item of `whole` under `key`, or with `is_key` for that key itself."""
        return Declared(lambda: [found for member in self._members()
                                 for found in _part_annotations(member, whole, key, is_key)])

    def allows(self, sent: Any, back: Any) -> bool:
        """Whether `sent` may arrive as the class of `back`, which is another than its own."""
        kinds = [typing.get_origin(member) or member for member in self._members()]
        if any(kind in (Any, object, type(sent)) or not isinstance(kind, type) for kind in kinds):
            return False
        if isinstance(sent, enum.Enum):
            return type(back) in kinds and isinstance(sent, (str, bytes, int, float))
        return any(kind in _ABSTRACT and isinstance(sent, kind) and isinstance(back, kind)
                   for kind in kinds)
