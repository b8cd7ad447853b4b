# SPDX-License-Identifier: MIT OR Apache-2.0
"""The built-in tables against the lexicons of the package @atproto/api.

A record is generated for every variant of every union. Each text and blob in it names its own
place, so a row shows which field has reached which column.
"""

import base64
import hashlib
import json
import pathlib
import subprocess
import unittest

from query_support import ENGINES, archive, commit, printed, run

PACKAGES = pathlib.Path(__file__).resolve().parents[3] / "build/lexicons"
TABLES = {
    "posts": "app.bsky.feed.post",
    "likes": "app.bsky.feed.like",
    "reposts": "app.bsky.feed.repost",
    "follows": "app.bsky.graph.follow",
    "blocks": "app.bsky.graph.block",
    "profiles": "app.bsky.actor.profile",
}
# Which field of a variant fills which column, in any union. List one that is left out with {}.
VARIANTS = {
    "app.bsky.richtext.facet#mention": {"mentions": "did"},
    "app.bsky.richtext.facet#link": {"links": "uri"},
    "app.bsky.richtext.facet#tag": {"tags": "tag"},
    "app.bsky.embed.images": {"images": "images/image", "image_alts": "images/alt"},
    "app.bsky.embed.gallery": {},  # it has only its items
    "app.bsky.embed.gallery#image": {"images": "image", "image_alts": "alt"},
    "app.bsky.embed.video": {"video": "video", "video_alt": "alt"},
    "app.bsky.embed.external": {"links": "external/uri"},
    "app.bsky.embed.record": {"quoted_uri": "record/uri"},
    "app.bsky.embed.recordWithMedia": {"quoted_uri": "record/record/uri"},
    "com.atproto.label.defs#selfLabels": {"labels": "values/val"},
}


class Generator:
    def __init__(self):
        script = "import('@atproto/api').then(api => console.log(JSON.stringify(api.schemas)))"
        documents = json.loads(
            subprocess.check_output(["node", "-e", script], cwd=PACKAGES)
        )
        self.definitions = {
            self.name(f"{document['id']}#{key}"): node
            for document in documents
            for key, node in document["defs"].items()
        }
        self.places = {}  # by generated text or CID

    @staticmethod
    def name(reference):
        return reference.removeprefix("lex:").removesuffix("#main")

    def values(self, node, place):
        """Yields (the variants chosen, from the outside in; a value of the node)."""
        kind = node["type"]
        if kind == "ref":
            yield from self.values(self.definitions[self.name(node["ref"])], place)
        elif kind == "union":
            for name in map(self.name, node["refs"]):
                for inner, value in self.values(self.definitions[name], name):
                    yield (name, *inner), value | {"$type": name}
        elif kind == "array":
            yield from (
                (chosen, [value]) for chosen, value in self.values(node["items"], place)
            )
        elif kind == "object":
            members = [
                (chosen, key, value)
                for key, member in node["properties"].items()
                for chosen, value in self.values(member, f"{place}/{key}")
            ]
            plain = {key: value for chosen, key, value in members if not chosen}
            varied = [
                (chosen, plain | {key: value})
                for chosen, key, value in members
                if chosen
            ]
            yield from varied or [((), plain)]
        elif kind in ("string", "blob"):
            digest = b"\x01\x55\x12\x20" + hashlib.sha256(place.encode()).digest()
            cid = "b" + base64.b32encode(digest).decode().lower().rstrip("=")
            self.places[cid] = place
            blob = {
                "$type": "blob",
                "ref": {"$link": cid},
                "mimeType": "a/b",
                "size": 1,
            }
            yield (), cid if kind == "string" else blob


def rows_of(table, records, engine):
    path = archive(
        [commit(0, n, TABLES[table]) | {"record": r} for n, r in enumerate(records)]
    )
    refusal = run("export", path, "--table", table, "--to=csv", "--columns=?", code=64).stderr
    columns = set(refusal.partition("(available: ")[2].rstrip(")\n").split(", ")) - {"record"}
    statement = f"select {', '.join(columns)} from {table} order by seq"
    return printed("sql", "--json", "--engine", engine, path, statement)


class Unions(unittest.TestCase):
    def test_every_variant_fills_its_columns_and_no_other(self):
        generator, met = Generator(), set()
        for table, collection in TABLES.items():
            cases = list(
                generator.values(generator.definitions[collection]["record"], "")
            )
            met.update(name for chosen, _ in cases for name in chosen)
            self.assertEqual(
                met - set(VARIANTS), set(), "neither handled nor listed as left out"
            )
            for engine in ENGINES:
                rows = rows_of(table, [record for _, record in cases], engine)
                for (chosen, record), row in zip(cases, rows, strict=True):
                    found = {
                        (column, place)
                        for column, value in row.items()
                        for cid, place in generator.places.items()
                        if cid in str(value) and not place.startswith("/")
                    }
                    wanted = {
                        (column, f"{name}/{field}")
                        for name in chosen
                        for column, field in VARIANTS[name].items()
                    }
                    self.assertEqual(found, wanted, (engine, chosen))
                    self.assertEqual(
                        row.get("embed_type"), record.get("embed", {}).get("$type")
                    )
        self.assertEqual(met, set(VARIANTS))


if __name__ == "__main__":
    unittest.main()
