// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/payload/value_rules.hpp"

namespace varve::arena {

namespace {

const char* chunk_range_fault(const ChunkFacts& chunk, bool vector_record) {
  const bool whole_document = chunk.positions && chunk.begin == 0 &&
                              chunk.positions->version == PositionFacts::k_whole_document;
  const std::uint64_t max_bytes = whole_document ? k_max_document_bytes : k_max_chunk_bytes;
  if (vector_record ? chunk.begin != 0 || chunk.end != 0
                    : chunk.begin >= chunk.end || chunk.end > k_max_document_bytes ||
                          chunk.end - chunk.begin > max_bytes) {
    return "a chunk with an invalid byte range";
  }
  if (chunk.text_bytes && *chunk.text_bytes != chunk.end - chunk.begin) {
    return "a chunk whose text is not as long as its range";
  }
  return nullptr;
}

}  // namespace

const char* id_fault(std::string_view id) {
  return id.empty() || id.size() > k_max_id_bytes || id.find('\0') != std::string_view::npos
             ? "an id that is empty, too long or contains NUL"
             : nullptr;
}

const char* vector_fault(const VectorFacts& vector, const PayloadRules& rules) {
  if (rules.dimensions && vector.dim != *rules.dimensions) {
    return "a vector whose dimensions differ from the store's";
  }
  return vector.end > vector.dim ? "an index outside the vector's dimensions" : nullptr;
}

const char* vector_record_fault(const PayloadRules& rules) {
  constexpr std::uint32_t k_first_schema = 7;
  return rules.schema.value_or(k_first_schema) < k_first_schema
             ? "a vector record in a store whose schema is below 7"
             : nullptr;
}

const char* chunk_fault(const ChunkFacts& chunk, bool vector_record, const PayloadRules& rules) {
  if (chunk.state != VectorState::encoded && chunk.vector.end != 0) {
    return "a pending or lexical chunk with a vector";
  }
  if (chunk.state == VectorState::encoded || chunk.vector.dim != 0) {
    if (const char* fault = vector_fault(chunk.vector, rules)) {
      return fault;
    }
  }
  if (const char* fault = chunk_range_fault(chunk, vector_record)) {
    return fault;
  }
  // A vector record has no terms, so it does not matter which analyzer it names.
  if (rules.analyzed && chunk.analyzed != *rules.analyzed && !vector_record) {
    return "a chunk whose `analyzed` disagrees with the store's lexical_analyzer";
  }
  if (chunk.embedding_size && rules.embedding_dimensions &&
      (*chunk.embedding_size != *rules.embedding_dimensions || chunk.embedding_is_zero)) {
    return "an embedding that is all zero or does not fit the store's embedding_space";
  }
  if (chunk.positions && (chunk.positions->offsets != chunk.terms + 1 ||
                          chunk.positions->last_offset != chunk.positions->data_bytes)) {
    return "word positions that do not match the chunk's terms";
  }
  return nullptr;
}

}  // namespace varve::arena
