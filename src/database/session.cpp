// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/session.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/format.hpp"
#include "base/whole_number.hpp"

namespace varve::database {

Result<LoadLimits> DatabaseSession::meet(const GapOccasion& occasion) {
  const DatabaseFacts facts{.ledger = gaps,
                            .read_us = missed.read_us(),
                            .earlier_read_us = missed.earlier_read_us(),
                            .trust = run.options.trust,
                            .archive = run.options.source.path};
  VARVE_ASSIGN(GapDecision decision, decide(facts, occasion));
  for (const std::string& warning : decision.warnings) {
    run.observer.warn(warning);
  }
  if (decision.refusal) {
    return std::unexpected(*std::move(decision.refusal));
  }
  static_cast<KnownGaps&>(gaps) = std::move(decision.ledger);
  for (const MissedSpan& span : decision.fetches) {
    missed.add(span.since_us, span.until_us, span.description);
  }
  return decision.load;
}

Result<void> DatabaseSession::pass(const GapOccasion& occasion) {
  VARVE_TRY(meet(occasion));
  return {};
}

Result<void> DatabaseSession::pass_finding(Finding finding) {
  if (finding.verdict == Verdict::torn ||
      !reported.insert(base::format("{} {} {}", finding.file, finding.offset, finding.message))
           .second) {
    return {};  // the end of a growing log, or what another pass of a load has met
  }
  Result<void> passed;
  if (finding.severity == Severity::error) {
    passed =
        fail(error_code(finding.verdict), finding.code,
             "the export stopped before the damage; repair the archive", run.options.source.path);
  }
  run.observer.add(std::move(finding));
  return passed;
}

Result<std::int64_t> count_rows(Database& database, const std::string& source) {
  VARVE_ASSIGN(const auto counted, database.run("select count(*) from " + source));
  return base::whole_number<std::int64_t>(counted.at(0)).value_or(0);
}

Result<void> DatabaseSession::count_rejected() {
  if (!run.options.counts_lists) {
    return {};
  }
  VARVE_ASSIGN(const std::int64_t listed, count_rows(database, run.layout.own("varve_rejected")));
  std::int64_t waiting = 0;
  if (writer.waiting.exists()) {
    VARVE_ASSIGN(waiting, count_rows(database, run.layout.own(k_waiting_table)));
  }
  run.counters.rejected_rows = std::max<std::int64_t>(listed - waiting, 0);
  run.counters.waiting_rows = waiting;
  return {};
}

Result<void> DatabaseSession::open_changes() {
  VARVE_ASSIGN(const bool was_bypassed, writer.changes.open());
  const std::string warning = base::format(
      "an earlier release of Varve has kept this database meanwhile, so {} lacks the changes of "
      "that time",
      run.layout.own_name(k_changes_table));
  if (was_bypassed && run.counters.said.insert(warning).second) {
    run.observer.warn(warning);
  }
  return {};
}

void DatabaseSession::report_invalid_if_due() {
  for (const std::string& warning :
       run.counters.invalid_report.take_due(std::chrono::steady_clock::now())) {
    run.observer.warn(warning);
  }
}

Result<void> DatabaseSession::begin(const model::Cursor& stored, const model::Cursor& reached) {
  const std::string place = run.layout.own("varve_place");
  VARVE_TRY(database.begin());
  VARVE_ASSIGN(const auto moved,
               database.run(base::format("update {0} set cursor = $1 where cursor = $2 and "
                                         "layout = 1 and cast({1} as text) = $3 returning {1}",
                                         place, database.dialect().row_version),
                            {reached.text(), stored.text(), place_version}));
  if (moved.empty()) {
    VARVE_ASSIGN(const auto layouts, database.run("select layout from " + place));
    if (layouts == Database::Texts{"0"}) {
      return fail(ErrorCode::locked, k_new_names, "the tables or their columns were renamed");
    }
    return fail(ErrorCode::locked, "cursor", "the database's cursor has changed, as by a restore");
  }
  place_version = moved.front();
  return writer.begin();
}

Result<void> DatabaseSession::write_labels(const PendingChanges& applied) {
  VARVE_TRY(unlisted.write(applied));
  VARVE_TRY(followed.write(applied));
  return labels.remove_expired(run.options.labels);
}

Result<void> DatabaseSession::commit(const model::Cursor& cursor) {
  VARVE_ASSIGN(const std::int64_t new_gaps, gaps.write());
  const std::size_t open_gaps = missed.open_gaps();
  VARVE_ASSIGN(const auto corrected_since_us, missed.write(cursor));
  if (corrected_since_us) {
    gaps.note_corrections_since(*corrected_since_us);
    VARVE_TRY(gaps.write());
  }
  if (new_gaps != 0 || missed.open_gaps() < open_gaps) {
    VARVE_TRY(writer.authors.doubt_all());
  }
  VARVE_TRY(writer.authors.write());
  VARVE_ASSIGN(run.counters.oldest_change_us, writer.changes.write());
  VARVE_TRY(database.run("commit"));
  writer.authors.committed();
  run.committed = cursor;
  run.options.keeper->awaits_first_row = !cursor.last;
  missed.report();
  DatabaseCounters& counters = run.counters;
  const DatabaseWriter::Outcome outcome = writer.committed();
  if (outcome.waiting != 0) {
    run.observer.say(base::format(
        "a foreign key rejected {} record(s) for now, so they wait in {} for their parent; the "
        "last was {}",
        outcome.waiting, run.layout.own(k_waiting_table), writer.last_waiting));
  }
  if (outcome.rejected != 0) {
    run.observer.warn(
        base::format("the database rejected {} change(s), which {} lists; the last was {}",
                     outcome.rejected, run.layout.own("varve_rejected"), writer.last_rejection));
  }
  if (!writer.authors.refusal.empty()) {
    run.observer.warn(base::format("the database rejected a change of {}: {}",
                                   run.layout.own("authors"),
                                   std::exchange(writer.authors.refusal, {})));
  }
  const auto replaced = static_cast<std::int64_t>(database.take_replaced());
  if (counters.replaced.fetch_add(replaced) == 0 && replaced != 0) {
    run.observer.warn("PostgreSQL cannot store U+0000, so text has U+FFFD in its place");
  }
  for (const auto& [table, tally] : writer.invalid) {
    counters.invalid += tally.invalid;
  }
  counters.invalid_report.add(std::exchange(writer.invalid, {}), std::chrono::steady_clock::now());
  report_invalid_if_due();
  ++counters.transactions;
  counters.rejected += outcome.rejected + outcome.waiting;
  counters.settled += outcome.settled;
  counters.waiting += outcome.waiting - outcome.ended_waits;
  counters.gaps += new_gaps;
  counters.last_seq = static_cast<std::int64_t>(cursor.last.value_or(0));
  counters.last_time_us = cursor.time_us.value_or(0);
  return {};
}

}  // namespace varve::database
