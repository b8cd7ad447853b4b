// SPDX-License-Identifier: MIT OR Apache-2.0
// A reconcile does its bookkeeping in temporary tables, so it writes only what differs:
//
// 1. Fold the handles and statuses, and merge those that differ.
// 2. Doubt each row that the log ends somewhere, or that it would have to contain.
// 3. Put the live records, which clears their doubt.
// 4. Say what remains in doubt, and then remove it.

#include <algorithm>
#include <map>
#include <utility>

#include "base/format.hpp"
#include "base/in_quotes.hpp"
#include "base/whole_number.hpp"
#include "database/load.hpp"

namespace varve::database {

namespace {

class Reconcile {
 public:
  Reconcile(DatabaseLoad& load, std::span<const DatabaseLayout::Need> needs) : load_(load) {
    for (std::size_t at = 0; at < needs.size(); ++at) {
      if (needs[at] != DatabaseLayout::Need::first_load) {
        tables_.push_back(at);
      }
    }
  }

  Result<void> run() {
    VARVE_TRY(
        database_.run("create temporary table varve_doubted (table_name text, uri text, did text, "
                      "primary key (uri, table_name))"));
    Predicate later = load_.rows;
    if (load_.guarded_seq) {
      Predicate earlier = load_.rows;
      earlier.seq_last = load_.guarded_seq;
      VARVE_TRY(replay(earlier, true));
      later.seq_first = *load_.guarded_seq + 1;
    }
    VARVE_TRY(replay(later, false));
    VARVE_ASSIGN(const std::string within, within_store());
    const bool removes_absent = load_.removes_absent_rows && !load_.guarded_seq;
    Database::Texts excluded;
    if (!removes_absent && load_.has_other_filters && !load_.rows.terms.empty()) {
      VARVE_ASSIGN(excluded, excluded_accounts());
    }
    // Those that the archive has are put again. Other filters may exclude any of them.
    if (removes_absent || load_.has_other_filters) {
      VARVE_TRY(writer_.waiting.remove_where(load_.has_other_filters ? "1 = 1" : within));
    }
    for (const std::size_t at : tables_) {
      const Table& table = layout_.tables[at];
      VARVE_TRY(database_.run(doubting(table, removes_absent ? within : "1 = 0")));
      VARVE_TRY(database_.for_keys(doubting(table, within + " and did " + is_key_), excluded));
      VARVE_TRY(settle(at));
    }
    VARVE_TRY(database_.run("drop table varve_doubted"));
    return {};
  }

 private:
  using Table = DatabaseLayout::Table;

  static std::string doubting(const Table& table, const std::string& condition) {
    return DatabaseWriter::doubting("varve_doubted", table, condition);
  }
  static std::string doubted(const Table& table) {
    return " from varve_doubted where table_name = " + base::in_quotes(table.name, '\'');
  }

  // Before a guarded gap, the archive only supplies the accounts that the database lacks.
  Result<void> replay(const Predicate& rows, bool is_guarded) {
    const SqlTable folded{"varve_folded", layout_.accounts.columns};
    VARVE_TRY(database_.run(
        base::format("create temporary table varve_folded as select {} from {} where 1 = 0",
                     folded.column_list(), layout_.own("accounts"))));
    VARVE_TRY(database_.run("create unique index varve_folded_did on varve_folded (did)"));
    VARVE_TRY(writer_.status_times.remember_takedowns());
    const auto write = [&](const PendingChanges& changes) -> Result<void> {
      VARVE_TRY(is_guarded ? Result<void>() : doubt(changes));
      return writer_.put_accounts(folded, changes, run_.options.trust == Trust::archive);
    };
    VARVE_TRY(load_.replay(rows, !is_guarded, write));
    VARVE_TRY(writer_.merge_accounts(folded, is_guarded));
    VARVE_TRY(database_.run("drop table varve_folded"));
    return writer_.status_times.forget_takedowns();
  }

  Result<void> doubt(const PendingChanges& changes) {
    Database::Texts cut;
    for (const auto& [did, last] : changes.cuts) {
      cut.push_back(did);
      if (last.reset_us > recent_us_ || load_.session.missed.interrupts_resync(did)) {
        resyncing_.push_back(did);
      }
    }
    if (writer_.waiting.exists()) {
      VARVE_TRY(database_.for_keys(
          base::format("delete from {} where did {}", layout_.own(k_waiting_table), is_key_), cut));
    }
    for (const std::size_t at : tables_) {
      const Table& table = layout_.tables[at];
      VARVE_TRY(database_.for_keys(doubting(table, "did " + is_key_), cut));
      if (const auto own = changes.tables.find(at); own != changes.tables.end()) {
        VARVE_TRY(database_.for_keys(doubting(table, "uri " + is_key_), own->second.removals));
        VARVE_TRY(writer_.unlist(table, own->second.removals));
      }
    }
    return {};
  }

