# SPDX-License-Identifier: MIT OR Apache-2.0
"""The repair drill: an operator starts with `verify` and runs only what the messages print.

A record can be saved if the damage left its bytes alone. Each kind of damage runs in one setting
(root or the owner, a plain directory or a mount point); VARVE_DRILL_ALL=1 runs it in all four.
"""

import itertools
import json
import os
import re
import shlex
from collections.abc import Callable
from pathlib import Path

from stores import FULL, PAGE, PRIVILEGED, RECORDS, SERVICE, Extent, StoreTest, main

Damage = Callable[[Path], None]
MAX_COMMANDS = 4
OWNER = SERVICE if PRIVILEGED else None
SETTINGS = ([(user, mount) for user in (None, SERVICE) for mount in (False, True)]
            if PRIVILEGED else [(None, False)])


def put(name: str, offset: int, data: bytes) -> Damage:
    def damage(store: Path) -> None:
        with open(store / name, "r+b") as file:
            file.seek(offset, os.SEEK_END if offset < 0 else os.SEEK_SET)
            file.write(data)
    return damage


def garble(name: str, offset: int) -> Damage:
    return put(name, offset, b"\xa5\x5a\xc3")


def cut(name: str, length: int) -> Damage:
    return lambda store: os.truncate(store / name, length)


def remove(name: str) -> Damage:
    return lambda store: (store / name).unlink()


def of_records(at: list[Extent]) -> dict[str, Damage]:
    first, middle, last = at[0], at[4], at[-1]
    return {
        "first record corrupt": garble(first.file, first.begin + 100),
        "middle record corrupt": garble(middle.file, middle.begin + 100),
        "last record corrupt": garble(last.file, last.begin + 100),
        "record header corrupt": garble(middle.file, middle.begin + 8),
        "record zeroed": put(middle.file, middle.begin, bytes(middle.end - middle.begin)),
        "start of the log zeroed": put(first.file, 0, bytes(at[1].begin + 50)),
        "torn tail": cut(last.file, last.end - 20),
        "file cut in the middle": cut(middle.file, middle.begin + 100),
        "file emptied": cut(middle.file, 0),
    }


def of_segments(at: list[Extent]) -> dict[str, Damage]:
    return of_records(at) | {
        "segment missing": remove(at[4].file),
        "segment header corrupt": garble(at[4].file, 20),
        "footer corrupt": garble(at[4].file, -10),
        "footer cut off": cut(at[5].file, at[5].end),
        "last segment emptied": cut(at[-1].file, 0),
        "garbage after the end": put(at[-1].file, at[-1].end, b"garbage" * 9),
    }


