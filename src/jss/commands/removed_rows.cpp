// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/removed_rows.hpp"

#include <algorithm>
#include <functional>
#include <string>
#include <unordered_map>

#include "base/checksum.hpp"
#include "engine/backup/shared_history.hpp"
#include "engine/function_sink.hpp"
#include "jss/commands/deletions.hpp"
#include "jss/format.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/segment_directory.hpp"

namespace varve::jss {

namespace {

// The rows that a copy lacks, and the tombstones that it has for them (docs/spec/jss.md, 14.3).
class LackingRows {
 public:
  void add_row(const model::Change& row) {
    has_permanent_row_ = has_permanent_row_ || !row.is_put();
    rows_.push_back({row.seq, &tombstones_[key_of(row, true)], &tombstones_[key_of(row, false)]});
  }

  void add_event(const model::Change& event) {
    using enum model::Change::Kind;
    const bool of_record = event.kind == update || event.kind == remove;
    if (of_record || event.kind == end || event.kind == reset) {
      if (const auto found = tombstones_.find(key_of(event, of_record));
          found != tombstones_.end()) {
        found->second = std::max(found->second, event.seq);
      }
    }
  }

  std::size_t size() const { return rows_.size(); }

  bool are_superseded() const {
    return !has_permanent_row_ && std::ranges::all_of(rows_, [](const Row& row) {
      return std::max(*row.of_record, *row.of_account) > row.seq;
    });
  }

 private:
  struct Row {
    std::uint64_t seq;
    const std::uint64_t* of_record;  // both point into `tombstones_`, whose elements never move
    const std::uint64_t* of_account;
  };

  static std::uint64_t key_of(const model::Change& change, bool of_record) {
    std::string key(change.did);
    if (of_record) {
      key.append(1, '\0').append(change.collection).append(1, '\0').append(change.rkey);
    }
    return base::xxh3_64(base::as_bytes(key));
  }

  std::vector<Row> rows_;
  std::unordered_map<std::uint64_t, std::uint64_t> tombstones_;  // the highest seq of each key
  bool has_permanent_row_ = false;                               // one that no compaction drops
};

Result<void> for_each_change(const model::CopyPair& pair, const std::string& path,
                             const Predicate& rows,
                             const std::function<void(const model::Change&)>& take) {
  VARVE_ASSIGN(const auto view, format().open(pair.files, path, pair.options));
  ScanRequest request;
  request.predicate = rows;
  request.threads = pair.options.threads;
  request.max_memory_bytes = pair.options.max_memory_bytes;
  model::FunctionSink sink([&](const Batch& batch) {
    std::ranges::for_each(read_changes(batch), take);
    return true;
  });
  FindingList findings(0);
  VARVE_TRY(view->scan(request, sink, findings));
  return {};
}

Result<bool> were_compacted(const model::CopyPair& pair, const std::vector<std::uint64_t>& seqs) {
  LackingRows lacking;
  Predicate range;
  range.seq_first = seqs.front();
  range.seq_last = seqs.back();
  VARVE_TRY(for_each_change(pair, pair.earlier, range, [&](const model::Change& row) {
    if (std::ranges::binary_search(seqs, row.seq)) {
      lacking.add_row(row);
    }
  }));
  if (lacking.size() < seqs.size()) {
    return false;  // a row that could not be read again must not count as compacted
  }
  range.seq_last.reset();
  VARVE_TRY(
      for_each_change(pair, pair.later, range, std::bind_front(&LackingRows::add_event, &lacking)));
  return lacking.are_superseded();
}

Result<bool> has_expired_up_to(const model::CopyPair& pair, std::uint64_t seq) {
  VARVE_ASSIGN(const StorePlace place, open_place(pair.files, pair.later));
  if (!place.is_archive()) {
    return false;
  }
  VARVE_ASSIGN(const auto removed, read_removed_segment(*place.directory));
  return removed && removed->max_seq >= seq;
}

// Whether segments may have left the later copy on purpose. Only a recorder notes that, and
// `verify` compares its note with the segments. A server, a mirror and an operator leave no note,
// but the earlier copy shows whether the operator has removed any before.
Result<bool> may_have_retention(const model::CopyPair& pair) {
  if (pair.then.first_segment != 0U) {
    return true;
  }
  VARVE_ASSIGN(const StorePlace place, open_place(pair.files, pair.later));
  if (!place.is_archive() || !place.prefix.empty()) {
    return true;
  }
  VARVE_ASSIGN(const auto entries, place.directory->list());
  return std::ranges::any_of(entries, [](const io::DirectoryEntry& entry) {
    return entry.name == k_record_note_name || entry.name == k_retention_note_name ||
           entry.name == ".varve-mirror";
  });
}

}  // namespace

Result<model::Succession> judge_removed_rows(const model::CopyPair& pair) {
  if (pair.shared == nullptr && pair.now.first_segment > pair.then.first_segment) {
    VARVE_ASSIGN(const bool may_have_expired, may_have_retention(pair));
    return may_have_expired ? model::Succession::undecided : model::Succession::unexplained;
  }
  // Without a row in common, the note and the tombstones may be those of another history.
  const model::SharedHistory* const shared = pair.shared;
  if (shared == nullptr || !shared->proven_to || shared->lacking.size() != shared->lacking_count) {
    return model::Succession::undecided;
  }
  bool is_explained = true;
  if (shared->removed_to) {
    VARVE_ASSIGN(is_explained, has_expired_up_to(pair, *shared->removed_to));
  }
  if (is_explained && !shared->lacking.empty()) {
    VARVE_ASSIGN(is_explained, were_compacted(pair, shared->lacking));
  }
  return is_explained ? model::Succession::contained : model::Succession::unexplained;
}

}  // namespace varve::jss
