# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs as the server describes them, one or many."""
import dataclasses
from collections.abc import Iterable
from typing import Any

from ._client import Exchange, accepted, frame
from ._progress import Progress
from ._values import Message

ENDED = ("completed", "discarded", "cancelled")
_STATES = ("scheduled", "available", "executing", "retryable", *ENDED)


@dataclasses.dataclass(frozen=True)
class Attempt:
    """One run of a job. `worker` is HOST:PID. `ended_at` is None while it runs, and `error` and
    `traceback` are empty unless it has failed or was cancelled."""

    attempt: int
    worker: str
    started_at: int
    ended_at: int | None
    error: str
    traceback: str


@dataclasses.dataclass(frozen=True)
class JobInfo:
    """A job at one moment. Times are milliseconds since 1970, or None if they do not apply:
    `eligible_at` is when a waiting job is due, and `attempted_at` when its latest run began. `args`
    are the stored JSON. `error` and `traceback` describe the last failure, and are empty without
    one. `progress` is None unless the job is running and has reported some. `attempts` has the
    current run, and up to ten earlier ones if any has failed or was cancelled, the oldest first.
    `lock_holder` is the id of the job that holds this job's `lock` now. `runs` is how often the
    function has been started. `attempt` is the format's count, which includes the attempts that a
    job has forfeited by giving up or expiring, and omits postponed and interrupted runs.

    `after` has the id and state of each predecessor that has not completed, unless this job has
    completed or is cancelled. It also has the job of its `unique` key that this job waits for. A
    job that has ended while its function continues is `still_running`, and a lost one `missing`."""

    id: str
    task: str
    queue: str
    state: str
    args: dict[str, Any]
    attempt: int
    max_attempts: int
    inserted_at: int
    eligible_at: int | None
    attempted_at: int | None
    ended_at: int | None
    error: str
    traceback: str
    held: bool
    progress: Progress | None
    attempts: tuple[Attempt, ...] = ()
    lock: str | None = None
    lock_holder: str | None = None
    expires_at: int | None = None
    runs: int = 0
    after: dict[str, str] = dataclasses.field(default_factory=dict)


def real_attempt(job: Message) -> int:
    """The job's `attempt`, without those that it has forfeited."""
    return int(job.get("attempt", 0) - job.get("forfeited_attempts", 0))


def job_info(job: Message) -> JobInfo:
    last, progress = job.get("last_error", {}), job.get("progress")
    return JobInfo(
        job["id"], job["task"], job["queue"], job["state"], job["args"], job["attempt"],
        job["max_attempts"], job["inserted_at"], job["eligible_at"], job["attempted_at"],
        job["ended_at"], last.get("message", ""), last.get("traceback", ""), "held" in job,
        progress and Progress(progress["done"], progress["total"], progress["message"]),
        tuple(Attempt(one["attempt"], one["worker"], one["started_at"], one["ended_at"],
                      one["error"], one["traceback"]) for one in job.get("attempts", ())),
        job.get("lock"), job.get("lock_holder"), job.get("expires_at"), job["runs"],
        {one: state for state, ids in job.get("after", {}).items() for one in ids})


def _names(what: str, given: str | Iterable[str] | None) -> list[str] | None:
    names = [given] if isinstance(given, str) else None if given is None else list(given)
    if not all(isinstance(name, str) for name in names or ()):
        raise TypeError(f"{what} must be a name or a list of names, not {given!r}")
    return names


def list_jobs(exchange: Exchange, *, state: str | Iterable[str] | None,
              queue: str | Iterable[str] | None, task: str | None, error: str | None,
              before: JobInfo | None, limit: int | None) -> list[JobInfo]:
    states, queues = _names("state", state), _names("queue", queue)
    if unknown := [name for name in states or () if name not in _STATES]:
        raise ValueError(f"{unknown[0]!r} is not a state; choose among {', '.join(_STATES)}")
    if limit is not None and (type(limit) is not int or limit < 0):
        raise ValueError(f"limit must be None or an integer from 0, not {limit!r}")
    if error is not None and not isinstance(error, str):
        raise TypeError(f"error must be text, such as 'ValueError', not {error!r}")
    if before is not None and not isinstance(before, JobInfo):
        raise TypeError(f"before must be a JobInfo, such as app.job(id).info(), not {before!r}")
    if [] in (states, queues):  # to the server, an empty list means all
        return []
    found: list[JobInfo] = []
    after = before and f"{before.id}{before.inserted_at:016x}"
    asks_for_all = False
    while limit is None or len(found) < limit:
        asked = None if limit is None or asks_for_all else limit - len(found)
        page = accepted(*exchange([frame("jobs", newest=True, states=states, queues=queues,
                                         task=task, error=error, after=after, limit=asked)]))
        found += map(job_info, page["jobs"])
        if (after := page["next"]) is None:
            break
        # A server of 0.9 counts jobs before it looks at their errors, so its pages would be tiny.
        asks_for_all = bool(error)
    return found[:limit]