  // The stored accounts that the log has only without the filter. No gap speaks against that.
  Result<Database::Texts> excluded_accounts() {
    std::map<std::string, bool, std::less<>> is_excluded;
    for (const std::size_t at : tables_) {
      const std::string table = base::in_quotes(layout_.tables[at].name);
      VARVE_ASSIGN(const auto stored, database_.run("select distinct did from " + table));
      for (const std::string& did : stored) {
        is_excluded[did] = false;
      }
    }
    for (const bool is_filtered : {false, true}) {
      const auto note = [&](const model::Change& change, const store::FeedRow&) -> Result<void> {
        std::string scratch;
        if (const auto one = is_excluded.find(stored_key(change.did, scratch));
            one != is_excluded.end()) {
          one->second = !is_filtered;
        }
        return {};
      };
      VARVE_TRY(run_.feed.replay(load_.snapshot, is_filtered ? load_.rows : Predicate(), note,
                                 load_.findings));
    }
    Database::Texts dids;
    for (const auto& [did, excluded] : is_excluded) {
      if (excluded) {
        dids.push_back(did);
      }
    }
    return dids;
  }

  // An SQL condition for the rows whose event the store must have. Either bound alone could be
  // wrong: another store has other seqs, and a time can lie.
  Result<std::string> within_store() {
    VARVE_ASSIGN(const auto log, run_.feed.view(load_.snapshot));
    VARVE_ASSIGN(const auto first, model::cursor_of_first({}, run_.format, *log));
    if (!first) {
      return "1 = 0";
    }
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*log));
    std::string in_holes = "1 = 0";
    for (const model::Gap& hole : extent.holes) {
      in_holes += base::format(", seq between {} and {}", hole.first.value_or(0),
                               hole.last.value_or(INT64_MAX));
    }
    return base::format(
        "seq >= {} and witnessed_at >= {} and (1 = 1) not in ({})", first->last.value_or(0),
        base::format_runtime(database_.dialect().time_of, first->time_us.value_or(0)), in_holes);
  }

  // A deletion or a resync says nothing about a row that came after it, by both seq and time.
  Result<void> spare_later_rows(std::size_t at) {
    struct Doubted {
      std::uint64_t seq = 0;
      std::string did, uri;
    };
    const Table& table = layout_.tables[at];
    const std::string name = base::in_quotes(table.name);
    VARVE_ASSIGN(const auto texts, database_.query(base::format(
                                       "select seq, did, uri from {} where uri in (select uri{})",
                                       name, doubted(table))));
    std::vector<Doubted> rows;
    // The seq and time of the log's last change of each URI, and of the last cut of each DID.
    std::map<std::string, std::pair<std::uint64_t, std::int64_t>, std::less<>> last;
    for (const Database::Texts& row : texts) {
      rows.push_back({base::whole_number<std::uint64_t>(row[0]).value_or(0), row[1], row[2]});
      last[rows.back().did] = last[rows.back().uri] = {};
    }
    const auto note = [&](const model::Change& change, const store::FeedRow& row) -> Result<void> {
      using enum model::Change::Kind;
      const bool is_cut = change.kind == end || change.kind == reset;
      if (is_cut || (change.is_of_record() && row.batch)) {
        std::string scratch;
        const auto one = last.find(stored_key(
            is_cut ? change.did : row.batch->columns[store::k_feed_uri].bytes(row.row), scratch));
        if (one != last.end()) {
          // A record is in doubt after a put only if a filter excludes it, and a new filter wins.
          const bool is_excluded = change.is_put() && load_.has_other_filters;
          one->second = {is_excluded ? UINT64_MAX : change.seq, change.witnessed_at};
        }
      }
      return {};
    };
    VARVE_TRY(rows.empty() ? Result<void>()
                           : run_.feed.replay(load_.snapshot, load_.rows, note, load_.findings));
    for (const Doubted& row : rows) {
      const auto [seq, time_us] = std::max(last[row.did], last[row.uri]);
      if (seq != 0 && seq < row.seq) {
        VARVE_TRY(
            database_.run(base::format("delete{} and uri in (select uri from {} where uri = $1 and "
                                       "witnessed_at >= {})",
                                       doubted(table), name,
                                       base::format_runtime(database_.dialect().time_of, time_us)),
                          {row.uri}));
      }
    }
    return {};
  }

