# SPDX-License-Identifier: MIT OR Apache-2.0
"""The arguments and results of typed tasks: JSON in the store, and objects in the program.

Only a function's annotations choose classes. pydantic converts in both directions, but its round
trip can silently change a value, so each value is stored in the first form that returns intact:

1. Without the fields that are unset, by alias or else by name. Only if their defaults are
   constants, since a factory that gives the same value now may not do so in the worker.
2. With every field, and the paths of the unset ones under the key `varve:unset`. That also
   preserves a default that was changed in place, and the tag of a union.
3. The same, but without the fields that still have a constant default and are no tags. pydantic
   does not validate defaults, so one such as `price: Decimal = 0` survives only by being left out.
"""
import annotationlib
import collections
import contextlib
import dataclasses
import datetime
import decimal
import enum
import functools
import inspect
import json
import pathlib
import types
import typing
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ._values import Message, check_json, signature_of

try:
    import pydantic
except ImportError as error:
    raise ImportError("typed=True needs pydantic: pip install 'pydantic>=2.14'") from error
if [int(part) for part in pydantic.VERSION.split(".")[:2]] < [2, 14]:
    raise ImportError("typed=True needs a newer pydantic: pip install 'pydantic>=2.14'")

import pydantic_core

from ._declared import Declared
from ._dropped import DroppedFields
from ._rivals import qualified_name

_UNSET, _VALUE = "varve:unset", "varve:value"  # the second wraps a value that is not an object
_RESULT = "return"  # its key among the annotations
_POSITIONAL = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)
_CONSTANTS = (type(None), str, bytes, int, float, decimal.Decimal, enum.Enum, datetime.timedelta)
_COLLECTIONS = (list, tuple, set, frozenset, dict, frozendict)
_HARMLESS_CHANGES = ((int, float), (frozendict, dict))  # of a value's class
type _Validator = pydantic.TypeAdapter[Any] | pydantic_core.SchemaValidator
_UNDECLARED = Declared(lambda: [Any])
_UNTYPED = (inspect.Parameter.empty, typing.NoReturn, typing.Never)


def _parts(value: Any) -> Mapping[Any, Any] | None:
    """What a value consists of; None if it is compared as a whole."""
    if isinstance(value, pydantic.BaseModel):
        fields = {name: vars(value).get(name) for name in type(value).model_fields}
        return {**fields, **(value.__pydantic_private__ or {}), **(value.model_extra or {})}
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name, None) for field in dataclasses.fields(value)}
    if isinstance(value, (list, tuple, collections.deque)):
        return dict(enumerate(value))
    if isinstance(value, (set, frozenset)):
        return {part: part for part in value}
    return value if isinstance(value, Mapping) else None


def _models(value: Any, path: str = "") -> Iterator[tuple[str, pydantic.BaseModel]]:
    if isinstance(value, pydantic.BaseModel):
        yield path, value
    for key, part in (_parts(value) or {}).items():
        yield from _models(part, f"{path}{key}.")


def _unset_fields(value: Any) -> dict[str, Any]:
    """The FieldInfo of each, by its path."""
    return {path + name: field for path, model in _models(value)
            for name, field in type(model).model_fields.items()
            if name not in model.model_fields_set}


def _has_constant_default(field: Any) -> bool:
    if field.default_factory is not None:
        return field.default_factory in _COLLECTIONS
    return isinstance(field.default, _CONSTANTS) or (
        type(field.default) in _COLLECTIONS and not field.default)


def _is_constant(value: Any) -> bool:
    if type(value) in _COLLECTIONS:
        return all(map(_is_constant, value.items() if isinstance(value, Mapping) else value))
    return isinstance(value, (*_CONSTANTS, pathlib.PurePath))


def _is_tag(annotation: Any, default: Any) -> bool:
    if isinstance(annotation, str):  # as a dataclass may have it
        return "Literal[" in annotation
    return (typing.get_origin(annotation) is typing.Literal
            and default in typing.get_args(annotation))


def _untouched_constants(value: Any) -> Iterator[str]:
    """The fields of a model or a dataclass that the third form leaves out."""
    if isinstance(value, pydantic.BaseModel):
        fields = [(name, field, field.annotation)
                  for name, field in type(value).model_fields.items()
                  if name not in value.model_fields_set]
    elif dataclasses.is_dataclass(value) and not isinstance(value, type):
        fields = [(field.name, field, field.type) for field in dataclasses.fields(value)]
    else:
        return
    for name, field, annotation in fields:
        factory = field.default_factory
        default = factory() if factory in _COLLECTIONS else field.default
        if (_is_constant(default) and not _is_tag(annotation, default)
                and _change(default, getattr(value, name, None), name) is None):
            yield name


