# SPDX-License-Identifier: MIT OR Apache-2.0
"""`append` accepts, and `verify` passes, exactly the mutations that Warm's deep verification does.

Each mutation gets a store of its own. VARVE_ENGINE_MUTATIONS sets their number, and
VARVE_SEED the sample. With 2,000, every value below is tried in each of its fields.
"""

import copy
import json
import os
import random
import re
import shutil
import struct
import zlib

from engines import DIMENSIONS, WARM, EngineTest, main_with_warm, run, scaled, varve

U32, U64 = 2**32, 2**64


def raw(text):
    """JSON that Python would not print: text_of() writes it as it is."""
    return f"<<{text}>>"


def text_of(mutation):
    return re.sub(r'"<<(.*?)>>"', r"\1", json.dumps(mutation, separators=(",", ":")))


def nested(depth):
    return raw("[" * depth + "]" * depth)


def vector(indices=(), dim=DIMENSIONS):
    return {"dim": dim, "indices": list(indices)}


def positions(data, offsets=(0, 1, 2), version=1, counts=(1, 1), **more):
    described = {"version": version, "offsets": list(offsets), "data": list(data), **more}
    return {"$hms_positions": described, "red": counts[1], "fox": counts[0]}


ABSENT = object()
WRONG = [ABSENT, None, 7, [], {}]
NAMES = ["", "a", "é", "a\0b", "x" * 65535, "x" * 65536, "é" * 32768, "hms:chunk:x",
         "hms:meaning:x", "hms:other", raw("1e400"), *WRONG]
TEXTS = ["", "v" * 1024, "v" * 1025, "é" * 513, "a\0b", *WRONG]
FLAGS = [True, False, "true", *WRONG]
NUMBERS = [0, 1, 7, -1, 1.5, 65536, 65537, 2**23, 2**23 + 1, U32 - 1, U32, U64 - 1, U64, "1",
           ABSENT, None]
TIMES = [0, 1, 5.5, -1, raw("-0.0"), 1e308, raw("1e400"), raw("1e-400"), U64, "1", ABSENT, None]
VECTORS = [vector(), vector([0, DIMENSIONS - 1]), vector([DIMENSIONS]), vector([3, 3]),
           vector([4, 3]), vector([-1]), vector([U32]), vector(dim=0), vector(dim=DIMENSIONS + 1),
           {"dim": DIMENSIONS}, {**vector(), "more": 1}, ABSENT, None, 7]
VALUES = [None, {"a": [1, {"b": None}]}, U64, raw("1e308"), raw("1e309"), raw("[-1e999]"),
          raw("1e-999"), nested(122), nested(123), nested(124), nested(125), ABSENT]
# In a binary transaction the engine skips unknown keys at any depth. An input line has 128 levels.
UNKNOWN = [value for value in VALUES if value not in (nested(123), nested(124), nested(125))]
EMBEDDINGS = [None, ABSENT, [], [0.6, 0.8], [0, 0], [0.6], [1, 2, 3], [1, None], [0, 1e-46],
              [0, 1e-45], [1, raw("1e-400")], [3.4e38, 1], [1, 3.5e38], [1, 10**39], [1, 1e300],
              [0.1234567890123, -1]]
TERMS = [{}, {"": 1}, {"fox": 0}, {"fox": U32 - 1}, {"fox": U32}, {"fox": -1}, {"fox": "1"},
         {"$hms_positions": 1}, positions([1, 0]), positions([0, 1]), positions([5, 0]),
         positions([0, 0]), positions([1, 0], version=0), positions([1, 0], version=2),
         positions([1, 0], version=3), positions([1, 0], more=1), positions([1, 0], counts=(0, 1)),
         positions([1, 0], counts=(9, 9)), positions([0, 2, 1], (0, 2, 3), counts=(2, 1)),
         positions([1, 0, 2], (0, 1, 3), counts=(2, 1)),
         positions([0, 0, 1], (0, 2, 3), counts=(2, 1)), positions([129, 0, 0], (0, 2, 3)),
         positions([129, 0]), positions([256, 0]), positions([1, 0], (0, 2)),
         positions([1, 0], (0, 0, 2)), {"$hms_positions": {"version": 1, "offsets": [0]}},
         {"$hms_positions": {"version": 1, "offsets": [0], "data": []}}, ABSENT, None]
CHILD = "hms:meaning:1:a:"
SINCE_SCHEMA_5 = {"DeleteAtom", "DeleteComposite", "RefreshMeaningIndices"}

