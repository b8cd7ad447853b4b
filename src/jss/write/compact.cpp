// SPDX-License-Identifier: MIT OR Apache-2.0
// A compaction pass (section 14.3):
//
// 1. Collect the tombstones of the sealed rows above the last pass's watermark.
// 2. Search each segment for a row that they supersede, keeping the frames that were read.
// 3. If there is one, rewrite the segment. Blocks that lose no row are copied.
// 4. Note the new watermark, and remove every side index that describes an older segment.
//
// Tombstones that exceed the memory limit are taken in chunks. All chunks but the last only mark
// rows, with one bit each, so that no segment is written twice.
#include "jss/write/compact.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/bytes.hpp"
#include "base/ensure.hpp"
#include "base/ordered_work.hpp"
#include "base/reasons.hpp"
#include "io/descriptor_limit.hpp"
#include "jss/index/index_upkeep.hpp"
#include "jss/index/index_writer.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/state/tombstones.hpp"
#include "jss/write/compaction_note.hpp"
#include "jss/write/recovery.hpp"
#include "jss/write/rewrite.hpp"
#include "jss/write/seq_resumption.hpp"

namespace varve::jss {

namespace {

// Beyond so many accounts asking blooms for each costs more than it saves.
constexpr std::size_t k_max_narrowing_accounts = 100'000;
constexpr unsigned k_max_segments_at_a_time = 8;
// The directory, the old file twice, the new file, and a folder and file for saving bytes aside.
constexpr unsigned k_files_per_rewrite = 6;
// Many segments lose no row, so each is searched first, and a rewrite reuses the frames read.
// For all segments in progress together. It covers a recorder's segment of 64 MiB.
constexpr std::size_t k_max_kept_frame_bytes = std::size_t{80} << 20;

// The superseded rows of one segment.
struct DropMarks {
  std::uint64_t checksum = 0;               // of the file whose rows they number
  std::vector<std::vector<bool>> by_block;  // empty for a block that loses no row

  bool any() const {
    return !std::ranges::all_of(by_block, [](const auto& rows) { return rows.empty(); });
  }
};

class Pass {
 public:
  Pass(io::FileSystem& files, const std::string& path, const CompactionOptions& options,
       const std::function<Result<bool>()>& seal)
      : files_(files), path_(path), options_(options), seal_(seal) {}

  Result<CompactionReport> run() {
    VARVE_ASSIGN(place_, open_place_to_write(files_, path_));
    VARVE_TRY(refuse_emptied_segment(place_));
    VARVE_TRY(open_archive());
    VARVE_TRY(find_window());
    // What is hurt is met before anything is changed, as far as the first chunk goes.
    VARVE_ASSIGN(std::size_t next, fold_chunk(0));
    const std::uint64_t folded = next == 0 ? 0 : archive_->members()[next - 1].number.value_or(0);
    VARVE_TRY(begin_changes());
    // Sealing lists the segments again, and retention may have removed some since.
    next = std::min<std::size_t>(
        next, static_cast<std::size_t>(std::ranges::count_if(
                  archive_->members(), [&](const Member& one) { return one.number <= folded; })));
    VARVE_ASSIGN(next, fold_chunk(next));
    marks_.resize(archive_->members().size());
    for (;;) {
      report_.tombstones += tombstones_.size();
      is_last_chunk_ = next == archive_->members().size();
      if (report_.tombstones != 0) {
        VARVE_TRY(rewrite_before(next));
      }
      if (is_last_chunk_) {
        break;
      }
      tombstones_.clear();
      VARVE_ASSIGN(next, fold_chunk(next));
    }
    if (place_.is_archive() && !options_.dry_run && report_.watermark > report_.watermark_before) {
      CompactionNote note = CompactionNote::of(report_.watermark, segments());
      note.rejected = std::move(rejected_);
      VARVE_TRY(write_compaction_note(*place_.directory, note, archive_->members().back().label));
    }
    if (place_.is_archive()) {
      // Other programs rewrite segments and leave their indexes, with the hashes of purged records.
      VARVE_ASSIGN(const IndexReport swept,
                   update_index(files_, path_, {.build = false, .dry_run = options_.dry_run}));
      for (const WriteReport::Action& action : swept.actions) {
        report_.removed.push_back(action.file);
      }
    }
    return std::move(report_);
  }

 private:
  Result<void> open_archive() {
    VARVE_ASSIGN(archive_, Archive::open(files_, path_));
    for (std::size_t i = 0; i < archive_->members().size(); ++i) {
      const Member& member = archive_->members()[i];
      if (!member.head.fault) {
        continue;
      }
      VARVE_ASSIGN(const bool unborn, is_unborn_end(i));
      if (!unborn) {
        Error error = to_error(*member.head.fault);
        error.path = member.name.empty() ? path_ : member.name;
        return std::unexpected(std::move(error));
      }
    }
    if (auto overlap = archive_->overlap()) {
      return std::unexpected(*std::move(overlap));
    }
    archive_->forget_unsealed();
    return {};
  }

