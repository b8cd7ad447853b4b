# SPDX-License-Identifier: MIT OR Apache-2.0
"""Typed arguments and results. See `web`."""
import collections
import datetime
import decimal
import json
import time
import typing
import unittest
import uuid

from application import NOTE, Application, needs
from served import PATIENCE_S, until

# isort: split
import pages

SHOP = NOTE + """
import dataclasses, datetime, decimal, enum, functools, typing, uuid
import pydantic
from pydantic import BaseModel, Field
from varve.tasks import App
app = App("jobs", timeout=120, typed=True)

@app.task
async def ship(order: "Order", /, when: datetime.date, *more: "Size", **rest: uuid.UUID) -> "Order":
    note(repr((order.model_dump(exclude_unset=True), when, more, rest)))
    return order

class Size(enum.IntEnum):
    SMALL = 1
class Colour(str, enum.Enum):
    RED = "red"
class Order(BaseModel):
    price: decimal.Decimal
    comment: typing.Optional[str] = None
class Rush(Order): pass
class Twin(BaseModel):
    price: decimal.Decimal
class Made(BaseModel):
    id: uuid.UUID = Field(default_factory=uuid.uuid4)
    tags: list[str] = []
class Aliased(BaseModel):
    user_id: int = Field(0, alias="userId")
class Renamed(BaseModel):
    user_id: int = Field(0, serialization_alias="userId")
class Validated(BaseModel):
    user_id: int = Field(validation_alias="userId")
tenant = ["first"]
class Scoped(BaseModel):
    tenant: str = Field(default_factory=lambda: tenant[0])
class Cat(BaseModel):
    kind: typing.Literal["cat"] = "cat"
class Dog(BaseModel):
    kind: typing.Literal["dog"] = "dog"
class Login(BaseModel):
    password: pydantic.SecretStr
class Hidden(BaseModel):
    token: str = Field("", exclude=True)
    _cache: int = 0
class Open(BaseModel, extra="allow", strict=True):
    day: datetime.date
    @pydantic.computed_field
    def year(self) -> int: return self.day.year
class Tree(BaseModel):
    children: list["Tree"] = []
class Plugin(BaseModel):
    code: pydantic.ImportString
@dataclasses.dataclass(eq=False)
class Box:
    content: typing.Any
    order: typing.Optional[Order] = None
@dataclasses.dataclass
class Label:
    colour: str
    sizes: typing.Sequence[int]
class Basket(BaseModel):
    items: typing.Sequence[str]
    more: dict[str, typing.Any] = {}
class Reminder(BaseModel):
    at: pydantic.FutureDatetime
@app.task
def remind(at: pydantic.FutureDatetime, more: list[Reminder]) -> Reminder:
    return Reminder.model_construct(at=more[0].at.replace(year=at.year + 4))

@app.task(typed=False)
def untyped(value: uuid.UUID): pass

def logged(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs): return function(*args, **kwargs)
    return wrapper
@app.task
@logged
def wrapped(size: Size, colour: Colour, raw) -> str: return repr((size, colour, raw))
"""
LATE_SHOP = """
import dataclasses
from varve.tasks import App
app = App("jobs", typed=True)

@app.task
def double(line: Line, log: OnlyForTypeCheckers = None) -> Line:
    return Line(2 * line.count)
@app.task(typed=False)
def plain(count: OnlyForTypeCheckers):
    return count

@dataclasses.dataclass
class Line:
    count: int
"""
EARLIER_SHOP = """
from varve.tasks import App
app = App("jobs", timeout=120, typed=TYPED)
@app.task
def plain(number: int, price: float, tags: list[str], note: str = "none"):
    return repr((number, price, tags, note))
@app.task
async def awaited(text: str, /, *rest: int): return repr((text, rest))
@app.task
def keywords(*, flag: bool, **more: dict): return repr((flag, more))
@app.task
def payload(raw, data: dict): return repr((raw, data))
"""
LOOKALIKE = {"varve:unset": ["a"], "varve:value": {"a": 1}}
# The arguments as release 0.5 stored them, and what the function must receive.
EARLIER_JOBS = (
    ("plain", '{"number":9223372036854775808,"price":1.5,"tags":["é"]}',
     (2**63, 1.5, ["é"], "none")),
    ("awaited", '{"rest":[1,2],"text":"2030-01-31"}', ("2030-01-31", (1, 2))),
    ("keywords", '{"extra":{"a":null},"flag":true}', (True, {"extra": {"a": None}})),
    ("payload", '{"data":{"varve:unset":["a"],"varve:value":{"a":1}},'
                '"raw":{"varve:unset":["a"],"varve:value":{"a":1}}}', (LOOKALIKE, LOOKALIKE)),
    ("payload", '{"data":{"b":2,"varve:unset":[]},"raw":null}',
     (None, {"b": 2, "varve:unset": []})))


