#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Makes programs of the C, C++ and Python blocks of the manual.

    programs.py DIRECTORY    writes guide.cpp and guide.c there

Together they are one program, which takes a page's name and a language. Where the page has a `text`
block, the program prints SEPARATOR."""
import pathlib
import re
import sys

import pages

SEPARATOR = "\f"
INCLUDE = re.compile(r"^#include .*$", re.M)
CPP_HEADERS = ("cstdio", "cstdlib", "cstring", "memory", "span", "string", "varve/result.hpp")
MAIN = """#line 1 "guide.cpp"
struct Example {
  const char* page;
  const char* language;
  varve::Result<void> (*cpp)();
  int (*c)();
};
static constexpr Example k_examples[] = {
%s
};
int main(int argc, char** argv) {
  for (const Example& example : k_examples) {
    if (argc != 3 || std::strcmp(example.page, argv[1]) != 0 ||
        std::strcmp(example.language, argv[2]) != 0) {
      continue;
    }
    if (example.c != nullptr) {
      return example.c();
    }
    const varve::Result<void> done = example.cpp();
    if (!done) {
      std::fprintf(stderr, "%%s\\n", done.error().text().c_str());
    }
    return done ? 0 : 1;
  }
  return 64;
}
"""


def python(page):
    """The page's Python program; line numbers in a traceback are those of the page."""
    lines = []
    for one in page.program("python"):
        lines += [""] * (one.start - len(lines))
        lines += [f"print(end={SEPARATOR!r}, flush=True)"] if pages.is_output(one) else one.lines
    return "\n".join(lines) + "\n"


def compiled(page, language, includes):
    """The text before the page's function and the function's body. Adds to `includes`."""
    before, body = [], []
    for one in page.program(language):
        if pages.is_output(one):
            body.append(f"putchar({ord(SEPARATOR)});")
            continue
        includes.update(INCLUDE.findall(one.text))
        code = f'#line {one.start + 1} "{page.name}"\n{INCLUDE.sub("", one.text)}'
        (before if one.attribute in ("global", "main") else body).append(code)
        if one.attribute == "main":
            body.append("if (main() != 0) { std::exit(1); }")
    return "\n".join(before), "\n".join(body)


def write_if_changed(path, parts):
    """An edit to the prose of a page should not cost a compilation."""
    text = "\n".join(parts) + "\n"
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        path.write_text(text, encoding="utf-8")


def main(directory):
    cpp_includes = {f"#include <{header}>" for header in CPP_HEADERS}
    c_includes = {"#include <stdio.h>"}
    cpp, c, table = [], [], []
    for page in pages.manual():
        name = re.sub(r"\W", "_", page.name)
        if page.program("cpp"):
            before, body = compiled(page, "cpp", cpp_includes)
            cpp.append(f"namespace cpp_{name} {{\n{before}\n"
                       f"static varve::Result<void> run() {{\n{body}\nreturn {{}};\n}}\n}}")
            table.append(f'{{"{page.name}", "cpp", cpp_{name}::run, nullptr}},')
        if page.program("c"):
            before, body = compiled(page, "c", c_includes)
            c.append(f"{before}\nint c_{name}(void) {{\n{body}\nreturn 0;\n}}")
            cpp.append(f'extern "C" int c_{name}(void);')
            table.append(f'{{"{page.name}", "c", nullptr, c_{name}}},')
    write_if_changed(directory / "guide.c", [*sorted(c_includes), *c])
    write_if_changed(directory / "guide.cpp",
                     [*sorted(cpp_includes), *cpp, MAIN % "\n".join(table)])


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
