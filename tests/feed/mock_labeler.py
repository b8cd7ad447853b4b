# SPDX-License-Identifier: MIT OR Apache-2.0
"""A moderation service on loopback, which answers like Bluesky's Ozone."""

import contextlib
import datetime
import json
import socket
import threading

from mock_network import dag_cbor
from recording import Mock, frame

SUBSCRIBE = "/xrpc/com.atproto.label.subscribeLabels"
QUERY = "/xrpc/com.atproto.label.queryLabels"


def stamp(seconds_from_now=0):
    time = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=seconds_from_now)
    return time.isoformat(timespec="microseconds").replace("+00:00", "Z")


def message(body, kind="#labels"):
    return dag_cbor({"op": 1, "t": kind}) + dag_cbor(body)


class MockLabeler(Mock):
    """`log` has a label or the bytes of a message for each seq. `peers` has all requests."""

    def __init__(self, did):
        self.did, self.log, self.subscribers = did, [], []
        self.lock = threading.RLock()
        self.is_up = self.answers = True
        super().__init__(self.respond, paths=[SUBSCRIBE, QUERY])

    def label(self, uri, val="!takedown", **more):
        self.emit({"ver": 1, "src": self.did, "uri": uri, "val": val, "cts": stamp()} | more)

    def emit(self, entry):
        with self.lock:
            self.log.append(entry)
            for peer in self.subscribers:
                with contextlib.suppress(OSError):
                    peer.client.sendall(self.frame_of(len(self.log)))

    def frame_of(self, seq):
        entry = self.log[seq - 1]
        is_raw = isinstance(entry, bytes)
        return frame(entry if is_raw else message({"seq": seq, "labels": [entry]}), 2)

    def stop(self):
        with self.lock:
            self.is_up = False
            for peer in self.subscribers:
                with contextlib.suppress(OSError):
                    peer.client.shutdown(socket.SHUT_RDWR)
            self.subscribers.clear()

    def start(self, is_empty=False):
        with self.lock:
            self.log = [] if is_empty else self.log
            self.is_up = True

    def asked(self):
        return [peer.query["uriPatterns"] for peer in self.peers if peer.path == QUERY]

    def respond(self, peer, _):
        if not self.is_up or (peer.path == QUERY and not self.answers):
            peer.refuse(503, "Unavailable")
        elif peer.path == QUERY:
            self.answer(peer)
        else:
            self.subscribe(peer)

    def answer(self, peer):
        """Its pages are not sorted."""
        found = [one for one in reversed(self.log)
                 if isinstance(one, dict) and one["uri"] in peer.query["uriPatterns"]]
        body = json.dumps({"labels": found[:int(peer.query["limit"][0])]})
        peer.client.sendall("HTTP/1.1 200 OK\r\nConnection: close\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def subscribe(self, peer):
        with self.lock:
            peer.accept()
            cursor = len(self.log) if peer.cursor is None else peer.cursor
            if cursor > len(self.log):
                refusal = dag_cbor({"op": -1}) + dag_cbor({"error": "FutureCursor"})
                peer.client.sendall(frame(refusal, 2))
                return
            peer.client.sendall(b"".join(map(self.frame_of, range(cursor + 1, len(self.log) + 1))))
            self.subscribers.append(peer)
        peer.stay()
