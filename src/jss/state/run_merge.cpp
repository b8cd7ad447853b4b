// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/run_merge.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

namespace varve::jss {

namespace {

constexpr std::size_t k_chunks_per_range = 8;
constexpr std::uint64_t k_discard_step_bytes = std::uint64_t{1} << 20;

// `bounds` has the start of each sorted part of `rows`, and the end of the last.
void merge_sorted_parts(std::vector<FoldRow>& rows, std::vector<std::size_t> bounds) {
  std::vector<FoldRow> merged(bounds.size() > 2 ? rows.size() : 0);
  while (bounds.size() > 2) {
    std::size_t kept = 0;
    for (std::size_t i = 0; i + 1 < bounds.size(); i += 2) {
      const FoldRow* const middle = rows.data() + bounds[i + 1];
      const FoldRow* const end = rows.data() + bounds[std::min(i + 2, bounds.size() - 1)];
      std::merge(std::as_const(rows).data() + bounds[i], middle, middle, end,
                 merged.data() + bounds[i], FoldOrder());
      bounds[kept++] = bounds[i];
    }
    bounds[kept++] = rows.size();
    bounds.resize(kept);
    rows.swap(merged);
  }
}

}  // namespace

// Sorted rows: a whole run in memory, or one chunk of a run on disk.
class RunChunk {
 public:
  explicit RunChunk(std::span<const FoldRow> sorted) : rows_(sorted) {}
  RunChunk(const ScratchFile& file, base::Bytes frame, std::uint32_t arrival)
      : file_(&file), frame_(std::move(frame)), arrival_(arrival) {}

  // Thread-safe.
  Result<std::span<const FoldRow>> rows(base::ZstdDecoder& decoder) {
    const std::scoped_lock lock(mutex_);
    if (file_ != nullptr && rows_.empty() && !decode(decoder)) {
      return file_->corrupt();
    }
    return rows_;
  }

 private:
  // The frame's checksum vouches for the rows.
  bool decode(base::ZstdDecoder& decoder) {
    if (decoder.decode(std::exchange(frame_, {}), UINT32_MAX, body_) != base::CodecStatus::ok) {
      return false;
    }
    const std::string_view body = base::as_text(body_.span());
    for (std::size_t at = 0; at < body.size(); at += decoded_.back().bytes) {
      decoded_.push_back(FoldRow::at(body.data() + at, arrival_));
    }
    rows_ = decoded_;
    return true;
  }

  std::mutex mutex_;
  std::span<const FoldRow> rows_;
  const ScratchFile* file_ = nullptr;
  base::Bytes frame_;
  std::uint32_t arrival_ = 0;
  base::Buffer body_;
  std::vector<FoldRow> decoded_;
};

// Appends the rows within the range. Those of the same run so far start at `run_begin`.
void KeyRange::gather(std::span<const FoldRow> sorted, std::size_t run_begin) {
  const auto first_from = [&](const FoldRow& key) {
    return std::ranges::partition_point(
        sorted, [&](const FoldRow& row) { return compare_keys(row, key) < 0; });
  };
  auto first = lower_ ? first_from(lower_->row()) : sorted.begin();
  const auto last = upper_ ? first_from(upper_->row()) : sorted.end();
  if (first < last && rows.size() > run_begin && compare_keys(*first, rows.back()) <= 0) {
    ++first;  // the repeated end of an account
  }
  rows.insert(rows.end(), first, last);
}

void KeyRange::find_account_end(std::span<const FoldRow> sorted) {
  if (!lower_ || lower_->row().ends_account()) {
    return;
  }
  const FoldRow lower = lower_->row();
  const auto after = std::ranges::partition_point(sorted, [&](const FoldRow& row) {
    return same_account(row, lower) ? row.ends_account() : compare_keys(row, lower) < 0;
  });
  if (after != sorted.begin() && same_account(after[-1], lower) &&
      (!account_end || FoldOrder()(*account_end, after[-1]))) {
    account_end = after[-1];
  }
}

void KeyRange::reduce() {
  std::optional<FoldRow> end = account_end;
  const auto superseded = [&](const FoldRow& row) {
    if (!end || !same_account(*end, row)) {
      return false;
    }
    return row.seq() != end->seq() ? row.seq() < end->seq()
                                   : end_wins_ties_ || row.arrival < end->arrival;
  };
  constexpr std::size_t k_rows_ahead = 16;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    __builtin_prefetch(rows[std::min(i + k_rows_ahead, rows.size() - 1)].data);
    const FoldRow row = rows[i];
    if (i + 1 < rows.size() && compare_keys(row, rows[i + 1]) == 0) {
      continue;
    }
    if (row.ends_account()) {
      end = row;
    } else if (superseded(row)) {
      continue;
    }
    rows[kept++] = row;
  }
  rows.resize(kept);
}

