// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/payload/engine_rules.hpp"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "arena/codec/json_text.hpp"
#include "arena/payload/mutation_table.hpp"
#include "arena/payload/value_rules.hpp"
#include "base/cursor.hpp"

namespace varve::arena {

namespace {

constexpr std::size_t k_max_encoded_version_bytes = 1024;
// The engine parses 127 levels of JSON, of which a transaction's array and a mutation take two.
constexpr unsigned k_max_body_depth = 125;
// A double of at least this magnitude rounds to an infinite f32; at most the second, to zero.
constexpr double k_f32_overflow = 0x1.ffffffp127;
constexpr double k_f32_underflow = 0x1p-150;

// Whether a well-formed value has at most `depth` levels, and only numbers that fit a double.
bool engine_parses(JsonReader& reader, unsigned depth) {
  const char first = reader.peek();
  const auto inner = [&] { return engine_parses(reader, depth - 1); };
  if (first == '{') {
    return depth > 0 && reader.object([&](std::string_view) { return inner(); });
  }
  if (first == '[') {
    return depth > 0 && reader.array(inner);
  }
  std::string_view token;
  const bool is_number = first == '-' || (first >= '0' && first <= '9');
  return reader.value(token) && (!is_number || real(token).has_value());
}

const char* json_fault(std::string_view token, unsigned depth) {
  JsonReader reader(token);
  return token.empty() || engine_parses(reader, depth)
             ? nullptr
             : "a value that is nested too deeply, or a number out of range";
}

const char* names_fault(std::initializer_list<std::string_view> tokens) {
  std::string scratch;
  const auto is_invalid = [&](std::string_view token) {
    return id_fault(unescape(token, scratch)) != nullptr;
  };
  return std::ranges::any_of(tokens, is_invalid) ? "a name that is empty, too long or contains NUL"
                                                 : nullptr;
}

const char* embedding_fault(std::string_view token, const PayloadRules& rules) {
  if (token == "null") {
    return nullptr;
  }
  if (!rules.embedding_dimensions) {
    return "an embedding in a store without an embedding_space";
  }
  double largest = 0;
  JsonReader reader(token);
  reader.array([&] {
    std::string_view number;
    const bool good = reader.number(number);
    // Most numbers are short fractions, which matter only until one is not zero.
    constexpr std::size_t k_f32_digits = std::numeric_limits<float>::max_exponent10;
    if (largest <= k_f32_underflow || number.size() > k_f32_digits ||
        number.find_first_of("eE") != std::string_view::npos) {
      largest = std::max(largest, std::abs(real(number).value_or(0)));
    }
    return good;
  });
  return largest >= k_f32_overflow || largest <= k_f32_underflow
             ? "an embedding that is infinite or all zero as 32-bit floats"
             : nullptr;
}

struct WordPositions {
  std::uint64_t version = 0;
  std::vector<std::uint64_t> offsets;
  base::Bytes data;
};

// False unless the object has each of its three keys once, and no other.
bool read_positions(std::string_view token, WordPositions& out) {
  JsonReader reader(token);
  std::string scratch;
  std::vector<std::string> keys;
  const auto next_integer = [&] {
    std::string_view number;
    reader.number(number);
    return unsigned_integer(number).value_or(0);
  };
  const bool good = reader.object([&](std::string_view key) {
    const std::string& name = keys.emplace_back(unescape(key, scratch));
    if (name == "version") {
      out.version = next_integer();
      return true;
    }
    return (name == "offsets" || name == "data") && reader.array([&] {
      if (name == "offsets") {
        out.offsets.push_back(next_integer());
      } else {
        out.data.push_back(static_cast<std::byte>(next_integer()));
      }
      return true;
    });
  });
  std::ranges::sort(keys);
  return good && keys == std::vector<std::string>{"data", "offsets", "version"};
}

// The runs belong to the terms in byte order. Together they must name each of the words 0 to N - 1
// once, and no term may have more positions than its count.
const char* coverage_fault(const WordPositions& positions,
                           const std::map<std::string, std::uint64_t>& counts) {
  constexpr const char* k_uncovered = "word positions that do not cover every word exactly once";
  if (positions.offsets.size() != counts.size() + 1 ||
      positions.data.size() > k_max_document_bytes) {
    return k_uncovered;
  }
  std::vector<std::uint64_t> words;
  std::size_t run = 0;
  for (const auto& [term, count] : counts) {
    const std::uint64_t begin = positions.offsets[run++];
    base::ByteCursor gaps(
        base::ByteSpan(positions.data).subspan(begin, positions.offsets[run] - begin));
    const std::size_t before = words.size();
    for (std::uint64_t word = 0; !gaps.at_end();) {
      const auto gap = gaps.varint();
      if (!gap || *gap >= k_max_document_bytes) {
        return k_uncovered;
      }
      words.push_back(word += *gap);
    }
    if (words.size() - before > count) {
      return "a term with more word positions than its count";
    }
  }
  std::vector<bool> seen(words.size());
  for (const std::uint64_t word : words) {
    if (word >= seen.size() || seen[word]) {
      return k_uncovered;
    }
    seen[word] = true;
  }
  return nullptr;
}

// `may_be_whole`: the chunk is the only one, is lexical and starts at byte 0.
const char* terms_fault(std::string_view token, bool may_be_whole) {
  const auto each_member = [token](auto visit) {
    JsonReader reader(token);
    std::string scratch;
    return reader.object([&](std::string_view key) {
      std::string_view value;
      return reader.value(value) && visit(unescape(key, scratch), value);
    });
  };
  std::string_view positions_token;
  if (!each_member([&](std::string_view term, std::string_view value) {
        if (term != k_positions_key) {
          return unsigned_integer(value).value_or(0) <= UINT32_MAX;
        }
        return std::exchange(positions_token, value).empty() && value.starts_with('{');
      })) {
    return "a term count above 4294967295, or a term with a reserved name";
  }
  if (positions_token.empty()) {
    return nullptr;
  }
  WordPositions positions;
  if (!read_positions(positions_token, positions)) {
    return "word positions with a missing, repeated or unknown key";
  }
  if (positions.version == PositionFacts::k_whole_document && !may_be_whole) {
    return "whole-document positions outside a single lexical chunk that starts at byte 0";
  }
  std::map<std::string, std::uint64_t> counts;
  each_member([&](std::string_view term, std::string_view value) {
    if (term != k_positions_key) {
      counts[std::string(term)] = unsigned_integer(value).value_or(0);
    }
    return true;
  });
  return coverage_fault(positions, counts);
}

const char* document_fault(const Mutation& mutation, bool is_json, const PayloadRules& rules) {
  if (const char* fault = json_fault(mutation.values[3], k_max_body_depth - 1)) {
    return fault;
  }
  // Vector records are newer than the engine that these rules were checked against.
  if (vector_record_fault(rules) == nullptr && mutation.source.contains(k_vector_record_member)) {
    return nullptr;
  }
  const std::vector<Chunk> chunks = chunks_of(mutation.values[4]);
  for (const Chunk& chunk : chunks) {
    const std::string_view state_token = chunk.value(ChunkField::vector_state);
    const auto state = vector_state_of(state_token);
    if (state != VectorState::encoded && vector_of(chunk.value(ChunkField::vector)).dim == 0) {
      return "a vector whose dimensions differ from the store's";
    }
    if (is_json && state == VectorState::encoded && !state_token.empty()) {
      return "a vector_state of \"encoded\", which must be left out";
    }
    if (unsigned_integer(chunk.value(ChunkField::word_count)).value_or(0) > UINT32_MAX) {
      return "a word_count above 4294967295";
    }
    const bool may_be_whole = chunks.size() == 1 && state == VectorState::lexical &&
                              chunk.value(ChunkField::start_byte) == "0";
    for (const char* fault : {embedding_fault(chunk.value(ChunkField::embedding), rules),
                              terms_fault(chunk.value(ChunkField::terms), may_be_whole),
                              is_json ? json_fault(chunk.source, k_max_body_depth - 2) : nullptr}) {
      if (fault != nullptr) {
        return fault;
      }
    }
  }
  return nullptr;
}

const char* derived_fault(const Mutation& mutation) {
  const std::string id = text_of(mutation.values[0]);
  if (id.starts_with("hms:chunk:") || id.starts_with("hms:meaning:")) {
    return "a Derived whose id starts with the reserved hms:chunk: or hms:meaning:";
  }
  for (const std::string& child : ids_of(mutation.values[1])) {
    if (const char* fault = id_fault(child)) {
      return fault;
    }
  }
  return nullptr;
}

const char* mutation_fault(const Mutation& mutation, bool is_json, const PayloadRules& rules) {
  // In a binary transaction the engine skips unknown keys without parsing their values.
  if (const char* fault = is_json ? json_fault(mutation.source, k_max_body_depth) : nullptr) {
    return fault;
  }
  const auto& values = mutation.values;
  switch (mutation.kind) {
    case MutationKind::document:
      return document_fault(mutation, is_json, rules);
    case MutationKind::derived:
      return derived_fault(mutation);
    case MutationKind::relation:
    case MutationKind::remove_relation:
      return names_fault({values[0], values[1], values[2]});
    case MutationKind::relation_type:
      return names_fault({values[0]});
    case MutationKind::rule:
      return elements_of(values[1]).empty() ? "a rule without input relations"
                                            : names_fault({values[0], values[2]});
    case MutationKind::encode_document: {
      const std::size_t bytes = text_of(values[1]).size();
      return bytes == 0 || bytes > k_max_encoded_version_bytes
                 ? "an EncodeDocument whose version is not 1 to 1024 bytes long"
                 : nullptr;
    }
    case MutationKind::refresh_meaning_indices:
      return is_json && !mutation.source.empty() ? "a RefreshMeaningIndices with a key" : nullptr;
    default:
      return nullptr;
  }
}

}  // namespace

const char* engine_fault(std::span<const Mutation> mutations, TransactionForm form,
                         const PayloadRules& rules) {
  for (const Mutation& mutation : mutations) {
    if (const char* fault = mutation_fault(mutation, form == TransactionForm::txn2, rules)) {
      return fault;
    }
  }
  return nullptr;
}

}  // namespace varve::arena
