# SPDX-License-Identifier: MIT OR Apache-2.0
"""The column `invalid` against the package @atproto/lexicon, on the lexicons of real applications.

Varve must accept a record exactly if release 0.6 or release 0.7 of the package does.
"""

import collections
import copy
import csv
import json
import os
import pathlib
import random
import subprocess
import unittest

from query_support import run, scratch

ROOT = pathlib.Path(__file__).resolve().parents[3]
SHARED = os.environ.get("VARVE_SHARED_DIR", ROOT.parent / "shared")
SAMPLES = pathlib.Path(SHARED, "samples/lexicons")
SEED = int(os.environ.get("VARVE_LEXICON_SEED", "1"))
JUDGE = """
const { documents, records } = JSON.parse(require("node:fs").readFileSync(0, "utf8"));
Promise.all(["lexicon-0.6", "lexicon-0.7"].map(async (name) => {
  const { Lexicons, jsonToLex } = await import(name);
  const lexicons = new Lexicons(structuredClone(documents));
  return records.map(([type, record]) => {
    try { lexicons.assertValidRecord(type, jsonToLex(record)); return null; }
    catch (error) { return error.message; }
  });
})).then((verdicts) => console.log(JSON.stringify(verdicts)));
"""
# With their NSIDs, `export` would choose the built-in tables.
TABLES = {"app.bsky.feed.post": "post", "app.bsky.graph.follow": "follow",
          "app.bsky.actor.profile": "profile"}
TID, DID = "3kznmn7xqxl22", "did:plc:ewvi7nxzyoun6zhxrhs64oiz"
CID = "bafyreiclp443lavogvhj3d2ob2cxbfuscni2k5jk7bebjzg7khl3esabwq"
BLOB = {"$type": "blob", "ref": {"$link": CID}, "mimeType": "text/x-odd", "size": 10**10}
OLD_BLOB = {"cid": CID, "mimeType": "image/png"}
# The first of each format is valid.
FORMATS = {
    "datetime": [f"{day}T{time}{zone}" for day in ("2026-07-04", "2023-02-30", "20260704")
                 for time in ("12:30:45.123", "23:59:60", "12:30", "123045", "01:02:03.0123456789")
                 for zone in ("Z", "", "+05:45", "-00:00", "+0100", "+01", "-23:59", "z")]
    + ["2026-07-04", "2026-07-04 12:30:45Z", "2024-02-29T00:00:00", "2026-13-01T00:00:00Z",
       "2026-07-04T24:00:00Z", "2026-07-04T12:30:45.Z", "2026/07/04T12:30:45,5Z"],
    "at-uri": [f"at://{who}{path}" for who in (DID, "ada.example.org", "ada", "")
               for path in (f"/org.example.post/{TID}", "", "/", "/org.example.post", "/post/1",
                            "/org.example.post/a/", "/org.example.post/a/b", "//", "?a=b", "#/a",
                            "#a", "/org.example.post/a%20b", "/org.example.post/a b")]
    + [f"at:space/{who}/org.example.club{path}" for who in (DID, "ada.example.org")
       for path in ("/main", "", "/..", "/main/", "/main?a", "/main#/a%C3%A9", "/main#/%C3",
                    f"/main/{DID}", f"/main/{DID}/org.example.post/{TID}", f"/main/{DID}/post/1")],
    "space-ref": [f"at:space/{DID}/org.example.club/main", "at:space/nobody"],
    "uri": ["https://example.org/a?b#c", "mailto:a@example.org", "file:///a", "a+b://c", "a_b:c",
            "1a:b", "https://", "example.org", "https://example.org/a b", "https://例え.jp", ":a"],
    "did": [DID, "did:web:example.org%3A80", "did:PLC:a", "did:plc:", "did:a:b:", "did:a:b#c"],
    "handle": ["ada.example.org", "A.B", "a.1b", "1.b-c", "-a.b", "a..b", "a", "a_b.c",
               "a" * 63 + ".org", "a" * 64 + ".org"],
    "at-identifier": [DID, "ada.example.org", "did:ada", "ada"],
    "nsid": ["org.example.post", "a.b", "a.1.c", "a.b.1c", "a.b.c-d", "1.b.c", "a.b.*"],
    "cid": [CID, CID[:-4], CID.upper(), "QmbWqxBEKC3P8tqsKc98xmWNzrzDtRLMiMPL8wBuTGsMnR", "b"],
    "language": ["en", "pt-BR", "zh-Hant-TW", "zh-yue-HK", "es-419", "de-CH-1901", "i-klingon",
                 "en-GB-oed", "sgn-BE-FR", "x-mine", "en-a-bbb-x-c", "en-a", "en-", "e", "en_US",
                 "english", "sl-rozaj-rozaj", "en-x", "ja-1", "no-bok", "EN-us", "en-X-a"],
    "tid": [TID, "kkznmn7xqxl22", TID[1:], TID.upper(), "3kznmn7xqxl21"],
    "record-key": ["self", "a:b~c", ".", "..", "...", "a/b", "a" * 512, "a" * 513],
}
CLUSTERS = ["a", "é", "e\u0301", "👩‍👩‍👦", "🇩🇪", "👍🏽", "क्षि", "ন্দ্র", "ន្ត",
            "각", "\u1100\u1161", "\r\n"]
