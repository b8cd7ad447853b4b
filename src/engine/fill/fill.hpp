// SPDX-License-Identifier: MIT OR Apache-2.0
// The store that a salvage reads: as it is, or with its damaged and missing bytes taken from
// copies, and its unreadable sectors passed over. Neither the store nor a copy is written to.
//
//   1. Survey the store with a dry run.
//   2. Ask each copy, the newest first, for the faulty side files and the damaged parts of the log.
//      A format says how to compare them (fill_rules.hpp).
//   3. Lay what is proven over the store (overlay.hpp), and survey again. Withdraw it if one of the
//      store's checksums then fails.
//   4. Take the other side files that are damaged or missing, as their roles allow.
//   5. If nothing is wrong any more, the new store is a copy of the filled one, byte for byte.
//      Otherwise the format salvages the filled store as it would any other.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "engine/fill/fill_copies.hpp"
#include "engine/fill/fill_rules.hpp"
#include "varve/store.hpp"

namespace varve::model {

// Options of a SalvageRequest. The first has the copies' paths, separated by k_value_separator.
inline constexpr const char* k_fill_from_option = "fill-from";
inline constexpr const char* k_fill_unproven_option = "fill-unproven";
inline constexpr const char* k_skip_unreadable_option = "skip-unreadable";

// Set for a format's salvage if a copy shows that the log's end may be missing. Its value is the
// number of bytes that the copy has there and that were not taken.
inline constexpr const char* k_end_unproven_option = "end-unproven";

class SalvageSource {
 public:
  // Reads nothing unless the request has one of those options. `format` and `files` must outlive
  // the result. Errors: ErrorCode::not_a_store for a path that has no copy of this format;
  // ErrorCode::io for an unreadable sector that is neither filled nor to be skipped.
  static Result<std::shared_ptr<SalvageSource>> open(const Format& format, io::FileSystem& files,
                                                     const std::string& path,
                                                     const SalvageRequest& request);

  // As Format::salvage(). The verdict is that of the store as it is; the findings and ranges are
  // what remains after the filling. The detail gains "fill" and "unreadable".
  Result<SalvageReport> salvage(const SalvageRequest& request, FindingSink& findings);

  // Whether the new store is a copy of the filled one, which no reading of it can make worse.
  bool is_copied_exactly() const { return exact_; }
  // Whether this file of the store reads differently here, so that the new store must not share it.
  bool alters(const std::string& file) const;

 private:
  SalvageSource(const Format& format, io::FileSystem& files, std::string path);

  Result<void> prepare(const SalvageRequest& request);
  Result<void> fill_from_all(std::span<const FillCopy> copies, bool takes_unproven);
  Result<FillSurvey> survey();
  Result<void> fill_from(const std::string& copy, bool takes_unproven);
  Result<bool> fill_side_files(FillWork& work, bool takes_unproven);
  Result<bool> fill_log(FillWork& work, bool takes_unproven);
  Result<void> fill_by_role(const std::string& copy, bool takes_unproven);
  Result<std::vector<std::string>> wanted_side_files(const FillWork& work);
  Result<std::vector<Offer>> offer_side_files(const FillWork& work);
  bool takes_from_copy(const std::string& file) const;
  Result<bool> try_offers(std::vector<Offer> offers, bool of_log);
  void decline(Offer offer, const std::string& copy = {});
  void judge_end();
  bool is_filled(const std::string& file, std::uint64_t offset, std::uint64_t length) const;
  bool is_made_good(const UnreadableRange& range) const;
  void describe(SalvageReport& report) const;

  const Format& format_;
  io::FileSystem& files_;
  std::string path_;
  Overlay store_;
  Overlay copies_;  // only so that an unreadable sector of a copy is damage like any other
  bool is_plain_ = true;
  SalvageRequest looking_;  // for surveys
  Verdict verdict_ = Verdict::clean;
  FillSurvey survey_;
  std::vector<Offer> taken_;
  std::vector<Offer> declined_;
  std::set<std::uint64_t> in_vain_;  // digests of the offers that were refuted since the last fill
  Json restore_;                     // its consequences, if it may keep what no fill can
  std::optional<std::uint64_t> lost_end_bytes_;  // see k_end_unproven_option
  bool exact_ = false;
  std::set<std::string> restorable_;  // the copies that may have what no fill can take
};

// Empty for the store itself; a path outside it stays as it is.
std::string relative_to_store(const std::string& store, const std::string& path);
bool announces_harm(const SalvageReport& report);

inline constexpr std::string_view k_unreadable_code = "unreadable";
// The error finding for a range of the store at `path`.
Finding unreadable_finding(const std::string& path, const UnreadableRange& range);

}  // namespace varve::model
