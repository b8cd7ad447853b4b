// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history/history_diff.hpp"

#include <algorithm>

#include "base/checksum.hpp"
#include "base/reasons.hpp"
#include "jss/state/fold_scan.hpp"
#include "jss/state/tombstones.hpp"
#include "model/cursor.hpp"
#include "model/snapshot.hpp"
#include "record/history/download_signs.hpp"

namespace varve::serve {

namespace {

// Combined with the hash of a subject, or of an account. The values below are the kinds.
enum FoldedFact : std::uint8_t {
  k_subject_rev = jss::k_max_kind + 1,
  k_account_end,
  k_account_deletion,
  k_account_sync_rev,
  k_account_first_rev,
  k_account_download_rev,
  k_account_newest_rev,
  k_account_deletion_time,
  k_account_sync_time,
  k_account_survivor,
  k_subject_time,
  k_subject_judged,
};

// Of a row. The application may have given its own row a longer one.
constexpr std::size_t k_max_key_bytes = 255;

std::uint64_t judged_key(const jss::Event& record) {
  return jss::combined_hash(subject_hash(record), k_subject_judged);
}

std::uint64_t listed_rev_key(std::uint64_t subject, std::uint64_t seq) {
  return jss::combined_hash(jss::combined_hash(subject, k_subject_rev), seq);
}

// A history keeps a row's first time as its display time.
std::uint64_t folded_time(const jss::Event& row) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(clamped_time(row.display_time()), 0));
}

// A create whose views point into `uri`; nullopt unless that is at://DID/COLLECTION/RKEY.
std::optional<jss::Event> record_at(std::string_view uri) {
  constexpr std::string_view k_scheme = "at://";
  const std::size_t did_end = uri.find('/', k_scheme.size());
  const std::size_t collection_end = did_end == uri.npos ? did_end : uri.find('/', did_end + 1);
  if (!uri.starts_with(k_scheme) || collection_end == uri.npos) {
    return std::nullopt;
  }
  jss::Event record;
  record.kind = static_cast<std::uint8_t>(jss::Kind::create);
  record.did = uri.substr(k_scheme.size(), did_end - k_scheme.size());
  record.collection = uri.substr(did_end + 1, collection_end - did_end - 1);
  record.rkey = uri.substr(collection_end + 1);
  return record;
}

}  // namespace

std::uint64_t subject_hash(const jss::Event& row) {
  return jss::is_commit(row.kind) ? path_hash(row)
                                  : jss::combined_hash(account_hash(row), row.kind);
}

std::uint64_t survivor_hash(const jss::Event& row) {
  return jss::combined_hash(account_hash(row), k_account_survivor);
}

bool FoldedLog::Subject::is_after(const Subject& other) const {
  return lacks_rev || other.lacks_rev || rev == other.rev ? time_us > other.time_us
                                                          : rev > other.rev;
}

bool FoldedLog::Account::ends(const Subject& record) const {
  return deletion_us > record.time_us ||
         (record.lacks_rev || sync_rev == Revision() ? sync_us > record.time_us
                                                     : sync_rev > record.rev);
}

Result<void> FoldedLog::add(const jss::Event& row, bool is_listed) {
  const auto key = [account = account_hash(row)](FoldedFact fact) {
    return jss::combined_hash(account, fact);
  };
  const std::uint64_t subject = subject_hash(row);
  Revision rev = revision_of(row.rev);
  VARVE_TRY(table_.raise(key(k_account_newest_rev), rev));
  std::uint64_t value = 0;
  if (jss::is_commit(row.kind)) {
    value = jss::is_materialization(row.kind) ? base::xxh3_64(row.payload) | 1 : 0;
    VARVE_ASSIGN(const Revision first, table_.get(key(k_account_first_rev)));
    if (first == Revision()) {
      VARVE_TRY(table_.raise(key(k_account_first_rev), rev));
    }
    if (may_be_downloaded(row) && (first == Revision() ? is_old_record(row) : first == rev)) {
      VARVE_TRY(table_.raise(key(k_account_download_rev), rev));
    }
  } else {
    value = RowMark::of(row).content | 1;
    if (jss::ends_account(row.kind, row.payload)) {
      VARVE_TRY(table_.raise(key(k_account_end), {row.seq, 0}));
      VARVE_TRY(is_sync(row.kind) ? table_.raise(key(k_account_sync_rev), rev)
                                  : table_.raise(key(k_account_deletion), {row.seq, value}));
      VARVE_TRY(table_.raise(key(is_sync(row.kind) ? k_account_sync_time : k_account_deletion_time),
                             {row.seq, folded_time(row)}));
    }
    rev = {1, static_cast<std::uint64_t>(std::max<std::int64_t>(row.display_time(), 0))};
  }
  has_listed_ = has_listed_ || is_listed;
  VARVE_TRY(table_.raise(
      is_listed ? listed_rev_key(subject, row.seq) : jss::combined_hash(subject, k_subject_rev),
      rev));
  if (keeps_times_) {
    VARVE_TRY(table_.raise(jss::combined_hash(subject, k_subject_time),
                           {row.seq, 2 * folded_time(row) + (row.rev.empty() ? 1 : 0)}));
  }
  return table_.raise(subject, {row.seq, value});
}

