// SPDX-License-Identifier: MIT OR Apache-2.0
// The parts of documents.ckpt that chunks share: the term index and the compressed text.
#pragma once

#include <string>
#include <vector>

#include "arena/payload/record_reader.hpp"
#include "arena/state/checkpoint.hpp"

namespace varve::arena {

// "the document checkpoint has <what>", as ErrorCode::damaged.
std::unexpected<Error> bad_checkpoint(std::uint64_t offset, const std::string& what,
                                      Number expected = {}, Number actual = {});
// The same for a tag, flag or version that is unknown although the checksum matches:
// ErrorCode::unsupported with reasons::k_newer_data.
std::unexpected<Error> newer_checkpoint(std::uint64_t offset, const std::string& what);
// The fault of a reader of `input`, which is a part of the checkpoint.
Result<void> checkpoint_outcome(const Checkpoint& checkpoint, const RecordReader& reader,
                                base::ByteSpan input);

// The memory that decoding may still use.
struct DecodeBudget {
  std::uint64_t bytes_left = 0;
  Result<void> spend(std::uint64_t bytes);
};

// The terms of one chunk, in ascending order.
struct SlotTerms {
  std::string members;    // "term":count,...
  std::string offsets;    // ,END of each term's word positions
  std::string positions;  // as stored
};

// Inverts the postings into the terms of each of `slots` slots. Without `keep` they are only
// checked, and the result is empty.
Result<std::vector<SlotTerms>> read_checkpoint_terms(const Checkpoint& checkpoint,
                                                     std::size_t slots, bool keep,
                                                     DecodeBudget& budget);

// Reads chunk text from the compressed blocks, which chunks use in ascending order.
class CheckpointText {
 public:
  explicit CheckpointText(const Checkpoint& checkpoint) : checkpoint_(checkpoint) {}
  // Valid until the next call.
  Result<std::string_view> read(std::uint64_t block, std::uint64_t offset, std::uint64_t length,
                                DecodeBudget& budget);

 private:
  Result<void> load(std::uint64_t block, DecodeBudget& budget);

  const Checkpoint& checkpoint_;
  std::optional<std::uint64_t> block_;
  std::string text_;
  std::uint64_t consumed_ = 0;  // of text_
};

}  // namespace varve::arena
