# SPDX-License-Identifier: MIT OR Apache-2.0
"""Jobs that wait for jobs, and unique keys. The rules are tested with a worker and in memory."""
import datetime
import json
import os
import subprocess
import unittest

from application import NOTE, Application
from served import PATIENCE_S, VARVE, Peer, until

# isort: split
from varve.tasks import JobFailed, QueueError

SHOP = NOTE + """
import os
from varve.tasks import App, RetryLater, current_job
app = App("jobs", start_server=False)
app.on_discard(lambda job, arguments, error: note(f"hook {arguments['name']}"))

@app.task(retries=2, backoff=0)
def step(name):
    if os.path.exists(f"fail-{name}"):
        raise ValueError(name)
    note(name)
    return name

@app.task
def tidy(name):
    note(name)
    return app.job(current_job().id).info().after

@app.task
def publish(name):
    if name == "first":  # a change arrives during the run
        calls = [publish.using(unique="k").enqueue("again") for _ in range(2)]
        assert calls[0].id == calls[1].id != current_job().id
        assert calls[0].info().after == {current_job().id: "executing"}
    note(name)

@app.task(at_most_once=True)
def pay(name):
    return pay.using(unique="k").enqueue("second click").id

@app.task
def leave(name):
    follower = tidy.using(after=current_job().id, always=True).enqueue("follower")
    app.job(current_job().id).cancel()
    note(follower.info().after[current_job().id])
    note(name)

@app.task
def postpone(name):
    raise RetryLater(3600)
"""


