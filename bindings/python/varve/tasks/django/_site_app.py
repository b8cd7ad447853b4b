# SPDX-License-Identifier: MIT OR Apache-2.0
"""The App behind a backend, which knows when Django's tests are running."""
import contextlib
import functools
import sys
from collections.abc import Iterator
from typing import Any

from django.conf import settings
from django.utils import timezone, translation
from django.utils.module_loading import import_string

from .._app import App
from .._testing import MemoryQueue, Testing
from ._transactions import follow_test_cases


def tests_are_running() -> bool:
    """Django's runner calls setup_test_environment, which leaves this mark. `mail.outbox` would not
    do, since the locmem backend also creates it outside tests. pytest-django makes that call only
    after it has imported the tests."""
    if "pytest_django.plugin" in sys.modules:
        return True
    utils = sys.modules.get("django.test.utils")
    return hasattr(getattr(utils, "_TestState", None), "saved_data")


@contextlib.contextmanager
def _site_locale() -> Iterator[None]:
    """A thread keeps what an earlier job has activated. In a test, the caller's language and time
    zone are active, and return afterwards."""
    language = translation.get_language()
    translation.deactivate()
    try:
        with timezone.override(None):
            yield
    finally:
        if language is None:
            translation.deactivate_all()
        elif language == settings.LANGUAGE_CODE:
            translation.deactivate()
        else:
            translation.activate(language)


class SiteApp(App):
    """Unless `isolate_tests` is False, the jobs of tests never leave the memory."""

    def __init__(self, *, lifespan: str | None = None, isolate_tests: bool = True,
                 **options: Any) -> None:
        super().__init__(**options)
        self.around(_site_locale)
        self._isolates_tests = isolate_tests
        self._unwatched_jobs = MemoryQueue(self._tasks.__getitem__, eager=False)
        if lifespan is not None:  # imported late, because its module may declare tasks
            self.lifespan(lambda: import_string(lifespan)())

    def _test_queue(self) -> MemoryQueue | None:
        if self._memory is None and self._isolates_tests and tests_are_running():
            return self._unwatched_jobs
        return self._memory

    def testing(self, *, eager: bool = False) -> Testing:
        follow_test_cases()
        return super().testing(eager=eager)


@functools.cache
def shared_app(_settings: str, /, **options: Any) -> SiteApp:
    """Django makes a backend for each thread. Those with equal settings share connections."""
    return SiteApp(**options)
