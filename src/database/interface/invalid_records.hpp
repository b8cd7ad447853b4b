// SPDX-License-Identifier: MIT OR Apache-2.0
// Reports the records that a view hides because they break their lexicon. A lexicon is often
// stricter than the honest records that exist.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace varve::database {

struct InvalidTally {
  std::int64_t records = 0;
  std::int64_t invalid = 0;
  std::map<std::string, std::int64_t, std::less<>> reasons = {};  // a bounded number of them

  void add_invalid(std::string_view reason, std::int64_t count);
  // `noun`: what was counted, in the plural.
  std::string warning(std::string_view table, std::string_view noun) const;
};
using InvalidTallies = std::map<std::string, InvalidTally>;  // by table

// Collects the committed changes, so that each table has at most one warning per minute.
class InvalidReport {
 public:
  using Time = std::chrono::steady_clock::time_point;

  void add(const InvalidTallies& committed, Time now);
  // The warnings about what was added since the last ones.
  std::vector<std::string> take_due(Time now);
  std::vector<std::string> take_all();

 private:
  InvalidTallies tallies_;
  std::optional<Time> due_at_;  // absent while no invalid record is unreported
  Time quiet_until_;
};

}  // namespace varve::database