class Drill(StoreTest):
    def follow_messages(self, store: Path, user: int | None) -> tuple[bool, str]:
        """From `verify` on, runs the last repair that each output offers. Returns whether one ran,
        and the output."""
        words = ["verify", str(store)]
        said = ""
        for _ in range(MAX_COMMANDS):
            done = self.varve(*words, user=user, expect=None)
            said += f"$ {words}\n{done.stdout}{done.stderr}"
            if words[0] == "repair" and done.returncode in (0, 1):
                return " is repaired. " in done.stdout, said
            offers = re.findall(r"(?:^  |`|run: )varve (repair /[^#`\n]*)",
                                done.stdout + done.stderr, re.M)
            offers = [offer for offer in offers if " DIR" not in offer]
            if not offers:
                break
            words = shlex.split(offers[-1])
        return False, said

    def salvage_by_hand(self, store: Path, user: int | None) -> tuple[bool, str]:
        """The same from `salvage` on."""
        said = ""
        words = ["salvage", str(store)]
        for _ in range(MAX_COMMANDS):
            writes = words[0] == "recover" or "--replace" in words
            done = self.varve(*words, user=user, expect=None)
            said += f"$ {words}\n{done.stdout}{done.stderr}"
            if writes and (done.returncode == 0 or "\nreplaced: " in done.stdout):
                return True, said
            offers = re.findall(r"^  varve ((?:recover|salvage) [^#\n]*)", done.stdout, re.M)
            offers = [offer for offer in offers if " NEW" not in offer]
            offers = offers or re.findall(r"`varve (salvage /[^`]*)`", done.stderr)
            if not offers:
                break
            words = shlex.split(offers[-1])
        return False, said

    def check_loss(self, kind: str, store: Path, lost: int) -> None:
        report = json.loads(self.varve("salvage", "--json", store, expect=None).stdout)
        counted = (report["detail"]["hurt_allocations"] if kind == "kladde"
                   else report["lost"]["records"])
        if report["unknown"]["records"] or report["absent"]["unknown"]:
            self.assertLessEqual(counted, lost)
        else:
            self.assertEqual(counted, lost)
        if lost:
            refused = self.varve("salvage", "--max-loss", "0", store, expect=2)
            self.assertIn("--max-loss allows", refused.stderr)

    def drill(self, kind: str, kinds: Callable[[list[Extent]], dict[str, Damage]],
              hopeless: dict[str, Damage] | None = None) -> None:
        intact = self.work / "intact"
        extents = self.make(kind, intact)
        damages = list((kinds(extents) | (hopeless or {})).items())
        stride = 1 if FULL or "VARVE_DRILL_ALL" in os.environ else 5
        for turn, (name, damage) in enumerate(damages[::stride]):
            one = [SETTINGS[turn % len(SETTINGS)]]
            settings = SETTINGS if "VARVE_DRILL_ALL" in os.environ else one
            operators = self.follow_messages, self.salvage_by_hand
            for (user, on_mount), operator in itertools.product(settings, operators):
                with (self.subTest(name, user=user, on_mount=on_mount, by=operator.__name__),
                      self.deployed(intact, on_mount) as store):
                    damage(store)
                    if name in (hopeless or {}):
                        repaired, said = operator(store, user)
                        self.assertFalse(repaired, said)
                        by_hand = operator == self.salvage_by_hand
                        self.assertRegex(said, r"a\s+backup" if by_hand else r"--backups\s+DIR")
                        continue
                    left = {number for number, extent in enumerate(extents)
                            if extent.read(store) == extent.read(intact)}
                    if operator == self.salvage_by_hand:
                        self.check_loss(kind, store, RECORDS - len(left))
                    repaired, said = operator(store, user)
                    self.assertTrue(repaired, said)
                    self.add(kind, store, 99, OWNER)
                    self.varve("verify", store, user=OWNER)
                    self.assertEqual(self.records_in(kind, store), left | {99}, said)

    def test_arena(self) -> None:
        self.drill("arena", lambda at: of_records(at) | {
            "manifest corrupt": garble("vectors_data.bin/format.json", 0),
            "end marker corrupt": garble(at[-1].file, at[-1].end + 4),
        })

    def test_jss(self) -> None:
        self.drill("jss", of_segments)

    def test_an_emptied_last_segment_becomes_a_gap(self) -> None:
        store = self.work / "archive"
        last = self.make("jss", store)[-1].file
        follow = ["follow", store, "--cursor-file", "place", "--idle-exit", 0]
        self.varve(*follow, "--limit", 3)
        os.truncate(store / last, 0)
        said = self.varve("salvage", "--replace", store, expect=2).stdout
        self.assertIn("an unknown number of rows may be missing", said)
        self.add("jss", store, 99)
        self.assertIn("records 7 to ", self.varve(*follow, expect=2).stderr)
        newest = json.loads(self.varve("cat", store).stdout.splitlines()[-1])
        self.assertGreater(newest["seq"], RECORDS)

    def test_an_emptied_file_of_any_name_gets_advice(self) -> None:
        (self.work / "settings").touch()
        self.assertIn("--backups DIR", self.varve("verify", "settings", expect=66).stderr)

    def test_a_queue_that_is_shorter_than_its_backup_has_not_merely_crashed(self) -> None:
        store = self.work / "jobs"
        self.make("tay2", store, 3)
        self.varve("backup", store, "-o", "copy")
        segment = max(store.rglob("*.tay"))
        os.truncate(segment, segment.stat().st_size // 2)
        (store / ".varve-end").unlink()
        said = self.varve("salvage", store, "--fill-from", "copy", expect=1).stdout
        self.assertIn("accepted jobs may vanish", said)
        self.assertRegex(said, r"--fill-unproven .*# recommended")
        self.assertNotIn("as after a crash", said)

    def test_restore_names_the_good_backups_of_a_former_path(self) -> None:
        old, new = self.work / "old" / "archive", self.work / "archive"
        old.parent.mkdir()
        first = self.make("jss", old, 3)[0]
        self.varve("backup", old, "--into", "backups")
        old.rename(new)
        garble(first.file, first.begin + 100)(new)
        self.varve("backup", new, "--into", "backups", expect=2)
        refused = self.varve("restore", "backups", "--latest", "-o", new, expect=64)
        self.assertIn(str(old), refused.stderr)

    def test_tay1(self) -> None:
        self.drill("tay1", lambda at: of_segments(at) | {
            "STORE corrupt": garble("STORE", 12),
            "STORE missing": remove("STORE"),
        })

    def test_tay2(self) -> None:
        self.drill("tay2", lambda at: of_segments(at) | {
            "CURRENT corrupt": garble("CURRENT", 12),
            "CURRENT missing": remove("CURRENT"),
            "STORE-V2 missing": remove("STORE-V2"),
            "MANIFEST corrupt": garble(str(Path(at[0].file).parents[1] / "MANIFEST"), 30),
            "MANIFEST missing": remove(str(Path(at[0].file).parents[1] / "MANIFEST")),
        })

    def test_kladde(self) -> None:
        self.drill("kladde", lambda at: {
            "data page corrupt": garble(".", at[4].begin + 100),
            "data page zeroed": put(".", at[2].begin, bytes(PAGE)),
            "one byte of the newer header": put(".", RECORDS % 2 * PAGE + 40, b"\xa5"),
        }, hopeless={
            "both headers zeroed": put(".", 0, bytes(2 * PAGE)),
            "file emptied": cut(".", 0),
        })


if __name__ == "__main__":
    main()