class Berlin(datetime.tzinfo):
    """In the hour that autumn repeats."""

    def utcoffset(self, at):
        return datetime.timedelta(hours=1 if at and at.fold else 2)

    def dst(self, at):
        return None


@needs("pydantic")
class Typed(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)

    def echo(self, annotation, returns=None):
        def echo(value):
            return value

        echo.__annotations__ = {"value": annotation, "return": returns or annotation}
        return self.shop.app.task(echo)

    def through(self, annotation, value, returns=None):
        with self.shop.app.testing():
            return self.echo(annotation, returns).enqueue(value).result()

    def test_the_example_of_the_guide(self):
        program, shown = (one.text for one in pages.Page("docs/guide/tasks.md").blocks
                          if one.heading == "Typed arguments and results")
        self.assertEqual(self.script("-c", program), shown)

    def test_a_worker_gets_the_types_and_the_store_has_plain_json(self):
        shop, key, day = self.shop, uuid.UUID(int=7), datetime.date(2030, 1, 31)
        order = shop.Order(price="1.10")
        handle = shop.ship.enqueue(order, day, shop.Size.SMALL, key=key)
        (listed,) = self.listed("list")
        self.assertEqual(listed["args"], {"order": {"price": "1.10"}, "when": "2030-01-31",
                                          "more": [1], "key": str(key)})
        added = self.job("add", "--worker", "shop.ship", "--args", json.dumps(listed["args"]))
        stale = self.job("add", "--worker", "shop.ship", "--args", '{"order":{},"when":"x"}')
        self.worker("--async-jobs", "2")
        for one in handle, shop.app.job(added.strip()):
            self.assertEqual((result := one.result(PATIENCE_S), result.model_fields_set),
                             (order, {"price"}))
        self.assertEqual(self.notes(), {
            repr(({"price": order.price}, day, (shop.Size.SMALL,), {"key": key})): 2})
        self.assertRegex(self.failure(shop.app.job(stale.strip())).error,
                         "do not fit shop.ship .order: price: Field required.*varve job retry")

    def test_the_jobs_of_an_earlier_release_run_unchanged(self):
        for typed in False, True:
            app = self.load(f"TYPED = {typed}" + EARLIER_SHOP).app
            worker = self.worker()
            until(lambda typed=typed: self.log.read_text().count("running the jobs") > typed)
            for task, stored, received in EARLIER_JOBS:
                added = self.job("add", "--worker", f"shop.{task}", "--args", stored)
                self.assertEqual(app.job(added.strip()).result(PATIENCE_S), repr(received))
            self.stop(worker)

    def test_values_arrive_intact(self):
        shop, changed = self.shop, self.shop.Made()
        changed.tags.append("in place")
        for annotation, value in (
                (decimal.Decimal, decimal.Decimal("1.10")), (shop.Colour, shop.Colour.RED),
                (datetime.timedelta, datetime.timedelta(days=1, microseconds=1)),
                (dict[uuid.UUID, tuple[int, ...]], {uuid.uuid4(): (2**63,)}), (set[int], {1}),
                (shop.Order | None, None), (shop.Order, shop.Order(price=1, comment=None)),
                (shop.Aliased, shop.Aliased(userId=3)), (shop.Renamed, shop.Renamed(user_id=3)),
                (shop.Validated, shop.Validated(userId=3)),
                (shop.Tree, shop.Tree(children=[shop.Tree()])),
                (shop.Made, shop.Made()), (dict[str, list[shop.Made]], {"a": [changed]}),
                (list[shop.Made], [shop.Made(tags=[]), changed]),
                (shop.Cat | shop.Dog, shop.Dog()),
                (shop.Order | shop.Rush | int, 3), (dict[str, list[str]], {"varve:unset": []}),
                (shop.Open, shop.Open(day=datetime.date.max, more=[1]))):
            with self.subTest(value=value):
                self.assertEqual(repr(self.through(annotation, value)), repr(value))
        for fold in 0, 1:
            at = datetime.datetime(2030, 10, 27, 2, 30, tzinfo=Berlin(), fold=fold)
            self.assertEqual(self.through(datetime.datetime, at).isoformat(), at.isoformat())
        self.assertEqual(repr(self.through(float, 3)), "3.0")
        self.assertEqual(self.through(shop.Box, shop.Box(1, shop.Order(price=2))).order.price, 2)
        made = self.through(list[shop.Made], [shop.Made(tags=[]), changed])
        self.assertEqual([one.model_fields_set for one in made], [{"tags"}, set()])

    def test_a_value_arrives_as_the_wider_class_that_is_annotated(self):
        shop, red, small = self.shop, self.shop.Colour.RED, self.shop.Size.SMALL
        for annotation, value, arrives in (
                (str, red, "red"), (int | None, small, 1), (float, small, 1.0),
                (typing.Literal["red"], red, "red"), (set[str], {red}, {"red"}),
                (dict[str, typing.Any], {red: 1}, {"red": 1}),
                (tuple[str, shop.Colour], (red, red), ("red", red)),
                (typing.Sequence[typing.Any], (1, "a"), [1, "a"]),
                (typing.Sequence[typing.Sequence[str]], ((red,),), [["red"]]),
                (typing.Mapping[str, int], collections.Counter("a"), {"a": 1}),
                (typing.AbstractSet[int], {1}, frozenset({1})),
                (shop.Label, shop.Label(red, (small,)), shop.Label("red", [1])),
                (shop.Basket, shop.Basket(items=("a",)), shop.Basket(items=["a"]))):
            with self.subTest(annotation=annotation):
                self.assertEqual(repr(self.through(annotation, value)), repr(arrives))

    def test_a_future_time_is_checked_only_when_it_is_stored(self):
        shop, at = self.shop, datetime.datetime.now() + datetime.timedelta(seconds=2)
        with shop.app.testing():
            late = shop.remind.enqueue(at, more := [shop.Reminder(at=at)])
            time.sleep(max((at - datetime.datetime.now()).total_seconds(), 0) + 0.01)
            self.assertEqual(late.result().at.year, at.year + 4)
            self.assertRaisesRegex(TypeError, "in the future", shop.remind.enqueue, at, more)

    def test_a_default_from_a_factory_is_the_one_of_the_producer(self):
        with self.shop.app.testing():
            handle = self.echo(self.shop.Scoped).enqueue(self.shop.Scoped())
            self.shop.tenant[0] = "second"
            self.assertEqual((handle.result().tenant, handle.result().model_fields_set),
                             ("first", set()))

    def test_a_value_that_would_change_is_refused_without_showing_it(self):
        shop, cached = self.shop, self.shop.Hidden()
        cached._cache = 1
        for annotation, value in (
                (shop.Login, shop.Login(password="hunter2")), (int, "hunter2"),
                (shop.Hidden, shop.Hidden(token="hunter2")), (shop.Hidden, cached),
                (shop.Order, shop.Rush(price=1)), (shop.Box, shop.Box(1, shop.Rush(price=1))),
                (shop.Box, shop.Box(shop.Size.SMALL)), (shop.Order, {"price": 1}),
                (shop.Order | shop.Twin, shop.Twin(price=1)),
                (list[int], (1,)), (int, True), (dict[str, typing.Any], {"a": shop.Colour.RED}),
                (typing.Sequence[typing.Any], [(1,)]),
                (typing.Sequence[int] | tuple[int, ...], (1,)),
                (shop.Basket, shop.Basket(items=[], more={"a": (1,)})),
                (dict[str | shop.Colour, int], {shop.Colour.RED: 1}),
                (collections.OrderedDict[str, int], collections.OrderedDict(b=1, a=2)),
                (float, float("nan")), (float, 2**63 - 1), (bytes, b"\xff"),
                (typing.Any, object())):
            with self.subTest(value=value), self.assertRaisesRegex(TypeError, "intact") as raised:
                self.through(annotation, value)
            self.assertNotIn("hunter2", str(raised.exception))

    def test_a_result_is_checked_and_fails_without_a_retry(self):
        shop = self.shop
        self.assertEqual(self.through(dict, {"price": "2"}, shop.Order), shop.Order(price=2))
        with shop.app.testing():
            handle = self.echo(shop.Rush, shop.Order).enqueue(shop.Rush(price=1))
            self.assertIn("as Order instead of Rush", self.failure(handle).error)

    def test_an_unusable_annotation_is_refused_before_the_work(self):
        for annotation, returns in (("Missing", int), (int, "Missing"), (int, unittest.TestCase),
                                    (self.shop.Plugin, int)):
            with self.subTest(annotation=annotation), self.assertRaisesRegex(TypeError, "typed=F"):
                self.through(annotation, 1, returns)
        self.write("shop.py", SHOP + "@app.task\ndef late(value: 'Missing'): pass")
        self.worker()
        self.await_log("the annotation of value of shop.late cannot be used")

    def test_annotations_may_be_deferred_or_text(self):
        for header in "", "from __future__ import annotations":
            shop = self.load(header + LATE_SHOP)
            with self.subTest(header), shop.app.testing():
                self.assertEqual(shop.double.enqueue(shop.Line(2)).result(), shop.Line(4))
                self.assertEqual(shop.plain.enqueue(2).result(), 2)

    def test_a_decorated_task_is_typed_and_other_values_stay_json(self):
        shop = self.shop
        with shop.app.testing():
            handle = shop.wrapped.enqueue(shop.Size.SMALL, raw=(1,), colour=shop.Colour.RED)
            self.assertEqual(handle.result(), repr((shop.Size.SMALL, shop.Colour.RED, [1])))
            self.assertRaisesRegex(TypeError, "typed=True", shop.untyped.enqueue, uuid.uuid4())


if __name__ == "__main__":
    unittest.main()
