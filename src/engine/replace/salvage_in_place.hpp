// SPDX-License-Identifier: MIT OR Apache-2.0
// Replaces a broken store with its salvaged copy, for any format.
//
//   1. Refuse a part of a store, and a store that a writer has. Keep writers out from then on.
//   2. Salvage as a dry run. Stop unless the store is broken however it is read.
//   3. Salvage into a staging directory, and read the copy back.
//   4. Give the copy the store's owners and modes, and check that the store has not changed.
//   5. Swap the two, and keep the original as STORE.before-salvage-TIME (replace_whole.hpp).
//      The swap adds an event to the store's journal.
//
// The original is never written to.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "engine/replace/salvage_trial.hpp"
#include "engine/replace/store_guard.hpp"
#include "engine/replace/store_history.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

struct SalvagedInPlace {
  SalvageReport report;  // its target is the store's path, and its detail names the "original"
  std::string original;
};

// Sees the new store just before the swap, and may add what the caller knows to its event. An error
// stops the replacement. May be empty.
using DescribeEvent = std::function<Result<void>(const std::string& staged, StoreEvent& event)>;

// The steps one by one, for a caller that tries several salvages before it takes one. The format
// and the file system outlive the object.
class HeldStore {
 public:
  // Step 1. Unless `request.dry_run` is set, it first completes a swap that was killed.
  static Result<HeldStore> take(const Format& format, io::FileSystem& files,
                                const std::string& path, const WriteRequest& request);

  const std::string& path() const { return path_; }  // does not end in a link
  StoreGuard& guard() { return guard_; }

  // The end of step 2: refuses a store that may only look damaged because of how it was read.
  Result<void> check(const SalvageTrial& trial) const;
  // Steps 3 to 5.
  Result<SalvagedInPlace> replace(const SalvageTrial& trial, const DescribeEvent& describe = {});

 private:
  HeldStore(const Format& format, io::FileSystem& files, std::string path, StoreGuard guard)
      : format_(&format), files_(&files), path_(std::move(path)), guard_(std::move(guard)) {}
  Result<void> refuse_if_better(const SalvageTrial& trial, const OtherReading& reading) const;

  const Format* format_;
  io::FileSystem* files_;
  std::string path_;
  StoreGuard guard_;
};

// Sees the dry run. An error stops the replacement.
// May be empty.
using ApproveSalvage = std::function<Result<void>(const SalvageTrial&)>;

// `request.target` is ignored. The report's target is `path`, and its detail names the "original".
// A clean store that a salvage would keep completely is left alone, and the target is empty.
//
// Errors besides those of Format::salvage(): ErrorCode::locked if the store is being written;
// ErrorCode::unsupported if its verdict is unknown; ErrorCode::invalid_argument if `path` is a
// part of a store, if another reading of it is better, or if the salvaged
// store has another layout. The store is unchanged after an error, unless the message says
// otherwise.
Result<SalvageReport> salvage_in_place(const Format& format, io::FileSystem& files,
                                       const std::string& path, const SalvageRequest& request,
                                       FindingSink& findings, const ApproveSalvage& approve = {});

}  // namespace varve::model
