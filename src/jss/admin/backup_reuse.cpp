// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/admin/backup_reuse.hpp"

#include <algorithm>
#include <tuple>
#include <unordered_map>

#include "jss/payload/row_identity.hpp"
#include "jss/read/segment_gap.hpp"
#include "jss/state/tombstones.hpp"
#include "jss/write/rewrite.hpp"

namespace varve::jss {

namespace {

constexpr FooterOptions k_whole_footer{.first_only = true, .max_memory_bytes = k_max_body_bytes};
// A DroppedRow and its entry in a hash table, with the spare capacity of both.
constexpr std::uint64_t k_bytes_per_dropped_row = 128;

// A row that only the earlier copy has, with the hashes of what can supersede it.
struct DroppedRow {
  std::uint64_t seq = 0;
  std::uint64_t path = 0;
  std::uint64_t account = 0;
};

bool is_same_event(const Event& a, const Event& b) {
  const auto fields = [](const Event& e) {
    return std::tuple(e.seq, e.witnessed_at, e.indexed_at, e.kind, e.did, e.collection, e.rkey,
                      e.rev, base::as_text(e.payload));
  };
  return fields(a) == fields(b);
}

// The rows of an earlier copy. Whatever goes wrong with it only means that it is not reused.
class EarlierRows {
 public:
  // Null unless the file is a sealed segment with the bounds of `own`, and more rows.
  static std::unique_ptr<EarlierRows> open(std::unique_ptr<io::File> file, const Header& own) {
    auto adopted = file ? SegmentFile::adopt(std::move(file), "").value_or(nullptr) : nullptr;
    const SegmentHead head = adopted ? read_head(*adopted).value_or(SegmentHead()) : SegmentHead();
    if (head.state != SegmentState::sealed || envelope_of(head.header) != envelope_of(own) ||
        head.header.event_count <= own.event_count) {
      return nullptr;
    }
    std::vector<Finding> findings;
    auto rows = std::make_unique<EarlierRows>();
    rows->footer_ = load_footer(*adopted, head, k_whole_footer, findings).value_or(nullptr);
    rows->file_ = std::move(adopted);
    return rows->footer_ && rows->footer_->trusted ? std::move(rows) : nullptr;
  }

  // Valid until the next call. Nullopt at the end, and at damage.
  std::optional<Event> next() {
    while (!is_damaged_ && row_ == block_.columns.rows && next_block_ < footer_->index->size()) {
      is_damaged_ = !load((*footer_->index)[next_block_++]);
      row_ = 0;
    }
    return is_damaged_ || row_ == block_.columns.rows
               ? std::nullopt
               : std::optional(event_at(block_.columns, row_++));
  }
  bool is_damaged() const { return is_damaged_; }

 private:
  bool load(const IndexEntry& entry) {
    frame_.resize(entry.compressed_size);
    return file_->read(frame_, entry.offset + k_length_prefix_bytes) &&
           !decoder_.decode(frame_, k_max_body_bytes, block_) &&
           block_.columns.rows == entry.event_count;
  }

  std::unique_ptr<SegmentFile> file_;
  std::shared_ptr<const Footer> footer_;
  FrameDecoder decoder_;
  base::Bytes frame_;
  Block block_;
  std::size_t next_block_ = 0;
  std::uint32_t row_ = 0;
  bool is_damaged_ = false;
};

class ReuseSearch {
 public:
  ReuseSearch(Archive& archive, const model::EarlierBackup& earlier, const WriteRequest& request)
      : archive_(archive), earlier_(earlier), request_(request) {}

  Result<model::Reusable> run() {
    for (std::size_t member = 0; member < archive_.members().size(); ++member) {
      if (const auto read = add_segment(member); !read) {
        if (read.error().code == ErrorCode::locked) {
          return std::unexpected(read.error());
        }
        give_up(archive_.members()[member].label + " is damaged or unreadable");
      }
    }
    const auto is_superseded = [this](const DroppedRow& row) {
      return ended_paths_[row.path] > row.seq ||
             (ended_accounts_.contains(row.account) && ended_accounts_[row.account] > row.seq);
    };
    for (const auto& [name, rows] : dropped_) {
      if (std::ranges::all_of(rows, is_superseded)) {
        out_.paths.insert(name);
      } else {
        out_.obstacle = "the archive lacks rows of the earlier backup that nothing has deleted";
      }
    }
    return std::move(out_);
  }

