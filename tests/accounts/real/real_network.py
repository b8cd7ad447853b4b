# SPDX-License-Identifier: MIT OR Apache-2.0
"""Accounts on the servers that servers.mjs runs."""

import base64
import json
import os
import queue
import shutil
import subprocess
import threading
import urllib.error
import urllib.parse
import urllib.request

from recording import PATIENCE_S, wait_until

OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
MAX_WRITES = 200  # of one call to applyWrites


def request(url, body=None, authorization=None):
    """The status and the answer, which is parsed if it is JSON."""
    headers = {"X-Test": "1"}
    if authorization:
        headers["Authorization"] = authorization
    if isinstance(body, dict):
        body, headers["Content-Type"] = json.dumps(body).encode(), "application/json"
    elif body:
        headers["Content-Type"] = "application/vnd.ipld.car"
    method = "GET" if body is None else "POST"
    try:
        answer = OPENER.open(urllib.request.Request(url, body or None, headers, method=method),
                             timeout=PATIENCE_S)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        data = answer.read()
        is_json = "json" in answer.headers.get("Content-Type", "")
        return answer.status, json.loads(data) if is_json else data


def xrpc_url(host, method, **query):
    return f"{host}/xrpc/com.atproto.{method}?{urllib.parse.urlencode(query)}"


def xrpc(host, method, body=None, authorization=None, **query):
    status, answer = request(xrpc_url(host, method, **query), body, authorization)
    assert status == 200, (method, status, answer)
    return answer


class Account:
    def __init__(self, host, name):
        self.name = name
        self.lock = threading.RLock()  # for whoever changes the account
        self.register(host)

    def register(self, host, authorization=None, **existing):
        details = {"handle": f"{self.name}.test", "email": f"{self.name}@mail.test",
                   "password": os.urandom(8).hex()}
        session = xrpc(host, "server.createAccount", details | existing, authorization)
        self.host, self.did = host, session["did"]
        self.authorization = f"Bearer {session['accessJwt']}"

    def call(self, method, body=None, **query):
        return xrpc(self.host, method, body, self.authorization, **query)

    def write(self, action, collection, records):
        """`records` maps keys to values, which a deletion ignores."""
        writes = [{"$type": f"com.atproto.repo.applyWrites#{action}", "collection": collection,
                   "rkey": key} | ({"value": {"$type": collection} | value} if value else {})
                  for key, value in records.items()]
        for start in range(0, len(writes), MAX_WRITES):
            self.call("repo.applyWrites", {"repo": self.did, "validate": False,
                                           "writes": writes[start:start + MAX_WRITES]})

    def listing(self, collection):
        cursor = {}
        while True:
            page = xrpc(self.host, "repo.listRecords", repo=self.did, collection=collection,
                        limit=100, **cursor)
            yield from page["records"]
            if "cursor" not in page:
                return
            cursor = {"cursor": page["cursor"]}


class RealNetwork:
    """`on_event` gets each event, and `paging` each account that is in the middle of a listing."""

    def __init__(self, directory):
        # With an empty environment, the servers know of no outside service.
        self.process = subprocess.Popen([shutil.which("node"), os.environ["SERVERS"], directory],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={},
                                        encoding="utf-8")
        first = json.loads(self.process.stdout.readline())
        self.plc, self.hosts = first["plc"], first["hosts"]
        self.admin = "Basic " + base64.b64encode(f"admin:{first['admin']}".encode()).decode()
        self.on_event = lambda event: None
        self.paging = queue.SimpleQueue()
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self):
        for line in map(json.loads, self.process.stdout):
            if "event" in line:
                self.on_event(line["event"])
            else:
                self.paging.put(line["paging"])

    def migrate(self, account):
        """Moves an account to the other server. The old one keeps serving its stale copy."""
        (new,) = set(self.hosts) - {account.host}
        with account.lock:
            repository = account.call("sync.getRepo", did=account.did)
            token = account.call("server.getServiceAuth", lxm="com.atproto.server.createAccount",
                                 aud=xrpc(new, "server.describeServer")["did"])["token"]
            account.register(new, f"Bearer {token}", did=account.did)
            account.call("repo.importRepo", repository)
            keys = account.call("identity.getRecommendedDidCredentials")["verificationMethods"]
            order = {"did": account.did, "url": new, "key": keys["atproto"]}
            print(json.dumps(order), file=self.process.stdin, flush=True)
            wait_until(lambda: self.host_of(account.did) == new, "the directory's change")
            account.call("server.activateAccount", b"")

    def host_of(self, did):
        return request(f"{self.plc}/{did}")[1]["service"][0]["serviceEndpoint"]

    def claim_handle(self, account, handle):
        """Only in the directory, where anyone can claim any handle."""
        print(json.dumps({"did": account.did, "handle": handle}), file=self.process.stdin,
              flush=True)
        wait_until(lambda: request(f"{self.plc}/{account.did}")[1]["alsoKnownAs"]
                   == [f"at://{handle}"], "the directory's change")

    def take_down(self, account, is_applied=True):
        subject = {"$type": "com.atproto.admin.defs#repoRef", "did": account.did}
        xrpc(account.host, "admin.updateSubjectStatus",
             {"subject": subject, "takedown": {"applied": is_applied}}, self.admin)

    def delete(self, account):
        xrpc(account.host, "admin.deleteAccount", {"did": account.did}, self.admin)

    def close(self):
        self.process.stdin.close()
        self.process.wait(PATIENCE_S)
        self.reader.join()
        self.process.stdout.close()
