// SPDX-License-Identifier: MIT OR Apache-2.0
// Payloads (section 10): which form one has, and the mutations of HMS-TXN-2, decoded with every
// rule checked and encoded again. A decoded mutation is a list of raw JSON tokens that point into
// the payload, so that nothing is copied and what was read can be written byte for byte.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "arena/codec/json_text.hpp"
#include "arena/codec/transaction_form.hpp"
#include "base/bytes.hpp"

namespace varve::arena {

inline constexpr std::size_t k_max_mutations = 4096;  // besides a final bookmark
inline constexpr std::size_t k_max_bookmark_bytes = 1024;
inline constexpr std::size_t k_max_chunks = 4096;
inline constexpr std::size_t k_max_children = 4094;
inline constexpr std::size_t k_max_id_bytes = 65535;
inline constexpr std::uint64_t k_max_document_bytes = 8'388'608;
inline constexpr std::uint64_t k_max_chunk_bytes = 65'536;

// In the order of k_mutations.
enum class MutationKind : std::uint8_t {
  vector,
  atom,
  composite,
  stored_triple,
  document,
  derived,
  delete_document,
  delete_id,
  triplet,
  relation,
  remove_relation,
  relation_type,
  rule,
  encode_document,
  delete_atom,
  delete_composite,
  refresh_meaning_indices,
  audit_pending,
  audit_acknowledged,
  bookmark,  // its only value is its body, an array of byte values
  unknown,   // a variant from a newer engine; its values are the tokens of its name and its body
};
inline constexpr std::size_t k_mutation_kinds = 21;
// "Vector", "StoredTriple"...: the variant name in JSON.
std::string_view to_text(MutationKind kind);

inline constexpr std::size_t k_max_mutation_fields = 6;

// One mutation: the tokens of its body's values, in the key order of the table. A value that may
// be null and is absent has the token "null".
struct Mutation {
  MutationKind kind = MutationKind::vector;
  std::array<std::string_view, k_max_mutation_fields> values;
  std::string_view source = {};  // the body as it was read, if it has keys outside the table
  bool has_unknown_key = false;  // in its body, or in a chunk, vector or word positions within it
};
// Whether the transaction sets the store's bookmark, which only its last mutation can do.
inline bool sets_bookmark(std::span<const Mutation> mutations) {
  return !mutations.empty() && mutations.back().kind == MutationKind::bookmark;
}
// The keys of a kind, in the order in which they are written.
std::span<const std::string_view> keys_of(MutationKind kind);

// The values of a chunk, in key order. Those from `stemmed` on are empty tokens when absent.
enum class ChunkField : std::uint8_t {
  id,
  text,
  start_byte,
  end_byte,
  vector,
  embedding,
  terms,
  word_count,
  stemmed,
  analyzed,
  vector_state,
};
inline constexpr std::size_t k_chunk_fields = 11;
inline constexpr std::size_t k_required_chunk_fields = 8;
struct Chunk {
  std::array<std::string_view, k_chunk_fields> values;
  std::string_view source = {};  // the chunk as it was read, if it has unknown keys

  std::string_view value(ChunkField field) const { return values[static_cast<std::size_t>(field)]; }
  void set(ChunkField field, std::string_view token) {
    values[static_cast<std::size_t>(field)] = token;
  }
};

// What a store demands of its payloads; absent for arenas without store.json.
struct PayloadRules {
  std::optional<std::uint64_t> dimensions;
  bool meaning_enabled = true;
  std::optional<std::uint32_t> schema = std::nullopt;
  std::optional<bool> analyzed = std::nullopt;  // the value that every chunk must have
  std::optional<std::uint64_t> embedding_dimensions = std::nullopt;

  // Only a store rejects unknown mutations: its engine could not open it afterwards.
  bool of_store() const { return dimensions.has_value(); }
};

// The words of section 9 for a payload that breaks a rule, and for one from a newer engine.
inline constexpr const char* k_bad_payload = "bad-payload";
inline constexpr const char* k_unsupported_payload = "unsupported-payload";

// Why a payload was refused.
struct PayloadFault {
  const char* word = k_bad_payload;
  std::uint64_t offset = 0;  // in the payload, of the value that was refused
  const char* what = "";
  std::string names = {};  // continues `what` for the author of a line: the keys concerned
};

// Decodes a payload of form txn2, checking every rule. The tokens in `out` point into `payload`.
// After a fault `out` is empty, unless the only fault is that of unknown_mutation_fault().
std::optional<PayloadFault> decode_transaction(base::ByteSpan payload, const PayloadRules& rules,
                                               std::vector<Mutation>& out);
// The fault of a store's payload whose mutations include one of an unknown kind.
std::optional<PayloadFault> unknown_mutation_fault(base::ByteSpan payload,
                                                   const PayloadRules& rules,
                                                   std::span<const Mutation> mutations);

// What `verify` reports for mutations with an unknown key. Readers and writers carry such keys.
std::optional<PayloadFault> unknown_key_fault(std::span<const Mutation> mutations);

// Decodes one mutation object ({"Vector":{...}}), as it also stands in HMS-TXN-3 elements.
std::optional<PayloadFault> decode_mutation(std::string_view json, const PayloadRules& rules,
                                            Mutation& out);

// Appends magic and mutations without white space, tokens unchanged. Keys follow the table's order,
// except in an object with unknown keys, which keeps all its keys in their original order.
void encode_transaction(std::span<const Mutation> mutations, std::string& out);
void encode_mutation(const Mutation& mutation, std::string& out);
// Appends a chunk as it stands in a document's `chunks`.
void encode_chunk(const Chunk& chunk, std::string& out);

// True if encoding what was decoded gives the same bytes.
bool is_canonical(base::ByteSpan payload, std::span<const Mutation> mutations,
                  std::string& scratch);

// Reading tokens that decode_transaction accepted.

// The members of an object whose keys are not in `known`, compact and separated by commas. Empty if
// there are none, or if the token is empty.
std::string unknown_members(std::string_view object_token, std::span<const std::string_view> known);
inline constexpr std::array<std::string_view, 2> k_vector_keys = {"dim", "indices"};

enum class VectorState : std::uint8_t { encoded, pending, lexical };
inline constexpr std::array<std::string_view, 3> k_vector_states = {"encoded", "pending",
                                                                    "lexical"};
// An empty token means `encoded`; nullopt for a state from a newer engine.
std::optional<VectorState> vector_state_of(std::string_view token);
struct SparseVector {
  std::uint64_t dim = 0;
  std::vector<std::uint32_t> indices;
  std::string extra = {};  // unknown_members() of the object
  friend bool operator==(const SparseVector&, const SparseVector&) = default;
};
SparseVector vector_of(std::string_view vec_token);
std::vector<std::string> ids_of(std::string_view array_token);
std::vector<Chunk> chunks_of(std::string_view array_token);
// The reverse: a compact array.
std::string chunks_text(std::span<const Chunk> chunks);
// The bytes of a Bookmark's body, and the reverse.
std::string bookmark_of(std::string_view array_token);
std::string bookmark_text(std::string_view bytes);
// Appends {"dim":..,"indices":[..]}, with any unknown members last.
void append_vector(std::string& out, const SparseVector& vector);

}  // namespace varve::arena
