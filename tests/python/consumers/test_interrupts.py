# SPDX-License-Identifier: MIT OR Apache-2.0
"""Ctrl-C while a consumer's own threads read."""

import time

import test_process
import varve


class LazyFrames(test_process.StallingServer):
    def test_ctrl_c_ends_a_query_that_waits_for_its_first_rows(self):
        lazy = varve.open(self.address).log().to_polars()
        self.stalls.set()
        with self.assertRaises(KeyboardInterrupt):
            try:
                lazy.collect()
            finally:
                time.sleep(0)
        self.assertFalse(self.gave_up.is_set())
        self.assertEqual(lazy.collect().height, 1)
