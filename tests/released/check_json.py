#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Takes the place of a released tests/cli/check_json.py, with the same arguments.

It reads the released schemas as a user's program would, so an added key is no difference. It names
every fault by its key, and appends the keys that it saw to the file $VARVE_SEEN_KEYS.
"""

import json
import os
import pathlib
import re
import sys
import warnings

import jsonschema

SCHEMAS = pathlib.Path(__file__).resolve().parents[2] / "docs/json-schema"


def keys_in(value, path):
    if isinstance(value, dict):
        for key, member in value.items():
            yield f"{path}.{key}"
            yield from keys_in(member, f"{path}.{key}")
    elif isinstance(value, list):
        for element in value:
            yield from keys_in(element, path)


def main():
    warnings.simplefilter("ignore", DeprecationWarning)
    schemas = [json.loads(path.read_bytes()) for path in SCHEMAS.glob("*.json")]
    store = {schema["$id"]: schema for schema in schemas}
    text = sys.stdin.read()
    lines = [line for line in text.split("\n") if line] if sys.argv[-1][0] == "-" else [text]
    faults, keys = set(), set()
    for line in lines:
        name, text = line.split("\t", 1) if sys.argv[1] == "--pairs" else (sys.argv[1], line)
        document, schema = json.loads(text), store[f"varve:{name}"]
        keys.update(keys_in(document, name))
        resolver = jsonschema.RefResolver(schema["$id"], schema, store=store)
        validator = jsonschema.Draft202012Validator(schema, resolver=resolver)
        for error in validator.iter_errors(document):
            key = re.sub(r"^\$|\[\d+\]", "", error.json_path)
            rule = error.message if error.validator in ("required", "enum") else error.validator
            faults.add(f"schema {name}{key}: {rule}")
    with pathlib.Path(os.environ["VARVE_SEEN_KEYS"]).open("a") as seen:
        seen.writelines(f"{key}\n" for key in keys)
    if faults:
        sys.exit("\n" + "\n".join(sorted(faults)))
    print(f"{len(lines)} documents fit")


if __name__ == "__main__":
    main()
