// SPDX-License-Identifier: MIT OR Apache-2.0
// Where an exporter continues. A repair can take the cursor's row, give its event
// another seq, or begin a new archive. An event keeps its time, so the exporter then continues
//
// 1. after the row that has the cursor's fingerprint;
// 2. or else before the first row that is later than what the database has read;
// 3. or else at the archive's end, once the recorder has caught up beyond that time.
//
// If no row precedes that place, or if the rows after the cursor have expired, the database has
// missed the time up to there. The feed finds the listed gaps after it. No row of the database is
// changed. In the third case, the events that it has read may still arrive, and the feed skips
// them.
#include <algorithm>
#include <optional>
#include <utility>

#include "base/json_writer.hpp"
#include "database/gaps/descriptions.hpp"
#include "database/session.hpp"
#include "engine/function_sink.hpp"

namespace varve::database {

namespace {

class Resumption {
 public:
  Resumption(DatabaseSession& session, MissedTimes& missed, StoreView& log, model::LogExtent extent)
      : session_(session), missed_(missed), log_(log), extent_(std::move(extent)) {}

  // `export --follow` of release 0.9 and earlier could not close the gaps that it passed. It
  // has had the archive's rows up to the cursor, including those of a refetch.
  Result<void> take_over_gaps(const model::Cursor& cursor) {
    Predicate rows;
    VARVE_ASSIGN(const auto gaps, model::list_gaps(log_));
    for (const model::LogGap& gap : gaps) {
      if (session_.gaps.state_of(gap) == GapState::missed) {
        VARVE_ASSIGN(const model::GapPlace at, model::place_gap(gap, format_, log_));
        if (at.since_us) {
          missed_.add(*at.since_us, at.until_us, describe_listed_gap(gap));
          rows.since_us = std::min(rows.since_us.value_or(INT64_MAX), *at.since_us);
        }
      }
    }
    if (!rows.since_us) {
      return {};
    }
    rows.seq_last = cursor.last.value_or(0);
    model::Snapshot snapshot;
    FindingList ignored(0);  // a record that damage hides may return, like one that was missed
    const auto see = [&](const model::Change& change, const store::FeedRow& row) -> Result<void> {
      missed_.exclude(change, row);
      return {};
    };
    return session_.run.feed.replay(snapshot, std::move(rows), see, ignored);
  }

  Result<std::optional<model::Cursor>> place(const model::Cursor& cursor) {
    VARVE_ASSIGN(const model::Continuity how, model::check_cursor(cursor, extent_, format_, log_));
    const auto took_row = [&](const model::Gap& hole) {
      return cursor.fingerprint && hole.overlaps(cursor.last.value_or(0), cursor.last.value_or(0));
    };
    const bool continues = how.kind == model::Continuity::Kind::continues;
    const std::optional<std::int64_t> read_us = missed_.read_us();
    if (!read_us) {
      return continues ? cursor : model::cursor_before(0, extent_);
    }
    if (!continues || std::ranges::any_of(extent_.holes, took_row)) {
      return place_by_time(cursor, *read_us);
    }
    VARVE_ASSIGN(const bool skips_rows, follows_unread_row(cursor, *read_us));
    if (skips_rows) {
      return place_by_time(cursor, *read_us);
    }
    VARVE_ASSIGN(const bool is_doubtful, may_be_new_archive(cursor));
    if (is_doubtful) {
      VARVE_TRY(doubt_start(*read_us));
    }
    return cursor;
  }

 private:
  struct Found {
    std::optional<model::Cursor> same;    // the cursor's own row
    std::optional<model::Cursor> unread;  // the first row that the database has not had
  };

  // Rows that are recorded again can get lower seqs. If a compaction has then removed the one with
  // the cursor's seq, only the time of the row before it shows that.
  Result<bool> follows_unread_row(const model::Cursor& cursor, std::int64_t read_us) {
    if (!cursor.fingerprint || !cursor.last || *cursor.last < extent_.first) {
      return false;
    }
    VARVE_ASSIGN(const auto row, model::cursor_up_to(*cursor.last, extent_, format_, log_));
    return row && row->last != cursor.last && row->time_us > read_us;
  }