Result<FoldedLog::Account> FoldedLog::account_of(const jss::Event& row) {
  const std::uint64_t hash = account_hash(row);
  if (hash != last_hash_) {
    const auto get = [&](std::uint8_t fact) { return table_.get(jss::combined_hash(hash, fact)); };
    VARVE_ASSIGN(const auto end, get(k_account_end));
    VARVE_ASSIGN(const auto deletion, get(k_account_deletion));
    VARVE_ASSIGN(const auto status, get(static_cast<std::uint8_t>(jss::Kind::account)));
    Account account{end.high, deletion.low, deletion.high != 0 && deletion == status};
    VARVE_ASSIGN(account.sync_rev, get(k_account_sync_rev));
    VARVE_ASSIGN(account.download_rev, get(k_account_download_rev));
    VARVE_ASSIGN(account.newest_rev, get(k_account_newest_rev));
    if (end.high != 0) {
      VARVE_ASSIGN(const auto deleted, get(k_account_deletion_time));
      VARVE_ASSIGN(const auto synced, get(k_account_sync_time));
      account.deletion_us = static_cast<std::int64_t>(deleted.low);
      account.sync_us = static_cast<std::int64_t>(synced.low);
    }
    last_account_ = account;
    last_hash_ = hash;
  }
  return last_account_;
}

Result<FoldedLog::Subject> FoldedLog::subject_of(const jss::Event& row) {
  const std::uint64_t subject = subject_hash(row);
  VARVE_ASSIGN(const auto last, table_.get(subject));
  if (last.high == 0) {
    return Subject();
  }
  VARVE_ASSIGN(Revision rev, table_.get(jss::combined_hash(subject, k_subject_rev)));
  if (has_listed_) {
    VARVE_ASSIGN(const Revision listed, table_.get(listed_rev_key(subject, last.high)));
    rev = std::max(rev, listed);
  }
  VARVE_ASSIGN(const Account account, account_of(row));
  const bool is_ended = jss::is_commit(row.kind) && last.high < account.ended_seq;
  Subject found{last.high, last.low != 0 && !is_ended, last.low, rev};
  if (keeps_times_) {
    VARVE_ASSIGN(const auto time, table_.get(jss::combined_hash(subject, k_subject_time)));
    found.time_us = static_cast<std::int64_t>(time.low / 2);
    found.lacks_rev = time.low % 2 != 0;
  }
  return found;
}

Result<void> HistoryDiff::add_fetched(const jss::Event& row) {
  ++fetched;
  VARVE_TRY(fetched_.add(row));
  const bool asks_reader = terms.is_listing ? terms.reader != nullptr : !terms.unread.empty();
  if (asks_reader && jss::ends_account(row.kind, row.payload)) {
    cuts_[std::string(row.did)] = row.witnessed_at;
  }
  if (is_sync(row.kind) || (is_kind(row.kind, jss::Kind::remove) && !terms.adds_deletes)) {
    return {};
  }
  return (jss::is_commit(row.kind) ? fetched_commits_ : fetched_markers_).add(row);
}

