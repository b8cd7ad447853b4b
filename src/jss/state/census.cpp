// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/census.hpp"

#include <map>
#include <utility>

#include "jss/payload/identifiers.hpp"
#include "jss/state/live_records.hpp"
#include "jss/state/state.hpp"

namespace varve::jss {

namespace {

// With more, hardly a block is skipped, and testing the blooms costs more than it saves.
constexpr std::size_t k_max_excluded_accounts = 20'000;

class AccountCensus final : public model::StateCensus {
 public:
  explicit AccountCensus(FoldSettings settings) : keys_(std::move(settings)) {}

  Result<void> add(const Batch& log) override {
    for (std::size_t row = 0; keys_ && row < log.rows; ++row) {
      if (const auto key = fold_key_of(log, row)) {
        VARVE_TRY(keys_->add(*key));
      }
    }
    return {};
  }

  void exclude(const Batch& log, std::size_t row) override {
    const auto key = keys_ ? fold_key_of(log, row) : std::nullopt;
    if (key && !excluded_.contains(key->did)) {
      excluded_.emplace(key->did, 0);
      if (excluded_.size() > k_max_excluded_accounts || !is_did(key->did)) {
        keys_.reset();
      }
    }
  }

  bool abandoned() const override { return !keys_; }

  Result<Count> finish() override {
    Count count;
    auto next = excluded_.begin();
    VARVE_TRY(keys_->for_each([&](const FoldRow& record) {
      while (next != excluded_.end() && next->first < record.did()) {
        (next++)->second = count.rows;
      }
      count.rows += next != excluded_.end() && next->first == record.did() ? 0U : 1U;
    }));
    for (; next != excluded_.end(); ++next) {
      next->second = count.rows;
    }
    keys_.reset();
    for (const auto& [did, before] : excluded_) {
      count.excluded.push_back({"did", did});
    }
    return count;
  }

  std::uint64_t rows_before(const Batch& state, std::size_t row) const override {
    const auto found = excluded_.find(state.columns[k_state_did].bytes(row));
    return found != excluded_.end() ? found->second : 0;
  }

 private:
  std::optional<LiveRecords> keys_;
  std::map<std::string, std::uint64_t, std::less<>> excluded_;  // with the counted rows before each
};

}  // namespace

Result<std::unique_ptr<model::StateCensus>> make_census(const ScanRequest& request) {
  VARVE_ASSIGN(FoldSettings settings, fold_settings(request));
  settings.end_wins_ties = true;
  return std::make_unique<AccountCensus>(std::move(settings));
}

}  // namespace varve::jss
