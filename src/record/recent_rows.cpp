// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/recent_rows.hpp"

#include <algorithm>
#include <ranges>

#include "jss/codec/layout.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_max_generations = 3;
// An account's newest rows that are searched for one event.
constexpr std::uint64_t k_max_searched_rows = 16'384;
// No server replays further back.
constexpr std::int64_t k_max_search_us = in_us(std::chrono::hours(72));

bool is_kind(std::uint8_t kind, jss::Kind wanted) {
  return kind == static_cast<std::uint8_t>(wanted);
}

}  // namespace

RecentRows::Revision RecentRows::revision_of(const jss::Event& event) {
  Revision rev{};  // the length comes first, so that "10" follows "9"
  rev[0] = static_cast<char>(std::min(event.rev.size(), rev.size()));
  std::ranges::copy(event.rev.substr(0, rev.size() - 1), rev.begin() + 1);
  return rev;
}

void RecentRows::begin_generation() {
  if (generations_.size() == k_max_generations) {
    generations_.pop_front();
    reaches_start_ = false;
  }
  generations_.emplace_back();
}

void RecentRows::insert(const jss::Event& event, const RowMark& mark, bool is_new) {
  Generation& newest = generations_.back();
  newest.times[mark.content] = mark.time_us;
  const bool commit = jss::is_commit(event.kind);
  if (commit || jss::ends_account(event.kind, event.payload)) {
    newest.changes[commit ? path_hash(event) : account_hash(event)] = {
        mark.time_us, mark.content, revision_of(event), event.kind, is_new};
  } else if (is_kind(event.kind, jss::Kind::account)) {
    // A deleted account has returned, so its next records are new.
    Change* const end = change_of(account_hash(event));
    if (end != nullptr && is_kind(end->kind, jss::Kind::account)) {
      end->repeated = true;
    }
  }
}

Result<void> RecentRows::load_next() {
  begin_generation();
  Predicate from;
  from.seq_first = next_seq_;
  std::uint64_t rows = 0;
  const std::int64_t plausible_us = archive_.latest_plausible_us();
  VARVE_TRY(archive_.scan(from, options_.window_rows, false, [&](const jss::Event& event) {
    const RowMark mark = RowMark::of(event);
    insert(event, mark, false);
    if (mark.time_us > latest_us_ && mark.time_us <= plausible_us) {
      latest_us_ = mark.time_us;
      awaited_ = mark.content;
    }
    next_seq_ = event.seq + 1;
    ++rows;
  }));
  if (rows < options_.window_rows) {
    next_seq_.reset();
  }
  misses_ = 0;
  return {};
}

Result<void> RecentRows::load_around(std::uint64_t seq) {
  generations_.clear();
  Predicate before;
  before.seq_last = seq;
  next_seq_ = seq;
  std::uint64_t rows = 0;
  VARVE_TRY(archive_.scan(before, options_.window_rows, true, [&](const jss::Event& event) {
    next_seq_ = event.seq;
    ++rows;
  }));
  reaches_start_ = rows < options_.window_rows;
  while (next_seq_ && generations_.size() < k_max_generations) {
    VARVE_TRY(load_next());
  }
  return {};
}

Result<bool> RecentRows::move_to(const jss::Event& event, const RowMark& mark) {
  if ((reaches_start_ && reaches_end()) || !jss::is_did(event.did)) {
    return false;
  }
  Predicate account;
  account.terms.push_back({"did", std::string(event.did)});
  account.since_us = mark.time_us - k_max_search_us;
  VARVE_ASSIGN(const auto marks, archive_.marks(account, k_max_searched_rows, true));
  const auto found = std::ranges::find(marks, mark.content, &RowMark::content);
  if (found == marks.end()) {
    return false;
  }
  VARVE_TRY(load_around(found->seq));
  return true;
}

