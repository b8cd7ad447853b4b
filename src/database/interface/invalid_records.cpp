// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/interface/invalid_records.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"

namespace varve::database {

namespace {

// A reason can have the index of an item, so strangers choose how many there are.
constexpr std::size_t k_max_counted_reasons = 1000;
constexpr std::size_t k_max_named_reasons = 3;
constexpr std::chrono::minutes k_invalid_report_interval(1);
// The batches of one burst share a warning.
constexpr std::chrono::seconds k_invalid_report_delay(3);

}  // namespace

void InvalidTally::add_invalid(std::string_view reason, std::int64_t count) {
  invalid += count;
  if (reasons.size() < k_max_counted_reasons || reasons.contains(reason)) {
    reasons[std::string(reason)] += count;
  }
}

std::string InvalidTally::warning(std::string_view table, std::string_view noun) const {
  std::vector<std::pair<std::int64_t, std::string_view>> commonest;
  for (const auto& [reason, count] : reasons) {
    commonest.emplace_back(-count, reason);
  }
  std::ranges::sort(commonest);
  commonest.resize(std::min(commonest.size(), k_max_named_reasons));
  std::vector<std::string> named;
  for (const auto& [count, reason] : commonest) {
    named.push_back(base::format("{} with `{:.200}`", -count, reason));
  }
  return base::format(
      "{} of {} {} in {} {} invalid, and hidden from its view: {}; if they fit a version of the "
      "lexicon that this command lacks, add its directory with --also-valid",
      invalid, records, noun, table, invalid == 1 ? "is" : "are", base::join(named, ", "));
}

void InvalidReport::add(const InvalidTallies& committed, Time now) {
  for (const auto& [table, tally] : committed) {
    InvalidTally& sum = tallies_[table];
    const std::int64_t invalid = sum.invalid + tally.invalid;
    for (const auto& [reason, count] : tally.reasons) {
      sum.add_invalid(reason, count);
    }
    sum.records += tally.records;
    sum.invalid = invalid;
    if (invalid != 0 && !due_at_) {
      due_at_ = std::max(now + k_invalid_report_delay, quiet_until_);
    }
  }
}

std::vector<std::string> InvalidReport::take_due(Time now) {
  if (!due_at_ || now < *due_at_) {
    return {};
  }
  quiet_until_ = now + k_invalid_report_interval;
  return take_all();
}

std::vector<std::string> InvalidReport::take_all() {
  std::vector<std::string> warnings;
  for (const auto& [table, tally] : std::exchange(tallies_, {})) {
    if (tally.invalid != 0) {
      warnings.push_back(tally.warning(table, "new records"));
    }
  }
  due_at_.reset();
  return warnings;
}

}  // namespace varve::database