  // The last segment of an archive, if its creation never became durable: the next writer takes it.
  Result<bool> is_unborn_end(std::size_t member) {
    if (!place_.is_archive() || member + 1 != archive_->members().size()) {
      return false;
    }
    VARVE_ASSIGN(const auto segment, archive_->open_file(member));
    return is_unborn(*segment->file);
  }

  Result<void> begin_changes() {
    if (place_.is_archive()) {
      VARVE_ASSIGN(const auto removed, remove_temporaries(*place_.directory, options_.dry_run));
      for (const std::string& name : removed) {
        report_.removed.push_back(place_.prefix + name);
      }
    }
    VARVE_ASSIGN(const bool sealed, seal_ ? seal_() : Result<bool>(false));
    if (sealed) {
      // The new member stands behind those that were folded.
      const std::unique_ptr<Archive> before = std::move(archive_);
      VARVE_TRY(open_archive());
      archive_->take_over(*before);
      find_watermark();
    }
    return {};
  }

  Result<void> find_window() {
    if (options_.watermark) {
      report_.watermark_before = *options_.watermark;
    } else if (place_.is_archive()) {
      VARVE_ASSIGN(const CompactionNote note, read_compaction_note(*place_.directory));
      report_.watermark_before = note.watermark_for(segments());
      // Otherwise the segments were exchanged, or no rejected events are left.
      if (note.rejected.seq == report_.watermark_before) {
        rejected_ = note.rejected;
      }
    }
    find_watermark();
    return {};
  }

  void find_watermark() {
    report_.watermark = report_.watermark_before;
    for (const Member& member : archive_->members()) {
      const Header& header = member.head.header;
      if (header.event_count != 0 && header.max_seq > report_.watermark) {
        report_.watermark = header.max_seq;
      }
    }
  }

  // The sealed segments, without the rows that this pass has dropped.
  std::vector<CompactedSegment> segments() const {
    std::unordered_map<std::string_view, std::uint64_t> dropped;
    for (const RewrittenSegment& segment : report_.rewritten) {
      dropped[segment.name] += segment.rows_dropped;
    }
    std::vector<CompactedSegment> out;
    for (const Member& member : archive_->members()) {
      out.push_back({member.label, member.head.header});
      out.back().header.event_count -= static_cast<std::uint32_t>(dropped[member.name]);
    }
    return out;
  }

  // Folds the tombstones of segments from `first` on, until there are enough of them at the end of
  // one. Gives the segment behind it.
  Result<std::size_t> fold_chunk(std::size_t first) {
    std::size_t next = first;
    const std::uint64_t enough = std::max<std::uint64_t>(options_.max_tombstones, 1);
    while (next < archive_->members().size() && tombstones_.size() < enough) {
      if (auto folded = fold(next); !folded && !expired(next, folded.error())) {
        return std::unexpected(std::move(folded).error());
      }
      ++next;
    }
    return next;
  }

  // Whether the error only means that retention removed the segment during the pass. Retention
  // removes the oldest segments first, so the tombstones of such a segment supersede nothing.
  bool expired(std::size_t member, const Error& error) const {
    const auto is_gone = [&](const Member& one) {
      const auto found = place_.directory->identity_of(one.label);
      return !found && found.error().system_errno == ENOENT;
    };
    return (error.system_errno == ENOENT || error.code == ErrorCode::locked) &&
           place_.is_archive() &&
           std::ranges::all_of(std::span(archive_->members()).first(member + 1), is_gone);
  }

  Result<void> fold(std::size_t member) {
    const Header& header = archive_->members()[member].head.header;
    if (!options_.watermark && report_.watermark_before != 0 && header.event_count != 0 &&
        header.max_seq <= report_.watermark_before) {
      return {};  // the note confirms this header
    }
    if (header.event_count == 0 || header.max_seq <= report_.watermark_before) {
      // Believed only once the checksum holds.
      VARVE_ASSIGN(const bool believed, archive_->hash_holds(member));
      if (believed) {
        return {};
      }
    }
    VARVE_ASSIGN(const HeldSegment held, hold_segment(*archive_, member, *place_.directory, false));
    std::vector<std::uint32_t> blocks = all_blocks(*held.segment);
    std::erase_if(blocks, [&](std::uint32_t block) {
      const IndexEntry& entry = held.segment->entry(block);
      return entry.event_count == 0 || entry.max_seq <= report_.watermark_before;
    });
    return each_block(
        *held.segment, blocks, options_.threads, [](BlockWork&, base::ZstdEncoder&) {},
        [&](BlockWork& work) -> Result<bool> {
          const BlockColumns& c = work.block.columns;
          for (std::size_t row = 0; row < c.rows; ++row) {
            if (c.seq[row] > report_.watermark_before) {
              tombstones_.add(c.seq[row], c.kind[row], c.did.at(row), c.collection.at(row),
                              c.rkey.at(row), c.payload.at(row));
            }
          }
          return true;
        });
  }

