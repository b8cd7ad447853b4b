# SPDX-License-Identifier: MIT OR Apache-2.0
"""Refetches and histories that are limited in time, or that meet an unreliable server."""

import json
import os
import pathlib
import random
import re
import socket
import subprocess
import threading
import unittest
from collections.abc import Callable, Iterator
from typing import Any

from history_test import DAY, IDLE, LIKE, Network, did, log, marker, resync, row, time_us, write
from recording import VARVE, Listener, Proxy, segments, varve
from unattended_test import POST, Host, commit

Row = dict[str, Any]
HOUR = 3600
FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"
UNSEALED = ("--seal-age", "7d", *IDLE)


def live(archive: pathlib.Path, *options: str) -> dict[tuple[str, str, str], Any]:
    options = options or ("--include-hidden",)
    records = map(json.loads, varve("state", archive, "--allow-gap", *options).stdout.splitlines())
    return {(one["did"], one["collection"], one["rkey"]): one["record"] for one in records}


def moment(second: int) -> str:
    return f"{time_us(second)}us"


def deletion(account: int, second: int) -> Row:
    return marker(account, second, "account", active=False, status="deleted")


def churn(chance: random.Random, seconds: range) -> Iterator[Row]:
    """Few accounts and keys, so that every kind of event follows every other."""
    keys: dict[int, set[int]] = {account: set() for account in range(40)}
    for second in seconds:
        account, key, dice = chance.randrange(40), chance.randrange(4), chance.random()
        text = {"record": {"text": str(second)}}
        if dice < 0.06:
            keys[account] = set()
            yield deletion(account, second)
        elif dice < 0.12:
            keys[account].discard(key)
            yield from resync(account, second, *keys[account])
        elif dice < 0.2:
            yield marker(account, second, "account", active=dice < 0.17, status="suspended")
        elif key not in keys[account]:
            keys[account].add(key)
            yield row(account, key, second) | text
        elif dice < 0.6:
            yield row(account, key, second, "update") | text
        else:
            keys[account].remove(key)
            yield row(account, key, second, "delete")


class Gateway(Listener):
    """Counts the bytes from a server. `judge(head, body)` may refuse a request with a status."""

    def __init__(self, target: int, judge: Callable[[str, bytes], int | None]) -> None:
        self.target, self.judge, self.sizes = target, judge, list[int]()
        super().__init__()

    def handle(self, client: socket.socket) -> None:
        with client.makefile("rb") as reader:
            head = ""
            while (line := reader.readline().decode()).strip():
                head += line
            length = re.search(r"(?i)content-length: (\d+)", head)
            body = reader.read(int(length[1]) if length else 0)
        if status := self.judge(head, body):
            client.sendall(b"HTTP/1.1 %d No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
                           % status)
            return
        head += "" if "subscribe" in head else "Connection: close\r\n"
        with socket.create_connection(("127.0.0.1", self.target)) as server:
            server.sendall(head.encode() + b"\r\n" + body)
            threading.Thread(target=Proxy.forward, args=(client, server), daemon=True).start()
            while data := server.recv(1 << 16):
                self.sizes.append(len(data))
                client.sendall(data)
            client.shutdown(socket.SHUT_RDWR)


