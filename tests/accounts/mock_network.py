# SPDX-License-Identifier: MIT OR Apache-2.0
"""Accounts' servers, their directory, a relay and a resolver of handles, on loopback.

    with Network() as network:
        ada = network.add_account(network.add_server())
        ada.put("org.example.note", "a", {"text": "hello"})
        ...  # give Varve network.options(), and stream network.events to it

A server answers like Bluesky's PDS unless its `hook` does otherwise. mock_quirks.py has those of
other programs."""

import base64
import bisect
import collections
import contextlib
import gzip
import hashlib
import http.server
import json
import threading
import time
import urllib.parse

INACTIVE_ERRORS = {"deactivated": "RepoDeactivated", "takendown": "RepoTakendown",
                   "deleted": "RepoNotFound"}
Request = collections.namedtuple("Request", "method query headers")
Answer = collections.namedtuple("Answer", "body status headers", defaults=(200, ()))


def refusal(error, status=400, headers=()):
    return Answer({"error": error, "message": "refused by the mock"}, status, headers)


def base32(data):
    return base64.b32encode(data).decode().lower().rstrip("=")


def cbor_head(major, number):
    if number < 24:
        return bytes([major << 5 | number])
    width = next(n for n in range(4) if number < 1 << (8 << n))
    return bytes([major << 5 | 24 + width]) + number.to_bytes(1 << width, "big")


def dag_cbor(value):
    if value is None or isinstance(value, bool):
        return {False: b"\xf4", True: b"\xf5", None: b"\xf6"}[value]
    if isinstance(value, int):
        return cbor_head(0, value) if value >= 0 else cbor_head(1, -1 - value)
    if isinstance(value, str):
        return cbor_head(3, len(value.encode())) + value.encode()
    if isinstance(value, list):
        return cbor_head(4, len(value)) + b"".join(map(dag_cbor, value))
    if list(value) == ["$bytes"]:
        data = base64.b64decode(value["$bytes"] + "==")
        return cbor_head(2, len(data)) + data
    if list(value) == ["$link"]:
        digits = value["$link"][1:].upper()
        link = b"\0" + base64.b32decode(digits + "=" * (-len(digits) % 8))
        return b"\xd8\x2a" + cbor_head(2, len(link)) + link
    members = sorted(dag_cbor(key) + dag_cbor(item) for key, item in value.items())
    return cbor_head(5, len(value)) + b"".join(members)


def binary_cid(block):
    return b"\x01\x71\x12\x20" + hashlib.sha256(block).digest()


def cid_of(value):
    return "b" + base32(binary_cid(dag_cbor(value)))


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def car_file(root, values):
    sections = [dag_cbor({"roots": [{"$link": cid_of(root)}], "version": 1})]
    sections += [binary_cid(block) + block for block in map(dag_cbor, [root, *values])]
    return b"".join(varint(len(section)) + section for section in sections)


def as_listed(value):
    """The PDS drops a text's leading U+FEFF, so that the JSON no longer matches its CID."""
    if isinstance(value, dict):
        return {key: as_listed(item) for key, item in value.items()}
    if isinstance(value, list):
        return list(map(as_listed, value))
    return value.removeprefix("\ufeff") if isinstance(value, str) else value


def listed_record(did, collection, rkey, value):
    return {"uri": f"at://{did}/{collection}/{rkey}", "cid": cid_of(value),
            "value": as_listed(value)}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(ConnectionError):
            super().handle()

    def do_GET(self):
        target = urllib.parse.urlsplit(self.path)
        method = urllib.parse.unquote(target.path[1:]).removeprefix("xrpc/com.atproto.")
        query = dict(urllib.parse.parse_qsl(target.query))
        body, status, headers = self.server.respond(Request(method, query, self.headers))
        is_json = not isinstance(body, bytes)
        data = json.dumps(body).encode() if is_json else body
        head = {"Content-Type": "application/json" if is_json else "application/vnd.ipld.car"}
        if len(data) > 1024 and "gzip" in self.headers.get("Accept-Encoding", ""):
            data = gzip.compress(data, 1)
            head["Content-Encoding"] = "gzip"
        self.send_response(status)
        for name, value in (head | {"Content-Length": len(data)} | dict(headers)).items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_):
        pass


