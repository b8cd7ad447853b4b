// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/import_ledger.hpp"

#include <algorithm>

#include "jss/payload/marker_body.hpp"
#include "jss/payload/row_identity.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::jss {

namespace {

// More than a minute of the whole network. The list has up to twice as many.
constexpr std::size_t k_min_listed_rows = 32'768;
constexpr std::size_t k_max_import_slots = std::size_t{1} << 20;  // 24 MiB
// By how much the times of one event may differ between servers.
constexpr std::int64_t k_max_skew_us = 60'000'000;
// And by how much more, if the input's first commit shows that its server lags.
constexpr std::int64_t k_max_import_lag_us = 3'600'000'000;
constexpr std::int64_t k_time_bias_us = std::int64_t{1} << 61;  // makes a clamped time positive

MaxTable::Value moment_of(const ImportKeys& row) {
  return {static_cast<std::uint64_t>(row.time_us + k_time_bias_us),
          static_cast<std::uint64_t>(row.rev_us)};
}

// Times alone can be slightly out of order, and the revisions of a faulty repository can fall.
bool is_before(MaxTable::Value event, MaxTable::Value row) {
  return event.low != 0 && row.low != 0 ? event.low < row.low && event.high <= row.high
                                        : event.high < row.high;
}

Result<void> index_import(MaxTable& table, const ImportKeys& row) {
  if (row.ends_account) {
    VARVE_TRY(table.raise(row.account, moment_of(row)));
  }
  VARVE_TRY(table.raise(row.subject, moment_of(row)));
  return table.raise(row.content, moment_of(row));
}

Result<ImportLedger::Finding> find_import(MaxTable& table, const ImportKeys& event) {
  using enum ImportLedger::Finding;
  VARVE_ASSIGN(const auto copy, table.get(event.content));
  if (copy.high != 0) {
    return repeat;
  }
  MaxTable::Value moment = moment_of(event);
  moment.high += is_commit(event.kind) ? 0 : k_max_skew_us;  // a status has no revision
  VARVE_ASSIGN(const auto change, table.get(event.subject));
  VARVE_ASSIGN(const auto end, table.get(event.account));
  return is_before(moment, change) || (is_materialization(event.kind) && is_before(moment, end))
             ? outdated
             : absent;
}

}  // namespace

ImportKeys ImportKeys::of(const Event& event) {
  const std::uint64_t path = path_hash(event);
  ImportKeys keys{
      content_hash(event, path), path,      account_hash(event), clamped_time(event.witnessed_at),
      tid_time_us(event.rev),    event.seq, event.kind};
  bool is_unique = keys.rev_us != 0 && !is_kind(event.kind, Kind::create_resync);
  if (!is_commit(event.kind)) {
    keys.subject = combined_hash(keys.account, event.kind);
    keys.ends_account = jss::ends_account(event.kind, event.payload);
    is_unique = !is_kind(event.kind, Kind::sync) && !MarkerBody::read(event.payload).time.empty();
  }
  // Other content can occur twice, so it is a repeat only at the same time.
  if (!is_unique) {
    keys.content = combined_hash(keys.content, static_cast<std::uint64_t>(keys.time_us));
  }
  return keys;
}

Result<void> ImportLedger::index_store(Predicate rows) {
  if (unlisted_seq_ == 0) {
    return {};
  }
  rows.seq_last = unlisted_seq_;
  return read_(rows, [this](std::span<const Event> events) -> Result<bool> {
    for (const Event& event : events) {
      const ImportKeys row = ImportKeys::of(event);
      store_index_->latest_us = std::max(store_index_->latest_us, row.time_us);
      unlisted_us_ = std::max(unlisted_us_, row.time_us);
      VARVE_TRY(index_import(store_index_->table, row));
    }
    return true;
  });
}

