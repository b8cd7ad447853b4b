# SPDX-License-Identifier: MIT OR Apache-2.0
"""Varve's verdict on bit flips, cuts and removals of each file of a store, against Warm's.

VARVE_ENGINE_STORES sets the number of golden stores, and VARVE_ENGINE_FLIPS the flips per file.
"""

import os
import random

from engines import (
    TENANT,
    EngineTest,
    copy_golden,
    copy_store,
    engine_report,
    flip,
    main_with_warm,
    scaled,
    varve,
)

GOLDEN_STORES = ["v4-txn3-compacted", "v4-audit", "v4-indices", "v4-sharded", "v4-txn3-encrypted",
                 "v4-schema4-checkpoint", "v061-plain"]


def used_bytes(path):
    with open(path, "rb") as file:
        return len(file.read(1 << 20).rstrip(b"\0"))


def damages(path, dice):
    """Pairs of a name and a function that damages a copy of the file."""
    yield "remove", os.unlink
    size = used_bytes(path)
    for length in {0, size // 2} if size else ():
        yield f"cut to {length}", lambda copy, length=length: os.truncate(copy, length)
    for _ in range(max(1, scaled("VARVE_ENGINE_FLIPS", 1)) if size else 0):
        offset, bit = dice.randrange(size), dice.randrange(8)
        yield f"flip {offset}.{bit}", lambda copy, at=(offset, bit): flip(copy, *at)


def is_listed_difference(name, ours, theirs):
    """The differences of `--exit-codes hms` that docs/spec/arena.md lists."""
    if name.endswith("documents.ckpt"):  # the engine reads it only with --deep
        return theirs == 0
    if name.startswith(("nsg_index", "ivf_index", "audit.bin", "indices.json")):
        return (ours, theirs) == (0, 10)
    if name.endswith(("store.json", "format.json")):  # rejected by both, or only by Varve
        return ours >= 20
    return False


class Damage(EngineTest):
    def compare(self, original, key=()):
        dice = random.Random(os.environ.get("VARVE_SEED", "1") + original.name)
        store = self.work / "damaged"
        self.assertEqual(engine_report(original)["exitCode"], 0)
        varve("verify", original, "--exit-codes", "hms", *key)
        wrong = []
        for path in sorted(path for path in original.rglob("*") if path.is_file()):
            name = str(path.relative_to(original))
            for what, damage in damages(path, dice):
                copy_store(original, store)
                damage(store / name)
                ours = varve("verify", store, "--exit-codes", "hms", *key, expect=None).returncode
                theirs = engine_report(store)["exitCode"]
                if ours != theirs and not is_listed_difference(name, ours, theirs):
                    wrong.append(f"{name}, {what}: {ours}, the engine {theirs}")
                if varve("verify", store, *key, expect=None).returncode != 0:
                    continue
                # Of these, the engine's verifier objects but the engine itself opens the store.
                errors = [finding["code"] for finding in engine_report(store, "--deep")["findings"]
                          if finding["severity"] in ("error", "unsupported")
                          and finding["code"] not in ("segment-size", "key-invalid")]
                if errors:
                    wrong.append(f"{name}, {what}: clean, the engine {errors}")
        self.assertFalse(wrong, "\n" + "\n".join(wrong))

    def test_golden_stores(self):
        for name in GOLDEN_STORES[:max(1, scaled("VARVE_ENGINE_STORES", 1))]:
            with self.subTest(name):
                store = self.work / name
                encrypted = copy_golden(name, store)["encrypted"]
                self.compare(store, ("--passphrase-file", self.passphrase) if encrypted else ())

    def test_a_tenant_with_its_graph_index(self):
        server = self.start_server(self.work / "data")
        for n in range(6):
            server.ask("POST", "documents", {"id": f"d{n}", "text": "note", "vector": [1, n, 0, 2]})
        server.ask("POST", "index/maintain")
        server.stop()
        self.compare(self.work / "data" / TENANT)


if __name__ == "__main__":
    main_with_warm()
