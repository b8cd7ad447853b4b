# SPDX-License-Identifier: MIT OR Apache-2.0
"""Models that differ from their jobs, their defaults, and what type checkers infer. See `web`."""
import dataclasses
import decimal
import enum
import json
import re
import sys
import typing
import unittest
import uuid

import pydantic
from application import Application
from pydantic import BaseModel, Field, ImportString
from pydantic.alias_generators import to_camel
from served import PATIENCE_S

# isort: split
from varve.tasks import App

OLD_SHOP = """
import dataclasses, typing, uuid
from pydantic import AliasChoices, AliasPath, BaseModel, Field, RootModel
from varve.tasks import App
app = App("jobs", timeout=120, typed=True)

@dataclasses.dataclass(frozen=True)
class Line:
    count: int
class Address(typing.TypedDict):
    city: str
class Open(BaseModel, extra="allow"): pass
class Order(BaseModel):
    lines: list[Line] = Field([], validation_alias=AliasChoices("items", "rows"))
    first: int = Field(0, validation_alias=AliasPath("numbers", 0))
    to: Address | None = None
    by_id: dict[int, Line] = {}
    distinct: set[Line] = set()
    root: RootModel[Line] | None = None
    open: Open | None = None
    raw: dict = {}

@app.task
def ship(order: Order): pass
@app.task
def bill(orders: list[Order]): pass
"""
INFERRED = """
from typing import assert_type
from varve.tasks import App, JobHandle, JobInfo
app = App("jobs")

@app.task
async def bare(n: int) -> str: return ""
@app.task(retries=1)
async def with_options(n: int) -> bytes: return b""
@app.task
def plain(n: int) -> float: return 0

async def use() -> None:
    assert_type(bare.enqueue(1).result(), str)
    assert_type(await (await bare.aenqueue(1)).aresult(), str)
    assert_type(with_options.using(delay=1).enqueue(1), JobHandle[bytes])
    assert_type(bare.enqueue_many([(1,)]), list[JobHandle[str]])
    assert_type(await bare(1), str)
    assert_type(plain.enqueue(1), JobHandle[float])
    assert_type(await plain.aenqueue(1), JobHandle[float])
    assert_type(plain.enqueue_many([(1,)]), list[JobHandle[float]])
    assert_type(app.jobs(task=plain), list[JobInfo])
"""


class State(enum.StrEnum):
    NEW = "new"


class Entity(BaseModel):
    id: uuid.UUID = Field(default_factory=uuid.uuid4)


class Loose(Entity, use_enum_values=True):
    price: decimal.Decimal = 0
    note: str = None
    state: State = State.NEW
    sizes: set[int] = [1]
    seen: set[int] = Field(default_factory=list)


class Cat(Loose):
    kind: typing.Literal["cat"] = "cat"


class Dog(Loose):
    kind: typing.Literal["dog"] = "dog"


@dataclasses.dataclass
class Basket:
    pets: dict[str, list[Cat | Dog]]
    discount: decimal.Decimal = 0


def through(annotation, value):
    def echo(value):
        return value

    echo.__annotations__ = {"value": annotation, "return": annotation}
    app = App("jobs", typed=True)
    with app.testing():
        return app.task(echo).enqueue(value).result()


