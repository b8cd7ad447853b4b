# SPDX-License-Identifier: MIT OR Apache-2.0
"""The arguments of a call by name, as a job stores them, and back again."""
import inspect
from collections.abc import Mapping, Sequence
from typing import Any

from ._values import Message


class Parameters:
    """Those of the function of the task `name`."""

    def __init__(self, name: str, signature: inspect.Signature) -> None:
        self._name, self._signature = name, signature
        parameters = signature.parameters.values()
        self._is_plain = all(one.kind in (one.POSITIONAL_OR_KEYWORD, one.KEYWORD_ONLY)
                             for one in parameters)
        self._positional = [one.name for one in parameters if one.kind is not one.KEYWORD_ONLY]
        self._required = {one.name for one in parameters if one.default is one.empty}
        self._names = set(signature.parameters)

    def by_name(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message:
        """Raises TypeError if they do not fit."""
        if self._is_plain:  # `bind` would be the dearest step of an enqueue
            named = dict(zip(self._positional, args, strict=False))
            named.update(kwargs)
            if (len(named) == len(args) + len(kwargs)
                    and self._required <= named.keys() <= self._names):
                return named
        return self._bound(args, kwargs)

    def _bound(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Message:
        try:
            bound = self._signature.bind(*args, **kwargs)
        except TypeError as error:
            raise TypeError(f"{self._name}: {error}") from None
        named: Message = {}
        for name, value in bound.arguments.items():
            if self._signature.parameters[name].kind is not inspect.Parameter.VAR_KEYWORD:
                named[name] = value
            elif taken := value.keys() & self._names - {name}:
                raise TypeError(f"{self._name}: the keyword {taken.pop()} names another parameter")
            else:
                named.update(value)
        return named

    def take_positional(self, named: Message) -> list[Any]:
        """Removes the arguments from `named` that are passed by position."""
        args: list[Any] = []
        for name, parameter in self._signature.parameters.items():
            if name not in named or parameter.kind > parameter.VAR_POSITIONAL:
                break
            value = named.pop(name)
            args += value if parameter.kind is parameter.VAR_POSITIONAL else [value]
        return args