Result<void> KeyRange::merge(base::ZstdDecoder& decoder) {
  std::vector<std::size_t> bounds{0};
  for (const auto& run : chunks_) {
    for (const std::shared_ptr<RunChunk>& chunk : run) {
      VARVE_ASSIGN(const std::span<const FoldRow> sorted, chunk->rows(decoder));
      if (chunk == run.front()) {
        find_account_end(sorted);
      }
      gather(sorted, bounds.back());
    }
    if (rows.size() > bounds.back()) {
      bounds.push_back(rows.size());
    }
  }
  merge_sorted_parts(rows, std::move(bounds));
  reduce();
  return {};
}

Result<RangeCutter> RangeCutter::open(std::span<const DiskRun> on_disk,
                                      std::span<const std::vector<FoldRow>> in_memory,
                                      const MergeSettings& settings) {
  RangeCutter cutter(settings);
  for (const DiskRun& run : on_disk) {
    VARVE_ASSIGN(ChunkHead head, run.file->read_head(run.begin));
    cutter.cursors_.push_back({nullptr, run, std::move(head), {}});
  }
  for (const std::vector<FoldRow>& rows : in_memory) {
    cutter.cursors_.push_back({std::make_shared<RunChunk>(rows), {}, std::nullopt, rows});
  }
  for (std::size_t run = 0; run < cutter.cursors_.size(); ++run) {
    if (!cutter.cursors_[run].ended()) {
      cutter.heap_.push_back(run);
    }
  }
  std::ranges::make_heap(cutter.heap_, cutter.later());
  return cutter;
}

Result<std::size_t> RangeCutter::pass_chunk(std::size_t run, KeyRange& range) {
  Cursor& cursor = cursors_[run];
  ScratchFile& file = *cursor.disk.file;
  VARVE_ASSIGN(base::Bytes frame, file.read_frame(*cursor.head));
  const std::uint64_t end = cursor.head->frame_offset + frame.size();
  const auto header = base::zstd_frame_header(frame);
  if (!header || !header->content_size) {
    return file.corrupt();
  }
  cursor.chunk =
      std::make_shared<RunChunk>(file, std::move(frame), static_cast<std::uint32_t>(run));
  range.chunks_[run].push_back(cursor.chunk);
  cursor.head.reset();
  if (end < cursor.disk.end) {
    VARVE_ASSIGN(cursor.head, file.read_head(end));
  }
  if (settings_.discard_input && end - cursor.disk.begin >= k_discard_step_bytes) {
    file.discard(std::exchange(cursor.disk.begin, end), end);
  }
  return static_cast<std::size_t>(*header->content_size);
}

std::size_t RangeCutter::pass_rows(Cursor& cursor) const {
  // Short steps keep ranges even, although runs of one size have their steps at similar keys.
  const std::size_t step_bytes = settings_.chunk_bytes / 8;
  std::size_t bytes = 0;
  std::size_t count = 0;
  while (count < cursor.rest.size() && bytes <= step_bytes) {
    bytes += cursor.rest[count++].bytes;
  }
  cursor.rest = cursor.rest.subspan(count);
  return bytes;
}

Result<std::shared_ptr<KeyRange>> RangeCutter::next() {
  if (heap_.empty()) {
    return nullptr;
  }
  auto range = std::make_shared<KeyRange>();
  range->end_wins_ties_ = settings_.end_wins_ties;
  range->lower_ = lower_;
  range->chunks_.resize(cursors_.size());
  for (std::size_t run = 0; run < cursors_.size(); ++run) {
    if (cursors_[run].chunk) {
      range->chunks_[run].push_back(cursors_[run].chunk);
    }
  }
  std::size_t bytes = 0;
  while (!heap_.empty() && bytes < k_chunks_per_range * settings_.chunk_bytes) {
    std::ranges::pop_heap(heap_, later());
    Cursor& cursor = cursors_[heap_.back()];
    if (cursor.head) {
      VARVE_ASSIGN(const std::size_t passed, pass_chunk(heap_.back(), *range));
      bytes += passed;
    } else {
      bytes += pass_rows(cursor);
    }
    if (cursor.ended()) {
      heap_.pop_back();
    } else {
      std::ranges::push_heap(heap_, later());
    }
  }
  if (!heap_.empty()) {
    range->upper_ = lower_ = FoldKey(cursors_[heap_.front()].key());
  }
  return range;
}

}  // namespace varve::jss
