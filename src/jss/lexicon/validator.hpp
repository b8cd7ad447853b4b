// SPDX-License-Identifier: MIT OR Apache-2.0
// Checks a record against its lexicon, in one pass over its CBOR. It rejects a wrong record key, a
// record that is nested too deeply, and otherwise only what Bluesky's library `@atproto/lexicon`
// also rejects. tests/clients/lexicons/agreement_test.py compares the two.
#pragma once

#include <string>
#include <string_view>

#include "base/bytes.hpp"
#include "jss/lexicon/rules.hpp"

namespace varve::jss {

// Of the objects and arrays that the lexicon describes, including the record.
inline constexpr unsigned k_max_record_depth = 128;

// Why the record is invalid. It is empty for a valid one, and for a type without a definition. It
// quotes only the lexicon, never the record. Thread-safe.
std::string find_violation(const Rules& rules, std::string_view type, std::string_view key,
                           base::ByteSpan payload);

// Whether a record type has this property, and allows the CBOR `value` in it. Thread-safe.
bool accepts_property(const Rules& rules, std::string_view type, std::string_view name,
                      base::ByteSpan value);

// It differs whenever find_violation() may give other answers for this type.
std::string rules_digest(const Rules& rules, const std::string& type);
// The same, but made from the compiled rules, so that a description or the order of keys has no
// part.
std::string rules_effects(const Rules& rules, const std::string& type);

}  // namespace varve::jss