  Result<void> settle(std::size_t at) {
    const Table& table = layout_.tables[at];
    const auto seen = [&](DatabaseLoad::Rows rows) -> Result<void> {
      Database::Texts kept;
      Database::Texts others;
      for (const SqlRow& one : rows) {
        (table.keeps(one) ? kept : others).push_back(one.key());
      }
      VARVE_TRY(database_.for_keys("delete" + doubted(table) + " and uri " + is_key_, kept));
      VARVE_TRY(database_.for_keys(doubting(table, "uri " + is_key_), others));
      return writer_.waiting.remove(table, others);
    };
    DatabaseLoad::Difference difference;
    VARVE_TRY(load_.read_live_rows(at, false, [&](DatabaseLoad::Rows rows) {
      return load_.refresh(at, rows, seen, &difference);
    }));
    VARVE_TRY(Result<void>(load_.damage));
    if (!load_.removes_absent_rows) {
      VARVE_TRY(spare_later_rows(at));
      VARVE_TRY(Result<void>(load_.damage));  // it also reads the blocks of other collections
    }
    // A resync may continue, or have its rest in a gap, so its rows wait as they do in the feed.
    const std::string open = doubted(table) + " and did " + is_key_;
    VARVE_TRY(database_.for_keys(base::format("insert into {} select *{} on conflict do nothing",
                                              layout_.own("varve_unconfirmed"), open),
                                 resyncing_));
    VARVE_ASSIGN(const auto all, database_.run("select count(*)" + doubted(table)));
    VARVE_TRY(database_.for_keys("delete" + open, resyncing_));
    VARVE_ASSIGN(const auto count, database_.run("select count(*)" + doubted(table)));
    announce(table, count.front(), difference);
    if (all != count) {
      run_.observer.say(base::format(
          "the number rises to {} unless a recent resync sends the other rows again", all.front()));
    }
    return remove_doubted(table);
  }

  void announce(const Table& table, const std::string& removed,
                const DatabaseLoad::Difference& difference) {
    run_.observer.say(
        base::format("--reconcile will remove {} row(s) from {}, add {} and change {}", removed,
                     table.name, difference.added, difference.changed));
    if (load_.guarded_seq) {
      const std::string kept = base::format(
          "the database may have read what the archive lacks after seq {}, so {} keeps its earlier "
          "rows",
          *load_.guarded_seq, table.name);
      if (difference.guarded == 0) {
        run_.observer.say(kept);
        return;
      }
      run_.observer.warn(
          base::format("{}, and ignores {} of the archive's; --trust-archive would take those",
                       kept, difference.guarded));
    }
  }

  Result<void> remove_doubted(const Table& table) {
    constexpr std::size_t k_max_rows = 10'000;
    const std::string next =
        base::format("select uri{} and uri > $1 order by uri limit {}", doubted(table), k_max_rows);
    for (std::string after;;) {
      VARVE_ASSIGN(const auto uris, database_.run(next, {after}));
      if (uris.empty()) {
        return {};
      }
      after = uris.back();
      VARVE_TRY(writer_.remove(table, uris));
    }
  }

  DatabaseLoad& load_;
  DatabaseRun& run_ = load_.session.run;
  Database& database_ = load_.session.database;
  DatabaseWriter& writer_ = load_.session.writer;
  const DatabaseLayout& layout_ = run_.layout;
  const std::string is_key_{database_.dialect().is_key};
  const std::int64_t recent_us_ = io::system_environment().now_us() -
                                  std::chrono::microseconds(run_.options.resync_wait).count();
  std::vector<std::size_t> tables_;
  Database::Texts resyncing_;
};

}  // namespace

Result<void> DatabaseLoad::see_unread_events(const model::Cursor& place) {
  // About 100 MB. The changes of any further events count as those of the reconcile.
  constexpr std::size_t k_max_unread_events = 500'000;
  ChangeWatch& changes = session.writer.changes;
  if (!changes.is_on()) {
    return {};
  }
  Predicate unread = rows;
  unread.seq_first = place.last.value_or(0) + 1;
  PendingChanges pending;
  std::size_t count = 0;
  const auto add = [&](const model::Change& change, const store::FeedRow& row) -> Result<void> {
    if (count + pending.count < k_max_unread_events) {
      pending.add(change, row);
    }
    if (!pending.is_full()) {
      return {};
    }
    count += pending.count;
    return changes.see_events(std::exchange(pending, {}));
  };
  VARVE_TRY(session.run.feed.replay(snapshot, std::move(unread), add, findings));
  return changes.see_events(pending);
}

Result<void> DatabaseLoad::reconcile(std::span<const DatabaseLayout::Need> needs) {
  return Reconcile(*this, needs).run();
}

}  // namespace varve::database
