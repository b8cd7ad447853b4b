#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""The public headers and macros compile in a project without exceptions and RTTI, and with
warnings as errors. An ignored result of varve/log.hpp is such a warning.

    strict_host.py COMPILER INCLUDE-DIRECTORY"""
import pathlib
import subprocess
import sys

FLAGS = ("-std=c++23", "-fsyntax-only", "-fno-exceptions", "-fno-rtti", "-Wall", "-Wextra",
         "-Wshadow", "-Wpedantic", "-Werror")
MACROS = """
template <class A, class B> varve::Result<int> make(A, B);
varve::Result<void> use_macros() {
  VARVE_ASSIGN(const int outer, make<int, int>(1, [&]() -> varve::Result<int> {
    VARVE_ASSIGN(const int inner, make<int, long>(1, 2));
    return inner;
  }().value_or(0)));
  VARVE_TRY(make<int, bool>(outer, [&]() -> varve::Result<void> {
    VARVE_TRY(make<int, long>(1, 2));
    return {};
  }().has_value()));
  return {};
}
"""
IGNORED = ('varve::Log::open("")', 'log.append("")', "log.append_batch({})", "log.read(0)",
           "log.for_each(0, [](auto, auto) {})", "log.numbers()", "log.drop_before(0)",
           "log.drop_consumed()", "log.truncate_from(0)", "log.restart_at(0)", "log.close()",
           'varve::Consumer::open("", "")', "consumer.read_batch(1)", "consumer.commit()",
           "consumer.skip_damage()", "consumer.remove()")


def main():
    compiler, include = sys.argv[1:]

    def messages(source):
        return subprocess.run([compiler, *FLAGS, "-I", include, "-x", "c++", "-"], input=source,
                              capture_output=True, text=True, check=False).stderr

    headers = sorted(pathlib.Path(include).glob("varve/*.hpp"))
    strict = messages("".join(f"#include <varve/{header.name}>\n" for header in headers) + MACROS)
    warnings = messages("#include <varve/log.hpp>\n"
                        "void ignore(varve::Log& log, varve::Consumer& consumer) {\n"
                        + "".join(f"{call};\n" for call in IGNORED) + "}\n").count("unused-result")
    print(f"{strict}{len(headers)} headers; {warnings} warnings for {len(IGNORED)} ignored results")
    return 0 if headers and not strict and warnings == len(IGNORED) else 1


if __name__ == "__main__":
    sys.exit(main())
