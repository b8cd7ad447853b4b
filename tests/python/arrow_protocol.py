# SPDX-License-Identifier: MIT OR Apache-2.0
"""What the Arrow C stream interface and its PyCapsule protocol ask of a producer, step by step: the
consumer that pyarrow, Polars and DuckDB are, for machines without them."""
import ctypes
import gc
import os

import arrow_reader
from arrow_reader import Array, Schema, Stream, cell

# Buffers of each layout: the format's first character decides.
BUFFERS = {"+s": 1, "u": 3, "z": 3}


def stream_of(capsule):
    return ctypes.cast(arrow_reader._pointer(capsule, b"arrow_array_stream"), arrow_reader.STREAM)


def moved(source, kind):
    """The consumer's way to take a struct over: a copy of its bytes, and the source marked as
    released."""
    out = kind()
    ctypes.memmove(ctypes.byref(out), ctypes.byref(source), ctypes.sizeof(kind))
    source.release = type(source.release)()
    return out


class ArrowProtocol:
    """Mixed into a test case that has `filled(format)` and `varve`."""

    def scan(self, **options):
        return self.varve.open(self.filled("jss", 5)).log(columns=["seq", "did", "kind"], **options)

    def check_array(self, schema, array):
        kind = schema.format.decode()
        self.assertEqual(array.n_buffers, BUFFERS.get(kind, 2), kind)
        self.assertEqual(array.n_children, schema.n_children)
        self.assertEqual(bool(array.dictionary), bool(schema.dictionary))
        self.assertGreaterEqual(array.null_count, -1)
        self.assertTrue(array.release)
        for i in range(schema.n_children):
            child = array.children[i][0]
            self.assertGreaterEqual(child.length, array.length + array.offset)
            self.check_array(schema.children[i][0], child)

    def test_everything_outlives_what_it_came_from(self):
        capsule = self.scan().__arrow_c_stream__()
        stream = moved(stream_of(capsule)[0], Stream)
        del capsule  # its destructor must not release what was taken
        gc.collect()
        schema, again, array, end = Schema(), Schema(), Array(), Array()
        self.assertEqual(stream.get_schema(stream, schema), 0)
        self.assertEqual(stream.get_schema(stream, again), 0, "the schema can be asked for twice")
        self.assertEqual(schema.format, b"+s")
        self.assertEqual(stream.get_next(stream, array), 0)
        self.check_array(schema, array)
        for _ in range(2):
            self.assertEqual(stream.get_next(stream, end), 0)
            self.assertFalse(end.release, "the end is a released array, again and again")
        self.assertIsNone(stream.get_last_error(stream))
        stream.release(stream)
        self.assertFalse(stream.release, "release marks the struct")
        again.release(again)
        self.assertFalse(again.release)
        gc.collect()
        kept = moved(array, Array)
        self.assertEqual([cell(schema, kept, row)["seq"] for row in range(kept.length)],
                         [1, 2, 3, 4, 5])
        # A column may be taken out of its array, which is released before it.
        did = moved(kept.children[1][0], Array)
        kept.release(kept)
        self.assertFalse(kept.release)
        name = schema.children[1][0]
        self.assertEqual(name.name, b"did")
        self.assertEqual(cell(name, did, 4), "did:plc:a5")
        did.release(did)
        self.assertFalse(did.release)
        schema.release(schema)
        self.assertFalse(schema.release)

    def test_a_schema_may_be_asked_for(self):
        """A producer that cannot convert gives its own; the consumer casts."""
        new = ctypes.pythonapi.PyCapsule_New
        new.restype, new.argtypes = ctypes.py_object, [ctypes.c_void_p, ctypes.c_char_p,
                                                       ctypes.c_void_p]
        scan = self.scan()
        stream = stream_of(given := scan.__arrow_c_stream__(None))
        schema = Schema()
        self.assertEqual(stream[0].get_schema(stream, schema), 0)
        wanted = new(ctypes.addressof(schema), b"arrow_schema", None)
        capsule = scan.__arrow_c_stream__(requested_schema=wanted)
        other = Schema()
        self.assertEqual(stream_of(capsule)[0].get_schema(stream_of(capsule), other), 0)
        self.assertEqual([other.children[i][0].name for i in range(other.n_children)],
                         [b"seq", b"did", b"kind"])
        self.assertTrue(schema.release, "what was asked with still is the consumer's")
        for one in (schema, other):
            one.release(one)
        del given

    def test_a_failure_has_a_code_and_words(self):
        path = self.scratch / "many"
        self.varve.create(path, "jss")
        with self.varve.writer(path, block_rows=10) as writer:
            for number in range(3000):
                writer.append({"kind": "sync", "did": f"did:plc:a{number}"})
        (segment,) = path.iterdir()
        capsule = self.varve.open(path).log().__arrow_c_stream__()
        stream, array = stream_of(capsule), Array()
        self.assertEqual(stream[0].get_next(stream, array), 0)
        array.release(array)
        os.truncate(segment, 20_000)  # under the reader, which is a few blocks ahead
        while (code := stream[0].get_next(stream, array)) == 0 and array.release:
            array.release(array)
        self.assertNotEqual(code, 0)
        self.assertFalse(array.release)
        self.assertIn("truncated", stream[0].get_last_error(stream).decode())

    def test_pandas_takes_the_rows(self):
        """Debian's pandas is older than the protocol: it takes the rows as dicts."""
        try:
            import pandas
        except ImportError:
            self.skipTest("pandas is absent")
        frame = pandas.DataFrame(self.varve.open(self.filled("jss", 5)).log(payload="none"))
        self.assertEqual(frame["seq"].tolist(), [1, 2, 3, 4, 5])
        self.assertEqual(frame["did"].iloc[4], "did:plc:a5")
