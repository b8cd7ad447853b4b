# SPDX-License-Identifier: MIT OR Apache-2.0
"""The mock of the test suite gives the real servers' answer to each request that Varve makes."""

import json
import tempfile
import unittest

from mock_network import Network, binary_cid, dag_cbor
from real_network import Account, RealNetwork, request, xrpc_url

NOTE = "org.example.note"
LINK = "bafyreic6xudxdztdce5y6o4qy676wy3zppvaziqppzsnbpjkd6utexsphe"
RECORDS = {f"k{number}": {"text": f"note {number}"} for number in range(198)} | {
    "marked": {"text": "\ufeffwith a byte order mark"},
    "Odd:~key": {"bytes": {"$bytes": "AAEC"}, "link": {"$link": LINK},
                 "list": [-300, 2**40, None, True, {"é": "川"}]}}
PRESENT_BLOCK = dag_cbor({"$type": NOTE} | RECORDS["marked"])


def observe(host, did):
    """The answers about one account, without what differs between any two accounts."""
    seen = {}

    def ask(method, essence=lambda answer: answer, **query):
        subject = {"did" if method.startswith("sync.") else "repo": did}
        status, answer = request(xrpc_url(host, method, **subject, **query))
        kept = essence(answer) if status == 200 else answer["error"]
        seen[method, *query.values()] = status, json.loads(json.dumps(kept).replace(did, "DID"))
        return answer

    ask("sync.getLatestCommit", lambda commit: {key: len(text) for key, text in commit.items()})
    ask("sync.getRepoStatus", lambda status: status | {"rev": len(status.get("rev", ""))})
    ask("repo.describeRepo", lambda description: description["collections"])
    ask("repo.listRecords", collection="org.example.absent", limit=100)
    # The last page is full with the first limit, and short with the second.
    for limit in (100, 70):
        page = ask("repo.listRecords", collection=NOTE, limit=limit)
        while "cursor" in page:
            page = ask("repo.listRecords", collection=NOTE, limit=limit, cursor=page["cursor"])
    for rkey in ("marked", "absent"):
        ask("repo.getRecord", collection=NOTE, rkey=rkey)
        ask("sync.getRecord", lambda car: binary_cid(PRESENT_BLOCK) + PRESENT_BLOCK in car,
            collection=NOTE, rkey=rkey)
    return seen


class Mock(unittest.TestCase):
    def check_alike(self, situation, real, mocked):
        expected, found = observe(*real), observe(*mocked)
        for question in expected | found:
            with self.subTest(situation, question=question):
                self.assertEqual(found.get(question), expected.get(question))

    def test_it_answers_like_the_real_servers(self):
        real = RealNetwork(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(real.close)
        mock = self.enterContext(Network())
        account, twin = Account(real.hosts[0], "original"), mock.add_account(mock.add_server())
        account.write("create", NOTE, RECORDS)
        for rkey, value in RECORDS.items():
            twin.put(NOTE, rkey, value)
        old = (account.host, account.did), (twin.server.url, twin.did)
        new = (real.hosts[1], account.did), (mock.add_server().url, twin.did)
        self.check_alike("active", *old)
        self.check_alike("unknown", *new)

        real.migrate(account)
        twin.move_to(mock.servers[1])
        account.write("delete", NOTE, {"k7": None})
        twin.delete(NOTE, "k7")
        self.check_alike("left behind", *old)
        self.check_alike("moved", *new)
        for directory, (host, did) in zip((real.plc, mock.directory.url), new, strict=True):
            document = request(f"{directory}/{did}")[1]
            self.assertEqual((document["id"], document["service"]), (did, [{
                "id": "#atproto_pds", "type": "AtprotoPersonalDataServer",
                "serviceEndpoint": host}]))
            self.assertEqual(request(f"{directory}/did:plc:{'z' * 24}")[0], 404)

        account.call("server.deactivateAccount", {})
        twin.set_status("deactivated")
        self.check_alike("deactivated", *new)
        real.take_down(account)
        twin.set_status("takendown")
        self.check_alike("taken down", *new)
        real.delete(account)
        twin.set_status("deleted")
        self.check_alike("deleted", *new)
