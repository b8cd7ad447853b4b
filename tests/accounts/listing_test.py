# SPDX-License-Identifier: MIT OR Apache-2.0
"""`varve record --history-from accounts`, against honest, odd and hostile servers on loopback."""

import itertools
import json
import os
import pathlib
import signal
import threading
import unittest
import unittest.mock

from mock_network import Answer, Network, listed_record, refusal
from mock_stream import Stream
from recording import PATIENCE_S, RecordTest, self_signed, varve, wait_until

NOTE, TAG = "org.example.note", "org.example.tag"
NOTES = ("--collection", NOTE)
AGAIN = (*NOTES, "--refetch", "all")
LIST, STATUS = "repo.listRecords", "sync.getRepoStatus"


def on(method, act):
    return lambda request: act(request) if request.method == method else None


def asked(server):
    return {request.query.get("did") or request.query.get("repo") for request in server.requests}


class Listings(RecordTest):
    def setUp(self):
        super().setUp()
        self.network = self.enterContext(Network())
        self.server = self.network.add_server()
        self.stream = self.listen(Stream(self.network))
        self.trusted = None
        self.release = threading.Event()
        self.addCleanup(self.release.set)

    def hold(self, _):
        self.release.wait(PATIENCE_S)

    def account(self, notes=2, server=None, did=None):
        account = self.network.add_account(server or self.server, did)
        with self.network.unseen():
            for number in range(notes):
                account.put(NOTE, f"k{number}", {"n": number})
        return account

    def words(self):
        return ["--history-from", "accounts", *self.network.options(self.trusted)]

    def fetch(self, *options, code=0):
        return self.record(self.stream.url, "--catch-up", *self.words(), *options, code=code)

    def follow(self, *options):
        return self.start("record", self.stream.url, *self.words(), *options, self.copy)

    def rows(self):
        return list(map(json.loads, varve("cat", self.copy).stdout.splitlines()))

    def live(self):
        last = {(row["did"], row["collection"], row["rkey"]): row
                for row in self.rows() if row.get("collection")}
        return {key: row["record"] for key, row in last.items() if row["kind"] != "delete"}

    def detail(self):
        return json.loads(varve("info", "--json", self.copy).stdout)["detail"]

    def reasons(self):
        return {one["did"]: one["reason"] for one in self.detail().get("missing_accounts", [])}

    def test_the_manual(self):
        page = pathlib.Path(__file__).parents[2] / "docs/guide/archive.md"
        section = page.read_text().split("### History without an API key\n")[1]
        command, *shown = section.split("```console\n$ ")[1].split("```")[0].splitlines()
        for _ in range(3):
            self.account()
        run = varve(*command.split()[1:-2], *self.network.options(), self.stream.url, self.copy)
        self.assertLessEqual(set(shown) - {"..."}, set(run.stderr.splitlines()))

    def test_history_added_collection_and_refetch(self):
        self.enterContext(unittest.mock.patch.dict(os.environ, VARVE_API_KEY="secret"))
        self.network.relay.page_size = 2
        ada, bob = self.account(250), self.account(server=self.network.add_server())
        self.account(did=self.server.web_did)
        with self.network.unseen():
            ada.put(NOTE, "odd", {"text": "\ufeffmark", "data": {"$bytes": "AQID"}})
            ada.put(NOTE, "x" * 256, {})
        report = self.fetch(*NOTES)
        self.assertIn("asking the servers of 3 accounts", report["log"])
        self.assertEqual((report["listed_accounts"], report["overlong_records"]), (3, 1))
        del ada.records[NOTE]["x" * 256]
        self.assertEqual(self.live(), self.network.records())
        self.assertEqual([one.query["rkey"] for one in self.server.requests
                          if one.method == "sync.getRecord"], ["odd"])
        for service in (self.network.directory, self.network.relay, *self.network.servers):
            self.assertFalse([one for one in service.requests if "secret" in str(one.headers)])

        self.server.requests.clear()
        bob.is_dormant = True
        with self.network.unseen():
            bob.put(TAG, "t", {})
        self.assertEqual(self.fetch(*NOTES, "--collection", TAG)["recorded"], 1)
        self.assertEqual({one.query.get("collection") for one in self.server.requests}, {None, TAG})

        with self.network.unseen():
            ada.delete(NOTE, "k7")
            ada.put(NOTE, "k8", {"n": -1})
            bob.delete(TAG, "t")
        self.assertEqual(self.fetch(*AGAIN, "--collection", TAG)["recorded"], 3)
        self.assertEqual(self.live(), self.network.records())
        self.assertEqual({row["kind"] for row in self.rows()}, {"create_resync", "delete"})
        varve("verify", self.copy)

    def test_https_is_verified_and_carries_no_credentials(self):
        context, certificate = self_signed(self.directory)
        self.server.use_tls(context)
        self.account(120)
        (self.directory / ".netrc").write_text("default login ada password secret\n")
        self.enterContext(unittest.mock.patch.dict(
            os.environ, HOME=str(self.directory), VARVE_API_KEY="secret"))
        self.assertIn("cannot verify the server's certificate", self.fetch(*NOTES, code=75)["log"])
        self.assertEqual(self.server.requests, [])
        self.fetch(*NOTES, "--ca-file", certificate)
        self.assertEqual(self.live(), self.network.records())
        self.assertEqual({one.headers["Authorization"] for one in self.server.requests}, {None})

    def test_prefix_and_added_account(self):
        ada, bob = self.account(), self.account()
        with self.network.unseen():
            ada.put(TAG, "t", {})
            ada.put("com.example.other", "o", {})
        members = self.directory / "members"
        members.write_text(ada.did)
        chosen = ("--did-file", members, "--collection", "org.example.*")
        recorder = self.follow(*chosen)
        recorder.wait_for("added 3 records")
        self.assertEqual(asked(self.server), {ada.did})
        members.write_text(f"{ada.did}\n{bob.did}\n")
        recorder.wait_for("1 account: added 2 records")
        self.assertEqual(recorder.stop(), 0)
        with self.network.unseen():
            ada.delete("com.example.other", "o")
            ada.delete(TAG, "t")  # describeRepo no longer names the collection
        self.fetch(*chosen, "--refetch", ada.did)
        self.assertEqual(self.live(), self.network.records())
        self.assertEqual(self.network.relay.requests, [])

    def test_the_stream_wins_over_a_listing(self):
        ada, bob = self.account(3), self.account()
        self.server.hook = lambda request: self.hold(request) if "cursor" in request.query else None
        recorder = self.follow(*NOTES)
        wait_until(lambda: sum("cursor" in one.query for one in self.server.requests) == 2)
        ada.delete(NOTE, "k0")
        ada.put(NOTE, "k1", {"n": -1})
        with self.network.lock:
            bob.set_status("deleted")
            bob.status = None  # its server has yet to notice
        wait_until(lambda: len(self.rows()) == 3)
        self.release.set()
        recorder.wait_for("fetched the history")
        self.assertEqual(recorder.stop(), 0)
        self.assertEqual(self.live(), self.network.records(ada))
        self.server.requests.clear()
        self.assertEqual(self.fetch(*AGAIN)["recorded"], 0)
        self.assertEqual(asked(self.server), {ada.did})

    def test_a_rewind_ignores_listed_rows(self):
        ada = self.account()
        other = self.listen(Stream(self.network, first_seq=5000))
        with self.network.unseen() as lagging:
            ada.put(NOTE, "k0", {"n": -1})
            ada.put(NOTE, "k0", {"n": -2})
            ada.put(NOTE, "k2", {})
        self.fetch(*NOTES)
        self.network.emit(lagging[0])
        self.record(self.stream.url, *NOTES, "--limit", 1)
        self.assertEqual(self.live()[ada.did, NOTE, "k0"]["n"], -1)
        self.network.events += lagging[1:]
        wait_until(lambda: any('"k2"' in message for message in other.messages))
        self.record(other.url, *NOTES, "--switch-source", "--catch-up")
        self.assertEqual(self.live(), self.network.records())

    def test_no_fault_becomes_a_deletion(self):
        victim, outsider = self.account(), self.network.add_server()
        numbers = map(str, itertools.count())
        forged = listed_record(victim.did, NOTE, "forged", {})

        def page(**members):
            return on(LIST, lambda _: Answer({"records": []} | members))

        def revision(rev):
            return on(STATUS, lambda one: Answer({"did": one.query["did"], "active": True,
                                                  "rev": rev}))

        def mismatch(request):
            record = listed_record(request.query["repo"], NOTE, "k1", {}) | {"value": {"n": 9}}
            return Answer({"records": [record]})

        faults = {
            "does not confirm": page(),
            "repeats a cursor": page(cursor="same"),
            "another account": page(records=[forged]),
            "without end": on(LIST, lambda _: Answer({"records": [], "cursor": next(numbers)})),
            "malformed": on(LIST, lambda _: Answer(b'{"records":[]')),
            "longer than allowed": on(LIST, lambda _: Answer(b" " * (9 << 20))),
            "listed CID": on(LIST, mismatch),
            "answered 400": lambda one: refusal("BadCursor") if "cursor" in one.query else None,
            "answered 429": lambda _: refusal("RateLimitExceeded", 429, {"Retry-After": 9000}),
            "stale": revision("2222222222222"),
            "in the future": revision("5222222222222"),  # a TID of the year 2077
            "k222222222222 is in the future": revision("k222222222222"),  # exceeds 64 bits
            "22222222222222 is in the future": revision("22222222222222"),  # longer than a TID
            "may have been deleted": lambda _: refusal("RepoNotFound"),
            "taken down": lambda _: refusal("RepoTakendown"),
            "--trust-host": on(LIST, lambda _: Answer({}, 302, {"Location": outsider.url})),
            "is not asked": lambda _: None,
        }
        accounts = {reason: self.account(server=self.network.add_server()) for reason in faults}
        self.trusted = [server for server in self.network.servers if server is not outsider]
        self.fetch(*NOTES)
        with self.network.unseen():
            for reason, account in accounts.items():
                account.server.hook = faults[reason]
                account.put(NOTE, "new", {})
        accounts["is not asked"].endpoint = outsider.url
        report = self.fetch(*AGAIN, code=75)
        self.assertEqual(report["listed_accounts"], 1)
        self.assertCountEqual(
            [(row["did"], row["kind"], row.get("rkey") or None)
             for row in self.rows()[-report["recorded"]:]],
            [(accounts["answered 400"].did, "create_resync", "new"),
             (accounts["may have been deleted"].did, "account", None),
             (accounts["taken down"].did, "account", None)])
        reasons = self.reasons()
        for reason, account in accounts.items():
            self.assertIn(reason, reasons[account.did])
            account.server.hook, account.endpoint = self.server.hook, account.server.url
        self.assertEqual(outsider.requests, [])
        self.assertRegex(varve("info", self.copy).stdout, "missing +did:plc:.* is taken down")
        self.assertIn("pass --history-from accounts",
                      self.record(self.stream.url, *NOTES, "--limit", 0)["log"])

        self.assertEqual(self.fetch(*NOTES)["listed_accounts"], len(faults))
        self.assertEqual(self.live(), self.network.records())
        self.assertEqual(self.reasons(), {})

    def test_odd_servers_are_listed_in_full(self):
        repeating, large, flaky = (self.account(120, self.network.add_server()) for _ in range(3))
        failures = [refusal("InternalServerError", 500), None, refusal("BadGateway", 502)]

        def repeat_last_record(request):
            query = request.query | {"cursor": request.query.get("cursor", "z") + "-"}
            body = repeating.server.answer(LIST, query).body
            return Answer(body | ({} if len(body["records"]) == 100 else {"cursor": None}))

        repeating.server.hook = on(LIST, repeat_last_record)
        large.server.hook = on(
            LIST, lambda one: Answer(b" " * (9 << 20)) if one.query["limit"] == "100" else None)
        flaky.server.hook = on(LIST, lambda _: failures.pop() if failures else None)
        self.assertEqual(self.fetch(*NOTES)["recorded"], 360)
        self.assertEqual(self.live(), self.network.records())
        self.assertEqual(len(self.network.directory.requests), 3)  # none began again

    def test_an_old_server_deletes_nothing(self):
        ada, bob, new = self.account(), self.account(), self.network.add_server()
        self.fetch(*NOTES)
        ada.put(TAG, "t", {})  # only a newer revision can show a deletion

        def migrate(request):
            if request.query["did"] == ada.did:
                ada.move_to(new).records.clear()
            else:
                bob.move_to(new).status = "deactivated"

        self.server.hook = on(STATUS, migrate)
        report = self.fetch(*AGAIN)
        self.assertEqual((report["recorded"], report["missing_accounts"]), (0, 0))
        self.assertEqual(asked(new), {ada.did, bob.did})

    def test_an_inactive_account_waits_for_its_event(self):
        ada = self.account()
        ada.status = "deactivated"
        recorder = self.follow(*NOTES)
        recorder.wait_for("lists 1 account as missing")
        self.assertIn("is deactivated", self.reasons()[ada.did])
        self.assertEqual((self.rows(), len(self.server.requests)), ([], 1))
        ada.set_status(None)
        recorder.wait_for("added 2 records")
        self.assertEqual(self.reasons(), {})

    def test_a_slow_host_delays_no_other_and_a_restart_continues(self):
        slow = self.network.add_server()
        slow.hook = on(LIST, self.hold)
        quick = [self.account() for _ in range(5)]
        for _ in range(20):
            self.account(server=slow)
        recorder = self.follow(*NOTES)
        wait_until(lambda: slow.active == 3 and self.detail().get("unasked_accounts") == 20)
        recorder.stop(signal.SIGKILL)
        self.assertEqual(slow.most_active, 3)
        self.assertEqual(self.live(), self.network.records(*quick))
        self.release.set()
        self.server.requests.clear()
        self.assertIn("continuing the history of 20 accounts", self.fetch(*NOTES)["log"])
        self.assertEqual(self.live(), self.network.records())
        self.assertEqual((self.server.requests, len(self.network.relay.requests)), ([], 1))

        (self.copy / "varve-record-accounts.json").write_text("{")
        report = self.fetch(*NOTES)
        self.assertEqual((report["listed_accounts"], report["recorded"]), (25, 0))

    def test_the_advice_after_a_gap_repairs_it(self):
        ada = self.account()
        self.fetch(*NOTES)
        with self.network.unseen():
            ada.delete(NOTE, "k0")
        self.stream.oldest = len(self.stream.messages) + 10
        wait_until(lambda: len(self.stream.messages) > self.stream.oldest)
        self.assertIn("`--refetch all` repairs", self.fetch(*NOTES, "--allow-gap")["log"])
        self.assertEqual(self.fetch(*AGAIN)["gaps"], 0)
        self.assertEqual(self.live(), self.network.records())
        self.stream.oldest = len(self.stream.messages) - 1  # a longer gap was not accepted
        self.fetch(*NOTES, code=66)

    def test_an_empty_archive_shows_that_it_waits_for_the_relay(self):
        self.network.relay.hook = self.hold
        self.follow(*NOTES)
        wait_until(lambda: self.network.relay.requests)
        self.assertIn("refetch", self.detail())

    def test_too_many_accounts(self):
        for _ in range(3):
            self.account()
        run = varve("record", self.stream.url, *self.words(), *NOTES, "--max-accounts", 2,
                    self.copy, code=64)
        self.assertRegex(run.stderr, "more than 2 accounts.*--max-accounts")
        self.assertEqual(self.server.requests + self.network.directory.requests, [])
        self.assertNotIn("refetch", self.detail())
        self.assertEqual(self.fetch(*NOTES, "--max-accounts", 3)["listed_accounts"], 3)

    def test_usage(self):
        source = ("--history-from", "accounts")
        for message, options in {
            "pass --relay": (*source, *NOTES, "--plc", self.network.directory.url),
            "pass --plc": (*source, *NOTES, "--relay", self.network.relay.url),
            "needs --did": self.words(),
            "without a wildcard": (*self.words(), "--collection", "org.example.*"),
            "without times": (*self.words(), *NOTES, "--since", "1h ago"),
            "--refetch all repairs": (*self.words(), *NOTES, "--refetch", "gaps"),
            "expected HOST": (*self.words(), *NOTES, "--trust-host", self.server.url),
            "needs --history-from": self.network.options(),
        }.items():
            run = varve("record", self.stream.url, "--limit", 0, *options, self.copy, code=64)
            self.assertIn(message, run.stderr)
        self.assertFalse(self.copy.exists())


if __name__ == "__main__":
    unittest.main()
