# SPDX-License-Identifier: MIT OR Apache-2.0
"""Reaching a server on another machine, through a proxy that ends the TLS."""
import base64
import datetime
import os
import pathlib
import re
import select
import socket
import ssl
import threading
import time
import urllib.parse
from collections.abc import Callable

from ._address import Adopt, Denied

# Waits up to some seconds for poll events of a socket, and returns whether one came.
Wait = Callable[[socket.socket, int, float], bool]

_MIN_ANSWER_SECONDS, _MAX_ANSWER_SECONDS = 2, 10
_ATTEMPTS_PER_CALL = 4  # on a silent link
_PEM = re.compile(rb"-----BEGIN CERTIFICATE-----(.*?)-----END", re.DOTALL)
_DER_VERSION, _DER_SHORT_TIME = 0xA0, 0x17

# OpenSSL takes global locks in a handshake. A child that inherited one could never use TLS.
_in_openssl = threading.Lock()
os.register_at_fork(before=_in_openssl.acquire, after_in_parent=_in_openssl.release,
                    after_in_child=_in_openssl.release)


def _wait(waiting: socket.socket, events: int, seconds: float) -> bool:
    poller = select.poll()
    poller.register(waiting, events)
    return bool(poller.poll(seconds * 1000))


def _await(waiting: socket.socket, events: int, deadline: float, wait: Wait) -> None:
    while not wait(waiting, events, max(deadline - time.monotonic(), 0)):
        if time.monotonic() >= deadline:
            raise TimeoutError("timed out")


def _connect(plain: socket.socket, target: tuple[object, ...], deadline: float, wait: Wait) -> None:
    plain.setblocking(False)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    try:
        plain.connect(target)
    except BlockingIOError:
        _await(plain, select.POLLOUT, deadline, wait)
    if code := plain.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
        raise OSError(code, os.strerror(code))


def _der_items(data: bytes) -> list[tuple[int, bytes]]:
    """The tag and the contents of each."""
    items = []
    while data:
        start, size = 2, data[1]
        if size & 0x80:
            start += size & 0x7F
            size = int.from_bytes(data[2:start], "big")
        items.append((data[0], data[start:start + size]))
        data = data[start + size:]
    return items


def _validity(path: str) -> list[datetime.datetime]:
    """The first and the last moment of the file's first certificate (RFC 5280, section 4.1). The
    module ssl shows them only for a peer's. Empty if they cannot be read."""
    try:
        certificate = _der_items(base64.b64decode(_PEM.findall(pathlib.Path(path).read_bytes())[0]))
        signed = _der_items(certificate[0][1])[0][1]
        _serial, _algorithm, _issuer, period, *_ = (
            contents for tag, contents in _der_items(signed) if tag != _DER_VERSION)
        return [datetime.datetime.strptime(
            text.decode(), "%y%m%d%H%M%S%z" if tag == _DER_SHORT_TIME else "%Y%m%d%H%M%S%z")
            for tag, text in _der_items(period)]
    except (OSError, IndexError, ValueError):
        return []