class Models(Application):
    def test_each_dropped_field_is_logged_once_by_a_worker(self):
        self.serve("--create")
        app = self.load(OLD_SHOP).app
        line = {"count": 1, "gift": "hunter2"}
        order = {"rows": [line, line], "numbers": [1], "to": {"city": "Bern", "zip": 3000},
                 "by_id": {"10": line}, "distinct": [line], "root": line, "open": {"any": 1},
                 "raw": {"any": {"thing": 1}}, "coupon": "hunter2", "varve:unset": ["first"]}
        orders = {"varve:value": [{"coupon": 1}], "varve:unset": []}
        worker = self.worker("--processes", "1", "--max-jobs", "1")
        for task, args in [("ship", {"order": order}), ("bill", {"orders": orders})] * 2:
            added = self.job("add", "--worker", f"shop.{task}", "--args", json.dumps(args))
            app.job(added.strip()).result(PATIENCE_S)
        self.stop(worker)
        fields = ("rows[].gift", "to.zip", "by_id[].gift", "distinct[].gift", "root.gift", "coupon")
        self.assertCountEqual(
            re.findall(r"a job of shop\.(\w+) has the field (\S+),", self.log.read_text()),
            [("bill", "orders[].coupon"), *(("ship", f"order.{field}") for field in fields)])
        self.assertNotIn("hunter2", self.log.read_text())

    def test_a_field_under_an_inherited_alias_is_not_taken_for_dropped(self):
        @dataclasses.dataclass
        class Line:
            unit_price: int

        class Address(typing.TypedDict):
            zip_code: int
            first_line: Line

        class Order(BaseModel, alias_generator=to_camel, populate_by_name=True):
            sent_to: Address
            type: str = "fields"

        value = Order(sent_to={"zip_code": 1, "first_line": Line(2)})
        with self.assertNoLogs("varve.tasks", "WARNING"):
            self.assertEqual(through(Order, value), value)

    def test_a_value_that_fits_two_members_of_a_union_is_not_read_in_silence(self):
        class Users:
            class Deleted(BaseModel):
                id: int

        class Orders:
            @dataclasses.dataclass
            class Deleted:
                id: int

        class Batch(BaseModel):
            events: list[Users.Deleted | Orders.Deleted]

        value = Batch(events=[Users.Deleted(id=7)] * 2)
        with self.assertLogs("varve.tasks", "WARNING") as logs:
            self.assertEqual(through(Batch, value), value)
        self.assertRegex(logs.output[0], r"value\.events\[\] of a job .* is read as "
                                         r".*Users\.Deleted, but also fits .*Orders\.Deleted")
        self.assertEqual(len(logs.output), 2)  # the argument and the result
        with self.assertRaisesRegex(TypeError, r"Users\.Deleted instead of .*Orders\.Deleted"):
            through(Batch, Batch(events=[Orders.Deleted(7)]))
        with self.assertNoLogs("varve.tasks", "WARNING"):
            through(Basket, Basket({"tagged": [Cat(), Dog()]}))

    def test_defaults_that_do_not_fit_their_annotations_arrive_intact(self):
        changed = Loose(price="1.5")
        changed.sizes = {2}
        pet = typing.Annotated[Cat | Dog, Field(discriminator="kind")]
        for annotation, value in ((Loose, Loose()), (list[Loose], [changed, Loose()]), (pet, Dog()),
                                  (Basket, Basket({"a": [Dog(), Cat(note="x")]})),
                                  (Basket, Basket({})),
                                  (pydantic.RootModel[Loose], pydantic.RootModel[Loose](Loose()))):
            with self.subTest(value=value), self.assertNoLogs("varve.tasks", "WARNING"):
                self.assertEqual(repr(through(annotation, value)), repr(value))
        self.assertEqual(through(Loose, changed).model_fields_set, {"price", "sizes"})

    def test_a_default_that_was_changed_in_place_is_not_left_out(self):
        value = Loose()
        value.sizes.append(2)
        self.assertRaisesRegex(TypeError, "intact", through, Loose, value)

    def test_the_value_of_a_factory_arrives_as_the_annotated_class(self):
        class Keyed(BaseModel):
            key: str = Field(default_factory=uuid.uuid4)

        class Secret(BaseModel):
            key: pydantic.SecretStr = Field(default_factory=lambda: pydantic.SecretStr("hunter2"))

        self.assertEqual(through(Keyed, value := Keyed()).key, str(value.key))
        self.assertRaisesRegex(TypeError, "intact", through, Secret, Secret())

    def test_no_annotation_lets_a_job_choose_an_import(self):
        deferred = pydantic.ConfigDict(defer_build=True)

        class Hook(BaseModel):
            model_config = deferred
            target: ImportString

        class Named(BaseModel):
            default: ImportString = None

        class Extras(BaseModel, extra="allow"):
            __pydantic_extra__: dict[str, ImportString]

        class Unresolved(BaseModel):
            later: "Later"  # noqa: F821, UP037

        @pydantic.dataclasses.dataclass(config=deferred)
        class Data:
            target: pydantic.Json[ImportString]

        @pydantic.with_config(deferred)
        class Typed(typing.TypedDict):
            target: ImportString[int]

        for annotation in Hook, list[Hook], Named, Extras, Data, Typed, Unresolved:
            with self.subTest(annotation), self.assertRaisesRegex(TypeError, "cannot be used"):
                through(annotation, None)

    def test_a_deferred_model_without_imports_is_accepted(self):
        class Late(BaseModel, defer_build=True):
            default: int = 1

        self.assertEqual(through(Late, Late.model_construct(default=2)).default, 2)

    def test_type_checkers_infer_the_results(self):
        self.write("inferred.py", INFERRED)
        self.assertIn("Success", self.script("-m", "mypy", "inferred.py"))
        self.assertIn("0 errors", self.script("-m", "pyright", "--pythonpath", sys.executable,
                                              "inferred.py"))


if __name__ == "__main__":
    unittest.main()
