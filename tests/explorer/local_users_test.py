# SPDX-License-Identifier: MIT OR Apache-2.0
"""Which users of this machine the explorer and `job serve --http` answer on a port."""

import http.client
import json
import os
import pwd
import re
import signal
import socket
import struct
import subprocess
import tempfile
import unittest
import urllib.parse
from pathlib import Path

VARVE = os.environ.get("VARVE", "varve")
PATIENCE_S = 120
OWNER, STRANGER = 60_001, 60_002  # the user database has neither
MEMBER = pwd.getpwnam("nobody")
SECRET = "example-token"
JOB = json.dumps({"task": "add"})


def connect(url, user):
    """A socket belongs to the user who creates it."""
    address = urllib.parse.urlsplit(url)
    os.seteuid(user)
    try:
        client = socket.socket(socket.AF_INET6 if ":" in address.hostname else socket.AF_INET)
    finally:
        os.seteuid(0)
    client.settimeout(PATIENCE_S)
    client.connect((address.hostname, address.port))
    return client


def ask(url, user, path, body=None, **headers):
    """The status and the text of the answer."""
    connection = http.client.HTTPConnection(urllib.parse.urlsplit(url).netloc)
    connection.sock = connect(url, user)
    try:
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request("POST" if body else "GET", path, body,
                           {"Content-Type": "application/json", **headers})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