class TlsAddress:
    """A `tls://HOST:PORT`. The files are read when they are needed, and again after a change."""

    is_remote = True
    store_word = "STORE"
    retry_seconds = 0.25

    def __init__(self, url: str, ca_file: str | None, cert_file: str | None,
                 key_file: str | None) -> None:
        parts = urllib.parse.urlsplit(url)
        if (parts.scheme != "tls" or not parts.hostname or not parts.port or parts.username
                or parts.path.strip("/") or parts.query or parts.fragment):
            raise ValueError(f"the address of a queue must be tls://HOST:PORT, not {url!r}")
        if key_file and not cert_file:
            raise ValueError("key_file needs cert_file")
        self.path, self._host, self._port = url, parts.hostname, parts.port
        self._ca_file, self._cert_file, self._key_file = ca_file, cert_file, key_file
        self._loaded: tuple[object, ssl.SSLContext] | None = None  # with its files' identities

    def remedy(self) -> str:
        return "check nginx and `varve job serve` on that machine, and read nginx's error log"

    def token(self) -> str:
        return "any"

    def answer_seconds(self, timeout: float) -> float:
        return min(max(timeout / _ATTEMPTS_PER_CALL, _MIN_ANSWER_SECONDS), _MAX_ANSWER_SECONDS,
                   timeout)

    def _require_readable(self) -> None:
        """OpenSSL's errors do not say which file they concern."""
        for option, path in (("ca_file", self._ca_file), ("cert_file", self._cert_file),
                             ("key_file", self._key_file)):
            try:
                if path:
                    open(path, "rb").close()
            except OSError as error:
                raise Denied(f"the user {os.geteuid()} cannot read the {option} {path}: "
                             f"{error.strerror}") from None

    def _load(self) -> ssl.SSLContext:
        self._require_readable()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # it verifies the chain and the name
        context.minimum_version = ssl.TLSVersion.TLSv1_2
        try:
            if self._ca_file:
                context.load_verify_locations(self._ca_file)
            else:
                context.load_default_certs()
        except OSError as error:
            raise Denied(f"the ca_file {self._ca_file} cannot be used ({error})") from None
        try:
            if self._cert_file:  # without a password, OpenSSL would ask for one
                context.load_cert_chain(self._cert_file, self._key_file, password="")
        except OSError as error:
            if not self._key_file:
                raise Denied(f"{self._cert_file} has no usable key, so give key_file ({error})"
                             ) from None
            raise Denied(f"{self._cert_file} and {self._key_file} must be a certificate and its "
                         f"key, without a password ({error})") from None
        return context

    def _context(self) -> ssl.SSLContext:
        try:
            files = [(found.st_ino, found.st_ctime_ns) for found in map(
                os.stat, filter(None, (self._ca_file, self._cert_file, self._key_file)))]
        except OSError as error:
            raise Denied(f"{error.filename}: {error.strerror}") from None
        if self._loaded is None or self._loaded[0] != files:
            self._loaded = files, self._load()
        return self._loaded[1]

    def _secure(self, plain: socket.socket, context: ssl.SSLContext, deadline: float,
                wait: Wait) -> ssl.SSLSocket:
        with _in_openssl:
            secured = context.wrap_socket(plain, server_hostname=self._host,
                                          do_handshake_on_connect=False)
        try:
            while True:
                try:
                    with _in_openssl:
                        secured.do_handshake()
                    return secured
                except ssl.SSLWantReadError:
                    _await(secured, select.POLLIN, deadline, wait)
                except ssl.SSLWantWriteError:
                    _await(secured, select.POLLOUT, deadline, wait)
        except BaseException:
            secured.close()
            raise

    def dial(self, connect_seconds: float, total_seconds: float, wait: Wait) -> ssl.SSLSocket:
        """Returns a non-blocking socket to the verified proxy, or raises OSError. The times are for
        each address of the host, without and with the handshake."""
        with _in_openssl:
            context = self._context()
        problems: list[OSError] = []
        for family, kind, _, _, target in socket.getaddrinfo(self._host, self._port,
                                                             type=socket.SOCK_STREAM):
            began = time.monotonic()
            try:
                with socket.socket(family, kind) as plain:
                    _connect(plain, target, began + connect_seconds, wait)
                    return self._secure(plain, context, began + total_seconds, wait)
            except ssl.SSLCertVerificationError as error:
                raise ConnectionError(
                    f"the server's certificate is not valid for {self._host} by "
                    f"{self._ca_file or 'the authorities of this system'}: "
                    f"{error.verify_message}") from None
            except OSError as error:
                problems.append(error)
        raise problems[-1]

    def _refusal(self) -> str:
        """nginx says nothing when it refuses a client, nor when it cannot reach the server."""
        if not self._cert_file:
            return "the App has no cert_file"
        now, period = datetime.datetime.now(datetime.UTC), _validity(self._cert_file)
        if period and now < period[0]:
            return f"{self._cert_file} is not valid before {period[0]:%Y-%m-%d %H:%M} UTC"
        if period and now > period[-1]:
            return f"{self._cert_file} expired on {period[-1]:%Y-%m-%d %H:%M} UTC"
        return f"it does not accept the certificate {self._cert_file}"

    def reach(self, adopt: Adopt, greet: Callable[[], None], timeout: float) -> None:
        """As Address.reach."""
        adopt(self.dial(timeout, timeout, _wait))
        try:
            greet()
        except (ConnectionError, ssl.SSLError):
            # nginx closes the connection in the same way for each of these causes.
            raise ConnectionError(
                f"the proxy closed the connection, either because {self._refusal()}, or because "
                "the job server is stopped, or its socket does not admit nginx") from None