Result<void> HistoryDiff::compare_recorded(const jss::Event& row, const FetchedLog& log) {
  first_compared_seq_ = std::min(first_compared_seq_, row.seq);
  if (!jss::is_materialization(row.kind)) {
    return {};
  }
  VARVE_ASSIGN(const auto account, fetched_.account_of(row));
  const auto keep = [&] {
    return account.deletion != 0 ? survivors_.raise(survivor_hash(row), {1, 0}) : Result<void>();
  };
  if (!terms.scope.includes(row)) {
    return row.display_time() >= account.deletion_us ? keep() : Result<void>();
  }
  VARVE_ASSIGN(const auto ours, recorded_.subject_of(row));
  if (!ours.is_live || ours.seq != row.seq) {
    return {};
  }
  VARVE_ASSIGN(const auto theirs, fetched_.subject_of(row));
  if (theirs.is_live) {
    return keep();
  }
  if (cuts_.contains(row.did)) {
    VARVE_TRY(survivors_.raise(judged_key(row), {1, 0}));
  }
  VARVE_ASSIGN(const auto our_account, recorded_.account_of(row));
  const Revision rev = revision_of(row.rev);
  // A resync or a download lists all records that exist at its revision.
  const Revision listed =
      std::max(account.sync_rev, log.has_download ? account.download_rev : Revision());
  const bool is_deleted = theirs.seq != 0 && theirs.value == 0 && theirs.rev >= rev;
  const bool is_account_deleted =
      account.deletion != 0 && (account.deletion != our_account.deletion || our_account.is_deleted);
  const bool is_gone = terms.is_partial
                           ? (theirs.seq != 0 && !ours.is_after(theirs)) || account.ends(ours)
                           : is_deleted || listed > rev || is_account_deleted;
  if (!is_gone) {
    unknown_records += terms.is_partial ? 0 : 1;
    return keep();
  }
  return add_delete(row, is_deleted ? theirs.rev : std::max(listed, rev));
}

Result<void> HistoryDiff::add_delete(jss::Event record, Revision evidence) {
  const std::string rev = revision_text(evidence);
  record.kind = static_cast<std::uint8_t>(jss::Kind::remove);
  record.witnessed_at = record.indexed_at = 0;
  record.rev = rev;
  record.payload = {};
  return changes.add(record);
}

// The archive lacks this record, which its readers may still have. If a resync has dropped it, or
// its account was deleted and has returned, only a delete can tell them.
Result<void> HistoryDiff::add_missed_end(const jss::Event& row, FoldedLog::Subject theirs) {
  if (theirs.value == 0) {
    return changes.add(row);
  }
  VARVE_ASSIGN(const auto account, fetched_.account_of(row));
  VARVE_ASSIGN(const auto our_account, recorded_.account_of(row));
  theirs.time_us = row.display_time();
  return account.is_deleted || our_account.ends(theirs)
             ? Result<void>()
             : add_delete(row, std::max(account.sync_rev, theirs.rev));
}

// A reader may have records that have expired from the archive. If it has missed a resync or a
// deletion of their account, only these deletes can end them. The fetch and the archive together
// have every event since that cut, so they list all records that have survived it.
Result<void> HistoryDiff::compare_readers_records(const FetchedLog& log,
                                                  const std::function<bool()>& stop) {
  std::erase_if(cuts_, [&](const auto& cut) { return cut.second < log.complete_since_us; });
  if (cuts_.empty()) {
    return {};
  }
  return terms.reader->records_before(
      cuts_, [this](const std::vector<std::string>& uris) { return compare_uris(uris); }, stop);
}

Result<void> HistoryDiff::compare_uris(const std::vector<std::string>& uris) {
  for (const std::string& uri : uris) {
    const std::optional<jss::Event> record = record_at(uri);
    if (!record || !terms.scope.includes(*record)) {
      continue;
    }
    VARVE_ASSIGN(const auto theirs, fetched_.subject_of(*record));
    VARVE_ASSIGN(const auto ours, recorded_.subject_of(*record));
    VARVE_ASSIGN(const auto account, fetched_.account_of(*record));
    if (theirs.is_live) {
      continue;
    }
    // Retention may have removed the row since the fold, so that compare_recorded() never saw it.
    // Of a partial history, compare_fetched() ends the records that were fetched.
    VARVE_ASSIGN(const auto judged, survivors_.get(judged_key(*record)));
    const bool is_cut =
        terms.is_partial ? theirs.seq == 0 && account.ends(ours) : account.sync_rev > ours.rev;
    if (!ours.is_live || (is_cut && judged.high == 0)) {
      VARVE_TRY(add_delete(*record, std::max({account.sync_rev, theirs.rev, ours.rev})));
    }
  }
  return {};
}