RecentRows::Change* RecentRows::change_of(std::uint64_t key) {
  for (Generation& generation : std::views::reverse(generations_)) {
    if (const auto found = generation.changes.find(key); found != generation.changes.end()) {
      return &found->second;
    }
  }
  return nullptr;
}

bool RecentRows::is_superseded(const jss::Event& event, const RowMark& mark, bool merging) {
  if (!jss::is_commit(event.kind)) {
    return false;
  }
  const Revision rev = revision_of(event);
  const bool has_record = jss::is_materialization(event.kind);
  // Every host keeps the order of one account's events, so nothing that follows the repeat of a
  // change is older than it.
  const auto is_ahead = [&](const Change& change) {
    const bool is_in_replay = first_match_
                                  ? change.time_us >= *first_match_
                                  : mark.time_us <= change.time_us + options_.rewind.count();
    return !change.repeated && merging && !change.is_new && is_in_replay;
  };
  const auto may_follow = [&](const Change& change) {
    return is_ahead(change) || (!change.repeated && mark.time_us < change.time_us);
  };
  if (const Change* const change = change_of(path_hash(event))) {
    const bool replaces =
        is_kind(change->kind, jss::Kind::remove) || is_kind(change->kind, jss::Kind::update);
    // Times and the order across accounts mean nothing after a host has read its relay again, so
    // the revision alone decides about a record that a compaction may have dropped.
    if (has_record && replaces
            ? (rev < change->rev && !change->repeated) || (rev == change->rev && is_ahead(*change))
            : rev < change->rev && may_follow(*change)) {
      return true;
    }
  }
  const Change* const end = has_record ? change_of(account_hash(event)) : nullptr;
  if (end == nullptr) {
    return false;
  }
  return !end->repeated && (is_kind(end->kind, jss::Kind::sync)
                                ? rev < end->rev
                                : (merging && !end->is_new) || mark.time_us < end->time_us);
}

// An event that was appended while the window ended early may have been compacted away because of
// a row beyond the window. That row is appended again, so that the deleted record stays deleted.
bool RecentRows::must_be_repeated(const jss::Event& event) const {
  if (risky_.empty()) {
    return false;
  }
  return jss::is_commit(event.kind) ? risky_.contains(path_hash(event))
                                    : is_kind(event.kind, jss::Kind::account) &&
                                          jss::ends_account(event.kind, event.payload) &&
                                          risky_.contains(account_hash(event));
}

Result<RecentRows::Match> RecentRows::judge(const jss::Event& event, const RowMark& mark,
                                            bool merging) {
  for (const Generation& generation : std::views::reverse(generations_)) {
    const auto found = generation.times.find(mark.content);
    if (found == generation.times.end()) {
      continue;
    }
    first_match_ = std::min(first_match_.value_or(INT64_MAX), found->second);
    misses_ = 0;
    if (awaited_ == mark.content) {
      awaited_.reset();
    }
    Change* const change =
        change_of(jss::is_commit(event.kind) ? path_hash(event) : account_hash(event));
    if (change != nullptr && change->content == mark.content) {
      change->repeated = true;
    }
    if (next_seq_ && &generation == &generations_.back()) {
      VARVE_TRY(load_next());
    }
    return merging && must_be_repeated(event) ? Match::unknown : Match::repeat;
  }
  if (next_seq_ && ++misses_ > options_.window_rows) {
    VARVE_TRY(load_next());  // the host lacks these rows
  }
  return is_superseded(event, mark, merging) ? Match::superseded : Match::unknown;
}

void RecentRows::add(const jss::Event& event, const RowMark& mark) {
  if (!reaches_end()) {
    if (jss::is_materialization(event.kind) && risky_.size() < 4 * options_.window_rows) {
      risky_.insert({path_hash(event), account_hash(event)});
    }
    return;  // the window meets this row when it gets to the end
  }
  if (generations_.empty() || generations_.back().times.size() >= options_.window_rows) {
    begin_generation();
  }
  insert(event, mark, true);
}

}  // namespace varve::serve
