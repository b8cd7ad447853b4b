# SPDX-License-Identifier: MIT OR Apache-2.0
"""varve.tasks through the deploy guide's nginx, on loopback."""
import concurrent.futures
import os
import shutil
import signal
import socket
import subprocess
import time
import unittest

import proxy
from application import NOTE, Application, needs
from served import PATIENCE_S, Peer, until

# isort: split
from varve.tasks import App, QueueError

IMPORTS = NOTE + """
import asyncio, ctypes, fcntl, os, time
from varve.tasks import App, current_job
"""
TASKS = """
@app.task
def echo(value):
    return value

@app.task
async def aecho(value):
    return value

@app.task(timeout=0.3)
def hang():
    time.sleep(600)

@app.task
def gated():
    note("began")
    while not os.path.exists("gate"):
        time.sleep(0.02)
    note("ended")

@app.task
def hold_gil(seconds):
    note("began")
    ctypes.PyDLL(None).sleep(seconds)

def lock():
    fcntl.flock(file := open("lock", "w"), fcntl.LOCK_EX | fcntl.LOCK_NB)
    note("began")
    return file

@app.task
def alone(holds_gil):
    with lock():
        if not current_job().interrupted:
            (ctypes.PyDLL if holds_gil else ctypes.CDLL)(None).sleep(600)

@app.task
async def aalone():
    with lock():
        if not current_job().interrupted:
            await asyncio.sleep(600)
"""
DJANGO = """
import django
from django.conf import settings
settings.configure(INSTALLED_APPS=["varve.tasks.django"], TASKS={"default": {
    "BACKEND": "varve.tasks.django.Backend", "OPTIONS": {
        "path": "URL", "ca_file": "ca.pem", "cert_file": "worker.pem", "key_file": "worker.key",
        "lease": 60}}})
django.setup()
from django.tasks import signals, task

@task
def double(number):
    return 2 * number

def finished(task_result, **_):
    note(task_result.return_value)

signals.task_finished.connect(finished)
"""
SHORT_LEASE = 3


