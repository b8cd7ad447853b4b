// SPDX-License-Identifier: MIT OR Apache-2.0
// Counts over time for a chart, in buckets that widen as the range of times grows.
#pragma once

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "varve/json.hpp"

namespace varve::model {

// Times are seconds since 1970. Not thread-safe.
class Timeline {
 public:
  // Later times count as this one, which is in the year 9999.
  static constexpr std::uint64_t k_max_time_s = 253'402'300'799;

  // `series` is a small number. A count of zero only extends the range.
  void add(std::uint64_t time_s, std::size_t series, double count) {
    put(std::min(time_s, k_max_time_s), series, count);
    while (buckets_.rbegin()->first - buckets_.begin()->first >= k_max_buckets * step_s_) {
      const auto next = std::ranges::upper_bound(k_steps_s, step_s_);
      step_s_ = next != k_steps_s.end() ? *next : 2 * step_s_;
      for (const auto& [start_s, counts] : std::exchange(buckets_, {})) {
        for (std::size_t i = 0; i < counts.size(); ++i) {
          put(start_s, i, counts[i]);
        }
      }
    }
  }
  std::uint64_t step_s() const { return step_s_; }

  // `step_s` and `buckets`. A bucket is its start, followed by its counts; zeros may be missing.
  Json json() const {
    Json list = Json::array();
    for (const auto& [start_s, counts] : buckets_) {
      Json bucket = Json::array().push(start_s);
      for (const double count : counts) {
        bucket.push(static_cast<std::uint64_t>(std::llround(count)));
      }
      list.push(std::move(bucket));
    }
    return Json::object().set("step_s", step_s_).set("buckets", std::move(list));
  }

 private:
  static constexpr std::uint64_t k_max_buckets = 100;
  // Each divides the next, so that buckets merge without being split.
  static constexpr std::array<std::uint64_t, 12> k_steps_s = {
      5, 10, 30, 60, 300, 600, 1800, 3600, 7200, 21'600, 43'200, 86'400};

  void put(std::uint64_t time_s, std::size_t series, double count) {
    std::vector<double>& counts = buckets_[time_s - time_s % step_s_];
    counts.resize(std::max(counts.size(), series + 1));
    counts[series] += count;
  }

  std::uint64_t step_s_ = 1;
  std::map<std::uint64_t, std::vector<double>> buckets_;
};

}  // namespace varve::model
