#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs every command and code block of the README and the manual, and compares what they print.

A block that no test covers is a failure. README.md in this folder has the conventions."""
import argparse
import os
import pathlib
import re
import runpy
import shlex
import shutil
import subprocess
import sys
import tempfile

import output
import pages
import programs
import reference
from shell import Shell, in_background, is_complete
from terminal import Failure, answers_in

# For the needs that a program's presence does not satisfy.
PROBES = {
    "curl": "curl --json '{}' --version",
    # Only a missing library (73) skips a block; any other failure of DuckDB must show.
    "libduckdb": "varve sql archive --engine duckdb 'select 1'; [ $? != 73 ]",
    "rclone": "rclone serve s3 --help 2>&1 | grep -e --auth-key",
}


def make_sample(root, directory):
    """What scripts/quickstart makes: an archive, and a copy with one flipped bit."""
    def oracle(script, *arguments):
        subprocess.run([sys.executable, "-B", root / "tests/oracle" / script, *arguments],
                       check=True, stdout=subprocess.DEVNULL)

    oracle("make_jss.py", "--out", directory / "archive", "--segments", "3", "--events", "6000",
           "--seed", "1", "--varied")
    shutil.copytree(directory / "archive", directory / "damaged")
    segment = directory / "damaged/seg_0000000001.jss"
    oracle("hurt.py", segment, "flip 5000.3", "-o", segment)


def commands(block):
    """Yields (index of the first line, command, index of its output, the output shown)."""
    console, at = block.language == "console", 0
    while at < len(block.lines):
        first, command = at, block.lines[at]
        if console and not command.startswith("$ "):
            raise Failure("a console block must begin with `$ `")
        command = command[2:] if console else command
        at += 1
        while not is_complete(command):
            if at == len(block.lines):
                raise Failure(f"the shell cannot parse: {command}")
            command += "\n" + block.lines[at]
            at += 1
        shown = at
        while console and at < len(block.lines) and not block.lines[at].startswith("$ "):
            at += 1
        if command.strip() and not command.lstrip().startswith("#"):
            yield first, command, shown, block.lines[shown:at]


def uncovered(page, root):
    """Yields (line number, reason) for each block that neither this runner nor another test has."""
    outputs = [one for language in pages.PROGRAM_LANGUAGES for one in page.program(language)]
    for one in page.blocks:
        if one.tested_by:
            test = root / one.tested_by
            text = test.read_text(encoding="utf-8") if test.is_file() else ""
            lines = [line.removeprefix("$ ").partition(" #")[0].strip() for line in one.lines]
            if page.path.name not in text and not all(line in text for line in lines):
                yield one.start, f"{one.tested_by} neither names this page nor has these lines"
        elif (one.language, one.attribute) == ("text", "figure"):
            if re.search(r"^\s*(\$ |varve [a-z]+ |scripts/)", one.text, re.M):
                yield one.start, "a figure may not hold commands"
        elif one.language not in ("console", "sh", "setup", "ini") and one not in outputs:
            yield one.start, f"no test covers this `{one.language}` block"
    previous = ""
    for number, line in page.prose:
        if line.startswith("    ") and not previous:
            yield number, "no test covers an indented block; use a fence"
        previous = line


class PageRun:
    """Runs one page. `problems` and `skipped` hold messages, `edits` what --update would write."""

    def __init__(self, page, options, shell):
        self.page, self.options, self.shell = page, options, shell
        self.problems, self.skipped, self.edits, self.ran = [], [], [], 0

    def run(self):
        for one in self.page.blocks:
            if one.tested_by or one.language == "text":
                continue
            try:
                if one.language in pages.PROGRAM_LANGUAGES:
                    if one is self.page.program(one.language)[0]:
                        self.run_program(one)
                elif one.language == "ini":
                    self.check_unit(one)
                elif one.language in ("console", "sh", "setup") and self.has(one, one.needs):
                    self.run_commands(one)
            except Failure as failure:
                self.fail(one.start + 1, str(failure))
                return

    def fail(self, line, message):
        self.problems.append(f"{self.page.name}:{line}: {message}")

    def skip(self, block, missing):
        self.skipped.append(f"{self.page.name}:{block.start}: skipped, needs {missing}")

    def has(self, block, needs):
        for name in needs:
            module = shlex.join([sys.executable, "-c", f"import {name}"])
            test = module if block.language == "python" else f"command -v {name} || {module}"
            test = PROBES.get(name, test)
            if not (any((path / f"{name}.so").exists() for path in self.options.path)
                    or self.shell.run(test)[0] == 0):
                self.skip(block, name)
                return False
        return True

    def compare(self, block, start, expected, printed, normal):
        if output.matches(expected, printed, normal):
            return
        if self.options.update:
            lines = output.rewritten(expected, printed, normal)
            self.edits.append((block.start + start, len(expected),
                               [block.indent + line if line else "" for line in lines]))
        else:
            self.fail(block.start + start + 1,
                      "\n".join(["the page shows:", *expected, "--- printed:", *printed[:60]]))

    def run_commands(self, block):
        for first, command, start, expected in commands(block):
            if in_background(command):
                expected_so_far = [*expected, output.GAP]
                code, printed = self.shell.run(
                    command, lambda lines, shown=expected_so_far: output.matches(
                        shown, lines, output.masked))
                if output.matches(expected_so_far, printed, output.masked):
                    printed = expected
            else:
                code, printed = self.shell.run(command, answers=answers_in(expected))
            self.ran += 1
            stated = re.search(r"#.*\bexit (\d+)", command.splitlines()[-1])
            if code != (int(stated[1]) if stated else 0):
                self.fail(block.start + first + 1,
                          "\n".join([f"exit code {code}: {command}", *printed[-20:]]))
            elif block.language == "console":
                self.compare(block, start, expected, printed, output.masked)

    def run_program(self, first):
        blocks = self.page.program(first.language)
        if first.language == "python":
            if not self.has(first, ["varve", *(name for one in blocks for name in one.needs)]):
                return
            source = self.shell.home / self.page.path.name
            source.write_text(self.shell.localized(programs.python(self.page)), encoding="utf-8")
            words = [sys.executable, str(source)]
        elif self.options.guide:
            words = [str(self.options.guide), self.page.name, first.language]
        else:
            self.skip(first, "--guide")
            return
        result, errors = self.shell.home / "stdout", self.shell.home / "stderr"
        # A `text` block shows the program's own output, which libraries would fit to a terminal.
        code, _ = self.shell.run(f"{shlex.join(words)} </dev/null >'{result}' 2>'{errors}'")
        _, printed = self.shell.run(f"cat '{result}'")
        self.ran += sum(1 for one in blocks if not pages.is_output(one))
        shown = [one for one in blocks if pages.is_output(one)]
        parts = "\n".join(printed).split(programs.SEPARATOR)
        if code != 0 or len(parts) != len(shown) + 1:
            raise Failure("\n".join([f"exit code {code}", *printed, errors.read_text()]))
        for one, part in zip(shown, parts, strict=False):
            self.compare(one, 0, one.lines, part.splitlines(), output.exact)
        if parts[-1].strip():
            self.fail(blocks[-1].start, f"no `text` block shows this output:\n{parts[-1]}")

    def check_unit(self, block):
        start = re.search(r"^ExecStart=\S*varve (.*)$", block.text.replace("\\\n", " "), re.M)
        if not start:
            raise Failure("an `ini` block must be a systemd unit that starts varve")
        program = reference.Program(self.options.varve)
        for problem in program.unknown_words(start[1], self.options.allow_hidden):
            self.fail(block.start, problem)
        self.ran += 1
        if self.shell.run("systemd-analyze verify --man=no basic.target")[0] == 0:
            unit = self.shell.home / "example.service"
            unit.write_text(re.sub(r"(?<=ExecStart=)\S+", str(self.options.varve), block.text))
            code, printed = self.shell.run(f"systemd-analyze verify --man=no '{unit}'")
            if code != 0 or any(unit.name in line for line in printed):
                self.fail(block.start, "\n".join(printed))

    def update_page(self):
        lines = self.page.text.splitlines()
        for start, count, new in sorted(self.edits, reverse=True):
            lines[start:start + count] = new
        self.page.path.write_text("\n".join(lines) + "\n", encoding="utf-8")
        print(f"{self.page.name}: {len(self.edits)} outputs rewritten")


def environment(options, scratch):
    (scratch / "bin").mkdir()
    (scratch / "bin/varve").symlink_to(options.varve)
    # Through a symbolic link, the interpreter would not find its virtual environment.
    python = scratch / "bin/python3"
    python.write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n')
    python.chmod(0o755)
    result = {name: value for name, value in os.environ.items()
              if not re.fullmatch(r"(?i)\w+_proxy|AWS_\w+|\w+_API_KEY", name)}
    result |= {"ROOT": str(options.root), "PYTHONDONTWRITEBYTECODE": "1", "LC_ALL": "C.UTF-8"}
    for name, paths in (("PATH", [scratch / "bin"]), ("PYTHONPATH", options.path),
                        ("LD_LIBRARY_PATH", options.path)):
        result[name] = os.pathsep.join(filter(None, [*map(str, paths), result.get(name)]))
    return result


def parse_arguments():
    def path(text):
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("varve", type=path)
    parser.add_argument("pages", nargs="*", help="relative to the root; default: all")
    parser.add_argument("--root", type=path, default=pages.ROOT)
    parser.add_argument("--update", action="store_true", help="rewrite the outputs that differ")
    parser.add_argument("--guide", type=path, help="the program built from programs.py's output")
    parser.add_argument("--path", type=path, action="append", default=[],
                        help="a directory with the Python package or a loadable extension")
    parser.add_argument("--allow-hidden", action="store_true",
                        help="a unit may have options that have become the default")
    parser.add_argument("--no-skip", action="store_true", help="a skipped block is a failure")
    return parser.parse_intermixed_args()


def main():
    options = parse_arguments()
    runpy.run_path(str(pages.ROOT / "tests/in_memory.py"))
    chosen = [pages.Page(name, options.root) for name in options.pages]
    chosen = chosen or pages.manual(options.root)
    ran = failed = skipped = 0
    with tempfile.TemporaryDirectory() as name:
        scratch = pathlib.Path(name).resolve()
        make_sample(options.root, scratch / "sample")
        variables = environment(options, scratch)
        for number, page in enumerate(chosen):
            shell = Shell(scratch / str(number), scratch / "sample", variables)
            run = PageRun(page, options, shell)
            for line, reason in uncovered(page, options.root):
                run.fail(line, reason)
            try:
                run.run()
            finally:
                shell.close()
            if run.edits:
                run.update_page()
            for message in run.problems + run.skipped:
                print(message, flush=True)
            ran, failed = ran + run.ran, failed + len(run.problems)
            skipped += len(run.skipped)
    print(f"{len(chosen)} pages: {ran} examples ran, {failed} failed, {skipped} skipped")
    return 1 if failed or (skipped and options.no_skip) or not (ran or options.pages) else 0


if __name__ == "__main__":
    sys.exit(main())
