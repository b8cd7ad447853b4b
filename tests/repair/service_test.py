# SPDX-License-Identifier: MIT OR Apache-2.0
"""Nightly backups, restores and repairs of a store that belongs to a service."""

import itertools
import json
import os
import re
import shutil
import struct
import subprocess
import unittest
import zlib
from pathlib import Path

from stores import FULL, INIT, PRIVILEGED, SERVICE, SMALL, StoreTest, copy, give, main, text_of

CAN_TRACE = PRIVILEGED and not SMALL and subprocess.getstatusoutput("strace true")[0] == 0


def access(store: Path) -> dict[str, tuple[int, int, int]]:
    found = {str(path.relative_to(store)): path.stat() for path in [store, *store.rglob("*")]}
    return {name: (one.st_uid, one.st_gid, one.st_mode) for name, one in found.items()
            if name != ".hms.lock"}


class Backup(StoreTest):
    def linked(self, store: object, target: str, since: str) -> list[str]:
        self.varve("backup", store, "-o", target, "--since", since)
        self.varve("verify", target)
        return sorted(path.name[-5:] for path in (self.work / target).rglob("*")
                      if path.is_file() and path.stat().st_nlink > 1)

    def test_each_backup_stands_alone(self) -> None:
        for kind in INIT:
            store = self.work / kind
            self.make(kind, store, 4)
            self.varve("backup", store, "-o", "first")
            self.assertEqual(self.linked(store, "second", "first"), ["0.jss"] * (kind == "jss"))
            self.add(kind, self.work / "first" / kind, 50)
            self.add(kind, store, 51)
            shutil.rmtree(self.work / "first")
            self.varve("repair", store, "--restore", "second", "--yes", expect=1)
            self.assertEqual(self.records_in(kind, store), {0, 1, 2, 3})
            shutil.rmtree(self.work / "second")

    def test_nothing_damaged_or_live_is_linked(self) -> None:
        at = self.make("jss", self.work / "s")
        self.varve("backup", "s", "-o", "a")
        self.assertEqual(self.linked("a/s", "itself", "a"), [])
        with open(self.work / "a/s" / at[0].file, "r+b") as file:
            os.pwrite(file.fileno(), b"rot", 300)
        self.assertEqual(self.linked("s", "b", "a"), ["1.jss"])
        self.assertEqual(self.linked("s", "c", "b"), ["0.jss", "1.jss"])
        self.varve("backup", "s", "-o", "d", "--since", "s", expect=64)

    @unittest.skipUnless(CAN_TRACE, "needs root and strace")
    def test_it_locks_nothing_and_reads_only_what_changed(self) -> None:
        def calls(store: str, *options: str) -> list[str]:
            traced = subprocess.run(
                ["strace", "-fy", "-e", "flock,pread64", self.program, "backup", store, *options],
                cwd=self.work, capture_output=True, text=True, check=True)
            return [line for line in traced.stderr.splitlines() if f"<{self.work / store}" in line]

        for kind in INIT:
            self.make(kind, self.work / kind, 1)
            self.assertEqual({"flock(" in line for line in calls(kind, "-o", "b" + kind)}, {False})
        read = []
        for size in (10_000, 1_000_000):
            self.varve("init", "--format", "jss", f"s{size}")
            self.varve("append", f"s{size}", feed=json.dumps(
                {"kind": "create", "did": "did:plc:a", "record": {"t": text_of(0, size)}}))
            self.varve("seal", f"s{size}")
            self.varve("backup", f"s{size}", "-o", f"a{size}")
            lines = calls(f"s{size}", "-o", f"b{size}", "--since", f"a{size}")
            read.append(sum(int(line.rsplit("= ", 1)[1]) for line in lines))
        self.assertEqual(read[0], read[1])

    def test_a_kladde_file_beyond_the_memory_limit_while_it_is_overwritten(self) -> None:
        self.make("kladde", self.work / "k", 3)
        line = json.dumps({"op": "write", "id": 9, "offset": 0, "bytes": {"$bytes": "B" * 40_000}})
        with (subprocess.Popen(["yes", line], stdout=subprocess.PIPE) as lines,
              subprocess.Popen([self.program, "append", "k", "--batch", "4"], cwd=self.work,
                               stdin=lines.stdout) as writer):
            try:
                for turn in range(3):
                    self.varve("backup", "k", "-o", turn, "--max-memory", "16K")
                    self.varve("verify", turn)
                    self.assertEqual(self.records_in("kladde", self.work / str(turn)), {0, 1, 2})
                self.assertIsNone(writer.poll())
            finally:
                writer.kill()
                lines.kill()

    def test_a_killed_backup_of_another_name_is_cleared(self) -> None:
        self.make("jss", self.work / "s", 1)
        killed = self.work / ".monday.varve-partial-0123456789ab"
        (killed / "backup/s").mkdir(parents=True)
        self.varve("backup", "s", "-o", "tuesday")
        self.assertFalse(killed.exists())

    def test_an_empty_staging_directory_is_cleared_unless_its_run_may_be_starting(self) -> None:
        self.make("jss", self.work / "s", 1)
        names = ("bare", "with-lock", "of-a-salvage", "starting")
        left = {name: self.work / f"b/.{name}.varve-partial-0123456789ab" for name in names}
        for path in left.values():
            path.mkdir(parents=True)
        (left["with-lock"] / "~lock").touch()
        (left["of-a-salvage"] / "store").touch()
        for name in names[:3]:
            os.utime(left[name], (1, 1))
        self.varve("backup", "s", "--into", "b")
        self.assertEqual([name for name in names if left[name].exists()], list(names[2:]))


