#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Checks the manual without running its examples. Prints each problem; exits 1 if there is any.

    check_pages.py VARVE
    check_pages.py --installed DIRECTORY    only the links of an installed manual"""
import functools
import os
import pathlib
import re
import sys
from collections.abc import Iterator

import finding_codes
import pages
import reference

INDEX = "docs/README.md"
MESSAGES = "docs/guide/troubleshooting.md"
HEADINGS = ["Guides", "Reference", "Internals"]
# What a reader must reach from the README in two links: the page, and a text in one of its blocks.
TASKS = {
    "check a store": ("docs/guide/verify.md", "varve verify"),
    "repair a store after a crash": ("docs/guide/backup.md", "varve repair"),
    "record a feed": ("docs/guide/archive.md", "varve record"),
    "query from Python": ("docs/guide/export.md", "import varve"),
    "run a task": ("docs/guide/tasks.md", "@app.task"),
    "embed a queue": ("docs/reference/embedded-queue.md", "JobStore"),
}
FORMATS = ("arena", "kladde", "tay", "jss")
SOURCE_FOLDERS = ("bench", "bindings", "cmake", "docs", "examples", "fuzz", "include", "scripts",
                  "src", "tests", "tools")
LINK = re.compile(r"\]\(([^)\s]+)\)")
CODE = re.compile(r"`([^`]+)`")
OUTSIDE = re.compile(r"\.\./shared|(?<![\w.])/(?:work|home|root|Users)/"
                     r"|\b(?:arena|kladde|tay|jss)-(?:current|vectors)\.md|\b(?:fixtures|samples)/")
FIGURE = re.compile(r"\d+(?:[,.]\d+)*")
FIGURE_PAGES = ("docs/reference/performance.md", "docs/reference/reliability.md")
NUMBER = r"C?\d\d?(?:\.\d+)?\b"
SECTION = re.compile(rf"ections? {NUMBER}")
CITATION = re.compile(rf"(.{{0,24}})\b[Ss]ections? ({NUMBER}(?:(?:, | and | to ){NUMBER})*)"
                      r"(?=(.{0,24}))")


def prose(page):
    return "\n".join(line for _, line in page.prose)


@functools.cache
def anchors(name, root):
    """The ids that GitHub gives the headings."""
    titles = re.findall(r"^#+ (.*)", prose(pages.Page(name, root)), re.M)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


def links(page):
    """Yields (link, target relative to the root, anchor) for each link without a scheme."""
    for link in LINK.findall(CODE.sub("", prose(page))):
        if not re.match(r"[a-z]+:", link):
            path, _, anchor = link.partition("#")
            target = os.path.join(os.path.dirname(page.name), path) if path else page.name
            yield link, os.path.normpath(target), anchor


def broken_links(page, root):
    for link, target, anchor in links(page):
        if target.startswith(("..", "/")) or not (root / target).exists():
            yield f"the link {link} leads nowhere"
        elif anchor and target.endswith(".md") and anchor not in anchors(target, root):
            yield f"{target} has no heading #{anchor}"


def wrong_paths(page, root):
    if page.name != "docs/internals/testing.md":
        for match in OUTSIDE.finditer(page.text):
            yield f"{match[0]} is outside the clone"
    if not page.name.startswith("docs/spec/"):
        for code in CODE.findall(prose(page)):
            path = code.split()[0].rstrip("/") if code.strip() else ""
            is_source = re.fullmatch(rf"({'|'.join(SOURCE_FOLDERS)})(/[a-z_0-9.-]+)+", path)
            if is_source and not ((root / path).exists() or any(root.glob(f"{path}.*"))):
                yield f"{path} does not exist"


def wrong_commands(page, program):
    for code in CODE.findall(prose(page)):
        if command := re.fullmatch(r"varve\s+(\S.*)", code, re.S):
            yield from program.unknown_words(" ".join(command[1].split()))


def cited_numbers(text: str) -> Iterator[tuple[str, ...]]:
    """As CITATION.findall, which is slow because it tries 25 lengths at every character."""
    end = 0
    while word := SECTION.search(text, end):
        found = CITATION.search(text, max(end, word.start() - 25))
        if not found:
            return
        end = found.end()
        yield found.groups()


def citations(name, text):
    """Yields (specification, section) for each citation in a source file or page."""
    if not re.search(r"ections?\s", text):
        return
    owner = next((one for one in FORMATS if one in name), "jss")
    joined = re.sub(r"\s*\n\s*(//|\*|#)?\s*", " ", text)
    for before, numbers, after in cited_numbers(joined):
        if re.search(r"RFC|[Vv]ectors", before + after):
            continue
        named = re.search(r"(?i)\b(contract|arena|kladde|tay|jss)(-current)?\.md\b", before + after)
        spec = "contract" if "CONTRACT" in before else named[1].lower() if named else owner
        for number in re.findall(NUMBER, numbers):
            yield spec, f"C{number}" if named and named[2] and spec != "contract" else number


def unresolved_citations(root):
    numbered = {}
    for page in pages.find(root, "docs/spec/*.md"):
        numbered[page.path.stem] = set(re.findall(rf"^#+ ({NUMBER})", prose(page), re.M))
    count = 0
    for folder in SOURCE_FOLDERS:
        for path in sorted((root / folder).rglob("*")):
            name = path.relative_to(root).as_posix()
            if path.suffix not in (".cpp", ".hpp", ".h", ".c", ".py", ".md") or name.startswith(
                    ("docs/spec/", "tests/docs/")):
                continue
            for spec, number in citations(name, path.read_text(encoding="utf-8")):
                count += 1
                if number not in numbered.get(spec, ()):
                    yield f"{name}: docs/spec/{spec}.md has no section {number}"
    print(f"{count} citations of the specifications")


def reachable(root, start, steps):
    found = {start}
    for _ in range(steps):
        found |= {target for name in found if name.endswith(".md") and (root / name).exists()
                  for _, target, _ in links(pages.Page(name, root))}
    return found


def unsourced_figures(root):
    """The README quotes its figures from the pages that say how they were measured."""
    figures = prose(pages.Page("README.md", root)).partition("## Figures")[2].partition("\n## ")[0]
    sources = "".join(page.text for page in pages.find(root, *FIGURE_PAGES))
    for number in sorted(set(FIGURE.findall(figures)) - set(FIGURE.findall(sources))):
        yield f"README.md: the figure {number} is in neither of {', '.join(FIGURE_PAGES)}"


def unknown_messages(root):
    """Each message by which the troubleshooting page is searched must be in the source."""
    source = "".join(path.read_text(encoding="utf-8") for folder in ("src", "tools")
                     for path in (root / folder).rglob("*.[ch]pp"))
    source += "".join(path.read_text(encoding="utf-8")
                      for path in (root / "bindings/python/varve/tasks").rglob("*.py"))
    source = re.sub(r'"\n *f?"', "", source)  # joins adjacent literals
    for cell in re.findall(r"^\| (`.*?) \|", pages.Page(MESSAGES, root).text, re.M):
        for message in CODE.findall(cell):
            if not all(part.strip() in source for part in message.split("...")):
                yield f"{MESSAGES}: the program has no message `{message}`"


def wrong_structure(root):
    if re.findall(r"^## (.*)", prose(pages.Page(INDEX, root)), re.M) != HEADINGS:
        yield f"{INDEX}: the headings must be {', '.join(HEADINGS)}"
    listed = reachable(root, INDEX, 1)
    for page in pages.find(root, "docs/**/*.md"):
        if page.name not in listed and page.path.parent.name != "site":
            yield f"{INDEX} does not list {page.name}"
    near = reachable(root, "README.md", 2)
    for task, (name, text) in TASKS.items():
        if name not in near or not (root / name).exists():
            yield f"README.md: {name} ({task}) is more than two links away"
        elif not any(text in one.text for one in pages.Page(name, root).blocks):
            yield f"{name} has no example of how to {task}"


def missing_cited_pages(root: pathlib.Path) -> Iterator[str]:
    """The help, the headers and the docstrings send users to pages by name."""
    for folder in ("bindings", "include", "src", "tools"):
        for path in sorted((root / folder).rglob("*")):
            if path.suffix in (".cpp", ".hpp", ".h", ".py"):
                for name in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text(encoding="utf-8")):
                    if not (root / name).exists():
                        yield f"{path.relative_to(root)} cites {name}, which does not exist"


def report(problems: list[str]) -> int:
    print("\n".join([*problems, f"{len(problems)} problems"]))
    return 1 if problems else 0


def main():
    if sys.argv[1] == "--installed":
        root = pathlib.Path(sys.argv[2])
        return report([f"{page.name}: {problem}" for page in pages.find(root, "**/*.md")
                       for problem in broken_links(page, root)])
    root, program = pages.ROOT, reference.Program(sys.argv[1])
    problems = [*wrong_structure(root), *unsourced_figures(root), *unresolved_citations(root),
                *unknown_messages(root), *missing_cited_pages(root),
                *finding_codes.problems(root)]
    for page in pages.find(root, "*.md", *(f"{folder}/**/*.md" for folder in SOURCE_FOLDERS)):
        found = [*broken_links(page, root), *wrong_paths(page, root)]
        found += [] if page.generated else wrong_commands(page, program)
        problems += [f"{page.name}: {problem}" for problem in dict.fromkeys(found)]
    return report(problems)


if __name__ == "__main__":
    sys.exit(main())
