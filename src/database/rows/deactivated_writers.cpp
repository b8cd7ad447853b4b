// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/rows/deactivated_writers.hpp"

#include <set>
#include <string>
#include <string_view>

#include "base/checksum.hpp"
#include "base/format.hpp"

namespace varve::database {

namespace {

constexpr std::string_view k_deactivated = "deactivated";
constexpr std::size_t k_min_busy_batch = 500;
// 2 MiB. With a million deactivated accounts, it rules out 94 % of the writers.
constexpr std::size_t k_filter_bits = std::size_t{1} << 24;

std::size_t filter_bit(std::string_view did) {
  return base::xxh3_64(base::as_bytes(did)) % k_filter_bits;
}

// Empty unless the change is a write.
std::string_view writer_of(const PendingChanges::Arrival& arrival) {
  const store::FeedRow& row = arrival.row;
  const bool is_write = row.batch && arrival.numbers.kind != model::Change::Kind::restate;
  return is_write ? row.batch->columns[store::k_feed_did].bytes(row.row) : std::string_view();
}

}  // namespace

std::string DeactivatedWriters::select() const {
  return base::format("select did from {} where hidden and status = '{}'", layout_.own("accounts"),
                      k_deactivated);
}

Result<void> DeactivatedWriters::update_filter(const PendingChanges& changes) {
  if (!is_filter_complete_ && changes.count >= k_min_busy_batch) {
    filter_.resize(k_filter_bits);
    // It costs about as much as the lookups of this batch.
    VARVE_ASSIGN(const auto page,
                 database_.run(
                     base::format("{} and did > $1 order by did limit {}", select(), changes.count),
                     {last_read_}));
    for (const std::string& did : page) {
      filter_[filter_bit(did)] = true;
      last_read_ = did;
    }
    is_filter_complete_ = page.size() < changes.count;
  }
  for (const auto& [did, account] : changes.accounts) {
    if (!filter_.empty() && account.status == k_deactivated) {
      filter_[filter_bit(did)] = true;
    }
  }
  return {};
}

Result<void> DeactivatedWriters::report(const PendingChanges& changes, ArchiveKeeper& keeper) {
  VARVE_TRY(update_filter(changes));
  Database::Texts dids;
  for (const PendingChanges::Arrival& arrival : changes.arrivals) {
    const std::string_view did = writer_of(arrival);
    const bool is_ruled_out = did.empty() || (is_filter_complete_ && !filter_[filter_bit(did)]);
    if (!is_ruled_out) {
      std::string scratch;
      dids.emplace_back(stored_key(did, scratch));
    }
  }
  VARVE_ASSIGN(
      dids, database_.for_keys(base::format("{} and did {}", select(), database_.dialect().is_key),
                               dids));
  if (dids.empty()) {
    return {};
  }
  // The listing that ends a deactivation appends its deletions before the new status.
  VARVE_ASSIGN(const FetchedRows fetched, keeper.fetched_rows());
  std::set<std::string_view> undecided(dids.begin(), dids.end());
  // Only a write after the account's last status casts doubt on that.
  for (auto last = changes.arrivals.rbegin(); last != changes.arrivals.rend(); ++last) {
    if (last->numbers.active.has_value()) {
      undecided.erase(last->did);
    } else if (!fetched.includes(last->numbers.seq) && undecided.erase(writer_of(*last)) != 0) {
      keeper.doubt_deactivation(std::string(writer_of(*last)));
    }
  }
  return {};
}

}  // namespace varve::database
