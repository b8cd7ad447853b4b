# SPDX-License-Identifier: MIT OR Apache-2.0
"""The columns for a post's media and labels in each interface, and in the manual's sample."""

import contextlib
import json
import pathlib
import sqlite3
import subprocess
import sys
import unittest

import varve
from query_support import ENGINES, START, VARVE, archive, commit, printed, run, scratch, sql

CID = "bafkreibme22gw2h7y2h7tg2fhqotaqjucnbc24deqo72b6mkl2egezxhvy"
BLOB = {"ref": {"$link": CID}}
ITEMS = [
    {"$type": "g#image", "image": BLOB},
    {"$type": "g#future", "alt": "not an image"},
]
GALLERY = {"$type": "g", "items": ITEMS}
AS_0_3_SAW_IT = commit(0, 0)
WITH_IMAGES = "--columns=seq,text,images"
PROGRESS_OF_0_3 = (
    "_varve.5067425079829536133.1.1.0.3829114696667262622.0."
    "1-0-0-9cfb7281f43f0578-655bdb8ed4000-0-1"
)
POSTS = [
    commit(
        0,
        0,
        embed={"$type": "g", "items": ITEMS},
        labels={"values": [{"val": "nudity"}]},
    ),
    commit(0, 1, embed={"$type": "q", "media": {"video": BLOB, "alt": "a cat"}}),
    commit(0, 2, embed={"items": ITEMS[1:], "video": {"ref": 7}}, labels=[]),
]
COLUMNS = "embed_type,images,image_alts,video,video_alt,labels"
ROWS = [
    ("g", [CID], [""], None, None, ["nudity"]),
    ("q", None, None, CID, "a cat", None),
    (None,) * 6,
]
AS_TEXT = [
    tuple(json.dumps(v) if isinstance(v, list) else v for v in row) for row in ROWS
]


class Media(unittest.TestCase):
    def test_every_interface_has_the_same_values(self):
        path, statement = archive(POSTS), f"select {COLUMNS} from posts"
        rows = varve.open(path).table("posts", columns=COLUMNS.split(","))
        self.assertEqual([tuple(row.values()) for row in rows], ROWS)
        for engine in ENGINES:
            self.assertEqual(sql(path, engine, statement + " order by seq"), AS_TEXT)
        exported, fed = scratch() / "posts.db", scratch() / "posts.db"
        table = "--table=posts", f"--columns=seq,{COLUMNS}"
        run("export", path, *table, "-o", exported)
        command = [VARVE, "serve", path, "--listen=127.0.0.1:0"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
            try:
                url = server.stdout.readline().split()[-1]
                run("feed", url, "--from=1", "--catch-up", *table, "-o", fed)
            finally:
                server.kill()
        for target in exported, fed:
            with contextlib.closing(sqlite3.connect(target)) as database:
                self.assertEqual(
                    database.execute(statement + " order by seq").fetchall(), AS_TEXT
                )

    def test_a_statements_own_names_keep_their_meaning(self):
        query = "select video, labels from posts, (select 1 video, 2 labels) where images notnull"
        for engine in ENGINES:
            self.assertEqual(sql(archive(POSTS), engine, query), [(1, 2)])
            rows = printed(
                "sql",
                "--json",
                "--engine",
                engine,
                archive(POSTS),
                "select *, video_alt from posts",
            )
            self.assertNotIn("video", rows[0])

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_a_dataset_from_before_these_columns_continues(self):
        target = scratch() / "posts"
        options = ("--table=posts", "--partition-by=day", "-o", target)
        run("export", archive([commit(0, 0)]), *options, "--include-hidden")
        next(target.glob("_varve.deletes.*")).unlink()
        (progress,) = target.glob("_varve.[0-9]*")
        progress.rename(target / PROGRESS_OF_0_3)
        run("export", archive([commit(0, 0, text="other"), commit(0, 1)]), *options, code=64)
        done = run("export", archive([commit(0, 0), commit(0, 1)]), *options)
        self.assertIn("added 1 row", done.stderr)

    @unittest.skipUnless("duckdb" in ENGINES, "DuckDB's library is absent")
    def test_a_dataset_from_before_galleries_continues(self):
        options = ("--table=posts", "--partition-by=day", WITH_IMAGES, "-o", scratch() / "posts")
        run("export", archive([AS_0_3_SAW_IT]), *options)
        run("export", archive([commit(0, 0, text="other", embed=GALLERY)]), *options, code=64)
        for count in 2, 3:
            posts = [commit(0, key, embed=GALLERY) for key in range(count)]
            said = run("export", archive(posts), *options).stderr
            self.assertIn("added 1 row", said)
            self.assertEqual("lack the images of galleries" in said, count == 2)
        query = f"select images[1] from read_parquet('{options[-1]}/*/*.parquet') order by seq"
        rows = sql(archive(posts), "duckdb", "--allow-read", options[-1], query)
        self.assertEqual(rows, [(None,), (CID,), (CID,)])

    def test_a_partial_export_from_before_galleries_starts_again(self):
        def segments(first):
            path = scratch() / "feed"
            run("init", "--format=jss", path)
            for post in first, commit(0, 1), commit(0, 2):
                run("append", path, text=json.dumps(post | {"witnessed_at": START}) + "\n")
                run("seal", path)
            return path

        target = scratch() / "posts.csv"
        options = ("--table=posts_log", WITH_IMAGES, "--resume", "-o", target)
        with_gap = segments(AS_0_3_SAW_IT)
        (with_gap / "seg_0000000001.jss").unlink()
        run("export", with_gap, *options, code=2)
        run("export", segments(commit(0, 0, text="other", embed=GALLERY)), *options, code=64)
        done = run("export", segments(commit(0, 0, embed=GALLERY)), *options)
        self.assertIn("starts again", done.stderr)
        rows = target.read_text().splitlines()[1:]
        self.assertEqual([CID in row for row in rows], [True, False, False])

    def test_the_sample_is_varied_and_its_resync_survives_a_stream(self):
        sample, copy = scratch() / "sample", scratch() / "copy"
        script = pathlib.Path(__file__).resolve().parents[2] / "oracle/make_jss.py"
        subprocess.check_output(
            [sys.executable, "-B", script, "--out", sample, "--varied"]
        )
        counts = "count(images ->> 4), count(video), count(labels), sum(text like '%Москва%')"
        self.assertNotIn(0, sql(sample, "sqlite", f"select {counts} from posts")[0])
        run("init", "--format=jss", copy)
        run("append", copy, text=run("cat", sample, "--as=v2").stdout)
        self.assertEqual(len(printed("cat", copy, "--kind=create_resync")), 5)


if __name__ == "__main__":
    unittest.main()
