# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that are stored when a database transaction has committed.

By then the caller's work is durable, and an exception would only keep other callbacks from running.
So whatever the server would refuse is refused beforehand, and a later failure is logged."""
import datetime
import json
import shlex
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from ._client import JOBS_PER_WRITE, Exchange, QueueError, unframe
from ._log import log
from ._values import REFERENCE_ADVICE, Message

# The server's limits, which apply here before there is a server to ask. A test compares the two.
_MAX_ARGUMENT_NODES = 99_066  # 99,100, less those of the record around the arguments
_MAX_NAME_BYTES = 255
_MAX_WORD_BYTES = 100_000  # Linux passes a program no word of more than 128 KiB
# A reply may repeat its job's arguments, and the server buffers only 1 MiB of unread replies.
_MAX_BATCH_BYTES = 256 << 10


def _nodes(value: Any) -> int:
    if isinstance(value, dict):
        return 1 + len(value) + sum(map(_nodes, value.values()))
    return 1 + sum(map(_nodes, value)) if isinstance(value, list) else 1


def check_value_count(task: str, arguments: Message) -> None:
    if _nodes(arguments) > _MAX_ARGUMENT_NODES:
        raise ValueError(f"the arguments of {task} exceed the limit of about 99,000 values and "
                         f"keys; {REFERENCE_ADVICE}")


def _time_word(ms: int) -> str:
    at = datetime.datetime(1970, 1, 1) + datetime.timedelta(milliseconds=ms)
    return at.isoformat(timespec="milliseconds") + "Z"


class Commit:
    """The jobs of one transaction. They are sent together, so that they share their syncs. Once the
    server has not answered, the remaining jobs do not wait for it again."""

    def __init__(self) -> None:
        self._jobs: dict[DeferredJob, Callable[[Message], None]] = {}  # in order
        self._outage: str | None = None
        self._interruption: BaseException | None = None

    def add(self, job: DeferredJob, stored: Callable[[Message], None] = lambda _: None) -> None:
        """`stored` gets the server's reply, if the job is stored."""
        self._jobs[job] = stored

    def _send(self, batch: Sequence[DeferredJob]) -> Sequence[Message | str]:
        """For each job, the server's reply or the reason why there is none."""
        problem = self._outage
        try:
            if problem is None:
                return batch[0].exchange([job.frame for job in batch])
        except Exception as error:
            problem = str(error)
            if isinstance(error, QueueError) and error.reason in ("no_listener", "unknown_outcome"):
                self._outage = problem
        except BaseException as error:
            self._interruption = error
            self._outage = problem = f"interrupted by {type(error).__name__}"
        return [problem] * len(batch)

    def finish(self) -> None:
        """Stores the jobs that were added, and logs each that is not stored. A SystemExit, such as
        that of a web server's timeout, is put off until then."""
        jobs, self._jobs = self._jobs, {}
        accepted: list[tuple[DeferredJob, Message]] = []
        for batch in _batches(jobs):
            for job, reply in zip(batch, self._send(batch), strict=True):
                if isinstance(reply, str) or reply["type"] == "error":
                    job.log_loss(reply if isinstance(reply, str) else reply["error"]["message"])
                else:
                    accepted.append((job, reply))
        for job, reply in accepted:
            jobs[job](reply)
        if self._interruption is not None:
            raise self._interruption


def _batches(jobs: Iterable[DeferredJob]) -> list[list[DeferredJob]]:
    """Each is for one queue, and keeps the order of that queue's jobs."""
    batches: list[list[DeferredJob]] = []
    latest: dict[Exchange, tuple[list[DeferredJob], int]] = {}  # each with its bytes
    for job in jobs:
        batch, size = latest.get(job.exchange, ([], _MAX_BATCH_BYTES))
        if len(batch) == JOBS_PER_WRITE or size + len(job.frame) > _MAX_BATCH_BYTES:
            batch, size = [], 0
            batches.append(batch)
        batch.append(job)
        latest[job.exchange] = batch, size + len(job.frame)
    return batches


class DeferredJob:
    """The `enqueue` request of a job of the store at `path`. Raises ValueError if the server would
    refuse the job itself."""

    def __init__(self, path: str, exchange: Exchange, request: bytes) -> None:
        self._path, self.exchange, self.frame = path, exchange, request
        self._request = unframe(request)
        self.id: str = self._request["options"]["id"]
        task = self._request["task"]
        check_value_count(task, self._request["args"])
        for name in task, self._request["options"]["queue"]:
            if (not isinstance(name, str) or not 0 < len(name.encode()) <= _MAX_NAME_BYTES
                    or "\0" in name):
                raise ValueError(f"the name of a task or queue has 1 to 255 bytes, unlike {name!r}")

    def described(self) -> Message:
        """The members of the server's description that are known already."""
        options = self._request["options"]
        return {"id": self.id, "task": self._request["task"], "queue": options["queue"],
                "args": unframe(self.frame)["args"], "scheduled_at": options.get("run_at"),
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

    def log_loss(self, problem: str) -> None:
        log.error("job %s (%s) could not be stored after its transaction committed (%s); to "
                  "enqueue it again, run: %s", self.id, self._request["task"], problem,
                  self._command())
