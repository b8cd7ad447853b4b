# SPDX-License-Identifier: MIT OR Apache-2.0
"""What stands between the slots of a remote worker and their server.

The slots connect to the Relay as they would to a local server. It runs in the worker's own process,
so with --processes no job can keep it from renewing. Each connection gets a TimedLease and a
thread, which reconnects as often as it takes. A slot thus loses its connection only with its lease.
One more thread, which never waits for the network, stops the jobs of the leases that end."""
import contextlib
import math
import os
import select
import socket
import ssl
import threading
import time
from collections.abc import Callable, Sequence

from ._address import Adopt
from ._client import not_inherited
from ._log import log
from ._slot import Slot
from ._timed_lease import TimedLease
from ._tls import TlsAddress

_TICK_SECONDS = 0.05  # a quarter of the time in which the shortest lease must stop its jobs
_RECEIVE_BYTES = 65_536  # more than a record of TLS, so that OpenSSL keeps nothing back
# Between the starts of two attempts. Each costs a handshake, even while the server is stopped.
_FIRST_PAUSE_SECONDS, _MAX_PAUSE_SECONDS = 0.1, 1
_WOULD_BLOCK = BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError


class _Link:
    """One connection of a slot. Other threads may call its public methods, and read `lease`."""

    def __init__(self, slot: Slot, local: socket.socket, address: TlsAddress) -> None:
        self.slot, self._local, self._address = slot, local, address
        self.lease = TimedLease(slot.crew.app._lease_seconds)
        self.has_ended = self._has_named_losses = False
        self._closing = threading.Lock()  # or `_shut` could reach the next owner of the descriptor
        not_inherited.add(local)
        local.set_inheritable(False)
        local.setblocking(False)
        self.thread = threading.Thread(target=self._run, daemon=True)

    def _shut(self, how: int) -> None:
        with self._closing, contextlib.suppress(OSError):
            self._local.shutdown(how)

    def name_losses(self) -> None:
        """Logs, once, the runs whose results the server has not accepted."""
        jobs = [run.order["job_id"] for run in list(self.lease.runs.values())]
        if jobs and not self.lease.is_finished and not self._has_named_losses:
            self._has_named_losses = True
            log.error("the server was not reached within the lease, so these jobs count as "
                      "interrupted, whatever their results here: %s", ", ".join(jobs))

    def end(self) -> None:
        """Says nothing more to the server, which waits for the rest of the lease."""
        self.has_ended = True
        self._shut(socket.SHUT_RDWR)

    def drain(self) -> None:
        """Delivers what the slot has sent, and then ends the lease."""
        self._shut(socket.SHUT_RD)

    def _read_slot(self) -> None:
        try:
            data = self._local.recv(_RECEIVE_BYTES)
        except ConnectionError:
            data = b""
        if data:
            self.lease.take_from_slot(data)
        elif not self.has_ended:
            self.lease.lose_slot()

    def _write_slot(self) -> None:
        output = self.lease.to_slot
        try:
            del output[:self._local.send(output, socket.MSG_NOSIGNAL)]
        except BlockingIOError:
            pass
        except ConnectionError:  # its last reports are still read
            output.clear()

    def _wait(self, server: socket.socket | None, events: int, seconds: float) -> bool:
        """Serves the slot meanwhile, and may return early. Returns whether `server` is ready."""
        lease, poller = self.lease, select.poll()
        if lease.has_slot:
            if lease.to_slot:
                self._write_slot()
            poller.register(self._local, select.POLLIN | select.POLLOUT * bool(lease.to_slot))
        if server is not None:
            poller.register(server, events)
        ready = dict(poller.poll(min(seconds, _TICK_SECONDS) * 1000))
        if ready.pop(self._local.fileno(), 0) & ~select.POLLOUT:
            self._read_slot()
        lease.report_timeouts()
        if self.has_ended:
            raise ConnectionAbortedError("the lease has ended")
        return bool(ready)

    def _send(self, server: ssl.SSLSocket) -> bool:
        """Returns whether more must be sent as soon as there is room."""
        output = self.lease.to_server
        if not output or time.monotonic() < self.lease.send_at:
            return False
        try:
            del output[:server.send(output)]
        except _WOULD_BLOCK:
            return True
        return bool(output)

    def _receive(self, server: ssl.SSLSocket) -> None:
        try:
            data = server.recv(_RECEIVE_BYTES)
        except _WOULD_BLOCK:
            return
        if not data:
            raise ConnectionError("the proxy closed the connection")
        self.lease.take_from_server(data)
        if self.lease.has_slot:
            self.slot.lease_until[0] = self.lease.valid_until()

    def _converse(self, server: ssl.SSLSocket) -> None:
        self.lease.connect()
        while not self.lease.is_finished:
            events = select.POLLIN | select.POLLOUT * self._send(server)
            is_ready = self._wait(server, events, _TICK_SECONDS)
            self.lease.tend_connection()
            if is_ready:
                self._receive(server)

    def _is_worth_retrying(self) -> bool:
        lease, is_stopping = self.lease, self.slot.crew.stops_within(0)
        if self.has_ended or (is_stopping and not lease.runs):
            return False
        # A server that was away waits a whole lease for its workers, however long ago they renewed.
        return ((lease.has_slot and not self.slot.crew.gives_up())
                or time.monotonic() < lease.valid_until())

    def _wait_in_dial(self, server: socket.socket, events: int, seconds: float) -> bool:
        if not self._is_worth_retrying():
            raise ConnectionAbortedError("the connection is no longer needed")
        return self._wait(server, events, seconds)

    def _run(self) -> None:
        lease, pause = self.lease, _FIRST_PAUSE_SECONDS
        try:
            while lease.hello is None and lease.has_slot:
                self._wait(None, 0, _TICK_SECONDS)
            while lease.hello is not None:
                began, renewed_at = time.monotonic(), lease.renewed_at
                # The main thread reports why the server cannot be reached.
                with contextlib.suppress(OSError), self._address.dial(
                        lease.connect_seconds(), lease.handshake_seconds(),
                        self._wait_in_dial) as server:
                    not_inherited.add(server)
                    self._converse(server)
                lease.disconnect()
                self.slot.awaits_server[0] = bool(lease.undelivered_jobs())
                if lease.is_finished or not self._is_worth_retrying():
                    break
                pause = (_FIRST_PAUSE_SECONDS if lease.renewed_at > renewed_at
                         else min(2 * pause, lease.connect_seconds(), _MAX_PAUSE_SECONDS))
                while (left := began + pause - time.monotonic()) > 0:
                    self._wait(None, 0, left)
        except ConnectionAbortedError:
            pass
        finally:
            self.name_losses()
            self._shut(socket.SHUT_RDWR)
            with self._closing:
                self._local.close()