CHARACTERS = ("a\r\n\t\u0301\u200d\u200c\u0600\u0903\u0915\u0937\u094d\u093c\u09a8\u09cd"
              "\u17d2\u178f\u1000\u1039\u1100\u1161\u11a8가각🇩🇪👩🏽❤\ufe0f\u0e33")
OTHERS = [None, True, 0, -1, 10**15, "", "text", [], [1], ["a"], [{}], {}, {"a": 1}, {"$type": 1},
          {"$type": "org.example.other"}, {"$bytes": "AAEC"}, {"$link": CID}, BLOB, OLD_BLOB,
          BLOB | {"alt": ""}, BLOB | {"size": "1"}, {"cid": "a", "mimeType": "image/png"}]


class Generator:
    """Makes a valid record, and notes each of its places with its definition."""

    def __init__(self, documents, rng):
        self.rng = rng
        self.definitions = {f"{document['id']}#{name}".removesuffix("#main"): node
                            for document in documents for name, node in document["defs"].items()}
        self.places = []

    def record(self, name):
        self.places = []
        record = self.value(self.definitions[name]["record"], name, 0) | {"$type": name}
        return record, self.places

    def follow(self, reference, within):
        name = (within.split("#")[0] * reference.startswith("#") + reference).removesuffix("#main")
        return self.definitions[name], name

    def fill(self, parent, key, node, within, depth):
        while node["type"] == "ref":
            node, within = self.follow(node["ref"], within)
        parent[key] = self.value(node, within, depth + 1)
        self.places.append((parent, key, node))

    def value(self, node, within, depth):
        rng = self.rng
        if "const" in node or "enum" in node:
            return node.get("const", rng.choice(node.get("enum", [0])))
        match node["type"]:
            case "object":
                found = {}
                for key, member in node["properties"].items():
                    if key in node.get("required", ()) or rng.random() < 0.7 - depth / 10:
                        self.fill(found, key, member, within, depth)
                return found
            case "array":
                found = [None] * min(max(node.get("minLength", 0), rng.randrange(3)),
                                     node.get("maxLength", 9))
                for at in range(len(found)):
                    self.fill(found, at, node["items"], within, depth)
                return found
            case "union" if node["refs"]:
                member, name = self.follow(rng.choice(node["refs"]), within)
                found = self.value(member, name, depth)
                found["$type"] = name + "#main" * ("#" not in name and rng.random() < 0.2)
                self.places.append((found, "$type", {"type": "string"}))
                return found
            case "string" if "format" in node:
                return FORMATS[node["format"]][0]
            case "string":
                return "a" * max(node.get("minLength", 1), node.get("minGraphemes", 1))
            case "integer":
                return node.get("minimum", node.get("maximum", 7))
            case "bytes":
                return {"$bytes": "AAAA" * (node.get("minLength", 0) // 3 + 1)}
        return {"boolean": True, "blob": rng.choice([BLOB, OLD_BLOB]), "cid-link": {"$link": CID},
                }.get(node["type"], {"$type": "org.example.other"})

    def alter(self, parent, key, node):
        rng = self.rng
        limits = [value for name, value in node.items() if name.startswith(("min", "max"))]
        near = rng.choice(limits or [3]) + rng.choice((-1, 0, 1))
        if rng.random() < 0.15:
            del parent[key]
        elif rng.random() < 0.25:
            parent[key] = copy.deepcopy(rng.choice(OTHERS))
        elif "format" in node:
            text = rng.choice(FORMATS[node["format"]])
            at = rng.randrange(len(text))
            changed = text[:at] + rng.choice(("", " ", "9", "a", "é")) + text[at + 1:]
            parent[key] = changed if text == FORMATS[node["format"]][0] else text
        elif node["type"] == "string" and near < 20_000:
            parent[key] = rng.choice(CLUSTERS) * max(near, 0)
        elif node["type"] == "integer":
            parent[key] = near
        elif node["type"] == "array" and near < 200:
            parent[key] = parent[key][:1] * near
        else:
            parent[key] = copy.deepcopy(rng.choice(OTHERS))


class Agreement(unittest.TestCase):
    def compare(self, folder, documents, records):
        """Returns the number of valid and of invalid records."""
        judged = subprocess.run(["node", "-e", JUDGE], cwd=ROOT / "build/lexicons", check=True,
                                input=json.dumps({"documents": documents, "records": records}),
                                stdout=subprocess.PIPE, text=True)
        keys = {one["id"]: one["defs"].get("main", {}).get("key", "") for one in documents}
        rows = [{"kind": "create", "did": f"did:web:u{at}.example.org", "collection": name,
                 "rkey": {"nsid": name, "tid": TID}.get(keys[name], keys[name].split(":")[-1]),
                 "record": record} for at, (name, record) in enumerate(records)]
        path = scratch() / "archive"
        run("init", "--format", "jss", path)
        run("append", path, text="".join(json.dumps(row) + "\n" for row in rows))
        ours = {}
        for name in dict(records):
            done = run("export", path, "--lexicon", folder, "--to", "csv", "--columns",
                       "did,invalid", "--table", TABLES.get(name, name))
            for row in csv.DictReader(done.stdout.splitlines()):
                ours[row["did"]] = row["invalid"] or None
        differences = [f"{ours[row['did']]!r}, not {new!r}: {json.dumps(row['record'])[:600]}"
                       for row, old, new in zip(rows, *json.loads(judged.stdout), strict=True)
                       if (ours[row["did"]] is None) != (old is None or new is None)]
        if differences:
            self.fail(f"seed {SEED}: {len(differences)} differences\n"
                      + "\n".join(differences[:20]))
        return collections.Counter(reason is None for reason in ours.values())

    @unittest.skipUnless(SAMPLES.is_dir(), "the shared samples are absent")
    def test_real_lexicons(self):
        rng = random.Random(SEED)
        verdicts = collections.Counter()
        for name, count in (("statusphere", 500), ("frontpage", 2500), ("grain", 4500),
                            ("community", 2500), ("interop/catalog", 3000)):
            folder = SAMPLES / name
            documents = [json.loads(path.read_text()) for path in sorted(folder.rglob("*.json"))]
            generator = Generator(documents, rng)
            types = [nsid for nsid, node in generator.definitions.items()
                     if node["type"] == "record"]
            records = []
            while len(records) < count:
                try:
                    record, places = generator.record(chosen := rng.choice(types))
                except KeyError:
                    continue  # the folder lacks a definition, for which the package has no verdict
                if rng.random() < 0.8:
                    generator.alter(*rng.choice([*places, (record, "$type", {"type": "string"})]))
                records.append((chosen, record))
            with self.subTest(name):
                verdicts += self.compare(folder, documents, records)
        print(f"{verdicts[True]} valid and {verdicts[False]} invalid records")
        self.assertGreater(min(verdicts[True], verdicts[False]), 3000)

    def compare_strings(self, properties, values):
        name = "org.example.strings"
        document = {"lexicon": 1, "id": name, "defs": {"main": {
            "type": "record", "key": "tid",
            "record": {"type": "object", "properties": properties}}}}
        path = scratch() / "strings.json"
        path.write_text(json.dumps(document))
        records = [(name, {"$type": name, key: value}) for key, value in values]
        verdicts = self.compare(path, [document], records)
        self.assertGreater(min(verdicts[True], verdicts[False]), len(records) / 10)

    def test_formats(self):
        self.compare_strings({name: {"type": "string", "format": name} for name in FORMATS},
                             [(name, text) for name, texts in FORMATS.items()
                              for text in (*texts, "")])

    def test_altered_formats(self):
        rng = random.Random(SEED)

        def altered(text):
            for _ in range(rng.randrange(1, 3)):
                at = rng.randrange(len(text) + 1)
                text = text[:at] + rng.choice(("", *"019azATZ-+:./%#?_ ")) + text[at + 1:]
            return text

        # Varve decodes no other CIDs than those of the AT Protocol.
        names = sorted(FORMATS.keys() - {"cid"})
        self.compare_strings({name: {"type": "string", "format": name} for name in names},
                             [(name, altered(rng.choice(FORMATS[name]))) for name in names * 1000])

    def test_graphemes(self):
        rng = random.Random(SEED)
        texts = ["".join(rng.choices(CHARACTERS, k=rng.randrange(3, 7))) for _ in range(5000)]
        texts += [cluster * 3 for cluster in CLUSTERS]
        self.compare_strings({"text": {"type": "string", "minGraphemes": 3, "maxGraphemes": 3}},
                             [("text", text) for text in texts])


if __name__ == "__main__":
    unittest.main()
