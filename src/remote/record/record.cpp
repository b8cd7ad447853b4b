// SPDX-License-Identifier: MIT OR Apache-2.0
// The recorder's loop:
//
// 1. If the archive is empty and has a start, or the stream refused the cursor, copy the rows after
//    the position from the source's sealed segments.
// 2. Subscribe at the position. The cursor is inclusive, so the first event should be the last one
//    recorded. If it is not, compare a row of the source's archive with the copy.
// 3. Append new events until the connection fails, then wait and continue at step 1.
//
// A second thread syncs and seals, so that neither waits for the network.
#include "remote/record/record.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <thread>
#include <utility>

#include "base/start_thread.hpp"
#include "io/wake_flag.hpp"
#include "jss/read/select.hpp"
#include "remote/record/feed_position.hpp"
#include "remote/record/source_archive.hpp"
#include "remote/record/subscriber.hpp"

namespace varve::serve {

namespace {

using RecordClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds k_record_tick{100};
// A source that has not repeated the last event by then may be another one, with fewer events.
constexpr std::chrono::seconds k_anchor_wait{2};
constexpr std::uint64_t k_max_rejected_in_a_row = 100;
constexpr std::uint64_t k_max_reported_rejections = 20;

class Recorder {
 public:
  Recorder(RecordedArchive& archive, FeedPosition& position, Subscriber& subscriber,
           io::Environment& environment, const RemoteOptions& remote, const RecordOptions& options,
           RecordCounters& counters)
      : archive_(archive),
        position_(position),
        subscriber_(subscriber),
        environment_(environment),
        remote_(remote),
        options_(options),
        counters_(counters) {}

  Result<void> run() {
    if (!position_.anchor() && (position_.seq() || position_.start_time())) {
      need_ = Need::start;
    }
    std::chrono::milliseconds pause = remote_.first_pause;
    while (!finished()) {
      const std::uint64_t rows_before = counters_.recorded;
      const RecordClock::time_point began = RecordClock::now();
      const Result<void> outcome = attempt();
      counters_.state = RecordState::connecting;
      if (outcome) {
        continue;
      }
      if (is_final(outcome.error())) {
        return outcome;
      }
      if (counters_.recorded != rows_before ||
          RecordClock::now() - began > 2 * remote_.longest_pause) {
        pause = remote_.first_pause;
      }
      wait_to_retry(outcome.error(), pause);
      pause = std::min(2 * pause, remote_.longest_pause);
    }
    return {};
  }

 private:
  // Why the next attempt begins with the source's archive.
  enum class Need : std::uint8_t { nothing, start, too_old };

  struct Connection {
    std::optional<std::uint64_t> cursor;
    bool source_checked = false;
    bool has_event = false;
    RecordClock::time_point active_at = RecordClock::now();
  };

  bool finished() const { return idle_ || position_.at_limit() || remote_.interrupted(); }

  bool is_final(const Error& error) const {
    const std::string& reason = error.reason;
    if (archive_.failed() || reason == k_different_source || reason == k_source_gap) {
      return true;
    }
    // A server that has worked before may be behind a proxy that answers anything for a while.
    const bool may_be_outage =
        subscriber_.has_connected() &&
        (reason == "http-404" || reason == "http-501" || reason == "certificate");
    return !is_transient(error) && !may_be_outage;
  }

  // The pause is between half of `longest` and all of it, so that clients do not return together.
  void wait_to_retry(const Error& error, std::chrono::milliseconds longest) {
    if (finished()) {
      return;
    }
    std::array<std::byte, 1> dice{};
    environment_.random(dice);
    const std::chrono::milliseconds pause = longest - longest * base::u8(dice[0]) / 512;
    ++counters_.retries;
    options_.notify(fmt::format("{}; retrying in {:.1f} s", error.text(),
                                std::chrono::duration<double>(pause).count()));
    const RecordClock::time_point until = RecordClock::now() + pause;
    while (!finished() && RecordClock::now() < until) {
      std::this_thread::sleep_for(std::min(pause, k_record_tick / 5));
    }
  }

  // Success means that the next attempt may follow at once.
  Result<void> attempt() {
    const std::optional<std::uint64_t> seq_before = position_.seq();
    const Need need = need_;
    connection_ = {};
    VARVE_TRY(need != Need::nothing ? backfill() : Result<void>());
    need_ = Need::nothing;
    if (finished()) {
      return {};
    }
    auto outcome = stream();
    if (outcome || outcome.error().reason != k_cursor_too_old || position_.unnumbered()) {
      return outcome;
    }
    need_ = Need::too_old;
    if (need == Need::too_old && position_.seq() == seq_before && !lacks_archive_) {
      return fail(ErrorCode::io, "network",
                  "the next events are too old for the stream, and not yet in a sealed segment",
                  subscriber_.address().server.archive_url());
    }
    return {};
  }

