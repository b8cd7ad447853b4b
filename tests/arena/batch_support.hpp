// SPDX-License-Identifier: MIT OR Apache-2.0
// Batches in a log at /log, and what each kind of reader finds of them.
#pragma once

#include <format>

#include "tests/arena/plain_log_support.hpp"

namespace varve::arena::test {

using Texts = std::vector<std::string>;

inline Texts batch_of(std::uint64_t records, std::uint64_t record_bytes, std::uint64_t seed) {
  Texts texts;
  for (std::uint64_t i = 0; i < records; ++i) {
    texts.push_back(noise(record_bytes, seed * 1000 + i));
  }
  return texts;
}

inline Result<std::uint64_t> append_batch(varve::Log& log, const Texts& texts) {
  return log.append_batch(std::vector<std::string_view>(texts.begin(), texts.end()));
}

// How many records a LogReader finds from the first on, before the log ends or it fails.
inline std::uint64_t records_read(io::FileSystem& files, const std::string& path = "/log") {
  const auto reader = LogReader::open(files, path).value();
  const std::uint64_t first = reader->first_number().value();
  std::uint64_t number = first;
  for (auto batch = reader->read_batch(number, 2); batch && !batch->empty();
       batch = reader->read_batch(number, 2)) {
    number += batch->size();
  }
  return number - first;
}

inline std::uint64_t records_scanned(io::FileSystem& files, bool reverse = false) {
  ScanRequest request;
  request.reverse = reverse;
  return scan(*open_view(files, "/log"), request).lines.size();
}

inline Texts texts_in(varve::Log& log) {
  Texts texts;
  EXPECT_TRUE(
      log.for_each(0, [&](std::uint64_t, std::string_view one) { texts.emplace_back(one); }));
  return texts;
}

}  // namespace varve::arena::test
