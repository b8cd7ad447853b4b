// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/network/database_status.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "terminal/numbers.hpp"

namespace varve::cli {

namespace {

using database::DatabaseCounters;

struct DatabaseMetric {
  const char* name;
  const char* help;
  DatabaseCounters::Count DatabaseCounters::* count;
};
constexpr DatabaseMetric k_database_metrics[] = {
    {"loaded_rows_total", "Rows read from snapshots.", &DatabaseCounters::loaded},
    {"changes_total", "Changes committed.", &DatabaseCounters::changes},
    {"transactions_total", "Transactions committed.", &DatabaseCounters::transactions},
    {"rejected_total", "Changes that the database refused.", &DatabaseCounters::rejected},
    {"rejected_rows", "Changes that varve_rejected still lists, except the waiting records.",
     &DatabaseCounters::rejected_rows},
    {"waiting_rows", "Records that wait in varve_waiting for their parent.",
     &DatabaseCounters::waiting_rows},
    {"invalid_total", "Records that were stored as invalid, and that the views hide.",
     &DatabaseCounters::invalid},
    {"replaced_total", "Values in which U+0000 was replaced.", &DatabaseCounters::replaced},
    {"retries_total", "Lost connections and waits for a lock.", &DatabaseCounters::retries},
    {"gaps_total", "Places where changes may be missing.", &DatabaseCounters::gaps},
    {"loading", "1 while a snapshot is being loaded.", &DatabaseCounters::loading},
    {"open_resyncs", "Accounts whose resync may be unfinished.", &DatabaseCounters::open_resyncs},
    {"last_seq", "The seq that the database has reached.", &DatabaseCounters::last_seq}};

}  // namespace

void add_database_metrics(const Session& session, const DatabaseCounters& counters,
                          serve::Metrics& metrics) {
  for (const DatabaseMetric& metric : k_database_metrics) {
    metrics.add({std::string("varve_export_") + metric.name, metric.help,
                 [&counters, metric] { return static_cast<double>(counters.*metric.count); },
                 std::string_view(metric.name).ends_with("_total")});
  }
  metrics.add({"varve_export_healthy", "1 while /healthz answers 200.",
               [&counters] { return *counters.trouble() == '\0' ? 1.0 : 0.0; }});
  metrics.add(
      {"varve_export_lag_seconds", "The age of the last committed event; 0 without one.", [&] {
         const auto last_us = static_cast<double>(counters.last_time_us);
         const auto now_us = static_cast<double>(session.context().environment.now_us());
         return last_us == 0 ? 0 : std::max(0.0, (now_us - last_us) / 1e6);
       }});
}

std::string database_summary(const DatabaseCounters& counters) {
  std::string rejected;
  if (counters.still_rejected() != 0) {
    rejected = base::format(", less {} rejected", counters.still_rejected());
  }
  if (counters.waiting != 0) {
    rejected += base::format(
        ", of which {} in varve_waiting for a parent",
        counters.waiting == 1 ? "1 waits" : base::format("{} wait", counters.waiting.load()));
  }
  return base::format("loaded {} and applied {}{}; the database is at seq {}",
                      terminal::counted(static_cast<std::uint64_t>(counters.loaded), "row"),
                      terminal::counted(static_cast<std::uint64_t>(counters.changes), "change"),
                      rejected, counters.last_seq.load());
}

}  // namespace varve::cli
