// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/doubted_accounts.hpp"

#include <utility>

#include "base/format.hpp"
#include "jss/payload/identifiers.hpp"

namespace varve::feed {

namespace {

constexpr std::size_t k_max_waiting_doubts = 10'000;
constexpr std::size_t k_max_reported_doubts = 100;  // in one run

}  // namespace

void DoubtedAccounts::add(const std::string& did) {
  if (!jss::is_did(did)) {
    return;  // no server can be asked, and its bytes must not reach a terminal
  }
  const base::MutexLock lock(mutex_);
  if (options_.accounts) {
    if (waiting_.size() < k_max_waiting_doubts) {
      waiting_.insert(did);
    }
  } else if (reported_.size() < k_max_reported_doubts && reported_.insert(did).second) {
    options_.notify(base::format(
        "warning: {} has written, but its last status is deactivated, so its rows stay hidden; "
        "with --history, the feed asks such an account's server",
        did));
  }
}

bool DoubtedAccounts::empty() const {
  const base::MutexLock lock(mutex_);
  return waiting_.empty();
}

std::vector<std::string> DoubtedAccounts::take(std::size_t limit) {
  const base::MutexLock lock(mutex_);
  std::vector<std::string> dids;
  while (dids.size() < limit && !waiting_.empty()) {
    dids.push_back(std::move(waiting_.extract(waiting_.begin()).value()));
  }
  return dids;
}

}  // namespace varve::feed
