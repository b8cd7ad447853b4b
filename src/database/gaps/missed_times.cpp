// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/gaps/missed_times.hpp"

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/format.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

namespace {

constexpr const char* k_missed_table = "varve_missed";
constexpr const char* k_reached_table = "varve_reached";
// The end of a gap that no event has followed yet.
constexpr std::int64_t k_open_end = INT64_MAX;
// A commit has at most 200 operations. More records share a time only in a resync, which brings
// back deleted rows anyway.
constexpr std::size_t k_max_edge_records = 200;
// About 10 MB in varve_missed. Any further record may return, like one that was missed.
constexpr std::size_t k_max_excluded_records = 500'000;
// A resync whose last row is this much older than a gap had ended.
constexpr std::int64_t k_max_resync_pause_us = 60'000'000;
// Keeps sums of times from overflowing.
constexpr std::int64_t k_max_event_us = INT64_MAX / 2;

std::int64_t event_time(std::int64_t time_us) {
  return std::clamp(time_us, -k_max_event_us, k_max_event_us);
}

std::uint64_t edge_hash(std::string_view key) { return base::xxh3_64(base::as_bytes(key)); }

std::uint64_t record_hash(const store::FeedRow& row) {
  return edge_hash(row.batch->columns[store::k_feed_uri].bytes(row.row));
}

// Another version of the record has another time.
std::uint64_t version_hash(const store::FeedRow& row, std::int64_t time_us) {
  return record_hash(row) ^ static_cast<std::uint64_t>(time_us);
}

// A fetch appends a record under the time of the archive's last row, and keeps its own beside it.
bool is_fetched(const model::Change& change) {
  return change.kind == model::Change::Kind::restate && change.indexed_at != 0 &&
         change.indexed_at != change.witnessed_at;
}

// A list is its length and then its elements.
std::set<std::uint64_t> read_hashes(const std::string& text) {
  std::istringstream words(text);
  std::set<std::uint64_t> hashes;
  std::size_t count = 0;
  words >> count;
  for (std::uint64_t hash = 0; count != 0 && words >> hash; --count) {
    hashes.insert(hash);
  }
  return hashes;
}

std::string hashes_text(const std::set<std::uint64_t>& hashes) {
  return base::format("{}{}{}", hashes.size(), hashes.empty() ? "" : " ", base::join(hashes, " "));
}

}  // namespace

Result<void> MissedTimes::read() {
  for (const std::string_view table : {k_missed_table, k_reached_table}) {
    VARVE_TRY(layout_.prepare_own(database_, table,
                                  "since_us bigint, until_us bigint, records text, "
                                  "resyncs text, description text primary key",
                                  "(description)"));
    VARVE_ASSIGN(const auto rows,
                 database_.query("select since_us, until_us, records, resyncs, description from " +
                                 layout_.own(table)));
    for (const Database::Texts& row : rows) {
      Entry entry{{base::whole_number<std::int64_t>(row[0]).value_or(0),
                   base::whole_number<std::int64_t>(row[1]).value_or(0)},
                  read_hashes(row[2]),
                  read_hashes(row[3])};
      if (table == k_missed_table) {
        entries_[row[4]] = std::move(entry);
        continue;
      }
      read_us_ = event_time(entry.time.until_us);
      last_records_ = std::move(entry.records);
      for (const std::uint64_t account : entry.resyncs) {
        resyncs_[account] = event_time(entry.time.until_us);
      }
    }
  }
  return {};
}

void MissedTimes::reach(std::int64_t time_us) {
  if (read_us_ != event_time(time_us)) {
    read_us_ = event_time(time_us);
    last_records_.clear();
  }
  has_moved_ = true;
}

void MissedTimes::see(const model::Change& change, const store::FeedRow& row) {
  using enum model::Change::Kind;
  if (is_fetched(change)) {
    return;  // neither of its times is a place in the stream
  }
  const std::int64_t time_us = event_time(change.witnessed_at);
  reach(time_us);
  const bool is_record = change.is_put() && row.batch;
  if (is_record && last_records_.size() < k_max_edge_records) {
    last_records_.insert(record_hash(row));
  }
  for (auto& [description, entry] : entries_) {
    if (entry.time.until_us == k_open_end && time_us > entry.time.since_us) {
      entry.time.until_us = time_us;
      has_changed_ = is_new_ = true;
    }
    const bool is_at_edge = time_us == entry.time.since_us || time_us == entry.time.until_us;
    if (is_record && is_at_edge && entry.records.size() < 2 * k_max_edge_records) {
      has_changed_ |= entry.records.insert(record_hash(row)).second;
    }
  }
  if (change.kind == reset || change.kind == restate) {
    see_resync(change);
  }
}

