// SPDX-License-Identifier: MIT OR Apache-2.0
// How far a queue's log is known to be durable. The format cannot distinguish a log that was cut
// from one that a crash interrupted, so writers note the end in a file in the store's root, which
// the original engine ignores. It has one record, whose sequence is the last durable one:
//
//   store id (16) | epoch id (16; zeros in a Store v1) | segment id (8) | inode (8)
//
// The note follows the log's sync and is never synced itself, so it may lag but never leads. It
// counts only for its own store and epoch, since other engines compact without changing it.
//
// A program that copies a running queue may read the log before the note. While its writer runs,
// the note therefore has the inode of its own file, and counts in no other. Otherwise that is 0.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "tay/read/log_pass.hpp"
#include "varve/file_system.hpp"

namespace varve::tay {

struct DurableEnd {
  Id store_id{};
  Id epoch_id{};
  std::uint64_t segment_id = 0;  // the active one when the note was written
  std::uint64_t sequence = 0;    // of the last record; 0 for a log without any
};

// The end of a log whose segments have been walked.
DurableEnd end_of_segments(const Id& store_id, const Id& epoch_id, std::span<const Segment> walked);

// Replaces `out` with the file's bytes. `end` must have a record.
void encode_durable_end(const DurableEnd& end, std::uint64_t inode, Bytes& out);

// Unset if the note is missing, forbidden to this user, corrupt, or copied from a running queue.
// A reader without the lock must call it before it lists the segments.
Result<std::optional<DurableEnd>> read_durable_end(const io::Directory& root);

// Set if the log, which ends at `found`, lacks records that were durable.
std::optional<Refusal> check_durable_end(const std::optional<DurableEnd>& noted,
                                         const DurableEnd& found,
                                         const std::string& segments_prefix);

}  // namespace varve::tay
