# SPDX-License-Identifier: MIT OR Apache-2.0
"""The reference of the Python package, from its source, so that it needs no built module."""
import ast
import functools
import posixpath
import re
from collections.abc import Iterator

import pages

PACKAGE = pages.ROOT / "bindings/python/varve"
TASKS = "tasks/__init__"
LIKE = {"JobClient": "JobStore"}  # a class, and the one whose methods it offers
# Programs get these objects from another call, so their constructors are not listed.
NOT_CONSTRUCTED = ("Scan", "VerifyReport", "JobFailed", "JobHandle", "MemoryQueue", "QueueError",
                   "NumberedLog", "Task", "Writer")
# From the first text on, these docstrings repeat another page. The second text replaces that part.
ELSEWHERE = {
    "varve.salvage": ("`max_loss`", "The other options are [the command's](commands.md#salvage), "
                      "and `fill_from` may be a list. Returns the report, schema varve.salvage/1."),
}
HEAD = """This page has the package's signatures and docstrings; its type hints give the types of
arguments and attributes. An option of the program is a keyword here: `--next-seq` is `next_seq=`.
For examples, see [reading](../guide/export.md#read-from-python),
[the job queue](../guide/tasks.md) and [the log](../guide/logs.md)."""

Definition = ast.FunctionDef | ast.ClassDef


@functools.cache
def module(name: str) -> list[ast.stmt]:
    """The package's stub file stands in for the native module."""
    path = PACKAGE / ("__init__.pyi" if name == "_varve" else f"{name}.py")
    source = path.read_text(encoding="utf-8")
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.arguments):  # keeps defaults as written: 0o600, not 384
            for defaults in (node.defaults, node.kw_defaults):
                defaults[:] = [one and ast.Name(ast.get_source_segment(source, one))
                               for one in defaults]
    return tree.body


def find(name: str, where: str) -> tuple[Definition, str] | None:
    """The definition of a name and its module, following imports within the package."""
    for node in module(where):
        if isinstance(node, Definition) and node.name == name:
            return node, where
        if (isinstance(node, ast.ImportFrom) and node.level and node.module
                and any(alias.name == name for alias in node.names)):
            return find(name, posixpath.join(posixpath.dirname(where), node.module))
    return None


def exported(where: str = "__init__") -> list[str]:
    return sorted(name for node in module(where)
                  if isinstance(node, ast.Assign | ast.AugAssign)
                  and ast.unparse(node).startswith("__all__")
                  for name in ast.literal_eval(node.value))


def description(node: Definition, name: str) -> str:
    """The docstring as one paragraph, without its indented examples."""
    text = re.sub(r"[:.]?\n(\n    .*|\n(?=\n    ))+", ".", ast.get_docstring(node) or "")
    text = pages.escaped(" ".join(text.split())).replace(r"\|", "|")
    if text and name in ELSEWHERE:
        start, instead = ELSEWHERE[name]
        text = text[:text.index(start)] + instead
    return re.sub(r"\bdocs/([\w/-]+\.md)", r"[\1](../\1)", text)


def entry(node: ast.FunctionDef, name: str) -> str:
    for argument in ast.walk(node.args):
        if isinstance(argument, ast.arg):
            argument.annotation = None
    parameters = re.sub(r"^(self|cls)\b(, /)?(, )?", "", ast.unparse(node.args))
    is_property = "property" in map(ast.unparse, node.decorator_list)
    head = f"- **`{name}`**" + ("" if is_property else f"`({parameters})`")
    return f"{head}<br>\n  {text}" if (text := description(node, name)) else head


def members(node: ast.ClassDef, where: str) -> Iterator[ast.stmt]:
    """Those of the base classes first, so that an overriding one replaces them by name."""
    for base in node.bases:
        if (found := find(ast.unparse(base), where)) and isinstance(found[0], ast.ClassDef):
            yield from members(found[0], found[1])
    yield from node.body


def class_section(node: ast.ClassDef, where: str, title: str, like: list[str]) -> list[str]:
    """`like` has the methods of the class that this one imitates; they are only named here.
    A class without methods gets one item of a list instead of a section."""
    body = list(members(node, where))
    fields = [f"`{ast.unparse(one.target)}`" for one in body
              if isinstance(one, ast.AnnAssign) and not ast.unparse(one.target).startswith("_")]
    methods = {one.name: one for one in body if isinstance(one, ast.FunctionDef)}
    is_constructed = "__init__" in methods and node.name not in NOT_CONSTRUCTED
    entries = [entry(methods["__init__"], node.name)] if is_constructed else []
    entries += [entry(one, name) for name, one in methods.items() if not name.startswith("_")]
    same = [one.split("**")[1] for one in entries if one in like]
    attributes = f"Attributes: {', '.join(fields)}." if fields else ""
    if not entries:
        return [f"- **`{title}`**<br>\n  {description(node, title)} {attributes}".rstrip()]
    return [f"## {title}", description(node, title), attributes,
            f"As in [{LIKE[title]}](#{LIKE[title].lower()}): {', '.join(same)}." if same else "",
            "\n".join(one for one in entries if one not in like)]


def method_entries(name: str) -> list[str]:
    node, where = definition(name)
    assert isinstance(node, ast.ClassDef)
    return [entry(one, one.name) for one in members(node, where)
            if isinstance(one, ast.FunctionDef)]


def definition(name: str) -> tuple[Definition, str]:
    where, _, last = name.rpartition(".")
    if not (found := find(last, TASKS if where == "tasks" else where or "__init__")):
        raise LookupError(f"varve.{name} has no definition")
    return found


def page() -> Iterator[str]:
    functions, classes, plain = [], [], []
    for name in [*exported(), "spark.load", *(f"tasks.{one}" for one in exported(TASKS))]:
        node, where = definition(name)
        if isinstance(node, ast.ClassDef):
            like = method_entries(LIKE[name]) if name in LIKE else []
            section = class_section(node, where, name, like)
            (plain if len(section) == 1 else classes).extend(section)
        else:
            functions.append(entry(node, f"varve.{name}"))
    yield from ("# Python reference", HEAD, "## Functions", "\n".join(functions))
    yield from filter(None, classes)
    yield from ("## Values and exceptions", "\n".join(plain))