  Result<void> backfill() {
    counters_.state = RecordState::backfill;
    auto source = SourceArchive::open(subscriber_.address().server, remote_);
    lacks_archive_ = !source;
    if (!source) {
      return go_without_archive(source.error());
    }
    VARVE_TRY(check_source(*source));
    if (position_.start_time()) {
      VARVE_ASSIGN(const auto first, source->seq_at(*position_.start_time()));
      if (first) {
        position_.advance_to(std::max<std::uint64_t>(*first, 1) - 1);
      }
    }
    while (const auto run = position_.seq() && !finished() ? source->run_after(*position_.seq())
                                                           : std::nullopt) {
      VARVE_TRY(copy_run(*source, *run));
    }
    connection_.source_checked = true;
    return {};
  }

  Result<void> copy_run(SourceArchive& source, const SourceArchive::Run& run) {
    if (run.after_hole) {
      VARVE_TRY(skip_to(run.first_seq));
    }
    Predicate predicate;
    predicate.terms = options_.filters;
    predicate.seq_first = std::max(position_.seq().value_or(0) + 1, run.first_seq);
    predicate.seq_last = run.last_seq;
    options_.notify(fmt::format("backfilling seq {} to {} from the server's archive",
                                *predicate.seq_first, run.last_seq));
    std::function<void(const Error&)> skipped;
    if (options_.allow_gap) {
      skipped = [this](const Error& damage) {
        (void)position_.gap("rows of the source are damaged (" + damage.text() + ")");
      };
    }
    const auto take = [this](std::span<const jss::Event> events) -> Result<bool> {
      VARVE_TRY(position_.backfill(events));
      return !finished();
    };
    VARVE_TRY(source.read(predicate, take, skipped));
    if (!finished()) {
      position_.advance_to(run.last_seq);
    }
    return {};
  }

  // `first` is the next seq that the source has.
  Result<void> skip_to(std::uint64_t first) {
    const std::uint64_t next = position_.seq().value_or(0) + 1;
    if (first > next) {
      VARVE_TRY(position_.gap(
          fmt::format("the source does not have the events with seq {} to {}", next, first - 1)));
      position_.advance_to(first - 1);
    }
    return {};
  }

  static bool means_no_archive(const Error& error) {
    return !is_transient(error) || error.reason == "remote-answer";
  }

  Result<void> go_without_archive(const Error& error) {
    if (need_ == Need::start) {
      return {};  // the stream may reach back far enough, and says so if it does not
    }
    if (!means_no_archive(error) || from_oldest_) {
      return std::unexpected(error);
    }
    if (asked_for_anchor_) {
      connection_.source_checked = true;  // only the anchor may have expired: ask for the next seq
      return {};
    }
    VARVE_TRY(
        position_.gap("the next events are too old for the stream, and the server's archive "
                      "cannot be read (" +
                      error.message + ")"));
    from_oldest_ = true;
    return {};
  }

  Result<void> check_source(SourceArchive& source) {
    if (!position_.anchor()) {
      return {};
    }
    VARVE_ASSIGN(const auto row, source.empty()
                                     ? Result<std::optional<RowMark>>(subscriber_.oldest_event())
                                     : source.row_near(position_.anchor()->seq));
    VARVE_TRY(row ? position_.check(*row) : Result<void>());
    return skip_to(source.empty() && row ? row->seq : source.first_seq());
  }

  // For a stream that did not start with the anchor. The legacy stream raises an old cursor
  // silently (`may_have_skipped`), but never one past the sealed segments.
  Result<void> consult_archive(bool may_have_skipped) {
    connection_.source_checked = true;
    auto source = SourceArchive::open(subscriber_.address().server, remote_);
    if (!source && may_have_skipped) {
      if (!means_no_archive(source.error())) {
        return std::unexpected(std::move(source).error());
      }
      ++counters_.gaps;
      options_.notify(
          "warning: events may be missing: the stream did not start at the cursor, and "
          "the server's archive cannot be read (" +
          source.error().message + ")");
    }
    if (!source) {
      return {};
    }
    if (may_have_skipped &&
        (position_.seq() ? source->run_after(*position_.seq()).has_value()
                         : source->has_rows_since(position_.start_time().value_or(0)))) {
      return fail(ErrorCode::io, k_cursor_too_old, "the cursor is too old");
    }
    auto checked = check_source(*source);
    const bool is_verdict = !checked && (checked.error().reason == k_different_source ||
                                         checked.error().reason == k_source_gap);
    return is_verdict ? checked : Result<void>();
  }

