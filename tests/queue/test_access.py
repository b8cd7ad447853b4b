# SPDX-License-Identifier: MIT OR Apache-2.0
"""How processes in other containers, and those of other users, find a store's server."""
import json
import os
import shutil
import signal
import stat
import subprocess
import unittest

from application import NOTE
from endurance import Endurance
from served import PATIENCE_S, VARVE, until

SHOP = NOTE + """
import os, time
from varve.tasks import App
app = App("PATH", timeout=120)

@app.task
def work(name):
    time.sleep(0.04)
    note(name)
    return name

@app.task(at_most_once=True)
def gated():
    while not os.path.exists("gate"):
        time.sleep(0.02)
    return "once"
"""
# Prints the value of each line, or its QueueError. It imports first, because another user may be
# unable to read the sources.
WEB = """
import os, sys
from shop import *
from varve.tasks import QueueError
if len(sys.argv) > 1:
    user, *groups = map(int, sys.argv[1:])
    os.setgroups(groups), os.setgid(user), os.setuid(user)
for line in sys.stdin:
    try:
        print(eval(line), flush=True)
    except QueueError as error:
        print(error.reason, error, flush=True)
"""
WORKER = """
import argparse, os, sys, shop
from varve.tasks import _worker
_worker.add_arguments(parser := argparse.ArgumentParser())
worker = _worker.Worker(shop.app, parser.parse_args(["--no-server"]))
user, group = map(int, sys.argv[1:])
os.setgroups([group]), os.setgid(user), os.setuid(user)
worker.run()
"""
UNSHARE = ["unshare", "--map-root-user", "--mount", "--net"]
GROUP, MEMBER, STRANGER = 60_000, 60_001, 60_002


def evaluate(web, line):
    print(line, file=web.stdin, flush=True)
    return web.stdout.readline().strip()


class Access(Endurance):
    def web(self, *ids):
        return self.python("-c", WEB, *map(str, ids), stdin=subprocess.PIPE,
                           stdout=subprocess.PIPE, text=True)

    def submit(self, name):
        self.assertRegex(evaluate(self.producer, f"work.enqueue({name!r}).id"), "^[0-9a-f]{32}$")

    def check_that_a_paused_worker_keeps_its_run(self, server, worker, web):
        evaluate(web, "(job := gated.enqueue())")
        until(lambda: evaluate(web, "job.state()") == "executing")
        worker.send_signal(signal.SIGSTOP)
        self.addCleanup(worker.kill)
        server.kill()
        server.wait()
        self.serve()
        self.assertEqual(evaluate(web, "job.state()"), "executing")
        self.write("gate", "")
        worker.send_signal(signal.SIGCONT)
        self.assertEqual(evaluate(web, "job.result(120)"), "once")


class Containers(Access):
    """Each process has a network and a directory `private` of its own, with the store mounted in
    that at a path which is too long for a socket."""

    def setUp(self):
        if not shutil.which("unshare") or subprocess.call([*UNSHARE, "true"]) != 0:
            self.skipTest("needs mount namespaces")
        super().setUp()
        self.mount_point = "private/jobs" + "s" * 100
        self.write("shop.py", SHOP.replace("PATH", self.mount_point))
        os.mkdir("private")
        os.mkdir("jobs")
        self.socket = str(self.directory / "private/jobs.sock")
        self.inner = self.directory / "jobs/epochs/.varve-socket"

    def start(self, *command, **options):
        command = [self.mount_point if word == self.store else word for word in command]
        script = 'mount -t tmpfs none private; mkdir "$0"; mount --bind jobs "$0"; exec "$@"'
        return super().start(*UNSHARE, "sh", "-ec", script, self.mount_point, *command, **options,
                             env={**os.environ, "TMPDIR": str(self.directory / "private")})

    def test_restarts_and_kills(self):
        self.producer = self.web()
        self.endure()

    def test_a_run_outlasts_the_servers_container(self):
        self.check_that_a_paused_worker_keeps_its_run(self.serve("--create"),
                                                      self.worker("--no-server"), self.web())

    def test_the_inner_socket_appears_on_request_and_disturbs_no_command(self):
        server = self.serve("--create")
        self.varve("backup", self.store, "-o", "before")
        self.assertFalse(self.inner.exists())
        self.job("add", "--worker", "shop.work", "--args", '{"name":"shell"}')
        self.assertEqual(stat.S_IMODE(self.inner.stat().st_mode), 0o600)
        server.kill()
        server.wait()
        self.assertTrue(self.inner.is_socket())
        for command in (("verify",), ("info",), ("backup", "-o", "copy"),
                        ("salvage", "-o", "saved"), ("compact",)):
            self.assertNotRegex(self.varve(*command, "--json", self.store), "varve-socket|special")
        self.assertEqual(json.loads(self.varve("verify", "--json", self.store))["findings"], [])
        self.job("add", "--worker", "cut")
        (segment,) = self.directory.glob("jobs/epochs/e-*/segments/*2.tay")
        os.truncate(segment, segment.stat().st_size - 5)
        (segment.parents[3] / ".varve-end").unlink()  # as if the record was never synced
        self.stop(self.serve())  # which salvages the store within its mount point
        self.assertFalse(self.inner.exists())
        self.assertEqual([job["args"] for job in self.listed("list")], [{"name": "shell"}])

    def test_an_inner_socket_that_could_not_be_made_is_tried_again(self):
        self.serve("--create")
        self.inner.touch()
        web = self.web()
        print("work.enqueue('late').state()", file=web.stdin, flush=True)
        self.await_log("there is no socket in the store's `epochs`")
        self.inner.unlink()
        self.assertEqual(web.stdout.readline(), "available\n")


