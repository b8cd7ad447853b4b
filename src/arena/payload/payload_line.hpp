// SPDX-License-Identifier: MIT OR Apache-2.0
// One JSON line of CONTRACT section 5 as a payload.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "arena/payload/payload.hpp"
#include "arena/payload/transaction.hpp"
#include "base/bytes.hpp"
#include "varve/result.hpp"

namespace varve::arena {

// The fault of `view` with its field, as in "mutations[1].Atom.id: not a string".
std::string refusal_text(const PayloadView& view, const PayloadRules& rules);

enum class LineForm : std::uint8_t {
  transaction,  // JSON whose "payload" is text, bytes or mutations
  any_json,     // the same, and any other value of "payload" is stored as its JSON text
  plain,        // the line itself is the payload
};

// Parses line after line into memory that is used again. One a thread.
class PayloadLineParser {
 public:
  // `binary`: mutations without a "txn" key become HMS-TXN-3.
  explicit PayloadLineParser(bool binary = false, LineForm form = LineForm::transaction)
      : binary_(binary), form_(form) {}

  // The payload, good until the next call. Mutations become a transaction with its keys in the
  // format's order and without white space; bytes are taken as they are. `frame`, `seq`, `raw_len`,
  // `comp_len` and `at` are ignored, an unknown key is not: a misspelt "payload" would be lost.
  // ErrorCode::invalid_argument says what is wrong.
  Result<base::ByteSpan> parse(std::string_view line);

 private:
  Result<void> parse_json(std::string_view line);
  Result<void> take_value(std::string_view token);
  Result<void> take_payload(std::string_view object_token);
  Result<void> take_mutations(std::string_view array_token, std::string_view form);
  Result<void> decode_mutations(std::string_view array_token);
  Result<void> compare_with_bytes(std::string_view array_token);

  bool binary_;
  LineForm form_;
  base::Bytes payload_;
  std::string text_;
  std::string encoded_;
  std::vector<Mutation> mutations_;
};

}  // namespace varve::arena