  std::optional<std::uint64_t> choose_cursor() {
    const std::optional<RowMark>& anchor = position_.anchor();
    asked_for_anchor_ = false;
    if (position_.unnumbered() && anchor) {
      return static_cast<std::uint64_t>(std::max<std::int64_t>(anchor->display_time, 0));
    }
    if (from_oldest_) {
      return k_min_time_cursor;
    }
    if (const auto seq = position_.seq()) {
      asked_for_anchor_ = anchor && anchor->seq == *seq && !connection_.source_checked;
      return asked_for_anchor_ ? *seq : *seq + 1;
    }
    if (const auto time = position_.start_time()) {
      return std::max(static_cast<std::uint64_t>(std::max<std::int64_t>(*time, 0)),
                      k_min_time_cursor);
    }
    return std::nullopt;
  }

  Result<void> stream() {
    counters_.state = RecordState::connecting;
    connection_.cursor = choose_cursor();
    const std::int64_t now_us = environment_.now_us();
    VARVE_ASSIGN(const auto socket, subscriber_.connect(connection_.cursor));
    VARVE_TRY(connection_.cursor ? Result<void>() : position_.start_live(now_us));
    options_.notify(fmt::format(
        "connected to the {} stream of {} at {}", subscriber_.address().legacy ? "v1" : "v2",
        subscriber_.address().server.archive_url(),
        connection_.cursor ? fmt::format("cursor {}", *connection_.cursor) : "its live end"));
    connection_.active_at = RecordClock::now();
    if (!position_.anchor()) {
      counters_.state = RecordState::live;
    }
    auto outcome = subscriber_.read(*socket, [this](StreamChunk& chunk) -> Result<bool> {
      auto more = take_chunk(chunk);
      VARVE_TRY(position_.commit());
      return more;
    });
    if (!outcome && outcome.error().path.empty()) {
      outcome.error().path = subscriber_.address().server.archive_url();
    }
    return outcome;
  }

  // These return false to end the connection.
  Result<bool> take_chunk(StreamChunk& chunk) {
    counters_.stream_bytes += chunk.messages.bytes.size();
    if (chunk.unknown_key && !std::exchange(reported_unknown_key_, true)) {
      options_.notify("warning: events have the unknown key " + *chunk.unknown_key +
                      ", which the jss format cannot store; it is ignored");
    }
    const jss::BlockColumns columns = chunk.rows.columns();
    auto other = chunk.others.begin();
    for (std::uint32_t row = 0; !position_.at_limit(); ++row) {
      for (; other != chunk.others.end() && other->rows_before == row; ++other) {
        VARVE_TRY(take_other(*other));
      }
      if (row == columns.rows) {
        break;
      }
      const jss::Event event = jss::event_at(columns, row);
      if (!std::exchange(connection_.has_event, true)) {
        VARVE_ASSIGN(const bool usable, take_first(event));
        if (!usable) {
          return false;
        }
      }
      rejected_in_a_row_ = 0;
      VARVE_TRY(position_.offer(event));
    }
    if (columns.rows != 0) {
      connection_.active_at = RecordClock::now();
      counters_.state = RecordState::live;
    } else if (chunk.messages.entries.empty()) {
      VARVE_TRY(take_silence());
    }
    return !finished();
  }

  Result<bool> take_first(const jss::Event& event) {
    VARVE_ASSIGN(const bool usable, position_.begin_stream(event));
    const bool skipped_on_purpose = std::exchange(from_oldest_, false);
    if (!usable || position_.unnumbered() || event.seq == 0 || !connection_.cursor) {
      return usable;
    }
    const bool legacy = subscriber_.address().legacy;
    const std::optional<std::uint64_t> seq = position_.seq();
    // The time of a v1 event is its display time, which need not follow the order of seqs.
    if (seq && (event.seq <= *seq || !legacy)) {
      VARVE_TRY(position_.check(RowMark::of(event)));
    }
    const bool contiguous = seq && event.seq <= *seq + 1;
    if (!contiguous && !skipped_on_purpose &&
        (legacy || (position_.anchor() && !connection_.source_checked))) {
      VARVE_TRY(consult_archive(legacy));
    }
    return true;
  }