def _omissions(value: Any) -> dict[Any, Any]:
    """The untouched constants at every depth, as pydantic's `exclude` takes them."""
    if isinstance(value, pydantic.RootModel):
        return _omissions(value.root)
    if isinstance(value, (set, frozenset)):  # its items cannot be named
        return {}
    inner = {key: found for key, part in (_parts(value) or {}).items()
             if (found := _omissions(part))}
    return {**inner, **dict.fromkeys(_untouched_constants(value), True)}


def _forms(value: Any, unset: Mapping[str, Any]) -> Iterator[tuple[list[str], dict[Any, Any]]]:
    """For each form that applies, the paths to list as unset and the fields to leave out."""
    if all(map(_has_constant_default, unset.values())):
        yield [], {}
    if unset:
        yield list(unset), {}
    if omit := _omissions(value):
        yield list(unset), omit


def _is_converted_default(model: Any, name: Any, back: Any) -> bool:
    """Whether a factory has made a value of another class than its field's, as uuid4 does for a
    `str`, and it only arrives as the field's class."""
    field = type(model).model_fields.get(name) if isinstance(model, pydantic.BaseModel) else None
    if field is None or field.default_factory is None or name in model.model_fields_set:
        return False
    sent = getattr(model, name)
    return (type(sent) is not type(back) and _parts(sent) is None
            and str(sent.value if isinstance(sent, enum.Enum) else sent) == str(back))


def _is_equal(sent: Any, back: Any) -> bool:
    if isinstance(sent, datetime.datetime):
        # Python takes a time in the repeated hour of autumn for unequal to any in another zone.
        return ((sent.replace(tzinfo=None), sent.utcoffset())
                == (back.replace(tzinfo=None), back.utcoffset()))
    return bool(sent == back)


def _change(sent: Any, back: Any, path: str, declared: Declared = _UNDECLARED) -> str | None:
    """The first difference. It names no value, which may be a secret. `==` alone would not do: it
    ignores some fields, and takes an enum for its number."""
    if (type(back) is not type(sent) and (type(sent), type(back)) not in _HARMLESS_CHANGES
            and not declared.allows(sent, back)):
        names = [type(back).__name__, type(sent).__name__]
        if names[0] == names[1]:
            names = [qualified_name(type(back)), qualified_name(type(sent))]
        return f"{path} would arrive as {names[0]} instead of {names[1]}"
    parts, others = _parts(sent), _parts(back)
    if parts is None or others is None:
        return None if _is_equal(sent, back) else f"{path} would arrive with another value"
    keys = {key: key for key in others}
    if parts.keys() != keys.keys() or (
            isinstance(sent, collections.OrderedDict) and list(parts) != list(keys)):
        return f"{path} would arrive with other items"
    for key, part in parts.items():
        where = f"{path}.{key}" if isinstance(key, (str, int)) else f"an item of {path}"
        found = (_change(key, keys[key], f"a key of {path}", declared.part(sent, key, is_key=True))
                 or _change(part, others[key], where, declared.part(sent, key)))
        if found and not _is_converted_default(sent, key, others[key]):
            return found
    if isinstance(sent, pydantic.BaseModel) and sent.model_fields_set != back.model_fields_set:
        return f"{path} would arrive with other fields set"
    return None


def _explain(error: Exception) -> str:
    """pydantic's own text would repeat the value."""
    if not isinstance(error, pydantic.ValidationError):
        return str(error)
    return "; ".join(f"{'.'.join(map(str, one['loc']))}: {one['msg']}".removeprefix(": ")
                     for one in error.errors()[:3])


def _schema_parts(schema: Any) -> Iterator[Any]:
    """All of them, except default values. The schema of a type with `defer_build` or a forward
    reference is a Mapping but no dict, and reading it makes pydantic build it."""
    yield schema
    if isinstance(schema, Mapping):
        has_value = schema.get("type") == "default"  # elsewhere, that key may be a field's name
        schema = [part for key, part in schema.items() if not (has_value and key == "default")]
    for part in schema if isinstance(schema, (list, tuple)) else ():
        yield from _schema_parts(part)


def _reads_clock(schema: Any) -> bool:
    """Whether it is that of a FutureDatetime, a PastDate or the like."""
    return (isinstance(schema, Mapping) and schema.get("type") in ("date", "datetime")
            and "now_op" in schema)


