// SPDX-License-Identifier: MIT OR Apache-2.0
// One world of a typed file of the span revision, with its journal replayed in memory.
//
// 1. The table gives three chains of spans: the value, the schema and the writer's private bytes.
// 2. The journal edits the value. A seal continues it in the journal of the next epoch.
// 3. The schema must have the header's fingerprint; read_span_value() checks the value against it.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "kladde/payload/span_types.hpp"
#include "kladde/read/owners.hpp"
#include "kladde/read/reader.hpp"
#include "kladde/read/span_revision.hpp"

namespace varve::kladde {

// A record as it was applied.
struct SpanEdit {
  SpanRecord record;  // with external bytes resolved, and a paste's length
  std::uint64_t position = 0;
};

// Each may be empty. Bytes are valid during the call.
struct SpanObserver {
  std::function<Result<void>(base::ByteSpan value)> flushed = nullptr;
  // `number` counts transactions across seals.
  std::function<Result<void>(std::uint64_t number, const JournalTransaction&,
                             std::span<const SpanEdit>)>
      transaction = nullptr;
  std::function<void(std::span<const PageNumber> reached)> segment_end = nullptr;
};

struct SpanWorld {
  std::optional<Header> header;  // unset if no slot is valid
  unsigned slot = 0;
  bool other_slot_corrupt = false;
  std::uint64_t journal_epoch = 0;          // of the last segment
  std::map<std::uint64_t, PageRole> pages;  // those in use, without the slots
  std::uint64_t transactions = 0;
  std::uint64_t records = 0;
  std::optional<std::uint64_t> torn_at;  // the file offset of an unfinished transaction
  SpanTypes schema;
  std::string value;
};

// Fills in `world` as far as the file can be read, and fails at the first fault: ErrorCode::damaged
// for a checksum or a missing page, ErrorCode::unsupported for what this build does not know.
Result<void> load_span_world(const io::File& file, const LoadRequest& request,
                             const SpanObserver& observer, SpanWorld& world);

}  // namespace varve::kladde