CHUNK = {"id": "hms:chunk:1:a:0", "text": "red fox", "start_byte": 0, "end_byte": 7,
         "vector": vector(), "embedding": None, "terms": {"fox": 1, "red": 1}, "word_count": 2,
         "stemmed": True}
CHUNK_FIELDS = {"id": NAMES, "text": ["", "red foxé", "red foé", *WRONG], "start_byte": NUMBERS,
                "end_byte": NUMBERS, "vector": VECTORS, "embedding": EMBEDDINGS, "terms": TERMS,
                "word_count": NUMBERS, "stemmed": FLAGS, "more": UNKNOWN,
                "vector_state": ["encoded", "pending", "lexical", "other", None]}
# For each kind and key, a valid value and then those at and beyond its limits.
KINDS = {
    **{kind: {"id": ["a", *NAMES], "vector": VECTORS} for kind in ("Vector", "Atom", "Composite")},
    **{kind: {"id": ["a", *NAMES]}
       for kind in ("Delete", "DeleteDocument", "DeleteAtom", "DeleteComposite")},
    "RefreshMeaningIndices": {},
    "StoredTriple": {**{key: ["a", *NAMES]
                        for key in ("subject_id", "relation_id", "object_id", "composite_id")},
                     "deleted": FLAGS},
    "Triplet": {key: ["a", *NAMES] for key in ("id", "subject", "relation", "object")},
    "Relation": {**{key: ["a", *NAMES] for key in ("sourceId", "relationType", "targetId")},
                 "properties": TEXTS, "validFrom": TIMES, "validTo": TIMES},
    "RemoveRelation": {key: ["a", *NAMES] for key in ("source", "relation", "target")},
    "RelationType": {"name": ["a", *NAMES], "transitive": FLAGS, "symmetric": FLAGS},
    "Rule": {"name": ["a", *NAMES], "output_relation": ["a", *NAMES],
             "input_relations": [["a", "b"], ["a"], ["a", ""], ["a\0"], ["a"] * 9, [1], *WRONG]},
    "Derived": {"id": ["a", *NAMES],
                "children": [[], [CHILD + "0"], [CHILD], [CHILD + "x"], [CHILD + "\0"], ["other"],
                             [CHILD + "1" * 65535], [CHILD + "0"] * 4094, [CHILD + "0"] * 4095,
                             ABSENT, None]},
    "EncodeDocument": {"id": ["a", *NAMES], "version": ["1", *TEXTS], "fingerprint": NUMBERS,
                       "vectors": [[vector()], [], [vector()] * 4096, [vector()] * 4097,
                                   [vector(dim=0)], [vector([DIMENSIONS])], ABSENT, None]},
    "Document": {"id": ["a", *NAMES], "source_uri": TEXTS, "version": ["1", *TEXTS],
                 "metadata": VALUES, "chunks": [[CHUNK], [], ABSENT, None]},
}


def varied(base, fields, count, dice):
    body = dict(base)
    for key in dice.sample(sorted(fields), min(count, len(fields))):
        body[key] = dice.choice(fields[key])
    return {key: value for key, value in body.items() if value is not ABSENT}


def with_value(base, key, value):
    return {name: item for name, item in {**base, key: value}.items() if item is not ABSENT}


def single_variations():
    """A valid mutation with one field changed, for each field and value."""
    for kind, fields in KINDS.items():
        valid = {key: values[0] for key, values in fields.items()}
        for key, values in {**fields, "more": UNKNOWN[:2]}.items():
            yield from ({kind: with_value(valid, key, value)} for value in values)
        if kind == "Document":
            for key, values in CHUNK_FIELDS.items():
                yield from ({kind: {**valid, "chunks": [with_value(CHUNK, key, value)]}}
                            for value in values)


def generate(dice):
    kind = "Document" if dice.random() < 0.45 else dice.choice(sorted(KINDS))
    fields = KINDS[kind]
    valid = {key: values[0] for key, values in fields.items()}
    if kind != "Document" or dice.random() < 0.2:
        return {kind: varied(valid, {**fields, "more": UNKNOWN}, dice.choice((1, 1, 2)), dice)}
    chunk = copy.deepcopy(CHUNK)
    chunk.update(dice.choice([{}, {}, {"text": None}, {"vector_state": "lexical"}]))
    limited = dice.choice([CHUNK_FIELDS, CHUNK_FIELDS, {"terms": TERMS}, {"embedding": EMBEDDINGS}])
    chunks = [varied(chunk, limited, dice.choice((1, 1, 2)), dice)]
    if dice.random() < 0.15:
        chunks.append({**CHUNK, "id": "hms:chunk:1:a:1"})
    return {kind: {**valid, "chunks": chunks}}


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def write_store(path, schema, text=None):
    """A store with a trimmed segment, and in it the mutation `text`, whatever that is."""
    (path / "vectors_data.bin").mkdir(parents=True, exist_ok=True)
    (path / "store.json").write_text(json.dumps(schema))
    (path / "vectors_data.bin/format.json").write_text(
        json.dumps({"magic": "HMS_ARENA", "version": 4, "segment_size": 2**30}))
    frame = b""
    if text:
        data = text.encode()
        payload = (b"HMS-TXN-2\0[" + data + b"]" if schema["version"] == 2 else
                   b"HMS-TXN-3\0\1\0\0" + varint(len(data)) + data)
        frame = struct.pack("<4I", zlib.crc32(payload), len(payload), len(payload), 0) + payload
    (path / "vectors_data.bin/seg_0.bin").write_bytes(frame + bytes(16))