def _without_clock(schema: Any) -> Any:
    if type(schema) in (list, tuple):
        return type(schema)(map(_without_clock, schema))
    if not isinstance(schema, Mapping):
        return schema
    has_value = schema.get("type") == "default"
    return {key: part if has_value and key == "default" else _without_clock(part)
            for key, part in schema.items() if not (key == "now_op" and _reads_clock(schema))}


def _validator_without_clock(schema: Any) -> pydantic_core.SchemaValidator:
    # By default, pydantic would take each model's own validator, with its constraints.
    return pydantic_core.SchemaValidator(_without_clock(schema), _use_prebuilt=False)


def _is_wrapped(stored: Any) -> bool:
    return isinstance(stored, dict) and isinstance(stored.get(_UNSET), list)


def _content(wrapped: Message) -> Any:
    return wrapped.get(_VALUE, {key: part for key, part in wrapped.items() if key != _UNSET})


def _validate(validator: _Validator, name: str, stored: Any) -> Any:
    try:
        # The store sorts the keys. A field with a `validation_alias` can be read back only by name.
        return validator.validate_json(json.dumps(stored, sort_keys=True), by_name=True)
    except pydantic.ValidationError as error:
        raise TypeError(f"{name}: {_explain(error)}") from None


def _unwrap(validator: _Validator, name: str, stored: Message) -> Any:
    unset = set(map(str, stored[_UNSET]))
    value = _validate(validator, name, _content(stored))
    for path, model in _models(value):
        model.model_fields_set.difference_update(
            [field for field in model.model_fields_set if path + field in unset])
    return value


def _decode(validator: _Validator, name: str, stored: Any) -> Any:
    if not _is_wrapped(stored):
        return _validate(validator, name, stored)
    # The second form is only for values with models. In any other, its keys are the caller's.
    with contextlib.suppress(TypeError):
        if any(_models(value := _unwrap(validator, name, stored))):
            return value
    with contextlib.suppress(TypeError):
        if not any(_models(value := _validate(validator, name, stored))):
            return value
    return _unwrap(validator, name, stored)  # the annotation has changed; this may explain how


class _Codec:
    """For one annotation. Its methods raise TypeError, with `name` for the value."""

    def __init__(self, annotation: Any) -> None:
        self._adapter: pydantic.TypeAdapter[Any] = pydantic.TypeAdapter(annotation)
        parts = list(_schema_parts(self._adapter.core_schema))
        if any(inspect.isfunction(part) and part.__name__ == "import_string" for part in parts):
            raise TypeError("ImportString would let a stored job choose what is imported")
        self.dropped = DroppedFields(parts)
        self._declared = Declared(lambda: [annotation])
        # A time that was in the future when it was stored may have passed when it is read.
        self._reader: _Validator = self._adapter
        if any(map(_reads_clock, parts)):
            self._reader = _validator_without_clock(self._adapter.core_schema)

    def decode(self, name: str, stored: Any) -> Any:
        return _decode(self._reader, name, stored)

    def check(self, name: str, stored: Any) -> Any:
        """As `decode`, for a value that is about to be stored."""
        return _decode(self._adapter, name, stored)

    def _dump(self, value: Any, by_alias: bool, unset: list[str], omit: dict[Any, Any]) -> Any:
        stored = json.loads(self._adapter.dump_json(
            value, by_alias=by_alias, exclude_unset=not unset, exclude=omit or None,
            round_trip=True, warnings=False))
        if not unset:
            return stored
        return {**(stored if isinstance(stored, dict) else {_VALUE: stored}), _UNSET: unset}

    def encode(self, name: str, value: Any) -> Any:
        try:
            unset = _unset_fields(value)
        except RecursionError:
            raise TypeError(f"{name} contains itself") from None
        for paths, omit in _forms(value, unset):
            for by_alias in True, False:
                try:
                    stored = self._dump(value, by_alias, paths, omit)
                    problem = _change(value, self.check(name, stored), name, self._declared)
                except TypeError as error:
                    problem = str(error)
                except ValueError as error:  # pydantic cannot write the value at all
                    problem = f"{name}: {_explain(error)}"
                if problem is None:
                    return stored
        raise TypeError(problem)


