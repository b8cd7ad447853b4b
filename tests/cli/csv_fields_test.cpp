// SPDX-License-Identifier: MIT OR Apache-2.0
// CSV fields of every length against RFC 4180 applied one character at a time.
#include <gtest/gtest.h>

#include <random>

#include "base/in_quotes.hpp"
#include "encoders/text/csv.hpp"

namespace varve::output {
namespace {

TEST(CsvFields, AreQuotedExactlyWhereTheyNeedIt) {
  constexpr std::string_view k_special = "\",\r\n=\t";
  std::mt19937_64 random(1);
  for (std::size_t round = 0; round < 4000; ++round) {
    std::string text(round % 70, 'a');
    for (char& c : text) {
      const std::size_t dice = random() % (round % 3 == 0 ? 2 : 200);
      c = dice < k_special.size() ? k_special[dice] : static_cast<char>(56 + dice);
    }
    const bool quoted = text.empty() || text.find_first_of("\",\r\n;\t") != std::string::npos;
    const bool formula = text.find_first_of("=+-@\t\r") == 0;
    for (const bool defuse : {false, true}) {
      const std::string content = (formula && defuse ? "'" : "") + text;
      const FormulaGuard guard(defuse ? MarkedFields::signs : MarkedFields::none);
      std::string out = "x";
      guard.append_text(out, text);
      EXPECT_EQ(out, "x" + (quoted ? base::in_quotes(content) : content));
      EXPECT_EQ(guard.has_marked(), formula && defuse);
    }
  }
}

}  // namespace
}  // namespace varve::output
