// SPDX-License-Identifier: MIT OR Apache-2.0
// Whole batches as CSV, against their fields written one at a time.
#include "encoders/text/csv.hpp"

#include "tests/support.hpp"

namespace varve::test {
namespace {

TEST(Csv, WritesNumbersOfEveryLength) {
  const Schema schema{{{.name = "u", .type = ColumnType::uint64},
                       {.name = "i", .type = ColumnType::int64, .nullable = true},
                       {.name = "n", .type = ColumnType::uint32}}};
  std::vector<std::uint64_t> numbers{UINT64_MAX, std::uint64_t{1} << 63, 1'783'000'000'971'513};
  for (std::uint64_t power = 1, digits = 0; digits < 20; ++digits, power *= 10) {
    numbers.insert(numbers.end(), {power - 1, power, power, power + 1, -power});
  }
  for (std::uint64_t four = 0; four < 10'000; ++four) {
    numbers.push_back(four * 1'0001'0001'0001);
  }
  BatchBuilder builder(schema);
  std::string expected;
  for (const std::uint64_t number : numbers) {
    const bool is_null = builder.rows() % 7 == 6;
    builder.add_u64(0, number);
    if (!is_null) {
      builder.add_i64(1, static_cast<std::int64_t>(number));
    }
    builder.add_u64(2, static_cast<std::uint32_t>(number));
    builder.end_row();
    expected += std::to_string(number) + ',' +
                (is_null ? "" : std::to_string(static_cast<std::int64_t>(number))) + ',' +
                std::to_string(static_cast<std::uint32_t>(number)) + "\r\n";
  }
  Batch batch = builder.finish();
  output::CsvRenderer(schema, {0, 1, 2}).map(batch);
  EXPECT_EQ(batch.mapped, expected);
}

// One odd value among plain ones, of every length around that of a short field.
TEST(Csv, FindsTheOneTextThatIsNotPlain) {
  const Schema schema{{{.name = "t", .nullable = true}, {.name = "d", .repeated_text = true}}};
  for (const std::string_view odd : {"plain", "a,b", "a\"b", "a\nb", "a\rb", "=1", "-1", "\t",
                                     " =1", " a", "a;b", "a\tb", "@a(1)"}) {
    for (const std::size_t place : {0U, 70U, 149U}) {
      Dictionary texts;
      std::vector<std::uint8_t> codes;
      const std::vector<std::uint8_t> validity(19, 0xFD);
      for (std::size_t row = 0; row < 150; ++row) {
        texts.add(row == place ? odd : std::string(row % 75, static_cast<char>('a' + row % 26)));
        codes.push_back(static_cast<std::uint8_t>(149 - row));
      }
      const std::vector<char> exact(texts.data.begin(), texts.data.end());  // for the sanitizers
      Batch batch{&schema, 150, std::vector<Column>(2), nullptr, {}};
      batch.columns[0] = {Column::Layout::variable, nullptr, texts.offsets.data(), exact.data(),
                          validity.data()};
      batch.columns[1] = {
          .layout = Column::Layout::dictionary8, .values = codes.data(), .dictionary = &texts};
      using enum output::MarkedFields;
      for (const auto marked : {none, formulas, signs}) {
        const output::FormulaGuard guard(marked);
        std::string expected;
        for (std::size_t row = 0; row < batch.rows; ++row) {
          if (!batch.columns[0].is_null(row)) {
            guard.append_text(expected, texts.at(row));
          }
          guard.append_text(expected += ',', texts.at(codes[row]));
          expected += "\r\n";
        }
        const output::CsvRenderer renderer(schema, {0, 1}, marked);
        renderer.map(batch);
        EXPECT_EQ(batch.mapped, expected) << odd << " at " << place;
        EXPECT_EQ(renderer.count_changed_fields(batch) != 0, guard.changes_unasked(odd))
            << odd << " at " << place;
      }
    }
  }
}

}  // namespace
}  // namespace varve::test