class Signature:
    """The annotations of a task's function. Each is evaluated when it is first needed, because it
    may name a class that is defined after the task. Parameters without one stay JSON."""

    def __init__(self, task: str, function: Callable[..., Any]) -> None:
        self._task, self._outer = task, signature_of(function).parameters
        # A decorator's (*args, **kwargs) stand for the parameters of the function that it wraps.
        inner = signature_of(function, follow_wrapped=True)
        self._inner, self._returns = inner.parameters, inner.return_annotation
        self._function = inspect.unwrap(function)
        self._codecs: dict[str, _Codec | None] = {}

    def _evaluate(self, name: str, annotation: Any) -> Any:
        function: Any = self._function
        while isinstance(function, functools.partial):
            function = inspect.unwrap(function.func)
        if inspect.isfunction(function):
            # Unlike text, this format finds the names of an enclosing function.
            annotation = annotationlib.get_annotations(
                function, format=annotationlib.Format.FORWARDREF).get(name, annotation)
        holder = types.SimpleNamespace(__annotations__={name: annotation})
        return typing.get_type_hints(holder, getattr(function, "__globals__", {}),
                                     include_extras=True)[name]

    def _codec(self, name: str) -> _Codec | None:
        if name not in self._codecs:
            annotation = self._returns if name == _RESULT else self._inner[name].annotation
            try:
                if annotation is not inspect.Parameter.empty:
                    annotation = self._evaluate(name, annotation)
                self._codecs[name] = (None if any(annotation is one for one in _UNTYPED)
                                      else _Codec(annotation))
            except (NameError, AttributeError, TypeError, pydantic.PydanticUserError) as error:
                raise TypeError(
                    f"the annotation of {'the result' if name == _RESULT else name} of {self._task}"
                    f" cannot be used ({str(error).splitlines()[0]}); name a type that pydantic "
                    "supports and that is imported at run time, or set typed=False") from None
        return self._codecs[name]

    def _variadic(self, kind: object) -> _Codec | None:
        names = [name for name, parameter in self._inner.items() if parameter.kind is kind]
        return self._codec(names[0]) if names else None

    def _codecs_of_rest(self, count: int) -> Sequence[_Codec | None]:
        """For the items of the function's *args."""
        unnamed = [name for name, parameter in self._inner.items()
                   if parameter.kind in _POSITIONAL and name not in self._outer]
        return [self._codec(unnamed[position]) if position < len(unnamed)
                else self._variadic(inspect.Parameter.VAR_POSITIONAL) for position in range(count)]

    def _convert(self, named: Message, convert: Callable[[_Codec, str, Any], Any]) -> Message:
        converted = dict(named)
        for name, value in named.items():
            if name in self._outer and self._outer[name].kind is inspect.Parameter.VAR_POSITIONAL:
                codecs = self._codecs_of_rest(len(value))
                converted[name] = [convert(codec, name, item) if codec else item
                                   for codec, item in zip(codecs, value, strict=True)]
            elif codec := (self._codec(name) if name in self._inner
                           else self._variadic(inspect.Parameter.VAR_KEYWORD)):
                converted[name] = convert(codec, name, value)
        return converted

    def check(self) -> None:
        """Raises TypeError for an annotation that every job needs, and that cannot be used."""
        self.check_result()
        for name, parameter in self._outer.items():
            if name in self._inner and parameter.default is parameter.empty:
                self._codec(name)

    def check_result(self) -> None:
        """Raises TypeError for an annotation that would fail a job after its work."""
        self._codec(_RESULT)

    def _encode(self, codec: _Codec, name: str, value: Any) -> Any:
        try:
            return codec.encode(name, value)
        except TypeError as error:
            raise TypeError(f"{self._task} cannot store a value intact ({error}); it must have "
                            "the annotated class and return unchanged from JSON") from None

    def encode_arguments(self, named: Message) -> Message:
        self.check_result()
        return self._convert(named, self._encode)

    def _decode(self, codec: _Codec, name: str, stored: Any) -> Any:
        value = codec.decode(f"the result does not fit {self._task}" if name == _RESULT else name,
                             stored)
        content = _content(stored) if _is_wrapped(stored) and any(_models(value)) else stored
        codec.dropped.report(self._task, "result" if name == _RESULT else name, content, value)
        return value

    def decode_arguments(self, named: Message) -> Message:
        return self._convert(named, self._decode)

    def encode_result(self, value: Any) -> Any:
        if (codec := self._codec(_RESULT)) is None:
            return value
        try:
            return self._encode(codec, "the result", value)
        except TypeError as refusal:
            # The work is done, so JSON that fits the annotation, such as a dict for a model, is
            # stored as it is.
            try:
                check_json("the result", value)
                codec.check("the result", value)
            except (TypeError, ValueError):
                raise refusal from None
            return value

    def decode_result(self, stored: Any) -> Any:
        """None stays None: it is also the result of a run whose exception a context suppressed."""
        codec = None if stored is None else self._codec(_RESULT)
        return self._decode(codec, _RESULT, stored) if codec else stored