Result<void> ImportLedger::cover_store(std::int64_t time_us) {
  const std::int64_t since_us = time_us - lag_us_.value_or(0) - k_max_skew_us;
  const bool lacks_rows =
      !store_index_ || (store_index_->last_seq < unlisted_seq_ && time_us <= unlisted_us_);
  if (lacks_rows && (!store_index_ || store_index_->latest_us < since_us)) {
    const std::int64_t start_us = since_us - k_max_skew_us;
    store_index_.emplace(StoreIndex{{scratch_, k_max_import_slots}, start_us, start_us});
  }
  StoreIndex& index = *store_index_;
  if (lacks_rows) {
    Predicate later;
    later.seq_first = index.last_seq + 1;
    later.since_us = index.since_us;
    VARVE_TRY(index_store(later));
    index.last_seq = unlisted_seq_;
  }
  if (since_us < index.since_us) {
    // The covered time doubles, so that input in reverse order needs few reads.
    Predicate earlier;
    earlier.until_us = index.since_us;
    earlier.since_us =
        std::min(since_us - k_max_skew_us, clamped_time(2 * index.since_us - index.latest_us));
    VARVE_TRY(index_store(earlier));
    index.since_us = *earlier.since_us;
  }
  return {};
}

Result<ImportLedger::Finding> ImportLedger::find(const ImportKeys& event) {
  if (event.time_us > latest_us() && doubtful_events_ == 0) {
    return Finding::absent;
  }
  if (!lag_us_ && event.rev_us != 0) {
    lag_us_ = std::clamp<std::int64_t>(event.time_us - event.rev_us, 0, k_max_import_lag_us);
  }
  if (!list_index_) {
    list_index_.emplace(scratch_, 8 * k_min_listed_rows);
    indexed_ = 0;
  }
  for (; indexed_ < listed_.size(); ++indexed_) {
    VARVE_TRY(index_import(*list_index_, listed_[indexed_]));
  }
  VARVE_ASSIGN(Finding found, find_import(*list_index_, event));
  if (found != Finding::repeat) {
    if (const Result<void> covered = cover_store(event.time_us); !covered) {
      store_index_.reset();
      return std::unexpected(covered.error());
    }
    if (event.time_us - lag_us_.value_or(0) - k_max_skew_us <= store_index_->latest_us) {
      VARVE_ASSIGN(const Finding stored, find_import(store_index_->table, event));
      found = stored == Finding::absent ? found : stored;
    }
  }
  doubtful_events_ =
      found != Finding::absent ? k_doubtful_events : std::max(doubtful_events_, 1U) - 1;
  return found;
}

Result<bool> ImportLedger::may_be_compacted(const ImportKeys& event) {
  for (MaxTable* const table :
       {list_index_ ? &*list_index_ : nullptr, store_index_ ? &store_index_->table : nullptr}) {
    if (table == nullptr || !is_materialization(event.kind)) {
      continue;
    }
    VARVE_ASSIGN(const auto change, table->get(event.subject));
    VARVE_ASSIGN(const auto end, table->get(event.account));
    if (std::max(change.high, end.high) >= moment_of(event).high) {
      return true;
    }
  }
  return false;
}

void ImportLedger::pass(std::uint64_t seq, std::int64_t time_us) {
  unlisted_seq_ = std::max(unlisted_seq_, seq);
  unlisted_us_ = std::max(unlisted_us_, clamped_time(time_us));
}

void ImportLedger::trim_list() {
  while (listed_.size() >= 2 * k_min_listed_rows) {
    for (const ImportKeys& row : std::span(listed_).first(k_min_listed_rows)) {
      pass(row.seq, row.time_us);
    }
    listed_.erase(listed_.begin(), listed_.begin() + k_min_listed_rows);
    list_index_.reset();
  }
}

void ImportLedger::add(const ImportKeys& row) {
  listed_.push_back(row);
  listed_us_ = std::max(listed_us_, row.time_us);
  trim_list();
}

Result<bool> ImportLedger::add_if_new(std::span<const ImportKeys> events,
                                      const std::function<Result<bool>()>& append) {
  const std::size_t rows_before = listed_.size();
  const std::int64_t before_us = listed_us_;
  const unsigned doubtful_before = doubtful_events_;
  // An error recurs when the caller takes the events one by one.
  const bool are_new = std::ranges::all_of(events, [this](const ImportKeys& event) {
    const bool is_new = find(event) == Finding::absent;
    listed_.push_back(event);
    listed_us_ = std::max(listed_us_, event.time_us);
    return is_new;
  });
  Result<bool> appended = are_new ? append() : false;
  if (!appended.value_or(false)) {
    listed_.resize(rows_before);
    listed_us_ = before_us;
    doubtful_events_ = doubtful_before;
    list_index_.reset();
  }
  trim_list();
  return appended;
}

}  // namespace varve::jss
