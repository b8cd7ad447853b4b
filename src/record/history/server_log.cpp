// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/server_log.hpp"

#include <algorithm>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>

#include "base/assert.hpp"
#include "record/history/download_signs.hpp"

namespace varve::serve {

namespace {

// About four blocks. Up to this distance, reading costs less than a bisection.
constexpr std::uint64_t k_max_linear_rows = 16'384;
constexpr std::uint64_t k_first_sampled_rows = 32;
constexpr std::uint64_t k_sample_growth = 16;
// So many accounts decide a place of the bisection. As many without a sign end a bootstrap.
constexpr std::uint64_t k_deciding_accounts = 16;
// Only the largest repositories have more records.
constexpr std::uint64_t k_max_probed_rows = 262'144;
// Far beyond any real log, and doubling it cannot reach the cursors that are times.
constexpr std::uint64_t k_max_bootstrap_rows = std::uint64_t{1} << 40;

}  // namespace

// Takes consecutive rows for as long as they may belong to a bootstrap.
class ServerLog::Scan {
 public:
  Scan(std::int64_t first_us, std::uint64_t max_rows, std::uint64_t max_accounts = UINT64_MAX)
      : first_us_(first_us), max_rows_(max_rows), max_accounts_(max_accounts) {}

  // False once no more rows are needed.
  bool add(const jss::Event& row) {
    VARVE_ASSERT(stage_ == Stage::reading);
    if (!may_belong(row) || accounts_ - accounts_at_end_ > k_deciding_accounts) {
      stage_ = Stage::past_end;
    } else if (++rows_ == max_rows_ || accounts_ > max_accounts_) {
      stage_ = Stage::exhausted;
    }
    return stage_ == Stage::reading;
  }

  bool is_exhausted() const { return stage_ == Stage::exhausted; }
  // For the first rows that can be read. One account may also be the rest of a resync, unless
  // nothing precedes it.
  bool shows_bootstrap(bool is_beginning) const {
    const bool has_enough = suspect_accounts_ >= 2 || (is_beginning && age_ != Age::fresh);
    return (is_beginning && age_ == Age::old_repository) ||
           (has_enough && 2 * suspect_accounts_ >= accounts_at_end_);
  }
  // For a later place, once the first rows have shown a bootstrap.
  bool is_within_bootstrap() const {
    return stage_ != Stage::past_end && 2 * early_accounts_ > accounts_;
  }
  // The last row that has any sign, and the last one whose revision is older than the log.
  const LogStart::Bootstrap& end() const { return end_; }
  std::uint64_t last_early_seq() const { return last_early_seq_; }

 private:
  enum class Stage : std::uint8_t { reading, exhausted, past_end };
  // The strongest sign that any account has shown. An old repository has several records.
  enum class Age : std::uint8_t { fresh, old_record, old_repository };
  struct Account {
    std::string rev;
    bool is_resynced = false;
    bool is_suspect = false;
  };

  // A bootstrap retries an account with a resync, but a resync can also be live, so it is no sign.
  bool may_belong(const jss::Event& row) {
    if (is_sync(row.kind) || is_kind(row.kind, jss::Kind::create_resync)) {
      seen_[account_hash(row)] = {.rev = std::string(row.rev), .is_resynced = true};
      return true;
    }
    if (!may_be_downloaded(row)) {
      return false;
    }
    const auto [place, is_first] =
        seen_.try_emplace(account_hash(row), Account{std::string(row.rev)});
    Account& account = place->second;
    if (account.rev != row.rev) {
      return false;  // a bootstrap has each account at one revision
    }
    if (!account.is_resynced) {
      note_signs(row, account, is_first);
    }
    return true;
  }

  void note_signs(const jss::Event& row, Account& account, bool is_first) {
    const std::int64_t rev_us = jss::tid_time_us(row.rev);
    const bool is_early = rev_us < first_us_;
    const bool is_old = is_old_record(row, first_us_);
    // A lagging commit is about as old as the one before it, and so is its key.
    latest_rev_us_ = std::max(latest_rev_us_, rev_us);
    may_be_lag_ &= is_first && !is_old_record(row, latest_rev_us_);
    accounts_ += is_first ? 1U : 0U;
    early_accounts_ += is_first && is_early ? 1U : 0U;
    last_early_seq_ = is_early ? row.seq : last_early_seq_;
    if (is_early || is_old || !is_first) {
      end_ = {row.seq, std::max(end_.last_us, clamped_time(row.witnessed_at)), may_be_lag_};
      accounts_at_end_ = accounts_;
    }
    if ((!is_first || (is_early && is_old)) && !std::exchange(account.is_suspect, true)) {
      ++suspect_accounts_;
    }
    if (is_early && is_old) {
      age_ = std::max(age_, is_first ? Age::old_record : Age::old_repository);
    }
  }

