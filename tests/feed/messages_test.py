# SPDX-License-Identifier: MIT OR Apache-2.0
"""No message of `varve feed` names an option that it refuses, or the two services that it replaces.

Many messages need a rare fault, so this reads every string in the sources that a feed runs."""

import os
import pathlib
import re
import subprocess
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES = """
    src/feed/* src/record/**/* src/database/**/* src/remote/remote_* src/remote/address_*
    src/io/* src/jss/codec/* src/jss/lexicon/* src/jss/read/* src/jss/state/* src/jss/write/*
    src/jss/commands/scan* src/jss/commands/*view* src/model/typed_tables.* src/model/continuity.*
    src/model/gap* src/store/follow.* src/store/change_feed.* tools/varve/cli/remote_session.*
    tools/varve/verbs/network/feed.* tools/varve/verbs/network/record_*
    tools/varve/verbs/network/database_status.*
    tools/varve/verbs/network/archive_place.* tools/varve/verbs/service/listen_address.*
    tools/varve/verbs/service/record_service.* src/remote/common/*
""".split()
# Strings that a feed never prints, by the reason. Each is a file's name and a part of the string.
NEVER_PRINTED = {
    "a feed has a text of its own there, or none": [
        ("history_job.cpp", "a later --since"), ("history_job.cpp", "needs no key"),
        ("history_keeper_accounts.cpp", "--history-from"), ("record.cpp", "--kind account"),
        ("record.cpp", "--kind delete"), ("recorder_history.cpp", "`record --refetch gaps`"),
        ("history_spans.cpp", "--history-from accounts"),
    ],
    "a feed passes every gap, and repairs damage": [
        ("recorder_history.cpp", "the damaged rows"), ("recorder_history.cpp", "without them"),
        ("follow.cpp", "in such a case"), ("follow.cpp", "--allow-gap"),
    ],
    "it answers an option or a command that a feed does not have": [
        ("account_options.cpp", "without times"), ("history_keeper.cpp", "--since limits"),
        ("history_keeper.cpp", "--until limits"), ("history_keeper.cpp", "--until must"),
        ("account_table.cpp", "--reverse"), ("scan_state.cpp", "omit --unordered"),
        ("accept_gaps.cpp", "--accept"), ("remote_store.cpp", "--format {}"),
        ("scan_state.cpp", "either --active-only"),
    ],
    "it is advice for a query": [
        ("round.cpp", "`varve sql` may need"), ("catalog.cpp", "tables are missing"),
        ("typed_tables.cpp", "or to a feed with --app"),
        ("active_accounts.cpp", "with --include-hidden"),
        ("label_note.cpp", "use that release"), ("label_note.cpp", "labels is damaged"),
    ],
    "a feed records what its tables need": [
        ("change_feed.cpp", "the recorder's filter"), ("table_view.cpp", "--kind commit"),
    ],
}
TOKEN = re.compile(r"""//[^\n]*|'(?:\\.|[^'\\\n])'|((?:"(?:\\.|[^"\\\n])*"\s*)+)""")
OPTION = re.compile(r"(?<![\w-])--[a-z][a-z0-9-]*")
OTHER_SERVICE = re.compile(r"(?:varve |`)(?:record|export)\b")


def strings_of(source):
    """Adjacent literals count as one."""
    for token in TOKEN.finditer(source):
        if token[1]:
            yield "".join(re.findall(r'"((?:\\.|[^"\\])*)"', token[1]))


class Messages(unittest.TestCase):
    def setUp(self):
        manual = subprocess.run([os.environ["VARVE"], "feed", "--help-all"], text=True,
                                capture_output=True, check=True).stdout
        self.options = set(re.findall(r"(?m)^ {2,6}(?:-\w, )?(--[a-z0-9-]+)", manual))

    def misleads(self, text):
        return bool(set(OPTION.findall(text)) - self.options or OTHER_SERVICE.search(text))

    def test_the_check_finds_each_kind(self):
        source = """f("pass --keep"); // "--kind"
                    f('"', "pass --allow-"
                           "gap", "run `varve record`", "`export --table`", "pass --since");"""
        self.assertEqual([self.misleads(text) for text in strings_of(source)],
                         [False, True, True, True, True])

    def test_they_name_only_what_a_feed_accepts(self):
        doubtful = []
        for pattern in SOURCES:
            files = sorted(ROOT.glob(pattern + "pp"))
            self.assertTrue(files, pattern)
            doubtful += [(file.name, text) for file in files
                         for text in strings_of(file.read_text()) if self.misleads(text)]
        for entries in NEVER_PRINTED.values():
            for name, part in entries:
                others = [one for one in doubtful if one[0] != name or part not in one[1]]
                self.assertEqual(len(doubtful) - len(others), 1, f"{name}: {part}")
                doubtful = others
        self.assertEqual(doubtful, [])


if __name__ == "__main__":
    unittest.main()
