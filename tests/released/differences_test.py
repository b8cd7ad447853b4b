# SPDX-License-Identifier: MIT OR Apache-2.0
"""An accepted difference does not hide another one at the same line."""

import unittest

from differences import GTEST, UNITTEST, differences, missing_keys

HELPER = "/tree/fixture.hpp:28: Failure\nExpected equality\n"


def gtest(**tests):
    text = "".join(f"[ RUN      ] S.{name}\n{output}" for name, output in tests.items())
    return differences(GTEST, text + "2 tests ran.\n", 1)


class Differences(unittest.TestCase):
    def test_tests_and_counts_are_distinguished(self):
        found = gtest(A=HELPER, B=HELPER * 2, C="")
        self.assertEqual(found, {"S.A fixture.hpp:28", "S.B fixture.hpp:28 (2 times)"})

    def test_a_script_names_its_step_and_what_was_compared(self):
        self.assertEqual(gtest(A=HELPER + "a.txt:3: $ varve\n"), {"a.txt:3 fixture.hpp:28"})

    def test_each_key_of_a_schema_is_a_difference(self):
        found = gtest(A=HELPER + "schema info.a: type\nschema info.b: type\n")
        self.assertEqual(found, {f"S.A fixture.hpp:28 schema info.{key}: type" for key in "ab"})

    def test_an_optional_key_is_missed(self):
        found = missing_keys("# note: x\ninfo: a b\n", "info.a\ninfo.c\n")
        self.assertEqual(found, {"missing key info.b"})

    def test_python_names_the_line(self):
        text = 'FAIL: test_a (m.T)\n  File "/t/test_m.py", line 7, in test_a\nRan 1 test\n'
        self.assertEqual(differences(UNITTEST, text, 1), {"test_a test_m.py:7"})

    def test_a_crash_is_a_difference(self):
        self.assertEqual(differences(GTEST, "[ RUN      ] S.A\n", -11), {"ended early with -11"})


if __name__ == "__main__":
    unittest.main()
