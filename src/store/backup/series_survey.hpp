// SPDX-License-Identifier: MIT OR Apache-2.0
// Gathers the facts from which prune_plan.hpp decides which backups of a series stay. It changes no
// file. Indexes are those of SeriesRun::earlier.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "store/backup/series_pruning.hpp"

namespace varve::store {

class SeriesSurvey {
 public:
  struct Surveyed {
    Error error;                       // the first
    bool has_lost_newer_data = false;  // the later copy has no data of a later release
    bool is_compared = false;          // in this run, as is needed before its removal
  };

  // `newest` is the new backup, or the store if there is none. `run` outlives the object.
  SeriesSurvey(const SeriesRun& run, std::string newest);

  // Marks the backups that stay for their age. `counts_newest`: that one is a new backup.
  void mark_last_of_periods(bool counts_newest);
  // Each backup is compared with the next verified one when that is new, and again once there are
  // `keep_last` newer ones.
  std::vector<BackupFate> survey(std::optional<std::uint64_t> keep_last, SparedParts& parts);
  // After a new backup that has not verified: see surplus_unverified(). Only the unused ones.
  std::vector<std::size_t> survey_unverified();

  // These are complete after survey().
  const BackupFacts& facts(std::size_t index) const { return facts_[index]; }
  const Surveyed& surveyed(std::size_t index) const { return surveyed_[index]; }
  // For the first backup with data of a later release; otherwise empty, or cron would mail it every
  // few minutes.
  std::string newer_data_warning() const;
  // Of a held backup. Later events, or an archive's retention, can erase the evidence for this.
  bool is_loss_accepted(const std::string& name) const;
  // The text of k_checked_name. Only a backup that has not changed since has a note with it.
  Result<std::string> checked_text(const std::string& name) const;

 private:
  std::string place_of(const std::string& name) const { return run_.place_of(name); }
  std::uint64_t newest_time_us() const;
  std::string copy_in(const std::string& name) const;
  Result<bool> has_newer_data(const std::string& place) const;
  void mark_last_understood();
  std::uint64_t id_of(const std::string& store) const;
  std::uint64_t own_id();
  Result<BackupFacts::Use> use_of(const std::string& name, bool is_unchanged);
  Result<model::StoreHistory> recorded_history(const std::string& place) const;
  bool is_abandoned(const std::string& place) const;
  bool hides_numbers(const std::string& name) const;
  Result<std::uint64_t> fingerprint_at(const std::string& place) const;
  bool is_continued(std::size_t index, const std::string& later) const;
  std::string successor_of(std::size_t index) const;
  bool is_vouched_for(std::size_t index, const std::string& later) const;
  Result<void> compare(std::size_t index, const std::string& later,
                       const Result<model::StoreHistory>& now, bool before_removal);
  Result<void> compare_intact(std::size_t index, const std::string& later,
                              const Result<model::StoreHistory>& now, bool before_removal);
  Result<void> require_intact(const std::string& place);
  void find_lost_consumer(std::size_t index);
  bool was_just_restored(std::size_t index) const;
  bool was_checked(const std::string& name) const;
  Result<void> examine(std::size_t index, std::span<const std::string> verified, bool is_due,
                       bool precedes_loss);

  const SeriesRun& run_;
  std::string newest_;
  std::vector<BackupFacts> facts_;
  std::vector<Surveyed> surveyed_;
  std::optional<std::uint64_t> own_id_;
  std::map<std::string, bool> rotted_;  // by place, as far as that was checked
};

}  // namespace varve::store
