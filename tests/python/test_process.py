#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Fork, chdir, Ctrl-C and the interpreter's exit. The package must be on PYTHONPATH."""
import ctypes
import errno
import functools
import http.server
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import textwrap
import threading
import time
import unittest

import varve

EVENT = {"kind": "create", "did": "did:plc:a", "collection": "a.b.c", "rkey": "k", "record": {}}


def in_child(body):
    """The exit status of a forked child that runs `body`."""
    child = os.fork()
    if child == 0:
        status = 1
        try:
            signal.alarm(120)
            body()
            status = 0
        finally:
            os._exit(status)
    return os.waitpid(child, 0)[1]


class ProcessTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        self.scratch = pathlib.Path(scratch.name)
        os.chdir(self.scratch)


class Writers(ProcessTest):
    def writers(self):
        """For each class: how to open it, and its calls, of which the first adds a record."""
        varve.JobStore("jobs", create=True).close()
        varve.create("events", "jss")
        return [
            (lambda: varve.JobStore("jobs"),
             [lambda w: w.insert("mail"), lambda w: w.start_next(), lambda w: w.counts()]),
            (lambda: varve.open_log("log"), [lambda w: w.append(b"x"), lambda w: w.numbers()]),
            (lambda: varve.writer("events"), [lambda w: w.append(EVENT), lambda w: w.sync()]),
        ]

    def test_a_child_is_refused_and_may_close(self):
        for open_writer, calls in self.writers():
            with open_writer() as writer:
                def child(writer=writer, calls=calls):
                    for call in calls:
                        with self.assertRaisesRegex(varve.Error, "open the store again"):
                            call(writer)
                    writer.close()

                self.assertEqual(in_child(child), 0)
                calls[0](writer)

    def test_chdir_has_no_effect(self):
        os.mkdir("elsewhere")
        for open_writer, calls in self.writers():
            os.chdir(self.scratch)
            with open_writer() as writer:
                os.chdir("elsewhere")
                calls[0](writer)
        for name in ("jobs", "log", "events"):
            self.assertEqual(len(list(varve.open(self.scratch / name).log())), 1)

    def test_a_child_closes_a_queue_in_which_a_thread_waits(self):
        with varve.JobStore("jobs", create=True) as queue:
            waiter = threading.Thread(target=queue.start_next, kwargs={"wait": None})
            waiter.start()
            for _ in range(5):
                self.assertEqual(in_child(queue.close), 0)
            queue.insert("mail")
            waiter.join()


class Readers(ProcessTest):
    def test_a_store_stays_the_same_after_chdir(self):
        varve.create("events", "jss")
        with varve.writer("events") as writer:
            writer.append(EVENT)
        store = varve.open("events")
        os.mkdir("elsewhere")
        os.chdir("elsewhere")
        varve.create("events", "jss")
        self.assertEqual(store.log().export("rows.csv")["rows"], 1)
        store.salvage("copy")
        self.assertEqual(varve.open("copy").log().count(), 1)

    def test_a_job_client_works_after_chdir_and_in_a_child(self):
        with varve.JobStore("jobs", create=True, format_version=2) as queue:
            queue.listen("jobs.sock")
            client = varve.JobClient("jobs")
            os.chdir("/")
            self.assertEqual(in_child(lambda: (client.insert("mail"), queue.close())), 0)
            client.insert("mail")
            self.assertEqual(queue.counts()["available"], 2)
        self.assertFalse((self.scratch / "jobs.sock").exists())

    def test_a_child_uses_a_log_reader_in_which_a_thread_waits(self):
        with varve.open_log("log") as log, varve.LogReader("log") as reader:
            first = log.append(b"first")
            waiter = threading.Thread(target=reader.read_number, args=(first + 1, None))
            waiter.start()

            def child():
                self.assertEqual(reader.read_number(first).payload, b"first")
                reader.close()

            statuses = [in_child(child) for _ in range(5)]
            log.append(b"second")
            waiter.join()
        self.assertEqual(set(statuses), {0})

    def test_a_child_reads_a_store_that_another_thread_was_reading(self):
        varve.create("events", "jss")
        with varve.writer("events") as writer:
            for _ in range(100):
                writer.append(EVENT)
        store, done = varve.open("events"), threading.Event()

        def read():
            self.assertEqual(len(list(store.log(did="did:plc:a"))), 100)

        def keep_reading():
            while not done.is_set():
                read()

        read()
        reader = threading.Thread(target=keep_reading)
        reader.start()
        statuses = [in_child(read) for _ in range(20)]
        done.set()
        reader.join()
        self.assertEqual(set(statuses), {0})