@unittest.skipIf(proxy.MISSING, proxy.MISSING)
class Remote(Application):
    def setUp(self):
        super().setUp()
        self.server = self.serve("--create")
        self.proxy = proxy.Proxy(self.directory, self.socket)
        self.addCleanup(self.proxy.stop)

    def shop(self, *options):
        return self.load(IMPORTS + self.proxy.app(*options) + TASKS)

    def refusal(self, url=None, **changes):
        files = {"ca_file": "ca.pem", "cert_file": "worker.pem", "key_file": "worker.key"}
        app = App(url or self.proxy.url, timeout=1.5, **{**files, **changes})
        with self.assertRaises(QueueError) as raised:
            app.task(name="echo")(lambda: None).enqueue()
        self.assertEqual(raised.exception.reason, "no_listener")
        return str(raised.exception)

    def await_note(self, text):
        until(lambda: self.notes()[text])

    def test_a_job_is_explained_and_stopped(self):
        shop = self.shop()
        self.worker("--processes", "2")
        self.failure(hanging := shop.hang.enqueue())
        until(lambda: "in hang" in hanging.info().traceback)
        runaway = shop.hold_gil.using(lock="k").enqueue(600)
        self.await_note("began")
        waiting = shop.echo.using(lock="k").enqueue(1)
        self.assertEqual(waiting.info().lock_holder, runaway.id)
        self.assertTrue(runaway.cancel(stop=True))
        self.assertEqual(waiting.result(PATIENCE_S), 1)

    def test_every_kind_of_worker_runs_jobs(self):
        shop = self.shop()
        for options in [], ["--processes", "2", "--max-jobs", "20"], ["--async-jobs", "50"]:
            worker = self.worker("--quiet", *options)
            values = ["x" * 250_000, *range(30)]
            for task in shop.echo, shop.aecho:
                jobs = task.enqueue_many([(value,) for value in values])
                self.assertEqual([job.result(PATIENCE_S) for job in jobs], values)
            self.stop(worker)
        self.assertNotIn("Traceback", self.log.read_text())

    def test_a_client_without_a_certificate_of_the_authority_can_do_nothing(self):
        proxy.create_certificates(self.directory / "other", self.proxy.host)
        self.assertIn("has no cert_file", self.refusal(cert_file=None, key_file=None))
        for name in "other/worker", "server":
            self.assertRegex(self.refusal(cert_file=f"{name}.pem", key_file=f"{name}.key"),
                             f"does not accept the certificate .*{name}.pem, or .* is stopped")
        plain = Peer(self, hello=False)
        plain.socket = socket.create_connection((self.proxy.host, self.proxy.port), PATIENCE_S)
        with plain.socket, self.assertRaises(ConnectionError):
            if plain.ask("hello", mode="client", runtime_id="x", max_concurrency=0) is None:
                raise ConnectionError
        self.assertEqual(self.listed("list"), [])

    def test_the_server_is_verified(self):
        proxy.create_certificates(self.directory / "other", self.proxy.host)
        for authority in "other/ca.pem", None:
            self.assertIn("server's certificate is not valid", self.refusal(ca_file=authority))
        self.assertIn("mismatch", self.refusal(f"tls://localhost:{self.proxy.port}"))

    def test_wrong_settings_are_named(self):
        self.assertIn("absent.pem: No such file", self.refusal(cert_file="absent.pem"))
        self.assertIn("server.key must be a certificate", self.refusal(key_file="server.key"))
        for path, options in [("tcp://127.0.0.1:1", {"ca_file": "ca.pem"}), ("tls://127.0.0.1", {}),
                              ("jobs", {"ca_file": "ca.pem"}), (self.proxy.url, {"lease": 1}),
                              (self.proxy.url, {"socket": "jobs.sock"})]:
            with self.assertRaises(ValueError):
                App(path, **options)

    def test_a_worker_names_a_key_that_it_cannot_read(self):
        self.shop()
        os.remove("worker.key")
        os.mkdir("worker.key")  # root could read a file of any mode
        self.assertEqual(self.worker().wait(PATIENCE_S), 1)
        self.await_log("cannot read the key_file")

    def test_any_other_url_is_a_directory(self):
        with self.assertLogs("varve.tasks") as logged:
            app = App("redis://:hunter2@localhost:6379")
        self.assertRegex(logged.output[0], "of localhost:6379 is taken for a directory")
        self.assertEqual(app._path, os.path.abspath("redis:/:hunter2@localhost:6379"))

    def test_a_worker_names_its_expired_certificate_and_takes_a_new_one(self):
        shutil.copy("worker.pem", "valid.pem")
        subprocess.run("openssl req -new -key worker.key -subj /CN=old | openssl x509 -req "
                       "-CA ca.pem -CAkey ca.key -days 0 -out worker.pem", shell=True, check=True,
                       capture_output=True)
        time.sleep(1)
        shop = self.shop()
        self.worker("--status-file", "status")
        until(lambda: "worker.pem expired on 20" in self.status())
        os.replace("valid.pem", "worker.pem")
        self.assertEqual(shop.echo.enqueue(1).result(PATIENCE_S), 1)

    def test_an_enqueue_whose_answer_is_lost_stores_one_job(self):
        shop = self.shop("timeout=8")
        first = shop.echo.enqueue(0)
        (client,) = shop.app._clients.values()
        connection = client._idle[0][1]
        silent, other_end = socket.socketpair()
        with silent, other_end:
            silent.settimeout(connection.socket.gettimeout())
            connection.exchange = lambda frames: connection.send(frames) or silent.recv(1)
            second = shop.echo.enqueue(1)
        self.assertEqual({job.id for job in shop.app.jobs()}, {first.id, second.id})

    def test_a_stopping_worker_delivers_its_result_to_a_restarted_server(self):
        job = self.shop().gated.enqueue()
        worker = self.worker()
        self.await_note("began")
        self.server.kill()
        self.server.wait()
        worker.terminate()
        self.write("gate", "")
        self.await_note("ended")
        self.serve()
        self.assertEqual(worker.wait(PATIENCE_S), 0)
        self.assertEqual((job.state(), self.notes()["began"]), ("completed", 1))

    def test_a_stopping_worker_keeps_its_result_beyond_the_lease_until_a_second_signal(self):
        shop = self.shop(f"lease={SHORT_LEASE}")
        for gives_up in False, True:
            for name in "notes", "log":
                self.write(name, "")
            job, worker = shop.gated.enqueue(), self.worker()
            self.await_note("began")
            self.server.kill()
            self.server.wait()
            worker.terminate()
            self.write("gate", "")
            self.await_log("another signal drops them")
            if gives_up:
                self.stop(worker)
                self.await_log(f"whatever their results here: {job.id}")
            else:
                self.server = self.serve()
                self.assertEqual(worker.wait(PATIENCE_S), 0)
                self.assertEqual((job.state(), self.notes()["began"]), ("completed", 1))
            os.remove("gate")

    def test_a_worker_stops_while_the_server_is_away(self):
        self.shop()
        worker = self.worker("--status-file", "status")
        until(lambda: self.status() == "ok")
        self.proxy.stop()
        self.stop(worker)

    def test_a_timeout_uses_an_attempt(self):
        shop = self.shop()
        self.worker("--processes", "1")
        self.assertIn("exceeded its timeout", self.failure(shop.hang.enqueue()).error)

    def test_a_job_that_holds_the_gil_keeps_its_lease(self):
        shop = self.shop(f"lease={SHORT_LEASE}")
        self.worker("--processes", "2")
        shop.hold_gil.enqueue(SHORT_LEASE + 2).result(PATIENCE_S)
        self.assertEqual(self.notes()["began"], 1)

    def check_that_it_is_stopped_first(self, task, arguments, options, fault, lock=None):
        """A local worker takes the job over, and fails if the first run still has the lock."""
        job = getattr(self.shop(f"lease={SHORT_LEASE}"), task).using(lock=lock).enqueue(*arguments)
        worker = self.worker(*options)
        self.await_note("began")
        self.write("local.py", f"{IMPORTS}app = App('jobs'){TASKS}"
                               f"app.task(name='shop.{task}')({task}._function)")
        self.python("-m", "varve.tasks", "local", "--no-server")
        fault(worker)
        App("jobs").job(job.id).result(PATIENCE_S)
        self.assertEqual(self.notes()["began"], 2)
        return worker

    def stall(self, _):
        self.proxy.stall()
        self.addCleanup(self.proxy.stop)  # before the worker is asked to stop

    def test_a_process_is_killed_before_its_lease_ends(self):
        self.check_that_it_is_stopped_first("alone", [True], ["--processes", "1"], self.stall)
        self.await_log("was killed, because its lease has ended")

    def test_a_process_does_not_outlive_its_worker(self):
        self.check_that_it_is_stopped_first("alone", [True], ["--processes", "1"],
                                            subprocess.Popen.kill)

    def test_a_process_does_not_outlive_the_lease_of_a_frozen_worker(self):
        def freeze(worker):
            worker.send_signal(signal.SIGSTOP)
            self.addCleanup(worker.send_signal, signal.SIGCONT)

        self.check_that_it_is_stopped_first("alone", [False], ["--processes", "1"], freeze)

    def test_a_thread_with_a_lock_ends_with_its_process_before_its_lease_does(self):
        worker = self.check_that_it_is_stopped_first("alone", [False], [], self.stall, lock="k")
        self.await_log("a job with a lock would outlive its lease")
        self.assertIsNone(worker.poll())  # it has replaced itself

    def test_an_async_job_in_a_thread_is_cancelled_before_its_lease_ends(self):
        self.check_that_it_is_stopped_first("aalone", [], [], self.stall, lock="k")

    def test_an_async_job_on_the_loop_is_cancelled_before_its_lease_ends(self):
        self.check_that_it_is_stopped_first("aalone", [], ["--async-jobs", "2"], self.stall)

    def test_a_worker_refuses_a_server_before_0_9(self):
        self.shop()
        self.stop(self.server)
        old = Peer.__new__(Peer)
        with socket.socket(socket.AF_UNIX) as listener, \
                concurrent.futures.ThreadPoolExecutor(1) as pool:
            listener.bind(self.socket)
            listener.listen()
            listener.settimeout(PATIENCE_S)
            complaint = pool.submit(self.script, "-m", "varve.tasks", "shop", code=1)
            with listener.accept()[0] as old.socket:
                old.receive()
                old.send("hello_ok", serves_tasks=True, offers_tasks=True, takes_heartbeats=True,
                         grants_leases=True)
                self.assertIn("is from Varve 0.8 or earlier", complaint.result())

    @needs("django.tasks")
    def test_django(self):
        self.write("web.py", NOTE + DJANGO.replace("URL", self.proxy.url))
        self.script("-c", "import web; web.double.enqueue(21)")
        self.python("-c", "import web, django.core.management as m; m.call_command('varve_worker')")
        self.await_note("42")


if __name__ == "__main__":
    unittest.main()
