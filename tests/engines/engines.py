# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the tests against the real engines share: the programs, a Warm server, and records."""

import http.client
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
import unittest.mock

VARVE = os.path.abspath(os.environ.get("VARVE", "build/dev/tools/varve/varve"))
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
WARM = pathlib.Path(os.environ.get("WARM_BIN") or CACHE / "varve/warm-0.6.5/bin")
ENCRYPTING_SERVER = WARM.parent / "encrypting/bin/warm-server"  # see scripts/warm
GOLDEN = WARM.parent / "golden"
TENANT = "tenants/" + b"default".hex()
PASSPHRASE = "golden-passphrase-1"
DIMENSIONS = 256
EMBEDDING_DIMENSIONS = 4
SKIPPED = 77


def scaled(variable, default, divisor=16):
    """The size of a test: the variable's value, else the default, reduced for a small run."""
    small = os.environ.get("VARVE_TEST_SMALL", "0") != "0"
    return int(os.environ.get(variable, default // divisor if small else default))


def run(*words, feed=None, expect=(0,)):
    """Runs a program; `expect` lists the allowed exit codes, or is None."""
    done = subprocess.run([str(word) for word in words], input=feed, capture_output=True,
                          text=True, errors="replace", timeout=500, check=False)
    if expect is not None and done.returncode not in expect:
        raise AssertionError((words, done.returncode, done.stdout[-2000:], done.stderr[-2000:]))
    return done


def varve(*words, **options):
    return run(VARVE, *words, **options)


def rows(*words):
    return [json.loads(line) for line in varve(*words).stdout.splitlines()]


def engine_report(store, *options):
    """The JSON report of the engine's verifier."""
    return json.loads(run(WARM / "warm-format", "verify", "--json", "--passphrase-env",
                          "TEST_PASSPHRASE", *options, store, expect=(0, 10, 20, 30)).stdout)


def init_tenant(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    varve("init", "--format", "arena", "--dimensions", DIMENSIONS, "--no-meaning",
          "--embedding-dimensions", EMBEDDING_DIMENSIONS, path)


def record(*mutations):
    return json.dumps({"payload": {"mutations": mutations}}) + "\n"


def document(name, word, embedding=None):
    """A Document whose text is one word that stemming leaves alone."""
    chunk = {"id": f"hms:chunk:{len(name)}:{name}:0", "text": word, "start_byte": 0,
             "end_byte": len(word), "vector": {"dim": DIMENSIONS, "indices": []},
             "embedding": embedding, "terms": {word: 1}, "word_count": 1, "stemmed": True}
    return {"Document": {"id": name, "source_uri": None, "version": "1", "metadata": {},
                         "chunks": [chunk]}}


def copy_store(source, target):
    shutil.rmtree(target, ignore_errors=True)
    run("cp", "-R", "--sparse=always", source, target)


def copy_golden(name, target):
    """Copies a golden store with its segments at full length. Returns its description."""
    copy_store(GOLDEN / name, target)
    described = json.loads((target / "golden.json").read_text())
    (target / "golden.json").unlink()
    for path, length in described["padTo"].items():
        os.truncate(target / path, length)
    return described


def flip(path, offset, bit=0):
    with open(path, "r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 1 << bit]), offset)


class Server:
    """warm-server on a free loopback port, with a graph index from four documents on."""

    def __init__(self, data, program):
        # The server also takes its settings from the environment.
        environment = {key: value for key, value in os.environ.items()
                       if not key.startswith(("WARM_", "HMS_"))}
        self.process = subprocess.Popen(
            [program, "--no-auth", "--bind", "127.0.0.1:0", "--data-dir", data,
             "--dim", str(DIMENSIONS), "--input-dim", str(EMBEDDING_DIMENSIONS),
             "--graph-min-rows", "4"],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, env=environment)
        port = int(self.process.stdout.readline().rsplit(":", 1)[1])
        self.link = http.client.HTTPConnection("127.0.0.1", port, timeout=120)
        self.last_answer = 0

    def send(self, method, path, body=None):
        """Sends a request without waiting for the answer."""
        raw = isinstance(body, bytes)
        self.link.request(method, "/api/v1/" + path,
                          body if raw or body is None else json.dumps(body).encode(),
                          {"Content-Type": "application/x-tar" if raw else "application/json"})

    def ask(self, method, path, body=None):
        if time.monotonic() - self.last_answer > 1:  # the server closes idle connections
            self.link.close()
        self.send(method, path, body)
        answer = self.link.getresponse()
        text = answer.read()
        self.last_answer = time.monotonic()
        assert answer.status == 200, (method, path, answer.status, text)
        return json.loads(text)

    def stop(self, kill=False):
        if kill:
            self.process.kill()
        self.link.close()
        self.process.terminate()
        self.process.communicate()


class EngineTest(unittest.TestCase):
    """Gives each test the directory `work`, and the file `passphrase` in it."""

    def setUp(self):
        # These tests kill processes, not machines, so syncs to a disk would only cost time.
        memory = "/dev/shm"
        roomy = os.access(memory, os.W_OK) and shutil.disk_usage(memory).free > 2 << 30
        self.work = pathlib.Path(tempfile.mkdtemp(dir=memory if roomy else None))
        self.addCleanup(shutil.rmtree, self.work)
        self.enterContext(unittest.mock.patch.dict(os.environ, TEST_PASSPHRASE=PASSPHRASE,
                                                   TMPDIR=str(self.work)))
        self.passphrase = self.work / "passphrase"
        self.passphrase.write_text(PASSPHRASE)

    def start_server(self, data, program=WARM / "warm-server"):
        server = Server(data, program)
        self.addCleanup(lambda: server.process.returncode is None and server.stop(kill=True))
        return server


def restart_with_huge_pages():
    """Restarts this script with a /dev/shm of its own and a heap in huge pages, if that is allowed.

    The engine reads all 64 MiB of a segment at every opening. In small pages, the faults would
    take most of the tests' time.
    """
    mounted = ["unshare", "-rm", "sh", "-c",
               'mount -t tmpfs -o huge=within_size tmpfs /dev/shm && exec "$@"', "-"]
    if (os.environ.get("VARVE_ENGINE_HUGE_PAGES", "1") != "0" and shutil.which("unshare")
            and run(*mounted, "true", expect=None).returncode == 0):
        os.execvpe("unshare", [*mounted, sys.executable, *sys.orig_argv[1:]],
                   {**os.environ, "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1",
                    "VARVE_ENGINE_HUGE_PAGES": "0"})


def main_with_warm():
    if not (WARM / "warm-server").exists() or not GOLDEN.is_dir():
        print("skipped: Warm is not installed; run scripts/warm")
        sys.exit(SKIPPED)
    restart_with_huge_pages()
    unittest.main()
