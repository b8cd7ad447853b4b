# SPDX-License-Identifier: MIT OR Apache-2.0
"""Backups of a running Warm server. VARVE_ENGINE_BACKUPS sets their number."""

import http.client
import json
import shutil
import subprocess
import time
from typing import Any

from engines import (
    TENANT,
    VARVE,
    EngineTest,
    Server,
    document,
    engine_report,
    flip,
    init_tenant,
    main_with_warm,
    record,
    run,
    scaled,
    varve,
)


class Backups(EngineTest):
    def ask(self, server: Server, tenant: str, method: str, path: str, body: Any = None) -> Any:
        link = http.client.HTTPConnection("127.0.0.1", server.link.port, timeout=120)
        link.request(method, "/api/v1/" + path, body and json.dumps(body),
                     {"Content-Type": "application/json", "X-Tenant-ID": tenant})
        answer = link.getresponse()
        status, text = answer.status, answer.read()
        link.close()
        self.assertEqual(status, 200, (tenant, method, path))
        return json.loads(text)

    def test_no_request_fails_and_each_backup_restores(self) -> None:
        data, backup, restored = (self.work / name for name in ("data", "backup", "restored"))
        counts = {"busy": 0, "waking": 0, "idle": 0}

        def write(server: Server, tenant: str) -> None:
            counts[tenant] += 1
            self.ask(server, tenant, "POST", "documents",
                     {"id": f"d{counts[tenant]}", "text": "word", "vector": [1, 0, 0, 0]})

        server = self.start_server(data)
        for tenant in counts:
            write(server, tenant)
        server.stop()
        for _ in range(max(1, scaled("VARVE_ENGINE_BACKUPS", 2))):
            server = self.start_server(data)  # with every tenant closed
            write(server, "busy")
            acknowledged = dict(counts)
            with subprocess.Popen([VARVE, "backup", data, "-o", backup],
                                  stdout=subprocess.DEVNULL) as copying:
                while copying.poll() is None and counts["busy"] < acknowledged["busy"] + 45:
                    time.sleep(0.01)
                    write(server, "busy")
                    if any(self.work.glob(".backup.varve-partial-*")):
                        write(server, "waking")
            server.stop()
            self.assertEqual(copying.returncode, 0)
            varve("restore", backup, "-o", restored)
            varve("verify", restored)
            server = self.start_server(restored)
            for tenant, count in acknowledged.items():
                self.assertIn(f'"id": "d{count}"', json.dumps(
                    self.ask(server, tenant, "GET", "documents?limit=1000")))
            server.stop()
            shutil.rmtree(backup)
            shutil.rmtree(restored)

    def test_the_engine_accepts_a_tenant_that_was_repaired_on_its_mount_point(self) -> None:
        store = self.work / "data" / TENANT
        init_tenant(store)
        varve("append", store, feed=record(document("a", "x")) + record(document("b", "y")))
        flip(store / "vectors_data.bin/seg_0.bin", 30)
        if run("unshare", "-rm", "true", expect=None).returncode != 0:
            self.skipTest("needs a mount namespace")
        run("unshare", "-rm", "sh", "-c", 'mount --bind "$1" "$1" && "$0" salvage --replace "$1"',
            VARVE, store, expect=(2,))
        self.assertTrue(any(store.glob("varve.before-*")))
        self.assertEqual(engine_report(store)["exitCode"], 0)
        listed = self.start_server(self.work / "data").ask("GET", "documents")["documents"]
        self.assertEqual([one["id"] for one in listed], ["b"])


if __name__ == "__main__":
    main_with_warm()