class GivenSocket(Access):
    def test_a_missing_server_is_not_replaced_by_one_with_a_new_store(self):
        self.write("shop.py", SHOP.replace('"PATH", timeout=120',
                                           '"jobs", timeout=1, socket="own.sock"'))
        self.assertRegex(evaluate(self.web(), "work.enqueue('stranded')"),
                         f"^no_listener .*--socket {self.socket}")
        self.assertFalse(os.path.exists(self.store))


@unittest.skipUnless(os.geteuid() == 0, "needs root, to become other users")
class Users(Access):
    def setUp(self):
        super().setUp()
        self.write("shop.py", SHOP.replace("PATH", "jobs"))
        self.directory.chmod(0o755)
        (self.directory / "run").mkdir()
        (self.directory / "run").chmod(0o755)
        self.socket = str(self.directory / "run/jobs.sock")

    def serve(self, mode="660"):
        return super().serve("--create", "--socket-mode", mode, group=GROUP)

    def worker(self, *options):
        return super().worker("--no-server", *options)

    def assert_denied(self, web, path):
        """At once: otherwise the message would be that of the timeout."""
        self.assertRegex(evaluate(web, "work.enqueue('denied')"),
                         f"^no_listener cannot connect: {path}: Permission denied.*"
                         "--socket-mode 660.*group.*nothing was changed$")

    def test_restarts_and_kills(self):
        self.producer, server = self.web(MEMBER, GROUP), self.serve()
        self.endure(server=server)

    def test_the_run_of_a_worker_that_cannot_read_the_store_outlasts_the_server(self):
        server = self.serve()
        worker = self.python("-c", WORKER, str(MEMBER), str(GROUP))
        self.check_that_a_paused_worker_keeps_its_run(server, worker, self.web())

    def test_the_group_is_admitted_and_nobody_else_and_the_store_stays_private(self):
        self.serve()
        self.worker()
        member = self.web(MEMBER, GROUP)
        self.assertEqual(evaluate(member, "work.enqueue('member').result(120)"), "member")
        self.assertEqual(evaluate(member, "os.access('jobs/CURRENT', os.F_OK)"), "False")
        self.assert_denied(self.web(STRANGER), f"{self.store}.sock")
        self.assertEqual(len(self.listed("list")), 1)

    def test_the_program_reaches_the_server_too(self):
        def job(user, *arguments):
            return subprocess.run([VARVE, "job", *arguments, self.store], user=user, group=user,
                                  extra_groups=[GROUP] * (user == MEMBER), capture_output=True,
                                  text=True, check=False, timeout=PATIENCE_S)

        self.serve()
        try:
            added = job(MEMBER, "add", "--worker", "w")
        except PermissionError:
            self.skipTest("other users cannot reach the program")
        self.assertEqual(added.returncode, 0, added.stderr)
        self.assertIn(added.stdout.strip(), job(MEMBER, "list").stdout)
        refused = job(STRANGER, "add", "--worker", "w")
        self.assertEqual(refused.returncode, 77)
        self.assertRegex(refused.stderr, "jobs.sock.*group")

    def test_a_private_socket_fails_at_once_and_a_missing_one_is_awaited(self):
        self.socket = f"{self.store}.sock"
        server, member = self.serve("600"), self.web(MEMBER, GROUP)
        self.assert_denied(member, self.socket)
        self.stop(server)
        self.assertRegex(evaluate(member, "App('jobs', timeout=0.1).job('1' * 32).state()"),
                         f"within 0.1 s .{self.socket}: No such file.*varve job serve")
        print("work.enqueue('awaited').state()", file=member.stdin, flush=True)
        self.serve()
        self.assertEqual(member.stdout.readline(), "available\n")

    def test_a_directory_that_keeps_the_group_out_is_not_bypassed(self):
        (self.directory / "run").chmod(0o700)
        self.serve()
        self.assertFalse(os.path.exists(f"{self.store}.sock"))

    def test_the_owner_is_served_although_the_first_socket_is_out_of_its_reach(self):
        self.varve("init", "--format", "tay", "--format-version", "2", self.store)
        subprocess.run(["chown", "-R", str(MEMBER), self.store], check=True)
        os.chown("run", MEMBER, -1)
        owner = {"user": MEMBER, "group": MEMBER, "extra_groups": []}
        try:
            Endurance.serve(self, **owner)
        except PermissionError:
            self.skipTest("other users cannot reach the program")
        os.chmod("run", 0)
        line = "App('jobs', start_server=False).task(work._function).enqueue(1).state()"
        self.assertEqual(evaluate(self.web(MEMBER), line), "available")
        subprocess.run([VARVE, "job", "add", "--worker", "w", self.store], check=True,
                       capture_output=True, timeout=PATIENCE_S, **owner)

    def test_a_given_socket_needs_no_access_to_the_store(self):
        self.store = str(self.directory / "secret/jobs")
        os.mkdir("secret", 0o700)
        self.serve()
        app = f"App({self.store!r}, socket={self.socket!r})"
        line = f"{app}.task(work._function).enqueue(1).state()"
        self.assertEqual(evaluate(self.web(MEMBER, GROUP), line), "available")

    def test_the_socket_of_a_third_user_gets_no_job(self):
        self.stop(self.serve())
        self.directory.chmod(0o1777)
        third = self.web(STRANGER)
        evaluate(third, "[s := __import__('socket').socket(1), s.bind('jobs.sock'), s.listen(), "
                        "os.chmod('jobs.sock', 0o666)]")
        self.assertIn("belongs to another user", evaluate(
            self.web(MEMBER, GROUP), "App('jobs', timeout=0.1).job('1' * 32).state()"))


if __name__ == "__main__":
    unittest.main()