class Refetches(Network):
    def record_except(self, rows: list[Row], *gaps: tuple[int, int], first: int = -DAY) -> None:
        """Makes the recording of these rows that lacks the times of the gaps, and lists them."""
        kept = [one | {"seq": seq} for seq, one in enumerate(rows, 1)
                if one["witnessed_at"] >= time_us(first)
                and not any(time_us(a) <= one["witnessed_at"] <= time_us(b) for a, b in gaps)]
        write(self.copy, kept)
        lines = ({"since_us": time_us(a), "until_us": time_us(b), "source": "x"} for a, b in gaps)
        (self.copy / "varve-gaps.jsonl").write_text("".join(json.dumps(x) + "\n" for x in lines))

    def gateway(self, judge: Callable[[str, bytes], int | None] = lambda *_: None) -> Gateway:
        return self.listen(Gateway(self.serve(self.source).port, judge))

    def test_an_hour_of_a_week_costs_a_tenth_of_everything(self) -> None:
        chance, start = random.Random(1), -7 * DAY
        rows = []
        for second in range(start, 0, 150):
            text = chance.randbytes(400).hex()
            rows.append(row(second % 23, second) | {"record": {"text": text}})
            if second % 4 == 0 and second > start + DAY:
                rows.append(row((second - 9000) % 23, second - 9000, second + 1, "delete"))
        varve("init", "--format", "jss", self.source)
        varve("append", self.source, "--block-rows", 32, "--rotation-bytes", 40_000,
              text="".join(json.dumps(one) + "\n" for one in rows))
        varve("seal", self.source)
        write(self.source, [last := row(0, 10_000)])
        gateway, costs = self.gateway(), {}
        for what in ("gaps", "all"):
            self.copy = self.directory / what
            self.record_except([*rows, last], (-3 * DAY, -3 * DAY + HOUR), first=start)
            self.assertNotEqual(live(self.copy), live(self.source))
            gateway.sizes.clear()
            self.record(gateway.url, "--refetch", what, *IDLE)
            costs[what] = sum(gateway.sizes)
            self.assertIn("refetched", varve("gaps", self.copy).stdout)
            self.assertNotIn("recorded-gap", varve("state", self.copy).stderr)
            self.assertEqual(live(self.copy), live(self.source))
        self.assertLess(costs["gaps"], costs["all"] / 10)

    def test_random_gaps_end_with_the_servers_records_and_no_row_is_wrong_meanwhile(self) -> None:
        for seed in range(int(os.environ.get("VARVE_REFETCH_SEEDS", "3" if FULL else "2"))):
            self.setUp()
            chance = random.Random(seed)
            rows = [*churn(chance, range(10, 9000, 10)), row(99, 10_000)]
            cut = chance.randrange(len(rows))
            url = self.host("source", rows[:cut], rows[cut:]).url
            starts = sorted(chance.sample(range(100, 8000, 900), 3))
            self.record_except(rows, *((a, a + chance.randrange(700)) for a in starts))
            if seed % 2:
                varve("seal", self.copy)
                varve("compact", self.copy)
            before, truth, last = live(self.copy), live(self.source), len(rows)
            limits = ["all", "--since", moment(starts[0]), "--until", moment(starts[0] + 50)]
            what = [["gaps"], limits, ["all"]][seed % 3]
            self.record(url, "--refetch", *what, *IDLE)
            self.assertEqual(live(self.copy), truth, seed)
            # A deletion that is left out does not lift an earlier suspension.
            statuses = {one["did"]: one["record"] for one in rows if one["kind"] == "account"}
            wrong = live(self.copy, "--active-only").keys() ^ live(self.source, "--active-only")
            self.assertLessEqual({statuses[key[0]]["status"] for key in wrong}, {"deleted"}, seed)
            for added in log(self.copy, "--seq", f"{last + 1}.."):
                key = added["did"], added["collection"], added["rkey"]
                if added["kind"] == "delete":
                    self.assertNotIn(key, truth, seed)
                elif added["kind"] == "create_resync":
                    self.assertEqual(added["record"], truth[key], seed)
                elif added["record"].get("status") == "deleted":
                    self.assertFalse([k for k in before if k[0] == key[0] and k in truth], seed)
            self.assertEqual(self.record(url, "--refetch", *what, *IDLE)["restated"], 0, seed)

    def test_it_reads_on_until_the_archive_knows_what_was_deleted(self) -> None:
        rows = [row(0, 1000), row(0, 1001), row(0, 1000, 5000, "delete"), row(0, 9000)]
        url = self.host("source", rows[:3], rows[3:]).url
        self.record(url, "--from", 4, "--limit", 1)
        self.record(url, "--refetch", "all", "--until", moment(2000), *IDLE)
        self.check()

    def test_it_revives_nothing_of_an_account_that_was_added_after_the_gap(self) -> None:
        rows = [row(0, 10), row(1, 1000), row(0, 3000), row(1, 1000, 5000, "delete"), row(0, 9000)]
        url = self.host("source", rows[:4], rows[4:]).url
        self.record(url, "--did", did(0), "--from", 1, "--limit", 3)
        both = "--did", did(0), "--did", did(1), *IDLE
        self.record(url, *both, "--history")
        gap = {"since_us": time_us(900), "until_us": time_us(1100), "source": "x"}
        (self.copy / "varve-gaps.jsonl").write_text(json.dumps(gap))
        self.record(url, *both, "--refetch", "gaps")
        self.check()

    def test_a_resync_that_the_span_cuts_deletes_nothing(self) -> None:
        old, sync = [row(0, 10), row(0, 11)], resync(0, 1055, 10, 11)
        sync[2]["witnessed_at"] = time_us(1070)
        url = self.host("source", [*old, *sync], [row(1, 9000)]).url
        write(self.copy, [*old, row(1, 9000) | {"seq": 6}])  # from a server without that resync
        gap = {"since_us": time_us(900), "until_us": time_us(1000), "source": "x"}
        (self.copy / "varve-gaps.jsonl").write_text(json.dumps(gap))
        self.record(url, "--refetch", "gaps", *IDLE)
        self.check()

    def test_a_gaps_delete_reaches_readers_that_outlive_the_record(self) -> None:
        rows = [row(0, 10), row(0, 1000), row(0, 10, 2000, "delete"), row(0, 9000)]
        url = self.host("source", rows[:3], rows[3:]).url
        self.record_except(rows, (1900, 2100), first=1000)
        self.record(url, "--refetch", "gaps", *IDLE)
        self.assertEqual([one["rkey"] for one in log(self.copy, "--kind", "delete")],
                         [rows[0]["rkey"]])

    def test_a_record_that_a_resync_dropped_is_deleted_once_the_server_names_it(self) -> None:
        rows = [row(0, 10), row(0, 11), row(1, 1000), row(0, 1950), *resync(0, 2000, 11),
                row(1, 9000)]
        url = self.host("source", rows[:-1], rows[-1:]).url
        self.record_except(rows, (1900, 2100), first=1000)
        for what, ended in ("gaps", [3]), ("gaps", [3]), (did(0), [3, 0]), (did(0), [3, 0]):
            self.record(url, "--refetch", what, "--keep", "1G", *IDLE)
            self.assertEqual([one["rkey"] for one in log(self.copy, "--kind", "delete")],
                             [rows[at]["rkey"] for at in ended])
            self.assertIn("  refetched  ", varve("gaps", self.copy).stdout)
        self.check()

    def test_a_rewind_takes_the_records_of_an_account_that_returned_in_a_gap(self) -> None:
        back = marker(0, 2000, "account", active=True)
        rows = [row(1, 10), deletion(0, 1000), back, row(1, 3000), row(0, 4000)]
        url = self.host("source", rows[:1], rows[1:]).url
        write(self.copy, [one | {"seq": 100 + n} for n, one in enumerate(rows[:4]) if n != 2])
        self.record(url, "--switch-source", *IDLE)
        self.check()

    def test_a_limited_refetch_concludes_nothing_from_unreadable_rows(self) -> None:
        rows = [row(0, 10), row(0, 10, 1000, "update"), row(0, 10, 5000, "delete"), row(1, 9000)]
        url = self.host("source", rows[:3], rows[3:]).url
        self.record_except(rows[:3], (900, 1100))
        varve("seal", self.copy)
        write(self.copy, [rows[3] | {"seq": 4}])
        varve("seal", self.copy)
        data = bytearray(segments(self.copy)[0].read_bytes())
        data[300] ^= 1
        segments(self.copy)[0].write_bytes(data)
        self.assertIn("varve repair", self.record(url, "--refetch", "gaps", *IDLE, code=2)["log"])
        self.assertEqual(log(self.copy, "--seq", "5.."), [])

    def test_an_unlimited_refetch_also_deletes_what_has_expired(self) -> None:
        rows = [row(0, 10), row(0, 10, 2000, "delete"), row(0, 9000)]
        url = self.host("source", rows[:2], rows[2:]).url
        self.record(url, "--from", 3, "--limit", 1)
        for _ in range(2):
            self.record(url, "--refetch", "all", "--keep", "1G", *IDLE)
            self.assertEqual(len(log(self.copy, "--kind", "delete")), 1)

    def test_any_refetch_repeats_the_lost_deletes_of_compacted_records(self) -> None:
        rows = [row(0, 10), row(0, 10, 2000, "delete"), row(0, 9000)]
        url = self.host("source", rows[:2], rows[2:]).url
        self.record_except(rows, (1900, 2100), first=1000)
        self.record(url, "--refetch", "all", *IDLE)
        self.assertEqual(len(log(self.copy, "--kind", "delete")), 1)

    def test_retention_during_the_download_revives_nothing(self) -> None:
        def expire(head: str, _: bytes) -> None:
            if "planSnapshot" in head:
                oldest.unlink(missing_ok=True)

        rows = [row(0, 10), row(0, 1000), row(0, 10, 1001, "delete"), row(0, 3000),
                row(0, 1000, 5000, "delete")]
        write(self.source, rows, seal=True)
        write(self.source, [last := row(0, 9000)])
        self.record_except(rows, (900, 1100))
        varve("seal", self.copy)
        write(self.copy, [last | {"seq": 6}])
        oldest = segments(self.copy)[0]
        self.record(self.gateway(expire).url, "--refetch", "gaps", *IDLE)
        self.assertEqual([(one["kind"], one["rkey"]) for one in log(self.copy)],
                         [("create", last["rkey"]), ("delete", rows[0]["rkey"])])

    def test_a_salvages_gaps_need_only_the_stream(self) -> None:
        rows = [row(n % 3, 1000 + 200 * n) for n in range(30)]
        write(self.source, rows)
        url = self.gateway(lambda head, _: None if "subscribe" in head else 401).url
        for _ in range(3):
            self.record(url, "--from", 1, "--limit", 10)
            varve("seal", self.copy)
        segments(self.copy)[1].write_bytes(b"")
        said = varve("salvage", "--replace", self.copy, code=2).stdout
        self.assertRegex(said, r"record\s+--refetch\s+gaps")
        report = self.record(url, "--refetch", "gaps", *IDLE)
        self.assertRegex(report["log"], "since .* until ")
        self.assertEqual(report["restated"], 10)
        self.check()

    def test_an_old_deletion_spares_later_records_of_any_collection(self) -> None:
        rows = [row(0, 10), deletion(0, 20), row(0, 1000, collection=LIKE), row(1, 9000)]
        url = self.host("source", rows[:3], rows[3:]).url
        self.record(url, "--collection", LIKE, "--from", 3, *IDLE)
        self.record(url, "--collection", LIKE, "--collection", POST, "--history", *IDLE)
        self.check()

    def test_a_limit_outlasts_an_interruption_and_replaces_a_long_refetch(self) -> None:
        url = self.host("source", [row(0, 100 * n) for n in range(9)], [row(0, 9000)]).url
        self.record(url, "--from", 10, "--limit", 1)
        self.record(url, "--refetch", "all", "--limit", 0)
        said = self.record(url, "--refetch", "all", "--since", moment(500), "--limit", 1)["log"]
        self.assertIn("replaces an unfinished --refetch all", said)
        self.assertEqual(self.record(url, *IDLE)["restated"], 3)
        self.assertNotIn("incomplete", varve("info", self.copy).stdout)
        self.assertIn("no gap to fetch", self.record(url, "--refetch", "gaps", *IDLE)["log"])
        for wrong in (["--since", "1h ago"], ["--history", "--until", "1h ago"],
                      ["--refetch", "all", "--since", "1h ago", "--until", "2h ago"]):
            self.record(url, *wrong, code=64)

    def test_it_names_the_rows_that_keep_displaces_before_it_downloads(self) -> None:
        texts = [{"record": {"text": random.Random(n).randbytes(500).hex()}} for n in range(100)]
        write(self.source, [row(0, n) | texts[n] for n in range(80)], seal=True)
        write(self.source, [row(0, 5000 + n) | texts[n] for n in range(80, 100)])
        url = self.gateway(lambda head, _: 404 if "jetstream.get" in head else None).url
        for _ in range(2):
            self.record(url, "--from", 81, "--limit", 10)
            varve("seal", self.copy)
        for keep, rows in (("20K", "all recorded rows"), ("52K", ".* rows up to seq 90,")):
            said = self.record(url, "--refetch", "all", "--keep", keep, *IDLE, code=66)["log"]
            self.assertRegex(said, f"warning: this fetch .* may remove {rows}")

    def test_a_history_is_limited_and_hides_before_it_adds(self) -> None:
        hide = marker(0, 900, "account", active=False, status="takendown")
        url = self.host("source", [row(0, 100 * n) for n in range(9)] + [hide], [row(1, 9000)]).url
        self.record(url, "--did", did(0), "--history", "--since", moment(600), *IDLE)
        self.assertEqual([one["kind"] for one in log(self.copy)],
                         ["account", *["create_resync"] * 3])
        self.assertEqual(self.record(url, "--did", did(0), "--history", *IDLE)["restated"], 0)

    def four_segments(self) -> None:
        for part in range(4):
            write(self.source, [row(n % 2, 100 * part + n) for n in range(40)], seal=True)
        write(self.source, [row(1, 9000)])

    def test_the_loss_of_refetched_rows_with_the_last_segment_is_told(self) -> None:
        rows = [row(0, 10), row(1, 1000), row(2, 2000), row(3, 10_000)]
        url = self.host("source", rows[:3], rows[3:]).url
        self.record_except(rows, (900, 1100))
        varve("seal", self.copy)
        self.assertEqual(self.record(url, "--refetch", "gaps", *UNSEALED)["restated"], 1)
        self.assertNotIn("has lost", self.record(url, *UNSEALED)["log"])
        segments(self.copy)[-1].write_bytes(b"")
        self.assertIn("repeat that with --refetch", self.record(url, *IDLE)["log"])
        self.assertIn("a refetch had added", (self.copy / "varve-gaps.jsonl").read_text())
        self.assertNotEqual(live(self.copy), live(self.source))
        self.record(url, "--refetch", "gaps", *IDLE)
        self.assertEqual(live(self.copy), live(self.source))
        self.assertNotIn("has lost", self.record(url, *IDLE)["log"])

    def test_a_gap_opens_again_if_its_refetch_is_lost_with_the_note(self) -> None:
        rows = [row(0, 10), row(1, 1000), row(2, 2000), row(3, 10_000)]
        url = self.host("source", rows[:3], rows[3:]).url
        self.record_except(rows, (900, 1100))
        varve("seal", self.copy)
        self.record(url, "--refetch", "gaps", *UNSEALED)
        segments(self.copy)[-1].unlink()
        (self.copy / "varve-record.json").unlink()
        self.assertIn("open again", self.record(url, *IDLE)["log"])
        self.assertNotIn('"refetched', (self.copy / "varve-gaps.jsonl").read_text())
        self.record(url, "--refetch", "gaps", *IDLE)
        self.assertEqual(live(self.copy), live(self.source))
        self.assertNotIn("open again", self.record(url, *IDLE)["log"])

    def test_a_last_frame_without_its_start_needs_a_salvage_and_is_fetched_again(self) -> None:
        url = self.host("source", [row(0, 10)], [row(1, 20)]).url
        self.record(url, "--from", 1, *UNSEALED)
        segment = segments(self.copy)[-1]
        end = segment.stat().st_size
        write(self.source, [row(2, 30)])
        self.record(url, *UNSEALED)
        whole = segment.read_bytes()
        segment.write_bytes(torn := whole[:end] + bytes(40) + whole[end + 40:])
        self.assertIn("varve repair", varve("record", url, self.copy, *IDLE, code=2).stderr)
        self.assertEqual(segment.read_bytes(), torn)
        varve("salvage", "--replace", self.copy, code=2)
        self.record(url, *IDLE)
        self.check()

    def test_a_history_continues_after_an_outage(self) -> None:
        def judge(head: str, _: bytes) -> int | None:
            asked.append(head)
            has_begun = any("planSnapshot" in one for one in asked)
            return 503 if has_begun and "3.jss" in head and not ended.is_set() else None

        asked: list[str] = []
        ended = threading.Event()
        self.four_segments()
        recorder = self.start("record", self.gateway(judge).url, self.copy, "--did", did(0),
                              "--history")
        recorder.wait_for("cannot be fetched.*continuing")
        before = len(asked)
        ended.set()
        recorder.wait_for("added 80 records")
        self.assertNotRegex("".join(asked[before:]), r"[01]\.jss")

    def test_a_plan_that_is_too_large_is_split(self) -> None:
        def judge(_: str, body: bytes) -> int | None:
            plan = json.loads(body or "{}")
            seqs = plan.get("beforeSeq", 160) - plan.get("afterSeq", 0)
            return 502 if plan.get("dids") and seqs > 50 else None

        self.four_segments()
        url = self.gateway(judge).url
        self.assertEqual(self.record(url, "--did", did(0), "--history", *IDLE)["restated"], 80)

    def test_a_plan_that_is_split_within_a_block_gives_each_row_once(self) -> None:
        def judge(_: str, body: bytes) -> int | None:
            plan = json.loads(body or "{}")
            seqs = min(plan.get("beforeSeq", 430), 430) - plan.get("afterSeq", 0)
            return 502 if plan.get("dids") and seqs > 215 else None

        # Account 1 is in every block, so plans name whole segments; account 2 is in few.
        rows = [row(2 if n % 100 in (7, 14) and n < 330 else n % 2, n) for n in range(430)]
        varve("init", "--format", "jss", self.source)
        varve("append", self.source, "--block-rows", 30,
              text="".join(json.dumps(one) + "\n" for one in rows))
        varve("seal", self.source)
        url = self.gateway(judge).url
        for account, order in (1, ()), (2, ()), (2, ("--reverse",)):
            wanted = "--did", did(account), *order
            self.assertEqual([one["seq"] for one in log(url, *wanted)],
                             [one["seq"] for one in log(self.source, *wanted)])

    def test_a_gap_that_is_too_old_does_not_hold_up_a_later_one(self) -> None:
        old, new = row(0, -3 * DAY), row(1, 1000)
        rows = [row(2, -4 * DAY), old, row(2, -2 * DAY), row(2, 10), new, row(2, 9000)]
        write(self.source, rows[:3], seal=True)
        write(self.source, rows[3:4], seal=True)
        write(self.source, rows[4:])
        port = self.serve(self.source, "--look-back", "36h").port
        url = self.listen(Gateway(port, lambda head, _: None if "subscribe" in head else 401)).url
        self.record_except(rows, (-3 * DAY - 9, -3 * DAY + 9), (900, 1100), first=-4 * DAY)
        said = varve("record", url, self.copy, "--refetch", "gaps", *IDLE, code=77).stderr
        self.assertRegex(said, "cannot be fetched.*API key")
        self.assertEqual([one["rkey"] for one in log(self.copy, "--kind", "create_resync")],
                         [new["rkey"]])
        self.assertRegex(varve("info", self.copy).stdout, "incomplete +gaps")

    def test_a_gap_whose_download_fails_does_not_hold_up_a_later_one(self) -> None:
        rows = [row(0, 10), row(0, 1000), row(0, 3000), row(0, 5000), row(0, 7000), row(0, 9000)]
        for part in rows[:3], rows[3:5]:
            write(self.source, part, seal=True)
        write(self.source, rows[5:])
        url = self.gateway(lambda head, _: 403 if "0.jss" in head else None).url
        self.record_except(rows, (900, 1100), (4900, 5100))
        recorder = self.start("record", url, self.copy, "--refetch", "gaps")
        recorder.wait_for("only as far as the server supplies them; retrying")
        recorder.stop()
        self.assertEqual([one["rkey"] for one in log(self.copy, "--kind", "create_resync")],
                         [rows[3]["rkey"]])

    def test_catching_up_ends_on_a_stream_that_never_pauses(self) -> None:
        def produce() -> None:
            second = 10_000  # hours ago, so the times do not show the live end either
            while not done.wait(0.05):
                print(json.dumps(row(9, second := second + 1)), file=feeder.stdin, flush=True)

        rows = [row(0, 10), row(0, 1000), row(0, 3000), row(1, 9000)]
        url = self.host("source", rows[:3], rows[3:]).url
        self.record_except(rows[:3], (900, 1100))
        done = threading.Event()
        with subprocess.Popen([VARVE, "append", self.source, "--batch", "1"], text=True,
                              stdin=subprocess.PIPE, stderr=subprocess.DEVNULL) as feeder:
            producer = threading.Thread(target=produce)
            producer.start()
            try:
                before = live(self.source).keys()
                self.record(url, "--refetch", "gaps", "--catch-up")
                self.assertLessEqual(before, live(self.copy).keys())
                self.copy = self.directory / "filtered"
                self.record(url, "--from", 1, "--did", did(1), "--catch-up", "--timeout", "1h")
                self.assertEqual(len(log(self.copy)), 1)
            finally:
                done.set()
                producer.join()

    def test_catching_up_ends_on_an_idle_server(self) -> None:
        self.record(self.host("source", [row(0, 10)], [row(1, 20)]).url, "--from", 1, "--catch-up")
        self.check()

    def test_catching_up_asks_for_no_live_event_if_the_server_states_its_end(self) -> None:
        port = self.host("source", [row(0, 10), row(1, 20)], [row(0, 30), row(1, 40)]).port
        asked = list[str]()
        url = self.listen(Gateway(port, lambda head, _: asked.append(head))).url
        for options, rows in ([], 4), (["--did", did(0)], 2), (["--did", did(1)], 2):
            self.copy = self.directory / f"copy{len(asked)}"
            for recorded in rows, 0:
                report = self.record(url, "--from", 1, "--catch-up", *options)
                self.assertEqual(report["recorded"], recorded)
        self.assertEqual([head for head in asked if "subscribe" in head and "cursor" not in head],
                         [])

    def test_catching_up_ends_on_an_idle_server_that_does_not_state_its_end(self) -> None:
        events = [commit(n) for n in range(4)]
        url = self.listen(Host(events)).url
        for options in [], ["--did", events[0]["did"]]:
            self.copy = self.directory / f"copy{len(options)}"
            wanted = [one for one in events if not options or one["did"] in options]
            self.assertEqual(self.record(url, "--from", 1, "--catch-up", *options)["recorded"],
                             len(wanted))

    def test_catching_up_ends_before_the_first_wanted_event(self) -> None:
        url = self.host("source", [row(0, 10)], [row(1, 20)]).url
        for _ in range(2):  # the second run has only a time for its cursor
            report = self.record(url, "--did", did(2), "--catch-up", "--timeout", "1h")
            self.assertEqual(report["recorded"], 0)

    def test_a_takedown_outlasts_the_records_that_follow_it(self) -> None:
        def status(account: int, second: int, name: str) -> Row:
            return marker(account, second, "account", active=name == "active", status=name)

        parts = [[status(n, -5 * DAY, "takendown") for n in range(3)] + [row(3, -5 * DAY)],
                 [*resync(0, -3 * DAY, 1, 2), row(1, -3 * DAY), status(1, -3 * DAY, "active")],
                 [row(3, 10)]]
        url = self.host("source", parts[0] + parts[1], parts[2]).url
        for part in parts:
            write(self.copy, part, seal=True)
        shown = live(self.copy, "--active-only").keys() - {(did(3), POST, parts[0][-1]["rkey"])}
        self.record(url, "--keep", "4d", *IDLE)
        self.assertNotIn("seg_0000000000.jss", [one.name for one in segments(self.copy)])
        self.assertEqual(live(self.copy, "--active-only").keys(), shown)
        self.assertEqual(len(live(self.copy)), len(shown) + 2)
        statuses = log(self.serve(self.copy).url, "--kind", "account")
        self.assertEqual([one["did"] for one in statuses], [did(1), did(0)])


if __name__ == "__main__":
    unittest.main(defaultTest="Refetches")
