// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/network/record_status.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/format.hpp"
#include "http/monitor.hpp"
#include "terminal/numbers.hpp"
#include "verbs/service/listen_address.hpp"

namespace varve::cli {

namespace {

using serve::RecordCounters;

struct RecordMetric {
  const char* name;
  const char* help;
  RecordCounters::Count RecordCounters::* count;
};
constexpr std::array k_record_metrics{
    RecordMetric{"events_total", "Events recorded.", &RecordCounters::recorded},
    RecordMetric{"durable_total", "Recorded events that were synced.", &RecordCounters::durable},
    RecordMetric{"backfilled_total", "Events copied from the server's archive.",
                 &RecordCounters::backfilled},
    RecordMetric{"repeated_total", "Events dropped as repeats.", &RecordCounters::repeated},
    RecordMetric{"rejected_total", "Invalid events that were set aside.",
                 &RecordCounters::rejected},
    RecordMetric{"gaps_total", "Places where events may be missing.", &RecordCounters::gaps},
    RecordMetric{"last_gap_timestamp_seconds", "When the archive last recorded a gap; 0 if never.",
                 &RecordCounters::last_gap_s},
    RecordMetric{"incomplete_accounts", "Accounts whose resync may be unfinished.",
                 &RecordCounters::incomplete_accounts},
    RecordMetric{"history_pending", "1 until --history or --refetch has all records.",
                 &RecordCounters::history_pending},
    RecordMetric{"restated_total", "Rows that --history or --refetch appended.",
                 &RecordCounters::restated},
    RecordMetric{"listed_accounts_total", "Accounts whose own servers have supplied their history.",
                 &RecordCounters::listed_accounts},
    RecordMetric{"missing_accounts", "Accounts whose own servers have yet to supply their history.",
                 &RecordCounters::missing_accounts},
    RecordMetric{"failed_accounts",
                 "Missing accounts whose last attempt failed, except inactive ones.",
                 &RecordCounters::failed_accounts},
    RecordMetric{"catching_up", "1 while a rewind replays recorded events.",
                 &RecordCounters::catching_up},
    RecordMetric{"rewind_timestamp_seconds", "The event time that the last rewind has reached.",
                 &RecordCounters::replayed_s},
    RecordMetric{"rewind_stuck", "1 while the connections of a rewind get no further.",
                 &RecordCounters::rewind_stuck},
    RecordMetric{"retries_total", "Failed or lost connections.", &RecordCounters::retries},
    RecordMetric{"switches_total", "Changes of the server.", &RecordCounters::switches},
    RecordMetric{"compactions_total", "Completed compactions.", &RecordCounters::compactions},
    RecordMetric{"maintenance_failures_total",
                 "Failed compactions, passes of --keep, and passes of indexing.",
                 &RecordCounters::maintenance_failures},
    RecordMetric{"stalled", "1 from a stall until the next event.", &RecordCounters::stalled},
    RecordMetric{"key_refused", "1 from a refusal of the API key until the next event.",
                 &RecordCounters::key_refused},
    RecordMetric{"disk_full", "1 while the disk is full.", &RecordCounters::disk_full},
    RecordMetric{"stream_bytes_total", "Bytes of stream messages.", &RecordCounters::stream_bytes},
    RecordMetric{"segments_sealed_total", "Segments sealed.", &RecordCounters::segments_sealed},
    RecordMetric{"segments_removed_total", "Segments removed by --keep.",
                 &RecordCounters::segments_removed},
    RecordMetric{"last_seq", "The seq of the archive's last row.", &RecordCounters::last_seq}};

}  // namespace

Result<void> RecordStatus::serve_metrics_if_asked() {
  if (!session_.has("metrics")) {
    return {};
  }
  serve::HttpServerOptions options;
  VARVE_TRY(read_listen_address("metrics", session_.arguments().value("metrics"), options));
  for (const RecordMetric& metric : k_record_metrics) {
    const RecordCounters::Count& count = counters_.*metric.count;
    metrics_.add({std::string("varve_record_") + metric.name, metric.help,
                  [&count] { return static_cast<double>(count.load()); },
                  std::string_view(metric.name).ends_with("_total")});
  }
  metrics_.add({"varve_record_live", "1 while the live stream is connected.",
                [this] { return counters_.state == serve::RecordState::live ? 1.0 : 0.0; }});
  metrics_.add({"varve_record_lag_seconds", "The age of the last recorded event; 0 without one.",
                [this] { return lag_s().value_or(0); }});
  metrics_.add({"varve_record_healthy", "1 while /healthz answers 200.",
                [this] { return recorder_problem().empty() ? 1.0 : 0.0; }});
  if (companion_ != nullptr) {
    companion_->add_metrics(metrics_);
  }
  VARVE_ASSIGN(server_, serve::start_monitor(std::move(options), metrics_,
                                             [this] { return std::string(problem()); }));
  say("metrics at " + server_->url() + "metrics");
  return {};
}

std::string_view RecordStatus::problem() const {
  const std::string_view own = recorder_problem();
  return own.empty() && companion_ != nullptr ? companion_->problem() : own;
}

std::string_view RecordStatus::recorder_problem() const {
  constexpr std::chrono::seconds k_reconnection_grace{2};
  const bool is_working = counters_.state != serve::RecordState::connecting ||
                          Clock::now() - working_at_.load() < k_reconnection_grace;
  return counters_.disk_full != 0      ? "the disk is full"
         : counters_.stalled != 0      ? "the stream has stalled"
         : counters_.rewind_stuck != 0 ? "the rewind makes no progress"
         : is_working                  ? ""
         : counters_.key_refused != 0  ? "the API key is refused"
                                       : "not connected";
}

std::optional<double> RecordStatus::lag_s() const {
  const std::int64_t last_us = counters_.last_time_us;
  if (last_us == 0) {
    return std::nullopt;
  }
  const auto now_us = static_cast<double>(session_.context().environment.now_us());
  return std::max(0.0, (now_us - static_cast<double>(last_us)) / 1e6);
}

void RecordStatus::say(const std::string& message) {
  print([&] { session_.message(message); });
}

void RecordStatus::print(const std::function<void()>& write) {
  const std::lock_guard lock(mutex_);
  erase_line();
  write();
  session_.err().flush();
}

void RecordStatus::tick() {
  using terminal::ProgressMode;
  const std::lock_guard lock(mutex_);
  const ProgressMode mode = session_.progress_mode();
  const Clock::time_point now = Clock::now();
  if (counters_.state != serve::RecordState::connecting) {
    working_at_ = now;
  }
  const double seconds = std::chrono::duration<double>(now - shown_at_).count();
  if (seconds < (mode == ProgressMode::never ? 60 : 0.5) ||
      session_.arguments().value("progress") == "never") {
    return;
  }
  shown_at_ = now;
  const std::uint64_t rows = counters_.recorded;
  const double rate = static_cast<double>(rows - std::exchange(shown_rows_, rows)) / seconds;
  const std::optional<double> lag = lag_s();
  const std::string_view state = to_text(counters_.state.load());
  const std::string line = base::format(
      "{}: {}, {}, {}/s, seq {}, lag {}{}", path_, state, terminal::counted(rows, "event"),
      terminal::grouped(static_cast<std::uint64_t>(rate)), counters_.last_seq.load(),
      lag ? terminal::human_seconds(*lag) : "unknown",
      companion_ != nullptr ? companion_->text() : "");
  const std::string& verb = session_.command().name;
  if (mode == ProgressMode::json) {
    Json json = terminal::progress_json(verb, path_);
    json.set("done_rows", rows)
        .set("elapsed_s", std::chrono::duration<double>(now - started_).count())
        .set("state", state)
        .set("rows_per_s", rate)
        .set("last_seq", counters_.last_seq.load())
        .set("lag_s", lag ? Json(*lag) : Json());
    if (companion_ != nullptr) {
      companion_->add_to(json);
    }
    session_.err().print(json.text() + '\n');
  } else if (mode == ProgressMode::line) {
    const int width = terminal::terminal_width(session_.err().descriptor()) - 1;
    session_.err().print(
        "\r" + terminal::printable(verb + ' ' + line).substr(0, static_cast<std::size_t>(width)) +
        "\x1b[K");
    line_shown_ = true;
  } else {
    session_.message(line);
  }
  session_.err().flush();
}

void RecordStatus::clear_line() {
  const std::lock_guard lock(mutex_);
  erase_line();
}

void RecordStatus::erase_line() {
  if (std::exchange(line_shown_, false)) {
    session_.err().print("\r\x1b[K");
  }
}

}  // namespace varve::cli
