# SPDX-License-Identifier: MIT OR Apache-2.0
"""The files around an arena's log, and the engine's rules. These tests need no engine."""

import json
import os
import unittest

from engines import TENANT, EngineTest, document, flip, init_tenant, record, rows, varve

CACHES = ["documents.text", "indices.json", "vindex"]


def edge(source, target):
    return {"Relation": {"sourceId": source, "relationType": "to", "targetId": target,
                         "properties": None, "validFrom": 0, "validTo": 0}}


class ExportOfTenants(EngineTest):
    """Each tenant's log counts its records from 0."""

    def setUp(self):
        super().setUp()
        self.data = self.work / "data"
        (self.data / "tenants").mkdir(parents=True)
        for tenant, ids in (("61", "abc"), ("62", "xy")):
            init_tenant(self.data / "tenants" / tenant)
            self.append(tenant, ids)

    def append(self, tenant, ids):
        feed = "".join(record(document(one, "text")) for one in ids)
        varve("append", self.data / "tenants" / tenant, feed=feed)

    def test_a_resumable_export_has_the_records_of_every_tenant(self):
        varve("export", self.data, "--resume", "-o", self.work / "log.jsonl")
        self.assertEqual((self.work / "log.jsonl").read_text().count("\n"), 5)

    def test_a_dataset_has_the_records_of_every_tenant_or_is_refused(self):
        export = "export", self.data, "--partition-by", "tenant", "-o", self.work / "dataset"
        first = varve(*export, expect=(0, 73))
        if first.returncode == 73:
            self.skipTest("a dataset needs DuckDB's library")
        self.assertIn("added 5 rows", first.stderr)
        self.append("62", "z")
        self.assertIn("added 1 row", varve(*export).stderr)
        self.append("61", "d")
        varve(*export, expect=(64,))


class Tenant(EngineTest):
    def setUp(self):
        super().setUp()
        self.store = self.work / "tenant"
        self.segment = self.store / "vectors_data.bin/seg_0.bin"
        init_tenant(self.store)
        varve("append", self.store, feed=record(document("a", "x")) + record(document("b", "y")))
        self.end = rows("info", self.store, "--json")[0]["detail"]["write_offset"]
        (self.store / "vindex").mkdir()
        (self.store / "vindex/rows").write_text("old")
        (self.store / "documents.text").touch()
        (self.store / "indices.json").write_text(
            json.dumps({"checkpoint": ["vectors_data.bin", self.end]}))
        (self.store / "notes.txt").write_text("mine")

    def caches(self):
        return [name for name in CACHES if (self.store / name).exists()]

    def codes(self, *options, expect):
        report = json.loads(varve("verify", self.store, "--json", *options, expect=expect).stdout)
        return [finding["code"] for finding in report["findings"] if finding["severity"] != "note"]

    def check_invalidated(self, *words, feed=None):
        report = json.loads(varve(*words, self.store, "--json", feed=feed).stdout)
        removed = [item["file"] for item in report["actions"] if item["what"] == "remove cache"]
        self.assertEqual((removed, report["detail"]["possibly_stale"]), (CACHES, ["notes.txt"]))
        self.assertEqual(self.caches(), CACHES if "--dry-run" in words else [])
        self.assertEqual((self.store / "notes.txt").read_text(), "mine")

    def test_append_invalidates_the_caches(self):
        self.check_invalidated("append", feed=record(document("c", "z")))

    def test_compact_invalidates_the_caches(self):
        self.check_invalidated("compact", "--dry-run")
        self.check_invalidated("compact")

    def test_dropping_a_torn_record_invalidates_the_caches(self):
        os.truncate(self.segment, self.end - 5)
        self.check_invalidated("recover", "--dry-run")
        self.check_invalidated("recover")

    def test_caches_stay_while_the_log_does_not_change(self):
        varve("recover", self.store)
        varve("append", self.store, feed="")
        varve("append", self.store, feed=record(edge("a", "")), expect=(64,))
        self.assertEqual(self.caches(), CACHES)
        self.assertIn("not checked: documents.text, notes.txt, vindex",
                      varve("verify", self.store).stdout)

    def test_a_log_that_ends_before_its_index_has_lost_records(self):
        for length in (rows("cat", self.store)[1]["at"]["offset"], 0):
            os.truncate(self.segment, length)
            for options in ((), ("--quick",)):
                self.assertEqual(self.codes(*options, expect=(1,)), ["log-shorter-than-index"])
        self.check_invalidated("recover")
        varve("verify", self.store)

    def test_a_missing_segment_is_damage_once_the_engine_has_used_the_store(self):
        self.segment.unlink()
        self.assertEqual(self.codes(expect=(2,)), ["segments-missing"])

    def test_a_record_that_the_engine_refuses_can_be_stored_read_and_removed(self):
        line = record(document("c", "z", [1e39, 0, 0, 0]))
        self.assertIn("--skip-engine-checks",
                      varve("append", self.store, feed=line, expect=(64,)).stderr)
        varve("append", self.store, "--skip-engine-checks", feed=line)
        self.assertEqual(self.codes(expect=(2,)), ["engine-refuses"])
        self.assertEqual(len(rows("cat", self.store)), 3)
        varve("compact", self.store)
        self.assertIn("c", [row["id"] for row in rows("state", self.store)])
        varve("append", self.store, feed=record({"DeleteDocument": {"id": "c"}}))
        varve("compact", self.store)
        varve("verify", self.store)

    def test_salvage_leaves_caches_behind_and_keeps_the_layout_without_a_schema(self):
        flip(self.store / "store.json", 30)
        varve("salvage", self.store, "-o", self.work / "new", expect=(2,))
        self.assertEqual(sorted(os.listdir(self.work / "new")),
                         ["lost+found", "notes.txt", "vectors_data.bin"])

    def test_a_corrupt_spare_manifest_does_not_hide_the_state(self):
        varve("compact", self.store)
        before = rows("state", self.store)
        flip(next(self.store.glob("vectors_data.bin/gen-*/format.json")), 5)
        self.assertEqual(self.codes(expect=(0,)), ["bad-spare-manifest"])
        self.assertEqual(rows("state", self.store), before)
        flip(self.store / "vectors_data.bin/format.json", 5)
        varve("verify", self.store, expect=(2,))

    def test_white_space_around_a_checksum_is_ignored(self):
        sidecar = self.store / "store.json.crc32"
        sidecar.write_text("\f" + sidecar.read_text().strip() + "\v")
        varve("verify", self.store)


