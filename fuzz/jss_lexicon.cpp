// SPDX-License-Identifier: MIT OR Apache-2.0
// Lexicons and records: the input is a JSON array of lexicons, a line feed, and a record as JSON or
// as CBOR. Any lexicon compiles, each check ends, and a reason is text that a database can store.
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>

#include "base/text_coding.hpp"
#include "fuzz/require.hpp"
#include "jss/lexicon/graphemes.hpp"
#include "jss/lexicon/lexicon_table.hpp"
#include "jss/lexicon/validator.hpp"
#include "jss/payload/dag_cbor_encode.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  const std::string_view input = fuzz::text_of(data, size);
  const std::string_view record = input.substr(input.find('\n') + 1);
  fuzz::require(jss::count_graphemes(record) <= record.size());
  jss::LexiconDocuments documents;
  if (!jss::parse_lexicons(input.substr(0, input.find('\n')), "", documents)) {
    return 0;
  }
  const auto rules = std::make_shared<const jss::Rules>(documents);
  base::Bytes encoded;
  const bool is_json = jss::encode_dag_cbor(record, encoded) == nullptr;
  for (const jss::LexiconDocument& document : documents) {
    std::ignore = jss::lexicon_table("table", document, rules, true);
    fuzz::require(!jss::rules_digest(*rules, document.id).empty());
    const std::string reason =
        jss::find_violation(*rules, document.id, "3kznmn7xqxl22",
                            is_json ? base::ByteSpan(encoded) : base::as_bytes(record));
    fuzz::require(base::is_utf8(reason));
  }
  return 0;
}
