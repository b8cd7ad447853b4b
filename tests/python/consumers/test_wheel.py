# SPDX-License-Identifier: MIT OR Apache-2.0
"""`to_pandas` and the packaged DuckDB extension."""

import duckdb
import pandas
import varve
from archives import ARCHIVE, EVENTS, ArchiveTest

STORE = varve.open(ARCHIVE)


class Wheel(ArchiveTest):
    def test_the_duckdb_extension_loads_from_its_path(self) -> None:
        settings = {"allow_unsigned_extensions": True, "autoinstall_known_extensions": False}
        with duckdb.connect(config=settings) as database:
            database.load_extension(varve.extension_path("duckdb"))
            counted = database.sql(f"select count(*) from varve_log('{ARCHIVE}')")
            self.assertEqual(counted.fetchall(), [(EVENTS,)])

    def test_a_scan_becomes_a_frame(self) -> None:
        frame = STORE.log().to_pandas()
        for name in ("seq", "did"):
            self.assertEqual(list(frame[name]), [row[name] for row in STORE.log()])
        self.assertEqual(list(STORE.log(did=[]).to_pandas().dtypes), list(frame.dtypes))
        encoded = varve.open(ARCHIVE, dictionaries=True).log().to_pandas()["did"]
        self.assertEqual((encoded.dtype, list(encoded)), ("category", list(frame["did"])))
        STORE.table("posts").to_pandas().to_parquet(self.scratch / "posts.parquet")
        saved = pandas.read_parquet(self.scratch / "posts.parquet")
        self.assertEqual(list(saved["text"]), [row["text"] for row in STORE.table("posts")])

    def test_a_frame_of_a_damaged_store_is_not_silent(self) -> None:
        store = varve.open(self.damaged())
        self.assertWarns(varve.DamageWarning, store.log(partial=True).to_pandas)
        self.assertRaises(varve.Error, store.log().to_pandas)

    def test_a_result_keeps_integers_and_bytes_exact(self) -> None:
        result = STORE.sql("values ((1 << 62) + 1, x'6100', 1), (null, null, 'a')")
        with self.assertWarnsRegex(UserWarning, "column3 has the type VARCHAR"):
            frame = result.to_pandas()
        self.assertEqual(list(frame.iloc[0]), [2**62 + 1, b"a\0", "1"])
        self.assertEqual(list(frame.iloc[1].isna()), [True, True, False])
        self.assertEqual(STORE.sql("select 1, 2 where 0").to_pandas().shape, (0, 2))
