// SPDX-License-Identifier: MIT OR Apache-2.0
// The store that a salvage reads: as it is, or with its damaged and missing bytes taken from
// copies, and its unreadable sectors passed over. Neither the store nor a copy is written to.
//
//   1. Survey the store with a dry run (survey.hpp).
//   2. Ask each copy, the newest first, for the faulty side files and the damaged parts of the log.
//      A format says how to compare them (fill_rules.hpp).
//   3. Lay what is proven over the store (overlay.hpp), and survey again. Withdraw it if one of the
//      store's checksums then fails.
//   4. Take the other side files that are damaged or missing, as their roles allow.
//   5. If nothing is wrong any more, the new store is a copy of the filled one, byte for byte.
//      Otherwise the format salvages the filled store as it would any other.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "engine/fill/fill_copies.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/fill/survey.hpp"
#include "engine/salvage_context.hpp"
#include "varve/store.hpp"

namespace varve::model {

// Options of a SalvageRequest. The first has the copies' paths, separated by k_value_separator.
inline constexpr const char* k_fill_from_option = "fill-from";
inline constexpr const char* k_fill_unproven_option = "fill-unproven";
inline constexpr const char* k_skip_unreadable_option = "skip-unreadable";

// What the copies have contributed, and what else they could.
struct FillOutcome {
  Verdict verdict = Verdict::clean;      // of the store as it is, by the dry run of its salvage
  std::vector<FillCopy> copies;          // all that were found, the newest first
  std::vector<std::string> used_copies;  // the stores from which something was taken
  bool is_complete = false;              // proven bytes have replaced all that was damaged
  bool is_filled = false;                // something was taken, if only an empty file
  bool has_unreadable = false;           // the disk cannot read a sector of the store
  std::uint64_t filled_bytes = 0;
  std::uint64_t unproven_bytes = 0;  // among those
  std::uint64_t unproven_records = 0;
  std::uint64_t unproven_pages = 0;  // of a document
  // Some of those are not merely unproven: the store shows that the copy is of another history.
  bool has_contradicted_bytes = false;
  // What only k_fill_unproven_option would take, and the newest copy that has some of it.
  std::uint64_t untaken_records = 0;
  std::uint64_t untaken_bytes = 0;
  std::uint64_t untaken_pages = 0;
  std::string untaken_from;
  // The newest verified copy, if it may have what no fill can take; otherwise empty.
  std::string restore_from;
};

class SalvageSource {
 public:
  // Reads nothing unless the request has one of those options. `format` and `files` must outlive
  // the result. Errors: ErrorCode::not_a_store for a path that has no copy of this format;
  // ErrorCode::io for an unreadable sector that is neither filled nor to be skipped.
  static Result<std::shared_ptr<SalvageSource>> open(const Format& format, io::FileSystem& files,
                                                     const std::string& path,
                                                     const SalvageRequest& request);
  virtual ~SalvageSource() = default;

  // As Format::salvage(). The verdict is that of the store as it is; the findings and ranges are
  // what remains after the filling. The detail gains "fill" and "unreadable".
  virtual Result<SalvageReport> salvage(const SalvageRequest& request, FindingSink& findings) = 0;

  // Whether the new store is a copy of the filled one, which no reading of it can make worse.
  virtual bool is_copied_exactly() const = 0;
  // Whether this file of the store reads differently here, so that the new store must not share it.
  virtual bool alters(const std::string& file) const = 0;

  // The file system with the store as it is filled. What is read there has no effect on a later
  // salvage(). It must not outlive this object.
  virtual Result<std::unique_ptr<io::FileSystem>> filled_files() const = 0;
  // Both are empty if open() has read nothing.
  virtual const FillOutcome& outcome() const = 0;
  // The errors and warnings that remain after the filling, those of side files included.
  virtual const std::vector<Finding>& faults() const = 0;
};

bool announces_harm(const SalvageReport& report);
// Whether `file` is left of a log that a compaction has replaced, so that no reader needs it.
// `report` is of a dry run that has found no fault.
bool is_replaced_log(const Format& format, const SalvageReport& report, const std::string& file);

inline constexpr std::string_view k_unreadable_code = "unreadable";
// The error finding for a range of the store at `path`.
Finding unreadable_finding(const std::string& path, const UnreadableRange& range);

}  // namespace varve::model
