# SPDX-License-Identifier: MIT OR Apache-2.0
"""Background tasks in a durable queue; see docs/guide/tasks.md.

    app = App("jobs")

    @app.task(retries=3)
    def greet(name):
        return f"Hello, {name}"

    greet.enqueue("Ada").result(timeout=10)

`python -m varve.tasks MODULE` runs the jobs."""
from ._app import App
from ._client import QueueError
from ._handle import JobFailed, JobHandle
from ._info import Attempt, JobInfo
from ._job import CurrentJob, GiveUp, RetryLater, current_job
from ._progress import Progress, report_progress
from ._task import Task

lazy from ._memory_job import MemoryJob
lazy from ._testing import MemoryQueue

__all__ = ["App", "Attempt", "CurrentJob", "GiveUp", "JobFailed", "JobHandle", "JobInfo",
           "MemoryJob", "MemoryQueue", "Progress", "QueueError", "RetryLater", "Task",
           "current_job", "report_progress"]
