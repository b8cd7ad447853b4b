# SPDX-License-Identifier: MIT OR Apache-2.0
"""The part of database.py that weighs the indexes of `varve feed --app`.

Two databases get the same posts and comments from one server. The peer has dropped those indexes.
The first then gets a million labels, which hide a tenth of its accounts.
"""

import json
import pathlib
import random
import re
import statistics
import subprocess
import time
import timeit
from collections.abc import Callable, Iterator
from typing import Any

from measure import VARVE, Report, scratch_directory

POST, COMMENT = "org.example.post", "org.example.comment"
COMMENTS_PER_POST = 4
INDEXED = ("post_created_at", "comment_created_at", "comment_subject_uri")
# The page is chosen first: without an index, SQLite would otherwise count for every post.
PAGE = """select p.uri, (select count(*) from active_comment c where c.subject_uri = p.uri) n
          from (select uri from active_post order by created_at desc limit 20) p"""
PLAIN_PAGE = "select * from active_post order by created_at desc limit 20"
LABELS = f"""with recursive n (i) as (select 0 union all select i + 1 from n where i < 999999)
             insert into varve_labels (src, uri) select 'app',
             case i % 2 when 0 then 'did:web:u' || (5 * i) || '.example.org'
             else 'at://did:web:u' || (i % 9973) || '.example.org/{POST}/x' || i end from n"""


def write_lexicons(folder: pathlib.Path) -> None:
    folder.mkdir()
    of_post = {"text": {"type": "string"}}
    of_comment = of_post | {"subject": {"type": "string", "format": "at-uri"}}
    for nsid, properties in (POST, of_post), (COMMENT, of_comment):
        record = {"type": "object", "properties": properties}
        main = {"type": "record", "key": "any", "record": record}
        text = json.dumps({"lexicon": 1, "id": nsid, "defs": {"main": main}})
        (folder / f"{nsid}.json").write_text(text)


def events(first: int, end: int) -> Iterator[str]:
    chance = random.Random(first)
    for key in range(first, end):
        created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(1_780_000_000 + key))
        record = {"$type": POST, "text": "varve " * 20, "createdAt": created}
        if key % (COMMENTS_PER_POST + 1):
            post = chance.randrange(0, key, COMMENTS_PER_POST + 1)
            subject = f"at://did:web:u{post % 9973}.example.org/{POST}/{post}"
            record |= {"$type": COMMENT, "subject": subject}
        yield json.dumps({"kind": "create", "did": f"did:web:u{key % 9973}.example.org",
                          "collection": record["$type"], "rkey": str(key), "record": record}) + "\n"


def page_milliseconds(database: Any, server: Any, page: str = PAGE) -> float:
    """The median on one connection, as an application keeps it."""
    if server:
        plans = database.run("analyze;" + f"explain analyze {page};" * 3)
        return statistics.median(map(float, re.findall(r"Execution Time: (\S+)", plans)))
    with database.connect() as connection:
        times = timeit.repeat(lambda: connection.execute(page).fetchall(), number=1, repeat=3)
    return 1000 * statistics.median(times)


def size_bytes(database: Any, server: Any) -> int:
    query = ("select pg_database_size(current_database())" if server else
             "select page_count * page_size from pragma_page_count, pragma_page_size")
    return int(database.rows(query)[0][0])


def measure_page_indexes(report: Report, name: str, records: int, server: Any,
                         new_sqlite: Callable[[pathlib.Path], Any],
                         processor_seconds: Callable[[Any], float]) -> None:
    def run(*words: object, text: str = "") -> None:
        subprocess.run([VARVE, *map(str, words)], input=text, text=True, check=True,
                       capture_output=True)

    with scratch_directory() as scratch:
        work = pathlib.Path(scratch)
        write_lexicons(work / "lexicons")
        databases = [server.database() if server else new_sqlite(work / f"{n}.db") for n in (0, 1)]
        run("init", "--format=jss", work / "source")
        run("append", work / "source", text="".join(events(0, 1)))
        command = [VARVE, "serve", "--listen=127.0.0.1:0", str(work / "source")]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as source:
            try:
                assert source.stdout
                (url,) = re.findall(r"http://[\d.:]+", source.stdout.readline())

                def feed(number: int) -> float:
                    before = processor_seconds(server)
                    run("feed", url, "--app", work / "lexicons", "--from=1", "--catch-up",
                        "--archive", work / f"{number}.archive", "-o", databases[number].target[-1])
                    return processor_seconds(server) - before

                feed(0)
                feed(1)
                databases[1].run("".join(f"drop index varve_page_{one};" for one in INDEXED))
                run("append", work / "source", text="".join(events(1, records)))
                run("seal", work / "source")
                figures = {"processor time": ([feed(0), feed(1)], "s")}
            finally:
                source.terminate()
        figures["size"] = [size_bytes(one, server) / 2**20 for one in databases], "MiB"
        figures["20 posts with their counts"] = [
            page_milliseconds(one, server) for one in databases], "ms"
        databases[0].run(LABELS)
        for figure, page in ("20 posts", PLAIN_PAGE), ("20 posts with their counts", PAGE):
            report.note(f"page indexes, {name}, {figure}, beside a million labels",
                        page_milliseconds(databases[0], server, page), "ms")
    for figure, ((indexed, plain), unit) in figures.items():
        report.note(f"page indexes, {name}, {figure}", indexed, unit)
        report.note(f"page indexes, {name}, {figure}, without them", plain, unit)
        report.note(f"page indexes, {name}, {figure}, with over without", indexed / plain, "times")