  // Rewrites what needs it among the first `count` segments: whatever this chunk supersedes lies
  // before its end. Several at a time.
  Result<void> rewrite_before(std::size_t count) {
    const std::vector<BloomKey> accounts = tombstones_.accounts(k_max_narrowing_accounts);
    const unsigned threads = base::thread_count(options_.threads);
    const auto at_a_time = static_cast<unsigned>(
        std::min<std::size_t>({io::threads_within_descriptor_limit(threads, k_files_per_rewrite),
                               k_max_segments_at_a_time, std::max<std::size_t>(count, 1)}));
    threads_a_segment_ = std::max(1U, threads / at_a_time);
    kept_bytes_per_segment_ = k_max_kept_frame_bytes / at_a_time;
    using Outcome = Result<std::optional<RewrittenSegment>>;
    return base::work_in_order<Outcome>(
        count, at_a_time, at_a_time,
        [&](Outcome& outcome, std::size_t member, unsigned) -> Result<void> {
          outcome = rewrite(member, accounts);
          return {};
        },
        [&](Outcome& outcome, std::size_t member) -> Result<bool> {
          ++report_.segments_examined;
          if (!outcome && !expired(member, outcome.error())) {
            return std::unexpected(std::move(outcome).error());
          }
          if (outcome && *outcome) {
            report_.rewritten.push_back(**std::move(outcome));
          }
          return true;
        });
  }

  // The blocks of a segment that may hold rows of the accounts concerned.
  static Result<std::vector<std::uint32_t>> candidates(const HeldSegment& held,
                                                       const std::vector<BloomKey>& accounts) {
    std::vector<std::uint32_t> blocks = all_blocks(*held.segment);
    std::erase_if(blocks, [&](std::uint32_t b) { return held.segment->entry(b).event_count == 0; });
    if (accounts.empty()) {
      return blocks;
    }
    const Footer& footer = *held.segment->footer;
    const auto concerns = [&](const BloomView& bloom) {
      return std::ranges::any_of(accounts,
                                 [&](const BloomKey& key) { return bloom.may_contain(key); });
    };
    if (footer.did_bloom && !concerns(*footer.did_bloom)) {
      return std::vector<std::uint32_t>();
    }
    std::vector<std::uint32_t> out;
    base::Bytes blob(footer.bloom_size_bytes);
    for (const std::uint32_t block : blocks) {
      VARVE_TRY(held.segment->file->read(blob, block_bloom_offset(held.header(), footer, block)));
      const auto bloom = BloomView::parse(blob);
      if (!bloom || concerns(*bloom)) {
        out.push_back(block);
      }
    }
    return out;
  }

  // Adds this chunk's marks to those of a block. Blocks can be marked concurrently.
  void mark_rows(const BlockWork& work, DropMarks& marks) const {
    const BlockColumns& c = work.block.columns;
    std::vector<bool>& dropped = marks.by_block[work.index];
    for (std::size_t row = 0; row < c.rows; ++row) {
      if (tombstones_.supersedes(c.seq[row], c.kind[row], c.did.at(row), c.collection.at(row),
                                 c.rkey.at(row))) {
        dropped.resize(c.rows);
        dropped[row] = true;
      }
    }
  }

  static void drop_rows(BlockWork& work, const std::vector<bool>& dropped,
                        base::ZstdEncoder& encoder) {
    const BlockColumns& c = work.block.columns;
    work.changed = !dropped.empty();
    if (!work.changed) {
      work.summary.summarize(c);
      return;
    }
    work.rows.clear();
    for (std::size_t row = 0; row < c.rows; ++row) {
      if (!dropped[row]) {
        // A row that was decoded can be held.
        (void)work.rows.append(event_at(c, row));
      }
    }
    press_block(work.rows, encoder, work.scratch, work.pressed);
  }