  Result<void> take_silence() {
    const auto quiet = RecordClock::now() - connection_.active_at;
    const bool is_idle = options_.idle_exit && quiet >= *options_.idle_exit;
    if (!is_idle && quiet < k_anchor_wait) {
      return {};
    }
    if (!connection_.has_event && !connection_.source_checked && position_.anchor() &&
        !position_.unnumbered()) {
      return consult_archive(false);
    }
    counters_.state = RecordState::live;
    idle_ = is_idle;
    return {};
  }

  Result<void> take_other(const StreamChunk::Other& other) {
    using Kind = StreamChunk::Other::Kind;
    const bool outdated = other.name == "OutdatedCursor";
    switch (other.kind) {
      case Kind::info:
        if (outdated && !from_oldest_ && !position_.unnumbered()) {
          return fail(ErrorCode::io, k_cursor_too_old, other.text);
        }
        options_.notify("the server says: " + other.name + ": " + other.text);
        return {};
      case Kind::error:
        return fail(ErrorCode::io, other.name == k_cursor_too_old ? k_cursor_too_old : "network",
                    "the server ended the stream: " + other.name + ": " + other.text);
      case Kind::broken:
        return fail(ErrorCode::io, "network", "a compressed message could not be decompressed");
      case Kind::rejected:
        break;
    }
    VARVE_TRY(archive_.reject(other.text));
    if (counters_.rejected <= k_max_reported_rejections) {
      options_.notify(fmt::format("warning: rejected an event: {}; it is saved in {}", other.name,
                                  RecordedArchive::k_rejected_file));
    }
    if (++rejected_in_a_row_ >= k_max_rejected_in_a_row) {
      return fail(ErrorCode::unsupported, "stream",
                  fmt::format("{} events in a row were rejected, the last because: {}; see {}",
                              rejected_in_a_row_, other.name, RecordedArchive::k_rejected_file));
    }
    return {};
  }

  RecordedArchive& archive_;
  FeedPosition& position_;
  Subscriber& subscriber_;
  io::Environment& environment_;
  const RemoteOptions& remote_;
  const RecordOptions& options_;
  RecordCounters& counters_;
  Need need_ = Need::nothing;
  Connection connection_;
  bool lacks_archive_ = false;     // the last backfill could not list the source's segments
  bool asked_for_anchor_ = false;  // the last cursor was the anchor's seq
  bool from_oldest_ = false;       // skipping a gap: subscribe at the oldest event
  bool idle_ = false;
  bool reported_unknown_key_ = false;
  std::uint64_t rejected_in_a_row_ = 0;
};

}  // namespace

Result<void> record(io::FileSystem& files, io::Environment& environment, const std::string& url,
                    const std::string& path, RemoteOptions remote, RecordOptions options,
                    RecordCounters& counters) {
  if (!options.notify) {
    options.notify = [](const std::string&) {};
  }
  VARVE_ASSIGN(StreamAddress address, StreamAddress::parse(url, options));
  Predicate predicate;
  predicate.terms = options.filters;
  VARVE_ASSIGN(jss::RowQuery query, jss::RowQuery::compile(predicate));
  Subscriber subscriber(std::move(address), remote, options);
  VARVE_TRY(subscriber.load_dictionary(files));
  VARVE_ASSIGN(const auto archive,
               RecordedArchive::open(files, environment, path, options, counters));
  remote.interrupted = [&archive, asked = std::move(remote.interrupted)] {
    return archive->failed() || (asked && asked());
  };
  remote.attempts = 2;  // the recorder retries by itself, from its position
  remote.pacer = make_pacer(remote);
  FeedPosition position(*archive, std::move(query.filter),
                        subscriber.address().server.archive_url(), options, counters);
  VARVE_TRY(position.load());

  io::WakeFlag done;
  VARVE_ASSIGN(std::jthread ticker, base::start_thread([&] {
                 for (; !done.raised(); done.wait_for(k_record_tick)) {
                   (void)archive->maintain();  // a failure ends the run and is returned by close()
                   if (options.tick) {
                     options.tick();
                   }
                 }
               }));
  const Result<void> outcome =
      Recorder(*archive, position, subscriber, environment, remote, options, counters).run();
  done.raise();
  ticker.join();
  VARVE_TRY(archive->close());
  return outcome;
}

}  // namespace varve::serve
