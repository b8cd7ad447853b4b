// SPDX-License-Identifier: MIT OR Apache-2.0
// The implementation of SalvageSource. fill.cpp has its course, fill_side_files.cpp the side files,
// and fill_report.cpp what it adds to a report. The decisions are in fill_decisions.hpp.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "engine/backup/side_files.hpp"
#include "engine/fill/fill.hpp"
#include "engine/fill/fill_decisions.hpp"
#include "engine/fill/fill_rules.hpp"

namespace varve::model {

class FilledStore final : public SalvageSource {
 public:
  FilledStore(const Format& format, io::FileSystem& files, std::string path,
              const SalvageRequest& request);

  // Surveys and fills the store. Without this call, it is salvaged as it is.
  Result<void> prepare(const SalvageRequest& request);

  Result<SalvageReport> salvage(const SalvageRequest& request, FindingSink& findings) override;
  bool is_copied_exactly() const override { return is_exact_; }
  bool alters(const std::string& file) const override;
  Result<std::unique_ptr<io::FileSystem>> filled_files() const override;
  const FillOutcome& outcome() const override { return outcome_; }
  const std::vector<Finding>& faults() const override { return survey_.faults; }

 private:
  enum class Accept : std::uint8_t {
    proven,
    unproven,
    damaged_list,  // as `proven`, and also a list with damaged lines if the store has none
  };
  enum class Part : std::uint8_t { log, side_file };

  Result<void> find_requested_copies(const SalvageRequest& request);
  Result<void> fill_from_all(Accept accept);
  Result<void> fill_from(const std::string& copy, Accept accept);
  Result<bool> fill_log(FillWork& work, Accept accept);
  // Takes the offers unless the store's checks speak against them. Returns whether it took any.
  Result<bool> try_offers(std::vector<Offer> offers, Part part, const std::string& copy);
  // Damage to a copy can hide the conflict that another copy with the same bytes has shown.
  void adopt_refutation(Offer& offer, const std::string& copy);
  void take(Offer offer, const std::string& copy);
  void decline(Offer offer, const std::string& copy);
  void judge_end();
  Result<void> amend_side_files();
  void consider_restore();
  Result<void> refuse_unreadable();
  Result<SalvageReport> copy_exactly(const SalvageRequest& request, FindingSink& findings);

  // The side files that the format has rules for. Returns whether it took one.
  Result<bool> fill_side_files(FillWork& work, Accept accept);
  SideFileFacts facts_about(const SideFile& side, std::span<const SideFile> all) const;
  Result<Proof> prove_by_shared_record(const FillWork& work, const Offer& offer);
  // The other side files.
  Result<void> fill_by_role(const std::string& copy, Accept accept);
  SideCondition condition_of(const std::string& file) const;
  Result<std::map<std::string, FoundSideFile>> wanted_side_files(const FillWork& work);
  Result<std::vector<Offer>> offer_side_files(const FillWork& work, Accept accept);

  bool is_in_store(const std::string& file) const;
  bool takes_from_copy(const std::string& file) const;
  bool is_filled(const std::string& file, std::uint64_t offset, std::uint64_t length) const;
  bool is_untaken(const Offer& offer) const;
  bool is_made_good(const UnreadableRange& range) const;
  bool is_all_made_good() const;
  void sum_up();
  void describe(SalvageReport& report) const;
  void describe_fill(SalvageReport& report) const;

  const Format& format_;
  const FillRules& rules_;
  io::FileSystem& files_;
  std::string path_;
  mutable Overlay store_;  // a FileSystem has no const functions
  Overlay copies_;         // only so that an unreadable sector of a copy is damage like any other
  bool is_prepared_ = false;
  SalvageRequest surveying_;
  FillSurvey survey_;  // of the store with the offers that were taken
  std::vector<Offer> taken_;
  std::vector<Offer> declined_;
  Amendments amendments_;             // the overlay has their patches too
  std::set<std::uint64_t> refuted_;   // digests of the offers that failed since the last fill
  std::set<std::string> restorable_;  // the copies that may have what no fill can take
  std::optional<std::uint64_t> lost_end_bytes_;  // see SalvageContext
  bool is_exact_ = false;
  FillOutcome outcome_;
};

}  // namespace varve::model