class Service(http.server.ThreadingHTTPServer):
    """`hook(request)` may wait, change the network, or return an Answer to replace the usual one.
    `requests` has all that arrived, and `most_active` how many were open at once."""

    request_queue_size = 128
    tls = None

    def __init__(self, network):
        super().__init__(("127.0.0.1", 0), Handler, bind_and_activate=False)
        self.socket.bind(self.server_address)  # the base class would also look up a name
        self.server_activate()
        self.network = network
        self.host = f"127.0.0.1:{self.socket.getsockname()[1]}"
        self.url = f"http://{self.host}"
        self.hook = lambda request: None
        self.requests = []
        self.active = self.most_active = 0
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def use_tls(self, context):
        """Call it before the server gets its accounts."""
        self.tls, self.url = context, f"https://{self.host}"

    def get_request(self):
        client, address = super().get_request()
        return self.tls.wrap_socket(client, server_side=True) if self.tls else client, address

    def respond(self, request):
        with self.network.lock:
            self.requests.append(request)
            self.active += 1
            self.most_active = max(self.most_active, self.active)
        answer = self.hook(request)
        with self.network.lock:
            self.active -= 1
            return answer or self.answer(request.method, request.query)

    def close(self):
        self.shutdown()
        self.server_close()


class Directory(Service):
    def answer(self, did, _):
        if did not in self.network.accounts:
            return Answer({"message": f"DID not registered: {did}"}, 404)
        if self.network.accounts[did].has_ended:
            return Answer({"message": f"DID not available: {did}"}, 404)
        return Answer(self.network.accounts[did].document())


class Resolver(Service):
    def answer(self, method, query):
        did = self.network.handles.get(query.get("handle"))
        if method != "identity.resolveHandle" or not did:
            return refusal("InvalidRequest")
        return Answer({"did": did})


class Relay(Service):
    """Its index never removes an account."""

    page_size = 1000

    def answer(self, method, query):
        if method != "sync.listReposByCollection":
            return refusal("MethodNotImplemented", 501)
        dids = sorted(did for did, account in self.network.accounts.items()
                      if query["collection"] in account.used and not account.is_dormant
                      and did > query.get("cursor", ""))
        page = dids[:min(self.page_size, int(query.get("limit", 500)))]
        cursor = {"cursor": page[-1]} if page != dids else {}
        return Answer({"repos": [{"did": did} for did in page]} | cursor)


class Server(Service):
    def __init__(self, network):
        self.accounts = {}
        super().__init__(network)

    @property
    def web_did(self):
        return "did:web:" + self.host.replace(":", "%3A")

    def answer(self, method, query):
        if method == ".well-known/did.json" and self.web_did in self.accounts:
            return Answer(self.accounts[self.web_did].document())
        account = self.accounts.get(query.get("did") or query.get("repo"))
        status = account.status if account else "deleted"
        if method == "sync.getRepoStatus" and status != "deleted":
            details = {"status": status} if status else {"rev": account.rev}
            return Answer({"did": account.did, "active": not status} | details)
        if status:
            tells_why = method not in ("repo.listRecords", "repo.getRecord")
            return refusal(INACTIVE_ERRORS[status] if tells_why else "InvalidRequest")
        commit = {"did": account.did, "rev": account.rev, "version": 3}
        collection, rkey = query.get("collection"), query.get("rkey")
        records = account.records.get(collection, {})
        match method:
            case "sync.getLatestCommit":
                return Answer({"cid": cid_of(commit), "rev": account.rev})
            case "repo.describeRepo":
                names = sorted(name for name, some in account.records.items() if some)
                return Answer({"did": account.did, "collections": names})
            case "repo.listRecords":
                return self.list_records(account.did, records, query)
            case "repo.getRecord" if rkey in records:
                return Answer(listed_record(account.did, collection, rkey, records[rkey]))
            case "repo.getRecord":
                return refusal("RecordNotFound")
            case "sync.getRecord":
                return Answer(car_file(commit, [records[rkey]] if rkey in records else []))
        return refusal("MethodNotImplemented", 501)

    @staticmethod
    def list_records(did, records, query):
        """The keys descend, and only an empty page has no cursor."""
        limit = int(query.get("limit", 50))
        if not 1 <= limit <= 100:
            return refusal("InvalidRequest")
        keys = sorted(records)
        end = bisect.bisect_left(keys, query["cursor"]) if "cursor" in query else len(keys)
        page = keys[max(0, end - limit):end][::-1]
        listed = [listed_record(did, query["collection"], key, records[key]) for key in page]
        return Answer({"records": listed} | ({"cursor": page[-1]} if page else {}))


