// SPDX-License-Identifier: MIT OR Apache-2.0
// The rules for ids, vectors and chunks, shared by the JSON and the binary decoder. Each check
// returns the broken rule as a string literal, or null.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "arena/payload/transaction.hpp"

namespace varve::arena {

struct VectorFacts {
  std::uint64_t dim = 0;
  std::uint64_t end = 0;  // one more than the last index; 0 without indices

  // Records the next index.
  const char* add(std::uint64_t index) {
    if (index < end || index > UINT32_MAX) {
      return "indices that do not ascend";
    }
    end = index + 1;
    return nullptr;
  }
};

// A chunk's word positions: one run of `data` per term, delimited by offsets.
struct PositionFacts {
  static constexpr std::uint64_t k_whole_document = 2;  // the newest version

  std::uint64_t version = 0;
  std::uint64_t offsets = 0;  // their number
  std::uint64_t last_offset = 0;
  std::uint64_t data_bytes = 0;

  // Records the next offset.
  const char* add(std::uint64_t offset) {
    const bool in_order = offsets++ == 0 ? offset == 0 : offset > last_offset;
    last_offset = offset;
    return in_order ? nullptr : "position offsets that do not ascend from 0";
  }
};

struct ChunkFacts {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  std::optional<std::uint64_t> text_bytes;
  VectorFacts vector;
  VectorState state = VectorState::encoded;
  bool analyzed = false;
  std::optional<std::uint64_t> embedding_size;
  bool embedding_is_zero = true;
  std::uint64_t terms = 0;
  std::optional<PositionFacts> positions;
};

const char* id_fault(std::string_view id);
const char* vector_fault(const VectorFacts& vector, const PayloadRules& rules);
const char* vector_record_fault(const PayloadRules& rules);
// `vector_record`: the chunk belongs to a vector record, whose span is empty.
const char* chunk_fault(const ChunkFacts& chunk, bool vector_record, const PayloadRules& rules);

}  // namespace varve::arena
