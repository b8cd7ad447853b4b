// SPDX-License-Identifier: MIT OR Apache-2.0
// The filter of a recording, including the accounts of a file that may change while it runs.
#pragma once

#include <string>
#include <vector>

#include "jss/read/filter.hpp"
#include "record/record.hpp"
#include "record/record_world.hpp"
#include "varve/jss_plan.hpp"

namespace varve::serve {

std::string whole_feed_warning(std::size_t accounts);

// Not thread-safe.
class FeedFilter {
 public:
  // The references outlive the object.
  FeedFilter(RecordWorld& world, const RecordOptions& options) : world_(world), options_(options) {}

  // Compiles the options and the file. After a failure the previous filter still applies.
  // ErrorCode::invalid_argument for an invalid term, and for a file without a DID.
  Result<void> load();
  // Whether the file has changed since load(), or a reload was requested. Costs one stat call.
  bool is_outdated();
  // Waits until the file has stopped changing, then loads it. Reports the result.
  void reload(const std::function<bool()>& stop);

  bool empty() const { return terms_.empty(); }
  // What must be read. It may include syncs that rows() does not want.
  const std::vector<FilterTerm>& terms() const { return terms_; }
  const jss::RowFilter& rows() const { return rows_; }
  // As much of the filter as a server can apply.
  const jss::SnapshotRequest& request() const { return request_; }
  // Empty without a filter.
  const std::string& hash() const { return hash_; }

 private:
  using FileVersion = std::array<std::int64_t, 4>;
  FileVersion file_version() const;
  Result<void> read_accounts(std::vector<FilterTerm>& terms) const;

  RecordWorld& world_;
  const RecordOptions& options_;
  FileVersion version_{};
  bool requested_ = false;
  std::vector<FilterTerm> terms_;
  jss::RowFilter rows_;
  jss::SnapshotRequest request_;
  std::string hash_;
};

}  // namespace varve::serve
