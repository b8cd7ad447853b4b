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

// What the slot of the other header shows.
enum class OtherSlot : std::uint8_t {
  expected,        // it is valid, or has not been written yet
  invalid,         // but this world has all that it may have had
  may_hide_state,  // it is invalid, and may have been the header of a later state
};

struct SpanWorld {
  const Header& header() const { return slots.slot[slot].header; }
  // Whether a seal has led to the journal of a later header.
  bool is_sealed() const { return journal_epoch > header().epoch + 1; }

  Slots slots;
  unsigned slot = 0;
  std::uint64_t file_bytes = 0;
  std::uint64_t page_count = 0;
  std::map<std::uint64_t, PageRole> pages;  // those in use, without the slots
  std::vector<Finding> findings;            // of every severity, in the order they were met

  std::uint64_t journal_epoch = 0;         // of the last segment; 0 without a usable header
  std::uint64_t segment_transactions = 0;  // in that segment
  std::uint64_t transactions = 0;
  std::uint64_t records = 0;
  StopReason stop = StopReason::none;         // of that segment
  std::optional<std::uint64_t> torn_at;       // the file offset after the last valid transaction
  std::optional<std::uint64_t> unproven_at;   // likewise, if bytes follow that may be stale
  std::optional<std::uint64_t> missing_page;  // with the external bytes that the next one lacks
  bool is_journal_cut = false;                // it continues in a partial last page

  PageSet bad_pages;                // table and data pages in use that are corrupt or missing
  std::vector<ByteRepair> repairs;  // that the journal's checksums call for
  OtherSlot other_slot = OtherSlot::expected;

  SpanTypes schema;
  std::string value;
};

// Fills in `world`, and verifies every checksum that it can reach, also after a fault. If there is
// then no value, it fails with the first such finding: ErrorCode::damaged for a checksum or a
// missing page, and ErrorCode::unsupported for what this build does not know. Only the errors of
// reading (ErrorCode::io and ErrorCode::locked) are not among the findings.
Result<void> load_span_world(const io::File& file, const LoadRequest& request,
                             const SpanObserver& observer, SpanWorld& world);

}  // namespace varve::kladde
