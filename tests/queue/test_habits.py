# SPDX-License-Identifier: MIT OR Apache-2.0
"""The ordinary habits of tasks, which must not stop a worker."""
import fcntl
import os
import termios
import unittest

from application import NOTE, Application
from served import PATIENCE_S

SHOP = NOTE + """
import os, subprocess, sys, threading, time
from varve.tasks import App
app = App("jobs", timeout=120, start_server=False)

@app.task
def encode():
    subprocess.run("stty -echo; cat; stty -echo </dev/tty; cat /dev/tty", shell=True)
    return sys.stdin.isatty()
"""
# As a shell runs `python -m varve.tasks shop &`.
BACKGROUND = """
import signal, subprocess, sys
job = subprocess.Popen([sys.executable, "-m", "varve.tasks", "shop"], process_group=0)
signal.signal(signal.SIGTERM, lambda *_: job.kill())
job.wait()
"""


class Habits(Application):
    def setUp(self):
        super().setUp()
        self.serve("--create")
        self.shop = self.load(SHOP)

    def on_terminal(self, *arguments):
        ends = os.openpty()
        for end in ends:
            self.addCleanup(os.close, end)
        return self.python(*arguments, stdin=ends[1], start_new_session=True,
                           preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))

    def test_a_program_that_uses_the_terminal_does_not_stop_a_process(self):
        self.on_terminal("-m", "varve.tasks", "shop", "--processes", "1")
        self.assertFalse(self.shop.encode.enqueue().result(PATIENCE_S))

    def test_nor_a_worker_in_the_background_whose_debugger_keeps_the_terminal(self):
        self.on_terminal("-c", BACKGROUND)
        self.assertTrue(self.shop.encode.enqueue().result(PATIENCE_S))


if __name__ == "__main__":
    unittest.main()
