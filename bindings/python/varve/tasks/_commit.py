# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that are stored when a database transaction has committed.

Whatever the server would refuse is refused beforehand, while the caller can still roll back.
_backlog.py takes over at the commit."""
import datetime
import json
import shlex
import time
import weakref
from collections.abc import Callable, Iterable
from typing import Any

from ._client import frame, unframe
from ._values import REFERENCE_ADVICE, Message

lazy import hashlib
lazy from ._backlog import Backlog
lazy from ._log import log

# The server's limits, which apply here before there is a server to ask. A test compares the two.
_MAX_ARGUMENT_NODES = 99_066  # 99,100, less those of the record around the arguments
_MAX_NAME_BYTES = 255
_MAX_WORD_BYTES = 100_000  # Linux passes a program no word of more than 128 KiB
_KEY_DIGITS = 20  # at the start of an id
_IN_ERROR = 3  # libpq's PQTRANS_INERROR

# By id, for as long as a transaction or a Backlog has them.
_deferred: weakref.WeakValueDictionary[str, DeferredJob] = weakref.WeakValueDictionary()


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


def _keyed_id(task: str, key: str, random_id: str) -> str:
    """As keyed_job_id in src/tay/queue/engine/key_table.hpp. A test compares the two."""
    digest = hashlib.sha256(f"unique:{task}\0{key}".encode()).hexdigest()
    return f"6b{digest[2:_KEY_DIGITS]}{random_id[_KEY_DIGITS:]}"


def is_aborted(driver: Any) -> bool:
    """Whether the transaction of a connection of psycopg has met an error. PostgreSQL then turns
    its commit into a rollback, and psycopg does not report that."""
    return getattr(getattr(driver, "info", None), "transaction_status", None) == _IN_ERROR


def is_unstored(job_id: str) -> bool:
    """Whether this process has enqueued the job for a commit, and has not stored it."""
    return (job := _deferred.get(job_id)) is not None and not job.is_settled


def explain_absence(job_id: str) -> str | None:
    """Why the server does not know a job, if this process has yet to store it."""
    if (job := _deferred.get(job_id)) is None or job.is_settled:
        return None
    if job.is_kept:
        return f"job {job_id} could not be stored yet ({job.problem})"
    return (f"job {job_id} is stored only if its transaction commits, so wait for it after the "
            "commit")


class DeferredJob:
    """The `enqueue` request of a job of the store at `path`. Raises ValueError if the server would
    refuse the job itself."""

    def __init__(self, path: str, backlog: Backlog, request: bytes) -> None:
        self._path, self.backlog, self._frame = path, backlog, request
        self._request = unframe(request)
        task, key, options = (self._request[name] for name in ("task", "unique", "options"))
        self.has_key = key is not None  # then the id changes if the job merges with another
        self.id: str = _keyed_id(task, key, options["id"]) if self.has_key else options["id"]
        # The jobs that share one of these must be stored in their order.
        self.lines = {options.get("lock"), (task, key) if self.has_key else None} - {None}
        self.after: list[str] = options.get("after", [])
        self._earlier: dict[str, DeferredJob] = {}  # among those, the ones that were not stored
        self.announce: Callable[[Message], None] = lambda _: None  # gets the reply that stored it
        self.is_stored = False
        self.is_settled = False  # it is stored, or logged as lost
        self.is_kept = self.was_refused = False  # by its Backlog, and by the server
        self.may_be_stored = False  # some attempt has got no reply
        self.problem = "earlier jobs are still waiting"
        check_value_count(task, self._request["args"])
        for name in task, options["queue"]:
            if (not isinstance(name, str) or not 0 < len(name.encode()) <= _MAX_NAME_BYTES
                    or "\0" in name):
                raise ValueError(f"the name of a task or queue has 1 to 255 bytes, unlike {name!r}")
        _deferred[self.id] = self

    def check_predecessors(self, of_transaction: Iterable[DeferredJob]) -> None:
        """Raises QueueError unless each is stored, or will be before this job."""
        if not self.after:
            return
        unstored = {job.id: job for job in (*self.backlog.kept(), *of_transaction)
                    if job.backlog is self.backlog and not job.is_settled}
        self._earlier = {one: unstored[one] for one in self.after if one in unstored}
        self.backlog.ask(frame("check_job", pending=list(self._earlier), **{
            name: self._request[name] for name in ("task", "args", "options")}))

    def awaited(self) -> list[DeferredJob]:
        """Its predecessors that have yet to be stored."""
        return [job for job in self._earlier.values() if not job.is_settled]

    def _predecessor_ids(self) -> list[str]:
        return [self._earlier[one].id if one in self._earlier else one for one in self.after]

    def frame(self) -> bytes:
        if all(one == job.id for one, job in self._earlier.items()):
            return self._frame
        members = {name: value for name, value in self._request.items() if name != "type"}
        members["options"] = {**members["options"], "after": self._predecessor_ids()}
        return frame("enqueue", **members)

    def note_stored(self, job_id: str) -> None:
        self.id, self.is_stored, self.is_settled = job_id, True, True
        self._earlier.clear()  # or the last job of a chain would keep all others in memory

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
                 "--max-attempts", str(options["retries"] + 1)]
        if options.get("own_timeout"):  # else the job follows its task's, as it would have
            words += ["--timeout-ms", str(options["timeout_ms"])]
        if options.get("delay_ms"):
            words += ["--at", f"+{options['delay_ms']}ms"]
        elif options.get("run_at") is not None:
            words += ["--at", _time_word(options["run_at"])]
        if "lock" in options:
            words += [f"--lock={options['lock']}"]
        words += [f"--after={one}" for one in self._predecessor_ids()]
        if self.after and options.get("always"):
            words += ["--always"]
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

    def log_abort(self) -> None:
        log.warning("job %s (%s) is dropped, because PostgreSQL has rolled its transaction back "
                    "after an error that the program caught", self.id, self._request["task"])

    def _failure(self) -> str:
        outcome = "may or may not be stored" if self.may_be_stored else "could not be stored"
        return (f"job {self.id} ({self._request['task']}) {outcome} after its transaction "
                f"committed ({self.problem})")

    def log_delay(self) -> None:
        """With the command, because a process that is killed logs nothing more."""
        self.is_kept = True
        log.warning("%s; this process keeps trying, and if it is killed first, run: %s",
                    self._failure(), self._command())

    def log_loss(self) -> None:
        self.is_settled = True
        log.error("%s; to enqueue it, which never adds it twice, run: %s", self._failure(),
                  self._command())
