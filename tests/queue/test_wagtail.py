# SPDX-License-Identifier: MIT OR Apache-2.0
"""A new Wagtail site with only the settings of the Django guide. See `wagtail`.

An editor publishes pages through the admin, which enqueues the indexing inside its transactions.
Meanwhile the worker is restarted and killed."""
import signal
import subprocess
import unittest

import wagtail
from application import Application
from served import PATIENCE_S, until

# isort: split
import pages

EDITS = 100
EDITS_PER_WORKER = 20
# For each number on stdin, it publishes a new page or edits the previous one. The word in that
# title must then be found, so a page's two edits leave both of theirs in it.
EDITOR = """
import sys
from django.contrib.auth.models import User
from django.test import Client
from home.models import HomePage
home, client = HomePage.objects.get(), Client()
client.force_login(User.objects.create_superuser("editor"))
for number in map(int, sys.stdin):
    slug = f"page-{number // 2}"
    if number % 2:
        page = HomePage.objects.get(slug=slug)
        url, title = f"/admin/pages/{page.pk}/edit/", f"{page.title} word{number}x"
    else:
        url, title = f"/admin/pages/add/home/homepage/{home.pk}/", f"word{number}x"
    answer = client.post(url, {"title": title, "slug": slug, "action-publish": "1"})
    assert answer.status_code == 302, answer.content
    print(number, flush=True)
"""
READER = f"""
from django.test import Client
for number in range({EDITS}):
    if f"/page-{{number // 2}}/" not in Client().get(f"/search/?query=word{{number}}x").text:
        print(number)
"""
SHELL = "manage.py", "shell", "-v0", "-c"


class Wagtail(Application):
    def worker(self):
        return self.python("manage.py", "varve_worker", "--quiet")

    def test_the_search_finds_every_edit(self):
        self.script("-m", "wagtail.bin.wagtail", "start", "mysite", ".")
        with open("mysite/settings/base.py", "a") as settings:
            for heading in "Settings", "SQLite":
                settings.write(pages.block("docs/guide/web.md", heading, "python"))
            settings.write(pages.block("docs/reference/tasks.md", "Wagtail", "python"))
        self.serve("--create")
        self.script("manage.py", "migrate")
        editor = self.python(*SHELL, EDITOR, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             text=True, bufsize=1)
        worker = self.worker()
        for number in range(EDITS):
            print(number, file=editor.stdin)
            self.assertEqual(editor.stdout.readline(), f"{number}\n", self.log.read_text())
            round_number, position = divmod(number, EDITS_PER_WORKER)
            if position == 0:  # so that the following edits meet a worker that keeps up
                self.await_jobs()
            elif position == EDITS_PER_WORKER - 5:
                worker.send_signal(signal.SIGKILL if round_number % 2 else signal.SIGTERM)
                worker.wait(PATIENCE_S)
                worker = self.worker()
        self.await_jobs()
        jobs = self.listed("list", "--long")
        self.assertFalse([job["last_error"] for job in jobs if job["state"] != "completed"])
        self.assertGreaterEqual(len(jobs), EDITS)
        self.assertEqual(self.script(*SHELL, READER), "", "these edits are not found")
        print(f"Wagtail {wagtail.__version__}: {EDITS} edits are found, and all {len(jobs)} jobs "
              "have completed")

    def await_jobs(self):
        until(lambda: not self.listed("list", "--state", "available", "--state", "executing"))


if __name__ == "__main__":
    unittest.main()
