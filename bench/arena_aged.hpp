// SPDX-License-Identifier: MIT OR Apache-2.0
// A log that has kept all its records, compared with a new one. Its segments are small, so that
// there can be as many as in 20 GB.
#pragma once

#include "arena/log/plain_log.hpp"
#include "bench/arena_outbox.hpp"

namespace varve::bench {

class KeptLog {
 public:
  static constexpr std::uint64_t k_batch_records = 100;
  static constexpr std::uint64_t k_batches = 400;

  KeptLog(const std::string& path, std::uint64_t segments)
      : log_(filled(path, segments)),
        consumer_(Consumer::open(path, "bench", Consumer::Start::end).value()) {}

  void deliver() {
    const std::vector<std::string_view> records(k_batch_records, record_);
    for (std::uint64_t round = 0; round < k_batches; ++round) {
      must(log_.append_batch(records).has_value(), "append");
      must(consumer_.read_batch(k_batch_records).value().size() == k_batch_records &&
               consumer_.commit(),
           "take");
    }
  }

 private:
  static Log open(const std::string& path, std::uint64_t segment_bytes) {
    return Log::Impl::open(io::posix_file_system(), path, {.segment_bytes = segment_bytes}).value();
  }
  static Log filled(const std::string& path, std::uint64_t segments) {
    constexpr std::size_t k_segment_bytes = 4096;
    const std::string record = outbox_record(k_segment_bytes);
    Log log = open(path, k_segment_bytes);
    for (std::uint64_t segment = 0; segment < segments; ++segment) {
      must(log.append(record).has_value(), "append");
    }
    must(log.close().has_value(), "close");
    return open(path, std::uint64_t{1} << 20);
  }

  Log log_;
  Consumer consumer_;
  std::string record_ = outbox_record();
};

inline void aged_log(Runner& runner, const std::string& directory) {
  const Measurement measurement{"aged log: appended and consumed in batches of 100, processor time",
                                "records", KeptLog::k_batches * KeptLog::k_batch_records,
                                Timing::cpu};
  if (!runner.wants(measurement.name)) {
    return;
  }
  KeptLog young(directory + "/young-log", 1);
  KeptLog aged(directory + "/aged-log", runner.quick() ? 200 : 2000);
  runner.compare(measurement, {{"a new log", k_limit, [&] { young.deliver(); }},
                               {"an aged log", k_ours, [&] { aged.deliver(); }}});
}

}  // namespace varve::bench
