# SPDX-License-Identifier: MIT OR Apache-2.0
"""The guide's recipe for losing the machine, with an S3 server on loopback."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import aged_stores
import contents
import places
from manual_test import GUIDE, commands
from programs import PATIENCE_S, VARVE, Service, lines

NEW_USER = 4321


@unittest.skipUnless(shutil.which("restic") and places.has_s3_server(),
                     "needs restic, and an rclone with `serve s3`")
class Offsite(unittest.TestCase):
    def setUp(self):
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.work.chmod(0o755)
        for name in ("served/bucket", "old", "new", "bin"):
            (self.work / name).mkdir(parents=True)
        shutil.copy(VARVE, self.work / "bin")  # the new user may not reach the build directory
        (self.work / "password").write_text("example")
        (self.work / "password").chmod(0o644)
        server = self.enterContext(Service(
            "rclone", "serve", "s3", self.work / "served", "--addr", "127.0.0.1:0", "--config",
            os.devnull, "--auth-key", "writer,secret-key"))
        url = server.wait_for(r"http://127\.0\.0\.1:\d+")[0]
        self.environment = {
            "PATH": f"{self.work}/bin:{os.environ['PATH']}",
            "RESTIC_REPOSITORY": f"s3:{url}/bucket",
            "RESTIC_PASSWORD_FILE": f"{self.work}/password",
            "AWS_ACCESS_KEY_ID": "writer", "AWS_SECRET_ACCESS_KEY": "secret-key"}

    def follow(self, heading, home, name, user=None, skip=0):
        for command in commands(GUIDE, heading)[skip:]:
            if command.startswith("export "):
                continue
            stated = re.search(r"# exit (\d+)$", command)
            script = command.replace(" jobs ", f" {name} ").replace("  # exit", " --yes # exit")
            done = subprocess.run(
                ["sh", "-c", script], cwd=home, user=user,
                env=self.environment | {"HOME": str(home)}, stdin=subprocess.DEVNULL,
                capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            self.assertEqual(done.returncode, int(stated[1]) if stated else 0,
                             command + done.stdout + done.stderr)

    def lose_the_machine(self, kind):
        store = aged_stores.copy(kind, self.work / "old")
        with store.running():
            self.follow("Send the backups to a bucket", store.home, store.path.name)
        shutil.rmtree(self.work / "old")
        user = NEW_USER if os.geteuid() == 0 else os.geteuid()
        os.chown(self.work / "new", user, -1)
        self.follow("Take over on a new machine", self.work / "new", store.path.name, user)
        recovered = self.work / "new/recovered"
        self.assertEqual({path.stat().st_uid for path in recovered.rglob("*")}, {user})
        return recovered, store.model

    def test_a_job_that_runs_before_the_restore_hides_no_backup(self):
        store = aged_stores.copy("log", self.work / "old")
        self.follow("Send the backups to a bucket", store.home, store.path.name)
        shutil.rmtree(store.home)
        store.home.mkdir()
        subprocess.run([VARVE, "init", "--as", "log", store.path], check=True, capture_output=True)
        self.follow("Send the backups to a bucket", store.home, store.path.name, skip=4)
        home = self.work / "new"
        subprocess.run(["restic", "restore", "latest", "--target", "fetched"], cwd=home, check=True,
                       env=self.environment | {"HOME": str(home)}, capture_output=True)
        plan = subprocess.run([VARVE, "repair", "recovered", "--restore", "fetched/outgoing"],
                              cwd=home, capture_output=True, text=True, check=False).stdout
        subprocess.run([VARVE, *plan.split("`")[1].split()[1:]], cwd=home, capture_output=True,
                       check=False)
        contents.check(home / "recovered", store.model)

    def test_an_outbox_returns_with_its_consumers(self):
        contents.check(*self.lose_the_machine("log"))

    def test_a_queue_returns_with_its_waiting_jobs_held(self):
        queue, _ = self.lose_the_machine("queue")
        waiting = lines("job", "list", queue, "--state", "available", "--json")
        held = lines("job", "list", queue, "--held", "--json")
        self.assertTrue(waiting)
        self.assertLessEqual({job["job_id"] for job in waiting}, {job["job_id"] for job in held})


if __name__ == "__main__":
    unittest.main()