  std::int64_t first_us_;
  std::uint64_t max_rows_;
  std::uint64_t max_accounts_;
  Stage stage_ = Stage::reading;
  std::unordered_map<std::uint64_t, Account> seen_;
  std::uint64_t rows_ = 0;
  std::uint64_t accounts_ = 0;
  std::uint64_t accounts_at_end_ = 0;
  std::uint64_t early_accounts_ = 0;    // whose revision is older than the log
  std::uint64_t suspect_accounts_ = 0;  // with several records, or with one that is much older
  std::int64_t latest_rev_us_ = 0;
  bool may_be_lag_ = true;
  Age age_ = Age::fresh;
  LogStart::Bootstrap end_{0, INT64_MIN};
  std::uint64_t last_early_seq_ = 0;
};

Result<void> ServerLog::sample(std::uint64_t seq, const Subscriber::Visitor& visit) {
  bool wants_more = true;
  const auto visit_all = [&](std::span<const jss::Event> rows) -> Result<bool> {
    for (auto row = rows.begin(); row != rows.end() && wants_more; ++row) {
      wants_more = visit(*row);
      seq = row->seq + 1;
    }
    return wants_more;
  };
  // A scan reads ahead, and the first block usually decides, so the range begins small.
  for (std::uint64_t width = k_first_sampled_rows;
       wants_more && sealed_ != nullptr && seq <= sealed_->last_seq();
       width = std::min(width * k_sample_growth, k_max_bootstrap_rows)) {
    const std::uint64_t last_seq = seq + std::min(width - 1, sealed_->last_seq() - seq);
    Predicate rows;
    rows.seq_first = seq;
    rows.seq_last = last_seq;
    const Result<void> done = sealed_->read(rows, visit_all, [](const Error&) {});
    if (!done && is_transient(done.error())) {
      return done;
    }
    if (!done) {
      break;  // a segment that is refused must not hold up the later ones
    }
    seq = last_seq + 1;
  }
  if (wants_more) {
    // A server answers a seq that it has not reached with its live events.
    VARVE_TRY(stream_.sample_log(
        seq, [&](const jss::Event& row) { return row.seq >= seq && visit(row); }));
  }
  return {};
}

Result<void> ServerLog::read(std::uint64_t seq, Scan& scan) {
  return sample(seq, [&scan](const jss::Event& row) { return scan.add(row); });
}

// `scan` has had the first rows, and becomes that of the last ones.
Result<void> ServerLog::search_end(std::int64_t first_us, Scan& scan) {
  std::uint64_t within = scan.end().last_seq;
  std::optional<std::uint64_t> beyond;
  std::uint64_t step = k_max_linear_rows;
  while (beyond ? *beyond - within > k_max_linear_rows : step < k_max_bootstrap_rows) {
    step = beyond ? (*beyond - within) / 2 : 2 * step;
    const std::uint64_t seq = within + step;
    Scan probe(first_us, k_max_probed_rows, k_deciding_accounts);
    VARVE_TRY(read(seq, probe));
    if (probe.is_within_bootstrap()) {
      within = seq;
    } else {
      beyond = seq;
    }
  }
  Scan last(first_us, k_max_linear_rows + 2 * k_max_probed_rows);
  VARVE_TRY(read(within, last));
  if (last.end().last_seq > scan.end().last_seq) {
    scan = std::move(last);
  }
  return {};
}

// A live commit can also have several records or an old key. A bootstrap ends with a sealed
// segment, so such rows after the last complete one are live.
LogStart::Bootstrap ServerLog::end_of(const Scan& scan) const {
  LogStart::Bootstrap end = scan.end();
  if (sealed_ == nullptr) {
    return end;
  }
  for (const model::SegmentBounds& segment : sealed_->extent().segments) {
    if (segment.last >= scan.last_early_seq() && segment.last <= scan.end().last_seq) {
      end = {segment.last, clamped_time(segment.latest_us), end.may_be_lag};
    }
  }
  return end;
}

Result<LogStart> ServerLog::find_start(std::int64_t since_us, const LogStart& earlier) {
  LogStart start;
  if (sealed_ != nullptr) {
    start = {sealed_->first_seq(), clamped_time(sealed_->first_time_us())};
  } else {
    VARVE_ASSIGN(const auto oldest, stream_.first_event(k_min_time_cursor, k_anchor_wait_us));
    if (!oldest || oldest->seq == 0) {
      return start;
    }
    start = {oldest->seq, oldest->time_us};
  }
  start.is_beginning = start.first_seq == 1 || has_never_sealed_;
  if (start.first_us + k_max_download_us < since_us) {
    return start;
  }
  if (earlier.bootstrap && earlier.first_seq == start.first_seq &&
      earlier.first_us == start.first_us &&
      earlier.bootstrap->last_seq - earlier.first_seq > k_max_linear_rows) {
    return earlier;
  }
  Scan scan(start.first_us, k_max_linear_rows);
  VARVE_TRY(read(start.first_seq, scan));
  if (!scan.shows_bootstrap(start.is_beginning)) {
    return start;
  }
  if (scan.is_exhausted()) {
    VARVE_TRY(search_end(start.first_us, scan));
  }
  start.bootstrap = end_of(scan);
  return start;
}

Result<bool> ServerLog::has_row_at(std::int64_t time_us) {
  bool has_row = false;
  const auto is_earlier = [&](const jss::Event& row) {
    has_row = row.witnessed_at == time_us;
    return row.witnessed_at < time_us;
  };
  if (sealed_ != nullptr) {
    VARVE_ASSIGN(const auto seq, sealed_->seq_at(time_us));
    if (seq) {
      VARVE_TRY(sample(*seq, is_earlier));
      return has_row;
    }
  }
  VARVE_TRY(stream_.sample(time_cursor(time_us), k_anchor_wait_us, is_earlier));
  return has_row;
}

}  // namespace varve::serve
