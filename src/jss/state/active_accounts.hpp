// SPDX-License-Identifier: MIT OR Apache-2.0
// The option `active-only`: which accounts it hides, and a log without their records.
#pragma once

#include <functional>
#include <optional>

#include "model/hidden_accounts.hpp"
#include "model/table_options.hpp"
#include "varve/store.hpp"

namespace varve::jss {

// The accounts whose last account row says that they are inactive.
class HiddenAccounts {
 public:
  // Reads the account rows of the whole log, whatever the request's ranges. Reads nothing and
  // hides nobody unless the request has the option.
  static Result<HiddenAccounts> find(StoreView& view, const ScanRequest& request);

  bool contains(std::string_view did) const { return accounts_.contains(did); }
  // Adds what find() has returned for other accounts.
  void add(const HiddenAccounts& others);
  // Reports damage that may have held an account row, unless the caller's scan met damage itself.
  void report_damage(FindingSink& findings, ScanSummary& summary) const;

 private:
  model::HiddenSet accounts_;
  std::optional<Finding> damage_;
};

// A scan of the log without the creates and updates of hidden accounts. Their deletes and markers
// remain, because a consumer needs them to remove what it has.
//
// If the archive has an index, a scan that may need few rows looks up only their accounts.
// `is_indexed` is called only for such a scan, and may be null.
Result<ScanSummary> scan_active_log(StoreView& view, const ScanRequest& request, BatchSink& sink,
                                    FindingSink& findings,
                                    const std::function<bool()>& is_indexed = nullptr);

}  // namespace varve::jss
