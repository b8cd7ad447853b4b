// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/resyncs.hpp"

#include <algorithm>
#include <map>

#include "jss/codec/block_builder.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/state/tombstones.hpp"

namespace varve::serve {

namespace {

// A server that mixes a resync with live events sends it in chunks of this many rows.
constexpr std::uint64_t k_resync_chunk_rows = 4096;
// The next chunk follows within a part of a rewind: ten seconds.
constexpr std::int64_t k_chunk_pauses_per_rewind = 6;
// The longest known resync took 40 minutes.
constexpr std::int64_t k_max_resync_us = in_us(std::chrono::hours(2));
constexpr std::uint64_t k_max_examined_syncs = 1024;

// The rows of one account. A filter takes only valid DIDs, so the caller compares again.
Predicate rows_of_account(const std::string& did) {
  Predicate rows;
  if (jss::is_did(did)) {
    rows.terms.push_back({"did", did});
  }
  return rows;
}

}  // namespace

Result<std::vector<Resync>> find_last_resyncs(RecordedArchive& archive,
                                              const RecordOptions& options) {
  std::vector<Resync> found;
  VARVE_ASSIGN(const auto last, archive.marks({}, 1, true));
  VARVE_ASSIGN(const jss::RecordNote note, archive.note());
  Predicate placed;
  placed.seq_last = last.empty() ? 0 : note.last_placed(last[0].seq);
  if (placed.seq_last == 0U ||
      (note.quiet_after_seq == placed.seq_last && note.quiet_until_us > last[0].time_us)) {
    return found;
  }
  struct Candidate {
    Resync resync;
    Revision rev;
    std::optional<std::uint64_t> rows_after = {};
  };
  std::map<std::string, Candidate, std::less<>> candidates;
  Predicate syncs;
  syncs.terms.push_back({"kind", "sync"});
  syncs.since_us = last[0].time_us - k_max_resync_us;
  const auto add_candidate = [&](const jss::Event& row) {
    candidates.emplace(row.did, Candidate{{std::string(row.did), row.seq}, revision_of(row.rev)});
  };
  VARVE_TRY(archive.scan(syncs, k_max_examined_syncs, true, add_candidate));
  if (candidates.empty()) {
    return found;
  }
  const std::int64_t recent_us =
      last[0].time_us - options.rewind.count() / k_chunk_pauses_per_rewind;
  bool is_recent = true;
  std::uint64_t visited = 0;
  const auto examine = [&](const jss::Event& row) {
    if (note.is_unplaced(row.seq)) {
      return;
    }
    const std::uint64_t rows_after = visited++;
    const auto at = candidates.find(row.did);
    if (at == candidates.end() || row.seq < at->second.resync.seq) {
      is_recent = is_recent && row.witnessed_at >= recent_us;
      return;
    }
    Candidate& one = at->second;
    const bool restates = (revision_of(row.rev) == one.rev && !is_replacement(row.kind)) ||
                          is_kind(row.kind, jss::Kind::create_resync);
    if (restates && (is_recent || one.rows_after)) {
      one.rows_after = one.rows_after.value_or(rows_after);
      one.resync.is_open |= rows_after == 0 || rows_after != *one.rows_after + one.resync.rows;
      one.resync.rows += is_sync(row.kind) ? 0 : 1;
    } else if (!one.rows_after &&
               (jss::is_commit(row.kind) || jss::ends_account(row.kind, row.payload))) {
      candidates.erase(at);  // the account has moved on
    }
  };
  VARVE_TRY(archive.scan(placed, jss::k_max_rows_between_chunks, true, examine));
  for (auto& [did, one] : candidates) {
    if (one.rows_after) {
      // The first chunk may include the sync row.
      one.resync.is_open |=
          one.resync.rows == k_resync_chunk_rows || one.resync.rows + 1 == k_resync_chunk_rows;
      found.push_back(std::move(one.resync));
    }
  }
  return found;
}

Result<void> visit_ended_records(RecordedArchive& archive, const Resync& resync,
                                 const jss::EventVisitor& visit) {
  jss::MaxTable last_of_path = archive.make_table();
  std::uint64_t ended_seq = 0;  // by any other sync or deletion
  Result<void> done;
  const auto fold = [&](const jss::Event& row) {
    if (!done || row.did != resync.did || row.seq == resync.seq) {
      return;
    }
    if (jss::is_commit(row.kind)) {
      done = last_of_path.raise(path_hash(row), {row.seq, 0});
    } else if (jss::ends_account(row.kind, row.payload)) {
      ended_seq = row.seq;
    }
  };
  Predicate rows = rows_of_account(resync.did);
  VARVE_TRY(archive.scan(rows, UINT64_MAX, false, fold));
  rows.seq_last = resync.seq;
  for (std::uint64_t next = ended_seq + 1; done && next < resync.seq && rows.seq_first != next;) {
    rows.seq_first = next;
    jss::BlockBuilder batch;
    bool is_full = false;
    VARVE_TRY(archive.scan(rows, k_resync_chunk_rows, false, [&](const jss::Event& row) {
      is_full = is_full || batch.append(row).has_value();
      next = is_full ? next : row.seq + 1;
    }));
    std::vector<jss::Event> records;
    const jss::BlockColumns columns = batch.columns();
    for (std::uint32_t at = 0; at < columns.rows; ++at) {
      const jss::Event row = jss::event_at(columns, at);
      VARVE_ASSIGN(const auto last, last_of_path.get(path_hash(row)));
      if (jss::is_materialization(row.kind) && last.high == row.seq) {
        records.push_back(row);
      }
    }
    VARVE_ASSIGN(const bool more, visit(records));
    if (!more) {
      break;
    }
  }
  return done;
}

}  // namespace varve::serve