class Account:
    def __init__(self, network, server, did):
        self.network, self.server, self.did = network, server, did
        self.endpoint = server.url
        self.records = collections.defaultdict(dict)  # by collection and key
        self.rev = network.next_revision()
        self.used = set()  # the collections in which it has ever written
        self.status = None
        self.handle = None  # as its document claims
        self.has_ended = False  # in the directory
        self.is_dormant = False  # the relay omits it
        server.accounts[did] = self

    def document(self):
        names = [f"at://{self.handle}"] if self.handle else []
        return {"id": self.did, "alsoKnownAs": names, "service": [{
            "id": "#atproto_pds", "type": "AtprotoPersonalDataServer",
            "serviceEndpoint": self.endpoint}]}

    def put(self, collection, rkey, value):
        with self.network.lock:
            operation = "update" if rkey in self.records[collection] else "create"
            record = self.records[collection][rkey] = {"$type": collection} | value
            self.commit(operation, collection, rkey, record=record)

    def delete(self, collection, rkey):
        with self.network.lock:
            del self.records[collection][rkey]
            self.commit("delete", collection, rkey)

    def commit(self, operation, collection, rkey, **more):
        self.rev = self.network.next_revision()
        self.used.add(collection)
        self.network.emit({"did": self.did, "operation": operation, "collection": collection,
                           "rkey": rkey, "rev": self.rev} | more)

    def set_status(self, status):
        """None, or a key of INACTIVE_ERRORS."""
        with self.network.lock:
            self.status = status
            self.announce(status)

    def announce(self, status):
        """Alone, it is the decision of a relay, of which the account's server knows nothing."""
        with self.network.lock:
            body = {"did": self.did, "active": not status, "time": self.network.next_revision()}
            body |= {"status": status} if status else {}
            self.network.emit({"did": self.did, "account": body})

    def set_handle(self, handle, is_owner=True):
        with self.network.lock:
            self.handle = handle
            if is_owner:
                self.network.handles[handle.lower()] = self.did
            body = {"did": self.did, "handle": handle, "time": self.network.next_revision()}
            self.network.emit({"did": self.did, "identity": body})

    def move_to(self, server):
        """Returns the stale copy that the old server keeps."""
        with self.network.lock:
            left = Account(self.network, self.server, self.did)
            left.rev = self.rev
            left.records.update({name: dict(some) for name, some in self.records.items()})
            self.server, self.endpoint = server, server.url
            server.accounts[self.did] = self
            return left


class Network(contextlib.AbstractContextManager):
    """`events` has each change as the payload of a v2 message, without its type, seq and time."""

    def __init__(self):
        self.lock = threading.RLock()
        self.accounts, self.servers, self.events = {}, [], []
        self.emit = self.events.append
        self.clock_us = 0
        self.handles = {}  # the DID of each
        self.directory, self.relay, self.resolver = Directory(self), Relay(self), Resolver(self)

    def __exit__(self, *_):
        for service in (self.directory, self.relay, self.resolver, *self.servers):
            service.close()

    def next_revision(self):
        self.clock_us = max(self.clock_us + 1, time.time_ns() // 1000)
        digits = "234567abcdefghijklmnopqrstuvwxyz"
        return "".join(digits[self.clock_us << 10 >> n & 31] for n in range(60, -1, -5))

    def add_server(self):
        self.servers.append(Server(self))
        return self.servers[-1]

    def add_account(self, server, did=None):
        with self.lock:
            did = did or "did:plc:" + base32(len(self.accounts).to_bytes(15, "big"))
            self.accounts[did] = Account(self, server, did)
            return self.accounts[did]

    @contextlib.contextmanager
    def unseen(self):
        """The changes within it go to the list that it yields, instead of the stream."""
        with self.lock:
            usual, held = self.emit, []
            self.emit = held.append
            yield held
            self.emit = usual

    def options(self, trusted=None):
        hosts = [f"--trust-host={server.host}" for server in trusted or self.servers]
        return ["--plc", self.directory.url, "--relay", self.relay.url, *hosts]

    def records(self, *accounts):
        """The true records of these accounts, or of all, by DID, collection and key."""
        with self.lock:
            return {(account.did, name, rkey): value
                    for account in accounts or self.accounts.values()
                    for name, some in account.records.items() for rkey, value in some.items()}