class ArrowStream(ctypes.Structure):
    _fields_ = (("get_schema", ctypes.c_void_p),
                ("get_next", ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.c_void_p)))


class StallingServer(ProcessTest):
    """The server sends Ctrl-C when it gets a request and never answers, so only the interrupt can
    end the call."""

    def setUp(self):
        super().setUp()
        self.addCleanup(signal.signal, signal.SIGINT,
                        signal.signal(signal.SIGINT, signal.default_int_handler))
        with varve.JobStore("jobs", create=True, sync=False) as queue:
            queue.insert("mail")
        varve.create("events", "jss")
        with varve.writer("events") as writer:
            writer.append(EVENT)
        varve.seal("events")
        content = pathlib.Path("events/seg_0000000000.jss").read_bytes()
        self.stalls = stalls = threading.Event()
        self.gave_up = gave_up = threading.Event()
        over = threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if stalls.is_set():
                    stalls.clear()
                    os.kill(os.getpid(), signal.SIGINT)
                    if not over.wait(20):
                        gave_up.set()
                    return
                if self.path != "/seg_0000000000.jss":
                    self.send_error(404)
                    return
                first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
                part = content[first:last + 1]
                self.send_response(206)
                self.send_header("Content-Range",
                                 f"bytes {first}-{first + len(part) - 1}/{len(content)}")
                self.send_header("Content-Length", str(len(part)))
                self.send_header("ETag", '"1"')
                self.end_headers()
                self.wfile.write(part)

            def log_message(self, *arguments):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever).start()
        for step in (server.server_close, server.shutdown, over.set):
            self.addCleanup(step)
        self.address = f"http://127.0.0.1:{server.server_port}/seg_0000000000.jss"


def reader_of(capsule):
    """A function that takes the next batch of an Arrow stream, and returns the error number."""
    pointer_of = ctypes.pythonapi.PyCapsule_GetPointer
    pointer_of.restype = ctypes.c_void_p
    pointer_of.argtypes = (ctypes.py_object, ctypes.c_char_p)
    stream = pointer_of(capsule, b"arrow_array_stream")
    return functools.partial(ArrowStream.from_address(stream).get_next, stream,
                             ctypes.create_string_buffer(256))


