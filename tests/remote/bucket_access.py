#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Profiles, regions, labels and permissions, against a bucket on loopback that checks signatures.

bucket_access.py VARVE [unittest arguments]
"""

import gzip
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.parse

SECRETS = {"first": "s/1+", "second": "s/2+"}
TOKEN = "a+b/c=="


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def answer(self, status, body, **headers):
        self.send_response(status)
        for name, value in (headers | {"Content_Length": len(body)}).items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(body)

    def refuse(self, status, code, **headers):
        self.answer(status, f"<Error><Code>{code}</Code></Error>".encode(), **headers)

    def signature(self, secret, scope, names):
        url = urllib.parse.urlsplit(self.path)
        query = sorted(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        request = [
            self.command,
            url.path,
            urllib.parse.urlencode(query, quote_via=urllib.parse.quote),
        ]
        request += [f"{name}:{self.headers[name]}" for name in names.split(";")]
        request += ["", names, self.headers["x-amz-content-sha256"]]
        digest = hashlib.sha256("\n".join(request).encode()).hexdigest()
        key = f"AWS4{secret}".encode()
        text = f"AWS4-HMAC-SHA256\n{self.headers['x-amz-date']}\n{scope}\n{digest}"
        for part in (*scope.split("/"), text):
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex()

    def do_GET(self):
        bucket = self.server
        pattern = r"Credential=(\w+)/(\S+), SignedHeaders=(\S+), Signature=(\w+)"
        if signed := re.search(pattern, self.headers.get("Authorization", "")):
            key, scope, names, signature = signed.groups()
            bucket.keys.append((key, self.headers["x-amz-security-token"]))
            if scope.split("/")[1] != bucket.region:
                return self.refuse(400, "Malformed", x_amz_bucket_region=bucket.region)
            if key not in SECRETS or signature != self.signature(SECRETS[key], scope, names):
                return self.refuse(403, "SignatureDoesNotMatch")
        elif not bucket.public:
            return self.refuse(403, "AccessDenied")
        if bucket.failing:
            return self.refuse(500, "InternalError")
        url = urllib.parse.urlsplit(self.path)
        file = bucket.root / urllib.parse.unquote(url.path).removeprefix("/logs").lstrip("/")
        if file.is_file():
            body = file.read_bytes()
            body = gzip.compress(body) if bucket.encoding == "gzip" else body
            return self.answer(200, body, Content_Encoding=bucket.encoding)
        if not bucket.listable:
            return self.refuse(403, "AccessDenied")
        if not url.query:
            return self.refuse(404, "NoSuchKey")
        return self.list(dict(urllib.parse.parse_qsl(url.query)))

    def list(self, query):
        """One entry per page, with tokens that some releases of libcurl sign wrongly."""
        folder = self.server.root / query.get("prefix", "")
        entries = sorted(folder.iterdir()) if folder.is_dir() else []
        page = int(query.get("continuation-token", "0").removeprefix(TOKEN))
        text = ""
        for entry in entries[page : page + 1]:
            key = entry.relative_to(self.server.root)
            size = entry.stat().st_size
            text += (
                f"<CommonPrefixes><Prefix>{key}/</Prefix></CommonPrefixes>"
                if entry.is_dir()
                else f"<Contents><Key>{key}</Key><Size>{size}</Size></Contents>"
            )
        if page + 1 < len(entries):
            text += "<IsTruncated>true</IsTruncated>"
            text += f"<NextContinuationToken>{TOKEN}{page + 1}</NextContinuationToken>"
        self.answer(200, f"<ListBucketResult>{text}</ListBucketResult>".encode())


class BucketAccess(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / ".aws").mkdir()
        bucket = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        vars(bucket).update(root=self.home / "logs", region="us-east-1", encoding="identity")
        vars(bucket).update(public=False, listable=True, failing=False, keys=[])
        threading.Thread(target=bucket.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(bucket.shutdown)
        self.bucket, self.url = bucket, f"http://127.0.0.1:{bucket.server_port}"
        bucket.root.mkdir()
        for name in ("tay", "kladde"):
            self.varve("init", "--format", name, bucket.root / name)

    def varve(self, *words, code=0, **variables):
        variables |= {"HOME": self.home, "AWS_ENDPOINT_URL": self.url, "PATH": os.defpath}
        done = subprocess.run(
            [VARVE, *words], env=variables, capture_output=True, text=True, check=False
        )
        self.assertEqual(done.returncode, code, done.stderr)
        for secret in SECRETS.values():
            self.assertNotIn(secret, done.stderr)
        return done.stderr

    def verify(self, store="tay", **variables):
        return self.varve("verify", f"s3://logs/{store}", **variables)

    def keys_used(self, **variables):
        self.bucket.keys.clear()
        self.verify(**variables)
        return set(self.bucket.keys)

    def write(self, name, text):
        (self.home / ".aws" / name).write_text(text, encoding="utf-8")

    def default_key(self, secret=SECRETS["first"]):
        self.write(
            "credentials", f"[default]\naws_access_key_id=first\naws_secret_access_key={secret}"
        )

    def test_a_quoted_profile_with_the_older_name_of_the_token(self):
        self.write(
            "config",
            f'[profile "my lake"]\naws_access_key_id = first\n'
            f"aws_secret_access_key = {SECRETS['first']}\naws_security_token = {TOKEN}\n",
        )
        self.assertEqual(self.keys_used(AWS_PROFILE="my lake"), {("first", TOKEN)})

    def test_the_number_of_attempts_is_followed(self):
        self.default_key()
        self.bucket.failing = True
        self.verify(code=74, AWS_MAX_ATTEMPTS="2")
        self.assertEqual(len(self.bucket.keys), 2)
        self.assertIn("positive", self.verify(code=64, AWS_MAX_ATTEMPTS="many"))

    def test_variables_win_over_a_named_profile_and_that_over_the_default(self):
        self.default_key()
        self.write(
            "config",
            "\ufeff# a comment\r\n[profile  lake ]\r\ns3 =\r\n  aws_access_key_id = nested\r\n"
            f"aws_access_key_id: second\r\naws_secret_access_key = {SECRETS['second']}\r\n"
            f"aws_session_token = {TOKEN}\r\n[profile other]\r\naws_access_key_id = other\r\n",
        )
        self.assertEqual(self.keys_used(), {("first", None)})
        self.assertEqual(self.keys_used(AWS_PROFILE="lake"), {("second", TOKEN)})
        key = {"AWS_ACCESS_KEY_ID": "first", "AWS_SECRET_ACCESS_KEY": SECRETS["first"]}
        self.assertEqual(self.keys_used(AWS_PROFILE="lake", **key), {("first", None)})
        self.assertIn("'absent'", self.verify(code=64, AWS_PROFILE="absent"))
        moved = {"AWS_CONFIG_FILE": "~/moved"}
        self.assertIn("~/moved", self.verify(code=64, AWS_PROFILE="lake", **moved))

    def test_a_credential_process_runs_again_when_its_key_expires(self):
        for name, expires in (
            ("first", "2001-01-01T00:00:00Z"),
            ("second", "2999-01-01T00:00:00Z"),
        ):
            key = {"AccessKeyId": name, "SecretAccessKey": SECRETS[name], "Expiration": expires}
            self.write(name, json.dumps(key | {"Version": 1, "SessionToken": name}))
        command = "cd ~/.aws && echo >> runs && cat first && cp second first"
        self.write("config", f"[profile lake]\ncredential_process = {command}\n")
        self.assertEqual(self.keys_used(AWS_PROFILE="lake"), {("first",) * 2, ("second",) * 2})
        self.assertLess(len((self.home / ".aws/runs").read_text()), len(self.bucket.keys))
        for command in ("false", f"echo {SECRETS['first']}"):
            self.write("config", f"[profile lake]\ncredential_process = {command}\n")
            self.assertIn("credential_process", self.verify(code=77, AWS_PROFILE="lake"))

    def test_one_command_runs_a_credential_process_once(self):
        key = {"Version": 1, "AccessKeyId": "first", "SecretAccessKey": SECRETS["first"]}
        self.write("key", json.dumps(key))
        self.write("config", "[default]\ncredential_process = cd ~/.aws; echo >> runs; cat key\n")
        self.varve("diff", "s3://logs/tay", "s3://logs/tay")
        self.assertEqual((self.home / ".aws/runs").read_text(), "\n")

    def test_a_public_bucket_stays_readable_with_an_unusable_default_profile(self):
        self.default_key("stale")
        self.assertIn("SignatureDoesNotMatch", self.verify(code=77))
        self.bucket.public = True
        self.verify()
        self.verify(code=77, AWS_PROFILE="default")
        self.write("config", "[default]\nrole_arn = arn\n")
        self.assertEqual(self.keys_used(), set())
        self.assertIn("export-credentials", self.verify(code=64, AWS_PROFILE="default"))

    def test_a_refusal_says_why_the_request_was_unsigned(self):
        for setting, cause in (
            ("", "no credentials were found"),
            ("sso_session = work", "export-credentials --profile default"),
            ("credential_process = false", "credential_process of the AWS profile failed"),
        ):
            self.write("config", f"[default]\n{setting}\n")
            message = self.verify(code=77)
            self.assertIn(cause, message)
            self.assertNotIn("ListBucket", message)

    def test_the_region_is_followed(self):
        self.default_key()
        self.bucket.region = "eu-north-1"
        self.verify()

    def test_a_label_is_ignored_and_a_compression_is_decoded(self):
        self.bucket.public = True
        for self.bucket.encoding in ("aws-chunked", "gzip"):
            self.verify()
            self.varve("verify", f"{self.url}/logs/kladde?presigned")

    def test_without_the_right_to_list_only_a_file_is_read(self):
        self.default_key()
        self.bucket.listable = False
        self.verify("kladde")
        self.assertIn("s3:ListBucket", self.verify(code=77))


if __name__ == "__main__":
    VARVE = os.path.abspath(sys.argv.pop(1))
    unittest.main()