  Result<std::optional<RewrittenSegment>> rewrite(std::size_t member,
                                                  const std::vector<BloomKey>& accounts) {
    DropMarks marks = std::move(marks_[member]);
    const bool has_tombstones = tombstones_.size() != 0;
    if (archive_->members()[member].head.header.event_count == 0 ||
        (!has_tombstones && !marks.any())) {
      return std::nullopt;
    }
    const bool writes = is_last_chunk_ && !options_.dry_run;
    VARVE_ASSIGN(const auto home, files_.open_directory(place_.directory->path()));
    VARVE_ASSIGN(const HeldSegment held, hold_segment(*archive_, member, *home, writes));
    if (marks.any() && marks.checksum != held.header().checksum) {
      return fail(ErrorCode::locked, reasons::k_changed,
                  "another process has rewritten this segment; try again later",
                  held.segment->file->path());
    }
    marks.checksum = held.header().checksum;
    marks.by_block.resize(held.blocks());
    KeptFrames kept{std::vector<base::Bytes>(held.blocks()), writes ? kept_bytes_per_segment_ : 0};
    if (has_tombstones && !(writes && marks.any())) {
      VARVE_ASSIGN(const auto blocks, candidates(held, accounts));
      VARVE_TRY(each_block(
          *held.segment, blocks, threads_a_segment_,
          [&](BlockWork& work, base::ZstdEncoder&) { mark_rows(work, marks); },
          [&](BlockWork& work) -> Result<bool> {
            return !writes || marks.by_block[work.index].empty();
          },
          &kept));
    }
    if (!marks.any()) {
      return std::nullopt;
    }
    if (!is_last_chunk_) {
      marks_[member] = std::move(marks);
      return std::nullopt;
    }
    RewrittenSegment report;
    report.name = archive_->members()[member].name;
    report.bytes_before = held.segment->file->size();
    VARVE_ASSIGN(report.saved_aside, save_unknown_bytes(held, *home, options_.dry_run));
    if (!writes) {
      count(marks, report);
      return report;
    }
    kept.free_bytes = 0;
    std::vector<std::uint32_t> changed;
    IndexWriter writer(held.header());
    IndexWriter* const index = home->identity_of(k_index_folder) ? &writer : nullptr;
    const auto build = [&](StagedSegment& staged) -> Result<void> {
      VARVE_TRY(write_anew(held, marks, kept, staged, index));
      changed = count(marks, report);
      return {};
    };
    const auto rows = [&] { return held.header().event_count - report.rows_dropped; };
    VARVE_ASSIGN(report.bytes_after,
                 replace_segment(*home, archive_->members()[member].label,
                                 {build, rows, threads_a_segment_, &changed, index}));
    return report;
  }

  // Fills in the report's counts, and returns the blocks that change.
  static std::vector<std::uint32_t> count(const DropMarks& marks, RewrittenSegment& report) {
    std::vector<std::uint32_t> changed;
    for (std::uint32_t block = 0; block < marks.by_block.size(); ++block) {
      if (const std::vector<bool>& rows = marks.by_block[block]; !rows.empty()) {
        const auto dropped = static_cast<std::size_t>(std::count(rows.begin(), rows.end(), true));
        report.blocks_emptied += dropped == rows.size() ? 1 : 0;
        report.rows_dropped += dropped;
        changed.push_back(block);
      }
    }
    report.blocks_changed = changed.size();
    return changed;
  }

  Result<void> write_anew(const HeldSegment& held, DropMarks& marks, KeptFrames& kept,
                          StagedSegment& staged, IndexWriter* index) const {
    auto moved = each_block(
        *held.segment, all_blocks(*held.segment), threads_a_segment_,
        [&](BlockWork& work, base::ZstdEncoder& encoder) {
          mark_rows(work, marks);
          drop_rows(work, marks.by_block[work.index], encoder);
        },
        [&](BlockWork& work) -> Result<bool> {
          if (index != nullptr) {
            index->add(work.block.columns, work.entry, marks.by_block[work.index],
                       work.changed ? work.pressed.bytes : work.frame);
          }
          // The bounds stay.
          VARVE_TRY(work.changed ? staged.add_block(work.pressed, work.entry)
                                 : staged.add_block(work.frame, work.summary, work.entry));
          return true;
        },
        &kept);
    VARVE_TRY(moved);
    VARVE_ENSURE(staged.summary().entries().size() == held.blocks());
    return staged.seal(envelope_of(held.header()));
  }

  io::FileSystem& files_;
  const std::string& path_;
  const CompactionOptions& options_;
  const std::function<Result<bool>()>& seal_;  // may be empty
  StorePlace place_;
  std::unique_ptr<Archive> archive_;
  Tombstones tombstones_;
  CompactionNote::Rejected rejected_;  // passed on to the new note
  std::vector<DropMarks> marks_;       // by member, of the earlier chunks
  bool is_last_chunk_ = false;
  std::size_t kept_bytes_per_segment_ = 0;
  unsigned threads_a_segment_ = 1;
  CompactionReport report_;
};

}  // namespace

Result<CompactionReport> compact(io::FileSystem& files, const std::string& path,
                                 const CompactionOptions& options) {
  return compact(files, path, options, {});
}

Result<CompactionReport> compact(io::FileSystem& files, const std::string& path,
                                 const CompactionOptions& options,
                                 const std::function<Result<bool>()>& seal) {
  return Pass(files, path, options, seal).run();
}

}  // namespace varve::jss
