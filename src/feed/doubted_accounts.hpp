// SPDX-License-Identifier: MIT OR Apache-2.0
// The accounts that write although the database hides them as deactivated, on their way from the
// exporter to the recorder, which asks their servers. They are not stored, because an account's
// next write brings it back.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.hpp"
#include "record/record.hpp"

namespace varve::feed {

// Thread-safe.
class DoubtedAccounts {
 public:
  // `options` outlives the object.
  explicit DoubtedAccounts(const serve::RecordOptions& options) : options_(options) {}

  // It only warns if the feed does not ask the accounts' servers.
  void add(const std::string& did);
  bool empty() const;
  std::vector<std::string> take(std::size_t limit);

 private:
  const serve::RecordOptions& options_;
  mutable base::Mutex mutex_;
  std::set<std::string> waiting_ VARVE_GUARDED_BY(mutex_);
  std::set<std::string> reported_ VARVE_GUARDED_BY(mutex_);
};

}  // namespace varve::feed