class Rules:
    def order(self):
        return (self.directory / "notes").read_text().split("\n")[:-1]

    def test_a_failure_stops_the_rest_and_its_retry_resumes_it(self):
        shop = self.shop
        self.write("fail-a", "")
        self.write("fail-b", "")
        a, b, c = shop.step.enqueue_many([("a",), ("b",), ("c",)])
        done = shop.step.using(after=[a, b.id, c, c]).enqueue("done")
        last = shop.step.using(after=done).enqueue("last")
        tidy = shop.tidy.using(after=last, always=True).enqueue("tidy")
        self.assertEqual((done.state(), last.info().after), ("scheduled", {done.id: "scheduled"}))
        self.assertEqual((done.info().task, done.info().args), ("shop.step", {"name": "done"}))
        self.assertEqual([job.id for job in shop.app.jobs(task=shop.tidy, state="scheduled")],
                         [tidy.id])
        self.work()
        self.assertEqual(tidy.result(PATIENCE_S), {last.id: "discarded"})
        self.assertRegex(self.failure(last).error,
                         rf"^the job did not run, because job ({a.id}|{b.id}) \(shop.step\) was")
        self.assertEqual((done.info().after, done.info().runs),
                         ({a.id: "discarded", b.id: "discarded"}, 0))
        os.remove("fail-a")
        os.remove("fail-b")
        self.assertEqual((done.retry(), a.retry(), a.result(PATIENCE_S)), (False, True, "a"))
        self.assertEqual((done.state(), done.retry()), ("discarded", False))
        self.assertTrue(b.retry())
        self.assertEqual(last.result(PATIENCE_S), "last")
        until(lambda: self.notes()["hook a"] and self.notes()["hook b"])
        self.assertEqual([line for line in self.order() if line not in ("hook a", "hook b")],
                         ["c", "tidy", "a", "b", "done", "last"])

    def test_the_error_names_a_job_that_is_still_failed_and_a_cancelled_job_stays_so(self):
        self.write("fail-a", "")
        self.write("fail-b", "")
        parts = self.shop.step.enqueue_many([("a",), ("b",)])
        merge = self.shop.step.using(after=parts).enqueue("merge")
        delete = self.shop.step.using(after=merge).enqueue("delete")
        self.work()
        named, other = sorted(parts, key=lambda one: one.id not in self.failure(delete).error)
        os.remove("fail-a")
        os.remove("fail-b")
        self.assertTrue(named.retry())
        self.assertIn(other.id, self.failure(delete).error)
        with self.assertLogs("varve.tasks") as logged:
            self.assertFalse(merge.retry())
        self.assertIn(other.id, logged.output[-1])
        self.assertEqual((delete.cancel(), other.cancel(), other.retry()), (True, False, True))
        self.assertEqual((merge.result(PATIENCE_S), delete.state()), ("merge", "cancelled"))

    def test_a_call_that_merges_extends_the_expiry(self):
        keyed = self.shop.publish.using(unique="k")
        first = keyed.using(expires=600).enqueue(1)
        before = first.info().expires_at
        self.assertEqual(keyed.using(expires=1).enqueue(1).info().expires_at, before)
        self.assertEqual(keyed.using(expires=7200).enqueue(1).id, first.id)
        self.assertGreater(first.info().expires_at, before + 3_600_000)
        self.assertEqual((keyed.enqueue(1).id, first.info().expires_at), (first.id, None))

    def test_a_cancellation_spreads_only_downstream(self):
        first = self.shop.step.enqueue("first")
        second = self.shop.step.using(after=first).enqueue("second")
        third = self.shop.step.using(after=second).enqueue("third")
        self.assertTrue(second.cancel())
        self.assertIn(f"{second.id} (shop.step) was cancelled", self.failure(third).error)
        self.work()
        self.assertEqual((first.result(PATIENCE_S), third.retry()), ("first", False))
        self.assertEqual(self.shop.step.using(after=[], always=True).enqueue("free").result(
            PATIENCE_S), "free")

    def test_a_dependent_waits_for_the_function_of_a_cancelled_job(self):
        self.work()
        self.assertRaises(JobFailed, self.shop.leave.enqueue("left").result, PATIENCE_S)
        self.app_job("shop.tidy").result(PATIENCE_S)
        self.assertEqual([line for line in self.order() if line != "hook left"],
                         ["still_running", "left", "follower"])

    def app_job(self, task):
        return self.shop.app.job(until(lambda: self.shop.app.jobs(task=task))[0].id)

    def test_an_expiry_takes_effect_after_the_wait(self):
        first = self.shop.step.enqueue("first")
        late = self.shop.step.using(after=first, expires=0, lock="k").enqueue("late")
        self.assertEqual(late.state(), "scheduled")
        self.work()
        self.assertIn("expired", self.failure(late).error)
        self.assertEqual(first.state(), "completed")

    def test_mistakes_are_refused_and_store_nothing(self):
        step = self.shop.step
        first = step.enqueue("first")
        with self.assertRaisesRegex(QueueError, "1{32}, which has expired or was never stored"):
            step.using(after=[first, "1" * 32]).enqueue("x")
        self.assertRaisesRegex(ValueError, "at most 10,000", step.using,
                               after=(f"{number:032x}" for number in range(1, 10_002)))
        self.assertRaisesRegex(ValueError, "hex digits", step.using, after="first")
        self.assertRaisesRegex(ValueError, "not all zero", step.using, after="0" * 32)
        self.assertRaises(TypeError, step.using, after=step)
        self.assertRaises(TypeError, step.using, after=first, always="no")
        self.assertRaises(ValueError, step.using(always=True).enqueue, "x")
        self.assertRaises(ValueError, step.using(after=first).using, unique="k")
        self.assertRaises(ValueError, self.shop.app.task(name="after:x"), lambda: None)
        stubborn = self.shop.app.task(name="stubborn", retries=1001)(lambda: None)
        self.assertRaisesRegex(QueueError, "1000 retries", stubborn.using(after=first).enqueue)
        self.assertEqual(len(self.shop.app.jobs()), 1)

    def test_a_key_merges_only_with_its_newest_waiting_job(self):
        keyed = self.shop.publish.using(unique="k")
        handles = [keyed.enqueue(value) for value in (10, 10, 11, 10, 10.0, 10.0)]
        ids = [one.id for one in handles]
        self.assertEqual([ids.index(one) for one in ids], [0, 0, 2, 3, 4, 4])
        self.assertEqual(handles[3].info().after, {ids[0]: "available"})
        self.work()
        handles[-1].result(PATIENCE_S)
        self.assertEqual(self.order(), ["10", "11", "10", "10.0"])

    def test_a_call_during_a_run_adds_a_job_unless_the_task_has_at_most_once(self):
        self.work()
        self.shop.publish.using(unique="k").enqueue("first").result(PATIENCE_S)
        self.app_job("shop.publish").result(PATIENCE_S)
        self.assertEqual(self.order(), ["first", "again"])
        payment = self.shop.pay.using(unique="k").enqueue("click")
        self.assertEqual(payment.result(PATIENCE_S), payment.id)

    def test_a_job_that_waits_for_a_retry_merges_and_an_expired_one_does_not(self):
        past = datetime.datetime(2020, 1, 1)
        expired = self.shop.publish.using(unique="k", delay=3600, expires=past)
        self.assertNotEqual(expired.enqueue(1).id, expired.enqueue(1).id)
        keyed = self.shop.postpone.using(unique="k")
        first = keyed.enqueue(1)
        self.work()
        while first.state() != "retryable":
            self.assertRaises(TimeoutError, first.result, 0.05)
        self.assertEqual(keyed.enqueue(1).id, first.id)