void MissedTimes::see_resync(const model::Change& change) {
  const std::uint64_t account = edge_hash(change.did);
  const std::int64_t time_us = event_time(change.witnessed_at);
  resyncs_[account] = time_us;
  for (auto& [description, entry] : entries_) {
    if (time_us <= entry.time.since_us && time_us + k_max_resync_pause_us >= entry.time.since_us) {
      has_changed_ |= entry.resyncs.insert(account).second;
    } else if (time_us > entry.time.since_us && change.kind == model::Change::Kind::reset) {
      has_changed_ |= entry.resyncs.erase(account) != 0;  // a later resync replaces that one
    }
  }
}

MissedTimes::Hashes MissedTimes::recent_resyncs() const {
  Hashes accounts;
  for (const auto& [account, time_us] : resyncs_) {
    if (time_us + k_max_resync_pause_us >= read_us_) {
      accounts.insert(account);
    }
  }
  return accounts;
}

bool MissedTimes::admits(const model::Change& change, const store::FeedRow& row) const {
  if (!is_fetched(change) || !row.batch || change.seq <= options_.keeper->history_seq()) {
    return true;
  }
  const std::int64_t time_us = event_time(change.indexed_at);
  if (change.indexed_at > change.witnessed_at && time_us > read_us_) {
    return true;  // the fetch has overtaken the recorder, which may drop the event as a repeat
  }
  const std::int64_t margin_us = options_.keeper->time_margin().count();
  return std::ranges::any_of(entries_, [&](const auto& one) {
    const Entry& entry = one.second;
    const bool is_at_edge = time_us == entry.time.since_us || time_us == entry.time.until_us;
    return time_us + margin_us >= entry.time.since_us &&
           time_us - margin_us <= entry.time.until_us &&
           !entry.records.contains(version_hash(row, time_us)) &&
           !(is_at_edge && entry.records.contains(record_hash(row)));
  });
}

void MissedTimes::exclude(const model::Change& change, const store::FeedRow& row) {
  if (!change.is_put() || !row.batch) {
    return;
  }
  const std::int64_t time_us =
      event_time(change.indexed_at != 0 ? change.indexed_at : change.witnessed_at);
  for (auto& [description, entry] : entries_) {
    if (entry.time.since_us <= time_us && time_us <= entry.time.until_us &&
        entry.records.size() < k_max_excluded_records) {
      has_changed_ |= entry.records.insert(version_hash(row, time_us)).second;
    }
  }
}

bool MissedTimes::has_read(const model::Change& change, const store::FeedRow& row) const {
  const std::int64_t time_us = event_time(change.witnessed_at);
  const bool is_last_record = time_us == read_us_ && change.is_put() && row.batch &&
                              last_records_.contains(record_hash(row));
  return !is_fetched(change) && (time_us < read_us_ || is_last_record);
}

bool MissedTimes::interrupts_resync(std::string_view did) const {
  return std::ranges::any_of(
      entries_, [&](const auto& one) { return one.second.resyncs.contains(edge_hash(did)); });
}

void MissedTimes::add(std::int64_t since_us, std::optional<std::int64_t> until_us,
                      const std::string& description) {
  std::string scratch;
  const MissedTime time{since_us,
                        until_us ? std::max(event_time(*until_us), since_us) : k_open_end};
  Entry& entry = entries_.try_emplace(std::string(stored_key(description, scratch)), Entry{time})
                     .first->second;
  entry.time = {std::min(entry.time.since_us, time.since_us),
                std::max(entry.time.until_us, time.until_us)};
  if (since_us == read_us_) {
    entry.records.insert(last_records_.begin(), last_records_.end());
    entry.resyncs.merge(recent_resyncs());
  }
  has_changed_ = is_new_ = true;
}

