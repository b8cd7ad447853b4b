// SPDX-License-Identifier: MIT OR Apache-2.0
// Repeated texts as Arrow's dictionaries have them.
#include <set>
#include <string>

#include "encoders/arrow/arrow_layout.hpp"
#include "tests/support.hpp"

namespace varve::test {
namespace {

const Schema& text_schema() {
  static const Schema schema{
      {{.name = "text", .type = ColumnType::text, .nullable = true, .repeated_text = true},
       {.name = "once", .type = ColumnType::text}}};
  return schema;
}

// Every fifth row null, one in seven empty, and 1,300 texts that differ only in their number.
std::string text_of(std::size_t row) {
  return row % 7 == 0 ? "" : "did:plc:" + std::to_string(row * 31 % 1300);
}

Batch text_batch(std::size_t rows) {
  BatchBuilder builder(text_schema());
  for (std::size_t row = 0; row < rows; ++row) {
    if (row % 5 == 0) {
      builder.add_null(0);
    } else {
      builder.add_bytes(0, text_of(row));
    }
    builder.add_bytes(1, text_of(row));
    builder.end_row();
  }
  return builder.finish();
}

TEST(ArrowCodes, EachTextStandsOnceInTheDictionaryAndEachRowFindsItsOwn) {
  for (const std::size_t rows : {1U, 2U, 64U, 5000U}) {
    SCOPED_TRACE(rows);
    Batch batch = text_batch(rows);
    output::code_repeated_texts(batch);
    const Column& column = batch.columns[0];
    ASSERT_EQ(column.layout, Column::Layout::dictionary32);
    EXPECT_EQ(batch.columns[1].layout, Column::Layout::variable);
    std::set<std::string> expected;
    for (std::size_t row = 0; row < rows; ++row) {
      ASSERT_EQ(column.is_null(row), row % 5 == 0);
      if (!column.is_null(row)) {
        ASSERT_EQ(column.bytes(row), text_of(row));
        expected.insert(text_of(row));
      }
      ASSERT_EQ(batch.columns[1].bytes(row), text_of(row));
    }
    EXPECT_EQ(column.dictionary->size(), expected.size());
  }
}

TEST(ArrowCodes, CodesOfOneByteAreWidenedAndThoseOfNullsAreNone) {
  Dictionary dictionary;
  dictionary.add("create");
  dictionary.add("delete");
  const std::array<std::uint8_t, 4> codes{1, 0, 77, 1};
  const std::uint8_t validity = 0b1011;
  Batch batch;
  batch.schema = &text_schema();
  batch.rows = codes.size();
  batch.columns.resize(2);
  batch.columns[0] = {.layout = Column::Layout::dictionary8,
                      .values = codes.data(),
                      .validity = &validity,
                      .dictionary = &dictionary};
  output::code_repeated_texts(batch);
  const Column& column = batch.columns[0];
  EXPECT_EQ(column.dictionary, &dictionary);
  EXPECT_EQ(column.bytes(0), "delete");
  EXPECT_EQ(column.bytes(1), "create");
  EXPECT_EQ(column.value<std::int32_t>(2), 0);
  EXPECT_EQ(column.bytes(3), "delete");

  const void* const before = column.values;
  output::code_repeated_texts(batch);
  EXPECT_EQ(batch.columns[0].values, before);
}

}  // namespace
}  // namespace varve::test