class Restore(StoreTest):
    @unittest.skipUnless(PRIVILEGED, "needs root")
    def test_owners_and_modes_return(self) -> None:
        for kind in INIT:
            store, backup, new = (self.work / f"{kind}-{name}" for name in "sbn")
            self.make(kind, store, 1)
            give(store, SERVICE)
            subprocess.run(["chmod", "-R", "g+rX", store], check=True)
            self.varve("backup", store, "-o", backup)
            self.varve("restore", backup, "-o", new, user=SERVICE, expect=77)
            self.varve("restore", backup, "-o", new)
            self.assertEqual({name: rights for name, rights in access(new).items()
                              if ".varve-held" not in name}, access(store))
            self.assertEqual({owner for owner, _, _ in access(new).values()}, {SERVICE})

    @unittest.skipUnless(PRIVILEGED, "needs root")
    def test_a_repair_names_a_journal_that_it_may_not_read(self) -> None:
        self.make("jss", self.work / "s", 1)
        self.varve("backup", "s", "--into", "b")
        self.varve("repair", "s", "--restore", *self.work.glob("b/s-*"), "--yes", expect=1)
        give(self.work, SERVICE)
        for journal in self.work.rglob("*varve-events.jsonl"):
            journal.chmod(0)
        said = self.varve("repair", "s", "--backups", "b", user=SERVICE).stdout
        self.assertIn("varve-events.jsonl", said)

    @unittest.skipUnless(PRIVILEGED, "needs root")
    def test_a_new_volume_with_either_catalogue(self) -> None:
        self.make("arena", self.work / "s", 1)
        give(self.work / "s", SERVICE)
        self.varve("backup", "s", "-o", "b")
        volume = self.work / "volume"
        volume.mkdir()
        for owner in (0, SERVICE):
            with self.mounted(volume, "-t", "tmpfs", "-o", f"mode=755,uid={owner}", "tmpfs"):
                (volume / "lost+found").mkdir(0o700)
                self.varve("restore", "b", "-o", volume)
                self.add("arena", volume, 1, SERVICE)
                self.varve("repair", volume, "--restore", "b", "--yes", expect=1)
                self.add("arena", volume, 2, SERVICE)
                self.assertEqual(self.records_in("arena", volume), {0, 2})
                self.assertEqual(self.records_in("arena", next(volume.glob("varve.*"))), {0, 1})
            catalogue = json.loads((self.work / "b/backup.json").read_text())
            catalogue.pop("access", None)
            (self.work / "b/backup.json").write_text(json.dumps(catalogue))

    def test_what_is_left_in_the_target(self) -> None:
        for kind in ("jss", "tay2"):
            self.make(kind, self.work / kind, 1)
            self.varve("backup", kind, "-o", "b" + kind)
        (self.work / "s/lost+found").mkdir(parents=True)
        self.assertIn("subdirectory", self.varve("restore", "btay2", "-o", "s", expect=64).stderr)
        (self.work / "s/varve-gaps.jsonl").touch()
        self.varve("repair", "s", "--restore", "bjss", "--yes", expect=1)
        self.assertEqual(self.records_in("jss", self.work / "s"), {0})

    def test_one_tenant(self) -> None:
        one, other = (self.work / "data/tenants" / name for name in ("61", "62"))
        one.parent.mkdir(parents=True)
        for tenant in (one, other):
            self.make("arena", tenant, 1)
        self.varve("backup", "data", "-o", "b")
        for tenant in (one, other):
            self.add("arena", tenant, 1)
        restore = ("repair", "--restore", "b/data/tenants/61", "--yes")
        self.assertNotIn("another store", self.varve(*restore, one, expect=1).stdout)
        self.assertEqual([self.records_in("arena", t) for t in (one, other)], [{0}, {0, 1}])
        self.assertIn("another store", self.varve(*restore, other, expect=1).stdout)
        for name in ("61.bak", "61-old"):
            copy(one, one.parent / name)
        self.varve("compact", "data")
        self.assertEqual({path.parents[1] for path in one.parent.glob("*/*/gen-*")}, {one, other})


