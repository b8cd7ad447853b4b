// SPDX-License-Identifier: MIT OR Apache-2.0
// The order in which every command replaces or removes data.
//
//   step        what it does                               after a failure
//   1. check    refuses, or lists what will be removed     nothing has changed
//   2. build    writes the new data where nothing reads it it is discarded
//   3. verify   reads the new data back                    it is discarded
//   4. swap     makes it current, atomically and durably   either version is current and complete
//   5. remove   removes what step 1 listed, in that order  a warning; the rest stays
//
// A dry run stops after step 1, so it names exactly what a real run removes.
// engine/replace/replace_whole.hpp supplies the steps for a whole store, and
// engine/files/replace_file.hpp the swap for one file.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "varve/store.hpp"

namespace varve::model {

struct Removal {
  std::string file;  // as the report names it
  std::uint64_t bytes = 0;
};

// Any step may be empty: pruning and retention have only `check` and `remove`.
struct SafeChange {
  using Step = std::function<Result<void>()>;

  std::function<Result<std::vector<Removal>>()> check = {};
  Step build = {};
  Step verify = {};
  Step swap = {};
  // Called if `build` or `verify` fails. A `swap` that fails cleans up itself, because only it
  // knows which version is current.
  std::function<void()> discard = {};
  std::function<Result<void>(const Removal&)> remove = {};
};

struct ChangeOutcome {
  std::vector<Removal> removed;  // in a dry run: what would be removed
  Result<void> removal;          // why step 5 stopped early

  // Adds one "remove" action per entry, and the detail "warning" if step 5 stopped early.
  void add_to(WriteReport& report) const;
};

Result<ChangeOutcome> apply_change(const SafeChange& change, bool dry_run);

}  // namespace varve::model
