// SPDX-License-Identifier: MIT OR Apache-2.0
// Decodes what a labeler sends. All of it is hostile. Signatures are not checked, so a label counts
// only if its `src` is the labeler that was asked.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "database/interface/label_source.hpp"

namespace varve::feed {

// A DID, or the URI of a record with a DID, that a request and a database's key can hold.
bool is_label_subject(std::string_view uri);

struct DecodedLabels {
  std::vector<database::Label> labels = {};     // only those whose value hides
  std::size_t count = 0;                        // of any value, valid or not
  std::optional<std::int64_t> created_us = {};  // of the last one, whatever its value
  bool has_malformed = false;
  bool has_foreign = false;
};

// One message of subscribeLabels. A message of an unknown type has nothing.
struct LabelFrame : DecodedLabels {
  std::optional<std::int64_t> seq = {};
  std::string notice = {};  // the name of an error, or of an #info
  bool is_error = false;    // the stream ends
};
LabelFrame parse_label_frame(std::string_view frame, std::string_view labeler);

// The answer of queryLabels, in the order of creation.
Result<DecodedLabels> parse_label_answer(std::string_view body, std::string_view labeler);

}  // namespace varve::feed