 private:
  // Forgets the copies that were found so far.
  void give_up(std::string obstacle) {
    if (!dropped_.empty()) {
      out_.obstacle = std::move(obstacle);
    }
    dropped_.clear();
    ended_paths_.clear();
  }

  std::unique_ptr<EarlierRows> earlier_rows(const Member& member) {
    auto rows = EarlierRows::open(earlier_.open_recent(member.name), member.head.header);
    if (rows && std::ranges::any_of(archive_.gaps(), [&](const model::Gap& gap) {
          return gap.overlaps(member.head.header.min_seq, UINT64_MAX);
        })) {
      out_.obstacle = "the archive lists a gap in or after " + member.label;
      return nullptr;
    }
    return rows;
  }

  Result<void> add_segment(std::size_t index) {
    const Member& member = archive_.members()[index];
    VARVE_ASSIGN(const auto hole, hole_before(archive_, index));
    if (hole) {
      give_up("the archive has a gap before " + member.label);
    }
    const bool is_being_created =
        index + 1 == archive_.members().size() && member.identity.size_bytes == 0;
    if (member.head.state == SegmentState::active || is_being_created) {
      return {};
    }
    auto older = earlier_rows(member);
    if (!older && dropped_.empty()) {
      return {};
    }
    VARVE_ASSIGN(const auto segment, archive_.open_segment(index, k_whole_footer));
    if (!segment->trusted()) {
      return fail(ErrorCode::damaged, k_corrupt_segment, "the segment is damaged", member.name);
    }
    std::vector<DroppedRow> dropped;
    VARVE_TRY(each_block(
        *segment, all_blocks(*segment), request_.threads, [](BlockWork&, base::ZstdEncoder&) {},
        [&](BlockWork& work) -> Result<bool> {
          for (std::size_t row = 0; row < work.block.columns.rows; ++row) {
            const Event own = event_at(work.block.columns, row);
            if (older && !advance(*older, &own, dropped)) {
              older.reset();
            }
            add_tombstone(own);
          }
          return true;
        }));
    if (older && advance(*older, nullptr, dropped)) {
      dropped_.emplace_back(member.name, std::move(dropped));
    }
    return {};
  }

  // Reads the copy up to its row `own`, or to its end if that is null. False if the copy is more
  // than an earlier generation of the segment.
  bool advance(EarlierRows& older, const Event* own, std::vector<DroppedRow>& dropped) {
    while (const std::optional<Event> row = older.next()) {
      if (own != nullptr && row->seq >= own->seq) {
        return is_same_event(*row, *own);
      }
      if (!is_materialization(row->kind)) {
        return false;
      }
      if (++dropped_rows_ > request_.max_memory_bytes / k_bytes_per_dropped_row) {
        out_.obstacle = "the compacted rows exceed --max-memory";
        return false;
      }
      dropped.push_back({row->seq, path_hash(*row), account_hash(*row)});
      ended_paths_.try_emplace(dropped.back().path);
    }
    return own == nullptr && !older.is_damaged();
  }

  // As Tombstones::add(), but only for the paths of dropped rows: a week has too many others.
  void add_tombstone(const Event& row) {
    if (row.kind == std::uint8_t(Kind::update) || row.kind == std::uint8_t(Kind::remove)) {
      if (const auto wanted = ended_paths_.find(path_hash(row)); wanted != ended_paths_.end()) {
        wanted->second = row.seq;
      }
    } else if (ends_account(row.kind, row.payload)) {
      ended_accounts_[account_hash(row)] = row.seq;
    }
  }

  Archive& archive_;
  const model::EarlierBackup& earlier_;
  const WriteRequest& request_;
  model::Reusable out_;
  std::vector<std::pair<std::string, std::vector<DroppedRow>>> dropped_;  // by segment
  std::uint64_t dropped_rows_ = 0;
  // By hash, the seq of the last tombstone; 0 while there is none.
  std::unordered_map<std::uint64_t, std::uint64_t> ended_paths_, ended_accounts_;
};

}  // namespace

Result<model::Reusable> find_reusable_copies(Archive& archive, const model::EarlierBackup& earlier,
                                             const WriteRequest& request) {
  return ReuseSearch(archive, earlier, request).run();
}

}  // namespace varve::jss