class Interrupts(StallingServer):
    def test_opening_ends(self):
        self.stalls.set()
        with self.assertRaises(KeyboardInterrupt):
            varve.open(self.address)
        self.assertFalse(self.gave_up.is_set())

    def test_the_exception_of_a_signal_handler_is_raised(self):
        signal.signal(signal.SIGINT, lambda *_: sys.exit(5))
        self.stalls.set()
        with self.assertRaises(SystemExit):
            varve.open(self.address)
        self.assertFalse(self.gave_up.is_set())

    def test_an_arrow_stream_fails_and_the_interrupt_follows(self):
        capsule = varve.open("jobs").log().__arrow_c_stream__()
        get_next = reader_of(capsule)
        # A consumer written in C: no Python code runs between these steps.
        press = functools.partial(ctypes.CDLL(None)["raise"], signal.SIGINT)
        steps = [get_next, functools.partial(time.sleep, 0.1), press, get_next]
        results = []
        with self.assertRaises(KeyboardInterrupt):
            results.extend(map(functools.partial.__call__, steps))
            time.sleep(0)
        self.assertEqual(results[-1], errno.EINTR)

    def test_a_consumers_thread_is_interrupted_while_the_main_thread_waits_for_it(self):
        scan, libc = varve.open("jobs").log(), ctypes.CDLL(None)
        barrier = ctypes.create_string_buffer(64)
        libc.pthread_barrier_init(barrier, None, 2)
        meet = functools.partial(libc.pthread_barrier_wait, barrier)
        results = []

        def get_next():
            capsule = scan.__arrow_c_stream__()
            return reader_of(capsule)()

        def consume():
            meet()
            results.append(get_next())
            os.kill(os.getpid(), signal.SIGINT)
            deadline = time.monotonic() + 20
            while (code := get_next()) == 0 and time.monotonic() < deadline:
                time.sleep(0.02)
            results.append(code)
            meet()

        consumer = threading.Thread(target=consume)
        consumer.start()
        with self.assertRaises(KeyboardInterrupt):
            list(map(functools.partial.__call__, [meet, meet]))
            time.sleep(0)
        consumer.join()
        self.assertEqual(results, [0, errno.EINTR])

    def test_other_threads_continue_once_the_main_thread_has_caught_the_interrupt(self):
        capsule = varve.open("jobs").log().__arrow_c_stream__()
        get_next, results = reader_of(capsule), []

        def read_on_a_thread():
            thread = threading.Thread(target=lambda: results.append(get_next()))
            thread.start()
            thread.join()

        read_on_a_thread()
        with self.assertRaises(KeyboardInterrupt):
            signal.raise_signal(signal.SIGINT)
        time.sleep(0.2)
        read_on_a_thread()
        self.assertEqual(results, [0, 0])


DAEMONS = """
    import threading, time, varve
    queue = varve.JobStore("jobs", create=True)
    log = varve.open_log("log")
    log.append(b"first")
    calls = [lambda: queue.start_next("idle", wait=None), lambda: queue.insert("mail"),
             lambda: log.append(b"x"),
             lambda: list(varve.LogReader("log").numbered_records(wait=None)),
             lambda: varve.open("log").verify(), lambda: list(varve.open("jobs").state())]
    def repeat(call):
        while True:
            call()
    for call in 2 * calls:
        threading.Thread(target=repeat, args=(call,), daemon=True).start()
    time.sleep(0.2)
    raise SystemExit(7)
"""

# The threads spend most of their time waiting for the GIL with a batch in hand.
CLOSED_IN_SHUTDOWN = """
    import sys, threading, varve
    with varve.open_log("log") as log:
        log.append_batch([b"x"] * 10)
    reader, consumer = varve.LogReader("log"), varve.Consumer("log", "c")
    class Closer:
        def __del__(self, handles=(reader, consumer), write=sys.stdout.write):
            for handle in handles:
                handle.close()
            write("closed")
    sys.closer = Closer()
    started = threading.Semaphore(0)
    def repeat(call):
        while call():
            started.release()
    for call in (lambda: reader.read_batch(0), consumer.read_batch):
        threading.Thread(target=repeat, args=(call,), daemon=True).start()
    for _ in range(100):
        started.acquire()
    sum(range(3_000_000))
"""


class Exit(ProcessTest):
    def test_daemon_threads_inside_varve_do_not_change_the_exit(self):
        for attempt in range(4):
            directory = self.scratch / str(attempt)
            directory.mkdir()
            done = subprocess.run([sys.executable, "-B", "-c", textwrap.dedent(DAEMONS)],
                                  cwd=directory, capture_output=True, timeout=120, check=False)
            self.assertEqual(done.returncode, 7, done.stderr)
            for name in ("jobs", "log"):
                self.assertEqual(varve.open(directory / name).verify().verdict, "clean")

    def test_a_destructor_closes_readers_that_daemon_threads_are_using(self):
        done = subprocess.run([sys.executable, "-B", "-c", textwrap.dedent(CLOSED_IN_SHUTDOWN)],
                              cwd=self.scratch, capture_output=True, timeout=120, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, b"closed"), done.stderr)


if __name__ == "__main__":
    unittest.main()