@unittest.skipUnless(os.geteuid() == 0, "needs root, to become other users")
class LocalUsers(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.work.chmod(0o755)
        self.store = self.work / "jobs"
        self.run_here(VARVE, "init", "--as", "queue", "jobs")
        self.run_here(VARVE, "job", "add", "jobs", "--worker", "w", "--args", f'{{"t":"{SECRET}"}}')
        self.run_here("chown", "-R", f"{OWNER}:{MEMBER.pw_gid}", "jobs")

    def run_here(self, *command):
        return subprocess.run(command, cwd=self.work, check=True, capture_output=True, text=True,
                              timeout=PATIENCE_S).stdout

    def start(self, *words, prefix=()):
        """Returns the server's address."""
        self.server = self.enterContext(subprocess.Popen(
            [*prefix, VARVE, *words], cwd=self.work, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL, text=True))
        self.addCleanup(self.server.kill)
        return re.search(r'http://[^\s"]+', self.server.stdout.readline())[0]

    def explore(self, *words, listen="127.0.0.1:0", **how):
        return self.start("serve", "--listen", listen, *(words or ["jobs"]), **how)

    def admitted(self, url, path="/api/stores", body=None):
        statuses = {user: ask(url, user, path, body)[0]
                    for user in (0, OWNER, MEMBER.pw_uid, STRANGER)}
        self.assertLessEqual(set(statuses.values()), {200, 201, 403})
        return [user for user, status in statuses.items() if status != 403]

    def test_the_explorer_follows_the_permissions_of_the_store(self):
        url = self.explore()
        self.assertEqual(self.admitted(url), [0, OWNER])
        self.store.chmod(0o755)  # as `mkdir` makes it; the files are still private
        self.assertEqual(self.admitted(url), [0, OWNER])
        self.run_here("chmod", "-R", "g+rX", "jobs")
        self.assertEqual(self.admitted(url), [0, OWNER, MEMBER.pw_uid])
        self.run_here("chmod", "-R", "o+rX", "jobs")
        self.assertEqual(self.admitted(url), [0, OWNER, MEMBER.pw_uid, STRANGER])
        self.run_here("chmod", "-R", "g=", "jobs")
        self.assertEqual(self.admitted(url), [0, OWNER, STRANGER])
        self.work.chmod(0o700)
        self.assertEqual(self.admitted(url), [0])

    def test_an_access_list_counts(self):
        url, no_id = self.explore(), 2**32 - 1
        # What `setfacl -m u:STRANGER:rx` stores: the owner, that user, the group, a mask, others.
        entries = [(1, 7, no_id), (2, 5, STRANGER), (4, 0, no_id), (16, 5, no_id), (32, 0, no_id)]
        value = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)
        try:
            for path in self.store, *self.store.rglob("*"):
                os.setxattr(path, "system.posix_acl_access", value)
        except OSError:
            self.skipTest("needs a file system with access control lists")
        self.assertEqual(self.admitted(url), [0, OWNER, STRANGER])

    def test_a_refusal_says_what_to_do_and_the_monitors_stay_open(self):
        url = self.explore()
        for path in "/", "/explorer/explorer.css", "/api/jobs/jobs", "/api/jobs/records":
            status, text = ask(url, STRANGER, path)
            self.assertEqual(status, 403)
            self.assertRegex(text, f"user {STRANGER} cannot.*--allow-host")
        for path in "/healthz", "/metrics":
            self.assertEqual(ask(url, STRANGER, path)[0], 200)

    def test_an_archive_keeps_its_endpoints_and_streams_open(self):
        self.run_here(VARVE, "init", "--format", "jss", "archive")
        url = self.explore("archive")
        self.assertEqual(self.admitted(url), [0])
        self.assertEqual(ask(url, STRANGER, "/xrpc/network.bsky.jetstream.listSegments")[0], 200)
        self.assertEqual(ask(url, STRANGER, "/subscribe", Upgrade="websocket", Connection="Upgrade",
                             Sec_WebSocket_Version="13", Sec_WebSocket_Key="A" * 22 + "==")[0], 101)

    def test_every_store_and_every_secret_of_the_server_must_be_readable(self):
        self.run_here(VARVE, "init", "--format", "kladde", "notes")
        url = self.explore("jobs", "notes")
        self.assertEqual(self.admitted(url), [0])
        (self.work / "notes").chmod(0o644)
        self.assertEqual(self.admitted(url), [0, OWNER])
        self.run_here(VARVE, "init", "--format", "arena", "tenant")
        self.run_here("chown", "-R", str(OWNER), "tenant")
        (self.work / "key").touch(0o600)
        (self.work / "key").write_bytes(bytes(32))
        url = self.explore("tenant", "--key-file", "key")
        self.assertEqual(self.admitted(url), [0])
        os.chown(self.work / "key", OWNER, OWNER)
        self.assertEqual(self.admitted(url), [0, OWNER])

    def test_a_host_name_or_a_key_shares_it(self):
        url = self.explore("jobs", "--allow-host", "example.org")
        self.assertEqual(ask(url, STRANGER, "/api/stores", X_Forwarded_For="192.0.2.1")[0], 200)
        (self.work / "key").write_text("example-key")
        url = self.explore("jobs", "--bearer-key-file", "key")
        self.assertEqual(ask(url, STRANGER, "/", Authorization="Bearer example-key")[0], 200)

    def test_an_address_beyond_loopback_shares_it(self):
        url = self.explore(listen="0.0.0.0:0").replace("0.0.0.0", "127.0.0.1")
        self.assertEqual(ask(url, STRANGER, "/api/stores")[0], 200)

    def test_a_proxy_does_not_lend_its_user_to_its_clients(self):
        status, text = ask(self.explore(), 0, "/", X_Forwarded_For="192.0.2.1")
        self.assertEqual(status, 403)
        self.assertRegex(text, "proxy.*--allow-host")

    def test_ipv6(self):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            self.skipTest("needs IPv6 on loopback")
        self.assertEqual(self.admitted(self.explore(listen="[::1]:0")), [0, OWNER])
        mapped = self.explore().replace("127.0.0.1", "[::ffff:127.0.0.1]")
        self.assertEqual(self.admitted(mapped), [0, OWNER])

    def test_a_user_without_an_id_in_the_servers_container_is_refused(self):
        container = ["unshare", f"--map-user={MEMBER.pw_uid}"]  # the id that stands for all of them
        if subprocess.run([*container, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("needs user namespaces")
        self.run_here("chown", "-R", "0:0", "jobs")
        status, text = ask(self.explore(prefix=container), STRANGER, "/")
        self.assertEqual(status, 403)
        self.assertIn("cannot determine which user", text)

    def serve_jobs(self, *options):
        return self.start("job", "serve", "jobs", "--socket", "jobs.sock", "--http", "127.0.0.1:0",
                          "--json", *options)

    def test_jobs_need_the_right_to_write(self):
        url = self.serve_jobs()
        self.run_here("chmod", "-R", "go+rX", "jobs")
        self.assertEqual(self.admitted(url, "/jobs", JOB), [0, OWNER])
        self.run_here("chmod", "-R", "g+w", "jobs")
        self.assertEqual(self.admitted(url, "/jobs", JOB), [0, OWNER, MEMBER.pw_uid])
        error = json.loads(ask(url, STRANGER, "/jobs", JOB)[1])["error"]
        self.assertEqual(error["code"], "forbidden")
        self.assertIn("--socket-mode 660", error["message"])

    def test_the_group_of_the_job_socket_is_admitted(self):
        url = self.serve_jobs("--socket-mode", "660")
        os.chown(self.work / "jobs.sock", -1, MEMBER.pw_gid)
        self.assertEqual(self.admitted(url, "/jobs", JOB), [0, OWNER, MEMBER.pw_uid])

    def test_a_client_that_has_hung_up_does_not_pass_for_root(self):
        url = self.serve_jobs()
        request = ("POST /jobs HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                   f"Content-Length: {len(JOB)}\r\n\r\n{JOB}").encode()
        self.server.send_signal(signal.SIGSTOP)
        for _ in range(5):
            with connect(url, STRANGER) as client:
                client.sendall(request)
        self.server.send_signal(signal.SIGCONT)
        self.assertEqual(ask(url, OWNER, "/jobs", JOB)[0], 201)
        self.server.terminate()
        self.server.wait(PATIENCE_S)
        self.assertEqual(self.run_here(VARVE, "state", "jobs").count('"add"'), 1)


if __name__ == "__main__":
    unittest.main()
