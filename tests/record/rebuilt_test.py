# SPDX-License-Identifier: MIT OR Apache-2.0
"""Feeds and recordings whose server is rebuilt, is replaced by a younger one, or crashes."""

import contextlib
import json
import pathlib
import re
import shutil
import sqlite3
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "accounts"))
from history_test import DAY, Network, did, download, log, row, time_us, write  # noqa: E402
from mock_network import Network as Accounts  # noqa: E402
from recording import Proxy, varve  # noqa: E402
from refetch_test import Gateway, live  # noqa: E402
from unattended_test import POST  # noqa: E402

IDLE = ("--idle-exit", "300ms")
# A live recording has these rows of its first server. Account 1 then deletes its post.
FIRST = [row(0, 1000), row(1, 1010), row(2, 1020)]
LATER = [row(3, 5000), row(3, 5000, 5001, "delete"), row(4, 5002)]


def noise(second):
    return row(99, 1, second, "delete", collection="net.example.noise")


def keys(rows):
    return [(one["did"], one["rkey"]) for one in rows]


class Rebuilt(Network):
    """The servers share one address."""

    def setUp(self):
        super().setUp()
        self.address = self.listen(Proxy(self.host("first", [noise(900)], FIRST).port))
        self.database = self.directory / "app.db"

    def rebuild(self, name, bootstrap, later=LATER):
        self.address.target = self.host(name, bootstrap, later).port

    def gaps(self):
        return re.findall(r"(?m)^[0-9a-f]{16} +(\w+)", varve("gaps", self.copy).stdout)

    def feed(self, *options, code=0, urls=()):
        run = varve("feed", *(urls or [self.address.url]), "--table", "posts", "-o", self.database,
                    "--archive", self.copy, "--catch-up", "--json", *options, code=code)
        return json.loads(run.stdout) | {"log": run.stderr}

    def sql(self, text):
        with contextlib.closing(sqlite3.connect(self.database)) as database:
            return [one[0] for one in database.execute(text)]

    def authors(self):
        return self.sql("select did from posts order by did")

    def begin(self, *options):
        self.record(self.address.url, "--from", f"{time_us(950)}us", "--limit", 3, *options)


