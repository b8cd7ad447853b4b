// SPDX-License-Identifier: MIT OR Apache-2.0
// HMS-TXN-3, the binary form of a transaction, and HMS-TXN-4, which differs only in its magic. V is
// an unsigned LEB128; B is a V and that many bytes.
//
//   magic, V mutations
//   V terms, then per term: V bytes shared with the previous term, B the rest
//   per mutation a tag: 0 B JSON element | 1 document | 2 B id of a DeleteDocument | 3 B bookmark
//
//   document  B id, flags, [B source], B version, B metadata, V chunks, the chunks
//   chunk     flags, [B id], [B text], V start, V end, V words, V dim, V indices and their gaps,
//             [V floats and that many f32], V terms, the gaps of their numbers, their counts,
//             [version byte, V offsets and that many V, B position data]
//
// A binary payload stands for JSON mutations, so both directions work on Mutation tokens.
#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "arena/payload/transaction.hpp"

namespace varve::arena {

namespace txn3 {
inline constexpr std::uint8_t k_json_tag = 0;
inline constexpr std::uint8_t k_document_tag = 1;
inline constexpr std::uint8_t k_delete_tag = 2;
inline constexpr std::uint8_t k_bookmark_tag = 3;
// Flags of a document.
inline constexpr unsigned k_has_source = 1;
inline constexpr unsigned k_vector_record = 2;
// Flags of a chunk.
inline constexpr unsigned k_has_id = 1;
inline constexpr unsigned k_has_text = 2;
inline constexpr unsigned k_stemmed = 4;
inline constexpr unsigned k_has_embedding = 8;
inline constexpr unsigned k_state_shift = 4;  // two bits: a VectorState
inline constexpr unsigned k_has_positions = 64;
inline constexpr unsigned k_analyzed = 128;
}  // namespace txn3

// The JSON text of decoded binary records. Splicing it leaves the strings in place.
using DecodedText = std::list<std::string>;

// Decodes a payload of form txn3 or txn4 under the same rules as decode_transaction(). The tokens
// in `out` point into `payload` and into strings that are appended to `text`.
std::optional<PayloadFault> decode_txn3(base::ByteSpan payload, const PayloadRules& rules,
                                        std::vector<Mutation>& out, DecodedText& text);

// Appends magic and mutations. A document that the binary record cannot reproduce exactly (unknown
// keys, an embedding wider than f32) is written as a JSON element, so nothing is ever lost.
// The magic is that of HMS-TXN-4 exactly if the mutations set a bookmark.
void encode_txn3(std::span<const Mutation> mutations, std::string& out);

// The id that a chunk has unless it stores one.
std::string default_chunk_id(std::string_view document_id, std::uint64_t index);

}  // namespace varve::arena