class _Entrance:
    """The address at which one slot finds the Relay, from any process of the worker."""

    def __init__(self, requests: socket.socket, position: int, address: TlsAddress) -> None:
        self._requests, self._position = requests, position
        self.path, self.token = address.path, address.token

    def reach(self, adopt: Adopt, greet: Callable[[], None], timeout: float) -> None:
        own, other = socket.socketpair()
        with other:
            adopt(own)
            socket.send_fds(self._requests, [b"%d" % self._position], [other.fileno()])
        greet()


class Relay:
    """`stop_jobs` is called on another thread, for a slot whose lease ends while it has jobs."""

    def __init__(self, address: TlsAddress, slots: Sequence[Slot],
                 stop_jobs: Callable[[Slot], None]) -> None:
        self._address, self._slots, self._stop_jobs = address, list(slots), stop_jobs
        self._links: list[_Link] = []  # replaced, and never changed
        self._requests, entrance = socket.socketpair(type=socket.SOCK_DGRAM)
        self._requests.settimeout(_TICK_SECONDS)
        not_inherited.add(self._requests)
        for position, slot in enumerate(slots):
            slot.address = _Entrance(entrance, position, address)

    def start(self) -> None:
        threading.Thread(target=self._run, daemon=True).start()

    def _accept(self) -> None:
        position, descriptors, _, _ = socket.recv_fds(self._requests, 16, 1)
        for descriptor in descriptors:  # none if this process has too many
            link = _Link(self._slots[int(position)], socket.socket(fileno=descriptor),
                         self._address)
            link.thread.start()
            self._links = [*self._links, link]

    def _run(self) -> None:
        try:
            while True:
                with contextlib.suppress(TimeoutError):
                    self._accept()
                for link in self._links:
                    if not link.has_ended and link.lease.stops_at() <= time.monotonic():
                        link.end()
                        self._stop_jobs(link.slot)
                self._links = [link for link in self._links if link.thread.is_alive()
                               or (link.lease.stops_at() < math.inf and not link.has_ended)]
        except BaseException:
            log.exception("the worker cannot watch its leases; exiting")
            os._exit(1)

    def close(self) -> None:
        """Returns when the server has every report, or the leases have ended."""
        for link in self._links:
            link.drain()
        for link in self._links:
            link.thread.join(max(link.lease.valid_until() - time.monotonic(), 0))
            link.name_losses()