void MissedTimes::end_at_complete_time(const model::Cursor& cursor) {
  const std::optional<std::int64_t> complete_us = options_.keeper->complete_us();
  if (!complete_us) {
    return;
  }
  // Until the first row, only the keeper shows how far the database is current.
  if (!read_us_ || (!cursor.last && *complete_us > *read_us_)) {
    has_changed_ |= !read_us_;  // without a stored time, a lost archive would leave no gap
    reach(*complete_us);
  }
  for (auto& [description, entry] : entries_) {
    // The keeper may have stated its time long before the gap.
    if (entry.time.until_us == k_open_end && *complete_us > entry.time.since_us) {
      entry.time.until_us = event_time(*complete_us);
      has_changed_ = is_new_ = true;
    }
  }
}

std::vector<MissedTime> MissedTimes::open_times() const {
  std::vector<MissedTime> times;
  for (const auto& [description, entry] : entries_) {
    if (entry.time.until_us != k_open_end) {
      times.push_back(entry.time);
    }
  }
  std::ranges::sort(times, {}, &MissedTime::since_us);
  std::vector<MissedTime> joined;
  for (const MissedTime& time : times) {
    if (joined.empty() || time.since_us > joined.back().until_us) {
      joined.push_back(time);
    }
    joined.back().until_us = std::max(joined.back().until_us, time.until_us);
  }
  return joined;
}

std::optional<std::int64_t> MissedTimes::closes_since(const model::Cursor& cursor) const {
  // A gap that was passed since the fetch may have taken its corrections.
  if (entries_.empty() || is_new_) {
    return std::nullopt;
  }
  const std::optional<FetchedTimes> fetched = options_.keeper->fetched();
  if (!fetched || cursor.last.value_or(0) < fetched->last_seq || fetched->missed != open_times()) {
    return std::nullopt;
  }
  const std::int64_t since_us = fetched->complete_since_us;
  const bool changes_any = std::ranges::any_of(entries_, [&](const auto& one) {
    const MissedTime& time = one.second.time;
    return time.until_us != k_open_end && (since_us <= time.since_us || since_us < time.until_us);
  });
  return changes_any ? std::optional(since_us) : std::nullopt;
}

bool MissedTimes::has_news(const model::Cursor& cursor) const {
  return has_changed_ || is_new_ || closes_since(cursor).has_value();
}

Result<void> MissedTimes::close(std::int64_t complete_since_us) {
  Database::Texts closed;
  for (auto& [description, entry] : entries_) {
    if (entry.time.until_us == k_open_end) {
      continue;
    }
    if (complete_since_us <= entry.time.since_us) {
      closed.push_back(description);
    }
    entry.time.until_us = std::min(entry.time.until_us, complete_since_us);
  }
  for (const std::string& description : closed) {
    entries_.erase(description);
  }
  has_changed_ = true;
  VARVE_TRY(database_.for_keys(base::format("delete from {} where description {}",
                                            layout_.own("varve_gaps"), database_.dialect().is_key),
                               closed));
  return {};
}

Result<void> MissedTimes::put(const char* table, const Entry& entry,
                              const std::string& description) {
  VARVE_TRY(database_.run(
      base::format("insert into {} values (cast(cast($1 as text) as bigint), "
                   "cast(cast($2 as text) as bigint), $3, $4, $5) on conflict (description) do "
                   "update set until_us = excluded.until_us, records = excluded.records, "
                   "resyncs = excluded.resyncs",
                   layout_.own(table)),
      {std::to_string(entry.time.since_us), std::to_string(entry.time.until_us),
       hashes_text(entry.records), hashes_text(entry.resyncs), description}));
  return {};
}

Result<std::optional<std::int64_t>> MissedTimes::write(const model::Cursor& cursor) {
  const std::optional<std::int64_t> since_us = closes_since(cursor);
  if (since_us) {
    VARVE_TRY(close(*since_us));
  }
  if (std::exchange(has_changed_, false)) {
    VARVE_TRY(database_.run("delete from " + layout_.own(k_missed_table)));
    for (const auto& [description, entry] : entries_) {
      VARVE_TRY(put(k_missed_table, entry, description));
    }
  }
  if (std::exchange(has_moved_, false) && read_us_) {
    const Hashes recent = recent_resyncs();
    std::erase_if(resyncs_, [&](const auto& one) { return !recent.contains(one.first); });
    VARVE_TRY(put(k_reached_table, {{INT64_MIN, *read_us_}, last_records_, recent}, "read"));
  }
  return since_us;
}

void MissedTimes::report() {
  std::vector<MissedTime> times = open_times();
  if (is_new_ || reported_ != times) {
    options_.keeper->lacks(times, std::exchange(is_new_, false));
    reported_ = std::move(times);
  }
}

}  // namespace varve::database