Result<void> HistoryDiff::end_unless_known(const std::string& uri,
                                           const std::function<bool()>& stop) {
  const std::optional<jss::Event> record = record_at(uri);
  if (!record || !terms.scope.includes(*record) || record->rkey.size() > k_max_key_bytes) {
    return {};
  }
  VARVE_TRY(fold_recorded(stop));
  VARVE_ASSIGN(const auto theirs, fetched_.subject_of(*record));
  VARVE_ASSIGN(const auto ours, recorded_.subject_of(*record));
  VARVE_ASSIGN(const auto account, fetched_.account_of(*record));
  // compare_recorded() judges a record that the archive has. Without a sync, the URI is not of the
  // account that its row names.
  if (theirs.is_live || ours.is_live || account.ended_seq == 0) {
    return {};
  }
  return add_delete(*record, std::max(account.sync_rev, ours.rev));
}

// Whether the reader has passed this row without reading it, as in an archive that was recorded
// again. It reads every appended correction, so none is appended twice. Rows can share a time, so
// the reader of such an archive may also lack some at the edges of a span.
bool HistoryDiff::is_unread(const FoldedLog::Subject& ours) const {
  const auto has_time = [&](const TimeSpan& span) {
    const bool is_at_edge = ours.time_us == span.since_us || ours.time_us == span.until_us;
    return is_at_edge ? has_unread_row_
                      : span.since_us < ours.time_us && ours.time_us < span.until_us;
  };
  const auto has_seq = [&](const jss::SeqRange& rows) {
    return rows.first <= ours.seq && ours.seq <= rows.last;
  };
  return ours.seq != 0 && std::ranges::any_of(terms.unread, has_time) &&
         std::ranges::none_of(terms.unplaced, has_seq);
}

// At the archive's end, an old deletion of the account would also end the records that followed it.
// It hides nothing, and the earlier records have their own deletes, so it is left out then.
Result<void> HistoryDiff::compare_marker(const jss::Event& row) {
  VARVE_ASSIGN(const auto survivor, survivors_.get(survivor_hash(row)));
  return survivor.high != 0 && jss::ends_account(row.kind, row.payload) ? Result<void>()
                                                                        : changes.add(row);
}

Result<void> HistoryDiff::compare_fetched(const jss::Event& row) {
  VARVE_ASSIGN(const auto theirs, fetched_.subject_of(row));
  if (theirs.seq != row.seq) {
    return {};
  }
  VARVE_ASSIGN(const auto ours, recorded_.subject_of(row));
  // The lost rows may have changed a record and changed it back, and the reader had only the first.
  // A listing gives all records the revision of their account, which shows no change.
  const bool has_lost_change = !terms.unread.empty() && !terms.is_listing &&
                               jss::is_commit(row.kind) && theirs.rev > ours.rev;
  if (!theirs.is_live) {
    const bool has_expired =
        ours.is_live && ours.seq < first_compared_seq_ && !ours.is_after(theirs);
    const bool is_needed =
        ours.seq == 0 || has_expired || (!ours.is_live && (is_unread(ours) || has_lost_change));
    return terms.adds_deletes && is_needed ? add_missed_end(row, theirs) : Result<void>();
  }
  // A newer revision counts unless a sync has ended its row.
  const bool is_newer = terms.is_partial
                            ? ours.seq != 0 && ours.is_after(theirs)
                            : ours.rev > theirs.rev && (ours.is_live || ours.value == 0);
  const bool is_known =
      ours.is_live && ours.value == theirs.value && !is_unread(ours) && !has_lost_change;
  if (is_newer || is_known) {
    return {};
  }
  if (!jss::is_commit(row.kind)) {
    return compare_marker(row);
  }
  // The server may lag behind a recorded deletion or resync of the account. A filter on
  // collections hides its newest revision.
  VARVE_ASSIGN(const auto our_account, recorded_.account_of(row));
  VARVE_ASSIGN(const auto account, fetched_.account_of(row));
  const bool lacks_resync =
      terms.scope.collections.is_all && account.newest_rev < our_account.sync_rev &&
      std::ranges::count(terms.incomplete, row.did, &jss::IncompleteAccount::did) == 0;
  const bool lacks_deletion = our_account.is_deleted && account.deletion == 0 && !terms.is_listing;
  if (terms.is_partial ? our_account.ends(theirs) : lacks_resync || lacks_deletion) {
    return {};
  }
  jss::Event record = row;
  record.kind = static_cast<std::uint8_t>(jss::Kind::create_resync);
  return changes.add(record);
}

