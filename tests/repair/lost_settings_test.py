# SPDX-License-Identifier: MIT OR Apache-2.0
"""A repair names the schedules and policies that only a backup has, and how to restore them."""

import datetime
import json
import re
import shlex
import unittest

import varve
from repair_user import RepairTest, remove
from stores import copy

BACK_UP = ("backup", "jobs", "--into", "backups", "--keep-last", 1)
LIMITS = ("--concurrency", 2, "--rate", "5/90s", "--priority", -1, "--backoff", "3s")


class LostSettings(RepairTest):
    def open(self):
        return varve.JobStore.open_or_create(self.work / "jobs",
                                             retention=datetime.timedelta(days=7))

    def declare(self, queue):
        queue.schedule("monthly invoices", "invoices.send", {"batch": 7}, cron="0 3 1 * *",
                       timezone="+05:30", catch_up="all", queue="billing", max_attempts=3)
        queue.schedule("poll", "feed.poll", every=datetime.timedelta(seconds=4000.007),
                       overlap="queue")

    def schedules(self):
        lines = self.varve("job", "schedules", "jobs", "--json").stdout.splitlines()
        listed = map(json.loads, lines)
        return [{key: value for key, value in one.items() if key != "revision"} for one in listed]

    def policies(self):
        return self.varve("job", "policy", "jobs", "--json").stdout

    def damage_schedules(self):
        for segment in self.work.glob("jobs/epochs/*/segments/*.tay"):
            content = segment.read_bytes()
            segment.write_bytes(content.replace(b"invoices.send", b"?" * 13)
                                .replace(b"feed.poll", b"?" * 9))

    def commands_in(self, lines):
        found = re.findall(r"varve (job (?:reschedule|policy|pause) jobs [^`&\n]+)",
                           "\n".join(lines))
        return [shlex.split(one) for one in found]

    def reschedule_as_told(self, lines, *ids):
        (command,) = self.commands_in(lines)
        for one in ids:
            self.assertIn(f"'{one}'", " ".join(" ".join(lines).split()))
            self.varve(*(one if word == "ID" else word for word in command))

    def test_lost_schedules_are_named_and_their_backup_stays_until_they_are_back(self):
        with self.open() as queue:
            self.declare(queue)
            for number in range(20):
                queue.insert("mail", {"order": number})
            self.varve(*BACK_UP)
            queue.compact()
            queue.insert("mail", {"order": 20})
        wanted = self.schedules()
        self.damage_schedules()
        lines = self.repair("jobs", "--backups", "backups", "--yes", expect=1)
        self.assertIn("2 schedules", lines[-1])
        self.assertEqual(self.schedules(), [])
        self.varve(*BACK_UP)
        self.varve(*BACK_UP)
        self.varve("verify", "--max-age", "1h", "backups")
        with self.open() as owner:
            owner.listen()
            self.reschedule_as_told(lines, "monthly invoices", "poll")
        self.assertEqual(self.schedules(), wanted)
        self.assertEqual(self.varve(*BACK_UP).stderr, "")

    def test_a_restore_names_the_schedules_that_are_newer_than_its_backup(self):
        self.open().close()
        self.varve(*BACK_UP)
        with self.open() as queue:
            self.declare(queue)
        wanted = self.schedules()
        (backup,) = self.work.glob("backups/*")
        lines = self.repair("jobs", "--restore", backup, "--yes", expect=1)
        (original,) = self.work.glob("jobs.before-*")
        lines = [line.replace("ORIGINAL", original.name) for line in lines]
        self.reschedule_as_told(lines, "monthly invoices", "poll")
        self.assertEqual(self.schedules(), wanted)

    def test_a_schedule_that_the_backup_lacks_is_refused(self):
        self.open().close()
        self.varve(*BACK_UP)
        (backup,) = self.work.glob("backups/*")
        said = self.varve("job", "reschedule", "jobs", "poll", "--from", backup, expect=64).stderr
        self.assertIn("there is no schedule 'poll'", said)

    def test_lacking_policies_are_named(self):
        self.varve("init", "--as", "queue", "jobs")
        self.varve("job", "add", "jobs", "--worker", "mail")
        copy(self.work / "jobs", self.work / "snapshot")
        self.varve("job", "add", "jobs", "--worker", "mail")
        self.varve("job", "policy", "jobs", "hooks", *LIMITS)
        self.varve("job", "pause", "jobs", "hooks")
        self.varve("job", "pause", "jobs", "bulk")
        wanted = self.policies()
        self.varve(*BACK_UP)
        (backup,) = self.work.glob("backups/*")
        for way in "--jobs-from", "--restore":
            with self.subTest(way):
                remove(self.work / "jobs", *self.work.glob("jobs.before-*"))
                copy(self.work / "snapshot", self.work / "jobs")
                self.varve("job", "pause", "jobs", "other")
                self.varve("job", "resume", "jobs", "other")
                lines = self.repair("jobs", way, backup, "--yes", expect=1)
                self.assertEqual(self.policies(), "")
                for command in self.commands_in(lines):
                    self.varve(*command)
                self.assertEqual(self.policies(), wanted)


if __name__ == "__main__":
    unittest.main()