class DataDirectory(EngineTest):
    def test_a_backup_is_restored_only_at_its_own_level(self):
        data = self.work / "data"
        init_tenant(data / TENANT)
        every, one = self.work / "every", self.work / "one"
        varve("backup", data, "-o", every)
        varve("backup", data / TENANT, "-o", one)
        for backup, target in ((every, data / TENANT), (every, data / "tenants/61"), (one, data)):
            varve("repair", target, "--restore", backup, "--yes", expect=(64, 66))
        for backup, target in ((one, data / TENANT), (one, data / "tenants/61"), (every, data)):
            varve("repair", target, "--restore", backup, "--yes", expect=(1,))


class Meaning(EngineTest):
    def test_edges_keep_the_order_of_their_last_writing_and_rules_their_place(self):
        store = self.work / "store"
        varve("init", "--format", "arena", store)
        rules = [{"Rule": {"name": name, "input_relations": ["to"], "output_relation": output}}
                 for name, output in (("s", "old"), ("r", "other"), ("s", "new"))]
        varve("append", store, feed=record(*(edge(*pair) for pair in ("bd", "az", "ab", "bd")),
                                           *rules))
        for _ in ("before compaction", "after it"):
            self.assertEqual([row.get("output_relation") or row["source"] + row["target"]
                              for row in rows("state", store)], ["az", "ab", "bd", "new", "other"])
            varve("compact", store)


class Passphrase(EngineTest):
    def test_only_the_right_passphrase_writes(self):
        store, wrong = self.work / "store", self.work / "wrong"
        wrong.write_text("another")
        line = record(document("a", "secret"))
        varve("init", "--format", "arena", "--dimensions", 256, store)
        varve("append", store, "--passphrase-file", wrong, feed=line, expect=(64,))
        schema = store / "store.json"
        schema.write_text(json.dumps({**json.loads(schema.read_text()), "encrypted": True}))
        (store / "encryption.salt").write_bytes(bytes(range(16)))
        varve("append", store, feed=line, expect=(64,))
        key = ("--passphrase-file", self.passphrase)
        self.assertIn("passphrase-untested", varve("verify", store, *key).stdout)
        self.assertIn("now opens only with", varve("append", store, *key, feed=line).stderr)
        self.assertNotIn("passphrase-untested", varve("verify", store, *key).stdout)
        for verb in ("append", "compact"):
            self.assertNotIn("now opens only with", varve(verb, store, *key, feed=line).stderr)
            varve(verb, store, "--passphrase-file", wrong, feed=line, expect=(64,))
            self.assertTrue(all(row["payload"]["encrypted"] for row in rows("cat", store)))
        state = rows("state", store, *key)
        self.assertEqual(state[-1]["chunks"][0]["text"], "secret")


if __name__ == "__main__":
    unittest.main()
