// SPDX-License-Identifier: MIT OR Apache-2.0
// Databases that an export writes. What is in them is tests/cli's matter.
#include "encoders/sqlite/sqlite_file.hpp"

#include <sqlite3.h>

#include <utility>

#include "tests/support.hpp"

namespace varve::test {
namespace {

// The rows are sorted for an index: that must not take memory in proportion to them.
TEST(SqliteFile, SortsMoreThanItHoldsInMemory) {
  constexpr std::size_t k_rows = 250;
  constexpr std::size_t k_row_bytes = 4096;
  constexpr std::size_t k_batches = 120;  // 120 MB
  const Schema schema{{{.name = "key", .type = ColumnType::bytes}}};
  const ScratchDirectory scratch;
  write_file(scratch / "rows.db", "");
  output::SqliteFileRequest request;
  request.schema = &schema;
  request.columns = {0};
  request.indexed = {"key"};
  request.path = (scratch / "rows.db").string();
  request.table = "log";
  auto file = output::SqliteFile::open(std::move(request)).value();
  BatchBuilder builder(schema);
  for (std::size_t batch = 0; batch < k_batches; ++batch) {
    for (std::size_t row = 0; row < k_rows; ++row) {
      std::string key = std::to_string((batch * k_rows + row) * 7919 % 1'000'003);
      key.resize(k_row_bytes, '.');
      builder.add_bytes(0, key);
      builder.end_row();
    }
    ASSERT_TRUE(file->consume(builder.finish()));
  }
  // Nor room where the system has its temporary files, which may be little.
  const fs::path temporary = scratch / "temporary";
  fs::create_directory(temporary);
  sqlite3_temp_directory = sqlite3_mprintf("%s", temporary.c_str());
  const auto untouched = fs::last_write_time(temporary);
  sqlite3_memory_highwater(1);
  ASSERT_TRUE(file->finish({}));
  EXPECT_EQ(fs::last_write_time(temporary), untouched);
  sqlite3_free(std::exchange(sqlite3_temp_directory, nullptr));
  EXPECT_LT(sqlite3_memory_highwater(0), 150'000'000);
}

}  // namespace
}  // namespace varve::test
