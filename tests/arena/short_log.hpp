// SPDX-License-Identifier: MIT OR Apache-2.0
// Logs of short segments whose records follow from their numbers.
#pragma once

#include "tests/arena/crash_checks.hpp"
#include "varve/arena_reader.hpp"

namespace varve::arena::test {

inline JournalOptions restarting(std::uint64_t segment_bytes) {
  JournalOptions options = quiet_options();
  options.segment_bytes = segment_bytes;
  options.keep_valid_prefix = true;
  return options;
}

// Many records are appended in several batches, since each batch lies in one segment.
inline Result<void> extend_log(Journal& journal, std::uint64_t count) {
  VARVE_ASSIGN(const RecordNumbers numbers, journal.numbers());
  std::vector<std::string> texts;
  for (std::uint64_t i = 0; i < count; ++i) {
    constexpr std::size_t k_max_batch_records = 12;
    if (texts.size() == k_max_batch_records) {
      VARVE_TRY(journal.append_all(spans_of(texts), false));
      texts.clear();
    }
    texts.push_back(crash_payload(numbers.end + i));
  }
  return journal.append_all(spans_of(texts), true);
}

inline bool reads_back(LogReader& reader, std::uint64_t number) {
  const auto record = reader.read_number(number);
  return record && *record && base::as_text((*record)->payload) == crash_payload(number);
}

}  // namespace varve::arena::test
