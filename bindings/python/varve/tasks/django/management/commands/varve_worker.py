# SPDX-License-Identifier: MIT OR Apache-2.0
"""`manage.py varve_worker`."""
import argparse
import logging
from typing import Any

from django.core.management.base import BaseCommand, CommandError
from django.db import connections

from ...._log import escape_record
from ...._worker import Worker, add_arguments
from ... import Backend, framework


class Command(BaseCommand):
    help = "Runs the tasks of a Varve backend until SIGTERM or Ctrl-C."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument("--backend", default="default", help="its name in the setting TASKS")
        add_arguments(parser)

    def handle(self, **options: Any) -> None:
        backends, alias = framework.task_backends, options["backend"]
        if alias not in backends.settings or not isinstance(backend := backends[alias], Backend):
            raise CommandError(f'TASKS["{alias}"] does not name varve.tasks.django.Backend')
        backend.load_configured_tasks()
        for connection in connections.all():  # forked processes must not share them
            connection.close()
            if hasattr(connection, "close_pool"):
                connection.close_pool()
        logging.getLogger(framework.__name__).addFilter(escape_record)  # it logs failures too
        Worker(backend.app, argparse.Namespace(**options), backend).run()
