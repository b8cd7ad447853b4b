// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/referring_records.hpp"

#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "jss/read/block_chooser.hpp"
#include "jss/read/block_scan.hpp"
#include "jss/read/log_order.hpp"
#include "jss/state/active_accounts.hpp"
#include "jss/state/live_records.hpp"

namespace varve::jss {

namespace {

// What a candidate and a batch take in memory, apart from the record and its key.
constexpr std::uint64_t k_candidate_overhead_bytes = 256;
constexpr std::uint64_t k_found_batch_bytes = 4096;

std::uint64_t seq_in(const Batch& log, std::size_t row) {
  return log.columns[k_log_seq].value<std::uint64_t>(row);
}

// Calls `visit` with the key of each row that can end a record of the table.
void for_each_table_key(const Batch& log, const auto& visit) {
  for (std::size_t row = 0; row < log.rows; ++row) {
    if (const auto key = fold_key_of(log, row); key && concerns_table(*key)) {
      visit(*key);
    }
  }
}

// A fold lets the later of two rows with one seq win, which the seqs alone cannot show.
bool repeats_a_seq(const Batch& log) {
  const std::vector<std::size_t> rows = rows_by_seq(log);
  return std::ranges::adjacent_find(rows, {}, [&](std::size_t row) { return seq_in(log, row); }) !=
         rows.end();
}

}  // namespace

// Marks the wanted versions on the decoding threads, with one byte per row in Batch::mapped.
class ReferringRecords::FirstPass final : public BlockChooser {
 public:
  FirstPass(ReferringRecords& records, RowQuery query)
      : records_(records), query_(std::move(query)) {}

  bool needs_records() const override { return true; }
  void choose(const Member& member, SegmentBlocks& /*blocks*/) const override {
    if (member.head.state == SegmentState::sealed) {
      records_.sealed_block_count_ += member.head.header.block_count;
    }
  }
  void map(Batch& log) const override {
    log.mapped.assign(log.rows, '\0');
    for (std::size_t row = 0; row < log.rows; ++row) {
      log.mapped[row] =
          static_cast<char>(records_.maker_.is_version(log, row) &&
                            records_.wanted_.contains(log, row) && wants_row(query_, log, row));
    }
  }

  static std::vector<std::uint32_t> marked_rows(const Batch& log) {
    VARVE_ASSERT(log.mapped.size() == log.rows);
    std::vector<std::uint32_t> rows;
    for (std::size_t row = log.mapped.find('\1'); row != std::string::npos;
         row = log.mapped.find('\1', row + 1)) {
      rows.push_back(static_cast<std::uint32_t>(row));
    }
    return rows;
  }

 private:
  ReferringRecords& records_;
  RowQuery query_;
};

// Leaves out the blocks of the first pass.
class ReferringRecords::SecondPass final : public BlockChooser {
 public:
  explicit SecondPass(const ReferringRecords& records) : records_(records) {}

  bool needs_records() const override { return false; }
  void choose(const Member& member, SegmentBlocks& blocks) const override {
    const auto read = records_.read_blocks_.find(blocks.label);
    // A segment that was sealed meanwhile may have merged blocks, which are numbered differently.
    if (read != records_.read_blocks_.end() && blocks.plan.segment &&
        blocks.plan.segment->head.state == member.head.state) {
      std::erase_if(blocks.plan.frames, [&](std::uint32_t frame) {
        return read->second.contains(blocks.first_block + frame);
      });
    }
  }
  void map(Batch& /*log*/) const override {}

