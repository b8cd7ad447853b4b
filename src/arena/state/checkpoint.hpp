// SPDX-License-Identifier: MIT OR Apache-2.0
// documents.ckpt: the documents that a generation starts with. It is their only copy.
//
//   0    "HMSCKP\0" and a version byte
//   8    u64 words: CRC-32 of bytes 16 to the end, CRC-32 of the generation's name, dimensions,
//        feature bits, flags; from 72 the numbers of slots, chunks, words, documents and terms
//   120  offset and length of each section
//   328  the sections, without gaps: two term dictionaries with their block tables, postings,
//        slots, id offsets, ids, record offsets, records; then skip tables and word positions
//        and perhaps derived tables (version 4), or the dictionary, table and blocks of compressed
//        text
//
// An encrypted one is "HMSCKPE\1" and 32 more bytes of header, then an envelope of the plain file.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "arena/payload/payload.hpp"
#include "arena/read/store_map.hpp"

namespace varve::arena {

inline constexpr std::size_t k_checkpoint_header_bytes = 328;
inline constexpr std::size_t k_sealed_checkpoint_header_bytes = 40;
inline constexpr std::string_view k_sealed_checkpoint_magic = "HMSCKPE";

struct Checkpoint {
  struct Section {
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
  };
  base::Bytes bytes;  // the plain file; empty if it is encrypted and there is no key
  bool encrypted = false;
  unsigned version = 0;
  std::vector<Section> sections;

  std::uint64_t word(std::size_t offset) const;
  // Empty, and at the end of the file, if the table does not have it.
  base::ByteSpan section(std::size_t number) const;
  std::uint64_t offset_of(base::ByteSpan part) const {
    return static_cast<std::uint64_t>(part.data() - bytes.data());
  }
  bool has_positions() const;
  bool has_text_blocks() const;
};

struct CheckpointSummary {
  std::uint64_t documents = 0;
  // No bytes of the engine confirm the term index of versions 2 and 3 or compressed text. If either
  // does not decode although the checksum matches, it is null in the documents and is not damage.
  std::optional<Error> terms_fault;
  std::optional<Error> text_fault;
};

// Errors have an offset and no path: bad-checkpoint (damaged); newer-data, checkpoint-unsupported
// and decrypt-failed (unsupported); limit.

// Decrypts the file and checks its checksum, its tie to the generation and its section table.
Result<Checkpoint> decode_checkpoint(base::Bytes file, std::string_view generation,
                                     const PayloadContext& payloads);

// A valid file of the generation `from`, tied to the generation `to` instead. Empty if it is
// encrypted and there is no key.
Result<base::Bytes> rebind_checkpoint(const base::Bytes& file, std::string_view from,
                                      std::string_view to, const PayloadContext& payloads);

// Checks all documents, and calls `visit` with each as a Document mutation, in order of id. The
// decoded terms and text may take `max_bytes`.
Result<CheckpointSummary> read_checkpoint_documents(
    const Checkpoint& checkpoint, const PayloadRules& rules, std::uint64_t max_bytes,
    const std::function<void(const Mutation&)>& visit);

// The whole file of the live generation; ErrorCode::limit if it exceeds `max_bytes`.
Result<base::Bytes> read_checkpoint_file(const StoreMap& map, std::uint64_t max_bytes);

struct CheckpointOutcome {
  std::optional<Finding> fault;  // an error finding; some documents may have been visited
  bool locked = false;           // encrypted, and there is no key: only its header was checked
  std::optional<Finding> terms_omitted;  // a warning
  std::optional<Finding> text_omitted;   // an error with the verdict `unknown`
  std::uint64_t file_bytes = 0;
};

// All three steps, for a map that has a checkpoint. Fails only if the file cannot be read. `visit`
// may be empty.
Result<CheckpointOutcome> check_checkpoint(const StoreMap& map, const PayloadContext& payloads,
                                           std::uint64_t max_bytes,
                                           const std::function<void(const Mutation&)>& visit = {});

}  // namespace varve::arena
