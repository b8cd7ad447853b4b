// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/state/live_records.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/pipeline.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/state/tombstones.hpp"
#include "model/options.hpp"
#include "model/state_census.hpp"

namespace varve::jss {

namespace {

constexpr std::uint64_t k_fold_mib = std::uint64_t{1} << 20;
// Negative levels skip entropy coding, which would double the time to save a quarter of the space.
constexpr int k_scratch_level = -3;
// One thread copies all rows and writes all output, so more threads than this only cost memory.
constexpr unsigned k_max_default_fold_threads = 8;
// Each key range searches every run, so their number must stay well below that of its rows.
constexpr std::uint64_t k_max_merged_runs = 1024;

// Merges all ranges. prepare(range, worker) runs on any thread; take(range, what prepare()
// returned) runs on the calling thread, in key order.
template <class Prepare, class Take>
Result<void> merge_ranges(RangeCutter& cutter, unsigned threads, Prepare prepare, Take take) {
  struct Item {
    std::shared_ptr<KeyRange> range;
    Result<base::Bytes> prepared;
  };
  std::vector<base::ZstdDecoder> decoders(threads);
  Result<void> outcome;
  base::run_ordered_pipeline<Item>(
      threads, 2 * threads,
      [&]() -> std::optional<Item> {
        auto range = cutter.next();
        if (!range) {
          outcome = std::unexpected(std::move(range).error());
          return std::nullopt;
        }
        return *range ? std::optional(Item{*std::move(range), {}}) : std::nullopt;
      },
      [&](Item& item, unsigned worker) {
        auto merged = item.range->merge(decoders[worker]);
        item.prepared = merged ? Result<base::Bytes>(prepare(*item.range, worker))
                               : std::unexpected(std::move(merged).error());
      },
      [&](Item& item) {
        if (outcome) {
          outcome = item.prepared ? take(*item.range, *item.prepared)
                                  : std::unexpected(std::move(item.prepared).error());
        }
        return outcome.has_value();
      });
  return outcome;
}

}  // namespace

Result<FoldSettings> fold_settings(const ScanRequest& request) {
  FoldSettings settings;
  settings.threads = request.threads != 0
                         ? base::thread_count(request.threads)
                         : std::min(base::available_cores(), k_max_default_fold_threads);
  // With the default limit of 1 GiB on units, the process stays within 256 MiB. A higher limit
  // raises the budget in proportion.
  constexpr std::uint64_t k_default_limit = 1024 * k_fold_mib;
  const std::uint64_t limit = std::min(request.max_memory_bytes, 256 * k_default_limit);
  const std::uint64_t mib = 200 - 12 * std::min(settings.threads, k_max_default_fold_threads);
  VARVE_ASSIGN(const std::uint64_t folds,
               model::number_option(request.options, model::k_concurrent_folds_option, 1));
  settings.memory_bytes = std::min(limit / 2, std::max(limit, k_default_limit) / 1024 * mib) /
                          std::max<std::uint64_t>(folds, 1);
  settings.end_wins_ties = request.partial;
  if (const auto directory = request.options.find("scratch-dir");
      directory != request.options.end()) {
    settings.scratch_directory = directory->second;
    VARVE_TRY(ScratchFile::create(*settings.scratch_files, settings.scratch_directory));
  }
  return settings;
}

std::optional<FoldFields> fold_key_of(const Batch& log, std::size_t row) {
  const std::vector<Column>& c = log.columns;
  const auto kind = c[k_log_kind].value<std::uint8_t>(row);
  FoldFields fields{FoldRole::account_end, c[k_log_seq].value<std::uint64_t>(row),
                    c[k_log_did].bytes(row)};
  if (!is_commit(kind)) {
    return ends_account(kind, base::as_bytes(c[k_log_payload].bytes(row))) ? std::optional(fields)
                                                                           : std::nullopt;
  }
  fields.role = is_materialization(kind) ? FoldRole::record : FoldRole::tombstone;
  fields.collection = c[k_log_collection].bytes(row);
  fields.rkey = c[k_log_rkey].bytes(row);
  return fields;
}

LiveRecords::LiveRecords(FoldSettings settings) : settings_(std::move(settings)) {
  const auto share = [&](std::uint64_t divisor, std::uint64_t least, std::uint64_t most) {
    return static_cast<std::size_t>(std::clamp(settings_.memory_bytes / divisor, least, most));
  };
  chunk_bytes_ = share(64, 256, k_fold_mib / 8);
  slab_bytes_ = share(64, 256, 2 * k_fold_mib);
  part_rows_ = share(256 * sizeof(FoldRow), 64, 16 * k_fold_mib);
  // As many as the memory allows, because a further level writes and reads every row again.
  max_runs_ = share(4 * chunk_bytes_, 2, k_max_merged_runs);
  // Several times what is wanted, so that ordinary deletions leave enough.
  max_records_ =
      settings_.wanted_records
          ? 4 * std::min<std::uint64_t>(*settings_.wanted_records, UINT32_MAX) + part_rows_
          : UINT64_MAX;
}

char* LiveRecords::allocate(std::size_t bytes) {
  if (slabs_.empty() || slab_used_ + bytes > slabs_.back().bytes) {
    if (bytes <= slab_bytes_ && !spare_slabs_.empty()) {
      slabs_.push_back(std::move(spare_slabs_.back()));
      spare_slabs_.pop_back();
    } else {
      const std::size_t size = std::max(bytes, slab_bytes_);
      slabs_.push_back({std::make_unique_for_overwrite<char[]>(size), size});
    }
    slab_used_ = 0;
    used_bytes_ += slabs_.back().bytes;
    while (!spare_slabs_.empty() &&
           used_bytes_ + spare_slabs_.size() * slab_bytes_ > settings_.memory_bytes + slab_bytes_) {
      spare_slabs_.pop_back();
    }
  }
  return slabs_.back().memory.get() + std::exchange(slab_used_, slab_used_ + bytes);
}

void LiveRecords::index(FoldRow row) {
  if (parts_.empty() || parts_.back().size() == part_rows_) {
    parts_.emplace_back().reserve(part_rows_);
  }
  row.arrival = next_arrival_++;
  parts_.back().push_back(row);
  used_bytes_ += sizeof row;
  records_ += row.role() == FoldRole::record ? 1U : 0U;
}

Result<void> LiveRecords::add(const FoldFields& fields) {
  const std::uint64_t rank = did_rank(fields.did);
  if (rank > cutoff_rank_) {
    return {};
  }
  const std::size_t bytes = fields.bytes();
  char* const to = allocate(bytes);
  fields.write(to);
  const FoldRow row{rank, to, static_cast<std::uint32_t>(bytes), 0};
  if (cutoff_ && compare_keys(row, cutoff_->row()) > 0) {
    slab_used_ -= bytes;
    return {};
  }
  index(row);
  if (records_ >= max_records_ && levels_.empty() && used_bytes_ <= settings_.memory_bytes / 2) {
    drop_above_cutoff();
  }
  return used_bytes_ > settings_.memory_bytes ? spill() : Result<void>();
}

void LiveRecords::clear_memory() {
  for (Slab& slab : slabs_) {
    if (slab.bytes == slab_bytes_) {
      spare_slabs_.push_back(std::move(slab));
    }
  }
  slabs_.clear();
  parts_.clear();
  used_bytes_ = records_ = 0;
  next_arrival_ = RangeCutter::k_first_memory_arrival;
}

// Lowers the cutoff to the median key of the records.
void LiveRecords::drop_above_cutoff() {
  std::vector<FoldRow> records;
  for (const std::vector<FoldRow>& part : parts_) {
    std::ranges::copy_if(part, std::back_inserter(records),
                         [](const FoldRow& row) { return row.role() == FoldRole::record; });
  }
  const auto median = records.begin() + std::ssize(records) / 2;
  std::nth_element(records.begin(), median, records.end(), FoldOrder());
  const FoldRow last = *median;
  cutoff_.emplace(last);
  cutoff_rank_ = last.rank;
  const std::vector<Slab> old_slabs = std::exchange(slabs_, {});
  const std::vector<std::vector<FoldRow>> old_parts = std::exchange(parts_, {});
  clear_memory();
  for (const std::vector<FoldRow>& part : old_parts) {
    for (FoldRow row : part) {
      if (compare_keys(row, last) <= 0) {
        row.data = std::copy_n(row.data, row.bytes, allocate(row.bytes)) - row.bytes;
        index(row);
      }
    }
  }
  // Many versions of one path cannot be halved.
  max_records_ = std::max(max_records_, records_ + records_ / 2);
}

void LiveRecords::sort_parts() {
  std::size_t next = 0;
  base::run_ordered_pipeline<std::size_t>(
      parts_.size() > 1 ? settings_.threads : 1, parts_.size(),
      [&] { return next < parts_.size() ? std::optional(next++) : std::nullopt; },
      [&](std::size_t part, unsigned) {
        std::sort(parts_[part].begin(), parts_[part].end(), FoldOrder());
      },
      [](std::size_t) { return true; });
}

MergeSettings LiveRecords::merge_settings(bool discard_input) const {
  return {chunk_bytes_, settings_.end_wins_ties, discard_input};
}

Result<void> LiveRecords::write_run(RangeCutter cutter, std::size_t level) {
  levels_.resize(std::max(levels_.size(), level + 1));
  Level& target = levels_[level];
  if (!target.file) {
    VARVE_ASSIGN(target.file,
                 ScratchFile::create(*settings_.scratch_files, settings_.scratch_directory));
  }
  const std::uint64_t begin = target.file->size();
  std::vector<base::ZstdEncoder> encoders;
  for (unsigned i = 0; i < settings_.threads; ++i) {
    encoders.emplace_back(k_scratch_level);
  }
  const auto encode = [&](const KeyRange& range, unsigned worker) {
    base::Bytes chunks;
    chunks.reserve(8 * chunk_bytes_);
    encode_chunks(range.rows, range.account_end, chunk_bytes_, encoders[worker], chunks);
    return chunks;
  };
  VARVE_TRY(merge_ranges(
      cutter, settings_.threads, encode,
      [&](const KeyRange&, const base::Bytes& chunks) { return target.file->append(chunks); }));
  target.runs.push_back({target.file.get(), begin, target.file->size()});
  return {};
}

Result<void> LiveRecords::spill() {
  sort_parts();
  VARVE_ASSIGN(RangeCutter from_memory, RangeCutter::open({}, parts_, merge_settings(false)));
  VARVE_TRY(write_run(std::move(from_memory), 0));
  clear_memory();
  for (std::size_t level = 0; levels_[level].runs.size() == max_runs_; ++level) {
    spare_slabs_.clear();  // the merge needs their memory
    const Level full = std::exchange(levels_[level], {});
    VARVE_ASSIGN(RangeCutter from_disk, RangeCutter::open(full.runs, {}, merge_settings(true)));
    VARVE_TRY(write_run(std::move(from_disk), level + 1));
  }
  return {};
}

Result<RangeCutter> LiveRecords::finish() {
  const auto oldest_first = [&] {
    std::vector<DiskRun> runs;
    for (const Level& level : std::views::reverse(levels_)) {
      runs.insert(runs.end(), level.runs.begin(), level.runs.end());
    }
    return runs;
  };
  // A merge holds about three chunks per run.
  if (!parts_.empty() &&
      used_bytes_ + oldest_first().size() * 3 * chunk_bytes_ > settings_.memory_bytes) {
    VARVE_TRY(spill());
  }
  spare_slabs_.clear();
  sort_parts();
  return RangeCutter::open(oldest_first(), parts_, merge_settings(false));
}

Result<void> LiveRecords::for_each(const std::function<void(const FoldRow&)>& visit) {
  VARVE_ASSIGN(RangeCutter cutter, finish());
  return merge_ranges(
      cutter, settings_.threads,
      [](KeyRange& range, unsigned) {
        std::erase_if(range.rows,
                      [](const FoldRow& row) { return row.role() != FoldRole::record; });
        return base::Bytes();
      },
      [&](const KeyRange& range, const base::Bytes&) {
        std::ranges::for_each(range.rows, std::cref(visit));
        return Result<void>();
      });
}

}  // namespace varve::jss