 private:
  const ReferringRecords& records_;
};

Result<ScanSummary> ReferringRecords::find(std::uint64_t max_count, FindingSink& findings) {
  VARVE_ASSERT(max_count != 0 && found_.empty());
  VARVE_ASSIGN(RowQuery query, RowQuery::compile(versions_.predicate));
  const FirstPass pass(*this, std::move(query));
  const ScanRequest fold = fold_request(versions_);
  ScanRequest log = versions_;
  log.predicate.terms = fold.predicate.terms;  // a row of any kind may end a candidate
  log.columns = fold.columns;
  log.options.erase(model::k_active_only_option);
  log.strict = false;  // a torn tail would end it
  log.mapper = &pass;
  VARVE_ASSIGN(const ScanSummary read,
               scan_batches(archive_, log, findings, [&](const Batch& batch) {
                 return add_block(batch, FirstPass::marked_rows(batch), max_count);
               }));
  is_usable_ = is_usable_ && read.verdict <= Verdict::torn;
  for (const std::string& keys : std::exchange(newer_keys_, {})) {
    for (std::size_t at = 0; at < keys.size();) {
      const FoldRow key{.data = &keys[at], .bytes = base::u32le(&keys[at])};
      note(key.fields());
      at += key.bytes;
    }
  }
  return read;
}

bool ReferringRecords::add_block(const Batch& log, std::vector<std::uint32_t> matches,
                                 std::uint64_t max_count) {
  if (repeats_a_seq(log)) {
    is_usable_ = false;
    return false;
  }
  // The rows of a block can have any order, and a later search continues by seq.
  const auto comes_first = [&](std::uint32_t a, std::uint32_t b) {
    return versions_.reverse ? seq_in(log, a) > seq_in(log, b) : seq_in(log, a) < seq_in(log, b);
  };
  if (!matches.empty()) {
    std::ranges::sort(matches, comes_first);
    matches.resize(std::min<std::uint64_t>(matches.size(), max_count - count_));
    last_seq_ = seq_in(log, matches.back());
    std::ranges::sort(matches);
    add_candidates(log, matches);
  }
  if (versions_.reverse) {
    std::string& keys = newer_keys_.emplace_back();
    for_each_table_key(log, [&](FoldFields key) {
      key.collection = {};
      keys.resize(keys.size() + key.bytes());
      key.write(&keys[keys.size() - key.bytes()]);
    });
    memory_bytes_ += keys.capacity();
  } else if (count_ != 0) {
    for_each_table_key(log, [&](const FoldFields& key) { note(key); });
  }
  read_blocks_[std::string(log.columns[k_log_at_segment].bytes(0))].insert(
      log.columns[k_log_at_block].value<std::uint32_t>(0));
  ++read_block_count_;
  // A join has two tables, their folds, and the engine's own memory.
  is_complete_ = count_ != max_count && memory_bytes_ <= versions_.max_memory_bytes / 4;
  is_usable_ = is_complete_ || count_ != 0;  // otherwise a later search could not continue
  return is_complete_;
}

void ReferringRecords::add_candidates(const Batch& log, std::span<const std::uint32_t> rows) {
  Found& found = found_.emplace_back(Found{maker_.make(log, rows), {}});
  memory_bytes_ += k_found_batch_bytes;
  for (const std::uint32_t row : rows) {
    const FoldFields key = *fold_key_of(log, row);
    auto& account = *accounts_.try_emplace(std::string(key.did)).first;
    const auto path = account.second.newest_seqs.try_emplace(std::string(key.rkey), key.seq).first;
    found.candidates.push_back({key.seq, &account, &path->second});
    lowest_seq_ = std::min(lowest_seq_, key.seq);
    memory_bytes_ +=
        k_candidate_overhead_bytes + key.bytes() + log.columns[k_log_payload].bytes(row).size();
  }
  count_ += rows.size();
}

void ReferringRecords::note(const FoldFields& row) {
  const auto account = accounts_.find(row.did);
  if (account == accounts_.end()) {
    return;
  }
  Account& known = account->second;
  if (row.role == FoldRole::account_end) {
    known.last_end_seq = std::max(known.last_end_seq, row.seq);
  } else if (const auto path = known.newest_seqs.find(row.rkey); path != known.newest_seqs.end()) {
    path->second = std::max(path->second, row.seq);
  }
}

ScanRequest ReferringRecords::second_request() const {
  ScanRequest log = fold_request(versions_);
  log.predicate.seq_first = lowest_seq_;
  // Looking up the keys would cost more than the few blocks that it could spare.
  if (is_complete_ && sealed_block_count_ != 0 && 2 * read_block_count_ > sealed_block_count_) {
    return log;
  }
  const std::string_view collection = table_collection(versions_);
  std::string uri;
  for (const auto& [did, account] : accounts_) {
    for (const auto& [rkey, seq] : account.newest_seqs) {
      model::want_uri(log, record_uri(did, collection, rkey, uri));
    }
  }
  if (std::ranges::all_of(accounts_, [](const auto& account) { return is_did(account.first); })) {
    std::erase_if(log.predicate.terms, [](const FilterTerm& term) { return term.name == "did"; });
    for (const auto& [did, account] : accounts_) {
      log.predicate.terms.push_back({"did", did});
    }
  }
  return log;
}

Result<ScanSummary> ReferringRecords::check(FindingSink& findings) {
  VARVE_ASSERT(is_usable_);
  if (count_ == 0) {
    return ScanSummary();
  }
  ScanRequest log = second_request();
  const SecondPass pass(*this);
  log.mapper = &pass;
  FoldWatch watch(findings);
  VARVE_ASSIGN(ScanSummary read, scan_batches(archive_, log, watch, [&](const Batch& batch) {
                 for_each_table_key(batch, [&](const FoldFields& key) { note(key); });
                 return versions_.partial || !watch.refusal();
               }));
  if (hides_accounts(versions_)) {
    HiddenAccounts hidden;
    VARVE_TRY(hidden.read(archive_, log));
    hidden.report(watch, read);
    const std::string_view collection = table_collection(versions_);
    for (auto& [did, account] : accounts_) {
      for (auto& [rkey, newest_seq] : account.newest_seqs) {
        if (hidden.hides({.did = did, .collection = collection, .rkey = rkey})) {
          newest_seq = UINT64_MAX;  // as if it had been replaced
        }
      }
    }
  }
  if (watch.refusal() && !versions_.partial) {
    return std::unexpected(*watch.refusal());
  }
  return read;
}

Result<void> ReferringRecords::deliver(const std::function<Result<bool>(Batch)>& take) {
  for (Found& found : found_) {
    std::vector<std::uint32_t> live;
    for (std::uint32_t row = 0; row < found.candidates.size(); ++row) {
      const Candidate& candidate = found.candidates[row];
      if (*candidate.newest_seq == candidate.seq &&
          candidate.account->second.last_end_seq <= candidate.seq) {
        live.push_back(row);
      }
    }
    if (live.empty()) {
      continue;
    }
    if (live.size() != found.rows.rows) {
      pick_rows(found.rows, live);
    }
    VARVE_ASSIGN(const bool wants_more, take(std::move(found.rows)));
    if (!wants_more) {
      break;
    }
  }
  return {};
}

}  // namespace varve::jss