class Repair(StoreTest):
    def test_a_fill_finds_the_backups_from_before_a_move(self) -> None:
        for kind in "arena", "jss", "tay2":
            old, store = self.work / f"old-{kind}" / kind, self.work / kind
            old.parent.mkdir()
            first = self.make(kind, old, 4)[0]
            self.varve("backup", old, "--into", "b")
            copy(old, store)
            with open(store / first.file, "r+b") as file:
                os.pwrite(file.fileno(), b"rot", first.end - 10)
            self.varve("backup", store, "--into", "b", expect=2)
            fill = ("salvage", store, "--fill-from", "b")
            self.assertNotIn("Nothing is lost", self.varve(*fill, expect=2).stdout)  # two stores
            shutil.rmtree(old)
            self.assertIn("Nothing is lost", self.varve(*fill, "--replace", expect=2).stdout)
            self.assertEqual(self.records_in(kind, store), {0, 1, 2, 3})
            original = next(self.work.glob(f"{kind}.before-salvage-*Z"))
            self.assertIn("Nothing is lost",
                          self.varve("salvage", original, "--fill-from", "b", expect=2).stdout)

    @unittest.skipUnless(PRIVILEGED, "needs root")
    def test_the_reserve_stays_with_the_owner(self) -> None:
        for kind in "arena", "tay2":
            store = self.work / kind
            self.make(kind, store, 2)
            if kind == "arena":
                (store / "vectors_data.bin").rename(store := self.work / "bare")
            (store / ".varve-reserve").write_bytes(bytes(4096))
            give(store, SERVICE)
            self.varve("backup", store, "-o", "b" + kind)
            self.varve("repair", store, "--restore", "b" + kind, "--yes",
                       expect=0 if kind == "tay2" else 1)
            self.assertEqual((store / ".varve-reserve").stat().st_uid, store.stat().st_uid)
            self.assertNotEqual(store.stat().st_uid, 0)

    def test_a_server_names_the_repair_of_a_missing_pointer(self) -> None:
        self.make("tay2", self.work / "q", 1)
        (self.work / "q/CURRENT").unlink()
        for options, code in ([], 3), (["--create"], 73):
            said = self.varve("job", "serve", "q", "--socket", "s", *options, expect=code).stderr
            self.assertIn("varve repair q", said)
        self.make("jss", self.work / "a", 1)
        said = self.varve("job", "serve", "a", "--socket", "s", "--create", expect=73).stderr
        self.assertNotIn("repair", said)

    def test_init_takes_an_empty_directory(self) -> None:
        for kind in INIT:
            (self.work / kind).mkdir()
            self.make(kind, self.work / kind, 1)
            self.assertEqual(self.records_in(kind, self.work / kind), {0})

    @unittest.skipUnless(CAN_TRACE, "needs root and strace")
    def test_a_kill_at_each_rename(self) -> None:
        for kind in ("arena", "jss", "tay2") if FULL else ("tay2",):
            last = self.make(kind, self.work / kind, 2)[-1]
            os.truncate(self.work / kind / last.file, last.end - 20)
            if kind == "tay2":
                (self.work / kind / ".varve-end").unlink()  # as if the record was never synced
            refusals = 0
            for call in ("renameat", "renameat2"):
                for step in itertools.count(1):
                    with self.deployed(self.work / kind, True) as store:
                        run = subprocess.run(
                            ["strace", "-e", f"inject=?{call}:signal=KILL:when={step}",
                             self.program, "salvage", "--replace", store], capture_output=True,
                            user=SERVICE, group=SERVICE, cwd=self.work, check=False)
                        if run.returncode >= 0:
                            break
                        refusals += "not finished" in self.varve("cat", store, expect=None).stderr
                        self.varve("salvage", "--replace", store, user=SERVICE, expect=None)
                        self.add(kind, store, 5, SERVICE)
                        self.assertEqual(self.records_in(kind, store), {0, 5})
                        self.varve("verify", *store.rglob("varve.before-*Z"), expect=1)
                        self.assertEqual(list(store.glob("*varve-repair*")), [])
            self.assertGreater(refusals, 2)

    @unittest.skipUnless(PRIVILEGED, "needs root")
    def test_originals_neither_nest_nor_get_lost(self) -> None:
        self.make("tay2", self.work / "s", 4)
        with self.deployed(self.work / "s", False) as store:
            (self.work / "link").symlink_to(store)
            for _ in range(2):
                self.add("tay2", store, 7, SERVICE)
                tail = max(store.glob("epochs/e-*/segments/*"))
                os.truncate(tail, tail.stat().st_size - 9)
                (store / ".varve-end").unlink()  # as if the record was never synced
                self.varve("salvage", "--replace", "link", user=SERVICE, expect=1)
                self.varve("compact", store, user=SERVICE)
            self.assertEqual(len(list(store.glob("epochs/varve.before-*/CURRENT"))), 2)
            self.assertEqual([path.name for path in store.iterdir() if path.is_dir()], ["epochs"])

    def test_the_older_world_is_offered_where_it_has_the_bytes(self) -> None:
        store = self.work / "k"
        self.varve("init", "--format", "kladde", store)
        self.varve("append", store, feed=json.dumps(
            {"op": "write", "id": 1, "offset": 0, "bytes": {"$bytes": "B" * 200}}))
        state = self.varve("state", store).stdout
        with open(store, "r+b") as file:
            os.pwrite(file.fileno(), b"X", 12400)
        said = self.varve("salvage", store, expect=2).stdout
        self.assertRegex(said, r"(?s)zeros in 1 allocation.*--replace --world older")
        self.varve("salvage", "--replace", "--world", "older", store, expect=2)
        self.assertEqual(self.varve("state", store).stdout, state)

    def test_the_audit_stream_is_checked(self) -> None:
        store = self.work / "s"
        self.make("arena", store, 1)
        schema = json.loads((store / "store.json").read_text())
        (store / "store.json").write_text(json.dumps(schema | {"version": 6}))
        self.assertIn("audit-effects-missing", self.varve("verify", store, expect=2).stdout)
        record = bytes(24) + b"\1" + bytes(96)
        valid = b"WARMAU02" + record + struct.pack("<I", zlib.crc32(record))
        for content, code in (valid, 0), (valid + b"x", 10), (valid[:-1] + b"x", 20), (b"", 20):
            (store / "audit.effects.bin").write_bytes(content)
            self.varve("verify", store, "--exit-codes", "hms", expect=code)

    def test_the_other_bootstrap_log_is_checked(self) -> None:
        live = self.work / "data/backfill/live/segments"
        live.parent.mkdir(parents=True)
        self.make("jss", self.work / "data/segments", 1)
        copy(self.work / "data/segments", live)
        self.varve("verify", "data")
        os.truncate(live / "seg_0000000000.jss", 300)
        self.varve("verify", "data", expect=1)


