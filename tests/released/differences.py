# SPDX-License-Identifier: MIT OR Apache-2.0
"""Finds the differences from the last release's manual, and applies the accepted ones."""

import re


def in_output(text, code):
    """The places that fail in the output of tests/docs/examples.py."""
    found = set(re.findall(r"(?m)^([\w/-]+\.md:\d+): (?!skipped)", text))
    if code != bool(found) or not re.search(r" [1-9]\d* examples ran", text):
        found.add(f"ended early with {code}")
    return found


def untested(released, todays):
    """The places of the blocks that were `tested by` a file, and that no page has any longer."""
    kept = {block.text for page in todays for block in page.blocks}
    return {
        f"{page.name}:{block.start} untested"
        for page in released
        for block in page.blocks
        if block.tested_by and not any(text.startswith(block.text) for text in kept)
    }


def without_upgrade_step(accepted, upgrading):
    """Yields a problem for each difference whose step is not in the page's newest section."""
    newest = " ".join(upgrading.split("\n## ")[1].split())
    for entry in accepted:
        if "step" not in entry and "no_step" in entry and "edits" not in entry:
            continue
        if not entry.get("step") or entry["step"] not in newest:
            yield f"no upgrade step: {entry['change']}"


def follow_upgrade_steps(accepted, tree):
    """Edits the release's pages. Returns a problem for each edit that does not apply."""
    problems = []
    for entry in accepted:
        for name, old, new in entry.get("edits", []):
            text = (tree / name).read_text()
            if old not in text:
                problems.append(f"accepted, but does not occur: {old} in {name}")
            (tree / name).write_text(text.replace(old, new))
    return problems