class InMemory(Rules, Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.queue = self.enterContext(self.shop.app.testing())

    def work(self):
        """Each job runs when its result, or that of a dependent, is awaited."""

    def test_a_long_chain_needs_no_recursion(self):
        job = first = self.shop.step.enqueue(0)
        for number in range(1, 1500):
            job = self.shop.step.using(after=job).enqueue(number)
        self.write("fail-0", "")
        self.assertIn(first.id, self.failure(job).error)
        os.remove("fail-0")
        self.assertEqual((first.retry(), job.result()), (True, 1499))

    def test_eager_jobs_run_when_their_turn_has_come(self):
        self.write("fail-a", "")
        with self.shop.app.testing(eager=True):
            self.shop.publish.using(unique="k").enqueue("first")
            self.shop.leave.enqueue("left")
            first = self.shop.step.enqueue("a")
            self.shop.step.using(after=first).enqueue("b")
            os.remove("fail-a")
            first.retry()
        self.assertEqual([line for line in self.order() if not line.startswith("hook")],
                         ["first", "again", "still_running", "left", "follower", "a", "b"])


class WithServer(Application):
    def setUp(self):
        super().setUp()
        self.shop = self.load(SHOP)
        self.server = self.serve("--create")


class WithWorker(Rules, WithServer):
    def work(self):
        self.worker()


class Commands(WithServer):
    def add(self, name, *options):
        return self.job("add", "--worker", "shop.step", "--args", json.dumps({"name": name}),
                        *options).strip()

    def test_the_commands_agree_with_and_without_a_server(self):
        first = self.add("first")
        second = self.add("second", "--after", first)
        outputs = []
        for name in "served", "alone":
            if name == "alone":
                self.stop(self.server)
            self.assertIn("never stored", self.job("add", "--worker=w", "--after", "1" * 32,
                                                   code=64))
            self.assertIn("needs --after", self.job("add", "--worker=w", "--always", code=64))
            self.assertIn("after:", self.job("add", "--worker=after:w", code=64))
            third = self.add("third", "--after", second, "--after", first, "--always", "--id",
                             "3" * 32)
            outputs.append([self.job("show", third), self.listed("show", third),
                            self.listed("list", "--state=scheduled", "--worker=shop.step"),
                            self.job("list", "--state=available")])
        self.assertEqual(*outputs)
        shown, (line,), scheduled, available = outputs[0]
        self.assertRegex(shown, rf"scheduled, (.*\n)+ +after +{first}, available\n +{second}, sch")
        self.assertEqual((line["after"], line["always"], len(scheduled), available.count("\n")),
                         ({"available": [first], "scheduled": [second]}, True, 2, 2))
        self.assertNotIn("varve:", shown + json.dumps(scheduled))
        self.assertIn('"after:shop.step"', self.varve("state", self.store))
        self.serve()
        self.worker()
        self.assertEqual(self.shop.app.job(third).result(PATIENCE_S), "third")

    def test_a_wait_for_predecessors_raises_no_alarm(self):
        first = self.shop.step.using(delay=3600).enqueue("first")
        second = self.shop.tidy.using(after=first).enqueue("second")
        self.assertRaisesRegex(TimeoutError, f"waits for job {first.id}", second.result, 0)
        self.assertIn("the job is scheduled", self.job("retry", second.id, code=64))
        summary = Peer(self).ask("summary")
        self.assertEqual((summary["counts"]["scheduled"], summary["counts"]["available"]), (2, 0))
        self.assertEqual(summary["waiting_since"], first.info().eligible_at)
        self.assertEqual(Peer(self).ask("counts")["counts"], summary["counts"])
        self.assertEqual(Peer(self).ask("unclaimed")["tasks"], [])

    def test_the_most_predecessors_fit_in_a_job(self):
        parts = self.shop.step.enqueue_many([(number,) for number in range(10_000)])
        done = self.shop.step.using(after=parts).enqueue("x" * 100_000)
        self.assertEqual(set(done.info().after), {one.id for one in parts})
        self.assertIn("and 9990 more", self.job("show", done.id))
        self.assertRaisesRegex(QueueError, "too large", self.shop.step.using(after=parts).enqueue,
                               "x" * 200_000)

    def test_the_protocol_refuses_what_has_no_meaning(self):
        peer, first = Peer(self), self.add("first")
        for kind, fields in (
                ("enqueue", {"options": {"after": first}}),
                ("enqueue", {"options": {"always": True}}),
                ("enqueue", {"options": {"after": [first]}, "unique": "k"}),
                ("enqueue", {"options": {"after": [f"{n:032x}" for n in range(1, 10_002)]}}),
                ("schedule", {"options": {"after": [first]}, "every": {"seconds": 5}})):
            self.assertEqual(peer.ask(kind, task="t", **fields)["type"], "error", fields)
        self.assertEqual(len(self.listed("list")), 1)

    def repair_without(self, is_lost):
        """Damages the first record that `is_lost` selects."""
        self.stop(self.server)
        place = next(line["at"] for line in self.lines("cat") if is_lost(json.dumps(line)))
        (segment,) = self.directory.glob("jobs/epochs/*/segments/*")
        with segment.open("r+b") as file:
            file.seek(place["offset"] + 24)
            file.write(bytes([file.peek()[0] ^ 8]))
        done = subprocess.run([VARVE, "repair", self.store, "--yes"], capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        return done.stdout

    def held(self):
        return {line["job_id"] for line in self.listed("list", "--held")}

    def test_cancelling_a_held_job_whose_work_is_done_does_not_stop_its_dependents(self):
        worker, first = self.worker(), self.shop.step.enqueue("first")
        first.result(PATIENCE_S)
        self.stop(worker)
        second = self.shop.step.using(after=first).enqueue("second")
        third = self.shop.step.using(after=second).enqueue("third")
        self.assertIn("3 jobs will be held", self.repair_without(lambda line: "succeeded" in line))
        self.assertEqual(self.held(), {first.id, second.id, third.id})
        self.serve()
        self.worker()
        self.assertTrue(first.cancel())
        self.assertIn("released 2 jobs", self.job("release", "--held"))
        self.assertEqual(third.result(PATIENCE_S), "third")
        self.assertEqual(self.notes(), {"first": 1, "second": 1, "third": 1})

    def test_a_discarded_dependent_of_a_lost_job_is_held_once_it_is_retried(self):
        first = self.shop.step.enqueue("first")
        second = self.shop.step.using(after=first).enqueue("second")
        first.cancel()
        self.failure(second)
        (report,) = self.listed("retry", "--state=discarded", "--dry-run")
        self.assertIn("omits 1 job", report["detail"]["warning"])
        plan = " ".join(self.repair_without(lambda line: "first" in line).split())
        self.assertIn("held once retried", plan)
        self.assertNotIn("--held", plan)
        self.assertIn("has held the job", self.listed("retry", second.id)[0]["detail"]["warning"])
        self.assertEqual(self.held(), {second.id})

    def test_only_its_id_releases_a_job_whose_predecessor_is_lost(self):
        first = self.shop.step.enqueue("first")
        second = self.shop.step.using(after=first).enqueue("second")
        self.assertIn("1 job will be held", self.repair_without(lambda line: "first" in line))
        self.assertIn(f"{first.id}, missing", self.job("show", second.id))
        (report,) = self.listed("release", "--held")
        self.assertEqual(report["detail"]["released"], 0)
        self.assertIn(second.id, report["detail"]["warning"])
        self.assertIn("released 1 job", self.job("release", second.id))
        self.varve("compact", self.store)
        self.serve()
        self.worker()
        self.assertEqual(second.result(PATIENCE_S), "second")


if __name__ == "__main__":
    unittest.main()