namespace {

// Such a segment may have gone since the fetch was planned. The last ones leave no hole.
Result<void> refuse_missing_segments(StoreView& view, std::uint64_t last_seq) {
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(view));
  VARVE_ASSIGN(const auto last, scan_marks(view, {}, 1, true));
  const std::uint64_t end = std::max(last.empty() ? 0 : last.front().seq,
                                     extent.segments.empty() ? 0 : extent.segments.back().last);
  if (end < last_seq || !std::ranges::all_of(extent.holes, &model::Gap::recorded)) {
    return fail(ErrorCode::damaged, model::k_hole_reason,
                "the archive has lost a segment; run `varve repair` on it first");
  }
  return {};
}

}  // namespace

Result<std::optional<std::uint64_t>> first_segment_of(RecordedArchive& archive) {
  VARVE_ASSIGN(const auto view, archive.open_view());
  VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
  return extent.first_segment;
}

Result<void> HistoryDiff::fold_recorded(const std::function<bool()>& stop) {
  if (has_folded_) {
    return {};
  }
  ScanRequest request;
  request.predicate = terms.scope.predicate();
  request.predicate.seq_last = terms.last_seq;
  request.threads = 1;
  FindingList ignored(0);
  jss::FoldWatch watch(ignored);
  VARVE_ASSIGN(const auto view, archive_.open_view());
  model::Snapshot held;
  if (terms.is_partial && terms.first_segment) {
    VARVE_ASSIGN(held, model::hold_snapshot(*view));
    VARVE_ASSIGN(const model::LogExtent extent, model::read_extent(*view));
    is_plan_outdated = extent.first_segment > terms.first_segment;
  }
  if (is_plan_outdated) {
    return fail(ErrorCode::locked, reasons::k_changed_while_reading,
                "retention has removed rows since the fetch was planned");
  }
  if (terms.is_partial) {
    VARVE_TRY(refuse_missing_segments(*view, terms.last_seq));
  }
  VARVE_TRY(
      jss::scan_events(*view, request, watch, each_row_until(stop, [&](const jss::Event& row) {
        has_unread_row_ |= is_unread({.seq = row.seq, .time_us = row.display_time()});
        return recorded_.add(row, jss::ranges_include(terms.listed, row.seq));
      })));
  // Damage is in no span until it is listed, so nothing shows what its rows have changed.
  if (terms.is_partial && watch.refusal()) {
    return fail(ErrorCode::damaged, watch.refusal()->reason,
                "the archive is damaged; run `varve repair` on it first", watch.refusal()->path);
  }
  has_folded_ = true;
  return {};
}

Result<void> HistoryDiff::compare(const FetchedLog& log, const std::function<bool()>& stop) {
  const auto each = [&](auto take) { return each_row_until(stop, take); };
  VARVE_TRY(fold_recorded(stop));
  // The deletion of an account also concerns its other collections.
  Predicate recorded = HistoryScope{terms.scope.accounts, {true}}.predicate();
  recorded.seq_last = terms.last_seq;
  VARVE_TRY(archive_.read(recorded,
                          each([&](const jss::Event& row) { return compare_recorded(row, log); })));
  VARVE_TRY(compare_readers_records(log, stop));
  for (RowSpool* const spool : {&fetched_markers_, &fetched_commits_}) {
    for (bool more = true; more;) {
      VARVE_ASSIGN(const auto rows, spool->next());
      VARVE_ASSIGN(more, each([&](const jss::Event& row) { return compare_fetched(row); })(rows));
    }
  }
  if (terms.is_partial) {
    return {};
  }
  for (const jss::IncompleteAccount& one : terms.incomplete) {
    jss::Event row;
    row.did = one.did;
    VARVE_ASSIGN(const auto account, fetched_.account_of(row));
    if (account.ended_seq != 0 || (log.is_complete && account.newest_rev != Revision())) {
      repaired.push_back(one);
    }
  }
  return {};
}

}  // namespace varve::serve
