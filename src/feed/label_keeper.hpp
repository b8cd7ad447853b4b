// SPDX-License-Identifier: MIT OR Apache-2.0
// Supplies the exporter with the labelers' streams, the recorder's list of accounts, and the
// archive's copy of the labels.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "feed/archive_home.hpp"
#include "feed/label_stream.hpp"

namespace varve::feed {

// Sets the options about labels from the values of --labeler, and from the hosts that the command
// names. Only this lets a feed follow Bluesky's labeler by default. It asks nobody.
//
// Errors: ErrorCode::invalid_argument for a malformed value or URL.
Result<void> choose_labels(FeedOptions& options, const std::vector<std::string>& labelers,
                           serve::AccountOptions hosts);

// The calls of the interface are for the exporter alone, and the others for any thread.
class LabelKeeper final : public database::LabelSource {
 public:
  // The references outlive the object.
  LabelKeeper(serve::RecordWorld& world, ArchiveHome& home, const FeedOptions& options,
              FeedCounters& counters)
      : world_(world), home_(home), options_(options), counters_(counters) {}

  // For RecordOptions::filter_loaded.
  void see_filter(const std::vector<FilterTerm>& terms);
  // The recorder has ended by itself, so the exporter now waits for the labelers.
  void finish() { is_finishing_ = true; }

  std::int64_t now_us() override { return world_.environment.now_us(); }
  Result<void> follow(std::span<const database::FollowedLabeler> labelers) override;
  bool has_news() override;
  std::vector<database::LabelNews> take_news() override;
  bool takes_subjects(const std::string& did) override;
  void ask(const std::string& did, std::vector<std::string> subjects) override;
  bool is_awaited() override;
  std::shared_ptr<const database::AccountList> account_list() override;
  std::int64_t recorded_until_us() override;
  std::int64_t first_row_us() override;
  Result<database::LabelCopy> check_copy() override;
  Result<void> read_copy(
      const std::function<Result<void>(const database::LabelRows&)>& visit) override;
  Result<void> write_copy(const database::LabelState& state,
                          const std::function<Result<database::LabelRows>()>& next_page) override;

 private:
  // Without `health`, the labeler is no longer followed.
  void report(const database::FollowedLabeler& labeler, std::optional<LabelerHealth> health);

  serve::RecordWorld& world_;
  ArchiveHome& home_;
  const FeedOptions& options_;
  FeedCounters& counters_;
  std::atomic<bool> is_finishing_ = false;
  std::optional<database::LabelCopy> copy_;  // nobody else writes it during a round

  base::Mutex mutex_;
  // The recorder sets it before the exporter starts.
  std::shared_ptr<const database::AccountList> list_ VARVE_GUARDED_BY(mutex_);
  std::map<std::string, LabelerHealth> health_ VARVE_GUARDED_BY(mutex_);  // by DID

  // By DID. Last, so that their tasks end first.
  std::map<std::string, std::unique_ptr<LabelStream>> streams_;
};

}  // namespace varve::feed