  // An archive without a row that the database has read cannot show that it is still the same one.
  // A new archive that was compacted at once looks as if that compaction had removed those rows.
  Result<bool> may_be_new_archive(const model::Cursor& cursor) {
    if (!cursor.last) {
      return !session_.run.options.keeper->awaits_first_row;
    }
    if (*cursor.last < extent_.first) {
      // Retention explains their absence, unless they are older than the archive.
      return session_.run.options.keeper->recorded_since_us() > missed_.read_us();
    }
    VARVE_ASSIGN(const auto read, model::cursor_up_to(*cursor.last, extent_, format_, log_));
    return !read.has_value();
  }

  // A fetch settles whether anything precedes the first row.
  Result<void> doubt_start(std::int64_t read_us) {
    VARVE_ASSIGN(const auto first, model::cursor_of_first({}, format_, log_));
    const std::optional<std::int64_t> first_us = first.value_or(model::Cursor()).time_us;
    if (!first_us || *first_us > read_us) {
      session_.gaps.list(k_before_first_row);
      missed_.add(read_us, first_us, k_before_first_row);
    }
    return {};
  }

  Result<Found> search(const model::Cursor& cursor, std::int64_t read_us) {
    Found found;
    // A repeated listing can give other rows the same time and seqs. They are all read again, which
    // is harmless where the writer knows what it has delivered.
    if (session_.writer.delivered.exists()) {
      Predicate rows;
      rows.since_us =
          cursor.fingerprint ? std::min(read_us, cursor.time_us.value_or(read_us)) : read_us;
      VARVE_ASSIGN(found.unread, model::cursor_of_first(rows, format_, log_));
      return found;
    }
    const model::CursorMaker maker(format_, log_.schema(Face::log));
    model::FunctionSink sink([&](const Batch& batch) {
      for (std::size_t row = 0; row < batch.rows; ++row) {
        const model::Cursor one =
            maker.after(batch, row, maker.number(batch, row, 0, extent_), extent_);
        if (!found.unread && (one.time_us > read_us || one.last > cursor.last)) {
          found.unread = one;
        }
        if (one.fingerprint == cursor.fingerprint) {
          found.same = one;
        }
        if (found.same || one.time_us > read_us) {
          return false;
        }
      }
      return true;
    });
    ScanRequest request;
    request.predicate.since_us = read_us;
    request.threads = 1;
    FindingList ignored(0);  // the feed meets any damage after the row that it continues from
    VARVE_TRY(log_.scan(request, sink, ignored));
    return found;
  }

  // False also if the recorder has lost rows without noticing it yet, and will record them again.
  Result<bool> has_all_rows_until(std::int64_t time_us) {
    ArchiveKeeper& keeper = *session_.run.options.keeper;
    if (keeper.complete_us() < time_us) {
      return false;
    }
    VARVE_ASSIGN(const auto end, model::cursor_up_to(UINT64_MAX, extent_, format_, log_));
    return end.value_or(model::Cursor()).last.value_or(0) >= keeper.complete_seq();
  }

