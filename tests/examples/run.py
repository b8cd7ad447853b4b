#!/usr/bin/env python3
# SPDX-License-Identifier: MIT OR Apache-2.0
"""Runs the examples as their first lines say, and checks what they leave with the program.

    run.py VARVE EXAMPLES"""
import functools
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest

VARVE = EXAMPLES = ""


def run(*command, code=0, text=""):
    done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
    assert done.returncode == code, f"{command}: {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def example(name, *arguments, **more):
    return run(f"{EXAMPLES}/example_{name}", *arguments, **more)


class Examples(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.store = f"{scratch.name}/store"

    def verify(self):
        run(VARVE, "verify", self.store)

    def test_job_worker(self):
        out = example("tay_worker", self.store, "3")
        self.assertEqual(out, "finished 1\nfinished 2\nfinished 3\n")
        self.assertEqual(example("tay_worker", self.store, "4"), "finished 4\n")
        self.verify()

    def test_document(self):
        for words in ["add one", "add two", "add three", "set 2 TWO", "remove 1"]:
            example("kladde_document", self.store, *words.split())
        self.assertEqual(example("kladde_document", self.store, "show"), "1  TWO\n2  three\n")
        example("kladde_document", self.store, "remove", "3", code=64)
        self.verify()

    def test_outbox(self):
        example("arena_outbox", self.store, "send", text="a\nb\n")
        self.assertEqual(example("arena_outbox", self.store, "deliver", "mail"), "a\nb\n")
        example("arena_outbox", self.store, "send", text="c\n")
        for name in ("mail", "audit"):  # the second one came after the drop
            self.assertEqual(example("arena_outbox", self.store, "deliver", name), "c\n")
        self.assertEqual(example("arena_outbox", self.store, "deliver", "mail"), "")
        self.verify()

    def test_archiver(self):
        lines = [f"did:plc:{n} org.example.post k{n} text {n} {'x' * n}\n" for n in range(300)]
        out = example("jss_archiver", self.store, text="".join(lines[:250]))
        self.assertEqual(out, "durable 100\ndurable 200\ndurable 250\n")
        # The same input, longer: what is in the archive does not come twice.
        out = example("jss_archiver", self.store, text="".join(lines))
        self.assertEqual(out, "durable 300\ndurable 300\n")
        rows = run(VARVE, "cat", self.store).splitlines()
        self.assertEqual(len(rows), 300)
        self.assertIn(f'"record":{{"text":"text 299 {"x" * 299}"}}', rows[-1])
        self.verify()

    def test_map_keeps_what_it_acknowledged_through_kills(self):
        acknowledged = set()
        # Every hundredth record starts a snapshot and a drop.
        for turn, kill_after in enumerate([1, 100, 150, 200, 200, 330]):
            command = [f"{EXAMPLES}/example_arena_map", self.store, "set"]
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  text=True) as child:
                child.stdin.write("".join(f"k{turn}.{n} {n}\n" for n in range(500)))
                child.stdin.flush()
                acknowledged.update(child.stdout.readline().split()[1] for _ in range(kill_after))
                child.kill()
            shown = dict(map(str.split, example("arena_map", self.store, "show").splitlines()))
            self.assertLessEqual(acknowledged, set(shown))
            self.assertTrue(all(key.endswith(f".{value}") for key, value in shown.items()))
        self.assertLess(len(run(VARVE, "cat", f"{self.store}/log").splitlines()), len(shown))

    def restart_after_cut_write(self, name, write):
        """Leaves the first half of the bytes that a second `write` changes, and runs a third."""
        write()
        path = pathlib.Path(self.store, name)
        with path.open("rb") as file:
            before = file.read(1 << 20)
        # A log notes its durable end only after the write is complete.
        notes = {note: note.read_bytes() for note in path.parent.glob("committed_end")}
        write()
        for note, content in notes.items():
            note.write_bytes(content)
        with path.open("r+b") as file:
            after = file.read(1 << 20)
            before = before.ljust(len(after), b"\0")
            changed = [at for at, byte in enumerate(after) if byte != before[at]]
            file.write(before[file.seek(changed[len(changed) // 2]) : changed[-1] + 1])
        write()

    def test_audit_log_restarts_after_a_cut_write(self):
        record = functools.partial(example, "arena_audit", self.store, "record", "ada", "x" * 99)
        self.restart_after_cut_write("seg_0.bin", record)
        self.assertEqual(len(example("arena_audit", self.store, "show").splitlines()), 2)

    def test_map_restarts_after_a_cut_write(self):
        put = functools.partial(example, "arena_map", self.store, "set", text="key value\n")
        self.restart_after_cut_write("log/seg_0.bin", put)
        self.assertEqual(len(run(VARVE, "cat", f"{self.store}/log").splitlines()), 2)

    def test_document_restarts_after_a_cut_write(self):
        example("kladde_document", self.store, "add", "one")
        # The limit cuts the write that extends the file, and then kills the writer.
        limit = f"--fsize={pathlib.Path(self.store).stat().st_size + 100}"
        command = [f"{EXAMPLES}/example_kladde_document", self.store, "add", "x" * 100_000]
        run("prlimit", "--core=0", limit, *command, code=-signal.SIGXFSZ)
        example("kladde_document", self.store, "add", "two")
        self.assertEqual(example("kladde_document", self.store, "show"), "1  one\n2  two\n")

    def test_archiver_restarts_after_a_cut_write(self):
        text = "".join(f"did:plc:{n} org.example.post k{n} {n**9}\n" for n in range(900))
        command = [f"{EXAMPLES}/example_jss_archiver", self.store]
        run("prlimit", "--core=0", "--fsize=4096", *command, text=text, code=-signal.SIGXFSZ)
        run(VARVE, "verify", self.store, code=1)
        run(*command, text=text)
        self.assertEqual(len(run(VARVE, "cat", self.store).splitlines()), 900)

    def test_audit_log(self):
        example("arena_audit", self.store, "record", "ada", "opened the door")
        example("arena_audit", self.store, "record", "bob", "closed it")
        shown = example("arena_audit", self.store, "show").splitlines()
        self.assertEqual([line.split(" ", 9)[0] for line in shown], ["ok", "ok"])
        self.assertTrue(shown[1].endswith("bob: closed it"))
        self.verify()
        segment = pathlib.Path(self.store, "seg_0.bin")
        data = bytearray(segment.read_bytes())
        data[data.index(b"opened")] ^= 1
        segment.write_bytes(data)
        example("arena_audit", self.store, "show", code=2)


if __name__ == "__main__":
    VARVE, EXAMPLES = sys.argv[1:3]
    unittest.main(argv=sys.argv[:1])
