# SPDX-License-Identifier: MIT OR Apache-2.0
"""The jobs that a job waits for, as its producer names them."""
import re
from collections.abc import Iterable
from typing import Any

from ._client import QueueError, accepted
from ._commit import is_unstored
from ._handle import JobHandle
from ._values import Message

type After = JobHandle[Any] | str | Iterable[JobHandle[Any] | str]

DEPENDENT_PREFIX = "after:"  # of the name under which the store keeps such a job's task
_MAX_PREDECESSORS = 10_000
_ID = re.compile("[0-9a-f]{32}")


def _id_of(job: object) -> str:
    job_id = job._predecessor_id() if isinstance(job, JobHandle) else getattr(job, "id", job)
    if not isinstance(job_id, str):
        raise TypeError(f"after must be the handles or ids of jobs, not {job!r}")
    if not _ID.fullmatch(job_id.lower()) or not job_id.strip("0"):
        raise ValueError(f"after has {job_id[:100]!r}, but the id of a job is 32 hex digits, "
                         "not all zero")
    return job_id.lower()


def predecessor_ids(after: object) -> list[str]:
    """Also takes what has an `id`, such as the result of a Django task."""
    jobs = after if isinstance(after, Iterable) and not isinstance(after, str) else [after]
    ids = list(dict.fromkeys(map(_id_of, jobs)))
    if len(ids) > _MAX_PREDECESSORS:
        raise ValueError(f"a job can wait for at most {_MAX_PREDECESSORS:,} others, not for "
                         f"{len(ids):,}; let one job wait for each part, and another for those")
    return ids


def accepted_job(reply: Message) -> Message:
    """As `accepted`, for a request whose job may have predecessors."""
    try:
        return accepted(reply)
    except QueueError as error:
        # A server of 0.9 refuses the option, and so stores nothing.
        if error.reason == "unknown_type" or str(error).startswith('unsupported options: {"after"'):
            raise QueueError("the job server is from Varve 0.9, and cannot make a job wait for "
                             "others; upgrade and restart it", "not_offered") from None
        named = _ID.search(str(error)) if error.reason == "unknown_job" else None
        if named and is_unstored(named[0]):
            error.args = (f"cannot wait for job {named[0]}, which is not stored: it was rolled "
                          "back, or waits for a commit that this job does not wait for",)
        raise