def random_schema(dice, needed_by=None):
    """Any schema, or one that allows the kind and the embeddings of the mutation `needed_by`."""
    versions = (5,) if SINCE_SCHEMA_5 & set(needed_by or ()) else (2, 2, 3, 4, 5, 5)
    meaning, embeddings = (bool(needed_by) or dice.random() < 0.75 for _ in range(2))
    space = {"model": "m", "revision": "r", "dimensions": 2, "normalization": "l2",
             "metric": "cosine"}
    return {"version": dice.choice(versions), "dimensions": DIMENSIONS,
            "text_encoder": "multiscale-words-v1", "vector_encoder": "signed-projection-v2",
            "metric": "jaccard", "encrypted": False, "meaning_enabled": meaning,
            "embedding_space": space if embeddings else None}


class Mutations(EngineTest):
    def compare(self, cases):
        """Tries pairs of a schema and a mutation, and returns the disagreements."""
        data = self.work / "data"
        trials = {}
        for number, (schema, mutation) in enumerate(cases):
            store = data / "tenants" / f"t{number}".encode().hex()
            text = text_of(mutation)
            write_store(store, schema)
            done = varve("append", store, feed=f'{{"payload":{{"mutations":[{text}]}}}}',
                         expect=(0, 64))
            segment = store / "vectors_data.bin/seg_0.bin"
            if done.returncode == 0:  # the engine would copy all 64 MiB
                with open(segment, "r+b") as file:
                    file.truncate(len(file.read(1 << 20).rstrip(b"\0")) + 16)
            else:
                write_store(store, schema, text)
            trials[store.name] = (done, schema, text)
        ours = json.loads(varve("verify", data, "--json", "--max-findings", 100000,
                                expect=None).stdout)["findings"]
        reported = {finding["file"].split("/")[1] for finding in ours
                    if finding["severity"] != "note"}
        # Only the engine knows whether it ignores a key that Varve does not know.
        undecided = {finding["file"].split("/")[1] for finding in ours
                     if finding["code"] == "unsupported-payload"}
        disagreements = []
        for name, (done, schema, text) in trials.items():
            # One store at a time, because some records make the engine panic (101).
            engine = run(WARM / "warm-format", "verify", "--deep", data / "tenants" / name,
                         expect=(0, 10, 20, 30, 101))
            passes = engine.returncode <= 10
            misjudged = passes == (name in reported) and not (
                name in undecided and '"more":' in text)
            if passes != (done.returncode == 0) or misjudged:
                said = re.findall(r"\[error\].*", engine.stdout) or engine.stderr[:300]
                short = re.sub(r"(.{1,30}?)\1{20,}", r"\1...", text[:3000])[:500]
                disagreements.append(f"schema {schema['version']} {short}: {said} {done.stderr}")
            self.accepted += passes
        shutil.rmtree(data)
        return disagreements

    def test_append_and_verify_agree_with_the_engine(self):
        dice = random.Random(int(os.environ.get("VARVE_SEED", "1")))
        total, batch = scaled("VARVE_ENGINE_MUTATIONS", 200), 125
        cases = [(random_schema(dice, mutation), mutation) for mutation in single_variations()]
        cases += [(random_schema(dice), generate(dice))
                  for _ in range(max(total, 2000) - len(cases))]
        cases = dice.sample(cases, total)
        self.accepted = 0
        disagreements = []
        for done in range(0, total, batch):
            disagreements += self.compare(cases[done:done + batch])
        self.assertFalse(disagreements, "\n" + "\n".join(disagreements[:40]))
        print(f"{self.accepted} of {total} mutations were valid")
        self.assertTrue(total / 5 < self.accepted < total * 4 / 5)


if __name__ == "__main__":
    main_with_warm()
