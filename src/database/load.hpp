// SPDX-License-Identifier: MIT OR Apache-2.0
// Fills a database's tables from one snapshot of the store, within the caller's transaction.
#pragma once

#include <map>

#include "database/session.hpp"

namespace varve::database {

struct DatabaseLoad {
  DatabaseSession& session;
  FindingSink& findings;
  const Result<void>& damage;  // fails once a finding forbids the load
  Predicate rows = session.run.options.source.scan.predicate;
  model::Snapshot snapshot = nullptr;
  // A gap follows this seq, in which the database may have read later changes. The archive's rows
  // up to it only fill columns of the same version of a record.
  std::optional<std::uint64_t> guarded_seq = {};
  // Whether a reconcile also removes the rows of which the archive says nothing, if they are not
  // from before its start or from a gap. Never with `guarded_seq`: a refetch of the gap that the
  // archive has lost would look the same.
  bool removes_absent_rows = false;
  bool has_other_filters = false;  // than those with which the tables were filled
  // For the tables with new columns or rules: what refresh() has done to their rows.
  std::map<std::size_t, CheckProgress> checks = {};

  // What a table needs in order to equal the archive's live records.
  struct Difference {
    std::uint64_t added = 0;
    std::uint64_t changed = 0;
    std::uint64_t guarded = 0;  // those that are left as they are
  };
  using Rows = std::span<const SqlRow>;

  // Fills a table that was just created, and adds its indexes.
  Result<void> fill(std::size_t table);
  Result<void> fill_accounts();
  // Enters what an existing table has had into a new varve_delivered, as far as the store shows it.
  Result<void> recall_delivered(std::size_t table);
  // Enters the revisions of the rows that a load has passed into varve_revisions: those of some
  // collections, or without any, of all.
  Result<void> recall_revisions(std::span<const std::string> collections);
  // Gives `take` the live records of a table after a seq, in the order of the log.
  Result<void> read_live_rows(std::size_t table, bool only_kept,
                              const std::function<Result<void>(Rows)>& take,
                              std::uint64_t after_seq = 0);
  // Puts some live records of a table. `seen` gets those after `guarded_seq`, and the guarded ones
  // that the table no longer selects. With it, the caller removes rows, and gets the difference.
  Result<void> refresh(std::size_t table, Rows some,
                       const std::function<Result<void>(Rows)>& seen = {},
                       Difference* difference = nullptr);
  // Gives `write` the changes of accounts, in batches; with `with_ends`, also those that end rows.
  Result<void> replay(Predicate wanted, bool with_ends,
                      const std::function<Result<void>(const PendingChanges&)>& write);
  // A reconcile also applies the events after the database's cursor, which may be live changes.
  Result<void> see_unread_events(const model::Cursor& place);
  // Makes the tables agree with the store, as far as it can know. It leaves out the tables that
  // await their first load. See reconcile.cpp.
  Result<void> reconcile(std::span<const DatabaseLayout::Need> needs);
};

}  // namespace varve::database
