# SPDX-License-Identifier: MIT OR Apache-2.0
"""Warm's golden stores: Varve's state is their content, and the engine opens what Varve writes."""

import collections
import json

from engines import (
    GOLDEN,
    EngineTest,
    copy_golden,
    engine_report,
    main_with_warm,
    record,
    rows,
    varve,
)


def text_of(document):
    """Chunks may overlap, and leave out the white space between them."""
    text = bytearray(b" " * max(chunk["end_byte"] for chunk in document["chunks"]))
    for chunk in document["chunks"]:
        text[chunk["start_byte"]:chunk["end_byte"]] = chunk["text"].encode()
    return text.decode()


class GoldenStores(EngineTest):
    def check_state(self, store, key, expected):
        state = collections.defaultdict(list)
        for row in rows("state", store, *key):
            state[row["kind"]].append(row)
        documents = {row["id"]: row for row in state["document"]}
        for wanted in expected.get("documents", []):
            found = documents[wanted["id"]]
            self.assertEqual((found["metadata"], found["source_uri"], found["version"]),
                             (wanted["metadata"], wanted["sourceUri"], wanted["version"]))
            self.assertEqual(text_of(found).split(), wanted["text"].split())
        for fact in expected.get("facts", []):
            self.assertEqual(text_of(documents[fact["id"]]), fact["text"])
        self.assertFalse(documents.keys() & set(expected.get("absentDocuments", [])))
        self.assertLessEqual({vector["id"] for vector in expected.get("vectors", [])},
                             {row["id"] for row in state["vector"]})
        counts = {"relation": expected.get("relations"), "vector": expected.get("vectorCount"),
                  **{kind[:-1]: count for kind, count in expected.get("meaning", {}).items()}}
        for kind, count in counts.items():
            self.assertIn(count, (None, len(state[kind])), kind)
        return len(documents)

    def test_every_golden_store(self):
        names = sorted(path.parent.name for path in GOLDEN.glob("*/golden.json"))
        self.assertEqual(len(names), 25)
        for name in names:
            with self.subTest(name):
                store = self.work / name
                described = copy_golden(name, store)
                key = ("--passphrase-file", self.passphrase) if described["encrypted"] else ()
                documents = self.check_state(store, key, described["expect"])
                if "expectOpenError" in described:
                    varve("verify", store, expect=(3,))
                    continue
                varve("verify", store, *key)
                # An experimental encoder is not in this build of the engine.
                deep = () if name == "v4-capped-union" else ("--deep",)
                checkpointed = any(store.rglob("documents.ckpt"))
                before = engine_report(store, *deep) if checkpointed else engine_report(store)
                self.assertEqual((before["exitCode"], before["liveDocuments"]), (0, documents))

                varve("append", store, *key, feed=record({"DeleteDocument": {"id": "absent"}}))
                varve("compact", store, *key, expect=(3,) if checkpointed else (0,))
                self.check_state(store, key, described["expect"])
                after = engine_report(store, *deep)
                self.assertEqual((after["exitCode"], after["liveDocuments"]), (0, documents),
                                 json.dumps(after["findings"]))


if __name__ == "__main__":
    main_with_warm()
