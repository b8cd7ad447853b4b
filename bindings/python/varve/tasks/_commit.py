# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that are stored when a database transaction has committed.

By then the caller's work is durable, and an exception would only keep other callbacks from running.
So whatever the server would refuse is refused beforehand, and a later failure is logged."""
from __future__ import annotations

import datetime
import json
import shlex
import time
from typing import Any

from ._client import Exchange, QueueError, accepted, unframe
from ._log import log
from ._values import REFERENCE_ADVICE, Message

# The server's limits, which apply here before there is a server to ask. A test compares the two.
_MAX_ARGUMENT_NODES = 99_066  # 99,100, less those of the record around the arguments
_MAX_NAME_BYTES = 255
_MAX_WORD_BYTES = 100_000  # Linux passes a program no word of more than 128 KiB


def _nodes(value: Any) -> int:
    if isinstance(value, dict):
        return 1 + len(value) + sum(map(_nodes, value.values()))
    return 1 + sum(map(_nodes, value)) if isinstance(value, list) else 1


def _time_word(ms: int) -> str:
    at = datetime.datetime(1970, 1, 1) + datetime.timedelta(milliseconds=ms)
    return at.isoformat(timespec="milliseconds") + "Z"


class Commit:
    """What the jobs of one transaction share. Once the server has not answered for one, the others
    do not each wait for it again."""

    def __init__(self) -> None:
        self.outage: str | None = None
        self.interruption: BaseException | None = None

    def finish(self) -> None:
        """Must follow the last job. A SystemExit, such as that of a web server's timeout, is put
        off until then, so that each job is either stored or logged."""
        if self.interruption is not None:
            raise self.interruption


class DeferredJob:
    """The `enqueue` request of a job of the store at `path`. Raises ValueError if the server would
    refuse the job itself."""

    def __init__(self, path: str, exchange: Exchange, request: bytes) -> None:
        self._path, self._exchange, self._frame = path, exchange, request
        self._request = unframe(request)
        self.id: str = self._request["options"]["id"]
        task = self._request["task"]
        if _nodes(self._request["args"]) > _MAX_ARGUMENT_NODES:
            raise ValueError(f"the arguments of {task} exceed the limit of about 99,000 values and "
                             f"keys; {REFERENCE_ADVICE}")
        for name in task, self._request["options"]["queue"]:
            if (not isinstance(name, str) or not 0 < len(name.encode()) <= _MAX_NAME_BYTES
                    or "\0" in name):
                raise ValueError(f"the name of a task or queue has 1 to 255 bytes, unlike {name!r}")

    def described(self) -> Message:
        """The members of the server's description that are known already."""
        options = self._request["options"]
        return {"id": self.id, "task": self._request["task"], "queue": options["queue"],
                "args": unframe(self._frame)["args"], "scheduled_at": options.get("run_at"),
                "inserted_at": None}

    def _command(self) -> str:
        """With the job's id, it adds no second job if the first was stored after all."""
        options = self._request["options"]
        words = ["varve", "job", "add", self._path, "--id", self.id,
                 "--worker", self._request["task"], "--queue", options["queue"],
                 "--max-attempts", str(options["retries"] + 1),
                 "--timeout-ms", str(options["timeout_ms"])]
        if options.get("own_timeout"):
            words += ["--own-timeout"]
        if options.get("delay_ms"):
            words += ["--at", f"+{options['delay_ms']}ms"]
        elif options.get("run_at") is not None:
            words += ["--at", _time_word(options["run_at"])]
        if "lock" in options:
            words += [f"--lock={options['lock']}"]
        if (after := options.get("expires_ms")) is not None:
            # A job that is due now has been waiting since now, however late the command is run.
            expiry = f"{after}ms" if "--at" in words else _time_word(
                round(time.time() * 1000) + after)
            words += ["--expires", expiry]
        elif options.get("expires_at") is not None:
            words += ["--expires", _time_word(options["expires_at"])]
        arguments = json.dumps(self._request["args"])
        if len(arguments) > _MAX_WORD_BYTES:
            return f"printf %s {shlex.quote(arguments)} | {shlex.join([*words, '--args', '-'])}"
        return shlex.join([*words, "--args", arguments])

    def store(self, commit: Commit) -> Message | None:
        """Returns the server's reply, or None after logging why the job is not stored."""
        problem = commit.outage
        try:
            if problem is None:
                return accepted(*self._exchange([self._frame]))
        except Exception as error:
            problem = str(error)
            if isinstance(error, QueueError) and error.reason in ("no_listener", "unknown_outcome"):
                commit.outage = problem
        except BaseException as error:
            commit.interruption = error
            commit.outage = problem = f"interrupted by {type(error).__name__}"
        log.error("job %s (%s) could not be stored after its transaction committed (%s); to "
                  "enqueue it again, run: %s", self.id, self._request["task"], problem,
                  self._command())
        return None
