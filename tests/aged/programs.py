# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the programs of the build that VARVE belongs to, now or in the past."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
TESTS = HERE.parent
sys.path += [str(TESTS / name) for name in ("python", "record", "exports", "handing_on")]

from recording import PATIENCE_S, VARVE, wait_until  # noqa: E402

BUILD = pathlib.Path(VARVE).resolve().parents[2]
FULL = os.environ.get("VARVE_TEST_FULL", "0") != "0"

# These could lead a program to a server that is not the test's own.
for _name in list(os.environ):
    if re.match(r"(?i)(AWS|RCLONE|TAY|CLICKHOUSE)_|VARVE_API_KEY|.*_proxy$", _name):
        del os.environ[_name]


class Refused(Exception):
    """A call failed with this message and exit code. Not every way in gives a code."""

    def __init__(self, code, message):
        super().__init__(f"exit code {code}: {message.strip()}")
        self.code, self.message = code, message


class Absent(Exception):
    """An optional program or library is missing."""


def clock(hours_ago):
    """The environment of a program that runs this long ago."""
    if not hours_ago:
        return dict(os.environ)
    return os.environ | {"LD_PRELOAD": str(BUILD / "tests/libaged_clock.so"),
                         "AGED_SECONDS_AGO": str(hours_ago * 3600)}


def run(*words, given="", env=None, says=None):
    """Returns stdout. Each line of stderr must match `says`: a healthy store gives no warning."""
    done = subprocess.run(list(map(str, words)), input=given, capture_output=True, env=env,
                          encoding="utf-8", errors="surrogateescape", timeout=PATIENCE_S,
                          check=False)
    if done.returncode != 0:
        raise Refused(done.returncode, done.stderr or done.stdout)
    unexpected = [line for line in done.stderr.splitlines() if not (says and re.search(says, line))]
    assert not unexpected, f"{words[1:]} printed {unexpected}"
    return done.stdout


def varve(*words, **how):
    return run(VARVE, *words, **how)


def json_lines(text):
    return [json.loads(line) for line in text.split("\n") if line]


def lines(*words, **how):
    return json_lines(varve(*words, **how))


def report(*words, **how):
    return json.loads(varve(*words, "--json", **how))


class Service:
    """A program in the background. It gets SIGTERM at the end of the `with` block."""

    def __init__(self, *words, env=None):
        self.log = tempfile.NamedTemporaryFile()
        self.child = subprocess.Popen(list(map(str, words)), env=env, stdin=subprocess.DEVNULL,
                                      stdout=self.log, stderr=self.log)

    def output(self):
        return pathlib.Path(self.log.name).read_text(errors="replace")

    def until(self, condition, what):
        """Waits for the condition, and raises Refused if the program ends first."""

        def holds():
            if self.child.poll() is not None:
                raise Refused(self.child.returncode, self.output())
            return condition()

        return wait_until(holds, what)

    def wait_for(self, pattern):
        return self.until(lambda: re.search(pattern, self.output()), pattern)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.child.terminate()
        with self.log, contextlib.ExitStack() as stack:
            stack.callback(self.child.kill)
            self.child.wait(PATIENCE_S)


@contextlib.contextmanager
def serving(*words, env=None):
    """Yields the address of `varve serve`."""
    with Service(VARVE, "serve", "--listen", "127.0.0.1:0", *words, env=env) as server:
        yield server.wait_for(r"(http://127\.0\.0\.1:\d+)/")[1]


@contextlib.contextmanager
def embedder(program, path, env=None):
    """Yields a function that has embedder.cpp obey one command."""

    def await_reply():
        assert child.stdout.readline() == b"ok\n", f"{program} failed"

    def obey(*words):
        for word in words:
            text = b"%d %s" % (len(word), word) if isinstance(word, bytes) else str(word).encode()
            child.stdin.write(text + b"\n")
        child.stdin.flush()
        await_reply()

    with subprocess.Popen([BUILD / "tests/aged_embedder", program, path], env=env,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        await_reply()
        yield obey
    assert child.returncode == 0, f"{program} did not close its store"


def oracle(format_name, path, *options):
    """The lines of the reader that was written from the specification alone."""
    script = TESTS / f"oracle/read_{format_name}.py"
    return json_lines(run(sys.executable, "-B", script, path, *options))
