#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Every status of the archive's services, their conditions and ranges, as curl sees them. Says so
and ends with 77 where curl is absent.

    curl.py VARVE"""
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ORACLE = pathlib.Path(__file__).resolve().parent.parent / "oracle"
LIST = "listSegments"
SEGMENT = "getSegment?name=seg_0000000000.jss"
BLOCK = "getBlock?segment=seg_0000000000.jss&blockIndex="
PLAN = "planSnapshot"
# Options of curl, the call, the status, and what head or body have. ETAG, TIME and SIZE are those
# of the segment, BIG is a file of more than 2 MiB.
CASES = [
    ("", LIST, 200, '"name":"seg_0000000000.jss"'),
    ("", LIST + "?limit=0", 400, '"error":"InvalidRequest"'),
    ("-X DELETE", LIST, 405, '"error":"MethodNotAllowed"'),
    ("-I", LIST, 200, "content-type: application/json"),
    ("", "getSegment?name=seg_1.jss", 400, '"error":"InvalidRequest"'),
    ("", "getSegment?name=seg_0000000007.jss", 404, '"error":"SegmentNotFound"'),
    ("", "getSegment?name=seg_0000000003.jss", 404, '"error":"SegmentNotFound"'),  # not sealed
    ("", SEGMENT, 200, "content-length: SIZE"),
    ("-r 0-9", SEGMENT, 206, "content-range: bytes 0-9/SIZE"),
    ("-r -10", SEGMENT, 206, "content-length: 10"),
    ("-r 0-9,20-29", SEGMENT, 206, "multipart/byteranges"),
    ("-r SIZE-", SEGMENT, 416, "content-range: bytes */SIZE"),
    ("-C 100", SEGMENT, 206, "content-range: bytes 100-"),
    ("-H If-None-Match:ETAG", SEGMENT, 304, "etag: ETAG"),
    ('-H If-None-Match:"other"', SEGMENT, 200, "etag: ETAG"),
    ("-H If-None-Match:*", SEGMENT, 304, "etag: ETAG"),
    ("-z TIME", SEGMENT, 304, "last-modified: "),
    ('-z TIME -H If-None-Match:"other"', SEGMENT, 200, "accept-ranges: bytes"),
    ("-r 0-9 -H If-Range:ETAG", SEGMENT, 206, "content-length: 10"),
    ('-r 0-9 -H If-Range:"other"', SEGMENT, 200, "content-length: SIZE"),
    ("", BLOCK + "0", 200, "cache-control: public, no-cache"),
    ("-r 0-3", BLOCK + "0", 206, "content-length: 4"),
    ("-H If-None-Match:BLOCK-ETAG", BLOCK + "0", 304, "etag: BLOCK-ETAG"),
    ("", BLOCK + "99999", 404, '"error":"BlockNotFound"'),
    ("", BLOCK + "-1", 400, '"error":"InvalidRequest"'),
    ("-d {}", PLAN, 200, '"sealedTipSeq":'),
    ("-d {", PLAN, 400, '"error":"InvalidRequest"'),
    ("--data-binary @BIG", PLAN, 413, '"error":"TooLarge"'),
    ("", PLAN, 405, "allow: POST"),
    ("", "getSomething", 501, '"error":"MethodNotImplemented"'),
    ("", "getZstdDictionary?id=7", 404, '"error":"DictionaryNotFound"'),
    ("-H Host:elsewhere.example", LIST, 421, ""),
]
# Once the header of the segment is hurt: a list without it would look whole.
HURT = [(options, call, 500, '"error":"InternalServerError"')
        for options, call in (("", LIST), ("-d {}", PLAN), ("", SEGMENT))]


def curl(url, options):
    """The status, and head and body as text."""
    run = subprocess.run(["curl", "-s", "-i", *options, url], capture_output=True, check=False)
    text = run.stdout.decode(errors="replace")
    return int(re.findall(r"^HTTP/1\.1 (\d+)", text, re.M)[-1]) if text else 0, text


def check(url, cases, facts):
    failed = 0
    for options, call, status, wanted in cases:
        words = options.split()
        for name, value in facts.items():
            words = [word.replace(name, value) for word in words]
            wanted = wanted.replace(name, value)
        got, text = curl(url + call, words)
        if got != status or wanted.lower() not in text.lower():
            failed += 1
            print(f"failed: curl {words} {call}: {status} {wanted}\n{text[:400]}\n")
    return failed


def main():
    if shutil.which("curl") is None:
        print("skipped: the services are tested with curl, which is absent")
        sys.exit(77)
    scratch = pathlib.Path(tempfile.mkdtemp())
    archive, big = scratch / "archive", scratch / "big"
    subprocess.run([sys.executable, str(ORACLE / "make_jss.py"), "--out", str(archive),
                    "--segments", "3", "--active-tail", "--events", "900", "--seed", "2"],
                   check=True, stdout=subprocess.DEVNULL)
    big.write_bytes(b" " * ((2 << 20) + 1))
    with subprocess.Popen([sys.argv[1], "serve", "--listen", "127.0.0.1:0", str(archive)],
                          stdout=subprocess.PIPE, text=True) as server:
        try:
            home = re.search(r"http://[\d.:]+", server.stdout.readline())[0]
            url = f"{home}/xrpc/network.bsky.jetstream."
            while curl(url + LIST, [])[0] == 503:  # it has just begun
                pass
            head = curl(url + SEGMENT, [])[1]
            etag = re.search(r'^etag: "(\w+)"', head, re.M | re.I)[1]
            time = re.search(r"^last-modified: (.*?)\r", head, re.M | re.I)[1]
            facts = {"BLOCK-ETAG": f'"{etag}:0"', "ETAG": f'"{etag}"', "TIME": time,
                     "BIG": str(big),
                     "SIZE": str((archive / "seg_0000000000.jss").stat().st_size)}
            failed = check(url, CASES, facts)
            with open(archive / "seg_0000000000.jss", "r+b") as segment:
                segment.seek(60)
                segment.write(b"\xff" * 8)
            (archive / "touched").touch()  # a change that the directory shows
            failed += check(url, HURT, facts)
        finally:
            server.terminate()
            shutil.rmtree(scratch)
    print(f"{len(CASES) + len(HURT)} cases, {failed} failed")
    sys.exit(failed != 0)


main()