class Feeds(Rebuilt):
    def setUp(self):
        super().setUp()
        self.feed("--from", f"{time_us(950)}us")

    def check_is_open(self, report):
        self.assertEqual((report["open_gaps"], self.gaps()), (1, ["open"]))
        self.assertEqual(self.sql("select count(*) from varve_gaps"), [1])
        self.assertIn("run it once with --accept-gaps --catch-up", report["log"])

    def test_a_history_of_posts_is_advised_only_for_a_list_of_accounts(self):
        self.rebuild("second", download(range(10, 14), 3000))
        self.assertNotIn("--history", self.feed("--switch-source")["log"])
        members = self.directory / "members"
        members.write_text(did(1) + "\n")
        self.assertIn("pass --history", self.feed("--did-file", members, "--narrow")["log"])

    def test_an_older_server_closes_the_gap_as_advised(self):
        self.rebuild("second", download(range(10, 14), 3000))
        self.assertIn("an older server as its only address and --switch-source",
                      self.feed("--switch-source")["log"])
        self.rebuild("old", [noise(900), *FIRST, row(1, 1010, 2000, "delete")])
        self.assertEqual(self.feed("--switch-source")["open_gaps"], 0)
        self.assertEqual(self.authors(), [did(n) for n in (0, 2, 4)])

    def test_the_advice_names_a_spare_which_then_closes_the_gap(self):
        self.rebuild("second", download(range(10, 14), 3000))
        spare = self.host("old", [noise(900), *FIRST, row(1, 1010, 2000, "delete")], LATER).url
        both = self.address.url, spare
        self.feed("--switch-source")  # a spare that answers would have prevented the gap
        report = self.feed(urls=both)
        self.check_is_open(report)
        self.assertIn(f"its only address and --switch-source --catch-up; {spare} will do if it was "
                      "running throughout the gap", report["log"])
        self.assertEqual(self.feed("--switch-source", urls=[spare])["open_gaps"], 0)
        self.assertEqual((self.feed(urls=both)["open_gaps"], self.gaps()), (0, ["refetched"]))
        self.assertEqual(self.authors(), [did(n) for n in (0, 2, 4)])

    def test_one_time_in_the_future_does_not_make_the_next_server_skip_events(self):
        write(self.directory / "first", [noise(20_000 + DAY)])
        self.feed("--switch-source")
        fresh = row(4, 5000) | {"witnessed_at": time.time_ns() // 1000}
        self.rebuild("second", [noise(890), noise(900), *FIRST], [fresh])
        self.feed("--switch-source")
        self.assertEqual(self.authors(), [did(n) for n in (0, 1, 2, 4)])

    def test_a_recorder_repairs_a_gap_that_the_feed_no_longer_fetches(self):
        self.rebuild("second", download(range(10, 14), 3000))
        younger = self.address.target
        self.feed("--switch-source", "--accept-gaps")
        self.assertIn(did(1), self.authors())
        self.rebuild("old", [noise(900), *FIRST, row(1, 1010, 2000, "delete")])
        self.record(self.address.url, "--switch-source", "--refetch", "gaps", "--catch-up")
        self.address.target = younger
        self.assertEqual(self.feed("--switch-source")["open_gaps"], 0)
        self.assertEqual(self.authors(), [did(n) for n in (0, 2, 4)])

    def test_a_quiet_feed_returns_from_the_older_server_without_a_gap(self):
        self.rebuild("second", download(range(10, 14), 3000), [noise(4000)])
        younger = self.address.target
        said = self.feed("--switch-source")["log"]
        self.assertIn("has another log than the recorded one", said)
        self.assertNotIn("a crash or a restore", said)
        self.rebuild("old", [noise(900), *FIRST, row(1, 1010, 2000, "delete")], [noise(4000)])
        self.assertEqual(self.feed("--switch-source")["open_gaps"], 0)
        self.address.target = younger
        write(self.directory / "second", [row(4, 5000)])
        self.assertEqual((self.feed("--switch-source")["open_gaps"], self.gaps()),
                         (0, ["refetched"]))
        self.assertEqual(self.authors(), [did(n) for n in (0, 2, 4)])

    def test_the_bootstrap_is_skipped_and_the_gap_stays_open_until_it_is_accepted(self):
        self.rebuild("second", download(range(10, 14), 3000))
        self.feed(code=73)
        self.check_is_open(self.feed("--switch-source"))
        self.assertEqual(self.authors(), [did(n) for n in (0, 1, 2, 4)])
        self.assertEqual(self.feed("--accept-gaps")["open_gaps"], 0)
        self.assertEqual((self.gaps(), len(self.authors())), (["accepted"], 4))

    def test_a_lost_archive_gets_only_what_the_new_server_has_witnessed(self):
        self.rebuild("second", download(range(10, 14), 3000))
        shutil.rmtree(self.copy)
        (self.directory / ".copy.varve-feed").unlink()
        report = self.feed()
        self.assertEqual((report["open_gaps"], self.authors()), (1, [did(n) for n in (0, 1, 2, 4)]))
        self.assertIn("has witnessed only the events since", report["log"])

    def test_a_log_without_a_bootstrap_is_judged_by_its_first_row(self):
        self.rebuild("second", [noise(1025)])
        self.check_is_open(self.feed("--switch-source", "--timeout", "2s"))


class Recordings(Rebuilt):
    def switch(self, *options, code=0):
        return self.record(self.address.url, "--switch-source", *IDLE, *options, code=code)

    def test_only_a_server_that_witnessed_the_gap_closes_it(self):
        self.begin()
        self.rebuild("second", download(range(10, 14), 3000))
        self.switch(code=66)
        self.switch("--allow-gap")
        self.assertIn("a gap stays open", self.switch("--refetch", "gaps")["log"])
        self.assertEqual((keys(log(self.copy)), self.gaps()), (keys(FIRST + LATER), ["open"]))
        self.switch("--refetch", "all")
        self.assertEqual(self.gaps(), ["open"])
        self.rebuild("old", [noise(900), *FIRST, row(1, 1010, 2000, "delete")])
        self.switch("--refetch", "gaps")
        self.assertEqual(self.gaps(), ["refetched"])
        self.assertEqual(live(self.copy, "--did", did(1)), {})

    def test_the_advice_names_a_spare(self):
        self.begin()
        self.rebuild("second", download(range(10, 14), 3000))
        self.switch("--allow-gap")
        spare = self.host("old", [noise(900), *FIRST, row(1, 1010, 2000, "delete")], LATER).url
        advised = "--switch-source --refetch gaps --catch-up"
        self.assertIn(f"{advised}; {spare} will do",
                      self.record(self.address.url, spare, *advised.split())["log"])
        self.record(spare, *advised.split())
        self.assertEqual((self.gaps(), live(self.copy, "--did", did(1))), (["refetched"], {}))

    def test_starting_over_lists_the_gap_too(self):
        self.begin()
        self.rebuild("second", download(range(10, 14), 3000))
        self.switch("--refetch", "all")
        self.assertEqual((len(live(self.copy, "--did", did(10))), self.gaps()), (3, ["open"]))

    def test_a_recording_with_a_bootstrap_has_a_gap_only_before_a_younger_server(self):
        for name, second, gaps in ("older", 400, []), ("younger", 3000, ["open"]):
            with self.subTest(name):
                self.rebuild(f"before {name}", download(range(10, 14), 500), FIRST)
                self.copy = self.directory / f"copy of {name}"
                self.record(self.address.url, "--from", 1, "--limit", 15)
                self.rebuild(name, download(range(11, 14), second))
                self.assertIn("starting over", self.switch()["log"])
                self.assertEqual(self.gaps(), gaps)
        self.assertIn(" until", varve("gaps", self.copy).stdout)

    def test_no_later_rewind_takes_the_bootstrap(self):
        self.begin()
        self.rebuild("second", download([10, 11], 3000), [row(3, 3110)])
        self.switch("--allow-gap")
        write(self.directory / "second", [row(4, 3120)])
        self.assertIn("rewinding to", self.record(self.address.url, *IDLE)["log"])
        self.assertEqual(keys(log(self.copy)), keys([*FIRST, row(3, 3110), row(4, 3120)]))

    def test_a_bootstrap_of_single_records_is_no_overlap(self):
        self.begin()
        self.rebuild("second", [one | {"witnessed_at": time_us(3000)} for one in
                                (row(7, 5), *FIRST[::-2])])
        self.switch("--allow-gap")
        self.assertEqual((keys(log(self.copy)), self.gaps()), (keys(FIRST + LATER), ["open"]))

    def test_a_live_commit_of_several_records_follows_the_bootstrap(self):
        self.begin()
        batch = [row(5, key, 4000) for key in (3998, 3999)]
        self.rebuild("second", download([10, 11], 3000), batch + LATER)
        self.switch("--allow-gap")
        self.assertEqual(keys(log(self.copy)), keys(FIRST + batch + LATER))

    def test_a_large_bootstrap_is_bisected_with_and_without_the_archive(self):
        self.begin()
        rows = [row(100 + n // 8, -n % 8, 3000 + n // 100, rev=10) for n in range(60_000)]
        port = self.host("second", rows, LATER).port
        for name, refused in ("closed", 403), ("open", None):
            shutil.copytree(self.copy, self.directory / name)
            gateway = self.listen(Gateway(
                port, lambda head, _, status=refused: None if "subscribe" in head else status))
            varve("record", gateway.url, self.directory / name, "--switch-source", "--allow-gap",
                  "--limit", 3)
            self.assertEqual(keys(log(self.directory / name)), keys(FIRST + LATER))

    def test_a_failover_to_a_server_that_was_set_up_just_in_time_leaves_no_gap(self):
        self.begin()
        bootstrap = [row(n, key, 1005, rev=-900) for n in (10, 11) for key in (-902, -901)]
        second = self.host("second", bootstrap, FIRST[1:] + LATER)
        self.address.target = 1
        self.record(self.address.url, second.url, "--limit", 3)
        self.assertEqual((keys(log(self.copy)), self.gaps()), (keys(FIRST + LATER), []))

    def test_a_failover_between_old_servers_asks_for_no_segment(self):
        self.begin()
        asked = []
        old = self.host("second", [*download([10, 11], 0), noise(900)], FIRST + LATER)
        gateway = self.listen(Gateway(old.port, lambda head, _: asked.append(head)))
        self.record(gateway.url, "--switch-source", "--limit", 3)
        self.assertEqual(self.gaps(), [])
        # The dictionary, the rewind, and a sample at the time of the last row.
        self.assertIn("getZstdDictionary", asked[0])
        self.assertEqual(["subscribe" in head for head in asked[1:]], [True, True])

    def test_an_old_key_after_live_rows_asks_for_no_segment(self):
        self.begin()
        asked = []
        late = row(5, 10, 1020)
        old = self.host("second", [noise(900)], [*FIRST[:2], noise(1015), late, FIRST[2], *LATER])
        gateway = self.listen(Gateway(old.port, lambda head, _: asked.append(head)))
        self.record(gateway.url, "--switch-source", "--limit", 5)
        self.assertIn("getZstdDictionary", asked[0])
        self.assertEqual((self.gaps(), [head for head in asked[1:] if "subscribe" not in head]),
                         ([], []))

    def test_a_quiet_filter_does_not_hide_that_the_log_begins_later(self):
        self.begin("--collection", POST)
        self.record(self.address.url, "--collection", POST, "--timeout", "1s", "--idle-exit", "3s")
        self.rebuild("second", [noise(0) | {"witnessed_at": time.time_ns() // 1000}], [])
        self.assertIn("log begins only later",
                      self.switch("--collection", POST, code=66)["log"])

    def test_the_accounts_servers_close_the_gap(self):
        network = self.enterContext(Accounts())
        ada = network.add_account(network.add_server())
        for key in "ab":
            ada.put(POST, key, {"text": key})
        options = ["--did", ada.did, "--history-from", "accounts", *network.options()]
        write(self.directory / "first", [row(0, 1030) | {"did": ada.did}])
        self.record(self.address.url, "--from", f"{time_us(950)}us", "--limit", 1, *options[:2])
        self.rebuild("second", download(range(10, 14), 3000))
        self.switch("--allow-gap", "--timeout", "2s", *options)
        self.assertEqual((sorted(key for _, _, key in live(self.copy)), self.gaps()),
                         (["a", "b"], ["refetched"]))


class Crashes(Rebuilt):
    def again(self, rows):
        return [one | {"witnessed_at": time_us(1030 + n)} for n, one in enumerate(rows)]

    def test_a_young_recording_continues_if_the_server_has_its_events_nearby(self):
        self.begin()
        self.rebuild("crashed", [noise(900)], self.again(FIRST[::-1]) + LATER)
        self.assertIn("a crash or a restore", self.record(self.address.url, *IDLE)["log"])
        self.assertEqual((keys(log(self.copy)), self.gaps()), (keys(FIRST + LATER), []))

    def test_any_other_server_is_refused(self):
        self.begin()
        far = self.again(FIRST[::-1])
        for name, rows in (("lacks one", self.again(FIRST[:0:-1]) + LATER),
                           ("too far", [*far[:2], noise(1031), far[2] | {"seq": 4200}])):
            self.rebuild(name, [noise(900)], rows)
            self.assertIn("different or rebuilt",
                          self.record(self.address.url, *IDLE, code=73)["log"])
        elsewhere = self.host("elsewhere", [noise(900)], far + LATER)
        self.record(elsewhere.url, *IDLE, code=73)

    def test_a_bootstrap_with_the_recorded_events_leaves_a_gap(self):
        self.begin()
        recorded = [one | {"witnessed_at": time_us(3001)} for one in FIRST]
        self.rebuild("second", download([10], 3000) + recorded)
        self.assertIn("only later", self.record(self.address.url, *IDLE, code=66)["log"])


if __name__ == "__main__":
    unittest.main()