@unittest.skipUnless(PRIVILEGED, "needs root")
class RepairByRoot(StoreTest):
    def make_damaged(self, kind: str, store: Path) -> None:
        record = self.make(kind, store, 4)[1]
        self.varve("backup", store, "--into", "b")
        with open(store / record.file if store.is_dir() else store, "r+b") as file:
            os.pwrite(file.fileno(), b"damaged!", record.begin + 100)

    def test_the_space_that_it_names_is_enough_for_it_and_for_the_writer(self) -> None:
        volume = self.work / "volume"
        volume.mkdir()
        for kind in INIT:
            with self.subTest(kind), self.mounted(volume, "-t", "tmpfs", "-o", "size=16m", "tmpfs"):
                store, filler = volume / kind, volume / "filler"
                self.make_damaged(kind, store)
                reserve = bytes(256 << 10)  # as a queue's server makes it
                if kind.startswith("tay"):
                    (store / ".varve-reserve").write_bytes(reserve)
                filler.write_bytes(bytes(shutil.disk_usage(volume).free))
                said = self.varve("repair", store, "--backups", "b", expect=74).stderr
                (needed,) = re.findall(r"free at least (\d+) bytes", said)
                os.truncate(filler, filler.stat().st_size - int(needed))
                self.varve("repair", store, "--backups", "b")
                if kind.startswith("tay"):
                    self.assertGreaterEqual(shutil.disk_usage(volume).free, len(reserve))
                self.add(kind, store, 4)
                self.assertEqual(self.records_in(kind, store), set(range(5)))

    def test_all_that_it_leaves_belongs_to_the_owner_of_the_store(self) -> None:
        for kind in INIT:
            with self.subTest(kind):
                home = self.work / kind
                home.mkdir()
                self.make_damaged(kind, home / kind)
                give(home, SERVICE)
                report = json.loads(self.varve("repair", home / kind, "--backups", "b",
                                               "--json").stdout)
                self.assertTrue(Path(report["lost_and_found"]).is_relative_to(home))
                self.assertEqual([name for name, (user, _, _) in access(home).items()
                                  if user != SERVICE], [])


if __name__ == "__main__":
    main()