  Result<std::optional<model::Cursor>> place_by_time(const model::Cursor& cursor,
                                                     std::int64_t read_us) {
    // Asked first, so that the search sees every row up to that time.
    VARVE_ASSIGN(const bool is_complete, has_all_rows_until(read_us));
    VARVE_ASSIGN(const Found found, search(cursor, read_us));
    if (!found.same && !found.unread && !is_complete) {
      return std::nullopt;
    }
    // Seqs may have changed, and the archive may have lost corrections that were not read yet.
    missed_.renew_request();
    session_.gaps.note_ahead_until(read_us);
    if (found.same) {
      return found.same;
    }
    const model::Cursor next = found.unread.value_or(model::Cursor());
    const std::uint64_t limit = next.last ? std::max<std::uint64_t>(*next.last, 1) - 1 : UINT64_MAX;
    VARVE_ASSIGN(const auto before, model::cursor_up_to(limit, extent_, format_, log_));
    // A rewind appends older events after newer ones, so an early row does not show that the
    // database has read the expired ones.
    const bool has_expired_rows =
        cursor.last && extent_.first != 0 && *cursor.last < extent_.first - 1;
    if (before && !has_expired_rows) {
      if (before->time_us < read_us && next.time_us != read_us) {
        std::string text = "the archive lacks the last event that the database has read, from ";
        base::append_rfc3339(text, read_us);
        session_.run.observer.warn(text + "; the tables keep the changes up to that time");
      }
      return before;
    }
    std::optional<std::int64_t> until_us = next.time_us;
    if (has_expired_rows && until_us) {
      VARVE_ASSIGN(const std::int64_t expired_us, latest_expired_us(*cursor.last + 1));
      until_us = std::max(*until_us, expired_us);
    }
    VARVE_TRY(session_.pass(MissedSpan{read_us, until_us, describe_lost_events(read_us)}));
    return before.value_or(model::cursor_before(0, extent_));
  }

  // No expired row from this seq on was later.
  Result<std::int64_t> latest_expired_us(std::uint64_t seq) {
    VARVE_ASSIGN(const auto found, model::cursor_of_first({}, format_, log_));
    const model::Cursor first = found.value_or(model::Cursor());
    const std::int64_t rewind_us =
        session_.run.options.keeper->rewind_within(seq, first.last.value_or(0)).count();
    return std::min(first.time_us.value_or(INT64_MIN), INT64_MAX - rewind_us) + rewind_us;
  }

  DatabaseSession& session_;
  MissedTimes& missed_;
  StoreView& log_;
  const model::LogExtent extent_;
  const Format& format_ = session_.run.format;
};

}  // namespace

Result<void> recall_last_events(DatabaseSession& session, const model::Cursor& cursor) {
  if (!cursor.time_us) {
    return {};
  }
  MissedTimes& missed = session.missed;
  // Without a fingerprint, the time is only that of the cursor's segment.
  if (cursor.fingerprint ? missed.read_us() >= cursor.time_us : missed.read_us().has_value()) {
    return {};
  }
  missed.reach(*cursor.time_us);
  Predicate rows;
  rows.since_us = cursor.time_us;
  rows.until_us = std::min(*cursor.time_us, INT64_MAX - 1) + 1;
  rows.seq_last = cursor.last.value_or(0);
  model::Snapshot snapshot;
  FindingList ignored(0);
  const auto see = [&](const model::Change& change, const store::FeedRow& row) -> Result<void> {
    missed.see(change, row);
    return {};
  };
  return session.run.feed.replay(snapshot, std::move(rows), see, ignored);
}

Result<bool> resume(DatabaseSession& session, std::optional<model::Cursor>& cursor) {
  MissedTimes& missed = session.missed;
  VARVE_TRY(missed.read());
  // The time is committed with the missed times. Their tables may be committed sooner, with a view.
  const bool is_first_run = !missed.read_us();
  if (!cursor) {
    return true;
  }
  if (session.run.committed && session.run.committed != cursor) {
    missed.renew_request();  // the database was restored
  }
  VARVE_TRY(recall_last_events(session, *cursor));
  missed.begin_session();
  model::Snapshot snapshot;
  VARVE_ASSIGN(const auto log, session.run.feed.view(snapshot));
  VARVE_ASSIGN(model::LogExtent extent, model::read_extent(*log));
  Resumption resumption(session, missed, *log, std::move(extent));
  VARVE_ASSIGN(cursor, resumption.place(*cursor));
  if (cursor && is_first_run) {
    VARVE_TRY(resumption.take_over_gaps(*cursor));
  }
  return cursor.has_value();
}

}  // namespace varve::database
