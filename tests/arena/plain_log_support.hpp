// SPDX-License-Identifier: MIT OR Apache-2.0
// A varve::Log at /log.
#pragma once

#include "arena/log/plain_log.hpp"
#include "tests/arena/outbox_support.hpp"

namespace varve::arena::test {

using NumberedTexts = std::vector<std::pair<std::uint64_t, std::string>>;

inline Result<varve::Log> open_plain(io::FileSystem& files) {
  return varve::Log::Impl::open(files, "/log");
}

// The same with segments of about this size, so that a test can afford many.
inline Result<varve::Log> open_plain(io::FileSystem& files, std::uint64_t segment_bytes) {
  JournalOptions options = quiet_options();
  options.standalone = true;
  options.segment_bytes = segment_bytes;
  options.reserve_bytes = 0;
  if (!files.identity_of("/log/format.json")) {
    VARVE_TRY(Journal::open_or_create(files, "/log", options));
  }
  return varve::Log::Impl::open(files, "/log", options);
}

inline varve::Log::Reader open_plain_reader(io::FileSystem& files) {
  return varve::Log::Reader::Impl::open(files, "/log").value();
}

// `log` is a Log or a Log::Reader.
Result<NumberedTexts> replay_from(auto& log, std::uint64_t from) {
  NumberedTexts records;
  VARVE_ASSIGN(const std::uint64_t count,
               log.for_each(from, [&](std::uint64_t number, std::string_view record) {
                 records.emplace_back(number, record);
               }));
  EXPECT_EQ(count, records.size());
  return records;
}

}  // namespace varve::arena::test
